/**
 * One HTTP/2 connection of a gRPC server. It sends large answers in pieces, so that pings, small
 * answers and requests are not delayed by them. It sends pings and ends a connection whose peer is
 * gone. A client that cancels too many calls cannot start new ones, while its other calls continue.
 * Not here: what a server may buffer for a client that does not read
 * (server/guard/slow_readers.ts).
 */
import { constants, type ServerHttp2Session, type ServerHttp2Stream } from "node:http2";
import type { Duplex } from "node:stream";
import { LIMITS } from "../../base/index.js";
import { AWAKE_STEPS, startTimer, type Timer } from "../../base/timers/index.js";
import { ResetBudget } from "./reset_budget.js";
import { PIECE_MIN_BYTES, SendCredit } from "./send_credit.js";

export interface LinkOptions {
  /** Bytes that a stream may have on their way (server.grpc-stream-initial-window-size). */
  readonly streamWindowBytes: number;
  /** Milliseconds after the last answered ping until the next one is sent; Infinity = never. */
  readonly keepaliveTimeMs: number;
  /** Milliseconds that a ping's answer may take when no answers are under way. */
  readonly keepaliveTimeoutMs: number;
  /** Milliseconds that it may take when it has to wait for answers that are under way. */
  readonly slowReaderTimeoutMs: number;
  /** Calls that a client may cancel in a burst; above, its connection takes no new ones. */
  readonly resetBurst: number;
  /** Cancelled calls per second by which the burst refills. */
  readonly resetRatePerSecond: number;
}

/**
 * No pings: only TCP detects that a peer is gone. As many resets as Node's HTTP/2 library
 * tolerates.
 */
export const LINK_DEFAULTS: LinkOptions = {
  streamWindowBytes: LIMITS.grpcStreamWindowBytes,
  keepaliveTimeMs: Number.POSITIVE_INFINITY,
  keepaliveTimeoutMs: 3000,
  slowReaderTimeoutMs: 60_000,
  resetBurst: 500,
  resetRatePerSecond: 33,
};

/** Writes bytes to an HTTP/2 stream as Node does. */
export type StreamWrite = (bytes: Buffer, done: WriteDone) => void;
export type WriteDone = (error?: Error | null) => void;

/** A message that has not been handed over completely. */
interface Sending {
  readonly stream: Duplex;
  readonly bytes: Buffer;
  readonly write: StreamWrite;
  readonly done: WriteDone;
  at: number;
}

/** Resets over the budget after which a client that was told to leave is no longer waited for. */
const LEAVING_RESETS_MAX = 10_000;
/** Resets over the budget after which a connection without other calls is ended. */
const IDLE_RESETS_MAX = 400;
/** GOAWAY's highest stream id: streams that are already on their way are still served. */
const ALL_STREAMS = 2 ** 31 - 1;

/** For each stream, the bytes of large messages that its connection has taken. */
const TAKEN = new WeakMap<Duplex, number>();

/**
 * Returns how many bytes of large messages a stream has sent; the number also grows while one is
 * being sent.
 */
export function takenBytes(stream: ServerHttp2Stream | undefined): number {
  return stream === undefined ? 0 : (TAKEN.get(stream) ?? 0);
}

export class GrpcLink {
  private readonly session: ServerHttp2Session;
  private readonly options: LinkOptions;
  private readonly credit: SendCredit;
  private readonly resets: ResetBudget;
  private waiting: Sending[] = [];
  private isPingDue = false;
  /** When the unanswered ping was sent; undefined = there is none. */
  private pingedMs: number | undefined;
  /** How long this process has been running since that ping, at least. */
  private silentMs = 0;
  private answeredMs = performance.now();
  private timer: Timer | undefined;
  /** Running calls. */
  private calls = 0;
  /** Resets over the budget that occurred while no other call was running. */
  private idleResets = 0;
  /**
   * Resets over the budget since the client was told to leave, including the one that caused it; 0
   * = it was not told.
   */
  private leavingResets = 0;

  constructor(session: ServerHttp2Session, options: LinkOptions) {
    this.session = session;
    this.options = options;
    this.credit = new SendCredit(options.streamWindowBytes);
    const { resetBurst, resetRatePerSecond, keepaliveTimeMs } = options;
    this.resets = new ResetBudget(resetBurst, resetRatePerSecond, performance.now());
    if (keepaliveTimeMs !== Number.POSITIVE_INFINITY) this.arm(keepaliveTimeMs);
    session.once("close", () => this.onClose());
  }

  /** Returns whether `bytes` may be sent at once and as one piece. If so, they count as sent. */
  mayPass(bytes: number): boolean {
    if (this.waiting.length > 0 || !this.credit.takeAll(bytes)) return false;
    if (this.credit.isShort) this.pingSoon();
    return true;
  }

