/** Workers obey the pause under which an undo, an import or a restore writes jobs. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { BulkWrites } from "../../../src/client/internal.js";
import { encodeJob, idOf, QueueLayout } from "../../../src/client/queue/layout.js";
import { isSurelyOfQueue } from "../../../src/client/records/recognize.js";
import { composeTs, encodeArrayKey, type KeyPart } from "../../../src/format/codec/index.js";
import { type Client, open } from "../../../src/open/index.js";
import {
  type DataPair,
  type KeyChange,
  liveTxnWriter,
  QueuePauses,
  txnChangeWriter,
} from "../../../src/tools/import_export/index.js";
import type { PausePlan } from "../../../src/tools/import_export/queue_pauses.js";
import { SpillingList, SpillingPages } from "../../../src/tools/import_export/spilling.js";
import { done, refused } from "../../support/backup/moments.js";
import { Shop } from "../../support/backup/shop.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { MAIN } from "../../support/process/rutile.js";
import { startRutile } from "../../support/process/rutile_process.js";
import { tmpDir } from "../../support/tmp.js";
import { areRetried } from "./support.js";

/** Long enough for a worker that ignores a pause to start a job. */
const QUIET_MS = 500;
/** More than one transaction of an undo or an import takes. */
const JOBS = 1100;

async function withStore(work: (db: Client, dir: string) => Promise<void>): Promise<void> {
  const dir = join(tmpDir("pause"), "data");
  const db = await open(dir, { config: SMALL, internalKeys: true });
  await work(db, dir).finally(() => db.close());
}

function planOf(db: Client, more: Partial<PausePlan> = {}): PausePlan {
  return {
    command: "test",
    advice: "advice",
    writer: txnChangeWriter(db, new BulkWrites()),
    timestamp: () => db.timestamp(),
    ...more,
  };
}

function jobOf(queue: string): KeyChange {
  const id = idOf(1n, 0);
  const value = encodeJob({ id, attempts: 0, bytes: utf8("1") });
  return { key: new QueueLayout([queue]).key("waiting", 0, id), value, expiresTs: 0n };
}

async function mailPairs(db: Client, section: string): Promise<DataPair[]> {
  const pairs = await db.scan({ prefix: ["mail", section] }).toArray();
  return pairs.map(({ key, value }) => ({ key: encodeArrayKey(key), value, expires: 0 }));
}

const leasesOf = (db: Client, queue: string): Promise<number> => db.count({ prefix: [queue, "lease"] });

for (const tool of ["undo", "import", "restore"]) {
  for (const isKilled of [false, true]) {
    test(`${tool}${isKilled ? ", killed and run again" : ""}: no job starts before the last one is written`, () =>
      withStore(async (db, dir) => {
        const [first, more, last] = [db.json.queue("a"), db.json.queue("m"), db.json.queue("z")];
        await first.add(1);
        await db.json.transaction(async (txn) => {
          for (let id = 0; id < JOBS; id++) await more.add(id, { txn });
        });
        await last.add(1, { key: "k" });
        const [lastJob] = await db.scan({ prefix: ["z", "waiting"] }).toArray();
        assert.ok(lastJob);
        const file = join(dir, "..", "all.bin");
        await done("--data-dir", dir, tool === "restore" ? "backup" : "export", file);
        const order = tool === "undo" ? ["--at", `${await db.timestamp()}`, "--yes"] : [file];
        if (tool === "restore") order.push("--start", '["a"]', "--force");
        const command = ["--data-dir", dir, tool, ...order];
        await Promise.all([first, more, last].map((queue) => queue.clear()));

        // The tool cannot write the last job while its key is locked.
        const holder = await db.begin({ pessimistic: true });
        await holder.lockKeys([lastJob.key]);
        const child = isKilled ? spawn(process.execPath, [MAIN, "ctl", ...command], { stdio: "ignore" }) : undefined;
        const ended = child ? once(child, "exit") : done(...command);
        const seen: unknown[] = [];
        try {
          await eventually("the first job is back", async () => (await first.counts()).waiting === 1);
          child?.kill("SIGKILL");
          first.work(async () => seen.push([(await more.counts()).waiting, await last.cancel({ key: "k" })]));
          await sleep(QUIET_MS);
          assert.equal([seen, await first.counts()], [[], { waiting: 1, delayed: 0, active: 0, failed: 0 }]);
        } finally {
          child?.kill("SIGKILL");
          await holder.rollback();
          await ended;
        }
        if (isKilled && tool === "import") {
          assert.match(await refused(...command), `stop the workers of its queues, delete ${file}.import.json`);
          rmSync(`${file}.import.json`);
        }
        if (isKilled) await done(...command);
        assert.equal([await leasesOf(db, "m"), await leasesOf(db, "z")], [0, 0]);
        await eventually("the first job runs", () => seen.length > 0);
        assert.equal(seen, [[JOBS, true]]);
      }));
  }
}

