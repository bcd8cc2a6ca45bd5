/** The parts of a cluster that a backup keeps in files of their own, and how each is read and written. */

import { EMPTY_BYTES, nextKey, ToolError, utf8 } from "../../../base/index.js";
import type { ApiVersionName, Client, KeyRange } from "../../../client/index.js";
import type { ClientConfig } from "../../../client/internal.js";
import { BulkWrites, collectionsOf, FOR_BACKUPS, hasRecords } from "../../../client/internal.js";
import type { PdClient } from "../../../pd_client/index.js";
import {
  type AdjustChanges,
  type Batch,
  type KeyChange,
  type Reader,
  rawChangeWriter,
  rawReader,
  rawWriter,
  snapshotAt,
  storeMode,
  txnChangeWriter,
  txnReader,
  txnWriter,
  type Writer,
  withClient,
  withRawOnlyReader,
  withTtlReader,
} from "../../import_export/index.js";
import { openEtcd } from "./etcd.js";
import { type Part, partName } from "./manifest.js";
import type { LeaveOut } from "./notes.js";
import { type Keyspace, keepsKeys, keyspacesOf } from "./pd_state.js";

const CFS = ["", "lock", "write"] as const;
/** In API V2, stores serve TiDB's keys, which begin with these letters, to clients of API V1. */
export const TIDB_PREFIXES = [utf8("m"), utf8("t")];

/** The lowest key that is not empty. */
const FIRST_KEY = nextKey(EMPTY_BYTES);

export interface NamedPart extends Part {
  readonly name: string;
}

export interface Access {
  readonly pd: PdClient;
  readonly config: ClientConfig;
  readonly mode: ApiVersionName;
  /** API V1 keeps raw pairs or transactional ones, rarely both. */
  readonly hasTransactions: boolean;
  /** By the name of a part: what the command has written to its collections. See finishCollections(). */
  readonly written: Map<string, { readonly part: Part; readonly bulk: BulkWrites }>;
  readonly newBulk: () => BulkWrites;
}

/** Finds out what the cluster holds. */
export async function accessTo(pd: PdClient, given: ClientConfig): Promise<Access> {
  const config = { ...given, [FOR_BACKUPS]: true };
  const mode = await storeMode(config);
  const hasTransactions = mode === "V2" || (mode === "V1" && (await hasRecords(config)));
  return { pd, config, mode, hasTransactions, written: new Map(), newBulk: () => new BulkWrites() };
}

/** Returns the parts of a cluster. They stay the same when a keyspace is disabled or enabled. */
export function partsOf({ hasTransactions, mode }: Access, keyspaces: readonly Keyspace[]): readonly NamedPart[] {
  const etcd: NamedPart = { name: "etcd.bin", kind: "etcd", cf: "", keyspace: "" };
  if (mode !== "V2") {
    const raw = CFS.map((cf): NamedPart => ({ name: `raw-${cf || "default"}.bin`, kind: "raw", cf, keyspace: "" }));
    const txn: NamedPart = { name: "txn.bin", kind: "txn", cf: "", keyspace: "" };
    return hasTransactions ? [...raw, txn, etcd] : [...raw, etcd];
  }
  const parts: NamedPart[] = [];
  for (const { id, name } of keyspaces.filter(keepsKeys)) {
    for (const kind of ["raw", "txn"] as const) parts.push({ name: `${kind}-${id}.bin`, kind, cf: "", keyspace: name });
  }
  return [...parts, { name: "tidb.bin", kind: "tidb", cf: "", keyspace: "" }, etcd];
}

export function configOf({ config, mode }: Access, { cf, keyspace, kind }: Part): ClientConfig {
  return { ...config, cf, keyspace, apiVersion: kind === "tidb" ? "V1" : mode };
}

/** As configOf. Throws ToolError if nobody could ever read what is written. */
async function configForWrites(access: Access, part: Part): Promise<ClientConfig> {
  const keyspaces = part.keyspace === "" ? [] : await keyspacesOf(access.pd);
  const own = keyspaces.find(({ name }) => name === part.keyspace);
  if (own === undefined || keepsKeys(own)) return configOf(access, part);
  throw new ToolError(`the keyspace ${own.name} is archived and accepts no keys; restore into a new cluster`);
}

