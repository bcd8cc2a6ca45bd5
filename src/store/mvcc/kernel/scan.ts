/**
 * A version scan by kernel: blocks of raw entries of the write and lock CF are copied into linear
 * memory, the kernel decides their keys and returns rows. A step enters the arena, so it
 * must not be called inside a scope of it. Keys that do not suit blocks (very many versions, data far below)
 * go to the walk for single keys. After an entry that is larger than a block, the walks read the
 * rest of the range. Hot path.
 */
import { assert, compareBytes, EMPTY_BYTES } from "../../../base/index.js";
import {
  CORRUPT,
  type Kernels,
  MVCC_ERR_CF,
  MVCC_FLAG_LOCKS_END,
  MVCC_FLAG_REVERSE,
  MVCC_FLAG_WRITES_END,
  MVCC_LOCKS,
  MVCC_LOCKS_COUNT,
  MVCC_LOCKS_DONE,
  MVCC_LOOKED_AT,
  MVCC_ROWS_DONE,
  MVCC_SKIP,
  MVCC_SKIP_LENGTH,
  MVCC_SKIP_NEXT,
  MVCC_SKIP_NEXT_LENGTH,
  MVCC_STOP,
  MVCC_STOP_END,
  MVCC_STOP_WRITES,
  MVCC_WRITES,
  MVCC_WRITES_COUNT,
  MVCC_WRITES_DONE,
  mvccScan,
  OUT_FULL,
} from "../../../base/kernel/index.js";
import { keyAppendTs, keyTruncateTs, keyTs } from "../../../format/codec/index.js";
import { EntryCursor } from "../entry_cursor.js";
import type { ReadPoint } from "../lock_check.js";
import { VersionFinder } from "../point_getter.js";
import {
  type OpenVersionScan,
  type ReadSource,
  type RowSink,
  rangeFrom,
  type ScanRange,
  type VersionRow,
  type VersionScan,
} from "../scanner/version_scan.js";
import type { MvccCursor } from "../snapshot.js";
import { AFTER_VERSIONS, versioned } from "../visible.js";
import { KernelCall } from "./call.js";
import { EntryBlock } from "./entry_block.js";
import type { KeptEntries } from "./kept_entries.js";
import { NeededVersions } from "./needed_versions.js";

/** Rows and bytes of the blocks, at most; a smaller arena makes them smaller. */
const WRITE_ROWS_MAX = 1024;
const LOCK_ROWS_MAX = 256;
const WRITE_BYTES_MAX = 256 * 1024;
const LOCK_BYTES_MAX = 64 * 1024;
const CALL_ROWS_MAX = 1024;
/** The long values of so many rows are read as one span, also with a few old ones between them: versions per row. */
const DENSE_ROWS_MIN = 32;
const DENSE_VERSIONS_MAX = 1.5;
/** For the skipped key and alignment. */
const SPARE_BYTES = 64;
/** From this many entries of one key on, a seek is cheaper than reading the rest. */
const LONG_KEY_ENTRIES = 32;
/**
 * From this many entries per key on, a seek past each key costs less than reading its entries: a
 * seek of librocksdb costs as much as copying 5 to 8 entries into linear memory
 * (bench/hierarchy/mvcc_scan.ts).
 */
const SEEK_ENTRIES_PER_KEY = 10;
/** Entries that are fetched of a key if a seek will leave it. */
const SEEK_FILL = 2;
/** After this many seeks, a block of LONG_KEY_ENTRIES shows whether the keys are still long. */
const SEEKS_PER_CHECK = 80;
/** Fewest entries of a first fill. */
const FILL_MIN = 8;

/** Returns an opener of scans by `kernels`, and by `fallback` where a snapshot has no blocks. */
export function openKernelScan(kernels: Kernels, fallback: OpenVersionScan): OpenVersionScan {
  return (source, range, point) => {
    const scan = new KernelVersionScan(kernels, fallback, source, range, point);
    if (scan.hasBlocks) return scan;
    scan.close();
    return fallback(source, range, point);
  };
}

