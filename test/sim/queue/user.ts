/** The program of one machine: it adds jobs, and may run a worker that pauses, drifts, closes and dies. */
import type { Prng } from "../../../src/base/index.js";
import { JSON_TEXT } from "../../../src/client/coding.js";
import { partsOver } from "../../../src/client/connect.js";
import {
  ClientError,
  type Job,
  type JsonForm,
  type QueueWorker,
  type Transaction,
  type TransactionOptions,
} from "../../../src/client/index.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import { Queue } from "../../../src/client/queue/queue.js";
import { Queues } from "../../../src/client/queue/queues.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { tsPhysical } from "../../../src/codec/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { openFeed } from "../feed/connection.js";
import type { SimHost } from "../machine/host.js";
import { clientConfig } from "../txn/client.js";
import { clientPorts } from "../txn/ports.js";
import type { StepWorker } from "../workload/steps.js";
import { QUEUE } from "./keys.js";
import { ATTEMPTS, type QueueModel, type Task } from "./model.js";

const LEASE_MS = 3000;
const DRIFT_PPM = 100_000;
const KILLED = new ClientError("RUTILE:Client:Closed", "the process was killed");

/** Returns a client. After its kill() no request leaves it, not even a rollback. */
function newProcess(cluster: SimCluster, host: SimHost, prng: Prng, timeoutMs: number) {
  const ports = clientPorts(cluster, host, prng, "txn");
  let isDead = false;
  const rpc: StoreRpc = {
    ...ports.rpc,
    send: (...request) => (isDead ? new Promise(() => {}) : ports.rpc.send(...request)),
    openFeed: (address, { onBroken, onMessage }) =>
      openFeed(cluster, host, Number(address), "Watch", {
        onMessage,
        onBroken: () => onBroken({ kind: "interrupted", message: "the store is silent" }),
      }),
  };
  const options = {
    ...TXN_CLIENT_DEFAULTS,
    ...clientConfig(cluster.deps.options),
    pdEndpoints: [],
    timeoutMs,
  };
  const mode = { arrayKeys: "found", ...ports.mode } as const;
  const transactions = new Transactions(partsOver({ ...ports, mode, rpc }, options), options);
  const queues = new Queues(transactions);
  const kill = (): void => {
    isDead = true;
    queues.abort(KILLED);
    transactions.abort(KILLED);
  };
  return {
    transactions,
    queue: new Queue<Task>(queues, QUEUE, JSON_TEXT),
    kill,
    isDead: () => isDead,
  };
}

type Process = ReturnType<typeof newProcess>;

export class QueueUser implements StepWorker {
  private readonly own: Process;
  private working: { readonly process: Process; readonly worker: QueueWorker } | undefined;

  constructor(
    private readonly cluster: SimCluster,
    private readonly host: SimHost,
    private readonly prng: Prng,
    private readonly model: QueueModel,
  ) {
    this.own = newProcess(cluster, host, prng, 15_000);
  }

  startWorker(): void {
    const { model, prng } = this;
    // A short time-out leaves many commits undetermined.
    const process = newProcess(this.cluster, this.host, prng, prng.pick([700, 700, 5000]));
    const options = {
      concurrency: prng.pick([4, 16, 80]),
      attempts: ATTEMPTS,
      backoffMs: 100,
      leaseMs: LEASE_MS,
    };
    const worker = process.queue.work((job) => this.handle(job, process), options);
    worker.closed.catch((error: unknown) => process.isDead() || model.problems.push(error));
    this.working = { process, worker };
  }

  anything(): Promise<boolean> {
    if (this.working !== undefined && this.prng.ratio(1, 30)) this.disturb(this.working);
    return this.prng.ratio(1, 4) ? this.attempt(() => this.add()) : Promise.resolve(true);
  }

