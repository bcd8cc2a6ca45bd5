/** The life of a continuous backup: what people and machines do to it, drawn from a seed. laws.ts judges each step. */

import { HOUR_MS, Prng, ToolError } from "../../../src/base/index.js";
import { isOfFamily, restoredClusterId } from "../../../src/format/region/index.js";
import { msBetween } from "../../../src/tools/backup/continuous/rules/base_times.js";
import { filesOf } from "../../../src/tools/backup/log/generations.js";
import { Bucket } from "./bucket.js";
import { checkToldOrSafe, must, NOTICE_INTERVALS, Oracle } from "./laws.js";
import { restoredFrom } from "./reader.js";
import { type Config, PIECE_MS, Run, type World } from "./run.js";
import { Store } from "./store.js";
import { Time } from "./time.js";

export const STEPS = 50;
const DAY_MS = 24 * HOUR_MS;
const KEYS = 12;
const STORES_MAX = 4;

/** What a loss takes, given the names of the files from the oldest on. */
const LOSSES: Readonly<Record<string, (paths: string[], prng: Prng) => string[]>> = {
  "one file": (paths, prng) => [prng.pick(paths)],
  "a recent file": (paths, prng) => [prng.pick(paths.slice(-8))],
  "the newest files": (paths, prng) => paths.slice(-prng.range(1, 5)),
  "the oldest files": (paths, prng) => paths.slice(0, prng.range(1, paths.length + 1)),
  "the logs": (paths) => paths.filter((path) => path.includes("log/")),
  "the bases": (paths) => paths.filter((path) => path.includes("bases/")),
  "the descriptions": (paths) => paths.filter((path) => path.endsWith("generation.json")),
  everything: (paths) => paths,
};

export class Life {
  readonly story: string[] = [];
  /** How often each kind of step and outcome has occurred. */
  readonly counts = new Map<string, number>();
  private readonly time = new Time();
  private readonly prng: Prng;
  private readonly world: World;
  private readonly main: Oracle;
  /** Where a slip in the setting leads. */
  private readonly other: Oracle;
  private stores: Store[] = [];
  private readonly running = new Map<Store, Run>();
  /** The store that its user takes for the real one. */
  private current: Store;
  /** The store that has every right to the main target; "anybody" while that is unused. */
  private heir: Store | "anybody" | undefined = "anybody";
  /** Restored stores that have not run with the setting. */
  private readonly newcomers = new Set<Store>();
  /** Whether the heir has a cause for a warning. */
  private hasCause = false;
  private hasLostFiles = false;
  private made = 0;

  constructor(seed: number) {
    const prng = new Prng(BigInt(seed));
    // The first number depends only on the upper half of the seed.
    prng.nextU32();
    this.prng = prng;
    this.world = {
      ...{
        time: this.time,
        prng,
        basePieces: prng.pick([1, 1, 3, 12]),
        latencyMs: prng.pick([1, 30]),
      },
      intervalMs: prng.pick([250, 250, 1000, 1000, 5000]),
      retentionMs: prng.pick([60_000, HOUR_MS, 7 * DAY_MS, 7 * DAY_MS]),
      gcHoldMs: prng.pick([HOUR_MS, DAY_MS, DAY_MS]),
      say: (text) => this.story.push(`${this.time.nowMs} ${text}`),
      onClaim: (store, bucket) => this.oracleOf(bucket).writers.add(store),
    };
    this.main = new Oracle(this.world, new Bucket("main", prng.ratio(1, 2)));
    this.other = new Oracle(this.world, new Bucket("other", false));
    this.main.key = prng.ratio(1, 8) ? new Uint8Array(32).fill(1) : undefined;
    this.current = this.newStore();
  }

