/**
 * The peers of one store: loads them from disk, creates them for splits and messages, closes them.
 * Their mailboxes belong to the raft batch system.
 * Not here: which messages create a peer (raftstore/fsm/create.ts), poll rounds (raftstore/fsm).
 * Source: tikv raftstore/store/fsm/store.rs.
 */
import { assert, toHex } from "../../../base/index.js";
import { applyStateKey, raftStateKey, regionStateKey } from "../../../format/codec/index.js";
import type { PeerInfo, Region } from "../../../format/region/index.js";
import { gapsBetween, spansWithin } from "../../../format/region/index.js";
import { uninitializedRegion } from "../fsm/create.js";
import { PeerFsm } from "../fsm/peer.js";
import type { CacheReserve } from "../log/cache_reserve.js";
import type { FetchDeps } from "../log/entry_fetch.js";
import { holdsData, leftoverSpans } from "../log/leftovers.js";
import { isOnlyVoter, loadRegions } from "../log/loader.js";
import { PeerStorage } from "../log/peer_storage.js";
import type { PeerContext, PeerTable, StorageHooks } from "../peer/context.js";
import { finishDestroy } from "../peer/destroy.js";
import { Peer } from "../peer/peer.js";
import {
  encodeRegionLocalState,
  PEER_STATE,
  RAFT_INIT_LOG_TERM,
  readTogether,
  type StateReader,
} from "../types/local_state.js";
import type { SnapshotTask } from "../types/snapshot.js";
import type { RaftMessage } from "../wire/message.js";
import type { RaftRouter } from "./router.js";

/** Invariant: exactly the regions of `fsms` have a mailbox. */
export class StorePeers implements PeerTable {
  private readonly router: Pick<RaftRouter, "mailboxes" | "notify">;
  private readonly storage: Pick<StorageHooks, "onViewChanged">;
  private readonly fsms = new Map<number, PeerFsm>();
  /** Every peer that is awake, and those that have fallen asleep since the last tick. */
  private readonly ticking = new Map<number, Peer>();
  /** Cache of `sorted`; undefined after a change. */
  private _sorted: readonly Peer[] | undefined;
  private incarnations = 0;
  /** Regions that must serve before `onServing` is called. */
  private readonly awaited = new Set<number>();
  private onServing: (() => void) | undefined;
  private stopped = false;
  isLeaving = false;

  constructor(
    router: Pick<RaftRouter, "mailboxes" | "notify">,
    storage: Pick<StorageHooks, "onViewChanged">,
    private readonly reserve: CacheReserve,
    private readonly needsTicks: () => void,
  ) {
    this.router = router;
    this.storage = storage;
  }

  /** Whether the store is stopping and refuses commands. */
  get isStopped(): boolean {
    return this.stopped;
  }

  get(regionId: number): Peer | undefined {
    return this.fsms.get(regionId)?.peer;
  }

  /** All peers, including those without data. */
  *all(): Iterable<Peer> {
    for (const { peer } of this.fsms.values()) yield peer;
  }

  /** Active peers with data, ordered by region id; a new array after each change. */
  sorted(): readonly Peer[] {
    this._sorted ??= [...this.all()]
      .filter((peer) => peer.storage.isInitialized && peer.isActive)
      .sort((a, b) => a.regionId - b.regionId);
    return this._sorted;
  }

  /** Called when a peer was created or destroyed, or changed what requests see of it. */
  onViewChanged(peer: Peer): void {
    this._sorted = undefined;
    if (peer.hasServed && this.awaited.delete(peer.regionId)) this.checkServing();
    this.storage.onViewChanged(peer);
  }

  /** No peer is created after this. */
  stop(): void {
    this.stopped = true;
  }

  /**
   * Loads and starts the peers on disk. `onServing` is called once every peer that is the only
   * voter of its region serves as leader; immediately if there is none.
   */
  load(ctx: PeerContext, onServing: () => void): void {
    const { applying, merges, normal, replaced, takers, unfinished } = loadRegions(ctx.port.engine);
    this.onServing = onServing;
    for (const target of takers) ctx.meta.noteTaken(target);
    for (const region of [...normal, ...applying]) {
      ctx.meta.setSpans(region.id, [region]);
    }
    for (const region of normal) {
      const storage = this.newStorage(ctx, region, false);
      const peer = this.register(ctx, storage, region, !isOnlyVoter(storage, ownPeer(ctx, region).id));
      peer.merge.prepared = merges.get(region.id);
      if (peer.rawNode.isSingleVoter && !peer.isMerging) this.awaited.add(peer.regionId);
      this.router.notify(peer.regionId, { kind: "start", campaign: false });
    }
    this.resumeSnapshots(ctx, applying);
    for (const region of replaced) writeTombstone(ctx, region);
    for (const region of [...unfinished, ...replaced]) {
      resumeDestroy(ctx, region, [...normal, ...applying]);
    }
    if (applying.length > 0) clearGaps(ctx, normal, applying, [...unfinished, ...replaced]);
    this.checkServing();
  }

