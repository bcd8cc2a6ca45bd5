/** Holds one connection to each store, opened at its first request. */
import { type Client, status } from "@grpc/grpc-js";
import { assert, err, MIB } from "../../base/index.js";
import { type CallFailure, callUnary, openChannel } from "../../pd_client/index.js";
import type { ClientTls } from "../../tls/index.js";
import { Arrivals } from "./arrivals.js";
import {
  BatchConn,
  type BatchConnOptions,
  pendingLimitText,
  type SendFailure,
  type SendReply,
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

interface Connection {
  readonly channel: Client;
  readonly arrivals: Arrivals;
  readonly batch: BatchConn;
  /** Pending unary calls and the bytes of their requests. */
  unary: number;
  unaryBytes: number;
}

/** Maps a failed call to a SendFailure; `sent` is false if the store cannot have executed it. */
function sendFailure({ message, status: code }: CallFailure): SendFailure {
  if (code === status.DEADLINE_EXCEEDED) return { kind: "timeout", message, sent: true };
  if (code === status.CANCELLED) return { kind: "aborted", message, sent: true };
  const refused = /No connection established|ECONNREFUSED|shut down/.test(message);
  const text = `${status[code]}: ${message}`;
  if (code === status.UNAVAILABLE || code === status.INTERNAL) {
    return { kind: "unreachable", message: text, sent: !refused };
  }
  return { kind: "protocol", message: text, sent: code !== status.UNIMPLEMENTED };
}

export class RpcPool {
  readonly #options: RpcPoolOptions;
  readonly #tls: ClientTls | undefined;
  readonly #connections = new Map<string, Connection>();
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
    const { batchCommands, requestBytesMax = Infinity } = this.#options;
    if (bytes > requestBytesMax) {
      const message = `the request has ${bytes} bytes, and the option requestBytesMax is ${requestBytesMax}`;
      return err({ kind: "tooLarge", message, sent: false });
    }
    const connection = this.#connection(address);
    if (batchCommands && isBatched(command) && bytes <= BATCHED_BYTES_MAX) {
      return connection.batch.send(command, request, timeoutMs, signal, mostMs);
    }
    const full = pendingLimitText(connection.unary, connection.unaryBytes, bytes, this.#options);
    if (full !== undefined) return err({ kind: "tooMany", message: full, sent: false });
    connection.unary++;
    connection.unaryBytes += bytes;
    const method = unaryMethod(command);
    const deadline = new UnaryDeadline(connection.arrivals, timeoutMs, signal);
    const reply = await callUnary(connection.channel, method, request, mostMs, deadline.signal);
    deadline.stop();
    connection.unary--;
    connection.unaryBytes -= bytes;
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
    return openFeedCall(this.#connection(address).channel, listener);
  }

  /** Closes all connections; pending requests fail. */
  close(): void {
    this.#isClosed = true;
    for (const { batch, channel } of this.#connections.values()) {
      batch.close("the client was closed");
      channel.close();
    }
    this.#connections.clear();
  }

  #connection(address: string): Connection {
    let connection = this.#connections.get(address);
    if (connection === undefined) {
      const arrivals = new Arrivals();
      const channel = openChannel(address, this.#tls, (socket) => arrivals.watch(socket));
      const batch = new BatchConn(channel, arrivals, this.#options);
      connection = { channel, arrivals, batch, unary: 0, unaryBytes: 0 };
      this.#connections.set(address, connection);
    }
    return connection;
  }
}
