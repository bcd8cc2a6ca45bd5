/** Safe points for PD's own GC leader, which lives in src/node because it is a client of stores. */
import { ok, type Result } from "../../base/index.js";
import { isExpired, readersBarrier } from "../gc/index.js";
import type { RaftCluster } from "./cluster.js";
import type { GcManager } from "./gc_manager.js";
import type { GcReaders, OldestRead } from "./gc_readers.js";
import type { SettingsKeeper } from "./scheduling/kept_settings.js";
import type { TsoService } from "./tso.js";

export interface PdGc {
  /** Whether a client leads GC: it has moved a safe point. */
  readonly isLedOutside: boolean;
  readonly isBootstrapped: boolean;
  /** `gc.life-time` as it was changed while PD ran, or else as it is given or recorded. */
  readonly lifeTimeMs?: number | undefined;
  /** Whether `gc.enable` is given or recorded as false. */
  readonly isDisabled?: boolean | undefined;
  /** When the cluster was bootstrapped, in Unix milliseconds. */
  readonly createdMs?: number | undefined;
  /** Absent where several PDs share their data, and so is `nowMs`. */
  readonly hasOneStore?: boolean;
  /** The time that timestamps follow. Reading it writes nothing. */
  readonly nowMs?: number;
  /** Returns a new timestamp; undefined while PD cannot give one. */
  now(): Promise<bigint | undefined>;
  /** Returns the GC safe point, and the timestamps that barriers protect now. */
  state(): Promise<{ readonly gcSafePoint: bigint; readonly barriers: readonly bigint[] }>;
  /** Returns the oldest read without a barrier that runs, or ran in the last `pauseMs`. */
  oldestRead(pauseMs: number, signal: AbortSignal): Promise<OldestRead | undefined>;
  /**
   * Moves the txn safe point, then the GC safe point, to `target` or as far as barriers allow.
   * Returns the GC safe point once it is on disk.
   */
  publish(target: bigint): Promise<Result<bigint, string>>;
  /** Keeps the snapshots of read-only clients that have made way for this PD. Absent where several share their data. */
  holdForReaders?(): Promise<void>;
}

const METHOD = "builtin gc leader";

/** Returns what PD's own GC leader needs of it. */
export function pdGc(
  cluster: RaftCluster,
  tso: TsoService,
  gc: GcManager,
  readers: GcReaders,
  kept: SettingsKeeper | undefined,
): PdGc {
  return {
    get isLedOutside() {
      return gc.isLedOutside;
    },
    get isBootstrapped() {
      return cluster.bootstrapped;
    },
    get lifeTimeMs() {
      return cluster.config.gcLifeTimeMs || kept?.inEffect["gc.life-time"];
    },
    get createdMs() {
      return cluster.raftBootstrapTimeMs;
    },
    get hasOneStore() {
      return cluster.hasOneStore;
    },
    get nowMs() {
      return tso.nowMs;
    },
    get isDisabled() {
      return kept?.inEffect["gc.enable"] === false;
    },
    now: () => tso.next(),
    state: async () => {
      const { barriers, gcSafePoint, globalBarriers } = await gc.state();
      const { nowSeconds } = gc;
      const alive = [...barriers, ...globalBarriers].filter((barrier) => !isExpired(barrier, nowSeconds));
      return { gcSafePoint, barriers: alive.map(({ ts }) => ts) };
    },
    oldestRead: (pauseMs, signal) => readers.oldest(pauseMs, signal),
    holdForReaders: async () => {
      const settings = kept?.inEffect;
      const lifeTimeMs = settings?.["gc.enable"] ? cluster.config.gcLifeTimeMs || settings["gc.life-time"] : undefined;
      const { outdatedId, request } = readersBarrier(await gc.state(), lifeTimeMs, gc.nowSeconds);
      const set = await gc.setBarrier(request);
      if (set.ok && outdatedId !== undefined) await gc.deleteBarrier("barriers", outdatedId);
    },
    publish: async (target) => {
      let { txnSafePoint } = await gc.state();
      if (target > txnSafePoint) {
        const moved = await gc.advanceTxnSafePoint(target, "builtin", METHOD);
        if (!moved.ok) return moved;
        txnSafePoint = moved.value.now;
      }
      const reached = target < txnSafePoint ? target : txnSafePoint;
      const { gcSafePoint } = await gc.state();
      if (reached <= gcSafePoint) return ok(gcSafePoint);
      const moved = await gc.advanceGcSafePoint(reached, "builtin", METHOD);
      return moved.ok ? ok(moved.value.now) : moved;
    },
  };
}
