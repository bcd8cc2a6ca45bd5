/**
 * The calls of a queue, in each place where open() keeps keys.
 *
 * @variants PLACE=directory,memory,librocksdb,cluster
 */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Job, KeyPart } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { gate, HOUR_MS, inEachPlace, NONE, nowMsOf, reaches, refusalOf, upTo } from "./support.js";

const { each, place } = inEachPlace();
const LEASE = { leaseMs: HOUR_MS };

each(
  "jobs run in order, only if their transaction commits, and leave no key",
  async (db) => {
    const queue = db.json.queue<number>(["order", 1]);
    const [late, undone] = [await db.begin(), await db.text.begin({ pessimistic: true })];
    await queue.add(20, { txn: late });
    await queue.add(-1, { txn: undone });
    for (const i of upTo(20)) await queue.add(i);
    await undone.rollback();
    assert.equal(await queue.counts(), { ...NONE, waiting: 20 });
    const seen: number[] = [];
    const worker = queue.work(({ value }) => seen.push(value), { concurrency: 3 });
    await reaches(queue);
    await late.commit();
    await reaches(queue);
    await worker.close();
    assert.equal(seen, upTo(21));
    assert.is(await db.count({ prefix: ["order"] }), 0);
  },
  { isolation: "serializable" },
);

each(
  "adds, claims, outcomes and recovered jobs keep within a lowered txnBytesMax",
  async (db) => {
    const queue = db.text.queue("small");
    const text = "x".repeat(600);
    await Promise.all(upTo(12).map(() => queue.add(text)));
    // This one fits into a transaction, but not together with its claim and a lease.
    await queue.add("x".repeat(3800));
    for (const i of upTo(8)) {
      const head = JSON.stringify({ id: `${i}`.padStart(24, "0"), attempts: 1 });
      await db.put(["small", "active", "0".repeat(16), i], `${head}\n${text}`);
    }
    await db.json.put(["small", "lease", "0".repeat(16)], { untilMs: 1, firstClaim: 0 });
    const commitBytes = new Map<bigint, number>();
    const changes = db.watch({ prefix: ["small"] });
    await changes.ready;
    const fail = ({ attempt }: Job<string>) => attempt === 3 || Promise.reject("not yet");
    queue.work(fail, { concurrency: 64, backoffMs: 0, ...LEASE });
    await reaches(queue);
    await db.put(["small", "end"], "");
    for await (const { timestamp, value } of changes) {
      if (value?.length === 0) break;
      commitBytes.set(timestamp, (commitBytes.get(timestamp) ?? 0) + (value?.length ?? 0));
    }
    assert.ok(Math.max(...commitBytes.values()) <= 4096);
  },
  { txnBytesMax: 4096 },
);

each(
  "a job that a worker has read ahead does not run once it is gone",
  async (db) => {
    const queue = db.json.queue<number>("ahead");
    await Promise.all(upTo(12).map((i) => queue.add(i)));
    const pairs = await db.scan({ prefix: ["ahead", "waiting"] }).toArray();
    const seen: number[] = [];
    queue.work(async ({ value }) => {
      seen.push(value);
      if (value % 3 === 1) await db.delete(pairs[value + 1]?.key as KeyPart[]);
    }, LEASE);
    await reaches(queue);
    assert.equal(seen, [0, 1, 3, 4, 6, 7, 9, 10]);
  },
  { assertions: "off" },
);

each("a job waits for its delay and its back-off, fails, and can be tried again", async (db) => {
  const queue = db.text.queue("retries");
  const nowMs = () => nowMsOf(db);
  const times = [await nowMs()];
  const id = await queue.add("soon", { delayMs: 100 });
  await queue.add("next year", { delayMs: 9000 * HOUR_MS });
  const attempts: number[] = [];
  queue.work(
    async ({ attempt }) => {
      times.push(await nowMs());
      if (attempts.push(attempt) <= 3) throw new Error(`run ${attempt}`);
    },
    { attempts: 3, backoffMs: 200 },
  );
  await reaches(queue, { delayed: 1, failed: 1 });
  for (const i of upTo(3)) assert.ok(Number(times[i + 1]) - Number(times[i]) >= 100 * 2 ** i, `${times}`);
  const [job] = await queue.failed();
  assert.equal([job?.id, job?.value, job?.attempts, job?.error], [id, "soon", 3, "run 3"]);
  assert.equal([await queue.retry(id), await queue.retry(id)], [true, false]);
  await reaches(queue, { delayed: 1 });
  assert.equal(attempts, [1, 2, 3, 1]);
});

each("what cannot be decoded fails at once, and holds nothing up", async (db) => {
  const id = await db.queue("poison").add(Uint8Array.of(0xff, 0x0a));
  await db.put(["poison", "waiting", 1, "0".repeat(24)], `{"id":"${"0".repeat(24)}","attempts":?\n`);
  const queue = db.json.queue("poison");
  await queue.add(null);
  const seen: unknown[] = [];
  queue.work(({ value }) => seen.push(value));
  await reaches(queue, { failed: 2 });
  assert.equal(seen, [null]);
  const first = await queue.failed({ limit: 1 });
  assert.equal(
    first.map(({ attempts, bytes, value }) => [attempts, [...bytes], value]),
    [[1, [0xff, 0x0a], undefined]],
  );
  assert.equal(
    (await queue.failed({ after: id })).map(({ error }) => error),
    ["the stored value is not a job"],
  );
  assert.equal([await queue.discard(id), await queue.discard(id)], [true, false]);
});

