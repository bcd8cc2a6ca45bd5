/** gRPC statuses with which this server ends calls. Not here: errors inside responses. */
import { status } from "@grpc/grpc-js";

export interface GrpcStatus {
  readonly code: status;
  readonly details: string;
}

/** TiKV's answer to a Context with another cluster's id; clients match the text. */
export const CLUSTER_ID_MISMATCH: GrpcStatus = {
  code: status.INVALID_ARGUMENT,
  details: "the cluster id of the request does not match the TiKV cluster",
};

export const SERVER_DRAINING: GrpcStatus = {
  code: status.UNAVAILABLE,
  details: "server is shutting down",
};

export const DISK_STALLED: GrpcStatus = {
  code: status.UNAVAILABLE,
  details: "the disk of the store is stalled",
};

export const OK: GrpcStatus = { code: status.OK, details: "OK" };

/** Returns the status for a message that cannot be decoded or contradicts itself. */
export function invalidArgument(details: string): GrpcStatus {
  return { code: status.INVALID_ARGUMENT, details };
}

/** Returns the status for a request that exceeds a bound. */
export function resourceExhausted(details: string): GrpcStatus {
  return { code: status.RESOURCE_EXHAUSTED, details };
}

/** Returns the status for a call that its client must treat like a broken connection. */
export function unavailable(details: string): GrpcStatus {
  return { code: status.UNAVAILABLE, details };
}

/** Returns the status for a handler that threw. The cause goes to the log, not to the client. */
export function internal(details: string): GrpcStatus {
  return { code: status.INTERNAL, details };
}
