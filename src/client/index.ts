export type { ErrorCode } from "../base/index.js";
export type { KeyPart } from "../format/codec/index.js";
export type { Client } from "./client.js";
export {
  type BytesForm,
  type Form,
  type JsonForm,
  type TextForm,
  UndecodableError,
  type ValuesForm,
} from "./coding.js";
export { InvalidRecordError, UniqueIndexError } from "./collection/errors.js";
export type * from "./collection/types.js";
export { ClientError, type UserKey } from "./errors.js";
export { LockLostError } from "./locks/errors.js";
export type { AnyLogger } from "./logger.js";
export type { BackupOptions, BackupResult, BackupStatus } from "./options/backup.js";
export type { ApiVersionName, ApiVersionOption } from "./options/client.js";
export type { ConnectOptions, ConnectTarget } from "./options/connect.js";
export type { AcquireOptions, Lock } from "./options/lock.js";
export type { Batch } from "./pairs/batch.js";
export { NotANumberError, OutOfBoundsError } from "./pairs/sums.js";
export type {
  CasResult,
  DeletedRange,
  DeleteResult,
  RangeOptions,
  RawChecksum,
  RawPair,
  SummedRange,
} from "./pairs/types.js";
export type { PdQueries } from "./published_pd.js";
export type { Queue } from "./queue/queue.js";
export type * from "./queue/types.js";
export { UnrecoverableError } from "./queue/worker/failure.js";
export { connect } from "./setup/open.js";
export type { TlsOptions } from "./tls.js";
export * from "./txn/index.js";
export type {
  ArrayKey,
  Bytes,
  BytesLike,
  IncrementOptions,
  KeyLike,
  KeyRange,
  KvPair,
  OperationOptions,
  OwnBytes,
  PutOptions,
  Scan,
  ScanOptions,
  Sum,
} from "./types.js";
export type { WatchOptions } from "./watch/arguments.js";
export { WatchTooOldError } from "./watch/errors.js";
export type { Change, Watch } from "./watch/watch.js";
