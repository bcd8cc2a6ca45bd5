/** Clients compete for a few locks under all faults. In the healed cluster they then queue for one. */
import { type Prng, utf8 } from "../../../src/base/index.js";
import { TEXT } from "../../../src/client/coding.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { StepWorkload } from "../workload/steps.js";
import type { RunUntil, WorkloadCounts } from "../workload/workload.js";
import { LockModel } from "./model.js";
import { LockWorker } from "./worker.js";

const QUEUED = "queued";
/** It is far below the time of that lock, so a release that is lost shows. */
const QUEUE_MAX_US = 150_000_000;
const LONG = { ttlSeconds: 1000 };

export class LockWorkload extends StepWorkload {
  protected readonly workers: readonly LockWorker[];
  private readonly model = new LockModel();

  constructor(cluster: SimCluster, hosts: readonly SimHost[], prng: Prng) {
    super(cluster, hosts, prng);
    this.workers = hosts.map((host) => new LockWorker(cluster, host, prng, this.model));
  }

  override async readEverything(runUntil: RunUntil): Promise<void> {
    await super.readEverything(runUntil);
    const served: number[] = [];
    let isDone = false;
    void this.queueUp(served).then(() => {
      isDone = true;
    });
    await runUntil(QUEUE_MAX_US, () => isDone);
    if (isDone && served.every((number, at) => number === at)) return;
    throw new CheckFailed("waiters take turns", `of ${this.clients}, served were ${served}`);
  }

  check(): void {
    this.model.check();
  }

  counts(): WorkloadCounts {
    const { commits, open, ...feed } = this.model.counts;
    const acknowledged = commits + feed.taken;
    return { acknowledged, acknowledgedHottest: commits, open, staleReads: 0, feed };
  }

  /** Each client asks once the one before it is in the line. */
  private async queueUp(served: number[]): Promise<void> {
    const [first] = this.workers as [LockWorker];
    const prefix = ["rutile", "lock", utf8(QUEUED), "line"];
    const line = () =>
      first.transactions.run(TEXT, (txn) => txn.scan({ prefix }).toArray(), {}).catch(() => []);
    const held = await first.locks.acquire(QUEUED, LONG);
    const turns: Promise<void>[] = [];
    for (const [number, { locks }] of this.workers.entries()) {
      const turn = locks.acquire(QUEUED, LONG).then((lock) => {
        served.push(number);
        return lock.release();
      });
      turns.push(turn);
      while ((await line()).length <= number) await first.sleep(100);
    }
    await Promise.all([held.release(), ...turns]);
  }
}
