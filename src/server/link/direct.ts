/**
 * Serves the direct calls of link/direct.ts, each at a timestamp that was taken after it arrived. A read that
 * meets anything unusual is declined, and the client asks again in the way that reports why. Hot path.
 */
import { EMPTY_BYTES, equalBytes, utf8 } from "../../base/index.js";
import { composeTs, keyFromRaw, TS_MAX, tsPhysical } from "../../codec/index.js";
import {
  type LinkAnswer,
  leadingU64,
  type Part,
  packParts,
  partsOf,
  type TimestampSource,
  UPDATE,
  u64Bytes,
} from "../../link/index.js";
import { fromBigInt, kvrpcpb, MalformedWire, toBigInt } from "../../pb/index.js";
import { newExecDetails, type TxnContext, type TxnPair } from "../../storage/index.js";
import { isOtherCluster } from "../context.js";
import { type Answer, answered, isStatus, type Rpc, type RpcContext, type Served } from "../rpc.js";
import { txnContext } from "../txn/context.js";

const { Op } = kvrpcpb;
const DECLINED = EMPTY_BYTES;
const SMALL_NUMBER = /^-?\d{1,15}$/;

interface KnownContext {
  readonly bytes: Uint8Array;
  readonly message: kvrpcpb.Context;
  readonly ctx: TxnContext;
}

export class DirectCalls {
  /** Most calls have the context of the one before. */
  private known: KnownContext | undefined;

  constructor(
    private readonly context: RpcContext,
    private readonly prewrite: Rpc,
    private readonly timestamps: TimestampSource,
  ) {}

  read(request: Uint8Array, nowTs: bigint): Answer<Uint8Array> {
    const parts = needed(partsOf(request));
    const { txn } = this.context.storage;
    const { ctx } = this.contextOf(parts[0]);
    const ts = parts[1] ? leadingU64(parts[1]) : nowTs;
    if (parts.length === 3) {
      return answered(txn.get(ctx, keyFromRaw(needed(parts[2])), ts, newExecDetails()), (reply) => {
        if (!reply.ok) return DECLINED;
        const { expiresTs, value } = reply.value;
        return packParts(expiresTs ? [value, u64Bytes(expiresTs)] : [value]);
      });
    }
    const keys = parts.slice(2).map((key) => keyFromRaw(needed(key)));
    return answered(txn.batchGet(ctx, keys, ts, newExecDetails()), (reply) =>
      reply.ok ? valuesOf(keys, reply.value) : DECLINED,
    );
  }

  write(request: Uint8Array, nowTs: bigint): Answer<LinkAnswer> {
    const [start, body, hasExpiries] = needed(partsOf(request));
    // Protobuf merges messages that follow each other.
    const stamps = kvrpcpb.PrewriteRequest.encode(stampsOf(start, nowTs)).finish();
    const whole = Buffer.concat([
      hasExpiries ? expiringFrom(needed(body), nowTs) : needed(body),
      stamps,
    ]);
    return answered(this.prewrite.serve(this.context, whole), (served) =>
      this.written(served, start),
    );
  }

  async update(request: Uint8Array, nowTs: bigint): Promise<LinkAnswer> {
    const [start, context, given, kind, operand, value, life] = needed(partsOf(request));
    const { ctx, message } = this.contextOf(context);
    const key = needed(given);
    const reply = await this.context.storage.txn.get(ctx, keyFromRaw(key), nowTs, newExecDetails());
    if (!reply.ok) return DECLINED;
    const { expiresTs: keptTs = 0n, value: present } = reply.value;
    const seen = [present, u64Bytes(keptTs), u64Bytes(nowTs)];
    const next = updated(kind?.[0], present, operand, value);
    if (next === false) return packParts([undefined, undefined, ...seen]);
    const expiresTs = life ? expiryOf(leadingU64(life), nowTs) : keptTs;
    const op = expiresTs === 0n ? Op.Put : Op.PutExpiring;
    const mutation = next
      ? { op, key, value: next, expiresTs: fromBigInt(expiresTs) }
      : { op: Op.Del, key };
    // start_ts is not above the read, so whatever is written after the read is a conflict.
    const whole = kvrpcpb.PrewriteRequest.encode({
      context: message,
      mutations: [mutation],
      primaryLock: key,
      txnSize: 1,
      tryOnePc: true,
      ...stampsOf(start, nowTs),
    }).finish();
    return this.written(await this.prewrite.serve(this.context, whole), start, seen);
  }

