/** A store's end of BatchCommands and the link: production's streams, on calls that stand in for those of grpc-js. */
import { type ServerInterceptingCallInterface, type ServerInterceptor, status } from "@grpc/grpc-js";
import { NULL_METRICS } from "../../../src/base/index.js";
import { LINK_PATH, type TimestampSource } from "../../../src/rpc/link/index.js";
import { ReadBudget } from "../../../src/store/server/admission/budget.js";
import { BatchCommands } from "../../../src/store/server/batch/commands.js";
import type { GrpcStatus } from "../../../src/store/server/grpc_status.js";
import { HealthController } from "../../../src/store/server/health.js";
import type { ServerOptions } from "../../../src/store/server/index.js";
import { portLinks } from "../../../src/store/server/link/port.js";
import { type BatchCounters, registerServerMetrics } from "../../../src/store/server/metrics.js";
import type { Rpc, RpcContext } from "../../../src/store/server/rpc.js";

type Listener = Parameters<ServerInterceptingCallInterface["start"]>[0];

/** The client's end of a stream: it takes encoded messages. */
export type FrameSink = (frame: Uint8Array) => void;

/** One stream. Like grpc-js, it hands over a frame only after the server has asked for one. */
class Call {
  private readonly frames: Buffer[] = [];
  private listener: Listener | undefined;
  private isReading = false;

  constructor(
    private readonly sink: FrameSink,
    private readonly onEnd: (end: GrpcStatus) => void,
  ) {}

  push(frame: Uint8Array): void {
    this.frames.push(Buffer.from(frame));
    this.deliver();
  }

  start(listener: Listener): void {
    this.listener = listener;
    listener.onReceiveMetadata(undefined as never);
  }

  startRead(): void {
    this.isReading = true;
    queueMicrotask(() => this.deliver());
  }

  sendMessage(message: Buffer, onSent: () => void): void {
    this.sink(new Uint8Array(message));
    queueMicrotask(onSent);
  }

  sendStatus(end: GrpcStatus): void {
    this.onEnd(end);
  }

  private deliver(): void {
    if (!this.isReading || this.frames.length === 0) return;
    this.isReading = false;
    this.listener?.onReceiveMessage(this.frames.shift());
  }
}

export class StreamPort {
  private readonly batch: BatchCommands;
  private readonly links: ServerInterceptor;
  private readonly calls = new Map<FrameSink, Call>();

  constructor(
    options: ServerOptions,
    context: RpcContext & Required<Pick<RpcContext, "kernels">>,
    counters: BatchCounters,
    rpcs: readonly Rpc[],
    timestamps: TimestampSource,
    private readonly fail: (error: Error) => void,
  ) {
    const { clock, kernels, logger, storage } = context;
    const metrics = registerServerMetrics(NULL_METRICS, counters, kernels);
    const health = new HealthController(storage.storeId, clock);
    const budget = new ReadBudget(options, NULL_METRICS);
    const deps = { budget, context, kernels, clock, logger, health, rpcs, counters, metrics };
    this.batch = new BatchCommands(options, { ...deps, defer: (turn) => setImmediate(turn) });
    this.links = portLinks(options, { ...context, budget, timestamps }, metrics).interceptor;
  }

  /** Takes a frame of the stream that `sink` belongs to; its first frame opens the stream. */
  receive(path: string, frame: Uint8Array, sink: FrameSink): void {
    let call = this.calls.get(sink);
    if (call === undefined) {
      call = new Call(sink, (end) => this.onEnd(sink, end));
      this.calls.set(sink, call);
      const interceptor = path === LINK_PATH ? this.links : this.batch.interceptor;
      interceptor({ path } as never, call as never).start(undefined as never);
    }
    call.push(frame);
  }

  /** A leader that is cut off ends a stream. Its requests time out; the next frame opens another. */
  private onEnd(sink: FrameSink, { code, details }: GrpcStatus): void {
    if (code === status.UNAVAILABLE) this.calls.delete(sink);
    else this.fail(new Error(`a store ends a stream of well-formed requests: ${details}`));
  }
}
