/**
 * Regions of one store without Raft, for tests of what lies above: leadership, leases and
 * deliveries are the test's to change. Writes are checked when they are delivered, as a peer does
 * when it proposes, and applied to the engine at once.
 */

import { EMPTY_BYTES, err, ok } from "../../../src/base/index.js";
import type { Engine } from "../../../src/engine/index.js";
import type { PeerInfo, Region, RegionError } from "../../../src/format/region/index.js";
import {
  checkRequest,
  enginePort,
  GcSafePoint,
  type PeerMsg,
  type ReadDelegate,
  type RegionRouter,
  type WriteCommand,
} from "../../../src/store/raftstore/index.js";
import { FlowCounter } from "../../../src/store/raftstore/peer/flow.js";
import { WriteMemory } from "../../../src/store/raftstore/shared/write_memory.js";
import type { RequestContext } from "../../../src/store/storage/index.js";

export class FakePeer implements ReadDelegate {
  readonly regionFlow = new FlowCounter();
  readonly storeFlow = new FlowCounter();
  isLeader = true;
  leader: PeerInfo | undefined;
  term = 6n;
  hasLease = true;
  leaseUntilMs = Number.POSITIVE_INFINITY;
  isHibernating = false;
  dataReady = true;
  applied = 10;

  constructor(
    public region: Region,
    readonly self: PeerInfo,
  ) {}

  get regionId(): number {
    return Number(this.region.id);
  }

  get peerId(): number {
    return this.self.id;
  }

  canReadLocally(): boolean {
    return this.isLeader && this.hasLease;
  }

  onWritten(keys: number, bytes: number): void {
    this.regionFlow.written(keys, bytes);
  }

  onRead(keys: number, bytes: number): void {
    this.regionFlow.read(keys, bytes);
  }
}

const LEADER_ELSEWHERE: PeerInfo = { id: 900, storeId: 9, role: 0 };

export class FakeRegions implements RegionRouter {
  readonly storeId = 1;
  viewStamp = 1n;
  readonly clusterId = 7_000_000_000_000_000_001n;
  readonly refused: RegionError[] = [];
  /** Every message that was sent. */
  readonly sent: PeerMsg[] = [];
  /** Messages wait for `deliver` while set. */
  holds = false;
  /** The result of the next sends. */
  sendResult: "sent" | "full" | "closed" = "sent";
  private readonly peers = new Map<number, FakePeer>();
  private readonly waiting: PeerMsg[] = [];
  private lastWrite: (peer: ReadDelegate) => WriteCommand | undefined = () => undefined;
  private sorted: readonly FakePeer[] = [];

  readonly gcSafePoint: GcSafePoint;
  readonly writeMemory = new WriteMemory({ monotonicMs: () => 0 }, 0);

  constructor(readonly engine: Engine) {
    this.gcSafePoint = new GcSafePoint(
      enginePort(engine, (error) => {
        throw error;
      }),
    );
  }

  /** Adds a region with one peer here and one elsewhere. Keys are region keys. */
  add(id: number, startKey: Uint8Array, endKey: Uint8Array): FakePeer {
    const self: PeerInfo = { id: id + 100, storeId: this.storeId, role: 0 };
    const region: Region = {
      id,
      startKey,
      endKey,
      confVer: 1,
      version: 1,
      peers: [self, LEADER_ELSEWHERE],
    };
    const peer = new FakePeer(region, self);
    this.peers.set(id, peer);
    this.changed();
    return peer;
  }

  remove(id: number): void {
    this.peers.delete(id);
    this.changed();
  }

  /** Tells the users of `delegates` that a view has changed. */
  changed(): void {
    this.sorted = [...this.peers.values()].sort((a, b) => a.regionId - b.regionId);
  }

  /** The context with which a client addresses a peer. */
  context(peer: FakePeer): RequestContext {
    return {
      regionId: peer.region.id,
      confVer: peer.region.confVer,
      version: peer.region.version,
      peerId: peer.peerId,
      storeId: this.storeId,
      term: 0n,
      apiVersion: 0,
      keyspaceId: 0,
      replicaRead: false,
      staleRead: false,
    };
  }

  /** Makes another peer the leader. */
  depose(peer: FakePeer): void {
    peer.isLeader = false;
    peer.leader = LEADER_ELSEWHERE;
    peer.term += 1n;
    this.changed();
  }

  delegates(): readonly ReadDelegate[] {
    return this.sorted;
  }

  delegate(regionId: number): FakePeer | undefined {
    return this.peers.get(regionId);
  }

  send(regionId: number, message: PeerMsg): "sent" | "full" | "closed" | "notFound" {
    if (!this.peers.has(regionId)) return "notFound";
    if (this.sendResult !== "sent") return this.sendResult;
    this.sent.push(message);
    this.waiting.push(message);
    if (!this.holds) setImmediate(() => this.deliver(1));
    return "sent";
  }

  beforeHandover(write: (peer: ReadDelegate) => WriteCommand | undefined): void {
    this.lastWrite = write;
  }

  /** The leader that is elsewhere has nothing against reads. */
  leaderJudges: (check: Uint8Array) => Uint8Array = () => EMPTY_BYTES;

  /** Delivers at once the command that a leader writes before it gives up leadership or keys. */
  handOver(peer: FakePeer): void {
    const command = this.lastWrite(peer);
    if (command !== undefined) this.handle({ kind: "write", command });
  }

  onRefused(error: RegionError): void {
    this.refused.push(error);
  }

  /** Hands over the oldest `count` messages that wait. */
  deliver(count = this.waiting.length): void {
    for (const message of this.waiting.splice(0, count)) this.handle(message);
  }

  /** Returns the messages that wait, which the test then answers itself. */
  take(): PeerMsg[] {
    return this.waiting.splice(0);
  }

  private handle(message: PeerMsg): void {
    if (message.kind === "write") {
      const { header, data, onProposed, onCommitted, done } = message.command;
      const found = checkRequest(header, this.storeId, (id) => this.peers.get(id));
      if (!found.ok) {
        done(err(found.error));
        return;
      }
      onProposed?.();
      onCommitted?.();
      void this.engine.writeBytes(data, { sync: false }).then(() => done(ok(undefined)));
    } else if (message.kind === "read") {
      const { header, replicaRead, check = EMPTY_BYTES, done } = message.command;
      const by = replicaRead ? "replica" : "leader";
      const found = checkRequest(header, this.storeId, (id) => this.peers.get(id), by);
      const verdict = check.length > 0 ? this.leaderJudges(check) : EMPTY_BYTES;
      done(found.ok ? ok({ readIndex: 7, verdict }) : err(found.error));
    }
  }
}
