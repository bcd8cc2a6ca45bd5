/**
 * Serves the direct calls of link/direct.ts, each at a timestamp that was taken after it arrived. A read that
 * meets anything unusual is declined, and the client asks again in the way that reports why. Hot path.
 */

import { concatBytes, equalBytes, latin1, utf8 } from "../../../base/index.js";
import {
  decodeCounter,
  encodeArrayKey,
  encodeCounter,
  expiresTsAfter,
  keyFromRaw,
  tsPhysical,
} from "../../../format/codec/index.js";
import {
  fromBigInt,
  kvrpcpb,
  StrictReader,
  toBigInt,
  WireWriter,
} from "../../../format/pb/index.js";
import {
  ADDEND_LIMIT,
  DECLINED,
  type LinkAnswer,
  type LinkCaller,
  NO_GRANT,
  type Part,
  packFirstAnswer,
  packReadAnswer,
  packWriteAnswer,
  pageRequestOf,
  prewritePartOf,
  READ_BYTES_MAX,
  RESERVED_KEYS_MAX,
  type ReadRequest,
  readOf,
  renewOf,
  reserveOf,
  type StampedPair,
  stampRequestOf,
  type TimestampSource,
  UPDATE,
  updateOf,
  type WriteAnswer,
  writeOf,
} from "../../../rpc/link/index.js";
import { newExecDetails, type TxnContext } from "../../storage/index.js";
import { unavailable } from "../grpc_status.js";
import { type Answer, answered, isStatus, type RpcContext } from "../rpc.js";
import { keyErrorToProto } from "../txn/key_error.js";
import { pessimisticLockRequest } from "../txn/requests.js";
import { type CommitReply, commitTsOf, type DirectCommits, decoded } from "./commits.js";
import { type Admit, BATCH_GET, GET, LOCK, readPairs, SCAN, valuesOf } from "./reads.js";
import { lockInOrder, reserveKeys, type WaitingCall } from "./waits.js";

const { Op } = kvrpcpb;
const TAG_START_TS = 0x20;
const TAG_MIN_COMMIT_TS = 0x50;
const STAMPS_BYTES_MAX = 22;
const STAMP_DIGITS = 16;

/** The timestamps of a write. */
interface WriteTimes {
  readonly nowTs: bigint;
  /** The client's, and the one that it gets in exchange. Without them, the write begins at `nowTs`. */
  readonly startTs: bigint | undefined;
  readonly spareTs: bigint | undefined;
}

export class DirectCalls {
  constructor(
    private readonly context: RpcContext,
    private readonly commits: DirectCommits,
    private readonly timestamps: TimestampSource,
  ) {}

  read(bytes: Uint8Array, admit: Admit): Answer<LinkAnswer> {
    const request = readOf(bytes);
    const readAt = (ts: bigint) => admit(BATCH_GET, () => this.readAt(request, ts));
    return request.ts === undefined ? this.atPresent(1, readAt) : readAt(request.ts);
  }

  begin(bytes: Uint8Array, admit: Admit): Answer<LinkAnswer> {
    const request = readOf(bytes);
    return this.atPresent(1, (ts) =>
      admit(BATCH_GET, () =>
        answered(this.readAt(request, ts), (read) => packFirstAnswer({ ts, read })),
      ),
    );
  }

  scan(bytes: Uint8Array, admit: Admit, caller: LinkCaller): Answer<LinkAnswer> {
    const {
      context: encoded,
      endKey,
      keyOnly,
      limit,
      needSum,
      reverse,
      startKey,
    } = pageRequestOf(bytes);
    const { message: context } = this.commits.contextOf(encoded);
    return this.atPresent(1, (ts) => {
      const version = fromBigInt(ts);
      const request = {
        context,
        startKey,
        endKey,
        limit,
        keyOnly,
        reverse,
        version,
        needSum,
        sampleStep: 0,
      };
      return admit(SCAN, () =>
        answered(SCAN.run(this.context, request, caller), (read) =>
          isStatus(read) ? read : packFirstAnswer({ ts, read }),
        ),
      );
    });
  }

