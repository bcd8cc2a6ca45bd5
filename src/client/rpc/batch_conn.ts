/**
 * Sends requests to one store over one stream, either BatchCommands or the link. Concurrent requests share a message,
 * up to a limit on its requests and bytes. Responses arrive in any order and are matched by id. When the stream ends,
 * all pending requests fail, and the next request opens a new stream. Nothing is sent before there is a connection, or
 * while the store is silent (unresponsive). Hot path.
 */
import { type Client, Metadata, status } from "@grpc/grpc-js";
import { assert, type ErrorCode, err, errorMessage, type Logger, logAssertion, type Result } from "../../base/index.js";
import { monotonicMs, offAbort, onAbort, startDeadline, type Timer } from "../../base/timers/index.js";
import { DirectCall } from "../../rpc/grpc/index.js";
import { isNotAdmitted, NO_RULE_TEXT, PORT_FULL_TEXT } from "../../rpc/tls/index.js";
import { LATE_CHECK_MS, MESSAGE_BYTES_MAX } from "../options/client.js";
import type { AnyResponse } from "./commands.js";
import type { ReceiveProgress } from "./receive_progress.js";

/** The second is grpc-js's text for REFUSED_STREAM, which ends a stream that was opened while its connection closed. */
const REFUSALS: readonly string[] = [PORT_FULL_TEXT, "Stream refused by server"];

/**
 * While this many messages are still buffered in the process, further requests wait here, where they are known to be
 * unsent.
 */
const UNSENT_MESSAGES_MAX = 16;

/** A request that got no response. If `sent` is false, the store cannot have seen it. */
export interface SendFailure {
  readonly kind: "unreachable" | "timeout" | "aborted" | "tooMany" | "tooLarge" | "protocol";
  readonly message: string;
  readonly sent: boolean;
  /** With "unreachable": the request was abandoned because another store now serves its region. */
  readonly isMoved?: boolean;
  /** With "protocol": the store's error code, if it has named one. */
  readonly code?: ErrorCode;
}

/** The failure at a port that does not admit the user of this process. */
export const NOT_ADMITTED = { kind: "protocol", code: "RUTILE:Client:Refused", sent: false } as const;

export type SendReply = Result<AnyResponse, SendFailure>;

/** Polled while a store is silent. Returns whether another store now serves the region. */
export type HasMoved = () => boolean;

export const MOVED_TEXT = "the store does not respond, and another store serves the region";

/** The store as a stream sees it. */
export interface BatchTarget {
  channel(): Client;
  isSilent(): boolean;
  /** Called with the status when the store, or the loss of its connection, has ended a stream. */
  onEnd?(code: status, hasResponded: boolean): void;
}

/** How long a request may take, and what else ends it; see StoreRpc.send(). */
export interface RequestLimits {
  readonly timeoutMs: number;
  readonly mostMs: number;
  readonly signal: AbortSignal | undefined;
  readonly hasMoved: HasMoved | undefined;
}

interface Named<Q> {
  readonly id: number;
  readonly name: string;
  readonly request: Q;
}

/** The wire format of one kind of stream, with requests `Q` and responses `A`. */
export interface StreamFormat<Q, A> {
  readonly path: string;
  readonly requestsMax: number;
  /** Returns a function that schedules `flush` for when the current group of concurrent requests is complete. */
  scheduler(flush: () => void): () => void;
  encode(calls: readonly Named<Q>[]): Uint8Array;
  /**
   * Calls `onResponse` for each response, with its id (or the id's low 32 bits) and a function that decodes the
   * response, given the name of the request. Throws if the message is damaged.
   */
  decode(message: Buffer, onResponse: (id: number, replyTo: (name: string) => Result<A, SendFailure>) => void): void;
}

interface Pending<Q, A> extends Named<Q> {
  readonly hasMoved: HasMoved | undefined;
  readonly bytes: number;
  /** Extended while parts of a response are arriving, up to lastMs. */
  deadlineMs: number;
  readonly lastMs: number;
  readonly settle: (reply: Result<A, SendFailure>) => void;
}

export interface PendingLimits {
  readonly pendingMax: number;
  readonly pendingBytesMax: number;
}

