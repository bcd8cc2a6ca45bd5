/**
 * Reads keys and values for the dashboard, as any client does: raw ones, and the committed state of
 * transactional ones, past their locks. It writes nothing.
 */
import { clusterVersionIn, EMPTY_BYTES, fromHex, nextKey, TikvError, toHex } from "../../base/index.js";
import { startTimer } from "../../base/timers/index.js";
import { type Client, connect, type KeyRange, WatchTooOldError } from "../../client/index.js";
import {
  connectClient,
  connectTxnAdmin,
  defaultKind,
  FOR_DASHBOARD,
  scanWithExpiry,
  secondsLeft,
  TOOL_OPTIONS,
  type TxnAdmin,
  tlsOptionOf,
  toWireTtl,
} from "../../client/internal.js";
import { hasExpired, type KeyKind } from "../../format/codec/index.js";
import { kvrpcpb, toBigInt } from "../../format/pb/index.js";
import { PdClient } from "../../pd_client/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import { arrayOf, findPage, type KeyQuery, LIST_BYTES } from "./key_search.js";
import { ValueTexts } from "./values.js";
import type { ChangedJson, KeysJson, ValueJson, VersionJson } from "./web/types.js";

/** Which keys are meant. */
export interface KeyPlace {
  /** undefined = the cluster's default kind. */
  readonly kind: KeyKind | undefined;
  /** Its name; undefined = the default one, or none outside API V2. */
  readonly keyspace: string | undefined;
}

export interface KeyReader {
  /** Returns the first pairs that fit; fewer than the limit when they are long or far apart. */
  list(place: KeyPlace, query: KeyQuery): Promise<KeysJson>;
  /** Returns the value of a raw key, or all versions of a transactional one. */
  value(place: KeyPlace, key: Uint8Array): Promise<ValueJson>;
  /** Waits a while for a change of transactional keys after `since`. Without it, the dashboard only polls. */
  changed?(place: KeyPlace, range: KeyRange<Uint8Array>, since: bigint): Promise<ChangedJson>;
  /** Returns the cluster version of each store by its id; none if PD does not tell. */
  clusterVersions?(): Promise<ReadonlyMap<number, number>>;
  /** Runs `read` with an administrative client of a keyspace. */
  withAdmin<T>(keyspace: string | undefined, read: (admin: TxnAdmin) => Promise<T>): Promise<T>;
  /** Runs `read` with a client of a keyspace. */
  withClient<T>(keyspace: string | undefined, read: (client: Client) => Promise<T>): Promise<T>;
}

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
    const kind = place.kind ?? (await this.usualKind(place.keyspace));
    return this.withClient(place.keyspace, async (client) => {
      const page = await (kind === "raw" ? rawPage(client, query) : txnPage(client, query));
      return { kind, ...page, hasKeyspaces: client.apiVersion === "V2" };
    });
  }

  private usualKind(keyspace: string | undefined): Promise<KeyKind> {
    return this.withClient(keyspace, ({ apiVersion }) =>
      defaultKind({ ...this.config(keyspace), apiVersion }, apiVersion),
    );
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

  async clusterVersions(): Promise<ReadonlyMap<number, number>> {
    const pd = new PdClient({ endpoints: [this.deps.endpoint()], tls: this.deps.tls });
    const stores = await pd.getAllStores().finally(() => pd.close());
    return new Map(stores.ok ? stores.value.map(({ gitHash, id }) => [id, clusterVersionIn(gitHash)]) : []);
  }

  private rawValue(keyspace: string | undefined, key: Uint8Array): Promise<ValueJson> {
    return this.withClient(keyspace, async (client) => {
      // Stores answer raw gets in bulk, whatever their source is, so a get would make the open key look hot.
      for await (const { value } of client.scan({ start: key, end: nextKey(key), limit: 1 }))
        return { ...new ValueTexts(1).whole(value), ...(await ttlOf(client, key)), versions: [] };
      return { gone: "absent", valueBytes: 0, versions: [] };
    });
  }

  private async versions(keyspace: string | undefined, key: Uint8Array): Promise<ValueJson> {
    const [info, nowTs] = await this.withAdmin(keyspace, (admin) => Promise.all([admin.mvcc(key), admin.timestamp()]));
    const { writes } = kvrpcpb.MvccInfo.create(info);
    const olderVersions = Math.max(0, writes.length - VERSIONS_MAX);
    return { ...presenceOf(writes, nowTs), valueBytes: 0, versions: versionsOf(info, key), olderVersions };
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
      [FOR_DASHBOARD]: true,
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

/** Returns how long a raw key has left; nothing where keys cannot expire, or if it is gone. */
async function ttlOf(client: Client, key: Uint8Array): Promise<{ ttlSeconds?: number }> {
  const ttlSeconds = client.apiVersion === "V1" ? undefined : await client.ttl(key);
  return ttlSeconds === undefined ? {} : { ttlSeconds: toWireTtl(ttlSeconds) };
}

async function rawPage(client: Client, query: KeyQuery): Promise<KeysJson> {
  const { page } = await findPage(client, query, (range, pageSize) => client.scan({ ...range, pageSize }));
  const pairs = page.pairs.map(async (pair) => ({ ...pair, ...(await ttlOf(client, fromHex(pair.key))) }));
  return { ...page, pairs: await Promise.all(pairs) };
}

/** Returns a page of transactional pairs. It shows expiries only if one of its pairs has one. */
async function txnPage(client: Client, query: KeyQuery): Promise<KeysJson> {
  // A read-only transaction that reads past locks neither waits for them nor resolves them.
  const txn = await client.begin({ isolation: "readCommitted" });
  const ttls = new Map<string, number>();
  const { page, range } = await findPage(txn, query, async function* (within, pageSize) {
    for await (const pair of scanWithExpiry(txn, within, pageSize)) {
      const { expiresTs: atTs, key } = pair;
      if (atTs !== 0n) ttls.set(toHex(key), secondsLeft({ atTs }, txn.startTs));
      yield pair;
    }
  }).finally(() => txn.rollback());
  const hasTtls = page.pairs.some(({ key }) => ttls.has(key));
  const pairs = hasTtls ? page.pairs.map((pair) => ({ ...pair, ttlSeconds: ttls.get(pair.key) ?? 0 })) : page.pairs;
  return { ...page, pairs, follow: followOf(range, page.next, txn.startTs) };
}

/** Returns what a read at `nowTs` finds of a key with these writes, the newest first. */
function presenceOf(writes: readonly kvrpcpb.IMvccWrite[], nowTs: bigint): Pick<ValueJson, "gone" | "ttlSeconds"> {
  const newest = writes
    .map((write) => kvrpcpb.MvccWrite.create(write))
    .find(({ type }) => type === kvrpcpb.Op.Put || type === kvrpcpb.Op.Del);
  if (newest === undefined) return { gone: "absent" };
  if (newest.type === kvrpcpb.Op.Del) return { gone: "deleted" };
  const atTs = toBigInt(newest.expiresTs);
  if (atTs === 0n) return {};
  return hasExpired({ expiresTs: atTs }, nowTs) ? { gone: "expired" } : { ttlSeconds: secondsLeft({ atTs }, nowTs) };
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
  const texts = new ValueTexts(Math.min(writes.length, VERSIONS_MAX) + 1);
  const valueIn = (type: kvrpcpb.Op, short: Uint8Array, startTs: bigint) =>
    type === kvrpcpb.Op.Put
      ? texts.whole(short.length > 0 ? short : (long.get(startTs) ?? short), key)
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
