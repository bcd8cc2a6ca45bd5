/**
 * Fetches the needs of all snapshots of an engine, in jobs that run off the event loop. A fast disk
 * gets few large jobs, which share the cost of the trip. A slow one gets small jobs, many at a time.
 * It alternates between snapshots, so a get does not wait behind all the keys of a batch.
 */
import { assert, KIB, MIB, TikvError } from "../../base/index.js";
import { lacksFiles } from "../../base/os/index.js";
import { poll } from "../../base/timers/index.js";
import { SHORTAGE_PACE } from "../file_shortage.js";
import type { OpenHandles } from "../open_handles.js";
import type { PointReads, Snapshot } from "../types.js";
import type { Fetched } from "./fetched.js";
import { type Found, type JobAnswers, type Need, sizeOf } from "./need.js";
import { RecentWrites } from "./recent_writes.js";

/** A snapshot of a binding; its own reads wait for the disk. */
export interface DiskSnapshot extends Snapshot {
  /** Reads from the binding's memory alone, with UNKNOWN or ARENA_UNKNOWN for the rest. Absent where it cannot. */
  readonly peek?: PointReads | undefined;
  /** As in Snapshot. It reads by `lookUp`, if that is given. */
  showsRunningWrite?(lookUp?: (key: Uint8Array) => Uint8Array | undefined): boolean | undefined;
}

/** The fetches of one snapshot. */
export interface Order<S> {
  readonly source: S;
  /** The number of native writes that had ended when the snapshot was taken. */
  readonly state: number;
  readonly fetched: Fetched;
  /** The needs that are in no job yet, last one first. */
  unsent: Asked<S>[];
  /** The needs that are in jobs. `source` stays open until they are answered. */
  sent: number;
  waiters: { resolve(): void; reject(error: Error): void }[];
  isReleased: boolean;
}

export interface Asked<S> {
  readonly order: Order<S>;
  readonly name: string;
  readonly need: Need;
}

/** How a binding reads off the event loop. */
export interface DiskPort<S> {
  /** Most jobs at a time. */
  readonly jobsMax: number;
  /** Gets of up to so many neighbours cost less than a seek and its steps. Absent: none. */
  readonly getsMax?: number;
  read(job: readonly Asked<S>[]): Promise<JobAnswers>;
}

/** A job should take this long, and stay below these sizes. */
const JOB_MS = 4;
const JOB_NEEDS_MAX = 128;
const JOB_BYTES = 2 * MIB;
/**
 * If enough needs wait for all jobs, each takes so many, however slow the last ones were. On a busy
 * machine the trip alone takes JOB_MS, and jobs would shrink until each need pays for a trip.
 */
const BACKLOG_NEEDS = 16;
/** A disk that delivers a block sooner than this keeps up with the event loop, so more jobs gain nothing. */
const FAST_BLOCK_MS = 0.25;
const FAST_JOBS_MAX = 2;
/** On such a disk fewer needs wait for the running job, so that they share a trip, and their answers a turn. */
const FAST_NEEDS_MIN = 64;
const BLOCK_BYTES = 4 * KIB;
/** The weight that the past keeps with each job. */
const DECAY = 0.75;

export class Fetcher<S extends DiskSnapshot> {
  readonly writes: RecentWrites;
  /** Open snapshots that have fetched. Whoever lets reads wait bounds their number. */
  orders = 0;
  /** For snapshot.ts: so many further tables of keys are not taken for neighbours. */
  hintsToIgnore = 0;
  /** For snapshot.ts: whether the binding's memory lacked most keys of the last table. */
  isMissing = false;
  /** Orders with unsent needs, in the order in which they are served. */
  private readonly queue = new Set<Order<S>>();
  private readonly jobs = new Set<Promise<void>>();
  private isScheduled = false;
  /** Sums over the last jobs; the first guess makes small jobs. */
  private readonly past = { needs: 8, bytes: 0, ms: JOB_MS };

  constructor(
    readonly port: DiskPort<S>,
    handles: Readonly<Pick<OpenHandles, "snapshots">>,
  ) {
    this.writes = new RecentWrites(handles);
  }

  get isBusy(): boolean {
    return this.jobs.size > 0;
  }

  /** Resolves when the jobs that are running have ended. */
  async settled(): Promise<void> {
    await Promise.all(this.jobs);
  }

  orderFor(source: S, state: number, fetched: Fetched): Order<S> {
    this.orders++;
    return { source, state, fetched, unsent: [], sent: 0, waiters: [], isReleased: false };
  }

