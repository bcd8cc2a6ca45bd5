/**
 * Calls of open() over the network: how many round trips they take, and that they act as on the full path, also
 * when requests or answers get lost.
 *
 * @full
 * @variants PLACE=V1,V2,cluster
 */
import { mock } from "node:test";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, Prng } from "../../../src/base/index.js";
import { StoreConn } from "../../../src/client/rpc/store_conn.js";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { DirectCall } from "../../../src/rpc/grpc/index.js";
import { DIRECT } from "../../../src/rpc/link/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { historyOf, LONG, singleCalls } from "../../support/open/call_history.js";
import { type RutileProcess, startRutile, THREE_STORES } from "../../support/process/rutile_process.js";
import { seedOf } from "../../support/seeds.js";
import { setUp } from "../../support/set_up.js";

type Db = Client["text"];
type Call = Parameters<StoreConn["call"]>;

const PLACES = {
  V1: {},
  V2: { config: "storage.api-version = 2\nstorage.enable-ttl = true" },
  cluster: { args: THREE_STORES },
};
const PLACE = (process.env.PLACE ?? "V1") as keyof typeof PLACES;
const LOST = err({ kind: "unreachable", message: "lost", sent: true } as const);
const { call } = StoreConn.prototype;

let node: RutileProcess;
let db: Db;
let other: Db;
const opened: Client[] = [];

async function connected(options: OpenOptions = {}): Promise<Db> {
  const client = await open(`rutile://${node.ready.pd}`, { ...PATIENT, ...options });
  opened.push(client);
  await client.put("first", "", LONG);
  return client.text;
}

setUp(test, async () => {
  node = await startRutile(PLACES[PLACE]);
  [db, other] = [await connected(), await connected()];
});
test.after.each(() => mock.restoreAll());
test.after(async () => {
  await Promise.all(opened.map((client) => client.close()));
  await node.stop();
});

/** Counts the messages on all streams, to stores and to PD. */
async function tripsOf(work: () => Promise<unknown>): Promise<number> {
  const spy = mock.method(DirectCall.prototype, "write");
  await work();
  spy.mock.restore();
  return spy.mock.callCount();
}

/** A new cluster moves its leaders, and a busy machine makes a store give up on PD. Either costs further trips. */
function takes(trips: number, work: () => Promise<unknown>, before = async () => {}): Promise<unknown> {
  return eventually(`${trips} trips for ${work}`, async () => {
    await before();
    return (await tripsOf(work)) === trips;
  });
}

/** Lets `meddle` handle the next direct call of `path`. */
function once(path: string, meddle: (send: () => ReturnType<typeof call>) => ReturnType<typeof call>) {
  const spy = mock.method(StoreConn.prototype, "call", function (this: StoreConn, ...args: Call) {
    if (args[0] !== path) return call.apply(this, args);
    spy.mock.restore();
    return meddle(() => call.apply(this, args));
  });
}

test("a single call is one round trip, and a transaction that reads and commits is three", async () => {
  for (const [trips, work] of singleCalls(db)) await takes(trips, work);
});

test("a write is one round trip also after another program has written its key", async () => {
  await takes(
    1,
    () => db.put("shared", "mine"),
    () => other.put("shared", "theirs"),
  );
  assert.is(await other.get("shared"), "mine");
  await takes(
    1,
    async () => assert.is(await db.increment("sum"), 8),
    () => other.put("sum", "7"),
  );
});

test("both paths answer alike and leave earlier snapshots alone, also if calls get lost", async () => {
  const seed = BigInt(seedOf(1));
  const history = async (on: Db): Promise<unknown[]> => {
    await on.batchDelete([..."abc"]);
    return historyOf(on, seed, 80);
  };
  const expected = await history(await connected({ batchCommands: false }));
  const prng = new Prng(seed);
  const spy = mock.method(StoreConn.prototype, "call", async function (this: StoreConn, ...args: Call) {
    const fault = prng.pick(["none", "none", "request", "answer", "unknown"]);
    if (fault === "request") return LOST;
    const reply = await call.call(this, fault === "unknown" ? "/none" : args[0], args[1], args[2]);
    return fault === "answer" ? LOST : reply;
  });
  assert.equal(await history(db), expected, `SEED=${seed}`);
  assert.ok(spy.mock.callCount() > 80);
});

