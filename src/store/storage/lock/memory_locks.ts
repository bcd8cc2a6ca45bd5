/**
 * Pessimistic locks that exist only in the leader's memory: a table for each region that is led
 * here and has such locks. They are lost with the leader. The prewrite notices: it amends the lock,
 * or answers PessimisticLockNotFound. Before a planned handover of leadership or keys, they are
 * written.
 * Source: tikv components/raftstore/src/store/txn_ext.rs. Pure.
 *
 * A table is valid for one term and one version of its region. A lock that is being replaced or
 * written stays visible until the write is applied: otherwise it would be missed while its
 * replacement is in the log and not yet in the engine.
 */
import { assert, compareBytes, equalBytes, keyInRange, latin1 } from "../../../base/index.js";
import { LOCK_TYPE, type Lock, parseLock } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import { holdersOf, type MemoryLocks, type Modify } from "../../mvcc/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import { RETRY_SOURCE } from "../../txn/index.js";

export interface MemoryLockOptions {
  readonly peerMaxBytes: number;
  readonly instanceMaxBytes: number;
}

/** A peer that leads, and its term. */
export interface LeaderView {
  readonly peer: ReadDelegate;
  readonly term: bigint;
}

interface Entry {
  readonly key: Uint8Array;
  readonly lock: Lock;
  readonly bytes: number;
  /** A write that replaces it is in the log. */
  isReplaced: boolean;
}

interface Table {
  readonly peer: ReadDelegate;
  readonly term: bigint;
  readonly version: number;
  readonly entries: Map<string, Entry>;
  bytes: number;
}

interface Handover {
  /** The region as it was before. */
  readonly region: Region;
  /** Until when new locks are written as well, ms. */
  readonly untilMs: number;
}

/** Approximate bytes of an entry without its key and primary. */
const ENTRY_OVERHEAD_BYTES = 200;
/** Locks in memory that a write replaces. */
export interface ReplacedLocks {
  /** The write is in the log. */
  onProposed(): void;
  /** Its outcome is known. */
  onDone(applied: boolean): void;
}

export class PessimisticLockTables {
  private readonly tables = new Map<number, Table>();
  /** Regions whose locks were written for a handover. */
  private readonly handovers = new Map<number, Handover>();
  private totalBytes = 0;

  constructor(private readonly options: MemoryLockOptions) {}

  /** Approximate bytes of all locks. */
  get bytes(): number {
    return this.totalBytes;
  }

  /** Number of locks. */
  get size(): number {
    let count = 0;
    for (const { entries } of this.tables.values()) count += entries.size;
    return count;
  }

  /** Returns the locks of a leader; undefined if there are none. */
  viewOf(leader: LeaderView): MemoryLocks | undefined {
    const table = this.tableOf(leader);
    // A table outlives its locks, and each lookup in it makes a string of the key.
    if (table === undefined || table.entries.size === 0) return undefined;
    return {
      get: (key) => table.entries.get(latin1(key))?.lock,
      range: (start, end) => locksBetween(table, start, end),
    };
  }

  /** As `viewOf`, but a copy of the locks in `[start, end)`: later changes do not show in it. */
  copyOf(leader: LeaderView, start: Uint8Array, end: Uint8Array): MemoryLocks | undefined {
    const table = this.tableOf(leader);
    if (table === undefined) return undefined;
    const all = locksBetween(table, start, end);
    return {
      get: (key) => all.find((held) => compareBytes(held.key, key) === 0)?.lock,
      range: (from, to) => all.filter(({ key }) => keyInRange(key, from, to)),
    };
  }

  /**
   * Keeps locks in memory instead of writing them. Returns false, and has done nothing, unless the
   * changes are pessimistic locks of keys without a stored lock (`isStored`), there is room, and
   * the region is not about to be handed over.
   */
  tryPut(
    leader: LeaderView,
    modifies: readonly Modify[],
    isStored: (key: Uint8Array) => boolean,
    nowMs: number,
  ): boolean {
    const { peer, term } = leader;
    if (this.isHandingOver(peer.region, nowMs)) return false;
    if (!peer.isLeader || peer.term !== term) return false;
    const locks: { key: Uint8Array; lock: Lock }[] = [];
    const known = this.tableOf(leader);
    for (const { cf, key, value } of modifies) {
      if (cf !== "lock" || value === undefined) return false;
      const lock = parseLock(value);
      const held = known?.entries.get(latin1(key));
      if (!mayStayInMemory(lock) || held?.isReplaced === true) return false;
      if (held === undefined && isStored(key)) return false;
      locks.push({ key, lock });
    }
    const bytes = locks.reduce((sum, { key, lock }) => sum + sizeOf(key, lock), 0);
    const { instanceMaxBytes, peerMaxBytes } = this.options;
    if ((known?.bytes ?? 0) + bytes > peerMaxBytes) return false;
    if (this.totalBytes + bytes > instanceMaxBytes) return false;
    const table = known ?? this.open(leader);
    for (const { key, lock } of locks) this.put(table, key, lock);
    return true;
  }

  /**
   * Removes locks from memory instead of writing their removal. Returns false, and has done
   * nothing, unless the changes remove locks that exist only in memory, or holders from such locks.
   */
  tryRemove(leader: LeaderView, modifies: readonly Modify[]): boolean {
    const table = this.tableOf(leader);
    if (table === undefined) return false;
    for (const { cf, key, value } of modifies) {
      const held = table.entries.get(latin1(key));
      if (cf !== "lock" || held === undefined || held.isReplaced) return false;
      if (value !== undefined && held.lock.type !== LOCK_TYPE.shared) return false;
    }
    for (const { key, value } of modifies) {
      if (value === undefined) this.remove(table, latin1(key));
      else this.put(table, key, parseLock(value));
    }
    return true;
  }

