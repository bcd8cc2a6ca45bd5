/**
 * The contended transactions of one client share a commit, and each remains a transaction of its own.
 * @full
 * @variants PLACE=directory,server,cluster,librocksdb
 */
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, ok } from "../../../../src/base/index.js";
import { RegionSender } from "../../../../src/client/region/request.js";
import { Lanes } from "../../../../src/client/txn/lane/lanes.js";
import { type Client, open, type TransactionOptions } from "../../../../src/open/index.js";
import { DECLINED, DIRECT, groupWriteOf } from "../../../../src/rpc/link/index.js";
import { eventually } from "../../../support/eventually.js";
import { usePlace } from "../../../support/open/places.js";
import { elsewhere } from "../../../support/txn/elsewhere.js";

type Db = Client["json"];
type Txn = Awaited<ReturnType<Db["begin"]>>;
/** `run` counts from 1. */
type Work = ((txn: Txn, run: number) => Promise<unknown>) & { how?: TransactionOptions };

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const LOST = err({ kind: "unreachable", message: "the connection broke", sent: true });
const { sendDirectNow } = RegionSender.prototype;

const { each, options, target } = usePlace();
let db: Db;
let hot: string;
let testsCount = 0;
/** The number of writers in each call that commits a group. */
let groups: number[];
/** Decides on the next such call. */
let onNextGroup: ((send: () => Promise<unknown>) => Promise<unknown>) | undefined;

test.before.each(async () => {
  db = (await open(target(), options())).json;
  [hot, groups, onNextGroup] = [`${testsCount++}/hot`, [], undefined];
  await db.put(hot, 0);
  mock.method(RegionSender.prototype, "sendDirectNow", function (this: RegionSender, ...given) {
    const [send, fate] = [() => sendDirectNow.apply(this, given), onNextGroup];
    if (given[1] !== DIRECT.group) return send();
    groups.push(groupWriteOf(given[2]).members.length);
    onNextGroup = undefined;
    return fate ? fate(send) : send();
  } as typeof sendDirectNow);
});
test.after.each(() => {
  mock.restoreAll();
  return db.close();
});

/** Lines the transactions up in their order, behind a holder of the hot key. Returns their results or errors' names. */
async function together(...works: Work[]): Promise<unknown[]> {
  const holder = await db.begin({ pessimistic: true });
  await holder.lockKeys([hot]);
  const entered = mock.method(Lanes.prototype, "enter").mock;
  const outcomes: Promise<unknown>[] = [];
  for (const work of works) {
    let run = 0;
    outcomes.push(db.transaction((txn) => work(txn, ++run), work.how).catch((error) => error.name));
    await eventually("its place in the lane", () => entered.callCount() === outcomes.length);
  }
  entered.restore();
  await holder.rollback();
  return Promise.all(outcomes);
}

const next: Work = (txn) => txn.increment(hot);
/** Does `more` from its second run on. */
const nextThen =
  (more: (txn: Txn, sum: number, run: number) => unknown): Work =>
  async (txn, run) => {
    const sum = await txn.increment(hot);
    if (run > 1) await more(txn, sum, run);
    return sum;
  };

each("each member has a timestamp and versions of its own, which a watch and snapshots show", async () => {
  const [text, long] = [`${hot}/text`, (n: number) => `${n}`.repeat(300)];
  const watch = db.watch(text);
  const stamps: bigint[] = [];
  const write = nextThen(async (txn, sum) => {
    await (sum === 3 ? txn.delete(text) : txn.put(text, long(sum)));
    stamps[sum - 1] = (await txn.commit()) as bigint;
  });
  assert.equal([await together(...times(5, () => write)), groups], [[1, 2, 3, 4, 5], [5]]);
  assert.ok((await db.timestamp()) > (stamps[4] as bigint));
  const values = [long(1), long(2), undefined, long(4), long(5)];
  for (const [i, ts] of stamps.entries()) {
    const { previous, timestamp, value } = (await watch.next()).value as Record<string, unknown>;
    assert.equal([timestamp, value, previous], [ts, values[i], values[i - 1]]);
    using snapshot = await db.snapshot(ts);
    assert.equal(await snapshot.batchGet([hot, text]), [i + 1, values[i]]);
  }
});

