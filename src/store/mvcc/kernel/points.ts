/**
 * Point reads of many keys by kernel, each at its own timestamp: one probe for locks, one seek per
 * key into a block, one decision for all, one batched get of long values. Enters the arena,
 * so it must not be called inside a scope of it. Hot path.
 */
import { EMPTY_BYTES } from "../../../base/index.js";
import {
  type Arena,
  CORRUPT,
  ENTRY_ROW_BYTES,
  ENTRY_ROW_VALUE_PTR,
  type Kernels,
  MVCC_ERR_CF,
  MVCC_ITEM_BYTES,
  MVCC_ITEM_READ_TS,
  MVCC_ITEMS,
  MVCC_ITEMS_COUNT,
  MVCC_LOCKS,
  MVCC_PREFIX_BYTES,
  MVCC_WRITES,
  MVCC_WRITES_COUNT,
  mvccPoint,
  SLICE_BYTES,
} from "../../../base/kernel/index.js";
import type { ArenaTakeResult } from "../../../engine/index.js";
import { TS_MAX } from "../../../format/codec/index.js";
import type { ReadPoint } from "../lock_check.js";
import { LockProbe } from "../lock_probe.js";
import { PointGetter } from "../point_getter.js";
import { pairsOf, type ReadPair, type ReadSource, type VersionRow } from "../scanner/version_scan.js";
import type { MvccCursor } from "../snapshot.js";
import { KernelCall, type PointSink } from "./call.js";
import { KeptEntries } from "./kept_entries.js";
import { GET_SCRATCH_BYTES, LOCK_CF, type PointItem, SCOPE_ITEMS_MAX, TS_BYTES, WRITE_CF } from "./point_keys.js";
import { PointList } from "./point_list.js";
import { shortLivedCopy } from "./short_lived.js";

/** How all items are read; isolation rcCheckTs is for single reads. */
export type PointsReader = Omit<ReadPoint, "ts" | "isolation"> & {
  readonly isolation: "si" | "rc";
};

/** Bytes of a scope's write entries, and of its locks; a smaller arena makes them smaller. */
const ENTRY_BYTES_MAX = 256 * 1024;

/** Unfinished rows whose values, which may be large, are read together. */
const OTHER_ROWS_MAX = 32;

/** Tables of one scope; items are those from `from` on. */
interface Placed {
  readonly count: number;
  readonly seekKeys: number;
  readonly items: number;
}

/** A row that the kernel did not finish, or that is an error. */
interface OtherRow {
  readonly item: number;
  readonly row: VersionRow;
}

/** Reads over one snapshot. Close it before the snapshot, and after a run that has missed. */
export class KernelPoints {
  private cursor: MvccCursor | undefined;
  private list: PointList | undefined;
  /** What `read` has made `list` of. */
  private items: readonly PointItem[] | undefined;
  /** The versions that earlier runs over `list` have found, by the first item of their scope. */
  private kept: Map<number, KeptEntries> | undefined;

  /** `lockProbe` outlives the read: it learns whether probing for locks pays. */
  constructor(
    private readonly kernels: Kernels,
    private readonly source: ReadSource,
    private readonly reader: PointsReader,
    private readonly lockProbe = new LockProbe(),
  ) {}

  /** Returns what a reader sees of each item; undefined = nothing, or not read after `bytesMax` of values. */
  read(items: readonly PointItem[], bytesMax = Number.POSITIVE_INFINITY): (ReadPair | undefined)[] {
    const list = items === this.items && this.list !== undefined ? this.list : listOf(items);
    const sink = new PointPairSink(items, bytesMax);
    this.readInto(list, sink);
    this.items = items;
    return sink.pairs;
  }

  /** Passes what a reader sees of each item to `sink`: each item once, in any order. */
  readInto(list: PointList, sink: PointSink): void {
    const { arena } = this.kernels;
    if (list !== this.list) {
      this.kept = this.items = undefined;
      // The cursor serves the timestamps of one list.
      this.close();
    }
    this.list = list;
    const others: OtherRow[] = [];
    const mayHaveLocks = this.mayHaveLocks(list);
    // If not, the getter reads each item, and refuses those below the safe point.
    const isWhole = list.oldestTs >= this.source.snapshot.gcSafePoint;
    for (let from = 0; from < list.length && !sink.isFull();) {
      arena.enter();
      let done: number;
      try {
        done = isWhole ? this.readInScope(list, from, mayHaveLocks, sink, others) : 0;
      } finally {
        arena.leave();
      }
      // Its key, its lock or its record is larger than the room of a scope.
      if (done === 0) this.readSingly(list, from, sink, others);
      from += Math.max(done, 1);
    }
    for (let from = 0; from < others.length && !sink.isFull(); from += OTHER_ROWS_MAX) {
      const part = others.slice(from, from + OTHER_ROWS_MAX);
      const rows = part.map(({ row }) => row);
      const pairs = pairsOf(this.source, rows, false);
      for (const [i, { item }] of part.entries()) sink.pair(item, pairs[i] as ReadPair);
    }
  }

