/**
 * One connection to a store: its queue, its stream, and its states from finding the address to
 * reconnecting.
 *
 *   idle ──a message──> resolving ──> open ──the stream ends──> backoff ──> resolving or idle
 *                           └──PD has removed the store──> stopped, for good
 *
 * Messages wait in one of three places, oldest first: encoded frames, the backlog, and the client's
 * round. Invariant: a message enters the backlog only behind those that the client has taken out of
 * the round. Not here: rounds (client.ts), gRPC (channel.ts).
 */
import { assert, type Logger, type Timers } from "../../../base/index.js";
import {
  encodeRaftMessage,
  type Frame,
  type FrameLimits,
  type MessageCodec,
  type RaftEvents,
  type RaftMessage,
} from "../../raftstore/index.js";
import type { OpenRaftChannel, OutStream, RaftChannel, StreamEnd } from "./channel.js";
import type { RaftCounters, RaftObserver } from "./metrics.js";
import type { RaftTransportOptions } from "./options.js";
import type { Resolved, StoreResolver } from "./resolve.js";

const STATUS_UNIMPLEMENTED = 12;
/** A host that drops packets never answers: an attempt to connect ends after this time. */
export const CONNECT_TIMEOUT_MS = 5000;

export interface ConnDeps {
  readonly codec: MessageCodec;
  readonly events: Pick<RaftEvents, "onUnreachable" | "onStoreUnreachable">;
  readonly resolver: StoreResolver;
  readonly connect: OpenRaftChannel;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly counters: RaftCounters;
  readonly observer: RaftObserver;
}

type State = "idle" | "resolving" | "open" | "backoff" | "stopped";

/** Returns roughly how many bytes a message holds. */
function estimate({ message }: RaftMessage): number {
  let bytes = 64;
  for (const entry of message?.entries ?? []) bytes += entry.data.length + entry.context.length;
  return bytes;
}

export class RaftConn {
  private state: State = "idle";
  private address: string | undefined;
  private channel: RaftChannel | undefined;
  private stream: OutStream | undefined;
  /** Encoded frames that were not handed to the stream. Empty unless the stream is congested. */
  private frames: Frame[] = [];
  private backlog: RaftMessage[] = [];
  /** Messages that were handed to the stream but not sent yet, grouped by gRPC message. */
  private inFlight: (Frame | Pick<Frame, "messages">)[] = [];
  /** Waiting messages in all three places, and their bytes; without those handed to the stream. */
  private waiting = 0;
  private waitingBytes = 0;
  /** How many of them are in the client's round. */
  private _inRound = 0;
  private isCongested = false;
  /**
   * Whether each gRPC message carries a single Raft message: the other side does not support
   * BatchRaft.
   */
  private isSingle = false;
  private backoffMs: number;
  private cancelTimer: () => void = () => {};
  /** Whether the connection has worked since the last failure. */
  private isUp = false;

  constructor(
    readonly storeId: number,
    private readonly options: RaftTransportOptions,
    private readonly limits: FrameLimits,
    private readonly deps: ConnDeps,
  ) {
    this.backoffMs = options.reconnectBackoffMs;
  }

  /** Messages of this connection that are in the client's round. */
  get inRound(): number {
    return this._inRound;
  }

  /**
   * Takes a message. "round": the caller must add it to its round; "kept": it waits here; "lost":
   * it was dropped and reported.
   */
  take(message: RaftMessage): "round" | "kept" | "lost" {
    const { raftClientQueueSize, raftClientQueueMaxBytes } = this.options;
    const { lost } = this.deps.counters;
    if (this.state === "stopped") {
      lost.tombstone++;
      return this.lose(message);
    }
    if (this.waiting >= raftClientQueueSize || this.waitingBytes >= raftClientQueueMaxBytes) {
      lost.full++;
      return this.lose(message);
    }
    this.waiting++;
    this.waitingBytes += estimate(message);
    if (this._inRound > 0 || this.takesFrames) {
      this._inRound++;
      return "round";
    }
    this.backlog.push(message);
    if (this.state === "idle") this.resolve();
    return "kept";
  }

  /** Forgets a message of the round that need not be sent any more. */
  withdraw(message: RaftMessage): void {
    this._inRound--;
    this.forget([message]);
  }

  /** Takes a frame with messages of the round. */
  deliver(frame: Frame): void {
    this._inRound -= frame.messages.length;
    assert(this._inRound >= 0, "a round holds what was taken for it");
    if (this.state === "stopped") {
      this.forget(frame.messages);
      for (const message of frame.messages) this.lose(message);
      this.deps.counters.lost.tombstone += frame.messages.length;
    } else if (this.state === "open" && !this.isSingle && this.backlog.length === 0) {
      this.frames.push(frame);
      this.pump();
    } else {
      for (const message of frame.messages) this.backlog.push(message);
      if (this.state === "idle") this.resolve();
      else this.pump();
    }
  }

  /** Ends the wait after a failure. */
  retryNow(): void {
    if (this.state !== "backoff") return;
    this.cancelTimer();
    this.backoffMs = this.options.reconnectBackoffMs;
    this.retry();
  }

  /** Closes the connection for good, without a report. */
  close(): void {
    this.cancelTimer();
    this.stream?.cancel();
    this.closeChannel();
    this.state = "stopped";
    this.takeQueue();
  }

  private get takesFrames(): boolean {
    const hasRoom = this.state === "open" && !this.isCongested;
    return hasRoom && this.frames.length === 0 && this.backlog.length === 0;
  }

