/** `rutile start` on a simulated machine: the product's agent, over models of etcd, PD, the store and the disk. */
import {
  ERROR_CODES,
  err,
  errorMessage,
  type Logger,
  NULL_LOGGER,
  ok,
  TikvError,
  utf8,
  utf8Decode,
} from "../../../src/base/index.js";
import type { ElectedPd, HostHooks, Pd, StandbyPd } from "../../../src/pd/index.js";
import { HostAgent, hostHooks } from "../../../src/pd/membership/index.js";
import type {
  Front,
  HostDisk,
  HostNetwork,
  HostPorts,
  HostSettings,
  PdFronts,
} from "../../../src/pd/membership/ports.js";
import { oldCopyError } from "../../../src/store/raftstore/shared/marks.js";
import { Scope } from "../backup/time.js";
import { Leader, type PdData, type StoreRecord } from "./data.js";
import { EtcdNode } from "./etcd.js";
import { type Box, EPOCH_MS, ipOf, type World } from "./world.js";

const DATA_KEY = "/rutile/data/model";
const POLL_MS = 500;
const decoded = new WeakMap<Uint8Array, PdData>();
const never = <T>(): Promise<T> => new Promise(() => {});

function dataOf(bytes: Uint8Array | undefined): PdData | undefined {
  if (bytes !== undefined && !decoded.has(bytes)) decoded.set(bytes, JSON.parse(utf8Decode(bytes)));
  return bytes && decoded.get(bytes);
}

export class HostProcess {
  readonly scope: Scope;
  readonly agent: HostAgent;
  readonly hooks: HostHooks;
  front: "sole" | "standby" | "voter" | undefined;
  node: EtcdNode | undefined;
  name = "";
  /** Empty until its store runs. */
  storeAddress = "";
  /** Its last warning, and when that came. */
  warning = { text: "", atMs: 0 };
  private readonly stopping = new AbortController();

  constructor(
    readonly world: World,
    readonly box: Box,
  ) {
    const { time } = world;
    this.scope = new Scope(time);
    const warn: Logger["warn"] = (message, fields) => {
      const text = `${message}: ${JSON.stringify(fields)}`;
      if (text !== this.warning.text) {
        world.say(`  ${box.ip} warns: ${text}`);
        world.onAdvice(box, text);
      }
      this.warning = { text, atMs: time.nowMs };
    };
    const deps = {
      clock: { nowMs: () => this.wallMs, monotonicMs: () => time.nowMs, turnMs: () => time.nowMs },
      logger: { ...NULL_LOGGER, info: () => {}, warn, error: warn },
      signal: this.stopping.signal,
      onFatal: (error: unknown) => this.exit(error),
    };
    const ports = this.ports();
    this.agent = new HostAgent(this.settings(), ports, deps);
    this.hooks = hostHooks(this.agent, undefined, { ...deps, ...ports });
    box.process = this;
    box.lastError = "";
    this.agent.start().then(() => this.runStore(), deps.onFatal);
  }

  get wallMs(): number {
    return EPOCH_MS + this.world.time.nowMs + this.box.clockAheadMs;
  }

  get leads(): boolean {
    const { front, node } = this;
    return front === "sole" || (front === "voter" && node?.etcd.pd === this && node.etcd.serves(node));
  }

  get data(): PdData | undefined {
    if (this.front === "sole") return this.box.disk.pd;
    return dataOf(this.node?.etcd.state.pairs.get(DATA_KEY)?.value);
  }

  /** Whether its PD would take or keep the lease. */
  get mayLead(): boolean {
    const { front, node } = this;
    const hasEtcd = front === "voter" && node?.etcd.serves(node) === true;
    return hasEtcd && this.data !== undefined && this.hooks.mayLead();
  }

  /** The leading PD to which its port passes requests on. */
  get leader(): HostProcess | undefined {
    if (this.leads) return this;
    const leader = this.world.at(this.agent.report().leader);
    return leader?.leads && this.world.links(this.box.ip, leader.box.ip, 2379) ? leader : undefined;
  }