  /** Applies the snapshots whose application a crash interrupted, then starts their peers. */
  private resumeSnapshots(ctx: PeerContext, regions: readonly Region[]): void {
    const tasks = regions.map((region) => {
      const storage = this.newStorage(ctx, region, true);
      const { truncatedIndex: index, truncatedTerm: term } = storage.applyState;
      return { storage, region, key: { regionId: region.id, term, index } };
    });
    ctx.snapshots.retain(tasks.map(({ key }) => key));
    for (const { key, region, storage } of tasks) {
      ctx.snapshots.apply({ key, region, replaced: [] }, () => {
        ctx.snapshots.release(key);
        if (this.stopped) return;
        this.register(ctx, storage, region, true);
        this.router.notify(key.regionId, { kind: "start", campaign: false });
      });
    }
  }

  /** Creates the peer of a region and its mailbox. */
  private register(
    ctx: PeerContext,
    storage: PeerStorage,
    region: Region,
    restarted: boolean,
    self: PeerInfo = ownPeer(ctx, region),
  ): Peer {
    const incarnation = ++this.incarnations;
    const peer = new Peer(storage, self, ctx, { incarnation, restarted });
    // The first tick may come at once.
    const owedTicks = Math.ceil(ctx.grantedLease.owedMs / ctx.options.raftBaseTickIntervalMs) + 1;
    if (restarted) peer.rawNode.refuseVotes(owedTicks);
    const fsm = new PeerFsm(peer);
    this.router.mailboxes.register(peer.regionId, fsm);
    this.fsms.set(peer.regionId, fsm);
    this.onAwake(peer);
    this._sorted = undefined;
    return peer;
  }

  /** Creates the peers of the regions that an applied split created; replaces uninitialised ones. */
  createSplitPeers(ctx: PeerContext, regions: readonly Region[], campaign: boolean): Peer[] {
    const keys = regions.flatMap(({ id }) => [applyStateKey(id), raftStateKey(id)]);
    const states = readTogether(ctx.port.engine, keys);
    return regions.map((region) => this.createSplitPeer(ctx, region, campaign, states));
  }

  private createSplitPeer(ctx: PeerContext, region: Region, campaign: boolean, states: StateReader): Peer {
    const regionId = region.id;
    const before = this.fsms.get(regionId)?.peer;
    assert(before?.storage.isInitialized !== true, "a split creates regions that are new here");
    const self = ownPeer(ctx, region);
    ctx.meta.setSpans(regionId, [region]);
    const storage = this.newStorage(ctx, region, false, states);
    const peer = this.register(ctx, storage, region, before !== undefined || hadPredecessor(storage));
    peer.inheritsLead = campaign;
    ctx.meta.creates.releaseSplit(regionId, self.id);
    this.router.notify(regionId, { kind: "start", campaign });
    const vote = ctx.meta.takeVote(regionId);
    if (vote !== undefined) this.router.notify(regionId, { kind: "raftMessage", message: vote });
    return peer;
  }

  /** Creates the only peer of a region that an unsafe recovery has written. */
  createRecovered(ctx: PeerContext, region: Region): void {
    ctx.meta.setSpans(region.id, [region]);
    if (this.stopped) return;
    ctx.logger.warn("region is created by unsafe recovery", { region_id: region.id });
    this.register(ctx, this.newStorage(ctx, region, false), region, false);
    this.router.notify(region.id, { kind: "start", campaign: true });
  }

  /**
   * Creates an uninitialised peer, whose region the message has claimed, and passes it the message.
   */
  createByMessage(ctx: PeerContext, message: RaftMessage): void {
    const { regionId, toPeer } = message;
    const region = uninitializedRegion(regionId);
    const storage = this.newStorage(ctx, region, false);
    this.register(ctx, storage, region, hadPredecessor(storage), toPeer);
    this.router.notify(regionId, { kind: "raftMessage", message });
  }

