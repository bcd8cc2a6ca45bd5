/**
 * Reads keys and values for the dashboard, as any client does: raw ones, and the committed state of
 * transactional ones, past their locks. It writes nothing.
 */
import { EMPTY_BYTES, fromHex, MIB, TikvError, toHex, utf8Decode } from "../../base/index.js";
import { startTimer } from "../../base/timers/index.js";
import {
  type Client,
  connect,
  type KeyRange,
  type KvPair,
  type Transaction,
  WatchTooOldError,
} from "../../client/index.js";
import {
  connectClient,
  connectTxnAdmin,
  defaultKind,
  scanWithExpiry,
  secondsLeft,
  TOOL_OPTIONS,
  type TxnAdmin,
  tlsOptionOf,
  toWireTtl,
} from "../../client/internal.js";
import {
  arrayKeyText,
  arrayPrefixRange,
  encodeArrayKey,
  type KeyKind,
  omittedBy,
  parseArrayKey,
} from "../../format/codec/index.js";
import { kvrpcpb, toBigInt } from "../../format/pb/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import { collectionFacts } from "./records.js";
import { previewOf, shownAlone } from "./values.js";
import type { ChangedJson, KeysJson, PairJson, ValueJson, VersionJson } from "./web/types.js";

/** Which keys are meant. */
export interface KeyPlace {
  /** undefined = the cluster's default kind. */
  readonly kind: KeyKind | undefined;
  /** Its name; undefined = the default one, or none outside API V2. */
  readonly keyspace: string | undefined;
}

/** Empty bytes leave no key out. */
export interface KeyQuery {
  /** It may stand for an array, as the prefix does. */
  readonly start: Uint8Array;
  /** If no key begins with it and it is spelled as an array, it stands for that array. */
  readonly prefix: Uint8Array;
  /** Bytes that the key or the value must contain. */
  readonly contains: Uint8Array;
  readonly limit: number;
}

export interface KeyReader {
  /** Returns the first pairs that fit; fewer than the limit when they are long or far apart. */
  list(place: KeyPlace, query: KeyQuery): Promise<KeysJson>;
  /** Returns the value of a raw key, or all versions of a transactional one. */
  value(place: KeyPlace, key: Uint8Array): Promise<ValueJson>;
  /** Waits a while for a change of transactional keys after `since`. Without it, the dashboard only polls. */
  changed?(place: KeyPlace, range: KeyRange<Uint8Array>, since: bigint): Promise<ChangedJson>;
  /** Runs `read` with an administrative client of a keyspace. */
  withAdmin<T>(keyspace: string | undefined, read: (admin: TxnAdmin) => Promise<T>): Promise<T>;
  /** Runs `read` with a client of a keyspace. */
  withClient<T>(keyspace: string | undefined, read: (client: Client) => Promise<T>): Promise<T>;
}

/** A list ends after this many bytes of values. */
const LIST_BYTES = MIB;
/** Pairs that one request asks for: their values may be long. */
const PAGE_SIZE = 16;
/** A search reads more at a time, and ends after so many pairs or bytes; the reader may go on. */
const SEARCH_PAGE_SIZE = 256;
const SEARCH_PAIRS = 10_000;
const SEARCH_BYTES = 16 * MIB;
const TIMEOUT_MS = 5000;
const VERSIONS_MAX = 200;
/** A wait for a change lasts until the dashboard would ask for the list anyway. */
const FOLLOW_MS = 10_000;
/** Further waits end at once, so that they leave room for the dashboard's other requests. */
const FOLLOWERS_MAX = 16;

export interface KeyReaderDeps {
  /** host:port of PD. */
  readonly endpoint: () => string;
  /** How clients connect. */
  readonly tls: ClientTls | undefined;
}

export class ClientKeyReader implements KeyReader {
  private followers = 0;

  constructor(private readonly deps: KeyReaderDeps) {}

  async list(place: KeyPlace, query: KeyQuery): Promise<KeysJson> {
    const { keyspace } = place;
    const kind = place.kind ?? (await this.usualKind(keyspace));
    const { prefix } = query;
    const start = await this.startOf(keyspace, kind, query);
    const found = await this.listIn(keyspace, kind, { start, prefix }, query);
    const parts = found.examined === 0 ? parseArrayKey(utf8Decode(prefix)) : undefined;
    if (parts === undefined) return { kind, ...found };
    const { end, start: first } = arrayPrefixRange(parts);
    const arrays = await this.listIn(keyspace, kind, { start, end, prefix: first }, query);
    const omits = omittedBy(parts);
    return { kind, ...arrays, pairs: arrays.pairs.filter(({ key }) => !omits?.(fromHex(key))) };
  }

