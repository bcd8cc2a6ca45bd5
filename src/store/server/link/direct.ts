/**
 * Serves the direct calls of link/direct.ts, each at a timestamp that was taken after it arrived. A read that
 * meets anything unusual is declined, and the client asks again in the way that reports why. Hot path.
 */
import { EMPTY_BYTES, equalBytes } from "../../../base/index.js";
import {
  decodeCounter,
  encodeCounter,
  expiresTsAfter,
  keyFromRaw,
  tsPhysical,
} from "../../../format/codec/index.js";
import { fromBigInt, kvrpcpb, toBigInt, WireWriter } from "../../../format/pb/index.js";
import {
  ADDEND_LIMIT,
  type LinkAnswer,
  type Part,
  packReadAnswer,
  packWriteAnswer,
  readOf,
  type TimestampSource,
  UPDATE,
  updateOf,
  type WriteAnswer,
  writeOf,
} from "../../../rpc/link/index.js";
import { newExecDetails, type Storage, type TxnPair } from "../../storage/index.js";
import { unavailable } from "../grpc_status.js";
import { type Answer, answered } from "../rpc.js";
import type { CommitReply, DirectCommits } from "./commits.js";

const { Op } = kvrpcpb;
const DECLINED = EMPTY_BYTES;
const TAG_START_TS = 0x20;
const TAG_MIN_COMMIT_TS = 0x50;
const STAMPS_BYTES_MAX = 22;

export class DirectCalls {
  constructor(
    private readonly storage: Storage,
    private readonly commits: DirectCommits,
    private readonly timestamps: TimestampSource,
  ) {}

  read(request: Uint8Array, nowTs: bigint): Answer<Uint8Array> {
    const { context, keys: given, ts = nowTs } = readOf(request);
    const { txn } = this.storage;
    const { ctx } = this.commits.contextOf(context);
    const keys = given.map((key) => keyFromRaw(key));
    if (keys.length === 1) {
      return answered(txn.get(ctx, keys[0] as Uint8Array, ts, newExecDetails()), (reply) => {
        if (!reply.ok) return DECLINED;
        const { expiresTs, value } = reply.value;
        return packReadAnswer({ values: [value], expiries: expiresTs ? [expiresTs] : [] });
      });
    }
    return answered(txn.batchGet(ctx, keys, ts, newExecDetails()), (reply) =>
      reply.ok ? valuesOf(keys, reply.value) : DECLINED,
    );
  }

  write(request: Uint8Array, nowTs: bigint): Answer<LinkAnswer> {
    const { hasExpiries, prewrite, startTs } = writeOf(request);
    const whole = stamped(hasExpiries ? expiringFrom(prewrite, nowTs) : prewrite, startTs, nowTs);
    return this.commits.run(whole).then((reply) => this.written(reply, startTs));
  }

  async update(request: Uint8Array, nowTs: bigint): Promise<LinkAnswer> {
    const { context, key, kind, life, operand, startTs, value } = updateOf(request);
    const { ctx, message } = this.commits.contextOf(context);
    const reply = await this.storage.txn.get(ctx, keyFromRaw(key), nowTs, newExecDetails());
    if (!reply.ok) return DECLINED;
    const { expiresTs: keptTs = 0n, value: present } = reply.value;
    const seen = { value: present, expiresTs: keptTs, ts: nowTs };
    const next = updated(kind, present, operand, value);
    if (next === false) return packWriteAnswer({ commitTs: undefined, spareTs: undefined, seen });
    const expiresTs = life === undefined ? keptTs : expiryOf(life, nowTs);
    const op = expiresTs === 0n ? Op.Put : Op.PutExpiring;
    const mutation = next
      ? { op, key, value: next, expiresTs: fromBigInt(expiresTs) }
      : { op: Op.Del, key };
    // start_ts is not above the read, so whatever is written after the read is a conflict.
    const body = kvrpcpb.PrewriteRequest.encode({
      context: message,
      mutations: [mutation],
      primaryLock: key,
      txnSize: 1,
      tryOnePc: true,
    }).finish();
    return this.written(await this.commits.run(stamped(body, startTs, nowTs)), startTs, seen);
  }

  private written(
    reply: CommitReply,
    startTs: bigint | undefined,
    seen?: WriteAnswer["seen"],
  ): Answer<LinkAnswer> {
    const failure =
      reply?.ok === false && reply.error.type === "region" ? reply.error.error : undefined;
    if (failure?.kind === "undetermined") return unavailable(failure.message);
    // Should the store lock the keys instead, that commits nothing, and the locks expire.
    const commitTs = reply?.ok ? reply.value.onePcCommitTs : 0n;
    return answered(startTs === undefined ? undefined : this.timestamps(1), (ts) =>
      packWriteAnswer({ commitTs, spareTs: typeof ts === "bigint" ? ts : undefined, seen }),
    );
  }
}

/** Returns a PrewriteRequest with its timestamps. No snapshot that exists already may see the commit. */
function stamped(body: Uint8Array, startTs: bigint | undefined, nowTs: bigint): Uint8Array {
  const writer = new WireWriter(Buffer.allocUnsafe(body.length + STAMPS_BYTES_MAX));
  writer.append(body);
  writer.u64Field(TAG_START_TS, startTs ?? nowTs);
  if (startTs !== undefined) writer.u64Field(TAG_MIN_COMMIT_TS, nowTs + 1n);
  return writer.bytes.subarray(0, writer.at);
}

function expiryOf(life: bigint, nowTs: bigint): bigint {
  return life && expiresTsAfter(nowTs, tsPhysical(life));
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
  const values = new Array<Part>(keys.length);
  const expiries: bigint[] = [];
  let at = 0;
  for (const pair of pairs) {
    if ("error" in pair) return DECLINED;
    while (!equalBytes(keys[at] as Uint8Array, pair.key)) at++;
    if (pair.expiresTs) expiries[at] = pair.expiresTs;
    values[at++] = pair.value;
  }
  return packReadAnswer({ values, expiries });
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
  return !Number.isNaN(sum) && encodeCounter(sum);
}

function smallNumber(part: Part): number {
  const value = part ? decodeCounter(part) : 0;
  return value !== undefined && Math.abs(value) < ADDEND_LIMIT ? value : Number.NaN;
}
