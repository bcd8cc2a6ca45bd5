/**
 * A cluster of `open()` whose data and calls lie along the keys, with production's scheduler and load watches on fake
 * stores. So a split divides size and load as it would in a real one.
 */
import { setImmediate } from "node:timers/promises";
import { MINUTE_MS } from "../../../src/base/index.js";
import { keyFromRaw, keyToRaw } from "../../../src/format/codec/index.js";
import type { StoreStatus } from "../../../src/pd/core/index.js";
import { SCHEDULE_DEFAULTS } from "../../../src/pd/schedule/index.js";
import { LoadWatch } from "../../../src/store/storage/index.js";
import { HostsCluster } from "../../support/pd/fake_hosts.js";
import type { FakeRegion } from "../../support/pd/fake_region.js";

export const WATCH_DEFAULTS = {
  busyShare: 0.8,
  keysPerSecond: 3000,
  bytesPerSecond: 31_457_280,
  balanceScore: 0.75,
  containedScore: 0.02,
  encodesRawKeys: false,
};
const KEYS = 1 << 24;
const OPEN_MAX_MIB = 2048;
/** Calls a second that keep a loop busy all the time. */
const LOOP_CALLS = 4000;
/** Stores report every ten seconds. Each drawn call has so many keys, to keep the model quick. */
const [HEARTBEAT_SECONDS, CALLS_AT_ONCE] = [10, 100];

/** Calls a second, and the places of one call's keys, from 0 to 1. One place is a read, and several are a commit. */
export interface Workload {
  readonly rate: number;
  readonly draw: (random: () => number, nowMs: number) => readonly number[];
}

export const IDLE: Workload = { rate: 0, draw: () => [0] };

function keyAt(place: number): Uint8Array {
  const key = Buffer.alloc(3);
  key.writeUIntBE(Math.min(KEYS - 1, Math.floor(place * KEYS)), 0, 3);
  return key;
}

const placeOf = (key: Uint8Array, open: number): number =>
  key.length === 0 ? open : Buffer.from(keyToRaw(key)).readUIntBE(0, 3) / KEYS;
const rangeOf = ({ meta }: FakeRegion) => ({ start: placeOf(meta.startKey, 0), end: placeOf(meta.endKey, 1) });

export class TablesCluster extends HostsCluster {
  workload = IDLE;
  openMaxMiB = OPEN_MAX_MIB;
  /** Of all stores but the first: how many times faster they are, and their free space. */
  others: { readonly speed?: number; readonly freeMiB?: number } = {};
  /** The capacity of each store's disk, which its replicas fill. */
  disksMiB: readonly number[] = [];
  /** Disk space for each MiB of a replica. */
  diskRatio = 1;
  private readonly watches = new Map<number, { readonly watch: LoadWatch; nowMs: number; calls: number }>();

  constructor(
    seed: number,
    private readonly sizeMiB: number,
  ) {
    const { mergeScheduleLimit, storeLimitAddPerMinute, storeLimitRemovePerMinute } = SCHEDULE_DEFAULTS;
    super({ seed: BigInt(seed), config: { mergeScheduleLimit, storeLimitAddPerMinute, storeLimitRemovePerMinute } });
  }

  /** Starts the hosts with `count` Regions of one size. */
  async begin(hosts: string, count = 1): Promise<this> {
    await this.found(hosts.charAt(0), 1);
    const keys = Array.from({ length: count - 1 }, (_, at) => keyFromRaw(keyAt((at + 1) / count)));
    await this.split([...this.regions.values()][0] as FakeRegion, keys);
    this.afterSplit();
    await this.add(hosts.slice(1));
    await this.rest();
    return this;
  }

  /** The MiB on each store. */
  get sizes(): number[] {
    const regions = [...this.regions.values()];
    return [...this.stores.keys()].map((id) =>
      regions.reduce((sum, it) => sum + (it.peerOn(id) === undefined ? 0 : Number(it.sizeMiB)), 0),
    );
  }

  get leaders(): number {
    return new Set(this.regions.values().map(({ leader }) => leader)).size;
  }

