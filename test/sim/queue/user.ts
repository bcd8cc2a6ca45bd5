/** The program of one machine: it changes jobs, and may run a worker that pauses, drifts, closes and dies. */
import type { Prng } from "../../../src/base/index.js";
import { JSON_TEXT } from "../../../src/client/coding.js";
import { assembleParts } from "../../../src/client/connect.js";
import {
  type AddOptions,
  ClientError,
  CommitUndeterminedError,
  type Job,
  type JsonForm,
  type QueueWorker,
  type Transaction,
  type TransactionOptions,
  UnrecoverableError,
} from "../../../src/client/index.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { Queue } from "../../../src/client/queue/queue.js";
import { Queues } from "../../../src/client/queue/queues.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { tsPhysical } from "../../../src/format/codec/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { withOpenFeed } from "../feed/watchers.js";
import type { SimHost } from "../machine/host.js";
import { clientConfig } from "../txn/client.js";
import { KILLED, type Mortals } from "../txn/mortals.js";
import { clientPorts } from "../txn/ports.js";
import type { StepWorker } from "../workload/steps.js";
import { QUEUE } from "./keys.js";
import { ATTEMPTS, type QueueModel, type Task } from "./model.js";

const LEASE_MS = 3000;
const CLOSE_MS = 500;
const DRIFT_PPM = 100_000;
const KEYS = ["a", "b", "c"];
const OTHER_JOBS = 3;
const TICK: Task = { number: -1, kind: "tick" };

