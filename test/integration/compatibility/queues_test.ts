/**
 * Workers and clients of the last release share a queue with jobs that have priorities.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type Job, open } from "../../../src/open/index.js";
import { NO_DEADLINES, PATIENT } from "../../support/client/cluster.js";
import { LAST_RELEASE, openOf, programOf } from "../../support/procedures/old_builds.js";
import { setUp } from "../../support/set_up.js";
import { startTxnCluster } from "../../support/txn/cluster.js";
import { HOUR_MS, nowMsOf, reaches, upTo } from "../queue/support.js";

const OPTIONS = { ...PATIENT, ...NO_DEADLINES };
const program = await programOf(LAST_RELEASE);
const withOld = program === undefined ? test.skip : test;
let started: Awaited<ReturnType<typeof startTxnCluster>>;
let [old, db]: Client[] = [];

setUp(test, async () => {
  started = await startTxnCluster();
  const { pdEndpoints } = started.cluster;
  old = await (program ? await openOf(program) : open)(pdEndpoints, OPTIONS);
  db = await open(pdEndpoints, { ...OPTIONS, internalKeys: true });
});
test.after(() => Promise.all([old?.close(), db?.close()]).then(started.stop));

withOld(
  "an old worker alone runs every job, urgent ones first and none early, and an old client finds them",
  async () => {
    assert.ok(old && db);
    const [queue, oldQueue] = [db.text.queue("alone"), old.text.queue("alone")];
    const at = (await nowMsOf(db)) + 1500;
    const ids = await queue.addMany([
      { value: "plain" },
      { value: "low", priority: 1, key: "low" },
      { value: "high", priority: 9 },
      { value: "delayed", priority: 9, at },
      { value: "cancelled", priority: 9, delayMs: HOUR_MS, key: "cancelled" },
    ]);
    assert.is(await oldQueue.add("again", { key: "low" }), ids[1]);
    assert.is((await oldQueue.get(`${ids[2]}`))?.value, "high");
    assert.ok(await oldQueue.cancel({ key: "cancelled" }));
    const seen: string[] = [];
    const worker = oldQueue.work(({ value }) => seen.push(value === "delayed" && Date.now() < at ? "early" : value));
    await reaches(queue);
    await worker.close();
    // Where the delayed job comes depends on when it falls due.
    assert.equal([seen.filter((value) => value !== "delayed"), seen.length], [["high", "low", "plain"], 4]);
    await queue.clear();
    assert.is(await db.count({ prefix: ["alone"] }), 0);
  },
);

withOld("workers of both versions run each attempt once", async () => {
  assert.ok(old && db);
  const queue = db.json.queue<number>("both");
  const runs: string[] = [];
  const handler = ({ attempt, value }: Job<number>): void => {
    runs.push(`${value} ${attempt}`);
    if (attempt < 3) throw new Error("as planned");
  };
  const options = { concurrency: 4, backoffMs: 20 };
  const workers = [old, db, old, db].map(({ json }) => json.queue<number>("both").work(handler, options));
  for (const first of upTo(10)) {
    const values = upTo(20).map((i) => 20 * first + i);
    await queue.addMany(
      values.map((value) => ({
        value,
        priority: value % 3,
        delayMs: value % 5,
        key: value % 2 ? `${value}` : undefined,
      })),
    );
  }
  await reaches(queue);
  await Promise.all(workers.map((worker) => worker.close()));
  assert.equal(
    runs.sort(),
    upTo(200)
      .flatMap((value) => [1, 2, 3].map((attempt) => `${value} ${attempt}`))
      .sort(),
  );
  assert.is(await db.count({ prefix: ["both", "job-key"] }), 0);
});

test.run();
