/**
 * A cluster for tests: PD and stores on free loopback ports, and faults on request. It runs the
 * real PD and stores; faults happen in proxies between them or to their processes.
 */
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { keyModeName, type Loaded, type TlsPaths, tlsPaths } from "../base/config/index.js";
import { isUnexpanded, Prng, reportedElsewhere, UNEXPANDED_TEXT } from "../base/index.js";
import { hasTcpTable } from "../base/os/index.js";
import type { ApiVersionName, Client, ConnectOptions, KeyLike } from "../client/index.js";
import { connectClient, defaultKind } from "../client/internal.js";
import { accessListOf } from "../engine/index.js";
import { kindOfBoundaries } from "../format/codec/index.js";
import { writeCertificates } from "../node/index.js";
import type { CertificatePaths } from "../node/local/index.js";
import { localUsersGate } from "../rpc/access/index.js";
import type { UserGate } from "../rpc/net/index.js";
import { Certificates, type ClientTls } from "../rpc/tls/index.js";
import { Admin } from "./admin.js";
import {
  CLUSTER_OPTIONS,
  check,
  checkAll,
  KEY_OPTIONS,
  LABELS,
  LINK_FILTER,
  MS,
  PORT,
  REGION_ERROR,
  REGION_ID,
  REQUEST_FILTER,
  SHARE,
  SPLIT_OPTIONS,
} from "./arguments.js";
import type { Backend, BackendHooks } from "./backend.js";
import { ControlServer } from "./control_server.js";
import { InProcessBackend } from "./in_process.js";
import { type LinkFaults, Network, type Party } from "./network.js";
import { ClusterError, type ClusterOptions, clusterConfig } from "./options.js";
import { until } from "./poll.js";
import { ProcessBackend } from "./process_backend.js";
import { Fronts } from "./proxy/fronts.js";
import type { RegionErrorKind } from "./region_errors.js";
import { type RpcFault, RpcFaults } from "./rpc_faults.js";
import { splitKeyOf } from "./split_key.js";
import type { ClusterRegion, ClusterStore, KeyOptions, LinkFilter, RequestFilter, SplitOptions } from "./types.js";

const READY_MS = 60_000;
const STORES_DEFAULT = 3;
const CERTIFICATES = { hosts: ["localhost", "127.0.0.1"], clients: [], days: 30 };

type MutableStore = { -readonly [K in keyof ClusterStore]: ClusterStore[K] } & { labels: string };

