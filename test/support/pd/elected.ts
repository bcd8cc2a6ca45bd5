/** Several PDs as processes on one etcd. Each reaches it through relays of its own, which can be cut. */
import { eventually } from "../eventually.js";
import { Cable } from "../net/cable.js";
import { Rutile } from "../process/rutile.js";
import { PdTestClient } from "./embedded.js";

export class ElectedPd {
  /** host:port; it changes with each start. */
  address = "";
  process!: Rutile;
  /** Leads to every member of etcd. */
  readonly cable = new Cable();
  private readonly etcd: string[] = [];

  constructor(
    readonly name: string,
    private readonly flags: readonly string[],
  ) {}

  async relayTo(etcd: string): Promise<void> {
    this.etcd.push(`127.0.0.1:${await this.cable.openTo(() => etcd)}`);
  }

  async start(): Promise<void> {
    const own = ["--name", this.name, "--client-urls", "127.0.0.1:0", "--etcd-endpoints", this.etcd.join()];
    this.process = new Rutile(["pd", ...own, ...this.flags]);
    this.address = (await this.process.ready()).pd as string;
  }

  async stop(): Promise<void> {
    await this.process?.kill();
    this.cable.close();
  }
}

export class ElectedPds {
  private constructor(readonly members: readonly ElectedPd[]) {}

  static async start(etcd: readonly string[], count = 3, flags: readonly string[] = []): Promise<ElectedPds> {
    const members = Array.from({ length: count }, (_, i) => new ElectedPd(`pd-${i + 1}`, flags));
    await Promise.all(
      members.map(async (member) => {
        for (const address of etcd) await member.relayTo(address);
        await member.start();
      }),
    );
    return new ElectedPds(members);
  }

  get endpoints(): string[] {
    return this.members.map(({ address }) => address);
  }

  /** Waits until a member other than `except` serves, and all others know it and each other. */
  async leader(except?: ElectedPd): Promise<ElectedPd> {
    const members = this.members.filter((member) => member !== except);
    const clients = members.map(({ address }) => new PdTestClient(address, 0n));
    const leaderOf = (client: PdTestClient) =>
      client.call("GetMembers", {}).then(
        (answer) => (answer.members.length >= members.length ? answer.leader?.name : undefined),
        () => undefined,
      );
    try {
      return await eventually("a leader of PD", async () => {
        const names = await Promise.all(clients.map(leaderOf));
        return members.find(({ name }) => names.every((named) => named === name));
      });
    } finally {
      for (const client of clients) client.close();
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop()));
  }
}
