/**
 * Reads keys and values for the page, as any client does: raw ones, and the committed state of
 * transactional ones, past their locks. It writes nothing.
 */
import { MIB, toHex } from "../base/index.js";
import { type KvPair, RawClient, TxnClient } from "../client/index.js";
import { connectTxnAdmin, tlsOptionOf } from "../client/internal.js";
import { kvrpcpb, toBigInt } from "../pb/index.js";
import type { ClientTls } from "../tls/index.js";
import type { KeysJson, ValueJson, VersionJson } from "./web/types.js";

export type KeyKind = "raw" | "txn";

export interface KeyReader {
  /** Returns pairs from `start` on, about `limit`; fewer when they are long. */
  list(kind: KeyKind, start: Uint8Array, limit: number): Promise<KeysJson>;
  /** Returns the value of a raw key, or all versions of a transactional one. */
  value(kind: KeyKind, key: Uint8Array): Promise<ValueJson>;
}

/** Bytes of each value in a list, and of one that is shown alone. */
const PREVIEW_BYTES = 200;
const VALUE_BYTES = 64 * 1024;
/** A list ends after this many bytes of values. */
const LIST_BYTES = MIB;
/** Pairs that one request asks for: their values may be long. */
const PAGE_SIZE = 16;
const TIMEOUT_MS = 5000;
const VERSIONS_MAX = 200;

export interface KeyReaderDeps {
  /** host:port of PD. */
  readonly endpoint: () => string;
  /** How clients connect. */
  readonly tls: ClientTls | undefined;
}

export class ClientKeyReader implements KeyReader {
  constructor(private readonly deps: KeyReaderDeps) {}

  async list(kind: KeyKind, start: Uint8Array, limit: number): Promise<KeysJson> {
    const options = { start, limit: limit + 1, pageSize: Math.min(PAGE_SIZE, limit + 1) };
    if (kind === "raw") return this.withRaw((client) => pageOf(client.scan(options), limit));
    const client = await TxnClient.connect(this.config());
    try {
      // A read-only transaction that reads past locks neither waits for them nor resolves them.
      const txn = await client.begin({ isolation: "readCommitted" });
      try {
        return await pageOf(txn.scan(options), limit);
      } finally {
        await txn.rollback();
      }
    } finally {
      await client.close();
    }
  }

  async value(kind: KeyKind, key: Uint8Array): Promise<ValueJson> {
    if (kind === "txn") return this.versions(key);
    return this.withRaw(async (client) => {
      const value = await client.get(key);
      if (value === undefined) return { valueBytes: 0, versions: [] };
      return { ...shown(value), versions: [] };
    });
  }

  private async versions(key: Uint8Array): Promise<ValueJson> {
    const admin = await connectTxnAdmin(this.config());
    try {
      return { valueBytes: 0, versions: versionsOf(await admin.mvcc(key)) };
    } finally {
      admin.close();
    }
  }

  private async withRaw<T>(read: (client: RawClient) => Promise<T>): Promise<T> {
    const client = await RawClient.connect(this.config());
    try {
      return await read(client);
    } finally {
      client.close();
    }
  }

  private config() {
    const { endpoint, tls } = this.deps;
    return {
      pdEndpoints: [endpoint()],
      apiVersion: "auto",
      timeoutMs: TIMEOUT_MS,
      retryBudgetMs: TIMEOUT_MS,
      tls: tlsOptionOf(tls),
    } as const;
  }
}

function shown(value: Uint8Array, bytes = VALUE_BYTES): { value: string; valueBytes: number } {
  return { value: toHex(value.subarray(0, bytes)), valueBytes: value.length };
}

/** Returns the first `limit` pairs, or fewer when their values are long. */
export async function pageOf(pairs: AsyncIterable<KvPair>, limit: number): Promise<KeysJson> {
  const page: KeysJson["pairs"][number][] = [];
  let bytes = 0;
  for await (const { key, value } of pairs) {
    if (page.length === limit || bytes > LIST_BYTES) return { pairs: page, next: toHex(key) };
    bytes += value.length;
    page.push({ key: toHex(key), ...shown(value, PREVIEW_BYTES) });
  }
  return { pairs: page };
}

/** Returns the lock of a key, then its versions, the newest first. */
function versionsOf(info: kvrpcpb.IMvccInfo): VersionJson[] {
  const { lock, values = [], writes = [] } = kvrpcpb.MvccInfo.create(info);
  const long = new Map(
    values.map((item) => {
      const { startTs, value } = kvrpcpb.MvccValue.create(item);
      return [toBigInt(startTs), value] as const;
    }),
  );
  const valueIn = (type: kvrpcpb.Op, short: Uint8Array, startTs: bigint) =>
    type === kvrpcpb.Op.Put
      ? shown(short.length > 0 ? short : (long.get(startTs) ?? short))
      : { valueBytes: 0 };
  const shownLock = lock == null ? [] : [kvrpcpb.MvccLock.create(lock)];
  return [
    ...shownLock.map(({ shortValue, startTs, type }) => ({
      kind: `${kvrpcpb.Op[type]}, locked`,
      startTs: toBigInt(startTs).toString(),
      ...valueIn(type, shortValue, toBigInt(startTs)),
    })),
    ...writes.slice(0, VERSIONS_MAX).map((write) => {
      const { commitTs, shortValue, startTs, type } = kvrpcpb.MvccWrite.create(write);
      return {
        kind: kvrpcpb.Op[type] as string,
        startTs: toBigInt(startTs).toString(),
        commitTs: toBigInt(commitTs).toString(),
        ...valueIn(type, shortValue, toBigInt(startTs)),
      };
    }),
  ];
}
