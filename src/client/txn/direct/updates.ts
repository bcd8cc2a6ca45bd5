/** Direct calls in which the store reads one key and decides what to write. Hot path. */
import { COUNTER_BYTES_MAX } from "../../../format/codec/index.js";
import { DIRECT, type Part, packUpdate, UPDATE, WRITE_DECLINED } from "../../../rpc/link/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { expiresTsOf, expiryAt, secondsLeft } from "../expiry.js";
import { type DirectWrite, directBytesMax, type SettledOutcome, writeDirect, writeOnce } from "./calls.js";
import { directRoute } from "./routes.js";

interface Update {
  readonly kind: number;
  readonly operand?: Part;
  readonly value?: Part;
  /** In seconds. With 0 the key never expires, and with undefined it keeps its expiry. */
  readonly ttl?: number | undefined;
}

function requestOf(context: TxnClientContext, key: Uint8Array, update: Update): DirectWrite | undefined {
  const { kind, operand, ttl, value } = update;
  if (key.length + (value?.length ?? COUNTER_BYTES_MAX) > directBytesMax(context)) return undefined;
  const route = directRoute(context, [key]);
  if (route === undefined) return undefined;
  const life = ttl === undefined ? undefined : expiresTsOf({ afterSeconds: ttl }, 0n);
  const request = { context: route.context, key, kind, operand, value, life };
  const pack = (startTs: bigint | undefined): Uint8Array => packUpdate(startTs, request);
  return { route, path: DIRECT.update, key, pack, fenceKeys: () => [key] };
}

/** Throws CommitUndetermined. */
export async function updateDirect(
  context: TxnClientContext,
  key: Uint8Array,
  update: Update,
  op: Backoffer,
): Promise<SettledOutcome> {
  const request = requestOf(context, key, update);
  return request === undefined ? WRITE_DECLINED : writeOnce(context, request, op);
}

/** Returns what PairAccess.ttl() does, or undefined if the key must be read at a snapshot instead. */
export async function ttlDirect(
  context: TxnClientContext,
  key: Uint8Array,
  op: Backoffer,
): Promise<{ readonly seconds: number | undefined } | undefined> {
  const request = requestOf(context, key, { kind: UPDATE.look });
  const outcome = request && (await writeDirect(context, undefined, request, op));
  if (outcome?.kind !== "unchanged") return undefined;
  const { seen } = outcome;
  return { seconds: seen.value && secondsLeft(expiryAt(seen.expiresTs), seen.ts) };
}
