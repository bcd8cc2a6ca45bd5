/**
 * How runs end: by an error, by their time limit, or by a close. And what they see of their context.
 *
 * @variants PLACE=directory,memory,librocksdb,cluster
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { runInNewContext } from "node:vm";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Job, UnrecoverableError } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { gate, HOUR_MS, inEachPlace, NONE, reaches, refusalOf, upTo } from "./support.js";

const { each, place } = inEachPlace();

each("a failed job keeps the name, the causes and the stack of its error, within bounds", async (db) => {
  const refused = Object.assign(new Error("connect ECONNREFUSED ::1:80"), { headers: "secret" });
  const circle = new Error("round");
  circle.cause = circle;
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const thrown: [unknown, string, string?][] = [
    [
      new TypeError("fetch failed", { cause: new AggregateError([refused]) }),
      "fetch failed: AggregateError: connect ECONNREFUSED ::1:80",
      "TypeError",
    ],
    [new RangeError(), "RangeError", "RangeError"],
    [{ status: 503 }, "{ status: 503 }"],
    ["", "''"],
    [undefined, "undefined"],
    [circle, "round", "Error"],
    [new Error("send: no route", { cause: new Error("no route") }), "send: no route", "Error"],
    [runInNewContext('new SyntaxError("elsewhere")'), "elsewhere", "SyntaxError"],
    [new Error(`${"x".repeat(1999)}😀${"y".repeat(1e6)}`), `${"x".repeat(1999)}\ufffd`, "Error"],
    [proxy, "an error without a message"],
  ];
  const queue = db.json.queue<number>("errors");
  for (const i of thrown.keys()) await queue.add(i);
  queue.work(({ value }) => Promise.reject(thrown[value]?.[0]), { attempts: 1 });
  await reaches(queue, { failed: thrown.length });
  const failed = await queue.failed();
  assert.equal(
    failed.map(({ error, errorName }) => [error, errorName]),
    thrown.map(([, error, name]) => [error, name]),
  );
  assert.match(`${failed[0]?.stack}`, /^TypeError: fetch failed\n +at .*runs_test.*\ncaused by Error: connect/s);
  assert.not.match(`${failed[0]?.stack}`, "secret");
  assert.ok(failed.every(({ stack = "" }) => stack.length < 8200));
});

each("a handler fails its job for good, also from inside a transaction", async (db) => {
  const queue = db.queue("final");
  await queue.add("");
  queue.work(() => db.transaction(() => Promise.reject(new UnrecoverableError("no such user"))));
  await reaches(queue, { failed: 1 });
  const [job] = await queue.failed();
  assert.equal([job?.attempts, job?.error, job?.errorName], [1, "no such user", "UnrecoverableError"]);
});

each("a run that lasts too long is aborted, counts, frees its slot, and can finish nothing", async (db) => {
  const queue = db.text.queue("slow");
  await Promise.all([queue.add("hangs"), queue.add("quick")]);
  const hanging: Job<string>[] = [];
  const worker = queue.work((job) => job.value === "hangs" && new Promise(() => hanging.push(job)), {
    jobTimeoutMs: 50,
    attempts: 2,
    backoffMs: 0,
  });
  await reaches(queue, { failed: 1 });
  await worker.close();
  assert.equal(
    hanging.map(({ attempt, signal }) => `${attempt} ${signal.reason.code}`),
    ["1 RUTILE:Client:Timeout", "2 RUTILE:Client:Timeout"],
  );
  assert.match(`${(await queue.failed())[0]?.error}`, "longer than jobTimeoutMs (50)");
  assert.match(await refusalOf(() => db.transaction((txn) => (hanging[1] as Job<string>).finish(txn))), "JobLost");
});

each("each job sees the AsyncLocalStorage of work(), and none of another job or of its add", async (db) => {
  const storage = new AsyncLocalStorage<string>();
  const queue = db.json.queue<number>("context");
  const seen: unknown[] = [];
  const handler = async ({ value }: Job<number>): Promise<void> => {
    seen.push(storage.getStore());
    storage.enterWith(`job ${value}`);
    await db.timestamp();
    if (storage.getStore() !== `job ${value}`) seen.push("it has lost its own");
  };
  storage.run("work", () => queue.work(handler, { concurrency: 2 }));
  await storage.run("add", () => Promise.all(upTo(6).map((i) => queue.add(i))));
  await reaches(queue);
  assert.equal(seen, Array(6).fill("work"));
});

if (place.name !== "memory") {
  each(
    "close() hands back the jobs that obey their signal, with their attempts",
    async (db) => {
      const queue = db.text.queue("back");
      await Promise.all(["throws", "returns", "finishes"].map((key) => queue.add(key, { key })));
      let runs = 0;
      const handler = async ({ finish, signal, value }: Job<string>): Promise<void> => {
        if (value === "finishes") await db.transaction(finish);
        runs++;
        await once(signal, "abort");
        if (value === "throws") signal.throwIfAborted();
      };
      queue.work(handler, { concurrency: 3, attempts: 1, leaseMs: HOUR_MS });
      await eventually("all run", () => runs === 3);
      await db.close();
      await using again = await place.open();
      const left = await again.text.queue("back").list({ state: "waiting" });
      assert.equal(
        left.map(({ attempts, error, key }) => [key, attempts, error]),
        [
          ["throws", 0, undefined],
          ["returns", 0, undefined],
        ],
      );
      assert.equal(await again.queue("back").counts(), { ...NONE, waiting: 2 });
    },
    { closeTimeoutMs: 20 },
  );
}

each("a worker that closes begins no job that it has just claimed", async (db) => {
  const queue = db.json.queue("last");
  await Promise.all(upTo(3).map((i) => queue.add(i)));
  const { open, opened } = gate();
  const worker = queue.work(() => void worker.close().then(open), { concurrency: 3 });
  await opened;
  assert.equal(
    (await queue.list({ state: "waiting" })).map(({ attempts }) => attempts),
    [0, 0],
  );
});

test.run();