export interface BatchConnOptions extends PendingLimits {
  readonly batchSizeMax: number;
  readonly log?: Logger | undefined;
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
    return `${count} requests are waiting for this store, pendingMax is ${pendingMax}`;
  }
  if (count === 0 || countBytes + bytes <= pendingBytesMax) return undefined;
  return `requests of ${countBytes} bytes are waiting for this store, pendingBytesMax is ${pendingBytesMax}`;
}

/** Requests that wait for their responses. */
export interface Waiting {
  count: number;
  bytes: number;
}

export class BatchConn<Q, A> {
  /** Schedules the sending of the queue, for when the current group of concurrent requests is complete. */
  readonly scheduleFlush: () => void;
  readonly #format: StreamFormat<Q, A>;
  readonly #target: BatchTarget;
  readonly #progress: ReceiveProgress;
  readonly #options: BatchConnOptions;
  /** Counts #pending, together with the requests of other streams to the same store. */
  readonly #waiting: Waiting;
  /** Requests by id, in the order of their ids. */
  readonly #pending = new Map<number, Pending<Q, A>>();
  /** Ids of requests that are not sent yet. */
  #queue: number[] = [];
  #stream: DirectCall | undefined;
  /** Whether any response has arrived on the current stream. */
  #hasResponded = false;
  #unsentMessages = 0;
  #nextId = 1;
  #timer: Timer | undefined;
  #timerAtMs = 0;

