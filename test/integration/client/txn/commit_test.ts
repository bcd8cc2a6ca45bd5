/**
 * Commits that do not go as planned: lost answers, fall-backs, splits in the middle, a client that is
 * closed. One real store; answers are lost or changed where a test says so.
 *
 * @variants REQUEST_BATCH=on,off
 * @full
 */

import { suite } from "uvu";
import * as assert from "uvu/assert";
import { LOGICAL_BITS, utf8 } from "../../../../src/base/index.js";
import { type Client, CommitUndeterminedError } from "../../../../src/client/index.js";
import type { StoreRpc } from "../../../../src/client/ports.js";
import { errorpb, fromBigInt, toBigInt } from "../../../../src/format/pb/index.js";
import { open } from "../../../../src/open/index.js";
import { eventually } from "../../../support/eventually.js";
import { passSeconds } from "../../../support/time/cluster_time.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import {
  DirectWire,
  failure,
  HAS_LINK,
  onTxnCluster,
  pairs,
  splitAt,
  text,
  Wire,
  withSingleCalls,
} from "../../../support/txn/cluster.js";

const test = suite("txn commit");

const clock = new HeldClock();
const run = onTxnCluster(test, { clock });

const TWO_PHASE = { onePc: false, asyncCommit: false } as const;
const ASYNC = { onePc: false, asyncCommit: true } as const;
const ONE_PC = { onePc: true, asyncCommit: false } as const;
/** Gives up after two or three requests without an answer. */
const SHORT = { retryBudgetMs: 250, closeTimeoutMs: 500 } as const;

async function read(client: Client, prefix: string): Promise<string[]> {
  return pairs((await client.snapshot()).scan({ start: prefix, end: `${prefix}~` }));
}

for (const [name, mode, commands] of [
  ["two phases", TWO_PHASE, ["Commit"]],
  ["async commit", ASYNC, ["DirectPrewrite", "Prewrite", "CheckSecondaryLocks"]],
  ["1PC", ONE_PC, ["DirectPrewrite", "Prewrite", "CheckSecondaryLocks"]],
] as const) {
  if (mode !== TWO_PHASE && !HAS_LINK) continue;
  test(`${name}: an answer that is lost leaves the outcome open, and is not repeated`, () =>
    run(async ({ connect }) => {
      const wire = new DirectWire();
      const client = await connect(SHORT, wire);
      let runs = 0;
      const transaction = client.transaction(
        async (txn) => {
          runs++;
          await txn.put(`lost/${name}`, "1");
          for (const command of commands) wire.unanswered.add(command);
        },
        { ...mode, retry: 5 },
      );
      const error = await failure(transaction);
      assert.instance(error, CommitUndeterminedError);
      assert.is(error.code, "RUTILE:Client:CommitUndetermined");
      assert.is(runs, 1);
      assert.is(wire.sent("BatchRollback"), 0, "it may be committed");
      const other = await connect();
      assert.equal(await clock.runUntil(read(other, `lost/${name}`)), [`lost/${name}=1`]);
    }));
}

test("two phases: a prewrite that gets no answer has committed nothing", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const client = await connect(SHORT, wire);
    const txn = await client.begin(TWO_PHASE);
    await txn.put("unanswered", "1");
    wire.unanswered.add("Prewrite");
    const error = await failure(txn.commit());
    assert.not.instance(error, CommitUndeterminedError);
    assert.is(txn.state, "rolledBack");
    await eventually("rolled back", () => wire.sent("BatchRollback") > 0);
    assert.equal(await read(await connect(), "unanswered"), []);
  }));

async function commitMany(client: Client, prefix: string, count: number, valueBytes: number) {
  await client.transaction(async (txn) => {
    for (let i = 0; i < count; i++) await txn.put(`${prefix}/${i}`, "v".repeat(valueBytes));
  });
  assert.is((await read(client, prefix)).length, count);
}

if (HAS_LINK)
  test("what fits into a direct call commits in one phase, also with no Region cached, and what does not in two", () =>
    run(async ({ connect }) => {
      const wire = new DirectWire();
      const client = await connect({}, wire);
      await commitMany(client, "entry", 3000, 600);
      assert.equal([wire.log[0], wire.sent("DirectPrewrite"), wire.sent("Commit")], ["DirectPrewrite", 1, 0]);
      await commitMany(client, "entries", 300, 30_000);
      await commitMany(client, "keys", 8193, 1);
      assert.is(new Set(wire.of("Commit").map(({ startVersion }) => String(toBigInt(startVersion ?? 0)))).size, 2);
    }));

