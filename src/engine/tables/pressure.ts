/** The backlog of an engine's flushes and compactions, for flow control and metrics. */

/** The background work that is pending; zeros for memory. */
export interface EnginePressure {
  /** Full memtables that are not flushed yet. */
  readonly immutableMemtables: number;
  readonly level0Files: number;
  /** An estimate. */
  readonly pendingCompactionBytes: number;
}

/** No backlog. */
export const NO_PRESSURE: EnginePressure = {
  immutableMemtables: 0,
  level0Files: 0,
  pendingCompactionBytes: 0,
};

/** Reads the backlog from RocksDB's properties. */
export function pressureOf(property: (name: string) => number): EnginePressure {
  return {
    immutableMemtables: property("rocksdb.num-immutable-mem-table"),
    level0Files: property("rocksdb.num-files-at-level0"),
    pendingCompactionBytes: property("rocksdb.estimate-pending-compaction-bytes"),
  };
}
