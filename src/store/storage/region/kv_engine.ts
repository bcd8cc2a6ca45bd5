/**
 * The storage of regions as commands see it, and the bounded views of a region's data that it hands
 * out. Not here: how reads are confirmed and writes replicated (raft_kv.ts).
 */

import { assert, compareBytes } from "../../../base/index.js";
import {
  type ArenaGet,
  type ArenaGetResult,
  type CfName,
  type ColdReads,
  type Iter,
  type IterOptions,
  type LentSnapshot,
  type MayBeCold,
  type Miss,
  openLentSnapshot,
  type Snapshot,
  type WriteBatch,
} from "../../../engine/index.js";
import { dataEndKey, dataKey } from "../../../format/codec/index.js";
import type { KeySpan, Region } from "../../../format/region/index.js";
import { appliedIndexOf, type ReadDelegate, type RequestHeader } from "../../raftstore/index.js";
import type { RawCursor, RawPointReader, RawReader, RawScanLimits } from "../../raw/index.js";
import type { LockInfo } from "../../txn/index.js";
import type { DeadView, LiveScan, Shortcut } from "../dead/dead_spans.js";
import type { Failure } from "../errors.js";
import type { ReadReply, Reply } from "../request.js";
import { RegionCursor } from "./cursor.js";
import type { DiskWaits } from "./disk_waits.js";
import type { ReadCheck } from "./read_check.js";
import type { Changes, PartChanges, RegionSpan, SpanPart } from "./span.js";
import type { WritePlace } from "./write_order.js";
import type { WrittenVersions } from "./written_versions.js";

/** A header, and which replica may answer. */
export interface ReadHeader extends RequestHeader {
  /** Any replica answers, once it has applied what the leader confirms. */
  readonly replicaRead: boolean;
  /** Any replica answers from what it has applied, whatever the leader has done since. */
  readonly staleRead: boolean;
}

type CursorOptions = Omit<IterOptions, "lower" | "upper" | "skipMax" | "followsDeleted">;

/** A consistent view of one region, bounded by it. Close it. */
export interface RegionSnapshot extends RawReader, MayBeCold {
  readonly peer: ReadDelegate;
  /** See MvccSnapshot.gcSafePoint. */
  readonly gcSafePoint: bigint;
  /** An engine cursor over `[lower, upper)` within the region; its keys carry the data prefix. */
  iterate(cf: CfName, lower: Uint8Array, upper: Uint8Array, options: CursorOptions): Iter;
  /** As `iterate`, for a scan that may pass over dead keys (storage/dead). */
  scan(cf: CfName, lower: Uint8Array, upper: Uint8Array, options: CursorOptions, live: LiveScan): RegionCursor;
  /** As DeadSpans.shortcut, for its latest `scan`. `wait` makes a wait of what it must wait for. */
  shortcut<Wait>(foundBytes: number, wait: (miss: Miss) => Wait): Shortcut<Wait>;
  /** As Engine.multiGetArena; the caller has checked the keys, which are the engine's. */
  multiGetArena(request: ArenaGet): ArenaGetResult;
  /** As engine Snapshot.provenEmpty, within the region. */
  provenEmpty(cf: CfName, lower: Uint8Array, upper: Uint8Array): boolean;
  /**
   * Index of the last entry whose changes it holds. The peer's own applied index is no measure: the engine
   * may hold more by then, and an old snapshot less.
   */
  appliedIndex(): number;
  /** As engine Snapshot.stopFillingCache. */
  stopFillingCache(): void;
  /** Lets another thread read it; undefined: the engine cannot. */
  lend(): LentRegion | undefined;
  close(): void;
}

/** A region's snapshot for another thread; good until its owner closes it. */
export interface LentRegion {
  readonly engine: LentSnapshot;
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly gcSafePoint: bigint;
}

/** The options and callbacks of a write. */
export interface WriteKind {
  /** Whether it makes room: deletes go on while the disk is full. */
  readonly frees: boolean;
  /** Whether it is that of a transactional command. Any other may leave raw pairs. */
  readonly isTxn?: boolean;
  /** Whether raw calls must stay away from its data; see ../raw/txn_gate.ts. */
  readonly isGuarded?: boolean;
  /** Whether it removes old versions, of which an idle key may have many. It is left out of the samples of keys. */
  readonly isGc?: boolean;
  /** Whether the write quota already holds its bytes. */
  readonly admitted?: boolean;
  /** Its place among the writes that must not overtake each other. */
  readonly place?: WritePlace | undefined;
  /** Called once the write is in the leader's log; it may still be lost. */
  readonly onProposed?: () => void;
  /** Called once the write is committed and sure to take effect, not later than the answer. */
  readonly onCommitted?: () => void;
}

