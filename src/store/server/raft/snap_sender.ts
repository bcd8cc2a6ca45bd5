/**
 * Sends snapshots to other stores, each on its own stream and connection: first the Raft message
 * that announces it, then its chunks, as fast as the source's rate limit and the receiver allow.
 * Only the receiver's answer, Done, means success. Source: tikv src/server/snap.rs.
 */
import type { Logger, Timers } from "../../../base/index.js";
import { raft_serverpb } from "../../../format/pb/index.js";
import {
  encodeRaftMessage,
  type RaftEvents,
  type RaftMessage,
  type SnapshotManager,
  type SnapshotSource,
} from "../../raftstore/index.js";
import type { OpenRaftChannel, OutStream, RaftChannel, StreamEnd } from "./channel.js";
import type { RaftCounters } from "./metrics.js";
import type { RaftTransportOptions } from "./options.js";
import type { StoreResolver } from "./resolve.js";

export interface SnapSenderDeps {
  readonly events: RaftEvents;
  readonly snapshots: Pick<SnapshotManager, "open">;
  readonly resolver: StoreResolver;
  readonly connect: OpenRaftChannel;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly counters: RaftCounters;
}

type Options = Pick<RaftTransportOptions, "concurrentSendSnapLimit" | "snapIdleTimeoutMs">;

export class SnapSender {
  private readonly running = new Set<Sending>();

  constructor(
    private readonly options: Options,
    private readonly deps: SnapSenderDeps,
  ) {}

  /** Sends the snapshot of a MsgSnapshot and reports the outcome once. */
  send(message: RaftMessage): void {
    if (this.running.size >= this.options.concurrentSendSnapLimit) {
      this.report(message, "too many snapshots are being sent");
      return;
    }
    const sending = new Sending(message, this.options.snapIdleTimeoutMs, this.deps, (problem) => {
      this.running.delete(sending);
      this.report(message, problem);
    });
    this.running.add(sending);
    void sending.start();
  }

  /** Ends all streams at once, without a report. */
  close(): void {
    for (const sending of this.running) sending.cut();
    this.running.clear();
  }

  private report(message: RaftMessage, problem: string | undefined): void {
    const { counters, events, logger } = this.deps;
    const region = { region_id: message.regionId, to_store_id: message.toPeer.storeId };
    if (problem === undefined) {
      counters.snapshots.sent++;
      logger.info("snapshot sent", region);
    } else {
      counters.snapshots.sendFailed++;
      logger.warn("snapshot was not sent", { ...region, reason: problem });
    }
    events.onSnapshotSent(message.regionId, message.toPeer.id, problem !== undefined);
  }
}

/** One snapshot that is being sent. */
class Sending {
  private isOver = false;
  private isAllSent = false;
  private channel: RaftChannel | undefined;
  private stream: OutStream | undefined;
  private source: SnapshotSource | undefined;
  private cancelTimer: () => void = () => {};

  constructor(
    private readonly message: RaftMessage,
    private readonly idleMs: number,
    private readonly deps: SnapSenderDeps,
    private readonly done: (problem: string | undefined) => void,
  ) {}

  async start(): Promise<void> {
    const { resolver, connect } = this.deps;
    const { storeId } = this.message.toPeer;
    const resolved = await resolver.resolve(storeId);
    if (this.isOver) return;
    if (typeof resolved === "string") {
      this.finish(`the store's address is not known: ${resolved}`);
      return;
    }
    this.source = this.openSource();
    if (this.source === undefined) {
      this.finish("the snapshot is gone");
      return;
    }
    this.channel = connect(resolved.address);
    this.stream = this.channel.open("Snapshot", {
      onSent: () => this.watch(),
      onDrain: () => this.next(),
      onEnd: (end) => this.onEnd(end),
    });
    this.watch();
    const message = raft_serverpb.RaftMessage.decode(encodeRaftMessage(this.message));
    if (this.write({ message })) this.next();
  }

  /** Ends at once, without calling `done`. */
  cut(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.stream?.cancel();
    this.release();
  }

  private openSource(): SnapshotSource | undefined {
    const { message, regionId, toPeer } = this.message;
    const metadata = message?.snapshot?.metadata;
    if (metadata === undefined) return undefined;
    const key = { regionId, term: metadata.term, index: metadata.index };
    return this.deps.snapshots.open(key, toPeer.id);
  }

  private write(chunk: raft_serverpb.ISnapshotChunk): boolean {
    const bytes = raft_serverpb.SnapshotChunk.encode(chunk).finish();
    return this.stream?.write(bytes) === true;
  }

  /** Sends the next chunk when the rate limit allows it. The stream must have room. */
  private next(): void {
    this.source?.ready(() => {
      if (this.isOver) return;
      const data = this.source?.next();
      if (data === undefined) {
        this.isAllSent = true;
        this.stream?.end();
      } else if (this.write({ data })) this.next();
    });
  }

  /** Restarts the time limit for progress. */
  private watch(): void {
    this.cancelTimer();
    this.cancelTimer = this.deps.timers.after(this.idleMs, () => {
      this.stream?.cancel();
      this.finish("no progress");
    });
  }

  private onEnd({ code, details }: StreamEnd): void {
    if (code !== 0) this.deps.resolver.forget(this.message.toPeer.storeId);
    if (code !== 0) this.finish(`status ${code}: ${details}`);
    else this.finish(this.isAllSent ? undefined : "the receiver did not wait for the end");
  }

  private finish(problem: string | undefined): void {
    if (this.isOver) return;
    this.isOver = true;
    this.release();
    this.done(problem);
  }

  private release(): void {
    this.cancelTimer();
    this.source?.close();
    this.channel?.close();
  }
}
