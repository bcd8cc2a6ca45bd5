/**
 * Prewrites one key: checks the existing lock, constraints and the assertion, then writes the lock.
 * Source: tikv src/storage/txn/actions/prewrite.rs.
 */
import { err, ok, type Result } from "../../../base/index.js";
import {
  LAST_CHANGE_UNKNOWN,
  LOCK_TYPE,
  type Lock,
  type LockType,
  SHORT_VALUE_MAX_BYTES,
} from "../../../format/codec/index.js";
import { belowSafePoint, type MvccReader, putHolder } from "../../mvcc/index.js";
import type { TxnError } from "../errors.js";
import type { Mutation } from "../requests.js";
import { checkAssertion } from "./assertion.js";
import { checkNewerVersion, skipsConstraintCheck } from "./constraint.js";
import { checkExistingLock, type LockStatus } from "./existing_lock.js";
import {
  isPessimistic,
  newPrewriteKey,
  type PrewriteKey,
  type PrewriteProps,
  shouldNotExist,
} from "./prewrite_state.js";
import type { PrewriteTxn } from "./prewrite_txn.js";

/**
 * Prewrites a mutation into `txn`. Returns the key's min_commit_ts; 0n = none is needed, or the key
 * was prewritten before without one. `secondaries` undefined = not an async commit. After
 * commitTsTooLarge, `txn` still has the lock, as one for a commit in two phases.
 */
export function prewriteKey(
  txn: PrewriteTxn,
  reader: MvccReader,
  props: PrewriteProps,
  mutation: Mutation,
  secondaries: readonly Uint8Array[] | undefined,
): Result<bigint, TxnError> {
  if (isPessimistic(props) && mutation.op === "checkNotExists") {
    const message = "cannot handle checkNotExists in pessimistic prewrite";
    return err({ kind: "invalidRequest", message });
  }
  // An insert reads the key, and no transaction may commit below what was read.
  if (shouldNotExist(mutation)) txn.concurrencyManager.updateMaxTs(props.startTs);
  const key = newPrewriteKey(props, mutation);
  const status = checkExistingLock(reader, key);
  // Newer versions, and the record of how this transaction has ended, may be gone.
  const tooEarly = belowSafePoint(reader.snapshot, props.startTs);
  // Any other refusal of a repetition would say that the first attempt has not committed.
  if (!status.ok) return props.isRetryRequest && tooEarly ? err(tooEarly) : status;
  if (status.value.type === "duplicate") {
    if (props.commitKind === "twoPc" && !props.hasFallenBack) renewExpiry(txn, mutation, status.value.lock);
    // A key that is already locked cannot be committed in one phase.
    return ok(props.commitKind === "onePc" ? 0n : status.value.minCommitTs);
  }
  if (tooEarly !== undefined) return err(tooEarly);
  const checked = checkVersions(reader, key, status.value);
  if (!checked.ok) return checked;
  if (mutation.op === "checkNotExists") return ok(minCommitTsOfCheck(props));
  return writeLock(txn, key, status.value, secondaries);
}

/**
 * Gives a lock the later expiry of a repeated prewrite, whose client has had to wait. An expiry only rises, so
 * an earlier request that arrives late changes nothing. But a late 1PC can have a later expiry, because a direct call
 * counts from its arrival. Its client would not know of that renewal, so only a request for two phases renews.
 */
function renewExpiry(txn: PrewriteTxn, { expiresTs = 0n, key }: Mutation, lock: Lock): void {
  if (lock.expiresTs !== 0n && expiresTs > lock.expiresTs) txn.mvcc.putLock(key, { ...lock, expiresTs });
}

/** Steps B and C. */
function checkVersions(reader: MvccReader, key: PrewriteKey, status: LockStatus): Result<void, TxnError> {
  // The lock has kept other transactions away since the first flush checked the key, and the client
  // asserts what was there before that.
  if (status.type === "flushed") return ok(undefined);
  const loads = !skipsConstraintCheck(key);
  const previous = loads ? checkNewerVersion(reader, key) : ok(undefined);
  if (!previous.ok) return previous;
  if (status.type === "amended") return ok(undefined);
  return checkAssertion(reader, key, previous.value, loads);
}

