/** A user of production's locks, whose process pauses and restarts, and whose clock drifts or stands still. */

import type { Prng } from "../../../src/base/index.js";
import { TEXT } from "../../../src/client/coding.js";
import { assembleParts } from "../../../src/client/connect.js";
import {
  type AcquireOptions,
  ClientError,
  CommitUndeterminedError,
  type Lock,
  LockLostError,
  type TextForm,
  type Transaction,
} from "../../../src/client/index.js";
import { Locks } from "../../../src/client/locks/locks.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import type { ClientTime } from "../../../src/client/ports.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import type { SimCluster } from "../cluster/cluster.js";
import { withOpenFeed } from "../feed/watchers.js";
import type { SimHost } from "../machine/host.js";
import { clientConfig } from "../txn/client.js";
import { LISTS } from "../txn/keys.js";
import { KILLED, type Mortals } from "../txn/mortals.js";
import { clientPorts } from "../txn/ports.js";
import type { StepWorker } from "../workload/steps.js";
import { NAMES } from "./keys.js";
import type { LockModel, Tenure } from "./model.js";

const DRIFTS_PPM = [-40_000, 0, 40_000];
/** PD's time leaps by more than the time of any lock, while one is held. */
const PD_LEAP_MS = 5_000;
const FATES = ["brief", "brief", "brief", "brief", "long", "paused", "paused", "suspended"] as const;

export interface LockProcess {
  readonly locks: Locks;
  readonly transactions: Transactions;
  readonly kill: () => void;
}

export class LockWorker implements StepWorker {
  process: LockProcess;
  readonly spawn: () => LockProcess;
  readonly sleep: (ms: number) => Promise<void>;
  /** While it is set, the clock shows this time and nothing is renewed, as on a suspended machine. */
  private frozenMs: number | undefined;

  constructor(
    private readonly cluster: SimCluster,
    private readonly host: SimHost,
    private readonly prng: Prng,
    private readonly model: LockModel,
    mortals: Mortals,
  ) {
    const ports = clientPorts(cluster, host, prng, "txn");
    const time: ClientTime = {
      ...ports.time,
      nowMs: () => this.frozenMs ?? ports.time.nowMs(),
      after: (ms, callback, isUpkeep) =>
        host.after(ms, () => {
          if (!isUpkeep || this.frozenMs === undefined) callback();
        }),
    };
    const options = {
      ...TXN_CLIENT_DEFAULTS,
      ...clientConfig(cluster.deps.options),
      ...{ pdEndpoints: [], onePc: prng.ratio(3, 4), asyncCommit: prng.ratio(3, 4) },
      // A small budget leaves the outcomes of many commits unknown.
      retryBudgetMs: prng.pick([100, 15_000]),
    };
    const mode = { ...ports.mode, findsArrays: true } as const;
    this.spawn = () => {
      const { kill, presence, rpc } = mortals.spawn(withOpenFeed(ports.rpc, cluster, host));
      const transactions = new Transactions(assembleParts({ ...ports, mode, rpc, time }, options), options);
      const end = (): void => {
        kill();
        transactions.abort(KILLED);
      };
      return { transactions, locks: new Locks(transactions, presence), kill: end };
    };
    this.process = this.spawn();
    this.sleep = (ms) => time.sleep(ms, []);
  }

  async anything(): Promise<boolean> {
    const { host, model, prng } = this;
    host.setRatePpm(prng.pick(DRIFTS_PPM));
    const name = prng.pick(NAMES);
    const ttlSeconds = prng.pick([1, 2, 3]);
    const timeoutMs = prng.pick([0, prng.range(1, 100), 5_000, 20_000, 20_000]);
    if (prng.ratio(1, 8)) host.pauseAtRead(prng.below(100), ttlSeconds * 1_200_000);
    const { process } = this;
    const cancelKill = prng.ratio(1, 6) ? host.after(prng.below(1500), () => this.restart()) : undefined;
    const main = this.call(process, name, { timeoutMs, ttlSeconds }, (lock) =>
      this.hold(process, name, lock, ttlSeconds * 1000),
    );
    // Further calls of the process wait behind it, and inherit its place.
    const further = Array.from({ length: prng.pick([0, 0, 1, 3]) }, () =>
      this.call(process, name, { timeoutMs: prng.pick([prng.range(1, 100), 5_000]), ttlSeconds }, (lock) => {
        this.noteTenure(name, lock, () => this.frozenMs === undefined);
        return lock.release();
      }),
    );
    const [isServed] = await Promise.all([main, ...further]);
    cancelKill?.();
    // An event that throws ends the run at once.
    host.afterUs(0, () => model.check());
    return isServed;
  }

