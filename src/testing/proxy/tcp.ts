/**
 * The TCP proxy of PD or a store, which advertises the proxy's address. So all traffic to it can be
 * delayed, held or cut, each direction separately. The proxy copies bytes without interpreting
 * them.
 */
import { connect, type Socket } from "node:net";
import { LOOPBACK, type UserGate } from "../../rpc/net/index.js";
import type { Network, Party } from "../network.js";
import { GatedServer } from "./gated_server.js";
import { ProxyPipe, resetSocket } from "./pipe.js";

/** Returns the party that opened a connection, from the connection's remote and local port. */
export type IdentifySource = (theirPort: number, ourPort: number) => Party;

export interface ProxyOptions {
  /** The member to which this proxy leads. */
  readonly party: Party;
  readonly network: Network;
  /** The member sees only the proxy's user. */
  readonly gate?: UserGate | undefined;
  /** Used for connections to listeners without a fixed source. */
  readonly identify: IdentifySource;
  /** Called with the local port from which a connection of `source` continues to the target. */
  readonly onConnect?: (localPort: number, source: Party) => void;
}

interface Connection {
  readonly source: Party;
  readonly inner: Socket;
  readonly outer: Socket;
}

export class TcpProxy {
  readonly #options: ProxyOptions;
  readonly #servers: GatedServer[] = [];
  readonly #connections = new Set<Connection>();
  #targetPort: number | undefined;

  constructor(options: ProxyOptions) {
    this.#options = options;
  }

  /**
   * Opens a listener; port 0: a free one. Returns its port. `source`: the only party that uses it.
   */
  async listen(port: number, source?: Party): Promise<number> {
    // The socket stays paused: nothing may be read before both sides are connected.
    const server = new GatedServer(this.#options.gate, { allowHalfOpen: true }, (socket) =>
      this.#accept(socket, source),
    );
    this.#servers.push(server);
    return server.listen(port);
  }

  /**
   * Sets the target port; undefined: reset new connections, like a host where no process listens.
   */
  aim(port: number | undefined): void {
    this.#targetPort = port;
  }

  /** Resets the open connections of `source`, or all. */
  reset(source?: Party): void {
    for (const connection of this.#connections) {
      if (source !== undefined && connection.source !== source) continue;
      resetSocket(connection.outer);
      resetSocket(connection.inner);
    }
  }

  async close(): Promise<void> {
    this.reset();
    await Promise.all(this.#servers.map((server) => server.close()));
  }

  #accept(outer: Socket, known: Party | undefined): void {
    const { identify, network, onConnect, party } = this.#options;
    const source = known ?? identify(outer.remotePort ?? 0, outer.localPort ?? 0);
    const towards = network.link(source, party);
    const back = network.link(party, source);
    if (this.#targetPort === undefined || towards.faults.refuse) {
      resetSocket(outer);
      return;
    }
    const inner = connect({
      host: LOOPBACK,
      port: this.#targetPort,
      noDelay: true,
      allowHalfOpen: true,
    });
    const connection = { source, inner, outer };
    this.#connections.add(connection);
    const onRefused = (): void => {
      resetSocket(outer);
      this.#connections.delete(connection);
    };
    inner.once("error", onRefused);
    inner.once("connect", () => {
      inner.off("error", onRefused);
      onConnect?.(inner.localPort as number, source);
      const pipes = [new ProxyPipe(outer, inner, towards), new ProxyPipe(inner, outer, back)];
      outer.resume();
      const done = (): void => {
        if (!inner.destroyed || !outer.destroyed) return;
        this.#connections.delete(connection);
        for (const pipe of pipes) pipe.close();
      };
      inner.once("close", done);
      outer.once("close", done);
    });
  }
}
