/** A workload in which each client takes one step after the other, with GC a few seconds behind if the run has it. */
import type { Prng } from "../../../src/base/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { type SimOptions, thinkUs } from "../options.js";
import { OpenSnapshots, SimGc } from "../txn/gc.js";
import type { RunUntil, Workload, WorkloadCounts } from "./workload.js";

const CHECK_EVERY_US = 10_000_000;

/** The client of one machine. Both steps resolve with whether they have succeeded. */
export interface StepWorker {
  anything(): Promise<boolean>;
  readAll(): Promise<boolean>;
}

export abstract class StepWorkload implements Workload {
  readonly snapshots: OpenSnapshots;
  /** One for each host. */
  protected abstract readonly workers: readonly StepWorker[];
  private readonly options: SimOptions;
  private readonly gc: SimGc | undefined;
  private running = 0;
  protected isStopping = false;

  constructor(
    protected readonly cluster: SimCluster,
    protected readonly hosts: readonly SimHost[],
    private readonly prng: Prng,
  ) {
    this.options = cluster.deps.options;
    this.snapshots = new OpenSnapshots(() => cluster.timestamps.newest);
    if (this.options.hasGc) this.gc = new SimGc(cluster, prng, this.options, this.snapshots);
  }

  get clients(): number {
    return this.workers.length;
  }

  get isIdle(): boolean {
    return this.running === 0;
  }

  start(): void {
    for (const number of this.workers.keys()) this.goOn(number);
    this.gc?.start();
    if (this.checkSoFar !== undefined) this.checkSoon();
  }

  stop(): void {
    this.isStopping = true;
  }

  /** Reads all keys after two more rounds of GC. */
  async readEverything(runUntil: RunUntil): Promise<void> {
    const { gc, options } = this;
    const [reader] = this.workers as [StepWorker];
    if (gc !== undefined) {
      const before = gc.published;
      const isCollected = await runUntil(options.livenessMaxUs, () => gc.published > before + 1);
      if (!isCollected) throw new CheckFailed("liveness", "GC publishes nothing");
      gc.stop();
    }
    let isRead = false;
    while (!isRead) {
      const { progress } = this;
      const isLive = await runUntil(options.livenessMaxUs, () => {
        if (this.isIdle && !isRead) {
          void this.run(() => reader.readAll()).then((result) => {
            isRead = result;
          });
        }
        return isRead || this.progress > progress;
      });
      if (!isLive) throw new CheckFailed("liveness", "the keys cannot be read");
    }
  }

  /** How much is done of a finite backlog that the last read waits for. Its time counts from the last growth. */
  protected get progress(): number {
    return 0;
  }

  /** The part of check() that holds at any time. It ends a failed run early. */
  protected checkSoFar?(): void;

  abstract check(): void;

  abstract counts(): WorkloadCounts;

  private checkSoon(): void {
    this.cluster.deps.loop.after(CHECK_EVERY_US, () => {
      if (this.isStopping) return;
      this.checkSoFar?.();
      this.checkSoon();
    });
  }

  private goOn(number: number): void {
    const host = this.hosts[number] as SimHost;
    const worker = this.workers[number] as StepWorker;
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