/** What lives for one scope of the arena. */
interface Scope {
  readonly writes: EntryBlock;
  readonly locks: EntryBlock;
  readonly call: KernelCall;
  readonly skipAt: number;
  /** Entries that may still be taken. */
  budget: number;
  /** The kernel asked for more entries of the write CF. */
  wantsWrites: boolean;
  /** Something was consumed, so that the next scope starts further on. */
  progressed: boolean;
}

/** See VersionScan. Keys are encoded. */
class KernelVersionScan implements VersionScan {
  private readonly writes: MvccCursor;
  /** Absent under rc, which ignores locks. */
  private readonly locks: MvccCursor | undefined;
  private readonly finder: VersionFinder;
  private readonly needed: NeededVersions;
  /** For keys that the kernel leaves undecided; opened for the first of them. */
  private forward: EntryCursor | undefined;
  /** The walk that reads the rest of the range. */
  private rest: VersionScan | undefined;
  /** The versions whose long values it awaits. The cursor stands after them. */
  private kept: KeptEntries | undefined;
  private started = false;
  private ended = false;
  /** A decided key whose entries may continue in the next block; empty = none. */
  private skip: Uint8Array = EMPTY_BYTES;
  /** Entries that the next fill asks for. */
  private wanted = 0;
  /** Whether an entry was met that is no newest version with a lasting value, or a lock. */
  private sawOthers = false;
  /** Entries that the last calls needed for a key. */
  private entriesPerKey = 1;

  constructor(
    private readonly kernels: Kernels,
    private readonly fallback: OpenVersionScan,
    private readonly source: ReadSource,
    private readonly range: ScanRange,
    private readonly point: ReadPoint,
  ) {
    this.needed = new NeededVersions(point);
    const { lower, reverse, upper } = range;
    const live = { time: point.ts, reverse };
    this.writes = source.snapshot.cursor("write", {
      lower,
      upper,
      live,
      visibleAt: point.ts,
      ignores: this.needed.ignores,
    });
    if (point.isolation !== "rc") this.locks = source.snapshot.cursor("lock", range);
    this.finder = new VersionFinder(source, point);
  }

  get sawNewest(): boolean {
    return this.rest === undefined && !this.sawOthers && !this.needed.metNewer;
  }

  /** Whether the snapshot serves blocks. */
  get hasBlocks(): boolean {
    return this.writes.takeBlock !== undefined;
  }

  get awaitsValues(): boolean {
    return this.kept !== undefined;
  }

  get done(): boolean {
    return this.rest?.done ?? this.ended;
  }

  step(maxEntries: number, maxRows: number): VersionRow[] {
    const rows: VersionRow[] = [];
    this.stepInto(maxEntries, maxRows, rows);
    return rows;
  }

  stepInto(maxEntries: number, maxRows: number, rows: RowSink): void {
    if (this.rest !== undefined) {
      for (const row of this.rest.step(maxEntries, maxRows)) rows.push(row);
      return;
    }
    if (this.ended || maxRows <= 0) return;
    const first = rows.length;
    const { arena } = this.kernels;
    arena.enter();
    try {
      this.start();
      this.wanted = Math.max(FILL_MIN, Math.min(maxRows + 1, CALL_ROWS_MAX));
      const scope = this.openScope(maxEntries);
      if (this.kept !== undefined) scope.writes.restore(this.kept);
      this.kept = undefined;
      const last = first + maxRows;
      while (this.hasMore && rows.length < last && (scope.budget > 0 || !scope.progressed)) {
        this.advance(scope, rows, last - rows.length);
        if (this.awaitsValues) return;
      }
      if (this.hasMore) this.leaveBlocks(scope);
    } finally {
      arena.leave();
    }
  }

  /** Whether a seek leaves each key, instead of reading the rest of its entries. */
  private get seeksPastKeys(): boolean {
    return this.entriesPerKey >= SEEK_ENTRIES_PER_KEY;
  }

