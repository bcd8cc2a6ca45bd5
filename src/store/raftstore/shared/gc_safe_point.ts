/**
 * The GC safe point of a store: versions that a reader at this timestamp would not see may already
 * be deleted. So no request may read below it, and no transaction may begin there.
 *
 * Invariant: it is raised before the first version disappears that only readers below it could see,
 * whether versions are deleted here (storage/gc/worker.ts) or are missing in a snapshot from a
 * store that has deleted more (snapshot/manager.ts).
 *
 * Why a reader needs no lock to compare its timestamp with this value:
 * - In one process: a reader takes its engine snapshot in the same turn in which it reads this
 *   value. Deletes that the snapshot contains were submitted in an earlier turn, after this value
 *   was raised. Versions deleted later are still in the snapshot.
 * - Across a crash: the record is written before the deletes, and the engine keeps a prefix of its
 *   writes. If a delete survived, so did the record.
 */

import type { Snapshot } from "../../../engine/index.js";
import { decodeU64, encodeU64, GC_SAFE_POINT_KEY } from "../../../format/codec/index.js";
import type { EnginePort } from "../types/engine_port.js";

export class GcSafePoint {
  private current: bigint;
  private recorded: boolean;

  constructor(private readonly port: EnginePort) {
    const record = readGcSafePoint(port.engine);
    this.recorded = record !== undefined;
    this.current = record ?? 0n;
  }

  /** The timestamp; 0n if nothing was ever collected. */
  get value(): bigint {
    return this.current;
  }

  /**
   * False in a directory written by a version that collected garbage without recording the safe
   * point.
   */
  get isRecorded(): boolean {
    return this.recorded;
  }

  /**
   * Raises the safe point to `ts`; readers see it at once. The record is submitted before the call
   * returns, so that it precedes every write submitted afterwards.
   */
  raise(ts: bigint): void {
    if (this.recorded && ts <= this.current) return;
    this.current = ts;
    this.recorded = true;
    const batch = this.port.engine.newWriteBatch();
    batch.put("raft", GC_SAFE_POINT_KEY, gcSafePointRecord(ts));
    this.port.write(batch.bytes(), false, () => {});
  }
}

/** Returns the safe point on disk; undefined if none is recorded. */
export function readGcSafePoint(reader: Pick<Snapshot, "get">): bigint | undefined {
  const record = reader.get("raft", GC_SAFE_POINT_KEY);
  return record === undefined ? undefined : decodeU64(record);
}

/** Returns the record of a safe point; a new store starts with 0n. */
export function gcSafePointRecord(ts: bigint): Uint8Array {
  return encodeU64(ts);
}