each("a member that throws, breaks a bound or inserts a duplicate affects no other", async () => {
  await db.put(`${hot}/taken`, 1);
  const outcomes = await together(
    nextThen((txn) => txn.insert(`${hot}/new`, 1)),
    nextThen(() => Promise.reject(new RangeError())),
    (txn) => txn.increment(hot, 1, { max: 1 }),
    nextThen((txn) => txn.insert(`${hot}/new`, 2)),
    next,
  );
  assert.equal([outcomes, groups], [[1, "RangeError", "OutOfBoundsError", "KeyExistsError", 2], [2]]);
  // Only the store finds this duplicate.
  const duplicate = nextThen((txn) => txn.insert(`${hot}/taken`, 2));
  const [first, refused, last] = await together(next, duplicate, next);
  assert.equal([[first, last].sort(), refused, await db.get(hot)], [[3, 4], "KeyExistsError", 4]);
});

for (const end of ["returns", "throws", "rolls back"]) {
  each(`a member that ${end} with what it has read of a group that fails runs again`, async () => {
    const price = `${hot}/price`;
    const buy: Work = async (txn) => {
      await txn.increment(hot);
      if (await txn.get(price)) throw new RangeError();
    };
    const look: Work = async (txn, run) => {
      if (run === 1) return next(txn, run);
      const seen = await txn.get(hot);
      if (end === "rolls back") await txn.rollback();
      return end === "throws" ? Promise.reject({ name: seen }) : seen;
    };
    onNextGroup = (send) => elsewhere(() => db.put(price, 1)).then(send);
    assert.equal([await together(buy, look), groups], [["RangeError", 0], [1]]);
  });
}

const LEAVERS: Record<string, (txn: Txn, others: Promise<unknown>) => Promise<unknown>> = {
  "waits for a later member": (_, others) => others,
  "scans while it awaits something else": async (txn) => {
    const count = txn.count({ prefix: hot });
    await sleep(1);
    await count;
  },
  "reads at its startTs": async (txn) => {
    using snapshot = await db.snapshot(txn.startTs);
    assert.is(await snapshot.get(hot), (await txn.get<number>(hot))! - 1);
  },
  "adds to another key": (txn) => txn.add(`${hot}/sum`, 1),
  "writes more than its share": (txn) => txn.put(`${hot}/large`, "x".repeat(300_000)),
};
for (const [what, act] of Object.entries(LEAVERS)) {
  each(`a member that ${what} leaves, and the rest commit without it`, async () => {
    const { promise, resolve } = Promise.withResolvers();
    const last = nextThen((txn) => txn.commit().then(resolve));
    const leaver = nextThen((txn) => act(txn, promise));
    assert.equal([await together(next, leaver, last), groups], [[1, 3, 2], [2]]);
  });
}

each("a member's scans agree with its gets, and its startTs with its reads once it has committed", async () => {
  const prefix = `${hot}/row/`;
  await db.put(`${prefix}old`, 0);
  const [found, txns]: [unknown[], Txn[]] = [[], []];
  const write = nextThen(async (txn, sum) => {
    txns[sum - 1] = txn;
    await Promise.all([txn.put(`${prefix}${sum}`, sum), txn.delete(`${prefix}old`)]);
  });
  const scan = nextThen(async (txn) => {
    await txn.put(`${prefix}1`, 9);
    found.push([await txn.count({ prefix }), (await txn.scan({ prefix }).toArray()).map(({ value }) => value)]);
  });
  await together(write, write, scan);
  assert.equal(
    found,
    times(2, () => [2, [9, 2]]),
  );
  for (const [i, { startTs }] of txns.entries()) {
    using snapshot = await db.snapshot(startTs);
    assert.is(await snapshot.get(hot), i);
  }
});

each("a read on db, or a queue, never shows a member less than its own reads have", async () => {
  const follow = nextThen(async (txn, sum) => {
    const [, before] = await Promise.all([txn.get(`${hot}/${sum}/other`), db.get<number>(`${hot}/${sum - 1}`)]);
    await txn.put(`${hot}/${sum}`, (before ?? 0) + 1);
  });
  await together(follow, follow, follow, follow);
  assert.is(await db.get(`${hot}/4`), 4);
  const queue = db.queue(`${hot}/jobs`);
  const id = await queue.add("job");
  const cancelled: boolean[] = [];
  const cancel = nextThen(async (txn, sum) => {
    cancelled[sum - 5] = await queue.cancel(id, { txn });
  });
  await together(cancel, cancel, cancel);
  assert.equal(cancelled, [true, false, false]);
});