  write(bytes: Uint8Array): Answer<LinkAnswer> {
    const { hasExpiries, isBlind, prewrite, startTs } = writeOf(bytes);
    return this.writing(startTs, (times) =>
      this.commitAtOnce(
        hasExpiries ? expiringFrom(prewrite, times.nowTs) : prewrite,
        times,
        isBlind,
      ),
    );
  }

  update(bytes: Uint8Array, admit: Admit): Answer<LinkAnswer> {
    const { context, key, kind, life, operand, startTs, value } = updateOf(bytes);
    const { ctx, message } = this.commits.contextOf(context);
    const { txn } = this.context.storage;
    const updateAt = (times: WriteTimes): Answer<LinkAnswer> => {
      const { nowTs, spareTs } = times;
      return answered(txn.get(ctx, keyFromRaw(key), nowTs, newExecDetails()), (reply) => {
        if (!reply.ok) return DECLINED;
        const { expiresTs: keptTs = 0n, value: present } = reply.value;
        const seen = { value: present, expiresTs: keptTs, ts: nowTs };
        const next = updated(kind, present, operand, value);
        if (next === false) return packWriteAnswer({ commitTs: undefined, spareTs, seen });
        const expiresTs = life === undefined ? keptTs : expiryOf(life, nowTs);
        const op = expiresTs === 0n ? Op.Put : Op.PutExpiring;
        const mutation = next
          ? { op, key, value: next, expiresTs: fromBigInt(expiresTs) }
          : { op: Op.Del, key };
        // Whatever is written after the read is a conflict.
        return this.commitAtOnce(prewriteOf(message, [mutation]), times, true, seen);
      });
    };
    return this.writing(startTs, (times) => admit(GET, () => updateAt(times)));
  }

  stamp(bytes: Uint8Array): Answer<LinkAnswer> {
    const { context, delayMs, pairs, startTs, fenceKey } = stampRequestOf(bytes);
    const { message } = this.commits.contextOf(context);
    return this.writing(startTs, (times) => {
      const { nowTs } = times;
      const stamp = nowTs.toString(16).padStart(STAMP_DIGITS, "0");
      const dueMs = Number(tsPhysical(nowTs) + delayMs);
      const mutations = pairs.map((pair) => completed(pair, dueMs, stamp));
      if (fenceKey) mutations.unshift({ op: Op.Lock, key: fenceKey });
      const seen = { value: undefined, expiresTs: 0n, ts: nowTs };
      return this.commitAtOnce(prewriteOf(message, mutations), times, false, seen);
    });
  }

  prewrite(bytes: Uint8Array): Answer<LinkAnswer> {
    const { isWhole, prewrite, startTs, takesTimestamp } = prewritePartOf(bytes);
    const above = (ts: bigint): Promise<LinkAnswer> =>
      this.commits.run(stamped(prewrite, startTs, ts), undefined, isWhole).then(written);
    return takesTimestamp ? this.atPresent(1, above) : above(0n);
  }

  async commit(bytes: Uint8Array): Promise<LinkAnswer> {
    return packWriteAnswer({
      commitTs: await this.commits.commit(bytes),
      spareTs: undefined,
      seen: undefined,
    });
  }

  lock(bytes: Uint8Array, admit: Admit, caller: LinkCaller): Answer<LinkAnswer> {
    const message = decoded(() => kvrpcpb.PessimisticLockRequest.decode(new StrictReader(bytes)));
    const request = pessimisticLockRequest(message);
    if (!request.ok || request.value.keys.length > RESERVED_KEYS_MAX) return DECLINED;
    const call = this.waitingCall(this.commits.ctxOf(message.context), caller);
    return admit(LOCK, () => lockInOrder(call, request.value));
  }

  reserve(bytes: Uint8Array, admit: Admit, caller: LinkCaller): Answer<LinkAnswer> {
    const request = reserveOf(bytes);
    return reserveKeys(
      this.waitingCall(this.commits.contextOf(request.context).ctx, caller),
      request,
      admit,
    );
  }

  renew(bytes: Uint8Array): LinkAnswer {
    const { ends, id, key, runTs } = renewOf(bytes);
    const { reservations } = this.context.storage.txn;
    if (ends) reservations.release(id, keyFromRaw(key));
    else reservations.renew(id, keyFromRaw(key), runTs);
    return NO_GRANT;
  }