test("an open worker runs just the jobs that waited or ran at the time to which a range is restored", async () => {
  const shop = new Shop();
  const queueOf = (db: Client) => db.json.queue<string>(["shop", "mail"]);
  await shop.with(async (db) => {
    const queue = queueOf(db);
    await shop.mark(db, "begun", "1");
    for (const name of ["done", "running", "waiting"]) await queue.add(name);
    await db.put(["shop", "zone"], "1");
    let finish: (() => void) | undefined;
    const worker = queue.work(({ value }) => value !== "running" || new Promise<void>((resolve) => (finish = resolve)));
    await eventually("the second job runs", () => finish !== undefined);
    const at = await shop.mark(db, "marked", "1");
    finish?.();
    await worker.close();

    await withStore(async (live, dir) => {
      const seen: unknown[] = [];
      queueOf(live).work(async ({ value }) => seen.push([value, await live.text.get(["shop", "zone"])]));
      await queueOf(live).add("own");
      await eventually("the worker is idle", async () => (await live.count({ prefix: ["shop"] })) === 0);
      await done("--data-dir", dir, "restore", shop.target, "--at", `${at}`, "--prefix", '["shop"]');
      await eventually("only the record is left", async () => (await live.count({ prefix: ["shop"] })) === 1);
      assert.equal(seen.map(String), ["own,", "running,1", "waiting,1"]);
    });
  });
});

test("a forced restore of a range deletes the jobs and schedules that the log deletes", async () => {
  const shop = new Shop();
  const queueOf = (db: Client) => db.json.queue<string>(["shop", "mail"]);
  await shop.with(async (db) => {
    const queue = queueOf(db);
    await shop.mark(db, "begun", "1");
    await queue.add("cancelled", { key: "k" });
    await queue.schedule("daily", { cron: "0 0 * * *" }, "report");
    const early = await shop.mark(db, "marked", "1");
    await queue.cancel({ key: "k" });
    await queue.unschedule("daily");
    const late = await shop.mark(db, "marked", "2");

    await withStore(async (live, dir) => {
      const command = ["--data-dir", dir, "restore", shop.target, "--prefix", '["shop"]', "--force"];
      await done(...command, "--at", `${early}`);
      assert.is(await live.count({ prefix: ["shop"] }), 3);
      await done(...command, "--at", `${late}`);
      assert.is(await live.count({ prefix: ["shop"] }), 0);
    });
  });
});

test("a forced restore deletes an ended job and a record like a lease, but no worker's lease", async () => {
  const shop = new Shop();
  const record = ["shop", "car", "lease", "0123456789abcdef"];
  const unseen = ["shop", "mail", "lease", "0123456789abcdef"];
  await shop.with(async (db) => {
    const queue = db.json.queue<string>(["shop", "mail"]);
    await shop.mark(db, "begun", "1");
    await queue.add("running");
    await db.put(record, "Ann");
    let finish: (() => void) | undefined;
    const worker = queue.work(() => new Promise<void>((resolve) => (finish = resolve)));
    await eventually("the job runs", () => finish !== undefined);
    const early = await shop.mark(db, "marked", "1");
    finish?.();
    await worker.close();
    await db.delete(record);
    // As for a lease that ends between the start of the log and the snapshot of the base.
    await db.delete(unseen);
    const late = await shop.mark(db, "marked", "2");

    await withStore(async (live, dir) => {
      const command = ["--data-dir", dir, "restore", shop.target, "--prefix", '["shop"]', "--force"];
      await done(...command, "--at", `${early}`);
      assert.equal([await live.count({ prefix: ["shop"] }), await live.text.get(record)], [2, "Ann"]);
      const [job] = await live.scan({ prefix: ["shop", "mail", "waiting"] }).toArray();
      assert.ok(job);
      // The place of a requeued job begins with its worker.
      const lease = ["shop", "mail", "lease", `${job.key.at(-1)}`.slice(0, 16)];
      for (const key of [lease, unseen]) await live.put(key, "renewed");
      await done(...command, "--at", `${late}`);
      const left = [await live.count({ prefix: ["shop"] }), await live.text.get(lease), await live.text.get(unseen)];
      assert.equal(left, [2, "renewed", "renewed"]);
    });
  });
});