  /** `progress` watches the channel's connections; this class reports each complete response to it. */
  constructor(
    format: StreamFormat<Q, A>,
    target: BatchTarget,
    progress: ReceiveProgress,
    options: BatchConnOptions,
    waiting: Waiting,
  ) {
    this.#format = format;
    this.scheduleFlush = format.scheduler(() => this.#flush());
    this.#waiting = waiting;
    this.#target = target;
    this.#progress = progress;
    this.#options = options;
  }

  /** Sends a request that counts as `bytes`; never rejects. */
  send(
    name: string,
    request: Q,
    bytes: number,
    { hasMoved, mostMs, signal, timeoutMs }: RequestLimits,
  ): Promise<Result<A, SendFailure>> {
    const full = pendingLimitText(this.#waiting, bytes, this.#options);
    if (full !== undefined) {
      return Promise.resolve(err({ kind: "tooMany", message: full, sent: false }));
    }
    return new Promise((resolve) => {
      const id = this.#nextId++;
      const abort = (): void => this.#fail(id, "aborted", "aborted");
      const settle = (reply: Result<A, SendFailure>): void => {
        if (signal !== undefined) offAbort(signal, abort);
        resolve(reply);
      };
      const nowMs = monotonicMs();
      const deadlineMs = nowMs + timeoutMs;
      const lastMs = nowMs + mostMs;
      this.#pending.set(id, { id, name, request, bytes, deadlineMs, lastMs, settle, hasMoved });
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
    this.dropStream();
    this.#failAll(message);
  }

  /** Fails the requests whose regions are now served by another store. */
  failMoved(): void {
    for (const [id, { hasMoved }] of this.#pending) {
      if (hasMoved?.() === true) this.#fail(id, "unreachable", MOVED_TEXT, { isMoved: true });
    }
    this.#queue = this.#queue.filter((id) => this.#pending.has(id));
  }

  /** Whether any request has been sent and awaits its response. */
  get hasSent(): boolean {
    const [oldest] = this.#pending.keys();
    return oldest !== undefined && this.#isSent(oldest);
  }

  /** Ends the stream, and keeps the requests that have not been sent. */
  dropStream(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.cancel();
    this.#disarmIfIdle();
  }

  /** Writes the queue to the stream. It is called again when the stream connects, or has room again. */
  #flush(): void {
    // Requests that have ended in the meantime must not open a stream.
    if (this.#target.isSilent() || this.#pending.size === 0) return;
    while (this.#queue.length > 0) {
      const stream = this.#stream ?? this.#open();
      if (stream?.isConnected !== true || this.#unsentMessages >= UNSENT_MESSAGES_MAX) return;
      const calls = this.#nextCalls();
      if (calls.length === 0) continue;
      this.#unsentMessages++;
      stream.write(this.#format.encode(calls), this.#onSent);
    }
  }

  readonly #onSent = (): void => {
    if (this.#unsentMessages-- === UNSENT_MESSAGES_MAX) this.#flush();
  };

  #nextCalls(): Named<Q>[] {
    const callsMax = Math.min(this.#options.batchSizeMax, this.#format.requestsMax);
    const calls: Named<Q>[] = [];
    let taken = 0;
    let bytes = 0;
    for (; taken < this.#queue.length && calls.length < callsMax; taken++) {
      const pending = this.#pending.get(this.#queue[taken] as number);
      if (pending === undefined) continue;
      bytes += pending.bytes;
      if (calls.length > 0 && bytes > MESSAGE_BYTES_MAX) break;
      calls.push(pending);
    }
    this.#queue = taken === this.#queue.length ? [] : this.#queue.slice(taken);
    return calls;
  }

  #open(): DirectCall | undefined {
    this.#hasResponded = false;
    this.#unsentMessages = 0;
    try {
      this.#stream = new DirectCall(this.#target.channel(), this.#format.path, new Metadata(), {
        onConnected: () => this.#flush(),
        onMessage: (message) => this.#onMessage(message),
        onEnd: ({ code, details }) => this.#onEnd(code, details),
      });
    } catch (error) {
      logAssertion(this.#options.log, error);
      this.#failAll("the connection is closed");
    }
    return this.#stream;
  }

  #onEnd(code: status, details: string): void {
    this.#stream = undefined;
    this.#target.onEnd?.(code, this.#hasResponded);
    // A server that lacks the method, or refuses the connection or the stream, has read none of its messages.
    const isRefused = code === status.UNIMPLEMENTED || REFUSALS.includes(details) || details.startsWith(NO_RULE_TEXT);
    const mayHaveRun = this.#hasResponded || !isRefused;
    const known = isNotAdmitted(details) ? NOT_ADMITTED : mayHaveRun ? {} : { sent: false };
    this.#failAll(code === status.OK ? "the store ended the stream" : details, known);
  }

  #onMessage(message: Buffer): void {
    this.#progress.onResponse();
    try {
      this.#format.decode(message, this.#onResponse);
      this.#hasResponded = true;
    } catch (error) {
      logAssertion(this.#options.log, error);
      this.dropStream();
      this.#onEnd(status.INTERNAL, `Response message parsing error: ${errorMessage(error)}`);
    }
  }

  readonly #onResponse: Parameters<StreamFormat<Q, A>["decode"]>[1] = (wireId, replyTo) => {
    const pending = this.#pending.get(this.#nextId - ((this.#nextId - wireId) >>> 0));
    if (pending === undefined) return;
    this.#forget(pending);
    pending.settle(replyTo(pending.name));
  };

  /**
   * While a stream is open, it keeps the process alive anyway, so the timer stays armed. Restarting it for each call
   * costs more.
   */
  #disarmIfIdle(): void {
    if (this.#pending.size > 0 || this.#stream !== undefined) return;
    this.#timer?.stop();
    this.#timer = undefined;
  }

  #fail(id: number, kind: SendFailure["kind"], message: string, known?: Partial<SendFailure>): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#forget(pending);
    pending.settle(err({ kind, message, sent: this.#isSent(id), ...known }));
    // Without a connection, the ids of requests that have ended would pile up.
    if (this.#pending.size === 0) this.#queue = [];
    this.#disarmIfIdle();
  }

  #isSent(id: number): boolean {
    return id < (this.#queue[0] ?? Number.POSITIVE_INFINITY);
  }

  #forget({ bytes, id }: Pending<Q, A>): void {
    const wasPending = this.#pending.delete(id);
    assert(wasPending, "a request ends once");
    this.#waiting.count--;
    this.#waiting.bytes -= bytes;
  }

  #failAll(message: string, known?: Partial<SendFailure>): void {
    for (const id of [...this.#pending.keys()]) this.#fail(id, "unreachable", message, known);
    const { bytes, count } = this.#waiting;
    assert(count > 0 || bytes === 0, "a request gives back the bytes that it took");
    this.#disarmIfIdle();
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
    const isReceiving = this.#progress.isReceiving(nowMs);
    let earliest = Number.POSITIVE_INFINITY;
    for (const [id, pending] of this.#pending) {
      if (pending.deadlineMs <= nowMs && isReceiving) {
        pending.deadlineMs = Math.min(nowMs + LATE_CHECK_MS, pending.lastMs);
      }
      if (pending.deadlineMs <= nowMs) this.#fail(id, "timeout", "no answer in time");
      else if (pending.deadlineMs < earliest) earliest = pending.deadlineMs;
    }
    if (earliest !== Number.POSITIVE_INFINITY) this.#arm(earliest);
  }
}
