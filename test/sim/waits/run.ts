/** One run of --waits or --retries: boot, perhaps a time of faults, the calls, and the check of their history. */
import { assert, fromHex, utf8Decode } from "../../../src/base/index.js";
import { tsPhysical } from "../../../src/format/codec/index.js";
import { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import { describeCluster } from "../draw/draw.js";
import { CommitLog } from "../feed/model.js";
import { SimLoop } from "../machine/loop.js";
import { useVirtualTimers } from "../machine/timers.js";
import { setTraps } from "../machine/traps.js";
import { Nemesis } from "../nemesis/nemesis.js";
import { exponential, type SimOptions, streamsOf } from "../options.js";
import { SimFailure, type SimReport } from "../report.js";
import { SimTrace } from "../trace.js";
import { clientPorts, keyModeFor } from "../txn/ports.js";
import { PRODUCTION } from "../vopr.js";
import { Calls } from "./calls.js";
import { describeViolation, timelineOf, violationsOf } from "./check.js";
import type { WaitsPlan } from "./draw.js";
import { startGc } from "./gc.js";
import { type History, SLACK_US, type Version } from "./history.js";
import { arrange } from "./layout.js";
import { ClientProcess } from "./process.js";
import { checkRetries } from "./retry_rules.js";
import { Stage } from "./stage.js";

const STEP_US = 50_000;
const BOOT_MAX_US = 120_000_000;
/** Longer than any line of functions. */
const CALLS_MAX_US = 600_000_000;
/** "Soon after the last fault": an election, a lost request, and the locks that the faults have orphaned. */
const SETTLE_US = 25_000_000;
/** No call begins after so many of the longest functions, which bounds the time of a run. */
const FUNCTIONS_IN_A_ROW = 3;

export class WaitsRun {
  private readonly loop = new SimLoop();
  private readonly trace = new SimTrace();
  private readonly log = new CommitLog(false);
  private readonly plan: WaitsPlan;
  private readonly cluster: SimCluster;
  private readonly nemesis: Nemesis;
  private readonly stage: Stage;
  private readonly calls: Calls;
  private readonly processes: readonly ClientProcess[];
  private calmFromUs = 0;
  private gcRounds = 0;
  /** The tasks that have not ended, with their clients. */
  private readonly tasks = new Set<{ readonly process: ClientProcess }>();

  constructor(private readonly options: SimOptions) {
    const { loop, trace } = this;
    assert(options.waits !== undefined, "the options are those of --waits");
    const plan = options.waits;
    const streams = streamsOf(options.seed);
    const kind = this.log.following(PRODUCTION);
    const cluster = new SimCluster({ loop, trace, options, streams, kind });
    this.plan = plan;
    this.cluster = cluster;
    this.nemesis = new Nemesis(cluster, loop, streams.nemesis, options, trace);
    this.stage = new Stage(plan, streams.workload, {
      nowUs: () => loop.nowUs,
      pdMs: () => Number(tsPhysical(cluster.timestamps.newest)),
    });
    this.calls = new Calls(this.stage);
    this.processes = cluster.clientHosts.map((host) => new ClientProcess(cluster, host, streams.workload, plan));
  }

  /** Rejects with SimFailure. */
  async run(): Promise<SimReport> {
    const started = process.hrtime.bigint();
    const removeTraps = setTraps();
    const restoreTimers = useVirtualTimers(this.loop);
    let story: string[] = [];
    try {
      await this.boot();
      if (this.plan.hasFaults) await this.faults();
      await this.calm();
      if (this.plan.move) await this.resolveLocks();
      const history = this.history();
      const [first, ...others] = [...(this.plan.move ? checkRetries(history) : []), ...violationsOf(history)];
      if (first !== undefined) {
        story = [...timelineOf(first.call, history), ...others.map((it) => `also ${describeViolation(it)}`)];
        throw new CheckFailed("waits", describeViolation(first));
      }
    } catch (error) {
      const checker = error instanceof CheckFailed ? error.checker : "";
      throw new SimFailure(this.options.seed, { checker, lines: [...this.trace.lines(), ...story] }, error);
    } finally {
      restoreTimers();
      removeTraps();
    }
    return this.report(Number(process.hrtime.bigint() - started) / 1e9);
  }

  private async runUntil(maxUs: number, isDone = (): boolean => false): Promise<boolean> {
    const endUs = this.loop.nowUs + maxUs;
    while (!isDone()) {
      if (this.loop.nowUs >= endUs) return false;
      await this.loop.run(this.loop.nowUs + STEP_US, () => {});
    }
    return true;
  }

  private spawn(process: ClientProcess, work: () => Promise<unknown>): void {
    const task = { process };
    this.tasks.add(task);
    process.host.afterUs(0, () => {
      work().then(
        () => this.tasks.delete(task),
        (error: unknown) => this.loop.fail(error),
      );
    });
  }

  /** Returns whether the tasks of all living clients have ended in time. */
  private finish(maxUs: number): Promise<boolean> {
    return this.runUntil(maxUs, () => [...this.tasks].every(({ process }) => !process.host.isUp));
  }

  private async boot(): Promise<void> {
    const { cluster, plan, processes } = this;
    await cluster.boot();
    const isUp = await this.runUntil(BOOT_MAX_US, () => arrange(cluster, plan));
    assert(isUp, `the cluster gets its layout: ${cluster.restReasons().join("; ")}`);
    // Each client learns the Regions, without which it makes no direct calls.
    for (const process of processes) {
      this.spawn(process, async () => {
        for (const key of plan.keys) await process.db.put(key, "first");
      });
      assert(await this.finish(BOOT_MAX_US), "the keys get their first values");
    }
    const last = processes.at(-1) as ClientProcess;
    if (plan.kinds.includes("job"))
      last.host.turn(() => this.calls.work(last).catch((error: unknown) => this.loop.fail(error)));
    if (plan.hasGc)
      startGc(cluster, clientPorts(cluster, cluster.pd.host, this.stage.prng, "txn"), () => this.gcRounds++);
    await this.runUntil(SLACK_US);
  }

  /** Starts the programs. Each ends after its share of calls, or at `untilUs`. */
  private startPrograms(untilUs: number, thinkMeanMs: number): void {
    const { plan, processes, stage } = this;
    for (let i = 0; i < plan.programs; i++) {
      const process = processes[i % processes.length] as ClientProcess;
      this.spawn(process, async () => {
        for (let made = 0; made < plan.callsEach; made++) {
          await process.sleep(exponential(stage.prng, 1000 * thinkMeanMs) / 1000);
          if (this.loop.nowUs >= untilUs) return;
          await this.calls.make(stage.prng.pick(plan.kinds), process);
        }
      });
    }
  }

  /** The calls of this time may go on into the calm one, and are judged from then on. */
  private async faults(): Promise<void> {
    const { loop, nemesis, options, plan } = this;
    this.startPrograms(loop.nowUs + options.safetyUs, options.safetyUs / 1000 / plan.callsEach);
    nemesis.start();
    await this.runUntil(options.safetyUs);
    this.trace.line(loop.nowUs, "sim", "heal");
    // As an event, so that its promises settle before another machine's turn begins.
    loop.after(0, () => nemesis.heal());
    await this.runUntil(SETTLE_US);
    this.calmFromUs = loop.nowUs;
  }

  private async calm(): Promise<void> {
    const { loop, plan, stage } = this;
    if (plan.hasDeath) this.planDeath();
    this.startPrograms(loop.nowUs + 1000 * FUNCTIONS_IN_A_ROW * Math.max(500, plan.functionMaxMs), plan.thinkMeanMs);
    if (plan.sharesReads) this.changeSharedKey();
    await this.finish(CALLS_MAX_US);
    // A wait that never ends is judged by its length so far.
    for (const recorder of stage.running.keys()) recorder.end("unknown");
    // Commits end in the background, and a write that was given up may still be on its way.
    await this.runUntil(2 * SLACK_US);
  }

  /** Reads all keys, which turns the remaining locks of committed transactions into versions. */
  private async resolveLocks(): Promise<void> {
    const process = this.processes[0] as ClientProcess;
    this.spawn(process, () => process.db.scan({ start: "a", end: "d" }).toArray());
    assert(await this.finish(CALLS_MAX_US), "the last scan ends");
    await this.runUntil(SLACK_US);
  }

  /** Changes the key that all read during two runs of their functions, and then leaves the readers to themselves. */
  private changeSharedKey(): void {
    const { functionMaxMs, keys } = this.plan;
    const process = this.processes.at(-1) as ClientProcess;
    this.spawn(process, async () => {
      for (const share of [0.7, 0.8]) {
        await process.sleep(share * functionMaxMs);
        await this.calls.put(process, keys[0]);
      }
    });
  }

  /** The first client dies in one of its first calls: in its first messages, or at any time of its functions. */
  private planDeath(): void {
    const { loop, plan, stage } = this;
    const { prng } = stage;
    const victim = this.processes[0] as ClientProcess;
    let callsLeft = prng.range(1, 5);
    stage.onCall = (process) => {
      if (process !== victim || --callsLeft !== 0) return;
      const withinUs = prng.pick([5_000, 5_000 + 3_000 * plan.functionMaxMs]);
      loop.after(prng.below(withinUs), () => {
        this.trace.line(loop.nowUs, victim.host.name, "dies");
        stage.kill(victim);
      });
    };
  }

  private history(): History {
    const mode = keyModeFor(this.options, "txn");
    const versions = this.log.txnChanges().flatMap(({ commitTs, expiresTs, key, value }): Version[] => {
      const name = Buffer.from(mode.fromWire(fromHex(key))).toString();
      if (value === undefined || !/^[abc]/.test(name)) return [];
      const expiresMs = expiresTs ? Number(tsPhysical(expiresTs)) : Infinity;
      return [
        {
          key: name,
          value: utf8Decode(fromHex(value)),
          commitTs,
          commitMs: Number(tsPhysical(commitTs)),
          expiresMs,
        },
      ];
    });
    return {
      calls: this.stage.calls,
      versions,
      ttlMs: this.plan.ttlMs,
      calmFromUs: this.plan.link ? Infinity : this.calmFromUs,
    };
  }

  private report(realSeconds: number): SimReport {
    const { cluster, loop, options } = this;
    const { calls } = this.stage;
    const count = (effect: string): number => calls.filter((call) => call.effect === effect).length;
    const phases = calls.flatMap((call) => call.phases);
    const waits = {
      long: phases.filter(({ fromUs, kind, toUs }) => kind === "wait" && toUs - fromUs > SLACK_US).length,
      givenUp: phases.filter(({ error = "" }) => /Timeout|Aborted/.test(error)).length,
      thirdRuns: calls.filter(({ runs }) => runs.length > 2).length,
      dead: phases.filter(({ kind }) => kind === "dead").length,
      gcRounds: this.gcRounds,
    };
    return {
      seed: options.seed,
      cluster: describeCluster(options),
      traceHash: this.trace.digest(),
      simulatedSeconds: loop.nowUs / 1e6,
      realSeconds,
      events: loop.fired,
      clients: this.processes.length,
      acknowledged: count("written"),
      acknowledgedHottest: 0,
      open: count("unknown"),
      staleReads: 0,
      waits,
      ...cluster.counts(),
      lateRequests: cluster.lateRequests,
      directCalls: cluster.directCalls,
      leaderChanges: 0,
      regions: cluster.pd.regions.length,
      faultsAsleep: 0,
      faults: this.nemesis.counts,
    };
  }
}
