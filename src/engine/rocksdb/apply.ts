/**
 * Applies batch representations in the worker, through a binding without range deletes.
 *
 * All records go into one native batch, so that they are atomic. A delete-range becomes
 * single deletes of the existing keys: of stored ones, and of those that earlier records of the
 * same batch put. Up to CHUNK_KEYS deletes stay inside the batch. Of a larger range, all but the
 * last chunk are deleted before the batch, in separate unsynced native batches. The log keeps their
 * order, so a crash in between leaves a prefix of the range deleted and nothing of the batch
 * applied; applying the batch again ends in the same state. Reads of the newest state may see that
 * prefix missing; older snapshots do not. So the newest versions of a key are never in an earlier chunk than its
 * oldest ones, or a reader would see an old value. And a batch that deletes one range from several CFs finishes each
 * CF before a chunk of the next, or a reader would find a write record without its value.
 */
import { assert, compareBytes, EMPTY_BYTES, equalBytes, hashBytes } from "../../base/index.js";
import type { BatchIndex, RecordVisitor } from "../batch_index.js";
import { UnsyncedRecords } from "../check/unsynced.js";
import { isVersion, sharesKey } from "../versions.js";
import { batchNumberOf, END_MARKER_KEY, MARKER_KEY, SEPARATOR_KEYS } from "./markers.js";
import type { NativeBatch, NativeDb } from "./native.js";
import { Cursor } from "./pins.js";

/** Most keys in one native batch of a range delete. */
const CHUNK_KEYS = 4096;
/** A chunk ends when its keys have this many bytes. */
const CHUNK_BYTES = 1 << 20;

/** Keys that share a slot only cause needless seeks. */
const CHANGE_SLOTS = 1 << 18;

type View = (at: number, end: number) => Uint8Array;

export class Applier {
  private readonly db: NativeDb;
  private readonly chunkKeys: number;
  /** The two numbers of the marker. */
  private writes: number;
  private batches: number;
  /** By the hash of a key: the number of the last batch that has begun to change it. */
  private readonly changes = new Uint32Array(CHANGE_SLOTS);
  private inheritedMarker = EMPTY_BYTES;
  private readonly unsynced = new UnsyncedRecords();
  private _lastMarker = EMPTY_BYTES;

  /**
   * `markerStart`: a random number, so that it differs from the last marker of the previous
   * process.
   */
  constructor(
    db: NativeDb,
    private readonly markerStart: number,
    chunkKeys = CHUNK_KEYS,
  ) {
    this.db = db;
    this.chunkKeys = chunkKeys;
    this.writes = markerStart;
    this.batches = markerStart;
  }

  /** The marker of the last native write that has started. The array never changes. */
  get lastMarker(): Uint8Array {
    return this._lastMarker;
  }

  /**
   * Writes the markers on which reads rely, if one is missing. Must be called before the first
   * read.
   */
  async mark(): Promise<void> {
    const constant = [END_MARKER_KEY, ...SEPARATOR_KEYS];
    const stored = await this.db.getMany([MARKER_KEY, ...constant]);
    this.inheritedMarker = stored[0] ?? EMPTY_BYTES;
    this._lastMarker = this.inheritedMarker;
    if (!stored.includes(undefined)) return;
    const batch = this.db.batch();
    for (const key of constant) batch.put(key, EMPTY_BYTES);
    await this.write(batch, false);
  }

  /** Returns false if no batch has begun to change `key` since the state that has `marker`. */
  mayHaveChanged(key: Uint8Array, marker: Uint8Array): boolean {
    const ageOf = (number: number): number => (this.batches + 1 - number) >>> 0;
    const state = equalBytes(marker, this.inheritedMarker) ? this.markerStart : batchNumberOf(marker);
    return ageOf(this.changes[hashBytes(key) % CHANGE_SLOTS] as number) < ageOf(state);
  }

  /** Applies a batch. Rejects with the binding's error. */
  async apply(bytes: Uint8Array, index: BatchIndex, sync: boolean): Promise<void> {
    const { buffer, byteOffset } = bytes;
    const batch = this.db.batch();
    const view: View = (at, end) => new Uint8Array(buffer, byteOffset + at, end - at);
    const note = (at: number, end: number): void => this.noteChange(bytes, at, end);
    index.visit({ put: note, delete: note, deleteRange: note });
    if (index.hasRanges) await this.addWithRanges(batch, index, view);
    else addByCf(batch, bytes, index, view);
    this.batches++;
    await this.write(batch, sync);
  }

  private noteChange(bytes: Uint8Array, at: number, end: number): void {
    this.changes[hashBytes(bytes, at, end) % CHANGE_SLOTS] = this.batches + 1;
  }

