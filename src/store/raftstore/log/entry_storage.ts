/**
 * The durable part of one peer's log, stored in the engine, with the newest entries cached in
 * memory. Not here: writing (write_task.ts), what is not durable yet (raft/log_unstable.ts).
 * Source: tikv raftstore/store/entry_storage.rs.
 *
 *   truncated │ in the engine only │ cached │            terms: runs of equal terms
 *   ──────────┼────────────────────┼────────┼──▶ index
 *             first                cache    last
 */
import { assert, MIB, TikvError } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import type { Engine, Snapshot } from "../../../engine/index.js";
import { raftLogKey, raftLogRange } from "../../../format/codec/index.js";
import { type EntriesResult, type Entry, entryBytes } from "../../raft/index.js";
import { decodeEntries } from "../wire/entries.js";
import type { CacheReserve } from "./cache_reserve.js";

/**
 * Most entry bytes that one peer caches without a loan from the store's reserve. A guess: several
 * times what a near follower has not acknowledged; `misses` grows if it is too small.
 */
export const ENTRY_CACHE_MAX_BYTES = MIB;
/** Most entries in one read from the engine. */
const READ_ENTRIES_MAX = 4096;
const SHRINK_AT = 256;

interface TermRun {
  /** First index of the term. */
  readonly first: number;
  readonly term: number;
}

/** Invariants: `cache[head ..]` is consecutive and ends at lastIndex; runs ascend. */
export class EntryStorage {
  private readonly regionId: number;
  private readonly engine: Pick<Engine, "get" | "snapshot">;
  private readonly kernels: Kernels;
  private truncatedIndex: number;
  private _truncatedTerm: number;
  private _lastIndex: number;
  private cache: Entry[] = [];
  private head = 0;
  /** Entries up to this index may have no record, so they stay cached until they are compacted. */
  private omittedTo = 0;
  private _storedTo: number;
  private cacheBytes = 0;
  private borrowedBytes = 0;
  private runs: TermRun[] = [];
  /** Bytes appended since the start, minus the estimated share of compacted entries. */
  private bytes = 0;
  /** Reads that had to go to the engine. */
  misses = 0;

  constructor(
    regionId: number,
    engine: Pick<Engine, "get" | "snapshot">,
    kernels: Kernels,
    log: {
      readonly truncatedIndex: number;
      readonly truncatedTerm: number;
      readonly lastIndex: number;
    },
    private readonly reserve: CacheReserve,
  ) {
    assert(log.truncatedIndex <= log.lastIndex, "the log ends at or after its compacted part");
    this.regionId = regionId;
    this.engine = engine;
    this.kernels = kernels;
    this.truncatedIndex = log.truncatedIndex;
    this._truncatedTerm = log.truncatedTerm;
    this._lastIndex = log.lastIndex;
    this._storedTo = log.lastIndex;
  }

  get firstIndex(): number {
    return this.truncatedIndex + 1;
  }

  get lastIndex(): number {
    return this._lastIndex;
  }

  /** No entry of the log above this index has a record in the engine. */
  get storedTo(): number {
    return this._storedTo;
  }

  get truncatedTerm(): number {
    return this._truncatedTerm;
  }

  get cachedCount(): number {
    return this.cache.length - this.head;
  }

  /** The entries below this index are only in the engine. */
  get cacheFirst(): number {
    return this._lastIndex + 1 - this.cachedCount;
  }

  get cachedBytes(): number {
    return this.cacheBytes;
  }

  /** Approximate bytes of the entries in the log, not counting entries from before the start. */
  get approximateBytes(): number {
    return this.bytes;
  }

