/**
 * Pins replace snapshot handles, which the binding does not have. A pin is a forward and a reverse
 * iterator that see the same state; scans share the two iterators.
 *
 * While no native write is running, two iterators created one after the other see the same state.
 * Otherwise a write may take effect between them: forward would see the state before it, reverse
 * the state after it. So every native write carries a marker record with a new value, and a new
 * pair is created until both iterators show the same marker.
 *
 * A seek for an absent key passes all deleted entries up to the next live one, and the lock CF holds
 * little else. So point reads ask the newest state, and seek only the keys that were written since the pin.
 */

import { assert, compareBytes, EMPTY_BYTES, equalBytes, rethrowAssertion, TikvError } from "../../base/index.js";
import { MARKER_KEY } from "./markers.js";
import type { NativeDb, NativeIterator } from "./native.js";
import { type Part, withBytes } from "./text_bytes.js";

/** Most attempts to open a pin during writes; usually one or two are enough. */
const PIN_TRIES_MAX = 100;

/** The methods of a native iterator that a cursor uses. */
export type NativeCursor = Pick<NativeIterator, "seek" | "next" | "end">;

/**
 * One direction of a pin: a native iterator with its position and the entries that it has read
 * ahead. After an error it has no position until the next `seek`: RocksDB aborts the process when a
 * failed iterator is moved.
 */
export class Cursor {
  readonly reverse: boolean;
  private readonly native: NativeCursor;
  /** All strings or all bytes. */
  private pairs: Part[] = [];
  private finished = false;
  /** Whether nothing was read since the last native seek. */
  private sought = false;
  private failure: unknown;
  /** The key taken last; the next entries are in `pairs`, then in `native`. */
  private lastKey: Uint8Array | undefined;
  /** The target of the last native seek. Until an entry is taken, none lies between it and the next one. */
  private gapStart: Uint8Array | undefined;

  constructor(native: NativeCursor, reverse: boolean) {
    this.native = native;
    this.reverse = reverse;
  }

  /**
   * Moves so that `peek` returns the first entry at or after `start`; with `!inclusive` only after
   * it. `start` must lie between the markers.
   */
  async seek(start: Uint8Array, inclusive: boolean): Promise<void> {
    const lastKey = this.lastKey;
    if (!inclusive && lastKey !== undefined && equalBytes(lastKey, start)) return;
    if (!this.standsAt(start)) {
      this.native.seek(start);
      this.pairs = [];
      this.finished = false;
      this.sought = true;
      this.failure = undefined;
      this.lastKey = undefined;
      this.gapStart = new Uint8Array(start);
    }
    if (inclusive) return;
    if (!(await this.fill())) return;
    const first = this.peekNow() as Uint8Array;
    if (equalBytes(first, start)) this.take();
  }

  /**
   * Returns whether a seek for `start` would find the entry that comes next anyway. That seek is left out: it would
   * pass the rest of the gap again, with all entries that are deleted or newer than the pin, and block the worker.
   */
  standsAt(start: Uint8Array): boolean {
    const { gapStart, reverse } = this;
    if (gapStart === undefined || this.lastKey !== undefined) return false;
    const next = this.peekNow();
    if (next === undefined) return false;
    const [low, high] = reverse ? [next, gapStart] : [gapStart, next];
    return compareBytes(low, start) <= 0 && compareBytes(start, high) <= 0;
  }

  /** Returns the key of the next entry without moving; undefined at the end. */
  async peek(): Promise<Uint8Array | undefined> {
    return (await this.fill()) ? this.peekNow() : undefined;
  }

  /** Returns the key of the next entry if it has already been read ahead. */
  peekNow(): Uint8Array | undefined {
    if (typeof this.pairs[0] === "string") this.pairs = withBytes(this.pairs);
    return this.pairs[this.pairs.length - 1] as Uint8Array | undefined;
  }

  /** Moves past the entry that `peek` returned, and returns its value. */
  take(): Uint8Array {
    assert(this.pairs.length >= 2, "peek() returned an entry before take()");
    this.lastKey = this.pairs.pop() as Uint8Array;
    return this.pairs.pop() as Uint8Array;
  }

  /**
   * Moves past all entries of a native chunk if `accepts` their number and last key. Returns them as the binding
   * made them, last one first, which saves a long scan a copy and two objects for each.
   */
  async takeChunk(accepts: (count: number, lastKey: Uint8Array) => boolean): Promise<Part[] | undefined> {
    if (!(await this.fill())) return undefined;
    const { pairs } = this;
    const lastKey = withBytes(pairs.slice(1, 2))[0] as Uint8Array;
    if (!accepts(pairs.length / 2, lastKey)) return undefined;
    this.lastKey = lastKey;
    this.pairs = [];
    return pairs;
  }

  end(): Promise<void> {
    return this.native.end();
  }

