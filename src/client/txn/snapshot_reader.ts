/**
 * Reads at one timestamp over any number of regions, and resolves or waits for the locks in the way. Keys are in the
 * form of requests; values are parts of responses, not copies. snapshot.ts and transaction.ts read through this.
 */

import { EMPTY_BYTES } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import { fromBigInt, type kvrpcpb, toBigInt } from "../../format/pb/index.js";
import type { Part, ReadResponse } from "../../rpc/link/index.js";
import { PREFETCHED_KEYS_MAX } from "../../rpc/link/index.js";
import { mapKey } from "../arguments.js";
import type { WireRange } from "../key_mode.js";
import { BATCH_KEYS_BYTES_MAX, RESPONSE_BYTES } from "../options/client.js";
import { TXN_BATCH_GET_KEYS_MAX } from "../options/txn.js";
import type { Backoffer } from "../region/backoff.js";
import type { CachedRegion } from "../region/cache.js";
import { type ChunkLimit, type Keyed, sendChunks } from "../region/chunks.js";
import { type Attempts, RELOAD } from "../region/request.js";
import {
  encodedPage,
  lastOfFull,
  type Page,
  type PagePair,
  type ScanDeps,
  scanBounds,
  summedPage,
} from "../region/scan.js";
import { freshAttempts, type TxnClientContext } from "./context.js";
import { readDirect } from "./direct/calls.js";
import { WriteConflictError } from "./errors.js";
import { type Entry, type Expiry, expiryAt, secondsLeft } from "./expiry.js";
import type { OnExpiry } from "./isolation/read_set.js";
import { locksOf } from "./key_error.js";
import type { LockResolver } from "./lock/resolver.js";

/**
 * How many outcomes of other transactions a reader remembers. It forgets the oldest, and checks them again if
 * necessary.
 */
const REMEMBERED_TXNS_MAX = 256;

const GET_LIMIT: ChunkLimit<Keyed> = {
  itemsMax: TXN_BATCH_GET_KEYS_MAX,
  bytesMax: BATCH_KEYS_BYTES_MAX,
  sizeOf: ({ key }) => key.length,
};

export type ScanNeeds = Pick<
  kvrpcpb.IScanRequest,
  "needExpiry" | "needSum" | "needChecksum" | "needEstimate" | "boundedLimit" | "needEncoded"
>;
type PageOptions = Pick<kvrpcpb.ScanRequest, "limit" | "keyOnly" | "reverse"> & ScanNeeds;

interface PairSink {
  readonly needs?: Pick<kvrpcpb.IBatchGetRequest, "needExpiry" | "needCommitTs">;
  readonly take: (pair: kvrpcpb.KvPair) => void;
}

/** By map key. */
export type KnownValues = Map<string, { readonly value: Part; readonly expiresTs: bigint }>;

export interface ReaderOptions {
  /** Values that were prefetched at the same timestamp. Each serves one read, which then owns its bytes. */
  readonly known?: KnownValues | undefined;
  /** Called with the expiry of each value that a get finds. */
  readonly onExpiry?: OnExpiry | undefined;
  /**
   * The start_ts of a transaction that may hold locks while it reads. The reader ignores those locks. The lock of a
   * younger transaction is a conflict, as in a prewrite, because the younger one may be waiting for this one.
   */
  readonly ofTxn?: bigint;
}

export class SnapshotReader {
  readonly ts: bigint;
  /** The keys of its first gets. A retry prefetches them. */
  readonly firstReads: Uint8Array[] = [];
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #ignored = new Set<bigint>();
  readonly #committed = new Set<bigint>();
  readonly #options: ReaderOptions;

  constructor(ts: bigint, context: TxnClientContext, resolver: LockResolver, options: ReaderOptions = {}) {
    this.#options = options;
    this.ts = ts;
    this.#context = context;
    this.#resolver = resolver;
  }

