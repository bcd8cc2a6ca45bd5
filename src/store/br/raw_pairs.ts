/**
 * The backup of raw pairs: those that are alive, as they are stored, or converted for a cluster of API V2.
 * Source: tikv components/backup/src/{endpoint,utils}.rs.
 */
import { concatBytes, type KeyRange } from "../../base/index.js";
import {
  decodeRawValue,
  encodeRawKey,
  encodeRawValue,
  keyspacePrefix,
  prefixedRange,
} from "../../format/codec/index.js";
import { rawFormat, sameUserKey } from "../raw/index.js";
import { type ReadEntries, StoredEntries } from "./entries.js";
import type { Pieces } from "./pieces.js";
import type { RangeBackup, RawSelection } from "./types.js";

/** Converted pairs go into the default keyspace, below all versions that a cluster writes itself. */
const CONVERTED_PREFIX = keyspacePrefix("raw", 0);
const CONVERTED_TS = 1n;

/** Returns a range of user keys as the files have them. */
export function fileRangeOf({ selection }: RangeBackup, range: KeyRange): KeyRange {
  const isConverted = selection.kind === "raw" && selection.fileVersion !== selection.storeVersion;
  return isConverted ? prefixedRange(CONVERTED_PREFIX, range.start, range.end) : range;
}

export async function backUpRawPairs(
  { cf, fileVersion, storeVersion }: RawSelection,
  { nowMs, storedRange }: RangeBackup,
  read: ReadEntries,
  pieces: Pieces,
): Promise<undefined> {
  const format = rawFormat(storeVersion);
  const nowSeconds = Math.floor(nowMs / 1000);
  const entries = new StoredEntries(read, cf, storedRange);
  let last: Uint8Array | undefined;
  for (await entries.more(); entries.valid; entries.next() || (await entries.more())) {
    const { key, value } = entries;
    if (format.versioned && last !== undefined && sameUserKey(last, key)) continue;
    last = key;
    const userValue = format.liveValue(value, nowSeconds);
    if (userValue === undefined) continue;
    const userKey = format.decodeKey(key);
    if (pieces.isDue) await pieces.flush(userKey);
    if (fileVersion === storeVersion) {
      pieces.add(cf, key, value).count(userKey, userValue);
      continue;
    }
    const newKey = concatBytes(CONVERTED_PREFIX, userKey);
    const newValue = encodeRawValue(fileVersion, decodeRawValue(storeVersion, value));
    pieces.add(cf, encodeRawKey(fileVersion, newKey, CONVERTED_TS), newValue).count(newKey, userValue);
  }
  return undefined;
}
