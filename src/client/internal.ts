/** The face for sister folders, wider than what is published. */
export { ADMISSION } from "./admission.js";
export { toKeyBytes } from "./arguments.js";
export { type LogFeed, type LoggedChange, type LogWatch, logFeedOf } from "./change_feed.js";
export { collectionsOf } from "./client.js";
export { BYTES, VALUES } from "./coding.js";
export { BulkWrites, writeIfRecord } from "./collection/bulk.js";
export { checkKeepsDefinitions } from "./collection/bulk_definitions.js";
export {
  collectionNames,
  findDefinition,
  openCollection,
  type StoredCollection,
  storedCollection,
} from "./collection/catalog.js";
export {
  CODINGS,
  type CollectionView,
  type Definition,
  decodeDefinition,
  FIELD_OPTIONS,
  type FieldShape,
  type RecordShape,
  type StoredIndex,
  shapeProblem,
} from "./collection/definition.js";
export { finishRemoval } from "./collection/drop.js";
export { CollectionLayout, fieldOf, unlessInvalid } from "./collection/layout.js";
export { checkIndex } from "./collection/passes/check.js";
export type { CollectionHost } from "./collection/store.js";
export { closedError, invalidArgument, WARNING_NAME } from "./errors.js";
export {
  type ExportScanner,
  exportScannerOf,
  type PairWithTtl,
} from "./export_scanner.js";
export { jsonInteger, parseJson } from "./json_integers.js";
export { keyModeOf } from "./key_mode.js";
export { freeLock, type LockUser, lockUsers } from "./locks/catalog.js";
export { isPassing } from "./locks/errors.js";
export type { BackupOutcome, BackupSource, Backups, BackupTask } from "./options/backup.js";
export { CLIENT_DEFAULTS, FOR_BACKUPS, FOR_DASHBOARD } from "./options/client.js";
export { type ClientConfig, connectOptions } from "./options/connect.js";
export { CALL_KINDS, CONNECT_OPTIONS, checkClientOptions } from "./options/kinds.js";
export { checkNoColumnFamily } from "./options/rules.js";
export { parseTarget } from "./options/target.js";
export { toWireTtl } from "./options/ttl.js";
export type { ClientTime } from "./ports.js";
export { type CarriedJob, carried, type PauseChange, pauseChange, requeuedKey, withTimers } from "./queue/carried.js";
export { countJobKeys, findQueues } from "./queue/catalog.js";
export { msOf, QueueLayout, stampOf } from "./queue/layout.js";
export { withFreedKeys, withoutTakenKeys } from "./queue/restored_keys.js";
export { choicesEndMs } from "./queue/worker/job_selector.js";
export { unlessRawRefused } from "./raw/ranges.js";
export { isDropped, nameOfDefinition, sectionOf } from "./records/collection_keys.js";
export { BY_NAME, type Presence, processName } from "./records/presence.js";
export { isLockKey, parsed, queueRecordOf } from "./records/recognize.js";
export { recordText } from "./records/text.js";
export { checkOneCluster } from "./region/cluster_check.js";
export { connectTxnAdmin } from "./setup/admin.js";
export { defaultKind, hasRecords, PROBED_PAIRS, RECORD_CFS } from "./setup/default_kind.js";
export {
  checkedOptions,
  checkNodeVersion,
  connectClient,
  connectTool,
  TOOL_OPTIONS,
} from "./setup/open.js";
export { openTls, tlsOptionOf } from "./tls.js";
export type { TxnAdmin } from "./txn/admin.js";
export { secondsLeft } from "./txn/expiry.js";
export {
  type ExportPage,
  exportPages,
  type PairWithExpiry,
  pagesWithExpiry,
  scanWithExpiry,
} from "./txn/expiry_scan.js";
export { withJobs } from "./txn/internal_keys.js";
export type { GcLocksResult } from "./txn/lock/gc_locks.js";
export type { LockView } from "./txn/lock/view.js";
export { KeyLatches, type KeySpan } from "./txn/order/latches.js";
export {
  groupOf,
  rangeBelow,
  type TxnUsageSource,
  type Usage,
  type UsageSource,
  usageBelow,
} from "./txn/sums/usage.js";
export { adoptWrite } from "./txn/transaction.js";
export { markedValue } from "./values/read.js";
export { valueText } from "./values/text.js";
