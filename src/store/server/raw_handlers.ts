/**
 * The Raw RPCs: from protobuf to RawStorage and back, for unary calls and the slow path of
 * BatchCommands. Not hot: the simple raw commands of a batch do not pass through here.
 */
import { scanPageBytes } from "../../base/config/index.js";
import { fromBigInt, KEEP_TTL_SOURCE, type kvrpcpb, toBigInt, WITH_TTL_SOURCE } from "../../format/pb/index.js";
import { epochToPb, WRITE_ID_BYTES } from "../../format/region/index.js";
import type { Caller, KvPair, RawPair, Reply, RequestContext, Storage, StorageError } from "../storage/index.js";
import { requestContext } from "./context.js";
import { errorPairs, type FailureFields, failureToProto, regionErrorToProto } from "./error_map.js";
import { type Answer, answered, type RpcContext } from "./rpc.js";

/** An id of another length is none. */
function writeContext({ context, writeId }: Pick<kvrpcpb.RawPutRequest, "context" | "writeId">): RequestContext {
  const plain = requestContext(context);
  return writeId.length === WRITE_ID_BYTES ? { writeIds: writeId, ...plain } : plain;
}

function done(reply: Reply<void>): FailureFields {
  return reply.ok ? {} : failureToProto(reply.error);
}

function scanned(reply: Reply<KvPair[]>): kvrpcpb.IRawScanResponse {
  if (reply.ok) return { kvs: reply.value };
  return reply.error.type === "region"
    ? { regionError: regionErrorToProto(reply.error.error) }
    : { kvs: errorPairs(reply.error.message) };
}

function got(reply: Reply<Uint8Array | undefined>): kvrpcpb.IRawGetResponse {
  if (!reply.ok) return failureToProto(reply.error);
  return reply.value === undefined ? { notFound: true } : { value: reply.value };
}

/** `not_found` distinguishes a missing key from an empty value. */
export function rawGet(storage: Storage, request: kvrpcpb.RawGetRequest): Answer<kvrpcpb.IRawGetResponse> {
  const { context, cf, key } = request;
  return answered(storage.raw.get(requestContext(context), cf, key), got);
}

function gotPairs(reply: Reply<KvPair[]>): kvrpcpb.IRawBatchGetResponse {
  if (reply.ok) return { pairs: reply.value };
  return reply.error.type === "region"
    ? { regionError: regionErrorToProto(reply.error.error) }
    : { pairs: errorPairs(reply.error.message) };
}

/** Missing keys are left out. */
export function rawBatchGet(
  storage: Storage,
  request: kvrpcpb.RawBatchGetRequest,
): Answer<kvrpcpb.IRawBatchGetResponse> {
  const { context, cf, keys } = request;
  return answered(storage.raw.batchGet(requestContext(context), cf, keys), gotPairs);
}

export async function rawPut(storage: Storage, request: kvrpcpb.RawPutRequest): Promise<kvrpcpb.IRawPutResponse> {
  const { key, value, cf } = request;
  const pair: RawPair = { key, value, ttl: toBigInt(request.ttl) };
  return done(await storage.raw.put(writeContext(request), cf, pair));
}

/**
 * A single ttl applies to all pairs; without any it is 0. The deprecated `ttl` field is ignored, as
 * in TiKV.
 */
export async function rawBatchPut(
  storage: Storage,
  request: kvrpcpb.RawBatchPutRequest,
): Promise<kvrpcpb.IRawBatchPutResponse> {
  const { pairs, ttls, cf } = request;
  if (ttls.length > 1 && ttls.length !== pairs.length) {
    return { error: "The length of ttls does not equal to the length of pairs" };
  }
  const [first] = ttls;
  const sharedTtl = first === undefined ? 0n : toBigInt(first);
  const rawPairs = pairs.map(({ key, value }, index): RawPair => {
    const ttl = ttls.length > 1 ? ttls[index] : undefined;
    return { key, value, ttl: ttl === undefined ? sharedTtl : toBigInt(ttl) };
  });
  return done(await storage.raw.batchPut(writeContext(request), cf, rawPairs));
}

export async function rawDelete(
  storage: Storage,
  request: kvrpcpb.RawDeleteRequest,
): Promise<kvrpcpb.IRawDeleteResponse> {
  const { key, cf } = request;
  return done(await storage.raw.delete(writeContext(request), cf, key));
}

export async function rawBatchDelete(
  storage: Storage,
  request: kvrpcpb.RawBatchDeleteRequest,
): Promise<kvrpcpb.IRawBatchDeleteResponse> {
  const { keys, cf } = request;
  return done(await storage.raw.batchDelete(writeContext(request), cf, keys));
}

export async function rawDeleteRange(
  storage: Storage,
  request: kvrpcpb.RawDeleteRangeRequest,
): Promise<kvrpcpb.IRawDeleteRangeResponse> {
  const { startKey, endKey, cf } = request;
  return done(await storage.raw.deleteRange(writeContext(request), cf, startKey, endKey));
}

/** WITH_TTL_SOURCE describes the form. */
function pairWithTtl({ key, ttlSeconds, value }: KvPair): kvrpcpb.IKvPair {
  if (ttlSeconds === undefined) return { key, value };
  return { key, value, commitTs: Math.min(ttlSeconds + 1, Number.MAX_SAFE_INTEGER) };
}

