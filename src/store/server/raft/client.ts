/**
 * Raft messages to other stores. `send` queues; `flush`, called once per poll round, groups the
 * queued messages by connection and encodes them in one call, usually as one frame for each
 * connection. When the event loop is busy, a round stays open for a while, so that frames become
 * fewer and larger. Source: tikv src/server/raft_client.rs.
 *
 * Messages that only tell followers of commits stay in the round too, because the next entry would tell them the same.
 * That saves each of them a message, its answer and an engine write. Raft allows for late, lost and reordered messages.
 * Such notices leave with any other message, except with the answers to appends. Entries let the follower apply in
 * its log write, and whoever depends on a follower's commit index (a vote, a transfer) sends other messages.
 * A follower's read is the exception: it may get its read index before the leader has applied that, and so before the
 * notice exists. The first notice after a read index is therefore sent like any other message.
 */
import { assert, type Logger, NULL_LOGGER, type Timers, TWO_32 } from "../../../base/index.js";
import { MessageType } from "../../raft/index.js";
import type {
  FrameLimits,
  MessageCodec,
  RaftEvents,
  RaftMessage,
  SchedulePort,
  SnapshotManager,
  Transport,
  TransportResult,
} from "../../raftstore/index.js";
import type { OpenRaftChannel } from "./channel.js";
import { type ConnDeps, RaftConn } from "./conn.js";
import type { RaftCounters, RaftObserver } from "./metrics.js";
import { frameMaxBytes, type RaftTransportOptions } from "./options.js";
import { StoreResolver } from "./resolve.js";
import { SnapSender } from "./snap_sender.js";

export interface RaftClientDeps {
  readonly codec: MessageCodec;
  readonly events: RaftEvents;
  readonly snapshots: Pick<SnapshotManager, "open">;
  readonly pd: Pick<SchedulePort, "getStoreAddress">;
  readonly connect: OpenRaftChannel;
  readonly timers: Timers;
  /** Share of recent time in which the event loop was busy, 0 to 1. */
  readonly utilization: () => number;
  readonly logger: Logger;
  readonly counters: RaftCounters;
  readonly observer: RaftObserver;
}

/** A Transport that can be closed. */
export interface RaftClientHandle extends Transport {
  /** Ends all streams at once. Messages sent afterwards are lost without a report. */
  close(): void;
}

/** Multiplier of Fibonacci hashing: it spreads consecutive region ids over few connections. */
const HASH_FACTOR = 0x9e37_79b1;

/** A broken connection for beats must be back before its silence counts. */
const BEAT_RECONNECT_MS = 100;
/** The loss of a beat concerns no peer. */
const NO_EVENTS: ConnDeps["events"] = { onUnreachable() {}, onStoreUnreachable() {} };

/** How long a notice of a commit waits for a further entry. A follower's data is that much older at most. */
const NOTICE_WAIT_MS = 50;
/** Bounds what peers leave behind that were removed after a read. To forget another one only delays its read. */
const READERS_MAX = 16_384;

/** Whether a message only says that all entries before it are committed. */
function isCommitNotice({ message }: RaftMessage): boolean {
  return message?.type === MessageType.Append && message.entries.length === 0 && message.commit === message.index;
}

export class RaftClient implements RaftClientHandle {
  readonly resolver: StoreResolver;
  private readonly limits: FrameLimits;
  private readonly connDeps: ConnDeps;
  private readonly snapshots: SnapSender;
  /** All connections. A connection's index is its target number in the kernels. */
  private readonly conns: RaftConn[] = [];
  /** For each store, the indexes of its connections. The last one is for beats. */
  private readonly places = new Map<number, number[]>();
  /** The current round: messages, and for each the index of its connection. */
  private messages: RaftMessage[] = [];
  private targets: number[] = [];
  /** Whether a connection has enough messages in the round for a full frame. */
  private isFrameFull = false;
  private cancelDelay: (() => void) | undefined;
  /** The ids of the peers that have got a read index since their last notice. */
  private readonly readers = new Set<number>();
  /** The commit notices that may wait, and the answers to appends, in the round. */
  private notices = 0;
  private answers = 0;
  private cancelNoticeWait: (() => void) | undefined;
  private isClosed = false;

  constructor(
    private readonly options: RaftTransportOptions,
    private readonly deps: RaftClientDeps,
  ) {
    assert(options.grpcRaftConnNum > 0, "at least one connection to each store");
    this.limits = {
      messagesMax: options.raftMsgMaxBatchSize,
      bytesMax: frameMaxBytes(options),
    };
    const resolver = new StoreResolver(deps.pd, deps.counters);
    this.resolver = resolver;
    this.connDeps = { ...deps, resolver };
    this.snapshots = new SnapSender(options, { ...deps, resolver });
  }

