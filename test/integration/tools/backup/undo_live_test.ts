/**
 * Undos and imports beside the holders of locks and open workers, and the way back from an undo.
 * @full
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES } from "../../../../src/base/index.js";
import { connect } from "../../../../src/client/index.js";
import { encodeJob, idOf, QueueLayout } from "../../../../src/client/queue/layout.js";
import { type Client, open } from "../../../../src/open/index.js";
import type { NamedChange } from "../../../../src/tools/backup/restore/past.js";
import { pairSourceOf, renewStamps } from "../../../../src/tools/backup/restore/undo.js";
import { putQueuesBack, takeJobsAway } from "../../../../src/tools/backup/restore/undo_jobs.js";
import { type KeyChange, RangeSet } from "../../../../src/tools/import_export/index.js";
import { backedUp, type Config, done, pairsOf, reaches } from "../../../support/backup/moments.js";
import { eventually } from "../../../support/eventually.js";
import { KEY_MODES } from "../../../support/key_modes.js";
import { SMALL } from "../../../support/open/owner.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";
import { startTxnCluster } from "../../../support/txn/cluster.js";

type Ctl = (...args: string[]) => Promise<string>;

const newPath = (name = "it"): string => join(tmpDir("undo-live"), name);
const IDLE = { waiting: 0, delayed: 0, active: 0, failed: 0 };

async function withStore(config: Config, work: (db: Client, ctl: Ctl) => Promise<void>): Promise<void> {
  const dir = newPath();
  const db = await open(dir, { config: { ...SMALL, ...config }, internalKeys: true });
  await work(db, (...args) => done("--data-dir", dir, ...args)).finally(() => db.close());
}

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

/** Returns the moment that the output of an undo names as the way back. */
function wayBack(said: string): string {
  const [, at] = /The same command with --at (\d+) undoes it/.exec(said) ?? [];
  assert.ok(at, said);
  return at;
}

test("no undo, import or restore of a range touches a lock", () =>
  withStore({}, async (db, ctl) => {
    const [file, backup] = [newPath("all.bin"), newPath()];
    await db.put("key", "1");
    const free = await db.timestamp();
    const first = await db.lock("leader");
    const held = await db.timestamp();
    await ctl("export", "--txn", file);
    await ctl("backup", backup);
    await first.release();
    const second = await db.lock("leader");
    for (const command of [
      ["undo", "--at", `${free}`, "--yes"],
      ["undo", "--at", `${held}`, "--yes"],
      ["undo", "--from", backup, "--yes"],
      ["import", file],
      ["restore", backup, "--end", "z", "--force"],
    ]) {
      const said = await ctl(...command);
      if (command[0] === "import") assert.match(said, "2 of the pairs belong to locks");
      const third = await db.lock("leader", { timeoutMs: 0 }).catch((error) => error.code);
      assert.is(third, "RUTILE:Client:Timeout", `${command}`);
      await db.transaction((txn) => txn.put("key", "2"), { lock: second });
    }
    await second.release();
    await ctl("undo", "--at", `${held}`, "--yes");
    assert.equal(await pairsOf(db), ["key=1"]);
  }));

for (const mode of ["V1", "V2"] as const) {
  test(`${mode}: an open worker runs the jobs that an undo or an import brings back`, () =>
    withStore(KEY_MODES[mode], async ({ json }, ctl) => {
      const [file, backup] = [newPath("all.jsonl"), newPath()];
      const queue = json.queue<string>(["mails"]);
      const { open, opened } = gate();
      let runs: string[] = [];
      queue.work(({ attempt, value }) => {
        runs.push(`${value} ${attempt}`);
        return opened;
      });
      await queue.add("ran");
      await eventually("it runs", () => runs.length === 1);
      await queue.add("waited");
      await queue.add("later", { delayMs: 3_600_000 });
      // Only its key looks like a job.
      await json.put(["own", "active", "0123456789abcdef", 1], { id: "mine" });
      const at = await json.timestamp();
      await ctl("export", "--txn", file);
      await ctl("backup", backup);
      open();
      const allRan = async (): Promise<void> => {
        await eventually("both ran", async () => runs.length >= 2 && (await json.count()) === 2);
        assert.equal(runs, ["ran 1", "waited 1"]);
        assert.equal(await queue.counts(), { ...IDLE, delayed: 1 });
        runs = [];
      };
      await allRan();
      assert.match(await ctl("undo", "--at", `${at}`), "the 3 from that time are requeued, replacing 1");
      for (const command of [
        ["undo", "--at", `${at}`, "--yes"],
        ["undo", "--from", backup, "--prefix", '["mails"]', "--yes"],
        ["import", file],
      ]) {
        await ctl(...command);
        await allRan();
      }
    }));
}

