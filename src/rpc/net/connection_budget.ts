/**
 * The connections that all ports of a process may hold together. Each takes a file descriptor, and an
 * engine that cannot open its next file ends the process, so connections must never get the last ones.
 */
import type { Socket } from "node:net";

/**
 * A port holds at most this many connections for each one that is still free. So one port alone gets
 * four fifths of the budget, and a flood on it leaves room on the others.
 */
const HELD_PER_FREE = 4;
/** Connections that a port may have even if the other ports have used up the budget. */
const PORT_CONNECTIONS_MIN = 4;

type Ends = Pick<Socket, "localPort" | "remoteAddress" | "remotePort">;

/** Names a connection in the same way for its TCP socket and for the TLS or HTTP/2 above it. */
export function connectionName({ localPort, remoteAddress, remotePort }: Ends): string {
  return `${localPort} ${remoteAddress} ${remotePort}`;
}

/** What one port holds of the budget. */
export class PortConnections {
  private readonly held = new Set<Socket>();
  /** Those of `held` that have not sent a request yet, by name, the oldest first. */
  private readonly unused = new Map<string, Socket>();

  constructor(private readonly budget: ConnectionBudget) {}

  get size(): number {
    return this.held.size;
  }

  /** Whether one more connection fits. */
  get hasRoom(): boolean {
    return this.size < Math.max(PORT_CONNECTIONS_MIN, HELD_PER_FREE * this.budget.free);
  }

  /** Counts `socket` until it closes. */
  add(socket: Socket): void {
    const name = connectionName(socket);
    this.held.add(socket);
    this.unused.set(name, socket);
    socket.once("close", () => {
      this.held.delete(socket);
      if (this.unused.get(name) === socket) this.unused.delete(name);
    });
  }

  markUsed(name: string): void {
    this.unused.delete(name);
  }

  /**
   * Returns the oldest connection that has never sent a request, and stops counting it: the caller
   * closes it at once. Its client loses nothing, and connects again when it has something to ask.
   */
  takeUnused(): Socket | undefined {
    const [name = "", socket] = this.unused.entries().next().value ?? [];
    this.unused.delete(name);
    if (socket !== undefined) this.held.delete(socket);
    return socket;
  }
}

export class ConnectionBudget {
  /** Connections of all ports together. */
  max = Number.POSITIVE_INFINITY;
  private readonly ports = new Set<PortConnections>();

  get free(): number {
    let free = this.max;
    for (const port of this.ports) free -= port.size;
    return free;
  }

  openPort(): PortConnections {
    const port = new PortConnections(this);
    this.ports.add(port);
    return port;
  }

  /** Forgets a port whose connections are all closed. */
  closePort(port: PortConnections): void {
    this.ports.delete(port);
  }

  /** Notes that the connection of this name has sent a request, so it is never closed to make room. */
  markUsed(name: string): void {
    for (const port of this.ports) port.markUsed(name);
  }
}

/** File descriptors belong to the process, so all its fronts share one budget. The process sets `max`. */
export const PROCESS_CONNECTIONS = new ConnectionBudget();
