/**
 * Compares the distinct contexts of a turn with the regions of this store, for raw commands. A context is fast when
 * ids, epoch and peer are equal and the term is not stale. All others go to the slow path, which
 * finds out what is wrong and reports it in TiKV's words. Hot path: no BigInt.
 */
import { compareBytes, HIGH_UNSAFE, TWO_32, u64High, u64Low } from "../../../base/index.js";
import {
  type Arena,
  BATCH_CONTEXT_API_VERSION,
  BATCH_CONTEXT_BYTES,
  BATCH_CONTEXT_CLUSTER_ID,
  BATCH_CONTEXT_CONF_VER,
  BATCH_CONTEXT_END_LENGTH,
  BATCH_CONTEXT_END_PTR,
  BATCH_CONTEXT_FLAGS,
  BATCH_CONTEXT_PEER_ID,
  BATCH_CONTEXT_REGION_ID,
  BATCH_CONTEXT_START_LENGTH,
  BATCH_CONTEXT_START_PTR,
  BATCH_CONTEXT_STORE_ID,
  BATCH_CONTEXT_TERM,
  BATCH_CONTEXT_VERDICT,
  BATCH_CONTEXT_VERSION,
  BATCH_VERDICT_FAST,
  BATCH_VERDICT_SLOW,
} from "../../../base/kernel/index.js";
import { raiseAssertion } from "../../../base/timers/index.js";
import { keyToRaw } from "../../../format/codec/index.js";
import type { KeySpan } from "../../../format/region/index.js";
import { API_VERSION, type BatchPath, type RegionView, type Storage } from "../../storage/index.js";
import type { TurnLayout } from "./layout.js";

/** Stands for a u64 that is no safe integer; no region has such a number. */
const NO_NUMBER = -1;
/** Regions of one turn, a list that is searched linearly; commands of further regions take the slow path. */
const REGIONS_MAX = 256;
/** The raw keys of API V2 lie in `["r", "s")`. */
const V2_RAW_START = Uint8Array.of(0x72);
const V2_RAW_END = Uint8Array.of(0x73);

export class ContextChecker {
  private readonly arena: Arena;
  private readonly batch: BatchPath;
  private readonly clusterLow: number;
  private readonly clusterHigh: number;
  /** The regions of this turn's fast contexts, each once. A region's index is its slot. */
  readonly regions: RegionView[] = [];
  /** The slot of each context's region; only those of fast contexts are set. */
  readonly slots: Uint32Array;
  /** For each slot, the address of its region's start key; the end key follows it. */
  private readonly bounds: number[] = [];
  private boundsNext = 0;
  private readonly v2Spans = new WeakMap<RegionView, KeySpan>();

  /** `contextsMax` = rows of the context table. */
  constructor(arena: Arena, storage: Storage, contextsMax: number) {
    this.slots = new Uint32Array(contextsMax);
    this.arena = arena;
    this.batch = storage.batch;
    this.clusterLow = u64Low(storage.clusterId);
    this.clusterHigh = u64High(storage.clusterId);
  }

  /** Fills in verdict and bounds of the first `count` context rows. */
  check(layout: TurnLayout, count: number): void {
    this.regions.length = 0;
    this.boundsNext = layout.bounds;
    const { u32 } = this.arena;
    for (let i = 0; i < count; i++) {
      const row = layout.contexts + i * BATCH_CONTEXT_BYTES;
      const fast = this.isFast(i, row, layout);
      u32[(row + BATCH_CONTEXT_VERDICT) >>> 2] = fast ? BATCH_VERDICT_FAST : BATCH_VERDICT_SLOW;
    }
  }

  private isFast(index: number, row: number, layout: TurnLayout): boolean {
    const { u32 } = this.arena;
    if (u32[(row + BATCH_CONTEXT_FLAGS) >>> 2] !== 0) return false;
    if (!this.isOurCluster(row)) return false;
    // Stores of V1 and V1TTL take requests of V1.
    const version = this.batch.apiVersion === API_VERSION.V2 ? API_VERSION.V2 : API_VERSION.V1;
    if (u32[(row + BATCH_CONTEXT_API_VERSION) >>> 2] !== version) return false;
    const regionId = this.number(row + BATCH_CONTEXT_REGION_ID);
    const view = regionId <= 0 ? undefined : this.batch.rawRegion(regionId);
    if (view === undefined || !this.matches(row, view)) return false;
    const slot = this.slotOf(view, layout);
    if (slot < 0) return false;
    this.slots[index] = slot;
    const startPtr = this.bounds[slot] as number;
    u32[(row + BATCH_CONTEXT_START_PTR) >>> 2] = startPtr;
    const { startKey, endKey } = this.spanOf(view);
    u32[(row + BATCH_CONTEXT_START_LENGTH) >>> 2] = startKey.length;
    u32[(row + BATCH_CONTEXT_END_PTR) >>> 2] = startPtr + startKey.length;
    u32[(row + BATCH_CONTEXT_END_LENGTH) >>> 2] = endKey.length;
    return true;
  }

