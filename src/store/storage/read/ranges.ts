/**
 * What the ranges of a request hold at its timestamp, in slices: the source that the coprocessor's scans
 * read from. Ranges of one key are read as points, many at once.
 */

import { assert, type KeyRange, nextKey, startsWith } from "../../../base/index.js";
import { type Kernels, MVCC_ROW_BYTES, MVCC_ROW_KEY_LENGTH, MVCC_ROW_KEY_PTR } from "../../../base/kernel/index.js";
import { Miss } from "../../../engine/index.js";
import { keyFromRaw, keyspaceBytesOf, keyToRaw } from "../../../format/codec/index.js";
import type { PairSource, PairSourceOptions } from "../../copr/index.js";
import {
  belowSafePoint,
  type OpenVersionScan,
  PairBlock,
  PointGetter,
  pairsOf,
  type ReadError,
  type ReadPair,
  type ReadPoint,
  type ReadSource,
  type RowSink,
  type ScanRange,
  type VersionRow,
  type VersionScan,
} from "../../mvcc/index.js";
import type { RangesPosition } from "../threads/task.js";
import { attemptCounted } from "../txn/snapshot.js";
import type { RangesRead } from "../txn/types.js";

/** Entries of the engine that one step of a scan reads, about. */
const ENTRIES_PER_STEP = 1024;
/** Bounds a call where a range has few rows among its entries, as after a large delete. */
const SCANS_PER_CALL = 4;
/** Bytes of the key of a row with an integer handle, without a keyspace. */
const INT_ROW_KEY_BYTES = 19;

/** A read that cannot go on: a lock, a conflict, damage. Thrown through the code that reads. */
export class RangeReadError extends Error {
  constructor(readonly reason: ReadError) {
    super(`the ranges cannot be read: ${reason.kind}`);
  }
}

/** Whether a range holds one key at most: it ends at the next key, or at the next integer handle. */
function isPoint({ start, end }: KeyRange, { hasIntHandles }: PairSourceOptions): boolean {
  const last = start.length - 1;
  if (end.length === start.length + 1) return end[last + 1] === 0 && startsWith(end, start);
  const table = keyspaceBytesOf(start);
  const isRow = start.length === table + INT_ROW_KEY_BYTES && start[table + 10] === 0x72;
  if (hasIntHandles !== true || !isRow || end.length !== start.length) return false;
  let carry = 1;
  for (let at = last; at >= 0; at--) {
    const next = (start[at] as number) + carry;
    if (end[at] !== (next & 0xff)) return false;
    carry = next >> 8;
  }
  return true;
}

/** Returns the entries that a scan for so many rows will probably read: its first block, and old versions. */
export function aheadOf(rows: number): number {
  return Math.min(Math.max(Math.ceil(1.5 * rows), 8), 2 * ENTRIES_PER_STEP) + 2;
}

export class RangePairs implements PairSource, RangesRead {
  /** Pairs read of each range, in the order of the request. */
  readonly counts: number[];
  private miss: Miss | undefined;
  private readonly order: readonly number[];
  private place = 0;
  private scan: VersionScan | undefined;
  /** What another reader has left of the current range. */
  private remaining: ScanRange | undefined;
  private getter: PointGetter | undefined;
  private sawNewest = true;
  private firstKey: Uint8Array | undefined;
  private lastKey: Uint8Array | undefined;
  /** The statistics are those of the request, which may have begun to read once before. */
  private readonly bytesBefore: number;

  constructor(
    private readonly source: ReadSource,
    private readonly point: ReadPoint,
    private readonly ranges: readonly KeyRange[],
    private readonly options: PairSourceOptions,
    private readonly openScan: OpenVersionScan,
    from?: RangesPosition,
  ) {
    this.bytesBefore = source.statistics.processedSize - (from?.readBytes ?? 0);
    this.counts = ranges.map((_, i) => from?.counts[i] ?? 0);
    const order = ranges.map((_, i) => i);
    this.order = options.desc ? order.reverse() : order;
    if (from !== undefined) this.goTo(from);
  }

  private goTo(from: RangesPosition): void {
    this.place = from.place;
    this.remaining = from.remaining;
    this.sawNewest = from.isNewest;
    this.firstKey = from.firstKey;
    this.lastKey = from.lastKey;
  }

  get position(): RangesPosition {
    const { counts, firstKey, isNewest, lastKey, place, readBytes } = this;
    const remaining = this.scan?.remaining() ?? this.remaining;
    return { counts, firstKey, isNewest, lastKey, place, readBytes, remaining };
  }

  get isDrained(): boolean {
    return this.place >= this.order.length;
  }

  get readBytes(): number {
    return this.source.statistics.processedSize - this.bytesBefore;
  }

  /** What was read so far, gaps between the ranges included; undefined = nothing. */
  get scanned(): KeyRange | undefined {
    const { firstKey, lastKey } = this;
    if (firstKey === undefined || lastKey === undefined) return undefined;
    return this.options.desc ? { start: lastKey, end: firstKey } : { start: firstKey, end: nextKey(lastKey) };
  }

  next(count: number): PairBlock {
    const { snapshot, statistics } = this.source;
    if (snapshot.cold === undefined || this.isDrained) return this.read(count);
    const { counts, order, position } = this;
    const counted = counts[order[position.place] as number] as number;
    const ahead = isPoint(this.rangeAt(this.place), this.options) ? undefined : aheadOf(count);
    const pairs = attemptCounted(snapshot, statistics, () => this.read(count), ahead);
    if (!(pairs instanceof Miss)) return pairs;
    this.miss = pairs;
    this.options.decoder?.take();
    this.close();
    this.scan = undefined;
    this.getter = undefined;
    for (const range of order.slice(position.place, this.place + 1)) counts[range] = 0;
    this.count(position.place, counted);
    this.goTo(position);
    return new PairBlock();
  }

