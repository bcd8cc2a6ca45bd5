/**
 * PD and stores on this machine, each a child process. Not here: choosing ports and directories
 * (the caller does), and reacting to the death of a process (the caller gets an event).
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type Loaded, PD_FIELDS, printGiven, TIKV_FIELDS, tlsPaths } from "../../base/config/index.js";
import { assert, TikvError } from "../../base/index.js";
import { LOOPBACK } from "../../rpc/net/index.js";
import { claimUpStoreDir, ETCD_NAME, soleStoreIndex, storeName } from "../layout.js";
import type { ReadyInfo } from "../process/ready_file.js";
import { isRemoval } from "../process/removal.js";
import { type ChildExit, ChildServer, memberFile } from "./child.js";
import { inheritedKeys } from "./inherited_keys.js";

/**
 * Milliseconds that a store's process may take to end, after it has drained requests for
 * server.graceful-shutdown-timeout.
 */
const STOP_MARGIN_MS = 5000;
const PD_STOP_MS = 10_000;

/** The port of each listener; 0 = any free port. */
export interface LocalPorts {
  /** Of the first PD; the others take free ones, which clients learn from it. */
  readonly pd: number;
  store(index: number): number;
  status(index: number): number;
}

export interface LocalClusterOptions {
  /**
   * The configuration of `start`. Keys that the user has set are passed on to the roles that have
   * them.
   */
  readonly config: Loaded<"start">;
  /** Number of stores at the start. */
  readonly stores: number;
  /** Number of PDs; default 1. */
  readonly pds?: number;
  /** Directory that gets a subdirectory for each member; empty = in memory. */
  readonly dataDir: string;
  readonly ports: LocalPorts;
  readonly portRetry: boolean;
  /** Labels such as "zone=z1,host=h1", through which the stores cycle. May be empty. */
  readonly labels: readonly string[];
}

export interface LocalClusterHooks {
  /** Takes each line that a member writes to stderr. */
  onLine(name: string, line: string): void;
  /** Called when a member ends that was not stopped by this process. */
  onDeath(child: ChildServer, exit: ChildExit): void;
  /** Returns the address that store `index`, or PD, advertises instead of its own. */
  advertise?(member: number | "pd"): string;
}

export interface LocalPd {
  readonly child: ChildServer;
  /** host:port. */
  readonly address: string;
}

/** One store: its settings and its process. */
export interface LocalStore {
  /** Counts from 0; the name counts from 1. */
  readonly index: number;
  readonly name: string;
  readonly dataDir: string;
  readonly labels: string;
  readonly child: ChildServer;
  readonly ready: ReadyInfo;
}

/** Replicas of a region unless the configuration sets another number, as in PD. */
const MAX_REPLICAS_DEFAULT = 3;

export class LocalCluster {
  private readonly options: LocalClusterOptions;
  private readonly hooks: LocalClusterHooks;
  /** Directory for the members' configuration and ready files; created for the first member. */
  private runDir: string | undefined;
  /** By index. */
  private readonly _stores = new Map<number, LocalStore>();
  private readonly children = new Set<ChildServer>();
  private readonly _pds: LocalPd[] = [];
  /** Holds the data of several PDs, unless the configuration names an etcd. */
  private etcd: LocalPd | undefined;

  constructor(options: LocalClusterOptions, hooks: LocalClusterHooks) {
    this.options = options;
    this.hooks = hooks;
  }

  private writeConfig(dir: string): void {
    const { config, stores } = this.options;
    const chosen = inheritedKeys(config);
    const replicas = Math.min(MAX_REPLICAS_DEFAULT, stores);
    const isGiven = config.given.has("replication.max-replicas");
    const pd = printGiven(PD_FIELDS, chosen);
    const extra = isGiven ? "" : `replication.max-replicas = ${replicas}\n`;
    // They may hold the secret.
    const ownerOnly = { mode: 0o600 };
    writeFileSync(join(dir, configFile("pd")), pd + extra, ownerOnly);
    writeFileSync(join(dir, configFile("store")), printGiven(TIKV_FIELDS, chosen), ownerOnly);
  }

