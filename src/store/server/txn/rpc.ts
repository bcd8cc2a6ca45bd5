/**
 * What the handlers of transactional RPCs share: the call with its costs, the conversion of
 * failures to response fields, and the entries of the RPC table. A response carries a region error
 * or a key error, never both.
 */
import { assert, type Clock } from "../../../base/index.js";
import type { errorpb, kvrpcpb, MethodName } from "../../../format/pb/index.js";
import {
  type Caller,
  type ExecDetails,
  newExecDetails,
  type TxnReply,
  type TxnStorage,
  type TxnStorageError,
} from "../../storage/index.js";
import type { RequestOf, ResultOf, TxnCommandKind, TxnError } from "../../txn/index.js";
import { regionErrorToProto } from "../error_map.js";
import { type Rpc, type RpcAnswer, type RpcRequest, rpc } from "../rpc.js";
import { txnContext } from "./context.js";
import { txnErrorText } from "./error_text.js";
import { readDetailsToProto, writeDetailsToProto } from "./exec_details.js";
import { keyErrorToProto } from "./key_error.js";

/** One running request and its costs so far. */
export class TxnCall {
  readonly details: ExecDetails = newExecDetails();
  readonly startMs: number;

  constructor(
    readonly storage: TxnStorage,
    private readonly clock: Clock,
    readonly caller?: Caller,
    private readonly omitsCosts = false,
  ) {
    this.startMs = clock.turnMs();
  }

  /** Runs a command under its latches. */
  run<K extends TxnCommandKind>(
    context: kvrpcpb.Context | null,
    request: RequestOf<K>,
  ): Promise<TxnReply<ResultOf<K>>> {
    return this.storage.run<K>(txnContext(context), request, this.details);
  }

  /** Returns the details of a read that is answered now. */
  readDetails(): kvrpcpb.IExecDetailsV2 {
    if (this.omitsCosts) return {};
    return readDetailsToProto(this.details, this.clock.turnMs() - this.startMs);
  }

  /** Returns the details of a command that is answered now. */
  writeDetails(): kvrpcpb.IExecDetailsV2 {
    if (this.omitsCosts) return {};
    return writeDetailsToProto(this.details, this.clock.turnMs() - this.startMs);
  }
}

/** Reports the costs of a command that is answered now. */
export type WriteCosts = Pick<TxnCall, "writeDetails">;

/** Fields of a response that reports a region error. */
export type RegionFailure = { readonly regionError: errorpb.IError };

/** Returns the response fields if the failure is a region error; undefined if it concerns keys. */
function routing(error: TxnStorageError): RegionFailure | undefined {
  if (error.type === "region") return { regionError: regionErrorToProto(error.error) };
  // TiKV sends no message with it.
  const { kind } = error.error;
  return kind === "maxTimestampNotSynced" ? { regionError: { maxTimestampNotSynced: {} } } : undefined;
}

/** Returns the transactional error of a failure that is no region error. */
function keyPart(error: TxnStorageError): TxnError {
  assert(error.type === "txn", "a failure without a region error has a transactional error");
  return error.error;
}

/** Returns the fields of a response with `error: KeyError`. */
export function failed(error: TxnStorageError): RegionFailure | { error: kvrpcpb.IKeyError } {
  return routing(error) ?? { error: keyErrorToProto(keyPart(error)) };
}

/**
 * Returns the fields of a response with `errors: KeyError[]`, with details unless it is a region
 * error.
 */
export function failedKeys(
  error: TxnStorageError,
  call: WriteCosts,
): RegionFailure | { errors: kvrpcpb.IKeyError[]; execDetailsV2: kvrpcpb.IExecDetailsV2 } {
  const failure = routing(error);
  if (failure !== undefined) return failure;
  return { errors: [keyErrorToProto(keyPart(error))], execDetailsV2: call.writeDetails() };
}

/** Returns the fields of a response with `error: string`. */
export function failedText(error: TxnStorageError): RegionFailure | { error: string } {
  return routing(error) ?? { error: txnErrorText(keyPart(error)) };
}

/** Returns the entry of a transactional method. */
export function txnRpc<M extends MethodName<"tikvpb.Tikv">>(
  method: M,
  cmd: number,
  metric: string,
  handler: (call: TxnCall, request: RpcRequest<M>) => RpcAnswer<M> | Promise<RpcAnswer<M>>,
): Rpc {
  return rpc(method, cmd, metric, (storage, request, { clock, isLinked }, caller) =>
    handler(new TxnCall(storage.txn, clock, caller, isLinked), request),
  );
}