  send(message: RaftMessage): TransportResult {
    if (this.isClosed) return "full";
    if (message.message?.type === MessageType.Snapshot) {
      this.snapshots.send(message);
      return "queued";
    }
    if (message.message?.type === MessageType.ReadIndexResp) {
      if (this.readers.size >= READERS_MAX) this.readers.clear();
      this.readers.add(message.toPeer.id);
    }
    const place = this.placeOf(message);
    const conn = this.conns[place] as RaftConn;
    const taken = conn.take(message);
    if (taken === "lost") return "full";
    if (taken === "round") {
      this.messages.push(message);
      this.targets.push(place);
      if (isCommitNotice(message) && !this.readers.delete(message.toPeer.id)) this.notices++;
      else if (message.message?.type === MessageType.AppendResponse) this.answers++;
      if (conn.inRound >= this.limits.messagesMax) this.isFrameFull = true;
    }
    return "queued";
  }

  flush(): void {
    if (this.messages.length === 0) return;
    const { heavyLoadWaitMs, heavyLoadThreshold } = this.options;
    const { counters, timers, utilization } = this.deps;
    const keepsNotices = this.notices > 0 && this.notices + this.answers === this.messages.length && !this.isFrameFull;
    if (keepsNotices) this.cancelNoticeWait ??= timers.after(NOTICE_WAIT_MS, this.flushLate);
    if (keepsNotices && this.answers === 0) return;
    const mayWait = heavyLoadWaitMs > 0 && !this.isFrameFull;
    if (mayWait && (this.cancelDelay !== undefined || utilization() * 100 >= heavyLoadThreshold)) {
      this.cancelDelay ??= timers.after(heavyLoadWaitMs, this.flushLate);
      return;
    }
    counters.flushes++;
    if (keepsNotices) this.flushAnswers();
    else this.flushNow();
  }

  reconnect(storeId: number): void {
    for (const place of this.places.get(storeId) ?? []) this.conns[place]?.retryNow();
  }

  close(): void {
    this.isClosed = true;
    this.cancelDelay?.();
    this.cancelNoticeWait?.();
    for (const conn of this.conns) conn.close();
    this.snapshots.close();
  }

  private readonly flushLate = (): void => {
    this.deps.counters.delayedFlushes++;
    this.flushNow();
  };

  /** Drops each notice after which the next message to its peer is an append from the same place. */
  private dropOutdatedNotices(): void {
    const { conns, messages, targets } = this;
    const nextTo = new Map<number, RaftMessage["message"]>();
    const dropped = new Set<number>();
    for (let i = messages.length - 1; i >= 0; i--) {
      const sent = messages[i] as RaftMessage;
      const next = nextTo.get(sent.toPeer.id);
      nextTo.set(sent.toPeer.id, sent.message);
      if (next?.type !== MessageType.Append || next.index !== sent.message?.index || !isCommitNotice(sent)) continue;
      dropped.add(i);
      conns[targets[i] as number]?.withdraw(sent);
    }
    this.messages = messages.filter((_, i) => !dropped.has(i));
    this.targets = targets.filter((_, i) => !dropped.has(i));
  }

  private flushNow(): void {
    this.cancelDelay?.();
    this.cancelNoticeWait?.();
    this.cancelDelay = undefined;
    this.cancelNoticeWait = undefined;
    this.isFrameFull = false;
    if (this.notices > 0) this.dropOutdatedNotices();
    this.notices = 0;
    this.answers = 0;
    const { messages, targets } = this;
    this.messages = [];
    this.targets = [];
    this.deliver(messages, targets);
  }

  private flushAnswers(): void {
    const { messages, targets } = this;
    const isNotice = messages.map(isCommitNotice);
    const stays = (_: unknown, i: number): boolean => isNotice[i] === true;
    const leaves = (_: unknown, i: number): boolean => isNotice[i] === false;
    this.answers = 0;
    this.messages = messages.filter(stays);
    this.targets = targets.filter(stays);
    this.deliver(messages.filter(leaves), targets.filter(leaves));
  }

  private deliver(messages: RaftMessage[], targets: number[]): void {
    const { codec, observer } = this.deps;
    for (const frame of codec.encodeFrames(messages, targets, this.conns.length, this.limits)) {
      observer.onFrame(frame.messages.length);
      (this.conns[frame.target] as RaftConn).deliver(frame);
    }
  }

  private placeOf({ extra, regionId, toPeer }: RaftMessage): number {
    const { grpcRaftConnNum } = this.options;
    const places = this.places.get(toPeer.storeId) ?? this.addStore(toPeer.storeId);
    // Beats must not wait behind entries.
    if (extra === "beat") return places[grpcRaftConnNum] as number;
    const hash = Math.imul((regionId % TWO_32) | 0, HASH_FACTOR) >>> 16;
    return places[hash % grpcRaftConnNum] as number;
  }

  private addStore(storeId: number): number[] {
    const places: number[] = [];
    for (let i = 0; i < this.options.grpcRaftConnNum; i++) {
      places.push(this.conns.length);
      this.conns.push(new RaftConn(storeId, this.options, this.limits, this.connDeps));
    }
    const options = { ...this.options, reconnectBackoffMs: BEAT_RECONNECT_MS };
    const quiet = { ...this.connDeps, events: NO_EVENTS, logger: NULL_LOGGER };
    places.push(this.conns.length);
    this.conns.push(new RaftConn(storeId, options, this.limits, quiet));
    this.places.set(storeId, places);
    return places;
  }
}
