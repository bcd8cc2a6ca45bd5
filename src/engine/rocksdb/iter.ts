/**
 * An iterator of the bundled engine. It gets entries from the worker in chunks, which grow
 * while the caller moves one entry at a time. Its position is an entry of the chunk, or the end
 * after the last one. The worker keeps no state for it except the read-ahead of the pin; each
 * request names the key from which to continue. Hot path.
 */

import { assert, compareBytes, EMPTY_BYTES, U32_MAX } from "../../base/index.js";
import { arenaView } from "../arena_get.js";
import { ARENA_ENTRY_BYTES, checkArenaSeek, checkArenaTake } from "../arena_take.js";
import { cfKey, cfUpperBound } from "../cf.js";
import { FrameReader, type FrameWriter } from "../frame.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaSeek, ArenaTake, ArenaTakeResult, CfName, Entries, Iter, IterOptions } from "../types.js";
import type { RocksdbBridge } from "./bridge.js";
import {
  OP_SCAN,
  OP_SEEK_MANY,
  SCAN_AT_END,
  SCAN_INCLUSIVE,
  SCAN_KEYS_ONLY,
  SCAN_LOOKAHEAD,
  SCAN_OPEN_PIN,
  SCAN_REVERSE,
} from "./protocol.js";

/**
 * A pinned state of the database. Invariant: if not opened, no write was sent since it was taken.
 */
export interface PinRef {
  readonly id: number;
  opened: boolean;
  /** Whether the newest state is still this state. */
  newest: boolean;
  /** Number of open snapshots that use it. */
  snapshots: number;
}

/** What iterators need of the engine's snapshots. */
export interface PinOwner {
  readonly bridge: RocksdbBridge;
  readonly frame: FrameWriter;
  readonly handles: OpenHandles;
  beforeRead(pin: PinRef): void;
}

/**
 * Entries that single moves read ahead: the first number, and the most; it grows by a factor of 8.
 */
const AHEAD_FIRST = 8;
const AHEAD_MAX = 512;
const AHEAD_BYTES = 256 * 1024;
/** Numbers in `places` for each entry. */
const PLACES = 4;

/** See Iter in engine/types.ts. */
export class RocksdbIter implements Iter {
  private readonly owner: PinOwner;
  private readonly pin: PinRef;
  private readonly onClose: () => void;
  private readonly cf: CfName;
  /** Bounds with the CF prefix byte. */
  private readonly lower: Uint8Array;
  private readonly upper: Uint8Array;
  private readonly keysOnly: boolean;
  /** The chunk: a copy of the worker's answer, with entries in the direction of `reverse`. */
  private chunk = EMPTY_BYTES;
  /** For each entry: where its key begins and ends, with the prefix byte, and where its value does. */
  private places: number[] = [];
  /** Index of the current entry's first place. */
  private at = 0;
  private reverse = false;
  /** Whether no entry follows the chunk within the bounds. */
  private atEnd = true;
  private ahead = AHEAD_FIRST;
  private closed = false;

  constructor(owner: PinOwner, pin: PinRef, cf: CfName, options: IterOptions, onClose: () => void) {
    this.owner = owner;
    this.pin = pin;
    this.cf = cf;
    this.lower = cfKey(cf, options.lower);
    this.upper = cfUpperBound(cf, options.upper);
    this.keysOnly = options.keysOnly === true;
    this.onClose = onClose;
    owner.handles.iterators++;
  }

  get valid(): boolean {
    return this.at < this.places.length;
  }

  seekToFirst(): boolean {
    return this.start(this.lower, true, false);
  }

  seekToLast(): boolean {
    return this.start(this.upper, false, true);
  }

  seek(target: Uint8Array): boolean {
    const key = cfKey(this.cf, target);
    return this.start(compareBytes(key, this.lower) < 0 ? this.lower : key, true, false);
  }

  seekForPrev(target: Uint8Array): boolean {
    const key = cfKey(this.cf, target);
    if (compareBytes(key, this.upper) >= 0) return this.seekToLast();
    return this.start(key, true, true);
  }

  next(): boolean {
    return this.move(false);
  }

  prev(): boolean {
    return this.move(true);
  }

  key(): Uint8Array {
    assert(this.valid, "key() of a valid iterator");
    return this.chunk.slice(this.place(0) + 1, this.place(1));
  }

  value(): Uint8Array {
    assert(this.valid, "value() of a valid iterator");
    return this.chunk.slice(this.place(2), this.place(3));
  }

  take(maxItems: number, maxBytes: number, reverse = false): Entries {
    assert(!this.closed, "the iterator is open");
    const keys: Uint8Array[] = [];
    const values: Uint8Array[] = [];
    let bytes = 0;
    while (this.valid && keys.length < maxItems && bytes < maxBytes) {
      const key = this.chunk.subarray(this.place(0) + 1, this.place(1));
      const value = this.chunk.subarray(this.place(2), this.place(3));
      keys.push(key);
      values.push(value);
      bytes += key.length + value.length;
      this.advance(reverse, maxItems - keys.length, maxBytes - bytes);
    }
    return { keys, values };
  }