async function closeWrite(
  storage: Storage,
  { closesWrite, context, startKey }: kvrpcpb.RawScanRequest,
): Promise<kvrpcpb.IRawScanResponse> {
  const reply = await storage.raw.closeWrite(requestContext(context), startKey, closesWrite);
  if (!reply.ok) return scanned(reply);
  const { isApplied, knownAfter, knownMs } = reply.value;
  const writesKnownAfter = knownAfter === undefined ? null : epochToPb(knownAfter);
  return { writeApplied: isApplied, writesKnownMs: knownMs, writesKnownAfter };
}

export async function rawScan(
  storage: Storage,
  request: kvrpcpb.RawScanRequest,
  _rpc: RpcContext,
  caller: Caller | undefined,
): Promise<kvrpcpb.IRawScanResponse> {
  if (request.closesWrite.length === WRITE_ID_BYTES) return closeWrite(storage, request);
  const { startKey, endKey, limit, keyOnly, reverse, cf } = request;
  const withTtl = request.context?.requestSource === WITH_TTL_SOURCE;
  const bytesMax = scanPageBytes(request.bytesMax);
  const options = { startKey, endKey, limit, keyOnly, reverse, withTtl, bytesMax };
  const context = requestContext(request.context, caller);
  if (request.skipsTxnData && !withTtl) {
    const page = await storage.raw.scanPastTxnData(context, cf, options);
    return page.ok ? { kvs: page.value.pairs, lastKey: page.value.lastKey } : scanned(page);
  }
  const shown = (pairs: KvPair[]): kvrpcpb.IKvPair[] => (withTtl ? pairs.map(pairWithTtl) : pairs);
  if (bytesMax === undefined) {
    const reply = await storage.raw.scan(context, cf, options);
    return reply.ok ? { kvs: shown(reply.value) } : scanned(reply);
  }
  const page = await storage.raw.scanPage(context, cf, options);
  if (!page.ok) return scanned(page);
  const { lastKey, pairs } = page.value;
  return lastKey.length === 0 ? { kvs: shown(pairs) } : { kvs: shown(pairs), lastKey };
}

export async function rawBatchScan(
  storage: Storage,
  request: kvrpcpb.RawBatchScanRequest,
  _rpc: RpcContext,
  caller: Caller | undefined,
): Promise<kvrpcpb.IRawBatchScanResponse> {
  const { ranges, eachLimit, keyOnly, reverse, cf } = request;
  const context = requestContext(request.context, caller);
  const options = { keyOnly, reverse };
  return scanned(await storage.raw.batchScan(context, cf, ranges, eachLimit, options));
}

function gotTtl(reply: Reply<bigint | undefined>): kvrpcpb.IRawGetKeyTTLResponse {
  if (!reply.ok) return failureToProto(reply.error);
  return reply.value === undefined ? { notFound: true } : { ttl: fromBigInt(reply.value) };
}

export function rawGetKeyTtl(
  storage: Storage,
  request: kvrpcpb.RawGetKeyTTLRequest,
): Answer<kvrpcpb.IRawGetKeyTTLResponse> {
  const { context, cf, key } = request;
  return answered(storage.raw.getKeyTtl(requestContext(context), cf, key), gotTtl);
}

/**
 * Clients retry after any region error, even one that they do not know. A swap that may have
 * happened must not be retried, so its undetermined outcome is reported in `error`, which ends the
 * operation. A client that has named its attempt knows better.
 */
function casFailure(error: StorageError, { writeIds }: RequestContext): FailureFields {
  const isOpen = error.type === "region" && error.error.kind === "undetermined";
  return isOpen && writeIds === undefined ? { error: error.error.message } : failureToProto(error);
}

/** If the previous value differs, the answer is `succeed: false` with the value that was found. */
export async function rawCompareAndSwap(
  storage: Storage,
  request: kvrpcpb.RawCASRequest,
): Promise<kvrpcpb.IRawCASResponse> {
  const context = writeContext(request);
  const reply = await storage.raw.compareAndSwap(
    context,
    request.cf,
    request.key,
    request.previousNotExist ? undefined : request.previousValue,
    request.value,
    request.context?.requestSource === KEEP_TTL_SOURCE ? "keep" : toBigInt(request.ttl),
    request.delete,
  );
  if (!reply.ok) return casFailure(reply.error, context);
  const { swapped, previous } = reply.value;
  return previous === undefined
    ? { succeed: swapped, previousNotExist: true }
    : { succeed: swapped, previousValue: previous };
}

export async function rawChecksum(
  storage: Storage,
  request: kvrpcpb.RawChecksumRequest,
  _rpc: RpcContext,
  caller: Caller | undefined,
): Promise<kvrpcpb.IRawChecksumResponse> {
  const reply = await storage.raw.checksum(requestContext(request.context, caller), request.ranges);
  if (!reply.ok) return failureToProto(reply.error);
  const { checksum, totalKvs, totalBytes } = reply.value;
  return {
    checksum: fromBigInt(checksum),
    totalKvs: fromBigInt(totalKvs),
    totalBytes: fromBigInt(totalBytes),
  };
}

/**
 * Deletes from the whole store, without checking regions and epochs; GC uses it after a table is
 * dropped.
 */
export async function unsafeDestroyRange(
  storage: Storage,
  request: kvrpcpb.UnsafeDestroyRangeRequest,
): Promise<kvrpcpb.IUnsafeDestroyRangeResponse> {
  return done(await storage.unsafeDestroyRange(request.startKey, request.endKey));
}
