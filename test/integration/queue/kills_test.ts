/**
 * Workers in real processes that are killed: on a directory, on a shared one, and on three stores.
 *
 * @full
 * @timeout 600
 * @seconds 25
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { SMALL } from "../../support/open/owner.js";
import { UserProgram } from "../../support/open/program.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import { upTo } from "./support.js";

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
    start: (code: string, fate = "") =>
      new UserProgram(code, target, JSON.stringify(options), fate),
    fill: (jobs: number) =>
      use(({ json }) =>
        json.transaction((txn) =>
          Promise.all(upTo(jobs).map((i) => json.queue("q").add(i, { txn }))),
        ),
      ),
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

test("on a directory, each job writes once", () =>
  checkKills(placeAt(tmpDirInMemory(), { config: SMALL }), 1));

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

test("after unref(), a process lives as long as its worker", async () => {
  const code = `${OPEN} json.unref();
    const worker = queue.work(({ value }) => { console.log(value); void worker.close(); });
    setTimeout(() => queue.add("ran"), 500).unref();`;
  assert.is(await placeAt(":memory:", {}).start(code).output(), "ran");
});

test.run();
