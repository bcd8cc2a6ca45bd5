/**
 * A watch while regions, leaders and stores change, writers die, and stores have no feed.
 *
 * @full
 * @cluster
 */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LOGICAL_BITS, utf8 } from "../../../src/base/index.js";
import { methodInfo } from "../../../src/format/pb/index.js";
import { connect, open, WatchTooOldError } from "../../../src/open/index.js";
import { callUnary, openChannel } from "../../../src/pd_client/index.js";
import { CheckLeaderClient } from "../../../src/store/server/check_leader.js";
import { NO_DEADLINES, PATIENT, rejection, withCluster } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { HeldClock } from "../../support/time/held_clock.js";
import { splitAt, startTxnCluster, Wire, wiredClient } from "../../support/txn/cluster.js";
import { lineOf, lines, take } from "../../support/watch/changes.js";

const OPTIONS = { ...PATIENT, ...NO_DEADLINES, retryBudgetMs: Infinity };
const API_V2 = { "storage.api-version": 2, "storage.enable-ttl": true };

test("transactions stay whole and in order through splits, a merge, new leaders and a restart", async () => {
  const { cluster, stop } = await startTxnCluster({ stores: 3, memory: false, shortTicks: true });
  const db = (await open(cluster.pdEndpoints, OPTIONS)).text;
  const keys = ["k/a", "k/m", "k/z"];
  const watch = db.watch({ prefix: "k/" });
  let isWriting = true;
  let rounds = 0;
  const writing = (async () => {
    while (isWriting) {
      const pairs = keys.map((key) => ({ key, value: `${rounds}` }));
      // A commit whose store dies has an unknown outcome, and the read tells it.
      await db.batchPut(pairs).catch(() => {});
      if ((await db.batchGet(keys))[0] === `${rounds}`) rounds++;
    }
  })();
  const someRounds = (before = rounds) => eventually("writes go on", () => rounds > before + 2);
  try {
    for (const key of ["k/m", "k/z"]) await splitAt(cluster, key).then(() => someRounds());
    const ids = (await cluster.regions()).map(({ id }) => id);
    for (const [store, id] of ids.entries()) await cluster.transferLeader(id, store);
    await someRounds();
    await cluster.stopStore(1);
    await someRounds();
    await cluster.restart(1);
    const merge = ["operator", "add", "merge-region", `${ids[0]}`, `${ids[1]}`];
    await eventually("two regions merge", async () => {
      await runCtl("--pd", cluster.pdEndpoints.join(), ...merge);
      return (await cluster.regions()).length < 3;
    });
    await someRounds();
    isWriting = false;
    await writing;
    await db.put("k/end", "");
    const got = [];
    for await (const change of watch) {
      if (change.key === "k/end") break;
      got.push(change);
    }
    // A write with an unknown outcome may commit after it was repeated.
    const values = got.filter(({ key }) => key === "k/a").map(({ value }) => value);
    assert.is(new Set(values).size, rounds);
    const was = (at: number): string => (at === 0 ? "" : ` was ${values[at - 1]}`);
    const expected = values.flatMap((value, at) => keys.map((key) => `${key}=${value}${was(at)}`));
    assert.equal(got.map(lineOf), expected);
    for (const [at, { timestamp }] of got.entries()) {
      const before = got[at - 1]?.timestamp ?? 0n;
      assert.ok(at % 3 === 0 ? timestamp > before : timestamp === before);
    }
  } finally {
    isWriting = false;
    await db.close();
    await stop();
  }
});

test("a range deletion ends no later watch after a change of leader", async () => {
  const { cluster, stop } = await startTxnCluster({ stores: 3, config: API_V2 });
  const db = (await connect({ pdEndpoints: cluster.pdEndpoints, ...OPTIONS })).text;
  try {
    const first = db.watch({ prefix: "k/" });
    const since = await first.ready;
    await first.return();
    await db.deleteRange({ prefix: "k/" });
    const later = db.watch({ prefix: "k/" });
    await later.ready;
    const next = ((await cluster.leaderOf("k/a", { kind: "raw" })) + 1) % 3;
    for (const { id } of await cluster.regions()) await cluster.transferLeader(id, next);
    await db.put("k/a", "1");
    assert.equal(await lines(later, 1), ["k/a=1"]);
    assert.match(await rejection(db.watch("k/a", { since }).next()), "a range deletion");
  } finally {
    await db.close();
    await stop();
  }
});