  /** A range has to wait for the disk, which a visitor cannot. So the records are listed first. */
  private async addWithRanges(batch: NativeBatch, index: BatchIndex, view: View): Promise<void> {
    const records: { key: Uint8Array; value?: Uint8Array; end?: Uint8Array }[] = [];
    index.visit({
      put: (at, end, valueAt, valueEnd) => records.push({ key: view(at, end), value: view(valueAt, valueEnd) }),
      delete: (at, end) => records.push({ key: view(at, end) }),
      deleteRange: (at, end, endAt, endEnd) => records.push({ key: view(at, end), end: view(endAt, endEnd) }),
    });
    const earlierPuts: Uint8Array[] = [];
    let previous = { start: EMPTY_BYTES, end: EMPTY_BYTES, left: [] as Uint8Array[] };
    for (const { end, key, value } of records) {
      if (value !== undefined) {
        batch.put(key, value);
        earlierPuts.push(key);
      } else if (end === undefined) batch.delete(key);
      else {
        const isSameRange = equalInAnyCf(previous.start, key) && equalInAnyCf(previous.end, end);
        const left = await this.deleteStored(batch, key, end, isSameRange ? previous.left : []);
        previous = { start: key, end, left };
        for (const put of earlierPuts) {
          if (isAtOrAfter(put, key) && !isAtOrAfter(put, end)) batch.delete(put);
        }
      }
    }
  }

  /** Syncs the log by writing only a new marker, which no read of a CF sees. */
  async syncLog(): Promise<void> {
    await this.write(this.db.batch(), true);
  }

  /**
   * `earlier` are keys that `batch` deletes, and that must not outlast a key of this range. Returns the keys of both
   * kinds that are still stored.
   */
  private async deleteStored(
    batch: NativeBatch,
    start: Uint8Array,
    end: Uint8Array,
    earlier: Uint8Array[],
  ): Promise<Uint8Array[]> {
    if (compareBytes(start, end) >= 0) return earlier;
    const cursor = new Cursor(this.db.iterator(false), false);
    try {
      await cursor.seek(start, true);
      /** The newest versions of the key in which the last chunk has ended. */
      let kept: Uint8Array[] = [];
      for (;;) {
        const taken = await takeKeys(cursor, end, this.chunkKeys);
        const next = await cursor.peek();
        const last = next === undefined || isAtOrAfter(next, end);
        const cut = last ? taken.length : firstVersionOf(next, taken);
        let keys = taken;
        if (cut > 0 || last || kept.length === 0) {
          keys = [...kept, ...taken.slice(0, cut)];
          kept = taken.slice(cut);
        }
        const target = last ? batch : this.db.batch();
        for (const key of keys) {
          this.noteChange(key, 0, key.length);
          target.delete(key);
        }
        if (last) return [...earlier, ...keys];
        for (const key of earlier.splice(0)) target.delete(key);
        await this.write(target, false);
      }
    } finally {
      await cursor.end();
    }
  }

  private async write(batch: NativeBatch, sync: boolean): Promise<void> {
    const numbers = Buffer.allocUnsafe(8);
    numbers.writeUInt32LE(++this.writes >>> 0, 0);
    numbers.writeUInt32LE(this.batches >>> 0, 4);
    // The marker is the last record, so its value ends the batch in the log.
    this._lastMarker = Buffer.concat([numbers, this.unsynced.trailer()]);
    batch.put(MARKER_KEY, this._lastMarker);
    await this.db.write(batch, sync);
    this.unsynced.wrote(batch.records, sync);
  }
}

/**
 * Adds the records of one CF after those of the other; the records of a key keep their order. The memtable
 * inserts a key next to the last one without a search, and a transaction's records alternate between CFs.
 */
function addByCf(batch: NativeBatch, bytes: Uint8Array, index: BatchIndex, view: View): void {
  const prefixes: number[] = [];
  let pass = 0;
  const isDue = (keyAt: number): boolean => {
    const prefix = bytes[keyAt] as number;
    if (pass === 0 && !prefixes.includes(prefix)) prefixes.push(prefix);
    return prefix === prefixes[pass];
  };
  const visitor: RecordVisitor = {
    put: (keyAt, keyEnd, valueAt, valueEnd) => {
      if (isDue(keyAt)) batch.put(view(keyAt, keyEnd), view(valueAt, valueEnd));
    },
    delete: (keyAt, keyEnd) => {
      if (isDue(keyAt)) batch.delete(view(keyAt, keyEnd));
    },
    deleteRange: () => assert(false, "the batch has no range"),
  };
  do index.visit(visitor);
  while (++pass < prefixes.length);
}

/** Returns the next keys before `end`: at most `max`, and none after CHUNK_BYTES are reached. */
async function takeKeys(cursor: Cursor, end: Uint8Array, max: number): Promise<Uint8Array[]> {
  const keys: Uint8Array[] = [];
  for (let bytes = 0; keys.length < max && bytes < CHUNK_BYTES;) {
    const key = cursor.peekNow() ?? (await cursor.peek());
    if (key === undefined || isAtOrAfter(key, end)) break;
    keys.push(key);
    bytes += key.length;
    cursor.take();
  }
  return keys;
}

/** Returns the index from which on `keys` are versions of the same key as `next`, which follows them. */
function firstVersionOf(next: Uint8Array, keys: readonly Uint8Array[]): number {
  if (!isVersion(next, 0, next.length)) return keys.length;
  return keys.findLastIndex((key) => !sharesKey(next, 0, next.length, key, 0, key.length)) + 1;
}

function equalInAnyCf(a: Uint8Array, b: Uint8Array): boolean {
  return equalBytes(a.subarray(1), b.subarray(1));
}

function isAtOrAfter(key: Uint8Array | undefined, end: Uint8Array): boolean {
  return key !== undefined && compareBytes(key, end) >= 0;
}
