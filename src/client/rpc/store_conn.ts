/**
 * The connections to one store. The main one has a large flow-control window only for responses (grpc/flow/one_way.ts),
 * so raw writes and large prewrites use a second one. Each has a BatchCommands stream and a link stream.
 *
 * While the store is silent (unresponsive), new requests are held here, so that they are known to be unsent. A request
 * is abandoned only when another store serves its region, because then the old store can no longer execute it if it
 * recovers.
 */
import { type Client, status } from "@grpc/grpc-js";
import { err, KIB, MIB } from "../../base/index.js";
import { monotonicMs, onAbort } from "../../base/timers/index.js";
import {
  type CallFailure,
  callUnary,
  type Expected,
  Line,
  openChannel,
  openUploadChannel,
  Silence,
} from "../../pd_client/index.js";
import { HTTP2_WINDOW_BYTES } from "../../rpc/grpc/index.js";
import { isDirectWrite, LINK_MESSAGE } from "../../rpc/link/index.js";
import { type ClientTls, isNotAdmitted, isPortless, PORT_FULL_TEXT } from "../../rpc/tls/index.js";
import { isDenial } from "../errors.js";
import {
  BatchConn,
  type BatchConnOptions,
  type HasMoved,
  MOVED_TEXT,
  NOT_ADMITTED,
  pendingLimitText,
  type RequestLimits,
  type SendFailure,
  type SendReply,
  type Waiting,
} from "./batch_conn.js";
import { type AnyResponse, type CommandName, isBatched, isRawWrite, unaryMethod } from "./commands.js";
import type { DirectReply } from "./direct_port.js";
import { type FeedCall, type FeedListener, openFeedCall } from "./feed_call.js";
import { ReceiveProgress, UnaryDeadline } from "./receive_progress.js";
import { requestBytes } from "./request_bytes.js";
import { COMMANDS_FORMAT, LINK_FORMAT } from "./stream_formats.js";

export interface RpcPoolOptions extends BatchConnOptions {
  readonly batchCommands: boolean;
  readonly requestBytesMax?: number;
}

/**
 * A larger request gets a call of its own. A store can refuse such a call by its length and end it;
 * in the shared stream all its bytes would have to travel first, ahead of every other request.
 */
const BATCHED_BYTES_MAX = 16 * MIB;

/** What the main connection can always send at once: a window is renewed when half of it is used. */
const MAIN_BYTES_MAX = HTTP2_WINDOW_BYTES / 2;

/** The largest direct call. It leaves room for the frame header. */
const LINKED_BYTES_MAX = LINK_MESSAGE.bytesMax - KIB;
/** How long a store gets no direct calls after it, or a proxy in front of it, has refused the link stream. */
const LINK_PAUSE_MS = 60_000;
/** These statuses mean that the store or the connection went away, and not that the stream was refused. */
const INTERRUPTIONS: ReadonlySet<status> = new Set([status.OK, status.CANCELLED, status.UNAVAILABLE]);

interface Connection {
  readonly line: Line;
  readonly progress: ReceiveProgress;
  readonly batch: BatchConn<object, AnyResponse>;
  readonly link: BatchConn<Uint8Array, Uint8Array>;
}

interface UnaryCall {
  readonly hasMoved: HasMoved | undefined;
  readonly deadline: UnaryDeadline;
  /** Set while the call is held back because the store is silent. */
  release: (() => void) | undefined;
  isMoved: boolean;
}

/** Maps a failed call to a SendFailure; `sent` is false if the store cannot have executed it. */
export function sendFailure({ message, status: code }: CallFailure): SendFailure {
  if (code === status.DEADLINE_EXCEEDED) return { kind: "timeout", message, sent: true };
  if (code === status.CANCELLED) return { kind: "aborted", message, sent: true };
  if (isNotAdmitted(message) || isDenial(message)) return { message, ...NOT_ADMITTED };
  const refused =
    message === PORT_FULL_TEXT || /No connection established|ECONNREFUSED|shut down|before call started/.test(message);
  const text = `${status[code]}: ${message}`;
  if (code === status.UNAVAILABLE || code === status.INTERNAL) {
    return { kind: "unreachable", message: text, sent: !refused };
  }
  return { kind: "protocol", message: text, sent: code !== status.UNIMPLEMENTED };
}

/** Returns the failure of a request that is too large to be sent. */
export function sizeFailure(
  bytes: number,
  { requestBytesMax = Infinity }: Pick<RpcPoolOptions, "requestBytesMax">,
): SendFailure | undefined {
  if (bytes <= requestBytesMax) return undefined;
  const message = `the request has ${bytes} bytes, but requestBytesMax is ${requestBytesMax}`;
  return { kind: "tooLarge", message, sent: false };
}

