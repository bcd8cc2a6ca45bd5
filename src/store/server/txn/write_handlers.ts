/**
 * The writing commands of transactions, from protobuf to TxnStorage and back, for unary calls and
 * BatchCommands. Requests are decoded in requests.ts, errors converted in key_error.ts.
 */

import { ok } from "../../../base/index.js";
import { keyFromRaw } from "../../../format/codec/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import type { TxnReply } from "../../storage/index.js";
import type {
  CommitResult,
  PrewriteResult,
  SecondaryLocksStatus,
  TxnStatus,
  TxnStatusAction,
} from "../../txn/index.js";
import { failureToProto } from "../error_map.js";
import { unavailable } from "../grpc_status.js";
import { NoResponse, type RpcAnswer } from "../rpc.js";
import { txnContext } from "./context.js";
import { keyErrorToProto, lockInfoToProto } from "./key_error.js";
import { PackedMessage, PackedPrewrite, packedCommit } from "./packed.js";
import { commitRequest, encodedKeys, flushRequest, prewriteRequest, resolveLockRequest } from "./requests.js";
import { failed, failedKeys, type RegionFailure, type TxnCall, type WriteCosts } from "./rpc.js";

const { Action } = kvrpcpb;
const ACTIONS: Readonly<Record<TxnStatusAction, number>> = {
  noAction: Action.NoAction,
  ttlExpireRollback: Action.TTLExpireRollback,
  lockNotExistRollback: Action.LockNotExistRollback,
  minCommitTsPushed: Action.MinCommitTSPushed,
  ttlExpirePessimisticRollback: Action.TTLExpirePessimisticRollback,
  lockNotExistDoNothing: Action.LockNotExistDoNothing,
};

type Outcome<R> =
  | RegionFailure
  | { error: kvrpcpb.IKeyError; execDetailsV2: kvrpcpb.IExecDetailsV2 }
  | (R & { execDetailsV2: kvrpcpb.IExecDetailsV2 });

/**
 * Returns the fields of a response with `error: KeyError` and details. A region error is sent
 * without details.
 */
function outcome<T, R extends object>(call: WriteCosts, reply: TxnReply<T>, fields: (value: T) => R): Outcome<R> {
  if (reply.ok) return { execDetailsV2: call.writeDetails(), ...fields(reply.value) };
  const failure = failed(reply.error);
  return "error" in failure ? { ...failure, execDetailsV2: call.writeDetails() } : failure;
}

/** Keys that other transactions have locked are listed in `errors`; then nothing was written. */
export async function kvPrewrite(
  call: TxnCall,
  request: kvrpcpb.PrewriteRequest | PackedMessage,
): Promise<RpcAnswer<"KvPrewrite">> {
  const decoded =
    request instanceof PackedMessage
      ? ok(new PackedPrewrite(request.block, request.context))
      : prewriteRequest(request);
  if (!decoded.ok) return { errors: [keyErrorToProto(decoded.error)] };
  const reply = await call.run<"prewrite">(request.context, decoded.value);
  return brokenOff(reply) ?? prewriteResponse(call, reply);
}

/**
 * Ends a prewrite or commit of a leader that is cut off like a broken connection. These requests can
 * decide a transaction. client-go of TiDB 8.5 takes any region error for proof that they were not
 * executed, and newer clients give up at UndeterminedResult. After a broken connection, all of them
 * ask the next leader, and report an unknown outcome if there is none.
 */
export function brokenOff(reply: TxnReply<unknown>): NoResponse | undefined {
  if (reply.ok || reply.error.type !== "region") return undefined;
  const { error } = reply.error;
  const isCutOff = error.kind === "undetermined" && error.isCutOff === true;
  return isCutOff ? new NoResponse(unavailable(error.message)) : undefined;
}

