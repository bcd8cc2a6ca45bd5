/**
 * Limits the response bytes that the client of a connection leaves unread. A response may have
 * hundreds of MiB and a connection a thousand streams, so a client that sends requests and never
 * reads could fill the heap. Above a bound its requests are refused; without progress its
 * connection is closed. Not here: the bound of one BatchCommands stream (server/batch/commands.ts).
 * Not hot: small responses are not counted, because the number of streams bounds them.
 */
import type { Socket } from "node:net";
import type { Logger } from "../../../base/index.js";
import type { ServerOptions } from "../options.js";
import { ReaderWatchdog } from "./reader_watchdog.js";

/** Responses below this many bytes are not counted. */
export const COUNTED_MIN_BYTES = 16 * 1024;

/** The unread responses of one connection. */
export interface Unread {
  readonly socket: Socket;
  /** Bytes that were handed to HTTP/2 and have not left yet. */
  bytes: number;
}

type Options = Pick<ServerOptions, "streamBufferedMaxBytes" | "connectionBufferedMaxBytes" | "slowReaderTimeoutMs">;

export class SlowReaders {
  /** Watches the connections above `streamBufferedMaxBytes`. */
  private readonly watchdog: ReaderWatchdog<Unread>;

  constructor(
    private readonly options: Options,
    private readonly logger: Logger,
  ) {
    this.watchdog = new ReaderWatchdog({
      timeoutMs: options.slowReaderTimeoutMs,
      takenBytes: ({ socket }) => socket.bytesWritten,
      end: (unread) => this.end(unread),
    });
  }

  /** Whether no connection is watched, the usual case. */
  get isIdle(): boolean {
    return this.watchdog.size === 0;
  }

  /** Returns whether a connection must read before it may send more requests. */
  isOver(unread: Unread): boolean {
    return unread.bytes > this.options.connectionBufferedMaxBytes;
  }

  /** Counts a response that was handed to HTTP/2. */
  add(unread: Unread, bytes: number): void {
    unread.bytes += bytes;
    if (unread.bytes > this.options.streamBufferedMaxBytes) this.watchdog.watch(unread);
  }

  /** Stops counting a response that has left or whose stream is closed. */
  remove(unread: Unread, bytes: number): void {
    unread.bytes -= bytes;
    if (unread.bytes <= this.options.streamBufferedMaxBytes) this.watchdog.forget(unread);
  }

  forget(unread: Unread): void {
    this.watchdog.forget(unread);
  }

  stop(): void {
    this.watchdog.stop();
  }

  private end({ bytes, socket }: Unread): void {
    this.logger.warn("connection closed: its client does not read responses", {
      peer: `${socket.remoteAddress}:${socket.remotePort}`,
      buffered_bytes: bytes,
    });
    socket.destroy();
  }
}
