/**
 * Builds and drops of indexes, and migrations: beside the previous deploy, in forced interleavings, and after kills.
 * @full
 */
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { PageRounds } from "../../../src/client/collection/passes/rounds.js";
import { CollectionWriter } from "../../../src/client/collection/writer.js";
import { type Client, connect, open, type PassProgress, type UniqueIndexError } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { SMALL } from "../../support/open/owner.js";
import { UserProgram } from "../../support/open/program.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";
import {
  ALL_READY,
  audit,
  type Customer,
  customer,
  customers,
  customersOf,
  failure,
  INDEXES,
  idsOf,
  inMemory,
  TXN_MODES,
} from "./support.js";

/** More than two pages of a build. */
const MANY = 2100;

/** The deploy before the indexes. */
const plainOf = (db: Client) => db.json.collection<Customer>("customer", { key: "id" });

/** Leaves the index on addresses half built. */
async function beginBuild(db: Client): Promise<void> {
  const stop = new AbortController();
  const options = { key: "id", indexes: { email: INDEXES.email }, signal: stop.signal, onProgress: () => stop.abort() };
  await failure(db.json.collection("customer", options), "Aborted");
}

test("an index is built over existing records, with progress, and the previous deploy maintains it", () =>
  inMemory(async (db) => {
    const old = await plainOf(db);
    await old.batchPut(customers(MANY));
    await old.put(customer(5), { ttlSeconds: 3600 });
    const seen: PassProgress[] = [];
    const all = await db.json.collection("customer", {
      key: "id",
      indexes: { email: INDEXES.email },
      onProgress: (it) => seen.push(it),
    });
    assert.equal(
      seen,
      [1024, MANY].map((done) => ({ name: "email", done, total: MANY })),
    );
    await old.put(customer(1, { email: "new@x" }));
    await failure(old.put(customer(2, { email: "new@x" })), "UniqueIndex");
    assert.equal(idsOf([await all.index("email").get("new@x")]), [1]);
    await plainOf(db);
    assert.equal(await audit(db), { email: "ready" });
  }));

test("a write that has missed a new index does not commit, at any isolation level", () =>
  inMemory(async (db) => {
    const old = await plainOf(db);
    for (const [at, mode] of [...TXN_MODES, ...TXN_MODES].entries()) {
      const txn = await db.begin(mode);
      await old.put(customer(1), { txn });
      // A transaction with a sum commits in another way.
      if (at >= TXN_MODES.length) await txn.add(["total"], 1);
      await db.json.collection("customer", { key: "id", indexes: { email: INDEXES.email } });
      await failure(txn.commit(), "WriteConflict");
      await old.dropIndex("email");
    }
  }));

test("a transaction that is older than the collection or its index runs again", () =>
  inMemory(async (db) => {
    await db.transaction(async (txn) => (await plainOf(db)).put(customer(1), { txn }));
    const found = await db.transaction(async (txn) => (await customersOf(db)).index("email").get("1@x", { txn }));
    assert.equal(found, customer(1));
  }));

test("a write and the page of a build that has read its record do not both commit", () =>
  inMemory(async (db) => {
    const old = await plainOf(db);
    await old.batchPut(customers(MANY));
    for (const { isolation } of TXN_MODES.filter(({ pessimistic }) => !pessimistic)) {
      await beginBuild(db);
      const txn = await db.begin({ isolation });
      await old.delete(1500, { txn });
      await beginBuild(db);
      await failure(txn.commit(), "WriteConflict");
      await old.dropIndex("email");
    }
  }));

test("a round does not count if the index was dropped and begun again before its next step", () =>
  inMemory(async (db) => {
    const old = await plainOf(db);
    await old.batchPut(customers(MANY));
    const { next } = PageRounds.prototype;
    const rounds = mock.method(PageRounds.prototype, "next");
    // After the second round, which has passed all records. The new build then stands where that round began.
    rounds.mock.mockImplementationOnce(
      async function (this: PageRounds, ...given: Parameters<typeof next>) {
        rounds.mock.restore();
        const round = await next.apply(this, given);
        await old.dropIndex("email");
        await beginBuild(db);
        return round;
      } as typeof next,
      1,
    );
    await db.json.collection("customer", { key: "id", indexes: { email: INDEXES.email } });
    assert.equal([rounds.mock.callCount(), await audit(db)], [2, { email: "ready" }]);
  }));

