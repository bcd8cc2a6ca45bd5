/**
 * Transactions whose keys need no write: inserted and deleted again, locked, read for update. Commit
 * checks them as it checks others, in each mode.
 */

import { suite } from "uvu";
import * as assert from "uvu/assert";
import {
  type BeginOptions,
  type Client,
  KeyExistsError,
  type Transaction,
  TxnAbortedError,
  WriteConflictError,
} from "../../../../src/client/index.js";
import { setUp } from "../../../support/set_up.js";
import { DirectWire, failure, onTxnCluster, splitAt, text, Wire } from "../../../support/txn/cluster.js";

const test = suite("txn unwritten");

const run = onTxnCluster(test);
setUp(test, () => run(({ cluster }) => splitAt(cluster, "m")));

const MODES: readonly (readonly [string, BeginOptions])[] = [
  ["1PC", { onePc: true, asyncCommit: true }],
  ["async commit", { onePc: false, asyncCommit: true }],
  ["two phases", { onePc: false, asyncCommit: false }],
];

async function put(client: Client, key: string, value: string): Promise<void> {
  await client.transaction((txn) => txn.put(key, value));
}

async function undoneInsert(txn: Transaction, key: string): Promise<void> {
  await txn.insert(key, "mine");
  await txn.delete(key);
}

for (const [mode, options] of MODES) {
  test(`${mode}: an insert of a taken key fails although it was deleted again`, () =>
    run(async ({ connect }) => {
      const wire = new DirectWire();
      const client = await connect({}, wire);
      for (const beside of [[], ["a/put"], ["z/put"]]) {
        const key = `a/${mode}/taken`;
        await put(client, key, "theirs");
        const txn = await client.begin(options);
        await undoneInsert(txn, key);
        for (const other of beside) await txn.put(other, "1");
        wire.requests.length = 0;
        assert.instance(await failure(txn.commit()), KeyExistsError, `beside ${beside}`);
        const isAsync = wire.requests.some(({ request }) => "useAsyncCommit" in request && request.useAsyncCommit);
        assert.not(isAsync, "the locks of an async commit would stand without the check");
        const after = await client.snapshot();
        assert.equal((await after.batchGet([key, "a/put", "z/put"])).map(text), ["theirs", undefined, undefined]);
      }
    }));

  test(`${mode}: an insert of a free key that was deleted again writes nothing`, () =>
    run(async ({ connect }) => {
      const wire = new DirectWire();
      const client = await connect({}, wire);
      const txn = await client.begin(options);
      await undoneInsert(txn, "a/free");
      await undoneInsert(txn, "z/free");
      assert.is(await txn.commit(), undefined);
      assert.is(txn.state, "committed");
      assert.is(wire.sent("Commit"), 0);
      assert.is(await (await client.snapshot()).get("a/free"), undefined);
    }));

  test(`${mode}: keys that were only locked, or read for update, may not change`, () =>
    run(async ({ connect }) => {
      const client = await connect({}, new DirectWire());
      const [a, z] = [`a/${mode}/locked`, `z/${mode}/locked`];
      await put(client, a, "old");
      const ways: readonly ((txn: Transaction) => Promise<unknown>)[] = [
        (txn) => txn.getForUpdate(a),
        (txn) => txn.lockKeys([a, z]),
      ];
      for (const lock of ways) {
        const txn = await client.begin(options);
        await lock(txn);
        await put(client, a, "new");
        assert.instance(await failure(txn.commit()), WriteConflictError);
        const calm = await client.begin(options);
        await lock(calm);
        assert.is(await calm.commit(), undefined, "nothing to write");
        await put(client, a, "free again");
      }
    }));
}

test("a pessimistic transaction that lost its lock does not commit", () =>
  run(async ({ connect }) => {
    const deaf = new Wire();
    deaf.lost.add("TxnHeartBeat");
    const [client, silent] = [await connect(), await connect({ managedTtlMs: 300 }, deaf)];
    await put(client, "lost", "old");
    const holder = await silent.begin({ pessimistic: true });
    assert.is(text(await holder.getForUpdate("lost")), "old");
    await client.transaction((txn) => txn.put("lost", "new"), { pessimistic: true });
    assert.instance(await failure(holder.commit()), TxnAbortedError);
    const calm = await client.begin({ pessimistic: true });
    assert.is(text(await calm.getForUpdate("lost")), "new");
    assert.is(await calm.commit(), undefined, "nothing to write");
    const next = await client.begin({ pessimistic: true, lockWaitMs: 0 });
    await next.lockKeys(["lost"]);
    await next.rollback();
  }));

test.run();
