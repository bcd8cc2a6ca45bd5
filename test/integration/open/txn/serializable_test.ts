/**
 * The default isolation level: the check of reads in the store, and what a retry does about its reads.
 * @full
 * @variants PLACE=directory,server,cluster,librocksdb
 */
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { latin1 } from "../../../../src/base/index.js";
import { RegionSender } from "../../../../src/client/region/request.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";
import { type Client, LockLostError, open, WriteConflictError } from "../../../../src/open/index.js";
import { DIRECT } from "../../../../src/rpc/link/index.js";
import { eventually } from "../../../support/eventually.js";
import { usePlace } from "../../../support/open/places.js";
import { openWithHeldLeases } from "../../../support/open/stepped.js";
import { failure } from "../../../support/txn/cluster.js";
import { elsewhere } from "../../../support/txn/elsewhere.js";

type Db = Client["json"];
type Txn = Awaited<ReturnType<Db["begin"]>>;

const NO_WAIT: object = { lockWaitMs: 0 };
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const named = (prefix: string, i: number): string => `${prefix}${`${i}`.padStart(7, "0")}`;

/** Runs `work` while `callers` loops repeat `write`, none of which may fail. */
async function underTraffic<T>(callers: number, write: (n: number) => Promise<unknown>, work: () => Promise<T>) {
  let [isOver, count] = [false, 0];
  const loops = Promise.all(
    times(callers, async () => {
      while (!isOver) await write(count++);
    }),
  );
  try {
    return await Promise.race([work(), loops as Promise<never>]);
  } finally {
    isOver = true;
    await loops;
  }
}

const { each, options, target } = usePlace();
let db: Db;
test.before.each(async () => {
  db = (await open(target(), options())).json;
});
test.after.each(async () => {
  mock.restoreAll();
  await db.close();
});

/** Returns whether a transaction commits if `meanwhile` runs after its reads. */
async function commitsAfter(read: (txn: Txn) => Promise<unknown>, meanwhile: () => Promise<unknown>) {
  const txn = await db.begin();
  await read(txn);
  await meanwhile();
  await txn.put("a/out", 1);
  return txn.commit().then(
    () => true,
    (error) => (error instanceof WriteConflictError ? false : Promise.reject(error)),
  );
}

each("ten guests book three seats, and of two withdrawals only one passes", async () => {
  const book = (guest: number) =>
    db.transaction(async (txn) => {
      if ((await txn.count({ prefix: ["seat"] })) < 3) await txn.put(["seat", guest], true);
    });
  await Promise.all(times(10, book));
  assert.is(await db.count({ prefix: ["seat"] }), 3);

  const accounts = ["cash", "savings"];
  const total = (values: unknown[]) => Number(values[0]) + Number(values[1]);
  for (let round = 0; round < 30; round++) {
    await db.batchPut(accounts.map((key) => ({ key, value: 50 })));
    const withdraw = (from: number) =>
      db.transaction(async (txn) => {
        const values = await txn.batchGet(accounts);
        if (total(values) >= 100) await txn.put(accounts[from] as string, Number(values[from]) - 100);
      });
    await Promise.all(times(2, withdraw));
    assert.is(total(await db.batchGet(accounts)), 0);
  }
});

each("a commit fails if a key or range that it has read has changed, and only then", async () => {
  const get = (txn: Txn) => txn.get("b/2");
  const scan = (txn: Txn) => txn.scan({ prefix: "b/" }).toArray();
  const first = (txn: Txn) => txn.scan({ prefix: "b/", limit: 1 }).toArray();
  const lockOnly = () => db.transaction((txn) => txn.lockKeys(["b/2"]));
  const cases = [
    [get, () => db.put("b/2", 9), false],
    [get, () => db.delete("b/2"), false],
    [get, () => db.put("b/2", 9).then(lockOnly), false],
    [(txn: Txn) => txn.get("b/3"), () => db.put("b/3", 9), false],
    [scan, () => db.put("b/3", 9), false],
    [scan, () => db.delete("b/1"), false],
    [get, () => db.put("b/1", 9), true],
    [get, lockOnly, true],
    [scan, () => db.put("b0", 9), true],
    [first, () => db.put("b/2", 9), true],
    [(txn: Txn) => txn.scan().toArray(), () => db.queue("mail").add(1), true],
    [(txn: Txn) => txn.scan().toArray(), async () => (await db.lock("leader")).release(), true],
  ] as const;
  for (const [i, [read, meanwhile, commits]] of cases.entries()) {
    await db.batch().put("b/1", 1).put("b/2", 2).delete("b/3").write();
    assert.is(await commitsAfter(read, meanwhile), commits, `case ${i}`);
  }
});

