/**
 * Direct calls (link/direct.ts), for which the store takes the timestamps. It takes them after the call has begun
 * and before it ends, which is all that the complete path promises. Whatever is unusual, such as a lock, a conflict
 * or a changed region, has had no effect and is left to that path. Hot path.
 */

import { assert, COMMIT_WAIT_MS, equalBytes, MIB, rethrowAssertion } from "../../../base/index.js";
import type { Part } from "../../../rpc/link/index.js";
import {
  DIRECT,
  type KnownOutcome,
  packRead,
  packWrite,
  READ_BYTES_MAX,
  type ReadResponse,
  readResponseOf,
  TOO_LARGE,
  WRITE_DECLINED,
  type WriteOutcome,
  writeResponseOf,
} from "../../../rpc/link/index.js";
import { leaseTimeOf } from "../../lease_time.js";
import { TXN_BATCH_GET_KEYS_MAX } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import type { DirectRoute } from "../../region/request.js";
import { ONE_PC_KEYS_MAX } from "../commit/plan.js";
import type { TxnClientContext } from "../context.js";
import { CommitUndeterminedError } from "../errors.js";
import { fenceOwn } from "../lock/fence.js";
import { type DirectMutation, type PrewriteTerms, prewriteBytes } from "./prewrite_bytes.js";
import { directRoute, type StorePart, shareOf, storeParts } from "./routes.js";

/** The records of a larger write may not fit into one entry of the log. */
const WRITE_BYTES_MAX = 2 * MIB;

/** A direct write that lacks only its start_ts. */
export interface DirectWrite {
  readonly route: DirectRoute;
  readonly path: string;
  /** Of a commit in one phase that has several. */
  readonly regions?: ReadonlySet<CachedRegion> | undefined;
  /** One of its keys. */
  readonly key: Uint8Array;
  /** Returns the request. Without `startTs`, the store chooses one. */
  pack(startTs: bigint | undefined, mustNotWait: boolean): Uint8Array;
  /** Returns the keys that tell its fate. */
  fenceKeys(startTs: bigint): readonly Uint8Array[];
}

/** Of a write whose answer was lost, `lostTs` is its start_ts, and nothing is seen. */
export type SettledOutcome = KnownOutcome & { readonly lostTs?: bigint };

/** Returns what a read of `keys` has found; undefined if it was declined. */
function valuesIn(
  { parts }: TxnClientContext,
  keys: readonly Uint8Array[],
  read: Uint8Array,
): ReadResponse | undefined {
  const answer = readResponseOf(read, keys.length);
  if (answer && keys.length > 1) parts.sizes.note(keys.length, read.length);
  else if (!answer && equalBytes(read, TOO_LARGE)) parts.sizes.note(keys.length, 2 * READ_BYTES_MAX);
  return answer;
}

/**
 * Returns the answer to DIRECT.read, at `ts` or at the present. Returns undefined, at once or later, if the
 * complete path must read the keys.
 */
export function readDirect(
  context: TxnClientContext,
  keys: readonly Uint8Array[],
  op: Backoffer,
  ts?: bigint,
): Promise<ReadResponse | undefined> | undefined {
  if (keys.length > context.parts.sizes.fit(TXN_BATCH_GET_KEYS_MAX)) return undefined;
  const route = directRoute(context, keys);
  if (route !== undefined) return readFrom(context, route, keys, op, ts);
  const parts = storeParts(context, keys);
  if (parts?.[0] !== undefined && parts.length === 1) return readFrom(context, parts[0].route, keys, op, ts);
  // Several stores must read at one timestamp.
  if (parts === undefined || ts === undefined) return undefined;
  const reads = parts.map((part) => readFrom(context, part.route, shareOf(part, keys), op, ts));
  return Promise.all(reads).then((answers) => joined(parts, answers));
}

function joined(parts: readonly StorePart[], answers: readonly (ReadResponse | undefined)[]): ReadResponse | undefined {
  const [values, expiries]: [Part[], bigint[]] = [[], []];
  for (const [at, { items }] of parts.entries()) {
    const answer = answers[at];
    if (answer === undefined) return undefined;
    for (const [i, item] of items.entries()) {
      values[item] = answer.values[i];
      expiries[item] = answer.expiries[i] ?? 0n;
    }
  }
  return { values, expiries };
}

function readFrom(
  context: TxnClientContext,
  route: DirectRoute,
  keys: readonly Uint8Array[],
  op: Backoffer,
  ts: bigint | undefined,
): Promise<ReadResponse | undefined> {
  const request = packRead({ context: route.context, ts, keys });
  return context.parts.sender
    .sendDirect(route, DIRECT.read, request, keys[0] as Uint8Array, op)
    .then((reply) => (reply.ok ? valuesIn(context, keys, reply.value) : noteFailure(op, route, reply.error)));
}

/** Lets an error of the complete path tell of the direct call too. */
export function noteFailure(
  op: Backoffer,
  { address }: DirectRoute,
  { message }: { readonly message: string },
): undefined {
  op.note(address === "" ? message : `store at ${address}: ${message}`);
}

/** Returns the most bytes of keys and values in a direct write. The complete path reports a broken limit. */
export function directBytesMax({ options }: TxnClientContext): number {
  return Math.min(WRITE_BYTES_MAX, options.entryBytesMax, options.txnBytesMax);
}

