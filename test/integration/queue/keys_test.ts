/**
 * Jobs with keys and times, lists, and queues inside of queues, in each place.
 *
 * @variants PLACE=directory,memory,librocksdb,cluster
 */
import { readFileSync } from "node:fs";
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { PessimisticLocks } from "../../../src/client/txn/pessimistic/locks.js";
import type { JobState, KeyPart, Queue, Transaction } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { gate, HOUR_MS, inEachPlace, NONE, nowMsOf, reaches, refusalOf, upTo } from "./support.js";

const { each, reopen } = inEachPlace();
const LATER = { delayMs: HOUR_MS };

async function valuesIn<V>(queue: Queue<V>, state: JobState): Promise<(V | undefined)[]> {
  return (await queue.list({ state })).map(({ value }) => value);
}

each("a key has one job while that waits or runs, however many add it", async (db) => {
  await using other = await reopen(db);
  const queue = db.json.queue<number>("one");
  const adds = upTo(20).map((i) => (i % 2 ? other : db).json.queue("one").add(i, { key: "k" }));
  const [id, ...rest] = new Set(await Promise.all(adds));
  assert.equal([rest, await queue.counts()], [[], { ...NONE, waiting: 1 }]);
  const { open, opened } = gate();
  const keys: unknown[] = [];
  const worker = queue.work(({ key }) => keys.push(key) && opened);
  await reaches(queue, { active: 1 });
  assert.equal([await queue.add(1, { key: "k" }), await queue.cancel({ key: "k" })], [id, false]);
  open();
  await reaches(queue);
  assert.is.not(await queue.add(2, { key: "k" }), id);
  await reaches(queue);
  await worker.close();
  assert.equal([keys, await db.count({ prefix: ["one"] })], [["k", "k"], 0]);
});

each("the last replacement wins, and a job that runs loses its key and its retries", async (db) => {
  const queue = db.json.queue<number>("replace");
  await Promise.all(upTo(10).map((i) => queue.add(i, { key: "k", replace: true })));
  assert.equal(await valuesIn(queue, "waiting"), [9]);
  const { open, opened } = gate();
  queue.work(() => opened.then(() => Promise.reject(new Error("no"))), { backoffMs: HOUR_MS });
  await reaches(queue, { active: 1 });
  const id = await queue.add(10, { key: "k", replace: true, ...LATER });
  open();
  await reaches(queue, { delayed: 1 });
  assert.equal([(await queue.get({ key: "k" }))?.id, await queue.cancel({ key: "k" })], [id, true]);
  assert.equal([await valuesIn(queue, "delayed"), await queue.cancel({ key: "k" })], [[], false]);
});

each("a key lasts through a back-off, is free after a failure, and comes back with a retry", async (db) => {
  const queue = db.text.queue("failing");
  const id = await queue.add("a", { key: "k" });
  const fail = () => Promise.reject(new Error("no"));
  const patient = queue.work(fail, { backoffMs: HOUR_MS });
  await reaches(queue, { delayed: 1 });
  await patient.close();
  assert.equal([await queue.add("b", { key: "k" }), await queue.cancel(id)], [id, true]);
  const worker = queue.work(fail, { attempts: 1 });
  const ids = [];
  for (const failed of [1, 2]) {
    ids.push(await queue.add("c", { key: "k" }));
    await reaches(queue, { failed });
  }
  await worker.close();
  for (const each of ids) await queue.retry(each);
  assert.equal(
    (await queue.list({ state: "waiting" })).map(({ key }) => key),
    ["k", undefined],
  );
});

each("keys, replacements and cancellations count only with their transaction", async (db) => {
  const queue = db.text.queue("within");
  for (const pessimistic of [false, true]) {
    const kept = await queue.add("kept", { key: "k", ...LATER });
    const undone = await db.begin({ pessimistic });
    assert.ok(await queue.cancel({ id: kept }, { txn: undone }));
    await undone.rollback();
    await db.transaction(
      async (txn) => {
        const twice = await Promise.all(upTo(2).map(() => queue.add("new", { txn, key: "n", ...LATER })));
        assert.is(twice[0], twice[1]);
        await queue.add("gone", { txn, key: "g", ...LATER });
        await sleep(120);
        assert.ok(await queue.cancel({ key: "g" }, { txn }));
      },
      { pessimistic },
    );
    assert.equal(await valuesIn(queue, "delayed"), ["kept", "new"]);
    assert.equal([await queue.cancel({ key: "n" }), await queue.cancel(kept)], [true, true]);
    assert.is(await db.count({ prefix: ["within"] }), 0);
  }
});