  /** Lets time pass until PD has ordered no split, merge or copy for longer than Regions rest after a split. */
  async settle(): Promise<void> {
    for (let round = 0, before = this.orders.length; round < 8; round++, before = this.orders.length) {
      await this.run(70 * MINUTE_MS);
      if (this.orders.slice(before).every(({ transferLeader }) => transferLeader !== undefined)) return;
    }
    throw new Error(`${this.regions.size} Regions do not come to rest: ${[...this.operatorDescs()]}`);
  }

  protected override halve(region: FakeRegion): Uint8Array[] {
    const { end, start } = rangeOf(region);
    return [keyFromRaw(keyAt((start + end) / 2))];
  }

  protected override afterSplit(): void {
    for (const region of this.regions.values()) {
      const { end, start } = rangeOf(region);
      region.sizeMiB = BigInt(Math.round((end - start) * this.sizeMiB));
    }
  }

  protected override beforeHeartbeat(storeId: number): Partial<StoreStatus> {
    const state = this.watchOf(storeId);
    const led = [...this.regions.values()].filter(({ leader }) => leader === storeId);
    const parts = led.map((region) => ({ region, ...rangeOf(region) }));
    for (const region of led) region.load = { read: 0, write: 0 };
    const [count, sinceMs] = [(this.workload.rate * HEARTBEAT_SECONDS) / CALLS_AT_ONCE, state.nowMs];
    state.calls = 0;
    for (let call = 0; call < count; call++) {
      state.nowMs = sinceMs + ((this.nowMs - sinceMs) * call) / count;
      const places = this.workload.draw(() => this.prng.nextU32() / 2 ** 32, state.nowMs);
      const own = places.filter((place) => parts.some(({ end, start }) => start <= place && place < end));
      const [place] = own;
      const part = parts.find(({ end, start }) => place !== undefined && start <= place && place < end);
      if (place === undefined || part === undefined) continue;
      state.calls += CALLS_AT_ONCE;
      part.region.load[places.length > 1 ? "write" : "read"] += CALLS_AT_ONCE / HEARTBEAT_SECONDS;
      if (places.length === 1) state.watch.onRead("scan", CALLS_AT_ONCE, 0, () => keyAt(place));
      else {
        const keys = own.map((it) => keyFromRaw(keyAt(it)));
        for (let same = 0; same < CALLS_AT_ONCE; same++) state.watch.onCommit(keys, 0, undefined);
      }
    }
    state.nowMs = this.nowMs;
    const { freeMiB } = this.traitsOf(storeId);
    return {
      ...(freeMiB !== undefined && { capacity: BigInt(freeMiB + 100) << 20n, available: BigInt(freeMiB) << 20n }),
      ...this.diskOf(storeId),
      flow: { keysRead: state.calls / HEARTBEAT_SECONDS, keysWritten: 0, bytesRead: 0, bytesWritten: 0 },
      // An empty store has no data of open() yet.
      openRegionMaxMiB: this.peerCounts().get(storeId) ? this.openMaxMiB : 0,
      loopLoad: state.watch.report(() => led.map(({ meta }) => meta)),
    };
  }

  private diskOf(storeId: number): Partial<StoreStatus> {
    const at = [...this.stores.keys()].indexOf(storeId);
    const [capacity, used] = [this.disksMiB[at], (this.sizes[at] ?? 0) * this.diskRatio + 20];
    const bytes = (mib: number): bigint => BigInt(Math.max(0, mib)) << 20n;
    return capacity ? { capacity: bytes(capacity), usedSize: bytes(used), available: bytes(capacity - used) } : {};
  }

  /** PD's splits take several turns of the event loop, and would otherwise pile up. */
  override async run(ms: number): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; await setImmediate())
      await super.run(Math.min(2000, endMs - this.nowMs));
  }

  private traitsOf(storeId: number): TablesCluster["others"] {
    return storeId === this.storesOn()[0] ? {} : this.others;
  }

  private watchOf(storeId: number) {
    return this.watches.getOrInsertComputed(storeId, () => {
      const now = (): number => state.nowMs;
      const clock = { nowMs: now, turnMs: now, monotonicMs: now };
      const utilization = (): number =>
        Math.min(1, state.calls / HEARTBEAT_SECONDS / LOOP_CALLS / (this.traitsOf(storeId).speed ?? 1));
      const state = { nowMs: this.nowMs, calls: 0 };
      return Object.assign(state, { watch: new LoadWatch(WATCH_DEFAULTS, { clock, prng: this.prng, utilization }) });
    });
  }
}
