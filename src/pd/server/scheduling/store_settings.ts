/**
 * What people set for single stores: weights, and limits of the peers that they gain and lose. Kept over
 * restarts.
 */
import { isJsonObject } from "../../../base/index.js";
import { EQUAL_WEIGHT, type Id, parseId, type StoreWeight } from "../../core/index.js";
import type { LimitKind } from "../../schedule/index.js";
import { keyPath, loadRecords, recordChange } from "../../storage/index.js";
import type { RaftCluster } from "../cluster.js";
import type { RuleDeps } from "../rules/placement_manager.js";

/** PERSISTED as JSON. */
interface Settings {
  readonly weight?: StoreWeight;
  readonly limits?: Readonly<Partial<Record<LimitKind, number>>>;
}

export class StoreSettings {
  private readonly settings = new Map<Id, Settings>();

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    private readonly cluster: RaftCluster,
    private readonly deps: RuleDeps,
  ) {
    loadRecords(deps.kv, keyPath.storeSettingsPrefix(cluster.id), (name, record) => {
      const id = parseId(name);
      if (id === undefined || !isJsonObject(record)) return;
      // The limit of a store that is being removed was lifted before its own was read.
      const { limits } = cluster.coordinator.operators;
      const isLeaving = limits.isLifted(id);
      if (isLeaving) limits.restore(id);
      this.apply(id, record as Settings);
      if (isLeaving) limits.lift(id);
    });
  }

  /** The stores for which something was set. */
  get storeIds(): readonly Id[] {
    return [...this.settings.keys()];
  }

  setWeight(id: Id, weight: StoreWeight): Promise<void> {
    return this.change([id], { weight });
  }

  /** Sets how many peers a minute stores may gain, lose, or both. */
  setLimits(ids: readonly Id[], kinds: readonly LimitKind[], perMinute: number): Promise<void> {
    const limits = Object.fromEntries(kinds.map((kind) => [kind, perMinute]));
    return this.change(ids, { limits });
  }

  private change(ids: readonly Id[], change: Settings): Promise<void> {
    const prefix = keyPath.storeSettingsPrefix(this.cluster.id);
    for (const id of ids) this.apply(id, change);
    return this.deps.kvWriter.save(ids.map((id) => recordChange(prefix, `${id}`, this.settings.get(id))));
  }

  private apply(id: Id, change: Settings): void {
    const known = this.settings.get(id);
    const { weight = known?.weight ?? EQUAL_WEIGHT } = change;
    const limits = { ...known?.limits, ...change.limits };
    this.settings.set(id, { weight, limits });
    this.cluster.basic.setStoreWeight(id, weight);
    const { limits: rates } = this.cluster.coordinator.operators;
    for (const kind of ["add-peer", "remove-peer"] as const) {
      const rate = change.limits?.[kind];
      if (rate !== undefined) rates.setRate(id, kind, rate);
    }
  }
}
