/** Sums the pairs of a scan in the store, for `count`, `checksum` and `ctl usage`. */

import { type KeyRange, KIB, MIB, prefixNext } from "../../../base/index.js";
import { pairHash } from "../../../base/os/index.js";
import { keyToRaw, mayBeInternalKey, SHORT_VALUE_MAX_BYTES } from "../../../format/codec/index.js";
import { fromBigInt, type kvrpcpb } from "../../../format/pb/index.js";
import { inSlices, type RowsSum, type SummedRows, type TxnPair, type TxnStorage } from "../../storage/index.js";

type FoundPair = Extract<TxnPair, { value: unknown }>;

interface ScanPage {
  readonly pairs: readonly TxnPair[];
  /** Whether it is full by its bytes. */
  readonly isCut: boolean;
}

/** The engine measures files in blocks, so a smaller sample says little about the rest. */
const SAMPLE_BYTES_MIN = 64 * KIB;
/** So many records fill a sample, however short they are. */
const SAMPLE_KEYS = 16_384;
/**
 * The files lack what is still in the memtable, which may be most of a range of which they hold little. So a range
 * with less than this and than SAMPLE_KEYS in files is read to its end.
 */
const ESTIMATE_BYTES_MIN = 4 * MIB;

const isFound = (pair: TxnPair): pair is FoundPair => "value" in pair;

/** Returns undefined if a pair has an error, or may belong to a queue or a lock. */
function sumOfPairs(pairs: readonly TxnPair[], isHashed: boolean): RowsSum | undefined {
  if (!pairs.every(isFound)) return undefined;
  const raw = pairs.map(({ key, value }) => ({ key: keyToRaw(key), value }));
  const [first, last] = [raw[0], raw.at(-1)];
  if (!first || !last || raw.some(({ key }) => mayBeInternalKey(key))) return undefined;
  const bytes = raw.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  const checksum = isHashed ? raw.reduce((sum, { key, value }) => sum ^ pairHash(key, value), 0n) : 0n;
  return { count: raw.length, bytes, checksum, firstKey: first.key, lastKey: last.key };
}

/**
 * Returns the count or checksum of `rows` and of the `pairs` after them. If the client must look at one of the pairs,
 * it covers only the rows, and the next page has that pair. Without rows it is undefined then.
 */
export async function totalOf(
  storage: TxnStorage,
  rows: SummedRows,
  { isCut, pairs }: ScanPage,
  limit: number,
): Promise<kvrpcpb.IScanSum | undefined> {
  const sumOfPart = (part: readonly TxnPair[]) => sumOfPairs(part, rows.form === "hashed");
  const rest = pairs.length === 0 ? [] : await inSlices(storage.jobs, pairs, sumOfPart);
  const hasAll = rest.every((part) => part !== undefined);
  if (!hasAll && rows.length === 0) return undefined;
  const parts = hasAll ? [...rows.parts, ...rest] : rows.parts;
  let [totalKvs, totalBytes, checksum] = [0, 0, 0n];
  for (const part of parts) {
    totalKvs += part.count;
    totalBytes += part.bytes;
    checksum ^= part.checksum;
  }
  const sum = { totalKvs, totalBytes, checksum: fromBigInt(checksum), firstKey: parts[0]?.firstKey ?? null };
  const last = !hasAll || isCut || totalKvs >= limit ? parts.at(-1) : undefined;
  if (last === undefined) return sum;
  // The empty key would mean the end of the range. It is not among the rows, so the pairs are the whole page.
  return last.lastKey.length === 0 && rows.length === 0 ? undefined : { lastKey: last.lastKey, ...sum };
}

/** `range` is that of the request, in encoded keys. Returns undefined if a pair has an error. */
export async function estimateOf(
  storage: TxnStorage,
  { isCut, pairs }: ScanPage,
  range: KeyRange,
  { limit, reverse }: kvrpcpb.ScanRequest,
  scanKeys: (limit: number) => ReturnType<TxnStorage["scan"]>,
): Promise<kvrpcpb.IScanSum | undefined> {
  if (!pairs.every(isFound)) return undefined;
  let [bytes, longBytes] = [0, 0];
  await inSlices(storage.jobs, pairs, (part) => {
    for (const { key, value } of part) {
      bytes += keyToRaw(key).length + value.length;
      if (value.length > SHORT_VALUE_MAX_BYTES) longBytes += value.length;
    }
  });
  const sum = { totalKvs: pairs.length, totalBytes: bytes };
  const last = isCut ? pairs.at(-1) : pairs[limit - 1];
  if (last === undefined) return sum;
  const partial = { ...sum, lastKey: keyToRaw(last.key) };
  // The empty key would mean the end of the range.
  if (partial.lastKey.length === 0) return undefined;
  if (reverse) return partial;

  const measure = async (cf: "write" | "default", { key } = last) => {
    const sampled = { start: range.start, end: prefixNext(key) };
    const [part, whole] = await Promise.all([storage.fileBytes(cf, sampled), storage.fileBytes(cf, range)]);
    return { whole, scale: part < SAMPLE_BYTES_MIN ? undefined : Math.max(1, whole / part) };
  };
  const [versions, values] = await Promise.all([measure("write"), measure("default")]);
  // The files of long values say nothing about the keys that have short ones. So if the sample is enough only for
  // those files, the number of keys comes from a longer sample without values.
  const scaleByKeys = async (): Promise<number | undefined> => {
    const keys = await scanKeys(SAMPLE_KEYS);
    if (!keys.ok || !keys.value.every(isFound)) return undefined;
    const end = keys.value[SAMPLE_KEYS - 1];
    const further = end === undefined ? 1 : (await measure("write", end)).scale;
    return further && (further * keys.value.length) / pairs.length;
  };
  const scale = versions.scale ?? (values.scale && (await scaleByKeys()));
  if (scale === undefined) return partial;
  // Long values may begin only after the sample.
  const allLong = values.scale === undefined ? Math.max(values.whole, longBytes * scale) : longBytes * values.scale;
  const totalKvs = Math.round(pairs.length * scale);
  const totalBytes = Math.round((bytes - longBytes) * scale + allLong);
  return totalKvs < SAMPLE_KEYS && totalBytes < ESTIMATE_BYTES_MIN
    ? partial
    : { totalKvs, totalBytes, isEstimate: true };
}