function newProcess(cluster: SimCluster, host: SimHost, prng: Prng, mortals: Mortals, timeoutMs: number) {
  const ports = clientPorts(cluster, host, prng, "txn");
  const { isDead, presence, rpc, ...mortal } = mortals.spawn(withOpenFeed(ports.rpc, cluster, host));
  const options = {
    ...TXN_CLIENT_DEFAULTS,
    ...clientConfig(cluster.deps.options),
    pdEndpoints: [],
    timeoutMs,
    closeTimeoutMs: CLOSE_MS,
  };
  const mode = { findsArrays: true, ...ports.mode } as const;
  const transactions = new Transactions(assembleParts({ ...ports, mode, rpc }, options), options);
  const queues = new Queues(transactions, presence);
  const kill = (): void => {
    mortal.kill();
    queues.abort(KILLED);
    transactions.abort(KILLED);
  };
  return {
    transactions,
    queue: new Queue<Task>(queues, QUEUE, JSON_TEXT),
    kill,
    isDead,
    /** Set when a close of its client begins. */
    isClosing: false,
    queues,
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
    private readonly mortals: Mortals,
  ) {
    this.own = newProcess(cluster, host, prng, mortals, 15_000);
  }

  startWorker(): void {
    const { model, prng } = this;
    // A short time-out leaves many commits undetermined.
    const process = newProcess(this.cluster, this.host, prng, this.mortals, prng.pick([700, 700, 5000]));
    const options = {
      concurrency: prng.pick([4, 16, 80]),
      attempts: ATTEMPTS,
      backoffMs: 100,
      leaseMs: LEASE_MS,
      jobTimeoutMs: prng.pick([Infinity, Infinity, LEASE_MS]),
    };
    const worker = process.queue.work((job) => this.handle(job, process), options);
    worker.closed.catch((error: unknown) => process.isDead() || model.problems.push(error));
    this.working = { process, worker };
  }

  anything(): Promise<boolean> {
    if (this.working !== undefined && this.prng.ratio(1, 30)) this.disturb(this.working);
    if (this.prng.ratio(1, 12)) return this.attempt(() => this.useKey());
    if (this.prng.ratio(1, 40)) return this.attempt(() => this.look());
    if (this.cluster.deps.options.usesLink && this.prng.ratio(1, 6)) return this.attempt(() => this.addAlone());
    return this.prng.ratio(1, 4) ? this.attempt(() => this.add()) : Promise.resolve(true);
  }

  readAll(): Promise<boolean> {
    const { queue, transactions } = this.own;
    const numbers = async (name: string): Promise<number[]> => {
      const pairs = await transactions.run(JSON_TEXT, (txn) => txn.scan({ prefix: [name] }).toArray(), {});
      return pairs.map(({ value }) => value as number);
    };
    return this.attempt(async () => {
      await this.sleep(1000);
      // This read comes first, since it decides the commits that are still open.
      const added = new Set(await numbers("added"));
      const [cancelled, replaced] = [new Set(await numbers("cancelled")), new Set(await numbers("replaced"))];
      if (await queue.unschedule("tick")) return false;
      const counts = await queue.counts();
      // With a part of its keys lost, a queue need not come to rest.
      if (this.cluster.deps.options.disaster === "lossy") return true;
      if (counts.waiting + counts.delayed + counts.active > 0) return false;
      const all = await queue.failed({ limit: Infinity });
      const listed = all.filter(({ schedule }) => schedule === undefined);
      const failed = new Map(listed.map(({ attempts, value }) => [(value as Task).number, attempts]));
      const [effects, failedTicks] = [await numbers("effect"), all.length - listed.length];
      this.model.final = { added, cancelled, replaced, counts, failed, failedTicks, effects };
      return (await numbers("added")).length === added.size;
    });
  }

  /**
   * Runs a worker, on a queue of its own, beside transactions that add a job with one key. The first holds that key
   * until other jobs have run; then they take turns without a break. `steps` receives what it waits for.
   */
  async workBesideKeyedAdds(steps: string[]): Promise<void> {
    const { queues, transactions } = this.own;
    const queue = new Queue<string>(queues, "beside", JSON_TEXT);
    const until = async (step: string, isReached: () => Promise<boolean>): Promise<void> => {
      steps.push(step);
      while (!(await this.attempt(isReached))) await this.sleep(100);
    };
    const ran = new Map<string, string>();
    const runs = (value: string): number => [...ran.values()].filter((it) => it === value).length;
    const options = { key: "k", replace: this.prng.ratio(1, 2) };
    let [isHeld, isOver] = [false, false];
    const edit = async (txn: Transaction<JsonForm>): Promise<boolean> => {
      await queue.add("keyed", { txn, ...options });
      isHeld ||= txn.isPessimistic;
      do await this.sleep(50);
      while (runs("other") < OTHER_JOBS);
      return true;
    };
    const keepEditing = async (pessimistic: boolean): Promise<void> => {
      while (!isOver) await this.attempt(() => transactions.run(JSON_TEXT, edit, { pessimistic }));
    };
    await until("the keyed job is added", async () => Boolean(await queue.add("keyed", options)));
    const editors = [keepEditing(true)];
    await until("its key is held", async () => isHeld);
    const worker = queue.work(({ id, value }) => void ran.set(id, value), { concurrency: this.prng.pick([1, 4]) });
    for (let count = 1; count <= OTHER_JOBS; count++) {
      await until("another job is added", async () => Boolean(await queue.add("other")));
      await until("another job runs", async () => runs("other") >= count);
    }
    editors.push(keepEditing(false), keepEditing(false));
    for (const count of [1, 2, 3]) await until("the keyed job runs", async () => runs("keyed") >= count);
    isOver = true;
    steps.push("the transactions end and the worker closes");
    await Promise.all(editors);
    await worker.close();
  }

  /** In the other seeds the workers live on: a new one reads the whole queue, and would find what they have missed. */
  private get hasRestarts(): boolean {
    return this.cluster.deps.options.seed % 2n === 0n;
  }

  /** In two of five seeds, half of the jobs have a priority, and some are added together. */
  private get hasPriorities(): boolean {
    return this.cluster.deps.options.seed % 5n >= 3n;
  }

  private disturb({ process, worker }: NonNullable<QueueUser["working"]>): void {
    const { host, prng } = this;
    host.setRatePpm(prng.below(2 * DRIFT_PPM) - DRIFT_PPM);
    if (prng.ratio(1, 2)) {
      this.model.seen.pauses++;
      host.pauseAtRead(prng.below(200), prng.below(2 * LEASE_MS) * 1000);
    } else if (this.hasRestarts && prng.ratio(2, 4)) this.kill(process);
    else if (this.hasRestarts) {
      this.model.seen.closes++;
      process.isClosing = prng.ratio(2, 3);
      void (process.isClosing ? process.queues.closeBefore(async () => process.kill()) : worker.close());
      this.startWorker();
    }
  }

  private kill(process: Process): void {
    this.model.seen.kills++;
    process.kill();
    if (process === this.working?.process) this.startWorker();
  }

  private get nowMs(): number {
    return Number(tsPhysical(this.cluster.timestamps.newest));
  }

  private newTask(options: AddOptions): Task {
    const { model, prng } = this;
    const rare = this.hasRestarts && prng.ratio(1, 8) ? "poison" : prng.pick(["bad", "fatal"] as const);
    const kind = prng.ratio(1, 20) ? rare : prng.pick(["plain", "once", "flaky"] as const);
    const task: Task = {
      number: model.tasks.length,
      kind,
      ...(options.key && { key: options.key }),
      ...(this.hasPriorities && prng.ratio(1, 2) && { priority: prng.pick([1, 2, 100]) }),
    };
    model.tasks.push(task);
    model.notBeforeMs.set(task.number, Number(options.at ?? 0));
    return task;
  }

  /** Outside a transaction, an add is a direct call. */
  private async addAlone(): Promise<boolean> {
    const { model, own, prng } = this;
    const delayMs = prng.pick([0, 0, 2000]);
    const task = this.newTask({ at: this.nowMs + delayMs });
    try {
      model.alone.set(task.number, await own.queue.add(task, { delayMs, priority: task.priority }));
    } catch (error) {
      if (error instanceof CommitUndeterminedError) model.doubtful.add(task.number);
      throw error;
    }
    return true;
  }

  /** Returns the new task, or the one that has its key. */
  private async addOne(txn: Transaction<JsonForm>, options: AddOptions): Promise<Task> {
    const { own } = this;
    const task = this.newTask(options);
    return this.noteAdd(txn, task, await own.queue.add(task, { txn, priority: task.priority, ...options }));
  }

  private async addMany(txn: Transaction<JsonForm>, count: number, delayMs: number): Promise<Task[]> {
    const tasks = Array.from({ length: count }, () => this.newTask({}));
    const jobs = tasks.map((value) => ({ value, delayMs, priority: value.priority }));
    const ids = await this.own.queue.addMany(jobs, { txn });
    return Promise.all(tasks.map((task, i) => this.noteAdd(txn, task, ids[i] as string)));
  }

  private async noteAdd(txn: Transaction<JsonForm>, task: Task, id: string): Promise<Task> {
    const holder = this.model.onAdd(task, id, txn.startTs);
    if (holder === task) await txn.put(["added", task.number], task.number);
    return holder;
  }

  private async add(): Promise<boolean> {
    const { model, own, prng } = this;
    const work = async (txn: Transaction<JsonForm>): Promise<void> => {
      const delayMs = prng.pick([0, 0, 0, 2000]);
      const tasks: Task[] = [];
      for (let left = prng.pick([1, 1, 1, 3]); left > 0; left--) tasks.push(await this.addOne(txn, { delayMs }));
      if (this.hasPriorities && prng.ratio(1, 6)) tasks.push(...(await this.addMany(txn, 3, delayMs)));
      if (prng.ratio(1, 6)) await this.sleep(prng.below(4000));
      if (prng.ratio(1, 10)) await txn.rollback();
      for (const { number } of tasks) model.notBeforeMs.set(number, delayMs && this.nowMs + delayMs);
    };
    await own.transactions.run(JSON_TEXT, work, this.someMode());
    model.seen.adds++;
    return true;
  }

  private async useKey(): Promise<boolean> {
    const { model, own, prng } = this;
    const key = prng.pick(KEYS);
    const work = async (txn: Transaction<JsonForm>): Promise<number | undefined> => {
      const at = this.nowMs + prng.pick([0, 1000, 4000]);
      const { number } = await this.addOne(txn, { key, at });
      if (prng.ratio(1, 4)) {
        await this.addOne(txn, { key, at, replace: true });
        await txn.put(["replaced", number], number);
      } else if (prng.ratio(1, 3) && (await own.queue.cancel({ key }, { txn }))) {
        await txn.put(["cancelled", number], number);
        return number;
      }
      if (prng.ratio(1, 4)) await this.sleep(prng.below(LEASE_MS));
      return undefined;
    };
    const cancelled = await own.transactions.run(JSON_TEXT, work, this.someMode());
    if (cancelled === undefined) return true;
    model.onEnd(cancelled, this.cluster.timestamps.newest);
    model.seen.cancels++;
    return true;
  }

  private async look(): Promise<boolean> {
    const { queue } = this.own;
    const cron = this.prng.pick(["*/2 * * * * *", "*/3 * * * * *"]);
    await queue.schedule("tick", { cron, priority: Number(this.hasPriorities) }, TICK);
    this.model.onListed((await queue.list({ state: "delayed" })).map(({ key }) => key));
    return true;
  }

  private async handle(job: Job<Task>, process: Process): Promise<void> {
    const { model, prng } = this;
    const {
      attempt,
      value: { kind, number },
    } = job;
    if (job.schedule !== undefined) return model.onTick(job.id, job.schedule.at.getTime(), this.nowMs);
    model.onStart(job.value, job.priority);
    const isRecalled = (): boolean => process.isClosing && job.signal.aborted;
    model.runs.push({ id: job.id, number, attempt, atMs: this.nowMs, isRecalled });
    await this.sleep(prng.ratio(1, 20) ? 1.5 * LEASE_MS : prng.below(100));
    if (kind === "poison") this.kill(process);
    if (process.isDead()) return;
    if (job.signal.aborted) model.seen.lost++;
    if (kind === "fatal") throw new UnrecoverableError("as planned");
    if (kind === "bad" || (kind === "flaky" && attempt === 1)) throw new Error("as planned");
    if (kind === "once") {
      const work = async (txn: Transaction<JsonForm>): Promise<void> => {
        await txn.put(["effect", txn.startTs], number);
        await job.finish(txn);
      };
      await process.transactions.run(JSON_TEXT, work, this.someMode());
      model.onEnd(number, this.cluster.timestamps.newest);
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
