/** A model of what PD knows and of the stores: one Region, whose replicas hold the numbers of writes. */
import { hostOf, ToolError } from "../../../src/base/index.js";
import { PEER_ROLE } from "../../../src/format/region/index.js";
import { type Verdict, verdictOf } from "../../../src/pd/tolerance/index.js";
import type { HostProcess } from "./process.js";
import { EPOCH_MS, ipOf } from "./world.js";

export interface StoreRecord {
  readonly id: number;
  readonly address: string;
  readonly state: "up" | "leaving" | "removed";
  /** The highest that the store has reported. */
  readonly generation?: number | undefined;
}

export interface PdData {
  readonly clusterId: string;
  readonly stores: readonly StoreRecord[];
  readonly lineage?: readonly string[];
}

export interface Replica {
  readonly storeId: number;
  writes: readonly number[];
  generation?: number;
  /** The ids of the Region's stores, and how often they have changed. Empty before it has a replica. */
  conf: {
    readonly voters: readonly number[];
    readonly learners: readonly number[];
    readonly version: number;
  };
}

/** What the leading PD of `process` sees and does. */
export class Leader {
  constructor(readonly process: HostProcess) {}

  get stores(): readonly StoreRecord[] {
    return this.process.data?.stores ?? [];
  }

  /** The stores that run and report to this PD. */
  get live(): HostProcess[] {
    const { box, data, world } = this.process;
    return world.running.filter((it) => {
      const store = this.stores.find(({ id }) => id === it.box.disk.replica?.storeId);
      const isOwn = store?.address === it.storeAddress && store.state !== "removed";
      const isNear = world.links(box.ip, it.box.ip, 2379);
      const { clusterId, epoch } = it.agent.report().roster;
      const ownEpoch = box.disk.file?.roster.epoch ?? 0;
      return isOwn && isNear && clusterId === data?.clusterId && epoch === ownEpoch;
    });
  }

  get conf(): Replica["conf"] {
    const confs = this.live.map((it) => replicaOf(it).conf);
    return confs.sort((a, b) => b.version - a.version)[0] ?? { voters: [], learners: [], version: 0 };
  }

  /** Returns the stores that a leader of the Region reaches; none without a majority. */
  group(): HostProcess[] {
    const { conf, live } = this;
    const votes = (it: HostProcess): boolean => conf.voters.includes(replicaOf(it).storeId);
    const groups = live
      .filter(votes)
      .map((leader) => live.filter((it) => this.process.world.links(leader.box.ip, it.box.ip, 20160)));
    return groups.find((group) => 2 * group.filter(votes).length > conf.voters.length) ?? [];
  }

  /** The writes that the Region serves. */
  get writes(): Set<number> {
    return new Set(this.group().flatMap((it) => replicaOf(it).writes));
  }

  /** Returns whether the write is acknowledged. */
  write(number: number): boolean {
    const group = this.group();
    this.replicate(group, this.conf, [number]);
    if (group.length > 0) this.process.world.onWrite(this, number);
    return group.length > 0;
  }

  setState(id: number, state: StoreRecord["state"]): void {
    const stores = this.stores.map((it) => (it.id === id ? { ...it, state } : it));
    this.process.saveStores(stores);
  }

  /** Gives the Region three voters, or fewer and a learner, and ends the stores that leave. */
  schedule(): void {
    const [group, { conf }] = [this.group(), this];
    if (group.length === 0) return;
    const isUp = (id: number): boolean => this.stores.some((it) => it.id === id && it.state === "up");
    const near = group.map((it) => replicaOf(it).storeId).filter(isUp);
    const kept = conf.voters.filter(isUp);
    const all = [...new Set([...kept, ...near])].slice(0, 3);
    const voters = all.length === 2 && kept.length < 2 ? all.slice(0, 1) : all;
    const learners = all.slice(voters.length);
    if (2 * voters.filter((id) => near.includes(id)).length <= voters.length) return;
    const isSame = `${voters}/${learners}` === `${conf.voters}/${conf.learners}`;
    this.replicate(group, isSame ? conf : { voters, learners, version: conf.version + 1 }, []);
    for (const { id, state } of this.stores) if (state === "leaving") this.setState(id, "removed");
  }