  private async fill(): Promise<boolean> {
    while (this.pairs.length === 0) {
      if (this.failure !== undefined) throw this.failure;
      if (this.finished) return false;
      try {
        await this.readOn();
      } catch (error) {
        rethrowAssertion(error);
        this.failure = error;
        this.lastKey = undefined;
      }
    }
    return true;
  }

  private async readOn(): Promise<void> {
    const chunk = await this.native.next();
    this.pairs = chunk.reversedPairs;
    this.finished = chunk.finished;
    if (this.sought && this.pairs.length === 0) throw unreadableBlock();
    this.sought = false;
  }
}

export function unreadableBlock(): TikvError {
  const text = "a seek found neither an entry nor the end: a block of a table cannot be read";
  return new TikvError("RUTILE:Engine:Corruption", text);
}

export interface Pin {
  readonly forward: Cursor;
  readonly reverse: Cursor;
  /** The marker of its state. */
  marker: Uint8Array;
}

/** The methods of the database that pins use. */
export interface PinnedDb extends Pick<NativeDb, "getMany"> {
  iterator(reverse: boolean): NativeCursor;
}

export class Pins {
  private readonly db: PinnedDb;
  private readonly open = new Map<number, Pin>();
  /** For each pin that is in use: resolves when its last user is done. */
  private readonly lastUses = new Map<number, Promise<void>>();

  /** `mayHaveChanged` must know of a write before that starts. */
  constructor(
    db: PinnedDb,
    private readonly mayHaveChanged: (key: Uint8Array, marker: Uint8Array) => boolean,
  ) {
    this.db = db;
  }

  /** Opens a pin while no native write is running. `marker` is that of the last one. */
  pin(id: number, marker: Uint8Array): void {
    this.open.set(id, this.take(marker));
  }

  /** Opens a pin at any time: retries until both iterators show the same marker. */
  async pinDuringWrite(id: number): Promise<void> {
    for (let tries = 0; tries < PIN_TRIES_MAX; tries++) {
      const pin = this.take(EMPTY_BYTES);
      let same = false;
      try {
        const markers = await Promise.all([markerOf(pin.forward), markerOf(pin.reverse)]);
        same = equalBytes(...markers);
        pin.marker = markers[0];
      } finally {
        if (same) this.open.set(id, pin);
        else await endPin(pin);
      }
      if (same) return;
    }
    throw new TikvError("KV:Engine:Engine", "writes fell between the iterators of every snapshot");
  }

  /** Calls `use` when the earlier users of a pin are done, because they share its cursors. */
  exclusively<T>(id: number, use: () => Promise<T>): Promise<T> {
    const result = this.lastUses.get(id)?.then(use) ?? use();
    const leave = (): void => {
      if (this.lastUses.get(id) === done) this.lastUses.delete(id);
    };
    // Assertions: the caller gets `result`.
    const done = result.then(leave, leave);
    this.lastUses.set(id, done);
    return result;
  }

  get(id: number): Pin {
    const pin = this.open.get(id);
    if (pin === undefined) throw new TikvError("KV:Engine:Engine", "the snapshot could not be opened");
    return pin;
  }

  /** Returns whether a forward seek on a pin would cost nothing at present. */
  standsAt(id: number, key: Uint8Array): boolean {
    return this.open.get(id)?.forward.standsAt(key) === true;
  }

  /** Returns the values of `keys` in the state of a pin. */
  async getMany(id: number, keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const { forward, marker } = this.get(id);
    // The binding reads all keys of one call from one state.
    const values = await this.db.getMany([...keys, MARKER_KEY]);
    if (equalBytes(values.pop() ?? EMPTY_BYTES, marker)) return values;
    for (const [i, key] of keys.entries()) {
      if (equalBytes(key, MARKER_KEY)) values[i] = marker;
      else if (this.mayHaveChanged(key, marker)) values[i] = await seekValue(forward, key);
    }
    return values;
  }

  async unpin(id: number): Promise<void> {
    const pin = this.open.get(id);
    this.open.delete(id);
    if (pin !== undefined) await endPin(pin);
  }

  private take(marker: Uint8Array): Pin {
    const forward = new Cursor(this.db.iterator(false), false);
    return { forward, reverse: new Cursor(this.db.iterator(true), true), marker };
  }
}

async function seekValue(cursor: Cursor, key: Uint8Array): Promise<Uint8Array | undefined> {
  await cursor.seek(key, true);
  const found = await cursor.peek();
  return found !== undefined && equalBytes(found, key) ? cursor.take() : undefined;
}

async function endPin(pin: Pin): Promise<void> {
  await Promise.all([pin.forward.end(), pin.reverse.end()]);
}

async function markerOf(cursor: Cursor): Promise<Uint8Array> {
  const marker = await seekValue(cursor, MARKER_KEY);
  assert(marker !== undefined, "the marker exists");
  return marker;
}