test("an imported job starts only when the rest of the file is written", () =>
  withStore({}, async ({ json }, ctl) => {
    const [file, queue, records] = [newPath("all.jsonl"), json.queue("a"), { prefix: ["z"] }];
    await json.batchPut(Array.from({ length: 6000 }, (_, id) => ({ key: ["z", id], value: id })));
    await queue.add(1);
    await ctl("export", file);
    await Promise.all([queue.clear(), json.deleteRange(records)]);
    const seen = new Promise((resolve) => queue.work(async () => resolve(await json.count(records))));
    await ctl("import", file);
    assert.is(await seen, 6000);
  }));

test("a schedule that an undo brings back starts only when the other keys are back", () =>
  withStore({}, async ({ json }, ctl) => {
    const [queue, records] = [json.queue("a"), { prefix: ["z"] }];
    await json.batchPut(Array.from({ length: 6000 }, (_, id) => ({ key: ["z", id], value: id })));
    await queue.schedule("often", { cron: "* * * * * *" }, 1);
    const at = await json.timestamp();
    await Promise.all([queue.unschedule("often"), json.deleteRange(records)]);
    await sleep(1000);
    const seen = new Promise((resolve) => queue.work(async () => resolve(await json.count(records))));
    await ctl("undo", "--at", `${at}`, "--yes");
    assert.is(await seen, 6000);
  }));

test("schedules rest during an undo, and are those of the target time after it", () =>
  withStore({}, async ({ json }, ctl) => {
    const [queue, records] = [json.queue("a"), { prefix: ["z"] }];
    await json.batchPut(Array.from({ length: 6000 }, (_, id) => ({ key: ["z", id], value: id })));
    const yearly = { cron: "0 0 1 1 *" };
    await queue.schedule("kept", yearly, 1);
    const at = await json.timestamp();
    await Promise.all([queue.schedule("added", yearly, 1), json.deleteRange(records)]);
    const watch = json.watch(records);
    await watch.ready;
    const undone = ctl("undo", "--at", `${at}`, "--yes");
    const { value: first } = await watch.next();
    await watch.return();
    assert.match(await undone, "6000 to restore, 0 to change, 1 to delete");
    assert.ok(first);
    const schedules = { prefix: ["a", "job-schedule"] };
    const meanwhile = await json.snapshot(first.timestamp);
    assert.is(await meanwhile.count(schedules).finally(() => meanwhile.close()), 0);
    assert.equal([await json.count(schedules), await json.count({ prefix: [...schedules.prefix, "kept"] })], [1, 1]);
  }));

test("a job that an undo brings back can remove a schedule, and keeps its key from a schedule that is due", () =>
  withStore({}, async ({ json }, ctl) => {
    const [bills, cancels, polls] = [json.queue("bills"), json.queue<string>("cancels"), json.queue("z")];
    await bills.schedule("ann", { cron: "0 0 1 1 *" }, 1);
    await cancels.add("ann");
    // These keep the undo busy after the first job is back, and before the last one is.
    await json.transaction(async (txn) => {
      for (let id = 0; id < 3000; id++) await json.queue("more").add(id, { txn });
    });
    await polls.add(1, { key: "poll", delayMs: 3_600_000 });
    await polls.schedule("often", { cron: "* * * * * *", key: "poll" }, 1);
    const at = await json.timestamp();
    await cancels.clear();
    let polled = 0;
    polls.work(() => void polled++);
    const removed = new Promise((resolve) => cancels.work(async ({ value }) => resolve(await bills.unschedule(value))));
    await ctl("undo", "--at", `${at}`, "--yes");
    assert.equal([await removed, await bills.schedules()], [true, []]);
    const ended = Date.now();
    await eventually("the schedule runs", async () => Number((await polls.schedules())[0]?.nextAt) > ended + 1000);
    assert.equal([polled, await polls.counts()], [0, { ...IDLE, delayed: 1 }]);
  }));

