/**
 * Single calls on a store in this process: how many round trips they take, and that they act as on the
 * full path, which `batchCommands: false` chooses.
 */

import { mock } from "node:test";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, NULL_LOGGER, Prng } from "../../../src/base/index.js";
import { sleep } from "../../../src/base/timers/index.js";
import { startEmbedded } from "../../../src/node/embedded.js";
import { embeddedConfig } from "../../../src/node/thread/program.js";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { DIRECT, Link, pipePair } from "../../../src/rpc/link/index.js";
import { DirectCalls } from "../../../src/store/server/link/direct.js";
import { rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { historyOf, LONG, singleCalls } from "../../support/open/call_history.js";
import { connectInside } from "../../support/open/inside.js";
import { seedOf } from "../../support/seeds.js";

const { call } = Link.prototype;
test.after.each(() => mock.restoreAll());

async function using<T>(options: OpenOptions, work: (db: Client["text"]) => Promise<T>): Promise<T> {
  const db = await open(":memory:", options);
  // The client learns the region, and the store has begun to commit in one phase.
  await db.put("first", "", LONG);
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
      for (const [trips, work] of singleCalls(db)) {
        assert.is(await tripsOf(work), trips, String(work));
      }
    }));
}

/** Runs `work` as a guest. A direct call meets the fault that `faultOf` names. */
async function asGuest<T>(faultOf: () => string, work: (db: Client["text"]) => Promise<T>): Promise<T> {
  const node = await startEmbedded("", embeddedConfig({}), NULL_LOGGER);
  const [own, other] = pipePair();
  node.serve(other);
  const link = new Link(own);
  link.call = async (path, ...rest) => {
    const fault = Object.values<string>(DIRECT).includes(path) ? faultOf() : "none";
    const lost = err({ status: status.UNAVAILABLE, message: "lost", sent: true });
    if (fault === "request") return lost;
    const reply = await Link.prototype.call.call(link, fault === "unknown" ? "/none" : path, ...rest);
    return fault === "answer" ? lost : reply;
  };
  const db = await connectInside(link, "V1", { ...node, stampsWrites: false, release: node.stop });
  return work(db.text).finally(() => db.close());
}

test("a guest that keeps writing needs one round trip for each write", () =>
  asGuest(
    () => "none",
    async (db) => {
      for (const work of [() => db.put("k", "1"), () => db.increment("k")]) {
        await eventually(String(work), async () => (await tripsOf(work)) === 1);
      }
    },
  ));

test("both paths answer alike and leave earlier snapshots alone, also if a guest's calls get lost", async () => {
  const seed = BigInt(seedOf(1));
  const history = (batchCommands: boolean) =>
    using({ batchCommands }, async (db) => {
      assert.is(await tripsOf(() => db.get("a")), batchCommands ? 1 : 2);
      return historyOf(db, seed);
    });
  const expected = await history(false);
  assert.equal(await history(true), expected, `SEED=${seed}`);
  const prng = new Prng(seed);
  const fault = (): string => prng.pick(["none", "none", "request", "answer", "unknown"]);
  assert.equal(await asGuest(fault, (db) => historyOf(db, seed)), expected, `SEED=${seed}`);
});

test("calls that meet the locks of a commit take the full path", () =>
  using({}, async (db) => {
    await db.put("a", "old");
    const held: (() => void)[] = [];
    const spy = mock.method(Link.prototype, "call", async function (this: Link, ...args: Parameters<Link["call"]>) {
      if (args[0].endsWith("/KvCommit")) await new Promise<void>((go) => held.push(go));
      return call.apply(this, args);
    });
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

test("an increment does not overwrite what is committed between its read and its write", () =>
  asGuest(
    () => "none",
    async (db) => {
      await db.put("n", "1", LONG);
      await db.increment("n", 1, LONG);
      const calls = DirectCalls.prototype as unknown as { commitAtOnce(...args: unknown[]): unknown };
      const spy = mock.method(calls, "commitAtOnce", async function (this: typeof calls, ...args: unknown[]) {
        spy.mock.restore();
        await db.transaction((txn) => txn.put("n", "10"), { onePc: false, asyncCommit: false });
        return this.commitAtOnce(...args);
      });
      assert.is(await db.increment("n", 1, LONG), 11);
    },
  ));

test("a write whose answer is lost is not sent again, and says that its outcome is unknown", () =>
  using({}, async (db) => {
    const abort = new AbortController();
    const spy = mock.method(Link.prototype, "call", function (this: Link, ...args: Parameters<Link["call"]>) {
      const reply = call.apply(this, args);
      if (args[0] === DIRECT.write) abort.abort();
      return reply;
    });
    const refusal = await rejection(db.put("a", "1", { signal: abort.signal }));
    assert.match(refusal, /^RUTILE:Client:CommitUndetermined.*aborted/);
    assert.is(spy.mock.calls.filter((it) => /write/i.test(it.arguments[0])).length, 1);
  }));

test("a put that was given up in the store cannot pass a later deleteRange", async () => {
  const node = await startEmbedded("", embeddedConfig({}), NULL_LOGGER);
  const [own, other] = pipePair();
  node.serve(other);
  const store = { ...node, stampsWrites: true, release: node.stop };
  const db = await connectInside(new Link(own), "V1", store);
  await db.put("first", "");
  const abort = new AbortController();
  const { write } = DirectCalls.prototype;
  let late: unknown;
  const spy = mock.method(
    DirectCalls.prototype,
    "write",
    function (this: DirectCalls, ...args: Parameters<typeof write>) {
      spy.mock.restore();
      abort.abort();
      late = sleep(200).then(() => write.apply(this, args));
      return late;
    },
  );
  assert.match(await rejection(db.put("a/1", "late", { signal: abort.signal })), "Undetermined");
  await db.deleteRange({ prefix: "a/" });
  await late;
  assert.is(await db.get("a/1").finally(() => db.close()), undefined);
});

test("gets of one key that share a request return separate copies", async () => {
  const db = await open(":memory:");
  await db.put("k", Uint8Array.of(1));
  const [a, b] = await Promise.all([db.get("k"), db.get("k")]).finally(() => db.close());
  a?.fill(9);
  assert.equal(b, Uint8Array.of(1));
});

test.run();
