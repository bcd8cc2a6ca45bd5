/** Runs serializable transactions on lists, and checks that one serial order explains them all. */
import type { Prng } from "../../../src/base/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { TxnHistory } from "../txn/history.js";
import { checkListAppend, checkNothingLost } from "../txn/list_append.js";
import { StepWorkload } from "../workload/steps.js";
import type { WorkloadCounts } from "../workload/workload.js";
import { type SerialShared, SerialWorker } from "./worker.js";

export class SerialWorkload extends StepWorkload {
  protected readonly workers: readonly SerialWorker[];
  private readonly shared: SerialShared = {
    history: new TxnHistory(),
    finals: new Map(),
    nextValue: 1,
  };

  constructor(cluster: SimCluster, hosts: readonly SimHost[], prng: Prng) {
    super(cluster, hosts, prng);
    this.workers = hosts.map((host, i) => new SerialWorker(cluster, i, host, prng, this.shared));
  }

  /** A transaction that is still open may yet be aborted, so its reads do not count. */
  protected override checkSoFar(): void {
    const records = this.shared.history.records.map((record) => {
      if (record.outcome !== "unknown") return record;
      return { ...record, operations: record.operations.filter(({ kind }) => kind === "append") };
    });
    checkListAppend(records, "serializable");
  }

  check(): void {
    const { finals, history } = this.shared;
    checkListAppend(history.records, "serializable");
    checkNothingLost(history.records, finals);
  }

  /** No key stays hot here, so the commits that write stand for the operations on the hottest one. */
  counts(): WorkloadCounts {
    const { committed, records } = this.shared.history;
    const writers = records.filter(
      ({ operations, outcome }) => outcome === "committed" && operations.some(({ kind }) => kind === "append"),
    );
    const open = records.filter(({ outcome }) => outcome === "unknown").length;
    return { acknowledged: committed, acknowledgedHottest: writers.length, open, staleReads: 0 };
  }
}
