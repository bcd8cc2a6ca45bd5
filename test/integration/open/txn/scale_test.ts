/**
 * Transactions across Regions and on hot keys, and sums in the stores. These tests count work, not time.
 * @full
 */

import { mock } from "node:test";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { utf8Decode } from "../../../../src/base/index.js";
import { pairHash } from "../../../../src/base/os/index.js";
import { sleep } from "../../../../src/base/timers/index.js";
import { connect } from "../../../../src/client/index.js";
import { RegionSender } from "../../../../src/client/region/request.js";
import { PendingAdds } from "../../../../src/client/txn/add/pending.js";
import { TxnClientContext } from "../../../../src/client/txn/context.js";
import { UnionStore } from "../../../../src/client/txn/union_store.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";
import { type Client, open, WriteConflictError } from "../../../../src/open/index.js";
import { ADDITIONS_MAX, DIRECT } from "../../../../src/rpc/link/index.js";
import { RaftKv } from "../../../../src/store/storage/region/raft_kv.js";
import { RaftTxnStorage } from "../../../../src/store/storage/txn_storage.js";
import type { Cluster } from "../../../../src/testing/index.js";
import { PATIENT } from "../../../support/client/cluster.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { boundaryAt, KEY_MODES } from "../../../support/key_modes.js";
import { openWithHeldLeases } from "../../../support/open/stepped.js";
import { setUp } from "../../../support/set_up.js";
import { tmpDir } from "../../../support/tmp.js";
import { startTxnCluster } from "../../../support/txn/cluster.js";
import { elsewhere } from "../../../support/txn/elsewhere.js";

type Txn = Awaited<ReturnType<Client["text"]["begin"]>>;

const SNAPSHOT = { isolation: "snapshot" } as const;
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const pairsOf = (keys: readonly string[], value: string) => keys.map((key) => ({ key, value }));

