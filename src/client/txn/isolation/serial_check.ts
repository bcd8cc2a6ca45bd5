/**
 * Makes a commit serializable. Between the two phases, it checks that every read of the transaction returns the same at
 * commit_ts as it did at start_ts. In effect, the whole transaction has then run at commit_ts.
 *
 * The result stays valid, because a read at commit_ts forces every later commit above that timestamp. Two transactions
 * that have read each other's keys cannot both pass, because each locked its keys before it took commit_ts.
 *
 * If one store leads all keys, it runs the check within a commit in one phase (store/storage/read/commit_reads.ts).
 * Otherwise the stores run it in pages (store_check.ts), and the client compares only what they leave (changes.ts).
 *
 * A transaction's guard (guard.ts) and the keys of checkAtCommit() are checked at the same point, at every isolation
 * level.
 */

import type { WireRange } from "../../key_mode.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import type { MeasuredReads } from "../direct/calls.js";
import { hiddenIn } from "../internal_keys.js";
import type { LockResolver } from "../lock/resolver.js";
import { SnapshotReader } from "../snapshot_reader.js";
import { checkKeys, checkRange, ExpiredRead, type TwoTimes } from "./changes.js";
import type { Guard } from "./guard.js";
import type { UnlockedReads } from "./read_set.js";
import { type Read, StoreCheck } from "./store_check.js";

export class SerialCheck {
  readonly #reads: UnlockedReads;
  readonly #readTs: bigint;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #guard: Guard | undefined;

  constructor(reads: UnlockedReads, readTs: bigint, context: TxnClientContext, resolver: LockResolver, guard?: Guard) {
    this.#reads = reads;
    this.#readTs = readTs;
    this.#context = context;
    this.#resolver = resolver;
    this.#guard = guard;
  }

  /** Whether anything must be read again. If so, the only prewrite that may commit by itself is a CheckedWrite. */
  get hasReads(): boolean {
    return this.#reads.keys.length > 0 || this.#reads.ranges.length > 0 || this.#guard !== undefined;
  }

  /** Returns the check as a store runs it. Throws if the client already knows that the guard fails. */
  forStore(): MeasuredReads {
    const { keys, ranges, scannedMax } = this.#reads;
    this.#guard?.check();
    return { readTs: this.#readTs, keys, ranges, held: this.#guard, scannedMax };
  }

  /** The last timestamp before the first expiry of a value that was read; undefined if none expires. */
  get maxCommitTs(): bigint | undefined {
    const expiresTs = this.#reads.firstExpiry?.expiresTs;
    return expiresTs && expiresTs - 1n;
  }

  /**
   * Throws WriteConflict unless the transaction may commit at `commitTs`. All its keys are prewritten as `lockTs`.
   * Returns about how many keys it has compared. The timeout applies to each part, as it did to each of the reads.
   */
  async run(lockTs: bigint, commitTs: bigint, op: Backoffer): Promise<number> {
    const { firstExpiry, keys, ranges } = this.#reads;
    const { mode } = this.#context.parts;
    if (firstExpiry !== undefined && firstExpiry.expiresTs <= commitTs) throw new ExpiredRead(firstExpiry.key, mode);
    const readerAt = (ts: bigint): SnapshotReader =>
      new SnapshotReader(ts, this.#context, this.#resolver, { ofTxn: lockTs });
    let compared = 0;
    let failure: { readonly error: unknown } | undefined;
    const onProgress = (count: number): void => {
      // Once one comparison has failed, nobody awaits the others, and no timeout would end them.
      if (failure !== undefined) throw failure.error;
      compared += count;
      op.restart();
    };
    const times = { earlier: readerAt(this.#readTs), later: readerAt(commitTs), mode, onProgress };
    this.#guard?.check();
    this.#guard?.confirm(await times.later.get(this.#guard.key, op));
    const reads = [...keys.map((key) => ({ key })), ...ranges.map((of) => ({ key: of.start, end: of.end, of }))];
    try {
      await this.#compare(await new StoreCheck(this.#context, lockTs, times, op).run(reads), times, op);
    } catch (error) {
      failure = { error };
      throw error;
    }
    return compared;
  }

  /** Compares the values of reads in the client. */
  async #compare(reads: readonly Read[], times: TwoTimes, op: Backoffer): Promise<void> {
    const hiddenOf = (of: WireRange | undefined) =>
      of && !this.#reads.seesJobs ? hiddenIn(of, times.mode, {}) : undefined;
    const checks = [...Map.groupBy(reads, ({ of }) => of)].flatMap(([of, group]) => {
      const isHidden = hiddenOf(of);
      const keys = group.flatMap(({ end, key }) => (end ? [] : [key]));
      const ranges = group.flatMap(({ end, key }) => (end ? [{ start: key, end }] : []));
      return [
        ...(keys.length === 0 ? [] : [() => checkKeys(keys, times, op, isHidden)]),
        ...ranges.map((range) => () => checkRange(range, times, op, isHidden)),
      ];
    });
    while (checks.length > 0) {
      const part = checks.splice(-this.#context.options.concurrencyMax);
      await Promise.all(part.map((check) => check()));
      if (checks.length > 0) times.onProgress?.(part.length);
    }
  }
}
