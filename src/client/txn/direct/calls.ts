/**
 * Direct calls (link/direct.ts), for which the store takes the timestamps. It takes them between the start and the end
 * of the call, which is all that the full path guarantees. If the store meets anything unusual, such as a lock, a
 * conflict or a changed Region, it declines the call without any effect, and the client takes the full path. Hot path.
 */

import { assert, COMMIT_WAIT_MS, equalBytes, MIB, rethrowAssertion } from "../../../base/index.js";
import type { Addition } from "../../../format/codec/index.js";
import type { Part } from "../../../rpc/link/index.js";
import {
  ADDITIONS_MAX,
  CHECKED_READS_MAX,
  CHECKED_RECORDS_MAX,
  type CheckedReads,
  DIRECT,
  type KnownOutcome,
  type PrewritePart,
  packAddingWrite,
  packCheckedWrite,
  packPrewritePart,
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
  /** Set if the write commits in several Regions at once. */
  readonly regions?: ReadonlySet<CachedRegion> | undefined;
  /** One of its keys. */
  readonly key: Uint8Array;
  /** Returns the request. Without `startTs`, the store chooses one. */
  pack(startTs: bigint | undefined, mustNotWait: boolean): Uint8Array;
  /** Returns the keys that show whether it has committed. */
  fenceKeys(startTs: bigint): readonly Uint8Array[];
}

/** If the response was lost, `lostTs` is the start_ts of the write, and `seen` is missing. */
export type SettledOutcome = KnownOutcome & { readonly lostTs?: bigint };

/** Returns what a read of `count` keys has found; undefined if it was declined. */
export function valuesIn({ parts }: TxnClientContext, count: number, read: Uint8Array): ReadResponse | undefined {
  const answer = readResponseOf(read, count);
  if (answer && count > 1) parts.sizes.note(count, read.length);
  else if (!answer && equalBytes(read, TOO_LARGE)) parts.sizes.note(count, 2 * READ_BYTES_MAX);
  return answer;
}

/**
 * Reads `keys` at `ts`, or at a new timestamp. Returns or resolves to undefined if the full path must read them
 * instead.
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
    .then((reply) => (reply.ok ? valuesIn(context, keys.length, reply.value) : noteFailure(op, route, reply.error)));
}

/** Records why a direct call failed, so that the error names that cause if the full path fails too. */
export function noteFailure(
  op: Backoffer,
  { address }: DirectRoute,
  { message }: { readonly message: string },
): undefined {
  op.note(address === "" ? message : `store at ${address}: ${message}`);
}

/** Returns the most bytes of keys and values in a direct write. Only the full path reports an exceeded limit. */
export function directBytesMax({ options }: TxnClientContext): number {
  return Math.min(WRITE_BYTES_MAX, options.entryBytesMax, options.txnBytesMax);
}

/** Returns the store's part if it has all keys, in Regions that have one replica: they share one atomic write there. */
function solePart(context: TxnClientContext, keys: readonly Uint8Array[]): StorePart | undefined {
  const [part, other] = storeParts(context, keys) ?? [];
  const isSole = part !== undefined && [...part.regions].every(({ peers }) => peers.length === 1);
  return isSole && other === undefined ? part : undefined;
}

/** Whether the cached Regions of some keys let one call commit them. */
export function commitsInOneCall(context: TxnClientContext, keys: readonly Uint8Array[]): boolean {
  return (directRoute(context, keys) ?? solePart(context, keys)) !== undefined;
}

/**
 * Sends each store its share of the mutations, once, as the request that `prewriteOf` makes of it. It throws only if
 * `op` has ended. Otherwise each part gets an outcome, so the caller knows of every lock that may exist.
 */
