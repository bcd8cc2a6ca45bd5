/** Builds artificial region errors and the responses that carry them. */
import { type errorpb, fromBigInt, kvrpcpb, toBigInt } from "../format/pb/index.js";

/** The kinds of region error that can be injected, named after the fields of errorpb.Error. */
export const REGION_ERROR_KINDS = [
  "notLeader",
  "regionNotFound",
  "keyNotInRegion",
  "epochNotMatch",
  "serverIsBusy",
  "staleCommand",
  "storeNotMatch",
  "raftEntryTooLarge",
  "readIndexNotReady",
  "proposalInMergingMode",
  "dataIsNotReady",
  "regionNotInitialized",
  "diskFull",
  "mismatchPeerId",
  "undeterminedResult",
] as const;
export type RegionErrorKind = (typeof REGION_ERROR_KINDS)[number];

type Detail = (regionId: bigint) => object;

/** The contents of kinds that need other fields than a region id. */
const DETAILS: Partial<Record<RegionErrorKind, Detail>> = {
  epochNotMatch: () => ({ currentRegions: [] }),
  serverIsBusy: () => ({ reason: "injected", backoffMs: fromBigInt(10n) }),
  staleCommand: () => ({}),
  storeNotMatch: () => ({}),
  diskFull: () => ({ reason: "injected" }),
  mismatchPeerId: () => ({}),
  undeterminedResult: () => ({}),
};

/** Returns the region error for a request with `context`. */
export function regionError(kind: RegionErrorKind, context: kvrpcpb.Context): errorpb.IError {
  const id = context.regionId;
  const detail = DETAILS[kind]?.(toBigInt(id)) ?? { regionId: id };
  return { message: `injected ${kind}`, [kind]: detail };
}

/**
 * Field number and wire type of `context` in every request, and of `region_error` in every
 * response.
 */
const FIRST_FIELD = 0x0a;
const LENGTH_BITS = 7;
const LENGTH_MORE = 0x80;

/**
 * Returns the context of an encoded request; an empty one if the request does not begin with it.
 */
export function contextOf(request: Uint8Array): kvrpcpb.Context {
  if (request[0] !== FIRST_FIELD) return kvrpcpb.Context.create();
  let length = 0;
  let at = 1;
  for (let shift = 0; ; shift += LENGTH_BITS) {
    const byte = request[at++] ?? 0;
    length |= (byte & (LENGTH_MORE - 1)) << shift;
    if (byte < LENGTH_MORE) break;
  }
  return kvrpcpb.Context.decode(request.subarray(at, at + length));
}

/** Returns an encoded response that holds only `error`. */
export function errorResponse(error: errorpb.IError): Uint8Array {
  // The field has the same number and type in all responses, so RawGetResponse serves for all.
  return kvrpcpb.RawGetResponse.encode({ regionError: error }).finish();
}
