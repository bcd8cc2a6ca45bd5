/** Starts the servers that the programs use. All sync every write. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../../test/support/eventually.js";
import { freePort } from "../../../test/support/free_ports.js";
import { Cable } from "../../../test/support/net/cable.js";
import { ANY_PORTS, Rutile } from "../../../test/support/process/rutile.js";
import { hasProgram } from "../../../test/support/requires.js";
import { tmpDir } from "../../../test/support/tmp.js";
import { JoinedCluster } from "../../failover/support/joined.js";
import { programOf } from "../../goals/options.js";
import { startEtcd } from "../../server/support/etcd.js";
import { profilerFlags, usageOf } from "../../server/support/processes.js";
import { PEERS, type Target } from "./calls.js";

/** A built checkout, and the value of `engine.binding`. */
export interface Own {
  readonly build: string;
  readonly binding: string;
}

export interface Served {
  readonly target: Target;
  /** Whether the first program owns the store, and a second one is its guest. */
  readonly needsOwner?: boolean;
  readonly pids: readonly (number | undefined)[];
  stop(): Promise<unknown>;
}

export const ROUND_TRIP_MS = 20;
const POSTGRES_FOLDER = "/usr/lib/postgresql";
/** PostgreSQL refuses to run as root. */
const NOBODY = 65_534;

/** Returns the processor time of a process and all below it. */
export function treeUs(pid: number | undefined): number {
  const list = `/proc/${pid}/task/${pid}/children`;
  if (!existsSync(list)) return 0;
  const children = readFileSync(list, "utf8").split(" ").filter(Boolean);
  return children.reduce((sum, child) => sum + treeUs(Number(child)), usageOf(pid).cpuUs);
}

function startServer({ binding, build }: Own, flags: readonly string[]): Rutile {
  const options = { main: programOf(build), env: { RUTILE_ENGINE_BINDING: binding } };
  const args = ["start", ...flags, "--data-dir", tmpDir("network")];
  return new Rutile(args, { ...options, nodeFlags: profilerFlags() });
}

export async function server(own: Own): Promise<Served> {
  const node = startServer(own, ANY_PORTS);
  const place = `rutile://${(await node.ready()).pd}`;
  const target = { kind: "rutile", build: own.build, place } as const;
  return { target, pids: [node.child.pid], stop: () => node.stop() };
}

/** The client is far from PD and the store. The rest of the process is near itself. */
export async function farServer(own: Own): Promise<Served> {
  const cable = new Cable();
  const [pdPort, storePort] = [await freePort(), await freePort()];
  const [pd, store] = [await cable.open(pdPort), await cable.open(storePort)];
  const node = startServer(own, [
    ...["--pd-addr", `127.0.0.1:${pdPort}`, "--advertise-client-urls", `127.0.0.1:${pd}`],
    ...["--addr", `127.0.0.1:${storePort}`, "--advertise-addr", `127.0.0.1:${store}`],
    ...["--status-addr", "127.0.0.1:0"],
  ]);
  await node.ready();
  cable.roundTripMs = ROUND_TRIP_MS;
  const target = { kind: "rutile", build: own.build, place: `rutile://127.0.0.1:${pd}` } as const;
  return { target, pids: [node.child.pid], stop: () => node.stop().finally(() => cable.close()) };
}

export async function guest({ binding, build }: Own): Promise<Served> {
  const options = { shared: true, config: { "engine.binding": binding } };
  const target = { kind: "rutile", build, place: tmpDir("network"), options } as const;
  return { target, needsOwner: true, pids: [], stop: async () => {} };
}

/** The first host leads the Region. Unless it leads PD too, as after the start, a timestamp costs a further trip. */
export async function hosts({ binding, build }: Own, pdLeader: number): Promise<Served | undefined> {
  if (!isThere("three hosts", "etcd", hasProgram("etcd"))) return undefined;
  const program = { main: programOf(build), env: { RUTILE_ENGINE_BINDING: binding } };
  const cluster = new JoinedCluster({ program }, 3);
  try {
    await cluster.start();
    await cluster.movePdTo(pdLeader);
  } catch (error) {
    await cluster.close();
    throw error;
  }
  const target = { kind: "rutile", build, place: `rutile://${cluster.endpoints}` } as const;
  return { target, pids: cluster.stores.map(({ pid }) => pid), stop: () => cluster.close() };
}

function isThere(series: string, needs: string, is: boolean): boolean {
  if (!is) console.log(`SKIP ${series}, needs ${needs}`);
  return is;
}

function hasPeer(series: string, program: string, hasIt: boolean, library: string): boolean {
  const needs = `${program} and npm install --prefix ${PEERS}`;
  return isThere(series, needs, hasIt && existsSync(join(PEERS, "node_modules", library)));
}

/** The client talks to the leader of the three members. */
export async function etcd(): Promise<Served | undefined> {
  if (!hasPeer("etcd", "etcd", hasProgram("etcd"), "etcd3")) return undefined;
  const { pids, port, stop } = await startEtcd(3);
  return { target: { kind: "etcd", port }, pids, stop };
}

export async function postgres(): Promise<Served | undefined> {
  if (!hasPeer("PostgreSQL", POSTGRES_FOLDER, existsSync(POSTGRES_FOLDER), "pg")) return undefined;
  const bin = join(POSTGRES_FOLDER, readdirSync(POSTGRES_FOLDER).at(-1) as string, "bin");
  const [cwd, port] = [tmpDir("postgres"), await freePort()];
  const user = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY, cwd } : { cwd };
  chmodSync(cwd, 0o777);
  execFileSync(join(bin, "initdb"), ["-U", "bench", "--locale=C", "-A", "trust", "data"], user);
  const args = ["-D", "data", "-h", "127.0.0.1", "-p", `${port}`, "-k", cwd];
  const child = spawn(join(bin, "postgres"), args, {
    ...user,
    stdio: ["ignore", "ignore", "pipe"],
  });
  const end = (): boolean => child.kill("SIGQUIT");
  process.once("exit", end);
  let log = "";
  child.stderr.on("data", (chunk) => {
    log += chunk;
  });
  await eventually("PostgreSQL", () => child.exitCode !== null || log.includes("ready to accept"));
  if (child.exitCode !== null) throw new Error(`PostgreSQL has ended: ${log}`);
  const stop = (): Promise<unknown> => Promise.all([once(child, "exit"), end()]);
  return { target: { kind: "postgres", port }, pids: [child.pid], stop };
}
