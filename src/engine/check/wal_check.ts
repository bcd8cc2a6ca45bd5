/**
 * Checks the write-ahead logs that RocksDB will replay when it opens. Without paranoid checks (the
 * bundled engine) RocksDB skips damaged records and leaves a gap, and it detects zeroed or missing
 * pieces in no mode.
 *
 * The sequence numbers of the batches in the logs continue the MANIFEST's last one without gaps. So
 * a gap reveals a lost log file, a lost end of a log that another log follows, and a MANIFEST that
 * has lost its last flush.
 *
 * The logs end at their first bad record or gap. That is a torn end if every whole batch after it says
 * that the missing records were not synced (unsynced.ts). Otherwise it is damage.
 */
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { damaged } from "../../format/sst/index.js";
import { type LogRecord, readLog, type TornEnd } from "./log_reader.js";
import { unsyncedBefore } from "./unsynced.js";

/** Bytes of a batch before its records: u64 sequence, u32 count. */
const BATCH_HEADER = 12;
/** The check yields after this many batches, because its thread serves other databases. */
const SLICE_BATCHES = 2048;
/** Node takes the length of a read as a signed 32-bit number. */
const READ_BYTES_MAX = 2 ** 30;

export interface WalState {
  /** Sequence number of the last record that will be replayed. */
  readonly lastSequence: number;
  /** In the order of the logs. */
  readonly tornEnds: readonly TornEnd[];
}

interface Batch {
  readonly sequence: number;
  readonly count: number;
  readonly unsynced: number;
}

/** Where the logs end, and the refusal for a batch in `laterFile` that shows this to be damage. */
interface End extends TornEnd {
  refusal(laterFile: string): Error;
}

/**
 * Checks `logs` (numbers of live *.log files, ascending) against `lastSequence` of the MANIFEST.
 * Throws RUTILE:Engine:Corruption.
 */
export async function checkWals(directory: string, logs: readonly number[], lastSequence: number): Promise<WalState> {
  const replay = new Replay(lastSequence);
  for (const number of logs) await replay.read(logPath(directory, number));
  return replay.state();
}

export function logPath(directory: string, number: number): string {
  return join(directory, `${paddedNumber(number)}.log`);
}

/** Returns a number as RocksDB writes it in the names of its files. */
export function paddedNumber(number: number): string {
  return String(number).padStart(6, "0");
}

/** Returns the numbers of the logs among `names`, ascending. */
export function logsIn(names: readonly string[]): number[] {
  return numbersIn(names, /^(\d+)\.log$/);
}

/** Returns the numbers that `pattern` captures in `names`, ascending. */
export function numbersIn(names: readonly string[], pattern: RegExp): number[] {
  return names
    .flatMap((name) => pattern.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}

class Replay {
  /** Sequence number of the last record before the end. The MANIFEST's may be that of a lost record. */
  private last: number | undefined;
  private isAfterEmptyLog = false;
  private end: End | undefined;
  /** The files that have more than a record that is cut off after the end; RocksDB copes only with that. */
  private readonly torn = new Set<string>();

  constructor(private readonly lastInManifest: number) {}

  async read(file: string): Promise<void> {
    const bytes = await readAtOnce(file);
    const { records, badAt, badWhy, badKind, goodAfter, recordsAfter, repeatedBytes } = await readLog(bytes);
    await this.takeAll(file, records);
    this.isAfterEmptyLog = this.last === undefined;
    if (badAt === undefined) return;
    const inMiddle = (): Error => damaged(file, badAt, `${badWhy}, and whole records follow`);
    if (goodAfter && badKind !== "zeros") throw inMiddle();
    if (badKind !== "cut" || repeatedBytes > 0) this.torn.add(file);
    const refusal = (later: string): Error =>
      later === file ? inMiddle() : damaged(file, undefined, `it is torn, and ${later} follows`);
    this.end ??= { file, offset: badAt, refusal };
    await this.takeAll(file, recordsAfter);
  }

  state(): WalState {
    const { end } = this;
    return {
      lastSequence: Math.max(this.last ?? 0, this.lastInManifest),
      tornEnds: [...this.torn].map((file) => ({
        file,
        offset: file === end?.file ? end.offset : 0,
      })),
    };
  }

  private async takeAll(file: string, records: readonly LogRecord[]): Promise<void> {
    let taken = 0;
    for (const record of records) {
      this.take(file, record);
      if (++taken % SLICE_BATCHES === 0) await nextTurn();
    }
  }

  private take(file: string, record: LogRecord): void {
    const { count, sequence, unsynced } = batchIn(file, record);
    const expected = (this.last ?? this.lastInManifest) + 1;
    // RocksDB leaves a log only when that has records. So an empty one has lost them, whatever the MANIFEST counts.
    const followsLoss = this.isAfterEmptyLog && this.last === undefined && unsynced > 0;
    if (this.end === undefined && sequence <= expected && !followsLoss) {
      this.last = Math.max(this.last ?? 0, sequence + count - 1);
      return;
    }
    const { offset } = record;
    const gap = `records ${expected} to ${sequence - 1} are missing before it`;
    this.end ??= { file, offset, refusal: () => damaged(file, offset, gap) };
    if (unsynced === 0 || sequence - unsynced > expected) throw this.end.refusal(file);
    this.torn.add(file);
  }
}

function batchIn(file: string, { offset, payload }: LogRecord): Batch {
  if (payload.length < BATCH_HEADER) throw damaged(file, offset, "a batch has no header");
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  const sequence = Number(view.getBigUint64(0, true));
  return { sequence, count: view.getUint32(8, true), unsynced: unsyncedBefore(payload) };
}

/** `readFile` asks libuv's pool for 512 KiB at a time, and each request waits behind all that is queued there. */
async function readAtOnce(path: string): Promise<Uint8Array> {
  const file = await open(path, "r");
  try {
    const bytes = Buffer.allocUnsafe((await file.stat()).size);
    let length = 0;
    while (length < bytes.length) {
      const { bytesRead } = await file.read(bytes, length, Math.min(bytes.length - length, READ_BYTES_MAX), length);
      if (bytesRead === 0) break;
      length += bytesRead;
    }
    return bytes.subarray(0, length);
  } finally {
    await file.close();
  }
}
