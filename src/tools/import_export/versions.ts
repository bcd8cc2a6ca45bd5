/**
 * Reads the raw pairs of API V1 without what transactions store in the same column families. Rutile's stores leave
 * out nearly all of that. Other stores leave out nothing, so every pair that arrives is checked here.
 */

import { compareBytes, nextKey, toHex } from "../../base/index.js";
import type { Client, KeyRange, KvPair } from "../../client/index.js";
import type { ClientConfig } from "../../client/internal.js";
import { connectTool, exportScannerOf, RECORD_CFS, unlessRawRefused } from "../../client/internal.js";
import { keyTruncateTs, looksVersioned, txnRecordOf } from "../../format/codec/index.js";
import { batches, batchesOfPage, type Reader, withClient, withoutExpiry } from "./sides.js";

const PAGE = 1024;

/** Returns the raw ones among pairs of one column family. */
type RawOnly = (pairs: readonly KvPair[]) => Promise<readonly KvPair[]>;

/** Runs `work` with the filter for the pairs that `client` reads from the column family `config.cf`. */
function withRawOnly<T>(config: ClientConfig, client: Client, work: (rawOnly: RawOnly) => Promise<T>): Promise<T> {
  const { cf = "" } = config;
  if (cf !== "") return work(async (pairs) => pairs.filter((pair) => !txnRecordOf(cf, pair.key, pair.value)));
  return withClient({ ...config, cf: "lock" }, (lock) =>
    withClient({ ...config, cf: "write" }, (write) =>
      work((pairs) => withoutLongValues(pairs, client, { lock, write })),
    ),
  );
}

/** Runs `work` with a reader of the raw pairs of the column family `config.cf`. */
export function withRawOnlyReader<T>(
  config: ClientConfig,
  client: Client,
  work: (reader: Reader) => Promise<T>,
): Promise<T> {
  return withRawOnly(config, client, (rawOnly) => {
    const scanner = exportScannerOf(client);
    let passed: Uint8Array | undefined;
    const read = async function* (range: KeyRange<Uint8Array>) {
      for await (const { lastKey, pairs } of scanner.withoutTxnData(range, PAGE)) {
        for (const batch of batchesOfPage(pairs)) {
          passed = batch.at(-1)?.key;
          yield withoutExpiry(await rawOnly(batch));
        }
        if (pairs.length > 0 || lastKey === undefined) continue;
        passed = lastKey;
        yield [];
      }
    };
    return work({ timestamp: undefined, read, passedKey: () => passed });
  });
}

/**
 * Yields the raw ones among pairs that `client` has scanned in the default column family, in either
 * direction.
 */
export async function* rawPairs(
  config: ClientConfig,
  client: Client,
  scanned: AsyncIterable<KvPair>,
): AsyncGenerator<KvPair> {
  const lock = await connectTool({ ...config, cf: "lock", scansFillCache: false });
  let write: Client | undefined;
  try {
    write = await connectTool({ ...config, cf: "write", scansFillCache: false });
    for await (const batch of batches(scanned)) yield* await withoutLongValues(batch, client, { lock, write });
  } finally {
    await Promise.all([lock.close(), write?.close()]);
  }
}

/** A store that guards its records has left out all long values itself. */
async function withoutLongValues(...given: Parameters<typeof checkedByRecords>): Promise<readonly KvPair[]> {
  return (await unlessRawRefused(checkedByRecords(...given))) ?? given[0];
}

/**
 * Removes the long values of transactions from pairs of the default column family. Such a value is
 * written together with its lock, a commit replaces the lock by a write record, and a rollback or GC
 * deletes value and record together. So a value that has no lock, then no write record, and is still
 * there after that, belongs to no transaction.
 */
async function checkedByRecords(
  pairs: readonly KvPair[],
  values: Client,
  records: Readonly<Record<(typeof RECORD_CFS)[number], Client>>,
): Promise<readonly KvPair[]> {
  const doubted = pairs.map(({ key }) => key).filter((key) => looksVersioned(key));
  doubted.sort(compareBytes);
  const [first, last] = [doubted.at(0), doubted.at(-1)];
  if (first === undefined || last === undefined) return pairs;
  // No record sorts after its value. In reverse, the scan ends before the newer versions of the first key.
  const range = { start: keyTruncateTs(first), end: nextKey(last), reverse: true };
  const unowned = new Map(doubted.map((key) => [toHex(key), key]));
  for (const cf of RECORD_CFS) {
    for await (const record of records[cf].scan({ ...range, pageSize: PAGE })) {
      const valueKey = txnRecordOf(cf, record.key, record.value)?.valueKey;
      if (valueKey !== undefined) unowned.delete(toHex(valueKey));
      if (unowned.size === 0) break;
    }
  }
  const found = await values.batchGet([...unowned.values()]);
  const raw = new Set([...unowned.keys()].filter((_, i) => found[i] !== undefined));
  return pairs.filter(({ key }) => !looksVersioned(key) || raw.has(toHex(key)));
}