test("UnsafeDestroyRange ends a watch whichever stores have it first, and no later watch", async () => {
  const { cluster, stop } = await startTxnCluster({ stores: 3, config: { "schedule.leader-schedule-limit": 0 } });
  const db = (await open(cluster.pdEndpoints, OPTIONS)).text;
  const destroy = async (store: number, error = /^$/): Promise<void> => {
    const channel = openChannel(`${cluster.stores[store % 3]?.address}`, undefined);
    const range = { startKey: utf8("k/a"), endKey: utf8("k/b") };
    const reply = await callUnary(channel, methodInfo("tikvpb.Tikv", "UnsafeDestroyRange"), range, 60_000);
    channel.close();
    assert.match(`${reply.ok && reply.value.error}`, error);
  };
  const lead = async (store: number): Promise<void> => {
    for (const { id } of await cluster.regions()) await cluster.transferLeader(id, store % 3);
  };
  try {
    await db.put("k/a", "1");
    const leader = await cluster.leaderOf("k/a");
    const early = db.watch({ prefix: "k/" });
    await early.ready;
    await Promise.all([destroy(leader + 1), destroy(leader + 2)]);
    await db.put("k/x", "1");
    assert.match(await rejection(lines(early, 2)), "a range deletion");

    const between = db.watch("k/a", { initial: true });
    assert.equal(await lines(between, 1), ["k/a=1"]);
    await lead(leader + 1);
    await destroy(leader);
    assert.match(await rejection(between.next()), "a range deletion");

    const later = db.watch({ prefix: "k/" });
    await later.ready;
    await lead(leader + 2);
    await db.put("k/a", "2");
    assert.equal(await lines(later, 1), ["k/a=2"]);

    const unreachable = mock.method(CheckLeaderClient.prototype, "tellDestroyed", async () => false);
    await destroy(leader, /has not confirmed .* repeat the request/).finally(() => unreachable.mock.restore());
    await destroy(leader);
    assert.match(await rejection(later.next()), "a range deletion");
  } finally {
    await db.close();
    await stop();
  }
});

test("a leader that got its data as a Raft snapshot knows of a range deletion", async () => {
  const { cluster, stop } = await startTxnCluster({ config: API_V2 });
  const db = (await connect({ pdEndpoints: cluster.pdEndpoints, ...OPTIONS })).text;
  try {
    await db.put("k/a", "1");
    const first = db.watch({ prefix: "k/" });
    const since = await first.ready;
    await first.return();
    await db.deleteRange({ prefix: "k/" });
    const added = await cluster.addStore();
    await eventually("the new store has the only replicas", async () => {
      const from = `${cluster.stores[0]?.id}`;
      for (const { id } of await cluster.regions()) {
        await runCtl(
          "--pd",
          cluster.pdEndpoints.join(),
          "operator",
          "add",
          "transfer-peer",
          `${id}`,
          from,
          `${added.id}`,
        );
      }
      return (await cluster.leaderOf("k/a", { kind: "raw" })) === 1;
    });
    const [inside, beside] = [db.watch("k/a", { since }), db.watch("l", { since })];
    for (const key of ["k/a", "l"]) await db.put(key, "2");
    assert.match(await rejection(inside.next()), "a range deletion");
    assert.equal(await lines(beside, 1), ["l=2"]);
  } finally {
    await db.close();
    await stop();
  }
});

test("a change asks nobody about each sleeping region, and a leader that is cut off hides none", async () => {
  const { cluster, stop } = await startTxnCluster({ stores: 3, shortTicks: true });
  const db = (await open(cluster.pdEndpoints, OPTIONS)).text;
  const asks = mock.method(CheckLeaderClient.prototype, "ask").mock;
  const stamps = mock.method(CheckLeaderClient.prototype, "viewStampOf").mock;
  try {
    for (const key of ["k/b", "k/c", "k/d"]) await splitAt(cluster, key);
    for (const { id } of await cluster.regions()) await cluster.transferLeader(id, 0);
    const watch = db.watch({ prefix: "k/" });
    const change = async (key: string): Promise<void> => {
      await db.put(key, "");
      assert.is((await watch.next()).value?.key, key);
    };
    await eventually("stamps alone confirm the leaders", async () => {
      const [asked, stamped] = [asks.callCount(), stamps.callCount()];
      await change("k/a");
      return asks.callCount() === asked && stamps.callCount() > stamped;
    });
    for (const other of [1, 2]) cluster.cut({ from: 0, to: other });
    await eventually("another store leads", async () => (await cluster.leaderOf("k/z").catch(() => 0)) !== 0);
    await change("k/z");
  } finally {
    mock.restoreAll();
    await db.close();
    await stop();
  }
});