/** A local cluster into which a test can inject faults. */
export class Cluster {
  readonly #options: ClusterOptions;
  readonly #network = new Network();
  readonly #faults: RpcFaults;
  readonly #fronts: Fronts;
  readonly #backend: Backend;
  readonly #stores: MutableStore[] = [];
  readonly #clients: Client[] = [];
  readonly #deaths: string[] = [];
  /** "" = in memory. */
  readonly #dataDir: string;
  /** Whether start() creates the directory and stop() removes it. */
  readonly #ownDir: boolean;
  /** Where start() writes certificates, which stop() removes. */
  readonly #certificateDir: string | undefined;
  readonly #tlsPaths: TlsPaths | undefined;
  readonly #apiVersion: ApiVersionName;
  /** Of the control server, which never has TLS, and of proxies without TLS. */
  readonly #gate: UserGate | undefined;
  #clientTls: ClientTls | undefined;
  #admin: Admin | undefined;
  #control: ControlServer | undefined;
  #starting: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  /**
   * Creates a cluster without starting it or writing anything. `config` is an already loaded configuration, which
   * replaces options.config. Throws ClusterError for invalid options.
   */
  constructor(options: ClusterOptions = {}, config?: Loaded<"start">) {
    checkAll("the options of a Cluster", options, CLUSTER_OPTIONS);
    this.#options = options;
    this.#faults = new RpcFaults(new Prng(options.seed ?? 1n));
    const { stores = STORES_DEFAULT } = options;
    const given = options.memory === true ? "" : (options.dataDir ?? undefined);
    if (given === "" && options.memory !== true) {
      throw new ClusterError("dataDir is empty; memory: true keeps everything in memory");
    }
    if (isUnexpanded(given ?? "", existsSync)) throw new ClusterError(`dataDir: ${UNEXPANDED_TEXT}`);
    this.#ownDir = given === undefined;
    this.#dataDir = given ?? join(tmpdir(), `rutile-cluster-${randomUUID()}`);
    const hooks: BackendHooks = {
      advertise: (member) => this.#fronts.address(member),
      route: (from, address) => this.#fronts.route(from, address),
      onLine: (member, line) => options.onLog?.(member, line),
      onDeath: (member, why) => this.#onDeath(member, why),
    };
    if (options.tls === true && config === undefined) {
      const name = `rutile-certificates-${randomUUID()}`;
      this.#certificateDir = join(tmpdir(), name);
    }
    const { nowMs } = options;
    if (nowMs !== undefined && options.mode !== "inProcess") {
      throw new ClusterError('nowMs needs mode "inProcess": other processes cannot call it');
    }
    const Kind = options.mode === "inProcess" ? InProcessBackend : ProcessBackend;
    const loaded = config ?? clusterConfig(options, this.#certificateDir);
    this.#tlsPaths = tlsPaths(loaded.values);
    this.#apiVersion = keyModeName(loaded.values);
    this.#backend = new Kind(loaded, { dataDir: this.#dataDir, stores, nowMs }, hooks);
    const { pids } = this.#backend;
    const pdDir = this.#dataDir === "" ? "" : join(this.#dataDir, "pd");
    this.#gate = loaded.values["security.insecure"] || !hasTcpTable() ? undefined : localUsersGate(accessListOf, pdDir);
    this.#fronts = new Fronts({
      gate: this.#tlsPaths === undefined ? this.#gate : undefined,
      network: this.#network,
      faults: this.#faults,
      pids: pids.bind(this.#backend),
      tls: () => this.#clientTls,
    });
  }

