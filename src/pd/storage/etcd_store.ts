/**
 * Keys with revisions, as etcd's services show them: the newest version of each key in memory, in key
 * order, and on disk; what past revisions changed (etcd_history.ts); which keys end with which lease.
 * Small by design: what clients keep here are owners, safe points and names.
 *
 * Changes happen in memory at once; `commit` hands over what must be written. The caller must make
 * each read wait for the writes before it.
 */
import { assert, compareBytes, EMPTY_BYTES, fromHex, lowerBound, MIB, toHex } from "../../base/index.js";
import { mvccpb } from "../../format/pb/index.js";
import { decodeValue, loadU64, u64Bytes } from "./endpoint/value.js";
import { type EtcdEntry, entryOf, pairOf } from "./etcd_entry.js";
import { type EtcdEvent, EtcdHistory, HISTORY_LIMITS, type HistoryLimits } from "./etcd_history.js";
import type { Kv, KvChange } from "./kv.js";

/** PERSISTED. Keys are any bytes, paths are text: hex keeps the order. */
const KEY_PREFIX = "/rutile/etcd/kv/";
const REVISION_PATH = "/rutile/etcd/revision";

/** The revision of an etcd that holds nothing. */
const FIRST_REVISION = 1n;

/** Bounds of the store. */
export interface EtcdLimits {
  readonly keysMax: number;
  /** Of keys and values together. */
  readonly bytesMax: number;
}

const ETCD_LIMITS: EtcdLimits = { keysMax: 65_536, bytesMax: 64 * MIB };

/** The end that stands for "all keys from the start on". */
const OPEN_END = Uint8Array.of(0);
/** As both bounds of a range: all keys. */
export const ALL_KEYS = OPEN_END;

function sizeOf({ key, value }: EtcdEntry): number {
  return key.length + value.length;
}

/** Whether a key lies in `[key, end)`, as `EtcdStore.range` reads the bounds. */
export function insideSpan(start: Uint8Array, end: Uint8Array): (key: Uint8Array) => boolean {
  if (end.length === 0) return (key) => compareBytes(key, start) === 0;
  const isOpen = compareBytes(end, OPEN_END) === 0;
  return (key) => compareBytes(key, start) >= 0 && (isOpen || compareBytes(key, end) < 0);
}

/** Returns the revision on disk. */
export function loadEtcdRevision(kv: Kv): bigint {
  return loadU64(kv, REVISION_PATH) ?? FIRST_REVISION;
}

