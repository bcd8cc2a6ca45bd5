/**
 * The paths by which a transaction with adds commits, on Regions with three replicas, and under faults.
 */
import { once } from "node:events";
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, ok, utf8, utf8Decode } from "../../../../src/base/index.js";
import { RegionSender } from "../../../../src/client/region/request.js";
import { PessimisticLocks } from "../../../../src/client/txn/pessimistic/locks.js";
import { encodeBytes } from "../../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb } from "../../../../src/format/pb/index.js";
import { type Client, OutOfBoundsError, open, WriteConflictError } from "../../../../src/open/index.js";
import { DECLINED, DIRECT } from "../../../../src/rpc/link/index.js";
import { RaftKv } from "../../../../src/store/storage/region/raft_kv.js";
import { NO_DEADLINES, PATIENT } from "../../../support/client/cluster.js";
import { eventually } from "../../../support/eventually.js";
import { setUp } from "../../../support/set_up.js";
import { failure, onTxnCluster, splitAt, Wire } from "../../../support/txn/cluster.js";
import { elsewhere } from "../../../support/txn/elsewhere.js";

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const LOST = err({ kind: "unreachable", message: "the connection broke", sent: true });
const sendDirectNow = RegionSender.prototype.sendDirectNow;

const run = onTxnCluster(test, { stores: 3 });
setUp(test, () =>
  run(async ({ cluster }) => {
    for (const key of ["b", "c"]) await splitAt(cluster, key);
    await cluster.ready();
  }),
);
test.after.each(() => mock.restoreAll());

const onCluster =
  (body: (db: Client["json"]) => Promise<void>, options = {}) =>
  () =>
    run(async ({ cluster }) => {
      await using db = await open(`rutile://${cluster.pdEndpoints.join()}`, {
        ...PATIENT,
        ...NO_DEADLINES,
        ...options,
      });
      await db.batchGet(["a", "b", "c"]);
      await body(db.json);
    });

/** Lets `fate` decide on the next call with adds. */
function onNextAdd(fate: (send: () => Promise<unknown>) => Promise<unknown>): void {
  const method = mock.method(RegionSender.prototype, "sendDirectNow", function (this: RegionSender, ...given) {
    const [route, path, request, key, op] = given;
    if (path !== DIRECT.add) return sendDirectNow.apply(this, given);
    method.mock.restore();
    // A request that is on its way does not end with its caller's signal.
    const unstoppable = { leftMs: () => op.leftMs() } as typeof op;
    return fate(() => sendDirectNow.call(this, route, path, request, key, unstoppable));
  } as typeof sendDirectNow);
}

test(
  "commits that add to one key share their log entries",
  onCluster(async (db) => {
    await db.transaction((txn) => txn.add("a/shared", 0));
    const txns = await Promise.all(times(100, () => db.begin()));
    for (const [i, txn] of txns.entries()) await Promise.all([txn.add("a/shared", 1), txn.put(`a/shared/${i}`, i)]);
    const writes = mock.method(RaftKv.prototype, "write").mock;
    const stamps = await Promise.all(txns.map((txn) => txn.commit()));
    assert.ok(writes.callCount() <= 10, `${writes.callCount()} writes`);
    assert.equal([new Set(stamps).size, await db.get("a/shared")], [100, 100]);
  }),
);

test(
  "across Regions, the key of the only add is never locked",
  onCluster(async (db) => {
    const calls = mock.method(RegionSender.prototype, "sendDirectNow").mock;
    const meter = (i: number) => db.transaction((txn) => Promise.all([txn.add("a/total", 1), txn.insert(`c/${i}`, i)]));
    await meter(0);
    calls.resetCalls();
    await Promise.all(times(40, (i) => meter(i + 1)));
    assert.not.ok(calls.calls.some((it) => it.arguments[1] === DIRECT.lock));
    assert.equal([await db.get("a/total"), await db.get("c/40")], [41, 40]);
    const over = db.transaction((txn) => Promise.all([txn.add("a/total", 1, { max: 41 }), txn.put("c/over", 1)]));
    assert.instance(await failure(over), OutOfBoundsError);
    assert.is(await db.get("c/over"), undefined);
  }),
);

/** Returns the keys by which the client has sent direct calls for locks. */
function spyOnLocks(): () => string[] {
  const { mock: spy } = mock.method(RegionSender.prototype, "sendDirectNow");
  return () =>
    spy.calls.flatMap(({ arguments: [, path, request] }) =>
      path === DIRECT.lock
        ? kvrpcpb.PessimisticLockRequest.decode(request).mutations.map((it) => utf8Decode(it.key))
        : [],
    );
}

const addToAll = (db: Client["json"], ...keys: string[]) =>
  db.transaction((txn) => Promise.all(keys.map((key) => txn.add(key, 1))));