  /** Returns the value of a key; undefined if there is none. */
  async get(key: Uint8Array, op: Backoffer): Promise<Uint8Array | undefined> {
    const direct = this.#readDirect([key], op);
    const response = direct && (await direct);
    return response ? response.values[0] : (await this.#get(key, {}, op))?.value;
  }

  /** As `get`, with the expiry of the value. */
  async getEntry(key: Uint8Array, op: Backoffer): Promise<Entry | undefined> {
    const direct = this.#readDirect([key], op);
    const response = direct && (await direct);
    if (response) return entryIn(response, 0);
    const found = await this.#get(key, { needExpiry: true }, op);
    return found && { value: found.value, expiry: expiryAt(toBigInt(found.expiresTs)) };
  }

  /** As `getEntry`, for each of some keys. */
  async getEntries(keys: readonly Uint8Array[], op: Backoffer): Promise<(Entry | undefined)[]> {
    const direct = this.#readDirect(keys, op);
    const response = direct && (await direct);
    if (response) return keys.map((_, i) => entryIn(response, i));
    const versions = await this.versions(keys, op);
    return keys.map((key) => {
      const found = versions.get(mapKey(key));
      return found && { value: found.value, expiry: expiryAt(toBigInt(found.expiresTs)) };
    });
  }

  /** Like batchGet(), but returns the commit_ts and expiry of each version too. */
  async versions(keys: readonly Uint8Array[], op: Backoffer): Promise<Map<string, kvrpcpb.KvPair>> {
    const found = new Map<string, kvrpcpb.KvPair>();
    const needs = { needExpiry: true, needCommitTs: true };
    await this.#getByRegion(keys, { needs, take: (pair) => found.set(mapKey(pair.key), pair) }, op);
    return found;
  }

  /** Returns the seconds that a value has left for this reader; 0: it never expires. */
  async secondsLeft(expiry: Expiry, op: Backoffer): Promise<number> {
    // The largest timestamp stands for the present time.
    const isPresent = this.ts === TS_MAX && expiry !== undefined;
    return secondsLeft(expiry, isPresent ? await this.#context.timestamp(op) : this.ts);
  }

  /** Returns the values of keys by map key; missing keys are left out. */
  async batchGet(keys: readonly Uint8Array[], op: Backoffer): Promise<Map<string, Uint8Array>> {
    const direct = this.#readDirect(keys, op);
    const response = direct && (await direct);
    if (response) return byMapKey(keys, response.values);
    const found = new Map<string, Uint8Array>();
    await this.#getByRegion(keys, { take: ({ key, value }) => found.set(mapKey(key), value) }, op);
    return found;
  }

  /** Returns the first of the keys that has a value. */
  async firstPresent(keys: readonly Uint8Array[], op: Backoffer): Promise<Uint8Array | undefined> {
    const found = await this.batchGet(keys, op);
    return keys.find((key) => found.has(mapKey(key)));
  }

  async #getByRegion(keys: readonly Uint8Array[], sink: PairSink, op: Backoffer): Promise<void> {
    const { locator, sizes } = this.#context.parts;
    const { concurrencyMax } = this.#context.options;
    const items = keys.map((key) => ({ key }));
    const limit = { ...GET_LIMIT, itemsMax: sizes.fit(TXN_BATCH_GET_KEYS_MAX) };
    await sendChunks(items, limit, { locator, op, concurrencyMax }, (region, part, partOp) =>
      this.#batchGet(
        region,
        part.map(({ key }) => key),
        sink,
        partOp,
      ),
    );
  }

  /**
   * Returns the dependencies of a scan; each page has its own retries. With `needExpiry`, pairs that
   * expire have `expiresTs`.
   */
  scanDeps(keyOnly: boolean, reverse: boolean, newOp: () => Backoffer, needs: ScanNeeds = {}): ScanDeps {
    const how = { keyOnly, reverse, ...needs };
    return {
      locator: this.#context.parts.locator,
      newOp,
      readPage: (region, range, limit, op) => this.#readPage(region, range, { limit, ...how }, op),
    };
  }

