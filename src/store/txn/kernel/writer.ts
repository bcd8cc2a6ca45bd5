/**
 * Runs prewrites and commits in the kernels. The outcome is that of commands/prewrite.ts and commit.ts, or
 * there is none and nothing has happened: then those rules decide. Hot path.
 */
import { EMPTY_BYTES, equalBytes, TikvError } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import { TXN_DECLINED, TXN_MIN_COMMIT_TS, TXN_SOURCE, txnCommit, txnPrewrite } from "../../../base/kernel/index.js";
import { attempt, Miss } from "../../../engine/index.js";
import { keyFromRaw, type Lock } from "../../../format/codec/index.js";
import { belowSafePoint, type MvccCursor, shortLivedCopy } from "../../mvcc/index.js";
import { lockOf } from "../actions/prewrite.js";
import { isPessimistic, newPrewriteKey } from "../actions/prewrite_state.js";
import { minCommitTsAbove } from "../actions/prewrite_txn.js";
import type { ProcessContext, WriteResult } from "../command.js";
import { committed } from "../commands/commit.js";
import { prewriteOutcome, propsOf } from "../commands/prewrite.js";
import type { CommitRequest, CommitResult, Mutation, PrewriteRequest, PrewriteResult } from "../requests.js";
import type { TxnBlock } from "./block.js";
import { BlockReader, NO_TABLE } from "./reader.js";
import { KernelRecords, type Release } from "./records.js";

const NOTHING: readonly never[] = [];

/** The entries that a first fetch brings of the range of a command's keys. */
const ENTRIES_PER_KEY = 2;

/** Serves the commands of one snapshot. Close it before that. */
export class KernelWriter {
  private cursor: MvccCursor | undefined;

  constructor(private readonly kernels: Kernels) {}

  /** `block` is that of the request. Its reads come first, so after a Miss nothing has happened. */
  run(
    request: PrewriteRequest | CommitRequest,
    block: TxnBlock,
    context: ProcessContext,
  ): WriteResult<PrewriteResult | CommitResult> | Miss | undefined {
    const { arena } = this.kernels;
    if (arena.isBusy) return undefined;
    arena.enter();
    try {
      const reader = BlockReader.place(this.kernels, context.snapshot, block);
      if (reader === undefined) return undefined;
      return request.kind === "commit"
        ? this.commit(request, block, reader, context)
        : this.prewrite(request, block, reader, context);
    } finally {
      arena.leave();
    }
  }

  close(): void {
    this.cursor?.close();
  }

  private commit(
    { commitTs, startTs }: CommitRequest,
    block: TxnBlock,
    reader: BlockReader,
    context: ProcessContext,
  ): WriteResult<CommitResult> | Miss | undefined {
    const locks = tryRead(context, block, () => reader.locks());
    if (typeof locks !== "number") return locks;
    const count = txnCommit(this.kernels, reader.at, locks);
    if (count === TXN_DECLINED) return undefined;
    const records = this.take(count, block, reader, context, {
      startTs,
      commitTs,
      isOfAllKeys: true,
    });
    return committed(startTs, commitTs, { modifies: NOTHING, records, released: NOTHING });
  }

  private prewrite(
    request: PrewriteRequest,
    block: TxnBlock,
    reader: BlockReader,
    context: ProcessContext,
  ): WriteResult<PrewriteResult> | Miss | undefined {
    const { concurrencyManager, snapshot } = context;
    const { startTs, tryOnePc, useAsyncCommit } = request;
    const minCommitTs = minCommitTsOf(request, context);
    if (minCommitTs === undefined || !isFirstAttempt(request, context)) return undefined;
    if (isPessimistic(request) && !hasNoNewerRecords(startTs, block, context)) return undefined;
    const seeker = (): MvccCursor => {
      this.cursor ??= snapshot.cursor("write", { lower: EMPTY_BYTES, upper: EMPTY_BYTES });
      return this.cursor;
    };
    const tables = tryRead(context, block, () => ({
      locks: reader.isUnlocked() ? NO_TABLE : reader.locks(),
      newest:
        isPessimistic(request) || request.skipConstraintCheck
          ? NO_TABLE
          : reader.newest(seeker, context.writtenBelow?.(startTs)),
    }));
    if (tables === undefined || tables instanceof Miss) return tables;
    const { locks, newest } = tables;
    if (locks === undefined || newest === undefined) return undefined;
    const { view } = this.kernels.arena;
    view.setBigUint64(reader.at + TXN_MIN_COMMIT_TS, minCommitTs, true);
    view.setBigUint64(reader.at + TXN_SOURCE, request.txnSource, true);
    const count = txnPrewrite(this.kernels, reader.at, locks, newest);
    if (count === TXN_DECLINED) return undefined;
    const release = tryOnePc ? { startTs, commitTs: minCommitTs, isOfAllKeys: false } : undefined;
    const records = this.take(count, block, reader, context, release);
    if (newest !== NO_TABLE) context.statistics.write.seek += block.keys.length;
    if (block.hasInserts) concurrencyManager.updateMaxTs(startTs);
    // No reader has run since max_ts was read, so each has raised it or will find these locks.
    const lockAt = (index: number): Lock => memoryLock(request, index, records.ttlOf(index), minCommitTs);
    const guards = tryOnePc || useAsyncCommit ? [concurrencyManager.lockKeys(block.keys, startTs, lockAt)] : NOTHING;
    const response = {
      locks: NOTHING,
      minCommitTs: useAsyncCommit ? minCommitTs : 0n,
      onePcCommitTs: tryOnePc ? minCommitTs : 0n,
    };
    return prewriteOutcome(
      startTs,
      response,
      { modifies: NOTHING, records, released: NOTHING },
      guards,
      block.onlyDeletes,
    );
  }

