/** Loads by go-ycsb, an ordinary client: on Rutile, on etcd, and on a store that does nothing. */
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { buildYcsb } from "../../../test/support/interop.js";
import type { Rutile } from "../../../test/support/process/rutile.js";
import { startCluster } from "../../cluster/stores.js";
import { BINDINGS, type GoalOptions, programOf } from "../../goals/options.js";
import type { Load, Peer, Sample, Side } from "../../goals/rows.js";
import { Servers, startBuild } from "../../goals/servers.js";
import { startEtcd } from "../../server/support/etcd.js";
import {
  ANY_CORE,
  Child,
  LOADER_CORE,
  mainThreadUs,
  pinned,
  SERVER_CORE,
  startNode,
  usageOf,
} from "../../server/support/processes.js";

/** YCSB's core workloads. */
export const WORKLOADS = {
  a: ["readproportion=0.5", "updateproportion=0.5"],
  b: ["readproportion=0.95", "updateproportion=0.05"],
  c: ["readproportion=1"],
  d: ["readproportion=0.95", "insertproportion=0.05", "requestdistribution=latest"],
  e: ["scanproportion=0.95", "insertproportion=0.05", "maxscanlength=10"],
  f: ["readproportion=0.5", "readmodifywriteproportion=0.5"],
} as const;

/** How go-ycsb uses a store. Its transactions commit in one phase, unless it is told otherwise. */
const APIS = {
  raw: ["tikv.type=raw"],
  txn: ["tikv.type=txn"],
  "2pc": ["tikv.type=txn", "tikv.one_pc=false", "tikv.async_commit=false"],
} as const;

const SHARED = [
  "fieldcount=1",
  "fieldlength=100",
  "readproportion=0",
  "updateproportion=0",
  "requestdistribution=zipfian",
];
const THREADS = 64;
/** Key numbers that are set aside for one round of inserts. */
const INSERTS_MAX = 100_000_000;
/** The warm-up of inserts lasts as long as so many rounds: code that runs once for a batch gets hot late. */
const INSERT_WARM_UP_ROUNDS = 5;
const FLOOR = fileURLToPath(new URL("./floor.js", import.meta.url));

export interface YcsbLoad {
  readonly api: keyof typeof APIS;
  readonly workload: keyof typeof WORKLOADS | "insert";
  readonly threads?: number;
  readonly peers?: readonly Peer[];
  /** Whether three members serve it. They and the client run on any core. */
  readonly isReplicated?: boolean;
}

interface Server {
  readonly driver: "tikv" | "etcd";
  /** The property that tells the driver where to connect. */
  readonly address: string;
  readonly pids: readonly (number | undefined)[];
  readonly isReplicated?: boolean;
  hasRecords: boolean;
  stop(): Promise<unknown>;
}

/** The last line of ycsb/main.go. */
interface Result {
  readonly seconds: number;
  readonly clientUs: number;
  readonly done: number;
  readonly failed: number;
  readonly p50Us: number;
  readonly p99Us: number;
}

async function serverOf(node: Rutile): Promise<Server> {
  const address = `tikv.pd=${(await node.ready()).pd}`;
  const stop = () => node.stop();
  return { driver: "tikv", address, pids: [node.child.pid], hasRecords: false, stop };
}

/** The client finds the floor through a real PD, whose store advertises the floor's address. */
async function startFloor(): Promise<Server> {
  const child = pinned(SERVER_CORE, process.execPath, [FLOOR]);
  const floor = new Child(child);
  const { port } = await floor.read<{ port: number }>();
  const pd = await serverOf(startNode(["--advertise-addr", `127.0.0.1:${port}`]));
  const stop = () => Promise.all([pd.stop(), floor.stop()]);
  return { ...pd, pids: [child.pid, ...pd.pids], hasRecords: true, stop };
}

async function startServer(side: Side): Promise<Server> {
  if (side.build !== undefined) return serverOf(startBuild(side.build, side.name));
  if (side.name === "floor") return startFloor();
  return etcdServer(1);
}

async function etcdServer(members: number): Promise<Server> {
  const { pids, port, stop } = await startEtcd(members);
  const address = `etcd.endpoints=127.0.0.1:${port}`;
  return { driver: "etcd", address, pids, hasRecords: false, stop };
}

