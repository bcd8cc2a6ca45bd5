/** A proxy in front of a scripted server. Pulled, it accepts connections and passes nothing, as a frozen host. */

import { socketAddress } from "../../../src/rpc/tls/index.js";
import { Network } from "../../../src/testing/network.js";
import { TcpProxy } from "../../../src/testing/proxy/tcp.js";

export class Cable {
  address = "";
  private readonly network = new Network();
  private readonly proxy = new TcpProxy({
    party: 0,
    network: this.network,
    identify: () => "clients",
  });

  static async to(target: string): Promise<Cable> {
    const cable = new Cable();
    cable.aim(target);
    cable.address = `127.0.0.1:${await cable.proxy.listen(0)}`;
    return cable;
  }

  /** Leads new connections to `target`, as a changed name does. */
  aim(target: string): void {
    this.proxy.aim(socketAddress(target).port);
  }

  pull(): void {
    this.network.link("clients", 0).set({ cut: true });
    this.network.link(0, "clients").set({ cut: true });
  }

  plug(): void {
    this.network.heal();
  }

  close(): Promise<void> {
    return this.proxy.close();
  }
}