each("a commit fails if a key has expired that it has read in any way", async () => {
  const range = { prefix: "e/" };
  const reads = [
    (txn: Txn) => txn.get("e/1"),
    (txn: Txn) => txn.count(range),
    (txn: Txn) => txn.scan(range).toArray(),
    (txn: Txn) => txn.reverseScan({ keyOnly: true, ...range }).toArray(),
  ];
  await db.put("e/1", 1, { ttlSeconds: 2 });
  const txns = await Promise.all(reads.map(() => db.begin()));
  await Promise.all(txns.map((txn, i) => reads[i]?.(txn)));
  await eventually("the key has expired", async () => (await db.get("e/1")) === undefined);
  for (const txn of txns) {
    await txn.put("a/out", 1);
    assert.match(`${await txn.commit().catch((error) => error)}`, /WriteConflictError.*expired since/);
  }
  assert.ok(
    await commitsAfter(
      (txn) => txn.count(range),
      async () => {},
    ),
  );
});

each("one request commits a transaction with reads and a lock, unless the lock is gone", async () => {
  const lock = await db.lock("once");
  const run = () =>
    db.transaction(async (txn) => txn.put("c/out", [await txn.get("c/in"), await txn.count({ prefix: "d/" })].length), {
      lock,
    });
  const [direct, byRegion] = [
    mock.method(RegionSender.prototype, "sendDirectNow"),
    mock.method(RegionSender.prototype, "send"),
  ];
  await eventually("the commit is one request", async () => {
    for (const spy of [direct, byRegion]) spy.mock.resetCalls();
    await run();
    const isChecked = direct.mock.calls.some((it) => it.arguments[1] === DIRECT.checkedWrite);
    return isChecked && !byRegion.mock.calls.some((it) => it.arguments[1] === "Prewrite");
  });
  await db.batchDelete((await db.scan({ prefix: ["rutile", "lock"] }).toArray()).map(({ key }) => key));
  assert.instance(await run().catch((error) => error), LockLostError);
});

/** A report on "t/" in each way of reading, which writes its total. */
const REPORTS = {
  count: (reader: Pick<Txn, "count">) => reader.count({ prefix: "t/" }),
  keys: async (reader: Pick<Txn, "batchGet">) => (await reader.batchGet(["t/0", "t/1"])).length,
};

each("a transaction that scans or slowly reads what others keep writing delays nobody, and gives up", async () => {
  const { db: held, pause } = await openWithHeldLeases(target(), options());
  await using reporter = held;
  for (const [name, read] of Object.entries(REPORTS)) {
    for (const [workMs, pessimistic] of [
      [1000, false],
      [1000, true],
      [60_000, false],
    ] as const) {
      let runs = 0;
      const report = async (txn: Txn): Promise<void> => {
        const total = await read(txn);
        await db.put("t/1", ++runs, NO_WAIT);
        pause(workMs);
        await txn.put("total", total);
      };
      const error = await failure(reporter.transaction(report, { pessimistic }));
      assert.instance(error, WriteConflictError);
      assert.match(
        error.message,
        name === "count" ? 'scanned the range that begins at "t/"' : /"t\/1".*only read this key/,
      );
      assert.match(error.message, /db\.snapshot\(txn\.startTs\).*isolation: "snapshot"/);
      assert.ok(runs >= 2 && runs <= Math.max(2, 5000 / workMs), `${name}: ${runs} runs of ${workMs} ms`);
    }
  }
});

each("a short scan locks nothing in its range, however often it has lost", async () => {
  let runs = 0;
  await db.transaction(async (txn) => {
    await txn.put("t/total", await txn.count({ start: "t/0", end: "t0" }));
    if (++runs < 6) await elsewhere(() => db.put("t/0", runs, NO_WAIT));
  });
  assert.is(runs, 6);
});

