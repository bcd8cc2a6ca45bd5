/**
 * Marks each write-ahead log that holds a synced write with an empty file beside it. RocksDB records a new log nowhere
 * until it has flushed the one before, so without the mark a directory that lacks a log would read as an older state.
 *
 *   PERSISTED: RUTILE_LOG-000012 stands for 000012.log
 *
 * A mark counts only until the MANIFEST has passed its log. Each opening passes all logs, also that of a version which
 * does not know marks.
 *
 * A mark is made after the sync, which has made the name of its log durable, so no crash leaves a mark without its log.
 * It is made before the acknowledgement, so no kill leaves an acknowledged write without a mark. It is not synced: a
 * power cut that takes it away leaves the log, and the flush that follows each new log syncs the directory.
 */
import { readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rethrowAssertion } from "../../base/index.js";
import { logPath, logsIn, numbersIn, paddedNumber } from "./wal_check.js";

/** Returns the numbers of the logs that are marked among `names`, ascending. */
export function markedLogsIn(names: readonly string[]): number[] {
  return numbersIn(names, /^RUTILE_LOG-(\d+)$/);
}

function markPath(directory: string, log: number): string {
  return join(directory, `RUTILE_LOG-${paddedNumber(log)}`);
}

/** RocksDB deletes a log only after it has created the next. Another program may delete any, and that must show. */
function dropSpentMarks(directory: string, names: readonly string[]): void {
  const logs = logsIn(names);
  const newest = logs.at(-1) ?? 0;
  for (const log of markedLogsIn(names)) {
    if (log < newest && !logs.includes(log)) rmSync(markPath(directory, log), { force: true });
  }
}

/**
 * Must be called when RocksDB has closed a directory that it could write. If an older copy is written over the
 * directory, its MANIFEST has not passed the logs that were flushed since, so their marks would count again.
 */
export function dropMarksAfterClose(directory: string): void {
  try {
    dropSpentMarks(directory, readdirSync(directory));
  } catch (error) {
    rethrowAssertion(error);
    // The MANIFEST has passed these marks, and the next sync drops them.
  }
}

export class LogMarks {
  /** RocksDB's count of its changes of memtables and tables, when all logs were last found marked. */
  private markedAt: string | undefined;

  constructor(
    private readonly directory: string,
    private readonly property: (name: string) => string,
  ) {}

  /** Must be called after each sync, before it is acknowledged and before the next write. Hot path. */
  afterSync(): void {
    // A new log comes with a new memtable.
    const version = this.property("rocksdb.current-super-version-number");
    if (version === this.markedAt) return;
    try {
      if (this.markAll()) this.markedAt = version;
    } catch (error) {
      rethrowAssertion(error);
      // The write is durable, and must not fail for lack of an inode or a descriptor. The next sync tries again.
    }
  }

  /** Returns false if the newest log is still empty: the next write fills it without a further change of memtables. */
  private markAll(): boolean {
    const names = readdirSync(this.directory);
    const [logs, marked] = [logsIn(names), markedLogsIn(names)];
    // The name of an empty log may not be durable. RocksDB may delete a flushed log at any moment.
    const filled = logs.filter((log) => statSync(logPath(this.directory, log), { throwIfNoEntry: false })?.size);
    dropSpentMarks(this.directory, names);
    for (const log of filled) if (!marked.includes(log)) writeFileSync(markPath(this.directory, log), "");
    return filled.at(-1) === logs.at(-1);
  }
}