  saveStores(stores: readonly StoreRecord[]): void {
    this.save({ stores });
  }

  save(change: Partial<PdData>): void {
    const data = { ...(this.data as PdData), ...change };
    if (this.front === "sole") this.box.disk.pd = data;
    else this.node?.etcd.put([[DATA_KEY, utf8(JSON.stringify(data))]]);
  }

  kill(): void {
    if (this.box.process !== this) return;
    this.box.process = this.front = undefined;
    this.scope.end();
    this.stopping.abort();
    void this.node?.stop();
  }

  private exit(error: unknown): void {
    if (this.box.process !== this) return;
    if (!(error instanceof TikvError)) this.world.fail(`a crash: ${(error as Error).stack}`);
    const code = error instanceof TikvError ? error.code : "";
    this.box.lastError = `${code}: ${errorMessage(error)}`;
    this.world.say(`  ${this.box.ip} exits: ${this.box.lastError}`);
    // Each must be safe by itself: a log may show only the message.
    for (const text of error instanceof TikvError ? [error.message, ERROR_CODES[error.code].remedy] : [])
      this.world.onAdvice(this.box, text);
    this.world.onExit(this.box, code);
    this.kill();
  }

  private async runStore(): Promise<void> {
    const { box, world } = this;
    const address = `${box.ip}:20160`;
    for (; ; await this.scope.sleep(POLL_MS)) {
      const { leader } = this;
      if (leader === undefined) continue;
      const { stores } = new Leader(leader);
      const id = box.disk.replica?.storeId ?? world.next();
      const known = stores.find((it) => it.id === id);
      // Its store was removed, and PD goes on alone.
      if (known?.state === "removed") return;
      if ((known?.generation ?? 0) > (box.disk.replica?.generation ?? 0))
        return this.exit(oldCopyError(id, "PD has seen a later generation"));
      const holder = stores.find((it) => it.address === address && it.id !== id);
      if (holder !== undefined && holder.state !== "removed" && known === undefined) continue;
      const voters = stores.length === 0 ? [id] : [];
      box.disk.replica ??= {
        storeId: id,
        writes: [],
        conf: { voters, learners: [], version: voters.length },
      };
      const rest = stores.filter((it) => it !== known);
      leader.saveStores([{ ...known, id, address, state: known?.state ?? "up" }, ...rest]);
      this.storeAddress = address;
      return this.agent.setStore(address, "V1");
    }
  }

  private settings(): HostSettings {
    const { disk, ip, join } = this.box;
    return {
      ...{
        dir: "data",
        name: `pd-${ip}`,
        hasStore: true,
        mayBeKnown: true,
        forcesNewCluster: false,
      },
      ...{ join, initialMembers: new Map(), whyNotKeyMode: () => undefined },
      hasOwnCluster: disk.pd !== undefined && disk.file === undefined,
      ...{ peerListen: { host: ip, port: 2380 }, peerAdvertised: { host: ip, port: 0 } },
      ...{ etcdProgram: "etcd", leaseMs: 1500, tls: undefined },
    };
  }

  private ports(): HostPorts {
    const { box, scope, world } = this;
    return {
      fronts: this.fronts(),
      disk: this.disk(),
      network: this.network(),
      etcd: {
        minor: box.etcdMinor,
        find: async () => box.etcdMinor,
        peerPort: async () => 2380,
        start: async (order) => {
          await scope.sleep(100);
          const node = new EtcdNode(this, order);
          this.node = node;
          return node;
        },
      },
      sleep: (ms) => scope.sleep(Math.max(ms, 100)),
      newId: () => `${world.prng.below(1e9)}`,
    };
  }