  private get hasMore(): boolean {
    return !this.ended && this.rest === undefined;
  }

  remaining(): ScanRange {
    assert(!this.awaitsValues, "the cursors stand at the first keys that are not decided");
    if (!this.started) return this.range;
    return this.rest?.remaining() ?? this.undecided();
  }

  close(): void {
    this.writes.close();
    this.locks?.close();
    this.forward?.close();
    this.rest?.close();
  }

  private start(): void {
    if (this.started) return;
    this.started = true;
    const { reverse } = this.range;
    const { write, lock } = this.source.statistics;
    write.seek++;
    if (this.locks !== undefined) lock.seek++;
    for (const cursor of [this.writes, this.locks]) {
      if (reverse) cursor?.seekToLast();
      else cursor?.seekToFirst();
    }
  }

  private openScope(maxEntries: number): Scope {
    const { arena } = this.kernels;
    const { reverse, keyOnly = false } = this.range;
    const tables = (WRITE_ROWS_MAX + LOCK_ROWS_MAX) * 16 + SPARE_BYTES;
    const room = arena.input.free - tables;
    const writeBytes = Math.min(WRITE_BYTES_MAX, Math.floor(room / 2));
    const lockBytes = Math.min(LOCK_BYTES_MAX, Math.floor(room / 4));
    const writes = new EntryBlock(arena, arena.input, WRITE_ROWS_MAX, writeBytes, reverse);
    const locks = new EntryBlock(arena, arena.input, LOCK_ROWS_MAX, lockBytes, reverse);
    // A default key is as long as the write key that it is made of, or a lock key and a timestamp.
    const outBytes = writeBytes + SPARE_BYTES;
    const { source, point } = this;
    const call = new KernelCall(this.kernels, source, point, keyOnly, CALL_ROWS_MAX, outBytes);
    const skipAt = arena.input.reserve(Math.floor(room / 4), 1);
    const state = { budget: maxEntries, wantsWrites: false, progressed: false };
    return { writes, locks, call, skipAt, ...state };
  }

  /** Fills the blocks, calls the kernel, takes its rows. */
  private advance(scope: Scope, rows: RowSink, rowsWanted: number): void {
    if (!this.fill(scope)) {
      this.rest = this.fallback(this.source, this.undecided(scope), this.point);
      return;
    }
    const { writes, locks, call } = scope;
    const code = this.call(scope, rowsWanted);
    assert(code !== OUT_FULL, "the keys of a block fit into the room for default keys");
    const count = call.get(MVCC_ROWS_DONE);
    // Each row was decided by its first entry, and there were no others.
    if (call.get(MVCC_LOOKED_AT) !== count || locks.length > 0) this.sawOthers = true;
    const isDense = count >= DENSE_ROWS_MIN && call.get(MVCC_LOOKED_AT) <= DENSE_VERSIONS_MAX * count;
    // The long values of versions that the cursor has left out still lie between those of the rows.
    const mayBeSpan = !this.range.reverse && this.writes.hasPassedVersions !== true;
    const hasValues = call.loadLong(mayBeSpan && (this.sawNewest || isDense));
    if (!hasValues && rows.canWait === true && rows.length + locks.length === 0) {
      this.kept = writes.keep();
      return;
    }
    this.emit(scope, count, rows);
    const stop = call.get(MVCC_STOP);
    if (code === CORRUPT) {
      const isLock = call.get(MVCC_ERR_CF) === 1;
      const item = this.kernels.arena.errItem;
      const block = isLock ? locks : writes;
      if (!isLock) keyTruncateTs(block.keyOf(item));
      call.refuse(block.valueOf(item), isLock);
    }
    const skipAt = call.get(MVCC_SKIP_NEXT);
    const skipEnd = skipAt + call.get(MVCC_SKIP_NEXT_LENGTH);
    this.skip = this.kernels.arena.u8.slice(skipAt, skipEnd);
    const writesDone = call.get(MVCC_WRITES_DONE);
    const locksDone = call.get(MVCC_LOCKS_DONE);
    scope.wantsWrites = stop === MVCC_STOP_WRITES;
    if (writesDone + locksDone > 0) scope.progressed = true;
    // Many entries for a row may also be those of short dead keys, and a seek past each of those costs far more.
    const mayBeLong = count > 0 && writesDone >= SEEK_ENTRIES_PER_KEY * count;
    const keys = mayBeLong ? writes.countKeys(writesDone) : count;
    if (stop === MVCC_STOP_END) this.ended = true;
    else if (scope.wantsWrites && (count === 0 || this.seeksPastKeys)) this.skipEntries(scope, writesDone, rows);
    else writes.consume(writesDone);
    if (!this.seeksPastKeys && keys > 0) {
      this.entriesPerKey = Math.min(writesDone / keys, 2 * SEEK_ENTRIES_PER_KEY);
    }
    locks.consume(locksDone);
  }

