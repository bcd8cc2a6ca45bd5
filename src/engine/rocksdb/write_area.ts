/**
 * Shared memory through which a write reaches the worker. A message with an object and a transferred
 * buffer costs both threads several times as much as a copy and a message with a number. The area holds
 * one write, because an engine has one native write under way at a time. Hot path.
 */

import { MIB } from "../../base/index.js";
import type { ToWorker, WriteRequest } from "./protocol.js";
import { takeShared } from "./spare_memory.js";

/** A larger write travels in a message. Pages that no write has reached take no memory. */
const BYTES_MAX = 8 * MIB;
const HEAD_WORDS = 4;
const HEAD_BYTES = 4 * HEAD_WORDS;

export class WriteArea {
  /** The write's id, its length, whether it syncs, and its pin. */
  private readonly head: Uint32Array;
  private readonly bytes: Uint8Array;

  constructor(readonly memory = takeShared(HEAD_BYTES + BYTES_MAX)) {
    this.head = new Uint32Array(memory, 0, HEAD_WORDS);
    this.bytes = new Uint8Array(memory, HEAD_BYTES);
  }

  /** Copies a write into the area. Returns false if it does not fit. */
  put(id: number, { pin, representation, sync }: WriteRequest): boolean {
    if (representation.length > this.bytes.length) return false;
    const { head } = this;
    head[0] = id;
    head[1] = representation.length;
    head[2] = sync ? 1 : 0;
    head[3] = pin;
    this.bytes.set(representation);
    return true;
  }

  /** Returns the write. Its representation is a view, valid until the worker answers. */
  take(): Extract<ToWorker, { kind: "write" }> {
    const { head } = this;
    const representation = this.bytes.subarray(0, head[1]);
    const sync = head[2] === 1;
    return { kind: "write", id: head[0] as number, representation, sync, pin: head[3] as number };
  }
}