export class StoreConn {
  readonly #options: RpcPoolOptions;
  readonly #main: Connection;
  readonly #upload: Connection;
  readonly #silence: Silence;
  /** The pending requests of both connections together. */
  readonly #batched: Waiting = { count: 0, bytes: 0 };
  readonly #unary: Waiting = { count: 0, bytes: 0 };
  readonly #calls = new Set<UnaryCall>();
  readonly #feeds = new Map<FeedListener, FeedCall>();
  /** Whether the connections may still buffer requests, that is, they were used since their last reset. */
  #isUsed = false;
  #onRetired: (() => void) | undefined;
  #linkRefusedMs: number | undefined;

  /** Each connection is opened at its first request. `onQuiet`: see SilenceOwner. */
  constructor(address: string, options: RpcPoolOptions, tls: ClientTls | undefined, onQuiet: () => void) {
    const onEnd = (code: status, hasResponded: boolean): void => {
      // A proxy may end an idle stream with any status.
      if (!hasResponded && !INTERRUPTIONS.has(code)) this.#linkRefusedMs = monotonicMs();
    };
    const connect = (open: typeof openChannel): Connection => {
      const progress = new ReceiveProgress();
      const line = new Line(address, () => open(address, tls, (socket) => progress.watch(socket)));
      const target = { channel: () => this.#use(line), isSilent: () => this.#silence.isSilent };
      const shared = [progress, options, this.#batched] as const;
      const batch = new BatchConn(COMMANDS_FORMAT, target, ...shared);
      const link = new BatchConn(LINK_FORMAT, { ...target, onEnd }, ...shared);
      return { line, progress, batch, link };
    };
    this.#options = options;
    this.#main = connect(openChannel);
    this.#upload = isPortless(address) ? this.#main : connect(openUploadChannel);
    this.#silence = new Silence([this.#main.line, this.#upload.line], {
      awaited: () => this.#awaited(),
      onQuiet,
      onSilent: () => this.#onSilent(),
      onOver: () => this.#release(),
      onIdle: () => this.#onRetired?.(),
    });
    // A directory has no other store to move to, so there is no point in detecting silence.
    if (isPortless(address)) this.#silence.stop();
  }

  /** Whether a connection was opened only moments ago. */
  get isFresh(): boolean {
    return this.#main.line.isFresh || this.#upload.line.isFresh;
  }

  /** Whether to try direct calls: the store has not refused the link stream recently. */
  get takesDirect(): boolean {
    return this.#linkRefusedMs === undefined || monotonicMs() - this.#linkRefusedMs > LINK_PAUSE_MS;
  }

  /** See DirectPort.call(). */
  call(path: string, request: Uint8Array, limits: RequestLimits): Promise<DirectReply> {
    const { length } = request;
    const { requestBytesMax = Infinity } = this.#options;
    const tooLarge = sizeFailure(length, {
      requestBytesMax: Math.min(requestBytesMax, LINKED_BYTES_MAX),
    });
    if (tooLarge !== undefined) return Promise.resolve(err(tooLarge));
    this.#silence.wake();
    const isUpload = isDirectWrite(path) && !this.#fitsMain(length);
    return (isUpload ? this.#upload : this.#main).link.send(path, request, length, limits);
  }

  /** See StoreRpc.send(). */
  send(command: CommandName, request: object, limits: RequestLimits): Promise<SendReply> | SendReply {
    const { hasMoved, mostMs, signal, timeoutMs } = limits;
    const bytes = requestBytes(request);
    const tooLarge = sizeFailure(bytes, this.#options);
    if (tooLarge !== undefined) return err(tooLarge);
    this.#silence.wake();
    const connection = this.#connectionFor(command, bytes);
    if (this.#options.batchCommands && isBatched(command) && bytes <= BATCHED_BYTES_MAX) {
      return connection.batch.send(command, request, bytes, limits);
    }
    const full = pendingLimitText(this.#unary, bytes, this.#options);
    if (full !== undefined) return err({ kind: "tooMany", message: full, sent: false });
    const deadline = new UnaryDeadline(connection.progress, timeoutMs, signal);
    const call: UnaryCall = { hasMoved, deadline, release: undefined, isMoved: false };
    this.#calls.add(call);
    this.#unary.count++;
    this.#unary.bytes += bytes;
    return this.#call(call, connection, command, request, mostMs).then((reply) => {
      deadline.stop();
      this.#calls.delete(call);
      this.#unary.count--;
      this.#unary.bytes -= bytes;
      return reply;
    });
  }

  /** See Silence.check(). */
  check(): void {
    this.#silence.check();
  }

  /** See StoreRpc.openFeed(). */
  openFeed(listener: FeedListener): FeedCall {
    const call = openFeedCall(this.#use(this.#main.line), {
      onMessage: (bytes) => listener.onMessage(bytes),
      onBroken: (why) => {
        this.#feeds.delete(listener);
        listener.onBroken(why);
      },
    });
    const close = (): void => {
      this.#feeds.delete(listener);
      call.close();
    };
    const feed = { send: call.send, close };
    this.#feeds.set(listener, feed);
    this.#silence.wake();
    return feed;
  }

