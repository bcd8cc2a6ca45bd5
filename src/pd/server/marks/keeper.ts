/**
 * Exchanges marks with the stores (region/marks.ts): applies the rules of ../../id/roll_call.ts to
 * PD's numbers, and keeps the generation of each store. Not here: calls to stores (messenger.ts).
 */
import { assert, type Clock, NANOS_PER_MS } from "../../../base/index.js";
import {
  highestIdOf,
  type Marks,
  type MarksAnswer,
  NO_MARKS,
  type Region,
  type StoreMemory,
} from "../../../format/region/index.js";
import { isRemoved } from "../../core/index.js";
import { type MarkCounters, RollCall } from "../../id/index.js";
import {
  generationChange,
  type Kv,
  type KvChange,
  loadBootstrapTime,
  loadEtcdRevision,
  loadGenerations,
  loadTimestamp,
} from "../../storage/index.js";
import type { IdService } from "../id.js";
import type { RawHistoryRecord } from "../raw_history.js";
import { RememberedRemovals, type RemovalDeps } from "./removals.js";

/** What PD has besides ids that an old copy turns back. */
export interface MarkedState {
  /** Resolves with its marks once they are on disk. */
  marks(): Promise<Omit<Marks, "idEnd" | "removedStoreIds">>;
  /** Moves timestamps and revisions beyond these. */
  leap(counters: MarkCounters): void;
  /** Takes over the keyspaces, the safe point and the restore that a store remembers. */
  adopt(marks: Marks): void;
}

export interface MarkKeeperDeps extends RemovalDeps {
  readonly kv: Kv;
  readonly clock: Clock;
  readonly ids: IdService;
  readonly rawHistory: Pick<RawHistoryRecord, "adopt">;
}

export class MarkKeeper {
  readonly rollCall: RollCall;
  private readonly removals: RememberedRemovals;
  private state: MarkedState | undefined;
  /** Invariant: a generation only grows. */
  private readonly generations: Map<number, number>;
  /** Whether the loaded data had stores; a PD that has bootstrapped its cluster is no copy. */
  private readonly mayBeCopy: boolean;

  /** Call it once `basic` is loaded, and before anything is saved. */
  constructor(
    private readonly clusterId: bigint,
    private readonly deps: MarkKeeperDeps,
  ) {
    const { basic, clock, ids, kv } = deps;
    const timestampMs = loadTimestamp(kv, clusterId);
    const loaded = { idEnd: ids.savedEnd, timestampMs, etcdRevision: loadEtcdRevision(kv) };
    const writtenMs = timestampMs || Number(loadBootstrapTime(kv, clusterId) / NANOS_PER_MS);
    const ageMs = writtenMs === 0 ? 0 : Math.max(0, Math.floor(clock.nowMs()) - writtenMs);
    const stores = basic.getStores().filter(({ meta }) => !isRemoved(meta));
    this.mayBeCopy = basic.storeCount > 0;
    this.rollCall = new RollCall(
      loaded,
      stores.map(({ meta }) => meta.id),
      ageMs,
    );
    this.generations = loadGenerations(kv, clusterId);
    this.removals = new RememberedRemovals(clusterId, deps);
    ids.beforeEach(() => this.leapIfSilent());
  }

  /** Adds the rest of PD's numbers to the ids; call it before the first report. */
  cover(state: MarkedState): void {
    assert(this.state === undefined, "a term has one state");
    this.state = state;
  }

  /** Whether the store has ever reported; one of TiKV never does. */
  isReporter(storeId: number): boolean {
    return this.generations.has(storeId);
  }

  /** Whether PD runs on an old copy, and has not yet heard all stores that may know more. */
  get awaitsStores(): boolean {
    const mayReport = (id: number): boolean => {
      const store = this.deps.basic.getStore(id);
      return store !== undefined && !isRemoved(store.meta) && this.isReporter(id);
    };
    return this.rollCall.isOldCopy && this.rollCall.silentStores.some(mayReport);
  }

  /** Takes what a store remembers, and moves PD's numbers beyond it. A removed store has no say. */
  hear(storeId: number, { highestId, marks, keepsRawHistory = false, rawLostTs = 0n }: StoreMemory): void {
    const { basic, ids, logger } = this.deps;
    const { rollCall } = this;
    const store = basic.getStore(storeId);
    if (store !== undefined && isRemoved(store.meta)) return;
    const wasKnown = rollCall.isOldCopy;
    const counters = rollCall.judge(storeId, marks);
    if (counters !== undefined) {
      ids.skipPast(counters.idEnd);
      this.state?.leap(counters);
      const fields = { store_id: storeId, ids_from: ids.lastGiven + 1 };
      if (!wasKnown) logger.warn("pd runs on an old copy of its data; its counters skip ahead", fields);
    }
    if (!rollCall.hasHeard(storeId)) {
      this.state?.adopt(marks);
      this.removals.note(storeId, marks.removedStoreIds);
    }
    this.removals.settle();
    this.deps.rawHistory.adopt(keepsRawHistory, rawLostTs);
    this.passId(highestId);
    if (store !== undefined) rollCall.noteHeard(storeId);
  }

  /** Returns the answer to a store that `hear` has heard, once all that it says is on disk. */
  async answer(storeId: number, reported: number): Promise<MarksAnswer> {
    if (!this.rollCall.hasHeard(storeId) || this.deps.basic.getStore(storeId) === undefined) {
      return { marks: NO_MARKS, generation: reported };
    }
    const known = this.generations.get(storeId);
    const generation = Math.max(known ?? 0, reported);
    this.generations.set(storeId, generation);
    if (generation !== known) await this.deps.save([generationChange(this.clusterId, storeId, generation)]);
    return { marks: await this.marks(), generation };
  }

  /** Resolves with the marks that stores are told, once they are on disk. */
  async marks(): Promise<Marks> {
    const { basic, ids } = this.deps;
    const removed = basic.getStores().filter(({ meta }) => isRemoved(meta));
    const removedStoreIds = removed.map(({ meta }) => meta.id);
    const others = (await this.state?.marks()) ?? NO_MARKS;
    return { ...others, idEnd: ids.savedEnd, removedStoreIds };
  }

  /**
   * Looks at the ids of a region that a store reports; TiKV's stores say nothing else. It
   * also settles the roll call: scheduling follows, which cannot wait for a window of ids to be saved.
   */
  seeRegion(region: Region): void {
    if (!this.mayBeCopy) return;
    this.passId(highestIdOf(region));
    this.leapIfSilent();
  }

  /** Looks at the id of a store that registers. */
  seeStore(storeId: number): void {
    if (this.mayBeCopy) this.passId(storeId);
  }

  /** Forgets a store whose record is deleted; returns what must be written. */
  forget(storeId: number): KvChange {
    this.generations.delete(storeId);
    return generationChange(this.clusterId, storeId, undefined);
  }

  private passId(id: number): void {
    const { ids, logger } = this.deps;
    const floor = this.rollCall.judgeId(id, ids.lastGiven);
    if (floor === undefined) return;
    ids.skipPast(floor);
    assert(ids.lastGiven >= id, "an id that a store knows is never handed out");
    const fields = { id, ids_from: floor + 1 };
    logger.warn("a store knows an id that pd has not handed out; ids skip ahead", fields);
  }

  private leapIfSilent(): void {
    const floor = this.rollCall.beforeId();
    if (floor === undefined) return;
    this.deps.ids.skipPast(floor);
    const fields = { store_ids: this.rollCall.silentStores.join(","), ids_from: floor + 1 };
    this.deps.logger.info("not all stores have said which ids they know; ids skip ahead", fields);
  }
}