  private disk(): HostDisk {
    const { disk } = this.box;
    const whileAlive = (write: () => unknown): void => void (this.box.process === this && write());
    return {
      readFile: () => disk.file,
      writeFile: (file) => whileAlive(() => (disk.file = file)),
      readConflict: () => disk.conflict,
      writeConflict: (text) => whileAlive(() => (disk.conflict = text)),
      noteCluster: () => {},
      folderOf: (epoch) => `etcd-${epoch}`,
      hasMember: (epoch) => disk.folders.has(epoch),
      wipeMember: (epoch) => whileAlive(() => disk.folders.delete(epoch)),
      readMembers: (epoch) => {
        const state = disk.folders.get(epoch)?.state;
        return state && { ...state, clusterMinor: state.minor };
      },
      readCopy: (epoch) => {
        const pairs = disk.folders.get(epoch)?.state?.pairs ?? [];
        return new Map([...pairs].map(([key, { value }]) => [key, value]));
      },
    };
  }

  private network(): HostNetwork {
    const { box, scope, world } = this;
    const reached = (address: string): HostProcess | undefined =>
      world.links(box.ip, ipOf(address), Number(address.split(":")[1])) ? world.at(address) : undefined;
    return {
      meet: (address, call, timeoutMs) =>
        new Promise((resolve) => {
          const fail = (): void => resolve(err({ text: `${address}: no answer`, isFinal: false }));
          const other = reached(address);
          if (box.process !== this) return;
          // A machine that is on refuses at once.
          const isOn = world.boxes.some((it) => it.address === address && !it.isGone);
          const isRefused = other?.front === undefined && isOn && world.links(box.ip, ipOf(address), 2379);
          if (isRefused) return fail();
          const cancel = scope.after(timeoutMs, fail);
          if (other?.front === undefined) return;
          const receiving = Promise.resolve().then(() => (other.front ? other.agent.receive(call) : never<never>()));
          receiving.then((meeting) => {
            cancel();
            resolve(ok(meeting));
          }, fail);
        }),
      reaches: async (role, address, timeoutMs) => {
        const other = reached(address);
        if (role === "store" ? other?.storeAddress : other?.node?.etcd.nodes.has(other.node)) return true;
        await scope.sleep(timeoutMs);
        return false;
      },
      keepOnly: () => {},
      close: () => {},
    };
  }

  private fronts(): PdFronts {
    const { box, scope, world } = this;
    const open = <P extends Pd>(kind: HostProcess["front"], start: () => Promise<Partial<P>>): Front<P> => ({
      started: scope.sleep(100).then(async () => {
        this.front = kind;
        return {
          address: box.address,
          clientUrls: [`http://${box.address}`],
          ...(await start()),
        } as unknown as P;
      }),
      stop: async () => {
        await scope.sleep(100);
        this.front = undefined;
      },
    });
    const lineage = (): bigint[] => (this.data?.lineage ?? []).map(BigInt);
    const leaderAddress = (): string | undefined => {
      const { node } = this;
      return node?.etcd.serves(node) ? node.etcd.pd?.box.address : undefined;
    };
    return {
      sole: () =>
        open<Pd>("sole", async () => {
          const clusterId = `${(BigInt(Math.floor(this.wallMs / 1000)) << 32n) + BigInt(world.next())}`;
          if (box.disk.pd === undefined) world.say(`  ${box.ip} founds cluster ${clusterId}`);
          box.disk.pd ??= { clusterId, stores: [] };
          return { clusterId: BigInt(box.disk.pd.clusterId), lineage };
        }),
      standby: () => open<StandbyPd>("standby", async () => ({ follow: () => {} })),
      voter: (_, name) =>
        open<ElectedPd>("voter", async () => {
          this.name = name;
          while (this.front === "voter" && leaderAddress() === undefined) await scope.sleep(POLL_MS);
          const resign = async (successor: string): Promise<void> =>
            void (this.node && Object.assign(this.node.etcd, { pd: undefined, successor }));
          const clusterId = BigInt(this.data?.clusterId ?? 0);
          return {
            clusterId,
            lineage,
            leads: () => this.leads,
            leaderAddress,
            stretchedMs: () => 0,
            memberNames: () => [],
            changeConfig: async () => undefined,
            resign,
          };
        }),
      move: async () => this.node?.api.putAll([[DATA_KEY, utf8(JSON.stringify(box.disk.pd))]]),
    };
  }
}
