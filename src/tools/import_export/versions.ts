/**
 * Tells raw pairs from what transactions store. In API V1 both lie in the same column families, and
 * raw requests see both. The form of a key proves nothing, because a raw key may be any bytes: a
 * pair counts as a part of a transaction only if its value, or another record, says so too.
 */
import { compareBytes, equalBytes, prefixNext, toHex } from "../../base/index.js";
import type { KvPair, RawClient, RawClientConfig } from "../../client/index.js";
import {
  decodeBytesAt,
  encodeLock,
  encodeWrite,
  keyAppendTs,
  keyTruncateTs,
  keyTs,
  LOCK_TYPE,
  parseLock,
  parseWrite,
  TS_SUFFIX_BYTES,
  WRITE_TYPE,
} from "../../format/codec/index.js";
import { batches, withRawClient } from "./sides.js";

/** The column families that hold records: of locks, and of commits and rollbacks. */
const RECORD_CFS = ["lock", "write"] as const;
const PAGE = 1024;

/** Returns what `read` returns; undefined if the bytes that it decodes have another form. */
function decoded<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Returns whether `key` is a memcomparable key followed by `suffixBytes` bytes. */
function isEncoded(key: Uint8Array, suffixBytes: number): boolean {
  const length = key.length - suffixBytes;
  // Groups of eight bytes, each with a marker after it.
  if (length <= 0 || length % 9 !== 0) return false;
  return decoded(() => decodeBytesAt(key.subarray(0, length)).end) === length;
}

/** A lock, or the record of a commit or rollback. */
interface TxnRecord {
  /** The key of its value in the default column family; undefined if it has none there. */
  readonly valueKey: Uint8Array | undefined;
}

function lockOf({ key, value }: KvPair): TxnRecord | undefined {
  if (!isEncoded(key, 0)) return undefined;
  const lock = parseLock(value);
  if (!equalBytes(encodeLock(lock), value)) return undefined;
  const isLong = lock.type === LOCK_TYPE.put && lock.shortValue === undefined;
  return { valueKey: isLong ? keyAppendTs(key, lock.startTs) : undefined };
}

function writeOf({ key, value }: KvPair): TxnRecord | undefined {
  if (!isEncoded(key, TS_SUFFIX_BYTES)) return undefined;
  const write = parseWrite(value);
  if (write.startTs > keyTs(key) || !equalBytes(encodeWrite(write), value)) return undefined;
  const isLong = write.type === WRITE_TYPE.put && write.shortValue === undefined;
  return { valueKey: isLong ? keyAppendTs(keyTruncateTs(key), write.startTs) : undefined };
}

/**
 * Returns the record that a pair of the lock or write column family is; undefined for a raw pair.
 * The parsers skip what they do not know, so a record must also encode to the same bytes again.
 */
function recordOf(pair: KvPair, cf: string): TxnRecord | undefined {
  return decoded(() => (cf === "lock" ? lockOf(pair) : writeOf(pair)));
}

/** Returns whether stores of API V1 hold a record among the first `limit` pairs of each family. */
export async function hasRecords(config: RawClientConfig, limit = Infinity): Promise<boolean> {
  for (const cf of RECORD_CFS) {
    const isFound = await withRawClient({ ...config, cf }, async (client) => {
      for await (const pair of client.scan({ limit })) {
        if (recordOf(pair, cf) !== undefined) return true;
      }
      return false;
    });
    if (isFound) return true;
  }
  return false;
}

/** Returns the raw ones among pairs of one column family. */
export type RawOnly = (pairs: readonly KvPair[]) => Promise<readonly KvPair[]>;

/** Runs `work` with the filter for the pairs that `client` reads from the column family `config.cf`. */
export function withRawOnly<T>(
  config: RawClientConfig,
  client: RawClient,
  work: (rawOnly: RawOnly) => Promise<T>,
): Promise<T> {
  const { cf = "" } = config;
  if (cf !== "") return work(async (pairs) => pairs.filter((pair) => !recordOf(pair, cf)));
  return withRawClient({ ...config, cf: "lock" }, (lock) =>
    withRawClient({ ...config, cf: "write" }, (write) =>
      work((pairs) => withoutLongValues(pairs, client, { lock, write })),
    ),
  );
}

/**
 * Yields the raw ones among pairs that `client` has scanned in the default column family, in either
 * direction.
 */
export async function* rawPairs(
  config: RawClientConfig,
  client: RawClient,
  scanned: AsyncIterable<KvPair>,
): AsyncGenerator<KvPair> {
  const { RawClient } = await import("../../client/index.js");
  const lock = await RawClient.connect({ ...config, cf: "lock", scansFillCache: false });
  let write: RawClient | undefined;
  try {
    write = await RawClient.connect({ ...config, cf: "write", scansFillCache: false });
    for await (const batch of batches(scanned))
      yield* await withoutLongValues(batch, client, { lock, write });
  } finally {
    lock.close();
    write?.close();
  }
}

/**
 * Removes the long values of transactions from pairs of the default column family. Such a value is
 * written together with its lock, a commit replaces the lock by a write record, and a rollback or GC
 * deletes value and record together. So a value that has no lock, then no write record, and is still
 * there after that, belongs to no transaction.
 */
async function withoutLongValues(
  pairs: readonly KvPair[],
  values: RawClient,
  records: Readonly<Record<(typeof RECORD_CFS)[number], RawClient>>,
): Promise<readonly KvPair[]> {
  const doubted = pairs.map(({ key }) => key).filter((key) => isEncoded(key, TS_SUFFIX_BYTES));
  doubted.sort(compareBytes);
  const [first, last] = [doubted.at(0), doubted.at(-1)];
  if (first === undefined || last === undefined) return pairs;
  const range = { start: keyTruncateTs(first), end: prefixNext(keyTruncateTs(last)) };
  const unowned = new Map(doubted.map((key) => [toHex(key), key]));
  for (const cf of RECORD_CFS) {
    for await (const record of records[cf].scan({ ...range, pageSize: PAGE })) {
      const valueKey = recordOf(record, cf)?.valueKey;
      if (valueKey !== undefined) unowned.delete(toHex(valueKey));
    }
  }
  const found = await values.batchGet([...unowned.values()]);
  const raw = new Set([...unowned.keys()].filter((_, i) => found[i] !== undefined));
  return pairs.filter(({ key }) => !isEncoded(key, TS_SUFFIX_BYTES) || raw.has(toHex(key)));
}