  /**
   * Starts PD and the stores, and resolves when all of them are serving. Use ready() to wait for replicas. If the start
   * fails, everything is stopped, so that no process is left running.
   */
  async start(): Promise<void> {
    this.#checkRunning();
    if (this.#starting !== undefined) throw new ClusterError("the cluster was started before");
    this.#starting = this.#start();
    try {
      await this.#starting;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { ports, stores = STORES_DEFAULT } = this.#options;
    if (this.#ownDir) mkdirSync(this.#dataDir, { mode: 0o700 });
    if (this.#certificateDir !== undefined) {
      writeCertificates({ ...CERTIFICATES, dir: this.#certificateDir });
    }
    if (this.#tlsPaths !== undefined) {
      const { files, names } = this.#tlsPaths;
      this.#clientTls = { certificates: new Certificates(files, names), serverName: "" };
    }
    await this.#fronts.open("pd", [], ports?.pd);
    await this.startPd();
    for (let i = 0; i < stores; i++) await this.addStore();
  }

  /**
   * Serves this cluster's methods over HTTP on the loopback interface, and returns host:port. stop() closes this
   * server.
   */
  async http(port = 0): Promise<string> {
    check("port", port, PORT);
    this.#checkRunning();
    this.#control ??= new ControlServer(this, this.#gate);
    return this.#control.listen(port);
  }

  /**
   * Stops everything permanently and closes the clients. The call is idempotent, and also cancels a start in progress.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    const closing = this.#clients.map((client) => client.close());
    this.#admin?.close();
    this.#network.heal();
    try {
      await Promise.all(closing);
      await this.#control?.close();
      await this.#backend.stop();
    } finally {
      // A start in progress stops at its next step, and may write files until then.
      await this.#starting?.catch(reportedElsewhere);
      await this.#fronts.close();
      for (const dir of [this.#ownDir ? this.#dataDir : undefined, this.#certificateDir]) {
        if (dir !== undefined) rmSync(dir, { recursive: true, force: true });
      }
    }
  }

  #checkRunning(): void {
    if (this.#stopping !== undefined) throw new ClusterError("the cluster was stopped");
  }

  /** host:port of PD, for clients. */
  get pdEndpoints(): readonly string[] {
    this.#askAdmin();
    return [this.#fronts.address("pd")];
  }

  /** Certificates for clients, in the form that their `tls` option accepts; undefined without TLS. */
  get tls(): CertificatePaths | undefined {
    return this.#tlsPaths?.files;
  }

  get stores(): readonly ClusterStore[] {
    return this.#stores;
  }

  /** Members that have terminated unexpectedly, each with the reason. */
  get deaths(): readonly string[] {
    return this.#deaths;
  }

  /** Number of requests that injected errors, delays and drops have affected so far. */
  get faultsHit(): number {
    return this.#faults.hits;
  }

  /** Waits until the region of every key has a leader and as many replicas as the running stores allow. */
  async ready(limitMs = READY_MS): Promise<void> {
    check("limitMs", limitMs, MS);
    await until(limitMs, "ready", () => this.#askAdmin().missing(this.#running().length));
  }

  /**
   * Returns a client like the one from open(); stop() closes it. With `kind: "raw"`, and by default if the cluster has
   * only raw keys, it is like the one from connect().
   */
  async client(options: ConnectOptions & KeyOptions = {}): Promise<Client> {
    const { kind, ...given } = options;
    checkAll("the options", { kind }, KEY_OPTIONS);
    const { apiVersion = this.#apiVersion, pdEndpoints = this.pdEndpoints } = given;
    const config = { tls: this.tls, ...given, apiVersion, pdEndpoints };
    const client = await connectClient(config, {
      kind: kind ?? (await defaultKind(config, this.#apiVersion)),
      waitsForPd: true,
    });
    // stop() may have been called meanwhile, before it could close this client.
    if (this.#stopping !== undefined) await client[Symbol.asyncDispose]();
    this.#clients.push(client);
    return client;
  }

  /** Returns all regions that PD knows, in key order. */
  async regions(): Promise<ClusterRegion[]> {
    return this.#askAdmin().regions();
  }

  /** Returns the index of the store that leads the region of `key`. */
  async leaderOf(key: KeyLike, options: KeyOptions = {}): Promise<number> {
    checkAll("the options", options, KEY_OPTIONS);
    const region = await this.#regionOf(key, options);
    const found = this.#stores.find(({ id }) => id === region.leader?.storeId);
    if (found === undefined) throw new ClusterError(`region ${region.id} has no leader`);
    return found.index;
  }

  /** Splits a region at `key`, and returns the region that starts there. If `how` is a number, it is `limitMs`. */
  async splitAt(key: KeyLike, how: number | SplitOptions = {}): Promise<ClusterRegion> {
    if (typeof how === "object") checkAll("the options", how, SPLIT_OPTIONS);
    else check("limitMs", how, MS);
    const options: SplitOptions = typeof how === "object" ? { ...how } : { limitMs: how };
    const [admin, limitMs] = [this.#askAdmin(), options.limitMs ?? READY_MS];
    const at = await splitKeyOf(key, options, this.#apiVersion, () => admin.usualKind(limitMs));
    return admin.splitAt(at, limitMs);
  }

  /** Moves the leader of a region to a store. */
  async transferLeader(regionId: number, store: number, limitMs = READY_MS): Promise<void> {
    check("regionId", regionId, REGION_ID);
    check("limitMs", limitMs, MS);
    await this.#askAdmin().transferLeader(regionId, this.#store(store).id, limitMs);
  }

  /** Answers matching client requests with a region error instead of forwarding them. */
  injectRegionError(store: number, error: RegionErrorKind, filter: RequestFilter = {}): void {
    this.#store(store);
    check("error", error, REGION_ERROR);
    this.#addFault({ ...filter, store }, { kind: "regionError", error });
  }

  /** Delays matching client requests by `ms`. */
  delayRequests(ms: number, filter: RequestFilter = {}): void {
    check("ms", ms, MS);
    this.#addFault(filter, { kind: "delay", ms });
  }

  /** Drops a fraction of the matching client requests, so that they get no response. */
  dropRequests(fraction: number, filter: RequestFilter = {}): void {
    check("fraction", fraction, SHARE);
    this.#addFault(filter, { kind: "drop" }, fraction);
  }

  /** Removes all injected request faults. */
  clearRequestFaults(): void {
    this.#faults.clear();
  }

  /** Delays traffic between parties by `ms`. */
  delayLink(ms: number, filter: LinkFilter = {}): void {
    check("ms", ms, MS);
    this.#setLinks(filter, { delayMs: ms });
  }

  /** Drops a fraction of the Raft messages between stores. */
  dropRaft(fraction: number, filter: LinkFilter = {}): void {
    check("fraction", fraction, SHARE);
    this.#setLinks(filter, { drop: fraction });
  }

  /** Blocks all traffic between parties. Connections stay open, and traffic resumes after heal(). */
  cut(filter: LinkFilter): void {
    this.#setLinks(filter, { cut: true });
  }

  /** Resets the open connections between parties, and every new connection between them. */
  refuse(filter: LinkFilter): void {
    this.#setLinks(filter, { refuse: true });
    for (const [from, to] of this.#links(filter)) {
      if (to !== "clients") this.#fronts.reset(to, from);
    }
  }

  /** Cuts a store off from everything: stores, PD and clients. */
  isolate(store: number): void {
    this.cut({ from: store });
  }

  /** Removes all injected link faults. */
  heal(): void {
    this.#network.heal();
  }

  /** Kills a store with SIGKILL; in mode "inProcess", just stops it. The store's data is kept if there is a dataDir. */
  async kill(store: number): Promise<void> {
    const { index } = this.#ending(store);
    this.#fronts.aim(index, undefined);
    await this.#backend.kill(index);
  }

  /** Stops a store with SIGTERM, as an operator would. The store first transfers its leaders to other stores. */
  async stopStore(store: number): Promise<void> {
    await this.#backend.stopStore(this.#ending(store).index);
    this.#fronts.aim(store, undefined);
  }

  /** Suspends a store's process (SIGSTOP). */
  pause(store: number): void {
    const found = this.#store(store);
    if (found.state !== "running") throw new ClusterError(`store ${store} is ${found.state}`);
    this.#backend.setPaused(store, true);
    found.state = "paused";
  }

  /** Resumes a paused store. */
  resume(store: number): void {
    const found = this.#store(store);
    if (found.state !== "paused") throw new ClusterError(`store ${store} is ${found.state}`);
    this.#backend.setPaused(store, false);
    found.state = "running";
  }

  /** Starts a store again; stops it first if it is running. */
  async restart(store: number): Promise<void> {
    const found = this.#store(store);
    if (found.state === "removed") throw new ClusterError(`store ${store} is removed`);
    if (this.#dataDir === "") throw new ClusterError("what was in memory cannot be started again");
    if (found.state !== "ended") await this.stopStore(store);
    await this.#startStore(found);
  }

  /** Kills PD with SIGKILL. */
  async killPd(): Promise<void> {
    this.#fronts.aim("pd", undefined);
    await this.#backend.killPd();
  }

  /** Starts PD again at the same address. */
  async startPd(): Promise<void> {
    this.#checkRunning();
    const port = await this.#backend.startPd();
    this.#fronts.aim("pd", port);
    this.#admin ??= new Admin(`127.0.0.1:${port}`, this.#clientTls);
  }

  /** Adds a store, and returns it once it is serving. */
  async addStore(labels?: string): Promise<ClusterStore> {
    if (labels !== undefined) check("labels", labels, LABELS);
    this.#checkRunning();
    const index = this.#stores.length;
    const others = this.#options.mode === "inProcess" ? this.#stores.map((store) => store.index) : [];
    await this.#fronts.open(index, others, this.#options.ports?.store(index));
    for (const other of others) await this.#fronts.addUser(other, index);
    const list = this.#options.labels ?? [];
    const store: MutableStore = {
      index,
      id: 0,
      address: this.#fronts.address(index),
      statusAddress: null,
      engine: null,
      pid: null,
      state: "ended",
      labels: labels ?? list[index % Math.max(1, list.length)] ?? "",
    };
    this.#stores.push(store);
    await this.#startStore(store);
    return store;
  }

  /** Removes a store from the cluster: PD moves its regions away, then the store is stopped. */
  async removeStore(store: number, limitMs = READY_MS): Promise<void> {
    const found = this.#store(store);
    check("limitMs", limitMs, MS);
    await this.#askAdmin().removeStore(found.id, limitMs);
    if (found.state !== "ended") await this.stopStore(store);
    found.state = "removed";
  }

  async #startStore(store: MutableStore): Promise<void> {
    this.#checkRunning();
    const started = await this.#backend.startStore(store.index, store.labels);
    this.#fronts.aim(store.index, started.port);
    store.statusAddress = started.statusAddress;
    store.engine = started.engine;
    store.pid = started.pid;
    store.state = "running";
    const known = await this.#askAdmin().stores();
    store.id = known.find(({ address }) => address === store.address)?.id ?? 0;
  }

  #ending(store: number): MutableStore {
    const found = this.#store(store);
    if (found.state === "ended" || found.state === "removed") {
      throw new ClusterError(`store ${store} is ${found.state}`);
    }
    found.state = "ended";
    return found;
  }

  #onDeath(member: string, why: string): void {
    this.#deaths.push(`${member} ended with ${why}`);
    this.#options.onDeath?.(member, why);
    const found = this.#stores.find(({ index }) => member === `store-${index + 1}`);
    if (found === undefined) return;
    found.state = "ended";
    this.#fronts.aim(found.index, undefined);
  }

  #store(index: number): MutableStore {
    const found = this.#stores[index];
    if (found === undefined) throw new ClusterError(`no store ${index}`);
    return found;
  }

  #running(): readonly MutableStore[] {
    return this.#stores.filter(({ state }) => state === "running" || state === "paused");
  }

  #askAdmin(): Admin {
    if (this.#admin === undefined) throw new ClusterError("the cluster was not started");
    return this.#admin;
  }

  async #regionOf(key: KeyLike, options: KeyOptions): Promise<ClusterRegion> {
    const regions = await this.regions();
    // No store is asked: tests look for leaders while stores are down.
    const usualKind = async () => kindOfBoundaries(regions) ?? "raw";
    const { boundary } = await splitKeyOf(key, options, this.#apiVersion, usualKind);
    const region = regions.findLast(({ startKey }) => Buffer.compare(startKey, boundary) <= 0);
    if (region === undefined) throw new ClusterError("PD knows no region of the key");
    return region;
  }

  #addFault(filter: RequestFilter, fault: RpcFault, fraction?: number): void {
    checkAll("the filter", filter, REQUEST_FILTER);
    const { count, method, store } = filter;
    if (typeof store === "number") this.#store(store);
    this.#faults.add({ count, method, store, fraction, fault });
  }

  #setLinks(filter: LinkFilter, faults: Partial<LinkFaults>): void {
    for (const [from, to] of this.#links(filter)) {
      this.#network.link(from, to).set(faults);
      if (filter.oneWay !== true) this.#network.link(to, from).set(faults);
    }
  }

  #links(filter: LinkFilter): [Party, Party][] {
    checkAll("the filter", filter, LINK_FILTER);
    const { from, to } = filter;
    const all: Party[] = ["pd", "clients", ...this.#stores.map(({ index }) => index)];
    const known = (party: Party): Party => {
      if (typeof party === "number") this.#store(party);
      return party;
    };
    const sources = from === undefined ? all : [known(from)];
    const targets = to === undefined ? all : [known(to)];
    return sources.flatMap((a) => targets.filter((b) => a !== b).map((b): [Party, Party] => [a, b]));
  }
}
