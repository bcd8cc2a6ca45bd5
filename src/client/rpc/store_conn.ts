/**
 * The connections to one store. The main one has a large window only for answers (grpc/flow/one_way.ts),
 * so raw writes and large prewrites take a second one.
 *
 * While the store is silent, new requests stay here, so that their outcome is known. A request is given
 * up only when another store serves its region: a store that wakes up then can no longer execute it.
 */
import { type Client, status } from "@grpc/grpc-js";
import { err, MIB } from "../../base/index.js";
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
import { type ClientTls, isPortless } from "../../rpc/tls/index.js";
import { Arrivals } from "./arrivals.js";
import {
  BatchConn,
  type BatchConnOptions,
  type HasMoved,
  MOVED_TEXT,
  pendingLimitText,
  type SendFailure,
  type SendReply,
  type Waiting,
} from "./batch_conn.js";
import { type CommandName, isBatched, unaryMethod } from "./commands.js";
import { type FeedCall, type FeedListener, openFeedCall } from "./feed_call.js";
import { requestBytes } from "./request_bytes.js";
import { UnaryDeadline } from "./unary_deadline.js";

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
/** They all take the same connection, so that a small one does not overtake a large one. */
const RAW_WRITES: ReadonlySet<CommandName> = new Set([
  "RawPut",
  "RawBatchPut",
  "RawCompareAndSwap",
  "RawDelete",
  "RawBatchDelete",
  "RawDeleteRange",
]);

interface Connection {
  readonly line: Line;
  readonly arrivals: Arrivals;
  readonly batch: BatchConn;
}

interface UnaryCall {
  readonly hasMoved: HasMoved | undefined;
  readonly deadline: UnaryDeadline;
  /** Set while the call waits for the end of a silence. */
  release: (() => void) | undefined;
  isMoved: boolean;
}

/** Maps a failed call to a SendFailure; `sent` is false if the store cannot have executed it. */
export function sendFailure({ message, status: code }: CallFailure): SendFailure {
  if (code === status.DEADLINE_EXCEEDED) return { kind: "timeout", message, sent: true };
  if (code === status.CANCELLED) return { kind: "aborted", message, sent: true };
  const refused = /No connection established|ECONNREFUSED|shut down|before call started/.test(
    message,
  );
  const text = `${status[code]}: ${message}`;
  if (code === status.UNAVAILABLE || code === status.INTERNAL) {
    return { kind: "unreachable", message: text, sent: !refused };
  }
  return { kind: "protocol", message: text, sent: code !== status.UNIMPLEMENTED };
}

/** Returns the failure of a request that is too large to be sent. */
export function sizeFailure(
  bytes: number,
  { requestBytesMax = Infinity }: RpcPoolOptions,
): SendFailure | undefined {
  if (bytes <= requestBytesMax) return undefined;
  const message = `the request has ${bytes} bytes, and the option requestBytesMax is ${requestBytesMax}`;
  return { kind: "tooLarge", message, sent: false };
}

export class StoreConn {
  readonly #options: RpcPoolOptions;
  readonly #main: Connection;
  readonly #upload: Connection;
  readonly #silence: Silence;
  /** Of both connections together. */
  readonly #batched: Waiting = { count: 0, bytes: 0 };
  readonly #unary: Waiting = { count: 0, bytes: 0 };
  readonly #calls = new Set<UnaryCall>();
  readonly #feeds = new Map<FeedListener, FeedCall>();
  /** Whether the connections may hold requests, because they were not reset in this silence. */
  #isUsed = false;
  #onRetired: (() => void) | undefined;