/** Returns the store's part if it has all keys, in Regions that have one replica: they share one atomic write there. */
function solePart(context: TxnClientContext, mutations: readonly DirectMutation[]): StorePart | undefined {
  const [part, other] =
    storeParts(
      context,
      mutations.map(({ key }) => key),
    ) ?? [];
  const isSole = part !== undefined && [...part.regions].every(({ peers }) => peers.length === 1);
  return isSole && other === undefined ? part : undefined;
}

/** Returns undefined if one phase cannot commit these sorted mutations. Without `terms`, they are blind. */
export function directWrite(
  context: TxnClientContext,
  mutations: readonly DirectMutation[],
  terms?: PrewriteTerms,
): DirectWrite | undefined {
  const first = (mutations[0] as DirectMutation).key;
  const inOne = directRoute(context, [first, (mutations.at(-1) as DirectMutation).key]);
  const part = inOne ? undefined : solePart(context, mutations);
  const route = inOne ?? part?.route;
  if (route === undefined) return undefined;
  let bytes = 0;
  let hasExpiries = false;
  for (const { expiry, key, value } of mutations) {
    bytes += key.length + value.length;
    if (expiry === undefined) continue;
    if ("atTs" in expiry) return undefined;
    hasExpiries = true;
  }
  if (bytes > directBytesMax(context) || mutations.length > ONE_PC_KEYS_MAX) return undefined;
  const prewrite = prewriteBytes(route.context, mutations, terms ?? { primary: first });
  const request = { prewrite, hasExpiries, isBlind: terms === undefined };
  return {
    route,
    path: DIRECT.write,
    regions: part?.regions,
    key: first,
    pack: (startTs, mustNotWait) => packWrite(startTs, { ...request, mustNotWait }),
    fenceKeys: () => mutations.map(({ key }) => key),
  };
}

/**
 * Waits until a write may leave for a store. That has its own way to PD, on which the write could pass a read of this
 * client that is still asking for its timestamp, and that must not see the write. Throws what ends `op`.
 */
export function afterEarlierReads(
  { lastAsked }: TxnClientContext,
  { address }: DirectRoute,
  op: Backoffer,
): Promise<unknown> | undefined {
  return lastAsked !== undefined && address !== "" ? op.join(lastAsked) : undefined;
}

/** Sends a write once, as the transaction `startTs`. Throws only before it sends, at the end of `op`. */
export async function writeDirect(
  context: TxnClientContext,
  startTs: bigint | undefined,
  write: Omit<DirectWrite, "fenceKeys">,
  op: Backoffer,
): Promise<WriteOutcome> {
  const earlier = afterEarlierReads(context, write.route, op);
  if (earlier !== undefined) await earlier;
  op.check();
  return sendWrite(context, startTs, write, op);
}

/**
 * As `writeDirect`, for a caller that has waited for the earlier reads. It rejects only for a bug or a broken answer.
 */
export async function sendWrite(
  { parts, prefetched }: TxnClientContext,
  startTs: bigint | undefined,
  { key, pack, path, regions, route }: Omit<DirectWrite, "fenceKeys">,
  op: Backoffer,
): Promise<WriteOutcome> {
  // A caller that leaves while the store holds its write back could only be told that the outcome is unknown. Such a
  // caller waits here instead, between attempts that have had no effect.
  const mustNotWait = op.signal !== undefined || op.leftMs() < 4 * COMMIT_WAIT_MS;
  const reply = await parts.sender.sendDirectNow(route, path, pack(startTs, mustNotWait), key, op);
  if (!reply.ok) {
    noteFailure(op, route, reply.error);
    return reply.error.sent ? { kind: "unknown", why: reply.error.message } : WRITE_DECLINED;
  }
  const { outcome, spareTs } = writeResponseOf(reply.value);
  if (spareTs !== undefined) prefetched.add(spareTs, leaseTimeOf(parts.time));
  if (outcome.kind === "written") assert(outcome.commitTs > (startTs ?? 0n), "a write commits above its start_ts");
  // They may have got further replicas, of which no error of the complete path would tell.
  if (outcome.kind === "declined")
    for (const region of regions ?? []) parts.locator.renew(region, region.startKey).catch(rethrowAssertion);
  return outcome;
}

/**
 * Sends a write that is a transaction of its own, and returns an outcome that is known. A client that can outlive its
 * store names the write by a start_ts, for which it can ask the next leader. Throws CommitUndetermined.
 */
export async function writeOnce(context: TxnClientContext, write: DirectWrite, op: Backoffer): Promise<SettledOutcome> {
  const { rpc, time } = context.parts;
  const startTs = rpc.direct?.stampsWrites
    ? undefined
    : (context.prefetched.take(leaseTimeOf(time)) ?? (await context.timestamp(op)));
  const outcome = await writeDirect(context, startTs, write, op);
  if (outcome.kind !== "unknown") return outcome;
  if (startTs === undefined) throw undetermined(op, outcome.why);
  // The fence finds the commit, or makes sure that the request fails if it arrives later. Only then may the caller
  // write again.
  const fate = await fenceOwn(startTs, write.fenceKeys(startTs), context, op);
  assert(fate.kind !== "prewritten", "a write that is sent once commits in one phase or not at all");
  return fate.kind === "committed" ? { kind: "written", commitTs: fate.commitTs, lostTs: startTs } : WRITE_DECLINED;
}

/** The error has 0 as its start_ts, which only the store may know. */
export function undetermined(op: Backoffer, why: string): CommitUndeterminedError {
  try {
    op.check();
  } catch (end) {
    rethrowAssertion(end);
    return new CommitUndeterminedError(0n, end);
  }
  return new CommitUndeterminedError(0n, op.error("RUTILE:Client:Undetermined", why));
}
