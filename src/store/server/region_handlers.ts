/** The RPCs on regions: from protobuf to RegionAdmin and back. Not hot. */
import { fromBigInt, type kvrpcpb, toBigInt } from "../../format/pb/index.js";
import { type Region, regionToPb } from "../../format/region/index.js";
import type { ReadCheck, Storage } from "../storage/index.js";
import { requestContext } from "./context.js";
import { asRegionError } from "./error_map.js";
import { lockInfoToProto } from "./txn/key_error.js";
import { encodedBound } from "./txn/requests.js";

/**
 * Returns the response to a split: all resulting regions. If there are two, they are also left and
 * right, which older clients read.
 */
function splitInto(regions: readonly Region[]): kvrpcpb.ISplitRegionResponse {
  const all = regions.map(regionToPb);
  const [left, right] = all;
  if (left === undefined || right === undefined) {
    return { regionError: { message: `Internal Error: invalid response: ${all.length} regions` } };
  }
  return all.length === 2 ? { regions: all, left, right } : { regions: all };
}

/** Split keys are user keys, which the server encodes. Older clients set `split_key`. */
export async function splitRegion(
  storage: Storage,
  request: kvrpcpb.SplitRegionRequest,
): Promise<kvrpcpb.ISplitRegionResponse> {
  const { splitKey, splitKeys, isRawKv } = request;
  const keys = splitKey.length > 0 ? [splitKey] : splitKeys;
  const context = requestContext(request.context);
  const reply = await storage.regions.split(context, keys, isRawKv);
  return reply.ok ? splitInto(reply.value) : { regionError: asRegionError(reply.error) };
}

/**
 * Returns what the client is about to read; undefined if it asks only for the index. Bounds are
 * user keys.
 */
function checkOf({ startTs, ranges }: kvrpcpb.ReadIndexRequest): ReadCheck | undefined {
  const ts = toBigInt(startTs);
  if (ts === 0n && ranges.length === 0) return undefined;
  return {
    ts,
    ranges: ranges.map(({ startKey, endKey }) => ({
      start: encodedBound(startKey),
      end: encodedBound(endKey),
    })),
  };
}

/**
 * Answers with the index, or with the leader's memory lock that blocks a read at start_ts in these
 * ranges.
 */
export async function readIndex(
  storage: Storage,
  request: kvrpcpb.ReadIndexRequest,
): Promise<kvrpcpb.IReadIndexResponse> {
  const reply = await storage.regions.readIndex(requestContext(request.context), checkOf(request));
  if (!reply.ok) return { regionError: asRegionError(reply.error) };
  return "locked" in reply.value
    ? { locked: lockInfoToProto(reply.value.locked) }
    : { readIndex: fromBigInt(reply.value.readIndex) };
}
