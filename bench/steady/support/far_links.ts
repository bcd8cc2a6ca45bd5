/** Links on loopback that delay all bytes, without a limit of bandwidth. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

export class FarLinks {
  /** It may only grow, or bytes would overtake each other. */
  roundTripMs = 0;
  private readonly servers: Server[] = [];

  /** Returns a port that leads to `port` with the delay. */
  readonly open = async (port: number): Promise<number> => {
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ host: "127.0.0.1", port, noDelay: true });
      this.forward(near, far);
      this.forward(far, near);
    });
    this.servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  };

  /** Connections end with their members. */
  close(): void {
    for (const server of this.servers) server.close();
  }

  private forward(from: Socket, to: Socket): void {
    from.on("data", (bytes) => this.later(() => to.write(bytes)));
    from.on("error", () => {});
    from.on("close", () => this.later(() => to.destroySoon()));
  }

  private later(pass: () => void): void {
    if (this.roundTripMs === 0) pass();
    else setTimeout(pass, this.roundTripMs / 2);
  }
}
