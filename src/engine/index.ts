export { BatchIndex, representationCount } from "./batch_index.js";
export { BatchRecords } from "./batch_records.js";
export { rangeCacheLimits } from "./cache/limits.js";
export { CF_PREFIX, type CfName, cfKey, cfUpperBound } from "./cf.js";
export { holdsDatabase } from "./check/directory_check.js";
export {
  attempt,
  type ColdReads,
  type FetchBound,
  isFirstToMiss,
  MADE_UP,
  type MayBeCold,
  Miss,
  readThrough,
  repeatAndClose,
  unlessMadeUp,
} from "./cold/attempt.js";
export { DiskReads, LATER } from "./cold/disk_reads.js";
export { addDataChanges, type DataChanges, noDataChanges } from "./data_changes.js";
export { accessListOf } from "./directory/access_list.js";
export { type DirectoryLock, lockDirectory } from "./directory/lock.js";
export { DirectoryPathGuard } from "./directory/path_guard.js";
export { ifReadersLeft } from "./directory/readers.js";
export { noSpaceError } from "./disk_full.js";
export { speedHint } from "./install_hint.js";
export { loadLibrary } from "./koffi.js";
export { librocksdbPresent } from "./librocksdb/api.js";
export { openLentSnapshot } from "./librocksdb/snapshot.js";
export { MemoryDisk, openMemoryEngine } from "./memory/engine.js";
export { openEngine, prepareEngine } from "./open.js";
export { ENGINE_SUPPORTS, type EngineSupports } from "./supports.js";
export { type EnginePressure, NO_PRESSURE } from "./tables/pressure.js";
export { isStillStored } from "./tables/sample.js";
export { LOADED, ThreadPool } from "./thread_pool.js";
export type * from "./types.js";
export { CF_NAMES, OPEN_TABLES_MAX } from "./types.js";
export { beforeVersions, hidesOlder, isVersion } from "./versions.js";
export { mergedBytes, mergeRepresentations, pickRecords, WriteBatchBuilder } from "./write_batch.js";