  takeArena(request: ArenaTake): ArenaTakeResult {
    assert(!this.closed, "the iterator is open");
    checkArenaTake(request);
    const { itemsMax, memory, outEnd, reverse } = request;
    const view = arenaView(memory);
    let end = request.out;
    let items = 0;
    for (let row = request.table; this.valid && items < itemsMax; row += ARENA_ENTRY_BYTES) {
      const keyLength = this.place(1) - this.place(0);
      const valueLength = this.place(3) - this.place(2);
      if (end + keyLength + valueLength > outEnd) break;
      memory.set(this.chunk.subarray(this.place(0), this.place(1)), end);
      memory.set(this.chunk.subarray(this.place(2), this.place(3)), end + keyLength);
      view.setUint32(row, end, true);
      view.setUint32(row + 4, keyLength, true);
      view.setUint32(row + 8, end + keyLength, true);
      view.setUint32(row + 12, valueLength, true);
      end += keyLength + valueLength;
      items++;
      this.advance(reverse, itemsMax - items, outEnd - end);
    }
    return { items, outUsedEnd: end };
  }

  seekArena(request: ArenaSeek): ArenaTakeResult {
    assert(!this.closed, "the iterator is open");
    checkArenaSeek(request);
    const { memory, count, keyTable, table, outEnd } = request;
    const view = arenaView(memory);
    this.clear();
    const frame = this.request(OP_SEEK_MANY, 0)
      .u32(outEnd - request.out)
      .sized(this.upper)
      .u32(count);
    for (let item = 0; item < count; item++) {
      const at = view.getUint32(keyTable + item * 8, true);
      const key = memory.subarray(at, at + view.getUint32(keyTable + item * 8 + 4, true));
      frame.sized(compareBytes(key, this.lower) < 0 ? this.lower : key);
    }
    const answer = new FrameReader(this.ask(frame));
    const items = answer.u32();
    let end = request.out;
    const place = (row: number): void => {
      const length = answer.u32();
      memory.set(answer.viewOf(length), end);
      view.setUint32(row, end, true);
      view.setUint32(row + 4, length, true);
      end += length;
    };
    for (let item = 0; item < items; item++) {
      place(table + item * ARENA_ENTRY_BYTES);
      place(table + item * ARENA_ENTRY_BYTES + 8);
    }
    return { items, outUsedEnd: end };
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.clear();
    this.owner.handles.iterators--;
    this.onClose();
  }

  private place(index: number): number {
    return this.places[this.at + index] as number;
  }

  /** Begins a request for the pin. */
  private request(op: number, flags: number): FrameWriter {
    const { owner, pin } = this;
    owner.beforeRead(pin);
    const common = (this.keysOnly ? SCAN_KEYS_ONLY : 0) | (pin.opened ? 0 : SCAN_OPEN_PIN);
    return owner.frame
      .start()
      .u32(op)
      .u32(pin.id)
      .u32(flags | common);
  }

  /** The worker opens the pin first, so it is open even if the read fails. */
  private ask(request: FrameWriter): Uint8Array {
    this.pin.opened = true;
    return this.owner.bridge.read(request.frame());
  }

  private clear(): void {
    this.chunk = EMPTY_BYTES;
    this.places = [];
    this.at = 0;
  }

  private start(key: Uint8Array, inclusive: boolean, reverse: boolean): boolean {
    assert(!this.closed, "the iterator is open");
    this.ahead = AHEAD_FIRST;
    this.fetch(key, inclusive ? SCAN_INCLUSIVE : 0, reverse, 1, U32_MAX);
    return this.valid;
  }

  private move(reverse: boolean): boolean {
    assert(!this.closed, "the iterator is open");
    if (!this.valid) return false;
    this.advance(reverse, this.ahead, AHEAD_BYTES);
    if (this.at === 0) this.ahead = Math.min(this.ahead * 8, AHEAD_MAX);
    return this.valid;
  }

  /**
   * Moves by one entry. At the end of the chunk it fetches the entries that the caller still wants,
   * and one more, so that `valid` is known without another request.
   */
  private advance(reverse: boolean, maxItems: number, maxBytes: number): void {
    if (reverse === this.reverse && (this.atEnd || this.at + PLACES < this.places.length)) {
      this.at += PLACES;
      return;
    }
    const key = this.chunk.subarray(this.place(0), this.place(1));
    this.fetch(key, SCAN_LOOKAHEAD, reverse, maxItems, maxBytes);
  }

  private fetch(start: Uint8Array, startFlags: number, reverse: boolean, maxItems: number, maxBytes: number): void {
    const request = this.request(OP_SCAN, startFlags | (reverse ? SCAN_REVERSE : 0))
      .u32(Math.max(0, Math.min(maxItems, U32_MAX)))
      .u32(Math.max(0, Math.min(maxBytes, U32_MAX)))
      .sized(start)
      .sized(reverse ? this.lower : this.upper);
    this.clear();
    const chunk = this.ask(request).slice();
    const answer = new FrameReader(chunk);
    this.chunk = chunk;
    this.reverse = reverse;
    this.atEnd = (answer.u32() & SCAN_AT_END) !== 0;
    for (let parts = 2 * answer.u32(); parts > 0; parts--) {
      const length = answer.u32();
      const at = answer.skip(length);
      this.places.push(at, at + length);
    }
  }
}
