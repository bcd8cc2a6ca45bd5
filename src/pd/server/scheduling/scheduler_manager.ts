/**
 * Keeps which schedulers run, and their settings, over restarts: the coordinator has them in memory,
 * and each change is saved.
 */
import { isJsonObject, type JsonObject } from "../../../base/index.js";
import type { Id } from "../../core/index.js";
import { DEFAULT_SCHEDULERS, type SchedulerController, type SchedulerRefusal } from "../../schedule/index.js";
import { keyPath, loadRecords, recordChange } from "../../storage/index.js";
import type { RaftCluster } from "../cluster.js";
import type { RuleDeps } from "../rules/placement_manager.js";

/** PERSISTED: a scheduler that runs without being asked has been removed. */
const DISABLED = { disabled: true } as const;

export class SchedulerManager {
  private readonly schedulers: SchedulerController;

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    private readonly cluster: RaftCluster,
    private readonly deps: RuleDeps,
  ) {
    this.schedulers = cluster.coordinator.schedulers;
    // A record that this version does not understand stays, without effect.
    loadRecords(deps.kv, keyPath.schedulerPrefix(cluster.id), (name, record) => {
      if (!isJsonObject(record)) return;
      if (record.disabled === true) this.schedulers.remove(name);
      else if (this.schedulers.get(name) === undefined) this.schedulers.add(name, record);
      else this.schedulers.configure(name, record);
    });
  }

  add(name: string, settings: JsonObject): Promise<SchedulerRefusal | undefined> {
    return this.saved(name, this.schedulers.add(name, settings));
  }

  remove(name: string): Promise<SchedulerRefusal | undefined> {
    return this.saved(name, this.schedulers.remove(name));
  }

  configure(name: string, settings: JsonObject): Promise<SchedulerRefusal | undefined> {
    return this.saved(name, this.schedulers.configure(name, settings));
  }

  removeStore(name: string, storeId: Id): Promise<SchedulerRefusal | undefined> {
    return this.saved(name, this.schedulers.removeStore(name, storeId));
  }

  /** Saves a change that was made; resolves when it is on disk. */
  private async saved(name: string, refused: SchedulerRefusal | undefined) {
    if (refused !== undefined) return refused;
    const removed = DEFAULT_SCHEDULERS.includes(name) ? DISABLED : undefined;
    const scheduler = this.schedulers.get(name);
    const record = scheduler === undefined ? removed : (scheduler.settings?.() ?? {});
    const prefix = keyPath.schedulerPrefix(this.cluster.id);
    await this.deps.kvWriter.save([recordChange(prefix, name, record)]);
    return undefined;
  }
}