/** Keys that other transactions have locked are listed in `errors`; the others were written. */
export async function kvFlush(call: TxnCall, request: kvrpcpb.FlushRequest): Promise<kvrpcpb.IFlushResponse> {
  const decoded = flushRequest(request);
  if (!decoded.ok) return { errors: [keyErrorToProto(decoded.error)] };
  const reply = await call.run<"flush">(request.context, decoded.value);
  if (!reply.ok) return failedKeys(reply.error, call);
  const errors = reply.value.locks.map((lock) => ({ locked: lockInfoToProto(lock) }));
  return { errors, execDetailsV2: call.writeDetails() };
}

/** Returns the response for a reply of storage. */
export function prewriteResponse(call: WriteCosts, reply: TxnReply<PrewriteResult>): kvrpcpb.IPrewriteResponse {
  if (!reply.ok) return failedKeys(reply.error, call);
  const { locks, minCommitTs, onePcCommitTs } = reply.value;
  return {
    errors: locks.map((lock) => ({ locked: lockInfoToProto(lock) })),
    minCommitTs: fromBigInt(minCommitTs),
    onePcCommitTs: fromBigInt(onePcCommitTs),
    execDetailsV2: call.writeDetails(),
  };
}

export async function kvCommit(
  call: TxnCall,
  request: kvrpcpb.CommitRequest | PackedMessage,
): Promise<RpcAnswer<"KvCommit">> {
  const command = request instanceof PackedMessage ? packedCommit(request.block) : commitRequest(request);
  const reply = await call.run<"commit">(request.context, command);
  return brokenOff(reply) ?? commitResponse(call, reply);
}

/** As `prewriteResponse`. */
export function commitResponse(call: WriteCosts, reply: TxnReply<CommitResult>): kvrpcpb.ICommitResponse {
  return outcome(call, reply, ({ commitTs }) => ({ commitVersion: fromBigInt(commitTs) }));
}

export async function kvBatchRollback(
  call: TxnCall,
  { context, keys, startVersion }: kvrpcpb.BatchRollbackRequest,
): Promise<kvrpcpb.IBatchRollbackResponse> {
  const reply = await call.run<"batchRollback">(context, {
    kind: "batchRollback",
    keys: encodedKeys(keys),
    startTs: toBigInt(startVersion),
  });
  return outcome(call, reply, () => ({}));
}

/** If the transaction is committed already, the answer is its commit_ts, not an error. */
export async function kvCleanup(
  call: TxnCall,
  { context, key, startVersion, currentTs }: kvrpcpb.CleanupRequest,
): Promise<kvrpcpb.ICleanupResponse> {
  const reply = await call.run<"cleanup">(context, {
    kind: "cleanup",
    key: keyFromRaw(key),
    startTs: toBigInt(startVersion),
    currentTs: toBigInt(currentTs),
  });
  if (reply.ok) return {};
  const { error } = reply;
  if (error.type === "txn" && error.error.kind === "committed") {
    return { commitVersion: fromBigInt(error.error.commitTs) };
  }
  return failed(error);
}

export async function kvTxnHeartBeat(
  call: TxnCall,
  request: kvrpcpb.TxnHeartBeatRequest,
): Promise<kvrpcpb.ITxnHeartBeatResponse> {
  const reply = await call.run<"txnHeartBeat">(request.context, {
    kind: "txnHeartBeat",
    primaryKey: keyFromRaw(request.primaryLock),
    startTs: toBigInt(request.startVersion),
    adviseTtlMs: toBigInt(request.adviseLockTtl),
    minCommitTs: toBigInt(request.minCommitTs),
  });
  return outcome(call, reply, ({ lockTtlMs }) => ({ lockTtl: fromBigInt(lockTtlMs) }));
}

/**
 * Returns the fields of a status: a commit_version, or a ttl with the lock. Neither means that the
 * transaction was rolled back, as `action` says.
 */
