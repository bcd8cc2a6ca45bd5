/**
 * The nemesis as an operator who follows the manual: adds, removes and drains stores, puts back an old
 * copy of PD's data, and rebuilds that data from the stores. Unsafe recovery is in disaster.ts.
 *
 * PD may forget an order in a crash or through an old copy. So the operator looks at PD at intervals,
 * and gives again the orders that it lacks.
 */
import type { Prng } from "../../../src/base/index.js";
import { ToolError } from "../../../src/base/index.js";
import { factsIn } from "../../../src/cli/recover/facts.js";
import { rebuildWith } from "../../../src/cli/recover/rebuild.js";
import { writeNewPd } from "../../../src/node/restore/new_pd.js";
import { isRemoved, isRemoving } from "../../../src/pd/core/index.js";
import type { LeaderStop } from "../../../src/pd/schedule/leader_stops.js";
import type { TermParts } from "../../../src/pd/server/term.js";
import type { SimCluster, SimStore } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { scaled } from "../options.js";
import { kvOver, type PdRecords } from "../pd/data.js";
import type { Begun } from "./faults.js";
import { Resizer } from "./resize.js";

const LOOK_US = 500_000;
const COPY_EVERY_US = 7_000_000;
/** A drain is given up after this long. */
const DRAIN_US = 3_000_000;
/** Stores beyond the number of replicas, at most. */
const SPARE_STORES_MAX = 2;
const EVICT = "evict-leader-scheduler";
const NOTHING = (): void => undefined;

export class Operator {
  /** Each puts back a copy of PD's data. */
  private readonly copies: (() => void)[] = [];
  /** The ids of the stores whose machines were switched off after their removal. */
  private readonly retired = new Set<number>();
  private drain: { readonly store: SimStore; readonly untilUs: number } | undefined;
  private isHealed = false;

  constructor(private readonly cluster: SimCluster) {}

  start(): void {
    this.every(scaled(this.cluster.deps.options, COPY_EVERY_US), () => this.copies.push(this.cluster.pdData.copy()));
    this.every(LOOK_US, () => this.cluster.pd.act((parts) => this.look(parts)));
    if (this.cluster.deps.options.resizes !== true) return;
    const resizer = new Resizer(this.cluster);
    this.every(LOOK_US, () => resizer.look(this.isHealed));
  }

  /** From here on the operator only finishes what it has begun. */
  heal(): void {
    this.isHealed = true;
    this.drain = undefined;
  }

  addStore(): Begun | undefined {
    const { cluster } = this;
    const { replicas } = cluster.deps.options;
    if (cluster.stores.length >= Math.min(replicas + SPARE_STORES_MAX, 6)) return undefined;
    return { text: `add machine ${cluster.addStore().host.name}`, end: NOTHING };
  }

  removeStore(prng: Prng): Begun | undefined {
    const { cluster } = this;
    const staying = cluster.stores.filter((store) => cluster.idOf(store) !== 0 && !store.isLeaving);
    if (staying.length <= cluster.deps.options.replicas) return undefined;
    const store = prng.pick(staying);
    store.isLeaving = true;
    return { text: `remove store ${cluster.idOf(store)}`, end: NOTHING };
  }

  drainStore(prng: Prng): Begun | undefined {
    const store = prng.pick(this.cluster.stores);
    if (this.drain !== undefined || store.storeId === 0) return undefined;
    this.drain = { store, untilUs: this.cluster.deps.loop.nowUs + DRAIN_US };
    return { text: `drain store ${store.storeId}, then restart it`, end: NOTHING };
  }

  pdFromCopy(prng: Prng): Begun | undefined {
    if (!this.cluster.timestampGate.close()) return undefined;
    const age = prng.below(this.copies.length);
    this.stopPds();
    this.copies[age]?.();
    return { text: `PD gets copy ${age} of its data`, end: () => this.cluster.startPds() };
  }

  /** `pd recover` needs every store. If it refuses, PD keeps its data. */
  pdRecover(): Begun | undefined {
    const { cluster } = this;
    const engines = cluster.stores.flatMap(({ engine }) => engine ?? []);
    if (engines.length < cluster.stores.length || !cluster.timestampGate.close()) return undefined;
    this.stopPds();
    const [host] = cluster.clientHosts as [SimHost];
    const rebuild = async (): Promise<void> => {
      const records: PdRecords = new Map();
      const facts = (await Promise.all(engines.map((engine) => factsIn(engine, host)))).filter(
        (known) => known !== undefined,
      );
      await rebuildWith((...data) => writeNewPd(kvOver(records), ...data), facts, [], host.nowMs());
      // The end of another fault may have started a PD meanwhile.
      const started = cluster.pds.filter((pd) => pd.isUp);
      this.stopPds();
      cluster.pdData.replace(records);
      for (const pd of started) pd.start();
    };
    host.turn(() => {
      rebuild().catch((error: unknown) => {
        const { loop, trace } = cluster.deps;
        if (error instanceof ToolError) trace.line(loop.nowUs, "nem", `refused: ${error.message}`);
        else loop.fail(error);
      });
    });
    return { text: "pd recover", end: () => cluster.startPds() };
  }

  private stopPds(): void {
    for (const pd of this.cluster.pds) pd.crash();
  }

  private every(periodUs: number, action: () => void): void {
    action();
    this.cluster.deps.loop.after(periodUs, () => this.every(periodUs, action));
  }

  private async look(parts: TermParts): Promise<void> {
    const { cluster } = this;
    const { replicas } = cluster.deps.options;
    if (this.isHealed && cluster.pd.replicas !== replicas) cluster.pd.want(replicas);
    await Promise.all([this.lookAtRemovals(parts), this.lookAtDrain(parts)]);
  }

  private async lookAtRemovals({ cluster: pd }: TermParts): Promise<void> {
    const { cluster, retired } = this;
    const orders = pd.basic.getStores().map(({ meta }) => {
      const store = cluster.byId(meta.id);
      if (store?.isLeaving && isRemoved(meta)) {
        retired.add(meta.id);
        cluster.retire(store);
      }
      const shouldLeave = store?.isLeaving || retired.has(meta.id);
      const isOrdered = isRemoving(meta) || isRemoved(meta);
      return shouldLeave && !isOrdered
        ? pd.removeStore(meta.id, {
            physicallyDestroyed: retired.has(meta.id),
            shrinks: cluster.deps.options.resizes === true,
          })
        : undefined;
    });
    await Promise.all(orders);
  }

  private async lookAtDrain({ cluster: pd, schedulers }: TermParts): Promise<void> {
    const { cluster, drain } = this;
    const id = drain === undefined ? 0 : cluster.idOf(drain.store);
    const scheduler = pd.coordinator.schedulers.get(EVICT) as LeaderStop | undefined;
    const evicted = [...(scheduler?.emptied ?? [])];
    const orders = evicted.filter((other) => other !== id).map((other) => schedulers.removeStore(EVICT, other));
    if (drain !== undefined) {
      const isEmpty = evicted.includes(id) && pd.basic.storeLoad(id).leaderCount === 0;
      if (!evicted.includes(id)) orders.push(schedulers.add(EVICT, { store_id: id }));
      if (isEmpty || cluster.deps.loop.nowUs > drain.untilUs) this.drain = undefined;
      if (isEmpty && drain.store.isUp) {
        cluster.deps.loop.after(0, () => drain.store.crash());
        cluster.deps.loop.after(LOOK_US, () => drain.store.restart());
      }
    }
    await Promise.all(orders);
  }
}
