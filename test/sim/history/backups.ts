/** The continuous backup of simulated hosts: each leading PD runs production's writer on a model of its data. */
import { DAY_MS, Prng, type ToolError } from "../../../src/base/index.js";
import { restoredClusterId } from "../../../src/format/region/index.js";
import { newestPoint } from "../../../src/tools/backup/index.js";
import { Bucket } from "../backup/bucket.js";
import { Oracle } from "../backup/laws.js";
import { type Restored, read, refusal } from "../backup/reader.js";
import { type World as BackupWorld, Run } from "../backup/run.js";
import { Store } from "../backup/store.js";
import type { Leader } from "../hosts/data.js";
import type { HostProcess } from "../hosts/process.js";
import { EPOCH_MS, type World } from "../hosts/world.js";

/** A write is a key with its number. */
export const numbersOf = (store: Store): number[] => store.versions.map(({ key }) => Number(key));

export class Backups {
  readonly setting: BackupWorld;
  readonly oracle: Oracle;
  readonly runs = new Map<HostProcess, Run>();
  /** By timeline. */
  private readonly stores = new Map<string, Store>();
  /** By cluster id: the data from which a new timeline goes on. */
  private readonly newest = new Map<string, Store>();

  constructor(private readonly world: World) {
    const prng = new Prng(BigInt(world.prng.nextU32()));
    this.setting = {
      ...{ time: world.time, prng, basePieces: 2, latencyMs: 30, takesUnused: true },
      ...{ intervalMs: world.prng.pick([1000, 5000, 5000]), retentionMs: DAY_MS, gcHoldMs: DAY_MS },
      say: (text) => world.say(text),
      onClaim: (store) => this.oracle.writers.add(store),
    };
    this.oracle = new Oracle(this.setting, new Bucket("backup", false));
    world.onWrite = (leader, number) => this.storeOf(leader).write(`${number}`, "");
    world.onLoss = (leader) => this.onLoss(leader);
  }

  run(store: Store): Run {
    return new Run(this.setting, store, { bucket: this.oracle.bucket, key: undefined });
  }

  /** Lets those leaders write whose Region serves, and no others. */
  follow(leaders: readonly Leader[]): void {
    for (const [process, run] of this.runs) {
      const leader = leaders.find((it) => it.process === process);
      if (leader !== undefined && this.storeOf(leader) === run.store) continue;
      void run.end("kill");
      this.runs.delete(process);
    }
    for (const leader of leaders) if (!this.runs.has(leader.process) && leader.group().length > 0) this.runOf(leader);
  }

  /** Returns the data of a new cluster. */
  async newStore(restored: Restored | undefined): Promise<Store> {
    const { time } = this.world;
    const number = this.world.next();
    const id = this.clusterIdAfter(BigInt(restored?.point.manifest.clusterId ?? number));
    const store = new Store(`store ${number}`, `${id}`, time);
    if (restored !== undefined) await store.restore(restored);
    this.newest.set(store.clusterId, store);
    return store;
  }

  /** As a start with backup.restore-if-empty on an empty volume. */
  restoreIfEmpty(): Promise<Store | ToolError> {
    return this.pointAtStart()
      .then(async (point) => this.newStore(point && (await read(point))))
      .catch(refusal);
  }

  private pointAtStart(): ReturnType<typeof newestPoint> {
    const { oracle, world } = this;
    return newestPoint(oracle.place, {
      sleep: (ms) => world.sleep(ms),
      note: (text) => world.say(text),
    });
  }

  private clusterIdAfter(original: bigint): bigint {
    const { prng, time } = this.world;
    return restoredClusterId(original, EPOCH_MS + time.nowMs, prng.nextU32());
  }

  private runOf(leader: Leader): Run {
    const run = this.runs.get(leader.process) ?? this.run(this.storeOf(leader));
    this.runs.set(leader.process, run);
    return run;
  }

  private storeOf({ process: { box, data, front, node }, stores }: Leader): Store {
    const clusterId = data?.clusterId ?? "";
    // Both sides of a split may recover into the same epoch, each with an etcd of its own.
    const etcd = node && this.world.etcds.indexOf(node.etcd);
    const timeline = `${clusterId}/${front === "sole" ? box.ip : etcd}`;
    const store =
      this.stores.get(timeline) ??
      this.newest.get(clusterId)?.copy(timeline) ??
      new Store(timeline, clusterId, this.world.time);
    store.storeCount = stores.filter(({ state }) => state !== "removed").length;
    this.stores.set(timeline, store);
    this.newest.set(clusterId, store);
    return store;
  }

  private onLoss(leader: Leader): void {
    const { ledger, store } = this.runOf(leader);
    const { writes } = leader;
    // The moments before the loss have existed.
    this.oracle.writers.add(store.copy(store.name));
    store.versions = store.versions.filter(({ key }) => writes.has(Number(key)));
    void ledger.noteRecovery(`${this.world.next()}`);
  }
}