export function sendParts<M extends DirectMutation>(
  context: TxnClientContext,
  { mutations: all, parts, path }: { mutations: readonly M[]; parts: readonly StorePart[]; path: string },
  prewriteOf: (mutations: readonly M[], route: DirectRoute) => Omit<PrewritePart, "mustNotWait">,
  op: Backoffer,
): Promise<{ mutations: readonly M[]; outcome: WriteOutcome }[]> {
  op.check();
  const send = async (part: StorePart) => {
    const [{ route }, mutations] = [part, shareOf(part, all)];
    const request = prewriteOf(mutations, route);
    const pack = (_: unknown, mustNotWait: boolean) => packPrewritePart({ mustNotWait, ...request });
    const write = { route, path, key: (mutations[0] as M).key, pack };
    return { mutations, outcome: await sendWrite(context, request.startTs, write, op) };
  };
  return Promise.all(parts.map(send));
}

/** Returns undefined if one phase cannot commit these sorted mutations. Without `terms`, they are blind. */
export function directWrite(
  context: TxnClientContext,
  mutations: readonly DirectMutation[],
  terms?: PrewriteTerms,
): DirectWrite | undefined {
  const first = (mutations[0] as DirectMutation).key;
  const inOne = directRoute(context, [first, (mutations.at(-1) as DirectMutation).key]);
  const keys = (): Uint8Array[] => mutations.map(({ key }) => key);
  const part = inOne ? undefined : solePart(context, keys());
  const route = inOne ?? part?.route;
  if (route === undefined) return undefined;
  let bytes = 0;
  let hasExpiries = false;
  let hasFixedExpiries = false;
  for (const { expiry, key, value } of mutations) {
    bytes += key.length + value.length;
    if (expiry === undefined) continue;
    if ("atTs" in expiry) hasFixedExpiries = true;
    else hasExpiries = true;
  }
  // The store counts either all expiries of a request from its own timestamp, or none.
  if (hasExpiries && hasFixedExpiries) return undefined;
  if (bytes > directBytesMax(context) || mutations.length > ONE_PC_KEYS_MAX) return undefined;
  const prewrite = prewriteBytes(route.context, mutations, terms ?? { primary: first });
  const request = { prewrite, hasExpiries, isBlind: terms === undefined };
  return {
    route,
    path: DIRECT.write,
    regions: part?.regions,
    key: first,
    pack: (startTs, mustNotWait) => packWrite(startTs, { ...request, mustNotWait }),
    fenceKeys: keys,
  };
}

/** `scannedMax` is the most keys that a scan has found in the ranges. */
export type MeasuredReads = CheckedReads & { readonly scannedMax: number };

/** Returns `write` with a check of `reads`; undefined unless its store leads them all, and can check them at once. */
export function checkedWrite(
  context: TxnClientContext,
  write: DirectWrite,
  reads: MeasuredReads,
): DirectWrite | undefined {
  const { held, keys, ranges, scannedMax } = reads;
  if (keys.length + ranges.length > CHECKED_READS_MAX || keys.length + scannedMax > CHECKED_RECORDS_MAX)
    return undefined;
  const places = [write.key, ...keys, ...ranges.map(({ start }) => start), ...(held ? [held.key] : [])];
  if (storeParts(context, places)?.length !== 1) return undefined;
  return {
    ...write,
    path: DIRECT.checkedWrite,
    pack: (startTs, mustNotWait) => packCheckedWrite({ write: write.pack(startTs, mustNotWait), reads }),
  };
}

/** Returns the 1PC of sorted mutations with adds; undefined unless one store can evaluate them and check the reads. */
export function addingWrite(
  context: TxnClientContext,
  mutations: readonly DirectMutation[],
  terms: PrewriteTerms,
  reads: MeasuredReads | undefined,
): DirectWrite | undefined {
  const isChecked = reads !== undefined;
  const plain = directWrite(context, mutations, terms);
  const write = plain && isChecked ? checkedWrite(context, plain, reads) : plain;
  const additions = new Map<number, readonly Addition[]>();
  let count = 0;
  for (const [i, { additions: list }] of mutations.entries()) {
    if (list !== undefined) additions.set(i, list);
    count += list?.length ?? 0;
  }
  if (write === undefined || count > ADDITIONS_MAX) return undefined;
  return {
    ...write,
    path: DIRECT.add,
    // It waits even if its caller may abort. Otherwise all such callers would meet each other's locks, for ever.
    pack: (startTs) => packAddingWrite({ write: write.pack(startTs, false), isChecked, additions }),
  };
}

