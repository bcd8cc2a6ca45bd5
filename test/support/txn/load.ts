/**
 * Transactions of all workloads (test/sim/txn) on a test cluster of processes, by production's
 * client over the wire, while faults happen; afterwards snapshot isolation must explain all that
 * was seen.
 */

import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import { CommitUndeterminedError, connect, type Transaction } from "../../../src/client/index.js";
import { keyFromRaw } from "../../../src/format/codec/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { exponential } from "../../sim/options.js";
import type { TxnAccess } from "../../sim/txn/access.js";
import { OneTxn } from "../../sim/txn/client.js";
import { TXN_KEYS } from "../../sim/txn/keys.js";
import { type TxnHost, TxnShared, TxnWorker } from "../../sim/txn/worker.js";
import { QUICK } from "../cluster_load.js";
import { eventually } from "../eventually.js";
import type { WallClock } from "../time/wall_clock.js";
import { TxnFaults } from "./faults.js";

const CLIENTS = 6;
const THINK_MEAN_US = 5_000;
const OPERATION_MS = 10_000;
const LOCK_WAIT_MS = 2000;
/** A store that is paused or cut off is given up after it; others have their leaders by then. */
const REQUEST_MS = 3000;
const MICROS = 1000;

const HOST: TxnHost = {
  get localUs() {
    return Math.round(performance.now() * MICROS);
  },
  afterUs: (delayUs, action) => setTimeout(action, delayUs / MICROS),
};

/** A client of a worker. */
interface Access extends TxnAccess {
  /** The error of the last failed read, which workers do not report. */
  lastFailure: unknown;
  close(): void;
}

class NotedTxn extends OneTxn {
  constructor(
    txn: Transaction,
    prng: Prng,
    private readonly note: (error: unknown) => void,
  ) {
    super(txn, prng);
  }

  override async get(key: string): Promise<string> {
    try {
      return await super.get(key);
    } catch (error) {
      this.note(error);
      throw error;
    }
  }
}

async function openAccess(cluster: Cluster, prng: Prng): Promise<Access> {
  const client = await connect({
    pdEndpoints: cluster.pdEndpoints,
    apiVersion: "auto",
    timeoutMs: OPERATION_MS,
    retryBudgetMs: OPERATION_MS,
    lockWaitMs: LOCK_WAIT_MS,
    requestTimeoutMs: REQUEST_MS,
  });
  const access: Access = {
    lastFailure: undefined,
    begin: async ({ isPessimistic, useAsyncCommit, useOnePc }) => {
      const choice = { asyncCommit: useAsyncCommit, onePc: useOnePc };
      const txn = await client.begin({ isolation: "snapshot", pessimistic: isPessimistic, ...choice });
      return new NotedTxn(txn, prng, (error) => {
        access.lastFailure = error;
      });
    },
    isUndetermined: (error) => error instanceof CommitUndeterminedError,
    close: () => void client.close(),
  };
  return access;
}

export interface TxnLoadOptions {
  /** The engine's binding. */
  readonly engine: string;
  readonly seed: bigint;
  /** None: the wall clock does not jump. */
  readonly wall?: WallClock | undefined;
}

export interface TxnLoadReport {
  readonly committed: number;
  /** Commits with an unknown outcome. */
  readonly open: number;
  readonly seconds: number;
  readonly faults: TxnFaults;
}

/** The clients of all workloads. Their keys must be empty at the start. */
export class TxnLoad {
  readonly shared = new TxnShared();
  private readonly opened: Access[] = [];
  private readonly workers: TxnWorker[] = [];

  constructor(
    private readonly cluster: Cluster,
    private readonly prng: Prng,
    private readonly thinkMeanUs = THINK_MEAN_US,
  ) {}

  /** Why the last read of the first client failed, for messages. */
  get lastFailure(): unknown {
    return this.opened[0]?.lastFailure;
  }

  /** Puts the first balances and starts the clients. */
  async start(): Promise<void> {
    const { cluster, prng, shared, workers } = this;
    const thinkUs = (): number => exponential(prng, this.thinkMeanUs);
    for (let number = 0; number < CLIENTS; number++) {
      const access = await openAccess(cluster, prng);
      this.opened.push(access);
      workers.push(new TxnWorker({ number, host: HOST, access, prng, thinkUs, shared }));
    }
    const first = workers[0] as TxnWorker;
    await eventually("the first balances", () => first.once(() => first.open()));
    for (const worker of workers) worker.start();
  }

  /** Stops the clients, reads everything once more and checks all that they saw. Throws CheckFailed. */
  async finish(): Promise<void> {
    const { workers } = this;
    for (const worker of workers) worker.stop();
    await eventually("the last transactions", () => workers.every(({ isIdle }) => isIdle));
    await this.cluster.ready();
    const first = workers[0] as TxnWorker;
    const finals = await eventually("all lists", () => first.once(() => first.listRead()));
    for (const read of ["bankRead", "counterRead", "registerGet"] as const) {
      await eventually(read, () => first.once(() => first[read]()));
    }
    this.shared.check(finals);
  }

  close(): void {
    for (const worker of this.workers) worker.stop();
    for (const access of this.opened) access.close();
  }
}

/**
 * Runs `work` on three stores under load, then checks. `work` resolves when it has done enough;
 * what its faults broke they have healed.
 */
export async function underTransactions(
  { engine, seed, wall }: TxnLoadOptions,
  work: (faults: TxnFaults) => Promise<void>,
): Promise<TxnLoadReport> {
  const log: string[] = [];
  const cluster = new Cluster({
    config: { ...QUICK, "engine.binding": engine },
    onLog: (member, line) => log.push(`[${member}] ${line}`),
  });
  const load = new TxnLoad(cluster, new Prng(seed));
  const { shared } = load;
  try {
    await cluster.start();
    await cluster.ready();
    for (const key of ["fork0", "list1"]) await cluster.splitAt(keyFromRaw(Buffer.from(key)));
    await load.start();
    const faults = new TxnFaults({
      cluster,
      load: shared,
      keys: TXN_KEYS,
      prng: new Prng(seed + 1n),
      wall,
    });
    const startedMs = performance.now();
    await work(faults);
    await faults.settle();
    const seconds = (performance.now() - startedMs) / 1000;
    await load.finish();
    assert.equal(cluster.deaths, []);
    return { committed: shared.acknowledged, open: shared.open, seconds, faults };
  } catch (error) {
    const last = `first client's last read failed with ${load.lastFailure}`;
    const lines = [`seed ${seed}: ${(error as Error).stack}`, last, ...log.slice(-40)];
    throw new Error(lines.join("\n"));
  } finally {
    load.close();
    await cluster.stop();
  }
}
