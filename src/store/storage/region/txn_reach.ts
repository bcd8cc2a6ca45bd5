/** What raw calls, loads and BR share of the rule in ../raw/txn_gate.ts. */
import type { CfName } from "../../../engine/index.js";
import { looksVersioned } from "../../../format/codec/index.js";
import type { RequestHeader } from "../../raftstore/index.js";
import { keyFailure } from "../errors.js";
import type { ReadReply } from "../request.js";
import type { KvEngine } from "./kv_engine.js";

/** Clients recognize the words before the colon. */
export const TXN_DATA_IN_REACH = keyFailure(
  "raw call refused beside transactional data: in API V1 it could show or damage the keys of transactions. " +
    "Use open() or another transactional client for those keys, " +
    "and keep raw keys in another cluster, or in one with --api-version 2",
);

/** Returns whether one of the raw keys could be that of a lock, a write record or a long value. */
export function mayReachTxnData(cf: CfName, keys: readonly Uint8Array[]): boolean {
  return keys.some((key) => cf !== "default" || looksVersioned(key));
}

/** Calls `write` in a turn in which the store is known not to guard transactional data, or refuses. */
export function unlessGuarded<T>(kv: KvEngine, header: RequestHeader, write: () => ReadReply<T>): ReadReply<T> {
  // Only the leader is sure to have heard of all data in its Region.
  return kv.readAsLeader(header, () => (kv.guardsTxnData ? TXN_DATA_IN_REACH : write()));
}