each("with either remedy, a report under traffic commits at once", async () => {
  const fromSnapshot = async (txn: Txn): Promise<number> => {
    using snapshot = await db.snapshot(txn.startTs);
    return await REPORTS.count(snapshot);
  };
  for (const [read, how] of [
    [fromSnapshot, {}],
    [REPORTS.count, { isolation: "snapshot" }],
  ] as const) {
    const before = await REPORTS.count(db);
    await db.transaction(
      async (txn) => {
        await elsewhere(() => db.put(`t/new${before}`, 1));
        await txn.put("total", await read(txn));
      },
      { retry: 0, ...how },
    );
    assert.is(await db.get("total"), before);
  }
});

each("a short function locks the key on which it has lost from its third attempt on, for one second", async () => {
  const { db: held, leases, pause } = await openWithHeldLeases(target(), options());
  await using buyer = held;
  const isLocked = (key: string) =>
    db.put(key, 1, NO_WAIT).then(
      () => false,
      (error) => error.code === "RUTILE:Client:LockTimeout" || Promise.reject(error),
    );
  const seen: boolean[][] = [];
  await buyer.transaction(async (txn) => {
    await txn.put("order", (await txn.batchGet(["price", "tax"])).length);
    // This would give the keys that it writes a lease of 12 s.
    if (seen.length === 0) pause(3000);
    if (seen.length < 2) return void seen.push([await isLocked("price")]);
    const isPriceLocked = await isLocked("price");
    seen.push([isPriceLocked, isPriceLocked && seen.at(-1)?.length === 1 && (await isLocked("tax"))]);
  });
  assert.equal(seen.slice(0, 2), [[false], [false]]);
  assert.equal(
    seen.find((it) => it[0]),
    [true, false],
  );
  assert.is(leases.at(-1)?.ms, 1000);
  assert.equal([await isLocked("price"), await isLocked("tax")], [false, false]);
});

each("orders commit beside a price that keeps changing", async () => {
  const order = (n: number) =>
    db.transaction(async (txn) => {
      await txn.put(["order", n], (await txn.get("price")) ?? 0);
      await sleep(20);
    });
  await underTraffic(
    2,
    (n) => db.put("price", n),
    () => Promise.all(times(16, order)),
  );
  assert.is(await db.count({ prefix: ["order"] }), 16);
});

each("an outbox is drained while it keeps filling", async () => {
  let [added, sent] = [0, 0];
  const drain = async (txn: Txn): Promise<number> => {
    const page = await txn.scan({ prefix: "outbox/", limit: 50 }).toArray();
    await txn.batchDelete(page.map(({ key }) => key));
    return page.length;
  };
  const add = (n: number) => db.put(named("outbox/", n), 1).then(() => added++);
  await underTraffic(2, add, async () => {
    while (sent < 200) sent += await db.transaction(drain);
  });
  assert.is(sent + (await db.count({ prefix: "outbox/" })), added);
});

each("a pessimistic retry locks the keys whose writes a conflict has cut short", async () => {
  const keys = times(30, (i) => named("cut/", i));
  let runs = 0;
  const rewrite = async (txn: Txn): Promise<void> => {
    await txn.batchGet(keys);
    if (++runs === 1) await elsewhere(() => db.batchPut(keys.map((key) => ({ key, value: 0 }))));
    else assert.is((await failure(db.put(named("cut/", 29), 0, NO_WAIT))).code, "RUTILE:Client:LockTimeout");
    await Promise.all(keys.map((key) => txn.put(key, 1)));
  };
  await db.transaction(rewrite, { pessimistic: true, retry: 1 });
});

each("a pessimistic function that rewrites a scanned page key by key commits by its third attempt", async () => {
  const keys = times(30, (i) => named("page/", i));
  await db.batchPut(keys.map((key) => ({ key, value: 0 })));
  let runs = 0;
  const rewrite = async (txn: Txn): Promise<void> => {
    const page = await txn.scan({ prefix: "page/" }).toArray();
    runs++;
    await Promise.allSettled(keys.map((key) => elsewhere(() => db.increment(key, 1, NO_WAIT))));
    for (const { key, value } of page) await txn.put(key, Number(value) + 100);
  };
  await db.transaction(rewrite, { pessimistic: true });
  assert.equal([runs, await db.get(named("page/", 29))], [3, 102]);
});

