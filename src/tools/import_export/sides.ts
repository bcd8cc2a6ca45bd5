/** The two sides of a cluster that data are read from and written to: raw pairs, and transactions. */

import { MIB, reportedElsewhere, TikvError, ToolError } from "../../base/index.js";
import { EXPORT_BLOCK_BYTES, EXPORT_BLOCK_PAIRS } from "../../base/kernel/index.js";
import type { Client, KeyRange, KvPair, Snapshot, Transaction } from "../../client/index.js";
import type { ClientConfig } from "../../client/internal.js";
import { type BulkWrites, collectionsOf, type ExportPage, type PairWithTtl, toWireTtl } from "../../client/internal.js";
import { expiresTsAfter, hasExpired, tsPhysical } from "../../format/codec/index.js";
import { type Batch, blocksOf } from "./batch.js";
import { type DataPair, EXPIRES_MAX } from "./format/index.js";

export interface Reader<B extends Batch = readonly DataPair[]> {
  /** The timestamp of the snapshot that is read; undefined for raw pairs, which have none. */
  readonly timestamp: bigint | undefined;
  /** Yields the pairs of a range in key order, in batches. */
  read(range: KeyRange<Uint8Array>): AsyncIterable<B>;
  /** Of a reader that leaves pairs out, and so yields empty batches: the last key that it has looked at. */
  readonly passedKey?: () => Uint8Array | undefined;
  /** Reads the same pairs for a binary file, where it can without an object for each. */
  readonly inBlocks?: Reader<Batch>;
}

/** A value for a key, or its deletion. */
export interface KeyChange {
  readonly key: Uint8Array;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
  /** The value is gone from this timestamp on; 0n: never. */
  readonly expiresTs: bigint;
}

export const deletionOf = (key: Uint8Array): KeyChange => ({
  key,
  value: undefined,
  expiresTs: 0n,
});

export interface Writer<P = DataPair> {
  /**
   * Most pairs and bytes that one `write` takes, and most writes under way. A single pair may be
   * larger.
   */
  readonly most: { readonly pairs: number; readonly bytes: number; readonly writes: number };
  /** Pairs that were left out because they had expired. */
  readonly expired: number;
  /** Writes pairs with distinct keys. Idempotent. */
  write(pairs: readonly P[]): Promise<void>;
}

/** Pairs that are encoded together, and asked for in one request. */
const BATCH_PAIRS = EXPORT_BLOCK_PAIRS;
const BATCH_BYTES = EXPORT_BLOCK_BYTES;
/** Pairs of one request to a store that bounds its answer by bytes. */
const BOUNDED_PAGE_PAIRS = 16 * BATCH_PAIRS;
/** Most requests for TTLs under way. */
const TTLS_ASKED_MAX = 64;
const RAW_WRITES = 16;
const RAW_TRIES = 5;
/** A transaction of this size in one Region is committed by a single request. */
const TXN_WRITE = { pairs: BATCH_PAIRS, bytes: MIB / 2, writes: 8 };
/** Whatever a file or a log holds was within the limits of its store, which may have been raised. */
const ANY_SIZE = { requestBytesMax: Number.MAX_SAFE_INTEGER };

/** Collects pairs in lists of a bounded size. */
class Batcher<P extends KvPair> {
  rest: P[] = [];
  private bytes = 0;

  /** Returns the list that `pair` has filled, if any. */
  add(pair: P): P[] | undefined {
    const batch = this.rest;
    this.bytes += pair.key.length + pair.value.length;
    if (batch.push(pair) < BATCH_PAIRS && this.bytes < BATCH_BYTES) return undefined;
    this.rest = [];
    this.bytes = 0;
    return batch;
  }
}

export async function* batches<P extends KvPair>(pairs: AsyncIterable<P>): AsyncGenerator<P[]> {
  const batcher = new Batcher<P>();
  for await (const pair of pairs) {
    const full = batcher.add(pair);
    if (full !== undefined) yield full;
  }
  if (batcher.rest.length > 0) yield batcher.rest;
}

