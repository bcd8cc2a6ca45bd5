export type { BatchRecords } from "./batch_records.js";
export { rangeCacheLimits } from "./cache/limits.js";
export { CF_PREFIX, cfKey, cfUpperBound } from "./cf.js";
export { attempt, type ColdReads, type MayBeCold, Miss, readThrough } from "./cold/attempt.js";
export { DirectoryPlace } from "./directory/place.js";
export { syncDirectory } from "./directory/sync.js";
export { noSpaceError } from "./disk_full.js";
export { EngineFaults, FaultEngine } from "./fault.js";
export { markExpiryFormat } from "./format.js";
export { speedHint } from "./install_hint.js";
export { loadKoffi } from "./koffi.js";
export { librocksdbPresent } from "./librocksdb/api.js";
export { openLentSnapshot } from "./librocksdb/snapshot.js";
export { MemoryDisk, openMemoryEngine } from "./memory/engine.js";
export { openEngine } from "./open.js";
export { type EnginePressure, NO_PRESSURE } from "./pressure.js";
export { ENGINE_SUPPORTS, type EngineSupports } from "./supports.js";
export { isStillStored } from "./tables/sample.js";
export { beginHelp } from "./thread_exit.js";
export type * from "./types.js";
export { CF_NAMES, OPEN_TABLES_MAX } from "./types.js";
export {
  addDataChanges,
  checkRepresentation,
  type DataChanges,
  hasRangeDelete,
  mergeRepresentations,
  noDataChanges,
  recordsOf,
  representationCount,
  visitRecords,
  WriteBatchBuilder,
  type WriteRecord,
  writeRecords,
} from "./write_batch.js";
