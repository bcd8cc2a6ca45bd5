/**
 * Bounds that grpc-js lacks, enforced around each call: requests that do not arrive completely
 * (slowloris), header lists that are too large, and responses that are not read (slow_readers.ts).
 * One timer for all waiting requests. Not here: bounds of batch streams (server/batch/commands.ts).
 */
import type { Socket } from "node:net";
import { type Metadata, type ServerInterceptingCallInterface, type ServerInterceptor, status } from "@grpc/grpc-js";
import type { Logger } from "../../../base/index.js";
import { AwakeTimeouts, startDeadline, type Timer } from "../../../base/timers/index.js";
import { type CallListener, forwardCall } from "../../../rpc/grpc/index.js";
import { LINK_PATH } from "../../../rpc/link/index.js";
import { BATCH_COMMANDS_PATH } from "../batch/commands.js";
import { resourceExhausted } from "../grpc_status.js";
import type { ServerOptions } from "../options.js";
import { COUNTED_MIN_BYTES, SlowReaders, type Unread } from "./slow_readers.js";

const TOO_SLOW = { code: status.DEADLINE_EXCEEDED, details: "the request did not arrive in time" };
/** Bytes that HTTP/2 counts for each header besides name and value. */
const HEADER_OVERHEAD_BYTES = 32;
/** How long a server that stops waits for a silent peer to close its connection. */
const SILENCE_MS = 1500;

function endpoint(address: string | undefined, port: number | undefined): string {
  return `${address ?? ""}|${port ?? 0}`;
}

/** Returns the size of a header list as HTTP/2 counts it. */
function headerBytes(metadata: Metadata): number {
  let bytes = 0;
  for (const [name, value] of Object.entries(metadata.toHttp2Headers())) {
    const values = Array.isArray(value) ? value : [value];
    for (const item of values) {
      bytes += name.length + String(item ?? "").length + HEADER_OVERHEAD_BYTES;
    }
  }
  return bytes;
}

export class RequestGuard {
  private readonly options: ServerOptions;
  /** Calls whose request is incomplete. */
  private readonly waiting: AwakeTimeouts<ServerInterceptingCallInterface>;
  /** Open connections by remote endpoint. */
  private readonly connections = new Map<string, Unread>();
  private readonly slow: SlowReaders;
  /** Calls that still need an answer. */
  private unanswered = 0;
  /** Calls of any kind that have not got their status. */
  private open = 0;
  private silence: Timer | undefined;
  private onIdle: () => void = () => {};

  constructor(options: ServerOptions, logger: Logger) {
    this.slow = new SlowReaders(options, logger);
    this.options = options;
    this.waiting = new AwakeTimeouts(options.requestTimeoutMs, (call) => call.sendStatus(TOO_SLOW));
  }

  /** Registers a connection until it closes. */
  addConnection(socket: Socket): void {
    const name = endpoint(socket.remoteAddress, socket.remotePort);
    const unread = { socket, bytes: 0 };
    this.connections.set(name, unread);
    socket.once("close", () => {
      this.connections.delete(name);
      this.slow.forget(unread);
    });
  }

  readonly interceptor: ServerInterceptor = (method, call) => {
    const isUnary = !method.requestStream && !method.responseStream;
    const hasRequests = method.path === BATCH_COMMANDS_PATH || method.path === LINK_PATH;
    return this.guard(call, isUnary, isUnary || hasRequests) as never;
  };

