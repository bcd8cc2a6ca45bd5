/** Scans the sections of a queue, skipping the keys of nested queues and of the program. */
import { nextKey } from "../../base/index.js";
import { SCAN_PAGE_DEFAULT, SCAN_PAGE_MAX } from "../options/client.js";
import { isQueuePair } from "../records/recognize.js";
import { withJobs } from "../txn/internal_keys.js";
import type { KeyReads } from "../txn/key_reads.js";
import type { KvPair } from "../types.js";
import { isOwnKey, type SectionRange } from "./layout.js";

const DIGIT_ZERO = 0x30;

export interface SectionRead {
  readonly after?: Uint8Array | undefined;
  readonly keyOnly?: boolean;
  readonly pageSize?: number;
}

export async function* pairsIn(txn: KeyReads, section: SectionRange, read: SectionRead = {}): AsyncGenerator<KvPair> {
  const { end, start } = section;
  for await (const pair of txn.scan(withJobs({ start, end, ...read }))) {
    if (isOwnKey(section, pair.key) && (isCertain(section, pair.key) || (await hasOwnValue(txn, pair)))) yield pair;
  }
}

/** Stamps begin with 0 until the year 2109. An id of the program, such as an ObjectId, may have their shape. */
function isCertain({ isNamed, lastPartAt }: SectionRange, key: Uint8Array): boolean {
  return isNamed === true || key[lastPartAt + 1] === DIGIT_ZERO;
}

async function hasOwnValue(txn: KeyReads, { key, value }: KvPair): Promise<boolean> {
  const stored = value.length > 0 ? value : await txn.get(key);
  return stored !== undefined && isQueuePair(key, stored);
}

/** Returns the value of a key, if that belongs to the section. */
export async function valueIn(txn: KeyReads, section: SectionRange, key: Uint8Array): Promise<Uint8Array | undefined> {
  const value = isOwnKey(section, key) ? await txn.get(key) : undefined;
  return value && (isCertain(section, key) || isQueuePair(key, value)) ? value : undefined;
}

/** Returns the first `limit` pairs. It asks for no more than that while it meets only its own. */
export async function firstIn(
  txn: KeyReads,
  section: SectionRange,
  limit: number,
  read: SectionRead = {},
): Promise<KvPair[]> {
  const own: KvPair[] = [];
  const range = withJobs({ start: section.start, end: section.end, ...read });
  for (let most = limit; own.length < limit; most = Math.max(limit, SCAN_PAGE_DEFAULT)) {
    const pairs = await txn.scan({ ...range, limit: most }).toArray();
    for (const pair of pairs) {
      if (own.length === limit || !isOwnKey(section, pair.key)) continue;
      if (isCertain(section, pair.key) || (await hasOwnValue(txn, pair))) own.push(pair);
    }
    if (pairs.length < most) break;
    range.start = nextKey((pairs.at(-1) as KvPair).key);
  }
  return own;
}

export async function countIn(txn: KeyReads, section: SectionRange, limit: number): Promise<number> {
  const pageSize = Math.max(1, Math.min(limit, SCAN_PAGE_MAX));
  let count = 0;
  for await (const _ of pairsIn(txn, section, { keyOnly: true, pageSize })) if (++count >= limit) break;
  return Math.min(count, limit);
}
