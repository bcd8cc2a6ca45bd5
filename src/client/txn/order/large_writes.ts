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
import { CallWindow } from "./window.js";

/** A write of up to these bytes never waits behind larger ones. WINDOW_CALLS bounds such writes. */
const SMALL_BYTES_MAX = 16 * KIB;
/** A further write begins while those in flight have less than this share of the memory. */
const MEMORY_SHARE = 1 / 128;

export class LargeWrites {
  readonly #pendingMax: number;
  readonly #time: ClientTime;
  /** Most programs make no large write, and need not look their memory up. */
  #window: CallWindow | undefined;

  constructor(pendingMax: number, time: ClientTime) {
    this.#pendingMax = pendingMax;
    this.#time = time;
  }

  /** Runs `write` when there is room. Throws as CallWindow.run does. */
  run<T>(op: Backoffer, bytes: number, write: (leave: () => void) => Promise<T>): Promise<T> {
    if (bytes <= SMALL_BYTES_MAX) return write(() => {});
    this.#window ??= new CallWindow(this.#pendingMax, this.#time, MEMORY_SHARE * usableMemoryBytes());
    return this.#window.run(op, write, bytes);
  }
}
