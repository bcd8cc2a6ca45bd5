/**
 * Tells the scan of a watch which keys of a region it can skip. The *last event* of a key is the commit of its newest
 * change, or the expiry of that value if it is later. A watch gets no row of a key whose last event is not above its
 * checkpoint. So each block of keys has an upper bound of their last events, and lists the keys above it.
 *
 * A survey (scan.ts) makes a block from a snapshot, and the delegate adds every version that is written later. Removals
 * are not followed: GC and range deletes uncover no older value, so they only leave a bound too high.
 */
import { assert, spanHolds, type TextSpan } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import type { FeedQuota } from "./channel.js";
import type { KeyChange } from "./records.js";

/** A survey ends a block after so many keys. */
export const BLOCK_KEYS = 1024;
/** A block that writes may have grown beyond this is dropped, and the next watch surveys its keys again. */
export const BLOCK_KEYS_MAX = 4 * BLOCK_KEYS;
/**
 * A block lists at least so many keys before the earliest leave the list and raise the bound. A scan reads so many
 * single keys at about the cost of the whole block, so nothing jumps where the list ends.
 */
const LISTED_KEYS = BLOCK_KEYS / 8;
/** The list grows by this share before it is cut back, so that several writes share the sort. */
const LISTED_SLACK = 1 / 4;
/** With more, the summary starts empty again. */
const BLOCKS_MAX = 8192;
/** What they take in memory besides their keys, bytes. */
const BLOCK_OVERHEAD_BYTES = 512;
const LISTED_OVERHEAD_BYTES = 160;

/** An encoded key. None of its changes is newer than `commitTs`, and usually its newest is at that timestamp. */
export interface SingleKey {
  readonly key: string;
  readonly commitTs: bigint;
}

/** What a scan reads: a span, or the versions of one key. */
export type ScanPart = TextSpan | SingleKey;

interface ListedKey extends SingleKey {
  /** At least its last event. */
  readonly ts: bigint;
}

export interface ScanPlan {
  /** In key order, without overlaps. */
  readonly parts: readonly ScanPart[];
  /** At least the number of their keys; infinite if that is not known. */
  readonly keysCount: number;
}

class Block implements TextSpan {
  /** Invariant: no key has its last event above this, unless it is listed with at least that timestamp. */
  boundTs: bigint;
  readonly listed = new Map<string, ListedKey>();
  /** No key is listed with a greater timestamp. */
  listedTs = 0n;
  newest: KeyChange | undefined;
  /** Each write counts as a new key. */
  keysCount = 0;
  sizeBytes: number;

  /** The survey may have left out keys whose last event is not above `sinceTs`. */
  constructor(
    readonly start: string,
    readonly end: string,
    readonly sinceTs: bigint,
    private readonly listedKeys: number,
  ) {
    this.boundTs = sinceTs;
    this.sizeBytes = BLOCK_OVERHEAD_BYTES + start.length + end.length;
  }

  /** `isNewest` if the key has no later change. A bulk load can write a version below those that the key has. */
  add(change: KeyChange, isNewest = false): void {
    const { commitTs, expiresTs, key } = change;
    this.keysCount++;
    if (commitTs > (this.newest?.commitTs ?? 0n)) this.newest = change;
    const known = this.listed.get(key);
    const ts = later(later(expiresTs, commitTs), known?.ts ?? 0n);
    if (ts <= this.boundTs) return;
    if (ts > this.listedTs) this.listedTs = ts;
    this.listed.set(key, { key, ts, commitTs: isNewest ? commitTs : later(commitTs, known?.commitTs ?? this.boundTs) });
    if (known === undefined) this.sizeBytes += LISTED_OVERHEAD_BYTES + key.length;
    if (this.listed.size > this.listedKeys * (1 + LISTED_SLACK)) this.unlistEarliest();
  }

  private unlistEarliest(): void {
    const ascending = BigUint64Array.from(this.listed.values(), ({ ts }) => ts).sort();
    this.boundTs = ascending.at(-1 - this.listedKeys) as bigint;
    this.listed.forEach(({ ts }, key) => {
      if (ts > this.boundTs) return;
      this.listed.delete(key);
      this.sizeBytes -= LISTED_OVERHEAD_BYTES + key.length;
    });
  }
}

/** The summary of one kind of keys, transactional or raw. */
export class KeySummary {
  /** In key order, without overlaps. Nothing is known of the keys between them. */
  private readonly blocks: Block[] = [];
  /** The span that is being surveyed, with the writes that its snapshot may lack. */
  private draft: { readonly span: TextSpan; readonly writes: KeyChange[] } | undefined;
  private _sizeBytes = 0;

  constructor(
    private readonly quota: FeedQuota,
    private readonly listedKeys = LISTED_KEYS,
  ) {}

  get sizeBytes(): number {
    return this._sizeBytes;
  }

  get needsWrites(): boolean {
    return this.blocks.length > 0 || this.draft !== undefined;
  }