  #readDirect(keys: readonly Uint8Array[], op: Backoffer): Promise<ReadResponse | undefined> | undefined {
    // A direct read cannot carry a list of locks to ignore or read through.
    if (keys.length === 0 || this.#nextAttempts() !== undefined) return undefined;
    if (this.firstReads.length + keys.length <= PREFETCHED_KEYS_MAX) this.firstReads.push(...keys);
    return (this.#takeKnown(keys) ?? readDirect(this.#context, keys, op, this.ts))?.then((response) => {
      const { onExpiry } = this.#options;
      if (response && onExpiry) for (const [i, key] of keys.entries()) onExpiry(key, response.expiries[i] ?? 0n);
      return response;
    });
  }

  #takeKnown(keys: readonly Uint8Array[]): Promise<ReadResponse | undefined> | undefined {
    const { known } = this.#options;
    if (known === undefined || keys.length > known.size) return undefined;
    const names = keys.map(mapKey);
    const found = names.flatMap((name) => known.get(name) ?? []);
    if (found.length < keys.length) return undefined;
    for (const name of names) known.delete(name);
    return Promise.resolve({
      values: found.map(({ value }) => value),
      expiries: found.map(({ expiresTs }) => expiresTs),
    });
  }

  async #get(
    key: Uint8Array,
    needs: Pick<kvrpcpb.IGetRequest, "needExpiry">,
    op: Backoffer,
  ): Promise<kvrpcpb.GetResponse | undefined> {
    const { sender } = this.#context.parts;
    const body = { key, version: fromBigInt(this.ts), ...needs, ...this.#ownNeeds };
    for (;;) {
      const response = await sender.sendTo(key, "Get", body, op, this.#nextAttempts());
      if (response.error === null) {
        if (response.notFound) return undefined;
        this.#options.onExpiry?.(key, toBigInt(response.expiresTs));
        return response;
      }
      await this.#resolveLocks([response.error], op);
    }
  }

  async #batchGet(
    region: CachedRegion,
    keys: readonly Uint8Array[],
    { needs, take }: PairSink,
    op: Backoffer,
  ): Promise<object | typeof RELOAD> {
    const { sender, sizes } = this.#context.parts;
    let left = [...keys];
    for (;;) {
      const body = { keys: left, version: fromBigInt(this.ts), ...needs, ...this.#ownNeeds };
      const response = await sender.send(region, "BatchGet", body, op, this.#nextAttempts());
      if (response === RELOAD) return RELOAD;
      const errors: kvrpcpb.KeyError[] = response.error === null ? [] : [response.error];
      const locked: Uint8Array[] = [];
      let bytes = 0;
      for (const pair of response.pairs) {
        const { error, key, value } = pair;
        if (error === null) {
          this.#options.onExpiry?.(key, toBigInt(pair.expiresTs));
          take(pair);
          bytes += key.length + value.length;
          continue;
        }
        errors.push(error);
        locked.push(new Uint8Array(error.locked?.key ?? key));
      }
      sizes.note(left.length, bytes);
      if (errors.length === 0) return response;
      await this.#resolveLocks(errors, op);
      if (response.error === null) left = locked;
    }
  }

  get #ownNeeds(): { readonly needExpiry: true } | undefined {
    return this.#options.onExpiry && { needExpiry: true };
  }

  async #readPage(
    region: CachedRegion,
    range: WireRange,
    how: PageOptions,
    op: Backoffer,
  ): Promise<Page | typeof RELOAD> {
    const { sender } = this.#context.parts;
    for (;;) {
      const body = {
        ...scanBounds(range, how.reverse),
        ...how,
        bytesMax: RESPONSE_BYTES,
        version: fromBigInt(this.ts),
      };
      const response = await sender.send(region, "Scan", body, op, this.#nextAttempts());
      if (response === RELOAD) return RELOAD;
      if (response.error !== null) {
        await this.#resolveLocks([response.error], op);
        continue;
      }
      if (response.sum) return summedPage(response.sum);
      if (response.encodedPairs.length > 0) return encodedPage(response, how.limit);
      const keys = response.pairs.map(({ error, key }) => error?.locked?.key ?? key);
      const { isCut, pairs } = response;
      const lastKey = lastOfFull(keys, how.limit, isCut);
      return pairs.every(({ error }) => error === null)
        ? { pairs, lastKey, isCut }
        : this.#rereadLocked(pairs, lastKey, how, op);
    }
  }

  /**
   * Resolves or waits for the locks in a page, and then reads each locked key again. The store has not counted their
   * values towards the page's size, so the page may end early.
   */
  async #rereadLocked(
    pairs: readonly kvrpcpb.KvPair[],
    lastKey: Uint8Array | undefined,
    { keyOnly, needExpiry = false }: PageOptions,
    op: Backoffer,
  ): Promise<Page> {
    const errors = pairs.map(({ error }) => error).filter((error) => error !== null);
    await this.#resolveLocks(errors, op);
    const found: PagePair[] = [];
    let bytes = 0;
    for (const { error, expiresTs, key, value } of pairs) {
      if (error === null) {
        found.push({ key, value, expiresTs });
        continue;
      }
      const lockedKey = new Uint8Array(error.locked?.key ?? key);
      const read = await this.#get(lockedKey, { needExpiry }, op.fork());
      if (read === undefined) continue;
      found.push({
        key: lockedKey,
        value: keyOnly ? EMPTY_BYTES : read.value,
        expiresTs: read.expiresTs,
      });
      bytes += keyOnly ? 0 : read.value.length;
      if (bytes >= RESPONSE_BYTES) return { pairs: found, lastKey: lockedKey };
    }
    return { pairs: found, lastKey };
  }

  /** Resolves the locks that a read has met, or waits for them; throws other errors. */
  async #resolveLocks(errors: readonly kvrpcpb.KeyError[], op: Backoffer): Promise<void> {
    const { mode } = this.#context.parts;
    const { ofTxn } = this.#options;
    const locks = locksOf(errors, this.ts, mode);
    const younger = locks.find(({ startTs }) => ofTxn !== undefined && startTs > ofTxn);
    if (younger !== undefined) {
      const reason = "locked since this transaction read it";
      throw new WriteConflictError(mode.fromWire(younger.key), younger.startTs, 0n, reason);
    }
    const verdict = await this.#resolver.forRead(locks, this.ts, op);
    for (const ts of verdict.ignored) remember(this.#ignored, ts);
    for (const ts of verdict.committed) remember(this.#committed, ts);
    if (verdict.waitMs > 0) {
      const holders = [...new Set(locks.map(({ startTs }) => startTs))].join(", ");
      await op.wait("txnLockFast", `locked by transaction ${holders}`, 0, verdict.waitMs);
    }
  }

  /** Returns the attempt state for a new request, with the transactions whose outcome is known. Throws GcTooEarly. */
  #nextAttempts(): Attempts | undefined {
    this.#context.gcHold.check(this.ts);
    const { ofTxn } = this.#options;
    if (ofTxn !== undefined) this.#ignored.add(ofTxn);
    if (this.#ignored.size === 0 && this.#committed.size === 0) return undefined;
    const context = {
      resolvedLocks: [...this.#ignored].map(fromBigInt),
      committedLocks: [...this.#committed].map(fromBigInt),
    };
    return { ...freshAttempts(), context };
  }
}

/** Returns the values by map key. `values` is in the order of `keys`. */
export function byMapKey(keys: readonly Uint8Array[], values: readonly Part[]): Map<string, Uint8Array> {
  const found = new Map<string, Uint8Array>();
  for (const [i, key] of keys.entries()) if (values[i]) found.set(mapKey(key), values[i]);
  return found;
}

/** Returns what a direct read has found for one of its keys. */
export function entryIn({ expiries, values }: ReadResponse, at: number): Entry | undefined {
  const value = values[at];
  return value && { value, expiry: expiryAt(expiries[at] ?? 0n) };
}

function remember(set: Set<bigint>, ts: bigint): void {
  set.add(ts);
  if (set.size <= REMEMBERED_TXNS_MAX) return;
  for (const oldest of set) {
    set.delete(oldest);
    return;
  }
}
