/**
 * Makes a commit serializable: between its two phases, checks that all reads of the transaction give at commit_ts
 * what they gave at start_ts. The transaction then has in effect run at commit_ts alone.
 *
 * The result lasts, because a read at commit_ts keeps every later commit above that timestamp. Two transactions
 * that have read each other's keys cannot both pass, because each has locked its keys before it took commit_ts.
 *
 * The guard of a transaction, whatever its isolation, is checked at the same moment.
 */
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import type { LockResolver } from "../lock/resolver.js";
import { SnapshotReader } from "../snapshot_reader.js";
import { changed, checkKeys, checkRange } from "./changes.js";
import type { Guard } from "./guard.js";
import type { OpenReads } from "./read_set.js";

/** When the transaction has read, and the start_ts in its locks. */
interface ReadTimes {
  readonly startTs: bigint;
  readonly lockTs: bigint;
}

export class SerialCheck {
  readonly #reads: OpenReads;
  readonly #times: ReadTimes;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #guard: Guard | undefined;

  constructor(reads: OpenReads, times: ReadTimes, context: TxnClientContext, resolver: LockResolver, guard?: Guard) {
    this.#reads = reads;
    this.#times = times;
    this.#context = context;
    this.#resolver = resolver;
    this.#guard = guard;
  }

  /** Whether stores must be asked, so that no prewrite may commit by itself. */
  get needsTwoPhases(): boolean {
    return this.#reads.keys.length > 0 || this.#reads.ranges.length > 0 || this.#guard !== undefined;
  }

  /** Returns `ts`, or the last timestamp before a value expires that was read, if that is earlier. */
  cap(ts: bigint): bigint {
    const expiresTs = this.#reads.firstExpiry?.expiresTs;
    return expiresTs !== undefined && expiresTs <= ts ? expiresTs - 1n : ts;
  }

  /** Throws WriteConflict unless the transaction may commit at `commitTs`. All its keys are prewritten. */
  async run(commitTs: bigint, op: Backoffer): Promise<void> {
    const { firstExpiry, keys, ranges, seesJobs } = this.#reads;
    const { mode } = this.#context.parts;
    if (firstExpiry !== undefined && firstExpiry.expiresTs <= commitTs) {
      throw changed(firstExpiry.key, undefined, mode);
    }
    const readerAt = (ts: bigint): SnapshotReader =>
      new SnapshotReader(ts, this.#context, this.#resolver, { ofTxn: this.#times.lockTs });
    const times = { earlier: readerAt(this.#times.startTs), later: readerAt(commitTs), mode };
    this.#guard?.check();
    this.#guard?.confirm(await times.later.get(this.#guard.key, op));
    const checks = [
      () => checkKeys(keys, times, op),
      ...ranges.map((range) => () => checkRange(range, seesJobs, times, op)),
    ];
    while (checks.length > 0) {
      await Promise.all(checks.splice(-this.#context.options.concurrencyMax).map((check) => check()));
    }
  }
}
