/**
 * tikvpb.Tikv/BatchCommands: all streams of this server, the turns that serve them, and their
 * bounds. A turn runs in the check phase of the event loop, right after the poll phase that reads
 * sockets: everything that arrived together is served together, and a single request does not wait
 * for others. Answers that arise between two turns get a turn at once. Not here: what happens in a
 * turn (turn.ts).
 */
import { nextTick } from "node:process";
import type { ServerInterceptingCallInterface, ServerInterceptor } from "@grpc/grpc-js";
import type { Logger } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import { forwardCall } from "../../../rpc/grpc/index.js";
import type { ReadBudget } from "../admission/budget.js";
import type { WaitingGet } from "../admission/lane.js";
import { type GrpcStatus, resourceExhausted, SERVER_DRAINING } from "../grpc_status.js";
import { ReaderWatchdog } from "../guard/reader_watchdog.js";
import type { HealthController } from "../health.js";
import type { BatchCounters, ServerMetrics } from "../metrics.js";
import type { ServerOptions } from "../options.js";
import type { Rpc, RpcContext } from "../rpc.js";
import { frameOf } from "./regroup.js";
import { SlowPath } from "./slow_path.js";
import { BatchStream, type StreamEvents } from "./stream.js";
import { TurnRunner } from "./turn.js";

export const BATCH_COMMANDS_PATH = "/tikvpb.Tikv/BatchCommands";

/** Bytes of frames that one stream may have waiting for a turn; above, it is not read. */
const PENDING_MAX_BYTES = 8 * 1024 * 1024;

export interface BatchDeps {
  readonly budget: ReadBudget;
  readonly context: RpcContext;
  readonly kernels: Kernels;
  readonly logger: Logger;
  readonly health: HealthController;
  readonly rpcs: readonly Rpc[];
  readonly counters: BatchCounters;
  readonly metrics: ServerMetrics;
  /** Runs a function after the next poll phase. */
  readonly defer: (turn: () => void) => void;
}

export class BatchCommands implements StreamEvents {
  private readonly options: ServerOptions;
  private readonly deps: BatchDeps;
  private readonly runner: TurnRunner;
  private readonly streams = new Set<BatchStream>();
  /** Streams over a bound, which are not read. */
  private readonly paused = new Set<BatchStream>();
  /** Watches the paused streams above `streamBufferedMaxBytes`. */
  private readonly watchdog: ReaderWatchdog<BatchStream>;
  private awake: BatchStream[] = [];
  private scheduled = false;
  private draining = false;

  constructor(options: ServerOptions, deps: BatchDeps) {
    this.options = options;
    this.deps = deps;
    this.runner = new TurnRunner({
      kernels: deps.kernels,
      storage: deps.context.storage,
      slowPath: new SlowPath(deps.context, deps.rpcs, deps.metrics),
      health: deps.health,
      counters: deps.counters,
      logger: deps.logger,
      enableRequestBatch: options.enableRequestBatch,
      requestsMax: options.batchRequestsMax,
    });
    this.watchdog = new ReaderWatchdog({
      timeoutMs: options.slowReaderTimeoutMs,
      takenBytes: (stream) => stream.takenBytes,
      end: (stream) => this.endSlowReader(stream),
    });
  }

  /**
   * Takes BatchCommands calls over before grpc-js wraps them into stream objects, which saves two
   * queues and one copy per message. Other calls pass through.
   */
  readonly interceptor: ServerInterceptor = (method, call) => {
    if (method.path !== BATCH_COMMANDS_PATH) return call as never;
    return forwardCall(call, () => this.open(call)) as never;
  };

  /** Requests of all streams that wait for an answer. */
  get inflight(): number {
    return this.deps.counters.inflight;
  }

  /** Reads no more; each stream ends once its requests are answered. */
  drain(): void {
    this.draining = true;
    for (const stream of this.streams) stream.finish(SERVER_DRAINING);
  }

  /** Ends all streams at once. */
  stop(): void {
    this.draining = true;
    this.watchdog.stop();
    this.failAll(SERVER_DRAINING);
  }

  /** Ends the streams that are open; their missing answers are dropped. */
  failAll(status: GrpcStatus): void {
    for (const stream of this.streams) stream.fail(status);
  }

