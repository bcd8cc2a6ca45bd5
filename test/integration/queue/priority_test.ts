/**
 * Priorities with delays, retries, keys, schedules and the tools.
 * @full
 * @variants PLACE=memory
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { isSurelyOfQueue } from "../../../src/client/records/recognize.js";
import { encodeArrayKey } from "../../../src/format/codec/index.js";
import { type Client, type KeyPart, type NewJobEntry, open, type Queue } from "../../../src/open/index.js";
import { done } from "../../support/backup/moments.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { testPrng } from "../../support/seeds.js";
import { tmpDir } from "../../support/tmp.js";
import { gate, HOUR_MS, inEachPlace, nowMsOf, reaches, refusalOf, upTo } from "./support.js";

const { each, place, reopen } = inEachPlace();
/** More than one scan of a worker reads. */
const BACKLOG = 600;
const backlog = (): NewJobEntry<string>[] => upTo(BACKLOG).map(() => ({ value: "backlog" }));
const keysOf = (db: Client, name: KeyPart): Promise<number> => db.count({ prefix: [name] });

/** Runs one job after the other until `count` have run, and returns their values. */
async function firstRuns<V>(queue: Queue<V>, count: number): Promise<V[]> {
  const seen: V[] = [];
  const stop = new AbortController();
  await queue.work(({ value }) => seen.push(value) === count && stop.abort(), { signal: stop.signal }).closed;
  return seen;
}

for (const seed of upTo(3)) {
  each(`a worker starts jobs by priority, then by due time, then in the order of their adds: ${seed}`, async (db) => {
    const [name, prng] = [`model ${seed}`, testPrng(seed)];
    const queue = db.json.queue<number>(name);
    let model: (NewJobEntry<number> & { readonly id: string })[] = [];
    let count = 0;
    const draw = (): NewJobEntry<number> => ({
      value: count++,
      priority: prng.pick([0, 0, 1, 2, 100]),
      delayMs: prng.pick([0, 0, 0, 1, 40]),
      ...(prng.ratio(1, 3) && { key: prng.pick(["a", "b", "c", "d"]), replace: prng.ratio(1, 2) }),
    });
    const onAdd = (job: NewJobEntry<number>, id = ""): void => {
      const holder = model.find(({ key }) => key !== undefined && key === job.key);
      if (holder !== undefined && !job.replace) assert.is(id, holder.id);
      else model = [...model.filter((other) => other !== holder), { ...job, id }];
    };
    for (const _ of upTo(40)) {
      const step = prng.pick(["add", "add", "many", "txn", "cancel"]);
      if (step === "cancel" && model.length > 0) {
        const [job] = model.splice(prng.below(model.length), 1);
        assert.ok(job && (await queue.cancel(job.key === undefined ? job.id : { key: job.key })));
      } else if (step === "add") {
        const { value, ...options } = draw();
        onAdd({ value, ...options }, await queue.add(value, options));
      } else {
        const jobs = upTo(prng.below(7)).map(draw);
        const ids = await (step === "txn"
          ? db.transaction((txn) => queue.addMany(jobs, { txn }), { pessimistic: prng.ratio(1, 2) })
          : queue.addMany(jobs));
        for (const [i, job] of jobs.entries()) onAdd(job, ids[i]);
      }
    }
    await reaches(queue, { waiting: model.length });
    const listed = new Map((await queue.list({ state: "waiting", limit: Infinity })).map((job) => [job.id, job]));
    for (const { id, priority } of model) assert.is(listed.get(id)?.priority, priority || undefined);
    const dueMs = ({ id }: { id: string }): number => Number(listed.get(id)?.dueAt);
    const nowMs = await nowMsOf(db);
    assert.ok(model.every((job) => dueMs(job) <= nowMs && dueMs(job) > nowMs - HOUR_MS));
    model.sort((a, b) => Number(b.priority) - Number(a.priority) || dueMs(a) - dueMs(b) || a.value - b.value);
    assert.equal(
      await firstRuns(queue, model.length),
      model.map(({ value }) => value),
    );
    assert.is(await keysOf(db, name), 0);
  });
}

