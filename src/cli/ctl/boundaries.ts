/** Turns the keys that a user names into those that PD and single stores know. */

import { concatBytes, EMPTY_BYTES, type KeyRange, startsWith, TikvError, ToolError } from "../../base/index.js";
import type { ClientConfig } from "../../client/internal.js";
import {
  inKeyspace,
  isEncodedKey,
  type KeyKind,
  keyFromRaw,
  keyspacePrefix,
  kindOfBoundaries,
  parseArrayKey,
  prefixedRange,
} from "../../format/codec/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { ClusterKinds, checkTransactional, mustPd, storeMode } from "../../tools/import_export/index.js";
import { spelledKeyOf, spelledPrefixOf } from "./arguments.js";
import type { CtlContext } from "./context.js";
import { type KindFlags, unknownKinds, usesTxn } from "./kind.js";

/** So many Regions show for which kind of keys a cluster was split. */
const SAMPLED_REGIONS = 64;

/** Returns the kind of keys for which the first Regions were split; undefined if there is one Region. */
export async function splitKind(pd: PdClient): Promise<KeyKind | undefined> {
  return kindOfBoundaries(mustPd(await pd.scanRegions(EMPTY_BYTES, EMPTY_BYTES, SAMPLED_REGIONS)));
}

async function prefixOf({ options }: CtlContext, pd: PdClient, kind: KeyKind): Promise<Uint8Array> {
  return keyspacePrefix(kind, mustPd(await pd.loadKeyspace(options.keyspace)).id);
}

/** The keys of TiDB's tables, which lie outside of all keyspaces, begin so. No text does. */
const TABLE_START = Uint8Array.of(0x74, 0x80);

/** PD takes questions and operators while no store answers. That works only if a flag names the kind of the keys. */
async function kindsOf(
  context: CtlContext,
  config: ClientConfig,
  { txn }: KindFlags,
): Promise<Pick<ClusterKinds, "mode" | "showsVersions">> {
  try {
    return await ClusterKinds.of(config);
  } catch (error) {
    if (!(error instanceof TikvError && error.code === "RUTILE:Client:StoreUnavailable")) throw error;
    if (txn === undefined) throw unknownKinds(error);
    context.note("no store reports its key mode, so API V1 is assumed; see --api-version");
    return { mode: "V1", showsVersions: async () => false };
  }
}

/** Returns the boundaries at some keys. A key that is an encoded boundary already stays as it is. */
export async function boundariesAt(
  context: CtlContext,
  pd: PdClient,
  keys: readonly Uint8Array[],
  flags: KindFlags,
): Promise<readonly Uint8Array[]> {
  const isBoundary = (key: Uint8Array): boolean => key.length === 0 || isEncodedKey(key);
  if (keys.every(isBoundary)) return keys;
  const config = { ...(await context.rawOptions()), cf: "" };
  const kinds = await kindsOf(context, config, flags);
  const { mode } = kinds;
  const isTxn = await usesTxn(config, flags, mode);
  if (isTxn) checkTransactional(mode, "omit --txn");
  else if (await kinds.showsVersions({})) {
    throw new ToolError("the cluster holds transactional keys, so a raw key cannot be a boundary; omit --no-txn");
  } else if (mode !== "V2") return keys;
  const prefix = mode === "V2" ? await prefixOf(context, pd, isTxn ? "txn" : "raw") : EMPTY_BYTES;
  return keys.map((key) => {
    if (isBoundary(key)) return key;
    const isWhole = inKeyspace(key) !== undefined || startsWith(key, TABLE_START);
    return keyFromRaw(isWhole ? key : concatBytes(prefix, key));
  });
}

/**
 * Returns a transactional key as requests carry it. Text and hex name all of its bytes; an array cannot,
 * so it gets the prefix of its keyspace here.
 */
export async function wireKeyNamed(context: CtlContext, pd: PdClient, text: string): Promise<Uint8Array> {
  return concatBytes(await keyspaceBefore(context, pd, text), spelledKeyOf(text));
}

/** As wireKeyNamed, for the keys with a prefix. */
export async function wirePrefixNamed(context: CtlContext, pd: PdClient, text: string): Promise<KeyRange> {
  const { end, start } = spelledPrefixOf(text);
  return prefixedRange(await keyspaceBefore(context, pd, text), start, end);
}

/** Bytes can name their keyspace themselves; an array cannot. */
async function keyspaceBefore(context: CtlContext, pd: PdClient, text: string): Promise<Uint8Array> {
  const needsOne = parseArrayKey(text) !== undefined && (await storeMode(await context.clientOptions())) === "V2";
  return needsOne ? prefixOf(context, pd, "txn") : EMPTY_BYTES;
}
