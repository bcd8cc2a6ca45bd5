/**
 * Reads at TS_MAX, which asks for the newest data and does not tell the time. If such a read meets a
 * value that expires, it begins again at a new timestamp from PD. No clock of a store would do: a value
 * that one reader has found expired must be gone for every later reader, on any store.
 */
import { ok } from "../../../base/index.js";
import { TS_MAX } from "../../../format/codec/index.js";
import { serverIsBusy } from "../../../format/region/index.js";
import { failed, txnRegionFailure } from "../txn/errors.js";
import type { MaxTs } from "../txn/max_ts.js";
import type { TxnPair, TxnReply } from "../txn/types.js";

type MaybePromise<T> = T | Promise<T>;

/** Returns the reply of `read` at `ts`, or at the present time if it needs that. */
export function atPresentIfNeeded<T>(
  maxTs: MaxTs,
  ts: bigint,
  read: (ts: bigint) => MaybePromise<TxnReply<T>>,
): MaybePromise<TxnReply<T>> {
  const first = read(ts);
  if (ts !== TS_MAX) return first;
  const again = async (): Promise<TxnReply<T>> => {
    const nowTs = await maxTs.timestamp();
    if (nowTs !== undefined) return read(nowTs);
    const text = "a read at the maximum timestamp found a value that expires, and PD does not provide the current time";
    return txnRegionFailure(serverIsBusy(text));
  };
  const settle = (reply: TxnReply<T>): MaybePromise<TxnReply<T>> =>
    !reply.ok && reply.error.type === "txn" && reply.error.error.kind === "needsTimestamp" ? again() : reply;
  return first instanceof Promise ? first.then(settle) : settle(first);
}

/** Returns the reply of a batch get. If one key needs the present time, all are read again. */
export function batchReply(pairs: readonly TxnPair[]): TxnReply<readonly TxnPair[]> {
  for (const pair of pairs) {
    if ("error" in pair && pair.error.kind === "needsTimestamp") return failed(pair.error);
  }
  return ok(pairs);
}