/** As `batches`, without a promise for each pair. */
export function batchesOfPage<P extends KvPair>(page: readonly P[]): P[][] {
  const batcher = new Batcher<P>();
  const full = page.map((pair) => batcher.add(pair)).filter((batch) => batch !== undefined);
  return batcher.rest.length > 0 ? [...full, batcher.rest] : full;
}

/** Requests the next item while the last one is being written. */
export async function* ahead<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
  const source = items[Symbol.asyncIterator]();
  const ask = (): Promise<IteratorResult<T>> => {
    const next = source.next();
    // The next await reports its error; after an error of the writer there is no such await.
    next.catch(reportedElsewhere);
    return next;
  };
  for (let next = ask(); ;) {
    const item = await next;
    if (item.done === true) return;
    next = ask();
    yield item.value;
  }
}

const nowSeconds = (): number => Math.floor(Date.now() / 1000);

/** Returns when a pair expires that has `ttl` seconds left; 0 for never. */
function expiryOf(ttl: number, now = nowSeconds()): number {
  // Stores take TTLs up to 2^64, which is more than a file can carry.
  return ttl && Math.min(now + ttl, EXPIRES_MAX);
}

/**
 * Returns the pairs with their expiry. Where the scan has not told a TTL it is asked for, and a pair
 * that is gone by then is left out. TiKV's scans tell none, so there each pair takes a request, which is slow.
 */
async function withExpiry(client: Pick<Client, "ttl">, pairs: readonly PairWithTtl[]): Promise<DataPair[]> {
  const now = nowSeconds();
  const untold: number[] = [];
  const found = pairs.map(({ key, ttlSeconds, value }, at): DataPair | undefined => {
    if (ttlSeconds !== undefined) return { key, value, expires: expiryOf(ttlSeconds, now) };
    untold.push(at);
    return undefined;
  });
  const ask = async (): Promise<void> => {
    for (let at = untold.pop(); at !== undefined; at = untold.pop()) {
      const { key, value } = pairs[at] as KvPair;
      const ttl = await client.ttl(key);
      if (ttl !== undefined) found[at] = { key, value, expires: expiryOf(toWireTtl(ttl)) };
    }
  };
  await Promise.all(Array.from({ length: Math.min(untold.length, TTLS_ASKED_MAX) }, ask));
  return found.filter((pair) => pair !== undefined);
}

export function withoutExpiry(pairs: readonly KvPair[]): DataPair[] {
  return pairs.map(({ key, value }) => ({ key, value, expires: 0 }));
}

/** Returns a reader of raw pairs without expiry. */
export function rawReader(client: Client): Reader {
  const read = async function* (range: KeyRange<Uint8Array>) {
    for await (const batch of batches(client.scan({ ...range, pageSize: BATCH_PAIRS }))) yield withoutExpiry(batch);
  };
  return { timestamp: undefined, read };
}

/** Runs `work` with a reader of raw pairs and their expiry. The stores must keep TTLs. */
export function withTtlReader<T>(config: ClientConfig, work: (reader: Reader) => Promise<T>): Promise<T> {
  return withClient(config, async (client) => {
    const { exportScannerOf } = await import("../../client/internal.js");
    const scanner = exportScannerOf(client);
    const read = async function* (range: KeyRange<Uint8Array>) {
      for await (const page of scanner.withTtls(range, BATCH_PAIRS))
        for (const batch of batchesOfPage(page)) yield await withExpiry(client, batch);
    };
    return work({ timestamp: undefined, read });
  });
}

/** These writers replace whatever a key holds, so they repeat a write whose store has restarted under it. */
async function untilDetermined(write: () => Promise<void>): Promise<void> {
  for (let tries = 1; ; tries++) {
    try {
      return await write();
    } catch (error) {
      const isOpen = error instanceof TikvError && error.code === "RUTILE:Client:Undetermined";
      if (!isOpen || tries === RAW_TRIES) throw error;
    }
  }
}