test("after a declined direct call, and without direct calls, a commit takes two phases", () =>
  run(async ({ connect }) => {
    const declining = new DirectWire();
    declining.fateOf = () => "declined";
    for (const wire of [declining, new Wire()]) {
      const client = await connect({}, wire);
      for (const mode of [ASYNC, ONE_PC]) await client.transaction((txn) => txn.put("declined", "1"), mode);
      assert.equal(wire.log, ["Prewrite", "Commit", "Prewrite", "Commit"]);
      assert.not(wire.of("Prewrite").some(({ tryOnePc, useAsyncCommit }) => tryOnePc || useAsyncCommit));
    }
  }));

for (const [name, mode] of Object.entries(HAS_LINK ? { ASYNC, ONE_PC } : {})) {
  test(`${name}: a value that keeps its expiry needs no second phase, and is not committed after it`, () =>
    run(async ({ connect }) => {
      const [wire, key] = [new DirectWire(), `kept/${name}`];
      const client = await connect({}, wire);
      await client.transaction((txn) => txn.put(key, "1", { ttlSeconds: 100 }));
      const options = { isolation: "serializable", ...mode } as const;
      await client.transaction((txn) => txn.increment(key), options);
      assert.equal([wire.sent("DirectPrewrite"), wire.sent("Prewrite")], [2, 0]);
      const left = await client.transaction((txn) => txn.ttl(key));
      assert.ok(left !== undefined && left > 90 && left <= 100, `${left}`);
      const late = await client.begin(options);
      await late.put(key, `${text(await late.get(key))}0`);
      await passSeconds(clock, client, 101);
      assert.is((await failure(late.commit())).code, "KV:Storage:WriteConflict");
      assert.equal(await read(client, key), []);
    }));
}

if (HAS_LINK)
  test("a single write commits by a direct call when its Region is not cached, and after it has met a lock", () =>
    run(async ({ cluster, connect }) => {
      const wire = new DirectWire();
      await withSingleCalls(
        cluster,
        {},
        ({ rpc }) => ({ rpc: wire.over(rpc) }),
        async (calls) => {
          await calls.put(utf8("single"), utf8("1"), {});
          const holder = await (await connect()).begin({ pessimistic: true });
          await holder.put("single", "2");
          wire.before = async (command) => {
            if (command === "PessimisticLock" && holder.state === "active") await holder.commit();
          };
          await calls.put(utf8("single"), utf8("3"), {});
          assert.ok(wire.sent("PessimisticLock") > 0);
          assert.equal([wire.sent("Prewrite"), wire.sent("Commit")], [0, 0]);
        },
      );
      assert.equal(await read(await connect(), "single"), ["single=3"]);
    }));

test("a retry is marked as one, and finds what the lost request has done", () =>
  run(async ({ connect }) => {
    for (const [name, mode] of Object.entries({ TWO_PHASE, ASYNC, ONE_PC })) {
      const wire = new DirectWire();
      const client = await connect({}, wire);
      const txn = await client.begin(mode);
      await txn.put(`again/${name}`, "1");
      wire.unanswered.add("Prewrite").add("DirectPrewrite");
      wire.before = () => {
        if (wire.log.length === 2) wire.unanswered.clear();
      };
      await txn.commit();
      const retries = wire.of("Prewrite").map(({ context }) => context?.isRetryRequest ?? false);
      assert.equal(retries, mode === TWO_PHASE || !HAS_LINK ? [false, true] : [true], name);
    }
    const names = ["ASYNC", "ONE_PC", "TWO_PHASE"].map((name) => `again/${name}=1`);
    assert.equal(await read(await connect(), "again/"), names);
  }));

/** Gives up on the answer to a Commit soon; other commands keep their time. */
class HastyCommits extends Wire {
  override over(rpc: StoreRpc): StoreRpc {
    return super.over({
      send: (address, command, request, timeoutMs, signal) =>
        rpc.send(address, command, request, command === "Commit" ? 300 : timeoutMs, signal),
      close: () => rpc.close(),
    });
  }
}

