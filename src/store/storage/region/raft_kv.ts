/**
 * KvEngine over raftstore. A read is answered in its turn while the leader holds its lease,
 * otherwise when the log has confirmed it. A write is admitted, proposed, and answered when it is
 * applied, and so durable on a quorum.
 *
 * Invariant: the writes of one region are handed to its peer in the order of `write` calls,
 * `exclusive` sections included. Only writes that flow control delays can be overtaken. Writes with a
 * place keep the order of their places instead (write_order.ts).
 * Source: tikv src/server/raftkv/mod.rs, raftstore/store/worker/read.rs.
 */

import { assert, type Clock, err, ok, type Timers } from "../../../base/index.js";
import { type BatchIndex, ENGINE_SUPPORTS, type Engine, type WriteBatch } from "../../../engine/index.js";
import { dataKey } from "../../../format/codec/index.js";
import {
  dataIsNotReady,
  diskFull,
  type RegionError,
  raftEntryTooLarge,
  restoreUnfinished,
  STALE,
} from "../../../format/region/index.js";
import {
  type CommandResult,
  checkRequest,
  type ReadDelegate,
  type RegionRouter,
  type RequestHeader,
  type ServedBy,
  type WriteCommand,
} from "../../raftstore/index.js";
import type { RawPointReader } from "../../raw/index.js";
import type { DeadSpans } from "../dead/dead_spans.js";
import { busyFailure, closingFailure, type Failure, regionFailure, undelivered } from "../errors.js";
import type { FlowLimiter } from "../flow/limiter.js";
import type { WriteQuota } from "../flow/write_quota.js";
import type { StorageMetrics } from "../metrics.js";
import type { ReadReply, Reply } from "../request.js";
import { DiskWaits } from "./disk_waits.js";
import { JointWrites } from "./joint_writes.js";
import {
  BoundedSnapshot,
  type KvEngine,
  type LeaderCheck,
  type ReadHeader,
  type RegionSnapshot,
  type WriteKind,
} from "./kv_engine.js";
import { RawHistory } from "./raw_history.js";
import { type Confirmed, ReadConfirms } from "./read_confirms.js";
import { isRestoring } from "./restore_fence.js";
import { SiblingRegions } from "./siblings.js";
import { type Changes, type PartChanges, type RegionSpan, SpanFinder, type SpanPart } from "./span.js";
import { WriteBarriers } from "./write_barriers.js";
import { WrittenVersions } from "./written_versions.js";

export interface RaftKvOptions {
  readonly raftEntryMaxSizeBytes: number;
  readonly rightDeriveWhenSplit: boolean;
}

export interface RaftKvDeps {
  /** For reads; writes go through the router. */
  readonly engine: Engine;
  readonly router: RegionRouter;
  /** Whether a write must be refused because the disk is full; see raftstore/workers/disk.ts. */
  readonly disk: { refuses(frees: boolean): boolean; reason?(): string | undefined };
  /** Absent: scans step over every entry. */
  readonly deadSpans?: DeadSpans;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly quota: WriteQuota;
  readonly flow: FlowLimiter;
  readonly metrics: StorageMetrics;
}

/** A write that was admitted. */
interface PendingWrite {
  readonly peer: ReadDelegate;
  /** Not a copy: spread copies show in profiles. */
  readonly kind: WriteKind;
  readonly header: RequestHeader;
  readonly data: Uint8Array;
  readonly batchIndex: BatchIndex;
  /** Whether it comes from the section for which the region's barrier is closed. */
  readonly isExclusive: boolean;
  readonly resolve: (reply: Reply<void>) => void;
}

type ExclusiveChanges = WriteBatch | undefined;

const DONE: Reply<void> = ok(undefined);

export class RaftKv implements KvEngine {
  readonly rawHistory: RawHistory;
  readonly waits: DiskWaits;
  readonly written = new WrittenVersions();
  private readonly spans: SpanFinder;
  private readonly joint: JointWrites;
  private readonly barriers = new WriteBarriers();
  private readonly confirms: ReadConfirms;
  private readonly siblings: SiblingRegions;
  private inFlight = 0;
  private closed = false;

