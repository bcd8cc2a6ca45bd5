/** Clients compete for a few locks under all faults. In the healed cluster they then queue for one, among dead ones. */
import { type Prng, utf8 } from "../../../src/base/index.js";
import { TEXT } from "../../../src/client/coding.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { Mortals } from "../txn/mortals.js";
import { StepWorkload } from "../workload/steps.js";
import type { RunUntil, WorkloadCounts } from "../workload/workload.js";
import { LockModel } from "./model.js";
import { type LockProcess, LockWorker } from "./worker.js";

const QUEUED = "queued";
/** It is far below the time of that lock, so a release that is lost shows. */
const QUEUE_MAX_US = 150_000_000;
const LONG = { ttlSeconds: 1000 };

export class LockWorkload extends StepWorkload {
  protected readonly workers: readonly LockWorker[];
  private readonly model = new LockModel();
  private readonly mortals: Mortals;

  constructor(cluster: SimCluster, hosts: readonly SimHost[], prng: Prng) {
    super(cluster, hosts, prng);
    this.mortals = new Mortals(cluster.deps.options.seed % 2n === 1n);
    this.workers = hosts.map((host) => new LockWorker(cluster, host, prng, this.model, this.mortals));
  }

  override async readEverything(runUntil: RunUntil): Promise<void> {
    await super.readEverything(runUntil);
    const served: number[] = [];
    let isDone = false;
    void this.queueUp(served).then(() => {
      isDone = true;
    });
    await runUntil(QUEUE_MAX_US, () => isDone);
    // The backoff after ServerIsBusy can outlast the time to answer a roll call, so others may overtake that waiter.
    const isInTurn = (number: number, at: number): boolean =>
      this.workers[number]?.wasRefused || served.slice(0, at).every((earlier) => earlier < number);
    if (isDone && served.every(isInTurn)) return;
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

  /** Each client asks once the one before it is in the line. Every third has one ahead that dies. */
  private async queueUp(served: number[]): Promise<void> {
    const [first] = this.workers as [LockWorker];
    const prefix = ["rutile", "lock", utf8(QUEUED), "line"];
    const line = () =>
      first.process.transactions.run(TEXT, (txn) => txn.scan({ prefix }).toArray(), {}).catch(() => []);
    for (const worker of this.workers) worker.wasRefused = false;
    const holder = first.spawn();
    const held = await holder.locks.acquire(QUEUED, LONG);
    const [turns, doomed]: [Promise<unknown>[], LockProcess[]] = [[], []];
    const enter = async (turn: Promise<unknown>): Promise<void> => {
      turns.push(turn);
      while ((await line()).length < turns.length) await first.sleep(100);
    };
    for (const [number, worker] of this.workers.entries()) {
      if (number % 3 === 1) {
        const ghost = worker.spawn();
        doomed.push(ghost);
        await enter(ghost.locks.acquire(QUEUED, LONG).catch(() => {}));
      }
      const turn = worker.process.locks.acquire(QUEUED, LONG).then((lock) => {
        served.push(number);
        return lock.release();
      });
      await enter(turn);
    }
    for (const { kill } of doomed) kill();
    await Promise.all([this.mortals.seeDeaths ? holder.kill() : held.release(), ...turns]);
  }
}
