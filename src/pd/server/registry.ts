/**
 * Who is which store, and at which address: registers stores, and asks addresses whether a store runs
 * there. Not here: the rules (../core/store_rules.ts); heartbeats and removals (cluster.ts).
 */
import { assert, type Clock, type Logger } from "../../base/index.js";
import type { MarksAnswer, MarksReport } from "../../format/region/index.js";
import {
  type BasicCluster,
  checkLocation,
  checkMove,
  checkPutStore,
  checkVersion,
  displaceableBy,
  displacedStore,
  hasRegistered,
  isDisconnected,
  isRemoved,
  isRunning,
  type Refusal,
  registeredStore,
  type StoreDescriptor,
  type StoreInfo,
  TOMBSTONE,
} from "../core/index.js";
import type { Coordinator, ScheduleConfig } from "../schedule/index.js";
import { type KvChange, storeChange } from "../storage/index.js";
import type { StoreProbe } from "./grpc/store_probe.js";
import type { MarkKeeper } from "./marks/keeper.js";

/** How often a registration starts over because the store moved during the probe. */
const MOVE_TRIES_MAX = 3;

interface RegistryCluster {
  readonly id: bigint;
  readonly basic: BasicCluster;
  readonly config: ScheduleConfig;
  readonly coordinator: Coordinator;
  readonly marks: MarkKeeper;
}

interface RegistryDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly probe: StoreProbe;
  readonly probeTimeoutMs: number;
  save(changes: readonly KvChange[]): Promise<void>;
}

/** Whether a store registers at another address than PD knows of it. */
function isMove(store: StoreDescriptor, known: StoreInfo): boolean {
  return ![store.address, ""].includes(known.meta.address);
}

export class StoreRegistry {
  constructor(
    private readonly cluster: RegistryCluster,
    private readonly deps: RegistryDeps,
  ) {}

  /**
   * Registers a store, for the first time or again, also at another address. A known store may take the
   * address of one that does not run. Returns the refusal, if any.
   */
  async putStore(store: StoreDescriptor): Promise<Refusal | undefined> {
    for (let tries = 0; tries < MOVE_TRIES_MAX; tries++) {
      const holders = displaceableBy(store, this.cluster.basic.getStores());
      const wrong = this.checkRegistration(store, holders);
      if (wrong !== undefined) return this.refused(store, wrong);
      const known = this.cluster.basic.getStore(store.id);
      if (known === undefined || (!isMove(store, known) && holders.length === 0))
        return this.register(store, known, []);
      const [clone, running] = await Promise.all([
        isMove(store, known) ? this.askOldAddress(store, known) : undefined,
        this.runningAmong(holders),
      ]);
      const inUse =
        clone ??
        checkPutStore(
          store,
          holders.filter(({ meta }) => running.has(meta.id)),
        );
      if (inUse !== undefined) return this.refused(store, inUse);
      // While the addresses were asked, a process may have registered under one of these ids.
      const now = this.cluster.basic.getStore(store.id);
      const left = displaceableBy(store, this.cluster.basic.getStores());
      if (now?.meta.address !== known.meta.address) continue;
      if (left.some((holder) => !holders.includes(holder))) continue;
      const taken = this.checkRegistration(store, left);
      if (taken !== undefined) return this.refused(store, taken);
      const fields = { store_id: store.id, from: known.meta.address, to: store.address };
      this.deps.logger.info("store moved", fields);
      return this.register(store, now, left);
    }
    const message = `duplicated store id: store ${store.id} registers at several addresses at once`;
    return this.refused(store, { kind: "cloned", message });
  }

  /** Answers the report by which a store begins its registration, and repeats later. */
  async exchangeMarks({ address, memory, storeId }: MarksReport): Promise<MarksAnswer | Refusal> {
    const known = this.cluster.basic.getStore(storeId);
    // The marks name it as removed. If it has served in a fork, it would take them to the PD of its side.
    if (known !== undefined && isRemoved(known.meta)) {
      this.deps.logger.warn("a removed store reports", { store_id: storeId, address });
      return TOMBSTONE;
    }
    this.cluster.marks.hear(storeId, memory);
    if (known === undefined && memory.generation > 0) await this.freeAddress(address);
    const answer = await this.cluster.marks.answer(storeId, memory.generation);
    if (known === undefined || answer.generation === memory.generation) return answer;
    // An old copy may also be that of a store that runs elsewhere; then the way out is another.
    const store = { ...known.meta, address };
    const wrong = isMove(store, known) ? await this.askOldAddress(store, known) : undefined;
    // PD cannot tell an old copy from a report that a partition has held back. The store can, by this answer.
    return wrong === undefined ? answer : this.refused(store, wrong);
  }

