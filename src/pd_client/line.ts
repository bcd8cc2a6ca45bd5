/**
 * A channel to one address that can be dialled anew, and that owns its sockets. grpc-js alone waits for
 * a handshake without end, keeps the addresses of a name for half a minute, and closes only gracefully.
 */
import { connect, type NetConnectOpts, type Socket } from "node:net";
import { type Client, connectivityState } from "@grpc/grpc-js";
import { monotonicMs, startAwakeTimer } from "../base/timers/index.js";
import { connectBy, onSession } from "../rpc/grpc/index.js";
import { isPortless } from "../rpc/tls/index.js";

/** The least time between two channels, however many calls fail. */
const REDIAL_MS = 200;
/** The kernel's own retries would be up to a minute apart when the host comes back. */
const CONNECT_MS = 10_000;

export class Line {
  private readonly sockets = new Set<Socket>();
  private current: Client | undefined;
  private dialledMs = 0;
  private closedBytes = 0;
  private handshakes = 0;
  private isClosed = false;

  constructor(
    private readonly address: string,
    private readonly open: () => Client,
  ) {}

  /** Bytes that have arrived on all its connections. */
  get bytesRead(): number {
    let bytes = this.closedBytes;
    for (const socket of this.sockets) bytes += socket.bytesRead;
    return bytes;
  }

  /** Whether the last attempt to connect has failed, so that calls fail at once. */
  get isDown(): boolean {
    return this.state === connectivityState.TRANSIENT_FAILURE;
  }

  /** Whether it is too early to dial again. */
  get isFresh(): boolean {
    return monotonicMs() - this.dialledMs < REDIAL_MS;
  }

  private get state(): connectivityState | undefined {
    return this.current?.getChannel().getConnectivityState(false);
  }

  /** Returns the channel for a new call. A server that is back is found without grpc-js's backoff. */
  channel(): Client {
    if (this.current !== undefined && (!this.isDown || this.isFresh)) return this.current;
    this.current?.close();
    this.current = this.dial();
    if (this.isClosed) this.current.close();
    return this.current;
  }

  /** Returns a function that tells whether a call which begins now has had a connection to leave on. */
  trackConnection(): () => boolean {
    const { handshakes, state } = this;
    return () => state === connectivityState.READY || this.handshakes !== handshakes;
  }

  /**
   * Fails all calls and resets the connections. After a graceful close, the kernel would deliver the
   * unsent requests when the link heals. The next call dials again.
   */
  cut(): void {
    this.current?.close();
    this.current = undefined;
    for (const socket of this.sockets) {
      if (socket.connecting || !socket.writable) socket.destroy();
      else socket.resetAndDestroy();
    }
  }

  /** Lets the calls that have left finish; later ones fail. */
  close(): void {
    this.isClosed = true;
    // A handshake that hangs would keep the process alive.
    if (this.state !== connectivityState.READY) {
      for (const socket of this.sockets) if (socket.bytesRead === 0) socket.destroy();
    }
    this.current?.close();
  }

  private dial(): Client {
    const channel = this.open();
    this.dialledMs = monotonicMs();
    onSession(channel, () => this.handshakes++);
    if (isPortless(this.address)) return channel;
    connectBy(channel, (target) => this.connect(target));
    return channel;
  }

  private connect(target: NetConnectOpts): Promise<Socket> {
    return new Promise((resolve, reject) => {
      const socket = connect(target, () => {
        limit.stop();
        resolve(socket);
      });
      const giveUp = (): void => void socket.destroy(new Error(`connect ETIMEDOUT ${this.address}`));
      const limit = startAwakeTimer(giveUp, CONNECT_MS);
      this.sockets.add(socket);
      socket.on("error", reject);
      socket.once("close", () => {
        limit.stop();
        this.sockets.delete(socket);
        this.closedBytes += socket.bytesRead;
        reject(new Error("Socket closed"));
      });
    });
  }
}
