/** Turns PD's header errors and gRPC statuses into PdFailure. */

import { status } from "@grpc/grpc-js";
import { pdpb } from "../format/pb/index.js";
import type { PdFailure } from "../format/region/index.js";
import type { CallFailure } from "./channel.js";

/** Texts by which PD says that another member leads. Source: pd client/errs/errno.go. */
const LEADER_CHANGED = /not leader|no leader|is not served|not primary|server not started/;
const WRONG_CLUSTER = /mismatch cluster id/;

/** Returns a failure of kind "unavailable". */
export function unavailable(message: string, grpcStatus?: number): PdFailure {
  return grpcStatus === undefined ? { kind: "unavailable", message } : { kind: "unavailable", message, grpcStatus };
}

/** Returns whether a PD has answered that it cannot serve for want of a leader. */
export function isLeaderless({ message }: Pick<CallFailure, "message">): boolean {
  return LEADER_CHANGED.test(message);
}

/** Returns whether it can help to read the members mayRetry and retry at the leader. */
export function isLeaderChange(failure: CallFailure): boolean {
  return failure.status === status.UNAVAILABLE || isLeaderless(failure);
}

/** Returns whether PD lacks the method, as TiKV's PD lacks some. */
export function isUnimplemented({ grpcStatus }: PdFailure): boolean {
  return grpcStatus === status.UNIMPLEMENTED;
}

/** Returns the failure of a call. */
export function callFailure(failure: CallFailure): PdFailure {
  const { status: grpcStatus, message } = failure;
  if (WRONG_CLUSTER.test(message)) return { kind: "clusterMismatch", message, grpcStatus };
  const mayRetry =
    isLeaderChange(failure) || grpcStatus === status.DEADLINE_EXCEEDED || grpcStatus === status.CANCELLED;
  return { kind: mayRetry ? "unavailable" : "refused", message, grpcStatus };
}

/** Returns the failure in a response's header, undefined if there is none. */
export function headerFailure(header: pdpb.ResponseHeader | null): PdFailure | undefined {
  if (header === null) return { kind: "refused", message: "PD answered without a header" };
  const error = header.error;
  if (error === null || error.type === pdpb.ErrorType.OK) return undefined;
  const { message } = error;
  switch (error.type) {
    case pdpb.ErrorType.ALREADY_BOOTSTRAPPED:
      return { kind: "alreadyBootstrapped", message };
    case pdpb.ErrorType.STORE_TOMBSTONE:
      return { kind: "storeTombstone", message };
    case pdpb.ErrorType.NOT_BOOTSTRAPPED:
      return unavailable(message);
    default:
      if (WRONG_CLUSTER.test(message)) return { kind: "clusterMismatch", message };
      return LEADER_CHANGED.test(message) ? unavailable(message) : { kind: "refused", message };
  }
}
