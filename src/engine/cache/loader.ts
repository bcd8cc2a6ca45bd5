/**
 * Loads the pages that readers have missed, after those readers have ended and in jobs of its own, one at a time. So no
 * request waits for a page.
 *
 * A job needs no snapshot. Whichever states it reads, they differ only in the keys of the writes that run meanwhile,
 * and those writes are entered into the new pages afterwards.
 */
import { assert, compareBytes, equalBytes, type KeyRange } from "../../base/index.js";
import { raiseAssertion } from "../../base/timers/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import { BatchRecords } from "../batch_records.js";
import { CF_PREFIX } from "../cf.js";
import { answersOf } from "../cold/job.js";
import { encodeNeeds, type Found, type Frames, type Need } from "../cold/need.js";
import type { LoadCredit } from "./credit.js";
import { type RangeCacheLimits, scaleAmong, scaleMax } from "./limits.js";
import { ENTRY_BYTES_MIN, type LoadRequest, loadRequest, needsOf, pageOf, pagesOf, pinned } from "./load.js";
import type { CachePage } from "./page.js";
import type { Pages } from "./pages.js";
import { mayPin } from "./pins.js";
import { joined } from "./thin.js";

/** Reads the newest state of the engine, and calls `done` once. */
export type PageSource = (needs: readonly Need[], done: (found: readonly (Found | Error)[]) => void) => void;

/** Returns the source of a binding that answers jobs by `fetch`. For both, snapshot 0 is the newest state. */
export function pageSourceOf(fetch: (job: Uint8Array) => Promise<Frames>): PageSource {
  const read = async (job: { need: Need }[]) => answersOf(job, await fetch(encodeNeeds(job, () => 0))).found;
  return (needs, done) =>
    void read(needs.map((need) => ({ need })))
      .catch((error: Error) => {
        raiseAssertion(error);
        return needs.map(() => error);
      })
      .then(done)
      // The engine can go on without the memory for a page.
      .catch(raiseAssertion);
}

/** What the loader needs of the cache. */
export interface LoaderHost {
  readonly pages: Pages;
  readonly limits: RangeCacheLimits;
  readonly credit: LoadCredit;
  readonly started: number;
  /** The records of the write that is running. */
  readonly running: BatchRecords | undefined;
  readonly isStopped: boolean;
  /** Whether a page can be loaded without credit. */
  readonly hasRoom: boolean;
  /** Adds neighbours unless a page is in their place, and enters `writes` into them: the last that have started. */
  add(pages: readonly CachePage[], writes: readonly BatchRecords[]): void;
  /** Replaces a page by a thinner one for readers from `ts` and `state` on, if that pays. Returns either. */
  thin(page: CachePage, ts: bigint, state?: number): CachePage;
}

/** Requests that wait, of each CF. Further ones are dropped: a place that matters is missed again. */
export const REQUESTS_MAX = 16;
/** The event loop builds the pages of a job in one turn. */
const JOB_LOADS_MAX = 8;
/** Readers that miss in so many gaps at once read widely. */
const FILLING_LOADS_MIN = 4;
/** A job behind more bytes of writes is given up, because each of its pages has to go through their records. */
const LATER_BYTES_MAX = 1 << 20;
/** One request loads at most this share of the capacity, so that one scan cannot fill the cache. */
const CAPACITY_SHARE_MAX = 1 / 4;

interface Load {
  readonly request: LoadRequest;
  readonly gap: KeyRange;
  readonly needs: readonly Need[];
  readonly isFill?: boolean;
}

/** The writes that had not ended when the job began. */
interface Job {
  readonly writes: BatchRecords[];
  bytes: number;
  readonly onEnd: (() => void)[];
}

export class PageLoader {
  private queue: LoadRequest[] = [];
  private job: Job | undefined;
  private isStarting = false;

  constructor(
    private readonly host: LoaderHost,
    private readonly source: PageSource,
  ) {}

  /** Resolves when the running job has ended; undefined if none runs. */
  get jobEnd(): Promise<void> | undefined {
    const { job } = this;
    return job && new Promise((resolve) => job.onEnd.push(resolve));
  }

  request(requests: readonly LoadRequest[]): void {
    const { queue } = this;
    for (const request of requests)
      if (queue.filter(({ cfPrefix }) => cfPrefix === request.cfPrefix).length < REQUESTS_MAX) queue.push(request);
    this.start();
  }