  /** See StoreRpc.endIdleStreams(). */
  endIdleStreams(): void {
    if (this.#batched.count > 0) return;
    for (const stream of this.#streams()) stream.close("the stream was idle");
  }

  /** Breaks the feeds, and calls back when the requests in flight have ended. */
  retire(onRetired: () => void): void {
    this.#onRetired = onRetired;
    this.#silence.wake();
    for (const [listener, feed] of this.#feeds) {
      feed.close();
      listener.onBroken({ kind: "interrupted", message: "another store has taken the address" });
    }
  }

  /** Closes the connections, and fails the pending requests. */
  close(): void {
    const { isSilent } = this.#silence;
    this.#silence.stop();
    for (const stream of this.#streams()) stream.close("the client was closed");
    for (const { line } of this.#connections()) {
      if (isSilent) line.cut();
      line.close();
    }
    for (const call of this.#calls) call.release?.();
  }

  async #call(
    call: UnaryCall,
    { progress, line }: Connection,
    command: CommandName,
    request: object,
    mostMs: number,
  ): Promise<SendReply> {
    const { signal } = call.deadline;
    let leftMs = mostMs;
    if (this.#silence.isSilent && !signal.aborted) {
      const heldMs = monotonicMs();
      await new Promise<void>((resolve) => {
        call.release = resolve;
        onAbort(signal, resolve);
      });
      call.release = undefined;
      leftMs = Math.max(1, mostMs - (monotonicMs() - heldMs));
    }
    let failure: SendFailure = { kind: "aborted", message: "aborted", sent: false };
    if (!signal.aborted) {
      const channel = this.#use(line);
      const mayHaveLeft = line.trackConnection();
      const reply = await callUnary(channel, unaryMethod(command), request, leftMs, signal);
      if (reply.ok) {
        progress.onResponse();
        return reply;
      }
      failure = { ...sendFailure(reply.error), ...(!mayHaveLeft() && { sent: false }) };
    }
    const { sent } = failure;
    if (call.isMoved) return err({ kind: "unreachable", message: MOVED_TEXT, sent, isMoved: true });
    if (call.deadline.hasExpired) return err({ kind: "timeout", message: "no answer in time", sent });
    return err(failure);
  }

  #use(line: Line): Client {
    this.#isUsed = true;
    return line.channel();
  }

  #connections(): Connection[] {
    return [this.#main, this.#upload];
  }

  #streams() {
    return this.#connections().flatMap(({ batch, link }) => [batch, link]);
  }

  #fitsMain(bytes: number): boolean {
    return this.#batched.bytes + this.#unary.bytes + bytes <= MAIN_BYTES_MAX;
  }

  #connectionFor(command: CommandName, bytes: number): Connection {
    // All raw writes take the same connection, so that a small one does not overtake a large one.
    const isUpload = isRawWrite(command) || (command === "Prewrite" && !this.#fitsMain(bytes));
    return isUpload ? this.#upload : this.#main;
  }

  #awaited(): Expected {
    if (this.#batched.count + this.#unary.count > 0) return "answer";
    return this.#feeds.size > 0 ? "stream" : undefined;
  }

  #onSilent(): void {
    for (const stream of this.#streams()) stream.failMoved();
    for (const call of this.#calls) {
      call.isMoved ||= call.hasMoved?.() === true;
      if (call.isMoved) call.deadline.abort();
    }
    for (const listener of this.#feeds.keys()) listener.onSilent?.();
    if (!this.#isUsed || this.#hasSent()) return;
    // Reset the connections, so that an abandoned request cannot arrive after the store has recovered and leads again.
    this.#isUsed = false;
    for (const stream of this.#streams()) stream.dropStream();
    for (const { line } of this.#connections()) line.cut();
  }

  /** Returns whether a request in flight or a feed still depends on the current connections. */
  #hasSent(): boolean {
    if (this.#feeds.size > 0 || this.#streams().some(({ hasSent }) => hasSent)) return true;
    return [...this.#calls].some(({ isMoved, release }) => !isMoved && release === undefined);
  }

  #release(): void {
    for (const stream of this.#streams()) stream.scheduleFlush();
    for (const call of this.#calls) call.release?.();
  }
}
