/** The keys on which the transactions of a client have lost conflicts lately. Pure. */

import { RecentMap } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";

const HOT_MS = 1000;
const KEYS_MAX = 1024;

export class HotKeys {
  /** By map key. */
  readonly #untilMs = new RecentMap<string, number>(KEYS_MAX);
  #lastUntilMs = -Infinity;

  add(key: Uint8Array, nowMs: number): void {
    this.#lastUntilMs = nowMs + HOT_MS;
    this.#untilMs.set(mapKey(key), this.#lastUntilMs);
  }

  hasAny(nowMs: number): boolean {
    return nowMs < this.#lastUntilMs;
  }

  among(keys: readonly Uint8Array[], nowMs: number): Uint8Array[] {
    return keys.filter((key) => nowMs < (this.#untilMs.get(mapKey(key)) ?? -Infinity));
  }
}