test("a commit whose answer is cut off on the way is undetermined, and there", () =>
  run(async ({ connect, cluster }) => {
    const wire = new HastyCommits();
    const client = await connect({ retryBudgetMs: 250 }, wire);
    const txn = await client.begin(TWO_PHASE);
    await txn.put("cut", "1");
    wire.before = (command) => {
      if (command === "Commit" && txn.state === "committing") cluster.cut({ from: 0, to: "clients", oneWay: true });
    };
    try {
      assert.instance(await failure(txn.commit()), CommitUndeterminedError);
    } finally {
      cluster.heal();
    }
    await eventually("the commit arrives", async () => (await read(await connect(), "cut")).length > 0);
    assert.equal(await read(await connect(), "cut"), ["cut=1"]);
  }));

test("a conflict leaves nothing to roll back where the store has refused all keys", () =>
  run(async ({ connect, cluster }) => {
    await splitAt(cluster, "refused/b");
    const wire = new Wire();
    const client = await connect({}, wire);
    const txn = await client.begin(TWO_PHASE);
    await txn.put("refused/b", "1");
    const both = await client.begin(TWO_PHASE);
    await both.put("refused/a", "2");
    await both.put("refused/b", "2");
    await client.transaction((other) => other.put("refused/b", "0"));
    assert.is((await failure(txn.commit())).code, "KV:Storage:WriteConflict");
    assert.is(wire.sent("BatchRollback"), 0);
    assert.is((await failure(both.commit())).code, "KV:Storage:WriteConflict");
    const rolledBack = wire.of("BatchRollback").flatMap(({ keys }) => keys?.map(text));
    assert.equal(rolledBack, ["refused/a"]);
    assert.equal(await read(client, "refused/"), ["refused/b=0"]);
  }));

test("splits between and within the phases", () =>
  run(async ({ connect, cluster }) => {
    for (const [name, mode] of Object.entries({ TWO_PHASE, ASYNC, ONE_PC })) {
      const prefix = `split/${name}/`;
      const wire = new DirectWire();
      const client = await connect({}, wire);
      let splits = 0;
      wire.before = async (command) => {
        if (command.endsWith("Prewrite") && splits === 0) {
          splits++;
          await splitAt(cluster, `${prefix}3`);
        } else if (command === "Commit" && splits === 1) {
          splits++;
          await splitAt(cluster, `${prefix}6`);
        }
      };
      const keys = Array.from({ length: 9 }, (_, i) => `${prefix}${i}`);
      await client.transaction(async (txn) => {
        for (const key of keys) await txn.put(key, "1");
      }, mode);
      assert.ok(splits > 0);
      const expected = keys.map((key) => `${key}=1`);
      assert.equal(await read(await connect(), prefix), expected);
    }
  }));

if (HAS_LINK)
  test("a transaction that could be 1PC is not when a split takes its keys apart", () =>
    run(async ({ connect, cluster }) => {
      const wire = new DirectWire();
      const client = await connect({}, wire);
      const txn = await client.begin(ONE_PC);
      await txn.put("apart/a", "1");
      await txn.put("apart/b", "1");
      await (await client.snapshot()).get("apart/a");
      await splitAt(cluster, "apart/b");
      await txn.commit();
      assert.is(wire.sent("DirectPrewrite"), 1);
      assert.ok(wire.sent("Commit") > 0);
      assert.equal(await read(client, "apart/"), ["apart/a=1", "apart/b=1"]);
    }));

test("two phases take no timestamps but start_ts and commit_ts", () =>
  run(async ({ connect, cluster }) => {
    await splitAt(cluster, "two/b");
    const wire = new Wire();
    const client = await connect({}, wire);
    const before = wire.timestamps;
    await client.transaction((txn) => Promise.all([txn.put("two/a", "1"), txn.put("two/b", "1")]));
    assert.is(wire.timestamps - before, 2);
    assert.equal(await read(client, "two/"), ["two/a=1", "two/b=1"]);
  }));