/** Returns whether an expired pair deletes its key. Otherwise the key keeps whatever the cluster holds. */
function deletesKey({ replacedExpires }: DataPair, isAlive: (expires: number) => boolean): boolean {
  return replacedExpires !== undefined && isAlive(replacedExpires);
}

/** Returns a writer of raw pairs; it leaves out those that have expired. */
export function rawWriter(client: Client): Writer {
  let expired = 0;
  const write = async (pairs: readonly DataPair[]): Promise<void> => {
    const now = nowSeconds();
    const isAlive = (expires: number): boolean => expires === 0 || expires > now;
    const alive = pairs.filter(({ expires }) => isAlive(expires));
    expired += pairs.length - alive.length;
    const ttlOf = (expires: number): number => (expires === 0 ? Infinity : expires - now);
    const puts = alive.map(({ expires, key, value }) => ({
      key,
      value,
      ttlSeconds: ttlOf(expires),
    }));
    await untilDetermined(() => client.batchPut(puts));
    const gone = pairs.filter((pair) => !isAlive(pair.expires) && deletesKey(pair, isAlive)).map(({ key }) => key);
    if (gone.length > 0) await untilDetermined(() => client.batchDelete(gone));
  };
  return {
    most: { pairs: BATCH_PAIRS, bytes: BATCH_BYTES, writes: RAW_WRITES },
    get expired() {
      return expired;
    },
    write,
  };
}

/** Returns the expiry of a file for that of a store. Files have whole seconds, and no pair ends early. */
export function secondsOfTs(expiresTs: bigint): number {
  return expiresTs === 0n ? 0 : Math.max(1, Math.ceil(Number(tsPhysical(expiresTs)) / 1000));
}

/** The other way round; a time beyond all timestamps becomes the last one. */
export function tsOfSeconds(expires: number): bigint {
  return expiresTsAfter(0n, BigInt(expires) * 1000n);
}

function batchesOfTxnPage(page: ExportPage): readonly DataPair[][] {
  return batchesOfPage(
    page.pairs().map(({ expiresTs, key, value }) => ({ key, value, expires: secondsOfTs(expiresTs) })),
  );
}

/** A page that has met a lock is not encoded, nor is one of TiKV. */
function blocksOfTxnPage(page: ExportPage): readonly Batch[] {
  return (page.encoded && blocksOf(page.encoded, page.prefixLength)) ?? batchesOfTxnPage(page);
}

/** Returns a reader of all pairs as of the snapshot's timestamp; without `keepsExpiry`, none expires. */
export function txnReader(snapshot: Snapshot, keepsExpiry = true): Reader {
  const readerOf = <B extends Batch>(needEncoded: boolean, cut: (page: ExportPage) => readonly B[]): Reader<B> => ({
    timestamp: snapshot.ts,
    async *read(range) {
      const { exportPages } = await import("../../client/internal.js");
      const needs = { boundedLimit: BOUNDED_PAGE_PAIRS, needEncoded, needExpiry: keepsExpiry };
      // A page has several batches, and the store reads the next page meanwhile.
      for await (const page of ahead(exportPages(snapshot, range, BATCH_PAIRS, needs))) yield* cut(page);
    },
  });
  return { ...readerOf(false, batchesOfTxnPage), inBlocks: readerOf(true, blocksOfTxnPage) };
}

const TOO_LARGE = ["KV:Raftstore:EntryTooLarge", "KV:Storage:WriteConflict", "RUTILE:Client:TxnTooLarge"];

/**
 * Repeats in halves a transaction that fits into no entry of a Region's log, and so was rolled back. Locks name
 * other keys of their transaction, so a pair may fit only by itself. It also halves one that has used up its retries:
 * with their index entries, records can be more keys than a retry locks, or than a transaction may have.
 */
function halving<P>(write: Writer<P>["write"]): Writer<P>["write"] {
  const attempt = (pairs: readonly P[]): Promise<void> =>
    write(pairs).catch(async (error: unknown) => {
      const isTooLarge = error instanceof TikvError && TOO_LARGE.includes(error.code);
      if (!isTooLarge || pairs.length < 2) throw error;
      await attempt(pairs.slice(0, pairs.length >> 1));
      await attempt(pairs.slice(pairs.length >> 1));
    });
  return attempt;
}