  /** Resolves when all needs of the order have their answer, or their error, in its `fetched`. */
  fetch(order: Order<S>, needs: ReadonlyMap<string, Need>): Promise<void> {
    for (const [name, need] of needs) order.unsent.push({ order, name, need });
    order.unsent.reverse();
    this.writes.keep();
    if (order.unsent.length > 0) this.queue.add(order);
    if (!this.isScheduled) {
      this.isScheduled = true;
      // The misses of all requests that arrived together share jobs.
      queueMicrotask(() => {
        this.isScheduled = false;
        this.dispatch();
      });
    }
    return new Promise((resolve, reject) => {
      order.waiters.push({ resolve, reject });
      if (order.sent + order.unsent.length === 0) this.finish(order);
    });
  }

  /** Drops the needs that are in no job yet, and closes the source when no job reads it. */
  release(order: Order<S>): void {
    order.isReleased = true;
    order.unsent = [];
    this.queue.delete(order);
    for (const { reject } of order.waiters.splice(0)) {
      reject(new TikvError("RUTILE:Engine:Closed", "the snapshot was closed while its read waited for the disk"));
    }
    if (order.sent === 0) this.finish(order);
  }

  private dispatch(): void {
    const { bytes, ms, needs } = this.past;
    const isFast = ms / (needs + bytes / BLOCK_BYTES) < FAST_BLOCK_MS;
    if (isFast && this.isBusy && this.unsentUpTo(FAST_NEEDS_MIN) < FAST_NEEDS_MIN) return;
    const jobsMax = isFast ? Math.min(FAST_JOBS_MAX, this.port.jobsMax) : this.port.jobsMax;
    const backlog = this.unsentUpTo(BACKLOG_NEEDS * jobsMax) / jobsMax;
    const inTime = Math.max((needs * JOB_MS) / ms, isFast ? FAST_NEEDS_MIN : backlog);
    const size = Math.ceil(Math.min(JOB_NEEDS_MAX, inTime, (needs * JOB_BYTES) / bytes));
    while (this.queue.size > 0 && this.jobs.size < jobsMax) this.start(this.nextJob(size));
  }

  private unsentUpTo(most: number): number {
    let count = 0;
    for (const { unsent } of this.queue) {
      count += unsent.length;
      if (count >= most) return most;
    }
    return count;
  }

  private nextJob(size: number): Asked<S>[] {
    const { queue } = this;
    const share = Math.ceil(size / queue.size);
    const job: Asked<S>[] = [];
    for (const order of queue) {
      const taken = order.unsent.splice(-Math.min(share, size - job.length)).reverse();
      job.push(...taken);
      order.sent += taken.length;
      queue.delete(order);
      if (order.unsent.length > 0) queue.add(order);
      if (job.length === size) break;
    }
    return job;
  }

  private start(job: readonly Asked<S>[]): void {
    const end = (answers: JobAnswers): void => {
      this.jobs.delete(running);
      this.deliver(job, answers);
      this.dispatch();
    };
    const read = (): Promise<JobAnswers> =>
      // Assertions: those who asked are rejected with it.
      this.port.read(job).catch((error: Error) => ({ found: job.map(() => error), tookMs: 0 }));
    // RocksDB opens a table file at its first read.
    const isSettled = ({ found }: JobAnswers): boolean =>
      !found.some((answer, i) => {
        const last = answer instanceof Error ? answer : answer.value?.found;
        return last instanceof Error && lacksFiles(last) && !job[i]?.order.isReleased;
      });
    // Only a shortage needs the real clock, which the simulator does not have.
    const running = read().then((first) =>
      isSettled(first) ? end(first) : poll(SHORTAGE_PACE, read, isSettled).then(end),
    );
    this.jobs.add(running);
  }

  private deliver(job: readonly Asked<S>[], { found, tookMs }: JobAnswers): void {
    assert(found.length === job.length, "each need has an answer");
    const { past } = this;
    past.needs = past.needs * DECAY + job.length;
    past.ms = past.ms * DECAY + tookMs;
    past.bytes *= DECAY;
    job.forEach(({ name, need, order }, i) => {
      const answer = found[i] as Found | Error;
      if (!(answer instanceof Error)) past.bytes += sizeOf(answer);
      order.fetched.add(name, need, answer);
      if (--order.sent + order.unsent.length === 0) this.finish(order);
    });
  }

  private finish(order: Order<S>): void {
    for (const { resolve } of order.waiters.splice(0)) resolve();
    if (!order.isReleased) return;
    this.orders--;
    order.fetched.clear();
    order.source.close();
  }
}
