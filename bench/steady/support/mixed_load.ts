/** The data of a large store, and calls that arrive at fixed rates however slowly it answers. */
import { setTimeout as sleep } from "node:timers/promises";
import { MIB } from "../../../src/base/index.js";
import type { Client } from "../../../src/open/index.js";
import type { Sample } from "../../goals/rows.js";
import { randomBytes, seededU32 } from "../../harness.js";
import type { LargeStore } from "./large_store.js";

export const RECORD_BYTES = 40_000;
const SMALL_BYTES = 100;
const HOT_RECORDS = 100;
/** More than the block cache holds. */
const CACHED_RECORDS = 2500;
const BATCH_RECORDS = 50;
const LOADERS = 4;
/** Each tick has a cached get. */
const TICK_MS = 4;
const NOISE = randomBytes(seededU32(), 4 * MIB);

/** A record is a large pair, and a small one with an old version for GC. */
export class MixedLoad {
  private readonly random = seededU32();
  private records = 0;

  constructor(
    private readonly db: Client,
    private readonly store: LargeStore,
  ) {}

  async growTo(records: number): Promise<void> {
    const loader = async (): Promise<void> => {
      while (this.records < records) {
        const length = Math.min(BATCH_RECORDS, records - this.records);
        const ids = Array.from({ length }, () => this.records++);
        const pairs = (kind: string, bytes: number) => ids.map((id) => ({ key: [kind, id], value: this.value(bytes) }));
        await this.db.batchPut(pairs("large", RECORD_BYTES));
        for (const _ of ["old", "new"]) await this.db.batchPut(pairs("small", SMALL_BYTES));
      }
    };
    await Promise.all(Array.from({ length: LOADERS }, loader));
  }

  /** Fills the caches, which would otherwise grow through all stages. */
  async fillCaches(): Promise<void> {
    for (let id = 0; id < Math.min(this.records, CACHED_RECORDS); id++) await this.db.get(["large", id]);
    for (let id = 0; id < this.records; id += HOT_RECORDS) await this.db.get(["small", id]);
  }

  /** Runs until `job` has ended. The latencies are those of cached gets, and the figure is the most memory in MB. */
  async beside(job: Promise<unknown>): Promise<Sample> {
    const [before, own, startMs] = [this.store.usage(), process.cpuUsage(), performance.now()];
    const timesUs: number[] = [];
    const calls: Promise<unknown>[] = [];
    let [isOver, failed, rss] = [false, 0, 0];
    void Promise.allSettled([job]).then(() => (isOver = true));
    for (let tick = 0; !isOver; tick++) {
      const cached = this.cachedGet().then((us) => timesUs.push(us));
      calls.push(Promise.all([cached, this.otherCall(tick)]).catch(() => failed++));
      if (tick % 100 === 0) rss = Math.max(rss, this.store.usage().rss);
      await sleep(TICK_MS);
    }
    await Promise.all([job, ...calls]);
    timesUs.sort((a, b) => a - b);
    const { length } = timesUs;
    const { system, user } = process.cpuUsage(own);
    return {
      perSecond: (1000 * length) / (performance.now() - startMs),
      serverUs: (this.store.usage().cpuUs - before.cpuUs) / length,
      clientUs: (system + user) / length,
      p50Us: timesUs[Math.floor(0.5 * length)] as number,
      p99Us: timesUs[Math.floor(0.99 * length)] as number,
      failedShare: failed / calls.length,
      figure: rss / 1e6,
    };
  }

  /** Returns its time in microseconds. */
  async cachedGet(): Promise<number> {
    const startMs = performance.now();
    const id = this.random() % Math.min(HOT_RECORDS, this.records);
    if ((await this.db.get(["small", id])) === undefined) throw new Error(`record ${id} is lost`);
    return (performance.now() - startMs) * 1000;
  }

  /** Of ten ticks, two get a large pair, one scans and one writes, all at random places. */
  private otherCall(tick: number): Promise<unknown> | undefined {
    const id = this.random() % this.records;
    if (tick % 5 === 0) return this.db.get(["large", id]);
    if (tick % 10 === 2) return this.db.scan({ start: ["small", id], limit: 10 }).toArray();
    if (tick % 10 === 7) return this.db.put(["large", id], this.value(RECORD_BYTES));
    return undefined;
  }

  private value(bytes: number): Uint8Array {
    const at = this.random() % (NOISE.length - bytes);
    return NOISE.subarray(at, at + bytes);
  }
}