  constructor(
    private readonly options: RaftKvOptions,
    private readonly deps: RaftKvDeps,
  ) {
    this.rawHistory = new RawHistory(deps.router);
    this.waits = new DiskWaits(deps);
    this.spans = new SpanFinder(deps.router);
    this.joint = new JointWrites(deps.router);
    this.confirms = new ReadConfirms(deps.router);
    this.siblings = new SiblingRegions(deps.router, options.rightDeriveWhenSplit);
  }

  check(header: RequestHeader): Reply<ReadDelegate> {
    return this.find(header, "leader");
  }

  read<T>(
    header: ReadHeader,
    use: (peer: ReadDelegate) => ReadReply<T>,
    check?: LeaderCheck<T>,
  ): Reply<T> | Promise<Reply<T>> {
    const { staleRead } = header;
    const by = header.replicaRead || staleRead ? "replica" : "leader";
    const waits = by === "leader" && this.deps.router.delegate(header.regionId)?.isAboutToLead === true;
    const found = this.find(header, waits ? "replica" : by);
    if (!found.ok) return found;
    const peer = found.value;
    if (staleRead && !peer.canReadLocally()) {
      // Raw reads carry no timestamp, so any applied state is fresh enough, as in TiKV.
      if (!peer.dataReady) {
        return regionFailure(dataIsNotReady(peer.region.id, peer.peerId, 0n));
      }
      this.deps.metrics.localStaleReads.value++;
      return use(peer);
    }
    return this.readOn(peer, header, use, !peer.isLeader && !waits, check);
  }

  readAsLeader<T>(header: RequestHeader, use: (peer: ReadDelegate) => ReadReply<T>): ReadReply<T> {
    const found = this.find(header, "leader");
    if (!found.ok) return found;
    const { term } = found.value;
    return this.readOn(found.value, header, (peer) => {
      // Leadership moved while the read waited for the log: writes of another leader may not be applied yet.
      if (peer.term !== term || !peer.isLeader) return regionFailure(STALE);
      return use(peer);
    });
  }

  leased(header: RequestHeader): ReadDelegate | undefined {
    const found = this.find(header, "leader");
    if (!found.ok || !found.value.canReadLocally()) return undefined;
    this.deps.metrics.localReads.value++;
    return found.value;
  }

  /** `asks`: whether the peer must ask its leader. */
  private readOn<T>(
    peer: ReadDelegate,
    header: RequestHeader,
    use: (peer: ReadDelegate) => ReadReply<T>,
    asks = false,
    check?: LeaderCheck<T>,
  ): ReadReply<T> {
    const { metrics } = this.deps;
    if (peer.canReadLocally()) {
      metrics.localReads.value++;
      return use(peer);
    }
    metrics.readIndexes.add(peer.isLeader ? "lease_expire" : "no_lease");
    const answer = (result: CommandResult<Confirmed>): ReadReply<T> => {
      if (!result.ok) return this.refusal(result.error, header);
      const { blocked } = result.value;
      if (blocked !== undefined && check !== undefined) return check.onBlocked(blocked);
      // The region may have been split, or have left this store. A leader that was deposed meanwhile has applied
      // all that the confirmation asks for.
      const found = this.find(header, "replica");
      return found.ok ? use(found.value) : found;
    };
    return new Promise((resolve, reject) => {
      const onConfirmed = (result: CommandResult<Confirmed>): void => {
        try {
          resolve(answer(result));
        } catch (error) {
          reject(error);
        }
      };
      this.confirms.ask(peer, asks, onConfirmed, asks ? check?.asked : undefined);
    });
  }

  latest(): RawPointReader {
    const { engine } = this.deps;
    return {
      get: (cf, key) => engine.get(cf, dataKey(key)),
      multiGet: (cf, keys) => engine.multiGet(cf, keys.map(dataKey)),
    };
  }

  spanOf(keys: readonly Uint8Array[]): RegionSpan | undefined | Promise<RegionSpan> {
    // The Regions of a span are checked as for the store itself.
    if (isRestoring(this.deps.router)) return undefined;
    const span = this.spans.spanOf(keys);
    if (span === undefined || span.every(({ peer }) => peer.canReadLocally())) return span;
    return Promise.all(span.map(({ header }) => this.readAsLeader(header, () => DONE))).then(() => span);
  }

