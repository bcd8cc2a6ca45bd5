/** Finds the page of keys that the dashboard asks for, among raw or transactional keys. */
import { compareBytes, EMPTY_BYTES, fromHex, MIB, nextKey, toHex } from "../../base/index.js";
import type { KeyRange, KvPair, ScanOptions } from "../../client/index.js";
import { arrayKeyText } from "../../format/codec/index.js";
import { PairFilter } from "./pair_filter.js";
import { collectionFacts } from "./records.js";
import { collectionReading, likeliestReading, type PrefixReading, readingsOf } from "./typed_keys.js";
import { ValueTexts } from "./values.js";
import type { KeysJson, PairJson } from "./web/types.js";

/** Empty bytes leave no key out. The filters are as they were typed: typed_keys.ts says what they may stand for. */
export interface KeyQuery {
  readonly start: Uint8Array;
  readonly prefix: Uint8Array;
  /** What the key or the value must contain. */
  readonly contains: Uint8Array;
  readonly limit: number;
  /** The key at which the page begins, or before which it ends. Absent for the first page. */
  readonly page?: { readonly at: Uint8Array } | { readonly before: Uint8Array };
}

/** A client, or a transaction. */
interface Scanner {
  scan(options: ScanOptions): AsyncIterable<KvPair>;
}

/** A list ends after this many bytes of values. */
export const LIST_BYTES = MIB;
/** Pairs that one request asks for: their values may be long. */
const PAGE_SIZE = 16;
/** A search reads more at a time, and ends after so many pairs or bytes; the reader may go on. */
const SEARCH_PAGE_SIZE = 256;
const SEARCH_PAIRS = 10_000;
const SEARCH_BYTES = 16 * MIB;

export function arrayOf(key: Uint8Array): { array?: string } {
  const array = arrayKeyText(key);
  return array === undefined ? {} : { array };
}

async function hasKey(scanner: Scanner, { omits: _, ...range }: PrefixReading): Promise<boolean> {
  for await (const _pair of scanner.scan({ ...range, limit: 1, keyOnly: true })) return true;
  return false;
}

/**
 * Returns the first reading of a filter that some key fits. If none does, the filter stands for a missing record if
 * its collection has others, and else for the key that it spells.
 */
async function readingIn(scanner: Scanner, typed: Uint8Array): Promise<PrefixReading> {
  const readings = readingsOf(typed);
  for (const reading of readings.length > 1 ? readings : []) if (await hasKey(scanner, reading)) return reading;
  const record = collectionReading(typed);
  return record && (await hasKey(scanner, { prefix: record.section })) ? record.reading : likeliestReading(typed);
}

/** Returns where the page begins; undefined if it is the first one of `range`. */
async function pageStart(
  scanner: Scanner,
  range: KeyRange<Uint8Array> & { readonly start: Uint8Array },
  { contains, limit, page }: KeyQuery,
  pageSize: number,
): Promise<Uint8Array | undefined> {
  if (page === undefined) return undefined;
  const key = "at" in page ? page.at : page.before;
  if (compareBytes(key, range.start) <= 0) return undefined;
  if ("at" in page) return key;
  const { next } = await pageOf(scanner.scan({ ...range, end: key, reverse: true, pageSize }), limit, contains);
  return next === undefined ? undefined : nextKey(fromHex(next));
}

/** Returns a page, and the range in which it has searched. `read` yields the pairs of that range. */
export async function findPage(
  scanner: Scanner,
  query: KeyQuery,
  read: (range: KeyRange<Uint8Array>, pageSize: number) => AsyncIterable<KvPair>,
): Promise<{ readonly page: KeysJson; readonly range: KeyRange<Uint8Array> }> {
  const { contains, limit } = query;
  const pageSize = contains.length > 0 ? SEARCH_PAGE_SIZE : Math.min(PAGE_SIZE, limit + 1);
  const { omits, ...within } = await readingIn(scanner, query.prefix);
  const whole = { ...within, start: (await readingIn(scanner, query.start)).prefix };
  const start = await pageStart(scanner, whole, query, pageSize);
  const range = { ...whole, start: start ?? whole.start };
  const found = await pageOf(read(range, pageSize), limit, contains);
  const pairs = found.pairs.filter(({ key }) => !omits?.(fromHex(key)));
  return { page: { ...found, pairs, ...(start && { previous: toHex(start) }) }, range };
}

/**
 * Returns the first `limit` pairs whose key or value `contains` what was typed. It returns fewer when their values
 * are long, or when it has searched far.
 */
export async function pageOf(pairs: AsyncIterable<KvPair>, limit: number, contains = EMPTY_BYTES): Promise<KeysJson> {
  const filter = new PairFilter(contains);
  const texts = new ValueTexts(limit);
  const page: PairJson[] = [];
  let [bytes, examined] = [0, 0];
  for await (const { key, value } of pairs) {
    const isFar = examined === SEARCH_PAIRS || filter.costBytes > SEARCH_BYTES;
    if (page.length === limit || bytes > LIST_BYTES || isFar) {
      return { pairs: page, examined, next: toHex(key) };
    }
    examined++;
    if (!filter.fits(key, value)) continue;
    bytes += value.length;
    page.push({ key: toHex(key), ...arrayOf(key), ...texts.preview(value, key), ...collectionFacts(key, value) });
  }
  return { pairs: page, examined };
}
