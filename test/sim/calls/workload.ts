/** Runs production's raw client, or the single calls of open(), on the machines of a drawn cluster. */
import type { Prng } from "../../../src/base/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { type SimOptions, thinkUs } from "../options.js";
import { clientPorts } from "../txn/ports.js";
import type { RunUntil, Workload, WorkloadCounts } from "../workload/workload.js";
import { CallsModel } from "./model.js";
import { RawWorker } from "./raw_worker.js";
import { SingleWorker } from "./single_worker.js";
import type { CallsWorker } from "./worker.js";

export class CallsWorkload implements Workload {
  private readonly model: CallsModel;
  private readonly workers: readonly CallsWorker[];
  private readonly options: SimOptions;
  private running = 0;
  private isStopping = false;
  private hasStill = false;

  constructor(
    private readonly cluster: SimCluster,
    private readonly hosts: readonly SimHost[],
    private readonly prng: Prng,
  ) {
    const { options } = cluster.deps;
    const model = new CallsModel(options, prng);
    // Beside transactions there are fewer raw clients, so each does more.
    this.options = options.isTxn ? { ...options, thinkMeanUs: options.thinkMeanUs / 2 } : options;
    this.model = model;
    this.workers = hosts.map((host, number) => {
      const ports = clientPorts(cluster, host, prng, options.isSingle ? "txn" : "raw");
      const Worker = options.isSingle ? SingleWorker : RawWorker;
      return new Worker({ number, host, ports, model, prng, options });
    });
  }

  get clients(): number {
    return this.workers.length;
  }

  get isIdle(): boolean {
    return this.running === 0;
  }

  start(): void {
    if (this.isStopping) return;
    this.run(async () => {
      this.hasStill = await this.first.writeStill();
      if (this.hasStill) for (const number of this.workers.keys()) this.think(number);
      else this.start();
    });
  }

  stop(): void {
    this.isStopping = true;
  }

  /** Reads every key, then writes it and reads it again: a write must not hide behind older ones. */
  async readEverything(runUntil: RunUntil): Promise<void> {
    const { first, model } = this;
    if (this.hasStill) await this.until(runUntil, "the still keys", () => first.checkStill());
    await this.until(runUntil, "the counter", () => first.increment(0));
    const forAll = (what: string, call: (key: string) => Promise<boolean>): Promise<void> =>
      this.until(runUntil, what, async () => {
        const results = await Promise.all(model.registers.all.map(call));
        return !results.includes(false);
      });
    if (this.options.disaster === "lossy") model.history.forgetReturned();
    else await forAll("reading the keys", (key) => first.get(key));
    await forAll("writing the keys", (key) => first.put(key, false));
    await forAll("reading the keys again", (key) => first.get(key));
  }

  check(): void {
    this.model.check();
  }

  checkAfterLoss(): void {
    this.model.checkRegisters();
  }

  counts(): WorkloadCounts {
    const { history, hottest } = this.model;
    return {
      acknowledged: history.acknowledged,
      acknowledgedHottest: history.acknowledgedOn(hottest),
      open: history.records.filter(({ operation, outcome }) => outcome === undefined && operation.kind !== "get")
        .length,
      staleReads: 0,
    };
  }

  private get first(): CallsWorker {
    return this.workers[0] as CallsWorker;
  }

  private think(number: number): void {
    const host = this.hosts[number] as SimHost;
    host.afterUs(thinkUs(this.options, this.prng, host.localUs), () => {
      if (this.isStopping) return;
      this.run(async () => {
        await this.workers[number]?.anything();
        this.think(number);
      });
    });
  }

  /** Counts a task as running until it ends. Its failure ends the run. */
  private run(task: () => Promise<void>): void {
    this.running++;
    task().then(
      () => this.running--,
      (error: unknown) => this.cluster.deps.loop.fail(error),
    );
  }

  /** Repeats a task until it succeeds. */
  private async until(runUntil: RunUntil, what: string, task: () => Promise<boolean>): Promise<void> {
    let isDone = false;
    const isInTime = await runUntil(this.options.livenessMaxUs, () => {
      if (this.isIdle && !isDone) {
        this.run(async () => {
          isDone = await task();
        });
      }
      return isDone;
    });
    if (!isInTime) throw new CheckFailed("liveness", `no success with ${what}`);
  }
}
