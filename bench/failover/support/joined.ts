/** Hosts of `rutile start --host --join`: each is one process with a store and a PD, and runs its own etcd. */
import { join } from "node:path";
import { Meetings } from "../../../src/pd/membership/meetings.js";
import { type HostReport, NO_ROSTER } from "../../../src/pd/membership/rules/roster.js";
import { etcdPidOf, randomNetwork } from "../../../test/support/hosts/machines.js";
import { Host, type Program, THIS_PROGRAM } from "../../../test/support/procedures/host.js";
import { until } from "../../../test/support/procedures/site.js";
import { allStarted, Cluster, type ClusterOptions, HOSTS, putLeaderFirst } from "./cluster.js";

/** Belongs to no cluster and does not ask to join. A host answers with its own report, and changes nothing. */
const VISITOR: HostReport = {
  host: {
    ...{ id: "bench", name: "bench", address: "127.0.0.1:0", peerAddress: "127.0.0.1:0" },
    ...{ hasStore: false, storeAddress: "", keyMode: "", founds: false, memberId: "" },
    ...{ state: "up", seat: "none" },
  },
  ...{ roster: NO_ROSTER, leader: "", droppedMemberId: "", leadsEtcd: false },
};
const VISIT = { report: VISITOR, isJoining: false, isProbing: false };
const VISIT_TIMEOUT_MS = 2000;

/** Its addresses and its id are those of its store. */
class JoinedHost extends Host {
  constructor(
    readonly ip: string,
    private readonly founder: string,
    folder: string,
    program: Program,
  ) {
    super("store", ip, join(folder, ip), { ...program, env: { ...program.env, RUTILE_INSECURE: "1" } }, {});
  }

  get pdAddress(): string {
    return `${this.ip}:2379`;
  }

  override async ready(): Promise<void> {
    await super.ready();
    this.address = `${this.ip}:20160`;
  }

  /** A fault strikes etcd too. SIGTERM does not, as under systemd and Docker. */
  override signal(signal: NodeJS.Signals): void {
    const etcdPid = this.isRunning && signal !== "SIGTERM" ? etcdPidOf(this.pid) : undefined;
    if (etcdPid !== undefined) process.kill(etcdPid, signal);
    super.signal(signal);
  }

  protected override command(): string[] {
    const joins = this.ip === this.founder ? [] : ["--join", this.founder];
    return ["start", "--host", this.ip, ...joins];
  }
}

export class JoinedCluster extends Cluster {
  override readonly stores: JoinedHost[] = [];
  private readonly network = randomNetwork();
  private readonly meetings = new Meetings(undefined);

  /** It starts with `size` hosts. */
  constructor(
    options: ClusterOptions,
    private readonly size: number,
  ) {
    super(options);
  }

  override get endpoints(): string[] {
    return this.stores.map(({ pdAddress }) => pdAddress);
  }

  override async start(): Promise<void> {
    await this.addStore();
    await allStarted(Array.from({ length: this.size - 1 }, () => this.addStore()));
    if (this.size < HOSTS.length) return;
    await until("any host may fail", () => this.ctl("status").then(() => true));
    await this.gatherLeaders();
  }

  override async addStore(): Promise<Host> {
    const { network, options, stores } = this;
    const ip = `${network}${stores.length + 1}`;
    const host = new JoinedHost(ip, `${network}1`, this.dir, options.program ?? THIS_PROGRAM);
    stores.push(host);
    options.prepare?.(host, stores.length - 1);
    await host.start();
    await this.identify(host);
    return host;
  }

  /** Only a host can move the lead of its etcd, so the other two leaders go to that one. */
  override async gatherLeaders(): Promise<void> {
    if (this.stores.length === 1) return;
    await putLeaderFirst(this.stores, async (host) => (await this.reportOf(host)).leadsEtcd);
    await this.movePdTo(0);
    await this.gatherRegions();
  }

  async movePdTo(index: number): Promise<void> {
    await until(`host ${index + 1} leads PD`, async () => {
      const { host, leader } = await this.reportOf(this.stores[index] as JoinedHost);
      if (leader !== host.address) await this.ctl("member", "leader", "transfer", host.name);
      return leader === host.address;
    });
  }

  /** Waits until each host has a vote in etcd. */
  async seated(): Promise<void> {
    await until("all hosts vote", async () => {
      const reports = await Promise.all(this.stores.map((host) => this.reportOf(host)));
      return reports.every(({ host }) => host.seat === "voter");
    });
  }

  override close(): Promise<void> {
    this.meetings.close();
    return super.close();
  }

  private async reportOf({ pdAddress }: JoinedHost): Promise<HostReport> {
    const met = await this.meetings.meet(pdAddress, VISIT, VISIT_TIMEOUT_MS);
    if (!met.ok) throw new Error(met.error.text);
    return met.value.report;
  }
}
