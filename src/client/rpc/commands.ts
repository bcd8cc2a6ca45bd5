/** The requests that clients send to stores, and which of them BatchCommands carries. */
import { type errorpb, type kvrpcpb, type MethodInfo, methodInfo } from "../../format/pb/index.js";

/** Command name → [request without its context, response]. */
export interface CommandTypes {
  RawGet: [kvrpcpb.IRawGetRequest, kvrpcpb.RawGetResponse];
  RawBatchGet: [kvrpcpb.IRawBatchGetRequest, kvrpcpb.RawBatchGetResponse];
  RawPut: [kvrpcpb.IRawPutRequest, kvrpcpb.RawPutResponse];
  RawBatchPut: [kvrpcpb.IRawBatchPutRequest, kvrpcpb.RawBatchPutResponse];
  RawDelete: [kvrpcpb.IRawDeleteRequest, kvrpcpb.RawDeleteResponse];
  RawBatchDelete: [kvrpcpb.IRawBatchDeleteRequest, kvrpcpb.RawBatchDeleteResponse];
  RawDeleteRange: [kvrpcpb.IRawDeleteRangeRequest, kvrpcpb.RawDeleteRangeResponse];
  RawScan: [kvrpcpb.IRawScanRequest, kvrpcpb.RawScanResponse];
  RawGetKeyTTL: [kvrpcpb.IRawGetKeyTTLRequest, kvrpcpb.RawGetKeyTTLResponse];
  RawCompareAndSwap: [kvrpcpb.IRawCASRequest, kvrpcpb.RawCASResponse];
  RawChecksum: [kvrpcpb.IRawChecksumRequest, kvrpcpb.RawChecksumResponse];
  Get: [kvrpcpb.IGetRequest, kvrpcpb.GetResponse];
  BatchGet: [kvrpcpb.IBatchGetRequest, kvrpcpb.BatchGetResponse];
  Scan: [kvrpcpb.IScanRequest, kvrpcpb.ScanResponse];
  Prewrite: [kvrpcpb.IPrewriteRequest, kvrpcpb.PrewriteResponse];
  Commit: [kvrpcpb.ICommitRequest, kvrpcpb.CommitResponse];
  BatchRollback: [kvrpcpb.IBatchRollbackRequest, kvrpcpb.BatchRollbackResponse];
  PessimisticLock: [kvrpcpb.IPessimisticLockRequest, kvrpcpb.PessimisticLockResponse];
  PessimisticRollback: [kvrpcpb.IPessimisticRollbackRequest, kvrpcpb.PessimisticRollbackResponse];
  TxnHeartBeat: [kvrpcpb.ITxnHeartBeatRequest, kvrpcpb.TxnHeartBeatResponse];
  CheckTxnStatus: [kvrpcpb.ICheckTxnStatusRequest, kvrpcpb.CheckTxnStatusResponse];
  CheckSecondaryLocks: [kvrpcpb.ICheckSecondaryLocksRequest, kvrpcpb.CheckSecondaryLocksResponse];
  ResolveLock: [kvrpcpb.IResolveLockRequest, kvrpcpb.ResolveLockResponse];
  ScanLock: [kvrpcpb.IScanLockRequest, kvrpcpb.ScanLockResponse];
  MvccGetByKey: [kvrpcpb.IMvccGetByKeyRequest, kvrpcpb.MvccGetByKeyResponse];
}

export type CommandName = keyof CommandTypes;
export type RequestOf<C extends CommandName> = CommandTypes[C][0];
export type ResponseOf<C extends CommandName> = CommandTypes[C][1];

/** The fields that all responses share. `error` is a string in raw responses. */
export interface AnyResponse {
  readonly regionError: errorpb.Error | null;
  readonly error?: string | kvrpcpb.KeyError | null;
}

const UNARY_ONLY: ReadonlySet<CommandName> = new Set([
  "RawGetKeyTTL",
  "RawCompareAndSwap",
  "RawChecksum",
  "MvccGetByKey",
]);

/** Returns whether BatchCommands has a sub-request for the command. */
export function isBatched(command: CommandName): boolean {
  return !UNARY_ONLY.has(command);
}

const WITH_FOR_CAS: ReadonlySet<CommandName> = new Set(["RawPut", "RawBatchPut", "RawDelete", "RawBatchDelete"]);
const RAW_WRITES: ReadonlySet<CommandName> = new Set([...WITH_FOR_CAS, "RawDeleteRange", "RawCompareAndSwap"]);

/** Returns whether the request has the field `for_cas`. Without it, a concurrent swap on TiKV may undo the write. */
export function hasForCas(command: CommandName): boolean {
  return WITH_FOR_CAS.has(command);
}

/** Returns whether the command's request has a field for the id of its attempt. */
export function isRawWrite(command: CommandName): boolean {
  return RAW_WRITES.has(command);
}

/** Returns whether the command may be sent again when its outcome is unknown. */
export function isRepeatable(command: CommandName): boolean {
  return command !== "RawCompareAndSwap";
}

type TikvMethod = Parameters<typeof methodInfo<"tikvpb.Tikv", never>>[1];

function unaryName(command: CommandName): string {
  if (command.startsWith("Raw") || command.startsWith("Mvcc")) return command;
  return command === "PessimisticRollback" ? "KVPessimisticRollback" : `Kv${command}`;
}

type UnaryMethod = MethodInfo<object, unknown, never, AnyResponse>;

const unaryMethods: Partial<Record<CommandName, UnaryMethod>> = {};

/** Returns the unary method of a command. */
export function unaryMethod(command: CommandName): UnaryMethod {
  unaryMethods[command] ??= methodInfo("tikvpb.Tikv", unaryName(command) as TikvMethod) as unknown as UnaryMethod;
  return unaryMethods[command];
}
