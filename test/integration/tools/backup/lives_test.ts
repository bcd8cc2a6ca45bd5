/**
 * Lives of a continuous backup on real directories, in a folder and in SeaweedFS, with undos beside an open
 * worker, lock and watch. test/sim/backup has the same laws on a model.
 * SEED=a..b lives others, and STEPS=50 longer ones.
 * @variants TARGET=folder,seaweed
 * @full
 * @timeout 900
 */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../../src/base/index.js";
import { backupLocation } from "../../../../src/engine/external_storage/index.js";
import { type Client, open } from "../../../../src/open/index.js";
import { filesOf } from "../../../../src/tools/backup/log/generations.js";
import { backedUp, type Config, done, spansOf, withRestored } from "../../../support/backup/moments.js";
import { seaweedPresent, startSeaweed } from "../../../support/backup/seaweed.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";
import { SMALL } from "../../../support/open/owner.js";
import { UserProgram } from "../../../support/open/program.js";
import { seedsFrom } from "../../../support/seeds.js";
import { tmpDir } from "../../../support/tmp.js";

const STEPS = Number(process.env.STEPS ?? 8);
const IS_S3 = process.env.TARGET === "seaweed";
const USERS = { prefix: ["user"] };

/** What the user's keys were, from a moment to the next write. */
interface Seen {
  readonly fromTs: bigint;
  untilTs: bigint | undefined;
  readonly pairs: readonly string[];
}

const usersOf = async (db: Client): Promise<string[]> =>
  (await db.text.scan(USERS).toArray()).map(({ key, value }) => `${key}=${value}`);

class RealLife {
  private readonly folder = tmpDir("life");
  private readonly dir = join(this.folder, "data");
  private readonly config: Config;
  private readonly seen: Seen[] = [];
  private made = 0;
  /** Whether the store has a cause for a warning, and whether the backup may lack its newest commit. */
  private hasCause = false;
  private isBehind = false;

  constructor(
    private readonly target: string,
    private readonly prng: Prng,
  ) {
    this.config = backedUp(target, { "server.graceful-shutdown-timeout": "5m" });
  }

  async live(): Promise<void> {
    const steps = [
      this.shortRun,
      this.killedRun,
      this.runWithout,
      this.lostDisk,
      this.stranger,
      this.laptop,
      this.loss,
      this.undo,
    ];
    await this.shortRun();
    for (let count = 0; count < STEPS; count++) {
      if (count % steps.length === 0) this.prng.shuffle(steps);
      const step = steps[count % steps.length];
      console.log(step?.name);
      await step?.call(this);
      await this.checkLaws();
    }
  }

  private async checkLaws(): Promise<void> {
    const spans = (await spansOf(this.target)).filter(({ isBranch }) => !isBranch);
    const offered = this.seen.flatMap((seen) =>
      spans
        .filter(({ first, last }) => last >= seen.fromTs && first < (seen.untilTs ?? 0n))
        .map(({ first, generation }) => ({
          seen,
          generation,
          at: first > seen.fromTs ? first : seen.fromTs,
        })),
    );
    if (offered.length > 0) {
      const { at, generation, seen } = this.prng.pick(offered);
      const flags = ["--at", `${at}`, "--generation", `${generation}`];
      assert.equal(await withRestored([this.target, ...flags], usersOf), seen.pairs, `law 1: ${flags}`);
    }
    if (!this.isBehind) assert.equal(await withRestored([this.target], usersOf), this.seen.at(-1)?.pairs, "law 2");
  }

  /** Notes what `change` leaves. */
  private async noting(db: Client, change: () => Promise<unknown>): Promise<void> {
    const last = this.seen.at(-1);
    if (last !== undefined) last.untilTs ??= await db.timestamp();
    await change();
    this.seen.push({ fromTs: await db.timestamp(), untilTs: undefined, pairs: await usersOf(db) });
  }

  private write(db: Client): Promise<void> {
    return this.noting(db, async () => {
      await db.delete(["user", this.prng.below(5)]);
      await db.put(["user", this.prng.below(5)], `${this.made++}`);
    });
  }

  /** The state that the store had may end without a write of this test. */
  private endSeen(): void {
    const last = this.seen.at(-1);
    if (last !== undefined) last.untilTs ??= last.fromTs + 1n;
  }

  private async run(work: (db: Client) => Promise<unknown>, more: Config = {}): Promise<void> {
    const log = new LogLines();
    const db = await open(this.dir, { config: { ...this.config, ...more }, log });
    await work(db).finally(() => db.close());
    const warned = log.lines.filter(
      ({ level, message }) => level === "warn" && /continuous backup (?!lags)/.test(message),
    );
    if (!this.hasCause) assert.equal(warned, []);
    [this.hasCause, this.isBehind] = [false, false];
  }

  /** Returns the warnings of another directory that runs with the same setting. */
  private async runElsewhere(dir: string): Promise<string> {
    const log = new LogLines();
    const db = await open(dir, { config: this.config, log });
    await db.put(["user", 0], "from elsewhere").finally(() => db.close());
    return log.lines.map(({ fields, level }) => (level === "warn" ? fields.reason : "")).join();
  }

