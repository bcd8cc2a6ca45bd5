/**
 * Makes the bundled engine's synced writes durable on macOS. There RocksDB 6.17 syncs with fsync(2)
 * (port/port_posix.h), which passes the bytes to the drive but leaves them in its cache. Node's fsync is F_FULLFSYNC,
 * which empties that cache for all files. So one such call after RocksDB's sync is enough, for the live logs and for
 * the tables that have replaced older logs.
 *
 * Flushes and compactions run in RocksDB's threads, where no call can be added. Each syncs its tables, then the
 * directory, then a record that it appends to the MANIFEST, and only then deletes the logs or tables that it has
 * replaced (db/flush_job.cc, db/compaction/compaction_job.cc, db/version_set.cc). They need only this order, because
 * nothing is acknowledged on their account. Each later step counts only through a change of metadata: the MANIFEST's
 * length, or a removed name. APFS and HFS+ commit metadata behind a barrier of the drive, and so after all bytes that
 * were passed to it before. Where that order is broken, the checks at the next start refuse a missing or
 * damaged table (../check).
 *
 * No Mac has run this.
 */
import { closeSync, fsync, openSync } from "node:fs";
import { promisify } from "node:util";

export class DriveFlush {
  /** It stays open, so that no write fails for lack of a descriptor. */
  private readonly directory: number;
  /**
   * The synced write that is in flight, or has failed. RocksDB shows a batch to reads before the drive is flushed, so
   * their answers must wait for it.
   */
  pending: Promise<void> | undefined;

  constructor(path: string) {
    this.directory = openSync(path, "r");
  }

  /** Resolves when a synced write that has just begun is durable. One write at a time. */
  after(write: Promise<void>): Promise<void> {
    this.pending = write.then(async () => {
      await promisify(fsync)(this.directory);
      this.pending = undefined;
    });
    return this.pending;
  }

  /** No write may be in flight. */
  close(): void {
    closeSync(this.directory);
  }
}