test(
  "the hot key is not locked when its leader moves",
  onCluster((db) =>
    run(async ({ cluster }) => {
      const lockedKeys = spyOnLocks();
      for (const store of [1, 2]) {
        for (const { id } of await cluster.regions()) await cluster.transferLeader(id, store);
        await db.transaction((txn) => Promise.all([txn.add("a/moved", 1), txn.put(`${"ac"[store - 1]}/beside`, 1)]));
      }
      assert.equal([lockedKeys(), await db.get("a/moved")], [[], 2]);
    }),
  ),
);

test(
  "a new client learns the hottest key from the stores, and takes none among equals",
  onCluster(async (db) => {
    // Commits in one phase leave the client's own counts at zero.
    await Promise.all(times(200, () => addToAll(db, "b/busy")));
    const lockedKeys = spyOnLocks();
    await addToAll(db, "a/idle", "b/busy", "c/idle");
    assert.equal(lockedKeys(), ["a/idle", "c/idle"]);
    for (let i = 0; i < 10; i++) await addToAll(db, "a/equal", "c/equal");
    assert.equal(lockedKeys().slice(2), times(10, () => ["a/equal", "c/equal"]).flat());
    assert.equal(await db.batchGet(["a/idle", "b/busy", "c/equal"]), [1, 201, 10]);
  }),
);

test(
  "transfers between Regions in both directions run once, and every snapshot has the same total",
  onCluster(async (db) => {
    const keys = ["a/account", "b/account", "c/account"];
    let [runs, isOver] = [0, false];
    const transfer = async (caller: number) => {
      for (let i = 0; i < 8; i++)
        await db.transaction(async (txn) => {
          runs++;
          await txn.add(keys[(caller + i) % 3] as string, -i);
          await txn.add(keys[(2 * caller + 1) % 3] as string, i);
          if (caller % 2 === 0) await txn.add("b/fees", 1);
        });
    };
    const audit = async () => {
      while (!isOver)
        assert.is(
          (await db.batchGet<number>(keys)).reduce((sum: number, n) => sum + (n ?? 0), 0),
          0,
        );
    };
    await Promise.all([audit(), Promise.all(times(8, transfer)).finally(() => (isOver = true))]);
    assert.equal([runs, await db.get("b/fees")], [64, 32]);
  }),
);

for (const other of ["a", "c"]) {
  for (const fate of ["unanswered", "late", "declined"]) {
    test(
      `an add takes effect once if its call is ${fate}, with a put in Region ${other}`,
      onCluster(async (db) => {
        const [sum, beside] = [`a/${fate}/${other}`, `${other}/${fate}/beside`];
        let [runs, late] = [0, async (): Promise<unknown> => undefined];
        onNextAdd(async (send) => {
          if (fate === "declined") return ok(DECLINED);
          if (fate === "late") late = send;
          else await send();
          return LOST;
        });
        await db.transaction((txn) => Promise.all([runs++, txn.add(sum, 1), txn.insert(beside, 1)]));
        await db.transaction((txn) => txn.add(sum, 10));
        await late();
        assert.equal([runs, await db.get(sum), await db.get(beside)], [1, 11, 1]);
      }),
    );
  }
}

test(
  "a commit that begins again still conflicts on its other keys",
  onCluster(async (db) => {
    const txn = await db.begin();
    await txn.add("a/again", 1);
    await txn.put("a/again/beside", "mine");
    onNextAdd(() => db.put("a/again/beside", "theirs").then(() => LOST));
    assert.instance(await failure(txn.commit()), WriteConflictError);
    assert.equal(await db.batchGet(["a/again", "a/again/beside"]), [undefined, "theirs"]);
  }),
);

test(
  "a commit that begins again does not miss a commit that has only locked its key",
  onCluster(async (db) => {
    await db.put("a/parent", 1);
    const txn = await db.begin({ isolation: "snapshot" });
    assert.is(await txn.count({ prefix: "a/child/" }), 0);
    await Promise.all([txn.delete("a/parent"), txn.add("a/parents", -1)]);
    await db.transaction((other) => Promise.all([other.lockKeys(["a/parent"]), other.put("a/child/1", 1)]));
    onNextAdd(async () => LOST);
    assert.instance(await failure(txn.commit()), WriteConflictError);
  }),
);

