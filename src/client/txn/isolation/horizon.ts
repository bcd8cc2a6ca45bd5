/**
 * Lets a serializable retry commit although some of the keys that it reads expire during every attempt. No lock can
 * prevent an expiry, but it is known in advance. So the attempt reads its snapshot as it will look at a *horizon* in
 * the near future, without the keys that expire until then. It locks its keys, and commits once they have expired.
 *
 * The check of reads proves as usual that the function has seen the state at commit_ts. Only a commit runs that check,
 * and a hidden key may still be renewed. So an attempt that has hidden a key counts only if it commits a write.
 */
import { composeTsUnchecked, hasExpired, tsPhysical } from "../../../format/codec/index.js";
import type { KeyMode } from "../../key_mode.js";
import { WriteConflictError } from "../errors.js";
import type { ReadExpiry } from "./read_set.js";

export class Horizon {
  readonly #ts: bigint;
  /** The hidden key that expires last. */
  #last: ReadExpiry | undefined;

  constructor(startTs: bigint, aheadMs: number) {
    this.#ts = composeTsUnchecked(tsPhysical(startTs) + BigInt(Math.ceil(aheadMs)), 0n);
  }

  /** If not, the attempt has read its plain snapshot, and is like any other. */
  get hasHidden(): boolean {
    return this.#last !== undefined;
  }

  /**
   * The start of the first millisecond in which all hidden keys have expired. PD issues no timestamp with the logical
   * part 0, so this is no other transaction's start_ts.
   */
  get leastCommitTs(): bigint | undefined {
    return this.#last && composeTsUnchecked(tsPhysical(this.#last.expiresTs - 1n) + 1n, 0n);
  }

  /** Returns whether a read must leave out a value that it has found. */
  hides(key: Uint8Array, expiresTs: bigint): boolean {
    if (!hasExpired({ expiresTs }, this.#ts)) return false;
    if (expiresTs > (this.#last?.expiresTs ?? 0n)) this.#last = { key: new Uint8Array(key), expiresTs };
    return true;
  }

  /** Returns the error that replaces the outcome of an attempt which has hidden a key and does not commit. */
  conflict(mode: KeyMode): WriteConflictError | undefined {
    const key = this.#last?.key;
    return key && new WriteConflictError(mode.fromWire(key), 0n, 0n, "expires while this transaction runs");
  }
}
