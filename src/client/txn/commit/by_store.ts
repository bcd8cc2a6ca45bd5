/**
 * The phases of a commit as one direct call to each store, however many Regions that leads. Each call is sent once.
 * What a store declines is left to the requests by Region (prewrite.ts, second_phase.ts). Hot path.
 */

import { TS_MAX } from "../../../format/codec/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import { DIRECT, packPrewritePart, writeAnswerOf } from "../../../rpc/link/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { afterEarlierReads, directBytesMax, directWrite, sendWrite, writeDirect } from "../direct/calls.js";
import { prewriteBytes, withContext } from "../direct/prewrite_bytes.js";
import { type StorePart, shareOf, storeParts } from "../direct/routes.js";
import { type CommitMutation, fitsAsyncCommit } from "./plan.js";
import { type CommitInput, type DirectPrewrite, prewriteTtlMs } from "./prewrite.js";

/** Prewrites in one phase where that is possible, and else for an async commit. Undefined: nothing is sent. */
export function prewriteByStore(
  input: CommitInput,
  context: TxnClientContext,
  op: Backoffer,
): Promise<DirectPrewrite[]> | undefined {
  const { expectedLocks, isSingleCall, modes, mutations, serialCheck, startTs } = input;
  // The calls carry neither the for_update_ts that each lock must have, nor a bound for commit_ts.
  if (expectedLocks !== undefined || (serialCheck !== undefined && serialCheck.cap(TS_MAX) !== TS_MAX))
    return undefined;
  // A single call has tried one phase already, and has its timestamp.
  const write = modes.onePc ? directWrite(context, mutations, input) : undefined;
  if (write !== undefined && isSingleCall && write.regions === undefined) return undefined;
  if (write === undefined) return modes.async ? prewriteAsync(input, context, op) : undefined;
  context.gcHold.check(startTs);
  return writeDirect(context, startTs, write, op).then((outcome) => [{ mutations, isOnePc: true, outcome }]);
}

function prewriteAsync(
  input: CommitInput,
  context: TxnClientContext,
  op: Backoffer,
): Promise<DirectPrewrite[]> | undefined {
  const { forUpdateTs, mutations: all, nowTs, primary, sizeBytes, startTs } = input;
  // Lifetimes must count from one timestamp on all stores.
  if (sizeBytes > directBytesMax(context) || all.some(({ expiry }) => expiry !== undefined)) return undefined;
  const keys = all.map(({ key }) => key);
  const parts = storeParts(context, keys);
  if (parts === undefined) return undefined;
  context.gcHold.check(startTs);
  const ttlMs = prewriteTtlMs(input, context.options.managedTtlMs);
  const send = async (part: StorePart): Promise<DirectPrewrite> => {
    const { route } = part;
    const mutations = shareOf(part, all);
    const hasPrimary = mutations.some(({ key }) => key === primary);
    const secondaries = hasPrimary ? keys.filter((key) => key !== primary) : [];
    const locks = { ttlMs, txnSize: all.length, secondaries };
    const prewrite = prewriteBytes(route.context, mutations, { primary, forUpdateTs, locks });
    const request = {
      startTs,
      prewrite,
      // commit_ts is the greatest min_commit_ts of all parts, so one part can keep it above all earlier timestamps.
      takesTimestamp: hasPrimary && nowTs === undefined,
    };
    const { key } = mutations[0] as CommitMutation;
    const pack = (_: unknown, mustNotWait: boolean) => packPrewritePart({ ...request, mustNotWait });
    const write = { route, path: DIRECT.prewrite, key, pack };
    return { mutations, isOnePc: false, outcome: await sendWrite(context, startTs, write, op) };
  };
  const sendAll = async (): Promise<DirectPrewrite[]> => {
    const earlier = afterEarlierReads(context, (parts[0] as StorePart).route, op);
    if (earlier !== undefined) await earlier;
    // This is the last point at which the commit may end with nothing to undo. All parts leave in this turn, and each
    // gets an outcome, so the caller knows of every lock that may exist.
    op.check();
    return Promise.all(parts.map(send));
  };
  return sendAll();
}

/** Commits locks of a committed transaction. Returns the mutations whose locks may be left. */
export async function commitByStore(
  mutations: readonly CommitMutation[],
  bodyOf: (keys: Uint8Array[]) => kvrpcpb.ICommitRequest,
  context: TxnClientContext,
  op: Backoffer,
): Promise<readonly CommitMutation[]> {
  const parts = fitsAsyncCommit(mutations)
    ? storeParts(
        context,
        mutations.map(({ key }) => key),
      )
    : undefined;
  const send = async (part: StorePart): Promise<readonly CommitMutation[]> => {
    const share = shareOf(part, mutations);
    const keys = share.map(({ key }) => key);
    const request = withContext(part.route, kvrpcpb.CommitRequest.encode(bodyOf(keys)).finish());
    const reply = await context.parts.sender.sendDirect(part.route, DIRECT.commit, request, keys[0] as Uint8Array, op);
    return reply.ok && writeAnswerOf(reply.value).outcome.kind === "written" ? [] : share;
  };
  return parts === undefined ? mutations : (await Promise.all(parts.map(send))).flat();
}
