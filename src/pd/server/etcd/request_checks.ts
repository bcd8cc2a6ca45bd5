/**
 * etcd's checks that need only the request: missing keys, options that exclude each other, too many
 * operations, operations of one transaction that overlap. PURE.
 * Source: etcd server/etcdserver/api/v3rpc/key.go.
 */
import type { etcdserverpb } from "../../../format/pb/index.js";
import { isZero } from "../../../format/pb/index.js";
import { checkOverlaps } from "./overlaps.js";
import { REFUSAL } from "./refusals.js";

/** --max-txn-ops: for a transaction together with those nested in it. */
const TXN_OPS_MAX = 128;

/** Throws etcd's refusal of a request without a key. */
export function checkKey({ key }: { readonly key: Uint8Array }): void {
  if (key.length === 0) throw REFUSAL.emptyKey();
}

export function checkPut(request: etcdserverpb.PutRequest): void {
  checkKey(request);
  if (request.ignoreValue && request.value.length > 0) throw REFUSAL.valueProvided();
  if (request.ignoreLease && !isZero(request.lease)) throw REFUSAL.leaseProvided();
}

export function checkTxn(request: etcdserverpb.TxnRequest): void {
  checkOps(request, TXN_OPS_MAX);
  checkOverlaps(request.success);
  checkOverlaps(request.failure);
}

/** This bounds the depth too: each level leaves at least one operation less to the nested ones. */
function checkOps({ compare, failure, success }: etcdserverpb.TxnRequest, opsMax: number): void {
  const widest = Math.max(compare.length, success.length, failure.length);
  if (widest > opsMax) throw REFUSAL.tooManyOps();
  for (const comparison of compare) checkKey(comparison);
  for (const op of [...success, ...failure]) {
    if (op.requestRange !== null) checkKey(op.requestRange);
    else if (op.requestPut !== null) checkPut(op.requestPut);
    else if (op.requestDeleteRange !== null) checkKey(op.requestDeleteRange);
    else if (op.requestTxn !== null) checkOps(op.requestTxn, opsMax - widest);
    else throw REFUSAL.keyNotFound();
  }
}