/** What a backup reads of a part. */
export interface BackupSelection {
  /** The timestamp for transactional pairs; undefined: a new one. */
  readonly at: bigint | undefined;
  readonly leaveOut: LeaveOut;
}

/**
 * Runs `work` with a reader of a part. Without `selection`, it shows the present state, and raw
 * parts show everything that the stores hold.
 */
export async function readingPart<T>(
  access: Access,
  part: Part,
  selection: BackupSelection | undefined,
  work: (reader: Reader) => Promise<T>,
): Promise<T> {
  const config = configOf(access, part);
  if (part.kind === "etcd") {
    const etcd = await openEtcd(access.pd, selection?.leaveOut);
    return work(etcd).finally(() => etcd.close());
  }
  if (part.kind !== "raw") {
    return withClient(config, async (client) => {
      const reader = txnReader(await snapshotAt(client, selection?.at));
      return work(part.kind === "tidb" ? tidbReader(reader) : reader);
    });
  }
  return withClient(config, async (client) => {
    if (selection === undefined) return work(rawReader(client));
    await leaveOutEmptyKey(client, part, selection.leaveOut);
    const withKeys = (reader: Reader): Promise<T> => work(afterEmptyKey(reader));
    if (access.mode !== "V1") return withTtlReader(config, withKeys);
    // What transactions have stored in these column families is in their own part.
    return withRawOnlyReader(config, client, withKeys);
  });
}

/** Other clients can write a pair with the empty key, but a restore could not. */
async function leaveOutEmptyKey(client: Client, part: Part, leaveOut: LeaveOut): Promise<void> {
  const where = part.keyspace === "" ? `column family ${part.cf || "default"}` : part.keyspace;
  for await (const _ of client.scan({ end: FIRST_KEY, keyOnly: true }))
    leaveOut(`the raw pair with the empty key (${where})`);
}

function afterEmptyKey(reader: Reader): Reader {
  return {
    ...reader,
    read: (range) => reader.read({ ...range, start: range.start?.length ? range.start : FIRST_KEY }),
  };
}

function tidbReader<B extends Batch>(reader: Reader<B>): Reader<B> {
  const read = async function* (range: KeyRange<Uint8Array>) {
    for (const prefix of TIDB_PREFIXES) yield* reader.read({ ...range, prefix });
  };
  return { timestamp: reader.timestamp, read, ...(reader.inBlocks && { inBlocks: tidbReader(reader.inBlocks) }) };
}

/** Returns the state that all writers of a transactional part share. */
export function bulkOf({ newBulk, written }: Access, part: Part): BulkWrites {
  const found = written.get(partName(part)) ?? { part, bulk: newBulk() };
  written.set(partName(part), found);
  return found.bulk;
}

/** Completes the collections that the writers of parts have written, and returns what BulkWrites.finish() reports. */
export async function finishCollections(access: Access): Promise<Error[]> {
  const problems: Error[] = [];
  for (const { bulk, part } of access.written.values()) {
    if (bulk.isIdle) continue;
    problems.push(...(await withClient(configOf(access, part), (client) => bulk.finish(collectionsOf(client)))));
  }
  return problems;
}

/** Runs `work` with a writer of a part. */
export async function writingPart<T>(access: Access, part: Part, work: (writer: Writer) => Promise<T>): Promise<T> {
  const config = await configForWrites(access, part);
  if (part.kind === "raw") return withClient(config, (client) => work(rawWriter(client)));
  if (part.kind !== "etcd") return withClient(config, (client) => work(txnWriter(client, bulkOf(access, part))));
  const etcd = await openEtcd(access.pd);
  return work(etcd).finally(() => etcd.close());
}

/** Runs `work` with a writer of changes to a part that is not etcd's. */
export async function changingPart<T>(
  access: Access,
  part: Part,
  work: (writer: Writer<KeyChange>) => Promise<T>,
  adjust?: AdjustChanges,
): Promise<T> {
  const config = await configForWrites(access, part);
  if (part.kind === "raw") return withClient(config, (client) => work(rawChangeWriter(client)));
  return withClient(config, (client) => work(txnChangeWriter(client, bulkOf(access, part), adjust)));
}