  async live(): Promise<void> {
    const weighted: readonly (readonly [number, string, () => unknown])[] = [
      [12, "a short run", () => this.shortRun(this.current)],
      [3, "a short run of any store", () => this.shortRun(this.prng.pick(this.stores))],
      [3, "a killed run", () => this.killedRun()],
      [4, "a start", () => this.runOf(this.someStore())],
      [3, "a long time", () => this.longTime()],
      [2, "a stop", () => this.stopAll(this.prng.pick(["close", "exit", "kill"] as const))],
      [2, "a run without the setting", () => this.runWithout()],
      [
        1,
        "a run with a slip in the target",
        () => this.shortRun(this.current, { bucket: this.other.bucket, key: undefined }),
      ],
      [1, "a run with another key", () => this.runWithOtherKey()],
      [1, "a copy of the directory", () => this.copy()],
      [3, "a lost disk, and a restore", () => this.replaceDisk()],
      [2, "a restored copy on a laptop", () => this.laptop()],
      [1, "an empty volume", () => this.shortRun(this.newStore())],
      [3, "lost files", () => this.loseFiles()],
      [2, "other rights", () => this.changeRights()],
      [1, "a leap of the clock", () => this.leap()],
      [4, "days", () => this.days()],
      [2, "a lapse of the lease", () => this.lapse()],
      [1, "a write that bypasses the log", () => this.bypass()],
    ];
    // Swarm: a life without some kinds of step goes deeper into the others.
    const steps = weighted
      .filter((_, at) => at === 0 || this.prng.ratio(2, 3))
      .flatMap((step) => Array.from({ length: step[0] }, () => step));
    for (let count = 0; count < STEPS; count++) {
      if (this.main.bucket.rights !== "all" && this.prng.ratio(1, 4)) this.changeRights();
      const [, name, step] = this.prng.pick(steps);
      this.note(name);
      await step();
      await this.checkMoments();
    }
    this.counts.set("restores", this.main.restores);
  }

  private get config(): Config {
    return { bucket: this.main.bucket, key: this.main.key };
  }

  /** How long a run needs to find out about a fault and mend it. */
  private get noticeMs(): number {
    return NOTICE_INTERVALS * this.world.intervalMs + 2 * this.world.basePieces * PIECE_MS + 15_000;
  }

