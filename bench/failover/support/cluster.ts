/** Three hosts with a store, a PD and a member of etcd each: real processes with default settings. */
import { join } from "node:path";
import { EMPTY_BYTES } from "../../../src/base/index.js";
import { keyFromRaw } from "../../../src/format/codec/index.js";
import { PEER_ROLE } from "../../../src/format/region/index.js";
import { type LocatedRegion, PdClient } from "../../../src/pd_client/index.js";
import { runCtl } from "../../../test/support/client/ctl.js";
import { scrape } from "../../../test/support/metrics/page.js";
import { Cable } from "../../../test/support/net/cable.js";
import { callersAmong } from "../../../test/support/net/callers.js";
import { Host, type Program, type Settings, THIS_PROGRAM } from "../../../test/support/procedures/host.js";
import { until } from "../../../test/support/procedures/site.js";
import { tmpDir } from "../../../test/support/tmp.js";
import { growRegions } from "../../cluster/pd_delay.js";
import { EtcdMember } from "./etcd_member.js";

export type Member = Host | EtcdMember;

export interface ClusterOptions {
  /** Default: this build. */
  readonly program?: Program;
  /** Whether all connections go through `cable`. */
  readonly hasCable?: boolean;
  /** One PD with a directory takes the place of three PDs and etcd. */
  readonly hasSinglePd?: boolean;
  /** May change the program or the settings of a store before its first start. */
  readonly prepare?: (store: Host, index: number) => void;
}

export const HOSTS = [0, 1, 2] as const;
const BALANCER = "balance-leader-scheduler";
const DAY_SECONDS = 86_400;
const ASLEEP_SHARE = 0.95;
const HIBERNATED = 'tikv_raftstore_hibernated_peer_state{state="hibernated"}';

/** Waits for all starts also if one fails, so that no process appears after the cluster's end. */
export async function allStarted(starts: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(starts);
  await Promise.all(starts);
}

export async function putLeaderFirst<T>(members: T[], leads: (member: T) => boolean | Promise<boolean>): Promise<void> {
  const at = await until("a leader", async () => {
    const index = (await Promise.all(members.map(leads))).indexOf(true);
    return index >= 0 && index;
  });
  members.unshift(...members.splice(at, 1));
}

export class Cluster {
  readonly cable = new Cable();
  readonly etcds: EtcdMember[] = [];
  readonly pds: Host[] = [];
  readonly stores: Host[] = [];
  readonly dir = tmpDir("failover");
  private readonly memberAtPort = new Map<number, Member>();
  private readonly proxies = new Map<Member, string>();
  private pd_: PdClient | undefined;

  constructor(protected readonly options: ClusterOptions = {}) {}

  get pd(): PdClient {
    this.pd_ ??= new PdClient({ endpoints: this.endpoints });
    return this.pd_;
  }

  get endpoints(): string[] {
    return this.pds.map((pd) => this.addressOf(pd));
  }

  /** The ends of processes that nobody has caused. */
  get deaths(): string[] {
    return [...this.pds, ...this.stores].flatMap(({ deaths }) => deaths);
  }

  /** Returns where others reach a member. */
  addressOf(member: Member): string {
    return this.proxies.get(member) ?? member.address;
  }

  /** Returns the members of a host, in the order in which it shuts them down. */
  host(index: number): Member[] {
    return [this.stores[index], this.pds[index], this.etcds[index]].filter((it) => it !== undefined);
  }

  /** The leaders come first in each list of endpoints, which makes their loss the worst one. */
  async start(): Promise<void> {
    if (this.options.hasSinglePd) await this.addPd();
    else {
      await this.startEtcd();
      await allStarted(HOSTS.map(() => this.addPd()));
      await this.findLeadingPd();
    }
    await this.addStore();
    await allStarted([this.addStore(), this.addStore()]);
    await this.replicated();
  }

  async addStore(): Promise<Host> {
    const store = this.newHost("store", this.stores, {
      "pd.endpoints": JSON.stringify(this.endpoints),
    });
    this.options.prepare?.(store, this.stores.length - 1);
    await this.launch(store, "server.advertise-addr", "");
    await this.identify(store);
    return store;
  }

  /** Splits the only Region into `count`. The first store leads them all until `balance`. */
  async split(count: number): Promise<void> {
    await this.holdLeaders();
    await growRegions({ pd: this.endpoints[0] as string }, count - 1, keyFromRaw);
    await until(`${count} Regions`, async () => (await this.regions()).length >= count);
  }

  /** Keeps PD from balancing leaders until `balance`. */
  async holdLeaders(): Promise<void> {
    await this.ctl("scheduler", "pause", BALANCER, DAY_SECONDS);
  }

  async balance(): Promise<void> {
    await this.ctl("scheduler", "resume", BALANCER);
  }

  /** Gives the first host all three leaders. Members share nothing, so any three can form a host. */
  async gatherLeaders(): Promise<void> {
    await this.findLeadingEtcd();
    await this.findLeadingPd();
    await this.gatherRegions();
  }

