/**
 * Notices that the disk of a store hangs or is slow. It sees the synced writes of the store end, and sends
 * probes past the engine: one a second if the store has neighbours, more while they are late, and otherwise
 * only when a write waits, be it the store's or PD's.
 * Not here: giving up leaders (liveness/) and clients (server/guard/left_out.ts).
 */
import type { Clock, Logger, MetricsRegistry, Timers } from "../../../base/index.js";
import type { EnginePort } from "../types/engine_port.js";
import type { RaftstoreOptions } from "../types/options.js";
import { SlowScore } from "./slow_score.js";

/** What the rest of the process knows of the disk. */
export interface DiskHealth {
  readonly isStalled: boolean;
  /** Whether the other stores go on without this one, because its disk is stalled and theirs are not. */
  readonly isLeftOut: boolean;
  /** From 1, well, to 100. */
  readonly slowScore: number;
  /** Calls back when one of the flags has changed, or the score has risen. */
  watch(listener: () => void): void;
}

export interface WatchdogDeps {
  readonly port: EnginePort;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Whether a Region of this store has a replica elsewhere. */
  hasNeighbours(): boolean;
  isLeftOut(): boolean;
}

type Options = Pick<RaftstoreOptions, "dataDir" | "diskStallTimeoutMs" | "inspectIntervalMs">;

/** Probes of a disk that is well, in one stall timeout. */
const PROBES_PER_TIMEOUT = 3;
/** Ticks may be as long as the rest between two probes, and their jitter must not double it. */
const REST_SHARE_MIN = 0.9;
/** A stall takes at least so many looks, however far apart, so a pause of the process is none. */
const LOOKS_MIN = 6;
/**
 * A probe is late when it has outlasted at least so many timers in a row, which share the inspect interval. Each
 * gives it a turn of the event loop, so a busy loop does not pass for a slow disk.
 */
const STEPS = 10;
/** An engine that takes no write for so many timeouts is stalled, whatever its reasons. */
const ENGINE_TIMEOUTS = 10;
/** From this score on, each rise is logged. */
const SCORE_TO_LOG = 50;

/** How long something has waited while the process ran. */
class AwakeWait {
  ms = 0;
  private markMs = 0;

  constructor(private readonly gapMaxMs: number) {}

  restart(nowMs: number): void {
    this.ms = 0;
    this.markMs = nowMs;
  }

  extend(nowMs: number): void {
    this.ms += Math.min(nowMs - this.markMs, this.gapMaxMs);
    this.markMs = nowMs;
  }
}

export class DiskWatchdog implements DiskHealth {
  /** The store must write through this port. */
  readonly port: EnginePort;
  isStalled = false;
  isLeftOut = false;
  /** How many writes have been submitted through `port`. */
  submittedCount = 0;
  private readonly score = new SlowScore();
  private readonly listeners: (() => void)[] = [];
  /** Synced writes under way. The others end even on a disk that hangs. */
  private writes = 0;
  private engineWrites = 0;
  private isProbing = false;
  /** Whether `suspect` was called since the last probe began. */
  private isSuspected = false;
  /** The waits for the end of a write, of the probe, and for any sign that the disk works. */
  private readonly forWrite: AwakeWait;
  private readonly forProbe: AwakeWait;
  private readonly forDisk: AwakeWait;
  private readonly restMs: number;
  private readonly inspectMs: number;
  private restedAtMs: number | undefined;
  private stalledAtMs = 0;
  /** Set while a probe is under way, or the next one is planned. */
  private cancel: (() => void) | undefined;

  constructor(
    private readonly options: Options,
    private readonly deps: WatchdogDeps,
  ) {
    const gapMaxMs = options.diskStallTimeoutMs / LOOKS_MIN;
    this.forWrite = new AwakeWait(gapMaxMs);
    this.forProbe = new AwakeWait(gapMaxMs);
    this.forDisk = new AwakeWait(gapMaxMs);
    this.restMs = options.diskStallTimeoutMs / PROBES_PER_TIMEOUT;
    this.inspectMs = options.inspectIntervalMs || this.restMs;
    const { port } = deps;
    this.port = {
      engine: port.engine,
      write: (bytes, sync, onDone, index) => {
        this.submittedCount++;
        port.write(bytes, sync, sync ? this.follow(onDone) : onDone, index);
      },
    };
  }

  get slowScore(): number {
    return this.score.value;
  }

