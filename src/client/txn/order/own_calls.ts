/**
 * The transactions of a client that hold locks and have not begun to commit. Closing the client releases those locks.
 * Errors name them in a common mistake: a function writes through the client, and so waits for its own transaction.
 */

import type { ErrorCode } from "../../../base/index.js";
import { quoteKey } from "../../../format/codec/index.js";
import { ClientError, closedError, replaceRemedy } from "../../errors.js";
import type { KeyMode } from "../../key_mode.js";
import { LockTimeoutError, WriteConflictError } from "../errors.js";

export const OWN_CALL_REMEDY =
  "A call on db inside its own transaction is not part of that transaction: make the call on txn, " +
  "pass { txn } to a collection or queue, or make the call after the commit.";
/** Beyond so many, transactions are not followed: their errors keep the general remedy, and their locks expire. */
const HOLDERS_MAX = 65_536;
const ENDS_OF_WAITS: readonly ErrorCode[] = [
  "KV:Storage:KeyIsLocked",
  "RUTILE:Client:LockTimeout",
  "RUTILE:Client:Timeout",
];

/** The locks of a transaction. */
interface Holder {
  has(key: Uint8Array): boolean;
  unlock(): Promise<void>;
}

export class OwnHolders {
  readonly #holders = new Set<Holder>();
  #isClosed = false;

  /** Throws Closed. */
  add(holder: Holder): void {
    if (this.#isClosed) throw closedError();
    // The oldest goes, because a transaction that was abandoned never removes itself.
    if (this.#holders.size >= HOLDERS_MAX) this.remove(this.#holders.values().next().value);
    this.#holders.add(holder);
  }

  remove(holder: Holder | undefined): void {
    if (holder !== undefined) this.#holders.delete(holder);
  }

  /** Call it once no further commit can begin. The releases are tasks of the background. */
  close(): void {
    this.#isClosed = true;
    for (const holder of this.#holders) void holder.unlock();
  }

  /** Names the mistake if a single write of `keys` has waited in vain for a transaction of this client. */
  explainWait(error: unknown, keys: readonly Uint8Array[], mode: KeyMode): void {
    if (!(error instanceof ClientError && ENDS_OF_WAITS.includes(error.code))) return;
    for (const holder of this.#holders) {
      const key = keys.find((wanted) => holder.has(wanted));
      if (key === undefined) continue;
      const held = `An open transaction of this same client has locked ${quoteKey(mode.fromWire(key))}`;
      replaceRemedy(error, `${held}, and cannot end if it awaits this call. ${OWN_CALL_REMEDY}`);
      return;
    }
  }
}

/** Names the mistake if a call of the function has failed at a lock of its own transaction, `lockTs`. */
export function explainOwnLock(error: unknown, lockTs: bigint): void {
  const isConflict = error instanceof WriteConflictError;
  if ((error instanceof LockTimeoutError && error.heldBy === lockTs) || (isConflict && error.conflictTs === lockTs))
    replaceRemedy(error, `The transaction's function writes this key through the client. ${OWN_CALL_REMEDY}`);
}
