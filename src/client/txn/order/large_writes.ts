/**
 * Bounds the bytes that the writes of a client have in flight. A value is copied several times on its way to the disk,
 * but only once while it waits.
 *
 * Invariant: no write waits for a pessimistic lock while it has room here. One write can take all the room, and the
 * holder of the lock may be awaiting another.
 */

import { usableMemoryBytes } from "../../../base/config/machine/index.js";
import { KIB } from "../../../base/index.js";
import type { ClientTime } from "../../ports.js";
import type { Backoffer } from "../../region/backoff.js";
import { CallWindow, type WindowEntry } from "./window.js";

/** A write of up to these bytes never waits behind larger ones. WINDOW_CALLS bounds such writes. */
const SMALL_BYTES_MAX = 16 * KIB;
/** A further write begins while those in flight have less than this share of the memory. */
const MEMORY_SHARE = 1 / 128;

export class LargeWrites {
  readonly #pendingMax: number;
  readonly #time: ClientTime;
  /** Most programs make no large write, and so need not look up the memory limit. */
  #window: CallWindow | undefined;

  constructor(pendingMax: number, time: ClientTime) {
    this.#pendingMax = pendingMax;
    this.#time = time;
  }

  /** As CallWindow.enter. Returns undefined for a small write. */
  enter(op: Backoffer, bytes: number): WindowEntry | undefined {
    return this.#windowFor(bytes)?.enter(op, bytes);
  }

  /** Runs `write` when there is room. */
  run<T>(op: Backoffer, bytes: number, write: () => Promise<T>): Promise<T> {
    return this.#windowFor(bytes)?.run(op, write, bytes) ?? write();
  }

  #windowFor(bytes: number): CallWindow | undefined {
    if (bytes <= SMALL_BYTES_MAX) return undefined;
    this.#window ??= new CallWindow(this.#pendingMax, this.#time, MEMORY_SHARE * usableMemoryBytes());
    return this.#window;
  }
}