/**
 * Waits until this client's earlier reads have their timestamps. A remote store has its own connection to PD, so the
 * write could otherwise get a lower timestamp than such a read, which would then see it. Throws if `op` ends.
 */
export function afterEarlierReads(
  { lastAsked }: TxnClientContext,
  { address }: DirectRoute,
  op: Backoffer,
): Promise<unknown> | undefined {
  return lastAsked !== undefined && address !== "" ? op.join(lastAsked) : undefined;
}

/** Sends a write once, as the transaction `startTs`. It throws only if `op` ends before the request is sent. */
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
 * As `writeDirect`, for a caller that has waited for the earlier reads. It rejects only for a bug or a broken response.
 */
async function sendWrite(
  { parts, prefetched }: TxnClientContext,
  startTs: bigint | undefined,
  { key, pack, path, regions, route }: Omit<DirectWrite, "fenceKeys">,
  op: Backoffer,
): Promise<WriteOutcome> {
  // If a call ends while the store delays its write, the outcome is unknown. So a call that may end soon asks the store
  // to decline instead, and waits in the client, between attempts that have had no effect.
  const mustNotWait = op.signal !== undefined || op.leftMs() < 4 * COMMIT_WAIT_MS;
  const reply = await parts.sender.sendDirectNow(route, path, pack(startTs, mustNotWait), key, op);
  if (!reply.ok) {
    noteFailure(op, route, reply.error);
    return reply.error.sent ? { kind: "unknown", why: reply.error.message } : WRITE_DECLINED;
  }
  const { outcome, prefetchedTs } = writeResponseOf(reply.value);
  if (prefetchedTs !== undefined) prefetched.add(prefetchedTs, leaseTimeOf(parts.time));
  if (outcome.kind === "written") assert(outcome.commitTs > (startTs ?? 0n), "a write commits above its start_ts");
  // The Regions may have gained replicas, and no error on the full path would report that.
  if (outcome.kind === "declined")
    for (const region of regions ?? []) parts.locator.renew(region, region.startKey).catch(rethrowAssertion);
  return outcome;
}

/**
 * Sends a write that is a transaction of its own, and returns its outcome. A client that can outlive its store chooses
 * the start_ts itself, so that it can ask the next leader about the write. A caller that has read passes `givenTs`.
 * Throws CommitUndetermined.
 */
export async function writeOnce(
  context: TxnClientContext,
  write: DirectWrite,
  op: Backoffer,
  givenTs?: bigint,
): Promise<SettledOutcome> {
  const { rpc, time } = context.parts;
  const mustChoose = givenTs === undefined && !rpc.direct?.stampsWrites;
  const startTs = mustChoose ? (context.prefetched.take(leaseTimeOf(time)) ?? (await context.timestamp(op))) : givenTs;
  const outcome = await writeDirect(context, startTs, write, op);
  if (outcome.kind !== "unknown") return outcome;
  if (startTs === undefined) throw undetermined(op, outcome.why);
  // The fence finds the commit, or makes sure that the request fails if it arrives later. Only then may the caller
  // write again.
  const fate = await fenceOwn(startTs, write.fenceKeys(startTs), context, op);
  assert(fate.kind !== "prewritten", "a write that is sent once commits in one phase or not at all");
  return fate.kind === "committed" ? { kind: "written", commitTs: fate.commitTs, lostTs: startTs } : WRITE_DECLINED;
}

/** The error's start_ts is 0, because the store may have chosen it. */
export function undetermined(op: Backoffer, why: string): CommitUndeterminedError {
  try {
    op.check();
  } catch (end) {
    rethrowAssertion(end);
    return new CommitUndeterminedError(0n, end);
  }
  return new CommitUndeterminedError(0n, op.error("RUTILE:Client:Undetermined", why));
}
