/** The PrewriteRequest of a direct write (link/direct.ts), written without an object for each field. Pure. Hot path. */
import { compareBytes, EMPTY_BYTES } from "../../../base/index.js";
import { bytesSize, fieldSize, fromBigInt, kvrpcpb, WireWriter } from "../../../format/pb/index.js";
import { LOCK_TTL_MS } from "../../options/txn.js";
import type { WirePair } from "../../pairs/arguments.js";
import { actionOf, type CommitMutation } from "../commit/plan.js";
import { expiresTsOf, expiryAfter } from "../expiry.js";

export type DirectMutation = Pick<CommitMutation, "expiry" | "key" | "op" | "value"> &
  Partial<Pick<CommitMutation, "additions" | "assertion" | "isLocked">>;

/** What the mutations of a request have in common. */
export interface PrewriteTerms {
  readonly primary: Uint8Array;
  /** Not 0n if the transaction is pessimistic. */
  readonly forUpdateTs?: bigint;
  /** See CommitInput. */
  readonly maxCommitTs?: bigint | undefined;
  /** Only for a call with adds. In all others, the store sets it. */
  readonly minCommitTs?: bigint | undefined;
  /** Of an async commit. Without them, the request asks for one phase. */
  readonly locks?: {
    readonly ttlMs: number;
    readonly txnSize: number;
    readonly secondaries: readonly Uint8Array[];
  };
}

const { AssertionLevel, Op } = kvrpcpb;
const REQUEST_TAG = {
  context: 0x0a,
  mutation: 0x12,
  primary: 0x1a,
  lockTtl: 0x28,
  actions: 0x3a,
  txnSize: 0x40,
  forUpdateTs: 0x48,
  minCommitTs: 0x50,
  asyncCommit: 0x58,
  secondary: 0x62,
  onePc: 0x68,
  maxCommitTs: 0x70,
  assertionLevel: 0x78,
};
const U64_FIELD_BYTES_MAX = 11;
const MUTATION_TAG = { op: 0x08, key: 0x12, value: 0x1a, assertion: 0x20 };

/** Returns one mutation for each key, in key order. `ttlSeconds` is for the pairs that have none of their own. */
export function mutationsOf(
  puts: readonly WirePair[],
  deletes: readonly Uint8Array[],
  ttlSeconds?: number,
): DirectMutation[] {
  const all = puts.map(
    ({ key, ttl, value }): DirectMutation => ({
      op: Op.Put,
      key,
      value,
      expiry: expiryAfter(ttl ?? ttlSeconds),
    }),
  );
  for (const key of deletes) all.push({ op: Op.Del, key, value: EMPTY_BYTES, expiry: undefined });
  if (all.length > 1) all.sort(byKey);
  if (deletes.length < 2) return all;
  return all.filter((mutation, i) => i === 0 || byKey(all[i - 1] as DirectMutation, mutation) !== 0);
}

function byKey(a: DirectMutation, b: DirectMutation): number {
  return compareBytes(a.key, b.key);
}

/** An `afterSeconds` counts from timestamp 0. Assertions are strict, and hold only in a request without one. */
export function prewriteBytes(
  context: Uint8Array,
  mutations: readonly DirectMutation[],
  { forUpdateTs = 0n, locks, maxCommitTs, minCommitTs, primary }: PrewriteTerms,
): Uint8Array {
  const { secondaries = [], ttlMs = LOCK_TTL_MS, txnSize = mutations.length } = locks ?? {};
  const actions = forUpdateTs === 0n ? undefined : Uint8Array.from(mutations, actionOf);
  const level = mutations.some(({ assertion }) => assertion) ? AssertionLevel.Strict : AssertionLevel.Off;
  let size =
    fieldSize(level) +
    bytesSize(context.length) +
    bytesSize(primary.length) +
    fieldSize(ttlMs) +
    fieldSize(txnSize) +
    fieldSize(1);
  if (actions) size += bytesSize(actions.length) + U64_FIELD_BYTES_MAX;
  if (minCommitTs) size += U64_FIELD_BYTES_MAX;
  if (maxCommitTs) size += U64_FIELD_BYTES_MAX;
  for (const { length } of secondaries) size += bytesSize(length);
  const expiring = mutations.map(expiringBytes);
  for (let i = 0; i < mutations.length; i++)
    size += bytesSize(expiring[i]?.length ?? plainSize(mutations[i] as DirectMutation));
  const writer = new WireWriter(Buffer.allocUnsafe(size));
  writer.bytesField(REQUEST_TAG.context, context);
  for (let i = 0; i < mutations.length; i++) {
    const encoded = expiring[i];
    if (encoded) writer.bytesField(REQUEST_TAG.mutation, encoded);
    else writePlain(writer, mutations[i] as DirectMutation);
  }
  writer.bytesField(REQUEST_TAG.primary, primary);
  writer.field(REQUEST_TAG.lockTtl, ttlMs);
  writer.field(REQUEST_TAG.txnSize, txnSize);
  if (actions) {
    writer.bytesField(REQUEST_TAG.actions, actions);
    writer.u64Field(REQUEST_TAG.forUpdateTs, forUpdateTs);
  }
  if (minCommitTs) writer.u64Field(REQUEST_TAG.minCommitTs, minCommitTs);
  writer.field(locks ? REQUEST_TAG.asyncCommit : REQUEST_TAG.onePc, 1);
  for (const key of secondaries) writer.bytesField(REQUEST_TAG.secondary, key);
  if (maxCommitTs) writer.u64Field(REQUEST_TAG.maxCommitTs, maxCommitTs);
  writer.field(REQUEST_TAG.assertionLevel, level);
  return writer.bytes.subarray(0, writer.at);
}

function plainSize({ assertion, key, op, value }: DirectMutation): number {
  return fieldSize(op) + bytesSize(key.length) + bytesSize(value.length) + fieldSize(assertion ?? 0);
}

function writePlain(writer: WireWriter, mutation: DirectMutation): void {
  writer.open(REQUEST_TAG.mutation, plainSize(mutation));
  writer.field(MUTATION_TAG.op, mutation.op);
  writer.bytesField(MUTATION_TAG.key, mutation.key);
  writer.bytesField(MUTATION_TAG.value, mutation.value);
  writer.field(MUTATION_TAG.assertion, mutation.assertion ?? 0);
}

function expiringBytes(mutation: DirectMutation): Uint8Array | undefined {
  return mutation.expiry && kvrpcpb.Mutation.encode(mutationProto(mutation, 0n)).finish();
}

/** An `afterSeconds` counts from `originTs`. */
export function mutationProto(mutation: DirectMutation, originTs: bigint): kvrpcpb.IMutation {
  const { expiry, key, op, value } = mutation;
  const assertion = mutation.assertion || null;
  if (expiry === undefined) return { op, key, value, assertion };
  const expiresTs = fromBigInt(expiresTsOf(expiry, originTs));
  return { op: op === Op.Insert ? Op.InsertExpiring : Op.PutExpiring, key, value, assertion, expiresTs };
}

/** Adds the context of a route to an encoded request of any of TiKV's methods. */
export function withContext({ context }: { readonly context: Uint8Array }, body: Uint8Array): Uint8Array {
  const writer = new WireWriter(Buffer.allocUnsafe(bytesSize(context.length) + body.length));
  writer.bytesField(REQUEST_TAG.context, context);
  writer.append(body);
  return writer.finish();
}