test("a forced restore leaves the keys of newer jobs alone, so that they are retried", async () => {
  const shop = new Shop();
  await shop.with(async (db) => {
    const queue = db.json.queue<string>(["shop", "mail"]);
    const record = ["shop", "car", "job-key", "Ann"];
    await shop.mark(db, "begun", "1");
    await db.put(record, "1");
    await db.delete(record);
    for (const key of ["ended", "shared", "free"]) await queue.add(`old ${key}`, { key });
    await queue.cancel({ key: "ended" });
    const at = await shop.mark(db, "marked", "1");
    await queue.clear();
    await db.put(record, "2");
    for (const key of ["ended", "shared"]) await queue.add(`new ${key}`, { key });

    await done("--data-dir", shop.dir, "restore", shop.target, "--prefix", '["shop"]', "--force", "--at", `${at}`);
    const holders = await Promise.all(["ended", "shared", "free"].map((key) => queue.get({ key })));
    const values = holders.map((job) => job?.value);
    assert.equal([values, await db.get(record)], [["new ended", "new shared", "old free"], undefined]);
    await areRetried(queue, ["new ended", "new shared", "old free", "old shared"]);
  });
});

test("a job that is imported while its original runs is retried after the original has ended", () =>
  withStore(async (db) => {
    const [queue, writer] = [db.json.queue<string>("mail"), liveTxnWriter(db, new BulkWrites(), () => {})];
    await queue.add("twice", { key: "k" });
    const file = [await mailPairs(db, "job-key"), await mailPairs(db, "waiting")];
    // A job that still waits is overwritten, and keeps its key.
    for (const pairs of file) await writer.write(pairs);
    assert.equal([await mailPairs(db, "job-key"), await mailPairs(db, "waiting")], file);
    let finish: (() => void) | undefined;
    const worker = queue.work(() => new Promise<void>((resolve) => (finish = resolve)));
    await eventually("the job runs", () => finish !== undefined);
    const closed = worker.close();
    for (const pairs of file) await writer.write(pairs);
    finish?.();
    await closed;
    await areRetried(queue, ["twice"]);
  }));

test("an import leaves the keys of newer jobs alone, so that they are retried", () =>
  withStore(async (db, dir) => {
    const [queue, file] = [db.json.queue<string>("mail"), join(dir, "..", "all.jsonl")];
    for (const key of ["shared", "free"]) await queue.add(`old ${key}`, { key });
    await done("--data-dir", dir, "export", file);
    await queue.clear();
    await queue.add("new shared", { key: "shared" });
    await done("--data-dir", dir, "import", file);
    const holders = await Promise.all(["shared", "free"].map((key) => queue.get({ key })));
    assert.equal([holders[0]?.value, holders[1]?.value], ["new shared", "old free"]);
    await areRetried(queue, ["new shared", "old free", "old shared"]);
  }));

test("an imported job gets its key if that is freed after the import has passed the pointers", () =>
  withStore(async (db) => {
    const queue = db.json.queue<string>("mail");
    for (const key of ["before", "between"]) await queue.add(`old ${key}`, { key });
    const [pointers, jobs] = [await mailPairs(db, "job-key"), await mailPairs(db, "waiting")];
    await queue.clear();
    const writer = liveTxnWriter(db, new BulkWrites(), () => {});
    await queue.add("new", { key: "before" });
    await writer.write(pointers);
    await queue.add("new", { key: "between" });
    await queue.clear();
    await writer.write(jobs);
    assert.equal(await mailPairs(db, "job-key"), pointers);
    await areRetried(queue, ["old before", "old between"]);
  }));

