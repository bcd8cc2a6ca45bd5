/**
 * Finds out whether PD has started on an old copy of its data, and says how far its numbers must then
 * leap. PD cannot see that by itself, so it compares what it has loaded with what the stores remember
 * (region/marks.ts). PURE; the driver is server/marks/keeper.ts.
 *
 * - A store remembers a mark above what PD has loaded: the data is an old copy. The lost PD went on for
 *   a while after it had told that mark, so all numbers leap well beyond it.
 * - A store is silent: it may be the only one that knows. Ids leap before the first is handed out.
 *   Nothing waits for that store, and a needless leap costs only ids, of which there are 2^53.
 * - All stores have answered, and none knows more: nothing leaps.
 *
 * Invariant: a store is told marks only after it was heard. So its first report holds only marks of
 * earlier PDs, and those have saved a mark before they told it.
 */
import { assert } from "../../base/index.js";
import type { Marks } from "../../format/region/index.js";

/** Stores hear of each new window of ids within moments; this is a thousand windows. */
const ID_LEAP = 1_000_000;
/** Stores hear of each window of timestamps that is used; this allows for several lost messages. */
export const TIMESTAMP_LEAP_MS = 30_000;
/** Far more revisions than PD can make between two heartbeats of a store. */
export const REVISION_LEAP = 1_000_000_000n;

/** No PD counts this far. Following a report of such an id would only use up all ids for good. */
const ID_CREDIBLE_MAX = 2 ** 52;

/** The numbers that an old copy turns back and that must never repeat. */
export type MarkCounters = Pick<Marks, "idEnd" | "timestampMs" | "etcdRevision">;

export class RollCall {
  private readonly silent: Set<number>;
  private readonly heard = new Set<number>();
  private hasLeapt = false;
  private _isOldCopy = false;

  /**
   * `storeIds` are the stores in the loaded data. `ageMs` is the time since that data was written; each
   * millisecond widens a leap by one id, so that two starts on the same copy do not land on the same ids.
   */
  constructor(
    private readonly loaded: MarkCounters,
    storeIds: readonly number[],
    private readonly ageMs: number,
  ) {
    assert(Number.isSafeInteger(ageMs) && ageMs >= 0, "an age is whole milliseconds, not negative");
    this.silent = new Set(storeIds);
  }

  /** Whether a store has shown that the loaded data is an old copy. */
  get isOldCopy(): boolean {
    return this._isOldCopy;
  }

  /** The stores of the loaded data that have not reported. */
  get silentStores(): readonly number[] {
    return [...this.silent];
  }

  hasHeard(storeId: number): boolean {
    return this.heard.has(storeId);
  }

  /** Takes what a store remembers; returns what the counters must pass, if they must leap. */
  judge(storeId: number, marks: MarkCounters): MarkCounters | undefined {
    const { loaded } = this;
    const knowsMore =
      marks.idEnd > loaded.idEnd || marks.timestampMs > loaded.timestampMs || marks.etcdRevision > loaded.etcdRevision;
    if (!knowsMore || this.heard.has(storeId) || marks.idEnd > ID_CREDIBLE_MAX) return undefined;
    this._isOldCopy = true;
    const revision = marks.etcdRevision > loaded.etcdRevision ? marks : loaded;
    return {
      idEnd: this.leapFrom(marks.idEnd),
      timestampMs: marks.timestampMs + TIMESTAMP_LEAP_MS,
      etcdRevision: revision.etcdRevision + REVISION_LEAP,
    };
  }

  /** Notes that a registered store has reported; from then on it may be told marks. */
  noteHeard(storeId: number): void {
    this.silent.delete(storeId);
    this.heard.add(storeId);
  }

  /** Takes an id that is in use; returns what ids must pass if this PD would still hand it out. */
  judgeId(id: number, lastGiven: number): number | undefined {
    return id > lastGiven && id <= ID_CREDIBLE_MAX ? this.leapFrom(id) : undefined;
  }

  /** Call it before an id is handed out; returns what ids must pass because stores are silent. */
  beforeId(): number | undefined {
    return this.hasLeapt || this.silent.size === 0 ? undefined : this.leapFrom(0);
  }

  private leapFrom(id: number): number {
    this.hasLeapt = true;
    assert(id <= ID_CREDIBLE_MAX, "no report uses up the ids");
    const from = Math.max(id, this.loaded.idEnd);
    return Math.min(from + ID_LEAP + this.ageMs, Number.MAX_SAFE_INTEGER);
  }
}
