/**
 * A queue and a program's records under one prefix, in each place.
 *
 * @variants PLACE=directory,memory,librocksdb,cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KeyPart } from "../../../src/format/codec/index.js";
import type { Client } from "../../../src/open/index.js";
import { gate, HOUR_MS, inEachPlace, NONE, reaches, refusalOf, upTo } from "./support.js";

const { each } = inEachPlace();
const AS_PROGRAM = { internalKeys: undefined };
const OBJECT_ID = "65a1b2c3d4e5f60718293a4b";
/** One in 16 random ids begins as a stamp does. */
const RANDOM_ID = "05a1b2c3d4e5f60718293a4b";

/** In key order. Most lie within a section of the queue. */
const recordsOf = (name: string): KeyPart[][] =>
  [
    ["a"],
    ["failed", "123"],
    ["failed", OBJECT_ID],
    ["failed", 7],
    ["job-key", "own"],
    ["lease", "42"],
    ["waiting", 7],
    ["waiting", 7, OBJECT_ID],
    ["waiting", 7, "x"],
    ["waiting", Date.now() + HOUR_MS / 2, "between the jobs"],
    [1],
  ].map((rest) => [name, ...rest]);

/** Stores the records, a schedule, and jobs in all states. */
async function fill(db: Client, name: string) {
  const [records, queue, held] = [recordsOf(name), db.json.queue(name), gate()];
  await db.json.batchPut(records.map((key) => ({ key, value: "record" })));
  await queue.schedule("yearly", { cron: "0 0 1 1 *" }, 0);
  await queue.add("fails");
  await queue.add("runs", { key: "r" });
  await Promise.all(upTo(300).map((i) => queue.add(i)));
  await queue.add("later", { delayMs: HOUR_MS, key: "k" });
  const worker = queue.work(({ value }) => (value === "fails" ? Promise.reject(new Error("no")) : held.opened), {
    attempts: 1,
  });
  await reaches(queue, { waiting: 300, delayed: 1, active: 1, failed: 1 });
  const stop = (): Promise<void> => {
    const closed = worker.close();
    held.open();
    return closed;
  };
  return { queue, records, [Symbol.asyncDispose]: stop };
}

const keysOf = async (scan: { toArray(): Promise<{ key: unknown }[]> }) => (await scan.toArray()).map(({ key }) => key);

each(
  "scans, counts and checksums have the records, and no key of a queue or lock",
  async (db) => {
    await using filled = await fill(db, "read");
    await using _lock = await db.lock("read");
    const { records } = filled;
    const range = { prefix: ["read"] };
    using snapshot = await db.snapshot();
    await using txn = await db.begin({ isolation: "serializable" });
    for (const reads of [db, snapshot, txn]) {
      for (const how of [{}, { keyOnly: true }, { pageSize: 1 }]) {
        assert.equal(await keysOf(reads.scan(range, how)), records);
        assert.equal(await keysOf(reads.reverseScan(range, how)), records.toReversed());
      }
      for (const [i, after] of records.entries()) {
        assert.equal(await keysOf(reads.scan(range, { after, limit: 2 })), records.slice(i + 1, i + 3));
        assert.is(await reads.count({ ...range, limit: i }), i);
      }
      assert.equal([await reads.count(range), await reads.count({ prefix: ["read", "failed"] })], [records.length, 3]);
      assert.is(await reads.count({ prefix: ["rutile"] }), 0);
    }
    await filled.queue.add("own write", { txn, key: "new" });
    await filled.queue.cancel({ key: "k" }, { txn });
    assert.equal([await keysOf(txn.scan(range)), await txn.count(range)], [records, records.length]);
    await txn.rollback();

    const sums = async () => [await db.checksum(range), await db.checksum({ ...range, limit: 10 })];
    const withJobs = await sums();
    await filled.queue.clear();
    assert.equal([withJobs, withJobs[0]?.totalKvs], [await sums(), BigInt(records.length)]);
  },
  AS_PROGRAM,
);

each(
  "deleteRange leaves the jobs, and the queue leaves the records",
  async (db) => {
    await using filled = await fill(db, "gone");
    const { queue, records } = filled;
    const [range, counts] = [{ prefix: ["gone"] }, await queue.counts()];
    assert.equal([await queue.discard("123"), await queue.retry(OBJECT_ID)], [false, false]);
    await db.deleteRange({ ...range, limit: 7 });
    assert.equal(await keysOf(db.scan(range)), records.slice(7));
    await db.transaction((txn) => txn.deleteRange({ ...range, limit: 3 }));
    assert.equal(await keysOf(db.scan(range)), records.slice(10));
    await db.deleteRange(range);
    assert.equal([await db.count(range), await queue.counts(), (await queue.schedules()).length], [0, counts, 1]);
  },
  AS_PROGRAM,
);

each("clear() deletes jobs, their keys and schedules, and nothing else", async (db) => {
  const nested = db.json.queue(["clear", "failed"]);
  const filled = await fill(db, "clear");
  const { queue, records } = filled;
  const id = await nested.add(1);
  await queue.clear();
  assert.equal([await queue.counts(), await queue.schedules()], [NONE, []]);
  await filled[Symbol.asyncDispose]();
  assert.ok(await nested.cancel(id));
  assert.equal(await keysOf(db.scan({ prefix: ["clear"] })), records);
  assert.match(await refusalOf(() => queue.clear({ limit: 1 } as object)), "InvalidArgument");
});