each("a handler that finishes its job adds the next with the same key", async (db) => {
  const queue = db.json.queue<number>("chain");
  const seen: number[] = [];
  queue.work((job) =>
    db
      .transaction(async (txn) => {
        await job.finish(txn);
        if (job.value < 3) await queue.add(job.value + 1, { key: "k", txn });
      })
      .then(() => seen.push(job.value)),
  );
  await queue.add(0, { key: "k" });
  await eventually("the chain", () => seen.length === 4);
  await eventually("no key is left", async () => (await db.count({ prefix: ["chain"] })) === 0);
  assert.equal(seen, upTo(4));
});

each("a delay counts from the commit, and `at` is kept to the millisecond", async (db) => {
  const queue = db.text.queue("times");
  const committedMs = await db.transaction(async (txn) => {
    await sleep(150);
    await queue.add("delay", { txn, ...LATER });
    await sleep(150);
    return nowMsOf(db);
  });
  const at = new Date("2999-01-01T00:00:00.123Z");
  await queue.add("at", { at });
  await queue.add("past", { at: -1 });
  const [delay, timed] = await queue.list({ state: "delayed" });
  assert.ok(Number(delay?.dueAt) >= committedMs + HOUR_MS);
  assert.equal([timed?.dueAt, await valuesIn(queue, "waiting")], [at, ["past"]]);
});

each("pages go on behind a job, also if that has gone, and in another client", async (db) => {
  await using other = await reopen(db);
  const queue = db.json.queue<number>("pages");
  const at = Date.now() + HOUR_MS;
  for (const i of upTo(9).reverse()) await queue.add(i, { at: at + i });
  const first = await queue.list({ state: "delayed", limit: 4 });
  const next = { state: "delayed", limit: 3, after: first.at(-1)?.id } as const;
  const elsewhere = await other.json.queue("pages").list(next);
  await queue.cancel(next.after as string);
  const pages = [first, elsewhere, await queue.list(next)];
  assert.equal(
    pages.map((page) => page.map(({ value }) => value)),
    [
      [0, 1, 2, 3],
      [4, 5, 6],
      [4, 5, 6],
    ],
  );
  assert.equal(await queue.counts({ limit: 5 }), { ...NONE, delayed: 5 });

  const ids = await Promise.all(upTo(3).map((i) => queue.add(i)));
  const { open, opened } = gate();
  queue.work(() => opened, { concurrency: 3 });
  await reaches(queue, { delayed: 8, active: 3 });
  const active = await queue.list({ state: "active", after: ids[0] });
  assert.equal(
    active.map(({ id }) => id),
    ids.slice(1),
  );
  assert.equal([(await queue.get(ids[0] as string))?.state, await queue.get("none")], ["active", undefined]);
  open();
});

each("a queue whose name continues another's keeps its jobs to itself", async (db) => {
  const names = [["failed"], ["failed", "2024"], ["lease"], ["waiting", 5], ["bell", 5], ["job-schedule"]];
  const inner = names.map((rest) => db.text.queue(["outer", ...rest]));
  for (const queue of inner) {
    await queue.add("fails");
    const worker = queue.work(() => Promise.reject(new Error("no")), { attempts: 1 });
    await reaches(queue, { failed: 1 });
    await worker.close();
    await db.transaction((txn) => Promise.all(upTo(300).map(() => queue.add("inner", { txn }))));
  }
  const outer = db.text.queue("outer");
  assert.equal([await outer.counts(), await outer.failed(), await outer.schedules()], [NONE, [], []]);
  await outer.add("own");
  assert.equal(await valuesIn(outer, "waiting"), ["own"]);
  const seen: string[] = [];
  outer.work(({ value }) => seen.push(value));
  await reaches(outer);
  assert.equal(seen, ["own"]);
  for (const queue of inner) assert.equal(await queue.counts(), { ...NONE, waiting: 300, failed: 1 });
});

each("each view scans and watches past the records of its queues and locks", async (db) => {
  for (const [name, view] of Object.entries({ json: db.json, values: db.values })) {
    const queue = view.queue([name]);
    const changes = view.watch({ prefix: [name, "waiting"] });
    const id = await queue.add({ to: "ada" }, { key: "k" });
    await queue.schedule("s", { cron: "0 0 1 1 *" }, [1]);
    await using _ = await view.lock(name);
    const job = { id, attempts: 0, key: "k", value: { to: "ada" } };
    assert.equal((await changes.next()).value?.value, job);
    const values = (await view.scan({ prefix: [name] }).toArray()).map(({ value }) => Object(value));
    assert.equal([values[0].job, values[1].value, values[2]], [id, [1], job]);
    assert.is((await view.scan({ prefix: ["rutile"] }).toArray()).length, 2);
    await db.put([name, "waiting", 1, "x"], "{\nno job");
    assert.match(await refusalOf(() => view.get([name, "waiting", 1, "x"])), "Undecodable");
  }
});