  /** As `unsafe remove-failed-stores`. `between` runs after the stores are buried. */
  giveUp(ids: readonly number[], isDryRun: boolean, between: () => void): string[] {
    const { conf, live } = this;
    const liveIds = live.map((it) => replicaOf(it).storeId);
    const alive = ids.find((id) => liveIds.includes(id));
    if (alive !== undefined) throw new ToolError(`store ${alive} is up and connected`);
    const away = this.stores.find(({ id, state }) => state !== "removed" && !ids.includes(id) && !liveIds.includes(id));
    if (away !== undefined) throw new ToolError(`the store at ${away.address} is away; start it`);
    if (live.length === 0) throw new ToolError("no store is left: start a new one first");
    const hasMajority = 2 * conf.voters.filter((id) => liveIds.includes(id)).length > conf.voters.length;
    if (!isDryRun) {
      for (const id of ids) this.setState(id, "removed");
      between();
      const voters = liveIds.slice(0, 1);
      if (!hasMajority) {
        this.replicate(live, { voters, learners: [], version: conf.version + 1000 }, []);
        this.process.world.onLoss(this);
      }
    }
    return hasMajority ? [] : ['keys ["", ""): writes that only failed stores had are lost'];
  }

  async verdict(): Promise<Verdict> {
    const { box, node, world } = this.process;
    const hosts = await this.process.hooks.facts(1);
    const { live } = this;
    // PD remembers a Region of which no replica reports.
    const away = this.stores.filter(
      (it) => it.state !== "removed" && !live.some((one) => replicaOf(one).storeId === it.id),
    );
    const conf =
      this.conf.voters.length > 0 ? this.conf : { voters: away.map(({ id }) => id), learners: [] as number[] };
    const group = this.group().map((it) => replicaOf(it).storeId);
    const peerOf = (id: number) => ({
      ...{ id, storeId: id, isWitness: false },
      role: conf.voters.includes(id) ? PEER_ROLE.voter : PEER_ROLE.learner,
    });
    const peers = [...conf.voters, ...conf.learners].map(peerOf);
    const bounds = { startKey: new Uint8Array(), endKey: new Uint8Array() };
    const region = {
      meta: { id: 1, ...bounds, confVer: 1, version: 1, peers },
      leader: peers.find(({ id }) => group.includes(id)),
      downPeers: [],
      pendingPeers: peers.filter(({ id }) => !group.includes(id)),
    } as unknown as Parameters<typeof verdictOf>[0]["regions"][number];
    const voters = (node?.etcd.voters ?? []).map(({ id, peerUrl }) => {
      const other = world.running.find((it) => it.node?.id === id && it.front === "voter");
      const isDown = other === undefined || !world.links(box.ip, other.box.ip, 2379);
      const obstacle = other?.node && !other.node.etcd.serves(other.node) ? "no etcd" : undefined;
      const host = other?.box.ip ?? ipOf(peerUrl);
      return {
        name: id,
        host,
        isDown,
        obstacle,
        isLeader: other === this.process,
        isLearner: false,
      };
    });
    const sole = { name: "pd", host: box.ip, isDown: false, isLeader: true };
    const stores = this.stores.filter(({ state }) => state !== "removed");
    return verdictOf({
      ...{ nowMs: EPOCH_MS + world.time.nowMs, regions: [region], replicasMax: 3, hosts },
      stores: stores.map(({ address, id, state }) => ({
        ...{ id, host: hostOf(address), isLeaving: state === "leaving", leaderless: new Set() },
        isDown: !live.some((it) => replicaOf(it).storeId === id),
      })),
      pds: node === undefined ? [sole] : voters,
      etcd: node && { isOwn: true, members: voters, endpoints: [], isNearQuota: false },
    });
  }

  private replicate(group: readonly HostProcess[], conf: Replica["conf"], more: number[]): void {
    const replicas = group.map(replicaOf);
    const holds = (it: Replica, { learners, voters }: Replica["conf"]): boolean =>
      voters.includes(it.storeId) || learners.includes(it.storeId);
    const [newest] = replicas
      .filter((it) => holds(it, it.conf))
      .sort((a, b) => b.conf.version - a.conf.version || b.writes.length - a.writes.length);
    const writes = more.length === 0 ? (newest?.writes ?? []) : [...(newest?.writes ?? []), ...more];
    for (const it of replicas) Object.assign(it, { conf, writes: holds(it, conf) ? writes : [] });
  }
}

export function replicaOf({ box }: HostProcess): Replica {
  return box.disk.replica as Replica;
}