  /** Closes the mailbox of a peer; no effect if another peer has replaced it. */
  close(peer: Peer): void {
    const { regionId } = peer;
    if (this.fsms.get(regionId)?.peer !== peer) return;
    this.fsms.delete(regionId);
    this.ticking.delete(regionId);
    this.reserve.lend(regionId, 0);
    this.router.mailboxes.close(regionId);
    this._sorted = undefined;
    if (this.awaited.delete(regionId)) this.checkServing();
  }

  /** Reports an unreachable store to the leaders that have a peer there. */
  onStoreUnreachable(storeId: number): void {
    for (const peer of this.all()) {
      const other = peer.region.peers.find((member) => member.storeId === storeId);
      if (other === undefined || !peer.isLeader) continue;
      this.router.mailboxes.send(peer.regionId, {
        kind: "unreachable",
        toPeerId: other.id,
      });
    }
  }

  onAwake(peer: Peer): void {
    this.ticking.set(peer.regionId, peer);
    this.needsTicks();
  }

  /** Whether all peers were hibernating at the last tick, and none has woken since. */
  get areAllAsleep(): boolean {
    return this.ticking.size === 0;
  }

  /** Sends a tick to each peer that is awake and has handled its last one. */
  tick(): void {
    for (const peer of this.ticking.values()) {
      if (peer.isHibernating) this.ticking.delete(peer.regionId);
      else if (peer.time.reserveTick()) this.router.notify(peer.regionId, { kind: "tick" });
    }
  }

  private newStorage(ctx: PeerContext, region: Region, applying: boolean, states?: StateReader): PeerStorage {
    const request = (task: SnapshotTask): void => {
      ctx.apply.send(task.regionId, { kind: "snapshot", task });
    };
    const fetch: FetchDeps = {
      reads: ctx.diskReads,
      onFetched: (context) => this.router.notify(region.id, { kind: "entriesFetched", context }),
    };
    return new PeerStorage(region, ctx.port.engine, ctx.kernels, this.reserve, request, fetch, applying, states);
  }

  private checkServing(): void {
    if (this.awaited.size > 0) return;
    this.onServing?.();
    this.onServing = undefined;
  }
}

/**
 * Whether an uninitialised peer of this region has run here. It may have answered a heartbeat, on which a lease rests.
 * After a restart only its stored term tells of it, which is above the term that a new peer starts with.
 */
function hadPredecessor({ isInitialized, raftState }: PeerStorage): boolean {
  return raftState.term > (isInitialized ? RAFT_INIT_LOG_TERM : 0);
}

function ownPeer(ctx: PeerContext, region: Region): PeerInfo {
  const own = region.peers.find((peer) => peer.storeId === ctx.storeId);
  assert(own !== undefined, "a region on this store has a peer on this store");
  return own;
}

/**
 * Deletes what interrupted snapshots have left outside of their regions. Other data that no region owns
 * is kept and reported: nothing says that it exists anywhere else.
 */
function clearGaps(
  ctx: PeerContext,
  normal: readonly Region[],
  applying: readonly Region[],
  destroyed: readonly Region[],
): void {
  const { engine } = ctx.port;
  const alive = [...normal, ...applying];
  const leftovers = leftoverSpans(engine, applying, gapsBetween(alive));
  for (const { startKey, endKey } of leftovers) {
    ctx.snapshots.destroyRange(startKey, endKey, () => {});
  }
  for (const gap of gapsBetween([...alive, ...destroyed, ...leftovers])) {
    if (!holdsData(engine, gap)) continue;
    const fields = { start_key: toHex(gap.startKey), end_key: toHex(gap.endKey) };
    ctx.logger.warn("data that no region owns is kept", fields);
  }
}

function writeTombstone({ port }: PeerContext, region: Region): void {
  const batch = port.engine.newWriteBatch();
  const state = encodeRegionLocalState({ state: PEER_STATE.Tombstone, region });
  batch.put("raft", regionStateKey(region.id), state);
  port.write(batch.bytes(), true, () => {});
}

/** Deletes what is left of a destroyed region, except for keys that another region owns now. */
function resumeDestroy(ctx: PeerContext, region: Region, alive: readonly Region[]): void {
  const regionId = region.id;
  ctx.meta.cleaning.add(regionId);
  const spans = spansWithin(gapsBetween(alive), region);
  finishDestroy(ctx, region.id, spans, () => ctx.meta.cleaning.delete(regionId));
}