export class EtcdStore {
  readonly history: EtcdHistory;
  /** Invariant: in key order, no key twice. */
  private readonly entries: EtcdEntry[] = [];
  private bytes = 0;
  private current: bigint;
  private pending: KvChange[] = [];
  private events: EtcdEvent[] = [];
  /** The keys of each lease, in hex. */
  private readonly leased = new Map<bigint, Set<string>>();
  private onCommit: () => void = () => {};

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    kv: Kv,
    private readonly limits: EtcdLimits = ETCD_LIMITS,
    historyLimits: HistoryLimits = HISTORY_LIMITS,
  ) {
    this.current = loadEtcdRevision(kv);
    this.history = new EtcdHistory(kv, this.current, historyLimits);
    kv.loadPrefix(KEY_PREFIX, (path, bytes) => {
      const entry = decoded(path, bytes);
      this.entries.push(entry);
      this.bytes += sizeOf(entry);
      this.attach(entry);
    });
  }

  /** Revision of the last change; 1 before the first. */
  get revision(): bigint {
    return this.current;
  }

  /** Revision of what the store shows: one above `revision` while a change waits for `commit`. */
  get revisionUnderWay(): bigint {
    return this.pending.length === 0 ? this.current : this.current + 1n;
  }

  get count(): number {
    return this.entries.length;
  }

  /** Bytes of all keys and values. */
  get size(): number {
    return this.bytes;
  }

  /** Calls `listener` after each revision, before it is on disk. */
  watch(listener: () => void): void {
    this.onCommit = listener;
  }

  /** Returns the keys that end with a lease. */
  keysOf(lease: bigint): Uint8Array[] {
    return [...(this.leased.get(lease) ?? [])].sort().map(fromHex);
  }

  /** As `range`, at a past revision that is not compacted. */
  rangeAt(key: Uint8Array, end: Uint8Array, revision: bigint): readonly EtcdEntry[] {
    return this.history.undone(this.range(key, end), revision, insideSpan(key, end));
  }

  /**
   * Returns the entries of one key (`end` empty), of `[key, end)`, or from `key` on (`end` is one
   * zero byte; with a `key` of one zero byte: all).
   */
  range(key: Uint8Array, end: Uint8Array): readonly EtcdEntry[] {
    const [from, to] = this.span(key, end);
    return this.entries.slice(from, to);
  }

  /** Returns whether `keys` more keys fit, with `bytes` bytes of keys and values. */
  hasRoom(keys: number, bytes: number): boolean {
    const { keysMax, bytesMax } = this.limits;
    return this.entries.length + keys <= keysMax && this.bytes + bytes <= bytesMax;
  }

  /** Sets a key, at the revision that `commit` will end. Returns the old entry. */
  put(key: Uint8Array, value: Uint8Array, lease = 0n): EtcdEntry | undefined {
    const [at, to] = this.span(key, EMPTY_BYTES);
    const old = to > at ? this.entries[at] : undefined;
    const modRevision = this.current + 1n;
    const entry: EtcdEntry = {
      key,
      value,
      createRevision: old?.createRevision ?? modRevision,
      modRevision,
      version: (old?.version ?? 0n) + 1n,
      lease,
    };
    if (old !== undefined) this.detach(old);
    this.attach(entry);
    this.events.push({ key, entry, old });
    this.entries.splice(at, to - at, entry);
    this.bytes += sizeOf(entry) - (old === undefined ? 0 : sizeOf(old));
    this.pending.push({ key: KEY_PREFIX + toHex(key), value: encoded(entry) });
    return old;
  }

  /** Removes a range, see `range`. Returns the old entries. */
  deleteRange(key: Uint8Array, end: Uint8Array): readonly EtcdEntry[] {
    const [from, to] = this.span(key, end);
    const gone = this.entries.splice(from, to - from);
    for (const entry of gone) {
      this.bytes -= sizeOf(entry);
      assert(this.bytes >= 0, "only an entry that was counted is taken off the size");
      this.detach(entry);
      this.events.push({ key: entry.key, entry: undefined, old: entry });
      this.pending.push({ key: KEY_PREFIX + toHex(entry.key), value: undefined });
    }
    return gone;
  }

  /** Ends a revision, if anything changed; returns what must be written, all of it or nothing. */
  commit(): readonly KvChange[] {
    if (this.pending.length === 0) return [];
    this.current += 1n;
    const changes = [
      ...this.pending,
      ...this.history.add(this.current, this.events),
      { key: REVISION_PATH, value: u64Bytes(this.current) },
    ];
    this.pending = [];
    this.events = [];
    this.onCommit();
    return changes;
  }

  /**
   * Goes on at a far later revision and compacts all before it, as etcd's own restore can: a client that
   * has seen revisions which are lost is told to read anew. Returns what must be written.
   */
  skipTo(revision: bigint): readonly KvChange[] {
    assert(this.pending.length === 0, "revisions leap between two changes");
    const compacted = this.history.skipTo(revision);
    this.current = revision;
    this.onCommit();
    return [...compacted, { key: REVISION_PATH, value: u64Bytes(revision) }];
  }

  private attach({ key, lease }: EtcdEntry): void {
    if (lease === 0n) return;
    const keys = this.leased.get(lease) ?? new Set();
    this.leased.set(lease, keys.add(toHex(key)));
  }

  private detach({ key, lease }: EtcdEntry): void {
    const keys = this.leased.get(lease);
    keys?.delete(toHex(key));
    if (keys?.size === 0) this.leased.delete(lease);
  }

  private span(key: Uint8Array, end: Uint8Array): [number, number] {
    const from = this.lowerBound(key);
    if (end.length === 0) {
      const found = this.entries[from];
      const isHit = found !== undefined && compareBytes(found.key, key) === 0;
      return [from, isHit ? from + 1 : from];
    }
    if (compareBytes(end, OPEN_END) === 0) return [from, this.entries.length];
    return [from, Math.max(from, this.lowerBound(end))];
  }

  /** The index of the first key that is not below `key`. */
  private lowerBound(key: Uint8Array): number {
    return lowerBound(this.entries, (entry) => compareBytes(entry.key, key) < 0);
  }
}

function encoded(entry: EtcdEntry): Uint8Array {
  return mvccpb.KeyValue.encode(pairOf(entry)).finish();
}

function decoded(path: string, bytes: Uint8Array): EtcdEntry {
  return decodeValue(path, bytes, (value) => ({
    ...entryOf(mvccpb.KeyValue.decode(value)),
    key: fromHex(path.slice(KEY_PREFIX.length)),
  }));
}