test("an import takes a key whose job does not exist, but not that of a running job", () =>
  withStore(async (db) => {
    const [queue, writer] = [db.json.queue<string>("mail"), liveTxnWriter(db, new BulkWrites(), () => {})];
    await queue.add("never written", { key: "stale" });
    const leftOver = await mailPairs(db, "job-key");
    await queue.clear();
    for (const key of ["stale", "running"]) await queue.add("imported", { key });
    const file = [await mailPairs(db, "job-key"), await mailPairs(db, "waiting")];
    await queue.clear();
    await queue.add("own", { key: "running" });
    let finish: (() => void) | undefined;
    const worker = queue.work(() => new Promise<void>((resolve) => (finish = resolve)));
    await eventually("the job runs", () => finish !== undefined);
    const closed = worker.close();
    for (const pairs of [leftOver, ...file]) await writer.write(pairs);
    const holders = await Promise.all(["stale", "running"].map((key) => queue.get({ key })));
    finish?.();
    await closed;
    assert.equal([holders[0]?.value, holders[1]?.value], ["imported", "own"]);
  }));

test("a restored job that was replaced while it ran leaves the key to its successor", () =>
  withStore(async (db, dir) => {
    const [queue, folder] = [db.json.queue<string>("a"), join(tmpDir("pause"), "backup")];
    await queue.add("replaced", { key: "k" });
    let finish: (() => void) | undefined;
    const worker = queue.work(() => new Promise<void>((resolve) => (finish = resolve)));
    await eventually("the job runs", () => finish !== undefined);
    await queue.add("successor", { key: "k", replace: true, delayMs: 3_600_000 });
    await done("--data-dir", dir, "backup", folder);
    finish?.();
    await worker.close();
    await queue.clear();
    await done("--data-dir", dir, "restore", folder, "--prefix", '["a"]');
    assert.equal([(await queue.get({ key: "k" }))?.value, (await queue.counts()).waiting], ["successor", 1]);
  }));

test("a forced restore leaves a running job alone until it can requeue it", () =>
  withStore(async (db, dir) => {
    const [queue, folder] = [db.json.queue("a"), join(tmpDir("pause"), "backup")];
    let finish: (() => void) | undefined;
    const worker = queue.work(() => new Promise<void>((resolve) => (finish = resolve)));
    await queue.add("runs");
    await eventually("the job runs", () => finish !== undefined);
    const later = db.json.queue("z");
    await db.json.transaction(async (txn) => {
      for (let id = 0; id < JOBS; id++) await later.add(id, { txn });
    });
    const [last] = await db.reverseScan({ prefix: ["z", "waiting"], limit: 1 }).toArray();
    assert.ok(last);
    await done("--data-dir", dir, "backup", folder);
    await later.clear();
    const holder = await db.begin({ pessimistic: true });
    await holder.lockKeys([last.key]);
    const restored = done("--data-dir", dir, "restore", folder, "--start", '["a"]', "--force");
    await eventually("the first jobs are back", async () => (await later.counts()).waiting > 0);
    const { active } = await queue.counts();
    await holder.rollback();
    await restored;
    const closed = worker.close();
    finish?.();
    await closed;
    assert.is(active, 1);
  }));

test("a forced restore takes a job from the attempt that still runs it", () =>
  withStore(async (db, dir) => {
    const [queue, folder] = [db.json.queue("a"), join(tmpDir("pause"), "backup")];
    await queue.add(1);
    let finish: (() => void) | undefined;
    const worker = queue.work(() => new Promise<void>((resolve) => (finish = resolve)), { concurrency: 1 });
    await eventually("the job runs", () => finish !== undefined);
    await done("--data-dir", dir, "backup", folder);
    await done("--data-dir", dir, "restore", folder, "--prefix", '["a"]', "--force");
    const { active, waiting } = await queue.counts();
    const closed = worker.close();
    finish?.();
    await closed;
    assert.equal([active, waiting], [0, 1]);
  }));