  /** Every lock can be had again, whatever its users have left behind. */
  async readAll(): Promise<boolean> {
    for (const name of NAMES) await (await this.process.locks.acquire(name, {})).release();
    return true;
  }

  private async call(
    process: LockProcess,
    name: string,
    options: AcquireOptions,
    use: (lock: Lock) => Promise<void>,
  ): Promise<boolean> {
    try {
      await use(await process.locks.acquire(name, options));
      return true;
    } catch (error) {
      // A full disk needs an operator, so lock() reports it as every write does.
      const isExpected =
        error instanceof ClientError &&
        (options.timeoutMs === 0 || process !== this.process || /:(Timeout|DiskFull)$/.test(error.code));
      if (isExpected) this.model.counts.gaveUp++;
      else this.model.problem ??= error;
      return false;
    }
  }

  private noteTenure(name: string, lock: Lock, hasClock: () => boolean): Tenure {
    const believes = (): boolean => hasClock() && !this.host.peek(() => lock.signal.aborted);
    const tenure = { token: lock.token, fromTs: this.cluster.timestamps.newest, commits: [], believes };
    this.model.onTaken(name, tenure);
    return tenure;
  }

  private restart(): void {
    this.model.counts.restarts++;
    this.process.kill();
    this.process = this.spawn();
  }

  private async hold(process: LockProcess, name: string, lock: Lock, ttlMs: number): Promise<void> {
    const { cluster, host, model, prng } = this;
    const fate = prng.pick(FATES);
    const tenure = this.noteTenure(name, lock, () => fate !== "suspended");
    if (fate === "suspended") this.frozenMs = host.monotonicMs();
    if (fate === "paused") for (const pd of cluster.pds) pd.host.setWallSkewMs(PD_LEAP_MS);
    if (fate === "paused") host.pauseAtRead(prng.below(40), prng.range(700, 1500) * ttlMs);
    const untilUs = host.localUs + (fate === "brief" ? 0 : 1500 * ttlMs);
    const keepWriting = async (list: string): Promise<void> => {
      do {
        await this.write(process, `${list}/${lock.token}`, lock, tenure);
        await this.sleep(prng.below(fate === "brief" ? 100 : 600));
      } while (host.localUs < untilUs && !lock.signal.aborted);
    };
    await Promise.all(LISTS.map(keepWriting));
    this.frozenMs = undefined;
    if (process !== this.process) return;
    if (lock.signal.aborted) model.onLost(lock.signal.reason, fate !== "suspended");
    // Some that have lost the lock never release it, like a process that has died.
    if (!lock.signal.aborted || prng.ratio(1, 2)) await lock.release();
  }

  /** No other holder writes `key`, so only the guard can stop the commit. */
  private async write({ transactions }: LockProcess, key: string, lock: Lock, { commits }: Tenure): Promise<void> {
    const { model, prng } = this;
    const isolation = prng.pick(["snapshot", "serializable", "readCommitted"] as const);
    const work = async (txn: Transaction<TextForm>): Promise<bigint | undefined> => {
      await txn.put(key, "written");
      return txn.commit();
    };
    try {
      const options = { lock, isolation, pessimistic: prng.ratio(1, 4), retry: 0 };
      commits.push((await transactions.run(TEXT, work, options)) as bigint);
      model.counts.commits++;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error instanceof LockLostError) model.counts.refused++;
      if (error instanceof CommitUndeterminedError) model.counts.open++;
    }
  }
}
