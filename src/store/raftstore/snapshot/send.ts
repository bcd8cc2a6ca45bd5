/**
 * Outgoing snapshots. Each holds an engine snapshot but no file. The bundled engine has a limited
 * number of engine snapshots, so an outgoing one is closed when its stream ends or is aborted, and
 * when nobody reads it for a while.
 */
import { type Clock, errorMessage, type Logger, rethrowAssertion, type Timers } from "../../../base/index.js";
import { dataRange } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import { carriedGaps } from "../../mvcc/index.js";
import type { GcSafePoint } from "../shared/gc_safe_point.js";
import type { WriteMemory } from "../shared/write_memory.js";
import type { EnginePort } from "../types/engine_port.js";
import type { ReplicationOptions } from "../types/options.js";
import type { GeneratedSnapshot, GenerateRequest, SnapKey, SnapshotSource } from "../types/snapshot.js";
import { DATA_CFS } from "../types/snapshot.js";
import { RegionReader } from "./build.js";
import type { SnapshotMetrics } from "./metrics.js";
import { SnapshotPace } from "./pace.js";
import { encodeSnapshotData } from "./snapshot_data.js";

/** Time after which an outgoing snapshot that nobody reads is closed. */
export const SOURCE_IDLE_MAX_MS = 60_000;

interface Outgoing {
  readonly key: SnapKey;
  readonly toPeerId: number;
  readonly reader: RegionReader;
  readonly sizeBytes: number;
  usedAtMs: number;
  opened: boolean;
}

export interface SendDeps {
  readonly port: EnginePort;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly scheduler: JobScheduler;
  readonly logger: Logger;
  readonly metrics: SnapshotMetrics;
  readonly gcSafePoint: Pick<GcSafePoint, "value">;
  readonly writeMemory: Pick<WriteMemory, "closedIds">;
}

export type SendOptions = Pick<ReplicationOptions, "concurrentSendSnapLimit" | "snapIoMaxBytesPerSec">;

/** Returns whether two keys name the same snapshot. */
function sameKey(a: SnapKey, b: SnapKey): boolean {
  return a.regionId === b.regionId && a.term === b.term && a.index === b.index;
}

export class OutgoingSnapshots {
  /** All outgoing snapshots; each holds an engine snapshot. */
  private readonly all = new Set<Outgoing>();
  private readonly limit: SnapshotPace;

  constructor(
    private readonly options: SendOptions,
    private readonly deps: SendDeps,
  ) {
    this.limit = new SnapshotPace(options.snapIoMaxBytesPerSec, deps);
  }

  /** Number of snapshots that wait to be sent or are being sent. */
  get size(): number {
    return this.all.size;
  }

  get sendingCount(): number {
    let count = 0;
    for (const outgoing of this.all) if (outgoing.opened) count++;
    return count;
  }

  /**
   * See SnapshotManager.generate. Replaces an earlier snapshot for the same peer that was not
   * opened yet.
   */
  generate(request: GenerateRequest): GeneratedSnapshot {
    const { key, toPeerId, region, confState, engineSnapshot } = request;
    this.deps.metrics.generate.start++;
    this.closeUnopened((outgoing) => outgoing.key.regionId === key.regionId && outgoing.toPeerId === toPeerId);
    if (this.all.size >= this.options.concurrentSendSnapLimit) {
      this.deps.metrics.generate.fail++;
      engineSnapshot.close();
      return { toPeerId, snapshot: undefined };
    }
    const sizeBytes = this.sizeOf(region);
    const reader = new RegionReader({ key, region }, engineSnapshot);
    const usedAtMs = this.deps.clock.monotonicMs();
    this.all.add({ key, toPeerId, reader, sizeBytes, usedAtMs, opened: false });
    this.deps.metrics.generate.success++;
    // At least the value at the time the engine snapshot was taken, as it only rises.
    const gcSafePoint = this.deps.gcSafePoint.value;
    const closedWrites = this.deps.writeMemory.closedIds();
    const feedGaps = carriedGaps(engineSnapshot, { start: region.startKey, end: region.endKey });
    const data = encodeSnapshotData({ region, sizeBytes, gcSafePoint, closedWrites, feedGaps });
    const metadata = { index: key.index, term: key.term, confState };
    return { toPeerId, snapshot: { data, metadata } };
  }