each("a pessimistic retry that has written a changed key runs again, however its function ends", async () => {
  for (const end of [() => Promise.reject(new Error("not enough")), (txn: Txn) => txn.rollback()]) {
    let runs = 0;
    const work = async (txn: Txn): Promise<void> => {
      const key = `stale/${Math.min(++runs, 2)}`;
      await txn.get(key);
      if (runs < 3) await elsewhere(() => db.increment(key));
      await txn.put(key, 0);
      if (runs === 2) await end(txn);
    };
    await db.transaction(work, { pessimistic: true });
    assert.is(runs, 3);
  }
});

each("once a function is slow in its turn, it locks neither what it reads nor the turn of its range", async () => {
  const { db: held, pause } = await openWithHeldLeases(target(), options());
  await using reporter = held;
  const asked = mock.method(kvrpcpb.PessimisticLockRequest, "encode");
  let runs = 0;
  await reporter.transaction(async (txn) => {
    await Promise.all([txn.get("a/price"), txn.count({ prefix: "slow/" }), txn.put("slow/total", 1)]);
    if (++runs === 5) return;
    await db.put(runs < 3 ? "a/price" : "slow/row", runs);
    if (runs < 3) return;
    pause(300);
    asked.mock.resetCalls();
  });
  const keys = asked.mock.calls
    .flatMap((it) => it.arguments[0].mutations ?? [])
    .map(({ key }) => latin1(key as Buffer));
  assert.equal([...new Set(keys.map((key) => key.slice(-10)))], ["slow/total"]);
});

each("a conflict in one range ends the check of the others", async () => {
  await db.batchPut(times(3000, (i) => ({ key: named("t/", i), value: 0 })));
  const { send } = RegionSender.prototype;
  let [pages, deliver] = [0, () => {}];
  const isFailed = new Promise<void>((resolve) => {
    deliver = resolve;
  });
  async function delay(this: RegionSender, ...args: Parameters<typeof send>) {
    if (args[1] === "Scan" && ++pages > 4) await isFailed;
    return send.apply(this, args);
  }
  const txn = await db.begin({ onePc: false });
  await Promise.all([txn.count({ prefix: "t/" }), txn.get("rate"), db.put("rate", 1), txn.put("total", 1)]);
  mock.method(RegionSender.prototype, "send", delay);
  assert.instance(await txn.commit().catch((error) => error), WriteConflictError);
  deliver();
  await sleep(1000);
  assert.ok(pages <= 8, `${pages} pages`);
});

each("a long check of reads has a timeout for each page", async () => {
  await db.batchPut(times(3000, (i) => ({ key: named("t/", i), value: 0 })));
  const { send } = RegionSender.prototype;
  const txn = await db.begin({ onePc: false });
  await txn.put("total", await txn.count({ prefix: "t/" }));
  mock.method(RegionSender.prototype, "send", async function (this: RegionSender, ...args: Parameters<typeof send>) {
    if (args[1] === "Scan") await sleep(300);
    return send.apply(this, args);
  });
  assert.ok(await txn.commit({ timeoutMs: 3000 }));
});

each("a paged migration reaches the end of a table that others write", async () => {
  await db.batchPut(times(600, (i) => ({ key: named("log/", i), value: "old" })));
  const migrate = async (): Promise<void> => {
    for (let after: string | undefined = "log/"; after !== undefined;) {
      const from: string = after;
      after = await db.transaction(async (txn) => {
        const page = await txn.scan({ prefix: "log/", after: from, limit: 500 }).toArray();
        await txn.batchPut(page.map(({ key }) => ({ key, value: "new" })));
        return page.length < 500 ? undefined : `${page.at(-1)?.key}`;
      });
    }
  };
  const write = (n: number) => db.put(named("log/", n < 300 ? 600 + n : (n * 7919) % 600), "new");
  await underTraffic(4, write, migrate);
  assert.ok((await db.scan({ prefix: "log/" }).toArray()).every(({ value }) => value === "new"));
});

test.run();