  private lose(message: RaftMessage): "lost" {
    this.deps.events.onUnreachable(message.regionId, message.toPeer.id);
    return "lost";
  }

  private resolve(): void {
    this.state = "resolving";
    void this.deps.resolver.resolve(this.storeId).then((resolved) => this.onResolved(resolved));
  }

  private onResolved(resolved: Resolved): void {
    if (this.state !== "resolving") return;
    if (resolved === "removed") {
      this.deps.logger.info("store is removed, nothing is sent to it", { store_id: this.storeId });
      this.state = "stopped";
      this.deps.counters.lost.tombstone += this.loseQueue();
      return;
    }
    // Without PD the last address will do: another store there would refuse the messages.
    if (resolved !== "failed") this.address = resolved.address;
    if (this.address === undefined) {
      this.fail({ code: -1, details: "PD did not give its address" });
      return;
    }
    this.channel = this.deps.connect(this.address);
    this.open();
    this.cancelTimer = this.deps.timers.after(CONNECT_TIMEOUT_MS, () => {
      // A large first message may need longer on a slow link. Keepalive watches a connection.
      if (this.channel?.isConnected() !== true) this.abandon();
    });
  }

  private abandon(): void {
    this.stream?.cancel();
    this.fail({ code: -1, details: "no connection in time" });
  }

  private open(): void {
    this.state = "open";
    this.isCongested = false;
    this.stream = this.channel?.open(this.isSingle ? "Raft" : "BatchRaft", {
      onSent: () => this.onSent(),
      onDrain: () => {
        this.isCongested = false;
        this.pump();
      },
      onEnd: (end) => this.onEnd(end),
    });
    this.pump();
  }

  private onSent(): void {
    const sent = this.inFlight.shift();
    if (sent !== undefined && "bytes" in sent) this.deps.codec.recycle(sent);
    this.markUp();
  }

  private markUp(): void {
    if (this.isUp) return;
    this.isUp = true;
    this.backoffMs = this.options.reconnectBackoffMs;
    this.cancelTimer();
  }

  /** Hands waiting messages to the stream, as many as it takes. */
  private pump(): void {
    while (this.state === "open" && !this.isCongested) {
      const frame = this.frames.shift();
      if (frame !== undefined) this.write(frame.bytes, frame);
      else if (this.backlog.length === 0) return;
      else if (this.isSingle) this.writeSingle();
      else this.encodeBacklog();
    }
  }

  /** Encodes the next part of the backlog. */
  private encodeBacklog(): void {
    const messages = this.backlog.splice(0, this.limits.messagesMax);
    const targets = messages.map(() => 0);
    for (const frame of this.deps.codec.encodeFrames(messages, targets, 1, this.limits)) {
      this.deps.observer.onFrame(frame.messages.length);
      this.frames.push(frame);
    }
  }

  private writeSingle(): void {
    const message = this.backlog.shift() as RaftMessage;
    this.write(encodeRaftMessage(message), { messages: [message] });
  }

  private write(bytes: Uint8Array, sending: Pick<Frame, "messages">): void {
    const { counters } = this.deps;
    const { messages } = sending;
    counters.frames++;
    counters.sent += messages.length;
    this.forget(messages);
    this.inFlight.push(sending);
    this.isCongested = this.stream?.write(bytes) === false;
  }

  private forget(messages: readonly RaftMessage[]): void {
    this.waiting -= messages.length;
    for (const message of messages) this.waitingBytes -= estimate(message);
    assert(this.waiting >= 0 && this.waitingBytes >= 0, "a message waits once");
  }

  private onEnd(end: StreamEnd): void {
    if (end.code !== STATUS_UNIMPLEMENTED || this.isSingle) {
      this.fail(end);
      return;
    }
    this.isSingle = true;
    this.markUp();
    const unsent = this.takeQueue();
    this.waiting += unsent.length;
    for (const message of unsent) this.waitingBytes += estimate(message);
    this.backlog = unsent;
    this.open();
  }

  private closeChannel(): void {
    this.channel?.close();
    this.channel = undefined;
    this.stream = undefined;
    this.isSingle = false;
    this.isUp = false;
  }

  private fail(end: StreamEnd): void {
    const { events, resolver, counters, logger, timers } = this.deps;
    this.cancelTimer();
    this.closeChannel();
    this.state = "backoff";
    resolver.forget(this.storeId);
    logger.warn("connection to a store failed", {
      store_id: this.storeId,
      code: end.code,
      reason: end.details,
      retry_in_ms: this.backoffMs,
    });
    counters.lost.unreachable += this.loseQueue();
    events.onStoreUnreachable(this.storeId);
    this.cancelTimer = timers.after(this.backoffMs, () => this.retry());
    this.backoffMs = Math.min(2 * this.backoffMs, this.options.maxBackoffMs);
  }

  private retry(): void {
    this.state = "idle";
    if (this.backlog.length === 0) return;
    this.deps.counters.reconnects++;
    this.resolve();
  }

  /** Removes and returns all messages that have not been sent, oldest first. */
  private takeQueue(): RaftMessage[] {
    const waiting = [...this.frames.flatMap((frame) => frame.messages), ...this.backlog];
    const messages = [...this.inFlight.flatMap((sending) => sending.messages), ...waiting];
    this.forget(waiting);
    this.inFlight = [];
    this.frames = [];
    this.backlog = [];
    return messages;
  }

  /** Reports all unsent messages as lost; returns how many. */
  private loseQueue(): number {
    const messages = this.takeQueue();
    for (const message of messages) this.lose(message);
    return messages.length;
  }
}
