/**
 * The default isolation level: the check of reads in the store, and the ranges that a retry holds.
 * @full
 * @variants PLACE=directory,server,cluster,librocksdb
 */
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { latin1 } from "../../../../src/base/index.js";
import { TXN_CLIENT_DEFAULTS } from "../../../../src/client/options/txn.js";
import { RegionSender } from "../../../../src/client/region/request.js";
import { scanWithExpiry } from "../../../../src/client/txn/expiry_scan.js";
import { OpenTransaction } from "../../../../src/client/txn/open_transaction.js";
import { AttemptHold } from "../../../../src/client/txn/retry/range_holds.js";
import { type Client, LockLostError, open, WriteConflictError } from "../../../../src/open/index.js";
import { DIRECT, RANGE_HOLD_MS_MAX, rangeHoldOf } from "../../../../src/rpc/link/index.js";
import { eventually } from "../../../support/eventually.js";
import { usePlace } from "../../../support/open/places.js";

type Db = Client["json"];
type Txn = Awaited<ReturnType<Db["begin"]>>;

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
let client: Client;
let db: Db;
test.before.each(async () => {
  client = await open(target(), options());
  db = client.json;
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

each("a report on a table under traffic writes its total, and no writer fails", async () => {
  const rows = 6000;
  await db.batchPut(times(rows, (i) => ({ key: named("report/", i), value: 0 })));
  const move = (n: number) =>
    n % 2 === 0
      ? db.put(named("report/", rows + n), 0)
      : db.transaction(async (txn) => {
          await txn.increment(named("report/", (n * 7919) % rows), 1);
          await txn.increment(named("report/", (n * 104_729 + 1) % rows), -1);
        });
  const sumOf = (values: unknown[]) => values.reduce((sum: number, value) => sum + Number(value), 0);
  const byScan = async (txn: Txn) => (await txn.scan({ prefix: "report/" }).toArray()).map(({ value }) => value);
  const byKeys = (txn: Txn) => txn.batchGet(times(rows, (i) => named("report/", i)));
  for (const read of [byScan, byKeys]) {
    const report = () => db.transaction(async (txn) => txn.put(`total/${txn.startTs}`, sumOf(await read(txn))));
    await underTraffic(8, move, report);
  }
  assert.equal(
    (await db.scan({ prefix: "total/" }).toArray()).map(({ value }) => value),
    [0, 0],
  );
});

/** Writes "session/" keys of which one expires every 10 ms, and returns their expiries. */
async function expiringSessions(): Promise<bigint[]> {
  await db.transaction((txn) =>
    Promise.all(times(3000, (i) => txn.put(named("session/", i), 0, { ttlSeconds: (i + 1) / 100 }))),
  );
  const snapshot = await client.snapshot();
  const expiries: bigint[] = [];
  const range = { start: Buffer.from("session/"), end: Buffer.from("session0") };
  for await (const { expiresTs } of scanWithExpiry(snapshot, range, 1000)) expiries.push(expiresTs);
  snapshot.close();
  return expiries;
}

each("a report on keys that keep expiring commits the total that is true at its commit", async () => {
  const expiries = await expiringSessions();
  const reads = [
    (txn: Txn) => txn.count({ prefix: "session/" }),
    async (txn: Txn) => (await txn.reverseScan({ prefix: "session/" }).toArray()).length,
    async (txn: Txn) => (await txn.batchGet(times(3000, (i) => named("session/", i)))).filter((it) => it === 0).length,
  ];
  for (const [i, read] of reads.entries()) {
    const report = async (txn: Txn) => {
      const total = await read(txn);
      await sleep(120);
      await (i === 0 ? txn.add(`online/${i}`, total) : txn.put(`online/${i}`, total, { ttlSeconds: 600 }));
      return { total, commitTs: (await txn.commit()) as bigint };
    };
    const { commitTs, total } = await db.transaction(report, { pessimistic: i === 1 });
    assert.ok(total > 0, `read ${i} has committed only after the last expiry`);
    assert.is(total, expiries.filter((ts) => ts > commitTs).length);
    assert.is(await db.get(`online/${i}`), total);
  }
});

each("an attempt that has left out living keys counts only if it commits", async () => {
  const expiries = await expiringSessions();
  const endings = [(_: Txn) => {}, (txn: Txn) => txn.rollback(), () => Promise.reject(new Error("too few"))];
  for (const end of endings) {
    const wasExact: boolean[] = [];
    const report = async (txn: Txn): Promise<void> => {
      const total = await txn.count({ prefix: "session/" });
      wasExact.push(total === expiries.filter((ts) => ts > txn.startTs).length);
      await sleep(120);
      await (wasExact.includes(false) ? end(txn) : txn.put("online", total));
    };
    await db.transaction(report).catch((error) => assert.is(error.message, "too few"));
    assert.equal(wasExact, [true, true, false, true]);
  }
});

/** Returns a function that lists the ranges of each request for a hold. */
function spyOnHolds() {
  const sent = mock.method(RegionSender.prototype, "sendDirectNow");
  return () =>
    sent.mock.calls.flatMap(({ arguments: it }) => (it[1] === DIRECT.hold ? [rangeHoldOf(it[2]).ranges] : []));
}

/** Returns a report on "t/" that awaits `during` after its count. A write conflicts with its first two attempts. */
function reportWith(during: (run: number) => Promise<unknown>, given: Parameters<Db["transaction"]>[1] = {}) {
  let run = 0;
  return db.transaction(async (txn) => {
    const [count] = await Promise.all([txn.count({ prefix: "t/" }), txn.get("rate")]);
    if (++run < 3) await db.put("t/early", run);
    await during(run);
    await txn.put("total", count);
    return run;
  }, given);
}

each("writers without retries wait for a held range instead of failing", async () => {
  const manual = async (): Promise<void> => {
    const txn = await db.begin({ isolation: "snapshot" });
    await txn.put("rate", 1);
    await txn.commit();
  };
  const sent = mock.method(RegionSender.prototype, "sendDirectNow");
  const writes = () => sent.mock.calls.filter((it) => it.arguments[1] === DIRECT.write).length;
  let writers: Promise<unknown> | undefined;
  await reportWith(async (run) => {
    if (run !== 3) return;
    sent.mock.resetCalls();
    writers = Promise.all([manual(), db.transaction((txn) => txn.put("t/once", 1), { retry: 0 })]);
    await Promise.race([writers, eventually("the writers have been refused", () => writes() > 2)]);
  });
  await writers;
});

each("a commit without retries stays out of a held range, although it began earlier and has a free key", async () => {
  const txn = await db.begin();
  await Promise.all([txn.put("audit", 1), txn.put("t/old", 1)]);
  let commit: Promise<unknown> | undefined;
  const during = async (run: number): Promise<void> => {
    if (run !== 3) return;
    commit = txn.commit();
    await Promise.race([commit, sleep(300)]);
  };
  assert.is(await reportWith(during), 3);
  await commit;
  assert.is(await db.get("t/old"), 1);
});

each("a commit without retries conflicts if its wait for readers leads into a deadlock", async () => {
  const txn = await db.begin();
  const [first, second] = [await db.begin({ pessimistic: true }), await db.begin({ pessimistic: true })];
  await Promise.all(["d/a", "d/b", "d/c", "t/dead"].map((key) => txn.put(key, 1)));
  await Promise.all([first.put("d/b", 2), second.put("d/c", 3)]);
  let outcome: Promise<unknown> | undefined;
  await reportWith(async (run) => {
    if (run !== 3) return;
    outcome = txn.commit().catch((error) => error);
    await sleep(100);
  });
  await sleep(300);
  const waiting = second.put("d/a", 3);
  await sleep(100);
  await first.rollback();
  await waiting;
  await second.commit();
  assert.instance(await outcome, WriteConflictError);
});

each("a report that only adds its total holds its range too", async () => {
  const holds = spyOnHolds();
  let run = 0;
  await db.transaction(async (txn) => {
    await txn.add("sum", await txn.count({ prefix: "s/" }));
    if (++run < 3) await db.put(`s/${run}`, run);
    else assert.is(holds()[0]?.length, 1);
  });
  assert.is(await db.get("sum"), 2);
});

async function letsHolderWrite(method: "add" | "put"): Promise<void> {
  const holds = spyOnHolds();
  let [writer, runs] = [Promise.resolve(), 0];
  const write = async (txn: Txn): Promise<void> => {
    await txn.put("stats", "writer");
    await (++runs === 1 ? db.put("stats", 0) : txn[method](`t/${method}`, 1));
  };
  const during = async (run: number): Promise<void> => {
    // This gives the report a longer lease than the writer.
    if (run === 1) await sleep(2500);
    if (run !== 3) return;
    writer = db.transaction(write);
    await eventually("the writer has conflicted with the hold", () => runs === 2);
    await sleep(300);
    await db.put("stats", "report");
    assert.is(holds().at(-1)?.length, 2, "the range and the rate are still held");
  };
  assert.is(await reportWith(during), 3);
  await writer;
  assert.equal(await db.batchGet(["stats", `t/${method}`]), ["writer", 1]);
}

for (const method of ["put", "add"] as const)
  each(`a retry whose ${method} waits for a held range lets the holder write the keys that it has locked`, () =>
    letsHolderWrite(method),
  );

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

each("a hold is renewed while its function runs", async () => {
  const holds = spyOnHolds();
  const during = async (run: number): Promise<void> => {
    if (run === 1) await sleep(RANGE_HOLD_MS_MAX / 4);
    if (run !== 3) return;
    const before = holds().length;
    await eventually("the hold is requested again", () => holds().length > before);
  };
  assert.is(await reportWith(during), 3);
});

each("a report that would make writers time out holds nothing, and its error names the remedy", async () => {
  await db.close();
  db = (await open(target(), { ...options(), timeoutMs: 3000 })).json;
  const during = (run: number) => (run === 2 ? sleep(2300) : db.put("t/late", run));
  const holds = spyOnHolds();
  const error = await reportWith(during, { retry: 2 }).catch((it) => it);
  assert.match(`${error}`, /WriteConflictError.*pass isolation: "snapshot"/);
  assert.equal(holds(), []);
});

each("a report that outlasts lockWaitMs commits, and its writers keep no other key locked meanwhile", async () => {
  const book = (n: number) =>
    db.transaction(async (txn) => {
      await txn.increment("booked");
      await txn.put(`t/booking${n}`, 1);
    });
  let writers: Promise<unknown> | undefined;
  const during = async (run: number): Promise<void> => {
    if (run === 1) await sleep(4500);
    if (run !== 3) return;
    writers = Promise.all([...times(20, book), db.batchPut(["a/free", "t/held"].map((key) => ({ key, value: 1 })))]);
    await Promise.race([writers, sleep(TXN_CLIENT_DEFAULTS.lockWaitMs + 300)]);
    const outside = await db.begin({ pessimistic: true, lockWaitMs: 4000 });
    await outside.lockKeys(["a/free", "booked"]);
    await outside.rollback();
  };
  assert.is(await reportWith(during), 3);
  await writers;
  assert.is(await db.get("booked"), 20);
});

each("a hold ends before pessimistic writers, or those behind them, exceed lockWaitMs, and stays ended", async () => {
  const holds = spyOnHolds();
  const order = async (n: number): Promise<void> => {
    const txn = await db.begin({ pessimistic: true });
    await txn.increment("ordered");
    await sleep(n === 0 ? 2000 : 0);
    await txn.put(`t/order${n}`, 1);
    await txn.commit();
  };
  const during = async (run: number): Promise<void> => {
    if (run === 1) await sleep(RANGE_HOLD_MS_MAX / 4);
    if (run !== 3) return;
    await Promise.all(times(2, order));
    const before = holds().length;
    await eventually("the client renews its hold", () => holds().length > before);
    await sleep(100);
    await db.put("t/after", 1, { timeoutMs: 3000 });
  };
  assert.is(await reportWith(during), 4);
  assert.is(await db.get("ordered"), 2);
});

each("two long holds both end for a pessimistic writer whose client has other waiters at that key", async () => {
  const holding = times(2, () => Promise.withResolvers<void>());
  const writers = Promise.all(holding.map((it) => it.promise)).then(async () => {
    const write = (pessimistic: boolean) => db.transaction((txn) => txn.put("two/hot", 1), { pessimistic });
    const patient = times(10, () => write(false));
    await sleep(300);
    await Promise.all([write(true), ...patient]);
  });
  const report = (i: number): Promise<void> => {
    let run = 0;
    return db.transaction(async (txn) => {
      await Promise.all([txn.count({ prefix: "two/" }), txn.get(`own${i}`), txn.put(`report${i}`, 1)]);
      if (++run < 3) return void (await Promise.all([db.put(`own${i}`, run), sleep(run === 1 ? 3500 : 0)]));
      holding[i]?.resolve();
      await writers;
    });
  };
  await Promise.all(times(2, report));
});

each("a hold keeps an expiring key for as long as its renewal can wait, and no further", async () => {
  const sessions = times(20, (i) => `t/session${i}`);
  const renewAll = async (txn: Txn): Promise<boolean> => {
    for (const key of sessions) if (!(await txn.expire(key, 600))) return false;
    return true;
  };
  await reportWith(async (run) => {
    if (run === 1) await sleep(1000);
    if (run === 2) for (const key of sessions) await db.put(key, 1, { ttlSeconds: 3 });
    if (run !== 3) return;
    const renewal = db.transaction(renewAll, { pessimistic: true });
    assert.is(await Promise.race([renewal, sleep(200, "waits")]), "waits");
    assert.is(await renewal, true);
  });
});

each("a hold ends in time for a large renewal that also writes a permanent key", async () => {
  const pairs = times(2000, (i) => ({ key: named("t/renewed", i), value: 1 }));
  const renew = (txn: Txn) => Promise.all([txn.put("t/permanent", 1), txn.batchPut(pairs, { ttlSeconds: 600 })]);
  await reportWith(async (run) => {
    if (run === 1) await sleep(2000);
    if (run === 2) await db.batchPut(pairs, { ttlSeconds: 3 });
    if (run === 3) await db.transaction(renew, { signal: AbortSignal.timeout(6000) });
  });
  await db.deleteRange({ prefix: "t/renewed" });
});

each("a hold does not delay the renewal of a key that would expire meanwhile", async () => {
  const renewed: unknown[] = [];
  await reportWith(async (run) => {
    if (run < 3) await sleep(1500);
    if (run === 2) await db.put("t/session", 1, { ttlSeconds: 2 });
    if (run !== 3) return;
    renewed.push(await db.transaction((txn) => txn.expire("t/session", 600), { pessimistic: true }));
    await db.put("t/session", 2, { signal: AbortSignal.timeout(2000) });
  });
  assert.equal(renewed, [true]);
});

each("a hold waits for the writers with a lock inside it, and keeps out those with a lock elsewhere", async () => {
  const [inside, outside] = [await db.begin({ pessimistic: true }), await db.begin({ pessimistic: true })];
  await Promise.all([inside.put("t/first", 1), outside.put("cart", 1)]);
  const sent = mock.method(RegionSender.prototype, "sendDirectNow");
  const isPassing = ({ arguments: it }: (typeof sent.mock.calls)[number]) =>
    it[1] === DIRECT.hold && rangeHoldOf(it[2]).passing.includes(inside.startTs);
  let late: Promise<unknown> | undefined;
  const report = reportWith(async (run) => {
    if (run !== 3) return;
    await eventually("the hold names the writer", () => sent.mock.calls.some(isPassing));
    await inside.put("t/second", 1);
    await inside.rollback();
    late = outside.put("t/order", 1).then(() => outside.commit());
    await Promise.race([late, sleep(300)]);
  });
  assert.is(await report, 3);
  await late;
});

each("a retry waits without its locks for a slow writer inside its range, instead of running in vain", async () => {
  const slow = await db.begin({ pessimistic: true });
  await slow.put("t/slow", 1);
  const sent = mock.method(RegionSender.prototype, "sendDirectNow");
  const isEnd = ({ arguments: it }: (typeof sent.mock.calls)[number]) =>
    it[1] === DIRECT.hold && rangeHoldOf(it[2]).ranges.length === 0;
  const committed = eventually("the retry yields", () => sent.mock.calls.some(isEnd)).then(() => slow.commit());
  assert.is(await reportWith(async (run) => run === 3 && committed), 3);
});

/** Runs `work` while a pessimistic retry has a shared lock on "t/shared", and no other lock in "t/". */
async function whileShared(work: (sharer: Txn) => Promise<void>): Promise<void> {
  // On a slow machine, the lease would release the shared lock.
  mock.method(OpenTransaction.prototype, "endLease", () => {});
  const share = (conflicts: number, last: typeof work): Promise<void> =>
    db.transaction(
      async (txn) => {
        await txn.put("copy", (await txn.get("t/shared")) ?? 0);
        await (conflicts-- > 0 ? db.put("t/shared", conflicts) : last(txn));
      },
      { pessimistic: true, retry: conflicts },
    );
  // After the conflict of a second attempt, that of the next transaction shares the key.
  await share(2, async () => {});
  await share(1, work);
}

each("a retry does not yield to the shared lock of another retry inside its range", async () => {
  const yields = mock.method(AttemptHold.prototype, "awaitWriters");
  await whileShared(async () => assert.is(await reportWith(async () => {}), 3));
  assert.is(yields.mock.callCount(), 0);
});

each("a retry that only reads inside a held range does not wait for the hold", async () => {
  // This makes the key one on which later retries of the client take a shared lock.
  await whileShared(async () => {});
  const writes: Promise<unknown>[] = [];
  const during = async (run: number): Promise<void> => {
    if (run < 3) return;
    let runs = 0;
    await db.transaction(async (txn) => {
      const values = await txn.batchGet(["t/shared", "own"]);
      if (++runs === 1) await db.put("own", 0);
      await txn.put("own", values.length);
    });
    // If that retry has waited for the end of the hold, this write fails the attempt.
    writes.push(db.put("t/late", run));
    await Promise.race([writes.at(-1), sleep(50)]);
  };
  await reportWith(during);
  await Promise.all(writes);
});

each("the third attempt holds the key that the second has shared", async () => {
  await whileShared(async () => {});
  let [runs, write] = [0, Promise.resolve()];
  await db.transaction(async (txn) => {
    await txn.batchGet(["t/shared", "other"]);
    await txn.put("copy", 1);
    if (++runs < 3) return db.put("other", runs);
    write = db.put("t/shared", 0);
    await Promise.race([write, sleep(200)]);
  });
  await write;
  assert.is(runs, 3);
});

each("a retry waits for one slow writer after another, also for those that are younger", async () => {
  const { begin } = AttemptHold.prototype;
  const commits: Promise<unknown>[] = [];
  mock.method(AttemptHold.prototype, "begin", async function (this: AttemptHold, ...given: Parameters<typeof begin>) {
    if (commits.length < 3) {
      const slow = await db.begin({ pessimistic: true });
      await slow.put(`t/slow${commits.length}`, 1);
      commits.push(sleep(150).then(() => slow.commit()));
    }
    return begin.apply(this, given);
  });
  assert.is(await reportWith((run) => (run === 1 ? sleep(500) : Promise.all(commits))), 3);
  assert.is(await db.get("total"), await db.count({ prefix: "t/" }));
});

each("a report commits beside an idle lock and slow writers that keep coming", async () => {
  const idle = await db.begin({ pessimistic: true });
  await idle.put("t/idle", 1);
  const write = (n: number) =>
    db.transaction((txn) => Promise.all([txn.put(`t/slow${n}`, 1), sleep(150 + 30 * (n % 3))]), { pessimistic: true });
  await underTraffic(3, write, () => reportWith(() => sleep(250), { retry: 4 }));
  await idle.rollback();
});

each("a report that begins late in another's hold keeps its own after that", async () => {
  const writers: Promise<unknown>[] = [];
  const report = (name: string, third: () => Promise<unknown>, second = Promise.resolve()): Promise<number> => {
    let run = 0;
    return db.transaction(async (txn) => {
      await Promise.all([txn.count({ prefix: "both/" }), txn.get(`${name}/own`), txn.put(name, 1)]);
      if (++run < 3) await Promise.all([db.put(`${name}/own`, run), run === 1 ? sleep(1500) : second]);
      else await third();
      return run;
    });
  };
  const delayed = Promise.withResolvers<void>();
  const early = report("early", async () => {
    writers.push(db.put("both/row", 1));
    await sleep(1200);
    delayed.resolve();
    await sleep(400);
  });
  assert.equal(await Promise.all([early, report("late", () => sleep(1200), delayed.promise)]), [3, 3]);
  await Promise.all(writers);
});

each("an idle lock in its range does not keep a retry from committing", async () => {
  const idle = await db.begin({ pessimistic: true });
  await idle.put("t/idle", 1);
  assert.is(await reportWith(async () => {}, { timeoutMs: 1500 }), 3);
  await idle.commit();
});

each("writers get a turn between two long holds", async () => {
  const seen: unknown[] = [];
  let writer: Promise<unknown> | undefined;
  const report = () => {
    let run = 0;
    return db.transaction(async (txn) => {
      await txn.count({ prefix: "turn/" });
      await txn.put("total", 1);
      if (++run === 1) await sleep(600);
      if (holds().length === 0 || run < 3) return void (await db.put("turn/early", run));
      seen.push(await txn.get("turn/late"));
      writer ??= db.put("turn/late", 1);
      if (seen.length === 1) await sleep(1300);
    });
  };
  const holds = spyOnHolds();
  await Promise.all([report(), report()]);
  await writer;
  assert.equal([seen[0], seen.at(-1)], [undefined, 1]);
});

each("a report whose reads move holds their table", async () => {
  let [run, writer] = [0, Promise.resolve()];
  await db.transaction(async (txn) => {
    await txn.put("total", (await txn.get(["moving", ++run])) ?? 0);
    writer = db.put(["moving", run], 1);
    await (run < 4 ? writer : Promise.race([writer, sleep(300)]));
  });
  await writer;
  assert.is(run, 4);
});

each("a report deadlocks no writers that lock its keys in another order", async () => {
  const write = async (n: number): Promise<void> => {
    const txn = await db.begin({ pessimistic: true });
    await txn.lockKeys([["user", n % 4]]);
    await sleep(10);
    await txn.put(["account", n % 4], n);
    await txn.commit();
  };
  const report = async (txn: Txn): Promise<void> => {
    await txn.batchGet(times(8, (i) => [i < 4 ? "user" : "account", i % 4]));
    await Promise.all([sleep(60), txn.put("total", 1)]);
  };
  await underTraffic(4, write, async () => {
    for (let i = 0; i < 3; i++) await db.transaction(report);
  });
});

each("a report locks the counters to which it adds before it holds a range", async () => {
  const write = (n: number) =>
    db.transaction(
      async (txn) => {
        await txn.increment("changes");
        await txn.put(["change", n], 1);
      },
      { pessimistic: true },
    );
  const report = async (txn: Txn): Promise<void> => {
    await txn.put("total", await txn.count({ prefix: ["change"] }));
    await Promise.all([sleep(100), txn.add("changes", 1)]);
  };
  await underTraffic(1, write, () => db.transaction(report, { retry: 6 }));
});

each("a retry holds no key between its ranges", async () => {
  let run = 0;
  await db.transaction(async (txn) => {
    await Promise.all(times(40, (i) => txn.count({ prefix: ["tenant", i, "order"] })));
    if (++run < 3) await db.put(["tenant", 7, "order", run], 1);
    else await db.transaction((it) => it.put(["tenant", 20, "seen"], 1), { pessimistic: true, lockWaitMs: 0 });
    await txn.put("total", run);
  });
  assert.is(run, 3);
});

each("a retry with very many ranges does not hold the table between them", async () => {
  const holds = spyOnHolds();
  let run = 0;
  await db.transaction(async (txn) => {
    await Promise.all(["m", "o"].flatMap((table) => times(600, (i) => txn.get(named(`${table}/`, i)))));
    if (++run < 3) await db.put(named("m/", 7), run);
    await txn.put("total", run);
  });
  const tables = holds()[0]?.map(({ end, start }) => [start, end].map((key) => /[mo]\//.exec(latin1(key))).join(""));
  assert.equal([...new Set(tables)], ["m/m/", "o/o/"]);
});

each("a long check of reads has a timeout for each page, and delays no writer", async () => {
  await db.batchPut(times(3000, (i) => ({ key: named("t/", i), value: 0 })));
  const { send } = RegionSender.prototype;
  const holds = spyOnHolds();
  let [isChecking, hasHoldEnded] = [false, false];
  mock.method(RegionSender.prototype, "send", async function (this: RegionSender, ...args: Parameters<typeof send>) {
    if (args[1] === "Scan" && isChecking) {
      await sleep(300);
      hasHoldEnded = holds().at(-1)?.length === 0;
    }
    return send.apply(this, args);
  });
  const during = async (run: number): Promise<void> => {
    isChecking = run === 3;
  };
  assert.is(await reportWith(during, { timeoutMs: 3000 }), 3);
  assert.ok(hasHoldEnded);
});

each("a paged migration reaches the end of a table that keeps growing", async () => {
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
  await underTraffic(4, (n) => db.put(named("log/", 600 + n), "new"), migrate);
  assert.ok((await db.scan({ prefix: "log/" }).toArray()).every(({ value }) => value === "new"));
});

each("a commit without retries queues for a key that retries keep reading, and still finds its conflicts", async () => {
  const share = (n: number) => {
    let runs = 0;
    return db.transaction(async (txn) => {
      await txn.batchGet(["queued/rate", `queued/x${n}`]);
      await (++runs < 3 ? db.put(`queued/x${n}`, runs) : sleep(60 + 40 * (n % 3)));
      await txn.put(`queued/out${n}`, 1);
    });
  };
  await underTraffic(4, share, async () => {
    await sleep(200);
    const txns = await Promise.all(times(2, () => db.begin()));
    for (const [i, txn] of txns.entries()) await txn.put("queued/rate", i);
    const outcomes = await Promise.all(txns.map((txn) => txn.commit().catch((error) => error)));
    assert.is(outcomes.filter((it) => it instanceof WriteConflictError).length, 1);
    assert.is(
      await db.get("queued/rate"),
      outcomes.findIndex((it) => typeof it === "bigint"),
    );
  });
});

test.run();
