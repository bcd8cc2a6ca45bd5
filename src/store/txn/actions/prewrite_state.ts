/**
 * The state of a prewrite: of its transaction, the same for all keys of the request, and of the
 * current key, which the steps of actions/prewrite.ts fill in one after the other.
 */
import { err } from "../../../base/index.js";
import { keyToRaw, LAST_CHANGE_UNKNOWN, type LastChange } from "../../../format/codec/index.js";
import type { TxnError, TxnErrorOf } from "../errors.js";
import type { AssertionLevel, Mutation } from "../requests.js";

/** How the transaction will be committed; a prewrite can fall back to "twoPc" on the way. */
export type CommitKind = "twoPc" | "async" | "onePc";

export interface PrewriteProps {
  readonly startTs: bigint;
  /** 0n: optimistic. */
  readonly forUpdateTs: bigint;
  /** See PrewriteRequest. */
  readonly readTs?: bigint | undefined;
  readonly commitKind: CommitKind;
  /** Whether `commitKind` is "twoPc" although the request has asked for another. */
  readonly hasFallenBack?: boolean;
  /** User key. */
  readonly primary: Uint8Array;
  readonly txnSize: bigint;
  readonly lockTtlMs: bigint;
  readonly minCommitTs: bigint;
  /** 0n: no limit. */
  readonly maxCommitTs: bigint;
  /**
   * For optimistic transactions: the client, or an empty range, guarantees that the keys are new.
   */
  readonly skipConstraintCheck: boolean;
  readonly isRetryRequest: boolean;
  readonly assertionLevel: AssertionLevel;
  readonly txnSource: bigint;
  /** Of a flush; 0n: an ordinary prewrite. */
  readonly generation: bigint;
}

/** One key under way. */
export interface PrewriteKey {
  readonly props: PrewriteProps;
  readonly mutation: Mutation;
  /** These three may be raised by a pessimistic lock that is found. */
  lockTtlMs: bigint;
  minCommitTs: bigint;
  forUpdateTs: bigint;
  /** Stored in the lock of a "lock" mutation. */
  lastChange: LastChange;
}

/** Returns the state before the first step. */
export function newPrewriteKey(props: PrewriteProps, mutation: Mutation): PrewriteKey {
  const { lockTtlMs, minCommitTs, forUpdateTs } = props;
  return { props, mutation, lockTtlMs, minCommitTs, forUpdateTs, lastChange: LAST_CHANGE_UNKNOWN };
}

/** Whether the transaction takes pessimistic locks. */
export function isPessimistic(props: Pick<PrewriteProps, "forUpdateTs">): boolean {
  return props.forUpdateTs !== 0n;
}

/** Returns the latest timestamp at which the transaction has read. */
export function lastReadTs({ forUpdateTs, startTs }: PrewriteProps): bigint {
  return forUpdateTs > startTs ? forUpdateTs : startTs;
}

/** Whether a key must have no value before this mutation. */
export function shouldNotExist({ op }: Mutation): boolean {
  return op === "insert" || op === "checkNotExists";
}

/** Returns the failure of a pessimistic lock that is not what the client expects. */
export function lockNotFound(
  key: PrewriteKey,
  reason: TxnErrorOf<"pessimisticLockNotFound">["reason"],
): { readonly ok: false; readonly error: TxnError } {
  return err({
    kind: "pessimisticLockNotFound",
    startTs: key.props.startTs,
    key: keyToRaw(key.mutation.key),
    reason,
  });
}
