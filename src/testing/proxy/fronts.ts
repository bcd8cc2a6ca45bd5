/**
 * The fronts of PD and the stores: each has a TCP proxy whose address it advertises; for a store,
 * the proxy leads to a gRPC relay. This class also decides from which party a connection comes.
 */
import type { UserGate } from "../../rpc/net/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import type { Network, Party } from "../network.js";
import type { RpcFaults } from "../rpc_faults.js";
import { RpcRelay } from "./rpc_relay.js";
import { ownerOf } from "./socket_owner.js";
import { TcpProxy } from "./tcp.js";

interface Front {
  readonly proxy: TcpProxy;
  readonly relay: RpcRelay | undefined;
  readonly relayPort: number;
  readonly port: number;
  /** Separate ports for stores that run in this process, by their index. */
  readonly ports: Map<Party, number>;
}

export interface FrontsDeps {
  readonly network: Network;
  readonly faults: RpcFaults;
  readonly gate: UserGate | undefined;
  /** Process ids of members. */
  readonly pids: () => ReadonlyMap<number, number | "pd">;
  /** The cluster's certificates; read when the first front opens. */
  readonly tls: () => ClientTls | undefined;
}

const addressOf = (port: number): string => `127.0.0.1:${port}`;

export class Fronts {
  readonly #deps: FrontsDeps;
  readonly #fronts = new Map<Party, Front>();

  constructor(deps: FrontsDeps) {
    this.#deps = deps;
  }

  /**
   * Opens the front of a member on `port`, or on a free port. `users`: stores that run in this
   * process; each gets a separate port.
   */
  async open(party: number | "pd", users: readonly number[], port = 0): Promise<void> {
    const { faults, gate, network } = this.#deps;
    const tls = this.#deps.tls();
    const relay = party === "pd" ? undefined : new RpcRelay({ store: party, network, faults, gate, tls });
    const relayPort = (await relay?.listen()) ?? 0;
    const proxy = new TcpProxy({
      party,
      network,
      gate,
      identify: (theirs, ours) => this.#identify(theirs, ours),
      onConnect: (localPort, source) => relay?.announce(localPort, source),
    });
    const ownPort = await proxy.listen(port).catch(async (error: unknown) => {
      await relay?.close();
      throw error;
    });
    this.#fronts.set(party, { proxy, relay, relayPort, port: ownPort, ports: new Map() });
    for (const user of users) await this.addUser(party, user);
  }

  /** Opens a separate port to `party` for a store that runs in this process. */
  async addUser(party: number | "pd", user: number): Promise<void> {
    const front = this.#get(party);
    if (party !== user) front.ports.set(user, await front.proxy.listen(0, user));
  }

  /** Sets the port on which a member itself listens; undefined: the member has ended. */
  aim(party: number | "pd", port: number | undefined): void {
    const { proxy, relay, relayPort } = this.#get(party);
    if (port !== undefined) relay?.aim(port);
    proxy.aim(port !== undefined && relay !== undefined ? relayPort : port);
    if (port === undefined) proxy.reset();
  }

  /** Returns the address that the member advertises. */
  address(party: number | "pd"): string {
    return addressOf(this.#get(party).port);
  }

  /** Returns the address at which store `from` reaches the member that advertises `address`. */
  route(from: number, address: string): string {
    for (const front of this.#fronts.values()) {
      const port = front.ports.get(from);
      if (addressOf(front.port) === address && port !== undefined) return addressOf(port);
    }
    return address;
  }

  /** Resets the open connections to a member from `source`, or from all parties. */
  reset(party: number | "pd", source?: Party): void {
    this.#get(party).proxy.reset(source);
  }

  async close(): Promise<void> {
    for (const { proxy, relay } of this.#fronts.values()) {
      await proxy.close();
      await relay?.close();
    }
  }

  #get(party: Party): Front {
    const front = this.#fronts.get(party);
    if (front === undefined) throw new RangeError(`no member ${party}`);
    return front;
  }

  #identify(theirPort: number, ourPort: number): Party {
    const pids = this.#deps.pids();
    if (pids.size === 0) return "clients";
    const owner = ownerOf(theirPort, ourPort, pids.keys());
    return owner === undefined ? "clients" : (pids.get(owner) ?? "clients");
  }
}
