/**
 * Single calls on a store in this process: how many round trips they take, and that they act as on the
 * complete path, which `batchCommands: false` chooses.
 *
 * @seconds 4
 */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import { Link } from "../../../src/link/index.js";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { seedOf } from "../../support/seeds.js";

const { call } = Link.prototype;
test.after.each(() => mock.restoreAll());

async function using<T>(
  options: OpenOptions,
  work: (db: Client["text"]) => Promise<T>,
): Promise<T> {
  const db = await open(":memory:", options);
  // The client learns the region, and the store has begun to commit in one phase.
  await db.put("first", "");
  return work(db.text).finally(() => db.close());
}

async function tripsOf(work: () => Promise<unknown>): Promise<number> {
  const spy = mock.method(Link.prototype, "call");
  await work();
  spy.mock.restore();
  // After a stall, the client also tells PD what it reads.
  return spy.mock.calls.filter((it) => !it.arguments[0].startsWith("/pdpb")).length;
}

for (const apiVersion of ["V1", "V2"] as const) {
  test(`${apiVersion}: a call is one round trip, and so are the gets of a turn`, () =>
    using({ apiVersion }, async (db) => {
      const keys = Array.from({ length: 50 }, (_, i) => `k${i}`);
      for (const work of [
        () => db.put("k1", "v"),
        () => db.get("k1"),
        () => db.get("k1", { timeoutMs: 600_000 }),
        () => db.delete("k1"),
        () => db.batchPut(keys.map((key) => ({ key, value: key }))),
        () => db.batchGet(keys),
        async () => assert.equal(await Promise.all(keys.map((key) => db.get(key))), keys),
      ]) {
        assert.is(await tripsOf(work), 1, String(work));
      }
    }));
}

test("both paths give the same answers, and leave earlier snapshots alone", async () => {
  const seed = BigInt(seedOf(1));
  const history = (batchCommands: boolean) =>
    using({ batchCommands }, async (db) => {
      assert.is(await tripsOf(() => db.get("a")), batchCommands ? 1 : 2);
      const prng = new Prng(seed);
      const key = (): string => prng.pick([..."abcd"]);
      const seen: unknown[] = [];
      for (let i = 0; i < 100; i++) {
        const [before, value] = [await db.snapshot(), prng.pick(["", `${i}`])];
        await prng.pick([
          () => db.put(key(), value),
          () => db.delete(key()),
          () =>
            db.batchPut([
              { key: key(), value },
              { key: key(), value: "last" },
            ]),
        ])();
        const keys = [key(), key(), key()];
        seen.push(
          await Promise.all([
            before.batchGet(keys),
            db.batchGet(keys),
            ...keys.map((it) => db.get(it)),
          ]),
        );
      }
      return seen;
    });
  assert.equal(await history(true), await history(false), `SEED=${seed}`);
});

test("calls that meet the locks of a commit take the complete path", () =>
  using({}, async (db) => {
    await db.put("a", "old");
    const held: (() => void)[] = [];
    const spy = mock.method(
      Link.prototype,
      "call",
      async function (this: Link, ...args: Parameters<Link["call"]>) {
        if (args[0].endsWith("/KvCommit")) await new Promise<void>((go) => held.push(go));
        return call.apply(this, args);
      },
    );
    const committing = db.transaction((txn) => txn.put("a", "txn"), {
      onePc: false,
      asyncCommit: false,
    });
    await eventually("the second phase", () => held.length > 0);
    spy.mock.restore();
    const putting = db.put("a", "put");
    const [read] = await Promise.all([db.get("a"), db.get("b")]).finally(held[0]);
    await Promise.all([committing, putting]);
    // After a stall the lock has expired, and the put has come first.
    assert.ok(read === "old" || read === "put", read);
    assert.is.not(await db.get("a"), "old");
  }));

test("a write whose answer is lost is not sent again, and says that its outcome is unknown", () =>
  using({}, async (db) => {
    const abort = new AbortController();
    const spy = mock.method(
      Link.prototype,
      "call",
      function (this: Link, ...args: Parameters<Link["call"]>) {
        const reply = call.apply(this, args);
        if (args[0].includes("KvPrewrite")) abort.abort();
        return reply;
      },
    );
    const refusal = await rejection(db.put("a", "1", { signal: abort.signal }));
    assert.match(refusal, /^RUTILE:Client:CommitUndetermined.*aborted/);
    assert.is(spy.mock.calls.filter((it) => it.arguments[0].includes("KvPrewrite")).length, 1);
  }));

test("gets of one key that share a request return separate copies", async () => {
  const db = await open(":memory:");
  await db.put("k", Uint8Array.of(1));
  const [a, b] = await Promise.all([db.get("k"), db.get("k")]).finally(() => db.close());
  a?.fill(9);
  assert.equal(b, Uint8Array.of(1));
});

test.run();