  async gatherRegions(): Promise<void> {
    await until("the first store leads", async () => {
      const first = this.stores[0] as Host;
      const others = (await this.regions()).filter(({ leader }) => leader?.storeId !== first.id);
      for (const { id } of others) await this.ctl("operator", "add", "transfer-leader", id, first.id);
      return others.length === 0;
    });
  }

  /** Loses, for good, the bytes for which `isLost` holds. A client is undefined. */
  cut(isLost: (from: Member | undefined, to: Member | undefined) => boolean): Promise<void> {
    const { members } = this;
    const callerOf = callersAmong(members.map(({ pid }) => pid as number));
    return this.cable.cut(async (connection) => {
      const callerPid = await callerOf(connection);
      const caller = members.find(({ pid }) => pid === callerPid);
      const callee = this.memberAtPort.get(connection.port);
      return { losesRequests: isLost(caller, callee), losesAnswers: isLost(callee, caller) };
    });
  }

  regions(): Promise<readonly LocatedRegion[]> {
    return until("PD lists the Regions", async () => {
      const all = await this.pd.scanRegions(EMPTY_BYTES, EMPTY_BYTES, 0);
      return all.ok && all.value.length > 0 && all.value;
    });
  }

  /** Returns the sum of a metric over the stores. */
  async metric(name: string): Promise<number> {
    const pages = await Promise.all(this.stores.map(({ status }) => scrape(status)));
    return pages.reduce((sum, page) => sum + page.get(name), 0);
  }

  async sleepingRegions(): Promise<number> {
    return Math.floor((await this.metric(HIBERNATED)) / HOSTS.length);
  }

  /** Waits until nearly all of `count` Regions sleep. */
  async asleep(count: number): Promise<void> {
    await until("the Regions sleep", async () => (await this.sleepingRegions()) >= count * ASLEEP_SHARE);
  }

  async ctl(...args: (string | number)[]): Promise<void> {
    const { code, error } = await runCtl("--pd", this.endpoints.join(), ...args.map(String));
    if (code !== 0) throw new Error(`ctl ${args.join(" ")}: ${error}`);
  }

  async close(): Promise<void> {
    this.pd_?.close();
    this.cable.close();
    await Promise.all(this.members.map((member) => member.kill()));
  }

  protected async identify(store: Host): Promise<void> {
    store.id = await until("PD knows the store", async () => {
      const all = await this.pd.getAllStores();
      return all.ok && all.value.find(({ address }) => address === this.addressOf(store))?.id;
    });
  }

  private get members(): Member[] {
    return [...this.stores, ...this.pds, ...this.etcds];
  }

  async replicated(): Promise<void> {
    await until("three voters", async () =>
      (await this.regions()).every(
        ({ peers }) => peers.filter(({ role }) => role === PEER_ROLE.voter).length === HOSTS.length,
      ),
    );
  }

  private async startEtcd(): Promise<void> {
    for (const index of HOSTS) {
      const member = new EtcdMember(`etcd-${index + 1}`, this.dir, this.etcds);
      this.etcds.push(member);
      if (!this.options.hasCable) continue;
      this.memberAtPort.set(await member.routePeers(this.cable), member);
      await this.route(member);
    }
    await allStarted(this.etcds.map((member) => member.start()));
    await this.findLeadingEtcd();
  }

  private findLeadingEtcd(): Promise<void> {
    return putLeaderFirst(this.etcds, async (it) => (await it.metric("etcd_server_is_leader")) === 1);
  }

  private findLeadingPd(): Promise<void> {
    return putLeaderFirst(this.pds, async ({ address, name }) => {
      const answer = await fetch(`http://${address}/pd/api/v1/leader`);
      return ((await answer.json()) as { name?: string }).name === name;
    });
  }

  private addPd(): Promise<void> {
    const endpoints = JSON.stringify(this.etcds.map((member) => this.addressOf(member)));
    const pd = this.newHost("pd", this.pds, { "etcd.endpoints": endpoints });
    return this.launch(pd, "advertise-client-urls", "http://");
  }

  private newHost(role: Host["role"], all: Host[], settings: Settings): Host {
    const name = `${role}-${all.length + 1}`;
    const host = new Host(role, name, join(this.dir, name), this.options.program ?? THIS_PROGRAM, settings);
    all.push(host);
    return host;
  }

  private async launch(host: Host, advertiseKey: string, scheme: string): Promise<void> {
    if (this.options.hasCable) host.settings[advertiseKey] = `"${scheme}${await this.route(host)}"`;
    await host.start();
  }

  private async route(member: Member): Promise<string> {
    const port = await this.cable.openTo(() => member.address);
    this.memberAtPort.set(port, member);
    this.proxies.set(member, `127.0.0.1:${port}`);
    return this.addressOf(member);
  }
}
