/**
 * Names a common mistake in errors: a transaction's function writes through the client instead of the transaction, and
 * so waits for that transaction's locks or conflicts with it.
 */

import type { ErrorCode } from "../../../base/index.js";
import { quoteKey } from "../../../format/codec/index.js";
import { ClientError, replaceRemedy } from "../../errors.js";
import type { KeyMode } from "../../key_mode.js";
import { LockTimeoutError, WriteConflictError } from "../errors.js";

const REMEDY =
  "A call on db inside its own transaction is not part of that " +
  "transaction: make the call on txn, or after the commit.";
/** Beyond so many, transactions are not followed, and their errors keep the general remedy. */
const HOLDERS_MAX = 1024;
const ENDS_OF_WAITS: readonly ErrorCode[] = [
  "KV:Storage:KeyIsLocked",
  "RUTILE:Client:LockTimeout",
  "RUTILE:Client:Timeout",
];

/** The locks of a transaction. */
interface Holder {
  has(key: Uint8Array): boolean;
  shares(key: Uint8Array): boolean;
}

/** The open transactions of a client that hold locks. */
export class OwnHolders {
  readonly #holders = new Set<Holder>();

  add(holder: Holder): void {
    // The oldest goes, because a transaction that was abandoned never removes itself.
    if (this.#holders.size >= HOLDERS_MAX) this.remove(this.#holders.values().next().value);
    this.#holders.add(holder);
  }

  remove(holder: Holder | undefined): void {
    if (holder !== undefined) this.#holders.delete(holder);
  }

  /** Names the mistake if a single write of `keys` has waited in vain for a transaction of this client. */
  explainWait(error: unknown, keys: readonly Uint8Array[], mode: KeyMode): void {
    if (!(error instanceof ClientError && ENDS_OF_WAITS.includes(error.code))) return;
    for (const holder of this.#holders) {
      const key = keys.find((wanted) => holder.has(wanted) || holder.shares(wanted));
      if (key === undefined) continue;
      const held = `An open transaction of this same client has locked ${quoteKey(mode.fromWire(key))}`;
      replaceRemedy(error, `${held}, and cannot end if it awaits this call. ${REMEDY}`);
      return;
    }
  }
}

/**
 * Names the mistake if the transaction `lockTs` has failed by a call of its own function. A function that awaits such a
 * call outlasts the lease of its retry, but so does a slow function. So `hasLeaseExpired` only suggests the mistake.
 */
export function explainFailure(error: unknown, lockTs: bigint, hasLeaseExpired: boolean): void {
  const isConflict = error instanceof WriteConflictError;
  if ((error instanceof LockTimeoutError && error.heldBy === lockTs) || (isConflict && error.conflictTs === lockTs))
    replaceRemedy(error, `The transaction's function writes this key through the client. ${REMEDY}`);
  else if (isConflict && hasLeaseExpired)
    replaceRemedy(error, `The function may be too slow for a contended key, or may write the key on db. ${REMEDY}`);
}