each(
  "a watch reports only records",
  async (db) => {
    const range = { prefix: ["seen"] };
    await using live = db.watch(range);
    await using filled = await fill(db, "seen");
    await using initial = db.watch(range, { initial: true });
    await filled.queue.clear();
    // It has the shape of a job's key, but not the value of a job.
    const last = ["seen", "failed", "0".repeat(24)];
    await db.put(last, "record");
    for (const watch of [live, initial])
      for (const key of [...filled.records, last]) assert.equal((await watch.next()).value?.key, key);
    assert.equal(await keysOf(db.scan({ prefix: last, keyOnly: true })), [last]);
  },
  AS_PROGRAM,
);

each(
  "no record is hidden because it resembles a pair of a queue",
  async (db) => {
    const records: [KeyPart[], object][] = [
      [["failed", RANDOM_ID], { attempts: 3, id: RANDOM_ID, error: "bounced" }],
      [["failed", OBJECT_ID], { id: OBJECT_ID, attempts: 3, to: "ada" }],
      [["job-key", "k"], { job: RANDOM_ID }],
      [["job-schedule", "s"], { cron: "0 3 * * *", timeZone: "UTC" }],
      [["waiting", 5, RANDOM_ID], { id: RANDOM_ID, attempts: 0, value: 1 }],
    ];
    for (const [name, view] of Object.entries({ likeJson: db.json, likeValues: db.values })) {
      const pairs = records.map(([rest, value]) => ({ key: [name, ...rest], value }));
      await view.batchPut(pairs);
      assert.equal(await view.scan({ prefix: [name] }).toArray(), pairs);
      assert.is(await view.count({ prefix: [name] }), pairs.length);
    }
    // As the views of 0.7.0 stored such records.
    await db.put(["old", "failed", RANDOM_ID], `{"id":"${RANDOM_ID}","attempts":3,"to":"ada"}\n`);
    await db.put(["old", "job-schedule", "s"], '{"cron":"0 3 * * *"}\n');
    await db.put(["old", "waiting", 5, OBJECT_ID], `{"id":"${OBJECT_ID}","attempts":0}\n1`);
    const old = await db.json.scan({ prefix: ["old"] }).toArray();
    assert.is(old.length, 3);
    for (const { key, value } of old) assert.ok((await db.json.compareAndSwap(key, value, 1)).swapped);
  },
  AS_PROGRAM,
);

each(
  "a view refuses to read a job, which it would write back as a record",
  async (db) => {
    const queue = db.queue("rewritten");
    for (const value of ["1", ""]) {
      const id = await queue.add(value);
      await using _worker = queue.work(() => Promise.reject(new Error("no")), { attempts: 1 });
      await reaches(queue, { failed: 1 });
      for (const view of [db.json, db.values])
        assert.match(await refusalOf(() => view.get(["rewritten", "failed", id])), /Undecodable.*internalKeys/s);
      assert.ok(await queue.discard(id));
    }
  },
  AS_PROGRAM,
);

each(
  "a queue neither lists nor changes a record whose key has the shape of its own",
  async (db) => {
    const keys = [
      ["failed", RANDOM_ID],
      ["job-key", "k"],
      ["job-schedule", "s"],
      ["lease", RANDOM_ID.slice(0, 16)],
      ["waiting", 5, RANDOM_ID],
    ].map((rest) => ["shape", ...rest]);
    await db.json.batchPut(keys.map((key) => ({ key, value: "record" })));
    const queue = db.json.queue("shape");
    assert.equal([(await queue.counts()).failed, await queue.failed(), await queue.schedules()], [0, [], []]);
    assert.equal([await queue.discard(RANDOM_ID), await queue.unschedule("s")], [false, false]);
    for (const call of [() => queue.add(1, { key: "k" }), () => queue.schedule("s", { cron: "0 0 1 1 *" }, 1)])
      assert.match(await refusalOf(call), /InvalidArgument the queue needs the key \["shape"/);
    await queue.add(1);
    const ran = gate();
    const worker = queue.work(ran.open);
    await ran.opened;
    await worker.close();
    await queue.clear();
    assert.equal(
      await db.json.batchGet(keys),
      keys.map(() => "record"),
    );
  },
  AS_PROGRAM,
);

each(
  "a serializable transaction conflicts with the records of its range, and not with the jobs",
  async (db) => {
    const range = { prefix: ["serial"] };
    const beside = (write: () => Promise<unknown>) =>
      db.transaction(
        async (txn) => {
          await Promise.all([txn.scan(range).toArray(), txn.count(range)]);
          await write();
          await txn.put("serial sum", "1");
        },
        { isolation: "serializable", retry: 0 },
      );
    await beside(() => db.queue("serial").add("1", { key: "k" }));
    assert.match(await refusalOf(() => beside(() => db.put(["serial", 1], "1"))), "WriteConflict");
  },
  AS_PROGRAM,
);

each("clear() deletes the jobs that a worker keeps retrying", async (db) => {
  const queue = db.json.queue("retried");
  const how = { concurrency: 8, attempts: 1e6, backoffMs: 1, backoffMaxMs: 1 };
  let ran = gate();
  await using _worker = queue.work(() => {
    ran.open();
    throw new Error("again");
  }, how);
  for (const _ of upTo(5)) {
    await Promise.all(upTo(8).map((i) => queue.add(i)));
    ran = gate();
    await ran.opened;
    await queue.clear();
    assert.equal(await queue.counts(), NONE);
  }
});

test.run();