  private async startOf(keyspace: string | undefined, kind: KeyKind, query: KeyQuery): Promise<Uint8Array> {
    const { start } = query;
    const parts = parseArrayKey(utf8Decode(start));
    if (parts === undefined) return start;
    const first = { ...query, contains: EMPTY_BYTES, limit: 1 };
    const texts = await this.listIn(keyspace, kind, { prefix: start }, first);
    return texts.examined === 0 ? encodeArrayKey(parts) : start;
  }

  private usualKind(keyspace: string | undefined): Promise<KeyKind> {
    return this.withClient(keyspace, ({ apiVersion }) =>
      defaultKind({ ...this.config(keyspace), apiVersion }, apiVersion),
    );
  }

  private async listIn(
    keyspace: string | undefined,
    kind: KeyKind,
    range: KeyRange<Uint8Array>,
    query: KeyQuery,
  ): Promise<KeysJson> {
    const { contains, limit } = query;
    const pageSize = contains.length > 0 ? SEARCH_PAGE_SIZE : Math.min(PAGE_SIZE, limit + 1);
    const options = { ...range, pageSize };
    return this.withClient(keyspace, async (client) => {
      const hasKeyspaces = client.apiVersion === "V2";
      if (kind === "raw") {
        const page = await pageOf(client.scan(options), limit, contains);
        const pairs = page.pairs.map(async (pair) => ({
          ...pair,
          ...(await ttlOf(client, fromHex(pair.key))),
        }));
        return { ...page, pairs: await Promise.all(pairs), hasKeyspaces };
      }
      // A read-only transaction that reads past locks neither waits for them nor resolves them.
      const txn = await client.begin({ isolation: "readCommitted" });
      try {
        const page = await txnPage(txn, range, query, pageSize);
        return { ...page, hasKeyspaces, follow: followOf(range, page.next, txn.startTs) };
      } finally {
        await txn.rollback();
      }
    });
  }

  async value({ keyspace, kind }: KeyPlace, key: Uint8Array): Promise<ValueJson> {
    const isTxn = (kind ?? (await this.usualKind(keyspace))) === "txn";
    const value = await (isTxn ? this.versions(keyspace, key) : this.rawValue(keyspace, key));
    return { ...arrayOf(key), ...value };
  }

  async changed({ keyspace }: KeyPlace, range: KeyRange<Uint8Array>, since: bigint): Promise<ChangedJson> {
    if (this.followers >= FOLLOWERS_MAX) return { hasChanged: false };
    let client: Client | undefined;
    const timer = startTimer(() => void client?.close(), FOLLOW_MS);
    this.followers++;
    try {
      client = await connectClient({ ...this.config(keyspace), connectTimeoutMs: TIMEOUT_MS }, { kind: "txn" });
      const { done } = await client.watch({ ...range, since, bufferBytes: LIST_BYTES }).next();
      return { hasChanged: done !== true };
    } catch (error) {
      if (error instanceof WatchTooOldError) return { hasChanged: true };
      // Stores without a feed, or without a leader. The next list tells what the reader must know.
      if (error instanceof TikvError) return { hasChanged: false };
      throw error;
    } finally {
      timer.stop();
      this.followers--;
      await client?.close();
    }
  }

  private rawValue(keyspace: string | undefined, key: Uint8Array): Promise<ValueJson> {
    return this.withClient(keyspace, async (client) => {
      const [value, ttl] = await Promise.all([client.get(key), ttlOf(client, key)]);
      if (value === undefined) return { valueBytes: 0, versions: [] };
      return { ...shownAlone(value, 1), ...ttl, versions: [] };
    });
  }

  private async versions(keyspace: string | undefined, key: Uint8Array): Promise<ValueJson> {
    const info = await this.withAdmin(keyspace, (admin) => admin.mvcc(key));
    return { valueBytes: 0, versions: versionsOf(info, key) };
  }

  async withAdmin<T>(keyspace: string | undefined, read: (admin: TxnAdmin) => Promise<T>): Promise<T> {
    const admin = await connectTxnAdmin(this.config(keyspace));
    return read(admin).finally(() => admin.close());
  }

  async withClient<T>(keyspace: string | undefined, read: (client: Client) => Promise<T>): Promise<T> {
    const client = await connect({ ...this.config(keyspace), connectTimeoutMs: TIMEOUT_MS });
    try {
      return await read(client);
    } finally {
      await client.close();
    }
  }

  private config(keyspace: string | undefined) {
    const { endpoint, tls } = this.deps;
    return {
      pdEndpoints: [endpoint()],
      apiVersion: "auto",
      ...TOOL_OPTIONS,
      ...(keyspace !== undefined && { keyspace }),
      timeoutMs: TIMEOUT_MS,
      retryBudgetMs: TIMEOUT_MS,
      tls: tlsOptionOf(tls),
    } as const;
  }
}

