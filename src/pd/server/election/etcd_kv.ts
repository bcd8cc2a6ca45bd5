/**
 * PD's data in etcd, for the holder of the lease: read once into memory, written in order. etcd limits
 * the operations and bytes of a transaction, PD does not. So a large record is kept in pieces, and a
 * large save goes to a journal first, from which the next leader can finish it.
 */
import { createHash } from "node:crypto";
import { EMPTY_BYTES, errorMessage, rethrowAssertion, TikvError, utf8, utf8Decode } from "../../../base/index.js";
import { etcdserverpb, mvccpb } from "../../../format/pb/index.js";
import { decodeValue, type Kv, type KvChange } from "../../storage/index.js";
import type { EtcdOp } from "./etcd_link.js";
import type { LeaderLease } from "./leader_lease.js";
import { bytesOf, TxnLimits } from "./txn_limits.js";

/** PERSISTED: records under their paths; pieces of large ones under a hash; an unfinished save. */
export const DATA_FOLDER = "/data";
const LARGE_FOLDER = "/large";
const JOURNAL_FOLDER = "/journal";
/** Written last: a journal without it does not count. */
const JOURNAL_END = `${JOURNAL_FOLDER}/end`;

/** PERSISTED: every version computes from it which pieces go with a record. */
const PIECE_BYTES = 256 * 1024;
/** A journal may be cut anywhere. With smaller pieces a long one would run out of names. */
const JOURNAL_PIECE_MIN_BYTES = 4096;
/** With more saves waiting, etcd does not keep up and the leader steps down. */
const WAITING_MAX = 1_000_000;

/** Values by their path in etcd; undefined removes one. */
type Entries = Map<string, Uint8Array | undefined>;

/** Saves that are written together. */
interface Group {
  readonly entries: Entries;
  bytes: number;
  saveCount: number;
}

function piecesOf(folder: string, bytes: Uint8Array, size: number): [string, Uint8Array][] {
  return Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) => [
    `${folder}/${String(i).padStart(6, "0")}`,
    bytes.subarray(i * size, (i + 1) * size),
  ]);
}

/** Returns how etcd holds a record. */
function entriesOf(key: string, value: Uint8Array | undefined): [string, Uint8Array][] {
  if (value === undefined) return [];
  if (key.length + value.length <= PIECE_BYTES) return [[DATA_FOLDER + key, value]];
  const hash = createHash("sha256").update(key).digest("hex");
  const record = mvccpb.KeyValue.encode({ key: utf8(key), value }).finish();
  return piecesOf(`${LARGE_FOLDER}/${hash}`, record, PIECE_BYTES);
}

export class EtcdKv implements Kv {
  private readonly records = new Map<string, Uint8Array>();
  /** The newest group, until its write begins. */
  private open: Group | undefined;
  /** Settles when the newest group is written. After a failure nothing is written any more. */
  private written: Promise<void> = Promise.resolve();
  private waiting = 0;
  private readonly limits = new TxnLimits();

  private constructor(private readonly lease: LeaderLease) {}

  /** Finishes what an earlier leader has left, and reads everything. */
  static async open(lease: LeaderLease): Promise<EtcdKv> {
    const kv = new EtcdKv(lease);
    await kv.replayJournal();
    await kv.read();
    return kv;
  }

  load(key: string): Uint8Array | undefined {
    return this.records.get(key);
  }

  loadPrefix(prefix: string, visit: (key: string, value: Uint8Array) => void): void {
    const keys = [...this.records.keys()].filter((key) => key.startsWith(prefix));
    for (const key of keys.sort()) visit(key, this.records.get(key) as Uint8Array);
  }

  save(changes: readonly KvChange[]): Promise<void> {
    if (++this.waiting > WAITING_MAX) this.lease.lose("etcd does not keep up with the writes");
    const group = this.groupWithRoom();
    group.saveCount++;
    for (const { key, value } of changes) {
      for (const [path] of entriesOf(key, this.records.get(key))) group.entries.set(path, undefined);
      // A copy, because a view would keep its whole buffer alive.
      if (value === undefined) this.records.delete(key);
      else this.records.set(key, new Uint8Array(value));
      for (const [path, bytes] of entriesOf(key, this.records.get(key))) {
        group.entries.set(path, bytes);
        group.bytes += path.length + bytes.length;
      }
    }
    return this.written;
  }

  /** Returns the operations that put small records into etcd, apart from the order of saves and from this memory. */
  opsOf(changes: readonly KvChange[]): EtcdOp[] {
    return changes.map(({ key, value }) => this.lease.link.set(DATA_FOLDER + key, value));
  }

