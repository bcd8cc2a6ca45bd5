/** Starts the child processes of the server benches: servers on core 0, the loader on core 1. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { type EngineBinding, librocksdbPresent } from "../../../src/engine/index.js";
import { fromBigInt, type kvrpcpb } from "../../../src/format/pb/index.js";
import { ANY_PORTS, Rutile, type SpawnOptions } from "../../../test/support/process/rutile.js";
import { tmpDir } from "../../../test/support/tmp.js";
import { VALUE_BYTES } from "./data.js";
import type { LoadJob, LoadResult, StoreJob } from "./job.js";

export const SERVER_CORE = "0";
export const LOADER_CORE = "1";
/** The system chooses the core. */
export const ANY_CORE = "any";

const hasTaskset = spawnSync("taskset", ["-V"]).status === 0;

function script(name: string): string {
  return fileURLToPath(new URL(`../process/${name}.js`, import.meta.url));
}

/** Returns the beginning of a command line that runs on a core; nothing if taskset is not installed. */
export function onCore(core: string): string[] {
  return hasTaskset && core !== ANY_CORE ? ["taskset", "-c", core] : [];
}

/** Runs `work` while all threads of this process stay on the loader's core. */
export async function onLoaderCore<T>(work: () => Promise<T>): Promise<T> {
  if (!hasTaskset) return work();
  const taskset = (...args: string[]): string =>
    spawnSync("taskset", [...args, String(process.pid)], { encoding: "utf8" }).stdout;
  const cores = taskset("-pc").trim().split(" ").at(-1) as string;
  taskset("-apc", LOADER_CORE);
  try {
    return await work();
  } finally {
    taskset("-apc", cores);
  }
}

/** Starts a command on a core; on any core if taskset is not installed. */
export function pinned(
  core: string,
  command: string,
  args: readonly string[],
  env = {},
  errors: "inherit" | "ignore" = "inherit",
): ChildProcess {
  const [program, ...list] = [...onCore(core), command, ...args];
  return spawn(program as string, list, {
    stdio: ["pipe", "pipe", errors],
    env: { ...process.env, ...env },
  });
}

/** A child that answers each line on stdin with a JSON line. */
export class Child {
  private readonly _child: ChildProcess;
  private readonly lines: AsyncIterator<string>;
  private readonly directory: string | undefined;

  constructor(child: ChildProcess, directory?: string) {
    this._child = child;
    this.directory = directory;
    const input = child.stdout as NodeJS.ReadableStream;
    this.lines = createInterface({ input })[Symbol.asyncIterator]();
  }

  async read<T>(): Promise<T> {
    const { value, done } = await this.lines.next();
    if (done === true) throw new Error("a process of the bench ended early");
    return JSON.parse(value) as T;
  }

  ask<T>(command: string): Promise<T> {
    this._child.stdin?.write(`${command}\n`);
    return this.read<T>();
  }

  /** Ends the child and removes its directory. */
  async stop(): Promise<void> {
    const ended = new Promise((resolve) => this._child.once("exit", resolve));
    this._child.stdin?.end();
    await ended;
    if (this.directory !== undefined) rmSync(this.directory, { recursive: true, force: true });
  }
}

/** The first line of a store process. */
export type StoreAddress = Pick<
  LoadJob,
  "port" | "clusterId" | "regionId" | "confVer" | "version" | "peerId" | "storeId"
>;

/** Returns the context of requests to a store's region. */
export function contextOf(address: StoreAddress): kvrpcpb.IContext {
  const u64 = (text: string) => fromBigInt(BigInt(text));
  return {
    regionId: u64(address.regionId),
    regionEpoch: { confVer: u64(address.confVer), version: u64(address.version) },
    peer: { id: u64(address.peerId), storeId: u64(address.storeId) },
    clusterId: u64(address.clusterId),
  };
}

export interface StoreStats {
  readonly cpuUs: number;
  readonly rss: number;
  readonly syncs: number;
  readonly requests: number;
  readonly turns: number;
  readonly cold: number;
  /** 99.9th percentile of the event loop's delay since the last "stats" command. */
  readonly loopP999Ms: number;
  /** The longest delay in that time. */
  readonly loopMaxMs: number;
}