  /** Loads these pages before all others. Returns a promise if that takes a while. */
  loadFirst(requests: readonly LoadRequest[]): Promise<void> | undefined {
    const wait = (): Promise<void> | undefined =>
      this.queue.some((it) => requests.includes(it)) ? this.jobEnd?.then(wait) : this.jobEnd;
    this.queue = [...requests];
    this.start();
    return wait();
  }

  /** Must be told of each write before it starts. */
  beforeWrite({ bytes, index }: BatchRecords): void {
    const { job } = this;
    if (job === undefined) return;
    job.bytes += bytes.length;
    if (job.bytes <= LATER_BYTES_MAX) job.writes.push(new BatchRecords(new Uint8Array(bytes), index));
  }

  private start(): void {
    // A source in memory answers at once, and its jobs must not nest.
    if (this.isStarting) return;
    this.isStarting = true;
    try {
      while (this.job === undefined && this.queue.length > 0 && !this.host.isStopped) this.run(this.nextLoads());
    } finally {
      this.isStarting = false;
    }
  }

  /**
   * Readers that miss together often want the same page, so a job has one load for each gap between pages. A page of
   * versions answers for ten times as many keys as one of long values, so versions fill an empty cache first.
   */
  private nextLoads(): Load[] {
    const { credit, hasRoom, limits } = this.host;
    const requests = this.queue.splice(0);
    let othersLeft = requests.some(({ cfPrefix }) => cfPrefix === CF_PREFIX.write) ? 1 : JOB_LOADS_MAX;
    const loads: Load[] = [];
    for (const request of requests) {
      const { cfPrefix } = request;
      const gap = this.gapOf(request);
      const isFree = hasRoom || request.isPaid || request.pins.length > 0;
      if (gap === undefined || !(isFree || credit.canPay(cfPrefix))) continue;
      const hasToWait =
        loads.length === JOB_LOADS_MAX ||
        loads.some((load) => equalBytes(load.gap.start, gap.start)) ||
        (cfPrefix !== CF_PREFIX.write && othersLeft-- <= 0);
      if (hasToWait) this.queue.push(request);
      else {
        if (!isFree) credit.pay(cfPrefix);
        const scale = Math.max(request.scale, request.entries > 0 ? scaleAmong(limits, request.key) : 1);
        loads.push({ request, gap, needs: needsOf(request, gap, scale * limits.pageBytes) });
      }
    }
    // The first load stays at its miss, so that hot keys are reached however far from them the fills are.
    return loads.length < FILLING_LOADS_MIN ? loads : loads.map((load, i) => (i > 0 && this.fillFor(load)) || load);
  }

  /**
   * For readers that read widely, a cache with room extends the page before a gap by many pages, in place of the load
   * for a miss in it. That costs a fraction for each page, and does not divide the gap.
   */
  private fillFor({ gap, request: { bounds, cfPrefix, entries, isPaid, pins } }: Load): Load | undefined {
    const { limits, pages } = this.host;
    const bytes = scaleMax(limits) * limits.pageBytes;
    const hasRoom = pages.sizeBytes + 2 * JOB_LOADS_MAX * bytes <= limits.capacityBytes;
    const isPlainMiss =
      !isPaid && pins.length === 0 && entries * ENTRY_BYTES_MIN <= bytes && cfPrefix !== CF_PREFIX.raft;
    // The conflict checks of a bulk load miss widely too, but nobody may ever read what lies between their keys.
    const isOfWrite = cfPrefix === CF_PREFIX.write && bounds !== undefined && (bounds.visibleAt ?? TS_MAX) === TS_MAX;
    if (!hasRoom || !isPlainMiss || isOfWrite || pages.below(gap.start) === undefined) return undefined;
    const request = loadRequest(gap.start, false, undefined);
    return { request, gap, needs: needsOf(request, gap, bytes), isFill: true };
  }

  /**
   * Returns the range without a page in which a request lies. That of a scan first moves past the pages in its way.
   * A page that needs a pin is dropped only here, so that no other load fills its place first.
   */
  private gapOf(request: LoadRequest): KeyRange | undefined {
    const { cfPrefix, pins, reverse } = request;
    const { pages } = this.host;
    const wholeCf = { start: Uint8Array.of(cfPrefix), end: Uint8Array.of(cfPrefix + 1) };
    const bounds = request.bounds ?? wholeCf;
    for (let passed = 0; ;) {
      const { key } = request;
      if (reverse ? compareBytes(key, bounds.start) <= 0 : compareBytes(key, bounds.end) >= 0) return undefined;
      const page = pages.at(key, reverse);
      const isTooThin = page !== undefined && pins[0] !== undefined && mayPin(page, pins[0]);
      if (isTooThin) pages.replace([page], []);
      if (page === undefined || isTooThin) return pages.gapAt(key, reverse, wholeCf);
      passed += 1 + page.count;
      if (passed > request.entries) return undefined;
      request.key = reverse ? page.start : page.end;
    }
  }

