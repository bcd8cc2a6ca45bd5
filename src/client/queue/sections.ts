/** Scans the sections of a queue, skipping the keys of nested queues and of the program. */
import { compareBytes, nextKey } from "../../base/index.js";
import { quoteKey } from "../../format/codec/index.js";
import { invalidArgument } from "../errors.js";
import { SCAN_PAGE_DEFAULT, SCAN_PAGE_MAX } from "../options/client.js";
import { isQueuePair } from "../records/recognize.js";
import { withJobs } from "../txn/internal_keys.js";
import type { KeyReads } from "../txn/key_reads.js";
import type { KvPair } from "../types.js";
import { decodeLease, isOwnKey, type Lease, type QueueLayout, type SectionRange } from "./layout.js";

const DIGIT_ZERO = 0x30;

export interface SectionRead {
  readonly after?: Uint8Array | undefined;
  readonly keyOnly?: boolean;
  readonly pageSize?: number;
}

export async function* pairsIn(txn: KeyReads, section: SectionRange, read: SectionRead = {}): AsyncGenerator<KvPair> {
  const { end, start } = section;
  for await (const pair of txn.scan(withJobs({ start, end, ...read }))) {
    if (isOwn(section, pair, read) ?? (await valueIn(txn, section, pair.key))) yield pair;
  }
}

/**
 * Returns whether a pair belongs to the queue, which its value decides. Without a value, a name or a stamp that begins
 * with 0 is accepted unchecked, so a caller that changes the key must read its value first. Returns undefined for any
 * other stamp: it is one of the program's ids, such as an ObjectId, unless a test clock has passed the year 2109.
 */
function isOwn(section: SectionRange, { key, value }: KvPair, { keyOnly }: SectionRead): boolean | undefined {
  if (!isOwnKey(section, key)) return false;
  if (keyOnly !== true) return isQueuePair(key, value);
  return section.isNamed === true || key[section.lastPartAt + 1] === DIGIT_ZERO || undefined;
}

/** Returns the value of a key, if that belongs to the section. */
export async function valueIn(txn: KeyReads, section: SectionRange, key: Uint8Array): Promise<Uint8Array | undefined> {
  const value = isOwnKey(section, key) ? await txn.get(key) : undefined;
  return value && isQueuePair(key, value) ? value : undefined;
}

/**
 * Reads a key whose last part the program has chosen. Throws InvalidArgument if it holds one of the program's own
 * records.
 */
export async function namedValue(txn: KeyReads, key: Uint8Array): Promise<Uint8Array | undefined> {
  const value = await txn.get(key);
  if (value === undefined || isQueuePair(key, value)) return value;
  throw invalidArgument(
    `the queue needs the key ${quoteKey(key)}, which holds another record; move that record, or rename the queue`,
  );
}

/** Returns the first `limit` pairs of a section. It requests no more than that unless it meets foreign keys. */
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
      if (own.length < limit && (isOwn(section, pair, read) ?? (await valueIn(txn, section, pair.key)))) own.push(pair);
    }
    if (pairs.length < most) break;
    range.start = nextKey((pairs.at(-1) as KvPair).key);
  }
  return own;
}

export async function countIn(txn: KeyReads, section: SectionRange, limit: number, keyOnly = true): Promise<number> {
  const pageSize = Math.max(1, Math.min(limit, SCAN_PAGE_MAX));
  let count = 0;
  for await (const _ of pairsIn(txn, section, { keyOnly, pageSize })) if (++count >= limit) break;
  return Math.min(count, limit);
}

export async function leasesIn(txn: KeyReads, layout: QueueLayout): Promise<Lease[]> {
  const pairs = await firstIn(txn, layout.leases, Infinity);
  return pairs.map(({ key, value }) => decodeLease(key, value));
}

/**
 * Returns the leases, and the first `limit` timers that are due by `nowMs`. The timers follow the leases, so they cost
 * a queue without timers no request.
 */
export async function leasesAndTimersIn(
  txn: KeyReads,
  layout: QueueLayout,
  nowMs: number,
  limit: number,
): Promise<{ readonly leases: Lease[]; readonly timers: KvPair[] }> {
  const [leases, timers]: [Lease[], KvPair[]] = [[], []];
  const due = layout.timersBy(nowMs);
  for await (const pair of txn.scan(withJobs({ start: layout.leases.start, end: due.end }))) {
    if (compareBytes(pair.key, due.start) < 0) {
      if (isOwn(layout.leases, pair, {})) leases.push(decodeLease(pair.key, pair.value));
    } else if (isOwn(due, pair, {}) && timers.push(pair) === limit) break;
  }
  return { leases, timers };
}

/** Returns the pairs of all jobs that workers have taken. */
export async function claimsIn(txn: KeyReads, layout: QueueLayout, known?: readonly Lease[]): Promise<KvPair[]> {
  const leases = known ?? (await leasesIn(txn, layout));
  return (await Promise.all(leases.map((lease) => txn.scan(layout.claimsOf(lease)).toArray()))).flat();
}
