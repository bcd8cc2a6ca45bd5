/**
 * An idle store at its default settings, over virtual hours: what it costs, and that each duty still happens.
 * @full
 */
import "../../support/time/virtual_clocks.js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOUR_MS, MINUTE_MS, NULL_LOGGER, utf8 } from "../../../src/base/index.js";
import { connectTxnAdmin } from "../../../src/client/internal.js";
import { WriteQueue } from "../../../src/engine/write_queue.js";
import { startEmbedded } from "../../../src/node/embedded.js";
import { embeddedConfig } from "../../../src/node/thread/program.js";
import { LINK_ENDPOINTS, Link } from "../../../src/rpc/link/index.js";
import { pipePair } from "../../../src/rpc/link/pipe.js";
import { connectInside } from "../../support/open/inside.js";
import { pass, suspend, within } from "../../support/time/virtual_process.js";

type Db = Awaited<ReturnType<typeof connectInside>>;

/** Of PD and the store together. */
let writes = 0;
const { submit } = WriteQueue.prototype;
WriteQueue.prototype.submit = function (...args) {
  writes++;
  return submit.apply(this, args);
};

const call = <T>(work: Promise<T>): Promise<T> => within(200, work);

async function withStore(
  apiVersion: 1 | 2,
  use: (db: Db, versions: (key: string) => Promise<number>) => Promise<void>,
) {
  const problems: string[] = [];
  const note = (message: string): void => void problems.push(message);
  const logger = { ...NULL_LOGGER, warn: note, error: note, child: () => logger };
  const node = await within(5000, startEmbedded("", embeddedConfig({ "storage.api-version": apiVersion }), logger));
  const link = () => {
    const [own, other] = pipePair();
    node.serve(other);
    return new Link(own);
  };
  const db = await call(connectInside(link(), node.keyMode, { ...node, stampsWrites: true, release: node.stop }));
  const versions = async (key: string): Promise<number> => {
    const admin = await connectTxnAdmin({ pdEndpoints: LINK_ENDPOINTS, link: link(), apiVersion: node.keyMode });
    const { writes: records } = await admin.mvcc(utf8(key)).finally(() => admin.close());
    return records?.length ?? 0;
  };
  try {
    await use(db, (key) => call(versions(key)));
  } finally {
    await within(MINUTE_MS, db.close());
  }
  assert.equal(problems, []);
}

/** Waits until GC has dealt with all writes, and returns what the next hour costs. */
async function idleHour(): Promise<{ wakeUpsPerSecond: number; writes: number }> {
  await pass(HOUR_MS);
  const before = writes;
  return { wakeUpsPerSecond: (await pass(HOUR_MS)) / 3600, writes: writes - before };
}

/** Both ways in which a long time can pass. */
const ABSENCES = {
  "an idle period": async (ms: number) => void (await pass(ms)),
  "a suspension": async (ms: number) => suspend(ms),
};

for (const apiVersion of [1, 2] as const) {
  test(`an idle store writes nothing and rarely wakes (API V${apiVersion})`, () =>
    withStore(apiVersion, async (db) => {
      for (const value of ["1", "2"]) await call(db.put("k", value));
      const hour = await idleHour();
      assert.is(hour.writes, 0);
      assert.ok(hour.wakeUpsPerSecond <= 0.2, `${hour.wakeUpsPerSecond} wake-ups a second`);
      assert.is(await call(db.text.get("k")), "2");
      await call(db.put("k", "3"));
    }));
}

test("an idle worker adds no write, and an idle watch only what keeps its checkpoint safe from GC", () =>
  withStore(1, async (db) => {
    const worker = db.queue("jobs").work(() => {});
    const ofWorker = await idleHour();
    assert.is(ofWorker.writes, 0);
    assert.ok(ofWorker.wakeUpsPerSecond <= 0.2, `${ofWorker.wakeUpsPerSecond} wake-ups a second`);
    await within(1000, worker.close());
    const watch = db.watch({ prefix: "k" });
    await call(watch.ready);
    const ofWatch = await idleHour();
    assert.ok(ofWatch.writes <= 6 * 60, `${ofWatch.writes} writes`);
    assert.ok(ofWatch.wakeUpsPerSecond <= 0.3, `${ofWatch.wakeUpsPerSecond} wake-ups a second`);
    await watch.return();
  }));

for (const [absence, beAway] of Object.entries(ABSENCES)) {
  test(`GC removes versions that are written, or that expire, after ${absence}`, () =>
    withStore(1, async (db, versions) => {
      await call(db.put("lease", "1", { ttlSeconds: 3 * 3600 }));
      await pass(HOUR_MS);
      assert.is(await versions("lease"), 1);
      await beAway(2 * HOUR_MS);
      await pass(25 * MINUTE_MS);
      assert.is(await versions("lease"), 0);
      await beAway(HOUR_MS);
      for (const value of ["1", "2", "3"]) await call(db.put("k", value));
      await pass(25 * MINUTE_MS);
      assert.is(await versions("k"), 1);
    }));

  test(`a watch reports an expiry and a write on time after ${absence}, and its checkpoint stays usable`, () =>
    withStore(1, async (db) => {
      await call(db.put("k1", "1", { ttlSeconds: 2 * 3600 }));
      const watch = db.text.watch({ prefix: "k" });
      await call(watch.ready);
      const expiry = watch.next();
      await pass(HOUR_MS);
      await beAway(HOUR_MS);
      assert.is((await within(absence === "a suspension" ? 12_000 : 2000, expiry)).value?.type, "delete");
      await beAway(HOUR_MS);
      await pass(HOUR_MS);
      await call(db.put("k2", "2"));
      const since = watch.checkpoint as bigint;
      assert.is((await call(watch.next())).value?.key, "k2");
      await watch.return();
      const resumed = db.text.watch({ prefix: "k", since });
      assert.is((await call(resumed.next())).value?.key, "k2");
      await resumed.return();
    }));

  test(`a worker runs a delayed job and a new job on time after ${absence}`, () =>
    withStore(1, async (db) => {
      const queue = db.text.queue("jobs");
      let onJob = (_: string): void => {};
      const nextJob = () => new Promise<string>((resolve) => (onJob = resolve));
      const worker = queue.work(({ value }) => onJob(value));
      await call(queue.add("late", { delayMs: 2 * HOUR_MS }));
      await pass(HOUR_MS - 1000);
      const late = nextJob();
      await beAway(HOUR_MS);
      assert.is(await within(absence === "a suspension" ? 12_000 : 2000, late), "late");
      await pass(HOUR_MS);
      await beAway(HOUR_MS);
      assert.is((await call(Promise.all([nextJob(), queue.add("new")])))[0], "new");
      await within(1000, worker.close());
    }));

  test(`timestamps follow the clock after ${absence}`, () =>
    withStore(1, async (db) => {
      await call(db.put("k", "old"));
      await pass(MINUTE_MS);
      await beAway(HOUR_MS);
      const between = new Date(Date.now());
      await pass(2);
      await call(db.put("k", "new"));
      const snapshot = await call(db.text.snapshot(between));
      assert.is(await call(snapshot.get("k")), "old");
    }));
}

test.run();