  /** Copies the kernel's output, and counts the reads of locks as the rules do. */
  private take(
    count: number,
    { keys }: TxnBlock,
    { heldInMemory, storedLocks }: BlockReader,
    { statistics }: ProcessContext,
    release: Release | undefined,
  ): KernelRecords {
    const { outEnd, output, u8 } = this.kernels.arena;
    statistics.lock.get += keys.length - heldInMemory.length;
    statistics.lock.processedKeys += storedLocks;
    const copy = shortLivedCopy(u8.subarray(output.next, outEnd));
    return new KernelRecords(copy, count, keys, heldInMemory, release);
  }
}

function tryRead<T>({ snapshot }: ProcessContext, { keys }: TxnBlock, read: () => T): T | Miss | undefined {
  try {
    return attempt(snapshot, read, ENTRIES_PER_KEY * keys.length);
  } catch (error) {
    // The data is damaged. If the rules need it, they meet it themselves, and their command fails alone.
    if (error instanceof TikvError) return undefined;
    throw error;
  }
}

/** Returns the min_commit_ts of all keys; undefined if the request cannot commit in the way that it asks for. */
function minCommitTsOf(request: PrewriteRequest, context: ProcessContext): bigint | undefined {
  if (belowSafePoint(context.snapshot, request.startTs) !== undefined) return undefined;
  if (!request.tryOnePc && !request.useAsyncCommit) return request.minCommitTs;
  const found = minCommitTsAbove(context.concurrencyManager, request.minCommitTs, request);
  return context.maxTsSynced && found.ok ? found.value : undefined;
}

/** A pessimistic prewrite that is repeated must check the versions of the keys that it has not locked. */
function isFirstAttempt(request: PrewriteRequest, context: ProcessContext): boolean {
  return !isPessimistic(request) || (!request.isRetryRequest && context.committedTs(request.startTs) === undefined);
}

/**
 * Whether the keys that a pessimistic transaction has not locked are known to pass their check, by the test that
 * optimistic transactions use. The kernel reads no versions for a pessimistic transaction.
 *
 * The bound must be start_ts even for a retry, which has read later. A fence leaves its rollback record at start_ts,
 * and on one key only. With a higher bound, a late request would commit after its client had run the function again.
 */
function hasNoNewerRecords(startTs: bigint, block: TxnBlock, { writtenBelow }: ProcessContext): boolean {
  const { constrained } = block;
  if (constrained.length === 0) return true;
  const isOld = writtenBelow?.(startTs);
  return isOld !== undefined && constrained.every((i) => block.overwrites(i) && isOld(block.keys[i] as Uint8Array));
}

/** Returns the lock that a reader meets. It lacks the last change, which readers do not look at. */
function memoryLock(request: PrewriteRequest, index: number, ttl: bigint, minCommitTs: bigint): Lock {
  const { mutations, primary, tryOnePc: useOnePc, useAsyncCommit } = request;
  const mutation = mutations[index] as Mutation;
  const key = newPrewriteKey(propsOf(request), mutation);
  key.lockTtlMs = ttl;
  const secondaries = equalBytes(mutation.key, keyFromRaw(primary)) ? request.secondaries : undefined;
  return lockOf(key, minCommitTs, { useOnePc, useAsyncCommit, secondaries });
}