test("a write that arrives after its client has given it up has no effect", async () => {
  const queue = db.queue("late");
  const writes = {
    [DIRECT.write]: () => db.put("late", "1"),
    [DIRECT.update]: () => db.increment("late"),
    [DIRECT.stamp]: () => queue.add("job"),
  };
  for (const [path, write] of Object.entries(writes)) {
    let arrive: (() => Promise<unknown>) | undefined;
    once(path, async (send) => {
      arrive = send;
      return LOST;
    });
    await eventually(path, () => write().then(() => arrive !== undefined));
    await other.put("late", "7");
    const counts = await queue.counts();
    await arrive?.();
    assert.equal([await other.get("late"), await queue.counts()], ["7", counts], path);
  }
});

test("an add whose answer is lost returns the id of its one job, among those of others", async () => {
  for (const delayMs of [0, 3_600_000]) {
    const [queue, theirs] = [db.queue(`lost ${delayMs}`), other.queue(`lost ${delayMs}`)];
    const added: Record<string, string> = {};
    let isLost = false;
    once(DIRECT.stamp, async (send) => {
      added[await theirs.add("before", { delayMs })] = "before";
      await send();
      added[await theirs.add("after", { delayMs })] = "after";
      isLost = true;
      return LOST;
    });
    while (!isLost) added[await queue.add("mine", { delayMs })] = "mine";
    const jobs = await queue.list({ state: delayMs === 0 ? "waiting" : "delayed" });
    assert.equal(Object.fromEntries(jobs.map(({ id, value }) => [id, value])), added);
  }
});

test("jobs keep the order of their adds, whether these go alone, together or in between", async () => {
  const [queue, prng] = [db.queue("order"), new Prng(BigInt(seedOf(1)))];
  const values = Array.from({ length: 100 }, (_, i) => `${i}`);
  const adds: Promise<string>[] = [];
  for (const value of values) {
    adds.push(queue.add(value));
    await prng.pick([() => adds.at(-1), () => adds.at(-2), () => new Promise(setImmediate), () => {}])();
  }
  await Promise.all(adds);
  const jobs = await queue.list({ state: "waiting", limit: Infinity });
  assert.equal(
    jobs.map(({ value }) => value),
    values,
  );
});

test("a function runs once and has its startTs, whatever has run behind the same wrapper", async () => {
  const queue = db.queue("wrapped");
  let runs = 0;
  const wrapped: Db["transaction"] = (work) =>
    db.transaction((txn) => {
      runs++;
      return work(txn);
    });
  for (let i = 0; i < 2; i++) await wrapped((txn) => txn.get("any"));
  const before = await db.timestamp();
  const startTs = await wrapped(async (txn) => {
    void queue.add("job", { txn });
    return txn.startTs;
  });
  assert.equal([runs, startTs > before, (await queue.counts()).waiting], [3, true, 1]);
});

