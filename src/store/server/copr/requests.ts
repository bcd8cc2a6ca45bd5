/** What the coprocessor is asked to do, from protobuf; and the checks before any data is read. */
import { compareBytes, EMPTY_BYTES, type KeyRange } from "../../../base/index.js";
import { API_VERSION, keyspaceBytesOf } from "../../../format/codec/index.js";
import { type coprocessor, toNumber, toNumberSaturating } from "../../../format/pb/index.js";
import { type Query, REQUEST } from "../../storage/index.js";

/** Returns TiKV's name of a request in metrics: what it does, and to rows or to an index. */
export function nameOf({ ranges, tp }: coprocessor.Request): string {
  const first = ranges[0]?.start ?? EMPTY_BYTES;
  const isIndex = first[keyspaceBytesOf(first) + KIND_AT] === INDEX;
  switch (toNumber(tp)) {
    case REQUEST.analyze:
      return isIndex ? "analyze_index" : "analyze_table";
    case REQUEST.checksum:
      return isIndex ? "checksum_index" : "checksum_table";
    default:
      return isIndex ? "index" : "select";
  }
}

/** Where a key says whether it is one of a row ("_r") or of an index ("_i"). */
const KIND_AT = 10;
const INDEX = 0x69;
/** First byte and length of the prefix that all keys of a table have. */
const TABLE = 0x74;
const TABLE_PREFIX_BYTES = 9;

/** Whether a key lies in a table. With API V2, and only then, a keyspace stands before the table. */
function isTableKey(key: Uint8Array, hasKeyspace: boolean): boolean {
  const table = keyspaceBytesOf(key);
  const isWhole = key[table] === TABLE && key.length >= table + TABLE_PREFIX_BYTES;
  return isWhole && table > 0 === hasKeyspace;
}

/** Returns what is wrong with the ranges of a request; undefined = nothing. */
export function rangesProblem({ context, ranges }: coprocessor.Request): string | undefined {
  const hasKeyspace = context?.apiVersion === API_VERSION.V2;
  for (const { start, end } of ranges) {
    if (!isTableKey(start, hasKeyspace) || !isTableKey(end, hasKeyspace)) {
      return `Invalid key range: a key is not a table key${hasKeyspace ? " in a keyspace" : ""}`;
    }
    if (compareBytes(start, end) >= 0) return "Invalid key range: it ends before it begins";
  }
  return undefined;
}

/** Returns what a request asks for, apart from its ranges and its timestamp. */
export function queryOf(request: coprocessor.Request, looksUpRows: boolean): Query {
  const first = request.ranges[0]?.start ?? EMPTY_BYTES;
  return {
    tp: toNumber(request.tp),
    data: request.data,
    keyspace: first.subarray(0, keyspaceBytesOf(first)),
    pagingSize: toNumberSaturating(request.pagingSize),
    pagingSizeBytes: toNumberSaturating(request.pagingSizeBytes),
    maxKeysRead: toNumberSaturating(request.maxKeysRead),
    cachedVersion: request.isCacheEnabled ? toNumber(request.cacheIfMatchVersion) : undefined,
    looksUpRows,
  };
}

/** Returns the ranges; they were checked. */
export function rangesOf(ranges: readonly coprocessor.IKeyRange[]): KeyRange[] {
  return ranges.map(({ start, end }) => ({ start: start as Uint8Array, end: end as Uint8Array }));
}