  readAll(): Promise<boolean> {
    const { queue, transactions } = this.own;
    const numbers = async (name: string): Promise<number[]> => {
      const pairs = await transactions.run(
        JSON_TEXT,
        (txn) => txn.scan({ prefix: [name] }).toArray(),
        {},
      );
      return pairs.map(({ value }) => value as number);
    };
    return this.attempt(async () => {
      await this.sleep(1000);
      // This read comes first, since it decides the commits that are still open.
      const added = new Set(await numbers("added"));
      const counts = await queue.counts();
      // With a part of its keys lost, a queue need not come to rest.
      if (this.cluster.deps.options.disaster === "lossy") return true;
      if (counts.waiting + counts.delayed + counts.active > 0) return false;
      const listed = await queue.failed({ limit: Infinity });
      const failed = new Map(
        listed.map(({ attempts, value }) => [(value as Task).number, attempts]),
      );
      this.model.final = { added, counts, failed, effects: await numbers("effect") };
      return (await numbers("added")).length === added.size;
    });
  }

  /** In the other seeds the workers live on: a new one reads the whole queue, and would find what they have missed. */
  private get hasRestarts(): boolean {
    return this.cluster.deps.options.seed % 2n === 0n;
  }

  private disturb({ process, worker }: NonNullable<QueueUser["working"]>): void {
    const { host, prng } = this;
    host.setRatePpm(prng.below(2 * DRIFT_PPM) - DRIFT_PPM);
    if (prng.ratio(1, 2)) {
      this.model.seen.pauses++;
      host.pauseAtRead(prng.below(200), prng.below(2 * LEASE_MS) * 1000);
    } else if (this.hasRestarts && prng.ratio(2, 3)) this.kill(process);
    else if (this.hasRestarts) {
      void worker.close();
      this.startWorker();
    }
  }

  private kill(process: Process): void {
    this.model.seen.kills++;
    process.kill();
    if (process === this.working?.process) this.startWorker();
  }

  private async add(): Promise<boolean> {
    const { model, own, prng } = this;
    const work = async (txn: Transaction<JsonForm>): Promise<void> => {
      for (let left = prng.pick([1, 1, 1, 3]); left > 0; left--) {
        const delayMs = prng.pick([0, 0, 0, 2000]);
        const rare = this.hasRestarts && prng.ratio(1, 8) ? "poison" : "bad";
        const kind = prng.ratio(1, 20) ? rare : prng.pick(["plain", "once", "flaky"] as const);
        const task: Task = {
          number: model.tasks.length,
          kind,
          notBeforeMs: Number(tsPhysical(txn.startTs)) + delayMs,
        };
        model.tasks.push(task);
        await txn.put(["added", task.number], task.number);
        await own.queue.add(task, { txn, delayMs });
      }
      if (prng.ratio(1, 6)) await this.sleep(prng.below(4000));
      if (prng.ratio(1, 10)) await txn.rollback();
    };
    await own.transactions.run(JSON_TEXT, work, this.someMode());
    model.seen.adds++;
    return true;
  }

  private async handle(job: Job<Task>, process: Process): Promise<void> {
    const { model, prng } = this;
    const {
      attempt,
      value: { kind, number },
    } = job;
    model.runs.push({ number, attempt, atMs: Number(tsPhysical(this.cluster.timestamps.newest)) });
    await this.sleep(prng.ratio(1, 20) ? 1.5 * LEASE_MS : prng.below(100));
    if (kind === "poison") this.kill(process);
    if (process.isDead()) return;
    if (job.signal.aborted) model.seen.lost++;
    if (kind === "bad" || (kind === "flaky" && attempt === 1)) throw new Error("as planned");
    if (kind === "once") {
      const work = async (txn: Transaction<JsonForm>): Promise<void> => {
        await txn.put(["effect", txn.startTs], number);
        await job.finish(txn);
      };
      await process.transactions.run(JSON_TEXT, work, this.someMode());
      if (prng.ratio(1, 10)) throw new Error("after its commit");
    }
    model.succeeded.add(number);
  }

  private someMode(): TransactionOptions {
    const { prng } = this;
    return {
      pessimistic: prng.ratio(1, 5),
      asyncCommit: prng.ratio(1, 2),
      onePc: prng.ratio(1, 2),
    };
  }

  private attempt(step: () => Promise<boolean>): Promise<boolean> {
    return step().catch((error: unknown) => {
      if (!(error instanceof ClientError)) this.model.problems.push(error);
      return false;
    });
  }

  private sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.host.after(ms, resolve));
  }
}
