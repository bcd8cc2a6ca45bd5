/**
 * Reads the chunks of one outgoing snapshot from an engine snapshot, one per call. Holds the engine
 * snapshot and a few hundred KiB of entries, but no file.
 */

import { assert } from "../../base/index.js";
import { dataRange } from "../../codec/index.js";
import type { Snapshot as EngineSnapshot, Entries, Iter } from "../../engine/index.js";
import { DATA_CFS } from "../types/snapshot.js";
import { CHUNK_TARGET_BYTES, isLongEntry, type StreamHead, StreamWriter } from "./format.js";

/** Most entries in one read; 2,048 small ones take a few ms with the slower binding. */
const READ_ENTRIES = 2048;
const NOTHING: Entries = { keys: [], values: [] };

/** Produces the chunks of one region. Not here: limits and expiry (send.ts). */
export class RegionReader {
  private readonly writer = new StreamWriter();
  private iter: Iter | undefined;
  private cf = -1;
  /** Entries read but not yet written to a chunk; keys without the data prefix. */
  private entries = NOTHING;
  private at = 0;
  private state: "head" | "data" | "ended" | "closed" = "head";

  constructor(
    private readonly head: StreamHead,
    private readonly snapshot: EngineSnapshot,
  ) {}

  /** Returns the next chunk, which the caller may keep; undefined after the last. */
  next(): Uint8Array | undefined {
    if (this.state === "head") {
      this.state = "data";
      return this.writer.head(this.head);
    }
    if (this.state !== "data") return undefined;
    if (this.writer.insideLong) return this.writer.part();
    if (this.at >= this.entries.keys.length && !this.read()) {
      this.state = "ended";
      return this.writer.end();
    }
    const { keys, values } = this.entries;
    const [key, value] = [keys[this.at] as Uint8Array, values[this.at] as Uint8Array];
    if (isLongEntry(key, value)) {
      this.at++;
      return this.writer.long(this.cf, key, value);
    }
    const { chunk, to } = this.writer.entries(this.cf, keys, values, this.at);
    this.at = to;
    return chunk;
  }

  /** Closes the engine snapshot. Idempotent. */
  close(): void {
    if (this.state === "closed") return;
    this.state = "closed";
    this.iter?.close();
    this.entries = NOTHING;
    this.snapshot.close();
  }

  /** Reads more entries, if necessary from the next CF. Returns whether there were any. */
  private read(): boolean {
    for (;;) {
      if (this.iter?.valid === true) {
        const { keys, values } = this.iter.take(READ_ENTRIES, CHUNK_TARGET_BYTES);
        assert(keys.length > 0, "a valid iterator has an entry");
        this.entries = { keys: keys.map((key) => key.subarray(1)), values };
        this.at = 0;
        return true;
      }
      this.iter?.close();
      this.iter = undefined;
      const cf = DATA_CFS[++this.cf];
      if (cf === undefined) return false;
      const { start, end } = dataRange(this.head.region.startKey, this.head.region.endKey);
      this.iter = this.snapshot.iterate(cf, { lower: start, upper: end, fillCache: false });
      this.iter.seekToFirst();
    }
  }
}
