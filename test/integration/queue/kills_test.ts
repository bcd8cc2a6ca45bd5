/**
 * Workers in real processes that are killed: on a directory, on a shared one, and on three stores.
 *
 * @full
 * @timeout 600
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { UserProgram } from "../../support/open/program.js";
import { LAST_RELEASE, programOf } from "../../support/procedures/old_builds.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import { onStore, reaches, upTo } from "./support.js";

const JOBS = 120;
const OPEN = `const { json } = await open(args[0], JSON.parse(args[1])); const queue = json.queue("q");`;
const UNTIL_EMPTY = `for (;;) {
  const { waiting, delayed, active } = await queue.counts();
  if (waiting + delayed + active === 0) break;
  await new Promise((resolve) => setTimeout(resolve, 100));
}`;
/** With the argument "dies", it is killed in its tenth run. A program that is to die leaves the end to others. */
const WORKER = `${OPEN} let runs = 0;
queue.work(async (job) => {
  if (++runs === 10 && args[2] === "dies") process.kill(process.pid, "SIGKILL");
  await json.transaction(async (txn) => {
    await txn.put(["effect", txn.startTs], job.value);
    await job.finish(txn);
  });
}, { concurrency: 4, leaseMs: 1000, attempts: Infinity, backoffMs: 0 });
if (args[2] !== "dies") { ${UNTIL_EMPTY} await json.close(); }`;

function placeAt(target: string, given: OpenOptions) {
  const options = { ...PATIENT, ...given };
  const use = async <T>(body: (db: Client) => Promise<T>): Promise<T> => {
    const db = await open(target, options);
    return body(db).finally(() => db.close());
  };
  return {
    use,
    start: (code: string, fate = "") => new UserProgram(code, target, JSON.stringify(options), fate),
    fill: (jobs: number) =>
      use(({ json }) => json.transaction((txn) => Promise.all(upTo(jobs).map((i) => json.queue("q").add(i, { txn }))))),
  };
}

async function checkKills(
  { fill, start, use }: ReturnType<typeof placeAt>,
  atOnce: number,
  meanwhile?: () => Promise<void>,
) {
  await fill(JOBS);
  const ends = await Promise.all(upTo(atOnce).map(() => start(WORKER, "dies").ended));
  assert.equal(
    ends,
    upTo(atOnce).map(() => "SIGKILL"),
  );
  await Promise.all([...upTo(atOnce).map(() => start(WORKER).output()), meanwhile?.()]);
  const effects = await use(({ json }) => json.scan<number>({ prefix: ["effect"] }).toArray());
  assert.equal(
    effects.map(({ value }) => value).sort((a, b) => a - b),
    upTo(JOBS),
  );
}

test("on a directory, each job writes once", () => checkKills(placeAt(tmpDirInMemory(), { config: SMALL }), 1));

test("on a shared directory, whose owner dies too", () =>
  checkKills(placeAt(tmpDirInMemory(), { config: SMALL, shared: true }), 2));

test("on three stores, whose leader dies too", async () => {
  const cluster = new Cluster({ stores: 3, memory: true });
  try {
    await cluster.start();
    await cluster.ready();
    await checkKills(placeAt(`rutile://${cluster.pdEndpoints[0]}`, {}), 2, async () =>
      cluster.kill(await cluster.leaderOf("k")),
    );
  } finally {
    await cluster.stop();
  }
});

test("a job that kills its process fails, and the jobs beside it do not", async () => {
  const { fill, start, use } = placeAt(tmpDirInMemory(), { config: SMALL });
  await fill(4);
  const code = `${OPEN}
    queue.work(({ value }) => value === 1 && process.kill(process.pid, "SIGKILL"),
      { concurrency: 4, attempts: 2, leaseMs: 200 });
    ${UNTIL_EMPTY} await json.close();`;
  for (const end of ["SIGKILL", "SIGKILL", 0]) assert.is(await start(code).ended, end);
  const failed = await use(({ json }) => json.queue("q").failed());
  assert.equal(
    failed.map(({ error, value }) => [value, error]),
    [[1, "its worker died or stalled"]],
  );
});

test("on a directory, the jobs of a dead process come back at once, and those of a living guest stay", async () => {
  const { fill, start, use } = placeAt(tmpDirInMemory(), { config: SMALL, shared: true });
  await fill(3);
  const hang = `${OPEN}
    queue.work(({ value }) => new Promise(() => console.log(String(value))), { leaseMs: 86_400_000 });`;
  const programs: UserProgram[] = [];
  for (const i of upTo(3)) {
    programs.push(start(hang));
    await programs[i]?.printed("\n");
  }
  const [owner, guest, other] = programs as [UserProgram, UserProgram, UserProgram];
  await use(async ({ json }) => {
    const seen: unknown[] = [];
    json.queue("q").work(({ attempt, value }) => seen.push([value, attempt]));
    for (const [killed, active] of [
      [other, 2],
      [owner, 1],
      [guest, 0],
    ] as const) {
      killed.child.kill("SIGKILL");
      await reaches(json.queue("q"), { active });
    }
    assert.equal(
      seen,
      [other, owner, guest].map(({ stdout }) => [Number(stdout), 2]),
    );
  });
});

const old = await programOf(LAST_RELEASE);

(old ? test : test.skip)("workers of the last release beside new ones lose no job, and hold no key for ever", () =>
  onStore({}, async ({ json }, cluster) => {
    const entry = pathToFileURL(join(old?.main ?? "", "../../open/index.js"));
    const handler = `async (job) => {
      if (job.attempt === 1 && job.value % 3 === 0) throw new Error("once");
      await json.transaction((txn) => txn.put(["effect", txn.startTs], job.value).then(() => job.finish(txn)));
      console.log("ran", job.value);
    }`;
    const work = (module: string): UserProgram =>
      new UserProgram(
        `const { json } = await (await import("${module}")).open(args[0], JSON.parse(args[1]));
        json.queue("q").work(${handler}, { concurrency: 4, backoffMs: 300, attempts: Infinity });`,
        `${cluster.pdEndpoints[0]}`,
        JSON.stringify(PATIENT),
      );
    const queue = json.queue<number>("q");
    const addAll = (from: number) => Promise.all(upTo(30).map((i) => queue.add(from + i, { key: `${i}` })));
    const workers = [work(entry.href)];
    try {
      await addAll(0);
      await queue.schedule("s", { cron: "* * * * * *" }, -1);
      await reaches(queue);
      await addAll(30);
      workers.push(work("rutile"));
      await eventually("the schedule", () => workers.some(({ stdout }) => stdout.includes("ran -1")));
      await queue.unschedule("s");
      await reaches(queue);
      await addAll(60);
      await reaches(queue);
    } finally {
      for (const { child } of workers) child.kill("SIGKILL");
    }
    const effects = await json.transaction((txn) => txn.scan<number>({ prefix: ["effect"] }).toArray());
    assert.equal(
      effects.flatMap(({ value }) => (value < 0 ? [] : [value])).sort((a, b) => a - b),
      upTo(90),
    );
  }),
);

test("after unref(), a process lives as long as its worker", async () => {
  const code = `${OPEN} json.unref();
    const worker = queue.work(({ value }) => { console.log(value); void worker.close(); });
    setTimeout(() => queue.add("ran"), 500).unref();`;
  assert.is(await placeAt(":memory:", {}).start(code).output(), "ran");
});

test.run();