test("the restore of a range is complete although its pause has expired, and says so", async () => {
  const { ready, stop } = await startRutile({
    config: `[storage]\nreserve-space = "${SMALL["storage.reserve-space"]}"`,
  });
  try {
    const db = await open(`rutile://${ready.pd}`, { internalKeys: true });
    try {
      const [queue, folder] = [db.json.queue("a"), join(tmpDir("pause"), "backup")];
      await queue.add(1);
      const [job] = await db.scan({ prefix: ["a", "waiting"] }).toArray();
      assert.ok(job);
      await done("--pd", ready.pd, "backup", folder);
      await queue.clear();
      // The restore cannot end before PD's time has passed its pause.
      const holder = await db.begin({ pessimistic: true });
      await holder.lockKeys([job.key]);
      const said = refused("--pd", ready.pd, "restore", folder, "--prefix", '["a"]');
      await eventually("the queue is paused", async () => (await leasesOf(db, "a")) === 1);
      const body = JSON.stringify({ tso: `${(await db.timestamp()) + composeTs(60_000n, 0n)}` });
      assert.ok((await fetch(`http://${ready.pd}/pd/api/v1/admin/reset-ts`, { method: "POST", body })).ok);
      await holder.rollback();
      assert.match(await said, /the pause of the queues expired .*; the restore is complete, [^;]*$/);
      assert.equal([(await queue.counts()).waiting, await leasesOf(db, "a")], [1, 0]);
    } finally {
      await db.close();
    }
  } finally {
    await stop();
  }
});

test("a pause, as the fixture has it, stops jobs and schedules, but not adds", () =>
  withStore(async (db) => {
    const pairs: [KeyPart[], string][] = JSON.parse(readFileSync("test/fixtures/queue/paused.json", "utf8"));
    for (const [key, value] of pairs) {
      assert.ok(isSurelyOfQueue(encodeArrayKey(key), utf8(value)), "a program's scans pass over it");
      await db.put(key, value);
    }
    const queue = db.json.queue("paused");
    let runs = 0;
    queue.work(() => runs++);
    await queue.schedule("often", { cron: "* * * * * *" }, 1);
    await queue.add(1);
    await sleep(1000 + QUIET_MS);
    assert.equal([runs, await queue.counts()], [0, { waiting: 2, delayed: 0, active: 0, failed: 0 }]);
    await db.delete(pairs[0]?.[0] ?? []);
    await eventually("the schedule resumes", () => runs > 0);

    await QueuePauses.outcomeOf(planOf(db), async (pauses) => {
      pauses.add(jobOf("fresh"));
      await pauses.begin();
      const [stored] = await db.text.scan({ prefix: ["fresh"] }).toArray();
      assert.is(stored?.value.replace(/\d+/, "9000000000000"), pairs[0]?.[1]);
    });
  }));

/** Pauses a queue of two jobs while the first runs. `beforeWork` is awaited just before the worker starts. */
async function checkChosenJobWaits(db: Client, beforeWork = async (): Promise<void> => {}): Promise<void> {
  const queue = db.json.queue<number>("a");
  let [runs, finish] = [0, (): void => {}];
  try {
    await Promise.all([queue.add(1), queue.add(2)]);
    await beforeWork();
    queue.work(() => ++runs > 1 || new Promise<void>((resolve) => (finish = resolve)));
    await eventually("the first job runs", () => runs === 1);
    await QueuePauses.outcomeOf(planOf(db), async (pauses) => {
      pauses.add(jobOf("a"));
      await pauses.begin();
      finish();
      await sleep(QUIET_MS);
      assert.is(runs, 1);
    });
    await eventually("the second job runs", () => runs === 2);
  } finally {
    finish();
  }
}

test("a worker does not claim a job that it chose before the pause", () =>
  // Choices end with the second, so this leaves them the most time.
  withStore((db) => checkChosenJobWaits(db, () => sleep(1100 - (Date.now() % 1000)))));

test("while PD's time stands still, a pause begins all the same, and ends the choices of a worker", async () => {
  const nowMs = Date.now();
  const db = await open(":memory:", { config: SMALL, clock: () => nowMs });
  await checkChosenJobWaits(db).finally(() => db.close());
});