each("a view writes back what it has scanned, and all queues and locks stay as they are", async (db) => {
  await db.json.queue(["back", "json"]).add({ to: "ada" }, { key: "k" });
  await db.values.queue(["back", "values"]).add(Uint8Array.of(1, 2));
  for (const text of ["no JSON", "1.0", ""]) await db.text.queue(["back", "text"]).add(text);
  await db.json.queue(["back", "json"]).schedule("s", { cron: "0 0 1 1 *" }, [1]);
  await using _ = await db.lock("back", { ttlSeconds: 3600 });
  for (const range of [{ prefix: ["back"] }, { prefix: ["rutile"] }]) {
    const read = async () => (await db.scan(range).toArray()).map(({ value }) => Buffer.from(value).toString("latin1"));
    const stored = await read();
    for (const view of [db.json, db.values]) {
      const pairs = await view.scan(range).toArray();
      const ways = [
        () => view.batchPut(pairs),
        () => Promise.all(pairs.map(({ key, value }) => view.put(key, value))),
        () => view.transaction((txn) => Promise.all(pairs.map(({ key, value }) => txn.put(key, value)))),
        () =>
          Promise.all(
            pairs.map(async ({ key, value }) => assert.ok((await view.compareAndSwap(key, value, value)).swapped)),
          ),
      ];
      for (const write of ways) {
        await write();
        assert.equal(await read(), stored, String(write));
      }
    }
  }
  for await (const { key, value } of db.json.scan({ prefix: ["back", "json"] }))
    await db.json.put(key, { version: 2, ...Object(value) });
  assert.equal((await db.json.queue(["back", "json"]).get({ key: "k" }))?.value, { to: "ada" });
});

each("deleteRange leaves held locks, and does not count them for its limit", async (db) => {
  await using lock = await db.lock("spared");
  const range = { start: ["rutile"], end: ["rutile0", 9] };
  for (const remove of [
    (limit: number) => db.deleteRange({ ...range, limit }),
    (limit: number) => db.transaction((txn) => txn.deleteRange({ ...range, limit })),
  ]) {
    await db.batchPut(upTo(3).map((i) => ({ key: ["rutile0", i], value: "" })));
    await remove(2);
    assert.is(await db.count({ prefix: ["rutile0"] }), 1);
    await remove(Infinity);
    assert.equal([await db.count({ prefix: ["rutile0"] }), await db.count(range)], [0, 2]);
    await db.transaction((txn) => txn.put("guarded", ""), { lock });
  }
});

each("a replaced job whose worker has died does not run again", async (db) => {
  const queue = db.text.queue("dead");
  const [worker, id] = ["0".repeat(16), "0".repeat(24)];
  await db.put(["dead", "lease", worker], '{"untilMs":1,"firstClaim":0}');
  await db.put(["dead", "active", worker, 0], `{"id":"${id}","attempts":1,"key":"k"}\nold`);
  await db.put(["dead", "job-key", "k"], `{"job":"${id}","dueMs":0,"place":"${id}"}`);
  await queue.add("next", { key: "k", replace: true });
  assert.ok(await queue.cancel({ key: "k" }));
  const seen: string[] = [];
  queue.work(({ value }) => seen.push(value));
  await reaches(queue);
  assert.equal(seen, []);
});

each("the longest delay is listed with a valid date", async (db) => {
  const queue = db.text.queue("never");
  await queue.add("", { delayMs: Number.MAX_SAFE_INTEGER });
  assert.match(`${(await queue.list({ state: "delayed" }))[0]?.dueAt?.toJSON()}`, "+275760");
});