test("a job that an undo brings back finds the other jobs, and the occurrence that a schedule owes", () =>
  withStore({}, async ({ json }, ctl) => {
    const [bills, changes, reminders] = [json.queue("bills"), json.queue("changes"), json.queue("z")];
    await changes.add(1);
    // These lie between the job and the one that it cancels.
    await json.transaction(async (txn) => {
      for (let id = 0; id < 3000; id++) await json.queue("more").add(id, { txn });
    });
    await reminders.add(1, { key: "ann", delayMs: 3_600_000 });
    await bills.schedule("ann", { cron: "* * * * * *" }, 1);
    const [owed] = await bills.schedules();
    const at = await json.timestamp();
    await changes.clear();
    await sleep(1000);
    const changed = new Promise((resolve) =>
      changes.work(() =>
        resolve(Promise.all([bills.schedule("ann", { cron: "0 0 1 1 *" }, 2), reminders.cancel({ key: "ann" })])),
      ),
    );
    await ctl("undo", "--at", `${at}`, "--yes");
    await changed;
    const [bill] = await bills.schedules();
    assert.equal([bill?.value, bill?.nextAt, await reminders.counts()], [2, owed?.nextAt, IDLE]);
  }));

test("the jobs that an undo holds do not keep the records between them in memory", () =>
  withStore({}, async (db) => {
    const PHOTO_BYTES = 200_000;
    for (let id = 0; id < 5; id++) {
      await db.json.queue(["user", id, "mails"]).add(id);
      await db.put(["user", id, "photo"], new Uint8Array(PHOTO_BYTES));
    }
    const written: KeyChange[] = [];
    const write = async (changes: readonly KeyChange[]): Promise<void> => void written.push(...changes);
    const writer = { most: { pairs: 1, bytes: 1, writes: 1 }, expired: 0, write };
    await putQueuesBack([], pairSourceOf(await db.snapshot())(new RangeSet([{}])), writer);
    const held = written.flatMap(({ value }) => value?.buffer.byteLength ?? []);
    assert.equal([held.length, held.filter((bytes) => bytes >= PHOTO_BYTES)], [5, []]);
  }));

test("each payment counts once, although workers are busy during the undo", () =>
  withStore({}, async ({ json }, ctl) => {
    const JOBS = 150;
    const queue = json.queue<number>(["payments"]);
    // These lie before the jobs, so an undo that went by the order of the keys would leave the workers time.
    const filler = Array.from({ length: 6000 }, (_, id) => ({ key: ["orders", id], value: id }));
    await json.batchPut(filler);
    await Promise.all(Array.from({ length: JOBS }, (_, id) => queue.add(id)));
    let pause = gate();
    let started = 0;
    const work = (): void =>
      void queue.work(
        async (job) => {
          started++;
          await pause.opened;
          await json.transaction(async (txn) => {
            await txn.increment(`paid ${job.value}`);
            await job.finish(txn);
          });
        },
        { concurrency: 2 },
      );
    work();
    work();
    await eventually("both workers are busy", () => started === 4);
    const at = await json.timestamp();
    await json.deleteRange({ prefix: ["orders"] });
    const watch = json.watch({ end: ["payments", "bell"] });
    await watch.ready;
    const undoing = ctl("undo", "--at", `${at}`, "--yes");
    await Promise.race([watch.next(), undoing]);
    pause.open();
    await undoing;
    await eventually("all is paid", async () => (await json.count({ prefix: ["payments"] })) === 0);
    const paid = await json.scan({ prefix: "paid " }).toArray();
    assert.equal(
      paid.map(({ value }) => value),
      Array(JOBS).fill(1),
    );

    // A run that began before an undo cannot finish after it.
    [pause, started] = [gate(), 0];
    await queue.add(JOBS);
    await eventually("it runs", () => started === 1);
    await ctl("undo", "--at", `${await json.timestamp()}`, "--yes");
    await eventually("it runs again", () => started === 2);
    pause.open();
    await eventually("it is paid", async () => (await json.count({ prefix: ["payments"] })) === 0);
    assert.is(await json.get(`paid ${JOBS}`), 1);
  }));

