/**
 * A store process on a simulated machine: production's store and storage, opened like a real store,
 * but with the simulator's ports.
 */

import { status } from "@grpc/grpc-js";
import { assert, NULL_METRICS } from "../../../src/base/index.js";
import type { CfName } from "../../../src/engine/index.js";
import type { Marks, StoreMemory } from "../../../src/format/region/index.js";
import {
  enginePort,
  isReadyToVote,
  type RaftEvents,
  type SnapshotManager,
} from "../../../src/store/raftstore/index.js";
import { MemorySnapFiles } from "../../../src/store/raftstore/snapshot/files.js";
import { openStore } from "../../../src/store/raftstore/start.js";
import type { Store, StoreOptions } from "../../../src/store/raftstore/store.js";
import { StoreClock } from "../../../src/store/server/index.js";
import { isStatus, type Rpc, type Served } from "../../../src/store/server/rpc.js";
import { TIKV_RPCS } from "../../../src/store/server/tikv_service.js";
import { TXN_RPCS } from "../../../src/store/server/txn/service.js";
import { KeyLoad, type LeaderInfo, LoadWatch } from "../../../src/store/storage/index.js";
import { RaftStorage } from "../../../src/store/storage/storage.js";
import { testScheduler } from "../../support/time/scheduler.js";
import type { SimDisk } from "../machine/disk.js";
import type { SimOptions } from "../options.js";
import type { KvReply, KvRequest } from "../workload/kv.js";
import { serveKv } from "../workload/service.js";
import { serverKernels, sharedKernels } from "./kernels.js";
import { probeApplied, probePeers } from "./probe.js";
import type { StoreEnv, StoreProcess } from "./process.js";
import { simLoadWatchOptions, simServerOptions, simStorageOptions, storeOptions } from "./store_options.js";
import { type FrameSink, StreamPort } from "./stream_port.js";
import type { AppliedState, PeerView } from "./view.js";

/** Simulated Regions are small. With such steps, faults still fall into the middle of their jobs. */
const STEP_ITEMS = 16;
const RPCS: ReadonlyMap<string, Rpc> = new Map([...TIKV_RPCS, ...TXN_RPCS].map((entry) => [entry.method, entry]));
/** Capacity of the disk, bytes; a tenth of a percent of it is reserved. */
const CAPACITY = 1_000_000_000_000;
const FULL_AVAILABLE = 1_000;
/** Neither the store nor PD takes this for low space, but a Region of some hundred MiB does not fit twice. */
const SMALL = { capacity: 3_000_000_000, available: 1_200_000_000 };

function spaceOf({ isFull, isLow, isSmall }: SimDisk): typeof SMALL {
  if (isFull || isLow) return { capacity: CAPACITY, available: FULL_AVAILABLE };
  return isSmall ? SMALL : { capacity: CAPACITY, available: CAPACITY };
}

/**
 * Returns the CFs in which replicas must be equal. With GC that is only the lock CF, because each
 * replica deletes old versions in its own time.
 */
function comparedCfs({ hasGc, isTxn }: SimOptions): readonly CfName[] {
  if (!isTxn) return ["default"];
  return hasGc ? ["lock"] : ["default", "lock", "write"];
}

export class SimStoreProcess implements StoreProcess {
  storeId = 0;
  storage: RaftStorage | undefined;
  private readonly env: StoreEnv;
  private store: Store | undefined;
  /** Of clients, since the load was last measured. */
  private requests = 0;
  private streams: StreamPort | undefined;
  private hooks: { readonly events: RaftEvents; readonly snapshots: SnapshotManager } | undefined;

  constructor(env: StoreEnv) {
    this.env = env;
    this.open().catch((error: Error) => env.onFatal(error));
  }

  get events(): RaftEvents | undefined {
    return this.hooks?.events;
  }

  get snapshots(): SnapshotManager | undefined {
    return this.hooks?.snapshots;
  }

  serve(request: KvRequest, answer: (reply: KvReply) => void): void {
    const { storage } = this;
    if (storage === undefined) {
      const error = { kind: "regionNotFound", message: "starting", regionId: 0 } as const;
      answer({ kind: "refused", error });
      return;
    }
    serveKv(storage, request).then(answer, (error: unknown) => this.env.fail(error));
  }

  serveRpc(method: string, request: Uint8Array, answer: (response: Uint8Array) => void): void {
    const { storage } = this;
    const entry = RPCS.get(method);
    assert(entry !== undefined, `${method} is served`);
    this.requests++;
    if (storage === undefined) return;
    const finish = (served: Served): void => {
      if (!isStatus(served)) answer(served);
      // A leader that is cut off ends a call with UNAVAILABLE; here its client just gets no answer.
      else if (served.code !== status.UNAVAILABLE) {
        this.env.fail(new Error(`${method}: ${served.details}`));
      }
    };
    const served = entry.serve(this.contextOf(storage), request);
    if (served instanceof Promise) served.then(finish, (error: unknown) => this.env.fail(error));
    else finish(served);
  }