each("keys, schedules and errors are read, and written, as the fixture has them", async (db) => {
  const pairs: [KeyPart[], string][] = JSON.parse(readFileSync("test/fixtures/queue/keys_and_schedules.json", "utf8"));
  for (const [key, value] of pairs) await db.put(key, value);
  const queue = db.json.queue("kept");
  assert.equal(await queue.counts(), { waiting: 0, delayed: 1, active: 1, failed: 1 });
  assert.is((await queue.get({ key: "digest/7" }))?.value, "delayed");
  const [{ error, errorName, schedule, stack } = assert.unreachable() as never] = await queue.failed();
  assert.equal([error, errorName, stack], ["no route", "TypeError", "TypeError: no route\n    at send"]);
  assert.equal(schedule, { name: "nightly", at: new Date("2023-11-14T02:00Z") });
  const seen: string[] = [];
  const worker = queue.work(({ schedule, value }) => seen.push(`${value} ${schedule?.at.toJSON()}`));
  await eventually("both have run", () => seen.length === 2);
  await worker.close();
  assert.equal(seen.sort(), ["active undefined", "report 2023-11-15T02:00:00.000Z"]);

  const id = await db.json.queue("fresh").add(1, { key: "k", at: 9e12 });
  await db.json.queue("fresh").schedule("s", { cron: "0 0 0 1 1 * 2100" }, 2);
  const [pointer, times, job] = await db.text.scan({ prefix: ["fresh"] }).toArray();
  assert.equal(pointer, {
    key: ["fresh", "job-key", "k"],
    value: `{"job":"${id}","dueMs":9000000000000,"place":"${job?.key[3]}"}`,
  });
  assert.equal(times, {
    key: ["fresh", "job-schedule", "s"],
    value: '{"cron":"0 0 0 1 1 * 2100","timeZone":"UTC","nextMs":4102444800000}\n2',
  });
  assert.is(job?.value, `{"id":"${id}","attempts":0,"key":"k","atMs":9000000000000}\n1`);
});

each("wrong keys, times and states are refused by name", async (db) => {
  const queue = db.json.queue("wrong");
  const calls: [string, () => unknown][] = [
    ["key: given the number", () => queue.add(1, { key: 7 as never })],
    ["key: given the string", () => queue.add(1, { key: "" })],
    ["key: given the string", () => queue.add(1, { key: "a\0b" })],
    ["key: given the string", () => queue.cancel({ key: "\ud800" })],
    ["replace: requires", () => queue.add(1, { replace: true })],
    ["at: given a Date", () => queue.add(1, { at: new Date("never") })],
    ["at: given the string", () => queue.add(1, { at: "tomorrow" as never })],
    ["at and delayMs", () => queue.add(1, { at: 1, delayMs: 1 })],
    ["the job: given undefined", () => queue.cancel(undefined as never)],
    ["the job: given an object", () => queue.get({} as never)],
    ["state: given undefined", () => queue.list({} as never)],
    ["state: given the string", () => queue.list({ state: "done" as never })],
    ["jobTimeoutMs: ", () => queue.work(() => {}, { jobTimeoutMs: 0 })],
  ];
  for (const [text, call] of calls) assert.match(await refusalOf(call), `InvalidArgument ${text}`);
  assert.equal([await queue.cancel("no id"), await queue.counts()], [false, NONE]);
});

each("a job whose key is held keeps its lease, and delays no other job", async (db) => {
  const queue = db.json.queue<string>("held");
  await queue.add("keyed", { key: "k" });
  const txn = await db.begin({ pessimistic: true });
  await queue.add("joined", { key: "k", txn });
  for (const value of ["a", "b"]) await queue.add(value);
  const ran: string[] = [];
  const worker = queue.work(({ value }) => ran.push(value), { leaseMs: 1000 });
  await reaches(queue, { active: 1 });
  const lease = async () => JSON.stringify(await db.json.scan({ prefix: ["held", "lease"] }).toArray());
  const before = await lease();
  await eventually("a renewal", async () => (await lease()) !== before);
  await txn.commit();
  await reaches(queue);
  await worker.close();
  assert.equal([ran, await db.count({ prefix: ["held"] })], [["keyed", "a", "b"], 0]);
});

each("a worker skips the jobs that an open transaction cancels, and runs them after its rollback", async (db) => {
  const queue = db.json.queue<number>("skipped");
  const ids = await Promise.all(upTo(20).map((i) => queue.add(i, i % 2 ? { key: `${i}` } : {})));
  const txn = await db.begin({ pessimistic: true });
  for (const id of ids) await queue.cancel(id, { txn });
  await queue.add(-1);
  const ran: number[] = [];
  const worker = queue.work(({ value }) => ran.push(value));
  await reaches(queue, { waiting: 20 });
  assert.equal(ran, [-1]);
  await txn.rollback();
  await reaches(queue);
  await worker.close();
  assert.is(ran.length, 21);
});