  private shortRun(): Promise<void> {
    return this.run((db) => this.write(db));
  }

  private async killedRun(): Promise<void> {
    this.endSeen();
    const code = `const db = await open(args[0], { config: JSON.parse(args[1]) });
      for (let i = 0; ; i++) console.log(await db.put(["user", i % 5], "killed " + i), "put");`;
    const program = new UserProgram(code, this.dir, JSON.stringify(this.config));
    await program.printed("put");
    await sleep(this.prng.below(1500));
    program.child.kill("SIGKILL");
    await program.ended;
    await this.shortRun();
  }

  private async runWithout(): Promise<void> {
    const log = new LogLines();
    const db = await open(this.dir, { config: { ...SMALL, "server.graceful-shutdown-timeout": "5m" }, log });
    await this.write(db).finally(() => db.close());
    // The directory does not keep the credentials of S3.
    const hasFault = log.lines.some(({ fields }) => /without the credentials/.test(`${fields.reason}`));
    assert.is(hasFault, IS_S3);
    this.isBehind = IS_S3;
  }

  private async lostDisk(): Promise<void> {
    if (this.isBehind) await this.shortRun();
    this.endSeen();
    rmSync(this.dir, { recursive: true });
    const isByHand = this.prng.ratio(1, 2);
    if (isByHand) await done("--data-dir", this.dir, "restore", this.target);
    const work = async (db: Client): Promise<void> => {
      assert.equal(await usersOf(db), this.seen.at(-1)?.pairs);
      await this.write(db);
    };
    await this.run(work, { "backup.restore-if-empty": !isByHand });
  }

  private async stranger(): Promise<void> {
    const dir = join(this.folder, `stranger ${this.made++}`);
    if (this.prng.ratio(1, 2)) cpSync(this.dir, dir, { recursive: true });
    await this.shortRun();
    assert.match(await this.runElsewhere(dir), /holds the backup of another store|is a copy/);
  }

  private async laptop(): Promise<void> {
    const dir = join(this.folder, `laptop ${this.made++}`);
    await this.shortRun();
    await done("--data-dir", dir, "restore", this.target);
    // The original may hear that it has taken its target back, if the copy began between two of its segments.
    this.hasCause = true;
    await this.run(async (db) => {
      await this.write(db);
      const ts = await db.timestamp();
      await eventually("the original writes", () =>
        sleep(50).then(async () => ((await db.backupStatus()).timestamp ?? 0n) > ts),
      );
      await this.runElsewhere(dir);
      await this.write(db);
    });
  }

  private async loss(): Promise<void> {
    const { generation = 1 } = (await spansOf(this.target)).findLast(({ isBranch }) => !isBranch) ?? {};
    const { bases, log } = filesOf(backupLocation(this.target), generation);
    const segment = async () => log.remove(this.prng.pick((await log.list()).slice(-3)));
    await this.prng.pick([segment, () => log.removeAll(), () => bases.removeAll()])();
    this.hasCause = true;
    await this.shortRun();
  }

  private undo(): Promise<void> {
    return this.run(async (db) => {
      await this.write(db);
      const [queue, runs] = [db.text.queue(["jobs"]), [] as bigint[]];
      const name = `job ${this.made++}`;
      const worker = queue.work(async ({ value }) => void (value === name && runs.push(await db.timestamp())));
      await queue.add(name);
      await eventually("the job has run", async () => runs.length > 0 && (await queue.counts()).active === 0);
      const then = await usersOf(db);
      const lock = await db.lock(["leader"]);
      const watch = db.text.watch(USERS);
      const mirror = new Map(then.map((pair) => pair.split("=") as [string, string]));
      const watching = (async () => {
        for await (const change of watch) {
          if (change.type === "put") mirror.set(`${change.key}`, change.value);
          else mirror.delete(`${change.key}`);
        }
      })();
      await this.noting(db, () => db.put(["user", 9], "mistake"));
      await eventually("the watch has the mistake", () => mirror.has("user,9"));
      await this.noting(db, () => done("--data-dir", this.dir, "undo", "--at", `${runs[0]}`, "--yes"));
      assert.equal(await usersOf(db), then);
      await eventually("the job runs again in the open worker", () => runs.length > 1);
      await eventually("the watch follows", () => `${[...mirror].map((pair) => pair.join("=")).sort()}` === `${then}`);
      const rival = await db.lock(["leader"], { timeoutMs: 300 }).catch(() => undefined);
      assert.ok(rival === undefined && !lock.signal.aborted, "the lock has one holder");
      await Promise.all([worker.close(), lock.release()]);
      void watching.catch(() => {});
    });
  }
}

(!IS_S3 || seaweedPresent() ? test : test.skip)("the laws hold after each step", async () => {
  const seaweed = IS_S3 ? await startSeaweed() : undefined;
  try {
    for (const seed of seedsFrom(IS_S3 ? 100 : 0, 1)) {
      const target = seaweed?.url(`life-${seed}`) ?? join(tmpDir("target"), "backup");
      await new RealLife(target, new Prng(BigInt(seed))).live();
    }
  } finally {
    await seaweed?.stop();
  }
});

test.run();