/**
 * Returns a writer that uses one transaction for each call. It leaves out the pairs that have expired
 * by the cluster's time. The command must finish `bulk`, which keeps the indexes of collections right.
 */
export function txnWriter(client: Client, bulk: BulkWrites, adjust?: AdjustChanges): Writer {
  let expired = 0;
  const tsOf = (expires: number): bigint => (expires === 0 ? 0n : tsOfSeconds(expires));
  const write = async (pairs: readonly DataPair[]): Promise<void> => {
    const leftOut = await bulk.run(collectionsOf(client), () =>
      client.transaction(async (txn) => {
        const isAlive = (expires: number): boolean => !hasExpired({ expiresTs: tsOf(expires) }, txn.startTs);
        let gone = 0;
        const changes: KeyChange[] = [];
        for (const pair of (await adjust?.(txn, pairs)) ?? pairs) {
          if (isAlive(pair.expires)) changes.push({ key: pair.key, value: pair.value, expiresTs: tsOf(pair.expires) });
          else {
            gone++;
            if (deletesKey(pair, isAlive)) changes.push(deletionOf(pair.key));
          }
        }
        await bulk.write(collectionsOf(client), txn, changes);
        return gone;
      }),
    );
    expired += leftOut;
  };
  return {
    most: TXN_WRITE,
    get expired() {
      return expired;
    },
    write: halving(write),
  };
}

/** Returns a writer of changes of raw keys. A value that has expired is a deletion. */
export function rawChangeWriter(client: Client): Writer<KeyChange> {
  const pairs = rawWriter(client);
  const write = async (changes: readonly KeyChange[]): Promise<void> => {
    const [puts, gone]: [DataPair[], Uint8Array[]] = [[], []];
    for (const { expiresTs, key, value } of changes) {
      if (value === undefined) gone.push(key);
      else puts.push({ key, value, expires: secondsOfTs(expiresTs), replacedExpires: 0 });
    }
    await untilDetermined(() => client.batchDelete(gone));
    await pairs.write(puts);
  };
  return { most: pairs.most, expired: 0, write };
}

/** Returns what a transaction writes in place of `changes`. */
export type AdjustChanges = <C extends Pick<KeyChange, "key" | "value">>(
  txn: Transaction,
  changes: readonly C[],
) => Promise<readonly C[]>;

/** As rawChangeWriter, with one transaction for each call. The command must finish `bulk`. */
export function txnChangeWriter(client: Client, bulk: BulkWrites, adjust?: AdjustChanges): Writer<KeyChange> {
  const write = async (changes: readonly KeyChange[]): Promise<void> => {
    // The transactions of later calls may overtake this one, and must know its collections.
    for (const change of changes) bulk.note(change);
    await bulk.run(collectionsOf(client), () =>
      client.transaction(async (txn) => {
        const adjusted = (await adjust?.(txn, changes)) ?? changes;
        const alive = adjusted.map((change) => (hasExpired(change, txn.startTs) ? deletionOf(change.key) : change));
        await bulk.write(collectionsOf(client), txn, alive);
      }),
    );
  };
  return { most: TXN_WRITE, expired: 0, write: halving(write) };
}

/** Runs `work` with a client such as connect() returns. Without API V2, `work` may use only one kind of keys. */
export async function withClient<T>(config: ClientConfig, work: (client: Client) => Promise<T>): Promise<T> {
  const { connectTool } = await import("../../client/internal.js");
  const client = await connectTool({ ...config, ...ANY_SIZE, scansFillCache: false });
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

/** As client.snapshot(), but refuses timestamps of the future: what they show is not decided yet. */
export async function snapshotAt(client: Client, at: bigint | undefined): Promise<Snapshot> {
  const now = await client.timestamp();
  if (at !== undefined && at > now) {
    throw new ToolError(`the timestamp ${at} is in the future; it is ${now} now`);
  }
  return client.snapshot(at ?? now);
}
