/**
 * An iterator that leaves dead spans out. Each stretch between two spans gets an iterator of the engine with
 * those bounds, so that not even a step after its last entry runs into a span. Hot path.
 */
import { assert, compareBytes, type KeyRange, nextKey, overlap } from "../../../base/index.js";
import type {
  ArenaSeek,
  ArenaTake,
  ArenaTakeResult,
  Entries,
  Iter,
  IterOptions,
  Snapshot,
} from "../../../engine/index.js";
import { before, beyond, isEmpty, partFor, type ReadPoint } from "./span.js";
import type { SpanList } from "./span_list.js";

/** A stretch ends after so many spans that are too new for its reader, who may never get that far. */
const USELESS_SPANS_MAX = 8;

/** See Iter in engine/types.ts, but `take` and `takeArena` also end with a stretch. */
export class SkippingIter implements Iter {
  private readonly bounds: KeyRange;
  private stretch: KeyRange;
  private inner: Iter | undefined;

  /** `reader` has the read point of `snapshot`. Both bounds of `options` are keys. */
  constructor(
    private readonly snapshot: Snapshot,
    private readonly list: SpanList,
    private readonly reader: ReadPoint,
    private readonly options: IterOptions,
  ) {
    this.bounds = { start: options.lower, end: options.upper };
    this.stretch = this.bounds;
  }

  get valid(): boolean {
    return this.inner?.valid === true;
  }

  get hasPassedVersions(): boolean {
    return this.inner?.hasPassedVersions === true;
  }

  seekToFirst(): boolean {
    return this.enter(this.bounds, false);
  }

  seekToLast(): boolean {
    return this.enter(this.bounds, true);
  }

  seek(target: Uint8Array): boolean {
    const { bounds } = this;
    if (this.isInStretch(target)) return this.current.seek(target) || this.leave(false);
    return this.enter(overlap(bounds, { start: target.slice(), end: bounds.end }), false);
  }

  seekForPrev(target: Uint8Array): boolean {
    const { bounds } = this;
    if (this.isInStretch(target)) return this.current.seekForPrev(target) || this.leave(true);
    return this.enter(overlap(bounds, { start: bounds.start, end: nextKey(target) }), true);
  }

  next(): boolean {
    return this.valid && (this.current.next() || this.leave(false));
  }

  prev(): boolean {
    return this.valid && (this.current.prev() || this.leave(true));
  }

  key(): Uint8Array {
    return this.current.key();
  }

  value(): Uint8Array {
    return this.current.value();
  }

  take(maxItems: number, maxBytes: number, reverse = false): Entries {
    if (!this.valid) return { keys: [], values: [] };
    const entries = this.current.take(maxItems, maxBytes, reverse);
    if (!this.valid) this.leave(reverse);
    return entries;
  }

  takeArena(request: ArenaTake): ArenaTakeResult {
    if (!this.valid) return { items: 0, outUsedEnd: request.out };
    const taken = this.current.takeArena(request);
    if (!this.valid) this.leave(request.reverse);
    return taken;
  }

  seekArena(_request: ArenaSeek): ArenaTakeResult {
    assert(false, "only scans pass over dead spans");
  }

  close(): void {
    this.inner?.close();
    this.inner = undefined;
  }

  private get current(): Iter {
    assert(this.inner !== undefined, "the iterator has a position");
    return this.inner;
  }

  private isInStretch(key: Uint8Array): boolean {
    const { start, end } = this.stretch;
    return this.inner !== undefined && compareBytes(start, key) <= 0 && compareBytes(key, end) < 0;
  }

  private leave(reverse: boolean): boolean {
    // After a miss the end of the stretch may be made up, and the read runs again.
    if (this.snapshot.cold?.isInVain === true) return false;
    return this.enter(beyond(this.bounds, this.stretch, reverse), reverse);
  }

  /** Goes to the first entry of `range` that lies in no span. */
  private enter(range: KeyRange, reverse: boolean): boolean {
    this.close();
    for (let rest = range; !isEmpty(rest);) {
      const dead = this.firstDead(rest, reverse);
      const stretch = dead === undefined ? rest : before(rest, dead, reverse);
      if (!isEmpty(stretch) && this.open(stretch, reverse)) return true;
      if (dead === undefined || this.snapshot.cold?.isInVain === true) break;
      rest = beyond(rest, dead, reverse);
    }
    return false;
  }

  private open(stretch: KeyRange, reverse: boolean): boolean {
    const { start: lower, end: upper } = stretch;
    const { fillCache = true, ignores, keysOnly = false, visibleAt } = this.options;
    const options = { lower, upper, keysOnly, fillCache, ignores, visibleAt, followsDeleted: true };
    this.close();
    this.stretch = stretch;
    this.inner = this.snapshot.iterate(this.list.rules.cf, options);
    return reverse ? this.inner.seekToLast() : this.inner.seekToFirst();
  }

  /** Returns the first part of `range` that the reader may pass over, or an empty one where the search ends. */
  private firstDead(range: KeyRange, reverse: boolean): KeyRange | undefined {
    let rest = range;
    for (let useless = 0; useless < USELESS_SPANS_MAX; useless++) {
      const span = this.list.first(rest, reverse);
      if (span === undefined) return undefined;
      const part = partFor(span, this.reader, rest, reverse);
      if (part !== undefined) return part;
      rest = beyond(rest, span, reverse);
    }
    const edge = reverse ? rest.end : rest.start;
    return { start: edge, end: edge };
  }
}
