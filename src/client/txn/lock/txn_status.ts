/** The status of a transaction, and a cache of those that have ended. Pure. */
import { kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import { type LockView, lockView, remainingMs } from "./view.js";

export type TxnStatus =
  | { readonly kind: "committed"; readonly commitTs: bigint }
  /** If `isFinal` is false, only the lock in question is known to be invalid. */
  | { readonly kind: "rolledBack"; readonly isFinal: boolean }
  | {
      readonly kind: "alive";
      /** The time until the primary lock expires. It is negative only for an expired async commit. */
      readonly remainingMs: number;
      /** Whether the transaction can only commit above the caller's timestamp. */
      readonly isPushed: boolean;
      readonly primary: LockView | undefined;
    };

const { Action } = kvrpcpb;

/** Returns the status of the transaction `startTs` at `nowTs`, from a store's response. */
export function statusOf(response: kvrpcpb.CheckTxnStatusResponse, startTs: bigint, nowTs: bigint): TxnStatus {
  const { action, lockInfo } = response;
  const ttlMs = toBigInt(response.lockTtl);
  if (ttlMs > 0n || lockInfo !== null) {
    return {
      kind: "alive",
      remainingMs: remainingMs(startTs, ttlMs, nowTs),
      isPushed: action === Action.MinCommitTSPushed,
      primary: lockInfo === null ? undefined : lockView(lockInfo),
    };
  }
  const commitTs = toBigInt(response.commitVersion);
  if (commitTs > 0n) return { kind: "committed", commitTs };
  const isFinal = action !== Action.TTLExpirePessimisticRollback && action !== Action.LockNotExistDoNothing;
  return { kind: "rolledBack", isFinal };
}

/** Returns whether the status is permanent and holds for all locks of the transaction. */
export function isFinal(status: TxnStatus): boolean {
  return status.kind === "committed" || (status.kind === "rolledBack" && status.isFinal);
}

/** Ended transactions by start_ts; holds at most `max` and evicts the oldest. */
export class StatusCache {
  readonly #max: number;
  readonly #statuses = new Map<bigint, TxnStatus>();

  constructor(max: number) {
    this.#max = max;
  }

  get(startTs: bigint): TxnStatus | undefined {
    return this.#statuses.get(startTs);
  }

  put(startTs: bigint, status: TxnStatus): void {
    this.#statuses.set(startTs, status);
    if (this.#statuses.size <= this.#max) return;
    for (const oldest of this.#statuses.keys()) {
      this.#statuses.delete(oldest);
      return;
    }
  }
}