  private waitingCall(ctx: TxnContext, caller: LinkCaller): WaitingCall {
    return { txn: this.context.storage.txn, timestamps: this.timestamps, ctx, caller };
  }

  /** Calls `use` with the largest of `count` new timestamps. Without them, the call is declined. */
  private atPresent(count: number, use: (ts: bigint) => Answer<LinkAnswer>): Answer<LinkAnswer> {
    return answered(this.timestamps(count), (ts) => (typeof ts === "bigint" ? use(ts) : DECLINED));
  }

  /** The spare is the least that commit_ts can be. So a client seldom meets its own last write above its start_ts. */
  private writing(
    startTs: bigint | undefined,
    write: (times: WriteTimes) => Answer<LinkAnswer>,
  ): Answer<LinkAnswer> {
    if (startTs === undefined)
      return this.atPresent(1, (nowTs) => write({ nowTs, startTs, spareTs: undefined }));
    return this.atPresent(2, (spareTs) => write({ nowTs: spareTs - 1n, startTs, spareTs }));
  }

  private readAt({ context, keys: given }: ReadRequest, ts: bigint): Answer<Uint8Array> {
    const { txn } = this.context.storage;
    const { ctx } = this.commits.contextOf(context);
    const keys = given.map((key) => keyFromRaw(key));
    if (keys.length === 1) {
      return answered(txn.get(ctx, keys[0] as Uint8Array, ts, newExecDetails()), (reply) => {
        if (!reply.ok) return DECLINED;
        const { expiresTs, value } = reply.value;
        return packReadAnswer({ values: [value], expiries: expiresTs ? [expiresTs] : [] });
      });
    }
    return answered(readPairs(txn, ctx, keys, ts, READ_BYTES_MAX), (pairs) =>
      valuesOf(keys, pairs, READ_BYTES_MAX),
    );
  }

  /** `isAtPresent`: the write has read nothing before `nowTs`. */
  private commitAtOnce(
    prewrite: Uint8Array,
    { nowTs, spareTs, startTs }: WriteTimes,
    isAtPresent: boolean,
    seen?: WriteAnswer["seen"],
  ): Promise<LinkAnswer> {
    const whole = stamped(prewrite, startTs, nowTs);
    return this.commits
      .run(whole, isAtPresent ? nowTs : undefined, true)
      .then((reply) => written(reply, spareTs, seen));
  }
}

function written(reply: CommitReply, spareTs?: bigint, seen?: WriteAnswer["seen"]): LinkAnswer {
  const failure =
    reply?.ok === false && reply.error.type === "region" ? reply.error.error : undefined;
  if (failure?.kind === "undetermined") return unavailable(failure.message);
  const error = reply?.ok === false && reply.error.type === "txn" ? reply.error.error : undefined;
  const conflict =
    error?.kind === "writeConflict"
      ? kvrpcpb.KeyError.encode(keyErrorToProto(error)).finish()
      : undefined;
  // Should the store lock the keys for two phases instead, that commits nothing.
  return packWriteAnswer({
    commitTs: reply?.ok ? commitTsOf(reply.value) : 0n,
    spareTs,
    seen,
    conflict,
  });
}

function prewriteOf(context: kvrpcpb.Context, mutations: kvrpcpb.IMutation[]): Uint8Array {
  const primaryLock = mutations[0]?.key ?? null;
  const txnSize = mutations.length;
  const request = { context, mutations, primaryLock, txnSize, tryOnePc: true };
  return kvrpcpb.PrewriteRequest.encode(request).finish();
}

function completed(pair: StampedPair, dueMs: number, stamp: string): kvrpcpb.IMutation {
  const { head, prefix, suffix, tail } = pair;
  const key = concatBytes(prefix, encodeArrayKey([dueMs, stamp + latin1(suffix)]));
  if (head === undefined) return { op: Op.Del, key };
  return { op: Op.Put, key, value: Buffer.concat([head, utf8(stamp), tail]) };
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
  const request = decoded(() => kvrpcpb.PrewriteRequest.decode(body));
  const mutations = request.mutations.map(({ expiresTs, key, op, value }) => ({
    op,
    key,
    value,
    expiresTs: fromBigInt(expiryOf(toBigInt(expiresTs), nowTs)),
  }));
  return kvrpcpb.PrewriteRequest.encode({ ...request, mutations }).finish();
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
