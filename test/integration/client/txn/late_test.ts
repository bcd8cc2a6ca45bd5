/**
 * Requests of a commit that get no answer, and arrive after their repetition. Whatever commit() says stays
 * true. The clock is held, so a late request is always within the time in which it can commit.
 */

import { suite } from "uvu";
import * as assert from "uvu/assert";
import { type Client, CommitUndeterminedError } from "../../../../src/client/index.js";
import type { CommandName } from "../../../../src/client/rpc/commands.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { DirectWire, failure, onTxnCluster, splitAt, Wire } from "../../../support/txn/cluster.js";

const test = suite("late requests");
const clock = new HeldClock();
const run = onTxnCluster(test, { clock });

const TWO_PHASE = { onePc: false, asyncCommit: false } as const;
const ASYNC = { onePc: false, asyncCommit: true } as const;
const ONE_PC = { onePc: true, asyncCommit: false } as const;

const read = async (client: Client, key: string, ts?: bigint) => (await client.snapshot(ts)).text.get(key);

/** Holds the first request back, also a direct one, and answers the second with an error in place of the store. */
function refusingRepeat(command: "Prewrite" | "Commit", meanwhile?: CommandName): Wire {
  const wire = new DirectWire();
  const refusal = kvrpcpb.KeyError.decode(kvrpcpb.KeyError.encode({ abort: "not now" }).finish());
  const over = wire.over.bind(wire);
  wire.lost.add(command).add("DirectPrewrite");
  wire.before = async (sent) => {
    if (sent === meanwhile) await wire.late[0]?.();
  };
  wire.over = (rpc) => {
    const { send, ...rest } = over(rpc);
    const value = { regionError: null, error: refusal, errors: [refusal] } as never;
    return {
      ...rest,
      send: async (...given) => (given[1] === command && wire.late.length > 0 ? { ok: true, value } : send(...given)),
    };
  };
  return wire;
}

for (const [name, mode] of Object.entries({ TWO_PHASE, ASYNC, ONE_PC })) {
  test(`${name}: a commit that gave way to a lock is not done when that lock is gone`, () =>
    run(async ({ connect }) => {
      const [wire, key] = [new DirectWire(), `lock/${name}`];
      const [client, other] = [await connect({}, wire), await connect()];
      const holder = await other.begin({ pessimistic: true });
      await holder.lockKeys([key]);
      const txn = await client.begin(mode);
      await txn.put(key, "1");
      wire.lost.add("Prewrite").add("DirectPrewrite");
      wire.before = () => {
        if (wire.late.length > 0) wire.lost.clear();
      };
      assert.is((await failure(txn.commit())).code, "KV:Storage:WriteConflict");
      await holder.rollback();
      await other.close();
      await wire.late[0]?.();
      assert.is(await clock.runUntil(read(client, key)), undefined);
    }));

  for (const pessimistic of [false, true]) {
    const title = `${name}, pessimistic ${pessimistic}`;
    const begin = async (client: Client, key: string) => {
      const txn = await client.begin({ pessimistic, ...mode });
      await txn.put(key, "1");
      return txn;
    };

    test(`${title}: a prewrite that arrives after the refusal commits nothing`, () =>
      run(async ({ connect }) => {
        const [wire, key] = [refusingRepeat("Prewrite"), `after/${title}`];
        const txn = await begin(await connect({}, wire), key);
        assert.is((await failure(txn.commit())).code, "RUTILE:Client:Refused");
        await wire.late[0]?.();
        assert.is(await clock.runUntil(read(await connect(), key)), undefined);
      }));

    if (mode === TWO_PHASE) {
      test(`${title}: a refused repetition of Commit leaves the outcome open`, () =>
        run(async ({ connect }) => {
          const [wire, key] = [refusingRepeat("Commit"), `second/${title}`];
          wire.lost.add("CheckSecondaryLocks");
          const txn = await begin(await connect({ retryBudgetMs: 250 }, wire), key);
          assert.instance(await failure(txn.commit()), CommitUndeterminedError);
          await wire.late[0]?.();
          assert.is(await read(await connect(), key), "1");
        }));

      test(`${title}: a client that has reported an open outcome ends the transaction`, () =>
        run(async ({ connect }) => {
          const [wire, key] = [refusingRepeat("Commit"), `ended/${title}`];
          const client = await connect({}, wire);
          const txn = await begin(client, key);
          assert.instance(await failure(txn.commit()), CommitUndeterminedError);
          await client.close();
          await wire.late[0]?.();
          const other = new Wire();
          assert.is(await read(await connect({}, other), key), undefined);
          assert.is(other.sent("CheckTxnStatus"), 0, "no lock is left");
        }));
      continue;
    }

    test(`${title}: a prewrite that arrives just before the fence is the commit`, () =>
      run(async ({ connect }) => {
        const [wire, key] = [refusingRepeat("Prewrite", "CheckSecondaryLocks"), `before/${title}`];
        const client = await connect({}, wire);
        const ts = (await (await begin(client, key)).commit()) as bigint;
        assert.is(await read(client, key, ts - 1n), undefined);
        assert.is(await read(client, key, ts), "1");
      }));

    for (const next of ["Prewrite", "CheckSecondaryLocks", "Commit"] as const) {
      test(`${title}: a direct call that arrives just before ${next} leaves one commit, as reported`, () =>
        run(async ({ connect }) => {
          const [wire, key] = [new DirectWire(), `${next}/${title}`];
          const client = await connect({}, wire);
          wire.lost.add("DirectPrewrite");
          wire.before = async (command) => {
            if (command === next) await wire.late.pop()?.();
          };
          const ts = (await (await begin(client, key)).commit()) as bigint;
          assert.equal(
            [wire.late, await read(client, key, ts - 1n), await read(client, key, ts)],
            [[], undefined, "1"],
          );
        }));
    }

    test(`${title}: without a fence the outcome is open`, () =>
      run(async ({ connect }) => {
        const wire = refusingRepeat("Prewrite");
        wire.lost.add("CheckSecondaryLocks");
        const txn = await begin(await connect({ retryBudgetMs: 250 }, wire), `open/${title}`);
        assert.instance(await failure(txn.commit()), CommitUndeterminedError);
        assert.ok(wire.sent("CheckSecondaryLocks") > 0);
      }));
  }
}

test("a 1PC that is repeated in two phases after a split reports its own commit_ts", () =>
  run(async ({ cluster, connect }) => {
    const wire = new DirectWire();
    const client = await connect({}, wire);
    const txn = await client.begin(ONE_PC);
    await Promise.all([txn.put("split/a", "1"), txn.put("split/b", "1")]);
    wire.unanswered.add("DirectPrewrite");
    wire.before = async (command) => {
      if (command === "Prewrite" && wire.sent(command) === 1) await splitAt(cluster, "split/b");
    };
    const ts = (await txn.commit()) as bigint;
    assert.is(await read(client, "split/b", ts - 1n), undefined);
    assert.is(await read(client, "split/b", ts), "1");
  }));

test.run();
