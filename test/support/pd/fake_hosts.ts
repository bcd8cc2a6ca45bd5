/** Fake clusters of `rutile start`, whose hosts have several stores, with the law that no step may break. */
import * as assert from "uvu/assert";
import { GROUP_LABEL, PEER_ROLE, type Region } from "../../../src/format/region/index.js";
import { isLearner, isLeaving, isRemoved } from "../../../src/pd/core/index.js";
import { type FakeOptions, PdFakeCluster } from "./fake_cluster.js";

const LIMIT_MS = 3_600_000;

export interface HostsOptions extends FakeOptions {
  /** Further stores are started with `rutile store`, and not by `--stores`: only their addresses tell their hosts. */
  readonly isByHand?: boolean;
}

export class HostsCluster extends PdFakeCluster {
  /** The hosts of the stores, in the order in which they have joined. */
  private readonly hosts: string[];
  private readonly isByHand: boolean;
  /** The first store of each host. */
  private readonly firsts = new Map<string, number>();

  /** By default PD knows no hosts, as with an external etcd, unless the stores are started by hand. */
  constructor({ isByHand = false, ...options }: HostsOptions) {
    const hosts: string[] = [];
    super({
      hasMachinePerHost: () => isByHand,
      addressOf: (id) => `${hosts.at(-1)}:${id}`,
      ...options,
      config: { storeLimitAddPerMinute: 120, storeLimitRemovePerMinute: 120, avoidTwoVoters: true, ...options.config },
    });
    [this.hosts, this.isByHand] = [hosts, isByHand];
    this.onChange = ({ meta }, before) => {
      const most = Math.max(1, this.votesOfOneHost(before));
      assert.ok(this.votesOfOneHost(meta) <= most, `a host gets a further vote in region ${meta.id}`);
    };
  }

  /** Starts a store on the first of `hosts`, a letter for each store, with some regions. Then the others join. */
  async found(hosts: string, regions = 12): Promise<this> {
    this.hosts.push(hosts.charAt(0));
    this.firsts.set(hosts.charAt(0), await this.bootstrap());
    await this.splitInto(regions, 90n);
    await this.add(hosts.slice(1));
    return this;
  }

  async add(hosts: string): Promise<void> {
    for (const host of hosts) {
      const isFirst = this.isByHand || this.storesOn(host).length === 0;
      this.hosts.push(host);
      const id = await this.join(isFirst ? {} : { [GROUP_LABEL]: `${this.firsts.get(host)}` });
      if (isFirst) this.firsts.set(host, id);
    }
  }

  hostOf(storeId: number): string {
    return this.hosts[[...this.stores.keys()].indexOf(storeId)] as string;
  }

  /** Returns the stores of a host, or of all, that are not being removed. */
  storesOn(host?: string): number[] {
    const staying = this.pd.basic.getStores().flatMap(({ meta }) => (isLeaving(meta) ? [] : [meta.id]));
    return staying.filter((id) => host === undefined || this.hostOf(id) === host);
  }

  /** The different sets of replicas that regions have: "Ab" is a voter on host a and a learner on host b. */
  get shapes(): string {
    const all = [...this.regions.values()].map(({ meta }) =>
      meta.peers.map((peer) => (isLearner(peer) ? this.hostOf(peer.storeId) : this.hostOf(peer.storeId).toUpperCase())),
    );
    return [...new Set(all.map((peers) => peers.sort().join("")))].sort().join(" ");
  }

  /** Waits until PD has changed no replica for a minute, and returns the shapes. */
  async rest(): Promise<string> {
    const endMs = this.nowMs + LIMIT_MS;
    for (let before = this.orders.length; this.nowMs < endMs; before = this.orders.length) {
      await this.run(60_000);
      if (this.orders.slice(before).every(({ changePeers }) => changePeers === undefined)) return this.shapes;
    }
    throw new Error(`replicas do not come to rest: ${this.shapes}`);
  }

  /** Removes stores, and waits until they are tombstones. */
  async remove(ids: readonly number[], shrinks: boolean): Promise<void> {
    for (const id of ids) assert.is((await this.pd.removeStore(id, { shrinks }))?.message, undefined);
    const isGone = (id: number): boolean =>
      this.pd.basic.getStores().some(({ meta }) => meta.id === id && isRemoved(meta));
    await this.until(LIMIT_MS, "tombstones", () => ids.every(isGone));
  }

  /** Counts in the configuration that a joint state leads to. */
  private votesOfOneHost({ peers }: Region): number {
    const voting = peers.filter(({ role }) => role === PEER_ROLE.voter || role === PEER_ROLE.incomingVoter);
    const byHost = Map.groupBy(voting, ({ storeId }) => this.hostOf(storeId));
    return Math.max(...byHost.values().map(({ length }) => length));
  }
}