  /** Passes the rows of a call on: all at once, or one by one. */
  private emit(scope: Scope, count: number, rows: RowSink): void {
    const { call, writes } = scope;
    // `skipEntries` may find a row of its own against the order of keys, which comes by itself.
    const isWhole = !(this.range.reverse && this.seeksPastKeys);
    if (count > 0 && rows.pushRows !== undefined && isWhole) {
      if (call.emitRows(count, rows as Required<RowSink>)) {
        scope.budget = 0;
        return;
      }
    }
    call.copyTogether(count, writes.bytesStart, writes.bytesEnd);
    for (let i = 0; i < count; i++) {
      if (rows.pushValue !== undefined && call.emitValue(i, rows as Required<RowSink>)) continue;
      const row = call.row(i);
      if (row !== undefined && "expiresTs" in row) this.sawOthers = true;
      const found = row?.type === "undecided" ? this.finder.find(this.forwards(), row.key) : row;
      if (found !== undefined) rows.push(found as VersionRow);
    }
  }

  private call({ writes, locks, call, skipAt }: Scope, rowsWanted: number): number {
    let flags = this.range.reverse ? MVCC_FLAG_REVERSE : 0;
    if (!this.writes.valid) flags |= MVCC_FLAG_WRITES_END;
    if (this.locks?.valid !== true) flags |= MVCC_FLAG_LOCKS_END;
    call.prepare(flags, rowsWanted);
    call.set(MVCC_WRITES, writes.rows);
    call.set(MVCC_WRITES_COUNT, writes.length);
    call.set(MVCC_LOCKS, locks.rows);
    call.set(MVCC_LOCKS_COUNT, locks.length);
    this.kernels.arena.u8.set(this.skip, skipAt);
    call.set(MVCC_SKIP, skipAt);
    call.set(MVCC_SKIP_LENGTH, this.skip.length);
    return mvccScan(this.kernels, call.params);
  }

  /**
   * Makes sure that both blocks have entries, if any are left. Returns false when an entry does not
   * fit.
   */
  private fill(scope: Scope): boolean {
    const { writes, locks } = scope;
    const { statistics } = this.source;
    const atMost = Math.max(scope.budget, FILL_MIN);
    if (this.writes.valid && (scope.wantsWrites || writes.length === 0)) {
      const wanted = this.seeksPastKeys ? SEEK_FILL : Math.min(this.wanted, atMost);
      const taken = writes.fill(this.writes, wanted, this.needed.hidesOlder);
      if (taken === 0) return false;
      scope.budget -= taken;
      if (this.range.reverse) statistics.write.prev += taken;
      else statistics.write.next += taken;
      if (!this.seeksPastKeys) this.wanted = Math.min(this.wanted * 2, WRITE_ROWS_MAX);
    }
    if (this.locks?.valid === true && locks.length === 0) {
      const taken = locks.fill(this.locks, Math.min(LOCK_ROWS_MAX, atMost));
      if (taken === 0) return false;
      scope.budget -= taken;
      if (this.range.reverse) statistics.lock.prev += taken;
      else statistics.lock.next += taken;
    }
    return true;
  }

