/** What a store remembers of a periodic duty, so that a restart neither postpones it nor sends it back to its start. */
import { compareBytes, firstWaitMs, rethrowAssertion } from "../../base/index.js";
import type { Engine } from "../../engine/index.js";
import { decodeU64, encodeU64 } from "../../format/codec/index.js";
import type { ReadDelegate } from "../raftstore/index.js";

const STAMP_BYTES = 8;
/** A pass stores its position after so many steps, and when it is stopped. */
const STEPS_PER_SAVE = 64;

/** PERSISTED: `stamp u64 · position`. Without the record, a store only repeats or postpones a pass. */
export class DutyRecord {
  private stamp_: bigint;
  private position_: Uint8Array;
  private unsavedSteps = 0;

  constructor(
    private readonly engine: Engine,
    private readonly key: Uint8Array,
  ) {
    const record = engine.get("raft", key) ?? encodeU64(0n);
    this.stamp_ = decodeU64(record.subarray(0, STAMP_BYTES));
    this.position_ = new Uint8Array(record.subarray(STAMP_BYTES));
  }

  /** For GC a safe point, and else the time of the last run in Unix milliseconds; 0n without a record. */
  get stamp(): bigint {
    return this.stamp_;
  }

  /** The key at which the duty goes on; empty: at the start. */
  get position(): Uint8Array {
    return this.position_;
  }

  /** Returns the time until the next run is due; none if the clock was set back by more than an interval. */
  dueInMs(intervalMs: number, nowMs: number): number {
    const ageMs = nowMs - Number(this.stamp_);
    return ageMs < -intervalMs ? 0 : intervalMs - ageMs;
  }

  /** Returns the wait for the first run of this process. Without a record, the interval begins now. */
  begin(intervalMs: number, nowMs: number): number {
    if (this.stamp_ === 0n) void this.saveRun(nowMs, this.position_);
    return firstWaitMs(intervalMs, this.dueInMs(intervalMs, nowMs));
  }

  saveRun(nowMs: number, position: Uint8Array): Promise<void> {
    this.advance(position, BigInt(Math.floor(nowMs)));
    return this.save();
  }

  advance(position: Uint8Array, stamp = this.stamp_): void {
    this.position_ = position;
    this.stamp_ = stamp;
    if (++this.unsavedSteps >= STEPS_PER_SAVE) void this.save();
  }

  /** The engine keeps a prefix of its writes, so the record survives a crash only with the work before it. */
  async save(): Promise<void> {
    if (this.unsavedSteps === 0) return;
    this.unsavedSteps = 0;
    try {
      const batch = this.engine.newWriteBatch();
      batch.put("raft", this.key, Buffer.concat([encodeU64(this.stamp_), this.position_]));
      await this.engine.write(batch, { sync: false });
    } catch (error) {
      // The writes of data report a failed engine.
      rethrowAssertion(error);
    }
  }
}

/** Returns the peers that have keys at or after `position`, in key order. */
export function peersFrom(peers: readonly ReadDelegate[], position: Uint8Array): ReadDelegate[] {
  return peers
    .filter(({ region: { endKey } }) => endKey.length === 0 || compareBytes(position, endKey) < 0)
    .sort((a, b) => compareBytes(a.region.startKey, b.region.startKey));
}

/** Returns `position` if the region begins before it. */
export function positionIn({ region }: ReadDelegate, position: Uint8Array): Uint8Array | undefined {
  return compareBytes(region.startKey, position) < 0 ? position : undefined;
}
