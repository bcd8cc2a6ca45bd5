/**
 * Runs PD and the stores in this process. They still communicate over loopback sockets, but share
 * one event loop: killing a store just stops it, and a store cannot be paused.
 */
import { join } from "node:path";
import { type Loaded, type StartConfig, TIKV_FIELDS } from "../base/config/index.js";
import type { LogFields, Logger } from "../base/index.js";
import {
  claimUpStoreDir,
  type Environment,
  memberEnvironment,
  type RootLogger,
  startPdNode,
  startTikvNode,
  type TikvNodeOptions,
} from "../node/index.js";
import { PdClient, type PdClientConfig } from "../pd_client/index.js";
import type { Backend, BackendHooks, RunningStore } from "./backend.js";
import { ClusterError } from "./options.js";

const ANY = "127.0.0.1:0";
const STOP_MS = 20_000;

export class InProcessBackend implements Backend {
  readonly #config: StartConfig;
  readonly #given: ReadonlySet<string>;
  readonly #dataDir: string;
  readonly #hooks: BackendHooks;
  readonly #nowMs: (() => number) | undefined;
  readonly #stores = new Map<number, Environment>();
  /** The stores that are stopped as by an operator. The others are killed, or end with the cluster. */
  readonly #leaving = new Set<number>();
  #pd: Environment | undefined;
  #pdPort = 0;

  /** `dataDir`: "" = in memory. `stores`: the initial number of stores. */
  constructor(
    config: Loaded<"start">,
    place: {
      readonly dataDir: string;
      readonly stores: number;
      readonly nowMs: (() => number) | undefined;
    },
    hooks: BackendHooks,
  ) {
    const key = "replication.max-replicas";
    const replicas = config.given.has(key) ? config.values[key] : Math.min(3, place.stores);
    this.#config = { ...config.values, [key]: replicas };
    // A cluster has the key mode of its options, whatever its directories have.
    this.#given = new Set([...config.given, "storage.api-version", "storage.enable-ttl"]);
    this.#dataDir = place.dataDir;
    this.#hooks = hooks;
    this.#nowMs = place.nowMs;
  }

  async startPd(): Promise<number> {
    const env = this.#environment("pd");
    this.#pd = env;
    const config = {
      ...this.#config,
      "client-urls": [`127.0.0.1:${this.#pdPort}`],
      "advertise-client-urls": [this.#hooks.advertise("pd")],
    };
    const pd = await orStop(env, startPdNode(config, this.#dirOf("pd"), "pd", env, { given: this.#given }));
    this.#pdPort = Number(pd.address.split(":")[1]);
    return this.#pdPort;
  }

  async startStore(index: number, labels: string): Promise<RunningStore> {
    const name = `store-${index + 1}`;
    const env = this.#environment(name);
    this.#stores.set(index, env);
    const route = (address: string): string => this.#hooks.route(index, address);
    const parsed = TIKV_FIELDS["server.labels"].parse(labels);
    const options: TikvNodeOptions = {
      config: {
        ...this.#config,
        "server.addr": ANY,
        "server.status-addr": ANY,
        "server.advertise-addr": this.#hooks.advertise(index),
        "server.labels": labels !== "" && parsed.ok ? parsed.value : {},
      },
      given: this.#given,
      dataDir: this.#dataDir === "" ? "" : claimUpStoreDir(this.#dataDir, index),
      pdEndpoints: [this.#hooks.advertise("pd")],
      openPd: (config) => new RoutedPdClient(config, route),
      handsOver: () => this.#leaving.has(index),
    };
    const store = await orStop(env, startTikvNode(options, env));
    const port = Number(store.listenAddress.split(":")[1]);
    const { engine, statusAddress } = store;
    return { port, statusAddress, engine, pid: null };
  }

  async killPd(): Promise<void> {
    await this.#pd?.shutdown.run();
  }

  async kill(index: number): Promise<void> {
    await this.#stores.get(index)?.shutdown.run();
  }

  async stopStore(index: number): Promise<void> {
    this.#leaving.add(index);
    await this.kill(index);
    this.#leaving.delete(index);
  }

  setPaused(): void {
    throw new ClusterError('a store can be paused with mode "processes" only');
  }

  pids(): ReadonlyMap<number, number | "pd"> {
    return new Map();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#stores.values()].map((env) => env.shutdown.run()));
    await this.killPd();
  }

  #dirOf(name: string): string {
    return this.#dataDir === "" ? "" : join(this.#dataDir, name);
  }

  #environment(name: string): Environment {
    const logger = lineLogger((line) => this.#hooks.onLine(name, line));
    const env = memberEnvironment(logger, STOP_MS, (error) => this.#hooks.onDeath(name, String(error)));
    return { ...env, clock: { ...env.clock, nowMs: this.#nowMs ?? env.clock.nowMs } };
  }
}

/** Waits for a start; if it fails, stops everything that it has already started. */
async function orStop<T>(env: Environment, starting: Promise<T>): Promise<T> {
  try {
    return await starting;
  } catch (error) {
    await env.shutdown.run();
    throw error;
  }
}

/**
 * Gives a store separate addresses for the other stores, so that the connection between each pair
 * of stores can be cut.
 */
class RoutedPdClient extends PdClient {
  readonly #route: (address: string) => string;

  constructor(config: PdClientConfig, route: (address: string) => string) {
    super(config);
    this.#route = route;
  }

  override async getStoreAddress(id: number): ReturnType<PdClient["getStoreAddress"]> {
    const reply = await super.getStoreAddress(id);
    if (!reply.ok) return reply;
    return { ...reply, value: { ...reply.value, address: this.#route(reply.value.address) } };
  }
}

/** Returns a logger that passes warnings and errors on as lines of text. */
function lineLogger(take: (line: string) => void): RootLogger {
  const at =
    (level: string) =>
    (message: string, fields?: LogFields, error?: unknown): void => {
      const shown = Object.entries(fields ?? {}).map(([key, value]) => ` [${key}=${String(value)}]`);
      take(`[${level}] ${message}${shown.join("")}${error === undefined ? "" : ` ${error}`}`);
    };
  const logger: Logger = {
    debug: () => undefined,
    info: () => undefined,
    warn: at("WARN"),
    error: at("ERROR"),
    child: () => logger,
  };
  return { ...logger, setLevel: () => undefined, reopen: () => undefined };
}