  /** Stores in the order in which they were added; one that has ended keeps its place. */
  get stores(): readonly LocalStore[] {
    return [...this._stores.values()];
  }

  /** Returns process ids and names of the members that are starting or running. */
  pids(): ReadonlyMap<number, string> {
    return new Map([...this.children].map(({ name, pid }) => [pid, name]));
  }

  get pds(): readonly LocalPd[] {
    return this._pds;
  }

  /** host:port of the first PD. */
  get pdAddress(): string {
    assert(this._pds[0] !== undefined, "PD was started");
    return this._pds[0].address;
  }

  get pd(): ChildServer {
    assert(this._pds[0] !== undefined, "PD was started");
    return this._pds[0].child;
  }

  /**
   * Starts PD, then the stores one after the other, so that their ids are in the order of their
   * names. Leaves out those that were removed from the cluster.
   */
  async start(): Promise<void> {
    const { dataDir, pds = 1, stores } = this.options;
    if (this.needsEtcd()) this.etcd = await this.spawnPd(ETCD_NAME, `${LOOPBACK}:0`, []);
    for (let i = 0; i < pds; i++) await this.startPd(i);
    // The store of `open` has the data and the key mode, so it runs whatever its index, and first.
    const first = (dataDir === "" ? undefined : soleStoreIndex(dataDir)) ?? 0;
    for (const index of new Set([first, ...Array(stores).keys()])) {
      await this.startStore(index, this.labelsOf(index)).catch((error: unknown) => {
        if (!isRemoval(error)) throw error;
      });
    }
    if (this._stores.size > 0) return;
    const text = "the stores were removed from the cluster; start with as many --stores as the directory has";
    throw new TikvError("RUTILE:Start:Child", text);
  }

  /** Starts PD, at its earlier address if it ran before. Errs with RUTILE:Start:Child. */
  async startPd(index = 0): Promise<void> {
    const { config, pds = 1, ports } = this.options;
    const address = this._pds[index]?.address ?? `${LOOPBACK}:${index === 0 ? ports.pd : 0}`;
    const advertise = this.hooks.advertise?.("pd");
    const scheme = tlsPaths(config.values) === undefined ? "http" : "https";
    const name = pds === 1 && this.etcd === undefined ? "pd" : `pd-${index + 1}`;
    this._pds[index] = await this.spawnPd(name, address, [
      ...(advertise === undefined ? [] : ["--advertise-client-urls", `http://${advertise}`]),
      ...(this.etcd === undefined ? [] : ["--etcd-endpoints", `${scheme}://${this.etcd.address}`]),
    ]);
  }

  /** Starts one more store. Errs with RUTILE:Start:Child. */
  async addStore(labels?: string): Promise<LocalStore> {
    const { size } = this._stores;
    return this.startStore(size, labels ?? this.labelsOf(size));
  }

  /** Restarts a store that has ended, with its data. Errs with RUTILE:Start:Child. */
  async restartStore(index: number): Promise<LocalStore> {
    const store = this._stores.get(index);
    assert(store?.child.exit !== undefined, "only a store that has ended is started again");
    return this.startStore(index, store.labels);
  }

  /**
   * Stops the stores, then PD, each with SIGTERM and, if it takes too long, SIGKILL. Returns
   * whether all members that were still running ended with exit code 0.
   */
  async stop(): Promise<boolean> {
    const graceMs = this.options.config.values["server.graceful-shutdown-timeout"];
    const pds = [...this._pds, ...(this.etcd === undefined ? [] : [this.etcd])].map(({ child }) => child);
    const others = [...this.children].filter((child) => !pds.includes(child));
    const ends = await Promise.all(others.map((child) => stopped(child, graceMs + STOP_MARGIN_MS)));
    assert(
      others.every(({ exit }) => exit !== undefined),
      "the stores end before PD is stopped",
    );
    for (const pd of pds) ends.push(await stopped(pd, PD_STOP_MS));
    if (this.runDir !== undefined) rmSync(this.runDir, { recursive: true, force: true });
    return ends.every(({ code, signal }) => code === 0 && signal === null);
  }