  /** Resolves when no unary call, BatchCommands stream or link waits for an answer. */
  idle(): Promise<void> {
    if (this.unanswered === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.onIdle = resolve;
    });
  }

  /** Once all calls have ended, cuts the connections on which nothing moves: a frozen peer never closes its own. */
  cutSilent(): void {
    const movedBy = ({ bytesRead, bytesWritten }: Socket): number => bytesRead + bytesWritten;
    const before = [...this.connections.values()].map(({ socket }) => ({
      socket,
      moved: movedBy(socket),
    }));
    this.silence = startDeadline(() => {
      for (const { moved, socket } of before) {
        if (this.open === 0 && movedBy(socket) === moved) socket.destroy();
      }
      this.cutSilent();
    }, SILENCE_MS);
  }

  /** Stops watching all calls and connections. */
  stop(): void {
    this.silence?.stop();
    this.waiting.cancelAll();
    this.slow.stop();
  }

  private guard(
    call: ServerInterceptingCallInterface,
    isUnary: boolean,
    isRequest: boolean,
  ): ServerInterceptingCallInterface {
    let unreadBytes = 0;
    const request = this.request(isRequest);
    // Kept here, because a closed stream no longer names its connection.
    let connection: Unread | undefined;
    const end = (sent: { code: status; details: string }): void => {
      request.end();
      call.sendStatus(sent);
    };
    const guarded = forwardCall(call, (listener) => {
      if (isUnary) this.waiting.start(call);
      request.begin();
      call.start({
        onReceiveMetadata: (metadata) => this.onMetadata(call, metadata, listener, end),
        // Not wrapped: listeners of grpc-js and of this package do without `this`.
        onReceiveMessage: listener.onReceiveMessage,
        onReceiveHalfClose: () => {
          this.waiting.cancel(call);
          listener.onReceiveHalfClose();
        },
        onCancel: () => {
          this.waiting.cancel(call);
          request.end();
          release(unreadBytes);
          listener.onCancel();
        },
      });
    });
    const release = (bytes: number): void => {
      // When a stream closes, all its bytes are released at once; callbacks of its messages may
      // still follow.
      const left = Math.min(bytes, unreadBytes);
      if (left === 0 || connection === undefined) return;
      unreadBytes -= left;
      this.slow.remove(connection, left);
    };
    guarded.sendMessage = (message, callback) => {
      const bytes = message instanceof Uint8Array ? message.length : 0;
      if (bytes >= COUNTED_MIN_BYTES) connection ??= this.connectionOf(call);
      if (bytes < COUNTED_MIN_BYTES || connection === undefined) {
        call.sendMessage(message, callback);
        return;
      }
      unreadBytes += bytes;
      this.slow.add(connection, bytes);
      call.sendMessage(message, () => {
        release(bytes);
        callback();
      });
    };
    guarded.sendStatus = (sent) => {
      request.end();
      call.sendStatus(sent);
    };
    return guarded;
  }

  /** Counts one call from its start to the first of its ends. */
  private request(isRequest: boolean): { begin(): void; end(): void } {
    let isOpen = false;
    return {
      begin: () => {
        isOpen = true;
        this.open++;
        if (isRequest) this.unanswered++;
      },
      end: () => {
        if (!isOpen) return;
        isOpen = false;
        this.open--;
        if (!isRequest) return;
        this.unanswered--;
        if (this.unanswered === 0) this.onIdle();
      },
    };
  }

  private connectionOf(call: ServerInterceptingCallInterface): Unread | undefined {
    const { remoteAddress, remotePort } = call.getConnectionInfo();
    return this.connections.get(endpoint(remoteAddress, remotePort));
  }

  private onMetadata(
    call: ServerInterceptingCallInterface,
    metadata: Metadata,
    listener: CallListener,
    end: (sent: { code: status; details: string }) => void,
  ): void {
    const { headerListMaxBytes } = this.options;
    if (headerBytes(metadata) > headerListMaxBytes) {
      end(resourceExhausted(`the header list exceeds ${headerListMaxBytes} bytes`));
      return;
    }
    const unread = this.slow.isIdle ? undefined : this.connectionOf(call);
    if (unread !== undefined && this.slow.isOver(unread)) {
      end(resourceExhausted(`${unread.bytes} bytes of responses are not read`));
    } else listener.onReceiveMetadata(metadata);
  }
}
