/** A TCP listener on loopback that passes on only the connections that a gate admits. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type ServerOpts, type Socket } from "node:net";
import { LOOPBACK, refuseUser, type UserGate } from "../../rpc/net/index.js";

export class GatedServer {
  readonly #server: Server;
  /** Those that wait for the gate, or are being refused. */
  readonly #outside = new Set<Socket>();

  /** `accept` gets paused sockets. Without `gate` it gets all. */
  constructor(gate: UserGate | undefined, options: ServerOpts, accept: (socket: Socket) => void) {
    this.#server = createServer({ ...options, pauseOnConnect: true, noDelay: true }, async (socket) => {
      socket.on("error", () => undefined);
      this.#outside.add(socket);
      socket.once("close", () => this.#outside.delete(socket));
      const refusal = await gate?.(socket);
      if (socket.destroyed) return;
      if (refusal !== undefined) return refuseUser(socket, refusal);
      this.#outside.delete(socket);
      accept(socket);
    });
  }

  /** Listens on `port`, or on a free port if it is 0, and returns the port. */
  async listen(port: number): Promise<number> {
    await once(this.#server.listen(port, LOOPBACK), "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  /** Resolves when the connections that were passed on have ended too. */
  async close(): Promise<void> {
    for (const socket of this.#outside) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}
