/** Which kind of keys a tool uses when its user names none: the rule of ctl, the dashboard and test clusters. */

import { type KeyKind, txnRecordOf } from "../../format/codec/index.js";
import type { ApiVersionName } from "../options/client.js";
import type { ClientConfig } from "../options/connect.js";
import { isDefaultCf } from "../options/rules.js";
import { unlessRawRefused } from "../raw/ranges.js";
import type { KeyRange, KvPair } from "../types.js";
import { connectTool } from "./open.js";

/** The column families that hold records: of locks, and of commits and rollbacks. */
export const RECORD_CFS = ["lock", "write"] as const;
/** Pairs of a column family among which a tool looks for a record of a transaction. */
export const PROBED_PAIRS = 1024;

async function hasRawPair(
  config: ClientConfig,
  among: KeyRange<Uint8Array> & { readonly limit: number },
  fits?: (pair: KvPair) => boolean,
): Promise<boolean> {
  const client = await connectTool({ ...config, scansFillCache: false });
  try {
    for await (const pair of client.scan({ ...among, keyOnly: fits === undefined }))
      if (fits?.(pair) ?? true) return true;
    return false;
  } finally {
    await client.close();
  }
}

/** Returns whether stores of API V1 hold a record among the first `limit` pairs of `range` in each family. */
export async function hasRecords(
  config: ClientConfig,
  limit = Infinity,
  range: KeyRange<Uint8Array> = {},
): Promise<boolean> {
  for (const cf of RECORD_CFS) {
    const isRecord = ({ key, value }: KvPair): boolean => txnRecordOf(cf, key, value) !== undefined;
    // Only a store that guards transactional data refuses this scan.
    if ((await unlessRawRefused(hasRawPair({ ...config, cf }, { ...range, limit }, isRecord))) ?? true) return true;
  }
  return false;
}

async function hasTxnPair(config: ClientConfig): Promise<boolean> {
  const client = await connectTool(config);
  try {
    // This level reads past locks, so the question neither waits for them nor resolves them.
    const first = await client.transaction((txn) => txn.scan({ limit: 1, keyOnly: true }).toArray(), {
      isolation: "readCommitted",
    });
    return first.length > 0;
  } finally {
    await client.close();
  }
}

/**
 * Returns "txn", the keys of open(), unless there can be no such keys, or the cluster has raw keys and no others. In
 * API V2 only the keyspace of `config` counts. Throws if the stores do not answer: a guess could hide or misplace keys.
 */
export async function defaultKind(config: ClientConfig, mode: ApiVersionName): Promise<KeyKind> {
  if (mode === "V1TTL" || !isDefaultCf(config.cf ?? "")) return "raw";
  // In API V1, transactions cannot use every raw key as a Region's boundary, so the records are looked for instead.
  // So there, deleted transactional keys count too.
  const hasTxn = await (mode === "V1" ? hasRecords(config, PROBED_PAIRS) : hasTxnPair(config));
  return !hasTxn && (await hasRawPair(config, { limit: 1 })) ? "raw" : "txn";
}
