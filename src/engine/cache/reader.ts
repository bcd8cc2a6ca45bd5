/**
 * Finds the pages that may answer for one state of the engine, and decides when a miss loads a
 * page. Hot path.
 */

import { compareParts, type KeyRange, overlap, rethrowAssertion } from "../../base/index.js";
import type { BatchRecords } from "../batch_records.js";
import { cfOfPrefix, wholeCf } from "../cf.js";
import { type ColdReads, MADE_UP, unlessMadeUp } from "../cold/attempt.js";
import type { Snapshot } from "../types.js";
import { type LoadCredit, READER_NUMBERS } from "./credit.js";
import type { RangeCacheLimits } from "./limits.js";
import { type LoadRequest, type PageLoader, pageOfKey } from "./load.js";
import { type CachePage, NEVER_KNOWN, TIMESTAMP_BYTES } from "./page.js";
import type { Pages } from "./pages.js";

/** What readers need of the cache. */
export interface ReaderHost {
  readonly pages: Pages;
  readonly limits: RangeCacheLimits;
  readonly loader: PageLoader;
  /** Native writes that have started. Slots move only when this number grows. */
  readonly started: number;
  hits: number;
  misses: number;
  /** Loads of all readers that wait for the disk. */
  waitingLoads: number;
  readonly credit: LoadCredit;
  /** The number of the newest reader. */
  lastReader: number;
  /** Returns the writes that have started after `state`; undefined if a page of that state cannot catch up. */
  writesAfter(state: number, cold: ColdReads | undefined): readonly BatchRecords[] | undefined;
  /** Whether a page can be loaded without credit. */
  readonly hasRoom: boolean;
  /** Adds a page that was loaded in this turn, where there is none, and enters `writes` into it. */
  add(page: CachePage, writes: readonly BatchRecords[]): void;
}

/** The bounds of an iterator, with the CF prefix byte. */
export interface Bounds extends KeyRange {
  /** As in IterOptions. */
  readonly followsDeleted?: boolean | undefined;
}

/** Whether a miss may load a page: never, at a place that was sought, or as a scan goes on. */
export type Loading = "never" | "sought" | "onward";

/** One snapshot loads at most this share of the capacity, so that one scan cannot fill the cache. */
const CAPACITY_SHARE_MAX = 1 / 4;
/** Most deleted entries that a load passes outside the reader's bounds, where the binding can tell. */
const SKIP_MAX = 1024;
/** After so many runs that have each met a newer write than the last one could, a reader leaves the pages. */
const OVERTAKINGS_MAX = 3;
const HEAT_MAX = 3;

export class CacheReader {
  /** If not, each of its reads counts as Loading "never". */
  fillsCache = true;
  private soughtLoads = 0;
  private loads = 0;
  private neededLoads = 0;
  private overtakings = 0;
  /** The writes that had started at the last of them. */
  private overtakenAt = 0;
  private readonly number: number;
  /** The keys of the loads that are paid for and wait for the disk. The reader's next run finishes them. */
  private waiting: Uint8Array[] | undefined;

  /**
   * `state`: the number of native writes that had ended when the read began. `source`: the snapshot
   * from which pages are loaded; without it none are. `cold`: of the snapshot that answers where the pages do not.
   */
  constructor(
    readonly host: ReaderHost,
    readonly state: number,
    private readonly source: Snapshot | undefined,
    private readonly cold = source?.cold,
  ) {
    this.number = host.lastReader = (host.lastReader + 1) % READER_NUMBERS;
  }

  /** Returns the page that holds the key `bytes[at, end)` and serves this state. */
  holding(
    bytes: Uint8Array,
    at: number,
    end: number,
    loading: Loading,
    bounds?: Bounds,
  ): CachePage | undefined {
    const { pages } = this.host;
    const page = pages.holding(bytes, at, end);
    if (page !== undefined) return this.use(page, loading);
    if (!this.resumesLoad(bytes, at, end) && !this.mayLoad(loading, bytes[at] as number))
      return undefined;
    this.load(new Uint8Array(bytes.subarray(at, end)), false, bounds);
    return this.use(pages.holding(bytes, at, end), "never");
  }

  /** Returns the page that holds the keys directly below `key` and serves this state. */
  below(key: Uint8Array, loading: Loading, bounds: Bounds): CachePage | undefined {
    const { pages } = this.host;
    const page = pages.below(key);
    if (page !== undefined) return this.use(page, loading);
    if (!this.resumesLoad(key, 0, key.length) && !this.mayLoad(loading, bounds.start[0] as number))
      return undefined;
    this.load(key, true, bounds);
    return this.use(pages.below(key), "never");
  }

  /** Counts a read that the engine has to answer, unless its first run has counted it. */
  onMiss(loading: Loading, prefix: number, weight = 1): void {
    if (this.source?.cold?.isRerun === true) return;
    this.host.misses++;
    if (this.fillsCache && loading !== "never" && this.source !== undefined)
      this.host.credit.earn(prefix, weight);
  }

