/**
 * Checks the write-ahead logs that RocksDB will replay when it opens. Without paranoid checks (the
 * npm binding) RocksDB skips damaged records and leaves a gap, and it detects zeroed or missing
 * pieces in no mode. This check accepts a torn end of the last log and refuses everything else.
 *
 * The sequence numbers of the batches in the logs continue the MANIFEST's last one without gaps. So
 * a gap reveals a lost log file, a lost end of a log that another log follows, and a MANIFEST that
 * has lost its last flush.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { damaged } from "../../sst/index.js";
import { readLog } from "./log_reader.js";

/** Bytes of a batch before its records: u64 sequence, u32 count. */
const BATCH_HEADER = 12;

export interface WalState {
  /** Sequence number of the last record that will be replayed. */
  readonly lastSequence: number;
  readonly recordsCount: number;
}

/**
 * Checks `logs` (numbers of live *.log files, ascending) against `lastSequence` of the MANIFEST.
 * Throws RUTILE:Engine:Corruption.
 */
export function checkWals(
  directory: string,
  logs: readonly number[],
  lastSequence: number,
): WalState {
  let last = lastSequence;
  let recordsCount = 0;
  let torn: string | undefined;
  for (const number of logs) {
    const file = join(directory, logName(number));
    const { records, badAt, badWhy, goodAfter } = readLog(readFileSync(file));
    if (badAt !== undefined && goodAfter) {
      throw damaged(file, badAt, `${badWhy}, and whole records follow`);
    }
    for (const { offset, payload } of records) {
      if (torn !== undefined) throw damaged(torn, undefined, `it is torn, and ${file} follows`);
      if (payload.length < BATCH_HEADER) throw damaged(file, offset, "a batch has no header");
      const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
      const sequence = Number(view.getBigUint64(0, true));
      if (sequence > last + 1) {
        throw damaged(file, offset, `records ${last + 1} to ${sequence - 1} are missing before it`);
      }
      last = Math.max(last, sequence + view.getUint32(8, true) - 1);
      recordsCount++;
    }
    if (badAt !== undefined) torn = file;
  }
  return { lastSequence: last, recordsCount };
}

/** Returns the file name of a write-ahead log. */
function logName(number: number): string {
  return `${String(number).padStart(6, "0")}.log`;
}