test("a watch finishes the transactions of dead writers, which nobody else meets", async () => {
  const clock = new HeldClock();
  const config = { "cdc.min-ts-interval": "50ms" };
  const { cluster, stop } = await startTxnCluster({ config, nowMs: clock.nowMs });
  const db = (await open(cluster.pdEndpoints, OPTIONS)).text;
  const die = async (keys: readonly string[], isDecided: boolean): Promise<void> => {
    const wire = new Wire();
    const options = { asyncCommit: false, onePc: false, closeTimeoutMs: 0 };
    const writer = await wiredClient(cluster, wire, {
      ...NO_DEADLINES,
      ...options,
      retryBudgetMs: 2000,
    });
    wire.before = (command) => {
      if (wire.sent("Commit") > (isDecided ? 1 : 0)) wire.lost.add(command);
    };
    const txn = await writer.begin();
    for (const key of keys) await txn.put(key, "v", { ttlSeconds: 3600 });
    await txn.commit().catch(() => {});
    await writer.close();
  };
  try {
    await splitAt(cluster, "w");
    await die(["a", "w/before"], true);
    const watch = db.watch({ prefix: "w/" });
    await watch.ready;
    await die(["b", "w/committed"], true);
    await die(["c", "w/undecided"], false);
    await db.put("w/alive", "v");
    clock.advance(600_000);
    assert.equal(await lines(watch, 2), ["w/committed=v", "w/alive=v"]);
    clock.advance(3_600_000);
    const expired = (await take(watch, 2)).map(lineOf);
    assert.equal(expired, ["-w/before was v", "-w/committed was v"]);
  } finally {
    await db.close();
    await stop();
  }
});

test("the initial pairs wait out an outage that outlasts the retries of a call", async () => {
  const { cluster, stop } = await startTxnCluster();
  const warnings: string[] = [];
  const log = {
    debug: () => {},
    info: () => {},
    error: () => {},
    warn: (...line: unknown[]) => warnings.push(JSON.stringify(line)),
  };
  const writer = (await open(cluster.pdEndpoints, OPTIONS)).text;
  const db = (await open(cluster.pdEndpoints, { ...OPTIONS, retryBudgetMs: 200, log })).text;
  try {
    await splitAt(cluster, "c");
    for (const key of "abcd") await writer.put(key, "v");
    const watch = db.watch({ initial: true });
    assert.equal(await lines(watch, 1), ["a=v"]);
    cluster.injectRegionError(0, "staleCommand");
    const rest = lines(watch, 3);
    await Promise.race([rest, eventually("it waits", () => warnings.join().includes("watch is waiting"))]);
    cluster.clearRequestFaults();
    assert.equal(await rest, ["b=v", "c=v", "d=v"]);
  } finally {
    await Promise.all([db.close(), writer.close()]);
    await stop();
  }
});

test("a slow reader holds GC back, and a timestamp that GC has passed is an error of its own", async () => {
  const clock = new HeldClock();
  // Timestamps go on while the clock is held, and the client sets its barrier only after two seconds. So the
  // life time must be far above those, and below the minute for which a barrier lives.
  const config = { "gc.run-interval": "100ms", "gc.life-time": "45s", "gc.poll-interval": "50ms" };
  const { cluster, stop } = await startTxnCluster({ config, nowMs: clock.nowMs });
  const db = (await open(cluster.pdEndpoints, OPTIONS)).text;
  const gcReaches = (ts: bigint) =>
    eventually(`GC reaches ${ts}`, async () => {
      const state = await db.pd.getGcState();
      return state.ok && state.value.gcSafePoint >= ts;
    });
  const holds = async (): Promise<boolean> => {
    const state = await db.pd.getGcState();
    return state.ok && state.value.barriers.length > 0;
  };
  try {
    const slow = db.watch("k", { bufferBytes: 1 });
    const since = await slow.ready;
    for (const value of "123") await db.put("k", value);
    await eventually("the watch holds GC", holds);
    clock.advance(55_000);
    await gcReaches(since - 1n);
    assert.equal(await lines(slow, 3), ["k=1", "k=2 was 1", "k=3 was 2"]);
    await slow.return();
    await gcReaches(since + (5000n << LOGICAL_BITS));
    const error = await db
      .watch("k", { since })
      .next()
      .catch((thrown: unknown) => thrown);
    assert.ok(error instanceof WatchTooOldError);
    assert.equal([error.code, error.since], ["RUTILE:Client:WatchTooOld", since]);
    assert.ok(error.gcSafePoint > since);
  } finally {
    await db.close();
    await stop();
  }
});

test("a store without the feed, and raw pairs without versions, are refused by a code", async () => {
  await withCluster(async ({ pd, stores }) => {
    for (const store of stores) {
      store.onBatch = (stream, { requestIds }) => {
        stream.write({ requestIds, responses: requestIds.map(() => ({ Scan: {} })) });
        return true;
      };
    }
    const db = await open([pd.address], { ...OPTIONS, apiVersion: "V1" });
    const raw = await connect([pd.address], { ...OPTIONS, apiVersion: "V1" });
    try {
      const refusal = /^RUTILE:Client:WatchUnsupported: watch: the store at \S+ cannot serve it/;
      assert.match(await rejection(db.watch("k").next()), refusal);
      assert.match(await rejection(db.watch({ initial: true }).next()), refusal);
      assert.match(await rejection(raw.watch("k").ready), /WatchUnsupported.*API V1.*Use open\(\)/);
    } finally {
      await Promise.all([db.close(), raw.close()]);
    }
  });
});

test.run();
