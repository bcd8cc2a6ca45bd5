/**
 * How much the peer of an HTTP/2 connection may send; for servers and clients.
 *
 * The window of a stream bounds memory: it is what a stream holds when nobody reads it. The window of
 * the connection bounds delay: it is what is on the way, and a PING waits behind that. So it follows
 * what the link carries in a second. With a fixed one, keepalive would cut every slow link.
 */
import type { Http2Session, Http2Stream } from "node:http2";
import { assert, KIB, MIB } from "../../../base/index.js";
import { ArrivalRate } from "./arrival_rate.js";

/** Both windows of a peer that sets none (RFC 9113, section 6.9.2). */
export const HTTP2_WINDOW_BYTES = 65_535;
/** The smallest window differs from HTTP/2's, so the peer can see that it was chosen. */
const STREAM_MIN_BYTES = 64 * KIB;
const STREAM_MAX_BYTES = 64 * MIB;
/** Node renews a window when half of it is used; with less, the connection would slow one stream. */
const STREAMS_PER_CONNECTION = 2;
/** Bytes that arrive between two looks at the clock. */
const STEP_BYTES = 8 * KIB;
/**
 * Bun before 1.5 cannot lower a window: it throws, stalls the stream, or grants the difference again at the
 * next rise, until the peer's count overflows. It also renews a stream's window by the size of the
 * connection's, which must therefore not be the larger one.
 */
const ONLY_GROWS = /^1\.[0-4]\./.test(process.versions.bun ?? "");

export class ReceiveWindows {
  private readonly rate = new ArrivalRate();
  private uncountedBytes = 0;
  private connectionBytes = HTTP2_WINDOW_BYTES;
  private streamBytes = HTTP2_WINDOW_BYTES;
  private announcedBytes = HTTP2_WINDOW_BYTES;
  private isAnnouncing = false;

  constructor(private readonly session: Http2Session) {}

  /** Sets the window of all streams, also of those that are open. */
  setStreamWindow(bytes: number): void {
    assert(bytes >= 0, "a window has a size");
    const least = Math.max(STREAM_MIN_BYTES, ONLY_GROWS ? this.streamBytes : 0);
    this.streamBytes = Math.min(STREAM_MAX_BYTES, Math.max(least, Math.floor(bytes)));
    this.announce();
  }

  /** Lets the bytes of a new stream enlarge the connection's window; see one_way.ts for when. */
  watch(stream: Http2Stream): void {
    // "data" would tell of bytes when they are read, not when they arrive.
    const { push } = stream;
    stream.push = (bytes: Buffer | null) => {
      if (bytes !== null) this.onBytes(bytes.length);
      return push.call(stream, bytes);
    };
  }

  /** Hot. */
  private onBytes(bytes: number): void {
    this.uncountedBytes += bytes;
    if (this.uncountedBytes < STEP_BYTES) return;
    const perSecond = this.rate.add(this.uncountedBytes, performance.now());
    this.uncountedBytes = 0;
    const most = ONLY_GROWS ? this.announcedBytes : STREAMS_PER_CONNECTION * this.streamBytes;
    const wanted = Math.min(most, HTTP2_WINDOW_BYTES + perSecond);
    if (wanted === this.connectionBytes || this.session.destroyed) return;
    if (ONLY_GROWS && wanted < this.connectionBytes) return;
    this.connectionBytes = wanted;
    this.session.setLocalWindowSize(wanted);
  }

  /** One at a time: Node ends a connection that has ten SETTINGS unanswered. */
  private announce(): void {
    const { session, streamBytes } = this;
    if (this.isAnnouncing || streamBytes === this.announcedBytes || session.destroyed) return;
    this.isAnnouncing = true;
    this.announcedBytes = streamBytes;
    session.settings({ initialWindowSize: streamBytes }, () => {
      this.isAnnouncing = false;
      this.announce();
    });
  }
}