  /** Returns the ids of the stores that run. It asks them, because silence shows only after 20 s. */
  async runningAmong(stores: readonly StoreInfo[]): Promise<ReadonlySet<number>> {
    const { clock, probe } = this.deps;
    const running = new Set<number>();
    const ask = async (store: StoreInfo): Promise<void> => {
      const { address, id } = store.meta;
      const answer = await probe(address, id, this.cluster.id, this.deps.probeTimeoutMs);
      if (isRunning(answer, !isDisconnected(store, clock.monotonicMs()))) running.add(id);
    };
    await Promise.all(stores.filter(({ meta }) => hasRegistered(meta) && !isRemoved(meta)).map(ask));
    return running;
  }

  /**
   * Makes room for a store that had joined the cluster after PD's data was copied. The copy may still show
   * a store at its address that has been removed since, and would refuse the newer store for it.
   */
  private async freeAddress(address: string): Promise<void> {
    const { rollCall } = this.cluster.marks;
    const holder = this.cluster.basic.getStores().find(({ meta }) => meta.address === address && !isRemoved(meta));
    if (!rollCall.isOldCopy || holder === undefined || rollCall.hasHeard(holder.meta.id)) return;
    const fields = { store_id: holder.meta.id, address };
    this.deps.logger.warn("a newer store has the address of a store in the old copy", fields);
    const next = displacedStore(holder);
    this.cluster.basic.putStore(next);
    await this.deps.save([storeChange(this.cluster.id, next.meta)]);
  }

  /** Returns why a store cannot register, even if it gets the addresses of the `displaced` ones. */
  private checkRegistration(store: StoreDescriptor, displaced: readonly StoreInfo[]): Refusal | undefined {
    const { locationLabels, strictlyMatchLabel } = this.cluster.config;
    const others = this.cluster.basic.getStores().filter((other) => !displaced.includes(other));
    return (
      checkPutStore(store, others) ??
      checkVersion(store) ??
      (strictlyMatchLabel ? checkLocation(store, locationLabels) : undefined)
    );
  }

  private async register(
    store: StoreDescriptor,
    known: StoreInfo | undefined,
    displaced: readonly StoreInfo[],
  ): Promise<undefined> {
    const moved = displaced.map(displacedStore);
    for (const other of moved) {
      this.cluster.basic.putStore(other);
      const fields = { store_id: other.meta.id, address: store.address, taken_by: store.id };
      this.deps.logger.warn("a stopped store has lost its address to another store", fields);
    }
    const wrong = checkPutStore(store, this.cluster.basic.getStores());
    assert(wrong === undefined, "a store registers in the same step in which it was checked");
    assert(known === this.cluster.basic.getStore(store.id), "a registration builds on the newest record");
    this.cluster.marks.seeStore(store.id);
    const hasRun = known !== undefined && known.meta.lastHeartbeat !== 0n;
    if (hasRun && known.meta.startTimestamp !== store.startTimestamp)
      this.cluster.coordinator.probation.begin(store.id);
    const next = registeredStore(store, known, this.deps.clock.monotonicMs());
    this.cluster.basic.putStore(next);
    await this.deps.save([...moved, next].map(({ meta }) => storeChange(this.cluster.id, meta)));
    this.deps.logger.info("put store ok", { store_id: store.id, address: store.address });
    return undefined;
  }

  private async askOldAddress(store: StoreDescriptor, known: StoreInfo): Promise<Refusal | undefined> {
    const { clock, probe } = this.deps;
    const old = known.meta;
    const answer = await probe(old.address, store.id, this.cluster.id, this.deps.probeTimeoutMs);
    return checkMove(store, old, answer, !isDisconnected(known, clock.monotonicMs()));
  }

  private refused(store: StoreDescriptor, refusal: Refusal): Refusal {
    const fields = { store_id: store.id, address: store.address, reason: refusal.message };
    this.deps.logger.warn("put store refused", fields);
    return refusal;
  }
}
