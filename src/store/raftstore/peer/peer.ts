/**
 * A replica of a region on this store: its Raft node, the commands that wait for the log, and what
 * requests see of it. Its state is divided into parts, each of which keeps its own invariants. This
 * class answers the questions that concern several parts; the work of a poll round is in
 * raftstore/fsm. Only its own poll rounds change a peer.
 * Source: tikv raftstore/store/peer.rs.
 */

import { assert, type Clock, leaseTimeMs, type Prng, u64FromParts } from "../../../base/index.js";
import type { PeerInfo, Region } from "../../../format/region/index.js";
import { RAFT_DEFAULTS, RawNode, Role } from "../../raft/index.js";
import { LeaseTerms } from "../liveness/lease_terms.js";
import type { PeerStorage } from "../log/peer_storage.js";
import { ReadyProgress } from "../log/ready.js";
import { SplitController } from "../split/controller.js";
import { RAFT_INIT_LOG_TERM } from "../types/local_state.js";
import type { ReplicationOptions } from "../types/options.js";
import { EpochBarrier } from "./epoch_barrier.js";
import { FlowCounter } from "./flow.js";
import { Followers, LeaderContact, pendingPeers } from "./health.js";
import { HibernateState } from "./hibernate_state.js";
import { PeerLease } from "./lease.js";
import { Lifecycle, RecoveryState } from "./lifecycle.js";
import { MergeProgress } from "./merge_progress.js";
import { NewerPeers } from "./newer_peers.js";
import { ProposalQueue, WriteBuffer } from "./proposal.js";
import type { ReadDelegate } from "./read_delegate.js";
import { ReadQueue } from "./read_queue.js";
import { SnapshotIntake } from "./snapshot_intake.js";
import { StalePeerCheck } from "./stale_peer.js";
import { PeerTime } from "./time.js";
import type { WritePace } from "./write_pace.js";

/** Most bytes that an entry needs in addition to its command: header and framing of cmd_codec. */
const ENTRY_FRAME_BYTES = 1024;

/** Reads wait so long for the first election after a split. The first tick may come at once. */
const FIRST_ELECTION_TICKS = 2;

export interface PeerDeps {
  readonly options: ReplicationOptions;
  readonly clock: Clock;
  readonly prng: Prng;
}

export class Peer implements ReadDelegate {
  readonly regionId: number;
  /** Distinguishes this peer from earlier ones of the same region when a write completes. */
  readonly incarnation: number;
  readonly peerId: number;
  readonly storage: PeerStorage;
  readonly rawNode: RawNode;

  // The way of a write.
  readonly writes = new WriteBuffer();
  /** Exists from the first write of a leadership on. */
  pace: WritePace | undefined;
  readonly barrier = new EpochBarrier();
  readonly proposals = new ProposalQueue();
  readonly ready: ReadyProgress;

  // The way of a read.
  readonly reads: ReadQueue;
  readonly lease: PeerLease;
  readonly leaseTerms = new LeaseTerms();
  /** Whether a split has created this peer beside the leader, so that it campaigns at once. */
  inheritsLead = false;

  // The other members, and what PD is told.
  readonly followers = new Followers();
  readonly leaderContact = new LeaderContact();
  readonly newerPeers = new NewerPeers();
  readonly stale: StalePeerCheck;
  readonly regionFlow = new FlowCounter();
  readonly storeFlow = new FlowCounter();

  // What changes the region, or the peer as a whole.
  readonly time = new PeerTime();
  readonly hibernation = new HibernateState();
  readonly split: SplitController;
  readonly merge: MergeProgress;
  readonly snapshot = new SnapshotIntake();
  readonly recovery = new RecoveryState();
  readonly lifecycle = new Lifecycle();

  /**
   * Senders that are not in the region; an uninitialised peer needs them, as it knows no members
   * yet.
   */
  private addresses: Map<number, PeerInfo> | undefined;
  private readonly clock: Clock;

  // What requests see; `publish` updates it.
  private _self: PeerInfo;
  private _term = 0n;
  private _leader: PeerInfo | undefined;
  private _isLeader = false;
  /** As last published. Whoever relies on `leaseUntilMs` must learn when the lease stops counting. */
  private isLeaseBarred = false;
  private _hasServed = false;

