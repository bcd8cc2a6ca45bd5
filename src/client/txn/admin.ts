/**
 * A client's calls for administration: they list locks, resolve those of ended transactions, and show all
 * versions of a key. PD's GC leader and `rutile ctl` use them; they are not published.
 */

import type { kvrpcpb } from "../../format/pb/index.js";
import { GcLocks, type GcLocksResult } from "./lock/gc_locks.js";
import { lockPages } from "./lock/scan.js";
import type { LockView } from "./lock/view.js";
import { SnapshotReader } from "./snapshot_reader.js";
import { type TxnUsageSource, txnUsageSource } from "./sums/usage.js";
import type { Transactions } from "./transactions.js";

export interface TxnAdmin {
  /**
   * Resolves the locks of transactions that began at or before `safePoint`, in all regions. Rejects
   * with ClientError when a lock cannot be resolved; see GcLocks.
   */
  resolve(safePoint: bigint): Promise<GcLocksResult>;
  /** Resolves the locks of all transactions whose clients are dead, without waiting for them to expire. */
  endAll(isDead: (startTs: bigint) => boolean): Promise<GcLocksResult>;
  /**
   * Yields the locks of transactions that began at or before `maxTs`, with user keys, in key order.
   */
  locks(start: Uint8Array, end: Uint8Array, maxTs: bigint): AsyncIterable<LockView>;
  /** Returns a timestamp above all earlier ones. */
  timestamp(): Promise<bigint>;
  /** Returns all stored versions of a user key, and its lock. */
  mvcc(key: Uint8Array): Promise<kvrpcpb.IMvccInfo>;
  /** Returns what counts the keys and bytes of ranges, as they are now. */
  usageSource(): Promise<TxnUsageSource>;
  /** Closes the client; pending operations reject. */
  close(): void;
}

export function adminOf(transactions: Transactions): Omit<TxnAdmin, "close"> {
  const { context, resolver } = transactions.machinery;
  const { mode, sender } = context.parts;
  return {
    resolve: (safePoint) => new GcLocks(context, resolver, safePoint).resolve(),
    endAll: async (isDead) => new GcLocks(context, resolver, await context.timestamp(context.newOp())).resolve(isDead),
    async *locks(start, end, maxTs) {
      for await (const { locks } of lockPages(context, mode.range(start, end), maxTs)) {
        for (const lock of locks) {
          const [key, primary] = [mode.fromWire(lock.key), mode.fromWire(lock.primary)];
          yield { ...lock, key, primary };
        }
      }
    },
    timestamp: () => context.timestamp(context.newOp()),
    async mvcc(key) {
      const wireKey = mode.toWire(key);
      const op = context.newOp();
      const { info } = await sender.sendTo(wireKey, "MvccGetByKey", { key: wireKey }, op);
      return info ?? {};
    },
    async usageSource() {
      const reader = new SnapshotReader(await context.timestamp(context.newOp()), context, resolver);
      return txnUsageSource(context, reader);
    },
  };
}