  spanFailure(span: RegionSpan): Failure | undefined {
    for (const { header, peer, term } of span) {
      const isSame = peer.term === term && peer.region.version === header.version;
      if (!isSame || !peer.canReadLocally()) return regionFailure(STALE);
    }
    return undefined;
  }

  snapshot(peer: ReadDelegate, span?: RegionSpan): RegionSnapshot {
    const { deadSpans, engine, router } = this.deps;
    return new BoundedSnapshot(peer, engine.snapshot(), router.gcSafePoint.value, deadSpans?.view(), span);
  }

  snapshotForGets(peer: ReadDelegate): RegionSnapshot | undefined {
    const { engine, router } = this.deps;
    const snapshot = engine.snapshotForGets?.();
    return snapshot && new BoundedSnapshot(peer, snapshot, router.gcSafePoint.value);
  }

  get hasOnlyTxnData(): boolean {
    return this.deps.router.txnOnly?.holds === true;
  }

  get guardsTxnData(): boolean {
    return this.deps.router.txnGuard?.holds === true;
  }

  get isRangeDeleteCheap(): boolean {
    return ENGINE_SUPPORTS[this.deps.engine.binding].rangeDeleteCheap;
  }

  newBatch(): WriteBatch {
    return this.deps.engine.newWriteBatch();
  }

  write(peer: ReadDelegate, header: RequestHeader, batch: Changes, kind: WriteKind): Promise<Reply<void>> {
    const refused = this.admit(peer, batch, kind);
    if (refused !== undefined) return Promise.resolve(refused);
    const { flow, quota } = this.deps;
    const batchIndex = batch.index();
    const data = batch.bytes();
    return new Promise((resolve) => {
      const write = { peer, kind, header, data, batchIndex, isExclusive: false, resolve };
      const mayGo = flow.pass(data.length, kind.frees, (refusal) => {
        if (refusal === undefined) {
          this.proposeInOrder(write);
          return;
        }
        if (kind.admitted !== true) quota.release(data.length);
        resolve(refusal);
      });
      if (mayGo) this.proposeInOrder(write);
    });
  }

  writeJointly(parts: readonly PartChanges[], kindOf: (part: SpanPart) => WriteKind): Promise<Reply<void>>[] {
    const writes: PendingWrite[] = [];
    const replies = parts.map(
      ({ changes, part }) =>
        new Promise<Reply<void>>((resolve) => {
          const [{ header, peer }, batchIndex, data] = [part, changes.index(), changes.bytes()];
          writes.push({
            peer,
            kind: kindOf(part),
            header,
            data,
            batchIndex,
            isExclusive: false,
            resolve,
          });
        }),
    );
    const go = (refusal?: Failure): void => {
      const isBarred = this.closed || writes.some(({ peer }) => this.barriers.isClosed(peer.regionId));
      if (refusal === undefined && !isBarred) this.joint.add(writes.map((it) => this.begin(it, true)));
      else for (const { resolve } of writes) resolve(refusal ?? regionFailure(STALE));
    };
    if (
      this.deps.flow.pass(
        writes.reduce((sum, { data }) => sum + data.length, 0),
        false,
        go,
      )
    )
      go();
    return replies;
  }

  /**
   * Calls `section` at a moment when no write of the region is under way, and replicates the batch
   * that it returns before any later write: the data that the section read is unchanged when the
   * batch is applied. The batch is refused if another peer has led the region since. One section a
   * region at a time.
   */
  async exclusive(
    header: RequestHeader,
    regionId: number,
    section: (peer: ReadDelegate) => ExclusiveChanges | Promise<ExclusiveChanges>,
  ): Promise<Reply<void>> {
    await this.barriers.close(regionId);
    let written = Promise.resolve(DONE);
    try {
      const reply = await this.readAsLeader(header, (peer): ReadReply<void> => {
        assert(this.barriers.isDrained(regionId), "no write is under way in an exclusive section");
        assert(peer.isLeader, "an exclusive section writes in the term in which its store led and read");
        const ofTerm = { ...header, term: peer.term };
        const write = (batch: ExclusiveChanges): Reply<void> => {
          if (batch !== undefined) written = this.writeExclusive(peer, ofTerm, batch);
          return DONE;
        };
        const changes = section(peer);
        return changes instanceof Promise ? changes.then(write) : write(changes);
      });
      if (!reply.ok) return reply;
    } finally {
      this.barriers.open(regionId);
    }
    return written;
  }

