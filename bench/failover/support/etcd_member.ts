/** A member of etcd with default timers that keeps its directory and its address over restarts. */
import { once } from "node:events";
import { join } from "node:path";
import { scrape } from "../../../test/support/metrics/page.js";
import type { Cable } from "../../../test/support/net/cable.js";
import { type EtcdProcess, spawnEtcd } from "../../../test/support/pd/etcd_process.js";

// Each member listens for the end of this process, and clusters run side by side.
process.setMaxListeners(0);

export class EtcdMember {
  address = "127.0.0.1:0";
  private process: EtcdProcess | undefined;
  /** Members listen for each other at socket files, which need no free ports. */
  private readonly socketFile: string;
  private peerUrl: string;

  /** `all` are the members of its cluster by the time it starts. */
  constructor(
    private readonly name: string,
    private readonly folder: string,
    private readonly all: readonly EtcdMember[],
  ) {
    this.socketFile = `127.0.0.1:${all.length + 1}`;
    this.peerUrl = `unix://${this.socketFile}`;
  }

  get pid(): number | undefined {
    return this.process?.child.pid;
  }

  /** Lets the other members reach it through a proxy, whose port it returns. */
  async routePeers(cable: Cable): Promise<number> {
    const port = await cable.openTo(() => join(this.folder, this.socketFile));
    this.peerUrl = `http://127.0.0.1:${port}`;
    return port;
  }

  async start(): Promise<void> {
    this.process = await spawnEtcd(join(this.folder, this.name), [
      ...["--name", this.name, "--listen-client-urls", `http://${this.address}`],
      ...["--listen-peer-urls", `unix://${this.socketFile}`],
      ...["--initial-advertise-peer-urls", this.peerUrl],
      ...["--initial-cluster", this.all.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()],
    ]);
    this.address = this.process.address;
  }

  async metric(name: string): Promise<number> {
    return (await scrape(this.address)).get(name);
  }

  signal(signal: NodeJS.Signals): void {
    this.process?.child.kill(signal);
  }

  async stop(): Promise<void> {
    if (this.process?.child.kill("SIGTERM")) await once(this.process.child, "close");
    await this.kill();
  }

  async kill(): Promise<void> {
    await this.process?.stop();
  }
}
