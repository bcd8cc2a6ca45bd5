/** The two ends of a connection that never leaves this process. */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";

type Done = (error?: Error | null) => void;

let endsCount = 0;

/**
 * Has what HTTP/2, grpc-js and a front use of a socket. Bytes arrive in a later turn of the event loop,
 * as they do over TCP: Node's HTTP/2 must not be called while it writes.
 *
 * Invariant: a write never waits for the other end to read. Node's HTTP/2 does not read while its own write
 * is under way, so two ends that both wrote would wait for each other. The flow control of HTTP/2 bounds what
 * an end holds.
 */
class PairEnd extends Duplex {
  other: PairEnd = this;
  bytesRead = 0;
  readonly remoteAddress = "this process";
  /** Tells the connections of a server apart. */
  readonly remotePort = ++endsCount;

  constructor() {
    super({ allowHalfOpen: false });
  }

  setNoDelay(): this {
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {}

  override _writev(chunks: { chunk: Buffer }[], done: Done): void {
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    setImmediate(() => this.other.receive(bytes, done));
  }

  /** Ends within this turn: HTTP/2 may write in the next, and Node asserts that no shutdown is under way then. */
  override _final(done: Done): void {
    setImmediate(() => this.other.push(null));
    done();
  }

  override _destroy(error: Error | null, done: Done): void {
    // After the bytes that are on their way.
    setImmediate(() => this.other.destroy());
    done(error);
  }

  private receive(bytes: Buffer, done: Done): void {
    this.bytesRead += bytes.length;
    if (!this.destroyed && bytes.length > 0) this.push(bytes);
    done();
  }
}

/** Returns two sockets, of which each reads what the other writes. */
export function socketPair(): readonly [Socket, Socket] {
  const [first, second] = [new PairEnd(), new PairEnd()];
  first.other = second;
  second.other = first;
  return [first as Duplex as Socket, second as Duplex as Socket];
}