each("workers share the jobs, and each stays within its concurrency", async (db) => {
  const queue = db.json.queue<number>("shared");
  await db.transaction((txn) => Promise.all(upTo(300).map((i) => queue.add(i, { txn }))));
  const { open, opened } = gate();
  const seen: number[] = [];
  for (const concurrency of [1, 9, 70])
    queue.work(({ value }) => seen.push(value) && opened, { concurrency, ...LEASE });
  await reaches(queue, { active: 80, waiting: 220 });
  open();
  await reaches(queue);
  assert.equal(
    seen.sort((a, b) => a - b),
    upTo(300),
  );
});

each("a job is finished once, even if its handler throws afterwards", async (db) => {
  const queue = db.queue("once");
  await queue.add("");
  const outcomes: string[] = [];
  const worker = queue.work(async (job) => {
    for (const _ of upTo(2)) outcomes.push(await refusalOf(() => db.transaction(job.finish)));
    throw Object.create(null);
  });
  await reaches(queue);
  await worker.close();
  assert.match(outcomes.join(), /^no error,RUTILE:Client:JobLost/);
  assert.equal(await queue.counts(), NONE);
});

each("a worker renews its lease, and close() of the client lets its handler write", async (db) => {
  const queue = db.queue("closing");
  await Promise.all([queue.add("a"), queue.add("b")]);
  const leases = db.watch({ prefix: ["closing", "lease"] });
  const outcomes: string[] = [];
  const worker = queue.work(
    async (job) => {
      for (const _ of upTo(3)) await leases.next();
      void db.close();
      outcomes.push(await refusalOf(() => db.transaction(job.finish)));
    },
    { leaseMs: 100 },
  );
  await worker.closed;
  assert.equal(outcomes, ["no error"]);
  assert.match(await refusalOf(() => queue.work(() => {})), "Client:Closed");
});

each(
  "close() of the client gives up on a handler that hangs",
  async (db) => {
    const queue = db.queue("hanging");
    await queue.add("a");
    const jobs: Job[] = [];
    queue.work((job) => new Promise(() => jobs.push(job)), LEASE);
    const { signal } = await eventually("the run", () => jobs[0]);
    assert.not(signal.aborted);
    await db.close();
    assert.ok(signal.aborted);
  },
  { closeTimeoutMs: 20 },
);

each("the stored layout is read, and written, as the fixture has it", async (db) => {
  const pairs = JSON.parse(readFileSync("test/fixtures/queue/pairs.json", "utf8")) as [KeyPart[], string][];
  for (const [key, value] of pairs) await db.put(key, value);
  const queue = db.json.queue("old");
  assert.equal(await queue.counts(), { waiting: 1, delayed: 1, active: 1, failed: 1 });
  await queue.retry((await queue.failed())[0]?.id as string);
  const seen: string[] = [];
  const signal = AbortSignal.abort();
  await queue.work(() => seen.push("after its signal"), { signal }).closed;
  queue.work(({ attempt, value }) => seen.push(`${value} ${attempt}`));
  await reaches(queue, { delayed: 1 });
  assert.equal(seen.sort(), ["active 2", "failed 1", "waiting 1"]);

  const changes = db.text.watch({ prefix: ["new"] });
  const id = await db.json.queue("new").add("v");
  const [notification, job] = [(await changes.next()).value, (await changes.next()).value];
  const stamp = id.slice(0, 16);
  const dueMs = Number(BigInt(`0x${stamp}`) >> 18n);
  assert.equal([notification?.type, notification?.key], ["delete", ["new", "bell", dueMs, stamp]]);
  assert.match(`${job?.key}`, new RegExp(`^new,waiting,${dueMs},${stamp}[0-9a-f]{8}$`));
  assert.is(job?.value, `{"id":"${id}","attempts":0}\n"v"`);
});

each("wrong arguments are refused by name", async (db) => {
  const queue = db.json.queue("wrong");
  const other = await place.open();
  const calls: Record<string, () => unknown> = {
    "the queue's name is empty": () => db.queue([]),
    "the queue's name: given undefined": () => db.queue(undefined as never),
    "the queue's name has more": () => db.queue("x".repeat(2000)),
    "the job has 1048578 bytes": () => queue.add("x".repeat(1 << 20)),
    "the job": () => queue.add(1n),
    "delayMs: ": () => queue.add(1, { delayMs: Infinity }),
    "options: there is no option": () => queue.add(1, { delay: 1 } as never),
    "txn: given a Client": () => queue.add(1, { txn: db as never }),
    "txn: given a Transaction": () => other.transaction((txn) => queue.add(1, { txn })),
    "the handler: ": () => queue.work({} as never),
    "concurrency: ": () => queue.work(() => {}, { concurrency: 0 }),
    "the job's id: ": () => queue.retry(1 as never),
  };
  for (const [text, call] of Object.entries(calls)) assert.match(await refusalOf(call), `InvalidArgument ${text}`);
  await other.close();
  assert.equal(await queue.counts(), NONE);
});

test.run();
