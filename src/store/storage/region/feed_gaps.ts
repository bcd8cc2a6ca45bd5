/**
 * Opens, closes, finds and removes the records of gaps in the change feed (src/store/mvcc/feed_gap.ts).
 *
 * Invariant: a gap is closed with a timestamp that is taken after its write is applied. So whoever has read the earlier
 * data, or has been resolved without the write, has a checkpoint below the record.
 * Invariant: no watch is resolved while a gap that it has met is open. Closing the gap ends the watch.
 */
import { type KeyRange, type Logger, MINUTE_MS, rethrowAssertion } from "../../../base/index.js";
import type { Engine, WriteBatch } from "../../../engine/index.js";
import { composeTs } from "../../../format/codec/index.js";
import { NO_TIMESTAMP } from "../../../format/region/index.js";
import { type FeedGap, gapBound, gapKey, isMissed, joinGaps, keysMeet, putGap, storedGaps } from "../../mvcc/index.js";
import { type PdPort, type ReadDelegate, withSnapshot } from "../../raftstore/index.js";
import { busyFailure, closingFailure, type Failure } from "../errors.js";
import type { Reply } from "../request.js";
import type { KvEngine } from "./kv_engine.js";
import { ownHeader } from "./own_reads.js";

export interface FeedGapsDeps {
  readonly engine: Engine;
  readonly kv: Pick<KvEngine, "check" | "write">;
  readonly pd: Pick<PdPort, "getTimestamps">;
  readonly logger: Logger;
  /** Ends the watches that miss a gap. It is still open if PD gave no timestamp. */
  onClosed(gap: FeedGap): void;
}

/** The pieces of one load share a closed record, because a subscription reads all records above its checkpoint. */
export interface GapSeries {
  last?: FeedGap;
}

export interface GapPlace {
  readonly keys: KeyRange;
  /** The leader whose log has the write. Absent if the write bypasses Raft. */
  readonly peer?: ReadDelegate;
  readonly series?: GapSeries;
}

/** A split or a merge refuses the entry that it overtakes. */
const CLOSING_TRIES = 3;
/** Records that GC deletes in one write. */
const PRUNED_AT_ONCE = 512;
/** An open record has the time before its write. A watch that begins during the write needs it too. */
const WRITE_TS_MAX = composeTs(BigInt(10 * MINUTE_MS), 0n);

/** Deletes the records that no watch can need, because it cannot begin below `safePoint`. */
export async function pruneGaps(engine: Engine, safePoint: bigint, isStopped: () => boolean): Promise<void> {
  for (const isOpen of [false, true]) {
    const belowTs = isOpen ? safePoint - WRITE_TS_MAX : safePoint;
    if (belowTs <= 0n) continue;
    for (let from = gapBound(isOpen, 0n); !isStopped();) {
      const batch = engine.newWriteBatch();
      withSnapshot(engine, (snapshot) => {
        for (const gap of storedGaps(snapshot, from, gapBound(isOpen, belowTs))) {
          from = gapKey(gap);
          batch.delete("raft", from);
          if (batch.count === PRUNED_AT_ONCE) break;
        }
      });
      if (batch.count === 0) break;
      await engine.write(batch, { sync: false });
    }
  }
}

export class FeedGaps {
  /** The open gaps that this store is going to close, by timestamp. */
  private readonly pending = new Map<bigint, FeedGap>();
  private isStopped = false;

  constructor(private readonly deps: FeedGapsDeps) {}

  /**
   * Runs a write that watches cannot report. It must store the open gap that it gets no later than its first change.
   * Err ServerIsBusy when PD gives no timestamp.
   */
  async around<T extends { readonly ok: boolean }>(
    place: GapPlace,
    write: (gap: FeedGap) => Promise<T>,
  ): Promise<T | Failure> {
    const ts = await this.deps.pd.getTimestamps(1);
    if (this.isStopped) return closingFailure();
    if (!ts.ok) return busyFailure(NO_TIMESTAMP);
    const gap = { isOpen: true, ts: ts.value, keys: place.keys };
    this.pending.set(gap.ts, gap);
    try {
      const reply = await write(gap);
      if (this.isStopped) return reply;
      // A write that has failed may have made some of its changes.
      if (reply.ok || this.deps.engine.get("raft", gapKey(gap)) !== undefined) await this.close(gap, place);
      return reply;
    } finally {
      this.pending.delete(gap.ts);
    }
  }