  /**
   * Appends entries that are now durable; they replace everything from the index of the first one
   * on. Of those up to `omittedTo`, the engine has only the effects.
   */
  append(entries: readonly Entry[], omittedTo = 0): void {
    const first = entries[0];
    if (first === undefined) return;
    assert(first.index > this.truncatedIndex, "compacted entries are not written again");
    assert(first.index <= this._lastIndex + 1, "the log has no gap");
    this.truncateTail(first.index - 1);
    for (const entry of entries) {
      this.cache.push(entry);
      this.cacheBytes += entryBytes(entry);
      this.bytes += entryBytes(entry);
      if (this.runs[this.runs.length - 1]?.term !== entry.term) {
        // Most regions have one run; a push would reserve room for 17.
        this.runs = this.runs.concat({ first: entry.index, term: entry.term });
      }
    }
    this._lastIndex = (entries[entries.length - 1] as Entry).index;
    assert(this._lastIndex === first.index + entries.length - 1, "entries are consecutive");
    this.adjustLoan();
    if (omittedTo < this._lastIndex) this._storedTo = this._lastIndex;
    if (omittedTo >= first.index) this.omittedTo = omittedTo;
    if (this.omittedTo > this.truncatedIndex) return;
    const bytesMax = ENTRY_CACHE_MAX_BYTES + this.borrowedBytes;
    while (this.cacheBytes > bytesMax && this.cachedCount > 0) this.dropFirst();
    this.shrink();
  }

  /** Returns entries of [start, end), at most `bytesMax` by entryBytes but at least one. */
  entries(start: number, end: number, bytesMax: number): EntriesResult {
    if (start <= this.truncatedIndex) return "Compacted";
    assert(start < end && end <= this._lastIndex + 1, "entries are asked for inside the log");
    const { cacheFirst } = this;
    if (start < cacheFirst) return this.read(start, Math.min(end, cacheFirst), bytesMax);
    const at = this.head + start - cacheFirst;
    const taken: Entry[] = [];
    let bytes = 0;
    for (let i = at; i < at + end - start; i++) {
      const entry = this.cache[i] as Entry;
      bytes += entryBytes(entry);
      if (bytes > bytesMax && taken.length > 0) break;
      taken.push(entry);
    }
    return taken;
  }

  /** Returns the term of an entry, or undefined outside of [firstIndex - 1, lastIndex]. */
  term(index: number): number | undefined {
    if (index === this.truncatedIndex) return this._truncatedTerm;
    if (index < this.truncatedIndex || index > this._lastIndex) return undefined;
    for (let i = this.runs.length - 1; i >= 0; i--) {
      const run = this.runs[i] as TermRun;
      if (run.first <= index) return run.term;
    }
    return this.readOne(index).term;
  }

  /** Finds the terms of all stored entries by bisection, so that `term` never reads. Call it before any append. */
  loadTerms(): void {
    const search = (low: number, lowTerm: number, high: number, highTerm: number): TermRun[] => {
      if (lowTerm === highTerm) return [];
      if (high === low + 1) return [{ first: high, term: highTerm }];
      const middle = Math.floor((low + high) / 2);
      const { term } = this.readOne(middle);
      return search(low, lowTerm, middle, term).concat(search(middle, term, high, highTerm));
    };
    const { firstIndex: first, lastIndex } = this;
    if (first > lastIndex) return;
    const { term } = this.readOne(first);
    this.runs = [{ first, term }].concat(search(first, term, lastIndex, this.readOne(lastIndex).term));
  }

  /** Removes the applied entries up to `index` from the log; their records are deleted later. */
  compact(index: number, term: number): void {
    assert(index >= this.truncatedIndex && index <= this._lastIndex, "compaction stays inside the log");
    this.trimCache(index);
    const count = this._lastIndex - this.truncatedIndex;
    if (count > 0) this.bytes = Math.round((this.bytes * (this._lastIndex - index)) / count);
    this.truncatedIndex = index;
    this._truncatedTerm = term;
    while (this.runs.length > 1 && (this.runs[1] as TermRun).first <= index + 1) {
      this.runs.shift();
    }
  }

