/**
 * The options with which librocksdb opens a directory. The table format is one that RocksDB 6.17 of
 * the bundled engine can read, so that either binding opens what the other has written.
 */

import { mkdtempSync, rmSync, statfsSync } from "node:fs";
import { devNull, tmpdir } from "node:os";
import { join } from "node:path";
import { usableCores } from "../../base/config/index.js";
import { KIB, MIB, rethrowAssertion } from "../../base/index.js";
import { type EngineOptions, OPEN_TABLES_MAX } from "../types.js";
import type { Librocksdb } from "./api.js";

// PERSISTED: numbers of RocksDB's enums.
const CHECKSUM_CRC32C = 1;
const COMPRESSION_SNAPPY = 1;
/** 7.8 defaults to 5; RocksDB 6.17 opens such a directory, but then fails on every get. */
const FORMAT_VERSION = 4;
/**
 * kTolerateCorruptedTailRecords: accepts a record that is cut off at the end of a log, which a crash
 * leaves, and refuses to open a log with other damage. The default mode would silently drop
 * everything after the damage.
 */
const WAL_RECOVERY_TOLERATE_TAIL = 0;

const BLOOM_BITS_PER_KEY = 10;
const MEMTABLES_MAX = 4;
/** Most concurrent flushes and compactions. A guess for small hosts; raise it if writes stall. */
const BACKGROUND_JOBS_MAX = 3;
const BYTES_PER_SYNC = MIB;
/**
 * The steps in which RocksDB reserves disk space for its write-ahead log and its MANIFEST. The defaults, 1.1 memtables
 * and 4 MiB, would cost an empty store 150 MiB. Some reserve is worth having: when another program fills the disk, PD's
 * timestamps and the store's deletes still fit into the rest of a step.
 */
const WAL_STEP_BYTES = 2 * MIB;
const MANIFEST_STEP_BYTES = 128 * KIB;

/** The log level at which RocksDB logs only while it opens. */
const INFO_LOG_LEVEL_HEADER = 5;
/** A file system in memory. */
const MEMORY_FOLDER = "/dev/shm";
/** Free space that is required there, bytes; RocksDB logs about 20 KB while it opens. */
const INFO_LOG_ROOM = MIB;

/**
 * Creates a directory for RocksDB's own log (LOG), which is removed as soon as the log is open. It
 * is on the disk with the data only if nothing else is writable: builds with assertions, such as
 * Debian's, abort the process when a second log line does not fit on a full disk.
 */
function infoLogDirectory(dataDirectory: string): string {
  const createIn = (parent: string): string => mkdtempSync(join(parent, "rutile-rocksdb-log-"));
  for (const parent of [MEMORY_FOLDER, tmpdir()]) {
    try {
      const { bavail, bsize } = statfsSync(parent);
      if (bavail * bsize >= INFO_LOG_ROOM) return createIn(parent);
    } catch (error) {
      rethrowAssertion(error);
      // The folder is missing or read-only.
    }
  }
  const { bavail, bsize } = statfsSync(dataDirectory);
  if (bavail * bsize < INFO_LOG_ROOM) throw new Error("ENOSPC: RocksDB's log does not fit");
  return createIn(dataDirectory);
}

/** A failure must not hide the open database, which would keep its directory locked until the process ends. */
function removeInfoLog(directory: string): void {
  try {
    rmSync(directory, { recursive: true, force: true });
  } catch (error) {
    rethrowAssertion(error);
    // No descriptor is left to list the folder.
  }
}

/** Calls `open` with native options built from `options`, and frees them after it has settled. */
export async function withNativeOptions<T>(
  api: Librocksdb,
  options: EngineOptions,
  open: (nativeOptions: number) => Promise<T>,
): Promise<T> {
  const table = api.rocksdb_block_based_options_create();
  api.rocksdb_block_based_options_set_checksum(table, CHECKSUM_CRC32C);
  api.rocksdb_block_based_options_set_format_version(table, FORMAT_VERSION);
  const bloom = api.rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS_PER_KEY);
  // From here on the table options own the policy.
  api.rocksdb_block_based_options_set_filter_policy(table, bloom);
  const cache = api.rocksdb_cache_create_lru(options.blockCacheBytes);
  api.rocksdb_block_based_options_set_block_cache(table, cache);

  const native = api.rocksdb_options_create();
  api.rocksdb_options_set_create_if_missing(native, 1);
  api.rocksdb_options_set_paranoid_checks(native, 1);
  api.rocksdb_options_set_wal_recovery_mode(native, WAL_RECOVERY_TOLERATE_TAIL);
  api.rocksdb_options_set_compression(native, COMPRESSION_SNAPPY);
  api.rocksdb_options_set_write_buffer_size(native, options.writeBufferBytes);
  api.rocksdb_options_set_max_write_buffer_number(native, MEMTABLES_MAX);
  api.rocksdb_options_set_max_background_jobs(native, Math.min(BACKGROUND_JOBS_MAX, usableCores() + 1));
  api.rocksdb_options_set_max_open_files(native, options.openTablesMax ?? OPEN_TABLES_MAX);
  api.rocksdb_options_set_bytes_per_sync(native, BYTES_PER_SYNC);
  // With one column family this limit forces no flush. It only caps the step (DBImpl::GetWalPreallocateBlockSize).
  api.rocksdb_options_set_max_total_wal_size(native, WAL_STEP_BYTES);
  api.rocksdb_options_set_manifest_preallocation_size(native, MANIFEST_STEP_BYTES);
  // A reader may have nowhere to write. RocksDB does without a log that it cannot create.
  const logDirectory = options.readOnly ? undefined : infoLogDirectory(options.path);
  api.rocksdb_options_set_db_log_dir(native, logDirectory ?? devNull);
  api.rocksdb_options_set_info_log_level(native, INFO_LOG_LEVEL_HEADER);
  // Statistics threads would keep running while the process exits.
  api.rocksdb_options_set_stats_dump_period_sec(native, 0);
  api.rocksdb_options_set_stats_persist_period_sec(native, 0);
  api.rocksdb_options_set_block_based_table_factory(native, table);
  try {
    return await open(native);
  } finally {
    if (logDirectory !== undefined) removeInfoLog(logDirectory);
    api.rocksdb_options_destroy(native);
    api.rocksdb_block_based_options_destroy(table);
    api.rocksdb_cache_destroy(cache);
  }
}
