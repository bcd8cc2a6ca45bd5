/** Runs transactions on keys that expire, with GC a few seconds behind. */
import type { Prng } from "../../../src/base/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { StepWorkload } from "../workload/steps.js";
import type { WorkloadCounts } from "../workload/workload.js";
import { ExpiryModel } from "./model.js";
import { type ExpiryShared, ExpiryWorker, KEYS } from "./worker.js";

export class ExpiryWorkload extends StepWorkload {
  private readonly shared: ExpiryShared = {
    model: new ExpiryModel(),
    nextValue: 1,
    acknowledged: 0,
    open: 0,
    staleReads: 0,
  };
  protected readonly workers: readonly ExpiryWorker[];

  constructor(cluster: SimCluster, hosts: readonly SimHost[], prng: Prng) {
    super(cluster, hosts, prng);
    this.workers = hosts.map((host) => new ExpiryWorker(cluster, host, prng, this.shared));
  }

  check(): void {
    this.shared.model.check();
  }

  counts(): WorkloadCounts {
    const { acknowledged, model, open, staleReads } = this.shared;
    const acknowledgedHottest = model.reads.filter(({ key }) => key === KEYS[0]).length;
    return { acknowledged, acknowledgedHottest, open, staleReads };
  }
}