  /** Replaces the log by a snapshot at `index`. */
  reset(index: number, term: number): void {
    this.truncatedIndex = index;
    this._truncatedTerm = term;
    this._lastIndex = index;
    this.cache = [];
    this.head = 0;
    this.cacheBytes = 0;
    this.bytes = 0;
    this.runs = [];
    this.adjustLoan();
  }

  /** Removes entries up to `index` from the cache. */
  trimCache(index: number): void {
    while (this.cachedCount > 0 && (this.cache[this.head] as Entry).index <= index) {
      this.dropFirst();
    }
    this.adjustLoan();
    this.shrink();
  }

  private adjustLoan(): void {
    const wanted = Math.max(0, this.cacheBytes - ENTRY_CACHE_MAX_BYTES);
    if (wanted === this.borrowedBytes) return;
    this.borrowedBytes = this.reserve.lend(this.regionId, wanted);
  }

  private dropFirst(): void {
    this.cacheBytes -= entryBytes(this.cache[this.head] as Entry);
    this.head++;
  }

  private shrink(): void {
    if (this.head < SHRINK_AT && this.head < this.cache.length) return;
    this.cache = this.cache.slice(this.head);
    this.head = 0;
  }

  private truncateTail(last: number): void {
    while (this.cachedCount > 0 && (this.cache[this.cache.length - 1] as Entry).index > last) {
      this.cacheBytes -= entryBytes(this.cache.pop() as Entry);
    }
    while (this.runs.length > 0 && (this.runs[this.runs.length - 1] as TermRun).first > last) {
      this.runs.pop();
    }
    this._lastIndex = last;
  }

  private read(start: number, end: number, bytesMax: number): Entry[] {
    this.misses++;
    const snapshot = this.engine.snapshot();
    try {
      return this.readFrom(snapshot, start, end, bytesMax);
    } finally {
      snapshot.close();
    }
  }

  /** Like `entries`, from a snapshot of the engine. It changes nothing. */
  readFrom(snapshot: Snapshot, start: number, end: number, bytesMax: number): Entry[] {
    const range = raftLogRange(this.regionId, BigInt(start), BigInt(end));
    const wanted = { items: Math.min(end - start, READ_ENTRIES_MAX), bytes: bytesMax };
    const iter = snapshot.iterate("raft", {
      lower: range.start,
      upper: range.end,
      ahead: wanted,
    });
    const values: Uint8Array[] = [];
    try {
      // It stops on the last entry, because a move past it would fetch as many again.
      for (let left = bytesMax, more = iter.seekToFirst(); more; more = iter.next()) {
        const value = iter.value();
        left -= 1 + range.start.length + value.length;
        if (values.push(value) === wanted.items || left <= 0) break;
      }
    } finally {
      iter.close();
    }
    const entries: Entry[] = [];
    let bytes = 0;
    for (const entry of this.decode(values, start)) {
      bytes += entryBytes(entry);
      if (bytes > bytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    if (entries.length === 0) this.missing(start);
    return entries;
  }

  private readOne(index: number): Entry {
    this.misses++;
    const value = this.engine.get("raft", raftLogKey(this.regionId, BigInt(index)));
    return value === undefined ? this.missing(index) : (this.decode([value], index)[0] as Entry);
  }

  /** Decodes the records of the entries from `start` on; throws unless each is the entry it should be. */
  private decode(values: readonly Uint8Array[], start: number): Entry[] {
    const list: Entry[] = [];
    decodeEntries(
      this.kernels,
      values.map((source) => ({ source, from: 0, to: source.length, list })),
    );
    // A damaged entry is left out, so it shows here like one that the engine does not have.
    for (let i = 0; i < values.length; i++) {
      if (list[i]?.index !== start + i) this.missing(start + i);
    }
    return list;
  }

  private missing(index: number): never {
    throw new TikvError("KV:Engine:Codec", `entry ${index} of region ${this.regionId} is missing or damaged`);
  }
}
