/**
 * Writes that wait in a leader which reaches no other store. Requests have no time-out here, so they
 * end only because that leader gives them up.
 *
 * @variants REQUEST_BATCH=on,off
 * @full
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { DirectWire, HAS_LINK, onTxnCluster, text, Wire } from "../../support/txn/cluster.js";

const onCluster = onTxnCluster(test, {
  stores: 3,
  config: {
    "storage.api-version": 2,
    "storage.enable-ttl": true,
    "raftstore.raft-base-tick-interval": "200ms",
    "schedule.leader-schedule-limit": 0,
  },
});

const ENDLESS = { requestTimeoutMs: Infinity, timeoutMs: Infinity, retryBudgetMs: Infinity };

test("puts, swaps and commits go on at the next leader", () =>
  onCluster(async ({ cluster, connect: connectTxn }) => {
    const batched = await connect(cluster.pdEndpoints, { ...PATIENT, ...ENDLESS });
    const unary = await connect(cluster.pdEndpoints, {
      ...PATIENT,
      ...ENDLESS,
      batchCommands: false,
    });
    const wire = new Wire();
    const twoPhase = await connectTxn({ ...ENDLESS, apiVersion: "V2", onePc: false, asyncCommit: false }, wire);
    await Promise.all([batched.put("a", "0"), unary.put("b", "0")]);
    const others = new Promise<Promise<unknown>[]>((resolve) => {
      wire.before = async (command) => {
        if (command !== "Commit" || wire.sent("Commit") > 1) return;
        const leaders = new Set((await cluster.regions()).map(({ leader }) => leader?.storeId));
        assert.is(leaders.size, 1, "one store leads all Regions");
        const from = await cluster.leaderOf("a");
        for (const to of [0, 1, 2]) if (to !== from) cluster.cut({ from, to });
        resolve([
          rejection(batched.compareAndSwap("swapped", undefined, "1")),
          batched.put("a", "1"),
          unary.put("b", "1"),
          batched.transaction((txn) => txn.insert("c", "1")),
          unary.transaction((txn) => txn.insert("d", "1")),
        ]);
      };
    });
    await twoPhase.transaction((txn) => txn.insert("e", "1"));
    const [swap] = await Promise.all(await others);
    assert.is(swap, "resolved");
    assert.equal(await unary.text.batchGet(["a", "b"]), ["1", "1"]);
    const committed = await twoPhase.transaction((txn) => txn.batchGet(["c", "d", "e"]));
    assert.equal(committed.map(text), ["1", "1", "1"]);
    cluster.heal();
    await Promise.all([batched.close(), unary.close()]);
    await cluster.ready();
  }));

if (HAS_LINK)
  test("without a next leader, a commit that may yet happen is never called a failure", () =>
    onCluster(async ({ cluster, connect: connectTxn }) => {
      const wire = new DirectWire();
      const client = await connectTxn({ ...ENDLESS, apiVersion: "V2" }, wire);
      // If no store leads at the cut, each refuses the prewrite for certain. That failure must be true.
      for (let tries = 1; ; tries++) {
        await client.transaction((txn) => txn.put("f", "0"));
        const txn = await client.begin();
        await txn.put("f", "1");
        cluster.dropRaft(1);
        const ending = new AbortController();
        const sent = wire.sent("Prewrite");
        wire.before = (command) => {
          if (command === "Prewrite" && wire.sent("Prewrite") > sent + 3) ending.abort();
        };
        const end = await rejection(txn.commit({ signal: ending.signal }));
        cluster.heal();
        if (end.startsWith("RUTILE:Client:CommitUndetermined")) return;
        assert.ok(end.startsWith("RUTILE:Client:Aborted") && tries < 4, end);
        await cluster.ready();
        assert.is(text(await client.transaction((after) => after.get("f"))), "0", end);
      }
    }));

test.run();