  /** Refuses new requests ("TiKV is Closing"). */
  close(): void {
    this.closed = true;
    this.deps.flow.close();
  }

  /** Writes and reads that wait for an answer. */
  get running(): number {
    return this.inFlight + this.confirms.running + this.waits.running + this.deps.flow.waiting;
  }

  private find(header: RequestHeader, by: ServedBy): Reply<ReadDelegate> {
    if (this.closed) return closingFailure();
    const { router } = this.deps;
    if (header.isOfClient === true && isRestoring(router)) return regionFailure(restoreUnfinished(header.regionId));
    const found = checkRequest(header, router.storeId, (id) => router.delegate(id), by);
    if (found.ok) return found;
    router.onRefused(found.error);
    return this.refusal(found.error, header);
  }

  private refusal(error: RegionError, { version }: RequestHeader): Failure {
    return regionFailure(this.siblings.addTo(error, version));
  }

  private writeExclusive(peer: ReadDelegate, header: RequestHeader, batch: WriteBatch): Promise<Reply<void>> {
    const kind = { frees: true };
    const refused = this.admit(peer, batch, kind);
    if (refused !== undefined) return Promise.resolve(refused);
    const batchIndex = batch.index();
    const [data, isExclusive] = [batch.bytes(), true];
    return new Promise((resolve) => this.propose({ peer, kind, header, data, batchIndex, isExclusive, resolve }));
  }

  private admit({ region }: ReadDelegate, { sizeBytes }: Changes, { frees, admitted }: WriteKind): Failure | undefined {
    if (sizeBytes > this.options.raftEntryMaxSizeBytes) {
      return regionFailure(raftEntryTooLarge(region.id, sizeBytes));
    }
    if (this.closed) return closingFailure();
    const { disk, quota, router } = this.deps;
    if (disk.refuses(frees)) {
      router.hurry?.(region.id);
      return regionFailure(diskFull(router.storeId, disk.reason?.()));
    }
    if (admitted === true) return undefined;
    return quota.tryAcquire(sizeBytes) ? undefined : busyFailure("too many bytes of writes are in flight");
  }

  private proposeInOrder(write: PendingWrite): void {
    const { place } = write.kind;
    if (place === undefined) {
      this.propose(write);
      return;
    }
    this.inFlight++;
    place.whenFirst(() => {
      this.inFlight--;
      this.propose(write);
    });
  }

  /** Sends a write to the region's peer, or keeps it until the region's barrier opens. */
  private propose(write: PendingWrite): void {
    const { regionId } = write.peer;
    if (!write.isExclusive && this.barriers.isClosed(regionId)) {
      this.barriers.hold(regionId, () => this.propose(write));
      return;
    }
    const command = this.begin(write, false);
    const sent = this.deps.router.send(regionId, { kind: "write", command });
    if (sent !== "sent") command.done(err(undelivered(sent, regionId)));
  }

  /** Counts a write as under way, until the command that this returns is answered. */
  private begin(write: PendingWrite, isJoint: boolean): WriteCommand {
    const { batchIndex, data, header, kind, peer, resolve } = write;
    const { admitted, frees, onCommitted, onProposed } = kind;
    if (kind.isTxn !== true) this.deps.router.txnOnly?.revoke();
    // Before the write is applied: a raw write that is proposed after it must be refused.
    if (kind.isGuarded === true) this.deps.router.txnGuard?.raise();
    this.inFlight++;
    this.barriers.begin(peer.regionId);
    this.written.note(data, batchIndex);
    if (kind.isGc !== true) this.deps.metrics.keyLoad?.onWritten(data, batchIndex, kind.isTxn !== true);
    peer.onWritten(batchIndex.count, data.length);
    let isAnswered = false;
    const done: WriteCommand["done"] = (result) => {
      assert(!isAnswered, "a write is answered once");
      isAnswered = true;
      this.inFlight--;
      if (admitted !== true) this.deps.quota.release(data.length);
      resolve(result.ok ? DONE : this.refusal(result.error, header));
      this.barriers.end(peer.regionId);
      if (isJoint) this.joint.onAnswered();
    };
    return { header, data, batchIndex, frees, isJoint, onProposed, onCommitted, done };
  }
}
