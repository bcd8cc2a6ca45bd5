/**
 * The reads of transactions, from protobuf to TxnStorage and back, for unary calls and
 * BatchCommands.
 */

import { scanPageBytes, valuesAtOnce } from "../../../base/config/index.js";
import type { FetchBound } from "../../../engine/index.js";
import { keyFromRaw, keyToRaw } from "../../../format/codec/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import { EncodedRows, type GetResult, inSlices, SummedRows, type TxnPair, type TxnReply } from "../../storage/index.js";
import type { MvccInfo } from "../../txn/index.js";
import { encodedPairsHead, encodePairs } from "../pairs_wire.js";
import { type Answer, answered, EncodedResponse } from "../rpc.js";
import { txnContext } from "./context.js";
import { keyErrorToProto, lockInfoToProto } from "./key_error.js";
import { mvccInfoToProto } from "./mvcc_info.js";
import { encodedBound, encodedKeys } from "./requests.js";
import { failed, failedText, type TxnCall } from "./rpc.js";
import { estimateOf, totalOf } from "./scan_sum.js";

/** `not_found` distinguishes a missing key from an empty value. */
export function kvGet(call: TxnCall, request: kvrpcpb.GetRequest): Answer<kvrpcpb.IGetResponse> {
  const { context, key, needCommitTs, needExpiry } = request;
  const version = toBigInt(request.version);
  const convert = (reply: TxnReply<GetResult>): kvrpcpb.IGetResponse => {
    if (!reply.ok) return failed(reply.error);
    const { value, commitTs } = reply.value;
    const execDetailsV2 = call.readDetails();
    if (value === undefined) return { notFound: true, execDetailsV2 };
    return { value, execDetailsV2, ...(needCommitTs && { commitTs: fromBigInt(commitTs) }) };
  };
  const withExpiry = (reply: TxnReply<GetResult>): kvrpcpb.IGetResponse => {
    const expiresTs = fromBigInt((reply.ok ? reply.value.expiresTs : undefined) ?? 0n);
    return { keepsExpiry: true, expiresTs, ...convert(reply) };
  };
  const reply = call.storage.get(txnContext(context), keyFromRaw(key), version, call.details);
  return answered(reply, needExpiry ? withExpiry : convert);
}

/**
 * Returns the fields of a failure for responses with pairs: old clients expect it in a pair, too.
 */
function failedPairs(error: Parameters<typeof failed>[0]): kvrpcpb.IBatchGetResponse & kvrpcpb.IScanResponse {
  const fields = failed(error);
  return "error" in fields ? { ...fields, pairs: [{ error: fields.error }] } : fields;
}

/** Missing keys are left out. */
export function kvBatchGet(
  call: TxnCall,
  request: kvrpcpb.BatchGetRequest,
): Answer<kvrpcpb.IBatchGetResponse | EncodedResponse> {
  const { context, keys, needCommitTs, needExpiry } = request;
  const convert = (reply: TxnReply<readonly TxnPair[]>) => {
    if (!reply.ok) return failedPairs(reply.error);
    const rest = kvrpcpb.BatchGetResponse.encode({ execDetailsV2: call.readDetails() }).finish();
    return encodedPairs(call, reply.value, { needCommitTs, needExpiry }, [rest]);
  };
  const version = toBigInt(request.version);
  const read = (encoded: readonly Uint8Array[]) =>
    answered(call.storage.batchGet(txnContext(context), encoded, version, call.details), convert);
  const encoded = inSlices(call.storage.jobs, keys, encodedKeys);
  if (encoded instanceof Promise) return encoded.then((parts) => read(parts.flat()));
  return read(encoded[0] as Uint8Array[]);
}

/** Reads what a pipelined transaction has flushed; `version` is its start_ts. */
export async function kvBufferBatchGet(
  call: TxnCall,
  { context, keys, version }: kvrpcpb.BufferBatchGetRequest,
): Promise<kvrpcpb.IBufferBatchGetResponse> {
  const { details, storage } = call;
  const encoded = encodedKeys(keys);
  const startTs = toBigInt(version);
  const reply = await storage.bufferBatchGet(txnContext(context), encoded, startTs, details);
  if (!reply.ok) return failed(reply.error);
  const pairs = reply.value.map((pair) =>
    "error" in pair ? { error: keyErrorToProto(pair.error) } : { key: keyToRaw(pair.key), value: pair.value },
  );
  return { pairs, execDetailsV2: call.readDetails() };
}

/** Encodes a response: the fields that are encoded already, then `pairs`. */
function encodedPairs(
  call: TxnCall,
  pairs: readonly TxnPair[],
  { needCommitTs, needExpiry }: Pick<kvrpcpb.BatchGetRequest, "needCommitTs" | "needExpiry">,
  encoded: readonly Uint8Array[],
): Answer<EncodedResponse> {
  const [only] = encoded;
  if (pairs.length === 0 && encoded.length === 1) return new EncodedResponse(only as Uint8Array);
  const parts = inSlices(call.storage.jobs, pairs, (part) => encodePairs(part, needCommitTs, needExpiry));
  const join = (fields: readonly Uint8Array[]): EncodedResponse =>
    new EncodedResponse(Buffer.concat([...encoded, ...fields]));
  return parts instanceof Promise ? parts.then(join) : join(parts);
}