  onWrite(change: KeyChange): void {
    const { draft } = this;
    if (draft !== undefined && spanHolds(draft.span, change.key)) {
      if (draft.writes.push(change) > BLOCK_KEYS_MAX) this.dropDraft();
    }
    const at = this.firstEndingAfter(change.key);
    const block = this.blocks[at];
    if (block === undefined || change.key < block.start) return;
    const { sizeBytes } = block;
    block.add(change);
    this.count(block.sizeBytes - sizeBytes);
    if (block.keysCount > BLOCK_KEYS_MAX) this.drop(at, 1);
  }

  /**
   * Returns the first part of `span`, from `from` on, that needs a survey for a watch at `checkpointTs`. That includes
   * a block across an end of the span, which each such watch would have to read. A span inside one block needs none.
   */
  firstGap(span: TextSpan, checkpointTs: bigint, from = span.start): TextSpan | undefined {
    let start = from;
    for (let at = this.firstEndingAfter(start); start < span.end; at++) {
      const block = this.blocks[at];
      if (block === undefined) return { start, end: span.end };
      if (start < block.start) return { start, end: earlier(block.start, span.end) };
      const isUsable = covers(span, block) ? block.sinceTs <= checkpointTs : covers(block, span);
      if (!isUsable) return { start, end: earlier(block.end, span.end) };
      start = block.end;
    }
    return undefined;
  }

  /** Call it in the turn of the survey's snapshot: each write is then in that snapshot, or is yet to come here. */
  beginDraft(gap: TextSpan): void {
    assert(this.draft === undefined, "a summary has one survey at a time");
    this.draft = { span: gap, writes: [] };
  }

  /** Makes a block of the draft's keys before `end`, from the newest change of each. */
  finishDraft(end: string, sinceTs: bigint, changes: readonly KeyChange[]): void {
    const { blocks, draft } = this;
    if (draft === undefined) return;
    this.dropDraft();
    const block = new Block(draft.span.start, end, sinceTs, this.listedKeys);
    for (const change of changes) block.add(change, true);
    for (const change of draft.writes) if (change.key < end) block.add(change);
    if (blocks.length >= BLOCKS_MAX) this.clear();
    const at = this.firstEndingAfter(block.start);
    this.drop(at, this.overlapping(block).length);
    blocks.splice(at, 0, block);
    this.count(block.sizeBytes);
  }

  dropDraft(): void {
    this.draft = undefined;
  }

  /**
   * Returns a function that plans the scan of a snapshot of this turn. Call that once all writes of the snapshot have
   * come here. It ignores blocks that are made meanwhile: their surveys may miss versions that GC has removed since.
   */
  planner(span: TextSpan, checkpointTs: bigint): () => ScanPlan {
    const blocks = this.overlapping(span);
    return () => planOf(blocks, span, checkpointTs);
  }

  /** Gives its memory back. */
  clear(): void {
    this.drop(0, this.blocks.length);
  }

  private drop(at: number, count: number): void {
    for (const block of this.blocks.splice(at, count)) {
      // A planner may still have the block, which gets no more writes.
      block.boundTs = TS_MAX;
      this.count(-block.sizeBytes);
    }
  }

  private overlapping({ start, end }: TextSpan): Block[] {
    const last = this.firstEndingAfter(end);
    const isCut = (this.blocks[last]?.start ?? end) < end;
    return this.blocks.slice(this.firstEndingAfter(start), isCut ? last + 1 : last);
  }

  private firstEndingAfter(key: string): number {
    let [low, high] = [0, this.blocks.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.blocks[middle] as Block).end > key) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  private count(bytes: number): void {
    this._sizeBytes += bytes;
    this.quota.add(bytes);
  }
}

function earlier(a: string, b: string): string {
  return a < b ? a : b;
}

function later(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

function covers(outer: TextSpan, inner: TextSpan): boolean {
  return outer.start <= inner.start && inner.end <= outer.end;
}

function planOf(blocks: readonly Block[], span: TextSpan, checkpointTs: bigint): ScanPlan {
  const skipped: Block[] = [];
  // A watch is told the newest version of its range, so the scan reads that key too.
  let newest: KeyChange | undefined;
  let [keysCount, known] = [0, span.start];
  for (const block of blocks) {
    if (known < block.start) keysCount = Number.POSITIVE_INFINITY;
    known = block.end;
    if (block.boundTs <= checkpointTs && covers(span, block)) {
      skipped.push(block);
      if ((block.newest?.commitTs ?? 0n) > (newest?.commitTs ?? 0n)) newest = block.newest;
    } else keysCount += block.keysCount;
  }
  if (known < span.end) keysCount = Number.POSITIVE_INFINITY;

  const parts: ScanPart[] = [];
  let { start } = span;
  for (const block of skipped) {
    if (start < block.start) parts.push({ start, end: block.start });
    start = block.end;
    const witness = block.newest === newest ? newest?.key : undefined;
    if (witness === undefined && block.listedTs <= checkpointTs) continue;
    const keys: SingleKey[] = witness === undefined ? [] : [{ key: witness, commitTs: TS_MAX }];
    for (const listed of block.listed.values())
      if (listed.ts > checkpointTs && listed.key !== witness) keys.push(listed);
    parts.push(...keys.sort((a, b) => (a.key < b.key ? -1 : 1)));
    keysCount += keys.length;
  }
  if (start < span.end) parts.push({ start, end: span.end });
  return { parts, keysCount };
}