  close(): void {
    this.cursor?.close();
    this.cursor = undefined;
  }

  private mayHaveLocks(list: PointList): boolean {
    const { length } = list;
    if (this.reader.isolation === "rc" || length === 0) return false;
    const { snapshot, statistics } = this.source;
    const { smallestKey, greatestKey } = list;
    if (!this.lockProbe.findsNone(snapshot, length, smallestKey, greatestKey)) return true;
    statistics.lock.seek++;
    return false;
  }

  /** Reads some items, from `from` on; returns how many, 0 if the first does not fit. */
  private readInScope(
    list: PointList,
    from: number,
    mayHaveLocks: boolean,
    sink: PointSink,
    others: OtherRow[],
  ): number {
    const { arena } = this.kernels;
    const placed = place(arena, list, from);
    if (placed === undefined) return 0;
    const { count } = placed;
    const point: ReadPoint = { ts: 0n, ...this.reader };
    const outBytes = Math.min(ENTRY_BYTES_MAX, arena.output.free >>> 2);
    const call = new KernelCall(this.kernels, this.source, point, false, count, outBytes);
    const rowTable = arena.scratch.reserve(count * ENTRY_ROW_BYTES);
    const locks = mayHaveLocks ? arena.scratch.reserve(count * SLICE_BYTES) : 0;
    if (rowTable === 0 || (mayHaveLocks && locks === 0)) return 0;
    let done = mayHaveLocks ? this.getLocks(placed, locks) : count;
    const kept = this.kept?.get(from);
    const out = arena.input.next;
    let outEnd = 0;
    this.source.statistics.write.seek += done;
    if (kept === undefined) ({ items: done, outUsedEnd: outEnd } = this.seek(placed.seekKeys, done, rowTable, list));
    else {
      kept.restore(arena, rowTable, out);
      done = Math.min(done, kept.count);
    }
    call.prepare(0, done);
    call.set(MVCC_WRITES, rowTable);
    call.set(MVCC_WRITES_COUNT, done);
    call.set(MVCC_LOCKS, locks);
    call.set(MVCC_ITEMS, placed.items);
    call.set(MVCC_ITEMS_COUNT, done);
    const code = mvccPoint(this.kernels, call.params);
    if (code === CORRUPT) this.refuse(call, rowTable, locks);
    if (!call.loadLong() && kept === undefined) {
      this.kept ??= new Map();
      this.kept.set(from, new KeptEntries(arena, rowTable, done, out, outEnd));
    }
    sink.onResults();
    for (let i = 0; i < code; i++) {
      if (call.emit(i, from + i, sink)) continue;
      const row = call.row(i, list.ts(from + i));
      if (row === undefined) continue;
      if (row.type === "undecided") this.readSingly(list, from + i, sink, others);
      else others.push({ item: from + i, row });
    }
    return Math.max(0, code);
  }

  /** Reads the locks of the placed keys; returns for how many keys they fitted. */
  private getLocks({ count, seekKeys }: Placed, locks: number): number {
    const { arena } = this.kernels;
    const { snapshot, statistics } = this.source;
    const { u8, u32 } = arena;
    const keyTable = arena.scratch.reserve(count * SLICE_BYTES);
    const scratch = arena.scratch.reserve(count * GET_SCRATCH_BYTES);
    if (keyTable === 0 || scratch === 0 || snapshot.multiGetBlock === undefined) return 0;
    statistics.lock.get += count;
    // A lock's key is the seek key without its timestamp, in the other CF.
    for (let i = 0; i < 2 * count; i += 2) {
      const at = u32[(seekKeys >>> 2) + i] as number;
      u8[at] = LOCK_CF;
      u32[(keyTable >>> 2) + i] = at;
      u32[(keyTable >>> 2) + i + 1] = (u32[(seekKeys >>> 2) + i + 1] as number) - TS_BYTES;
    }
    const { done, outUsedEnd } = snapshot.multiGetBlock({
      memory: u8,
      count,
      keyTable,
      valueTable: locks,
      out: arena.output.next,
      outEnd: arena.output.end,
      scratch,
      scratchEnd: scratch + count * GET_SCRATCH_BYTES,
    });
    for (let i = 0; i < 2 * count; i += 2) u8[u32[(seekKeys >>> 2) + i] as number] = WRITE_CF;
    // The locks are needed until the rows are taken; the room after them is for long values.
    arena.output.reserve(outUsedEnd - arena.output.next, 1);
    return done;
  }