each("a retry, a requeued failed job and the job of a schedule pass a backlog", async (db) => {
  const queue = db.text.queue("retries");
  await queue.addMany(backlog());
  const id = await queue.add("urgent", { priority: 5, key: "k" });
  const seen: string[] = [];
  const worker = queue.work(
    async ({ priority, value }) => {
      if (value === "backlog") return sleep(100);
      seen.push(`${value} ${priority}`);
      if (value === "urgent") throw new Error("as planned");
    },
    { attempts: 3, backoffMs: 20 },
  );
  await eventually("the job fails", async () => (await queue.get(id))?.state === "failed");
  await queue.retry(id);
  await eventually("it fails again", () => seen.length === 6);
  await queue.schedule("often", { cron: "* * * * * *", priority: 2 }, "tick");
  await eventually("a tick", () => seen.length > 6);
  await worker.close();
  assert.equal(seen.slice(0, 7), [...upTo(6).map(() => "urgent 5"), "tick 2"]);
  assert.is((await queue.schedules())[0]?.priority, 2);
  assert.ok((await queue.counts()).waiting > BACKLOG / 2);
});

each("a key that a transaction holds keeps no other job from its rank", async (db) => {
  const queue = db.text.queue("held");
  await queue.addMany(backlog());
  await queue.addMany(["held", "free"].map((key) => ({ value: key, key, priority: 1, delayMs: 1 })));
  await reaches(queue, { waiting: BACKLOG + 2 });
  const holder = await db.begin({ pessimistic: true });
  await queue.add("held", { key: "held", txn: holder });
  const seen: string[] = [];
  const worker = queue.work(({ value }) => (value === "backlog" ? sleep(100) : seen.push(value)));
  await eventually("the free job runs", () => seen.length === 1).finally(() => holder.rollback());
  await eventually("the held job runs", () => seen.length === 2);
  await worker.close();
  assert.equal(seen, ["free", "held"]);
  assert.ok((await queue.counts()).waiting > BACKLOG / 2);
});

each("workers that compete give each of many due jobs its rank, and run it once", async (db) => {
  const queue = db.json.queue<number>("many");
  await queue.addMany(upTo(300).map((value) => ({ value, priority: value % 4, delayMs: 1 + value, key: `${value}` })));
  const seen: number[] = [];
  const workers = upTo(3).map(() => queue.work(({ value }) => seen.push(value), { concurrency: 4 }));
  await eventually("all jobs run", () => seen.length >= 300);
  await eventually("no key is left", async () => (await keysOf(db, "many")) === 0);
  await Promise.all(workers.map((worker) => worker.close()));
  assert.equal(
    seen.sort((a, b) => a - b),
    upTo(300),
  );
});

each("cancel, replace, discardAll and clear leave no timer", async (db) => {
  const queue = db.text.queue("timers");
  const options = { priority: 1, delayMs: HOUR_MS, key: "k" };
  const ends = [() => queue.cancel({ key: "k" }), () => queue.discardAll("delayed"), () => queue.clear()];
  for (const end of ends) {
    await db.transaction(async (txn) => {
      await queue.add("", { ...options, txn });
      // The commit moves the job to a later time.
      await sleep(120);
    });
    await queue.add("", { ...options, replace: true });
    assert.is(await keysOf(db, "timers"), 3);
    await end();
    assert.is(await keysOf(db, "timers"), 0);
  }
  await queue.add("", { priority: 1, delayMs: HOUR_MS });
  await db.deleteRange({ prefix: ["timers", "waiting"] });
  await queue.clear();
  assert.is(await keysOf(db, "timers"), 0);
});

each("a page after a job with a priority that is gone skips no job", async (db) => {
  const queue = db.json.queue<string>("pages");
  const ids = await queue.addMany([
    { value: "plain" },
    { value: "first", priority: 2 },
    { value: "next", priority: 1 },
  ]);
  await using other = await reopen(db);
  const pageAfter = async (after?: string) =>
    (await other.json.queue("pages").list({ state: "waiting", after })).map(({ value }) => value);
  assert.equal(await pageAfter(), ["first", "next", "plain"]);
  assert.equal(await pageAfter(ids[1]), ["next", "plain"]);
  await queue.cancel(`${ids[1]}`);
  assert.equal(await pageAfter(ids[1]), ["next", "plain"]);
});

each("the jobs of the fixture run in order", async (db) => {
  const pairs: [KeyPart[], string][] = JSON.parse(readFileSync("test/fixtures/queue/priorities.json", "utf8"));
  for (const [key, value] of pairs) {
    assert.ok(isSurelyOfQueue(encodeArrayKey(key), utf8(value)), "a program's scans pass over it");
    await db.put(key, value);
    // A copy through a view changes no byte.
    await db.json.put(key, (await db.json.get(key)) ?? null);
    assert.is(await db.text.get(key), value);
  }
  const queue = db.json.queue<string>("kept");
  const { dueAt, priority } = (await queue.get({ key: "alert/7" })) ?? {};
  assert.equal([dueAt, priority, (await queue.schedules())[0]?.priority], [new Date(1_700_000_000_000), 100, 3]);
  assert.equal(await firstRuns(queue, 3), ["ranked", "timed", "plain"]);
  assert.is(await keysOf(db, "kept"), 1);
});

