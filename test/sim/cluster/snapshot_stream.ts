/**
 * Transfers snapshots over the simulated network: chunks in order, each in its own event, between
 * production's source and sink. A stream breaks when the link is cut, when either process dies, or
 * at random. A side may notice that only after its own timeout. The receiver needs one because it
 * accepts only a few snapshots at a time: without it, streams of dead senders would block new ones
 * for ever.
 */
import { assert, type Prng } from "../../../src/base/index.js";
import type {
  RaftEvents,
  RaftMessage,
  SnapshotManager,
  SnapshotSink,
  SnapshotSource,
} from "../../../src/store/raftstore/index.js";
import { decodeRaftMessage, encodeRaftMessage } from "../../../src/store/raftstore/wire/codec.js";
import type { SimHost } from "../machine/host.js";
import type { SimNetwork } from "../machine/network.js";

const TIMEOUT_US = 5_000_000;

/** One end of a stream. */
export interface SnapshotEnd {
  readonly host: SimHost;
  readonly snapshots: SnapshotManager;
  readonly events: RaftEvents;
}

export interface StreamDeps {
  readonly network: SimNetwork;
  readonly prng: Prng;
  readonly from: SnapshotEnd;
  /** Returns whether the process that started the stream is still running. */
  readonly isSenderUp: () => boolean;
  /** Returns the current receiving process; undefined while it is down. */
  readonly to: () => SnapshotEnd | undefined;
  /** Share of streams that break, per mille. */
  readonly cutsPerMille: number;
  readonly onArrived: () => void;
}

/** Sends one snapshot. */
export class SnapshotStream {
  private isOver = false;
  private sink: SnapshotSink | undefined;
  private source: SnapshotSource | undefined;
  private receiver: SnapshotEnd | undefined;
  private readonly bytes: Uint8Array;
  /** Number of chunks after which the stream breaks; infinity for most streams. */
  private readonly chunksMax: number;
  private chunks = 0;

  constructor(
    private readonly deps: StreamDeps,
    private readonly message: RaftMessage,
  ) {
    const { prng, cutsPerMille } = deps;
    this.bytes = encodeRaftMessage(message);
    this.chunksMax = prng.ratio(cutsPerMille, 1000) ? prng.below(3) : Number.POSITIVE_INFINITY;
  }

  start(): void {
    const { from } = this.deps;
    const { metadata } = this.message.message?.snapshot ?? { metadata: undefined };
    assert(metadata !== undefined, "a MsgSnapshot carries a snapshot");
    const { regionId, toPeer } = this.message;
    const key = { regionId, term: metadata.term, index: metadata.index };
    this.source = from.snapshots.open(key, toPeer.id);
    from.host.afterUs(TIMEOUT_US, () => this.end(true));
    if (this.source === undefined) {
      from.host.afterUs(0, () => this.end(true));
      return;
    }
    this.toReceiver("snapshot", this.bytes, (receiver) => {
      const decoded = decodeRaftMessage(this.bytes);
      assert(typeof decoded !== "string", "production's codec reads what it wrote");
      const sink = receiver.snapshots.receive(decoded);
      if (typeof sink === "string") return this.breakOff();
      this.receiver = receiver;
      this.sink = sink;
      receiver.host.afterUs(TIMEOUT_US, () => this.giveUp());
      this.nextChunk();
    });
  }

  private nextChunk(): void {
    this.toSender(() =>
      this.source?.ready(() => {
        if (this.isOver) return;
        if (this.chunks++ >= this.chunksMax) return this.breakOff();
        const chunk = this.source?.next();
        if (chunk === undefined) this.toReceiver("snapshotEnd", new Uint8Array(0), () => this.finish());
        else this.toReceiver("chunk", chunk.slice(), () => this.writeChunk(chunk));
      }),
    );
  }

  private writeChunk(chunk: Uint8Array): void {
    const { sink } = this;
    sink?.ready(() => {
      if (this.isOver) return;
      if (sink.write(chunk) === undefined) this.nextChunk();
      else this.breakOff();
    });
  }

  private finish(): void {
    this.sink?.finish((problem) => {
      if (this.isOver || problem !== undefined) return this.breakOff();
      const decoded = decodeRaftMessage(this.bytes);
      assert(typeof decoded !== "string", "production's codec reads what it wrote");
      this.deps.onArrived();
      this.sink = undefined;
      this.receiver?.events.onRaftMessage(decoded);
      this.toSender(() => this.end(false));
    });
  }

  /** Ends the receiving side, which then ignores further chunks. */
  private giveUp(): void {
    this.sink?.abort();
    this.sink = undefined;
  }

  /** Breaks the stream because the receiver or the network has failed. */
  private breakOff(): void {
    this.giveUp();
    this.deps.from.host.afterUs(0, () => this.end(true));
  }

  private end(failed: boolean): void {
    if (this.isOver) return;
    this.isOver = true;
    this.source?.close();
    const { regionId, toPeer } = this.message;
    this.deps.from.events.onSnapshotSent(regionId, toPeer.id, failed);
    const { receiver, sink } = this;
    if (sink !== undefined) receiver?.host.afterUs(0, () => sink.abort());
  }

  private toReceiver(kind: string, bytes: Uint8Array, take: (receiver: SnapshotEnd) => void): void {
    const { network, from, to } = this.deps;
    const host = to()?.host;
    if (host === undefined) {
      this.breakOff();
      return;
    }
    const envelope = {
      from: from.host.name,
      to: host.name,
      kind,
      bytes,
      atUs: from.host.localUs,
      isReliable: true,
    };
    network.send(envelope, () =>
      host.turn(() => {
        const receiver = to();
        // A stream ends with the process that began to receive it.
        const isSame = this.receiver === undefined || receiver?.events === this.receiver.events;
        if (receiver !== undefined && isSame && !this.isOver) take(receiver);
      }),
    );
  }

  private toSender(take: () => void): void {
    const { network, from } = this.deps;
    const own = this.receiver?.host;
    if (own === undefined) return;
    const envelope = {
      from: own.name,
      to: from.host.name,
      kind: "snapshot!",
      bytes: "",
      atUs: own.localUs,
      isReliable: true,
    };
    network.send(envelope, () =>
      from.host.turn(() => {
        if (this.deps.isSenderUp()) take();
      }),
    );
  }
}