const IS_CUT = kvrpcpb.ScanResponse.encode({ isCut: true }).finish();

/** A short page does not pay for a trip to the disk that only measures its values. */
const UNMEASURED_VALUES = 16;
/** A pass runs beside other work, and meets every place where large values follow small ones. */
const PASS_VALUES_AT_ONCE = 8;

/** Returns undefined unless the client has asked for a bound: TiKV's clients take a short page for a Region's last. */
function pageBound(askedBytes: number, isPass: boolean): FetchBound | undefined {
  const bytes = scanPageBytes(askedBytes);
  if (bytes === undefined) return undefined;
  const atOnce = valuesAtOnce();
  if (isPass) return { bytes, atOnce: Math.min(atOnce, PASS_VALUES_AT_ONCE), byRange: true };
  return { bytes, atOnce, unmeasured: Math.min(atOnce, UNMEASURED_VALUES) };
}

/** In a reverse scan, start_key is the exclusive upper bound. Empty bounds are open. */
export async function kvScan(
  call: TxnCall,
  request: kvrpcpb.ScanRequest,
): Promise<kvrpcpb.IScanResponse | EncodedResponse> {
  const { context, keyOnly, needEstimate, needExpiry, reverse, sampleStep } = request;
  // A client of 0.8.0 asks for a CRC by need_sum alone, and computes it from the pairs.
  const needSum = request.needChecksum || (request.needSum && (keyOnly || needEstimate));
  const isChecksum = needSum && !keyOnly && !needEstimate;
  const isPass = request.bytesMax > 0 && (isChecksum || request.boundedLimit > 0);
  const bound = pageBound(request.bytesMax, isPass);
  const limit = Math.max(request.limit, isPass ? request.boundedLimit : 0);
  const range = {
    startKey: encodedBound(request.startKey),
    endKey: encodedBound(request.endKey),
    version: toBigInt(request.version),
    limit,
    keyOnly,
    reverse,
    sampleStep,
    bound,
    isPass,
  };
  const { caller, details, storage } = call;
  const first = new EncodedRows();
  const summed = needSum && !needEstimate ? new SummedRows(isChecksum ? "hashed" : "counted") : undefined;
  const encoder = needSum ? summed : first;
  const given = txnContext(context, caller);
  // A checksum or an estimate passes over its values once. They must not displace what is read often.
  const ctx = needSum && !keyOnly ? { ...given, fillCache: false } : given;
  const reply = await storage.scan(ctx, range, details, encoder);
  if (!reply.ok) return failedPairs(reply.error);
  // The statistics also count a run that has begun again. Then a last page may pass for cut, which costs one request.
  const isCut = bound !== undefined && details.statistics.processedSize >= bound.bytes;
  if (needSum) {
    const scanKeys = (most: number) =>
      storage.scan(ctx, { ...range, limit: most, keyOnly: true, bound: undefined }, details);
    const sum = await (summed === undefined
      ? estimateOf(
          storage,
          { pairs: reply.value, isCut },
          { start: range.startKey, end: range.endKey },
          request,
          scanKeys,
        )
      : totalOf(storage, summed, { pairs: reply.value, isCut }, limit));
    if (sum !== undefined) return { sum };
  }
  const cut = isCut ? [IS_CUT] : [];
  if (!request.needEncoded || reply.value.some((pair) => "error" in pair))
    return encodedPairs(call, reply.value, { needCommitTs: false, needExpiry }, [...first.parts, ...cut]);
  const rest = await inSlices(storage.jobs, reply.value, (part) => encodePairs(part, false, needExpiry));
  const parts = [...first.parts, ...rest];
  return new EncodedResponse(Buffer.concat([...cut, encodedPairsHead(parts), ...parts]));
}

export async function kvScanLock(call: TxnCall, request: kvrpcpb.ScanLockRequest): Promise<kvrpcpb.IScanLockResponse> {
  const range = {
    startKey: encodedBound(request.startKey),
    endKey: encodedBound(request.endKey),
    maxVersion: toBigInt(request.maxVersion),
    limit: request.limit,
  };
  const reply = await call.storage.scanLock(txnContext(request.context, call.caller), range, call.details);
  return reply.ok ? { locks: reply.value.map(lockInfoToProto) } : failed(reply.error);
}

export async function mvccGetByKey(
  call: TxnCall,
  { context, key }: kvrpcpb.MvccGetByKeyRequest,
): Promise<kvrpcpb.IMvccGetByKeyResponse> {
  const reply = await call.storage.mvccByKey(txnContext(context), keyFromRaw(key));
  return reply.ok ? { info: mvccInfoToProto(reply.value) } : failedText(reply.error);
}

const NOTHING: MvccInfo = { lock: undefined, writes: [], values: [] };

/** For a transaction that left nothing, the answer has an info without fields and no key. */
export async function mvccGetByStartTs(
  call: TxnCall,
  { context, startTs }: kvrpcpb.MvccGetByStartTsRequest,
): Promise<kvrpcpb.IMvccGetByStartTsResponse> {
  const reply = await call.storage.mvccByStartTs(txnContext(context, call.caller), toBigInt(startTs));
  if (!reply.ok) return failedText(reply.error);
  if (reply.value === undefined) return { info: mvccInfoToProto(NOTHING) };
  return { key: keyToRaw(reply.value.key), info: mvccInfoToProto(reply.value.info) };
}