test("builds in several processes end beside writers of hot records and of records all over the range", () =>
  inMemory(async (db) => {
    const old = await plainOf(db);
    await old.batchPut(customers(4 * MANY));
    let [isOver, n] = [false, 0];
    const rewrite = async (idOf: () => number) => {
      while (!isOver) await old.put(customer(idOf(), { email: `new${n++}@x`, since: `${n}` }));
    };
    const traffic = Promise.all([() => 5000, () => 5001, () => (n * 37) % 5000].map(rewrite));
    await Promise.all([customersOf(db), customersOf(db)]).finally(() => (isOver = true));
    await traffic;
    assert.equal(await audit(db), ALL_READY);
    await Promise.all([old.dropIndex("status"), old.dropIndex("status")]);
    assert.equal(await audit(db), { email: "ready", city: "ready" });
  }));

test("pages that overlap and are halved leave no record out", () =>
  inMemory(
    async (db) => {
      const old = await plainOf(db);
      for (const some of Object.values(Object.groupBy(customers(3 * MANY), ({ id }) => Math.floor(id / 100))))
        await old.batchPut(some ?? []);
      await db.json.collection("customer", { key: "id", indexes: { whole: { on: "email", covering: true } } });
      assert.equal(await audit(db), { whole: "ready" });
      await old.dropIndex("whole");
      assert.equal(await audit(db), {});
    },
    { txnBytesMax: 30_000 },
  ));

test("a page of a build has a bounded number of entries, however many each record has", () =>
  inMemory(async (db) => {
    const tags = Array.from({ length: 100 }, (_, i) => i);
    await (await db.json.collection("customer", { key: "id" })).batchPut(
      customers(300).map(({ id }) => ({ id, tags })),
    );
    const writes = mock.method(CollectionWriter.prototype, "writeKeys");
    await db.json.collection("customer", { key: "id", indexes: { tag: { on: { field: "tags", each: true } } } });
    writes.mock.restore();
    assert.ok(Math.max(...writes.mock.calls.map((it) => it.arguments[0].length)) <= 8192);
    assert.equal(await audit(db), { tag: "ready" });
  }));

test("records with more entries than a page may have are indexed one at a time", () =>
  inMemory(async (db) => {
    const tags = Array.from({ length: 9000 }, (_, i) => i);
    const records = customers(3 * 1024).map(({ id }) => ({ id, tags: id === 1024 || id === 2048 ? tags : [] }));
    await (await db.json.collection("customer", { key: "id" })).batchPut(records);
    let [running, most] = [0, 0];
    const { load } = CollectionWriter.prototype;
    const loads = mock.method(
      CollectionWriter.prototype,
      "load",
      async function (this: CollectionWriter, keys: Uint8Array[]) {
        if (keys.length < tags.length) return load.call(this, keys);
        most = Math.max(most, ++running);
        await sleep(500);
        return load.call(this, keys).finally(() => running--);
      },
    );
    await db.json.collection("customer", { key: "id", indexes: { tag: { on: { field: "tags", each: true } } } });
    loads.mock.restore();
    assert.equal([most, await audit(db)], [1, { tag: "ready" }]);
  }));

test("a duplicate that is corrected during a build leaves the entry of the other record", () =>
  inMemory(async (db) => {
    const old = await plainOf(db);
    await old.batchPut([...customers(MANY), customer(2000, { email: "1@x" })]);
    await beginBuild(db);
    await old.put(customer(2000));
    await customersOf(db);
    assert.equal(await audit(db), ALL_READY);
  }));

test("a write that has left the entry of a duplicate alone does not commit if that entry has changed", () =>
  inMemory(async (db) => {
    const old = await plainOf(db);
    await old.batchPut(customers(1100));
    for (const mode of TXN_MODES.filter(({ pessimistic }) => !pessimistic)) {
      await old.batchPut([customer(1), customer(1050, { email: "1@x" })]);
      await beginBuild(db);
      const txn = await db.begin(mode);
      await old.put(customer(1050), { txn });
      await old.put(customer(1, { email: "new@x" }));
      await beginBuild(db);
      await failure(txn.commit(), "WriteConflict");
      await old.dropIndex("email");
    }
  }));

test("a handle that declares a unique index takes no value in it while it is built again", () =>
  inMemory(async (db) => {
    const all = await customersOf(db);
    await all.batchPut(customers(1100));
    await all.dropIndex("email");
    await beginBuild(db);
    await failure(all.put(customer(5000, { email: "1099@x" })), "CollectionMismatch", "is being rebuilt");
    await all.update(1099, (old) => ({ ...old, status: "gone" }));
    await all.delete(1098);
    await customersOf(db);
    await failure(all.put(customer(5000, { email: "1099@x" })), "UniqueIndex");
    assert.equal(await audit(db), ALL_READY);
  }));

