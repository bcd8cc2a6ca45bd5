/**
 * Holds a connection to each store, opened at its first request. It has a large window only for
 * answers (tls/flow/one_way.ts), so raw writes and large prewrites take a second one.
 */
import { type Client, status } from "@grpc/grpc-js";
import { assert, err, MIB } from "../../base/index.js";
import {
  type CallFailure,
  callUnary,
  openChannel,
  openUploadChannel,
} from "../../pd_client/index.js";
import { type ClientTls, HTTP2_WINDOW_BYTES, isPortless } from "../../tls/index.js";
import { Arrivals } from "./arrivals.js";
import {
  BatchConn,
  type BatchConnOptions,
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
  readonly channel: Client;
  readonly arrivals: Arrivals;
  readonly batch: BatchConn;
}

interface Store {
  readonly main: Connection;
  upload: Connection | undefined;
  /** Of both connections together. */
  readonly batched: Waiting;
  readonly unary: Waiting;
}

/** Maps a failed call to a SendFailure; `sent` is false if the store cannot have executed it. */
export function sendFailure({ message, status: code }: CallFailure): SendFailure {
  if (code === status.DEADLINE_EXCEEDED) return { kind: "timeout", message, sent: true };
  if (code === status.CANCELLED) return { kind: "aborted", message, sent: true };
  const refused = /No connection established|ECONNREFUSED|shut down/.test(message);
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

export class RpcPool {
  readonly #options: RpcPoolOptions;
  readonly #tls: ClientTls | undefined;
  readonly #stores = new Map<string, Store>();
  #isClosed = false;

  constructor(options: RpcPoolOptions, tls?: ClientTls) {
    this.#tls = tls;
    this.#options = options;
  }

  /** See StoreRpc.send(). */
  async send(
    address: string,
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal?: AbortSignal,
    mostMs = timeoutMs,
  ): Promise<SendReply> {
    if (this.#isClosed) {
      return err({ kind: "unreachable", message: "the client is closed", sent: false });
    }
    const bytes = requestBytes(request);
    const tooLarge = sizeFailure(bytes, this.#options);
    if (tooLarge !== undefined) return err(tooLarge);
    const store = this.#store(address);
    const connection = this.#connectionFor(store, address, command, bytes);
    if (this.#options.batchCommands && isBatched(command) && bytes <= BATCHED_BYTES_MAX) {
      return connection.batch.send(command, request, timeoutMs, signal, mostMs);
    }
    const full = pendingLimitText(store.unary, bytes, this.#options);
    if (full !== undefined) return err({ kind: "tooMany", message: full, sent: false });
    store.unary.count++;
    store.unary.bytes += bytes;
    const method = unaryMethod(command);
    const deadline = new UnaryDeadline(connection.arrivals, timeoutMs, signal);
    const reply = await callUnary(connection.channel, method, request, mostMs, deadline.signal);
    deadline.stop();
    store.unary.count--;
    store.unary.bytes -= bytes;
    if (reply.ok) {
      connection.arrivals.onAnswer();
      return reply;
    }
    if (deadline.hasExpired) {
      return err({ kind: "timeout", message: "no answer in time", sent: true });
    }
    return err(sendFailure(reply.error));
  }

  /** See StoreRpc.openFeed(). Watches end before their pool is closed. */
  openFeed(address: string, listener: FeedListener): FeedCall {
    assert(!this.#isClosed, "a closed pool opens no stream");
    return openFeedCall(this.#store(address).main.channel, listener);
  }

  /** See StoreRpc.endIdleStreams(). */
  endIdleStreams(): void {
    for (const { batched, main, upload } of this.#stores.values()) {
      if (batched.count > 0) continue;
      for (const connection of [main, upload]) connection?.batch.close("the stream was idle");
    }
  }

  /** Closes all connections; pending requests fail. */
  close(): void {
    this.#isClosed = true;
    for (const { main, upload } of this.#stores.values()) {
      for (const connection of [main, upload]) {
        connection?.batch.close("the client was closed");
        connection?.channel.close();
      }
    }
    this.#stores.clear();
  }

  #store(address: string): Store {
    let store = this.#stores.get(address);
    if (store === undefined) {
      const batched = { count: 0, bytes: 0 };
      const main = this.#connect(openChannel, address, batched);
      store = { main, upload: undefined, batched, unary: { count: 0, bytes: 0 } };
      this.#stores.set(address, store);
    }
    return store;
  }

  #connectionFor(store: Store, address: string, command: CommandName, bytes: number): Connection {
    const fits = store.batched.bytes + store.unary.bytes + bytes <= MAIN_BYTES_MAX;
    const isUpload = RAW_WRITES.has(command) || (command === "Prewrite" && !fits);
    if (!isUpload || isPortless(address)) return store.main;
    store.upload ??= this.#connect(openUploadChannel, address, store.batched);
    return store.upload;
  }

  #connect(open: typeof openChannel, address: string, batched: Waiting): Connection {
    const arrivals = new Arrivals();
    const channel = open(address, this.#tls, (socket) => arrivals.watch(socket));
    return { channel, arrivals, batch: new BatchConn(channel, arrivals, this.#options, batched) };
  }
}