function statusFields(status: TxnStatus): kvrpcpb.ICheckTxnStatusResponse {
  const action = ACTIONS[status.action];
  if (status.type === "committed") return { action, commitVersion: fromBigInt(status.commitTs) };
  if (status.type !== "uncommitted") return { action };
  const { lock } = status.lock;
  // As in TiKV, the key is always the primary, even if the request names another key.
  const lockInfo = lockInfoToProto({ ...status.lock, key: lock.primary });
  return { action, lockTtl: fromBigInt(lock.ttl), lockInfo };
}

export async function kvCheckTxnStatus(
  call: TxnCall,
  request: kvrpcpb.CheckTxnStatusRequest,
): Promise<kvrpcpb.ICheckTxnStatusResponse> {
  const reply = await call.run<"checkTxnStatus">(request.context, {
    kind: "checkTxnStatus",
    primaryKey: keyFromRaw(request.primaryKey),
    lockTs: toBigInt(request.lockTs),
    callerStartTs: toBigInt(request.callerStartTs),
    currentTs: toBigInt(request.currentTs),
    rollbackIfNotExist: request.rollbackIfNotExist,
    forceSyncCommit: request.forceSyncCommit,
    resolvingPessimisticLock: request.resolvingPessimisticLock,
    verifyIsPrimary: request.verifyIsPrimary,
  });
  return outcome(call, reply, statusFields);
}

/** Neither locks nor a commit_ts means that the transaction was rolled back. */
function secondaryFields(status: SecondaryLocksStatus): kvrpcpb.ICheckSecondaryLocksResponse {
  if (status.type === "locked") return { locks: status.locks.map(lockInfoToProto) };
  if (status.type === "committed") return { commitTs: fromBigInt(status.commitTs) };
  return status.gcSafePoint ? { gcSafePoint: fromBigInt(status.gcSafePoint) } : {};
}

export async function kvCheckSecondaryLocks(
  call: TxnCall,
  { context, keys, startVersion }: kvrpcpb.CheckSecondaryLocksRequest,
): Promise<kvrpcpb.ICheckSecondaryLocksResponse> {
  const reply = await call.run<"checkSecondaryLocks">(context, {
    kind: "checkSecondaryLocks",
    keys: encodedKeys(keys),
    startTs: toBigInt(startVersion),
  });
  return outcome(call, reply, secondaryFields);
}

/**
 * With keys, resolves only those ("lite"); else every lock in the region of the transactions in
 * `txn_infos`.
 */
export async function kvResolveLock(
  call: TxnCall,
  request: kvrpcpb.ResolveLockRequest,
): Promise<kvrpcpb.IResolveLockResponse> {
  const decoded = resolveLockRequest(request);
  if (!decoded.ok) return { error: keyErrorToProto(decoded.error) };
  const reply = await call.run<"resolveLock">(request.context, decoded.value);
  return outcome(call, reply, () => ({}));
}

/**
 * Clients of large transactions send their status to every store. The answer is empty, as in TiKV.
 */
export function broadcastTxnStatus(
  call: TxnCall,
  { txnStatus }: kvrpcpb.BroadcastTxnStatusRequest,
): kvrpcpb.IBroadcastTxnStatusResponse {
  call.storage.noteTxnStatus(
    txnStatus.map(({ startTs, commitTs }) => ({
      startTs: toBigInt(startTs),
      commitTs: toBigInt(commitTs),
    })),
  );
  return {};
}

/**
 * Deletes all versions between the bounds, even those that snapshots may still read. An empty end
 * is a key here, not +inf, as in TiKV.
 */
export async function kvDeleteRange(
  call: TxnCall,
  { context, startKey, endKey, notifyOnly }: kvrpcpb.DeleteRangeRequest,
): Promise<kvrpcpb.IDeleteRangeResponse> {
  const reply = await call.storage.deleteRange(
    txnContext(context),
    keyFromRaw(startKey),
    keyFromRaw(endKey),
    notifyOnly,
  );
  return reply.ok ? {} : failureToProto(reply.error);
}
