/** Pessimistic locks, from protobuf to TxnStorage and back, and the list of lock waits. */
import { EMPTY_BYTES } from "../../../base/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import type { PessimisticLockKeyResult, TxnError } from "../../txn/index.js";
import { lockWaitsToProto } from "../deadlock/service.js";
import type { RpcAnswer } from "../rpc.js";
import { keyErrorToProto } from "./key_error.js";
import { encodedKeys, pessimisticLockRequest } from "./requests.js";
import { failedKeys, type TxnCall } from "./rpc.js";

const { LockResultNormal, LockResultLockedWithConflict, LockResultFailed } = kvrpcpb.PessimisticLockKeyResultType;

type Results = readonly PessimisticLockKeyResult[];

/** Returns the error of the first key that could not be locked. */
function firstError(results: Results): TxnError | undefined {
  for (const result of results) if (result.type === "failed") return result.error;
  return undefined;
}

/**
 * Returns the fields of normal mode: one value and one flag for each key, if requested. `results`
 * stays empty.
 */
export function legacyFields(results: Results): kvrpcpb.IPessimisticLockResponse {
  const values: Uint8Array[] = [];
  const notFounds: boolean[] = [];
  let firstTs: bigint | undefined;
  for (const result of results) {
    if (result.type === "value") {
      const { expiresTs } = result;
      if (expiresTs !== undefined && (firstTs === undefined || expiresTs < firstTs)) firstTs = expiresTs;
      values.push(result.value ?? EMPTY_BYTES);
      notFounds.push(result.value === undefined);
    } else if (result.type === "existence") notFounds.push(!result.exists);
  }
  if (firstTs === undefined) return { values, notFounds };
  return { values, notFounds, firstExpiresTs: fromBigInt(firstTs) };
}

function resultToProto(result: PessimisticLockKeyResult): kvrpcpb.IPessimisticLockKeyResult {
  switch (result.type) {
    case "empty":
      return { type: LockResultNormal };
    case "existence":
      return { type: LockResultNormal, existence: result.exists };
    case "failed":
      return { type: LockResultFailed };
    default: {
      const { value } = result;
      const read = { value: value ?? EMPTY_BYTES, existence: value !== undefined };
      if (result.type === "value") return { type: LockResultNormal, ...read };
      const lockedWithConflictTs = fromBigInt(result.conflictTs);
      return { type: LockResultLockedWithConflict, ...read, lockedWithConflictTs };
    }
  }
}

/** In normal mode an error is the whole answer; force-lock mode reports one result for each key. */
export async function kvPessimisticLock(
  call: TxnCall,
  request: kvrpcpb.PessimisticLockRequest,
): Promise<RpcAnswer<"KvPessimisticLock">> {
  const decoded = pessimisticLockRequest(request);
  if (!decoded.ok) return { errors: [keyErrorToProto(decoded.error)] };
  const reply = await call.run<"acquirePessimisticLock">(request.context, decoded.value);
  const isForced = decoded.value.allowLockWithConflict;
  if (!reply.ok) {
    const fields = failedKeys(reply.error, call);
    // Clients treat a forced lock's response without results as damaged.
    if (!isForced || "regionError" in fields) return fields;
    return { ...fields, results: request.mutations.map(() => ({ type: LockResultFailed })) };
  }
  const { results } = reply.value;
  const error = firstError(results);
  const errors = error === undefined ? [] : [keyErrorToProto(error)];
  const execDetailsV2 = call.writeDetails();
  if (isForced) return { errors, execDetailsV2, results: results.map(resultToProto) };
  return error === undefined ? { execDetailsV2, ...legacyFields(results) } : { errors, execDetailsV2 };
}

/** Without keys, rolls back every pessimistic lock of the transaction in the region. */
export async function kvPessimisticRollback(
  call: TxnCall,
  { context, keys, startVersion, forUpdateTs }: kvrpcpb.PessimisticRollbackRequest,
): Promise<kvrpcpb.IPessimisticRollbackResponse> {
  const reply = await call.run<"pessimisticRollback">(context, {
    kind: "pessimisticRollback",
    keys: encodedKeys(keys),
    startTs: toBigInt(startVersion),
    forUpdateTs: toBigInt(forUpdateTs),
  });
  return reply.ok ? { execDetailsV2: call.writeDetails() } : failedKeys(reply.error, call);
}

export function getLockWaitInfo(call: TxnCall): kvrpcpb.IGetLockWaitInfoResponse {
  return { entries: lockWaitsToProto(call.storage) };
}