  /** Epochs must be equal: a newer one than ours means that this store lags. */
  private matches(row: number, { header, term: ownTerm }: RegionView): boolean {
    if (this.number(row + BATCH_CONTEXT_CONF_VER) !== header.confVer) return false;
    if (this.number(row + BATCH_CONTEXT_VERSION) !== header.version) return false;
    if (this.number(row + BATCH_CONTEXT_PEER_ID) !== header.peerId) return false;
    if (this.number(row + BATCH_CONTEXT_STORE_ID) !== header.storeId) return false;
    const term = this.number(row + BATCH_CONTEXT_TERM);
    return term !== NO_NUMBER && (term === 0 || ownTerm <= term + 1);
  }

  private isOurCluster(row: number): boolean {
    const { u32 } = this.arena;
    const low = u32[(row + BATCH_CONTEXT_CLUSTER_ID) >>> 2] as number;
    const high = u32[(row + BATCH_CONTEXT_CLUSTER_ID + 4) >>> 2] as number;
    if (low === 0 && high === 0) return true;
    return low === this.clusterLow && high === this.clusterHigh;
  }

  /** Returns the user keys that raw commands may name in a region. */
  private spanOf(view: RegionView): KeySpan {
    if (this.batch.apiVersion !== API_VERSION.V2) return view.region;
    const span = this.v2Spans.get(view) ?? v2SpanOf(view.region);
    this.v2Spans.set(view, span);
    return span;
  }

  /** Returns the region's slot, or -1 when there is no room for its bounds. */
  private slotOf(view: RegionView, layout: TurnLayout): number {
    const { regions } = this;
    const last = regions.length - 1;
    // Contexts come in runs of one region, and a turn has few regions.
    const known = last >= 0 && regions[last] === view ? last : regions.indexOf(view);
    if (known >= 0) return known;
    const { startKey, endKey } = this.spanOf(view);
    const startPtr = this.boundsNext;
    const endPtr = startPtr + startKey.length;
    if (endPtr + endKey.length > layout.boundsEnd || regions.length === REGIONS_MAX) return -1;
    this.arena.u8.set(startKey, startPtr);
    this.arena.u8.set(endKey, endPtr);
    this.boundsNext = endPtr + endKey.length;
    this.bounds[regions.length] = startPtr;
    return regions.push(view) - 1;
  }

  /** The u64 at an address as a Number, or NO_NUMBER. */
  private number(at: number): number {
    const { u32 } = this.arena;
    const high = u32[(at + 4) >>> 2] as number;
    if (high >= HIGH_UNSAFE) return NO_NUMBER;
    return high * TWO_32 + (u32[at >>> 2] as number);
  }
}

/**
 * Returns the raw user keys of a region of API V2, whose bounds are encoded keys. The encoding keeps
 * the order, so a user key can be compared with the decoded bounds.
 */
function v2SpanOf({ startKey, endKey }: KeySpan): KeySpan {
  const isBelowRaw = compareBytes(startKey, V2_RAW_START) <= 0;
  const isAboveRaw = endKey.length === 0 || compareBytes(endKey, V2_RAW_END) >= 0;
  try {
    const start = isBelowRaw ? V2_RAW_START : keyToRaw(startKey);
    const end = isAboveRaw ? V2_RAW_END : keyToRaw(endKey);
    // An empty end would stand for the end of all keys.
    if (end.length > 0) return { startKey: start, endKey: end };
  } catch (error) {
    raiseAssertion(error);
    // A bound that is no encoded key: the slow path compares encoded keys with it.
  }
  return { startKey: V2_RAW_START, endKey: V2_RAW_START };
}