  private written(served: Served, start: Part, seen: readonly Part[] = []): Answer<LinkAnswer> {
    if (isStatus(served)) return served;
    return answered(start && this.timestamps(1), (ts) =>
      packParts([served, typeof ts === "bigint" ? u64Bytes(ts) : undefined, ...seen]),
    );
  }

  private contextOf(part: Part): KnownContext {
    if (this.known !== undefined && equalBytes(this.known.bytes, needed(part))) return this.known;
    const bytes = Buffer.from(needed(part));
    const message = kvrpcpb.Context.decode(bytes);
    // Without a context no Region is found, so the call is declined.
    const isForeign = isOtherCluster(message, this.context.storage.clusterId);
    this.known = { bytes, message, ctx: txnContext(isForeign ? null : message) };
    return this.known;
  }
}

function needed<T>(part: T | undefined): T {
  if (part === undefined) throw new MalformedWire("a direct call lacks a part");
  return part;
}

/** No snapshot that exists already may see the commit. */
function stampsOf(start: Part, nowTs: bigint): kvrpcpb.IPrewriteRequest {
  if (start === undefined) return { startVersion: fromBigInt(nowTs) };
  return { startVersion: fromBigInt(leadingU64(start)), minCommitTs: fromBigInt(nowTs + 1n) };
}

function expiryOf(life: bigint, nowTs: bigint): bigint {
  const ts = life && life + composeTs(tsPhysical(nowTs), 0n);
  return ts > TS_MAX ? TS_MAX : ts;
}

function expiringFrom(body: Uint8Array, nowTs: bigint): Uint8Array {
  const request = kvrpcpb.PrewriteRequest.decode(body);
  const mutations = request.mutations.map(({ expiresTs, key, op, value }) => ({
    op,
    key,
    value,
    expiresTs: fromBigInt(expiryOf(toBigInt(expiresTs), nowTs)),
  }));
  return kvrpcpb.PrewriteRequest.encode({ ...request, mutations }).finish();
}

/** `pairs` are in the order of `keys`, and lack those that have no value. */
function valuesOf(keys: readonly Uint8Array[], pairs: readonly TxnPair[]): Uint8Array {
  const parts = new Array<Part>(keys.length);
  let at = 0;
  for (const pair of pairs) {
    if ("error" in pair) return DECLINED;
    while (!equalBytes(needed(keys[at]), pair.key)) at++;
    if (pair.expiresTs) parts[keys.length + at] = u64Bytes(pair.expiresTs);
    parts[at++] = pair.value;
  }
  return packParts(parts);
}

/** Returns the new value of a key; undefined deletes it, and false leaves it alone. */
function updated(
  kind: number | undefined,
  present: Part,
  operand: Part,
  value: Part,
): Part | false {
  if (kind === UPDATE.renew) return present ?? false;
  if (kind === UPDATE.swap)
    return (present && operand ? equalBytes(present, operand) : present === operand) && value;
  if (kind !== UPDATE.add) return false;
  const sum = smallNumber(present) + smallNumber(operand);
  return !Number.isNaN(sum) && utf8(String(sum));
}

function smallNumber(part: Part): number {
  const text = part ? Buffer.from(part).toString("latin1") : "0";
  return SMALL_NUMBER.test(text) ? Number(text) : Number.NaN;
}
