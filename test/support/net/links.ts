/** Proxies on loopback that delay all bytes, without a limit of bandwidth, or silently pass none. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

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
interface Direction {
  isCut: boolean;
}

interface Passage extends Connection {
  readonly requests: Direction;
  readonly answers: Direction;
}

export class Links {
  /** It may only grow, or bytes would overtake each other. */
  roundTripMs = 0;
  private readonly servers: Server[] = [];
  private readonly sockets = new Set<Socket>();
  private readonly passages = new Set<Passage>();
  private lossOf: ((connection: Connection) => Promise<Loss>) | undefined;

  /** Returns a port that leads to `port`. */
  readonly open = (port: number): Promise<number> => this.openTo(() => connect(port, "127.0.0.1"));

  /** Returns a port that leads to wherever `dial` connects, which need not be known yet. */
  async openTo(dial: () => Socket): Promise<number> {
    const server = createServer((near) => void this.accept(near, dial));
    this.servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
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

  private async accept(near: Socket, dial: () => Socket): Promise<void> {
    this.keep(near);
    const connection = { callerPort: near.remotePort ?? 0, port: near.localPort ?? 0 };
    const loss = await this.lossOf?.(connection);
    if (near.destroyed) return;
    if (loss?.losesRequests || loss?.losesAnswers) {
      // TCP's handshake needs both directions.
      near.resume();
      return;
    }
    const far = dial();
    this.keep(far);
    const passage = {
      requests: this.forward(near, far),
      answers: this.forward(far, near),
      ...connection,
    };
    this.passages.add(passage);
    near.on("close", () => this.passages.delete(passage));
  }

  private keep(socket: Socket): void {
    this.sockets.add(socket.setNoDelay());
    socket.on("error", () => {});
    socket.on("close", () => this.sockets.delete(socket));
  }

  private forward(from: Socket, to: Socket): Direction {
    const direction = { isCut: false };
    const later = (pass: () => void): void => {
      if (direction.isCut) return;
      if (this.roundTripMs === 0) pass();
      else setTimeout(pass, this.roundTripMs / 2);
    };
    from.on("data", (bytes) => later(() => to.write(bytes)));
    from.on("close", () => later(() => to.destroySoon()));
    return direction;
  }
}