  /** Sends a message as fast as the client takes it. */
  send(stream: Duplex, bytes: Buffer, write: StreamWrite, done: WriteDone): void {
    // The first ping is sent before the answer, so it measures the latency of the link itself.
    if (this.credit.underWay === 0) this.ping();
    this.waiting.push({ stream, bytes, write, done, at: 0 });
    this.handOver();
  }

  /** Counts the start of a call. */
  onCall(): void {
    this.calls++;
  }

  /** Counts the end of a call; `isReset` = the client cancelled it, or its deadline expired. */
  onEnd(isReset: boolean): void {
    this.calls--;
    if (!isReset || this.session.destroyed || this.resets.take(performance.now())) return;
    if (this.calls > 0 || this.leavingResets > 0) this.leave();
    // No other call is running, so the connection can be ended.
    else if (++this.idleResets === IDLE_RESETS_MAX) {
      this.session.goaway(constants.NGHTTP2_ENHANCE_YOUR_CALM);
      this.session.close();
    }
  }

  /**
   * Takes no new calls and lets the running ones end. This takes two steps: the first still accepts
   * calls that the client starts before it learns of it; the second follows the client's answer, or
   * LEAVING_RESETS_MAX resets.
   */
  private leave(): void {
    const resets = this.leavingResets++;
    if (resets === 0) {
      this.session.goaway(0, ALL_STREAMS);
      this.session.ping(() => this.session.close());
    } else if (resets === LEAVING_RESETS_MAX) this.session.close();
  }

  private handOver(): void {
    while (this.waiting.length > 0) {
      const sending = this.waiting[0] as Sending;
      const left = sending.bytes.length - sending.at;
      const bytes = sending.stream.destroyed ? 0 : this.credit.take(left);
      if (bytes === 0 && !sending.stream.destroyed) break;
      this.waiting.shift();
      if (bytes === 0) sending.done(new Error("the stream is closed"));
      else this.writePiece(sending, bytes);
    }
    if (this.credit.isShort) this.pingSoon();
  }

  private writePiece(sending: Sending, length: number): void {
    const { stream, bytes, write, done, at } = sending;
    sending.at += length;
    write(bytes.subarray(at, sending.at), (error) => {
      TAKEN.set(stream, (TAKEN.get(stream) ?? 0) + length);
      if (error || sending.at === bytes.length) {
        done(error);
        return;
      }
      // The rest goes to the end of the queue, so that a small answer does not wait for the end of
      // a large one.
      this.waiting.push(sending);
      this.handOver();
    });
  }

  /** Sends a ping after the data of this turn, which Node sends at the end of the turn. */
  private pingSoon(): void {
    if (this.isPingDue || this.pingedMs !== undefined) return;
    this.isPingDue = true;
    setImmediate(() => {
      this.isPingDue = false;
      this.ping();
    });
  }

  private ping(): void {
    if (this.pingedMs !== undefined || this.session.destroyed) return;
    const sentMs = performance.now();
    this.pingedMs = sentMs;
    this.silentMs = 0;
    this.credit.onPing();
    this.session.ping((error) => {
      if (error !== null) return;
      this.answeredMs = performance.now();
      this.pingedMs = undefined;
      this.credit.onAnswer(this.answeredMs - sentMs);
      this.handOver();
    });
  }

  private arm(delayMs: number): void {
    // `check` may continue after the connection was closed; then no one would stop the timer.
    if (this.session.destroyed) return;
    this.timer = startTimer(() => this.check(), Math.max(1, delayMs));
    this.timer.unref();
  }

  /** Sends a ping when one is due, and ends the connection when its answer is overdue. */
  private check(): void {
    const { keepaliveTimeMs, keepaliveTimeoutMs, slowReaderTimeoutMs } = this.options;
    const now = performance.now();
    const dueMs = this.answeredMs + keepaliveTimeMs;
    if (this.pingedMs === undefined && dueMs > now) {
      this.arm(dueMs - now);
      return;
    }
    this.ping();
    const isUnderWay = this.credit.underWay >= PIECE_MIN_BYTES;
    if (this.silentMs >= (isUnderWay ? slowReaderTimeoutMs : keepaliveTimeoutMs)) {
      this.session.destroy();
      return;
    }
    // The wait runs in steps, so that a stall of this process does not count against the client.
    const stepMs = Math.min(keepaliveTimeoutMs, slowReaderTimeoutMs) / AWAKE_STEPS;
    this.silentMs += stepMs;
    this.arm(stepMs);
  }

  private onClose(): void {
    this.timer?.stop();
    const waiting = this.waiting;
    this.waiting = [];
    for (const { done } of waiting) done(new Error("the connection is closed"));
  }
}