each("a retry never gets a snapshot from before its call", async () => {
  const [locked, answer] = [Promise.withResolvers(), Promise.withResolvers()];
  const { sendDirect } = RegionSender.prototype;
  mock.method(RegionSender.prototype, "sendDirect", async function (this: RegionSender, ...given) {
    const reply = await sendDirect.apply(this, given);
    if (given[1] === DIRECT.lockRead) await Promise.all([locked.resolve(0), answer.promise]);
    return reply;
  } as typeof sendDirect);
  const first = together(next);
  await locked.promise;
  await db.put(`${hot}/order`, "paid");
  const entered = mock.method(Lanes.prototype, "enter").mock;
  const late = db.transaction(async (txn) => (await txn.get(`${hot}/order`)) && txn.increment(hot));
  await eventually("its place in the lane", () => entered.callCount() > 0);
  answer.resolve(0);
  assert.equal([await first, await late], [[1], 2]);
});

for (const fate of ["unanswered", "late", "declined"]) {
  each(`each member takes effect once if the call is ${fate}`, async () => {
    let late = async (): Promise<unknown> => undefined;
    onNextGroup = async (send) => {
      if (fate === "declined") return ok(DECLINED);
      if (fate === "late") late = send;
      else await send();
      return LOST;
    };
    const sums = await together(next, next, next);
    await late();
    assert.equal([sums.sort(), await db.get(hot)], [[1, 2, 3], 3]);
  });
}

each("a member that is aborted writes nothing, unless its commit is on its way", async () => {
  const [early, late] = [new AbortController(), new AbortController()];
  const abortable = ({ signal }: AbortController) => Object.assign((txn: Txn) => next(txn, 0), { how: { signal } });
  const aborting = nextThen(() => {
    early.abort();
    return sleep(1);
  });
  const [first, aborted, last] = await together(next, abortable(early), aborting);
  assert.equal([first, aborted, last, await db.get(hot)], [1, "ClientError", 2, 2]);
  onNextGroup = (send) => {
    late.abort();
    return sleep(20).then(send);
  };
  assert.equal(await together(abortable(late), next), ["CommitUndeterminedError", 4]);
});

each("members see and keep each other's expiries, and a group does not outlive what it has read", async () => {
  const visits = `${hot}/visits`;
  const visit: Work = (txn) => Promise.all([txn.increment(hot), txn.increment(visits, 1, { initialTtlSeconds: 100 })]);
  await together(visit, visit, visit);
  assert.equal([groups, await db.get(visits), Math.ceil(((await db.ttl(visits)) as number) / 50)], [[3], 3, 2]);
  const brief = nextThen((txn, _, run) => run === 2 && txn.put(visits, 10, { ttlSeconds: 0.3 }));
  onNextGroup = (send) => sleep(500).then(send);
  await db.delete(visits);
  await together(brief, visit);
  assert.is(await db.get(visits), 1);
});

each("a key that is held for long does not keep the client's other hot keys waiting", async () => {
  const holder = await db.begin({ pessimistic: true });
  await holder.put(hot, 10);
  const increments = (key: string) => Promise.all(times(8, () => db.transaction((txn) => txn.increment(key))));
  const blocked = increments(hot);
  for (let round = 0; round < 3; round++) await increments(`${hot}/other`);
  await holder.commit();
  await blocked;
  assert.equal(await db.batchGet([hot, `${hot}/other`]), [18, 24]);
});

each("a crowd shares its commits, and a slow function, a lone caller or a last retry joins no group", async () => {
  const crowd = async (count: number, work: Work, how: TransactionOptions = {}): Promise<number> => {
    let runs = 0;
    await Promise.all(times(count, () => db.transaction((txn) => work(txn, runs++), how)));
    return runs;
  };
  assert.ok((await crowd(6, (txn) => next(txn, 0).then(() => sleep(20)))) <= 12);
  await crowd(20, next, { retry: 1 });
  for (let i = 0; i < 5; i++) assert.is(await crowd(1, next), 1);
  assert.equal(groups, []);
  await crowd(300, next);
  assert.is(await db.get(hot), 331);
  assert.ok(groups.length > 0 && groups.length < 100, `${groups}`);
});

each("the updates of a hot record keep its index right", async () => {
  const tallies = await db.collection("tallies", { key: "id", indexes: { byCount: { on: "count", unique: true } } });
  await tallies.put({ id: 1, count: 0 });
  const more = (old: object) => ({ ...old, count: (old as { count: number }).count + 1 });
  await Promise.all(times(60, () => db.transaction((txn) => tallies.update(1, more as never, { txn }))));
  assert.equal(await tallies.index("byCount").scan().toArray(), [{ id: 1, count: 60 }]);
  assert.ok(groups.length > 0);
});

test.run();