  constructor(
    storage: PeerStorage,
    self: PeerInfo,
    deps: PeerDeps,
    how: { readonly incarnation: number; readonly restarted: boolean },
  ) {
    const { clock, options, prng } = deps;
    this.storage = storage;
    this.regionId = storage.regionId;
    this.incarnation = how.incarnation;
    this._self = self;
    this.clock = clock;
    this.peerId = self.id;
    this.reads = new ReadQueue(u64FromParts(prng.nextU32(), prng.nextU32()));
    this.lease = new PeerLease(options.raftStoreMaxLeaderLeaseMs);
    this.split = new SplitController(options);
    this.merge = new MergeProgress(storage.region);
    this.stale = new StalePeerCheck(options);
    this.ready = new ReadyProgress(storage.initialState().hardState, storage.applyState.appliedIndex);
    this.rawNode = new RawNode(
      {
        id: this.peerId,
        applied: storage.applyState.appliedIndex,
        ...RAFT_DEFAULTS,
        electionTicks: options.raftElectionTimeoutTicks,
        heartbeatTicks: options.raftHeartbeatTicks,
        restarted: how.restarted,
        messageSizeMaxBytes: options.raftMaxSizePerMsgBytes,
        inflightMessagesMax: options.raftMaxInflightMsgs,
        entrySizeMaxBytes: options.raftEntryMaxSizeBytes + ENTRY_FRAME_BYTES,
        commitTellsApplied: true,
        skipBcastCommit: true,
        disableProposalForwarding: true,
      },
      { prng, storage },
    );
    this.publish();
  }

  get region(): Region {
    return this.storage.region;
  }

  get self(): PeerInfo {
    return this._self;
  }

  get term(): bigint {
    return this._term;
  }

  get isLeader(): boolean {
    return this._isLeader;
  }

  get leader(): PeerInfo | undefined {
    return this._leader;
  }

  get isActive(): boolean {
    return this.lifecycle.isActive;
  }

  get isHibernating(): boolean {
    return this.hibernation.alarmTick !== undefined;
  }

  get applied(): number {
    return this.storage.applyState.appliedIndex;
  }

  /** Whether this peer has led and served reads under a lease. */
  get hasServed(): boolean {
    return this._hasServed;
  }

  /** Whether everything that was handed to the delegate is applied. */
  get isCaughtUp(): boolean {
    return this.applied === this.ready.lastApplyingIndex;
  }

  /** Approximate bytes of the log that is kept: by the mean size of what was appended. */
  get logBytes(): number {
    return this.storage.log.approximateBytes;
  }

  get isSplitting(): boolean {
    return this.ready.splitIndex > this.applied;
  }

  /** Whether a merge is committed or prepared: another region may own the keys already. */
  get isMerging(): boolean {
    return this.merge.prepared !== undefined || this.merge.preparedIndex > this.applied;
  }

  /** Whether other regions may own keys of this one already. */
  get isHandingOver(): boolean {
    return this.isSplitting || this.isMerging;
  }

  /**
   * No replica was restored from a snapshot at a higher index: this leader sent none, and earlier ones
   * had only what was committed when it was elected.
   */
  get snapshotIndex(): number {
    return Math.max(this.followers.ledFromIndex, this.storage.sentSnapshotIndex);
  }

  get dataReady(): boolean {
    return this.isActive && this.storage.isInitialized && this.snapshot.incoming === undefined;
  }

  get isAboutToLead(): boolean {
    return (
      this._leader === undefined &&
      this.inheritsLead &&
      this.time.ticks < FIRST_ELECTION_TICKS &&
      this.rawNode.term <= RAFT_INIT_LOG_TERM + 1
    );
  }

  get leaseUntilMs(): number {
    return this.lease.untilMs;
  }

  canReadLocally(): boolean {
    return this.region.isInFlashback !== true && this.servesAlone();
  }

  /** Whether this leader needs no confirmation by the log for what it serves. */
  private servesAlone(): boolean {
    return (
      this._isLeader &&
      this.isActive &&
      this.storage.appliedTerm === this.rawNode.term &&
      !this.rawNode.leaseSuspect &&
      !this.isHandingOver &&
      this.lease.isValid(leaseTimeMs(this.clock))
    );
  }