each(
  "a worker skips a job that an open transaction rewrites, and leaves only a short-lived lock on its key",
  async (db) => {
    const queue = db.json.queue<string>("rewritten");
    await queue.add("keyed", { key: "k" });
    const txn = await db.begin({ pessimistic: true });
    for await (const { key, value } of txn.scan({ prefix: ["rewritten", "waiting"] })) await txn.put(key, value);
    await queue.add("other");
    const locks = mock.method(PessimisticLocks.prototype, "lock");
    const ran: string[] = [];
    const worker = queue.work(({ value }) => ran.push(value), { concurrency: 2 });
    await eventually("the other job", async () => ran.length > 0);
    await txn.rollback();
    await reaches(queue);
    await worker.close();
    locks.mock.restore();
    assert.equal(ran, ["other", "keyed"]);
    assert.is(locks.mock.callCount(), 0, "the locks of a pessimistic transaction outlive a handler that exits by 20 s");
  },
);

each("other jobs run while transactions replace the jobs of many keys without a break", async (db) => {
  const queue = db.json.queue<"keyed" | "other">("many busy");
  const ran = { keyed: 0, other: 0 };
  const edit = async (i: number): Promise<void> => {
    const replace = (txn: Transaction) =>
      queue.add("keyed", { key: `${i % 16}`, replace: true, txn }).then(() => sleep(100));
    while (ran.other < 5) await db.transaction(replace, { pessimistic: true });
  };
  const edits = Promise.all(upTo(32).map(edit));
  await eventually("each key has a job", async () => (await queue.counts()).waiting === 16);
  const worker = queue.work(({ value }) => ran[value]++, { concurrency: 64 });
  for (const count of upTo(5))
    await queue.add("other").then(() => eventually("it runs", async () => ran.other > count));
  await edits;
  await worker.close();
});

each("a finish() whose transaction stays open delays no other job", async (db) => {
  const queue = db.json.queue<boolean>("finishing");
  for (const finishes of [true, false]) await queue.add(finishes);
  const txn = await db.begin({ pessimistic: true });
  const other = gate();
  const worker = queue.work((job) => (job.value ? job.finish(txn) : other.open()));
  await other.opened;
  await txn.commit();
  await reaches(queue);
  await worker.close();
});

each("a held key delays the recovery of no other job", async (db) => {
  const queue = db.json.queue<number>("orphans");
  const idOf = (i: number): string => `${i}`.padStart(24, "0");
  for (const [i, digit] of ["1", "1", "2"].entries()) {
    const dead = digit.padStart(16, "0");
    await db.json.put(["orphans", "lease", dead], { untilMs: 1, firstClaim: 0 });
    await db.put(["orphans", "active", dead, i], `${JSON.stringify({ id: idOf(i), attempts: 1, key: `${i}` })}\n${i}`);
    await db.json.put(["orphans", "job-key", `${i}`], { job: idOf(i), dueMs: 0, place: idOf(i) });
  }
  const txn = await db.begin({ pessimistic: true });
  assert.is(await queue.add(9, { key: "0", txn }), idOf(0));
  const ran: number[] = [];
  const worker = queue.work(({ value }) => ran.push(value));
  await reaches(queue, { active: 1 });
  await txn.rollback();
  await eventually("no key is left", async () => (await db.count({ prefix: ["orphans"] })) === 0);
  await worker.close();
  // A side task recovers job 1 and a round job 2, so either may be first.
  assert.equal([ran.slice(0, 2).sort(), ran.slice(2)], [[1, 2], [0]]);
});

each("a schedule whose key is held delays no other schedule", async (db) => {
  const queue = db.json.queue<string>("times");
  const txn = await db.begin({ pessimistic: true });
  await queue.cancel({ key: "k" }, { txn });
  await queue.schedule("a", { cron: "* * * * * *", key: "k" }, "a");
  await queue.schedule("b", { cron: "* * * * * *" }, "b");
  const ran = new Set<string>();
  const worker = queue.work(({ value }) => ran.add(value));
  await eventually("the other schedule", async () => ran.has("b"));
  await txn.rollback();
  await eventually("the schedule with the key", async () => ran.has("a"));
  await worker.close();
});

for (const replace of [false, true]) {
  each(`all jobs run while transactions ${replace ? "replace" : "add"} one without a break`, async (db) => {
    const queue = db.json.queue<"keyed" | "other">(`busy ${replace}`);
    const ran = { keyed: 0, other: 0 };
    const edit = async (): Promise<void> => {
      while (ran.keyed < 5 || ran.other < 20)
        await db.transaction((txn) => queue.add("keyed", { key: "k", replace, txn }).then(() => sleep(20)), {
          pessimistic: replace,
        });
    };
    const worker = queue.work(({ value }) => sleep(30).then(() => ran[value]++), { concurrency: 4 });
    await Promise.all([...upTo(4).map(edit), ...upTo(20).map(() => queue.add("other"))]);
    await worker.close();
  });
}

test.run();