  /** A group closes half full, so that the save that closes it seldom needs the journal. */
  private groupWithRoom(): Group {
    const { open } = this;
    if (open && this.limits.allow(2 * open.entries.size + 1, 2 * open.bytes + 1)) return open;
    const group: Group = { entries: new Map(), bytes: 0, saveCount: 0 };
    this.open = group;
    this.written = this.written.then(() => {
      if (this.open === group) this.open = undefined;
      this.waiting -= group.saveCount;
      return this.commit(group.entries);
    });
    this.written.catch((error: unknown) => {
      rethrowAssertion(error);
      this.lease.lose(errorMessage(error));
    });
    return group;
  }

  private async commit(entries: Entries): Promise<void> {
    const { link } = this.lease;
    const ops = [...entries].map(([path, value]) => link.set(path, value));
    if (ops.length === 0) return;
    const mayFit = this.limits.take(ops, 0).length === ops.length;
    if (mayFit && (await this.write(ops)) === undefined) return;
    await this.writeJournal(ops);
    await this.applyJournal(ops);
  }

  /**
   * The first piece is no smaller than any operation. So an etcd that has taken the journal takes each
   * of them too, and a save that no leader could finish fails before it counts.
   */
  private async writeJournal(ops: readonly EtcdOp[]): Promise<void> {
    const { link } = this.lease;
    const journal = etcdserverpb.TxnRequest.encode({ success: [...ops] }).finish();
    const least = ops.reduce((most, op) => Math.max(most, bytesOf(op)), JOURNAL_PIECE_MIN_BYTES);
    for (let size = PIECE_BYTES; ; size /= 2) {
      const pieces = piecesOf(JOURNAL_FOLDER, journal, Math.max(size, least));
      const puts = pieces.map(([path, piece]) => link.set(path, piece));
      const refusal = await this.writeAll([...puts, link.set(JOURNAL_END, EMPTY_BYTES)]);
      if (refusal === undefined) return;
      if (size <= least) throw new TikvError("RUTILE:Pd:Etcd", refusal);
      // Pieces of two sizes must never be read as one journal.
      await this.applyJournal([]);
    }
  }

  /** Carries out operations, which may have happened already, and then removes the journal. */
  private async applyJournal(ops: readonly EtcdOp[]): Promise<void> {
    const refusal = await this.writeAll([...ops, this.lease.link.clear(JOURNAL_FOLDER)]);
    if (refusal !== undefined) throw new TikvError("RUTILE:Pd:Etcd", refusal);
  }

  /** Writes as many transactions as it takes. Stops with etcd's words if one operation is too much. */
  private async writeAll(ops: readonly EtcdOp[]): Promise<string | undefined> {
    for (let done = 0; done < ops.length;) {
      const part = this.limits.take(ops, done);
      const refusal = await this.write(part);
      if (refusal === undefined) done += part.length;
      else if (part.length === 1) return refusal;
    }
    return undefined;
  }

  private async write(ops: readonly EtcdOp[]): Promise<string | undefined> {
    const refusal = await this.lease.write(ops);
    if (refusal !== undefined) this.limits.lower(ops, refusal);
    return refusal;
  }

  private async replayJournal(): Promise<void> {
    const { link } = this.lease;
    const pieces = await link.readFolder(JOURNAL_FOLDER);
    if (pieces.size === 0) return;
    const journal = pieces.has(JOURNAL_END) ? Buffer.concat([...pieces.values()]) : EMPTY_BYTES;
    const { success } = decodeValue(JOURNAL_FOLDER, journal, (bytes) => etcdserverpb.TxnRequest.decode(bytes));
    await this.applyJournal(success);
  }

  private async read(): Promise<void> {
    const { link } = this.lease;
    for (const [path, value] of await link.readFolder(DATA_FOLDER)) {
      this.records.set(path.slice(DATA_FOLDER.length), value);
    }
    const large = new Map<string, Uint8Array[]>();
    for (const [path, piece] of await link.readFolder(LARGE_FOLDER)) {
      const folder = path.slice(0, path.lastIndexOf("/"));
      large.set(folder, [...(large.get(folder) ?? []), piece]);
    }
    for (const [folder, pieces] of large) {
      const { key, value } = decodeValue(folder, Buffer.concat(pieces), (bytes) => mvccpb.KeyValue.decode(bytes));
      this.records.set(utf8Decode(key), value);
    }
  }
}
