/** Schedules on a store whose clock the test moves. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type Job, type JsonForm, open } from "../../../src/open/index.js";
import { NO_DEADLINES, PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { setUp } from "../../support/set_up.js";
import { HeldClock } from "../../support/time/held_clock.js";
import { startTxnCluster } from "../../support/txn/cluster.js";
import { gate, HOUR_MS, nowMsOf, reaches, refusalOf, upTo } from "./support.js";

const clock = new HeldClock();
let started: Awaited<ReturnType<typeof startTxnCluster>>;
let clients: Client<JsonForm>[];
let db: Client<JsonForm>;

setUp(test, async () => {
  started = await startTxnCluster({ nowMs: clock.nowMs });
  const connect = async () => (await open(started.cluster.pdEndpoints, { ...PATIENT, ...NO_DEADLINES })).json;
  clients = await Promise.all(upTo(3).map(connect));
  [db] = clients as [Client<JsonForm>];
});
test.after(() => Promise.all(clients.map((client) => client.close())).then(started.stop));

async function leapTo(time: string | number): Promise<void> {
  clock.advance(new Date(time).getTime() - clock.nowMs());
  await eventually("PD follows", async () => (await nowMsOf(db)) >= clock.nowMs());
}

/** Runs a worker in each client until the queue's schedules have no time left that has come. Returns their jobs. */
async function catchUp(name: string): Promise<Job<unknown>[]> {
  const jobs: Job<unknown>[] = [];
  const workers = clients.map((client) => client.queue(name).work((job) => jobs.push(job)));
  await eventually("the schedules", async () =>
    (await db.queue(name).schedules()).every(({ nextAt }) => Number(nextAt) > clock.nowMs()),
  );
  await reaches(db.queue(name));
  await Promise.all(workers.map((worker) => worker.close()));
  return jobs;
}

const timesOf = (jobs: readonly Job<unknown>[]) => jobs.map(({ schedule }) => schedule?.at.toJSON().slice(5, 16));

test("while PD's time is ahead, a job still waits for its time", async () => {
  const queue = db.queue("ahead");
  const at = Date.now() + 500;
  await queue.add(0, { at });
  await leapTo(at + 3000);
  const ranMs: number[] = [];
  await using _ = queue.work(() => ranMs.push(Date.now()));
  assert.ok((await eventually("its run", () => ranMs[0])) >= at);
});

test("each time has one job, through both changes of daylight saving time", async () => {
  // In Berlin, 02:30 is missing in the first of these nights, and comes twice in the second.
  const nights = { "2037-03-29": "03-29T01:00", "2037-10-25": "10-25T00:30" };
  for (const [day, nightly] of Object.entries(nights)) {
    await leapTo(Date.parse(`${day}T00:10Z`) - HOUR_MS);
    const crons = Object.entries({ nightly: "30 2 * * *", hourly: "0 * * * *" });
    const jobs: Job<unknown>[] = [];
    for (const _ of upTo(8)) {
      const declared = clients.flatMap((client) =>
        crons.map(([name, cron]) => client.queue(day).schedule(name, { cron, timeZone: "Europe/Berlin" }, name)),
      );
      await Promise.all(declared);
      await leapTo(clock.nowMs() + HOUR_MS / 2);
      jobs.push(...(await catchUp(day)));
    }
    const of = (name: string) => timesOf(jobs.filter(({ value }) => value === name));
    assert.equal(of("nightly"), [nightly]);
    assert.equal(
      of("hourly"),
      upTo(4).map((hour) => `${day.slice(5)}T0${hour}:00`),
    );
  }
});

test("a long pause gives one job, also if the schedule is declared anew, with its newest value", async () => {
  await leapTo("2038-01-01T00:00:01Z");
  const queue = db.queue("pause");
  await queue.schedule("s", { cron: "0 3 * * *" }, "old");
  await leapTo("2038-02-01T12:00Z");
  await queue.schedule("s", { cron: " 30 0 4 * * * " }, "new");
  const jobs = await catchUp("pause");
  assert.equal([timesOf(jobs), jobs[0]?.value], [["01-01T03:00"], "new"]);
  const [schedule] = await queue.schedules();
  assert.equal([schedule?.cron, schedule?.nextAt?.toJSON()], ["30 0 4 * * *", "2038-02-02T04:00:30.000Z"]);
  assert.equal([await queue.unschedule("s"), await queue.unschedule("s")], [true, false]);
  assert.is(await db.count({ prefix: ["pause"] }), 0);
});