each("the stored jobs of the time 0 are due then, and run after those with a priority", async (db) => {
  const pairs: [KeyPart[], string][] = JSON.parse(readFileSync("test/fixtures/queue/time_0.json", "utf8"));
  for (const [key, value] of pairs) {
    assert.ok(isSurelyOfQueue(encodeArrayKey(key), utf8(value)), "a program's scans pass over it");
    await db.put(key, value);
  }
  const queue = db.json.queue<string>("zero");
  const jobs = [await queue.get("000000000000000400000000"), await queue.get({ key: "k" })];
  for (const job of jobs) assert.equal([job?.state, job?.dueAt], ["waiting", new Date(0)], job?.value);
  await queue.addMany([{ value: "today" }, { value: "low", priority: 1 }]);
  assert.equal(await firstRuns(queue, 4), ["low", "plain", "keyed", "today"]);
});

each("a priority that is no integer from 0 to 100 is refused", async (db) => {
  const queue = db.text.queue("refused");
  for (const priority of [-1, 1.5, 101, Number.NaN]) {
    const calls = [() => queue.add("", { priority }), () => queue.schedule("s", { cron: "* * * * *", priority }, "")];
    for (const call of calls) assert.match(await refusalOf(call), /InvalidArgument priority.*0 to 100/);
  }
});

if (place.name === "memory") {
  test("a new job passes those that a worker has already chosen, and scans pass over its timer", async () => {
    // While PD's time stands still, only a notification ends the choices of a worker.
    const nowMs = Date.now();
    await using db = await open(":memory:", { config: SMALL, clock: () => nowMs });
    const queue = db.text.queue("q");
    await queue.addMany([...backlog(), { value: "later", priority: 1, delayMs: HOUR_MS }]);
    assert.equal([await keysOf(db, "q"), await db.scan({ prefix: ["q"] }).toArray()], [0, []]);
    const [seen, added] = [[] as string[], gate()];
    queue.work(({ value }) => seen.push(value) && added.opened.then(() => sleep(20)));
    await eventually("the first job runs", () => seen.length === 1);
    await queue.add("urgent", { priority: 1 }).finally(added.open);
    await eventually("the urgent job runs", () => seen.includes("urgent"));
    assert.ok(seen.indexOf("urgent") < 100);
  });

  test("priorities hold while the clock is at 0", async () => {
    await using db = await open(":memory:", { config: SMALL, clock: () => 0 });
    const queue = db.text.queue("q");
    const id = await queue.add("plain");
    await queue.add("keyed", { key: "k" });
    await queue.add("low", { priority: 1 });
    await queue.add("urgent", { priority: 100 });
    const [plain, keyed] = [await queue.get(id), await queue.get({ key: "k" })];
    assert.equal([plain?.state, plain?.dueAt, keyed?.value], ["waiting", new Date(0), "keyed"]);
    assert.equal(await firstRuns(queue, 4), ["urgent", "low", "plain", "keyed"]);
  });

  for (const tool of ["undo", "import", "restore"]) {
    test(`${tool} brings priorities back, also if the timers are gone by the time the jobs are written`, async () => {
      const dir = join(tmpDir("priority"), "data");
      await using db = await open(dir, { config: SMALL, internalKeys: true });
      const queue = db.text.queue("q");
      await queue.addMany([
        { value: "plain" },
        { value: "ranked", priority: 1, key: "r" },
        { value: "timed", priority: 2, delayMs: 1, key: "t" },
      ]);
      await reaches(queue, { waiting: 3 });
      await db.deleteRange({ prefix: ["q", "lease"] });
      const file = join(dir, "..", tool === "import" ? "all.jsonl" : "backup");
      if (tool !== "undo") await done("--data-dir", dir, tool === "restore" ? "backup" : "export", file);
      const order = tool === "undo" ? ["--at", `${await db.timestamp()}`, "--yes"] : [file];
      await queue.clear();
      await done("--data-dir", dir, tool, ...order, ...(tool === "restore" ? ["--prefix", '["q"]'] : []));
      assert.is((await queue.get({ key: "r" }))?.value, "ranked");
      assert.equal([await firstRuns(queue, 3), await keysOf(db, "q")], [["timed", "ranked", "plain"], 0]);
    });
  }
}

test.run();