/**
 * Returns the binding that "auto" selects; both candidates are on disk, so syncs have their real
 * cost.
 */
export function benchBinding(): EngineBinding {
  return librocksdbPresent() ? "librocksdb" : "rocksdb";
}

const CLOCK_TICK_US = 10_000;

/** Returns CPU time and memory of any process, from /proc; zeros on other systems. */
export function usageOf(pid: number | undefined): { cpuUs: number; rss: number } {
  if (process.platform !== "linux") return { cpuUs: 0, rss: 0 };
  const kib = /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return { cpuUs: cpuUsIn(`/proc/${pid}`), rss: Number(kib ?? 0) * 1024 };
}

/** Returns the CPU time of the first thread of a process; 0 on other systems than Linux. */
export function mainThreadUs(pid: number | undefined): number {
  return process.platform === "linux" ? cpuUsIn(`/proc/${pid}/task/${pid}`) : 0;
}

function cpuUsIn(folder: string): number {
  const stat = readFileSync(`${folder}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * CLOCK_TICK_US;
}

/** Runs a command and returns its output. */
export function outputOf(core: string, command: string, args: readonly string[]): Promise<string> {
  const child = pinned(core, command, args);
  let text = "";
  child.stdout?.on("data", (chunk: Buffer) => {
    text += chunk.toString();
  });
  return new Promise((resolve) => child.once("close", () => resolve(text)));
}

const STORE_DEFAULTS = {
  valueBytes: VALUE_BYTES,
  blockCacheBytes: 256 << 20,
  writeBufferBytes: 128 << 20,
  compact: false,
  versions: false,
  tableRows: 0,
};

/** With RUTILE_BENCH_PROFILE=DIR each store process writes a CPU profile into DIR. */
export function profilerFlags(): string[] {
  const directory = process.env.RUTILE_BENCH_PROFILE ?? "";
  return directory === "" ? [] : ["--cpu-prof", "--cpu-prof-dir", directory];
}

/** Starts `rutile start` on the server's core, with its data on disk. */
export function startNode(flags: readonly string[] = [], options: SpawnOptions = {}): Rutile {
  const args = ["start", ...ANY_PORTS, "--data-dir", join(tmpDir("bench"), "data"), ...flags];
  return new Rutile(args, { under: onCore(SERVER_CORE), nodeFlags: profilerFlags(), ...options });
}

export interface StoreProcess {
  readonly child: Child;
  readonly address: StoreAddress;
}

/**
 * Starts a store process. `env`: further variables; `program`: the store program of another build.
 */
async function startStoreProcess(
  { core = SERVER_CORE, ...options }: Pick<StoreJob, "binding" | "keys"> & Partial<StoreJob & { core: string }>,
  env = {},
  program = script("store"),
): Promise<StoreProcess> {
  const directory = mkdtempSync(join(tmpdir(), "rutile-bench-"));
  const job: StoreJob = { ...STORE_DEFAULTS, path: join(directory, "db"), ...options };
  const args = [...profilerFlags(), program, JSON.stringify(job)];
  const child = new Child(pinned(core, process.execPath, args, env), directory);
  return { child, address: await child.read<StoreAddress>() };
}

/** Runs `measure` against a store process and always ends the process. */
export async function withStore<T>(
  options: Parameters<typeof startStoreProcess>,
  measure: (store: StoreProcess) => Promise<T>,
): Promise<T> {
  const store = await startStoreProcess(...options);
  try {
    return await measure(store);
  } finally {
    await store.child.stop();
  }
}

/** Starts the echo server. */
export async function startEchoProcess(responses: number): Promise<StoreProcess> {
  const child = new Child(pinned(SERVER_CORE, process.execPath, [script("echo"), String(responses)]));
  const { port } = await child.read<{ port: number }>();
  const none = { clusterId: "0", regionId: "0", confVer: "0", version: "0" };
  return { child, address: { port, ...none, peerId: "0", storeId: "0" } };
}

/** Runs one load to its end, by default on the loader's core. */
export async function runLoad(job: LoadJob, core = LOADER_CORE): Promise<LoadResult> {
  const args = [script("load"), JSON.stringify(job)];
  const child = new Child(pinned(core, process.execPath, args));
  const result = await child.read<LoadResult>();
  await child.stop();
  return result;
}
