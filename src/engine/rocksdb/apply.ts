/**
 * Applies batch representations in the worker, through a binding without range deletes.
 *
 * All records go into one native batch, so that they are atomic. A delete-range becomes
 * single deletes of the existing keys: of stored ones, and of those that earlier records of the
 * same batch put. Up to CHUNK_KEYS deletes stay inside the batch. Of a larger range, all but the
 * last chunk are deleted before the batch, in separate unsynced native batches. The log keeps their
 * order, so a crash in between leaves a prefix of the range deleted and nothing of the batch
 * applied; applying the batch again ends in the same state. Reads of the newest state may see that
 * prefix missing; snapshots do not.
 */
import { assert, compareBytes, EMPTY_BYTES } from "../../base/index.js";
import type { BatchIndex, RecordVisitor } from "../batch_index.js";
import { UnsyncedRecords } from "../check/unsynced.js";
import type { NativeBatch, NativeDb } from "./native.js";
import { Cursor, END_MARKER_KEY, MARKER_KEY } from "./pins.js";

/** Most keys in one native batch of a range delete. */
const CHUNK_KEYS = 4096;
/** A chunk ends when its keys have this many bytes. */
const CHUNK_BYTES = 1 << 20;

type View = (at: number, end: number) => Uint8Array;

export class Applier {
  private readonly db: NativeDb;
  private readonly chunkKeys: number;
  /** Starts at a random number and counts up: consecutive native writes carry different markers. */
  private readonly marker: BigUint64Array;
  private readonly unsynced = new UnsyncedRecords();
  private _lastMarker = EMPTY_BYTES;

  /**
   * `markerStart`: a random number, so that it differs from the last marker of the previous
   * process.
   */
  constructor(db: NativeDb, markerStart: bigint, chunkKeys = CHUNK_KEYS) {
    this.db = db;
    this.chunkKeys = chunkKeys;
    this.marker = BigUint64Array.of(markerStart);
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
    const stored = await this.db.getMany([MARKER_KEY, END_MARKER_KEY]);
    this._lastMarker = stored[0] ?? EMPTY_BYTES;
    if (!stored.includes(undefined)) return;
    const batch = this.db.batch();
    batch.put(END_MARKER_KEY, new Uint8Array(0));
    await this.write(batch, false);
  }

  /** Applies a batch. Rejects with the binding's error. */
  async apply(bytes: Uint8Array, index: BatchIndex, sync: boolean): Promise<void> {
    const { buffer, byteOffset } = bytes;
    const batch = this.db.batch();
    const view: View = (at, end) => new Uint8Array(buffer, byteOffset + at, end - at);
    if (index.hasRanges) await this.addWithRanges(batch, index, view);
    else addByCf(batch, bytes, index, view);
    await this.write(batch, sync);
  }

  /** A range has to wait for the disk, which a visitor cannot. So the records are listed first. */
  private async addWithRanges(batch: NativeBatch, index: BatchIndex, view: View): Promise<void> {
    const records: { key: Uint8Array; value?: Uint8Array; end?: Uint8Array }[] = [];
    index.visit({
      put: (at, end, valueAt, valueEnd) =>
        records.push({ key: view(at, end), value: view(valueAt, valueEnd) }),
      delete: (at, end) => records.push({ key: view(at, end) }),
      deleteRange: (at, end, endAt, endEnd) =>
        records.push({ key: view(at, end), end: view(endAt, endEnd) }),
    });
    const earlierPuts: Uint8Array[] = [];
    for (const { end, key, value } of records) {
      if (value !== undefined) {
        batch.put(key, value);
        earlierPuts.push(key);
      } else if (end === undefined) batch.delete(key);
      else {
        await this.deleteStored(batch, key, end);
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

  private async deleteStored(
    batch: NativeBatch,
    start: Uint8Array,
    end: Uint8Array,
  ): Promise<void> {
    if (compareBytes(start, end) >= 0) return;
    const cursor = new Cursor(this.db.iterator(false), false);
    try {
      await cursor.seek(start, true);
      for (;;) {
        const keys = await takeKeys(cursor, end, this.chunkKeys);
        const last = (await cursor.peek()) === undefined || isAtOrAfter(cursor.peekNow(), end);
        const target = last ? batch : this.db.batch();
        for (const key of keys) target.delete(key);
        if (last) return;
        await this.write(target, false);
      }
    } finally {
      await cursor.end();
    }
  }

  private async write(batch: NativeBatch, sync: boolean): Promise<void> {
    this.marker[0] = (this.marker[0] as bigint) + 1n;
    // The marker is the last record, so its value ends the batch in the log.
    this._lastMarker = Buffer.concat([new Uint8Array(this.marker.buffer), this.unsynced.trailer()]);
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
  for (let bytes = 0; keys.length < max && bytes < CHUNK_BYTES; ) {
    const key = cursor.peekNow() ?? (await cursor.peek());
    if (key === undefined || isAtOrAfter(key, end)) break;
    keys.push(key);
    bytes += key.length;
    cursor.take();
  }
  return keys;
}

function isAtOrAfter(key: Uint8Array | undefined, end: Uint8Array): boolean {
  return key !== undefined && compareBytes(key, end) >= 0;
}