test("a commit of which the store does not know the end is repeated", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const client = await connect({}, wire);
    wire.answer("Commit", (response) => {
      if (wire.sent("Commit") > 1) return;
      response.regionError = errorpb.Error.decode(errorpb.Error.encode({ undeterminedResult: {} }).finish());
    });
    const txn = await client.begin(TWO_PHASE);
    await txn.put("unknown", "1");
    await txn.commit();
    assert.is(wire.sent("Commit"), 2);
  }));

test("a prewrite of which the store does not know the end is repeated", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const client = await connect({}, wire);
    let left = 1;
    wire.answer("Prewrite", (response) => {
      if (left-- <= 0) return;
      const told = errorpb.Error.encode({ undeterminedResult: {} }).finish();
      response.regionError = errorpb.Error.decode(told);
    });
    await client.transaction((txn) => txn.put("open", "1"), { retry: 0 });
    assert.is(wire.sent("Prewrite"), 2);
    assert.equal(await read(client, "open"), ["open=1"]);
  }));

test("close() waits for the second half of commits, but not for ever", () =>
  run(async ({ connect, cluster }) => {
    await splitAt(cluster, "close/b");
    for (const isSlow of [true, false]) {
      const wire = new Wire();
      const held: (() => void)[] = [];
      wire.before = async (command) => {
        if (command !== "Commit" || wire.sent("Commit") < 2) return;
        await new Promise<void>((resolve) => held.push(resolve));
      };
      const client = await connect({ closeTimeoutMs: isSlow ? 300 : Number.POSITIVE_INFINITY }, wire);
      const txn = await client.begin(TWO_PHASE);
      await txn.put("close/a", `${isSlow}`);
      await txn.put("close/b", `${isSlow}`);
      await txn.commit();
      const began = performance.now();
      const closed = client.close().then(() => performance.now() - began);
      await eventually("the secondary is on its way", () => held.length > 0);
      if (isSlow) assert.ok((await closed) >= 290);
      for (const release of held) release();
      await closed;
      const seen = new Wire();
      const other = await connect({}, seen);
      const expected = ["close/a", "close/b"].map((key) => `${key}=${isSlow}`);
      assert.equal(await read(other, "close/"), expected);
      assert.is(seen.sent("CheckTxnStatus"), isSlow ? 1 : 0, `slow: ${isSlow}`);
    }
  }));

test("a reader of the future hides no commit", () =>
  run(async ({ connect }) => {
    // This client reads nothing ahead of the present, but others do.
    const ahead = new Wire();
    const [reading, client] = [await connect({}, ahead), await connect({}, new DirectWire())];
    for (const aheadMs of [60n, 1_000n]) {
      for (const [name, mode] of Object.entries({ ASYNC, ONE_PC })) {
        const key = `ahead/${aheadMs}/${name}`;
        const reader = await reading.snapshot();
        const version = fromBigInt(((reader.ts >> LOGICAL_BITS) + aheadMs) << LOGICAL_BITS);
        ahead.before = (_, request) => void Object.assign(request, { version });
        await reader.get(key);
        const txn = await client.begin(mode);
        await txn.put(key, "1");
        await txn.commit();
        assert.is(text(await (await client.snapshot()).get(key)), "1", key);
      }
    }
  }));

// With a long step, PD stays in the millisecond for which a reader invents the logical part.
const withLongSteps = onTxnCluster(test, { config: { "tso-update-physical-interval": "3s" } });

test("a serializable retry commits above a version whose logical part PD has not reached", () =>
  withLongSteps(async ({ cluster, connect }) => {
    const ahead = new Wire();
    const reading = await connect({}, ahead);
    // Only the direct calls of this client lock a key over a newer version.
    await using db = await open(`rutile://${cluster.pdEndpoints[0]}`, { connectTimeoutMs: 600_000 });
    await db.increment("n");
    const reader = await reading.snapshot();
    ahead.before = (_, request) => void Object.assign(request, { version: fromBigInt(reader.ts + 100_000n) });
    await reader.get("other");
    await db.increment("n");
    await db.transaction((txn) => txn.get("other").then(() => txn.increment("n")), { isolation: "serializable" });
    await eventually("PD's next step", async () => (await db.timestamp()) > reader.ts + 200_000n);
    assert.is(await db.text.get("n"), "3");
  }));

test.run();