/**
 * What the leader checks for a follower's read, and the answer if a memory lock blocks the read.
 */
export interface LeaderCheck<T> {
  readonly asked: ReadCheck;
  readonly onBlocked: (lock: LockInfo) => Reply<T>;
}

/** Both bounds of an empty range: as an upper bound, the empty key would mean +inf. */
export const EMPTY_RANGE = Uint8Array.of(0);

/** The storage of regions. Keys are region keys. */
export interface KvEngine {
  /** Checks the context of a command for the leader; see raftstore/region/request_check.ts. */
  check(header: RequestHeader): Reply<ReadDelegate>;
  /**
   * Checks a context and calls `use` once, at a moment when every write that was acknowledged
   * before this call can be read: in this turn while the leader holds its lease, else after the
   * log's confirmation. `use` reads, or takes its snapshot, before it returns. On a follower, the
   * leader runs `check` when it confirms the read; on the leader itself, the caller must have run
   * it.
   */
  read<T>(
    header: ReadHeader,
    use: (peer: ReadDelegate) => ReadReply<T>,
    check?: LeaderCheck<T>,
  ): Reply<T> | Promise<Reply<T>>;
  /**
   * As `read`, for a read that a write depends on: at the call of `use` the peer still leads in the term in which
   * the request came. A write that carries this term is refused if another peer has led since the read.
   */
  readAsLeader<T>(header: RequestHeader, use: (peer: ReadDelegate) => ReadReply<T>): ReadReply<T>;
  /** Returns the peer if `read` would call `use` at once. The caller must read before it yields. */
  leased(header: RequestHeader): ReadDelegate | undefined;
  /** Point reads of the newest state, for `use` of `read`; the caller has checked the keys. */
  latest(): RawPointReader;
  /** Takes a snapshot, for `use` of `read`. One of a span needs `spanFailure` first. */
  snapshot(peer: ReadDelegate, span?: RegionSpan): RegionSnapshot;
  /** Returns the Regions of keys, once their leases are renewed; undefined unless this store leads them all. */
  spanOf(keys: readonly Uint8Array[]): RegionSpan | undefined | Promise<RegionSpan>;
  /** Returns undefined if each Region of a span is unchanged, and can be read in this turn. */
  spanFailure(span: RegionSpan): Failure | undefined;
  readonly written: Pick<WrittenVersions, "below">;
  /**
   * As `write`, for all Regions or none. Refused unless each has one replica. `kindOf` gives the options of a part,
   * whose bytes the write quota must hold already.
   */
  writeJointly(parts: readonly PartChanges[], kindOf: (part: SpanPart) => WriteKind): Promise<Reply<void>>[];
  /** As Engine.snapshotForGets; undefined: `latest` never waits for a disk. */
  snapshotForGets(peer: ReadDelegate): RegionSnapshot | undefined;
  readonly waits: DiskWaits;
  /** Whether the engine deletes a range of any size at a constant cost. */
  readonly isRangeDeleteCheap: boolean;
  /** Whether the store is known to hold no raw pairs. */
  readonly hasOnlyTxnData: boolean;
  /** Whether the store has taken a guarded write, as leader or follower. */
  readonly guardsTxnData: boolean;
  newBatch(): WriteBatch;
  /**
   * Replicates a batch whose keys were checked with this header; the batch then belongs to the
   * callee. Resolves when it is applied. Writes of one region take effect in the order of the
   * calls. With a term in the header, the batch is refused if another peer has led the region
   * since.
   */
  write(peer: ReadDelegate, header: RequestHeader, batch: Changes, kind: WriteKind): Promise<Reply<void>>;
}

/** An engine snapshot, limited to one region with the bounds that it has now. */
export class BoundedSnapshot implements RegionSnapshot {
  readonly cold: ColdReads | undefined;
  /** As the region was when the snapshot was taken: it may be split while the snapshot lives. */
  private readonly region: Pick<Region, "id" | "startKey" | "endKey">;