  private run(loads: readonly Load[]): void {
    const { host } = this;
    if (loads.length === 0 || (host.running?.bytes.length ?? 0) > LATER_BYTES_MAX) return;
    const job: Job = { writes: [], bytes: 0, onEnd: [] };
    const state = host.started - (host.running === undefined ? 0 : 1);
    this.job = job;
    if (host.running !== undefined) this.beforeWrite(host.running);
    this.source(
      loads.flatMap(({ needs }) => needs),
      (found) => {
        this.job = undefined;
        for (const resolve of job.onEnd) resolve();
        if (job.bytes <= LATER_BYTES_MAX && !host.isStopped) {
          assert(state + job.writes.length === host.started, "a new page gets every write after its state");
          const answers = [...found];
          for (const load of loads) this.finish(load, answers.splice(0, load.needs.length), state, job.writes);
        }
        this.start();
      },
    );
  }

  private finish(
    { isFill, needs, request }: Load,
    answers: readonly (Found | Error)[],
    state: number,
    writes: readonly BatchRecords[],
  ): void {
    const { host } = this;
    const { capacityBytes, pageBytes } = host.limits;
    const { pins, reverse } = request;
    const made = <T>(make: (...given: Parameters<typeof pageOf>) => T): (T | undefined)[] =>
      answers.map((found, i) =>
        // A version may be missing because a later write hides it, so a thin page serves no state before that write.
        found instanceof Error
          ? undefined
          : make(needs[i] as Need, found, found.isThin ? host.started : state, pageBytes),
      );
    if (isFill) {
      for (const pages of made(pagesOf)) if (pages !== undefined) host.add(pages, writes);
      return;
    }
    const [ahead, ...others] = made(pageOf);
    if (ahead === undefined) {
      // A load reads more than the reader needs. If the error concerns the reader, it has met it itself.
      if (!request.isNarrow) this.queue.push({ ...request, isNarrow: true, isPaid: true });
      return;
    }
    const [behind] = others;
    const page =
      pins.length > 0
        ? pinned(ahead, others, pins)
        : ((behind && (reverse ? joined(ahead, behind) : joined(behind, ahead))) ?? ahead);
    host.add([page], writes);
    request.isPaid = this.condense(request, reverse ? page.end : page.start);
    if (!request.isPaid) request.pages += scaleAmong(host.limits, request.key);
    request.key = reverse ? page.start : page.end;
    request.entries -= Math.max(1, ahead.count);
    const mayGrow = request.isPaid && request.entries > 2 * ahead.count;
    request.scale = mayGrow ? Math.min(2 * request.scale, scaleMax(host.limits)) : 1;
    if (request.entries > 0 && request.pages * pageBytes <= capacityBytes * CAPACITY_SHARE_MAX)
      this.queue.push(request);
  }

  /**
   * Thins the new page that a request enters at `edge`, and joins it to the one before it. So one page can stand
   * for any number of dead keys. Returns whether it has room for more.
   */
  private condense({ bounds, reverse }: LoadRequest, edge: Uint8Array): boolean {
    const { limits, pages } = this.host;
    const loaded = pages.at(edge, reverse);
    if (loaded === undefined || bounds?.visibleAt === undefined) return false;
    const page = this.host.thin(loaded, bounds.visibleAt);
    const hasRoom = (it: CachePage): boolean =>
      it.horizon !== undefined && 2 * it.liveBytes() <= limits.pageBytes * scaleAmong(limits, it.start, it.end);
    const before = pages.at(edge, !reverse);
    if (!hasRoom(page) || before === undefined || !hasRoom(before)) return hasRoom(page);
    const [left, right] = reverse ? [page, before] : [before, page];
    const both = joined(left, right);
    if (both === undefined) return false;
    pages.replace([left, right], [both]);
    return hasRoom(this.host.thin(both, bounds.visibleAt));
  }
}
