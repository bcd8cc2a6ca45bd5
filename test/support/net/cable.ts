/** A TCP proxy on loopback that can delay, throttle, hold back or lose bytes. All its ports share these faults. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { socketAddress } from "../../../src/rpc/tls/index.js";

/** A throttled cable sends this often, so that it is slow and not only late. */
const PIECE_MS = 20;

/** A connection through a proxy, by the port that it comes from and the proxy's own. */
export interface Connection {
  readonly callerPort: number;
  readonly port: number;
}

export interface Loss {
  readonly losesRequests: boolean;
  readonly losesAnswers: boolean;
}

/** One direction of a connection. Once it is cut, it passes neither bytes nor the end. */
export interface Direction {
  isCut: boolean;
}

interface Passage extends Connection {
  readonly requests: Direction;
  readonly answers: Direction;
}

export class Cable {
  /** The host:port that leads to the target of `to` and `aim`. */
  address = "";
  /** It may only grow, or bytes would overtake each other. */
  roundTripMs = 0;
  /** Connections that callers have made. */
  opened = 0;
  /** Bytes that a throttled cable has sent on to callers. */
  passedBytes = 0;
  /** Sees each caller's socket first, so a listener of its "data" may change the bytes in place. */
  onCaller: (near: Socket) => void = () => {};
  private target: string | undefined;
  private readonly servers: Server[] = [];
  private readonly sockets = new Set<Socket>();
  private readonly passages = new Set<Passage>();
  private lossOf: ((connection: Connection) => Promise<Loss>) | undefined;
  /** What arrives after `plug`; undefined unless the cable is pulled. */
  private held: (() => void)[] | undefined;

  constructor(private readonly answerBytesPerSecond = Number.POSITIVE_INFINITY) {}

  /** Returns a cable whose `address` leads to `target`. Without a target it closes every connection. */
  static to(target?: string, answerBytesPerSecond?: number): Promise<Cable> {
    return new Cable(answerBytesPerSecond).listen(target);
  }

  /** Leads new connections to `target`, as a changed name does. */
  aim(target: string): void {
    this.target = target;
  }

  /** Returns a further port, which leads to `port`. */
  readonly open = (port: number): Promise<number> => this.openTo(() => `127.0.0.1:${port}`);

  /** Returns a further port. It leads to a host:port or the path of a socket, which need not be known yet. */
  async openTo(target: () => string | undefined): Promise<number> {
    const server = createServer({ allowHalfOpen: true }, (near) => void this.accept(near, target));
    this.servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Accepts connections and passes nothing, as a frozen host. The bytes arrive late, after `plug`. */
  pull(): void {
    this.held ??= [];
    for (const socket of this.sockets) socket.pause();
  }

  plug(): void {
    const held = this.held ?? [];
    this.held = undefined;
    for (const pass of held) pass();
    for (const socket of this.sockets) socket.resume();
  }

  /** Cuts present and future connections for good. Neither of their ends is told. */
  async cut(lossOf: (connection: Connection) => Promise<Loss>): Promise<void> {
    this.lossOf = lossOf;
    const judged = [...this.passages].map(async (passage) => ({
      passage,
      ...(await lossOf(passage)),
    }));
    for (const { losesAnswers, losesRequests, passage } of await Promise.all(judged)) {
      passage.requests.isCut ||= losesRequests;
      passage.answers.isCut ||= losesAnswers;
    }
  }

  close(): void {
    for (const server of this.servers) server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  protected async listen(target: string | undefined): Promise<this> {
    this.target = target;
    this.address = `127.0.0.1:${await this.openTo(() => this.target)}`;
    return this;
  }

  private async accept(near: Socket, targetOf: () => string | undefined): Promise<void> {
    this.opened++;
    this.keep(near);
    const connection = { callerPort: near.remotePort ?? 0, port: near.localPort ?? 0 };
    const loss = await this.lossOf?.(connection);
    const target = targetOf();
    if (near.destroyed || target === undefined) return void near.destroy();
    // TCP's handshake needs both directions.
    if (loss?.losesRequests || loss?.losesAnswers) return void near.on("end", () => near.destroy()).resume();
    const far = connect({
      allowHalfOpen: true,
      ...(target.startsWith("/") ? { path: target } : socketAddress(target)),
    });
    this.keep(far);
    this.onCaller(near);
    if (Number.isFinite(this.answerBytesPerSecond)) this.throttle(far);
    const passage = { requests: this.forward(near, far), answers: this.forward(far, near), ...connection };
    this.passages.add(passage);
    near.on("close", () => this.passages.delete(passage));
  }

  private keep(socket: Socket): void {
    this.sockets.add(socket.setNoDelay());
    socket.on("error", () => {});
    socket.on("close", () => this.sockets.delete(socket));
    if (this.held !== undefined) socket.pause();
  }

  protected forward(from: Socket, to: Socket): Direction {
    const direction = { isCut: false };
    const later = (pass: () => void): void => {
      if (direction.isCut) return;
      if (this.held !== undefined) this.held.push(pass);
      else if (this.roundTripMs === 0) pass();
      else setTimeout(pass, this.roundTripMs / 2);
    };
    from.on("data", (bytes) => later(() => to.write(bytes)));
    from.on("end", () => later(() => to.end()));
    from.on("close", () => later(() => to.destroySoon()));
    return direction;
  }

  /** Reads from the server only what the cable can take now, so that the server has to wait. */
  private throttle(far: Socket): void {
    const pieceBytes = Math.max(1, Math.floor((this.answerBytesPerSecond * PIECE_MS) / 1000));
    let dueMs = performance.now();
    // With this listener, the socket emits "data" only for what read() returns.
    far.on("readable", () => {});
    const timer = setInterval(() => {
      const now = performance.now();
      // A late timer makes up for at most a few pieces.
      for (dueMs = Math.max(dueMs, now - 5 * PIECE_MS); dueMs <= now; dueMs += PIECE_MS)
        this.passedBytes += far.read(Math.min(pieceBytes, far.readableLength))?.length ?? 0;
    }, PIECE_MS);
    far.once("close", () => clearInterval(timer));
  }
}
