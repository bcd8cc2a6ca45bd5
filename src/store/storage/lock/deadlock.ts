/**
 * Drives this store's part in deadlock detection: derives its role from the regions led here, and
 * sends again what waits for a connection. The rules are in txn/lock_manager/detector.ts, the
 * connections in server/deadlock.
 */
import type { Clock, Result, Timers } from "../../../base/index.js";
import type { ReadDelegate, RegionRouter } from "../../raftstore/index.js";
import {
  DETECTOR_DEFAULTS,
  type DeadlockDetector,
  type DeadlockFound,
  type DeadlockRequest,
  type DeadlockTransport,
  Detector,
  type WaitForEntry,
} from "../../txn/index.js";
import type { LockManagerMetrics } from "./metrics.js";

/** The events of a transport; never called from inside one of its own methods. */
export interface DeadlockHooks {
  onConnected(): void;
  onDisconnected(): void;
  onFound(found: DeadlockFound): void;
}

/** Creates the transport to the store that leads detection. */
export type OpenDeadlockTransport = (hooks: DeadlockHooks) => DeadlockTransport;

export interface DeadlockDeps {
  readonly router: Pick<RegionRouter, "delegates">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: Pick<LockManagerMetrics, "onDetect">;
  /**
   * undefined: this store asks no other; it finds deadlocks only while it leads detection itself.
   */
  readonly transport: OpenDeadlockTransport | undefined;
  readonly ttlMs: number;
  readonly onFound: (found: DeadlockFound) => void;
}

export class DeadlockDriver implements DeadlockDetector {
  readonly detector: Detector;
  private readonly transport: DeadlockTransport;
  /** The regions from which the role was last derived. */
  private seen: readonly ReadDelegate[] | undefined;
  /** The store that leads detection, if a replica here knows it. */
  private leaderStoreId: number | undefined;
  private cancelTimer: (() => void) | undefined;
  private timerMs: number | undefined;

  constructor(private readonly deps: DeadlockDeps) {
    const { clock, onFound, timers, ttlMs } = deps;
    const hooks: DeadlockHooks = {
      onConnected: () => this.detector.onConnected(),
      onDisconnected: () => {
        this.detector.onDisconnected(clock.monotonicMs());
        this.arm();
      },
      onFound,
    };
    this.transport = deps.transport?.(hooks) ?? unreachable(timers, hooks);
    this.detector = new Detector(this.transport, { ...DETECTOR_DEFAULTS, ttlMs });
  }

  /** Sets how long an edge of the wait-for graph counts: as long as a wait can last. */
  setTtl(ttlMs: number): void {
    this.detector.setOptions({ ...DETECTOR_DEFAULTS, ttlMs });
  }

  /** The detector with its current role: only detections update the role otherwise. */
  get current(): Detector {
    this.followRegions();
    return this.detector;
  }

  detect(nowMs: number, edge: WaitForEntry): DeadlockFound | undefined {
    this.followRegions();
    const found = this.measured(() => this.detector.detect(nowMs, edge));
    this.arm();
    return found;
  }

  cleanUpWaitFor(nowMs: number, edge: WaitForEntry): void {
    this.followRegions();
    this.detector.cleanUpWaitFor(nowMs, edge);
    this.arm();
  }

  /** Serves a request of another store. */
  serve(request: DeadlockRequest): Result<DeadlockFound | undefined, "notLeader"> {
    this.followRegions();
    const nowMs = this.deps.clock.monotonicMs();
    return this.measured(() => this.detector.serve(nowMs, request));
  }

  close(): void {
    this.cancelTimer?.();
    this.transport.close();
  }

  /** Observes the duration of a detection, if this store leads detection. */
  private measured<T>(detect: () => T): T {
    const { clock, metrics } = this.deps;
    if (this.detector.role !== "leader") return detect();
    const startedMs = clock.monotonicMs();
    const result = detect();
    metrics.onDetect(clock.monotonicMs() - startedMs);
    return result;
  }

  /** The leader of the region that holds the empty key leads detection. */
  private followRegions(): void {
    const regions = this.deps.router.delegates();
    if (regions === this.seen) return;
    this.seen = regions;
    const first = regions.find(({ region }) => region.peers.length > 0 && region.startKey.length === 0);
    const leads = first?.isLeader === true;
    const before = this.leaderStoreId;
    this.leaderStoreId = first?.leader?.storeId ?? before;
    // The stream to a leader that is frozen does not end by itself.
    const hasMoved = before !== undefined && before !== this.leaderStoreId;
    if (hasMoved || leads !== (this.detector.role === "leader")) {
      this.detector.changeRole(leads ? "leader" : "follower");
    }
  }

  /** Sets the timer for the next attempt to connect; there is one timer at a time. */
  private arm(): void {
    const { clock, timers } = this.deps;
    const nextMs = this.detector.nextDeadlineMs;
    if (nextMs === undefined || nextMs === this.timerMs) return;
    this.cancelTimer?.();
    this.timerMs = nextMs;
    this.cancelTimer = timers.after(Math.max(0, nextMs - clock.monotonicMs()), () => {
      this.timerMs = undefined;
      this.detector.tick(clock.monotonicMs());
      this.arm();
    });
  }
}

/** Returns a transport that never connects. */
function unreachable(timers: Timers, hooks: DeadlockHooks): DeadlockTransport {
  return {
    connect: () => void timers.after(0, hooks.onDisconnected),
    send: () => undefined,
    close: () => undefined,
  };
}
