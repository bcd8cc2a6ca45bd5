/**
 * addMany() and discardAll(). The model in priority_test.ts checks addMany() with keys and delays.
 * @full
 * @variants PLACE=memory
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { JobState, NewJobEntry } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { gate, HOUR_MS, inEachPlace, NONE, reaches, refusalOf, upTo } from "./support.js";

const { each } = inEachPlace();
/** More than two transactions of discardAll() take. */
const JOBS = 600;

each("addMany adds its jobs in one commit, and in order", async (db) => {
  const queue = db.json.queue<number>("order");
  const changes = db.watch({ prefix: ["order", "waiting"] });
  await changes.ready;
  const ids = await queue.addMany(upTo(JOBS).map((value) => ({ value, key: value % 2 ? `${value}` : undefined })));
  const commits = new Set<bigint>();
  let count = 0;
  for await (const { timestamp } of changes) if (commits.add(timestamp) && ++count === JOBS) break;
  assert.is(commits.size, 1);
  assert.equal(
    (await queue.list({ state: "waiting", limit: Infinity })).map(({ id, value }) => [id, value]),
    ids.map((id, value) => [id, value]),
  );
  assert.equal(await queue.addMany([]), []);
});

each("concurrent calls with the same keys add each job once", async (db) => {
  const queue = db.json.queue<number>("keys");
  const jobs = upTo(20).map((value) => ({ value, key: `${value}` }));
  const inTxn = (given: typeof jobs) => db.transaction((txn) => queue.addMany(given, { txn }), { pessimistic: true });
  const [reversed, ...others] = await Promise.all([
    inTxn(jobs.toReversed()),
    inTxn(jobs),
    queue.addMany(jobs),
    queue.addMany(new Set(jobs)),
  ]);
  for (const ids of others) assert.equal(ids, reversed.toReversed());
  assert.equal(await queue.counts(), { ...NONE, waiting: 20 });
});

each("a bad job, or a rollback, adds none", async (db) => {
  const queue = db.text.queue("bad");
  const bad: readonly (readonly [unknown, RegExp])[] = [
    ["text", /jobs\[1\].* such as \{ value/],
    [{ to: 1 }, /jobs\[1\].* such as \{ value/],
    [{ value: 5 }, /jobs\[1\]\.value/],
    [{ value: "x".repeat(2 ** 20 + 1) }, /jobs\[1\]\.value has 1048577 bytes/],
    [{ value: "", prio: 1 }, /jobs\[1\]: .*prio/],
    [{ value: "", priority: -1 }, /jobs\[1\]: priority/],
    [{ value: "", replace: true }, /jobs\[1\]: replace/],
  ];
  for (const [job, message] of bad) {
    const refusal = await refusalOf(() => queue.addMany([{ value: "good" }, job as NewJobEntry<string>]));
    assert.match(refusal, /^RUTILE:Client:InvalidArgument /);
    assert.match(refusal, message);
  }
  for (const jobs of [undefined, null, "text", { value: "" }])
    assert.match(await refusalOf(() => queue.addMany(jobs as never)), /InvalidArgument jobs.*an array/);
  const txn = await db.begin();
  await queue.addMany([{ value: "" }, { value: "", key: "k" }], { txn });
  await txn.rollback();
  assert.is(await db.count({ prefix: ["bad"] }), 0);
});

each(
  "jobs that exceed txnBytesMax add none",
  async (db) => {
    const queue = db.text.queue("large");
    assert.match(await refusalOf(() => queue.addMany(upTo(200).map(() => ({ value: "x".repeat(1000) })))), "TooLarge");
    assert.equal(await queue.counts(), NONE);
  },
  { txnBytesMax: 100_000 },
);

each("discardAll deletes the jobs of one state, and frees their keys", async (db) => {
  const queue = db.text.queue("states");
  const add = (value: string, length: number, delayMs = 0) =>
    queue.addMany(upTo(length).map((i) => ({ value, key: `${value} ${i}`, delayMs, priority: i % 2 })));
  const release = gate();
  await add("failed", JOBS);
  const failing = queue.work(() => Promise.reject(new Error("as planned")), { attempts: 1, concurrency: 64 });
  await reaches(queue, { failed: JOBS });
  await failing.close();
  await add("active", 3);
  const finishes: string[] = [];
  const worker = queue.work(
    async (job) => {
      await release.opened;
      finishes.push(await refusalOf(() => db.transaction((txn) => job.finish(txn))));
    },
    { concurrency: 3 },
  );
  await reaches(queue, { active: 3, failed: JOBS });
  const closed = worker.close();
  try {
    await Promise.all([add("waiting", JOBS), add("delayed", JOBS, HOUR_MS)]);
    await queue.schedule("kept", { cron: "0 0 1 1 *" }, "");
    await db.put(["states", "failed", "record"], "kept");
    const counts = { waiting: JOBS, delayed: JOBS, active: 3, failed: JOBS };
    for (const state of Object.keys(counts) as JobState[]) {
      assert.is(await queue.discardAll(state), counts[state]);
      counts[state] = 0;
      assert.equal([await queue.counts(), await queue.discardAll(state)], [counts, 0]);
    }
  } finally {
    release.open();
  }
  await closed;
  assert.is(finishes.filter((text) => text.includes("JobLost")).length, 3);
  assert.is(await db.count({ prefix: ["states"] }), 2);
  assert.match(await refusalOf(() => queue.discardAll(undefined as never)), /InvalidArgument state/);
});

each("beside a worker, each job either runs or is discarded", async (db) => {
  const queue = db.text.queue("race");
  await queue.addMany(upTo(JOBS).map(() => ({ value: "" })));
  let runs = 0;
  const worker = queue.work(() => runs++, { concurrency: 2 });
  await eventually("a job runs", () => runs > 0);
  const discarded = await queue.discardAll("waiting");
  await reaches(queue);
  await worker.close();
  assert.is(runs + discarded, JOBS);
});

test.run();
