/** Runs production's queue: all machines add jobs, and some work on them. */
import type { Prng } from "../../../src/base/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { Mortals } from "../txn/mortals.js";
import { StepWorkload } from "../workload/steps.js";
import type { RunUntil, WorkloadCounts } from "../workload/workload.js";
import { QueueModel } from "./model.js";
import { QueueUser } from "./user.js";

const WORKERS = 3;

export class QueueWorkload extends StepWorkload {
  protected readonly workers: readonly QueueUser[];
  private readonly model = new QueueModel();

  constructor(cluster: SimCluster, hosts: readonly SimHost[], prng: Prng) {
    super(cluster, hosts, prng);
    const mortals = new Mortals(cluster.deps.options.seed % 4n >= 2n);
    this.workers = hosts.map((host) => new QueueUser(cluster, host, prng, this.model, mortals));
  }

  /** The workers stay to the end of the run: idle ones must not keep a region from hibernating. */
  override start(): void {
    for (const user of this.workers.slice(0, WORKERS)) user.startWorker();
    super.start();
  }

  override async readEverything(runUntil: RunUntil): Promise<void> {
    await super.readEverything(runUntil);
    const { disaster, livenessMaxUs } = this.cluster.deps.options;
    if (disaster === "lossy") return;
    const steps: string[] = [];
    let isDone = false;
    void (this.workers.at(-1) as QueueUser).workBesideKeyedAdds(steps).then(() => (isDone = true));
    while (!isDone) {
      const { length } = steps;
      if (!(await runUntil(livenessMaxUs, () => isDone || steps.length > length)))
        throw new CheckFailed("a held key delays only its job", `waited in vain until ${steps.at(-1)}`);
    }
  }

  /** Late requests and jobs that kill their workers outlast the heal, so a backlog can take minutes. */
  protected override get progress(): number {
    return this.model.succeeded.size;
  }

  check(): void {
    this.model.check();
  }

  /** The runs of jobs stand for the operations on the hottest key. */
  counts(): WorkloadCounts {
    const { runs, seen } = this.model;
    return {
      acknowledged: seen.adds + runs.length,
      acknowledgedHottest: runs.length,
      open: 0,
      staleReads: 0,
      feed: seen,
    };
  }
}