  constructor(
    readonly peer: ReadDelegate,
    private readonly inner: Snapshot,
    /** Of the turn in which the snapshot was taken. */
    readonly gcSafePoint: bigint,
    /** Of that turn too. Absent: scans step over every entry. */
    private readonly dead?: DeadView,
    span?: RegionSpan,
  ) {
    this.cold = inner.cold;
    const { id, startKey } = (span?.[0]?.peer ?? peer).region;
    this.region = { id, startKey, endKey: (span?.at(-1)?.peer ?? peer).region.endKey };
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.inner.get(cf, dataKey(key));
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.inner.multiGet(cf, keys.map(dataKey));
  }

  cursor(
    cf: CfName,
    lower: Uint8Array,
    upper: Uint8Array,
    keysOnly: boolean,
    fillCache = false,
    live?: Pick<RawScanLimits, "nowSeconds" | "reverse">,
  ): RawCursor {
    const options = { keysOnly, fillCache };
    if (live === undefined || cf !== "default") return new RegionCursor(this.iterate(cf, lower, upper, options));
    return this.scan(cf, lower, upper, options, {
      time: BigInt(live.nowSeconds),
      reverse: live.reverse,
    });
  }

  scan(cf: CfName, lower: Uint8Array, upper: Uint8Array, options: CursorOptions, live: LiveScan): RegionCursor {
    const { dead, inner } = this;
    const bounded = this.iterOptions(lower, upper, options);
    if (dead === undefined) return new RegionCursor(inner.iterate(cf, bounded));
    const { iter, onClose } = dead.spans.open(inner, dead, cf, bounded, live);
    return new RegionCursor(iter, onClose);
  }

  shortcut<Wait>(foundBytes: number, wait: (miss: Miss) => Wait): Shortcut<Wait> {
    const next = this.dead?.spans.shortcut(this.dead, foundBytes);
    return typeof next === "object" ? wait(next) : next;
  }

  iterate(cf: CfName, lower: Uint8Array, upper: Uint8Array, options: CursorOptions): Iter {
    return this.inner.iterate(cf, this.iterOptions(lower, upper, options));
  }

  private iterOptions(lower: Uint8Array, upper: Uint8Array, options: CursorOptions): IterOptions {
    const { keysOnly = false, fillCache = true, ahead, ignores, isForGets, visibleAt } = options;
    const { lower: start, upper: end } = clip(lower, upper, this.region);
    return { lower: start, upper: end, keysOnly, fillCache, ahead, ignores, isForGets, visibleAt };
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    return this.inner.multiGetArena(request);
  }

  provenEmpty(cf: CfName, lower: Uint8Array, upper: Uint8Array): boolean {
    const bounds = clip(lower, upper, this.region);
    return this.inner.provenEmpty(cf, bounds.lower, bounds.upper);
  }

  appliedIndex(): number {
    const index = appliedIndexOf(this.inner, this.region.id);
    assert(index !== undefined, "a region that is read has an apply state");
    return index;
  }

  stopFillingCache(): void {
    this.inner.stopFillingCache?.();
  }

  lend(): LentRegion | undefined {
    const engine = this.inner.lend?.();
    const { endKey, startKey } = this.region;
    return engine && { engine, startKey, endKey, gcSafePoint: this.gcSafePoint };
  }

  close(): void {
    this.inner.close();
  }
}

/** Returns the snapshot that another thread lends. It has no peer. */
export function openLentRegion({ endKey, engine, gcSafePoint, startKey }: LentRegion): RegionSnapshot {
  const peer = { region: { startKey, endKey } } as ReadDelegate;
  return new BoundedSnapshot(peer, openLentSnapshot(engine), gcSafePoint);
}

/** The engine bounds of `[lower, upper)` inside a region. An empty range stays empty. */
function clip(
  lower: Uint8Array,
  upper: Uint8Array,
  { startKey, endKey }: KeySpan,
): { lower: Uint8Array; upper: Uint8Array } {
  const low = dataKey(compareBytes(lower, startKey) < 0 ? startKey : lower);
  const open = upper.length === 0;
  const beyond = endKey.length > 0 && (open || compareBytes(upper, endKey) > 0);
  const high = dataEndKey(beyond ? endKey : upper);
  return { lower: low, upper: compareBytes(low, high) > 0 ? low : high };
}