  private open(call: ServerInterceptingCallInterface): void {
    const regroup = this.options.enableRequestBatch
      ? (requests: readonly WaitingGet[]) => this.regroup(stream, requests)
      : undefined;
    const stream: BatchStream = new BatchStream(call, this, this.deps.budget.account("ordered", regroup));
    this.streams.add(stream);
    this.deps.counters.streams = this.streams.size;
    stream.open();
    if (this.draining) stream.finish(SERVER_DRAINING);
  }

  /** Gives gets that have waited for the budget a turn of their own. */
  private regroup(stream: BatchStream, all: readonly WaitingGet[]): void {
    const { counters } = this.deps;
    const { batchRequestsMax } = this.options;
    for (let from = 0; from < all.length; from += batchRequestsMax) {
      const requests = all.slice(from, from + batchRequestsMax);
      // The turn counts them again.
      counters.requests -= requests.length;
      counters.inflight -= requests.length;
      stream.replay(frameOf(requests), requests.length, () => this.runner.run([stream]));
    }
    this.afterTurn([stream]);
  }

  wake(stream: BatchStream): void {
    // New answers do not wait for the check phase, where the next round of Raft would run first.
    // Clients then prepare their next requests during that round.
    if (this.enlist(stream)) (stream.completions.length > 0 ? nextTick : this.deps.defer)(this.turn);
  }

  /** Adds a stream to the next turn. Returns whether the caller must schedule that turn. */
  private enlist(stream: BatchStream): boolean {
    if (stream.awake) return false;
    stream.awake = true;
    this.awake.push(stream);
    const isFirst = !this.scheduled;
    this.scheduled = true;
    return isFirst;
  }

  drained(stream: BatchStream): void {
    if (stream.isClosed) return;
    if (this.isOverBound(stream)) this.pause(stream);
    else {
      this.resume(stream);
      stream.read();
    }
  }

  closed(stream: BatchStream): void {
    this.streams.delete(stream);
    this.resume(stream);
    this.deps.counters.streams = this.streams.size;
  }

  private isOverBound(stream: BatchStream): boolean {
    const { counters, health } = this.deps;
    return (
      stream.inflight >= this.options.batchStreamInflightMax ||
      // Requests that wait for a stalled disk must not keep others from their refusal.
      (counters.inflight >= this.options.batchTotalInflightMax && !health.isLeftOut) ||
      stream.pendingBytes > PENDING_MAX_BYTES ||
      stream.buffered > this.options.streamBufferedMaxBytes
    );
  }

  private pause(stream: BatchStream): void {
    this.paused.add(stream);
    const isSlow = stream.buffered > this.options.streamBufferedMaxBytes;
    if (isSlow) this.watchdog.watch(stream);
    else this.watchdog.forget(stream);
  }

  private resume(stream: BatchStream): void {
    if (this.paused.delete(stream)) this.watchdog.forget(stream);
  }

  private endSlowReader(stream: BatchStream): void {
    this.deps.logger.warn("batch stream closed: its client does not read", {
      buffered_bytes: stream.buffered,
    });
    stream.fail(resourceExhausted("responses are not read"));
  }

  private readonly turn = (): void => {
    const { counters, metrics } = this.deps;
    const streams = this.awake;
    const { requests, responses } = counters;
    // Streams stay marked as awake, so that answers of this turn do not schedule another turn.
    this.runner.run(streams);
    this.awake = [];
    this.scheduled = false;
    metrics.observeTurn(counters.requests - requests, counters.responses - responses);
    for (const stream of streams) {
      stream.awake = false;
      const hasMore = stream.completions.length > 0 || stream.peek(0) !== undefined;
      // What a turn leaves waits for the next pass of the event loop, so that other work gets its share.
      if (hasMore && this.enlist(stream)) this.deps.defer(this.turn);
    }
    this.afterTurn(streams);
  };

  private afterTurn(streams: readonly BatchStream[]): void {
    for (const stream of streams) {
      stream.afterTurn();
      this.drained(stream);
    }
    for (const stream of this.paused) this.drained(stream);
  }
}
