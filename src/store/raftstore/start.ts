/**
 * Opens a store: its identity, the cluster's first region if there is none yet (bootstrap.ts), and
 * its registration with PD. Waits for as long as PD is unreachable, so this part of raftstore uses
 * promises.
 * Source: tikv src/server/raft_server.rs.
 */
import { type Clock, EMPTY_BYTES, ok, TikvError } from "../../base/index.js";
import { equalRegions, initialRegion, type Region, type StoreInfo } from "../../format/region/index.js";
import {
  bootstrapStore,
  checkApiVersion,
  checkStore,
  clearPrepareBootstrapCluster,
  clearPrepareBootstrapKey,
  prepareBootstrapCluster,
} from "./bootstrap.js";
import { oldCopyError, readStoreMemory, StoreMarks } from "./shared/marks.js";
import { Store, type StoreDeps, type StoreOptions } from "./store.js";
import { readPreparedRegion, type StoreIdent } from "./types/local_state.js";
import { MarkReports } from "./workers/marks.js";
import { PdRetry, pdError } from "./workers/retry.js";

export interface OpenDeps extends StoreDeps {
  /** Aborts the waits for PD. */
  readonly signal: AbortSignal;
  /** Called for a new store once PD answers, and before the store has an id. It throws to refuse the cluster. */
  readonly beforeJoining?: (() => Promise<void>) | undefined;
  /** Called after each durable step of the first start, so that tests can stop there. */
  readonly onStep?: (step: BootstrapStep) => void;
}

export type BootstrapStep =
  | "store id allocated"
  | "store ident written"
  | "region prepared"
  | "cluster bootstrapped"
  | "bootstrap finished"
  | "store registered";

/**
 * Opens the store on an engine and registers it with PD. The caller starts its peers and
 * heartbeats.
 * Throws TikvError RUTILE:Store:* when the store may not join the cluster, and the signal's reason
 * when aborted.
 */
export async function openStore(options: StoreOptions, deps: OpenDeps): Promise<Store> {
  const retry = new PdRetry({
    clock: deps.clock,
    timers: deps.timers,
    logger: deps.logger,
    signal: deps.signal,
    retryIntervalMs: options.pdRetryIntervalMs,
    logIntervalMs: options.pdRetryLogIntervalMs,
  });
  const starter = new Starter(options, deps, retry);
  const ident = await starter.openIdent();
  const info = storeInfo(options, deps.clock, ident.storeId);
  await starter.bootstrapCluster(info);
  const marks = new StoreMarks(deps.port);
  await starter.register(info, marks);
  deps.onStep?.("store registered");
  deps.logger.info("store is registered in pd", {
    store_id: ident.storeId.toString(),
    address: info.address,
  });
  const store = new Store(options, deps, ident, info, marks);
  const { gcSafePoint } = store;
  if (!gcSafePoint.isRecorded) {
    // A version of Rutile that kept no record may have collected garbage, at most up to PD's safe
    // point. Transactions that begin from now on read the newest versions, which GC always keeps.
    const now = await retry.must("get timestamp", () => deps.pd.getTimestamps(1));
    const ask = async () => (await deps.pd.getGcSafePoint?.()) ?? ok(0n);
    const safePoint = await retry.must("get gc safe point", ask);
    gcSafePoint.raise(safePoint < now ? safePoint : now);
  }
  return store;
}

function storeInfo(options: StoreOptions, clock: Clock, id: number): StoreInfo {
  const { address, statusAddress, version, gitHash, deployPath, labels } = options;
  const startTimestamp = Math.floor(clock.nowMs() / 1000);
  return { id, address, statusAddress, version, gitHash, deployPath, labels, startTimestamp };
}

/** A second first region would claim all keys again, beside the regions that hold the data. */
function forgottenCluster(storeId: number): TikvError {
  return new TikvError(
    "RUTILE:Store:Refused",
    `store ${storeId} has been a member of this cluster, but PD says that the cluster has no store ` +
      "yet: PD's data is from before the cluster began; keep this directory, and rebuild PD's data " +
      "from the stores with `rutile ctl pd recover --data-dir DIR STORES`",
  );
}