  /** Returns what to fetch if `next` has found nothing because it needs the disk. */
  takeMiss(): Miss | undefined {
    const { miss } = this;
    this.miss = undefined;
    return miss;
  }

  private read(count: number): PairBlock {
    // Not in the constructor: only the steps of a job turn this error into an answer.
    const refused = belowSafePoint(this.source.snapshot, this.point.ts);
    if (refused !== undefined) throw new RangeReadError(refused);
    const sink = new PairSink(this.source, this.options);
    const { pairs } = sink;
    let scans = 0;
    for (let calls = 0; sink.length < count && !this.isDrained && calls < count; calls++) {
      const range = this.rangeAt(this.place);
      this.firstKey ??= this.options.desc ? range.end : range.start;
      const wanted = count - sink.length;
      if (isPoint(range, this.options)) this.readPoints(pairs, wanted);
      else this.readRange(sink, range, wanted);
      if (sink.decodedLast !== undefined) break;
      if (this.scan !== undefined && ++scans >= SCANS_PER_CALL) break;
    }
    if (sink.decodedLast !== undefined) this.lastKey = keyToRaw(sink.decodedLast);
    else if (pairs.length > 0) this.lastKey = pairs.key(pairs.length - 1);
    return pairs;
  }

  /** Reads of single keys do not report it. */
  get isNewest(): boolean {
    return this.sawNewest && this.getter === undefined && (this.scan?.sawNewest ?? true);
  }

  close(): void {
    this.scan?.close();
    this.getter?.close();
  }

  private rangeAt(place: number): KeyRange {
    const range = this.ranges[this.order[place] as number];
    assert(range !== undefined, "a place of the walk has a range");
    return range;
  }

  /** Reads the ranges of one key that follow each other. */
  private readPoints(pairs: PairBlock, count: number): void {
    const from = this.place;
    const keys: Uint8Array[] = [];
    while (keys.length < count && !this.isDrained && isPoint(this.rangeAt(this.place), this.options)) {
      keys.push(keyFromRaw(this.rangeAt(this.place).start));
      this.place++;
    }
    const { snapshot, statistics } = this.source;
    const { keyOnly } = this.options;
    this.getter ??= new PointGetter(snapshot, statistics, this.point, { keyOnly });
    this.getter.getMany(keys).forEach((pair, i) => {
      if (pair === undefined) return;
      take(pairs, pair);
      this.count(from + i, 1);
    });
  }

  private readRange(sink: PairSink, { start, end }: KeyRange, count: number): void {
    const { desc, keyOnly } = this.options;
    this.scan ??= this.openScan(
      this.source,
      this.remaining ?? {
        lower: keyFromRaw(start),
        upper: keyFromRaw(end),
        reverse: desc,
        keyOnly,
      },
      this.point,
    );
    this.remaining = undefined;
    const before = sink.length;
    if (this.scan.stepInto === undefined) {
      const rows = this.scan.step(ENTRIES_PER_STEP, count);
      for (const pair of pairsOf(this.source, rows, keyOnly)) take(sink.pairs, pair);
    } else this.scan.stepInto(ENTRIES_PER_STEP, count, sink);
    this.count(this.place, sink.length - before);
    if (!this.scan.done) return;
    this.sawNewest &&= this.scan.sawNewest === true;
    this.scan.close();
    this.scan = undefined;
    this.place++;
  }

  private count(place: number, pairs: number): void {
    const range = this.order[place] as number;
    this.counts[range] = (this.counts[range] as number) + pairs;
  }
}

function take(pairs: PairBlock, pair: ReadPair): void {
  if ("error" in pair) throw new RangeReadError(pair.error);
  pairs.pushPair(pair.key, pair.value, pair.commitTs);
}

/**
 * Takes the rows of a scan: by the decoder of the request, or into a block of pairs; values as they lie,
 * what is unusual by way of a pair.
 */
class PairSink implements RowSink {
  readonly pairs = new PairBlock();
  /** The last key that the decoder took, encoded. */
  decodedLast: Uint8Array | undefined;
  private decoded = 0;

  constructor(
    private readonly source: ReadSource,
    private readonly options: PairSourceOptions,
  ) {}

  get length(): number {
    return this.pairs.length + this.decoded;
  }

  pushRows(kernels: Kernels, rows: number, count: number): boolean {
    // A batch is either decoded or pairs.
    if (this.pairs.length > 0) return false;
    if (this.options.decoder?.decode(kernels, rows, count) !== true) return false;
    const { u32, u8 } = kernels.arena;
    const last = (rows + (count - 1) * MVCC_ROW_BYTES) >>> 2;
    const key = u32[last + MVCC_ROW_KEY_PTR / 4] as number;
    this.decodedLast = u8.slice(key, key + (u32[last + MVCC_ROW_KEY_LENGTH / 4] as number));
    this.decoded = count;
    return true;
  }

  push(row: VersionRow): void {
    assert(this.decoded === 0, "the scan returns after decoded rows");
    const { keyOnly } = this.options;
    for (const pair of pairsOf(this.source, [row], keyOnly)) take(this.pairs, pair);
  }

  pushValue(
    bytes: Uint8Array,
    keyAt: number,
    keyLength: number,
    valueAt: number,
    valueLength: number,
    commitTs: bigint,
  ): void {
    this.pairs.pushValue(bytes, keyAt, keyLength, valueAt, valueLength, commitTs);
  }
}
