/**
 * A writer that has lost an answer, and asks again when GC has removed its commit, never hears "rolled back".
 * @variants REQUEST_BATCH=on,off
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, utf8 } from "../../../../src/base/index.js";
import { type ClientParts, newBackoffer } from "../../../../src/client/connect.js";
import { type Client, GcTooEarlyError } from "../../../../src/client/index.js";
import type { DirectPort } from "../../../../src/client/rpc/direct_port.js";
import { plus } from "../../../support/client/additions.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { eventually } from "../../../support/eventually.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { DirectWire, failure, HAS_LINK, onTxnCluster, Wire, withSingleCalls } from "../../../support/txn/cluster.js";

const UNDETERMINED = "RUTILE:Client:CommitUndetermined";
const clock = new HeldClock();
const run = onTxnCluster(test, {
  clock,
  config: { "gc.run-interval": "100ms", "gc.poll-interval": "50ms" },
});

/** Overwrites a key, and waits until GC has removed its earlier versions. */
async function collect(key: string, client: Client, { sender, time }: ClientParts): Promise<void> {
  for (const value of ["1", "2"]) await client.transaction((txn) => txn.put(key, value));
  const body = { key: utf8(key) };
  await eventually("one version", async () => {
    clock.advance(3_600_000);
    const { info } = await sender.sendTo(
      body.key,
      "MvccGetByKey",
      body,
      newBackoffer({ retryBudgetMs: Infinity, ...NO_DEADLINES }, time),
    );
    return info?.writes.length === 1;
  });
}

for (const pessimistic of [false, true]) {
  for (const command of ["Prewrite", "Commit"] as const) {
    if (command === "Prewrite" && !HAS_LINK) continue;
    const key = `a repeated ${command}, pessimistic ${pessimistic}`;
    test(key, () =>
      run(async ({ cluster, connect }) => {
        const [wire, other] = [new DirectWire(), await connect()];
        const config = { onePc: command === "Prewrite", asyncCommit: false, gcHoldMaxMs: 1 };
        await withSingleCalls(
          cluster,
          config,
          ({ rpc }) => ({ rpc: wire.over(rpc) }),
          async (calls, parts) => {
            wire.unanswered.add(command === "Prewrite" ? "DirectPrewrite" : command);
            wire.before = async (sent) => {
              if (sent !== command || wire.sent(command) + wire.sent("DirectPrewrite") !== 2) return;
              wire.unanswered.clear();
              await collect(key, other, parts);
            };
            const options = { pessimistic, ttlSeconds: Infinity };
            assert.is((await failure(calls.increment(utf8(key), plus(1), options))).code, UNDETERMINED);
          },
        );
      }),
    );
  }
}

test("the fence of a guest, also when it finds the record of its own first attempt", () =>
  run(async ({ cluster, connect }) => {
    const [wire, other] = [new Wire(), await connect()];
    const direct: DirectPort = {
      stampsWrites: false,
      call: async () => err({ kind: "unreachable", message: "lost", sent: true }),
    };
    await withSingleCalls(
      cluster,
      {},
      ({ rpc }) => ({ rpc: { direct, ...wire.over(rpc) } }),
      async (calls, parts) => {
        await calls.get(utf8("guest"), {});
        wire.before = async (sent) => {
          if (sent !== "CheckSecondaryLocks" || wire.unanswered.delete(sent)) return;
          await collect("guest", other, parts);
          wire.unanswered.add(sent);
        };
        const error = await failure(calls.increment(utf8("guest"), plus(1), {}));
        assert.is(error.code, UNDETERMINED);
        assert.instance(error.cause, GcTooEarlyError);
      },
    );
  }));

test.run();