  /** Whether a process must stand in for etcd: for several PDs, or a directory that was made with one. */
  private needsEtcd(): boolean {
    const { config, dataDir, pds = 1 } = this.options;
    if (config.values["etcd.endpoints"].length > 0) return false;
    const has = (name: string): boolean => dataDir !== "" && existsSync(join(dataDir, name));
    if (pds > 1 && has("pd")) {
      const text = `${dataDir} holds a cluster with one PD: omit --pds, or choose another --data-dir`;
      throw new TikvError("RUTILE:Pd:Move", text);
    }
    return pds > 1 || has(ETCD_NAME);
  }

  private async spawnPd(name: string, address: string, more: readonly string[]): Promise<LocalPd> {
    const own = ["--name", name, "--client-urls", `http://${address}`];
    const { dataDir } = this.options;
    const dir = dataDir === "" ? "" : join(dataDir, name);
    const child = this.spawn(name, ["pd", ...this.shared(name, dir), ...own, ...more]);
    return { child, address: (await child.ready()).pd as string };
  }

  private labelsOf(index: number): string {
    const { labels } = this.options;
    return labels[index % Math.max(1, labels.length)] ?? "";
  }

  private async startStore(index: number, labels: string): Promise<LocalStore> {
    const name = storeName(index);
    const { dataDir, ports } = this.options;
    const advertise = this.hooks.advertise?.(index);
    const own = dataDir === "" ? "" : claimUpStoreDir(dataDir, index);
    const child = this.spawn(name, [
      "store",
      ...this.shared(name, own),
      ...["--pd-endpoints", this.hooks.advertise?.("pd") ?? this._pds.map(({ address }) => address).join(",")],
      ...["--addr", `${LOOPBACK}:${ports.store(index)}`],
      ...["--status-addr", `${LOOPBACK}:${ports.status(index)}`],
      ...(advertise === undefined ? [] : ["--advertise-addr", advertise]),
      ...(labels === "" ? [] : ["--labels", labels]),
      ...this.keyModeFlags(),
    ]);
    const store = { index, name, dataDir: own, labels, child, ready: await child.ready() };
    this._stores.set(index, store);
    return store;
  }

  /**
   * Returns the flags that give a store the key mode of the first one, which may have it from its directory
   * and not from the configuration. Also for a store with a directory: a crash may have left that empty.
   */
  private keyModeFlags(): string[] {
    const mode = this.stores[0]?.ready.key_mode;
    if (mode === undefined) return [];
    return mode === "V2" ? ["--api-version", "2"] : ["--ttl"];
  }

  private spawn(name: string, args: readonly string[]): ChildServer {
    const child = new ChildServer({
      name,
      args,
      runDir: this.ensureRunDir(),
      onLine: (line) => this.hooks.onLine(name, line),
    });
    this.children.add(child);
    void child.exited.then((exit) => {
      this.children.delete(child);
      if (!child.isExpected) this.hooks.onDeath(child, exit);
    });
    return child;
  }

  private shared(name: string, dataDir: string): string[] {
    const { config, portRetry } = this.options;
    const role = name.startsWith("store") ? "store" : "pd";
    const args = ["--config", join(this.ensureRunDir(), configFile(role))];
    if (dataDir === "") args.push("--memory");
    else args.push("--data-dir", resolve(dataDir));
    if (portRetry) args.push("--port-retry");
    const logFile = config.values["log.file.filename"];
    if (logFile !== "") args.push("--log-file", memberFile(logFile, name));
    // Without log files all members write to the same terminal.
    else if (!config.given.has("log.level")) args.push("--log-level", "warn");
    return args;
  }

  private ensureRunDir(): string {
    if (this.runDir !== undefined) return this.runDir;
    this.runDir = mkdtempSync(join(tmpdir(), "rutile-up-"));
    this.writeConfig(this.runDir);
    return this.runDir;
  }
}

function configFile(role: "pd" | "store"): string {
  return `${role}.toml`;
}

async function stopped(child: ChildServer, graceMs: number): Promise<ChildExit> {
  return child.exit === undefined ? child.stop(graceMs) : { code: 0, signal: null };
}