test(
  "an add whose outcome is unknown cannot follow a later commit of its client",
  onCluster(async (db) => {
    const [{ send }, stop, end] = [RegionSender.prototype, new AbortController(), new AbortController()];
    let late = async (): Promise<unknown> => undefined;
    onNextAdd(async (sendAdd) => {
      late = sendAdd;
      stop.abort();
      return LOST;
    });
    // Delays the fence that the commit leaves to the background.
    const isDelayed = new Promise<void>((resolve) => {
      const method = mock.method(RegionSender.prototype, "send", async function (this: RegionSender, ...given) {
        if (given[1] === "CheckSecondaryLocks" && !given[3].signal?.aborted) {
          method.mock.restore();
          resolve();
          await once(end.signal, "abort");
        }
        return send.apply(this, given);
      } as typeof send);
    });
    const unknown = db.transaction((txn) => txn.add("a/unknown", 1), { signal: stop.signal });
    assert.is((await failure(unknown)).code, "RUTILE:Client:CommitUndetermined");
    await isDelayed;
    await db.transaction((txn) => txn.put("a/unknown", 10));
    await late();
    end.abort();
    assert.is(await db.get("a/unknown"), 10);
  }),
);

test(
  "under a lock, a conflict takes precedence over a bound",
  onCluster(async (db) => {
    for (const written of ["a/sold", "a/log"]) {
      await db.batch().put("b/stock", 1).delete("a/sold").write();
      const txn = await db.begin({ onePc: false });
      await Promise.all([txn.get("a/sold"), txn.put(written, 1), txn.add("b/stock", -1, { min: 0 })]);
      await db.batch().put("b/stock", 0).put("a/sold", 1).write();
      assert.instance(await failure(txn.commit()), WriteConflictError, written);
    }
  }),
);

test(
  "a counter that expires under its lock does not come back",
  onCluster(async (db) => {
    const { lock } = PessimisticLocks.prototype;
    await db.put("b/brief", 7, { ttlSeconds: 1 });
    mock.method(PessimisticLocks.prototype, "lock", async function (this: PessimisticLocks, ...given) {
      const values = await lock.apply(this, given);
      while ((await db.get("b/brief")) !== undefined) await sleep(50);
      return values;
    } as typeof lock);
    await db.transaction((txn) => txn.add("b/brief", 1, { ttlSeconds: 100 }), { onePc: false, retry: 0 });
    assert.is(await db.get("b/brief"), 1);
  }),
);

for (const isRetry of [false, true]) {
  test(
    `a commit that waits for the key of an add lets go of its other keys${isRetry ? ", also in a retry" : ""}`,
    onCluster(async (db) => {
      const [first, held] = [`a/first/${isRetry}`, `c/held/${isRetry}`];
      const holder = await db.begin({ pessimistic: true });
      await holder.put(held, 10);
      let runs = 0;
      const waiter = db.transaction(async (txn) => {
        await (isRetry ? txn.increment(first) : txn.add(first, 1));
        if (runs++ === 0 && isRetry) await elsewhere(() => db.put(first, 0));
        else await txn.add(held, 1);
      });
      await sleep(500);
      await db.increment(first, 1, { timeoutMs: 20_000 });
      await holder.commit();
      await waiter;
      assert.equal(await db.batchGet([first, held]), [2, 11]);
    }),
  );
}

test(
  "without direct calls, as on TiKV, the client reads and writes under a lock",
  onCluster(
    async (db) => {
      const meter = (i: number) =>
        db.transaction((txn) => Promise.all([txn.add("b/plain", 1), txn.put(`c/plain/${i}`, i)]), { retry: 0 });
      await Promise.all(times(10, meter));
      assert.is(await db.get("b/plain"), 10);
    },
    { batchCommands: false },
  ),
);

// With a long step, PD stays in the millisecond for which a reader invents the logical part.
const withLongSteps = onTxnCluster(test, { stores: 3, config: { "tso-update-physical-interval": "3s" } });

test("the hot key commits above a locked version whose logical part PD has not reached", () =>
  withLongSteps(async ({ cluster, connect }) => {
    for (const [store, key] of ["x", "y"].entries()) {
      const { id } = await cluster.splitAt(encodeBytes(utf8(key)));
      await cluster.ready();
      await cluster.transferLeader(id, store);
    }
    await using db = await open(`rutile://${cluster.pdEndpoints.join()}`, { ...PATIENT, ...NO_DEADLINES });
    for (let i = 0; i < 12; i++) await db.transaction((txn) => Promise.all([txn.add("x", 1), txn.put(`y${i}`, "")]));
    const ahead = new Wire();
    const reader = await (await connect({}, ahead)).snapshot();
    ahead.before = (_, request) => void Object.assign(request, { version: fromBigInt(reader.ts + 100_000n) });
    await reader.get("y/other");
    await db.increment("y");
    await db.transaction((txn) => Promise.all([txn.add("x", 1), txn.add("y", 1)]));
    await eventually("PD's next step", async () => (await db.timestamp()) > reader.ts + 200_000n);
    assert.equal(await db.json.batchGet(["x", "y"]), [13, 2]);
  }));

test.run();
