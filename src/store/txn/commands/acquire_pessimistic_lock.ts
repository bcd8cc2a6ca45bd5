/**
 * Locks keys for a pessimistic transaction: all keys of a request, or none, and the request waits
 * for the lock that blocks. Source: tikv src/storage/txn/commands/acquire_pessimistic_lock.rs.
 */
import { err, ok, type Result } from "../../../base/index.js";
import { keyToRaw, LOCK_TYPE, type Lock, SHORT_VALUE_MAX_BYTES } from "../../../format/codec/index.js";
import { belowSafePoint, type KeyedLock, type MvccReader, MvccTxn } from "../../mvcc/index.js";
import { acquirePessimisticLock } from "../actions/acquire_pessimistic_lock.js";
import type { ProcessOutcome, TxnCommand } from "../command.js";
import type { TxnError } from "../errors.js";
import type { AcquirePessimisticLockRequest, PessimisticLockKeyResult } from "../requests.js";
import { written } from "./outcome.js";
import { withReader } from "./with_reader.js";

const MULTIPLE_KEYS = "multiple keys in a single request with allowed_lock_with_conflict set is not allowed";

const SHARED_BY_FORCE = "a shared lock cannot be taken over a conflict";

export const acquirePessimisticLockCommand: TxnCommand<"acquirePessimisticLock"> = {
  kind: "acquirePessimisticLock",
  tag: "acquire_pessimistic_lock",
  latchKeys: ({ request }) => request.keys.map(({ key }) => key),
  processWrite({ request }, context) {
    const { keys, startTs, forUpdateTs } = request;
    const forcesAsTikv = request.allowLockWithConflict && !request.isInOrder;
    if (forcesAsTikv && keys.some(({ isShared }) => isShared === true)) {
      return err({ kind: "invalidRequest", message: SHARED_BY_FORCE });
    }
    if (forcesAsTikv && keys.length > 1) {
      return err({ kind: "invalidRequest", message: MULTIPLE_KEYS });
    }
    const first = keys[0];
    if (request.lockOnlyIfExists && !request.returnValues && first !== undefined) {
      return err({ kind: "lockIfExistsFailed", startTs, key: keyToRaw(first.key) });
    }
    // What is read at for_update_ts must not change below it.
    const reads = request.returnValues || request.checkExistence;
    if (reads || keys.some(({ shouldNotExist }) => shouldNotExist)) {
      context.concurrencyManager.updateMaxTs(forUpdateTs);
    }
    return withReader(context, (reader) => lockAll(reader, request));
  },
};

function lockAll(
  reader: MvccReader,
  request: AcquirePessimisticLockRequest,
): Result<ProcessOutcome<"acquirePessimisticLock">, TxnError> {
  const { forUpdateTs, startTs } = request;
  // Below the safe point, the record of the transaction's rollback may be gone, and data to read
  // too.
  const { snapshot } = reader;
  const tooEarly = belowSafePoint(snapshot, startTs) ?? belowSafePoint(snapshot, forUpdateTs);
  if (tooEarly !== undefined) return err(tooEarly);
  const txn = new LockingTxn(startTs);
  const results: PessimisticLockKeyResult[] = [];
  let longValues = 0;
  for (const key of request.keys) {
    const result = acquirePessimisticLock(txn, reader, request, key);
    if (result.ok) {
      results.push(result.value);
      if (mayBeLong(result.value) && ++longValues === request.longValuesMax) break;
    } else if (result.error.kind === "keyIsLocked" && request.waitTimeoutMs >= 0) {
      const { lock } = result.error;
      const isOpen = lock.lock.type === LOCK_TYPE.shared && lock.lock.isShrinkOnly !== true;
      if (isOpen && key.isShared !== true) return ok(closeToOthers(request, key.key, lock.lock));
      return ok({ type: "wait", lock, key: key.key });
    } else if (result.error.kind === "keyIsLocked" && request.allowLockWithConflict) {
      results.push({ type: "failed", error: result.error });
      // To lock later keys first would break the order by which the caller avoids deadlocks.
      break;
    } else {
      return result;
    }
  }
  const { value: outcome } = written(txn, { results });
  const pessimisticLocks = txn.locks;
  // Others see a shared lock that is written only when it is applied.
  const isShared = request.keys.some((key) => key.isShared === true);
  const policy = isShared ? "onApplied" : "onProposed";
  return ok({ pessimisticLocks, ...outcome, policy, frees: false });
}

/** A value that is still on the disk looks empty (engine/cold). */
function mayBeLong(result: PessimisticLockKeyResult): boolean {
  const length = "value" in result ? result.value?.length : undefined;
  return length !== undefined && (length === 0 || length > SHORT_VALUE_MAX_BYTES);
}

/**
 * Admits no new holders of a shared lock, before the request waits for those that are there: without
 * that it could wait for ever.
 */
function closeToOthers(
  request: AcquirePessimisticLockRequest,
  key: Uint8Array,
  lock: Lock,
): ProcessOutcome<"acquirePessimisticLock"> {
  const txn = new MvccTxn(request.startTs);
  txn.putLock(key, { ...lock, isShrinkOnly: true });
  const { modifies } = txn;
  return { type: "continue", modifies, released: [], knownStatus: [], next: { request } };
}

/** A pessimistic lock request writes only locks; this keeps them in addition to their records. */
class LockingTxn extends MvccTxn {
  readonly locks: KeyedLock[] = [];

  override putLock(key: Uint8Array, lock: Lock): void {
    super.putLock(key, lock);
    this.locks.push({ key, lock });
  }
}
