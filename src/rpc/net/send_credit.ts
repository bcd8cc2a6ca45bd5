/**
 * Limits how many bytes of answers may be under way on one connection: handed to the socket but not
 * known to have arrived. An answered PING confirms that everything sent before it has arrived. The
 * limit follows the speed of the link, so that later data, above all a PING's answer, waits for
 * about a second at most. Pure. Not here: which answers wait (grpc_link.ts).
 */
import { assert, KIB } from "../../base/index.js";

/** The initial limit and its bounds. A larger window than the usual one raises the upper bound. */
const LIMIT_START_BYTES = 256 * KIB;
const LIMIT_MIN_BYTES = 64 * KIB;
const LIMIT_MAX_BYTES = 4096 * KIB;
/**
 * Sizes of a message's pieces. The smallest is also how far the limit may be exceeded, and the step
 * in which a slow reader's progress is seen.
 */
export const PIECE_MIN_BYTES = 64 * KIB;
const PIECE_MAX_BYTES = 256 * KIB;
/**
 * Most bytes of a stream's messages that may be sent as one piece, so that small ones do not each
 * take a turn of the event loop.
 */
const TOGETHER_MAX_BYTES = 1024 * KIB;
/**
 * Times of a PING's answer beyond that of an idle link: a faster answer than the first raises the
 * limit, a slower one than the second lowers it.
 */
const SOON_MS = 200;
const LATE_MS = 1000;

export class SendCredit {
  private limit = LIMIT_START_BYTES;
  private _underWay = 0;
  /** Bytes that the unanswered PING will confirm. */
  private covered = 0;
  /** Milliseconds that a PING takes when nothing is under way. */
  private idleMs = 0;
  private readonly limitMax: number;

  constructor(windowBytes = 0) {
    // A PING confirms about half of the limit.
    this.limitMax = Math.max(LIMIT_MAX_BYTES, 2 * windowBytes);
  }

  /** Bytes that are not known to have arrived. */
  get underWay(): number {
    return this._underWay;
  }

  /** Whether the limit is near, so that a PING should confirm what has arrived. */
  get isShort(): boolean {
    return this._underWay > this.limit / 2;
  }

  /** Takes `bytes` if they may be sent now as one piece; returns whether they may. */
  takeAll(bytes: number): boolean {
    if (bytes > Math.min(TOGETHER_MAX_BYTES, this.limit - this._underWay)) return false;
    this._underWay += bytes;
    return true;
  }

  /**
   * Takes as many of `wanted` bytes as may be sent now and returns their number; 0 = wait for the
   * next PING's answer.
   */
  take(wanted: number): number {
    const free = this.limit - this._underWay;
    if (free <= 0) return 0;
    const most = Math.min(PIECE_MAX_BYTES, Math.max(PIECE_MIN_BYTES, Math.floor(free / 2)));
    const bytes = Math.min(wanted, most);
    this._underWay += bytes;
    return bytes;
  }

  /** A PING was sent after everything taken so far. */
  onPing(): void {
    this.covered = this._underWay;
  }

  /** The PING was answered after `ms`. */
  onAnswer(ms: number): void {
    const covered = this.covered;
    assert(covered <= this._underWay, "an answer confirms what was sent");
    this._underWay -= covered;
    this.covered = 0;
    const waitedMs = ms - this.idleMs;
    if (covered === 0) this.idleMs = ms;
    else if (waitedMs > LATE_MS) this.limit = Math.max(LIMIT_MIN_BYTES, this.limit / 2);
    else if (waitedMs < SOON_MS && covered > this.limit / 2) {
      this.limit = Math.min(this.limitMax, this.limit * 2);
    }
  }
}
