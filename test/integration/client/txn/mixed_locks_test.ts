/**
 * Async commits across two stores, of whose direct calls only one is known to be written. They go on in two phases, so
 * their locks are of both kinds.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, CommitUndeterminedError } from "../../../../src/client/index.js";
import { fromBigInt } from "../../../../src/format/pb/index.js";
import { eventually } from "../../../support/eventually.js";
import { setUp } from "../../../support/set_up.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { DirectWire, failure, onTxnCluster, splitAt, type TxnCluster, Wire } from "../../../support/txn/cluster.js";

const clock = new HeldClock();
const run = onTxnCluster(test, { clock, stores: 3 });
const SHORT = { retryBudgetMs: 250, closeTimeoutMs: 1 };

setUp(test, () =>
  run(async ({ cluster }) => {
    await splitAt(cluster, "m");
    for (const [store, { id }] of (await cluster.regions()).slice(-2).entries())
      await cluster.transferLeader(id, store);
  }),
);

const read = async (client: Client, keys: readonly string[], ts?: bigint) =>
  (await client.snapshot(ts)).text.batchGet(keys);

/** Begins a transaction whose direct call for the key that starts with `hit` has the given fate. "a" is the primary. */
async function begin({ connect }: TxnCluster, name: string, hit: string, fate: "declined" | "lost", config = {}) {
  const [wire, keys] = [new DirectWire(), [`a/${name}`, `z/${name}`]];
  const client = await connect(config, wire);
  // Only a client that knows both leaders makes both calls.
  await eventually("two direct calls", async () => {
    wire.log.length = 0;
    await client.transaction((txn) => Promise.all(keys.map((key) => txn.put(key, "old"))));
    return wire.sent("DirectPrewrite") === 2 && wire.sent("Prewrite") === 0;
  });
  await clock.runUntil(read(client, keys));
  wire.fateOf = (key) => (key.startsWith(hit) ? fate : undefined);
  const txn = await client.begin();
  for (const key of keys) await txn.put(key, "new");
  return { keys, txn, wire };
}

async function assertCommittedAt(ts: bigint | undefined, keys: readonly string[], client: Client): Promise<void> {
  assert.equal(await clock.runUntil(read(client, keys, (ts as bigint) - 1n)), ["old", "old"]);
  assert.equal(await clock.runUntil(read(client, keys, ts)), ["new", "new"]);
}

for (const hit of ["a", "z"]) {
  for (const next of ["Prewrite", "CheckSecondaryLocks", "Commit"] as const) {
    const name = `the call for ${hit} arrives just before ${next}`;
    test(`${name}: one commit, at the reported timestamp`, () =>
      run(async (parts) => {
        const { keys, txn, wire } = await begin(parts, name, hit, "lost");
        wire.before = async (command) => {
          if (command === next) await wire.late.pop()?.();
        };
        await assertCommittedAt(await txn.commit(), keys, await parts.connect());
        assert.equal(wire.late, []);
      }));
  }

  for (const [fate, end] of [
    ["lost", "Prewrite"],
    ["declined", "Commit"],
  ] as const) {
    const name = `the call for ${hit} is ${fate}, and the client dies before ${end}`;
    test(`${name}: a reader rolls the commit back for good`, () =>
      run(async (parts) => {
        const { keys, txn, wire } = await begin(parts, name, hit, fate, SHORT);
        wire.lost.add(end).add("CheckSecondaryLocks").add("TxnHeartBeat");
        assert.instance(await failure(txn.commit()), CommitUndeterminedError);
        const other = await parts.connect();
        await clock.runUntil(other.transaction((next) => next.lockKeys(keys)));
        await wire.late[0]?.();
        assert.equal(await clock.runUntil(read(other, keys)), ["old", "old"]);
      }));
  }
}

test("a reader has committed the async locks of a call without a response: its timestamp is reported", () =>
  run(async (parts) => {
    const { keys, txn, wire } = await begin(parts, "resolved", "z", "lost");
    const other = await parts.connect();
    wire.lost.add("TxnHeartBeat");
    wire.before = async (command) => {
      if (command !== "Prewrite" || wire.late.length === 0) return;
      await wire.late.shift()?.();
      wire.before = () => {};
      assert.equal(await clock.runUntil(read(other, keys)), ["new", "new"]);
    };
    await assertCommittedAt(await txn.commit(), keys, other);
  }));

test("a conflict of the Prewrite by Region undoes the async locks", () =>
  run(async (parts) => {
    const { keys, txn } = await begin(parts, "conflict", "z", "declined");
    const seen = new Wire();
    const other = await parts.connect({}, seen);
    await other.transaction((first) => first.put("z/conflict", "first"));
    assert.is((await failure(txn.commit())).code, "KV:Storage:WriteConflict");
    assert.equal(await read(other, keys), ["old", "first"]);
    assert.is(seen.sent("CheckTxnStatus"), 0, "no lock is left");
  }));

test("commit_ts is not below an async lock whose logical part PD has not reached", () =>
  run(async (parts) => {
    const { keys, txn, wire } = await begin(parts, "ahead", "a", "declined");
    const ahead = new Wire();
    const reader = await (await parts.connect({}, ahead)).snapshot();
    const aheadTs = reader.ts + 100_000n;
    ahead.before = (_, request) => void Object.assign(request, { version: fromBigInt(aheadTs) });
    await reader.get("z/other");
    const committing = txn.commit();
    const asked = wire.timestamps;
    await eventually("commit_ts is asked for", () => wire.timestamps > asked);
    const ts = (await clock.runUntil(committing)) as bigint;
    assert.ok(ts > aheadTs, `${ts} <= ${aheadTs}`);
    await assertCommittedAt(ts, keys, await parts.connect());
  }));

test.run();
