/**
 * Sends requests to one store over one BatchCommands stream. Requests of one turn of the event loop
 * share a message (or several: messages are bounded in requests and bytes). Answers arrive in any
 * order and are matched by id. When the stream ends, all pending requests fail; the next request
 * opens a new stream. Nothing is sent to a silent store.
 */
import { type Client, type ClientDuplexStream, Metadata, status } from "@grpc/grpc-js";
import { assert, type ErrorCode, err, ok, type Result } from "../../base/index.js";
import {
  monotonicMs,
  offAbort,
  onAbort,
  setImmediate,
  startDeadline,
  type Timer,
} from "../../base/timers/index.js";
import {
  deserializer,
  methodInfo,
  serializer,
  type tikvpb,
  toSafeNumber,
} from "../../format/pb/index.js";
import { LATE_CHECK_MS, MESSAGE_BYTES_MAX } from "../options.js";
import type { Arrivals } from "./arrivals.js";
import type { AnyResponse, CommandName } from "./commands.js";
import { requestBytes } from "./request_bytes.js";

const BATCH_COMMANDS = methodInfo("tikvpb.Tikv", "BatchCommands");

type BatchStream = ClientDuplexStream<tikvpb.IBatchCommandsRequest, tikvpb.BatchCommandsResponse>;

/** A request that got no answer. `sent` false: the store cannot have seen it. */
export interface SendFailure {
  readonly kind: "unreachable" | "timeout" | "aborted" | "tooMany" | "tooLarge" | "protocol";
  readonly message: string;
  readonly sent: boolean;
  /** With "unreachable": the request was given up because another store serves its region. */
  readonly isMoved?: boolean;
  /** With "protocol": the code of the error in the store, if that has named one. */
  readonly code?: ErrorCode;
}

export type SendReply = Result<AnyResponse, SendFailure>;

/** Is asked again and again while a store is silent; returns whether another serves the region. */
export type HasMoved = () => boolean;

export const MOVED_TEXT = "it is silent, and another store serves the region";

/** The store as a stream sees it. */
export interface BatchTarget {
  channel(): Client;
  isSilent(): boolean;
}

interface Pending {
  readonly hasMoved: HasMoved | undefined;
  readonly command: CommandName;
  readonly request: object;
  readonly bytes: number;
  /** Extended while parts of an answer are arriving, up to lastMs. */
  deadlineMs: number;
  readonly lastMs: number;
  readonly settle: (reply: SendReply) => void;
}

export interface PendingLimits {
  readonly pendingMax: number;
  readonly pendingBytesMax: number;
}

export interface BatchConnOptions extends PendingLimits {
  readonly batchSizeMax: number;
}

/**
 * Returns why a request of `bytes` is refused while `count` others with `countBytes` are pending;
 * undefined if it is not. A single request may have any size.
 */
export function pendingLimitText(
  { count, bytes: countBytes }: Waiting,
  bytes: number,
  { pendingBytesMax, pendingMax }: PendingLimits,
): string | undefined {
  if (count >= pendingMax) {
    return `${count} requests wait for this store, pendingMax is ${pendingMax}`;
  }
  if (count === 0 || countBytes + bytes <= pendingBytesMax) return undefined;
  return `requests of ${countBytes} bytes wait for this store, pendingBytesMax is ${pendingBytesMax}`;
}

/** Requests that wait for their answers. */
export interface Waiting {
  count: number;
  bytes: number;
}

export class BatchConn {
  readonly #target: BatchTarget;
  readonly #arrivals: Arrivals;
  readonly #options: BatchConnOptions;
  /** Counts #pending, together with the requests of other streams to the same store. */
  readonly #waiting: Waiting;
  /** Requests by id, in the order of their ids. */
  readonly #pending = new Map<number, Pending>();
  /** Ids of requests that are not sent yet. */
  #queue: number[] = [];
  #stream: BatchStream | undefined;
  #nextId = 1;
  /** Whether a flush is scheduled. A full stream does not count: it may break and never drain. */
  #flushing = false;
  #timer: Timer | undefined;
  #timerAtMs = 0;