  /** Returns the locks in memory that a write to the locks of `keys` replaces; undefined if there are none. */
  replacedBy(leader: LeaderView, keys: readonly Uint8Array[]): ReplacedLocks | undefined {
    const table = this.tableOf(leader);
    if (table === undefined || table.entries.size === 0) return undefined;
    const entries: Entry[] = [];
    for (const key of keys) {
      const held = table.entries.get(latin1(key));
      if (held !== undefined) entries.push(held);
    }
    return entries.length === 0 ? undefined : this.replaced(table, entries);
  }

  /**
   * Returns the locks of a region that is about to be handed over, so that they are written. New
   * locks are written as well until `untilMs`, or until the region has other bounds.
   */
  close(
    leader: LeaderView,
    untilMs: number,
  ):
    | {
        readonly locks: readonly { key: Uint8Array; lock: Lock }[];
        readonly replaced: ReplacedLocks;
      }
    | undefined {
    this.handovers.set(leader.peer.regionId, { region: leader.peer.region, untilMs });
    const table = this.tableOf(leader);
    if (table === undefined) return undefined;
    const entries = [...table.entries.values()].filter(({ isReplaced }) => !isReplaced);
    if (entries.length === 0) return undefined;
    return { locks: entries, replaced: this.replaced(table, entries) };
  }

  /**
   * Drops tables whose peer no longer leads in their term and version, and handovers that are over.
   */
  prune(nowMs: number): void {
    for (const [regionId, table] of this.tables) {
      const { peer, term, version } = table;
      if (!peer.isLeader || peer.term !== term || peer.region.version !== version) {
        this.drop(regionId, table);
      }
    }
    for (const [regionId, { untilMs }] of this.handovers) {
      if (untilMs <= nowMs) this.handovers.delete(regionId);
    }
  }

  /** Other bounds show that the split or merge is done. The version does not: preparing a merge raises it. */
  private isHandingOver({ endKey, id, startKey }: Region, nowMs: number): boolean {
    const handover = this.handovers.get(id);
    if (handover === undefined || nowMs >= handover.untilMs) return false;
    const before = handover.region;
    return equalBytes(before.startKey, startKey) && equalBytes(before.endKey, endKey);
  }

  private tableOf({ peer, term }: LeaderView): Table | undefined {
    const table = this.tables.get(peer.regionId);
    if (table === undefined) return undefined;
    const isOf = table.peer === peer && table.term === term && table.version === peer.region.version;
    return isOf && peer.isLeader && peer.term === term ? table : undefined;
  }

  private open({ peer, term }: LeaderView): Table {
    assert(peer.isLeader && peer.term === term, "only the leader of the term keeps locks in memory");
    const old = this.tables.get(peer.regionId);
    if (old !== undefined) this.drop(peer.regionId, old);
    const { version } = peer.region;
    const table: Table = { peer, term, version, entries: new Map(), bytes: 0 };
    this.tables.set(peer.regionId, table);
    return table;
  }

  private put(table: Table, key: Uint8Array, lock: Lock): void {
    const id = latin1(key);
    this.remove(table, id);
    const bytes = sizeOf(key, lock);
    table.entries.set(id, { key, lock, bytes, isReplaced: false });
    table.bytes += bytes;
    this.totalBytes += bytes;
  }

  private remove(table: Table, id: string): void {
    const held = table.entries.get(id);
    if (held === undefined) return;
    table.entries.delete(id);
    table.bytes -= held.bytes;
    if (this.tables.get(table.peer.regionId) === table) this.totalBytes -= held.bytes;
    assert(table.bytes >= 0 && this.totalBytes >= 0, "a lock gives back the bytes that it took");
  }

  private drop(regionId: number, table: Table): void {
    this.totalBytes -= table.bytes;
    this.tables.delete(regionId);
  }

  private replaced(table: Table, entries: readonly Entry[]): ReplacedLocks {
    const mark = (isReplaced: boolean): void => {
      for (const entry of entries) entry.isReplaced = isReplaced;
    };
    return {
      onProposed: () => mark(true),
      onDone: (applied) => {
        if (!applied) {
          mark(false);
          return;
        }
        for (const entry of entries) {
          const id = latin1(entry.key);
          if (table.entries.get(id) === entry) this.remove(table, id);
        }
      },
    };
  }
}

/** A shared lock of TiDB is prewritten, and so must not get lost. That of retries only keeps writers away. */
function mayStayInMemory(lock: Lock): boolean {
  if (lock.type !== LOCK_TYPE.shared) return lock.type === LOCK_TYPE.pessimistic;
  return holdersOf(lock).every(({ txnSource }) => txnSource === RETRY_SOURCE);
}

function sizeOf(key: Uint8Array, lock: Lock): number {
  return holdersOf(lock).reduce((sum, { primary }) => sum + primary.length + ENTRY_OVERHEAD_BYTES, key.length);
}

function locksBetween(
  table: Table,
  start: Uint8Array,
  end: Uint8Array,
): { readonly key: Uint8Array; readonly lock: Lock }[] {
  return [...table.entries.values()]
    .filter(({ key }) => keyInRange(key, start, end))
    .sort((a, b) => compareBytes(a.key, b.key));
}