  serveFrame(path: string, frame: Uint8Array, sink: FrameSink): void {
    this.requests++;
    this.streams?.receive(path, frame, sink);
  }

  recall(told: Marks | undefined, answer: (memory: StoreMemory) => void): void {
    this.store?.markReports.recall(told).then(answer, this.env.fail);
  }

  applyLeaderInfos(regions: readonly LeaderInfo[]): readonly number[] {
    return this.storage?.applyLeaderInfos(regions) ?? [];
  }

  viewStamp(): bigint | undefined {
    return this.storage?.viewStamp;
  }

  /** As /ready decides it. */
  get canVote(): boolean {
    return this.store?.delegates().every(isReadyToVote) ?? false;
  }

  peers(): readonly PeerView[] {
    return this.store === undefined ? [] : probePeers(this.store.allPeers(), this.env.host);
  }

  appliedState(regionId: number): AppliedState | undefined {
    const { disk, engine, options } = this.env;
    return probeApplied(regionId, engine, disk, comparedCfs(options));
  }

  describe(): string[] {
    if (this.store === undefined) return ["is starting"];
    return [...this.store.allPeers()].map((peer) => {
      const { region, regionId } = peer;
      const epoch = `${region.version}/${region.confVer}`;
      return `region ${regionId} epoch ${epoch} peer ${peer.rawNode.debugState()}`;
    });
  }

  private async open(): Promise<void> {
    const { env } = this;
    const { host, engine, pd, disk, prng, runner, snapDisk, logger, onFatal } = env;
    const port = enginePort(engine, onFatal);
    const scheduler = testScheduler(host, host, STEP_ITEMS);
    const keyLoad = this.newKeyLoad();
    const store = await openStore(this.options(), {
      scheduler,
      port,
      pd,
      clock: host,
      timers: host,
      runner,
      kernels: sharedKernels(),
      prng,
      snapFiles: new MemorySnapFiles(snapDisk, host),
      transport: (hooks) => {
        this.hooks = hooks;
        this.storeId = Number(hooks.storeId);
        return env.transport;
      },
      logger,
      metrics: NULL_METRICS,
      statFs: () => spaceOf(disk),
      loadWatch: keyLoad?.watch,
      onFatal,
      signal: new AbortController().signal,
    });
    // The machine may have crashed meanwhile; then this process must not run on the next one's disk.
    if (!env.isAlive()) return;
    this.store = store;
    store.start(() => undefined);
    this.storage = new RaftStorage(simStorageOptions(env.options), {
      engine,
      router: store,
      scheduler,
      disk: store.disk,
      keyLoad,
      pd,
      checkLeader: env.checkLeader,
      ...(env.deadlockTransport && { deadlockTransport: env.deadlockTransport }),
      clock: host,
      timers: host,
      nextTurn: (next) => host.after(0, next),
      metrics: NULL_METRICS,
      logger,
      kernels: sharedKernels(),
    });
    const { drawn, isTxn } = env.options;
    if (drawn !== undefined) {
      const getTimestamps = (count: number) => env.timestamps.watch(() => pd.getTimestamps(count));
      this.streams = new StreamPort(
        simServerOptions(drawn),
        this.contextOf(this.storage),
        env.newBatchCounters(),
        [...RPCS.values()],
        new StoreClock({ getTimestamps }, undefined, host).take,
        env.fail,
      );
    }
    if (isTxn || drawn !== undefined) this.storage.start();
    store.startHeartbeats();
  }

  /** Virtual time knows no busy event loop, so the requests of clients stand for its work. */
  private newKeyLoad(): KeyLoad | undefined {
    const { host, options, prng } = this.env;
    const { drawn, reshaping } = options;
    if (drawn === undefined || reshaping === undefined) return undefined;
    let sinceMs = host.monotonicMs();
    const utilization = (): number => {
      const nowMs = host.monotonicMs();
      const perSecond = (1000 * this.requests) / (nowMs - sinceMs);
      [sinceMs, this.requests] = [nowMs, 0];
      return Math.min(1, perSecond / reshaping.loopRequests);
    };
    const watch = new LoadWatch(simLoadWatchOptions(drawn), { clock: host, prng, utilization });
    return new KeyLoad({ clock: host, timers: host, prng, watch });
  }

  private contextOf(storage: RaftStorage) {
    const { host, logger, options } = this.env;
    return { storage, logger, clock: host, kernels: serverKernels(options.seed) };
  }

  private options(): StoreOptions {
    return storeOptions(this.env);
  }
}