  /** `arrivals` watches the channel's connections; this class reports each answer to it. */
  constructor(
    target: BatchTarget,
    arrivals: Arrivals,
    options: BatchConnOptions,
    waiting: Waiting,
  ) {
    this.#waiting = waiting;
    this.#target = target;
    this.#arrivals = arrivals;
    this.#options = options;
  }

  /** Sends a request whose `context` is set; never rejects. `mostMs`: see StoreRpc.send(). */
  send(
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal?: AbortSignal,
    mostMs = timeoutMs,
    hasMoved?: HasMoved,
  ): Promise<SendReply> {
    const bytes = requestBytes(request);
    const full = pendingLimitText(this.#waiting, bytes, this.#options);
    if (full !== undefined) {
      return Promise.resolve(err({ kind: "tooMany", message: full, sent: false }));
    }
    return new Promise((resolve) => {
      const id = this.#nextId++;
      const abort = (): void => this.#fail(id, "aborted", "aborted");
      const settle = (reply: SendReply): void => {
        if (signal !== undefined) offAbort(signal, abort);
        resolve(reply);
      };
      const nowMs = monotonicMs();
      const deadlineMs = nowMs + timeoutMs;
      const lastMs = nowMs + mostMs;
      this.#pending.set(id, { command, request, bytes, deadlineMs, lastMs, settle, hasMoved });
      this.#waiting.count++;
      this.#waiting.bytes += bytes;
      this.#queue.push(id);
      this.#arm(deadlineMs);
      if (signal?.aborted === true) abort();
      else if (signal !== undefined) onAbort(signal, abort);
      this.scheduleFlush();
    });
  }

  /** Ends the stream; pending requests fail with `message`. */
  close(message: string): void {
    this.#timer?.stop();
    this.#timer = undefined;
    this.dropStream();
    this.#failAll(message);
  }

  /** Ends the requests whose regions have moved. */
  leaveMoved(): void {
    for (const [id, { hasMoved }] of this.#pending) {
      if (hasMoved?.() === true) this.#fail(id, "unreachable", MOVED_TEXT, true);
    }
    this.#queue = this.#queue.filter((id) => this.#pending.has(id));
    this.#disarmIfIdle();
  }

  /** Whether a request that has left waits for its answer. */
  get hasSent(): boolean {
    const [oldest] = this.#pending.keys();
    return oldest !== undefined && this.#isSent(oldest);
  }

  /** Ends the stream, and keeps the requests that have not left. */
  dropStream(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.cancel();
  }

  /** Sends what is queued at the end of this turn. */
  scheduleFlush(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    setImmediate(() => {
      this.#flushing = false;
      this.#flush();
    });
  }

  /** Writes the queue to the stream; when the stream is full, continues after it has drained. */
  #flush(): void {
    if (this.#target.isSilent()) return;
    while (this.#queue.length > 0) {
      const stream = this.#stream ?? this.#open();
      if (stream === undefined) return;
      if (stream.writableNeedDrain) return;
      const message = this.#nextMessage();
      if (message !== undefined) stream.write(message);
    }
  }

  #nextMessage(): tikvpb.IBatchCommandsRequest | undefined {
    const requests: tikvpb.BatchCommandsRequest.IRequest[] = [];
    const requestIds: number[] = [];
    let taken = 0;
    let bytes = 0;
    for (; taken < this.#queue.length && requestIds.length < this.#options.batchSizeMax; taken++) {
      const id = this.#queue[taken] as number;
      const pending = this.#pending.get(id);
      if (pending === undefined) continue;
      bytes += pending.bytes;
      if (requestIds.length > 0 && bytes > MESSAGE_BYTES_MAX) break;
      requests.push({ [pending.command]: pending.request });
      requestIds.push(id);
    }
    this.#queue = taken === this.#queue.length ? [] : this.#queue.slice(taken);
    return requestIds.length === 0 ? undefined : { requests, requestIds };
  }

