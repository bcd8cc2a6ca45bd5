export { EntryCursor, SEEK_BOUND } from "./entry_cursor.js";
export {
  carriedGaps,
  type FeedGap,
  gapBound,
  gapKey,
  gapOf,
  isMissed,
  joinGaps,
  keysMeet,
  putGap,
  storedGaps,
} from "./feed_gap.js";
export { flushedPairs } from "./flushed.js";
export { type GcSlice, gcSlice } from "./gc.js";
export { type GcSkim, GcSkimmer } from "./gc_skim.js";
export type { PointSink } from "./kernel/call.js";
export { GET_SCRATCH_BYTES, TS_BYTES } from "./kernel/point_keys.js";
export { PointList } from "./kernel/point_list.js";
export { KernelPoints } from "./kernel/points.js";
export { openKernelScan } from "./kernel/scan.js";
export { shortLivedCopy } from "./kernel/short_lived.js";
export {
  checkTsConflict,
  type GcTooEarly,
  type IsolationLevel,
  type LockCheck,
  lockConflict,
  type NeedsTimestamp,
  type ReadError,
  type ReadPoint,
} from "./lock_check.js";
export { LockProbe } from "./lock_probe.js";
export { PointGetter } from "./point_getter.js";
export { prefetchKeys } from "./prefetch.js";
export {
  DefaultNotFoundError,
  type KeyedLock,
  MvccReader,
  type OverlappedWrite,
} from "./reader.js";
export {
  collapsePrevRollback,
  isRollbackProtected,
  makeRollback,
  markRollbackOnMismatchingLock,
  rollbackLock,
} from "./rollback.js";
export { belowSafePoint } from "./safe_point.js";
export { PairBlock } from "./scanner/pair_block.js";
export {
  openVersionScan,
  type RowsEncoder,
  Scanner,
  type ScannerOptions,
} from "./scanner/scanner.js";
export type {
  OpenVersionScan,
  ReadPair,
  ReadSource,
  RowSink,
  ScanRange,
  VersionRow,
  VersionScan,
} from "./scanner/version_scan.js";
export { pairsOf } from "./scanner/version_scan.js";
export { holderOf, holdersOf, putHolder, releaseKey } from "./shared_lock.js";
export type {
  CursorRange,
  MemoryLocks,
  MvccCf,
  MvccCursor,
  MvccSnapshot,
  PrefetchedKeys,
} from "./snapshot.js";
export { Statistics } from "./statistics.js";
export { type Modify, MvccTxn, type ReleasedLock } from "./txn.js";
export { AFTER_VERSIONS, isFenceValid, type Version, versioned } from "./visible.js";
