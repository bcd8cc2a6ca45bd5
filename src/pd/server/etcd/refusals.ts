/** etcd's refusals, with the statuses and texts that its clients know. Source: etcd rpctypes. */
import { type ServiceError, status } from "@grpc/grpc-js";
import { statusError } from "../grpc/header.js";

const invalid = (text: string) => (): ServiceError => statusError(status.INVALID_ARGUMENT, `etcdserver: ${text}`);
const outOfRange = (text: string) => (): ServiceError => statusError(status.OUT_OF_RANGE, `etcdserver: mvcc: ${text}`);
/** etcd's locks and elections are clients of etcd: their errors have no status of their own. */
const unknown = (text: string) => (): ServiceError => statusError(status.UNKNOWN, text);

export const REFUSAL = {
  emptyKey: invalid("key is not provided"),
  keyNotFound: invalid("key not found"),
  valueProvided: invalid("value is provided"),
  leaseProvided: invalid("lease is provided"),
  tooManyOps: invalid("too many operations in txn request"),
  duplicateKey: invalid("duplicate key given in txn request"),
  tooLarge: invalid("request is too large"),
  futureRevision: outOfRange("required revision is a future revision"),
  compacted: outOfRange("required revision has been compacted"),
  leaseNotFound: () => statusError(status.NOT_FOUND, "etcdserver: requested lease not found"),
  noLeaderKey: unknown('"leader" field must be provided'),
  noLeader: unknown("election: no leader"),
  notLeader: unknown("election: not leader"),
  sessionExpired: unknown("mutex: session is expired"),
  cancelled: () => statusError(status.CANCELLED, "context canceled"),
  leaseExists: () => statusError(status.FAILED_PRECONDITION, "etcdserver: lease already exists"),
  leaseTooLong: () => statusError(status.OUT_OF_RANGE, "etcdserver: too large lease TTL"),
  noAlarms: () => statusError(status.UNIMPLEMENTED, "alarms cannot be raised here"),
  tooManyRequests: () => statusError(status.RESOURCE_EXHAUSTED, "etcdserver: too many requests"),
  noSpace: () => statusError(status.RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded"),
} as const;
