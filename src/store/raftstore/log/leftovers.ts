/**
 * Data that a snapshot leaves outside of its region. A snapshot may make a region smaller, and its region
 * state replaces the old one before the old data is deleted. So the region is noted first: after a crash,
 * the note says which data is a leftover and may go.
 */

import type { Engine } from "../../../engine/index.js";
import { beforeSnapshotKey, dataRange } from "../../../format/codec/index.js";
import { type KeySpan, type Region, spansWithin } from "../../../format/region/index.js";
import type { EnginePort } from "../types/engine_port.js";
import { decodeRegionLocalState, encodeRegionLocalState, PEER_STATE } from "../types/local_state.js";
import { DATA_CFS } from "../types/snapshot.js";

/** Call it before the states of the snapshot are submitted; their sync makes the note durable too. */
export function noteBeforeSnapshot(port: EnginePort, region: Region): void {
  const batch = port.engine.newWriteBatch();
  const record = encodeRegionLocalState({ state: PEER_STATE.Normal, region });
  batch.put("raft", beforeSnapshotKey(region.id), record);
  port.write(batch.bytes(), false, () => {});
}

/** Returns the parts of `gaps` that the regions owned before the snapshots that they are applying. */
export function leftoverSpans(engine: Engine, applying: readonly Region[], gaps: readonly KeySpan[]): KeySpan[] {
  return applying.flatMap(({ id }) => {
    const record = engine.get("raft", beforeSnapshotKey(id));
    return record === undefined ? [] : spansWithin(gaps, decodeRegionLocalState(record).region);
  });
}

/** Returns whether the engine has any data in the span. */
export function holdsData(engine: Engine, { endKey, startKey }: KeySpan): boolean {
  const { end: upper, start: lower } = dataRange(startKey, endKey);
  const snapshot = engine.snapshot();
  try {
    return DATA_CFS.some((cf) => {
      const iter = snapshot.iterate(cf, { lower, upper, keysOnly: true, fillCache: false });
      const isFound = iter.seekToFirst();
      iter.close();
      return isFound;
    });
  } finally {
    snapshot.close();
  }
}