function suiteOf(mode: "V1" | "V2", stores: number) {
  const test = suite(`${mode} on ${stores}`);
  const warnings: string[] = [];
  let cluster: Cluster;
  let clients: Client["text"][];
  let db: Client["text"];
  let leases: { end(): void }[];
  const ctl = async (...args: string[]) => {
    const { code, error, out } = await runCtl("--pd", cluster.pdEndpoints.join(), ...args);
    assert.is(code, 0, error);
    return out;
  };

  setUp(test, async () => {
    ({ cluster } = await startTxnCluster({ stores, config: KEY_MODES[mode] }));
    for (const key of ["h", "p/250", "s/2"]) await cluster.splitAt(boundaryAt(mode, "txn", key));
    const quiet = () => {};
    const logger = {
      debug: quiet,
      info: quiet,
      error: quiet,
      warn: (...line: unknown[]) => warnings.push(JSON.stringify(line)),
    };
    const [target, options] = [`rutile://${cluster.pdEndpoints}`, { ...PATIENT, lockWaitMs: Infinity, log: logger }];
    const held = await openWithHeldLeases(target, options);
    [db, leases] = [held.db.text, held.leases];
    clients = [db, ...(await Promise.all(times(3, async () => (await open(target, options)).text)))];
  });
  test.after.each(() => mock.restoreAll());
  test.after(() => Promise.all(clients.map((it) => it.close())).then(() => cluster.stop()));

  /** Returns the key of the conflict, and the requests of the commit that have read values. */
  async function commitAfter(read: (txn: Txn) => Promise<unknown>, meanwhile?: () => Promise<unknown>) {
    const txn = await db.begin();
    await read(txn);
    await txn.put("p/own", "1");
    await meanwhile?.();
    const spy = mock.method(RegionSender.prototype, "send");
    const conflict = await txn.commit().then(
      () => undefined,
      (error: unknown) => (error instanceof WriteConflictError ? utf8Decode(error.key) : Promise.reject(error)),
    );
    spy.mock.restore();
    const reads = spy.mock.calls.filter(
      ({ arguments: [, name, body] }) => /Get|Scan/.test(name) && Object(body).limit !== 0,
    );
    return { conflict, valueReads: reads.length };
  }

  test("the stores check reads of any size and send no values, unless they lack that call", async () => {
    // The second of their Regions has more of them than a page.
    const files = times(4400, (i) => `p/${2400 + i}`);
    const last = files.at(-1) as string;
    await db.batchPut(pairsOf(files, "v"));
    const count = (txn: Txn) => txn.count({ prefix: "p/" });
    const getMany = (txn: Txn) => txn.batchGet([...files.slice(-1100), "p/new"]);
    const { sendDirectNow } = RegionSender.prototype;
    const direct = mock.method(RegionSender.prototype, "sendDirectNow");
    const cases = [
      [() => db.put("p/new", "v").then(() => db.delete("p/new")), undefined],
      [() => db.put(last, "changed"), last],
      [() => db.put("p/new", "v"), "p/new"],
      [() => db.delete("p/new"), "p/new"],
    ] as const;
    for (const read of [count, getMany]) {
      for (const [i, [meanwhile, conflict]] of cases.entries())
        assert.equal(await commitAfter(read, meanwhile), { conflict, valueReads: 0 }, `case ${i}`);
    }
    assert.not.ok(direct.mock.calls.some((it) => it.arguments[1] === DIRECT.checkedWrite));

    const move = async () => {
      await cluster.splitAt(boundaryAt(mode, "txn", "p/245"));
      for (const { id } of await cluster.regions()) await cluster.transferLeader(id, stores - 1);
    };
    assert.equal(await commitAfter(count, move), { conflict: undefined, valueReads: 0 });

    const queue = db.queue("checked");
    const changeHidden = async () => {
      await queue.addMany(times(300, () => ({ value: "job" })));
      await (await db.lock("checked")).release();
    };
    assert.is((await commitAfter((txn) => txn.count({}), changeHidden)).conflict, undefined);
    await queue.clear();

    direct.mock.mockImplementation(function (this: RegionSender, route, path, ...rest) {
      return sendDirectNow.call(this, route, path === DIRECT.check ? "/link/Unknown" : path, ...rest);
    });
    const { conflict, valueReads } = await commitAfter(getMany);
    assert.ok(conflict === undefined && valueReads > 0);
    assert.is((await commitAfter(count, () => db.put("p/2600", "changed"))).conflict, "p/2600");
    await db.deleteRange({ prefix: "p/" });
  });

  test("more adds than one call takes share their commands, also if counters expire", async () => {
    const keys = times(ADDITIONS_MAX + 1, (i) => `n/${i}`);
    await db.batchPut(pairsOf(keys.slice(0, 500), "1"), { ttlSeconds: 10_000 });
    const spies = (["run", "get", "batchGet"] as const).map((name) => mock.method(RaftTxnStorage.prototype, name));
    await db.transaction((txn) => Promise.all(keys.map((key) => txn.add(key, 1))));
    const commands = spies.reduce((sum, spy) => sum + spy.mock.callCount(), 0);
    assert.ok(commands < 200, `${commands} commands`);
    assert.equal(await db.batchGet(["n/0", "n/499", "n/500"]), ["2", "2", "1"]);
    assert.ok(Number(await db.ttl("n/499")) <= 10_000);
    assert.is(await db.ttl("n/500"), Infinity);
    await db.deleteRange({ prefix: "n/" });
  });

  test("a call on a range touches only the adds and puts that it needs", async () => {
    const txn = await db.begin();
    for (let i = 1000; i < 4000; i += 2) await Promise.all([txn.add(`n/${i}`, 1), txn.put(`o/${i}`, "v")]);
    const [walks, copies] = [mock.method(PendingAdds.prototype, "takeIf"), mock.method(UnionStore.prototype, "range")];
    const reads = mock.method(RegionSender.prototype, "sendDirectNow");
    assert.is(await txn.count({ prefix: "n/2" }), 500);
    assert.ok(reads.mock.callCount() < 100, "the counters are read together");
    await txn.add("n/2x", 7);
    await txn.delete("o/3998");
    assert.equal(await txn.reverseScan({ prefix: "n/2", limit: 1 }).toArray(), [{ key: "n/2x", value: "7" }]);
    assert.equal(await txn.reverseScan({ prefix: "o/", limit: 1 }).toArray(), [{ key: "o/3996", value: "v" }]);
    assert.equal(
      copies.mock.calls.map(({ result }) => result?.length),
      [500, 1, 2],
    );
    assert.is(walks.mock.callCount(), 0);
    await txn.rollback();
  });

  test("the Regions of one store share one read and one request that commits", async () => {
    const keys = ["a", "i", "z"];
    const spy = mock.method(RegionSender.prototype, "sendDirectNow");
    await eventually("all leaders are known", async () => {
      for (const { id } of await cluster.regions()) await cluster.transferLeader(id, 0);
      spy.mock.resetCalls();
      await db.transaction(async (txn) => txn.batchPut(pairsOf(keys, `${(await txn.batchGet(keys)).length}`)));
      const paths = spy.mock.calls.map((it) => it.arguments[1]).filter((path) => path !== DIRECT.commit);
      return paths.join() === [DIRECT.read, stores === 1 ? DIRECT.write : DIRECT.prewrite].join();
    });
    assert.equal(await clients[1]?.batchGet(keys), ["3", "3", "3"]);
    for (const [i, { id }] of (await cluster.regions()).entries()) await cluster.transferLeader(id, i % stores);
  });

  test("each phase of a commit with reads takes one call for each store, unless that lacks the call", async () => {
    const [written, read] = [
      ["a", "i", "z"],
      ["a/read", "i/read", "z/read"],
    ];
    const { sendDirectNow } = RegionSender.prototype;
    const [direct, byRegion] = [
      mock.method(RegionSender.prototype, "sendDirectNow"),
      mock.method(RegionSender.prototype, "send"),
    ];
    const callsOfCommit = async (value: string): Promise<string> => {
      const txn = await db.begin({ onePc: false });
      await Promise.all([txn.batchGet(read), txn.batchPut(pairsOf(written, value))]);
      for (const { mock: spy } of [direct, byRegion]) spy.resetCalls();
      await txn.commit();
      const names = [...direct.mock.calls, ...byRegion.mock.calls].map((it) => it.arguments[1]);
      assert.equal(await clients[1]?.batchGet(written), [value, value, value]);
      return names.filter((name) => name !== DIRECT.commit).join();
    };
    await eventually("all leaders are known", async () => {
      for (const { id } of await cluster.regions()) await cluster.transferLeader(id, 0);
      return (await callsOfCommit("new")) === [DIRECT.firstPhase, DIRECT.check, "Commit"].join();
    });
    direct.mock.mockImplementation(function (this: RegionSender, route, path, ...rest) {
      return sendDirectNow.call(this, route, path === DIRECT.firstPhase ? "/link/Unknown" : path, ...rest);
    });
    assert.match(await callsOfCommit("old"), "Prewrite,Prewrite,Prewrite,Commit");
    for (const [i, { id }] of (await cluster.regions()).entries()) await cluster.transferLeader(id, i % stores);
  });

  test("across replicated Regions, a second attempt locks a contended key that it only reads", async () => {
    const lockingAttempt = async (): Promise<number> => {
      let attempt = 0;
      await db.transaction(async (txn) => {
        attempt++;
        await Promise.all([txn.get("i/rate"), txn.batchPut(pairsOf(["a/order", "z/order"], "v"))]);
        const rival = await (clients[1] as Client["text"]).begin({ pessimistic: true, lockWaitMs: 0 });
        // It fails if the attempt holds the key, and otherwise makes the attempt conflict.
        await elsewhere(() =>
          rival.put("i/rate", "v").then(
            () => rival.commit(),
            () => rival.rollback(),
          ),
        );
      });
      return attempt;
    };
    assert.equal([await lockingAttempt(), await lockingAttempt()], [3, stores === 1 ? 3 : 2]);
  });

  test("commits to the same Regions share their writes, and each has its own outcome", async () => {
    const keysOf = (i: number) => [`b/${i}`, `y/${i}`];
    const txns = await Promise.all(times(60, () => db.begin()));
    for (const [i, txn] of txns.entries()) {
      await txn.get(`c/${i}`);
      await txn.batchPut(pairsOf(keysOf(i), "new"));
    }
    // One has read a key that changes, and one writes such a key.
    await db.batchPut(pairsOf(["c/7", "y/9"], "other"));
    const writes = mock.method(RaftKv.prototype, "writeJointly").mock;
    const outcomes = await Promise.allSettled(txns.map((txn) => txn.commit()));
    assert.ok(writes.callCount() <= 20, `${writes.callCount()} writes`);
    for (const [i, { status }] of outcomes.entries()) {
      const [isLost, stored] = [i === 7 || i === 9, await db.batchGet(keysOf(i))];
      assert.is(status, isLost ? "rejected" : "fulfilled");
      assert.is(stored.filter((value) => value === "new").length, isLost ? 0 : 2);
    }
  });

  for (const options of [{}, { pessimistic: true }, SNAPSHOT, { ...SNAPSHOT, pessimistic: true }]) {
    const how = JSON.stringify(options);

    test(`${how}: 32 callers on hot keys take turns`, async () => {
      const keys = ["c/hot", "t/hot"];
      await db.batchDelete(keys);
      let runs = 0;
      await Promise.all(
        times(32, async (caller) => {
          for (let i = 0; i < 4; i++)
            await clients[caller % 4]?.transaction((txn) => {
              runs++;
              return txn.increment("c/hot").then(() => txn.increment("t/hot"));
            }, options);
        }),
      );
      assert.equal(await db.batchGet(keys), ["128", "128"]);
      assert.ok(runs <= 3 * 128, `${runs} runs`);
    });

    test(`${how}: a migration of 500 keys commits by its third run beside a writer`, async () => {
      await db.batchPut(
        pairsOf(
          times(500, (i) => `p/${i}`),
          "0",
        ),
      );
      let [runs, isDone] = [0, false];
      const writer = (async () => {
        for (let i = 0; !isDone; i++) await clients[1]?.put(`p/${(i * 37) % 500}`, "live");
      })();
      await db
        .transaction(async (txn) => {
          runs++;
          const pairs = await txn.scan({ prefix: "p/" }).toArray();
          await sleep(50);
          await txn.batchPut(pairs.map(({ key, value }) => ({ key, value: `${value}+` })));
        }, options)
        .finally(() => {
          isDone = true;
        });
      await writer;
      assert.ok(runs <= 3, `${runs} runs`);
    });
  }

  test("a function that awaits a write of its own key gives its locks up, and the log names the key", async () => {
    let runs = 0;
    await db.transaction(async (txn) => {
      await txn.put("slow", "mine");
      if (++runs === 2) leases.at(-1)?.end();
      if (runs < 3) await clients[1]?.put("slow", "theirs");
      if (runs === 2) await sleep(1000);
    });
    assert.is(await db.get("slow"), "mine");
    assert.match(warnings.at(-1) ?? "", /slow.*"runs":3,"wait_ms":\d+/);
  });

  test("ctl lists contended keys and Regions as the user wrote them", async () => {
    assert.match(await ctl("txn"), /The most contended keys:\nkey +conflicts +waits.*c\/hot/s);
    assert.match(await ctl("regions"), /p\/250 +(txn\/0 )?s\/2 /);
  });

  test("stores count and checksum, also past a lock and up to a limit", async () => {
    const pairs = times(5000, (i) => ({ key: `s/${i}`, value: "v".repeat(1 + (i % 400)) }));
    await db.batchPut(pairs);
    const prefix = mode === "V2" ? "x\0\0\0" : "";
    const checksum = pairs.reduce((sum, it) => sum ^ pairHash(Buffer.from(prefix + it.key), Buffer.from(it.value)), 0n);
    const locker = await db.begin({ pessimistic: true });
    await locker.put("s/3", "never");
    await eventually("no pair crosses the wire", async () => {
      const spy = mock.method(kvrpcpb.ScanResponse, "decode");
      assert.is((await db.checksum({ prefix: "s/" })).checksum, checksum);
      for (const limit of [1, 1024, 3000, 9999])
        assert.is(await db.count({ prefix: "s/", limit }), Math.min(limit, 5000));
      // A serializable count with a limit needs the keys, to know which part of the range it has read.
      const txn = await db.begin(SNAPSHOT);
      await txn.batchDelete(["s/1", "s/4999", "s/none"]);
      await txn.batchPut(pairsOf(["s/2", "s/new"], "own"));
      for (const limit of [2, 4998, 4999, 5000])
        assert.is(await txn.count({ prefix: "s/", limit }), Math.min(limit, 4999));
      await txn.rollback();
      spy.mock.restore();
      return spy.mock.callCount() > 0 && spy.mock.calls.every(({ result }) => result?.pairs.length === 0);
    });
    await locker.rollback();
  });

  test("a small count takes one trip", async () => {
    const spy = mock.method(TxnClientContext.prototype, "timestamp");
    await eventually("no trip to PD", async () => {
      spy.mock.resetCalls();
      assert.is(await db.count({ prefix: "s/10" }), 111);
      return spy.mock.callCount() === 0;
    });
  });

  test("ctl usage groups texts and arrays by their next level", async () => {
    await db.batchPut(pairsOf(["u/a/1", "u/a/2/x", "u/b:1", "u/c"], "12345"));
    for (const key of [
      ["u", 1, "a"],
      ["u", 1, "b"],
      ["u", 2],
    ])
      await db.put(key, "v");
    const usage = async (...args: string[]) =>
      JSON.parse(await ctl("--json", "usage", ...args)).map((row: object) => Object.values(row).join(" "));
    assert.equal(await usage("u/"), ["u/a/ prefix 2 22 false", "u/b: prefix 1 10 false", "u/c key 1 8 false"]);
    assert.equal((await usage("u/", "--limit", "1"))[1], "u/b:1 rest 2 18 false");
    assert.equal(await usage('["u"]'), ['["u",1] prefix 2 32 false', '["u",2] key 1 13 false']);
    assert.equal(await usage("none"), []);
    assert.match(await ctl("usage"), /^size +keys +prefix\n\S+iB +~?\d{4} +s\/\n/);
  });

  test("the samples of ctl usage do not grow from Region to Region", async () => {
    await db.batchPut(pairsOf(["p/1", "p/9"], "v"));
    const spy = mock.method(kvrpcpb.ScanRequest, "encode");
    await ctl("usage", "p");
    const limits = spy.mock.calls
      .map((it) => it.arguments[0])
      .filter((it) => it.needEstimate)
      .map((it) => it.limit);
    assert.ok(limits.length >= 2 && limits.every((limit) => limit === 1024), limits.join());
  });

  if (mode === "V1")
    test("a backup's search for raw pairs brings no version to the client", async () => {
      await db.batchPut(
        pairsOf(
          times(3000, (i) => `p/${i}/long`),
          "v".repeat(1000),
        ),
      );
      const raw = await connect({ pdEndpoints: cluster.pdEndpoints, ...PATIENT });
      await raw.batchPut(pairsOf(["b", "p/2", "zz"], "raw")).finally(() => raw.close());
      const spy = mock.method(kvrpcpb.RawScanResponse, "decode");
      assert.match(await ctl("backup", tmpDir("scale")), /raw-default.bin +- +3 /);
      const sent = spy.mock.calls.flatMap(({ result }) => result?.kvs ?? []).length;
      // The probes for the kinds of keys read a page.
      assert.ok(sent >= 3 && sent < 1000, `${sent} pairs`);
    });

  return test;
}

suiteOf("V1", 1).run();
suiteOf("V2", 3).run();