  /**
   * Notes that a walk has stopped at a key of a later write, where the engine must go on. That place moves with
   * the writes: each new version of a hot key lies before all that the reader has fetched, so it would miss for as
   * long as the key is written. Without pages, every run asks the engine at the same place.
   */
  onLaterWrite(stamp: number): void {
    if (this.cold?.isRerun !== true || stamp <= this.overtakenAt || stamp === NEVER_KNOWN) return;
    this.overtakings++;
    this.overtakenAt = this.host.started;
  }

  /** Gives up the loads that wait. */
  close(): void {
    if (this.waiting === undefined) return;
    this.host.waitingLoads -= this.waiting.length;
    this.host.credit.onWaitsEnded(this.neededLoads, this.waiting.length);
    this.waiting = undefined;
  }

  private use(page: CachePage | undefined, loading: Loading): CachePage | undefined {
    if (page === undefined || page.since > this.state) return undefined;
    if (this.overtakings >= OVERTAKINGS_MAX) return undefined;
    if (this.fillsCache && loading !== "never") {
      if (page.heat < HEAT_MAX) page.heat++;
      page.unreadBytes = 0;
      this.host.credit.onUse(page, this.number, this.host.lastReader);
    }
    return page;
  }

  private resumesLoad(bytes: Uint8Array, at: number, end: number): boolean {
    const { waiting } = this;
    if (waiting === undefined) return false;
    const index = waiting.findIndex(
      (key) => compareParts(bytes, at, end, key, 0, key.length, 0) === 0,
    );
    if (index < 0) return false;
    waiting.splice(index, 1);
    this.host.waitingLoads--;
    this.neededLoads++;
    return true;
  }

  private mayLoad(loading: Loading, prefix: number): boolean {
    if (!this.fillsCache || loading === "never" || this.source === undefined) return false;
    if (this.overtakings >= OVERTAKINGS_MAX) return false;
    const sought = Math.max(this.soughtLoads, this.host.waitingLoads);
    if (loading === "sought" && sought >= this.host.credit.loadsAtOnce(prefix)) return false;
    const { capacityBytes, pageBytes } = this.host.limits;
    if (this.loads * pageBytes > capacityBytes * CAPACITY_SHARE_MAX) return false;
    const { credit, hasRoom } = this.host;
    if (!hasRoom && !credit.canPay(prefix)) return false;
    if (this.host.writesAfter(this.state, this.source.cold) === undefined) return false;
    if (!hasRoom) credit.pay(prefix);
    if (loading === "sought") this.soughtLoads++;
    this.loads++;
    return true;
  }

  /** `bounds`: those of an iterator; a get has none. */
  private load(key: Uint8Array, reverse: boolean, bounds: Bounds | undefined): void {
    const { host, source, state } = this;
    const cf = cfOfPrefix((reverse ? bounds?.start : key)?.[0]);
    if (cf === undefined || source === undefined) return;
    const writes = host.writesAfter(state, source.cold);
    if (writes === undefined) return;
    const page = unlessMadeUp(source, () => {
      // The neighbours of a Region's state are log entries, which nobody reads twice.
      const around =
        cf === "raft" ? undefined : this.around({ source, state, cf, key, reverse }, bounds);
      if (around !== undefined || bounds !== undefined) return around;
      return pageOfKey(key, source.get(cf, key.subarray(1)), state, host.limits.pageBytes);
    });
    if (page === MADE_UP) {
      this.waiting = [key, ...(this.waiting ?? [])];
      host.waitingLoads++;
    } else if (page !== undefined) host.add(page, writes);
  }

  /** Returns a page around the key; a narrower one if that would mean passing many deleted entries. */
  private around(
    place: Omit<LoadRequest, "gap" | "skipMax">,
    bounds: Bounds | undefined,
  ): CachePage | undefined {
    const { cf, key, reverse } = place;
    let within = wholeCf(cf);
    if (bounds?.followsDeleted === true) {
      within = reverse ? { ...within, end: bounds.end } : { ...within, start: bounds.start };
    }
    const gap = this.host.pages.gapAt(key, reverse, within);
    const page = this.tryLoad({ gap, skipMax: SKIP_MAX, ...place });
    if (page !== undefined) return page;
    // The newer versions of a key begin like it, up to the timestamp.
    const versions = key.subarray(0, Math.max(1, key.length - TIMESTAMP_BYTES));
    const ahead = reverse ? { start: gap.start, end: key } : { start: versions, end: gap.end };
    // An iterator has to pass the deleted entries ahead anyway. With a page, the next one need not.
    const skipMax = bounds === undefined ? SKIP_MAX : undefined;
    return this.tryLoad({ gap: overlap(ahead, overlap(gap, bounds ?? gap)), skipMax, ...place });
  }

  private tryLoad(request: LoadRequest): CachePage | undefined {
    try {
      return this.host.loader.load(request);
    } catch (error) {
      rethrowAssertion(error);
      // A load reads more than the reader needs. If the error concerns the reader, it meets it itself.
      return undefined;
    }
  }
}
