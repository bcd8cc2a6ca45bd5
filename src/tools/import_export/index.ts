export { type Batch, bytesOf, firstKeyOf } from "./batch.js";
export { type Exported, type ExportPlan, exportPairs } from "./export.js";
export {
  booleanOf,
  type ColumnChoice,
  type Compression,
  DataError,
  type DataPair,
  DECIMAL_MARKS,
  EPOCH_FIX,
  EPOCH_UNITS,
  FORMAT_NAMES,
  FORMATS,
  type FormatName,
  formatOf,
  looseName,
  type Notes,
  numberJson,
  quoted,
  type TableShape,
  type Totals,
  TYPE_FLAGS,
  type TypeChoice,
  type TypeFlag,
  templateColumns,
} from "./format/index.js";
export {
  checkInHistory,
  historyOf,
  lineageOf,
  markRestoring,
  noteReplaced,
  noteRestore,
} from "./history.js";
export { type ImportPlan, importPairs } from "./import.js";
export { ImportQueue } from "./import_queue.js";
export { startsWork } from "./jobs_last.js";
export { liveTxnWriter } from "./live_writer.js";
export { ClusterKinds, checkTransactional, storeMode } from "./modes.js";
export { askPd, checkOwnPd, isOwnPd, leaderUrl, type Method, needsOwnPd, PdRefusal, unlessMissing } from "./pd_http.js";
export { BACKGROUND_CLIENT, BACKGROUND_PD, mustPd, PATIENCE_MS, PATIENT_CLIENT, patiently } from "./pd_retry.js";
export { reportProblems } from "./problems.js";
export { ProgressLine } from "./progress.js";
export { type PausedOutcome, QueueList, QueuePauses } from "./queue_pauses.js";
export { confinedReader, type RangeBounds, RangeSet } from "./range_set.js";
export { RegionShare } from "./region_share.js";
export { RepeatedKeys } from "./repeated_keys.js";
export {
  type AdjustChanges,
  deletionOf,
  type KeyChange,
  type Reader,
  rawChangeWriter,
  rawReader,
  rawWriter,
  secondsOfTs,
  snapshotAt,
  tsOfSeconds,
  txnChangeWriter,
  txnReader,
  txnWriter,
  type Writer,
  withClient,
  withTtlReader,
} from "./sides.js";
export { pointInTimeText, timeOf } from "./time.js";
export { type SavedTotals, savedTotals, shownTotals, summedTotals, totalsText } from "./totals.js";
export { rawPairs, withRawOnlyReader } from "./versions.js";
