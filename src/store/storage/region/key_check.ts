/** Whether keys and ranges lie in a region, as the failures of requests. Keys are region keys. */

import { compareBytes, equalBytes, toHex } from "../../../base/index.js";
import { keyFromRaw, txnKeyFrom } from "../../../format/codec/index.js";
import { keyNotInRegion, type Region } from "../../../format/region/index.js";
import { checkKeysInRegion, type ReadDelegate } from "../../raftstore/index.js";
import { type Failure, keyFailure, regionFailure } from "../errors.js";
import type { KvEngine } from "./kv_engine.js";
import type { RegionSpan } from "./span.js";

/** Checks that encoded keys lie in the peer's region. */
export function keysFailure(keys: readonly Uint8Array[], peer: ReadDelegate): Failure | undefined {
  const outside = checkKeysInRegion(keys, peer.region);
  return outside === undefined ? undefined : regionFailure(outside);
}

/** The same for a command that may have a span, which was found for keys of the same Regions. */
export function placeFailure(
  kv: Pick<KvEngine, "spanFailure">,
  keys: readonly Uint8Array[],
  peer: ReadDelegate,
  span: RegionSpan | undefined,
): Failure | undefined {
  return span === undefined ? keysFailure(keys, peer) : kv.spanFailure(span);
}

/** Checks that a scan can start in the region: its first key is inside or is the region's end. */
export function scanStartFailure(start: Uint8Array, { region }: ReadDelegate): Failure | undefined {
  const inside =
    compareBytes(start, region.startKey) >= 0 &&
    (region.endKey.length === 0 || compareBytes(start, region.endKey) <= 0);
  return inside ? undefined : regionFailure(keyNotInRegion(start, region));
}

/** The same for a transactional scan. One that goes back from a raw boundary starts at the first key above it. */
export function txnScanStartFailure(start: Uint8Array, reverse: boolean, peer: ReadDelegate): Failure | undefined {
  const failure = scanStartFailure(start, peer);
  const above = failure !== undefined && reverse ? txnKeyFrom(peer.region.endKey) : undefined;
  return above !== undefined && above.length > 0 && equalBytes(start, keyFromRaw(above)) ? undefined : failure;
}

/**
 * Checks that the ranges of a coprocessor request lie in a region. TiDB looks for the text: it then
 * splits the ranges anew.
 */
export function rangesFailure(
  ranges: readonly { readonly start: Uint8Array; readonly end: Uint8Array }[],
  region: Region,
): Failure | undefined {
  const outside = ranges.find(({ start, end }) => rangeFailure(start, end, region) !== undefined);
  if (outside === undefined) return undefined;
  const text = (from: Uint8Array, to: Uint8Array): string => `[${toHex(from)}, ${toHex(to)})`;
  return keyFailure(
    `Request range exceeds bound, request range:${text(outside.start, outside.end)}, ` +
      `physical bound:${text(region.startKey, region.endKey)}`,
  );
}

/** Checks that `[start, end)` lies in a region; an empty end is the end of all keys. */
export function rangeFailure(start: Uint8Array, end: Uint8Array, region: Region): Failure | undefined {
  const beyond = region.endKey.length > 0 && (end.length === 0 || compareBytes(end, region.endKey) > 0);
  const outside = checkKeysInRegion([start], region) ?? (beyond ? keyNotInRegion(end, region) : undefined);
  return outside === undefined ? undefined : regionFailure(outside);
}