for (const isBusy of [false, true]) {
  test(`${isBusy ? "a busy" : "an idle"} worker finds the jobs of a pause that ends without a notification`, () =>
    withStore(async (db) => {
      const [queue, plan] = [db.json.queue("a"), planOf(db)];
      let [runs, finish] = [0, (): void => {}];
      queue.work(() => ++runs > 1 || !isBusy || new Promise<void>((resolve) => (finish = resolve)));
      await queue.add(1);
      await eventually("the first job runs", () => runs === 1);
      const failed = QueuePauses.outcomeOf(plan, async (pauses) => {
        pauses.add(jobOf("a"));
        await pauses.begin();
        await sleep(QUIET_MS);
        await plan.writer.write([jobOf("a")]);
        throw new Error("bad pair");
      });
      assert.match(await failed.then(String, String), "bad pair");
      for await (const { key, value } of db.text.scan({ prefix: ["a", "lease"] }))
        if (value.includes("pause")) await db.delete(key);
      finish();
      // This wakes the worker, as the expiry would.
      await queue.add(2);
      await eventually("all jobs run", () => runs === 3);
    }));
}

test("the pause of a command that has failed expires, and an idle worker finds its jobs", () =>
  withStore(async (db) => {
    const [queue, plan] = [db.json.queue("a"), planOf(db, { lifeMs: 1500 })];
    let runs = 0;
    queue.work(() => runs++);
    await queue.add(1);
    await eventually("the worker is idle", async () => runs === 1 && (await leasesOf(db, "a")) === 0);
    const failed = QueuePauses.outcomeOf(plan, async (pauses) => {
      pauses.add(jobOf("a"));
      await pauses.begin();
      await plan.writer.write([jobOf("a")]);
      throw new Error("bad pair");
    });
    assert.match(await failed.then(String, String), "bad pair");
    await eventually("the job has run", async () => runs === 2 && (await db.count({ prefix: ["a"] })) === 0);
  }));

test("a command renews its pauses, and fails if one has expired", async () => {
  const run = (stallMs: number): Promise<string> => {
    let [nowMs, untilMs, writes] = [999, 0, 0];
    const write = async ([pause]: readonly KeyChange[]): Promise<void> => {
      writes++;
      untilMs = pause?.value ? JSON.parse(Buffer.from(pause.value).toString()).untilMs : 0;
    };
    const writer = { most: { pairs: 9, bytes: 999, writes: 1 }, expired: 0, write };
    const timestamp = async (): Promise<bigint> => BigInt(nowMs++) << 18n;
    const plan = { command: "test", advice: "advice", writer, timestamp, lifeMs: 3000 };
    return QueuePauses.outcomeOf(plan, async (pauses) => {
      nowMs = 1998;
      pauses.add(jobOf("a"));
      await pauses.begin();
      for (const stepMs of [stallMs, 2000]) {
        const before = writes;
        nowMs += stepMs;
        await eventually("a renewal", () => writes > before && untilMs > nowMs + 2000);
      }
    }).then(({ lapse }) => `${lapse?.message ?? "ended"} ${untilMs}`);
  };
  const [steady, stalled] = await Promise.all([run(2000), run(4000)]);
  assert.is(steady, "ended 0");
  assert.match(stalled, /^the pause of the queues expired .*; advice 0$/);
});

test("the names of queues that do not fit into memory are read back", () => {
  const list = new SpillingList(new SpillingPages(2, "names"));
  const names = Array.from({ length: 300 }, (_, i) => Buffer.alloc((i * 37) % 5000, i));
  const ends = names.map((name) => {
    list.push(name);
    return list.end;
  });
  assert.equal([...list.between(0, list.end)], names);
  assert.equal([...list.between(ends[99] ?? 0, ends[199] ?? 0)], names.slice(100, 200));
  list.close();
});

test("names that do not fit into memory need a usable TMPDIR", () => {
  const spill = (): void => {
    const list = new SpillingList(new SpillingPages(2, "names"));
    for (let i = 0; i < 300; i++) list.push(Buffer.alloc(5000));
    list.close();
  };
  const [usual, folder] = [tmpdir(), tmpDir("spill")];
  try {
    process.env.TMPDIR = join(folder, "missing");
    assert.throws(spill, /set TMPDIR to a folder/);
    process.env.TMPDIR = folder;
    spill();
  } finally {
    process.env.TMPDIR = usual;
  }
});

test.run();