test("an undo takes away a successor that a job adds meanwhile", async () => {
  const layout = new QueueLayout(["cron"]);
  const jobAt = (ts: bigint): NamedChange => {
    const id = idOf(ts, 0);
    const value = encodeJob({ id, attempts: 0, bytes: EMPTY_BYTES });
    return { name: id, key: layout.key("waiting", 0, id), value, expiresTs: 0n };
  };
  const take = async (jobOfPass: (pass: number) => NamedChange | undefined): Promise<unknown[]> => {
    let [pass, deleted] = [0, 0];
    const present = async function* (): AsyncGenerator<NamedChange> {
      const job = jobOfPass(pass++);
      if (job !== undefined) yield job;
    };
    const write = async (changes: readonly unknown[]): Promise<void> => {
      deleted += changes.length;
    };
    const writer = { most: { pairs: 9, bytes: 999, writes: 1 }, expired: 0, write };
    const all = new RangeSet([{}]);
    const { count, isQuiet } = await takeJobsAway(all, 5n, present, async () => present, writer);
    return [count, deleted, isQuiet];
  };
  assert.equal(await take((pass) => [jobAt(1n), jobAt(6n), jobAt(7n)][pass]), [1, 3, true]);
  assert.equal(await take(() => jobAt(6n)), [1, 21, false]);
  assert.match((await take(() => jobAt(1n)).catch(String)) as string, "stop them");
});

test("the printed moment undoes an undo --from, in a keyspace, with a key, and of raw keys", async () => {
  const [target, backup, keyFile] = [newPath(), newPath(), newPath("key")];
  writeFileSync(keyFile, "0123456789abcdef".repeat(4));
  const keys = backedUp(target, { ...KEY_MODES.V2, "backup.key-path": keyFile });
  const config = Object.entries(keys).map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`);
  const node = await startRutile({ config: config.join("") });
  const { pd } = node.ready;
  const sealed = ["--key-file", keyFile];
  const body = JSON.stringify({ name: "shop", config: {} });
  assert.ok((await fetch(`http://${pd}/pd/api/v2/keyspaces`, { method: "POST", body })).ok);
  const db = await open(`rutile://${pd}`, { keyspace: "shop" });
  const raw = await connect(pd, { keyspace: "shop" });
  const undo: Ctl = (...args) => done("--pd", pd, "--keyspace", "shop", "undo", ...sealed, ...args);
  try {
    await reaches(target, 0n, ...sealed);
    for (const client of [db, raw]) await client.put("key", "old");
    await done("--pd", pd, "backup", backup, ...sealed);
    const at = ["--at", `${await db.timestamp()}`];
    // Raw writes may get older timestamps, unless a watch has begun since.
    const watch = raw.watch("key");
    await watch.ready.finally(() => watch.return());
    for (const client of [db, raw]) await client.put("key", "new");
    await reaches(target, await db.timestamp(), ...sealed);
    for (const [client, flags, moment] of [
      [db, ["--from", backup], []],
      [db, ["--from", target], at],
      [raw, ["--from", target, "--no-txn"], at],
    ] as const) {
      const back = wayBack(await undo(...flags, ...moment, "--yes"));
      assert.is(await client.text.get("key"), "old");
      await undo(...flags, "--at", back, "--yes");
      assert.is(await client.text.get("key"), "new", `${flags}`);
    }
    // No moment is promised where none can work.
    assert.match(await undo("--from", backup, "--no-txn"), "run rutile ctl backup first");
    assert.not.match(await undo("--from", backup, "--no-txn", "--yes"), /--at \d+ undoes/);
  } finally {
    await Promise.all([db.close(), raw.close()]);
    await node.stop();
  }
});

test("concurrent range deletions do not keep an undo from renewing the timestamps of raw writes", async () => {
  const { cluster, stop } = await startTxnCluster({ config: KEY_MODES.V2 });
  const config = { pdEndpoints: cluster.pdEndpoints };
  const raw = await connect(config);
  let isDone = false;
  const deleting = Array.from({ length: 4 }, async () => {
    while (!isDone) await raw.deleteRange({ prefix: "deleted/" });
  });
  try {
    for (let round = 0; round < 5; round++) await renewStamps(config, new RangeSet([{}]));
  } finally {
    isDone = true;
    await Promise.all(deleting).finally(() => raw.close());
    await stop();
  }
});

test.run();