  /** See SnapshotManager.open. A snapshot can be opened only once. */
  open(key: SnapKey, toPeerId: number): SnapshotSource | undefined {
    for (const outgoing of this.all) {
      const fits = !outgoing.opened && outgoing.toPeerId === toPeerId && sameKey(outgoing.key, key);
      if (fits) return this.sourceOf(outgoing);
    }
    return undefined;
  }

  /** Closes the snapshots of `key` that were not opened. */
  release(key: SnapKey): void {
    this.closeUnopened((outgoing) => sameKey(outgoing.key, key));
  }

  /** Closes the snapshots that nobody has read for SOURCE_IDLE_MAX_MS. */
  expire(nowMs: number): void {
    for (const outgoing of [...this.all]) {
      if (nowMs - outgoing.usedAtMs < SOURCE_IDLE_MAX_MS) continue;
      this.deps.metrics.generate.expired++;
      this.end(outgoing, false);
    }
  }

  /** Closes everything; streams end early. */
  close(): void {
    for (const outgoing of [...this.all]) this.end(outgoing, false);
  }

  private sourceOf(outgoing: Outgoing): SnapshotSource {
    const openedAtMs = this.deps.clock.monotonicMs();
    outgoing.opened = true;
    outgoing.usedAtMs = openedAtMs;
    return {
      totalBytes: outgoing.sizeBytes,
      ready: (go) => this.prepare(outgoing, go),
      next: () => {
        const chunk = this.all.has(outgoing) ? this.read(outgoing) : undefined;
        if (chunk === undefined && this.all.has(outgoing)) {
          this.deps.metrics.sendSeconds?.observe((outgoing.usedAtMs - openedAtMs) / 1000);
          this.end(outgoing, true);
        }
        return chunk;
      },
      close: () => this.end(outgoing, false),
    };
  }

  /** Reads the entries of the next chunk. If that fails, `read` meets the error again, and reports it. */
  private prepare({ reader }: Outgoing, go: () => void): void {
    this.deps.scheduler.scheduleRead(
      "snapshot_send",
      {
        snapshot: reader.snapshot,
        read: (portion) => reader.read(portion),
        use: (page) => {
          reader.fill(page);
          go();
        },
      },
      () => go(),
      this.limit.waitMs,
    );
  }

  /** Returns the next chunk; undefined at the end or when the data cannot be read. */
  private read(outgoing: Outgoing): Uint8Array | undefined {
    outgoing.usedAtMs = this.deps.clock.monotonicMs();
    try {
      const chunk = outgoing.reader.next();
      this.limit.spend(chunk?.length ?? 0);
      this.deps.metrics.sentBytes += chunk?.length ?? 0;
      return chunk;
    } catch (error) {
      rethrowAssertion(error);
      const fields = { region_id: outgoing.key.regionId, error: errorMessage(error) };
      this.deps.logger.error("snapshot cannot be read", fields);
      this.end(outgoing, false);
      return undefined;
    }
  }

  private closeUnopened(which: (outgoing: Outgoing) => boolean): void {
    for (const outgoing of [...this.all]) if (!outgoing.opened && which(outgoing)) this.end(outgoing, false);
  }

  /** Idempotent. */
  private end(outgoing: Outgoing, good: boolean): void {
    if (!this.all.delete(outgoing)) return;
    if (outgoing.opened) this.deps.metrics.send[good ? "success" : "fail"]++;
    outgoing.reader.close();
  }

  private sizeOf(region: Region): number {
    const range = dataRange(region.startKey, region.endKey);
    const { engine } = this.deps.port;
    return DATA_CFS.reduce((sum, cf) => sum + engine.approximateSize(cf, range), 0);
  }
}