test("a value that another record has taken since its holder expired stays with that record", async () => {
  let nowMs = Date.now();
  await inMemory(
    async (db) => {
      const all = await customersOf(db);
      for (const mode of TXN_MODES) {
        await all.put(customer(1), { ttlSeconds: 1 });
        const txn = await db.begin(mode);
        nowMs += 1500;
        await all.put(customer(2, { email: "1@x" }));
        await all
          .put(customer(1, { email: "other@x" }), { txn })
          .then(() => txn.commit())
          .catch((error) => failure(Promise.reject(error), "WriteConflict").finally(() => txn.rollback()));
        await audit(db);
        await all.delete(2);
      }
    },
    { clock: () => nowMs },
  );
});

test("duplicates or an unfit record end a build, which names them and leaves nothing", () =>
  inMemory(async (db) => {
    const old = await db.json.collection("customer", { key: "id" });
    await old.batchPut([...customers(MANY), customer(2000, { email: "7@x" })].map((it) => ({ ...it })));
    const before = await db.count({ prefix: ["customer"] });
    const errors = await Promise.all(
      [1, 2].map(() =>
        failure<UniqueIndexError>(customersOf(db), "UniqueIndex", "records 7 and 2000", "was not created"),
      ),
    );
    assert.equal(errors[0]?.keys, [[7], [2000]]);
    await old.put({ id: 2000, email: ["a"] });
    await failure(customersOf(db), "InvalidRecord", "record 2000", '"email"');
    assert.equal([await audit(db), await db.count({ prefix: ["customer"] })], [{}, before]);
  }));

test("only dropIndex removes an index, and its readers then fail instead of finding nothing", () =>
  inMemory(async (db) => {
    const all = await customersOf(db);
    await all.batchPut(customers(MANY));
    const old = await plainOf(db);
    assert.equal([await old.dropIndex("email"), await old.dropIndex("email")], [true, false]);
    await all.put(customer(1, { email: "2@x" }));
    const email = all.index("email");
    for (const read of [() => email.get("1@x"), () => email.count(), () => email.page()])
      await failure(read(), "CollectionMismatch", "dropped");
    await db.json.collection("customer", { key: "id", indexes: { email: { on: "since" } } });
    await failure(email.count(), "CollectionMismatch", "is stored as");
    assert.equal(await audit(db), ALL_READY);
  }));

test("a migration changes each record once, under traffic and in several calls at once", () =>
  inMemory(async (db) => {
    const all = await customersOf(db);
    await all.batchPut(customers(500), { ttlSeconds: 3600 });
    const step = (old: Partial<Customer>) => ({ ...old, unit: `${old.unit ?? ""}m`, status: "active" as const });
    let [isOver, updates] = [false, 0];
    const traffic = (async () => {
      for (; !isOver; updates++) await all.update((updates * 37) % 500, (old) => ({ ...old, since: `${old.since}+` }));
    })();
    await Promise.all([all.migrate("m", step), all.migrate("m", async (old) => step(old)), all.migrate("m", step)]);
    isOver = true;
    await traffic;
    await all.migrate("m", step);
    const records = await all
      .index("status")
      .scan({ equal: ["active"] })
      .toArray();
    assert.equal([records.length, [...new Set(records.map(({ unit }) => unit))]], [500, ["m"]]);
    assert.is(
      records
        .map(({ since }) => since)
        .join("")
        .split("+").length - 1,
      updates,
    );
    assert.ok(((await db.ttl(["customer", "#record", 0])) ?? Infinity) <= 3600);
    await audit(db);
  }));

test("a migration stops at a bad result, and continues when it is corrected", () =>
  inMemory(async (db) => {
    const all = await customersOf(db);
    await all.batchPut(customers(300));
    let passed = 0;
    const onProgress = ({ done }: PassProgress) => (passed = done);
    await failure(
      all.migrate("m", (old) => ({ ...old, email: old.id === 200 ? "no" : `m${old.email}` }), { onProgress }),
      "InvalidRecord",
      "record 200",
    );
    let calls = 0;
    await all.migrate("m", (old) => ({ ...old, email: `m${old.email}`, unit: `${calls++}` }));
    assert.equal([calls, await all.index("email").count({ start: "m0", end: "m:" })], [300 - passed, 300]);
    assert.ok(passed > 0);
  }));

