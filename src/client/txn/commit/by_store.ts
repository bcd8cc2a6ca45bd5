/**
 * Sends each phase of a commit as one direct call per store, however many Regions the store leads. Each call is sent
 * once. Keys that a store declines are sent again by Region, in two phases (prewrite.ts, second_phase.ts). Hot path.
 */

import { kvrpcpb } from "../../../format/pb/index.js";
import { DIRECT, writeResponseOf } from "../../../rpc/link/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { DirectRoute } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";
import {
  afterEarlierReads,
  checkedWrite,
  directBytesMax,
  directWrite,
  sendParts,
  writeDirect,
} from "../direct/calls.js";
import { prewriteBytes, withContext } from "../direct/prewrite_bytes.js";
import { hasDirectCalls, loadRoutes, type StorePart, shareOf, storeParts } from "../direct/routes.js";
import { type CommitMutation, fitsAsyncCommit, lockedKeysOf } from "./plan.js";
import { type CommitInput, type DirectPrewrite, prewriteTtlMs } from "./prewrite.js";

/** Sends a one-phase commit if possible, otherwise the prewrites of an async commit. Returns the calls that it made. */
export function prewriteByStore(
  input: CommitInput,
  context: TxnClientContext,
  op: Backoffer,
): Promise<readonly DirectPrewrite[]> {
  const { expectedLocks, modes, mutations } = input;
  // Direct calls do not carry the expected for_update_ts of each lock.
  if (expectedLocks !== undefined || !hasDirectCalls(context) || !(modes.onePc || modes.async))
    return Promise.resolve([]);
  // They use only cached routes. Two phases would have to load the missing ones too, so try again with them.
  return (
    prewriteOnCachedRoutes(input, context, op) ??
    loadRoutes(context, mutations, op).then(() => prewriteOnCachedRoutes(input, context, op) ?? [])
  );
}

function prewriteOnCachedRoutes(
  input: CommitInput,
  context: TxnClientContext,
  op: Backoffer,
): Promise<DirectPrewrite[]> | undefined {
  const { modes, mutations, serialCheck, startTs } = input;
  let write = modes.onePc ? directWrite(context, mutations, input) : undefined;
  if (write !== undefined && serialCheck?.hasReads) write = checkedWrite(context, write, serialCheck.forStore());
  if (write === undefined) return modes.async ? prewriteAsync(input, context, op) : undefined;
  context.gcHold.check(startTs);
  return writeDirect(context, startTs, write, op).then((outcome) => [{ mutations, isOnePc: true, outcome }]);
}

function prewriteAsync(
  input: CommitInput,
  context: TxnClientContext,
  op: Backoffer,
): Promise<DirectPrewrite[]> | undefined {
  const { forUpdateTs, maxCommitTs, mutations: all, nowTs, primary, sizeBytes, startTs } = input;
  // TTLs must count from the same timestamp on all stores, but each store would take its own.
  if (sizeBytes > directBytesMax(context) || all.some(({ expiry }) => expiry && "afterSeconds" in expiry))
    return undefined;
  const keys = all.map(({ key }) => key);
  const parts = storeParts(context, keys);
  if (parts === undefined) return undefined;
  context.gcHold.check(startTs);
  const ttlMs = prewriteTtlMs(input, context.options.managedTtlMs);
  const prewriteOf = (mutations: readonly CommitMutation[], route: DirectRoute) => {
    const hasPrimary = mutations.some(({ key }) => key === primary);
    const secondaries = hasPrimary ? keys.filter((key) => key !== primary) : [];
    const locks = { ttlMs, txnSize: all.length, secondaries };
    const prewrite = prewriteBytes(route.context, mutations, { primary, forUpdateTs, maxCommitTs, locks });
    // commit_ts is the greatest min_commit_ts of all parts, so one part can keep it above all earlier timestamps.
    return { startTs, prewrite, takesTimestamp: hasPrimary && nowTs === undefined };
  };
  const send = () => sendParts(context, { mutations: all, parts, path: DIRECT.prewrite }, prewriteOf, op);
  return afterEarlierReads(context, (parts[0] as StorePart).route, op)?.then(send) ?? send();
}

/** Commits the locks of a committed transaction. Returns the keys whose locks may remain. */
export async function commitByStore(
  mutations: readonly CommitMutation[],
  bodyOf: (keys: Uint8Array[]) => kvrpcpb.ICommitRequest,
  context: TxnClientContext,
  op: Backoffer,
): Promise<Uint8Array[]> {
  const all = lockedKeysOf(mutations);
  const parts = fitsAsyncCommit(mutations) ? storeParts(context, all) : undefined;
  const send = async (part: StorePart): Promise<Uint8Array[]> => {
    const keys = [...shareOf(part, all)];
    const request = withContext(part.route, kvrpcpb.CommitRequest.encode(bodyOf(keys)).finish());
    const reply = await context.parts.sender.sendDirect(part.route, DIRECT.commit, request, keys[0] as Uint8Array, op);
    return reply.ok && writeResponseOf(reply.value).outcome.kind === "written" ? [] : keys;
  };
  return parts === undefined ? all : (await Promise.all(parts.map(send))).flat();
}