  /**
   * After a block that ended inside a key: if keys are long, seeks to the entries that matter
   * instead of reading them all.
   */
  private skipEntries(scope: Scope, writesDone: number, rows: RowSink): void {
    const { writes } = scope;
    const { length } = writes;
    const { reverse } = this.range;
    const last = length === 0 ? EMPTY_BYTES : writes.keyOf(length - 1);
    const key = length === 0 ? EMPTY_BYTES : writes.userKeyOf(length - 1);
    const { seeksPastKeys } = this;
    const long = seeksPastKeys ? 1 : LONG_KEY_ENTRIES;
    const isLong = length >= long && (seeksPastKeys || compareBytes(key, writes.userKeyOf(0)) === 0);
    const isStuck = reverse && length - writesDone >= long;
    writes.consume(isStuck ? length : writesDone);
    if (isStuck) {
      scope.progressed = true;
      // In reverse the newest versions come last: the walk for single keys finds them from the
      // other side.
      const row = this.finder.find(this.forwards(), key);
      if (row !== undefined) rows.push(row);
      this.moveWrites(key);
    } else if (!isLong) return;
    else if (this.skip.length > 0) {
      this.moveWrites(reverse ? key : versioned(key, AFTER_VERSIONS));
      this.skip = EMPTY_BYTES;
    } else if (reverse) {
      return;
    } else if (keyTs(last) > this.point.ts && this.point.isolation !== "rcCheckTs") {
      this.moveWrites(keyAppendTs(key, this.point.ts));
    } else return;
    if (!seeksPastKeys) return;
    this.entriesPerKey -= SEEK_ENTRIES_PER_KEY / SEEKS_PER_CHECK;
    this.wanted = LONG_KEY_ENTRIES;
  }

  private moveWrites(target: Uint8Array): void {
    const { write } = this.source.statistics;
    if (this.range.reverse) {
      write.seekForPrev++;
      this.writes.seekForPrev(target);
    } else {
      write.seek++;
      this.writes.seek(target);
    }
  }

  /** Puts the cursors back to the first entries that were not used. */
  private leaveBlocks({ writes, locks }: Scope): void {
    if (writes.length > 0) this.moveWrites(writes.keyOf(0));
    if (locks.length === 0) return;
    const key = locks.keyOf(0);
    if (this.range.reverse) this.locks?.seekForPrev(key);
    else this.locks?.seek(key);
  }

  /** Returns the keys that are not yet decided. In a scope, its blocks hold the first of their entries. */
  private undecided(scope?: Scope): ScanRange {
    const { range, skip } = this;
    const heads: Uint8Array[] = [];
    if (scope !== undefined && scope.writes.length > 0) heads.push(scope.writes.userKeyOf(0));
    else if (this.writes.valid) heads.push(keyTruncateTs(this.writes.key()));
    if (scope !== undefined && scope.locks.length > 0) heads.push(scope.locks.keyOf(0));
    else if (this.locks?.valid === true) heads.push(this.locks.key());
    heads.sort((a, b) => (range.reverse ? compareBytes(b, a) : compareBytes(a, b)));
    const [first] = heads;
    if (first === undefined || compareBytes(first, skip) !== 0) return rangeFrom(range, first);
    return range.reverse ? { ...range, upper: skip } : { ...range, lower: versioned(skip, AFTER_VERSIONS) };
  }

  private forwards(): EntryCursor {
    const { snapshot, statistics } = this.source;
    this.forward ??= new EntryCursor(
      snapshot.cursor("write", { visibleAt: this.point.ts, ...this.range }),
      statistics.write,
      {
        reverse: false,
        firstBlock: 1,
      },
    );
    return this.forward;
  }
}
