/**
 * Maintenance/Snapshot: a file from which `etcdctl snapshot restore` makes a member of etcd. It holds
 * the present, not the history.
 * Source: etcd server/mvcc/kvstore.go, server/lease/lessor.go, server/etcdserver/api/v3rpc/maintenance.go.
 */
import { createHash } from "node:crypto";
import type { ServerWritableStream } from "@grpc/grpc-js";
import { compareBytes, putU64Be, U64_BYTES, utf8 } from "../../../base/index.js";
import { etcdserverpb, fromSignedBigInt, mvccpb } from "../../../format/pb/index.js";
import { ALL_KEYS, type EtcdLease, type EtcdStore, pairOf } from "../../storage/index.js";
import type { KvWriter } from "../kv_writer.js";
import { type BoltEntry, boltFile } from "./bolt_file.js";
import type { Lessor } from "./lessor.js";
import { REFUSAL } from "./refusals.js";

/** Bytes of one message. */
const PART_BYTES = 32 * 1024;
/** Snapshots under way, each a copy of all data in memory; more are refused. */
const SNAPSHOTS_MAX = 2;
/** Between the two numbers of a revision: that of the transaction, and the place in it. */
const SEPARATOR = utf8("_");

export interface SnapshotDeps {
  readonly header: () => etcdserverpb.IResponseHeader;
  readonly store: EtcdStore;
  readonly lessor: Lessor;
  readonly kvWriter: KvWriter;
}

function u64(value: bigint): Uint8Array {
  const bytes = new Uint8Array(U64_BYTES);
  putU64Be(bytes, 0, BigInt.asUintN(64, value));
  return bytes;
}

const revisionKey = (revision: bigint, place: number): Uint8Array =>
  Buffer.concat([u64(revision), SEPARATOR, u64(BigInt(place))]);

/** Returns the newest version of each key, in the order of the revisions. */
function keyEntries(store: EtcdStore): BoltEntry[] {
  const entries = [...store.range(ALL_KEYS, ALL_KEYS)];
  entries.sort((a, b) => Number(a.modRevision - b.modRevision));
  let place = 0;
  return entries.map((entry, index) => {
    place = entries[index - 1]?.modRevision === entry.modRevision ? place + 1 : 0;
    const value = mvccpb.KeyValue.encode(pairOf(entry)).finish();
    return { key: revisionKey(entry.modRevision, place), value };
  });
}

function leaseEntry({ id, ttlSeconds }: EtcdLease): BoltEntry {
  // etcd's record of a lease has the fields of this message.
  const lease = { ID: fromSignedBigInt(id), remaining_TTL: fromSignedBigInt(ttlSeconds) };
  return { key: u64(id), value: etcdserverpb.LeaseCheckpoint.encode(lease).finish() };
}

/** Returns etcd's database with what the store holds. */
export function snapshotOf(store: EtcdStore, leases: readonly EtcdLease[]): Buffer {
  const compacted = { key: utf8("finishedCompactRev"), value: revisionKey(store.revision, 0) };
  const byKey = (a: BoltEntry, b: BoltEntry): number => compareBytes(a.key, b.key);
  return boltFile([
    { name: "key", entries: keyEntries(store) },
    { name: "lease", entries: leases.map(leaseEntry).sort(byKey) },
    { name: "meta", entries: [{ key: utf8("consistent_index"), value: u64(0n) }, compacted] },
  ]);
}

type SnapshotCall = ServerWritableStream<etcdserverpb.SnapshotRequest, etcdserverpb.ISnapshotResponse>;

/** Returns Maintenance/Snapshot: the parts of the file, then its SHA-256. */
export function etcdSnapshot({ header, lessor, kvWriter, store }: SnapshotDeps) {
  let underWay = 0;
  return async (call: SnapshotCall): Promise<void> => {
    if (underWay === SNAPSHOTS_MAX) {
      call.emit("error", REFUSAL.tooManyRequests());
      return;
    }
    underWay++;
    const gone = new Promise<"gone">((resolve) => call.on("cancelled", () => resolve("gone")));
    const sent = (response: etcdserverpb.ISnapshotResponse) =>
      new Promise<"sent">((resolve) => call.write(response, () => resolve("sent")));
    try {
      const content = snapshotOf(store, lessor.all());
      const head = header();
      await kvWriter.settled();
      for (let at = 0; at < content.length; at += PART_BYTES) {
        const blob = content.subarray(at, at + PART_BYTES);
        const remainingBytes = content.length - at - blob.length;
        const part = sent({ header: head, blob, remainingBytes });
        if ((await Promise.race([part, gone])) === "gone") return;
      }
      call.write({ header: head, blob: createHash("sha256").update(content).digest() });
      call.end();
    } finally {
      underWay--;
    }
  };
}
