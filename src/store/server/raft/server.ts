/**
 * The Raft and BatchRaft methods of tikvpb.Tikv: streams from other stores. Frames of all streams
 * that arrived in one poll phase of the event loop are decoded together in the check phase after
 * it. raftstore decides whether a region is on this store. Whether a message is for this store and
 * cluster is checked here, because the address may have belonged to another store. The answer,
 * Done, is sent only at the end of a stream. Source: tikv src/server/service/kv.rs.
 */
import type { Metadata } from "@grpc/grpc-js";
import { status } from "@grpc/grpc-js";
import { type Logger, MIB, putVarint, varintSize } from "../../../base/index.js";
import type { DirectRequests } from "../../../rpc/grpc/index.js";
import type { DecodedFrame, MessageCodec, RaftEvents } from "../../raftstore/index.js";
import { type GrpcStatus, invalidArgument, SERVER_DRAINING } from "../grpc_status.js";
import { type RaftSource, SOURCE_CLUSTER_ID, SOURCE_STORE_ID } from "./channel.js";
import type { RaftCounters } from "./metrics.js";

/** Bytes of frames that may wait for a turn; above, their streams are not read. */
const PENDING_MAX_BYTES = 32 * MIB;
const DONE = Buffer.alloc(0);

/** Ends a call: with a status, or with the answer Done. */
export type Respond = (error: GrpcStatus | null, answer?: Buffer) => void;

/** The part of a call that is used here. */
export type RaftCall = Pick<DirectRequests, "on" | "pause" | "resume" | "getPeer" | "metadata">;

export type RaftHandlers = Record<string, (call: RaftCall, respond: Respond) => void>;

export interface RaftServerDeps {
  readonly codec: MessageCodec;
  readonly events: Pick<RaftEvents, "onRaftMessage">;
  readonly logger: Logger;
  readonly counters: RaftCounters;
  /** Runs a function after the current poll phase. */
  readonly defer: (turn: () => void) => void;
}

/** Returns the status that refuses a stream of another cluster; undefined if it is of this one. */
export function refuseCluster(metadata: Metadata, own: RaftSource): GrpcStatus | undefined {
  const [given] = metadata.get(SOURCE_CLUSTER_ID);
  if (given === undefined || String(given) === String(own.clusterId)) return undefined;
  return {
    code: status.FAILED_PRECONDITION,
    details: `mismatch cluster id, need ${own.clusterId} but got ${String(given)}`,
  };
}

/** Returns the status for a message that is addressed to another store, in TiKV's words. */
export function storeNotMatch(toStoreId: number, own: RaftSource): GrpcStatus {
  return {
    code: status.FAILED_PRECONDITION,
    details: `to store id ${toStoreId}, mine ${own.storeId}`,
  };
}

interface Stream {
  readonly call: RaftCall;
  readonly respond: Respond;
  isOver: boolean;
  /** It was ended with a status; frames that it still delivers are ignored. */
  isRefused: boolean;
  isPaused: boolean;
}

interface Pending {
  readonly stream: Stream;
  readonly frame: Uint8Array;
}

/** Returns a BatchRaftMessage that holds one encoded RaftMessage. */
function frameOf(message: Buffer): Uint8Array {
  const head = new Uint8Array(1 + varintSize(message.length));
  head[0] = 0x0a;
  putVarint(head, 1, message.length);
  return Buffer.concat([head, message]);
}

export class RaftServer {
  private readonly streams = new Set<Stream>();
  private pending: Pending[] = [];
  private pendingBytes = 0;
  private isScheduled = false;
  private isStopped = false;

  constructor(
    private readonly own: RaftSource,
    private readonly deps: RaftServerDeps,
  ) {}

  /** Returns the handlers of the two methods, for raw bytes. */
  handlers(): RaftHandlers {
    return {
      BatchRaft: (call, respond) => this.open(call, respond, false),
      Raft: (call, respond) => this.open(call, respond, true),
    };
  }

  /** Serves a stream of frames, or of single messages if `isSingle`. */
  open(call: RaftCall, respond: Respond, isSingle: boolean): void {
    const stream: Stream = { call, respond, isOver: false, isRefused: false, isPaused: false };
    this.streams.add(stream);
    const refused = refuseCluster(call.metadata, this.own);
    if (refused !== undefined) this.deps.counters.dropped.mismatch_cluster++;
    if (refused !== undefined || this.isStopped) {
      this.end(stream, refused ?? SERVER_DRAINING);
      return;
    }
    call.on("data", (bytes: Buffer) => this.take(stream, isSingle ? frameOf(bytes) : bytes));
    call.on("end", () => {
      // Frames that arrived before the end are handled first.
      this.deps.defer(() => this.end(stream, null));
    });
    call.on("cancelled", () => this.forget(stream));
    call.on("error", () => this.forget(stream));
  }

  /** Ends all streams and takes no more. */
  stop(): void {
    this.isStopped = true;
    for (const stream of [...this.streams]) this.end(stream, SERVER_DRAINING);
  }

  private take(stream: Stream, frame: Uint8Array): void {
    if (stream.isOver) return;
    this.pending.push({ stream, frame });
    this.pendingBytes += frame.length;
    if (this.pendingBytes > PENDING_MAX_BYTES) {
      stream.isPaused = true;
      stream.call.pause();
    }
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.deps.defer(() => this.turn());
  }

  /** Decodes all waiting frames and delivers their messages. */
  private turn(): void {
    const pending = this.pending;
    this.pending = [];
    this.pendingBytes = 0;
    this.isScheduled = false;
    const decoded = this.deps.codec.decodeFrames(
      pending.map(({ frame }) => frame),
      true,
    );
    for (let i = 0; i < pending.length; i++) {
      this.deliver((pending[i] as Pending).stream, decoded[i] as DecodedFrame);
    }
    for (const { stream } of pending) {
      if (!stream.isPaused) continue;
      stream.isPaused = false;
      stream.call.resume();
    }
  }

  private deliver(stream: Stream, frame: DecodedFrame): void {
    const { counters, events } = this.deps;
    // Frames that arrived before a stream was cut are still delivered; those of a refused stream
    // are not.
    if (stream.isRefused) return;
    if (frame === "malformed") {
      counters.dropped.malformed++;
      this.end(stream, invalidArgument("cannot decode the raft messages"));
      return;
    }
    for (const message of frame) {
      if (message === "refused") {
        counters.dropped.refused++;
        continue;
      }
      if (message.toPeer.storeId !== this.own.storeId) {
        counters.dropped.mismatch_store_id++;
        this.end(stream, storeNotMatch(message.toPeer.storeId, this.own));
        return;
      }
      counters.received++;
      events.onRaftMessage(message);
    }
  }

  private end(stream: Stream, refused: GrpcStatus | null): void {
    if (stream.isOver) return;
    this.forget(stream);
    if (refused !== null) {
      stream.isRefused = true;
      if (refused !== SERVER_DRAINING) this.log(stream, refused);
      // Further data is read and discarded until grpc-js has closed the call.
      stream.call.resume();
      stream.respond(refused);
    } else stream.respond(null, DONE);
  }

  private log({ call }: Stream, refused: GrpcStatus): void {
    this.deps.logger.warn("stream of raft messages refused", {
      peer: call.getPeer(),
      from_store_id: String(call.metadata.get(SOURCE_STORE_ID)[0] ?? ""),
      reason: refused.details,
    });
  }

  private forget(stream: Stream): void {
    stream.isOver = true;
    this.streams.delete(stream);
  }
}