  /** Replicates a gap in an entry of its own. It is refused unless `inFlashback` matches the Region. */
  async replicate(
    peer: ReadDelegate,
    inFlashback: boolean,
    gap: FeedGap,
    replaced: readonly FeedGap[] = [],
  ): Promise<Reply<void>> {
    const { kv } = this.deps;
    const { inFlashback: _, ...plain } = ownHeader(peer);
    const header = inFlashback ? { ...plain, inFlashback } : plain;
    const leader = kv.check(header);
    if (!leader.ok) return leader;
    // Neither a full disk nor the write quota, which a load keeps exhausted, must refuse these few bytes.
    return kv.write(leader.value, header, this.batchOf(gap, replaced), { frees: true, admitted: true, isTxn: true });
  }

  /** Stores a gap on this store alone. */
  async store(gap: FeedGap, replaced: readonly FeedGap[] = []): Promise<void> {
    if (!this.isStopped) await this.deps.engine.write(this.batchOf(gap, replaced), { sync: false });
  }

  /** Closes an applied gap that a crash or a change of leader has left open. */
  adopt(gap: FeedGap): void {
    if (this.pending.has(gap.ts)) return;
    this.pending.set(gap.ts, gap);
    this.close(gap, { keys: gap.keys })
      .catch((error: unknown) => {
        rethrowAssertion(error);
        this.deps.logger.error("close a gap in the change feed", {}, error);
      })
      .finally(() => this.pending.delete(gap.ts));
  }

  /** Returns whether an open gap keeps watches of `keys` from being resolved. */
  holds(keys: KeyRange): boolean {
    for (const gap of this.pending.values()) if (keysMeet(gap.keys, keys)) return true;
    return false;
  }

  /** Returns the timestamp of the newest closed gap that a new watch has missed. Adopts the open ones. */
  meet(checkpointTs: bigint, keys: KeyRange): bigint | undefined {
    return withSnapshot(this.deps.engine, (snapshot) => {
      let newestTs: bigint | undefined;
      for (const gap of storedGaps(snapshot, gapBound(false, checkpointTs))) {
        if (!isMissed(gap, checkpointTs, keys)) continue;
        if (gap.isOpen) this.adopt(gap);
        else newestTs = gap.ts;
      }
      return newestTs;
    });
  }

  stop(): void {
    this.isStopped = true;
  }

  private async close(open: FeedGap, { peer, series }: GapPlace): Promise<void> {
    const ts = await this.deps.pd.getTimestamps(1);
    if (!ts.ok) return this.deps.onClosed(open);
    const closed = { ...open, isOpen: false, ts: ts.value };
    const last = series?.last;
    const [record, replaced] = last === undefined ? [closed, [open]] : [joinGaps(last, closed), [open, last]];
    if (series !== undefined) series.last = record;
    try {
      let isReplicated = false;
      for (let tries = 0; peer !== undefined && tries < CLOSING_TRIES && !isReplicated && !this.isStopped; tries++) {
        isReplicated = (await this.replicate(peer, peer.region.isInFlashback === true, record, replaced)).ok;
      }
      if (!isReplicated) await this.store(record, replaced);
    } finally {
      this.deps.onClosed(closed);
    }
  }

  private batchOf(gap: FeedGap, replaced: readonly FeedGap[]): WriteBatch {
    const batch = this.deps.engine.newWriteBatch();
    for (const old of replaced) batch.delete("raft", gapKey(old));
    putGap(batch, gap);
    return batch;
  }
}
