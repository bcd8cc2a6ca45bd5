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
    if (isDone && served.every((number, at) => number === at)) return;
    throw new CheckFailed("waiters take turns", `of ${2 * this.clients}, served were ${served}`);
  }

  check(): void {
    this.model.check();
  }

  counts(): WorkloadCounts {
    const { commits, open, ...feed } = this.model.counts;
    const acknowledged = commits + feed.taken;
    return { acknowledged, acknowledgedHottest: commits, open, staleReads: 0, feed };
  }

  /**
   * The clients ask one after the other, in two rounds, so each has a call that waits without a place. Every third has
   * two ahead of it that die, and every other one has an earlier call that gives up.
   */
  private async queueUp(served: number[]): Promise<void> {
    const [first] = this.workers as [LockWorker];
    const prefix = ["rutile", "lock", utf8(QUEUED), "line"];
    const line = () =>
      first.process.transactions.run(TEXT, (txn) => txn.scan({ prefix }).toArray(), {}).catch(() => []);
    const holder = first.spawn();
    const held = await holder.locks.acquire(QUEUED, LONG);
    const [turns, doomed]: [Promise<unknown>[], LockProcess[]] = [[], []];
    const givingUp = new AbortController();
    let places = 0;
    const enter = async (turn: Promise<unknown>): Promise<void> => {
      turns.push(turn);
      places++;
      while ((await line()).length < places) await first.sleep(100);
    };
    const ask = ({ locks }: LockProcess, number: number): Promise<void> =>
      locks.acquire(QUEUED, LONG).then((lock) => {
        served.push(number);
        return lock.release();
      });
    // The call has its ticket when a later request of its client has a timestamp.
    const follow = async (process: LockProcess, number: number): Promise<void> => {
      turns.push(ask(process, number));
      await first.sleep(10);
      await process.transactions.timestamp({});
    };
    for (const [number, { process, spawn }] of this.workers.entries()) {
      for (const ghost of number % 3 === 1 ? [spawn(), spawn()] : []) {
        doomed.push(ghost);
        await enter(ghost.locks.acquire(QUEUED, LONG).catch(() => {}));
      }
      if (number % 2 === 0) {
        await enter(process.locks.acquire(QUEUED, { ...LONG, signal: givingUp.signal }).catch(() => {}));
        await follow(process, number);
      } else await enter(ask(process, number));
    }
    for (const [number, { process }] of this.workers.entries()) await follow(process, this.clients + number);
    for (const { kill } of doomed) kill();
    givingUp.abort();
    await Promise.all([this.mortals.seeDeaths ? holder.kill() : held.release(), ...turns]);
  }
}
