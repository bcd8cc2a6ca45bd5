/** What the direct calls that read have in common. Hot path. */

import { assert, equalBytes } from "../../../base/index.js";
import type { Part } from "../../../rpc/link/index.js";
import { DECLINED, type LinkResponse, packReadResponse, TOO_LARGE } from "../../../rpc/link/index.js";
import { newExecDetails, type TxnContext, type TxnPair, type TxnStorage } from "../../storage/index.js";
import type { Answer, Rpc } from "../rpc.js";
import { answered } from "../rpc.js";
import { TXN_RPCS } from "../txn/service.js";

/** A direct call waits for the read budget as one of these methods does. */
export const [GET, BATCH_GET, SCAN] = ["KvGet", "KvBatchGet", "KvScan"].map((name) =>
  TXN_RPCS.find(({ method }) => method === name),
) as [Rpc, Rpc, Rpc];

/**
 * Runs `read` once the budget has room. That comes after the wait for a timestamp: reads that are admitted and wait
 * together would all find their values at once, however large those are.
 */
export type ThrottleRead = (rpc: Rpc, read: () => Answer<LinkResponse>) => Answer<LinkResponse>;

/** Reads encoded keys of any Regions that this store leads. Undefined: the read has failed. */
export function readPairs(
  txn: TxnStorage,
  given: TxnContext,
  keys: readonly Uint8Array[],
  ts: bigint,
  bytesMax: number,
): Answer<readonly TxnPair[] | undefined> {
  return answered(txn.across(given, keys), (ctx) =>
    answered(txn.batchGet(ctx, keys, ts, newExecDetails(), bytesMax), (reply) => (reply.ok ? reply.value : undefined)),
  );
}

/** `pairs` are in the order of `keys`, and lack those that have no value. */
export function valuesOf(
  keys: readonly Uint8Array[],
  pairs: readonly TxnPair[] | undefined,
  bytesMax: number,
): Uint8Array {
  if (pairs === undefined) return DECLINED;
  const values = new Array<Part>(keys.length);
  const expiries: bigint[] = [];
  let [at, bytes] = [0, 0];
  for (const pair of pairs) {
    if ("error" in pair) return DECLINED;
    bytes += pair.value.length;
    if (bytes > bytesMax) return TOO_LARGE;
    while (at < keys.length && !equalBytes(keys[at] as Uint8Array, pair.key)) at++;
    assert(at < keys.length, "pairs come in the order of their keys");
    if (pair.expiresTs) expiries[at] = pair.expiresTs;
    values[at++] = pair.value;
  }
  return packReadResponse({ values, expiries });
}