  watch(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** To be called at each tick of the store, so that a disk that is well needs no wake of its own. */
  tick(): void {
    if (this.deps.port.engine.probeDisk === undefined) return;
    const nowMs = this.deps.clock.monotonicMs();
    this.restedAtMs ??= nowMs;
    const restedMs = nowMs - this.restedAtMs;
    if (restedMs < this.restMs * REST_SHARE_MIN) return;
    this.restedAtMs = nowMs;
    this.score.recover(restedMs);
    if (this.cancel !== undefined) return;
    this.look();
    if (this.forWrite.ms >= this.restMs || this.isSuspected || this.deps.hasNeighbours()) this.probe();
  }

  /** To be called repeatedly while a write outside the store is slow. It stands in for a tick, as those may rest. */
  suspect(): void {
    this.isSuspected = true;
    this.tick();
  }

  /** No tick may follow. */
  stop(): void {
    this.cancel?.();
    this.isProbing = false;
  }

  bindMetrics(registry: MetricsRegistry): void {
    const stalled = registry.gauge({
      name: "rutile_raftstore_disk_stalled",
      help: "1 while the store's disk hangs.",
    });
    const score = registry.gauge({
      name: "tikv_raftstore_slow_score",
      help: "How slow the store's disk is, from 1 to 100.",
    });
    registry.onCollect(() => {
      stalled.set(Number(this.isStalled));
      score.set(this.slowScore);
    });
  }

  /** Returns the callback of a synced write that begins. Hot path. */
  private follow(onDone: () => void): () => void {
    const { clock } = this.deps;
    if (this.writes++ === 0) {
      const nowMs = clock.monotonicMs();
      this.forWrite.restart(nowMs);
      if (!this.isProbing) this.forDisk.restart(nowMs);
    }
    return () => {
      const nowMs = clock.monotonicMs();
      this.writes--;
      this.forWrite.restart(nowMs);
      this.forDisk.restart(nowMs);
      onDone();
    };
  }

  private probe(): void {
    const { clock, port, timers } = this.deps;
    const nowMs = clock.monotonicMs();
    this.isProbing = true;
    this.isSuspected = false;
    this.forProbe.restart(nowMs);
    if (this.writes === 0) this.forDisk.restart(nowMs);
    const stepsMax = Math.max(STEPS, Math.ceil((STEPS * this.inspectMs) / this.restMs));
    const stepMs = this.inspectMs / stepsMax;
    let steps = 0;
    const step = (): void => {
      this.cancel = timers.after(stepMs, step);
      if (++steps % stepsMax === 0) this.record(true);
      this.look();
    };
    this.cancel = timers.after(stepMs, step);
    void port.engine.probeDisk?.().then(() => this.onProbed(steps < stepsMax));
  }

  private onProbed(isInTime: boolean): void {
    if (!this.isProbing) return;
    const { clock, timers } = this.deps;
    const { diskStallTimeoutMs } = this.options;
    this.stop();
    if (this.forWrite.ms < this.restMs || this.isEngineBusy()) this.forDisk.restart(clock.monotonicMs());
    if (isInTime) this.record(false);
    // The probe that has hung proves nothing, or a disk that needs long for each sync would come and go.
    this.look(this.forProbe.ms < diskStallTimeoutMs);
    const isSuspect = this.isStalled || this.score.isInRound || this.forWrite.ms >= this.restMs;
    const pauseMs = isInTime ? Math.min(this.inspectMs, this.restMs) : 0;
    this.cancel = isSuspect ? timers.after(pauseMs, () => this.probe()) : undefined;
  }

  /** Whether a write has a reason to wait on a disk that works: compactions, or the writes before it. */
  private isEngineBusy(): boolean {
    const { pressure, writes } = this.port.engine.stats();
    const hasWritten = writes !== this.engineWrites;
    this.engineWrites = writes;
    return hasWritten || pressure.immutableMemtables > 0 || pressure.pendingCompactionBytes > 0;
  }

  private record(isLate: boolean): void {
    if (this.options.inspectIntervalMs === 0) return;
    const before = this.slowScore;
    // Without neighbours nobody acts on the score, and a round would only burden the disk.
    this.score.record(isLate && this.deps.hasNeighbours());
    if (this.slowScore <= before) return;
    if (this.slowScore >= SCORE_TO_LOG && !this.isStalled) {
      const fields = { path: this.options.dataDir, slow_score: this.slowScore };
      this.deps.logger.warn("the disk is slow", fields);
    }
    this.notify();
  }

  private look(mayRecover = false): void {
    const { clock, logger } = this.deps;
    const { diskStallTimeoutMs: timeoutMs } = this.options;
    const nowMs = clock.monotonicMs();
    if (this.writes > 0) this.forWrite.extend(nowMs);
    if (this.isProbing) this.forProbe.extend(nowMs);
    if (this.writes > 0 || this.isProbing) this.forDisk.extend(nowMs);
    const hangs = this.forDisk.ms >= timeoutMs || this.forWrite.ms >= timeoutMs * ENGINE_TIMEOUTS;
    if (hangs !== this.isStalled && (hangs || mayRecover)) this.setStalled(hangs, nowMs);
    const isLeftOut = this.isStalled && this.deps.isLeftOut();
    if (isLeftOut === this.isLeftOut) return;
    this.isLeftOut = isLeftOut;
    if (isLeftOut) logger.warn("the other stores continue without this one until its disk works");
    this.notify();
  }

  private setStalled(isStalled: boolean, nowMs: number): void {
    const { logger } = this.deps;
    const path = this.options.dataDir;
    this.isStalled = isStalled;
    if (isStalled) {
      this.stalledAtMs = nowMs;
      const waitedMs = Math.round(Math.max(this.forDisk.ms, this.forWrite.ms));
      logger.error("the disk is stalled: a synced write hangs", { component: "engine", path, waited_ms: waitedMs });
    } else {
      const stalledMs = Math.round(nowMs - this.stalledAtMs);
      logger.info("the disk works again", { path, stalled_ms: stalledMs });
    }
    this.notify();
  }

  private notify(): void {
    for (const listener of this.listeners) listener();
  }
}
