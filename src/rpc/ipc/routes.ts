/** Routes the connections of this thread's clients to the current owner of a directory. */
import type { Socket } from "node:net";
import { isPortless, routePortless } from "../tls/index.js";
import type { Owner, Service } from "./handshake.js";
import type { Entry } from "./ipc_client.js";

export class OwnerRoutes {
  /** By PD's address, which is new with each owner. Clients may still hold the former ones. */
  private readonly removals = new Map<string, () => void>();
  private readonly sockets = new Set<Socket>();

  constructor(private readonly enter: (service: Service) => Promise<Entry>) {}

  /** Returns the owner, whose addresses work from then on. */
  async owner(): Promise<Owner> {
    const { owner, socket } = await this.connect("hello");
    socket.destroy();
    return owner;
  }

  close(): void {
    for (const remove of this.removals.values()) remove();
    for (const socket of this.sockets) socket.destroy();
  }

  private async connect(service: Service): Promise<Entry> {
    const entry = await this.enter(service);
    const { owner, socket } = entry;
    this.sockets.add(socket.once("close", () => this.sockets.delete(socket)));
    if (isPortless(owner.pdAddress) && !this.removals.has(owner.pdAddress)) {
      const route = async (role: Service): Promise<Socket> => (await this.connect(role)).socket;
      this.removals.set(owner.pdAddress, routePortless(owner.pdAddress, route));
    }
    return entry;
  }
}
