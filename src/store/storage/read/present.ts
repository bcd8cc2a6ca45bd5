/**
 * Reads at TS_MAX, which asks for the newest data and does not tell the time. If such a read meets a
 * value that expires, it begins again at a new timestamp from PD. No clock of a store would do: a value
 * that one reader has found expired must be gone for every later reader, on any store.
 *
 * It does the same if it meets a round of adds. On a hot key these follow each other without a gap, so each attempt at
 * TS_MAX would meet another. At a fixed timestamp, it waits only for one.
 */
import { ok } from "../../../base/index.js";
import { TS_MAX } from "../../../format/codec/index.js";
import { serverIsBusy } from "../../../format/region/index.js";
import type { LockInfo } from "../../txn/index.js";
import { failed, txnRegionFailure } from "../txn/errors.js";
import type { TxnPair, TxnReply } from "../txn/types.js";
import type { ReadPreparerDeps } from "./prepare.js";

type MaybePromise<T> = T | Promise<T>;

/** Returns the reply of `read` at `ts`, or at the present time if it needs that. */
export function atPresentIfNeeded<T>(
  { commitWaits, maxTs }: ReadPreparerDeps,
  ts: bigint,
  read: (ts: bigint) => MaybePromise<TxnReply<T>>,
): MaybePromise<TxnReply<T>> {
  const first = read(ts);
  if (ts !== TS_MAX) return first;
  const again = async (): Promise<TxnReply<T>> => {
    const nowTs = await maxTs.timestamp();
    if (nowTs !== undefined) return commitWaits.around(() => read(nowTs), tentativeIn);
    const text = "a read at the maximum timestamp needs the current time, and PD does not provide it";
    return txnRegionFailure(serverIsBusy(text));
  };
  const settle = (reply: TxnReply<T>): MaybePromise<TxnReply<T>> =>
    !reply.ok && reply.error.type === "txn" && reply.error.error.kind === "needsTimestamp" ? again() : reply;
  return first instanceof Promise ? first.then(settle) : settle(first);
}

function tentativeIn(reply: TxnReply<unknown>): LockInfo | undefined {
  const error = !reply.ok && reply.error.type === "txn" ? reply.error.error : undefined;
  return error?.kind === "keyIsLocked" && error.lock.lock.isTentative ? error.lock : undefined;
}

/** Returns the reply of a batch get. If one key needs the present time, all are read again. */
export function batchReply(pairs: readonly TxnPair[]): TxnReply<readonly TxnPair[]> {
  for (const pair of pairs) {
    if ("error" in pair && pair.error.kind === "needsTimestamp") return failed(pair.error);
  }
  return ok(pairs);
}