test("builds, migrations and deletions shrink their pages until they fit a transaction", () =>
  inMemory(
    async (db) => {
      type Post = { id: number; tags: string[]; body?: string };
      const plain = await db.json.collection<Post>("post", { key: "id" });
      const tags = ["a", "b", "c"].map((tag) => tag.repeat(200));
      const fill = (to: Pick<typeof plain, "put">) =>
        Promise.all(Array.from({ length: 40 }, (_, id) => to.put({ id, tags })));
      await fill(plain);
      const indexes = { tag: { on: { field: "tags", each: true }, covering: true } } as const;
      const posts = await db.json.collection<Post>("post", { key: "id", indexes });
      await posts.migrate("body", (old) => ({ ...old, body: "x" }));
      assert.equal(
        [await posts.count({ filter: ({ body }) => body === "x" }), await audit(db, "post")],
        [40, { tag: "ready" }],
      );
      await failure(
        posts.migrate("huge", (old) => ({ ...old, body: "x".repeat(8000) })),
        "TxnTooLarge",
      );
      assert.is(await posts.deleteRange({ equal: [] }), 40);
      await fill(posts);
      await posts.dropIndex("tag");
      await (await db.json.collection<Post>("post", { key: "id", indexes })).drop();
      assert.is(await db.count({ prefix: ["post"] }), 0);
    },
    { txnBytesMax: 16_000 },
  ));

test("a slow migration commits short pages, so that it does not keep writers waiting", () =>
  inMemory(async (db) => {
    const all = await customersOf(db);
    await all.batchPut(customers(3));
    const seen: number[] = [];
    await all.migrate("m", (old) => sleep(old.id === 0 ? 300 : 0, old), { onProgress: ({ done }) => seen.push(done) });
    assert.equal([seen[0], seen.at(-1)], [1, 3]);
  }));

test("a build and a migration resume after kill -9, and a read-only client opens the result", async () => {
  const dir = tmpDirInMemory();
  const run = async (code: string): Promise<string> => {
    const program = new UserProgram(
      `const db = (await open(args[0], JSON.parse(args[1]))).json;
      const onProgress = ({ done }) => { fs.writeSync(1, done + "\\n"); process.kill(process.pid, "SIGKILL"); };
      const fs = await import("node:fs");
      ${code}`,
      dir,
      JSON.stringify({ config: SMALL }),
    );
    await program.ended;
    return program.stdout.trim() + program.stderr;
  };
  const openDir = (more = {}) => open(dir, { ...PATIENT, config: SMALL, ...more });
  {
    await using db = await openDir();
    await (await plainOf(db)).batchPut(customers(MANY));
  }
  const build = `await db.collection("customer",
    { key: "id", indexes: { email: { on: "email", unique: true } }, onProgress });`;
  const migration = `await (await db.collection("customer", { key: "id" }))
    .migrate("m", (old) => ({ ...old, email: "m" + old.email }), { onProgress });`;
  assert.is(await run(build), "1024");
  const first = Number(await run(migration));
  assert.is(await run(build), "2048");
  const second = Number(await run(migration));
  assert.ok(0 < first && first < second && second <= 256, `${first}, ${second}`);
  {
    await using reader = await openDir({ readOnly: true });
    await failure(customersOf(reader), "ReadOnly");
    await failure((await plainOf(reader)).put(customer(1)), "ReadOnly");
  }
  {
    await using db = await openDir();
    await (await customersOf(db)).migrate("m", (old) => ({ ...old, email: `m${old.email}` }));
    assert.equal(await audit(db), ALL_READY);
  }
  await using reader = await openDir({ readOnly: true });
  assert.is(await (await customersOf(reader)).index("email").count({ start: "m0", end: "m:" }), MANY);
});

test("collections work through connect() in a keyspace, over several Regions and in two phases", async () => {
  const started = await startTxnCluster({ config: { "storage.api-version": 2, "storage.enable-ttl": true } });
  try {
    const { cluster } = started;
    await using db = await connect({ ...PATIENT, pdEndpoints: cluster.pdEndpoints, batchCommands: false });
    const old = await plainOf(db);
    await old.batchPut(customers(50), { ttlSeconds: 3600 });
    for (const key of [
      ["customer", "#index", "email", "3"],
      ["customer", "#record", 20],
    ])
      await cluster.splitAt(key);
    const txn = await db.begin({ isolation: "snapshot" });
    await old.put(customer(60), { txn });
    const all = await customersOf(db);
    await failure(txn.commit(), "WriteConflict");
    await using watch = all.watch();
    await watch.ready;
    await all.update(30, (it) => ({ ...it, email: "29z@x" }));
    assert.is((await watch.next()).value?.key, 30);
    const { cursor, records } = await all.index("email").page({ start: "29", limit: 3 });
    assert.equal(
      idsOf([...records, ...(await all.index("email").page({ cursor, limit: 1 })).records]),
      [29, 30, 2, 31],
    );
    assert.equal(await audit(db), ALL_READY);
    assert.equal(await Promise.all([all.put(customer(61)), all.delete(61), db.close()]), [
      customer(61),
      true,
      undefined,
    ]);
  } finally {
    await started.stop();
  }
});

test.run();