  /** Each connection is opened at its first request. */
  constructor(address: string, options: RpcPoolOptions, tls: ClientTls | undefined) {
    const connect = (open: typeof openChannel): Connection => {
      const arrivals = new Arrivals();
      const line = new Line(address, () => open(address, tls, (socket) => arrivals.watch(socket)));
      const target = { channel: () => this.#use(line), isSilent: () => this.#silence.isSilent };
      return { line, arrivals, batch: new BatchConn(target, arrivals, options, this.#batched) };
    };
    this.#options = options;
    this.#main = connect(openChannel);
    this.#upload = isPortless(address) ? this.#main : connect(openUploadChannel);
    this.#silence = new Silence([this.#main.line, this.#upload.line], {
      awaited: () => this.#awaited(),
      onSilent: () => this.#onSilent(),
      onOver: () => this.#release(),
      onIdle: () => this.#onRetired?.(),
    });
    // Nobody else could serve a directory.
    if (isPortless(address)) this.#silence.stop();
  }

  /** Whether it has just been dialled. */
  get isFresh(): boolean {
    return this.#main.line.isFresh || this.#upload.line.isFresh;
  }

  /** See StoreRpc.send(). */
  send(
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    mostMs: number,
    hasMoved: HasMoved | undefined,
  ): Promise<SendReply> | SendReply {
    const bytes = requestBytes(request);
    const tooLarge = sizeFailure(bytes, this.#options);
    if (tooLarge !== undefined) return err(tooLarge);
    this.#silence.wake();
    const connection = this.#connectionFor(command, bytes);
    if (this.#options.batchCommands && isBatched(command) && bytes <= BATCHED_BYTES_MAX) {
      return connection.batch.send(command, request, timeoutMs, signal, mostMs, hasMoved);
    }
    const full = pendingLimitText(this.#unary, bytes, this.#options);
    if (full !== undefined) return err({ kind: "tooMany", message: full, sent: false });
    const deadline = new UnaryDeadline(connection.arrivals, timeoutMs, signal);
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
    for (const { batch } of this.#connections()) batch.close("the stream was idle");
  }

  /** Breaks the feeds, and calls back when the requests under way have ended. */
  retire(onRetired: () => void): void {
    this.#onRetired = onRetired;
    this.#silence.wake();
    for (const [listener, feed] of this.#feeds) {
      feed.close();
      listener.onBroken({ kind: "interrupted", message: "another store has taken the address" });
    }
  }

  /** Pending requests fail. */
  close(): void {
    const { isSilent } = this.#silence;
    this.#silence.stop();
    for (const { batch, line } of this.#connections()) {
      batch.close("the client was closed");
      if (isSilent) line.cut();
      line.close();
    }
    for (const call of this.#calls) call.release?.();
  }

  async #call(
    call: UnaryCall,
    { arrivals, line }: Connection,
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
      const mayHaveLeft = line.witness();
      const reply = await callUnary(channel, unaryMethod(command), request, leftMs, signal);
      if (reply.ok) {
        arrivals.onAnswer();
        return reply;
      }
      failure = { ...sendFailure(reply.error), ...(!mayHaveLeft() && { sent: false }) };
    }
    const { sent } = failure;
    if (call.isMoved) return err({ kind: "unreachable", message: MOVED_TEXT, sent, isMoved: true });
    if (call.deadline.hasExpired)
      return err({ kind: "timeout", message: "no answer in time", sent });
    return err(failure);
  }

  #use(line: Line): Client {
    this.#isUsed = true;
    return line.channel();
  }

  #connections(): Connection[] {
    return [this.#main, this.#upload];
  }

  #connectionFor(command: CommandName, bytes: number): Connection {
    const fits = this.#batched.bytes + this.#unary.bytes + bytes <= MAIN_BYTES_MAX;
    const isUpload = RAW_WRITES.has(command) || (command === "Prewrite" && !fits);
    return isUpload ? this.#upload : this.#main;
  }

  #awaited(): Expected {
    if (this.#batched.count + this.#unary.count > 0) return "answer";
    return this.#feeds.size > 0 ? "stream" : undefined;
  }

  #onSilent(): void {
    for (const { batch } of this.#connections()) batch.leaveMoved();
    for (const call of this.#calls) {
      call.isMoved ||= call.hasMoved?.() === true;
      if (call.isMoved) call.deadline.abort();
    }
    for (const listener of this.#feeds.keys()) listener.onSilent?.();
    if (!this.#isUsed || this.#hasSent()) return;
    // What was given up must not arrive after the store has come back and leads again.
    this.#isUsed = false;
    for (const { batch, line } of this.#connections()) {
      batch.dropStream();
      line.cut();
    }
  }

  /** Returns whether somebody still depends on the present connections. */
  #hasSent(): boolean {
    if (this.#feeds.size > 0 || this.#connections().some(({ batch }) => batch.hasSent)) return true;
    return [...this.#calls].some(({ isMoved, release }) => !isMoved && release === undefined);
  }

  #release(): void {
    for (const { batch } of this.#connections()) batch.scheduleFlush();
    for (const call of this.#calls) call.release?.();
  }
}