  /** Seeks `count` keys, as far as their entries fit. */
  private seek(seekKeys: number, count: number, rowTable: number, list: PointList): ArenaTakeResult {
    const { arena } = this.kernels;
    const { snapshot } = this.source;
    // A read at the largest timestamp must meet the values that have expired for the others.
    const visibleAt = list.newestTs === TS_MAX ? 0n : list.oldestTs;
    this.cursor ??= snapshot.cursor("write", {
      lower: EMPTY_BYTES,
      upper: EMPTY_BYTES,
      visibleAt,
      isForGets: true,
    });
    const out = arena.input.next;
    const outEnd = Math.min(arena.input.end, out + ENTRY_BYTES_MAX);
    const request = {
      memory: arena.u8,
      count,
      keyTable: seekKeys,
      table: rowTable,
      out,
      outEnd,
      versionsOnly: true,
    };
    return this.cursor.seekBlock?.(request) ?? { items: 0, outUsedEnd: out };
  }

  /** Throws the codec's error for the record that the kernel refused. */
  private refuse(call: KernelCall, rowTable: number, locks: number): never {
    const { u8, u32, errItem } = this.kernels.arena;
    const isLock = call.get(MVCC_ERR_CF) === 1;
    const slice = isLock ? locks + errItem * SLICE_BYTES : rowTable + errItem * ENTRY_ROW_BYTES + ENTRY_ROW_VALUE_PTR;
    const at = u32[slice >>> 2] as number;
    return call.refuse(u8.slice(at, at + (u32[(slice >>> 2) + 1] as number)), isLock);
  }

  /** Walks the versions of one key. */
  private readSingly(list: PointList, item: number, sink: PointSink, others: OtherRow[]): void {
    const { snapshot, statistics } = this.source;
    const getter = new PointGetter(snapshot, statistics, {
      ts: list.ts(item),
      ...this.reader,
    });
    try {
      const row = getter.row(list.key(item));
      if (row === undefined) sink.none(item);
      else others.push({ item, row });
    } finally {
      getter.close();
    }
  }
}

function listOf(items: readonly PointItem[]): PointList {
  const list = new PointList(
    items.length,
    items.reduce((bytes, { key }) => bytes + key.length, 0),
  );
  for (const { key, ts } of items) list.add(key, ts);
  return list;
}

/** Collects pairs with short-lived copies of their values; the keys are those of the items. */
class PointPairSink implements PointSink {
  readonly pairs: (ReadPair | undefined)[];

  constructor(
    private readonly items: readonly PointItem[],
    private leftBytes: number,
  ) {
    this.pairs = new Array<ReadPair | undefined>(items.length).fill(undefined);
  }

  value(item: number, { u8, view }: Arena, at: number, length: number, commitAt: number): void {
    const value = length === 0 ? EMPTY_BYTES : shortLivedCopy(u8.subarray(at, at + length));
    const commitTs = view.getBigUint64(commitAt, true);
    const { key } = this.items[item] as PointItem;
    this.pairs[item] = { key, value, commitTs };
    this.leftBytes -= length;
  }

  isFull(): boolean {
    return this.leftBytes < 0;
  }

  onResults(): void {
    // Values are copied when they come.
  }

  none(): void {
    // The pair stays undefined.
  }

  pair(item: number, pair: ReadPair): void {
    this.pairs[item] = pair;
    if ("value" in pair) this.leftBytes -= pair.value.length;
  }
}

/** Places the seek keys and rows of as many items as fit; undefined: not even one fits. */
function place(arena: Arena, list: PointList, from: number): Placed | undefined {
  const most = Math.min(SCOPE_ITEMS_MAX, list.length - from);
  const seekKeys = arena.scratch.reserve(most * SLICE_BYTES);
  const items = arena.scratch.reserve(most * MVCC_ITEM_BYTES);
  if (seekKeys === 0 || items === 0) return undefined;
  const { u8, u32, input } = arena;
  // The other half is left for entries.
  const room = input.free >>> 1;
  const first = list.startOf(from);
  const base = input.next - first;
  let count = 0;
  let slice = seekKeys >>> 2;
  let row = items >>> 2;
  for (; count < most; count++, slice += 2, row += MVCC_ITEM_BYTES >>> 2) {
    const item = from + count;
    const end = list.startOf(item + 1);
    if (end - first > room) break;
    const start = list.startOf(item);
    u32[slice] = base + start;
    u32[slice + 1] = end - start;
    u32[row] = base + start + MVCC_PREFIX_BYTES;
    u32[row + 1] = end - start - MVCC_PREFIX_BYTES - TS_BYTES;
    u32[row + 2] = count;
    // One entry. If a seek finds none, its key is empty, and so no version of this key.
    u32[row + 3] = 1;
    u32[row + (MVCC_ITEM_READ_TS >>> 2)] = list.tsLow(item);
    u32[row + (MVCC_ITEM_READ_TS >>> 2) + 1] = list.tsHigh(item);
  }
  if (count === 0) return undefined;
  const bytes = list.bytes.subarray(first, list.startOf(from + count));
  u8.set(bytes, input.reserve(bytes.length, 1));
  return { count, seekKeys, items };
}