async function startReplicated(side: Side): Promise<Server> {
  if (side.build === undefined) return { ...(await etcdServer(3)), isReplicated: true };
  const env = { RUTILE_ENGINE_BINDING: BINDINGS[side.name] };
  const { pdAddress, pids, stop } = await startCluster(programOf(side.build), env);
  const address = `tikv.pd=${pdAddress}`;
  return { driver: "tikv", address, pids, isReplicated: true, hasRecords: false, stop };
}

export class Ycsb {
  private readonly servers = new Servers<Server>();
  private program: string | undefined;
  private insertRounds = 0;

  constructor(private readonly options: GoalOptions) {}

  load(name: string, load: YcsbLoad): Load {
    const measure = (side: Side, connections: number, isWarmUp?: boolean) =>
      this.measure(load, side, connections, isWarmUp === true);
    return { name, peers: load.peers ?? [], hasConnections: true, measure };
  }

  stop(): Promise<void> {
    return this.servers.stop();
  }

  private async measure(load: YcsbLoad, side: Side, connections: number, isWarmUp: boolean): Promise<Sample> {
    const { records, threads = load.threads ?? THREADS } = this.options;
    // Raw pairs and transactions must not share a store of API V1.
    const purpose = side.build !== undefined && load.api !== "raw" ? "transactions" : "";
    const server = await (load.isReplicated === true
      ? this.servers.of(side, `replicated ${purpose}`, () => startReplicated(side))
      : this.servers.of(side, purpose, () => startServer(side)));
    const isLong = isWarmUp && load.workload === "insert" && side.build !== undefined;
    const seconds = this.options.seconds * (isLong ? INSERT_WARM_UP_ROUNDS : 1);
    const shared = [...APIS[load.api], `tikv.conncount=${connections}`];
    const timed = [...shared, `threadcount=${threads}`, `seconds=${seconds}`];
    if (load.workload === "insert") {
      const from = ++this.insertRounds * INSERTS_MAX;
      const keys = [`insertstart=${from}`, `recordcount=${from + INSERTS_MAX}`];
      return this.sample(server, "insert", [...timed, ...keys, "requestdistribution=uniform"]);
    }
    if (!server.hasRecords) {
      await this.run(server, "fill", [...shared, `threadcount=${THREADS}`, `recordcount=${records}`]);
      server.hasRecords = true;
    }
    const mix = WORKLOADS[load.workload];
    return this.sample(server, "run", [...timed, `recordcount=${records}`, ...mix]);
  }

  /** Operations that failed, such as those that met a conflict, cost time but do not count as done. */
  private async sample(server: Server, phase: string, properties: string[]): Promise<Sample> {
    const usedUs = (): number => server.pids.reduce((sum: number, pid) => sum + usageOf(pid).cpuUs, 0);
    const loopUs = (): number => mainThreadUs(server.pids[0]);
    let before = { server: 0, loop: 0 };
    let sample: Sample | undefined;
    await this.run(server, phase, properties, (line) => {
      if (line === "begin") before = { server: usedUs(), loop: loopUs() };
      if (!line.startsWith('{"clientUs"')) return;
      const { clientUs, done, failed, p50Us, p99Us, seconds } = JSON.parse(line) as Result;
      sample = {
        perSecond: done / seconds,
        serverUs: (usedUs() - before.server) / done,
        ...(server.driver === "tikv" && server.isReplicated !== true && { loopUs: (loopUs() - before.loop) / done }),
        clientUs: clientUs / done,
        p50Us,
        p99Us,
        failedShare: failed / (done + failed),
      };
    });
    if (sample === undefined) throw new Error(`go-ycsb printed no result for ${properties}`);
    return sample;
  }

  private async run(
    { address, driver, isReplicated }: Server,
    phase: string,
    properties: readonly string[],
    onLine: (line: string) => void = () => {},
  ): Promise<void> {
    this.program ??= await buildYcsb();
    const args = [driver, phase, ...SHARED, address, ...properties];
    const child = pinned(isReplicated === true ? ANY_CORE : LOADER_CORE, this.program, args);
    createInterface({ input: child.stdout as NodeJS.ReadableStream }).on("line", onLine);
    const [code] = await once(child, "close");
    if (code !== 0) throw new Error(`go-ycsb ended with code ${code}: ${args.join(" ")}`);
  }
}
