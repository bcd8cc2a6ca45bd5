/** Each feature of the client, as a crowd of callers that begin in the same turn. */
import type { Client, TextForm } from "../../../src/open/index.js";

type Db = Client<TextForm>;
/** Runs `count` callers on keys that begin with `at`, and leaves nothing running. */
export type Crowd = (db: Db, count: number, at: string) => Promise<unknown>;

function all<T>(count: number, call: (i: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => call(i)));
}

/** Returns the crowd in which each caller has a key of its own. */
function apart(call: (db: Db, key: string) => Promise<unknown>): Crowd {
  return (db, count, at) => all(count, (i) => call(db, `${at}${i}/`));
}

function onOneKey(call: (db: Db, key: string) => Promise<unknown>): Crowd {
  return (db, count, at) => all(count, () => call(db, at));
}

/** Returns the crowd that begins a watch for each key, runs `use` with it, and ends the watches together. */
function watching(
  use: (db: Db, key: string, watch: AsyncIterator<unknown>) => Promise<unknown>,
  initial = false,
): Crowd {
  return async (db, count, at) => {
    const watches = await all(count, async (i) => {
      const watch = db.watch(`${at}${i}`, { initial });
      await Promise.all([use(db, `${at}${i}`, watch), watch.ready]);
      return watch;
    });
    await Promise.all(watches.map((watch) => watch.return()));
  };
}

const threeKeys = (key: string): string[] => [`${key}a`, `${key}b`, `${key}c`];
const batchPut = (db: Db, key: string) => db.batchPut(threeKeys(key).map((it) => ({ key: it, value: "v" })));
const putAndSee = (db: Db, key: string, watch: AsyncIterator<unknown>) => db.put(key, "v").then(() => watch.next());

/** What works on the pairs of open() and on raw pairs. */
export const ON_PAIRS: Readonly<Record<string, Crowd>> = {
  get: apart((db, key) => db.get(key)),
  "get with one signal": (db, count, at) => {
    const { signal } = new AbortController();
    return all(count, (i) => db.get(`${at}${i}`, { signal }));
  },
  put: apart((db, key) => db.put(key, "v")),
  "put on one key": onOneKey((db, key) => db.put(key, "v")),
  "put with a TTL, ttl, expire, delete": apart(async (db, key) => {
    await db.put(key, "v", { ttlSeconds: 3600 });
    await db.ttl(key);
    await db.expire(key, 7200);
    await db.delete(key);
  }),
  compareAndSwap: apart((db, key) => db.compareAndSwap(key, undefined, "v")),
  "compareAndSwap on one key": onOneKey((db, key) => db.compareAndSwap(key, undefined, "v")),
  "compareAndDelete, getAndDelete": apart((db, key) => db.compareAndDelete(key, "v").then(() => db.getAndDelete(key))),
  increment: apart((db, key) => db.increment(key)),
  "increment on one key": onOneKey((db, key) => db.increment(key)),
  "batches and ranges": apart(async (db, prefix) => {
    await batchPut(db, prefix);
    await db.batchGet(threeKeys(prefix));
    await db.scan({ prefix }).toArray();
    await db.reverseScan({ prefix }).toArray();
    await db.count({ prefix });
    await db.checksum({ prefix });
    await db.batchDelete(threeKeys(prefix));
  }),
  "put, deleteRange": apart((db, prefix) => Promise.all([db.put(prefix, "v"), db.deleteRange({ prefix })])),
  "watch with a get": watching((db, key) => db.get(key)),
  "watch with initial and a put": watching(putAndSee, true),
  "watch of one key": async (db, count, at) => {
    const watches = Array.from({ length: count }, () => db.watch(at));
    await db.put(at, "v");
    await Promise.all(watches.map((watch) => watch.next()));
    await Promise.all(watches.map((watch) => watch.return()));
  },
  "watch, put, end": apart(async (db, key) => {
    await using watch = db.watch(key);
    await putAndSee(db, key, watch);
  }),
};

/** What is built on transactions. */
export const ON_TRANSACTIONS: Readonly<Record<string, Crowd>> = {
  timestamp: apart((db) => db.timestamp()),
  snapshot: apart(async (db, key) => {
    using snapshot = await db.snapshot();
    await snapshot.get(key);
  }),
  "snapshot in the past": async (db, count, at) => {
    // So old that each must hold GC back before it reads.
    const time = new Date(Date.now() - 10_000);
    const snapshots = await all(count, () => db.snapshot(time));
    await Promise.all(snapshots.map((snapshot) => snapshot.scan({ prefix: at }).toArray()));
    for (const snapshot of snapshots) snapshot.close();
  },
  transaction: apart((db, key) => db.transaction((txn) => txn.increment(key))),
  "serializable transaction": apart((db, key) =>
    db.transaction(async (txn) => txn.put(key, `${await txn.get(`${key}other`)}`), { isolation: "serializable" }),
  ),
  "pessimistic transaction": apart((db, key) => db.transaction((txn) => txn.increment(key), { pessimistic: true })),
  "transaction on one key": onOneKey((db, key) => db.transaction((txn) => txn.increment(key))),
  "pessimistic transaction on one key": onOneKey((db, key) =>
    db.transaction((txn) => txn.increment(key), { pessimistic: true, lockWaitMs: Infinity }),
  ),
  "calls of one transaction": (db, count, at) =>
    db.transaction((txn) => all(count, (i) => txn.get(`${at}${i}`).then(() => txn.increment(`${at}${i}`)))),
  "queue: add, work": async (db, count, at) => {
    const queue = db.queue(at);
    await all(count, () => queue.add("job"));
    let left = count;
    const isDone = new Promise<void>((resolve) => {
      const worker = queue.work(() => void (--left === 0 && resolve(worker.close())), { concurrency: count });
    });
    await isDone;
  },
  "queue: add with a key, get, cancel": apart(async (db, key) => {
    const queue = db.queue("keyed");
    await queue.add("job", { key });
    await queue.get({ key });
    await queue.cancel({ key });
  }),
  "collection: put, get by an index": async (db, count, at) => {
    const records = await db.json.collection(at, { key: "id", indexes: { n: { on: "n", unique: true } } });
    await all(count, (id) => records.put({ id, n: id }).then(() => records.index("n").get(id)));
  },
  "collection: put of one record": async (db, count, at) => {
    const records = await db.json.collection(at, { key: "id" });
    await all(count, () => records.put({ id: 1 }));
  },
  lock: apart(async (db, name) => (await db.lock(name)).release()),
  "lock of one name": onOneKey(async (db, name) => (await db.lock(name)).release()),
};
