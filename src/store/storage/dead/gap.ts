/** Reads how far a range is dead, from the end at which a scan enters it. It changes nothing. */
import { compareBytes, type KeyRange, KIB } from "../../../base/index.js";
import type { Entries, Iter, Snapshot } from "../../../engine/index.js";
import { isVersionOf } from "../../../format/codec/index.js";
import { TS_BYTES } from "../../mvcc/index.js";
import { entriesOf, type KeyRules } from "./rules.js";
import { before } from "./span.js";
import type { ScanScope } from "./table.js";

/** A range that holds no live key. It may be empty. */
export interface Gap {
  readonly range: KeyRange;
  /** From when on all its keys are dead. */
  readonly time: bigint;
  /** Dead entries that were read. The engine does not show those that were deleted from it. */
  readonly entries: number;
  /** What follows: the entries of a key that may be alive, entries that were not read, or the end. */
  readonly next: KeyRange | "unread" | "end";
  /** Whether the read has met a thin page of the range cache, which serves scans but not this read. */
  readonly isThin: boolean;
}

const BLOCK_BYTES = 256 * KIB;
/** A key counts as alive if so many of its newest records are locks and rollbacks. */
const UNDECIDED_MAX = 256;

/** Reads about `entriesMax` entries. Throws what the engine throws, and for damaged entries. */
export function readGap(snapshot: Snapshot, scope: ScanScope, entriesMax: number): Gap {
  const { list, range } = scope;
  const options = { lower: range.start, upper: range.end, fillCache: false };
  const iter = snapshot.iterate(list.rules.cf, options);
  try {
    return new GapReader(iter, scope).read(entriesMax);
  } finally {
    iter.close();
  }
}

class GapReader {
  private readonly rules: KeyRules;
  private time = 0n;

  constructor(
    private readonly iter: Iter,
    private readonly scope: ScanScope,
  ) {
    this.rules = scope.list.rules;
  }

  read(entriesMax: number): Gap {
    const { iter } = this;
    const { range, reverse } = this.scope;
    if (!(reverse ? iter.seekToLast() : iter.seekToFirst())) return this.toEnd(0);
    // The first key is judged alone. A live one needs no step into the next gap, and a long one fills no block.
    const first = entriesOf(this.rules, iter.key());
    if (reverse && this.rules.isVersioned) iter.seek(first.start);
    const isWhole = compareBytes(range.start, first.start) <= 0 && compareBytes(first.end, range.end) <= 0;
    if (!isWhole || !this.isDeadHere(first)) return this.upTo(first, 0, first);
    if (!this.rules.isVersioned) iter.take(1, 1, reverse);
    else if (reverse) iter.seekForPrev(first.start);
    else iter.seek(first.end);
    return iter.valid ? this.readBlock(iter.take(entriesMax, BLOCK_BYTES, reverse)) : this.toEnd(1);
  }

  /** Leaves the block's last key to the next read, because its versions may go on, even beyond the range. */
  private readBlock(block: Entries): Gap {
    const { keys } = block;
    for (let from = 0; ;) {
      const key = keys[from] as Uint8Array;
      const userKey = key.subarray(0, key.length - TS_BYTES);
      let to = from + 1;
      if (this.rules.isVersioned) {
        while (to < keys.length && isVersionOf(keys[to] as Uint8Array, userKey)) to++;
      }
      if (to === keys.length || !this.isDeadIn(block, from, to)) {
        const place = entriesOf(this.rules, key);
        return this.upTo(place, 1 + from, to === keys.length ? "unread" : place);
      }
      from = to;
    }
  }

  /** Judges the key at whose newest entry the iterator stands. */
  private isDeadHere({ end }: KeyRange): boolean {
    const { iter } = this;
    for (let read = 0; read < UNDECIDED_MAX; read++) {
      const isDead = this.judge(iter.key(), iter.value());
      if (isDead !== undefined) return isDead;
      if (!iter.next() || compareBytes(iter.key(), end) >= 0) return true;
    }
    return false;
  }

  private isDeadIn({ keys, values }: Entries, from: number, to: number): boolean {
    for (let newer = 0; newer < to - from; newer++) {
      const at = this.scope.reverse ? to - 1 - newer : from + newer;
      const isDead = this.judge(keys[at] as Uint8Array, values[at] as Uint8Array);
      if (isDead !== undefined) return isDead;
    }
    return true;
  }

  /** Returns whether an entry makes its key dead; undefined if the older ones decide. */
  private judge(key: Uint8Array, value: Uint8Array): boolean | undefined {
    const { deadFrom, hidesOlder } = this.rules.judge(key, value, this.scope.time);
    if (deadFrom === undefined || deadFrom > this.scope.time) return false;
    if (deadFrom > this.time) this.time = deadFrom;
    return hidesOlder ? true : undefined;
  }

  private get isThin(): boolean {
    return this.iter.hasPassedVersions === true;
  }

  private upTo(place: KeyRange, entries: number, next: Gap["next"]): Gap {
    const { range, reverse } = this.scope;
    return { range: before(range, place, reverse), time: this.time, entries, next, isThin: this.isThin };
  }

  private toEnd(entries: number): Gap {
    return { range: this.scope.range, time: this.time, entries, next: "end", isThin: this.isThin };
  }
}
