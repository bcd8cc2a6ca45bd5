/**
 * Probes the lock CF once before many keys are read: if nothing lies between the smallest and the
 * greatest of them, none has a lock, and reading their locks is saved. The answer holds for the
 * probed snapshot.
 */
import { concatBytes } from "../../base/index.js";
import type { MvccSnapshot } from "./snapshot.js";

/** Fewest keys for which a probe costs less than reading their locks. */
const KEYS_MIN = 8;
/** Reads without a probe after each probe in vain: 1, 3, 7 and so on, up to this. */
const PAUSE_MAX = 64;
const AFTER_KEY = Uint8Array.of(0);

/** Remembers between reads whether probing pays. */
export class LockProbe {
  private pause = 0;
  private left = 0;

  /** Whether no key from `first` to `last`, both included, has a lock; false: it may have. */
  findsNone(snapshot: MvccSnapshot, keys: number, first: Uint8Array, last: Uint8Array): boolean {
    if (keys < KEYS_MIN || snapshot.provenEmpty === undefined) return false;
    if (this.left > 0) {
      this.left--;
      return false;
    }
    const isEmpty = snapshot.provenEmpty("lock", first, concatBytes(last, AFTER_KEY));
    this.pause = isEmpty ? 0 : Math.min(PAUSE_MAX, 2 * this.pause + 1);
    this.left = this.pause;
    return isEmpty;
  }
}
