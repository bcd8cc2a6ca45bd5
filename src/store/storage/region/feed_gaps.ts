/**
 * Writes, finds and removes the records of gaps in the change feed (src/store/cdc/gap.ts).
 *
 * Invariant: no watch of a gap's keys is resolved up to the gap's timestamp before the write is applied. So a watch
 * that was subscribed before the write either sees it applied, or comes back with a checkpoint below the record.
 */
import type { KeyRange } from "../../../base/index.js";
import type { Engine, WriteBatch } from "../../../engine/index.js";
import { NO_TIMESTAMP } from "../../../format/region/index.js";
import { type FeedGap, GAP_KEYS_END, gapKey, gapOf, gapValue, keysMeet } from "../../cdc/index.js";
import type { PdPort } from "../../raftstore/index.js";
import { busyFailure } from "../errors.js";
import type { Reply } from "../request.js";

export interface FeedGapsDeps {
  readonly engine: Engine;
  readonly pd: Pick<PdPort, "getTimestamps">;
}

/** Adds the record of a gap to the batch of a write. */
export function putGap(batch: Pick<WriteBatch, "put">, { keys, ts }: FeedGap): void {
  batch.put("raft", gapKey(ts), gapValue(keys));
}

/** Deletes the records that no watch can need, because it cannot begin below `safePoint`. */
export async function pruneGaps(engine: Engine, safePoint: bigint): Promise<void> {
  const [start, end] = [gapKey(0n), gapKey(safePoint)];
  if (newestGap(engine, start, end, () => true) === undefined) return;
  const batch = engine.newWriteBatch();
  batch.deleteRange("raft", start, end);
  await engine.write(batch, { sync: false });
}

/** Returns the timestamp of the last record in `[lower, upper)` that matches. */
function newestGap(
  engine: Engine,
  lower: Uint8Array,
  upper: Uint8Array,
  matches: (gap: FeedGap) => boolean,
): bigint | undefined {
  const snapshot = engine.snapshot();
  const iter = snapshot.iterate("raft", { lower, upper });
  try {
    for (iter.seekToLast(); iter.valid; iter.prev()) {
      const gap = gapOf(iter.key(), iter.value());
      if (gap !== undefined && matches(gap)) return gap.ts;
    }
    return undefined;
  } finally {
    iter.close();
    snapshot.close();
  }
}

export class FeedGaps {
  /** The keys of the writes in flight. */
  private readonly pending = new Set<{ readonly keys: KeyRange }>();

  constructor(private readonly deps: FeedGapsDeps) {}

  /**
   * Runs a write to `keys` that makes no rows. It must store the gap that it gets, and resolve when its outcome is
   * known. Err ServerIsBusy when PD gives no timestamp.
   */
  async around(keys: KeyRange, write: (gap: FeedGap) => Promise<Reply<void>>): Promise<Reply<void>> {
    const entry = { keys };
    // Before the timestamp is taken, so that it lies above all that watches have been promised.
    this.pending.add(entry);
    try {
      const reply = await this.deps.pd.getTimestamps(1);
      return reply.ok ? await write({ ts: reply.value, keys }) : busyFailure(NO_TIMESTAMP);
    } finally {
      this.pending.delete(entry);
    }
  }

  /** Returns whether a write in flight keeps watches of `keys` from being resolved. */
  holds(keys: KeyRange): boolean {
    for (const write of this.pending) if (keysMeet(write.keys, keys)) return true;
    return false;
  }

  /** Returns the timestamp of the newest gap in `keys`, if that is above `checkpointTs`. */
  after(checkpointTs: bigint, keys: KeyRange): bigint | undefined {
    const ts = newestGap(this.deps.engine, gapKey(checkpointTs), GAP_KEYS_END, (gap) => keysMeet(gap.keys, keys));
    return ts === checkpointTs ? undefined : ts;
  }
}