/** The steps before there is a Store. */
class Starter {
  constructor(
    private readonly options: StoreOptions,
    private readonly deps: OpenDeps,
    private readonly retry: PdRetry,
  ) {}

  async openIdent(): Promise<StoreIdent> {
    const { pd, port } = this.deps;
    const { engine } = port;
    const clusterId = await this.retry.must("get members", () => pd.clusterId());
    const found = checkStore(engine, clusterId);
    if (found !== undefined) return checkApiVersion(engine, found, this.options.apiVersion);
    await this.deps.beforeJoining?.();
    const storeId = await this.allocId();
    this.deps.onStep?.("store id allocated");
    const ident = { clusterId, storeId, apiVersion: this.options.apiVersion };
    await bootstrapStore(engine, ident);
    this.deps.onStep?.("store ident written");
    return ident;
  }

  private allocId(): Promise<number> {
    return this.retry.must("alloc id", () => this.deps.pd.allocId());
  }

  /** Creates the cluster's first region, unless another store already has. */
  async bootstrapCluster(info: StoreInfo): Promise<void> {
    const { pd, port } = this.deps;
    const { engine } = port;
    let region = readPreparedRegion(engine);
    if (region === undefined) {
      if (await this.retry.must("is bootstrapped", () => pd.isBootstrapped())) return;
      if (readStoreMemory(engine).highestId > 0) throw forgottenCluster(info.id);
      region = initialRegion(info.id, await this.allocId(), await this.allocId());
      await prepareBootstrapCluster(engine, region);
      this.deps.onStep?.("region prepared");
    }
    await this.offerRegion(info, region);
    this.deps.onStep?.("bootstrap finished");
  }

  /**
   * Registers the store, unless its directory is an old copy. The check comes first, so that PD never
   * shows such a store as up. The new generation comes last, so that a process which PD refuses cannot
   * make the real directory look old; and before any peer runs, so that every copy made while the store
   * was stopped is old before it lacks a vote or an entry.
   */
  async register(info: StoreInfo, marks: StoreMarks): Promise<void> {
    const { pd } = this.deps;
    const reports = new MarkReports(info, { ...this.deps, marks, regions: () => [], writesCount: () => 0 });
    const { generation } = marks.memory;
    const known = await this.retry.must("exchange marks", () => reports.exchange());
    if (known.generation > generation) {
      const proof = `it is of generation ${generation}, and PD has seen ${known.generation}`;
      throw oldCopyError(info.id, proof);
    }
    await this.retry.must("put store", () => pd.putStore(info));
    await reports.advance();
    await this.retry.must("exchange marks", () => reports.exchange());
  }

  /** Offers the prepared region to PD, then keeps it or removes it. */
  private async offerRegion(info: StoreInfo, region: Region): Promise<void> {
    const { pd, logger, port } = this.deps;
    const { engine } = port;
    const reply = await this.retry.ask("bootstrap", () => pd.bootstrap(info, region));
    if (reply.ok) {
      this.deps.onStep?.("cluster bootstrapped");
      logger.info("cluster is bootstrapped", { region_id: region.id.toString() });
      return clearPrepareBootstrapKey(engine);
    }
    if (reply.error.kind !== "alreadyBootstrapped") throw pdError(reply.error);
    const first = await this.firstRegion();
    // Equal: an earlier attempt of this store succeeded, but the store crashed before it knew.
    if (equalRegions(first, region)) return clearPrepareBootstrapKey(engine);
    logger.info("cluster is already bootstrapped", { region_id: first.id.toString() });
    return clearPrepareBootstrapCluster(engine, region.id);
  }

  /**
   * Returns the region that holds the empty key. A bootstrapped cluster has one, but PD may still
   * be loading it.
   */
  private async firstRegion(): Promise<Region> {
    for (;;) {
      const region = await this.retry.must("get region", () => this.deps.pd.getRegion(EMPTY_BYTES));
      if (region !== undefined) return region;
      await this.retry.pause("get region", "pd has no region for the empty key");
    }
  }
}