  #open(): BatchStream | undefined {
    let stream: BatchStream;
    try {
      stream = this.#target
        .channel()
        .makeBidiStreamRequest(
          BATCH_COMMANDS.path,
          serializer(BATCH_COMMANDS.request),
          deserializer(BATCH_COMMANDS.response),
          new Metadata(),
        );
    } catch {
      this.#failAll("the connection is closed");
      return undefined;
    }
    this.#stream = stream;
    stream.on("data", (response: tikvpb.BatchCommandsResponse) => this.#onResponse(response));
    stream.on("drain", () => this.#flush());
    stream.on("error", () => {});
    stream.on("status", (end: { code: status; details: string }) => {
      if (stream !== this.#stream) return;
      this.#stream = undefined;
      this.#failAll(end.code === status.OK ? "the store ended the stream" : end.details);
    });
    return stream;
  }

  #onResponse(response: tikvpb.BatchCommandsResponse): void {
    this.#arrivals.onAnswer();
    for (const [i, wireId] of response.requestIds.entries()) {
      const id = toSafeNumber(wireId) ?? 0;
      const pending = this.#pending.get(id);
      if (pending === undefined) continue;
      const answer = response.responses[i];
      const command = pending.command as keyof tikvpb.BatchCommandsResponse.Response;
      const value = answer?.cmd === pending.command ? answer[command] : undefined;
      if (value === undefined || value === null) {
        this.#fail(id, "protocol", `answered ${pending.command} with ${answer?.cmd ?? "nothing"}`);
        continue;
      }
      this.#forget(id, pending);
      pending.settle(ok(value as unknown as AnyResponse));
    }
    this.#disarmIfIdle();
  }

  #disarmIfIdle(): void {
    if (this.#pending.size > 0) return;
    this.#timer?.stop();
    this.#timer = undefined;
  }

  #fail(id: number, kind: SendFailure["kind"], message: string, isMoved = false): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#forget(id, pending);
    pending.settle(err({ kind, message, sent: this.#isSent(id), ...(isMoved && { isMoved }) }));
  }

  #isSent(id: number): boolean {
    return id < (this.#queue[0] ?? Number.POSITIVE_INFINITY);
  }

  #forget(id: number, { bytes }: Pending): void {
    const wasPending = this.#pending.delete(id);
    assert(wasPending, "a request ends once");
    this.#waiting.count--;
    this.#waiting.bytes -= bytes;
  }

  #failAll(message: string): void {
    for (const id of [...this.#pending.keys()]) this.#fail(id, "unreachable", message);
    const { bytes, count } = this.#waiting;
    assert(count > 0 || bytes === 0, "a request gives back the bytes that it took");
    this.#queue = [];
  }

  /** Sets the only timer to the earliest known deadline; an earlier one re-arms it. */
  #arm(deadlineMs: number): void {
    if (this.#timer !== undefined && this.#timerAtMs <= deadlineMs) return;
    this.#timer?.stop();
    this.#timerAtMs = deadlineMs;
    const waitMs = Math.max(1, deadlineMs - monotonicMs());
    this.#timer = startDeadline(() => this.#onTimer(), waitMs);
  }

  #onTimer(): void {
    this.#timer = undefined;
    const nowMs = monotonicMs();
    const isUnderWay = this.#arrivals.isUnderWay(nowMs);
    let earliest = Number.POSITIVE_INFINITY;
    for (const [id, pending] of this.#pending) {
      if (pending.deadlineMs <= nowMs && isUnderWay) {
        pending.deadlineMs = Math.min(nowMs + LATE_CHECK_MS, pending.lastMs);
      }
      if (pending.deadlineMs <= nowMs) this.#fail(id, "timeout", "no answer in time");
      else if (pending.deadlineMs < earliest) earliest = pending.deadlineMs;
    }
    if (earliest !== Number.POSITIVE_INFINITY) this.#arm(earliest);
  }
}