test("open workers hear of a schedule, and keep its times while they are busy", async () => {
  const queue = db.queue("busy");
  const { open: release, opened } = gate();
  const workers = clients.map((client) => client.queue("busy").work(() => opened));
  // One that no process can read must not hold up the others.
  await db.text.put(["busy", "job-schedule", "broken"], '{"cron":"x","timeZone":"UTC","nextMs":1}\n0');
  await queue.schedule("s", { cron: "* * * * * *" }, 0);
  for (const jobs of [1, 2, 3, 4, 5]) {
    await leapTo(clock.nowMs() + 1000);
    await reaches(queue, { active: Math.min(jobs, 3), waiting: Math.max(0, jobs - 3) });
  }
  release();
  await Promise.all(workers.map((worker) => worker.close()));
});

test("a schedule with a key skips its times while its job runs", async () => {
  const queue = db.queue("skips");
  const { open: release, opened } = gate();
  let runs = 0;
  await using _ = queue.work(() => ++runs && opened);
  await queue.schedule("s", { cron: "* * * * * *", key: "k" }, 0);
  const tick = async (): Promise<void> => {
    await leapTo(clock.nowMs() + 1000);
    await eventually("the next time", async () => Number((await queue.schedules())[0]?.nextAt) > clock.nowMs());
  };
  for (const _ of upTo(3)) await tick();
  release();
  await reaches(queue);
  await tick();
  await reaches(queue);
  assert.equal([runs, (await queue.schedules())[0]?.key], [2, "k"]);
});

test("wrong schedules are refused by name, and so is one too many", async () => {
  const queue = db.queue("wrong");
  const wrong: [string, unknown, unknown][] = [
    ["the schedule's name", "", { cron: "* * * * *" }],
    ["the times: given the string", "s", "* * * * *"],
    ["the times: there is no option", "s", { cron: "* * * * *", tz: "UTC" }],
    ["cron: given undefined", "s", {}],
    ['cron: "61 * * * *" cannot be parsed (Invalid value for minute: 61)', "s", { cron: "61 * * * *" }],
    ['cron: "0 0 30 2 *" matches no future time', "s", { cron: "0 0 30 2 *" }],
    ['cron: "2099-01-01T00:00:00" has a colon', "s", { cron: "2099-01-01T00:00:00" }],
    ['timeZone: unknown time zone "Berlin"', "s", { cron: "* * * * *", timeZone: "Berlin" }],
  ];
  for (const [text, name, times] of wrong)
    assert.match(await refusalOf(() => queue.schedule(name as string, times as never, 1)), `InvalidArgument ${text}`);
  await db.text.batchPut(upTo(1000).map((i) => ({ key: ["wrong", "job-schedule", `${i}`], value: '{"cron":""}\n' })));
  await queue.schedule("7", { cron: "* * * * *" }, 1);
  assert.match(await refusalOf(() => queue.schedule("s", { cron: "* * * * *" }, 1)), "has 1000 schedules");
});

test("no job runs early while PD's time is ahead", async () => {
  let leadMs = 0;
  const { cluster, stop } = await startTxnCluster({ nowMs: () => Date.now() + leadMs });
  const own = await open(`rutile://${cluster.pdEndpoints}`, PATIENT);
  const [queue, dueMs, ranMs] = [own.text.queue("early"), Date.now() + 1500, [] as number[]];
  await queue.add("at", { at: new Date(dueMs) });
  await queue.add("delayed", { delayMs: 1600 });
  leadMs = 3000;
  queue.work(() => void ranMs.push(Date.now()), { concurrency: 2 });
  await eventually("both have run", () => ranMs.length === 2).finally(() => own.close().then(stop));
  assert.ok(Math.min(...ranMs) >= dueMs, `${dueMs - Math.min(...ranMs)} ms early`);
});

test.run();
