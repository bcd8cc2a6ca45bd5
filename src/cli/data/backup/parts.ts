/** The parts of a cluster that a backup keeps in files of their own, and how each is read and written. */
import type { ApiVersionName, RawClientConfig } from "../../../client/index.js";
import { decodeBytesAt, TS_SUFFIX_BYTES } from "../../../codec/index.js";
import type { PdClient } from "../../../pd_client/index.js";
import { CtlError } from "../../ctl/context.js";
import type { DataPair } from "../format/index.js";
import { storeMode } from "../modes.js";
import {
  type Reader,
  rawReader,
  rawWriter,
  snapshotAt,
  txnReader,
  txnWriter,
  type Writer,
  withRawClient,
  withTxnClient,
} from "../sides.js";
import { openEtcd } from "./etcd.js";
import type { Part } from "./manifest.js";
import type { Keyspace } from "./pd_state.js";

const CFS = ["", "lock", "write"] as const;

export interface NamedPart extends Part {
  readonly name: string;
}

export interface Access {
  readonly pd: PdClient;
  readonly config: RawClientConfig;
  readonly mode: ApiVersionName;
  /** API V1 keeps raw pairs or transactional ones, rarely both. */
  readonly hasTransactions: boolean;
}

/** Finds out what the cluster holds. */
export async function accessTo(pd: PdClient, config: RawClientConfig): Promise<Access> {
  const mode = await storeMode(config);
  const hasTransactions = mode === "V2" || (mode === "V1" && (await hasVersions(config)));
  return { pd, config, mode, hasTransactions };
}

/** Every transaction leaves versions, or at least locks, in one of these column families. */
async function hasVersions(config: RawClientConfig): Promise<boolean> {
  for (const cf of ["write", "lock"]) {
    const isFound = await withRawClient({ ...config, cf }, async (client) => {
      for await (const { key } of client.scan({ keyOnly: true, limit: 1 }))
        return isVersionKey(key, cf);
      return false;
    });
    if (isFound) return true;
  }
  return false;
}

/** Returns the parts of a cluster. Throws CtlError for a keyspace that cannot be read. */
export function partsOf(
  { hasTransactions, mode }: Access,
  keyspaces: readonly Keyspace[],
): readonly NamedPart[] {
  const etcd: NamedPart = { name: "etcd.bin", kind: "etcd", cf: "", keyspace: "" };
  if (mode !== "V2") {
    const raw = CFS.map(
      (cf): NamedPart => ({ name: `raw-${cf || "default"}.bin`, kind: "raw", cf, keyspace: "" }),
    );
    const txn: NamedPart = { name: "txn.bin", kind: "txn", cf: "", keyspace: "" };
    return hasTransactions ? [...raw, txn, etcd] : [...raw, etcd];
  }
  const parts: NamedPart[] = [];
  for (const { id, name, state } of keyspaces) {
    if (state === "DISABLED") {
      throw new CtlError(
        `the keyspace ${name} is disabled, so nobody can read it; enable it first`,
      );
    }
    if (state !== "ENABLED") continue;
    for (const kind of ["raw", "txn"] as const)
      parts.push({ name: `${kind}-${id}.bin`, kind, cf: "", keyspace: name });
  }
  return [...parts, etcd];
}

function configOf({ config, mode }: Access, { cf, keyspace }: Part): RawClientConfig {
  return { ...config, cf, apiVersion: mode, ...(keyspace !== "" && { keyspace }) };
}

/** Runs `work` with a reader of a part; `at`: the timestamp for transactional pairs. */
export async function readingPart<T>(
  access: Access,
  part: Part,
  at: bigint | undefined,
  work: (reader: Reader) => Promise<T>,
): Promise<T> {
  const config = configOf(access, part);
  if (part.kind === "etcd") {
    const etcd = await openEtcd(access.pd);
    return work(etcd).finally(() => etcd.close());
  }
  if (part.kind === "txn") {
    return withTxnClient(config, async (client) => work(txnReader(await snapshotAt(client, at))));
  }
  const seesVersions = access.mode === "V1" && access.hasTransactions;
  return withRawClient(config, (client) => {
    const reader = rawReader(client, access.mode !== "V1");
    if (!seesVersions) return work(reader);
    const read: Reader["read"] = async function* (range) {
      for await (const pairs of reader.read(range)) yield withoutVersions(pairs, part.cf);
    };
    return work({ timestamp: undefined, read });
  });
}

/** Runs `work` with a writer of a part. */
export async function writingPart<T>(
  access: Access,
  part: Part,
  work: (writer: Writer) => Promise<T>,
): Promise<T> {
  const config = configOf(access, part);
  if (part.kind === "raw") return withRawClient(config, (client) => work(rawWriter(client)));
  if (part.kind === "txn") return withTxnClient(config, (client) => work(txnWriter(client)));
  const etcd = await openEtcd(access.pd);
  return work(etcd).finally(() => etcd.close());
}

/** Bytes that follow the encoded key, by column family; locks have no timestamp there. */
const SUFFIX_BYTES: Readonly<Record<string, number>> = { lock: 0 };

/** Returns whether a stored key is one that transactions write to a column family. */
function isVersionKey(key: Uint8Array, cf: string): boolean {
  const length = key.length - (SUFFIX_BYTES[cf] ?? TS_SUFFIX_BYTES);
  // Groups of eight bytes, each with a marker after it.
  if (length <= 0 || length % 9 !== 0) return false;
  try {
    return decodeBytesAt(key.subarray(0, length)).end === length;
  } catch {
    return false;
  }
}

/**
 * In API V1 raw requests see the stored versions of transactional keys as raw pairs. A backup has
 * those keys already, so it takes only what is no version.
 */
function withoutVersions(pairs: readonly DataPair[], cf: string): readonly DataPair[] {
  return pairs.filter(({ key }) => !isVersionKey(key, cf));
}