/** A check writes nothing, so it does not depend on max_ts. */
function minCommitTsOfCheck({ commitKind, minCommitTs, startTs }: PrewriteProps): bigint {
  if (commitKind === "twoPc") return 0n;
  return minCommitTs > startTs ? minCommitTs : startTs + 1n;
}

function writeLock(
  txn: PrewriteTxn,
  key: PrewriteKey,
  status: LockStatus,
  secondaries: readonly Uint8Array[] | undefined,
): Result<bigint, TxnError> {
  const { mutation, props } = key;
  if (isLong(mutation)) txn.mvcc.putValue(mutation.key, props.startTs, mutation.value);
  else if (status.type === "flushed" && hasLongValue(status.lock)) {
    txn.mvcc.deleteValue(mutation.key, props.startTs);
  }
  if (status.type === "pessimistic" && status.shared !== undefined) {
    const holder = lockOf(key, key.minCommitTs, TWO_PHASES);
    putHolder(txn.mvcc, mutation.key, status.shared, holder);
    return ok(0n);
  }
  if (props.commitKind === "twoPc") {
    txn.mvcc.putLock(mutation.key, lockOf(key, key.minCommitTs, TWO_PHASES));
    return ok(0n);
  }
  const useOnePc = props.commitKind === "onePc";
  const kind = { useOnePc, useAsyncCommit: secondaries !== undefined, secondaries };
  const held = txn.holdInMemory(mutation.key, key.minCommitTs, props, (minCommitTs) => lockOf(key, minCommitTs, kind));
  if (!held.ok) {
    txn.mvcc.putLock(mutation.key, lockOf(key, key.minCommitTs, TWO_PHASES));
    return held;
  }
  if (useOnePc) txn.putOnePcLock(mutation.key, held.value, status.type === "pessimistic");
  else txn.mvcc.putLock(mutation.key, held.value);
  return ok(held.value.minCommitTs);
}

/** How a lock will be committed. */
interface LockKind {
  readonly useOnePc: boolean;
  readonly useAsyncCommit: boolean;
  readonly secondaries: readonly Uint8Array[] | undefined;
}

const TWO_PHASES: LockKind = { useOnePc: false, useAsyncCommit: false, secondaries: undefined };
const NOTHING: readonly never[] = [];

export function lockOf(
  key: PrewriteKey,
  minCommitTs: bigint,
  { secondaries, useAsyncCommit, useOnePc }: LockKind,
): Lock {
  const { props, mutation } = key;
  const type = lockTypeOf(mutation);
  return {
    type,
    primary: props.primary,
    startTs: props.startTs,
    ttl: key.lockTtlMs,
    shortValue: type === LOCK_TYPE.put && !isLong(mutation) ? mutation.value : undefined,
    forUpdateTs: key.forUpdateTs,
    txnSize: props.txnSize,
    minCommitTs,
    useAsyncCommit,
    secondaries: secondaries ?? NOTHING,
    rollbackTs: NOTHING,
    lastChange: type === LOCK_TYPE.lock ? key.lastChange : LAST_CHANGE_UNKNOWN,
    txnSource: props.txnSource,
    isLockedWithConflict: false,
    generation: props.generation,
    expiresTs: mutation.expiresTs ?? 0n,
    useOnePc,
  };
}

function isLong(mutation: Mutation): boolean {
  return lockTypeOf(mutation) === LOCK_TYPE.put && mutation.value.length > SHORT_VALUE_MAX_BYTES;
}

function hasLongValue({ type, shortValue }: Lock): boolean {
  return type === LOCK_TYPE.put && shortValue === undefined;
}

function lockTypeOf({ op }: Mutation): LockType {
  switch (op) {
    case "put":
    case "insert":
      return LOCK_TYPE.put;
    case "delete":
      return LOCK_TYPE.delete;
    default:
      return LOCK_TYPE.lock;
  }
}
