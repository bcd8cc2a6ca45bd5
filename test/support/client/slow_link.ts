/** A TCP proxy on loopback that sends slowly to the client, like a narrow link. */
import { connect, createServer, type Server, type Socket } from "node:net";

/** Pieces that leave at once; small, so that the link is slow and not only late. */
const PIECE_MS = 20;

export class SlowLink {
  private readonly server: Server;
  private readonly sockets = new Set<Socket>();
  /** Connections that clients have made. */
  opened = 0;
  /** Bytes that were sent on to clients. */
  passedBytes = 0;

  private constructor(
    readonly bytesPerSecond: number,
    target: number,
  ) {
    this.server = createServer((near) => {
      this.opened++;
      const far = connect(target, "127.0.0.1");
      for (const [socket, other] of [
        [near, far],
        [far, near],
      ] as const) {
        this.sockets.add(socket);
        socket.setNoDelay(true);
        socket.on("error", () => {});
        socket.on("close", () => {
          this.sockets.delete(socket);
          other.destroy();
        });
      }
      near.pipe(far);
      this.trickle(far, near);
    });
  }

  /** Listens on a free port in front of 127.0.0.1:target. */
  static async open(target: number, bytesPerSecond: number): Promise<SlowLink> {
    const link = new SlowLink(bytesPerSecond, target);
    await new Promise<void>((resolve) => link.server.listen(0, "127.0.0.1", resolve));
    return link;
  }

  get port(): number {
    return (this.server.address() as { port: number }).port;
  }

  async close(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    await new Promise((resolve) => this.server.close(resolve));
  }

  /** Reads from the server only what the link can take now. */
  private trickle(far: Socket, near: Socket): void {
    const pieceBytes = Math.max(1, Math.floor((this.bytesPerSecond * PIECE_MS) / 1000));
    let dueMs = performance.now();
    far.on("readable", () => {});
    const timer = setInterval(() => {
      const now = performance.now();
      // A late timer makes up for at most a few pieces.
      dueMs = Math.max(dueMs, now - 5 * PIECE_MS);
      for (; dueMs <= now; dueMs += PIECE_MS) {
        const part: Buffer | null = far.read(Math.min(pieceBytes, far.readableLength));
        if (part === null) continue;
        near.write(part);
        this.passedBytes += part.length;
      }
    }, PIECE_MS);
    near.once("close", () => clearInterval(timer));
  }
}
