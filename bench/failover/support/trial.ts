/** One run: a new cluster, clients that call it, a fault, and the audit of their writes. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../../src/base/index.js";
import type { Program } from "../../../test/support/procedures/host.js";
import { until } from "../../../test/support/procedures/site.js";
import { Calls, type Outcome } from "./calls.js";
import { type Caller, CLIENTS, type ClientName } from "./clients.js";
import { Cluster, type ClusterOptions } from "./cluster.js";
import type { Injection } from "./faults.js";
import { JoinedCluster } from "./joined.js";
import { Ledger } from "./ledger.js";

export interface TrialOptions {
  readonly program: Program;
  readonly clients: readonly ClientName[];
  /** So many hosts of `rutile start` take the place of nine processes. */
  readonly joinedHosts?: number | undefined;
  readonly regions: number;
  /** Whether Regions may hibernate, and whether the run waits for that. */
  readonly sleep: "off" | "allowed" | "awaited";
  /** How long after the fault the run ends although calls do not flow. */
  readonly patienceMs: number;
}

export interface TrialResult {
  readonly outcomes: ReadonlyMap<ClientName, Outcome>;
  /** Writes that are lost or doubled, and members that have died by themselves. */
  readonly findings: readonly string[];
  /** How many Regions slept just before the fault. */
  readonly asleep: number;
}

/** The fault comes at a random moment within this time, so that it meets all phases of calls and timers. */
const PHASE_MS = 1000;
const GRACE_MS = 2000;

export class Trial {
  readonly cluster: Cluster;
  private readonly ledger: Ledger;
  private readonly callers = new Map<ClientName, Caller>();

  constructor(
    private readonly injection: Injection,
    private readonly options: TrialOptions,
  ) {
    const { joinedHosts, program, regions } = options;
    this.ledger = new Ledger(regions);
    const plan: ClusterOptions = {
      program,
      hasCable: injection.hasCable === true,
      prepare(store, index) {
        if (options.sleep === "off") store.settings["raftstore.hibernate-regions"] = "false";
        if (index === 0) store.program = { ...program, env: { ...store.program.env, ...injection.env } };
      },
    };
    this.cluster = joinedHosts === undefined ? new Cluster(plan) : new JoinedCluster(plan, joinedHosts);
  }

  async start(): Promise<void> {
    const { cluster } = this;
    const { clients, regions } = this.options;
    await cluster.start();
    if (regions > 1) await cluster.split(regions);
    for (const name of clients) {
      const caller = await CLIENTS[name](cluster, this.ledger);
      this.callers.set(name, caller);
      await caller.call(0);
    }
    if (regions > 1 && this.options.sleep === "awaited") await cluster.asleep(regions);
  }

  async measure(): Promise<TrialResult> {
    const { cluster } = this;
    const streams = new Map([...this.callers].map(([name, { call }]) => [name, new Calls(call)]));
    const all = [...streams.values()];
    try {
      await until("calls flow before the fault", () => all.every((calls) => calls.flows(0)));
      await sleep(Math.random() * PHASE_MS);
      await cluster.gatherLeaders();
      const asleep = await cluster.sleepingRegions();
      if (this.options.regions > 1) await cluster.balance();
      const faultMs = performance.now();
      await this.injection.inject(cluster);
      await this.recover(all);
      const outcomes = new Map([...streams].map(([name, calls]) => [name, calls.outcome(faultMs)]));
      return { outcomes, asleep, findings: [...(await this.audit()), ...cluster.deaths] };
    } finally {
      for (const calls of all) calls.stop();
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.callers.values()].map((caller) => caller.close()));
    await this.cluster.close();
  }

  private async recover(all: readonly Calls[]): Promise<void> {
    const sinceMs = performance.now();
    const isLate = (graceMs = 0): boolean => performance.now() > sinceMs + this.options.patienceMs + graceMs;
    await until("calls flow again", () => isLate() || all.every((calls) => calls.flows(sinceMs)));
    for (const calls of all) calls.stop();
    // The newest calls of a client that flows must not count as unanswered.
    await until("the last calls end", () => isLate(GRACE_MS) || all.every(({ isIdle }) => isIdle));
  }

  private audit(): Promise<string[]> {
    return this.ledger
      .audit(this.cluster.endpoints.slice(1))
      .catch((error) => [`the writes cannot be read: ${errorMessage(error)}`]);
  }
}