/** A list that ends before its range does is not concerned by the keys from `next` on. */
function followOf(
  { end = EMPTY_BYTES, prefix = EMPTY_BYTES, start = EMPTY_BYTES }: KeyRange<Uint8Array>,
  next: string | undefined,
  ts: bigint,
): NonNullable<KeysJson["follow"]> {
  return { start: toHex(start), end: next ?? toHex(end), prefix: toHex(prefix), since: `${ts}` };
}

function arrayOf(key: Uint8Array): { array?: string } {
  const array = arrayKeyText(key);
  return array === undefined ? {} : { array };
}

/** Returns how long a raw key has left; nothing where keys cannot expire, or if it is gone. */
async function ttlOf(client: Client, key: Uint8Array): Promise<{ ttlSeconds?: number }> {
  const ttlSeconds = client.apiVersion === "V1" ? undefined : await client.ttl(key);
  return ttlSeconds === undefined ? {} : { ttlSeconds: toWireTtl(ttlSeconds) };
}

/** Returns a page of transactional pairs. It shows expiries only if one of its pairs has one. */
async function txnPage(
  txn: Transaction,
  range: KeyRange<Uint8Array>,
  { contains, limit }: KeyQuery,
  pageSize: number,
): Promise<KeysJson> {
  const ttls = new Map<string, number>();
  const scanned = async function* (): AsyncGenerator<KvPair> {
    for await (const pair of scanWithExpiry(txn, range, pageSize)) {
      const { expiresTs: atTs, key } = pair;
      if (atTs !== 0n) ttls.set(toHex(key), secondsLeft({ atTs }, txn.startTs));
      yield pair;
    }
  };
  const page = await pageOf(scanned(), limit, contains);
  if (!page.pairs.some(({ key }) => ttls.has(key))) return page;
  return {
    ...page,
    pairs: page.pairs.map((pair) => ({ ...pair, ttlSeconds: ttls.get(pair.key) ?? 0 })),
  };
}

function includes(bytes: Uint8Array, part: Uint8Array): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(part) >= 0;
}

/**
 * Returns the first `limit` pairs whose key or value `contains` some bytes. It returns fewer when their
 * values are long, or when it has searched far.
 */
export async function pageOf(pairs: AsyncIterable<KvPair>, limit: number, contains = EMPTY_BYTES): Promise<KeysJson> {
  const page: PairJson[] = [];
  let [bytes, examined, examinedBytes] = [0, 0, 0];
  for await (const { key, value } of pairs) {
    const isFar = examined === SEARCH_PAIRS || examinedBytes > SEARCH_BYTES;
    if (page.length === limit || bytes > LIST_BYTES || isFar) {
      return { pairs: page, examined, next: toHex(key) };
    }
    examined++;
    examinedBytes += key.length + value.length;
    if (!includes(key, contains) && !includes(value, contains)) continue;
    bytes += value.length;
    page.push({ key: toHex(key), ...arrayOf(key), ...previewOf(value, limit, key), ...collectionFacts(key, value) });
  }
  return { pairs: page, examined };
}

/** Returns the lock of a key, then its versions, the newest first. */
function versionsOf(info: kvrpcpb.IMvccInfo, key: Uint8Array): VersionJson[] {
  const { lock, values = [], writes = [] } = kvrpcpb.MvccInfo.create(info);
  const long = new Map(
    values.map((item) => {
      const { startTs, value } = kvrpcpb.MvccValue.create(item);
      return [toBigInt(startTs), value] as const;
    }),
  );
  const count = Math.min(writes.length, VERSIONS_MAX) + (lock == null ? 0 : 1);
  const valueIn = (type: kvrpcpb.Op, short: Uint8Array, startTs: bigint) =>
    type === kvrpcpb.Op.Put
      ? shownAlone(short.length > 0 ? short : (long.get(startTs) ?? short), count, key)
      : { valueBytes: 0 };
  const expiryIn = (expiresTs: bigint) => (expiresTs === 0n ? {} : { expiresTs: `${expiresTs}` });
  const shownLock = lock == null ? [] : [kvrpcpb.MvccLock.create(lock)];
  return [
    ...shownLock.map(({ expiresTs, shortValue, startTs, type }) => ({
      kind: `${kvrpcpb.Op[type]}, locked`,
      startTs: toBigInt(startTs).toString(),
      ...valueIn(type, shortValue, toBigInt(startTs)),
      ...expiryIn(toBigInt(expiresTs)),
    })),
    ...writes.slice(0, VERSIONS_MAX).map((write) => {
      const { commitTs, expiresTs, shortValue, startTs, type } = kvrpcpb.MvccWrite.create(write);
      return {
        kind: kvrpcpb.Op[type] as string,
        startTs: toBigInt(startTs).toString(),
        commitTs: toBigInt(commitTs).toString(),
        ...valueIn(type, shortValue, toBigInt(startTs)),
        ...expiryIn(toBigInt(expiresTs)),
      };
    }),
  ];
}