  private note(what: string): void {
    this.world.say(what);
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  private oracleOf(bucket: Bucket): Oracle {
    return bucket === this.main.bucket ? this.main : this.other;
  }

  private async checkMoments(): Promise<void> {
    await this.main.checkMoments(this.hasLostFiles);
    await this.other.checkMoments(false);
    this.hasLostFiles = false;
  }

  private someStore(): Store {
    return this.prng.ratio(4, 5) ? this.current : this.prng.pick(this.stores);
  }

  private adopt(store: Store): Store {
    const spare = this.stores.find((it) => it !== this.current && !this.running.has(it));
    if (this.stores.length >= STORES_MAX) this.stores = this.stores.filter((it) => it !== spare);
    this.stores.push(store);
    return store;
  }

  private newStore(clusterId = `${1000 + this.made}`): Store {
    return this.adopt(new Store(`store ${this.made++}`, clusterId, this.time));
  }

  /** Returns the timestamp of the last write. */
  private write(store: Store): bigint {
    for (let count = this.prng.below(3); count > 0; count--) store.write(`${this.prng.below(KEYS)}`, undefined);
    return store.write(`${this.prng.below(KEYS)}`, `${this.made++}`);
  }

  private runOf(store: Store, config = this.config): Run {
    const known = this.running.get(store);
    if (known !== undefined) return known;
    this.world.say(`  ${store.name} starts on ${config.bucket.name}`);
    if (config.bucket === this.main.bucket) this.noteArrival(store);
    else if (store === this.heir) this.heir = undefined;
    const run = new Run(this.world, store, config);
    this.running.set(store, run);
    return run;
  }

  /** Keeps `heir` only where no reasonable person would doubt it. */
  private noteArrival(store: Store): void {
    const { heir, newcomers, running } = this;
    const isNewcomer = newcomers.delete(store);
    if (heir === store) return;
    const isIntact = !this.hasCause && this.main.spans.length > 0 && this.main.bucket.rights === "all";
    if (heir === "anybody" || (isNewcomer && running.size === 0 && isIntact)) this.heir = store;
    // A stranger, or a restored copy beside the running original, changes nothing.
    else if (!isIntact || heir === undefined) this.heir = undefined;
    else if (isOfFamily(BigInt(store.clusterId), BigInt(heir.clusterId)) && !(isNewcomer && this.isSettled(heir)))
      this.heir = undefined;
    if (this.heir !== heir) newcomers.clear();
  }

  private isSettled(store: Store): boolean {
    const run = this.running.get(store);
    return run !== undefined && this.time.nowMs - run.startMs >= this.noticeMs;
  }

  /** Laws 2 and 3. */
  private async judge(run: Run, ts: bigint, hasEnded: boolean): Promise<void> {
    const oracle = this.oracleOf(run.config?.bucket ?? this.main.bucket);
    // An original that comes back may displace a store in the instant of that one's end. Then the original warns.
    const heard = [...this.running.values()].flatMap(({ warnings }) =>
      warnings.filter(({ text }) => text.includes("takes its target back")),
    );
    const isSafe = await checkToldOrSafe(this.world, oracle, run, ts, hasEnded ? heard : []);
    this.note(isSafe ? "  restorable" : "  told");
    const { rights } = oracle.bucket;
    if (run.store !== this.heir || oracle !== this.main) return;
    if (rights === "none" || rights === "reads") return;
    // New bases are paced while a run goes on.
    must(isSafe || (this.hasCause && !hasEnded), `law 3: ${run.store.name} is not backed up`);
    const warning = run.warnings[0];
    must(this.hasCause || warning === undefined, `law 3: without a cause, ${warning?.text}`);
    if (hasEnded && rights === "all" && run.ledger.health().fault === undefined) this.hasCause = false;
    this.note("  the heir is judged");
  }

  private async stop(run: Run, how: "close" | "exit" | "kill"): Promise<void> {
    this.world.say(`  ${run.store.name} ends by ${how}`);
    const ts = run.store.now();
    await run.end(how);
    this.running.delete(run.store);
    if (how !== "kill") await this.judge(run, ts, true);
  }

  private async stopAll(how: "close" | "exit" | "kill"): Promise<void> {
    for (const run of [...this.running.values()]) await this.stop(run, how);
  }

  private async shortRun(store: Store, config = this.config): Promise<void> {
    const known = this.running.get(store);
    if (known !== undefined && config.bucket !== known.config?.bucket) await this.stop(known, "close");
    const run = this.runOf(store, config);
    for (let count = this.prng.below(3); count > 0; count--) {
      this.write(store);
      await this.time.pass(this.prng.below(2 * this.world.intervalMs));
    }
    this.write(store);
    await this.stop(run, this.prng.pick(["close", "close", "exit"] as const));
  }

  private async killedRun(): Promise<void> {
    const run = this.runOf(this.someStore());
    this.write(run.store);
    await this.time.pass(this.prng.below(this.prng.pick([400, 2000, 10_000])));
    this.write(run.store);
    await this.stop(run, "kill");
  }

  private async longTime(): Promise<void> {
    this.runOf(this.current);
    const runs = [...this.running.values()];
    const written = runs.map(({ store }) => this.write(store));
    await this.time.pass(this.noticeMs);
    for (const [at, run] of runs.entries()) {
      await this.judge(run, written[at] as bigint, false);
      const { fault, restorableTs } = run.ledger.health();
      const isSafe = await this.main.gives(run.store, written[at] as bigint);
      must(fault !== undefined || (isSafe && restorableTs !== undefined), "law 2: backupStatus() shows no fault");
    }
  }

  private async runWithout(): Promise<void> {
    const store = this.current;
    if (this.running.has(store)) return;
    const isExpected = (store.barrier?.expiredAt ?? 0n) > store.wallMs / 1000 + 1;
    const run = new Run(this.world, store, undefined);
    this.write(store);
    await this.time.pass(100);
    must(!isExpected || run.warnings.length > 0, "law 2: the setting is gone, and nobody is told");
    await run.end("close");
  }

  private async runWithOtherKey(): Promise<void> {
    const { bucket, key } = this.config;
    // A target that has lost its files takes any key, which would then be the right one.
    if (this.running.size > 0 || this.hasCause || this.main.spans.length === 0) return;
    const other = key === undefined || this.prng.ratio(1, 2) ? new Uint8Array(32).fill(2) : undefined;
    const { version } = bucket;
    const run = new Run(this.world, this.current, { bucket, key: other });
    const ts = this.write(this.current);
    await run.end("close");
    await checkToldOrSafe(this.world, this.main, run, ts);
    must(bucket.version === version, "law 4: a writer with another key has changed the target");
  }

  private async copy(): Promise<void> {
    const copy = this.adopt(this.current.copy(`copy ${this.made++}`));
    if (this.prng.ratio(1, 2)) await this.shortRun(copy);
  }

  private async restore(): Promise<Store | undefined> {
    const { main, prng } = this;
    const span = main.spans.length > 0 && prng.ratio(1, 3) ? prng.pick(main.spans) : undefined;
    const restored = await restoredFrom(main.place, span?.firstTs, span?.generation);
    if (restored instanceof ToolError) return undefined;
    const original = BigInt(restored.point.manifest.clusterId);
    const store = this.newStore(`${restoredClusterId(original, this.current.wallMs, this.made << 20)}`);
    await store.restore(restored);
    this.newcomers.add(store);
    return store;
  }

  private async replaceDisk(): Promise<void> {
    await this.stopAll("kill");
    this.current = (await this.restore()) ?? this.current;
    await this.shortRun(this.current);
  }

  private async laptop(): Promise<void> {
    if (this.prng.ratio(1, 2)) await this.longTime();
    const store = await this.restore();
    if (store === undefined) return;
    const original = this.heir;
    await this.shortRun(store);
    if (original instanceof Store && original === this.heir) {
      const restored = await restoredFrom(this.main.place);
      const pairs = restored instanceof ToolError ? [] : [...restored.pairs.values()];
      must(!pairs.includes(store.versions.at(-1)?.value ?? ""), "law 3: a copy has displaced its original");
      this.note("  the original stays");
    }
  }

  private loseFiles(): void {
    const { bucket } = this.main;
    if (bucket.files.size === 0) return;
    const [name, loss] = this.prng.pick(Object.entries(LOSSES));
    const lost = loss([...bucket.files.keys()], this.prng);
    this.world.say(`  ${name}: ${lost.slice(0, 6)}`);
    for (const path of lost) bucket.set(path, undefined);
    [this.hasCause, this.hasLostFiles] = [true, true];
    this.newcomers.clear();
    // Which generation is the real one may be lost with the files, and a stranger may take an emptied target.
    const hasRival = [...this.running.keys()].some((store) => store !== this.heir);
    if (this.main.writers.size > 1 || hasRival) this.heir = undefined;
  }

  private changeRights(): void {
    const { bucket } = this.main;
    bucket.rights = bucket.rights === "all" ? this.prng.pick(["none", "reads", "no deletes"] as const) : "all";
    this.world.say(`  ${bucket.rights}`);
    this.hasCause = true;
  }

  private leap(): void {
    const store = this.someStore();
    store.skewMs = store.skewMs === 0 ? this.prng.pick([-30, -1, 1, 30]) * DAY_MS : 0;
    this.world.say(`  ${store.name} by ${store.skewMs / DAY_MS} days`);
    this.hasCause ||= this.running.has(store);
  }

  private async days(): Promise<void> {
    await this.stopAll("close");
    await this.checkMoments();
    await this.time.pass(this.prng.pick([HOUR_MS / 2, DAY_MS / 2, 3 * DAY_MS, 8 * DAY_MS]));
    const { current, heir, main, world } = this;
    const wasSound = heir === current && !this.hasCause;
    const run = this.runOf(current);
    const { lagMs, restorableTs } = run.ledger.health();
    const lastTs = main.spans.findLast(({ isBranch }) => !isBranch)?.lastTs;
    if (wasSound && restorableTs !== undefined && lastTs !== undefined) {
      const ageMs = msBetween(lastTs, current.now());
      must(lagMs >= ageMs - 1, `law 2: the lag is ${lagMs} ms after a start, and the age ${ageMs}`);
    }
    await this.shortRun(current);
    if (wasSound && world.retentionMs >= HOUR_MS) await this.checkChores();
  }

  /** Short runs renew the base and prune, although none of them has the time for a whole base. */
  private async checkChores(): Promise<void> {
    const { current, main, world } = this;
    await this.checkMoments();
    const files = filesOf(main.place, main.spans.findLast(({ isBranch }) => !isBranch)?.generation ?? 1);
    const count = async (): Promise<{ old: number; fresh: number }> => {
      const ages = (await files.listBases()).marks.map(({ firstTs }) => msBetween(firstTs, current.now()));
      const old = ages.filter((ms) => ms > world.retentionMs + HOUR_MS / 4).length;
      return { old, fresh: ages.length - old };
    };
    if ((await count()).old === 0) return;
    for (let runs = 0; runs < 4 && (await count()).fresh === 0; runs++) await this.shortRun(current);
    const { fresh, old } = await count();
    must(fresh > 0, "law 3: short runs complete no base");
    must(old === 1, "law 3: short runs do not prune");
    this.note("  renewed by short runs");
  }

  private async lapse(): Promise<void> {
    const run = this.runOf(this.current);
    await this.time.pass(this.prng.below(3000));
    const { threads } = run;
    this.write(run.store);
    await run.lapse(this.prng.below(2000));
    await this.time.pass(500);
    const isSound = run.store === this.heir && !this.hasCause;
    must(!isSound || threads === 0 || run.threads === threads, "law 3: a lapse has ended the writer");
  }

  private async bypass(): Promise<void> {
    const run = this.runOf(this.current);
    this.write(run.store);
    await this.time.pass(this.prng.below(2 * this.world.intervalMs));
    await run.ledger.notice(1000);
    run.store.purge(`${this.prng.below(KEYS)}`);
    this.hasCause = true;
  }
}
