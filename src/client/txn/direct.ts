/**
 * Direct calls (link/direct.ts), for which the store of open() takes the timestamps. It takes them after the call
 * has begun and before it ends, which is all that the complete path promises. Whatever is unusual, such as a
 * lock, a conflict or a changed region, has had no effect and is left to that path. Hot path.
 */

import { keyInRange, MIB } from "../../base/index.js";
import {
  DIRECT,
  packRead,
  packUpdate,
  packWrite,
  type ReadAnswer,
  readAnswerOf,
  type UpdateRequest,
  type WriteAnswer,
  type WriteRequest,
  writeAnswerOf,
} from "../../rpc/link/index.js";
import { TXN_BATCH_GET_KEYS_MAX } from "../options/txn.js";
import type { Backoffer } from "../region/backoff.js";
import type { DirectReply } from "../rpc/direct_port.js";
import { ONE_PC_KEYS_MAX } from "./commit/plan.js";
import type { TxnClientContext } from "./context.js";
import { type DirectMutation, prewriteBytes } from "./single/prewrite_bytes.js";

/** The records of a larger write may not fit into one entry of the log. */
const WRITE_BYTES_MAX = 2 * MIB;

/** What has become of a direct write. */
export interface DirectOutcome {
  /** 0n unless it is known to be committed. */
  readonly commitTs: bigint;
  /** Why it may be committed all the same. */
  readonly doubt?: string;
  /** The store's answer, if there is one. */
  readonly answer?: WriteAnswer | undefined;
}

export function hasDirectCalls({ options, parts }: TxnClientContext): boolean {
  return parts.rpc.direct !== undefined && options.batchCommands;
}

/** Returns the encoded context of the cached region that has all `keys`; undefined if no direct call can be made. */
export function directContext(
  context: TxnClientContext,
  keys: readonly Uint8Array[],
): Uint8Array | undefined {
  const first = keys[0];
  if (first === undefined || !hasDirectCalls(context) || context.holdsTimestamps) return undefined;
  const { locator, sender, time } = context.parts;
  const region = locator.cache.find(first, time.nowMs());
  if (region === undefined) return undefined;
  for (let i = 1; i < keys.length; i++) {
    if (!keyInRange(keys[i] as Uint8Array, region.startKey, region.endKey)) return undefined;
  }
  return sender.encodedContext(region);
}

function call(
  context: TxnClientContext,
  path: string,
  request: Uint8Array,
  op: Backoffer,
): Promise<DirectReply> | undefined {
  op.check();
  return context.parts.rpc.direct?.call(path, request, op.leftMs(), op.signal);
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
): Promise<ReadAnswer | undefined> | undefined {
  const { sizes } = context.parts;
  const region = directContext(context, keys);
  if (region === undefined || keys.length > sizes.fit(TXN_BATCH_GET_KEYS_MAX)) return undefined;
  return call(context, DIRECT.read, packRead({ context: region, ts, keys }), op)?.then((reply) => {
    if (!reply.ok) return undefined;
    const answer = readAnswerOf(reply.value, keys.length);
    if (answer && keys.length > 1) sizes.note(keys.length, reply.value.length);
    return answer;
  });
}

/** Returns the most bytes of keys and values in a direct write. The complete path reports a broken limit. */
export function directBytesMax({ options }: TxnClientContext): number {
  return Math.min(WRITE_BYTES_MAX, options.entryBytesMax, options.txnBytesMax);
}

/** Returns undefined if a direct write cannot commit these sorted mutations. */
export function writeRequest(
  context: TxnClientContext,
  mutations: readonly DirectMutation[],
  primary?: Uint8Array,
): WriteRequest | undefined {
  const first = (mutations[0] as DirectMutation).key;
  const region = directContext(context, [first, (mutations.at(-1) as DirectMutation).key]);
  if (region === undefined) return undefined;
  let bytes = 0;
  let hasExpiries = false;
  for (const { expiry, key, value } of mutations) {
    bytes += key.length + value.length;
    if (expiry === undefined) continue;
    if ("atTs" in expiry) return undefined;
    hasExpiries = true;
  }
  if (bytes > directBytesMax(context) || mutations.length > ONE_PC_KEYS_MAX) return undefined;
  return { prewrite: prewriteBytes(region, mutations, primary ?? first), hasExpiries };
}

/** Sends a write or an update once. With `startTs` 0n the store chooses one. */
export async function writeDirect(
  context: TxnClientContext,
  startTs: bigint,
  request: WriteRequest | UpdateRequest,
  op: Backoffer,
): Promise<DirectOutcome> {
  const reply = await ("prewrite" in request
    ? call(context, DIRECT.write, packWrite(startTs || undefined, request), op)
    : call(context, DIRECT.update, packUpdate(startTs || undefined, request), op));
  if (!reply?.ok) return { commitTs: 0n, ...(reply?.error.sent && { doubt: reply.error.message }) };
  const answer = writeAnswerOf(reply.value);
  return { commitTs: answer?.commitTs ?? 0n, answer };
}
