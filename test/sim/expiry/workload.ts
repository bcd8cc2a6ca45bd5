/** Runs transactions on keys that expire, with GC a few seconds behind. */
import type { Prng } from "../../../src/base/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { type SimOptions, thinkUs } from "../options.js";
import { OpenSnapshots, SimGc } from "../txn/gc.js";
import type { RunUntil, Workload, WorkloadCounts } from "../workload/workload.js";
import { ExpiryModel } from "./model.js";
import { type ExpiryShared, ExpiryWorker, KEYS } from "./worker.js";

export class ExpiryWorkload implements Workload {
  private readonly shared: ExpiryShared = {
    model: new ExpiryModel(),
    nextValue: 1,
    acknowledged: 0,
    open: 0,
    staleReads: 0,
  };
  private readonly options: SimOptions;
  private readonly workers: readonly ExpiryWorker[];
  readonly snapshots: OpenSnapshots;
  private readonly gc: SimGc;
  private running = 0;
  private isStopping = false;

  constructor(
    cluster: SimCluster,
    private readonly hosts: readonly SimHost[],
    private readonly prng: Prng,
  ) {
    this.options = cluster.deps.options;
    this.snapshots = new OpenSnapshots(() => cluster.timestamps.newest);
    this.gc = new SimGc(cluster, prng, this.options, this.snapshots);
    this.workers = hosts.map((host) => new ExpiryWorker(cluster, host, prng, this.shared));
  }

  get clients(): number {
    return this.workers.length;
  }

  get isIdle(): boolean {
    return this.running === 0;
  }

  start(): void {
    for (const number of this.workers.keys()) this.goOn(number);
    this.gc.start();
  }

  stop(): void {
    this.isStopping = true;
  }

  /** Reads all keys after two more rounds of GC. */
  async readEverything(runUntil: RunUntil): Promise<void> {
    const { gc, options } = this;
    const [reader] = this.workers as [ExpiryWorker];
    const before = gc.published;
    const isCollected = await runUntil(options.livenessMaxUs, () => gc.published > before + 1);
    if (!isCollected) throw new CheckFailed("liveness", "GC publishes nothing");
    gc.stop();
    let isRead = false;
    await runUntil(options.livenessMaxUs, () => {
      if (this.isIdle && !isRead) {
        void this.run(() => reader.readAll()).then((result) => {
          isRead = result;
        });
      }
      return isRead;
    });
    if (!isRead) throw new CheckFailed("liveness", "the keys cannot be read");
  }

  check(): void {
    this.shared.model.check();
  }

  counts(): WorkloadCounts {
    const { acknowledged, model, open, staleReads } = this.shared;
    const acknowledgedHottest = model.reads.filter(({ key }) => key === KEYS[0]).length;
    return { acknowledged, acknowledgedHottest, open, staleReads };
  }

  private goOn(number: number): void {
    const host = this.hosts[number] as SimHost;
    const worker = this.workers[number] as ExpiryWorker;
    host.afterUs(thinkUs(this.options, this.prng, host.localUs), () => {
      if (!this.isStopping) void this.run(() => worker.anything()).then(() => this.goOn(number));
    });
  }

  /** GC stays below the timestamps that `task` takes, but not below the past ones that it reads at. */
  private async run(task: () => Promise<boolean>): Promise<boolean> {
    this.running++;
    try {
      return await this.snapshots.during(task);
    } finally {
      this.running--;
    }
  }
}
