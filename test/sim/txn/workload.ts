/** Runs transactions of all workloads on simulated machines, with the production client. */

import type { Prng } from "../../../src/base/index.js";
import type { Client } from "../../../src/client/index.js";
import { clientOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import type { SimHost } from "../machine/host.js";
import { exponential, type SimOptions, thinkUs } from "../options.js";
import type { RunUntil, Workload, WorkloadCounts } from "../workload/workload.js";
import { readAhead } from "./ahead.js";
import { clientConfig, newAccess } from "./client.js";
import { OpenSnapshots, SimGc } from "./gc.js";
import { TXN_NAMES } from "./keys.js";
import { clientPorts } from "./ports.js";
import { Rivals } from "./rivals.js";
import { Tokens } from "./tokens.js";
import { TxnShared, TxnWorker } from "./worker.js";

const RETRY_US = 200_000;
/** Machines with a second program, which moves tokens. */
const MOVERS = 2;
const MOVE_MEAN_US = 400_000;

export class TxnWorkload implements Workload {
  /** The barriers of GC. */
  readonly snapshots: OpenSnapshots;
  private readonly shared = new TxnShared();
  private readonly workers: readonly TxnWorker[];
  private readonly options: SimOptions;
  private readonly hosts: readonly SimHost[];
  private readonly gc: SimGc | undefined;
  /** Only in a drawn cluster. */
  private readonly tokens: Tokens | undefined;
  private readonly movers: readonly Client[];
  private readonly rivals: Rivals | undefined;
  private readonly prng: Prng;
  private isStopping = false;
  private finals: ReadonlyMap<string, readonly number[]> = new Map();

  constructor(
    private readonly cluster: SimCluster,
    hosts: readonly SimHost[],
    prng: Prng,
  ) {
    const { shared } = this;
    const { options } = cluster.deps;
    this.options = options;
    this.hosts = hosts;
    const snapshots = new OpenSnapshots(options.drawn && (() => cluster.timestamps.newest));
    this.snapshots = snapshots;
    if (options.hasGc) this.gc = new SimGc(cluster, prng, options, snapshots);
    this.prng = prng;
    if (options.usesLink && !options.hasGc) this.rivals = new Rivals(cluster, hosts, prng);
    this.tokens = options.drawn && new Tokens(prng, snapshots);
    this.movers = hosts
      .slice(0, options.drawn === undefined ? 0 : MOVERS)
      .map((host) => clientOver(clientPorts(cluster, host, prng, "txn"), clientConfig(options)));
    this.workers = hosts.map((host, number) => {
      const direct = newAccess(cluster, host, prng, options);
      const access = options.hasGc ? snapshots.of(direct) : direct;
      const think = (): number => thinkUs(options, prng, host.localUs);
      return new TxnWorker({ number, host, access, prng, thinkUs: think, shared });
    });
  }

  get clients(): number {
    return this.workers.length;
  }

  get isIdle(): boolean {
    return this.workers.every((worker) => worker.isIdle);
  }

  start(): void {
    const [first] = this.workers as [TxnWorker];
    const [host] = this.hosts as [SimHost];
    void first
      .once(() => first.open())
      .then((isOpen) => {
        if (isOpen === true) {
          for (const worker of this.workers) worker.start();
          for (const number of this.movers.keys()) this.moveTokens(number);
          void readAhead(this.cluster, host, TXN_NAMES, () => this.isStopping);
          this.gc?.start();
          this.rivals?.start((task) => first.once(task));
        } else host.afterUs(RETRY_US, () => this.start());
      });
  }

  stop(): void {
    this.rivals?.stop();
    this.isStopping = true;
    for (const worker of this.workers) worker.stop();
  }

  async readEverything(runUntil: RunUntil): Promise<void> {
    const [reader] = this.workers as [TxnWorker];
    await this.lastGc(runUntil);
    await this.until(runUntil, "lists", async () => {
      const finals = await reader.listRead();
      this.finals = finals ?? new Map();
      return finals !== undefined;
    });
    await this.until(runUntil, "accounts", () => reader.bankRead());
    await this.until(runUntil, "counters", () => reader.counterRead());
    await this.until(runUntil, "the register", () => reader.registerGet());
    const { movers, tokens } = this;
    if (tokens === undefined) return;
    await this.until(runUntil, "the tokens", () => tokens.look(movers[0] as Client));
  }

  private moveTokens(number: number): void {
    const { movers, options, prng, tokens, workers } = this;
    const host = this.hosts[number] as SimHost;
    host.afterUs(thinkUs(options, prng, host.localUs) + exponential(prng, MOVE_MEAN_US), () => {
      if (this.isStopping) return;
      void workers[number]
        ?.once(async () => tokens?.anything(movers[number] as Client))
        .then(() => this.moveTokens(number));
    });
  }

  /** Waits for two more rounds of GC, so that the final reads see data after GC. */
  private async lastGc(runUntil: RunUntil): Promise<void> {
    const { gc } = this;
    if (gc === undefined) return;
    const before = gc.published;
    const isDone = await runUntil(this.options.livenessMaxUs, () => gc.published > before + 1);
    if (!isDone) throw new CheckFailed("liveness", "GC publishes nothing");
    gc.stop();
  }

  /** Repeats a read until it succeeds. */
  private async until(runUntil: RunUntil, what: string, task: () => Promise<boolean>): Promise<void> {
    const [reader] = this.workers as [TxnWorker];
    let isDone = false;
    const isRead = await runUntil(this.options.livenessMaxUs, () => {
      if (reader.isIdle && !isDone) {
        void reader.once(task).then((result) => {
          isDone = result === true;
        });
      }
      return isDone && reader.isIdle;
    });
    if (!isRead) throw new CheckFailed("liveness", `${what} cannot be read`);
  }

  check(): void {
    this.shared.check(this.finals);
    this.tokens?.check();
    this.rivals?.check();
  }

  counts(): WorkloadCounts {
    const { acknowledged, hottest, open, staleRows } = this.shared;
    return { acknowledged, acknowledgedHottest: hottest, open, staleReads: staleRows.length };
  }
}
