/** Several PDs as processes on one etcd. Each reaches it through relays of its own, which can be cut. */
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { eventually } from "../eventually.js";
import { Rutile } from "../process/rutile.js";
import { PdTestClient } from "./embedded.js";

export class ElectedPd {
  /** host:port; it changes with each start. */
  address = "";
  process!: Rutile;
  private isCut = false;
  private readonly relays: Server[] = [];
  private readonly sockets = new Set<Socket>();

  constructor(
    readonly name: string,
    private readonly flags: readonly string[],
  ) {}

  async relayTo(etcd: string): Promise<void> {
    const relay = createServer({ noDelay: true }, (near) => {
      const far = connect({ port: Number(etcd.split(":")[1]), host: "127.0.0.1", noDelay: true });
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        this.sockets.add(from);
        from.on("data", (chunk) => to.write(chunk)).on("error", () => {});
        from.on("close", () => {
          this.sockets.delete(from);
          to.destroy();
        });
        if (this.isCut) from.pause();
      }
    });
    this.relays.push(relay);
    await new Promise<void>((resolve) => relay.listen(0, "127.0.0.1", resolve));
  }

  async start(): Promise<void> {
    const etcd = this.relays.map((relay) => `127.0.0.1:${(relay.address() as AddressInfo).port}`);
    const own = ["--name", this.name, "--client-urls", "127.0.0.1:0", "--etcd-endpoints", etcd.join()];
    this.process = new Rutile(["pd", ...own, ...this.flags]);
    this.address = (await this.process.ready()).pd as string;
  }

  /** Holds back all bytes between this PD and etcd; they arrive late, once it is healed. */
  cut(isCut: boolean): void {
    this.isCut = isCut;
    for (const socket of this.sockets) socket[isCut ? "pause" : "resume"]();
  }

  async stop(): Promise<void> {
    await this.process?.kill();
    for (const socket of this.sockets) socket.destroy();
    for (const relay of this.relays) relay.close();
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