test("an abandoned write never takes effect after a later write of its client", async () => {
  const abandoned: Record<string, (key: string, options: { signal: AbortSignal }) => Promise<unknown>> = {
    put: (key, options) => db.put(key, "5", options),
    batch: (key, options) =>
      db.batchPut(
        [`${key}~`, key].map((key) => ({ key, value: "5" })),
        options,
      ),
    increment: (key, options) => db.increment(key, 5, options),
    swap: (key, options) => db.compareAndSwap(key, undefined, "5", options),
    transaction: (key, options) => db.transaction((txn) => txn.put(key, "5"), options),
  };
  const later: Record<string, readonly [(key: string) => Promise<unknown>, string?]> = {
    put: [(key) => db.put(key, "1"), "1"],
    delete: [(key) => db.delete(key)],
    deleteRange: [(prefix) => db.deleteRange({ prefix })],
    "a swap that fails": [(key) => db.compareAndDelete(key, "5")],
    transaction: [(key) => db.transaction((txn) => txn.put(key, "1")), "1"],
    pessimistic: [(key) => db.transaction((txn) => txn.delete(key), { pessimistic: true })],
  };
  for (const [first, write] of Object.entries(abandoned)) {
    for (const [second, [overwrite, value]] of Object.entries(later)) {
      const key = `${first}, then ${second}.`;
      const giveUp = new AbortController();
      let arrive: (() => Promise<unknown>) | undefined;
      await takes(1, () => db.put("warm", ""));
      const spy = mock.method(
        StoreConn.prototype,
        "call",
        async function (this: StoreConn, ...[path, request, patience]: Call) {
          arrive = () => call.call(this, path, request, { ...patience, signal: undefined });
          giveUp.abort();
          return LOST;
        },
      );
      assert.match(await write(key, { signal: giveUp.signal }).then(String, ({ code }) => code), "Undetermined", key);
      spy.mock.restore();
      await overwrite(key);
      await arrive?.();
      assert.is(await other.get(key), value, key);
    }
  }
});

test("a function that waits before its first read sees the moment of its call", async () => {
  for (let i = 0; i < 3; i++) {
    await db.put("moment", "before");
    const read = await db.transaction(async (txn) => {
      await other.put("moment", "after");
      return txn.get("moment");
    });
    assert.is(read, "before");
  }
});

test("a write does not pass the timestamp of an earlier call", async () => {
  for (let i = 0; i < 20; i++) {
    await db.put("passed", "before");
    const [snapshot] = await Promise.all([db.snapshot(), db.put("passed", "after")]);
    assert.is(await snapshot.get("passed"), "before");
    const txn = await db.begin({ isolation: "readCommitted" });
    const [read] = await Promise.all([txn.get("passed"), txn.put("passed", "own"), txn.commit()]);
    assert.is(read, "after");
  }
});

test("a stream that a proxy ends after it has served does not turn the link off", async () => {
  const writes = mock.method(DirectCall.prototype, "write");
  await takes(1, () => db.get("any"));
  const stream = writes.mock.calls.at(-1)?.this as DirectCall;
  const { onEnd } = Reflect.get(stream, "events");
  stream.cancel();
  onEnd({ code: status.INTERNAL, details: "Received RST_STREAM with code 2" });
  const direct = mock.method(StoreConn.prototype, "call");
  await db.get("any");
  assert.ok(direct.mock.callCount() > 0);
});

if (PLACE !== "cluster") {
  test("puts of two clients in turn are one command each, and no conflicts", async () => {
    const counts = async () =>
      (await (await fetch(`http://${node.ready.status}/metrics`)).text()).match(
        /^\w.*(conflict|command_total.*pessimistic).*/gm,
      );
    const before = await counts();
    for (let i = 0; i < 10; i++) for (const each of [db, other]) await each.put("in turn", `${i}`);
    assert.ok(before);
    assert.equal(await counts(), before);
  });
}

if (PLACE === "cluster") {
  test("calls are one round trip again after each change of leader", async () => {
    const firstRegion = async () =>
      JSON.parse(await (await fetch(`http://${node.ready.pd}/pd/api/v1/regions`)).text()).regions[0];
    const region = await eventually("three replicas", async () => {
      const found = await firstRegion();
      return found?.peers.length === 3 && found;
    });
    for (const { store_id: storeId } of region.peers) {
      await eventually(`store ${storeId} leads`, async () => {
        if ((await firstRegion()).leader?.store_id === storeId) return true;
        await runCtl("--pd", node.ready.pd, "operator", "add", "transfer-leader", `${region.id}`, `${storeId}`);
        return false;
      });
      await takes(1, () => db.put("led", `${storeId}`));
      await takes(1, async () => assert.is(await other.get("led"), `${storeId}`));
    }
  });
}

test.run();
