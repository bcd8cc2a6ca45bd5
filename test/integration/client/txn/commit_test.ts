/**
 * Commits that do not go as planned: lost answers, fall-backs, splits in the middle, a client that is
 * closed. One real store; answers are lost or changed where a test says so.
 *
 * @variants REQUEST_BATCH=on,off
 * @full
 */

import { suite } from "uvu";
import * as assert from "uvu/assert";
import { LOGICAL_BITS } from "../../../../src/base/index.js";
import { type Client, CommitUndeterminedError } from "../../../../src/client/index.js";
import type { StoreRpc } from "../../../../src/client/ports.js";
import { errorpb, fromBigInt, toBigInt } from "../../../../src/format/pb/index.js";
import { open } from "../../../../src/open/index.js";
import { eventually } from "../../../support/eventually.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { failure, onTxnCluster, pairs, splitAt, text, Wire } from "../../../support/txn/cluster.js";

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

for (const [name, mode, command] of [
  ["two phases", TWO_PHASE, "Commit"],
  ["async commit", ASYNC, "Prewrite"],
  ["1PC", ONE_PC, "Prewrite"],
] as const) {
  test(`${name}: an answer that is lost leaves the outcome open, and is not repeated`, () =>
    run(async ({ connect }) => {
      const wire = new Wire();
      const client = await connect(SHORT, wire);
      let runs = 0;
      const transaction = client.transaction(
        async (txn) => {
          runs++;
          await txn.put(`lost/${name}`, "1");
          wire.unanswered.add(command);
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

test("what fits into one entry commits in one phase, and what does not in two", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const client = await connect({}, wire);
    await commitMany(client, "entry", 3000, 2500);
    assert.ok(wire.of("Prewrite").every(({ mutations }) => mutations?.length === 3000));
    assert.is(wire.sent("Commit"), 0);
    await commitMany(client, "entries", 300, 30_000);
    await commitMany(client, "keys", 8193, 1);
    assert.is(new Set(wire.of("Commit").map(({ startVersion }) => String(toBigInt(startVersion ?? 0)))).size, 2);
  }));

test("a store with smaller entries gets the transaction in parts", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const regionError = errorpb.Error.create({ raftEntryTooLarge: { entrySize: 1 } });
    const over = wire.over.bind(wire);
    wire.over = (rpc) =>
      over({
        close: () => rpc.close(),
        send: (address, command, request, ...rest) =>
          ((request as { mutations?: unknown[] }).mutations?.length ?? 0) > 500
            ? Promise.resolve({ ok: true, value: { regionError } })
            : rpc.send(address, command, request, ...rest),
      } as StoreRpc);
    await commitMany(await connect({}, wire), "parts", 1000, 100);
    assert.is(wire.of("Prewrite")[0]?.mutations?.length, 1000);
    assert.ok(wire.sent("Commit") > 0);
  }));

test("a retry is marked as one, and finds what the lost request has done", () =>
  run(async ({ connect }) => {
    for (const [name, mode] of Object.entries({ TWO_PHASE, ASYNC, ONE_PC })) {
      const wire = new Wire();
      const client = await connect({}, wire);
      const txn = await client.begin(mode);
      await txn.put(`again/${name}`, "1");
      wire.unanswered.add("Prewrite");
      wire.before = (command) => {
        if (command === "Prewrite" && wire.sent("Prewrite") === 2) wire.unanswered.clear();
      };
      await txn.commit();
      const retries = wire.of("Prewrite").map(({ context }) => context?.isRetryRequest ?? false);
      assert.equal(retries, [false, true], name);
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
      const wire = new Wire();
      const client = await connect({}, wire);
      let splits = 0;
      wire.before = async (command) => {
        if (command === "Prewrite" && splits === 0) {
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

test("a transaction that could be 1PC is not when a split takes its keys apart", () =>
  run(async ({ connect, cluster }) => {
    const wire = new Wire();
    const client = await connect({}, wire);
    const txn = await client.begin(ONE_PC);
    await txn.put("apart/a", "1");
    await txn.put("apart/b", "1");
    await (await client.snapshot()).get("apart/a");
    await splitAt(cluster, "apart/b");
    await txn.commit();
    const tried = wire.of("Prewrite").map(({ tryOnePc }) => tryOnePc);
    assert.is(tried[0], true);
    assert.equal(tried.slice(-2), [false, false]);
    assert.equal(await read(client, "apart/"), ["apart/a=1", "apart/b=1"]);
  }));

test("keys of two regions are no 1PC from the beginning, and cost no timestamp for it", () =>
  run(async ({ connect, cluster }) => {
    await splitAt(cluster, "two/b");
    const wire = new Wire();
    const client = await connect({}, wire);
    const triedWith = async (key: string): Promise<boolean[]> => {
      const sent = wire.sent("Prewrite");
      const txn = await client.begin(ONE_PC);
      await txn.put("two/a", "1");
      await txn.put(key, "1");
      await txn.commit();
      return wire.of("Prewrite").flatMap(({ tryOnePc }, i) => (i < sent ? [] : [tryOnePc ?? false]));
    };
    assert.ok((await triedWith("two/aa")).every((isOnePc) => isOnePc));
    const before = wire.timestamps;
    assert.ok((await triedWith("two/b")).every((isOnePc) => !isOnePc));
    assert.is(wire.timestamps - before, 2, "start_ts and commit_ts");
    assert.equal(await read(client, "two/"), ["two/a=1", "two/aa=1", "two/b=1"]);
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

for (const [name, mode] of [
  ["1PC", ONE_PC],
  ["async commit", ASYNC],
  ["two phases", TWO_PHASE],
] as const) {
  test(`${name}: a prewrite of which the store does not know the end is repeated`, () =>
    run(async ({ connect }) => {
      const wire = new Wire();
      const client = await connect({}, wire);
      let left = 1;
      wire.answer("Prewrite", (response) => {
        if (left-- <= 0) return;
        const told = errorpb.Error.encode({ undeterminedResult: {} }).finish();
        response.regionError = errorpb.Error.decode(told);
      });
      const txn = await client.begin(mode);
      await txn.put(`open/${name}`, "1");
      await txn.commit();
      assert.is(wire.sent("Prewrite"), 2);
      assert.equal(await clock.runUntil(read(client, `open/${name}`)), [`open/${name}=1`]);
    }));
}

test("a store that answers min_commit_ts 0 gets a second phase", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const client = await connect({}, wire);
    wire.answer("Prewrite", (response) => {
      response.minCommitTs = fromBigInt(0n);
    });
    const txn = await client.begin(ASYNC);
    await txn.put("zero", "1");
    await txn.commit();
    assert.is(wire.sent("Commit"), 1);
    assert.is(text(await (await client.snapshot()).get("zero")), "1");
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
    const [reading, client] = [await connect({}, ahead), await connect()];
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
