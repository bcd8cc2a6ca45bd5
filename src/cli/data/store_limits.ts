/**
 * What the stores of a cluster refuse: long keys, large values, and what their key mode lacks. An
 * import checks each pair first, so that it can name the line, and a dry run refuses the same.
 */

import { formatSize, isJsonObject, LIMITS, parseSize, TikvError, varintSize } from "../../base/index.js";
import { memcomparableLength } from "../../base/kernel/index.js";
import { firstWithin } from "../../base/timers/index.js";
import type { ApiVersionName } from "../../client/index.js";
import type { ClientConfig } from "../../client/internal.js";
import type { PdClient } from "../../pd_client/index.js";
import { DataError, type DataPair, quoted, storeMode } from "../../tools/import_export/index.js";

export interface Sizes {
  /** storage.max-key-size */
  readonly keyBytes: number;
  /** raftstore.raft-entry-max-size */
  readonly entryBytes: number;
}

/** Each part is undefined if no store has told it. */
export interface ImportLimits {
  readonly mode: ApiVersionName | undefined;
  readonly sizes: Sizes | undefined;
}

export const DEFAULT_SIZES: Sizes = {
  keyBytes: LIMITS.keySizeMaxBytes,
  entryBytes: LIMITS.raftEntrySizeMaxBytes,
};

const ASKED_MAX = 3;
const CONFIG_BYTES_MAX = 1 << 20;

/** Returns the limits of a cluster whose PD answers. A status port gets `waitMs` to answer. */
export async function askLimits(pd: PdClient, config: ClientConfig, waitMs: number): Promise<ImportLimits> {
  const mode = await storeMode(config).catch((error: unknown) => {
    if (error instanceof TikvError && /Unavailable$/.test(error.code)) return undefined;
    throw error;
  });
  return { mode, sizes: await askSizes(pd, waitMs) };
}

async function askSizes(pd: PdClient, waitMs: number): Promise<Sizes | undefined> {
  const { askHttp } = await import("../../rpc/tls/index.js");
  const stores = await pd.getAllStores();
  if (!stores.ok) return undefined;
  const asked = stores.value
    .filter(({ removed, statusAddress }) => !removed && statusAddress !== "")
    .sort((a, b) => Number(b.lastHeartbeat - a.lastHeartbeat))
    .slice(0, ASKED_MAX);
  return firstWithin(waitMs, asked, async ({ statusAddress }, signal) => {
    const request = { signal, bytesMax: CONFIG_BYTES_MAX };
    const config: unknown = JSON.parse((await askHttp(statusAddress, "/config", request, pd.tls)).text);
    return {
      keyBytes: sizeIn(config, "storage", "max-key-size"),
      entryBytes: sizeIn(config, "raftstore", "raft-entry-max-size"),
    };
  });
}

/** TiKV shows some sizes as numbers, and others as text such as "8MiB". */
function sizeIn(config: unknown, section: string, key: string): number {
  const part = isJsonObject(config) ? config[section] : undefined;
  const given = isJsonObject(part) ? part[key] : undefined;
  const size = typeof given === "string" ? parseSize(given) : given;
  if (typeof size === "number") return size;
  throw new RangeError(`the configuration has no ${section}.${key}`);
}

/*
 * The limits count bytes as they are stored. test/integration/cli/ctl_import_test.ts compares these
 * sums with what stores accept, to the byte.
 */
const KEYSPACE_BYTES = 4;
const TIMESTAMP_BYTES = 8;
const EXPIRY_BYTES = 8;
const BATCH_HEAD_BYTES = 12;
/** The kind of a write record, and its start_ts as a varint. */
const WRITE_RECORD_BYTES = 10;

/** A put in a write batch: its kind, its column family, the key after "z", and the value. */
function putBytes(key: number, value: number): number {
  return 2 + varintSize(key + 1) + key + 1 + varintSize(value) + value;
}

/** Returns the sizes that the limits count for a pair that is written alone. */
function storedSizes(pair: DataPair, isTxn: boolean, mode: ApiVersionName | undefined): Sizes {
  const [key, value] = [pair.key.length + (mode === "V2" ? KEYSPACE_BYTES : 0), pair.value.length];
  const versioned = memcomparableLength(key) + TIMESTAMP_BYTES;
  if (isTxn) {
    const record = WRITE_RECORD_BYTES + (pair.expires > 0 ? EXPIRY_BYTES : 0);
    const puts = putBytes(versioned, value) + putBytes(versioned, record);
    return { keyBytes: memcomparableLength(key), entryBytes: BATCH_HEAD_BYTES + puts };
  }
  const put =
    mode === "V2"
      ? putBytes(versioned, value + 1 + (pair.expires > 0 ? EXPIRY_BYTES : 0))
      : putBytes(key, value + (mode === "V1TTL" ? EXPIRY_BYTES : 0));
  return { keyBytes: key, entryBytes: BATCH_HEAD_BYTES + put };
}

/** Returns why the key mode has no place for a pair. */
function modeProblem(pair: DataPair, isTxn: boolean, mode: ImportLimits["mode"]): string | undefined {
  if (isTxn && mode === "V1TTL") {
    const fix = "pass --no-txn to write raw keys, or use an API V2 cluster";
    return `the stores use API V1 with TTL, which has no transactional keys; ${fix}`;
  }
  if (pair.expires === 0 || isTxn) return undefined;
  // A pair that has expired is not written at all.
  if (mode !== "V1" || pair.expires <= Date.now() / 1000) return undefined;
  const fix = "pass --no-ttl to keep it forever, or use a cluster that was started with --ttl";
  return `the pair ${quoted(pair.key)} expires, but TTL is not enabled on the stores; ${fix}`;
}

function sizeProblem(pair: DataPair, isTxn: boolean, { mode, sizes }: ImportLimits): string | undefined {
  if (sizes === undefined) return undefined;
  const stored = storedSizes(pair, isTxn, mode);
  const sizeText = (own: number, counted: number, limit: number, key: string): string =>
    `has ${own} bytes${counted === own ? "" : ` and takes ${counted} in a store`}, ` +
    `more than the limit of ${formatSize(limit)} (${key})`;
  if (stored.keyBytes > sizes.keyBytes) {
    const size = sizeText(pair.key.length, stored.keyBytes, sizes.keyBytes, "storage.max-key-size");
    return `the key ${quoted(pair.key)} ${size}; shorten it, or raise the limit`;
  }
  if (stored.entryBytes <= sizes.entryBytes) return undefined;
  const key = "raftstore.raft-entry-max-size";
  const size = sizeText(pair.value.length, stored.entryBytes, sizes.entryBytes, key);
  return `the value of ${quoted(pair.key)} ${size}; split it, or raise the limit`;
}

/** Throws DataError, which names the place of the pair, if the stores would refuse it. */
export function checkPair(pair: DataPair, isTxn: boolean, limits: ImportLimits): void {
  if (pair.key.length === 0) throw new DataError("there is no key", pair);
  const problem = modeProblem(pair, isTxn, limits.mode) ?? sizeProblem(pair, isTxn, limits);
  if (problem !== undefined) throw new DataError(problem, pair);
}
