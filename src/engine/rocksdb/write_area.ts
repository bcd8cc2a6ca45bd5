/**
 * Shared memory through which a write reaches the worker. A message with an object and a transferred
 * buffer costs both threads several times as much as a copy and a message with a number. The area holds
 * one write, because an engine has one native write under way at a time. Hot path.
 */

import { MIB } from "../../base/index.js";
import type { BatchRecords } from "../batch_records.js";
import type { ToWorker } from "./protocol.js";
import { takeShared } from "./thread.js";

/** A larger write travels in a message. Pages that no write has reached take no memory. */
const BYTES_MAX = 8 * MIB;
const HEAD_WORDS = 5;
const HEAD_BYTES = 4 * HEAD_WORDS;

/** V8 copies into shared memory byte by byte, unless source and target are aligned alike to 8 bytes. */
function startAfter(indexWords: number): number {
  return 4 * (indexWords + ((HEAD_WORDS + indexWords) % 2));
}

export class WriteArea {
  /** The write's id, its length, whether it syncs, its pin, and the length of its index. */
  private readonly head: Uint32Array;
  /** Two views of the rest, which holds the index and then the representation. */
  private readonly words: Int32Array;
  private readonly bytes: Uint8Array;

  constructor(readonly memory = takeShared(HEAD_BYTES + BYTES_MAX)) {
    this.head = new Uint32Array(memory, 0, HEAD_WORDS);
    this.words = new Int32Array(memory, HEAD_BYTES);
    this.bytes = new Uint8Array(memory, HEAD_BYTES);
  }

  /** Copies a write into the area. Returns false if it does not fit. */
  put(id: number, { bytes, index }: BatchRecords, sync: boolean, pin: number): boolean {
    const at = startAfter(index.wordCount);
    if (at + bytes.length > this.bytes.length) return false;
    const { head } = this;
    head[0] = id;
    head[1] = bytes.length;
    head[2] = sync ? 1 : 0;
    head[3] = pin;
    head[4] = index.wordCount;
    index.toWords(this.words);
    this.bytes.set(bytes, at);
    return true;
  }

  /** Returns the write. Its representation and index are views, valid until the worker answers. */
  take(): Extract<ToWorker, { kind: "write" }> {
    const { head } = this;
    const index = this.words.subarray(0, head[4]);
    const at = startAfter(index.length);
    const representation = this.bytes.subarray(at, at + (head[1] as number));
    const sync = head[2] === 1;
    return {
      kind: "write",
      id: head[0] as number,
      representation,
      index,
      sync,
      pin: head[3] as number,
    };
  }
}