  /** Returns true exactly once: when this peer can serve reads for the first time. */
  noteServing(): boolean {
    if (this._hasServed || !this.servesAlone()) return false;
    this._hasServed = true;
    return true;
  }

  onWritten(keys: number, bytes: number): void {
    this.regionFlow.written(keys, bytes);
    this.storeFlow.written(keys, bytes);
  }

  onRead(keys: number, bytes: number): void {
    this.hibernation.onUsed();
    this.regionFlow.read(keys, bytes);
    this.storeFlow.read(keys, bytes);
  }

  /** Sets the region after a change of its epoch, and this peer's role in it. */
  setRegion(region: Region): void {
    const own = region.peers.find((peer) => peer.id === this.peerId);
    // The silence of a peer that joins counts from now, however long this peer has led.
    for (const { id } of region.peers) {
      if (this.region.peers.some((member) => member.id === id)) continue;
      this.followers.noteHeard(id, this.time.pollMs);
    }
    this.storage.setRegion(region);
    if (own !== undefined) this._self = own;
  }

  /** Returns how long ago this leader last received a message from a peer, ms. */
  silentMs(peerId: number): number {
    if (peerId === this.peerId || this.isHibernating) return 0;
    return this.clock.monotonicMs() - this.followers.silentSinceMs(peerId);
  }

  /** Returns the followers of this leader that need a snapshot, or still apply one. */
  pendingPeers(): readonly PeerInfo[] {
    const match = new Map(this.rawNode.status().progress.map(({ id, match }) => [id, match]));
    const { truncatedIndex } = this.storage.applyState;
    const usable = (id: number): number => (this.followers.isApplying(id) ? 0 : (match.get(id) ?? 0));
    return pendingPeers(this.region, this._self, usable, truncatedIndex);
  }

  /**
   * Returns true once for each follower that was reported to PD as pending and has caught up since.
   */
  takeCaughtUp(peerId: number): boolean {
    if (!this.followers.wasReported(peerId)) return false;
    if (this.pendingPeers().some(({ id }) => id === peerId)) return false;
    this.followers.onCaughtUp(peerId);
    return true;
  }

  /** Whether no leader was heard for longer than elections take. */
  isLeaderless({ raftElectionTimeoutTicks }: ReplicationOptions): boolean {
    return !this._isLeader && this.time.ticks - this.leaderContact.lastTick > 3 * raftElectionTimeoutTicks;
  }

  /** Remembers the address of a sender, and when it was heard. */
  noteSender(peer: PeerInfo): void {
    if (this._isLeader) this.followers.noteHeard(peer.id, this.time.pollMs);
    this.addresses ??= new Map();
    // Members are found in the region. Others are few: candidates heard before the first snapshot.
    if (this.addresses.size >= 16 && !this.addresses.has(peer.id)) this.addresses.clear();
    this.addresses.set(peer.id, peer);
  }

  /** Returns the members of its region. Without data it knows only those that have sent it messages. */
  knownMembers(): readonly PeerInfo[] {
    return this.storage.isInitialized ? this.region.peers : [...(this.addresses?.values() ?? [])];
  }

  /** Returns the address of a peer of the group, if it is known. */
  addressOf(peerId: number): PeerInfo | undefined {
    return this.region.peers.find(({ id }) => id === peerId) ?? this.addresses?.get(peerId);
  }

  /** Updates the role, term and leader that requests see; returns whether any of them changed. */
  publish(): boolean {
    const { term, role, leader } = this.rawNode;
    const isLeader = role === Role.Leader && this.isActive && !this.recovery.isFrozen;
    const known = leader === 0 || (leader === this.peerId && !isLeader) ? 0 : leader;
    const isLeaseBarred = isLeader && (this.rawNode.leaseSuspect || this.isHandingOver);
    const changed =
      this.isLeaseBarred !== isLeaseBarred ||
      Number(this._term) !== term ||
      this._isLeader !== isLeader ||
      (this._leader?.id ?? 0) !== known;
    if (!changed) return false;
    this.isLeaseBarred = isLeaseBarred;
    this._term = BigInt(term);
    this._isLeader = isLeader;
    this._leader = known === 0 ? undefined : this.addressOf(known);
    assert(!isLeader || this._leader !== undefined, "a leader is a member of its region");
    return true;
  }
}
