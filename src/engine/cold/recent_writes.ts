/**
 * The last native writes, kept while reads wait for the disk. They tell whether the newest state
 * still shows what a snapshot shows.
 */
import { compareBytes, type KeyRange, lowerBound, MIB, reportedElsewhere } from "../../base/index.js";
import { BatchRecords } from "../batch_records.js";
import type { OpenHandles } from "../open_handles.js";
import type { WritePort } from "../write_queue.js";

/** Beyond these the oldest writes are forgotten. */
const WRITES_MAX = 128;
const BYTES_MAX = 2 * MIB;

export class RecentWrite {
  /** The keys in order, and the ranges that it deletes. */
  private changes: { keys: Uint8Array[]; ranges: KeyRange[] } | undefined;

  constructor(readonly records: BatchRecords) {}

  /** Returns whether it changes a key of the range; keys carry the CF prefix byte. */
  touches({ start, end }: KeyRange): boolean {
    this.changes ??= this.parse();
    const { keys, ranges } = this.changes;
    const key = keys[lowerBound(keys, (written) => compareBytes(written, start) < 0)];
    if (key !== undefined && compareBytes(key, end) < 0) return true;
    return ranges.some((range) => compareBytes(range.start, end) < 0 && compareBytes(start, range.end) < 0);
  }

  private parse(): { keys: Uint8Array[]; ranges: KeyRange[] } {
    const { bytes } = this.records;
    const keys: Uint8Array[] = [];
    const ranges: KeyRange[] = [];
    const add = (at: number, end: number): void => void keys.push(bytes.subarray(at, end));
    const deleteRange = (startAt: number, startEnd: number, endAt: number, endEnd: number): void => {
      ranges.push({ start: bytes.subarray(startAt, startEnd), end: bytes.subarray(endAt, endEnd) });
    };
    this.records.visit({ put: add, delete: add, deleteRange });
    return { keys: keys.sort(compareBytes), ranges };
  }
}

export class RecentWrites {
  /** The number of native writes that have ended. */
  ended = 0;
  private running: RecentWrite | undefined;
  /** The last writes that have ended, without a gap. */
  private readonly kept: RecentWrite[] = [];
  private keptBytes = 0;
  private keepsUntil = 0;

  constructor(private readonly handles: Readonly<Pick<OpenHandles, "snapshots">>) {}

  /** Returns a port that counts every write to `port`. All writes must pass it. */
  watch(port: WritePort): WritePort {
    return {
      syncLog: () => port.syncLog(),
      apply: (representation, sync, records) => {
        this.running = new RecentWrite(records);
        const applied = port.apply(representation, sync, records);
        // A write that fails stays the running one: it may have taken effect, and none follows it.
        applied.then(() => this.afterWrite(records), reportedElsewhere);
        return applied;
      },
    };
  }

  /** Keeps the next writes. An engine whose reads do not miss copies none. */
  keep(): void {
    this.keepsUntil = this.ended + WRITES_MAX;
  }

  /** Returns the writes that have started after state number `state`; undefined if some are forgotten. */
  after(state: number): RecentWrite[] | undefined {
    const { kept, running } = this;
    const from = kept.length - (this.ended - state);
    if (from < 0 || (running?.records.bytes.length ?? 0) > BYTES_MAX) return undefined;
    const writes = kept.slice(from);
    if (running !== undefined) writes.push(running);
    return writes;
  }

  private afterWrite({ bytes: representation, index }: BatchRecords): void {
    const { kept } = this;
    this.ended++;
    this.running = undefined;
    if (this.ended > this.keepsUntil || this.handles.snapshots === 0 || representation.length > BYTES_MAX) {
      kept.length = 0;
      this.keptBytes = 0;
      return;
    }
    kept.push(new RecentWrite(new BatchRecords(new Uint8Array(representation), index)));
    this.keptBytes += representation.length;
    while (kept.length > WRITES_MAX || this.keptBytes > BYTES_MAX) {
      this.keptBytes -= (kept.shift() as RecentWrite).records.bytes.length;
    }
  }
}
