/**
 * A lifetime counts from the attempt that commits, wherever the commit has waited.
 * @variants REQUEST_BATCH=on,off
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import type { Client } from "../../../../src/client/index.js";
import { scanWithExpiry } from "../../../../src/client/internal.js";
import { plus } from "../../../support/client/additions.js";
import { passSeconds } from "../../../support/time/cluster_time.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import {
  DirectWire,
  HAS_LINK,
  onTxnCluster,
  splitAt,
  Wire,
  type WireCommand,
  withSingleCalls,
} from "../../../support/txn/cluster.js";

const TTL = { ttlSeconds: 1000 };
const WAIT_SECONDS = 600;
const TWO_PHASES = { onePc: false, asyncCommit: false };
const WAYS = { "1PC": {}, "2PC": TWO_PHASES };
const clock = new HeldClock();
const run = onTxnCluster(test, { clock, config: { "gc.life-time": "100h" } });

type Fault = readonly [command: WireCommand, how: "lost" | "unanswered" | "slow"];

/** Lets the next request of a command fail, after a long wait. */
function disturb(wire: Wire, other: Client, [command, how]: Fault): void {
  let count = 0;
  wire.before = async (sent) => {
    if (sent !== command) return;
    wire.lost.clear();
    wire.unanswered.clear();
    if (count++ > 0) return;
    await passSeconds(clock, other, WAIT_SECONDS);
    if (how !== "slow") wire[how].add(command);
    // A store learns the time from reads.
    else await other.transaction((txn) => txn.get("other"));
  };
}

async function originOf(client: Client, key: string): Promise<"before" | "after"> {
  const left = await client.transaction((txn) => txn.ttl(key));
  assert.ok(left !== undefined && left < Infinity, `${key} has a value that expires`);
  return left > TTL.ttlSeconds - WAIT_SECONDS ? "after" : "before";
}

async function checkEqualExpiries(client: Client, prefix: string): Promise<void> {
  const ends = [];
  for await (const pair of scanWithExpiry(await client.snapshot(), { prefix: utf8(prefix) }, 8))
    ends.push(pair.expiresTs);
  assert.equal(ends, [ends[0], ends[0]], "both pairs end together");
}

function check(way: keyof typeof WAYS, regions: number, fault: Fault, origin = "after"): void {
  for (const pessimistic of [false, true]) {
    const prefix = `${way}, pessimistic ${pessimistic}, ${regions} regions, ${fault.join(" ")}`;
    test(`${prefix}: counts from ${origin} the wait`, () =>
      run(async ({ cluster, connect }) => {
        const wire = new DirectWire();
        const [client, other] = [await connect({}, wire), await connect()];
        if (regions > 1) await splitAt(cluster, `${prefix}/b`);
        const txn = await client.begin({ pessimistic, ...WAYS[way] });
        await txn.insert(`${prefix}/a`, "short", TTL);
        await txn.put(`${prefix}/b`, "long".repeat(100), TTL);
        disturb(wire, other, fault);
        await txn.commit();
        for (const deliver of wire.late) await deliver();
        assert.is(await originOf(other, `${prefix}/a`), origin);
        await checkEqualExpiries(other, prefix);
      }));
  }
}

if (HAS_LINK) {
  check("1PC", 1, ["DirectPrewrite", "lost"]);
  check("1PC", 1, ["DirectPrewrite", "slow"]);
  check("1PC", 2, ["DirectPrewrite", "lost"]);
  test("a commit in one phase that arrives between two phases renews no expiry", () =>
    run(async ({ connect }) => {
      const wire = new DirectWire();
      const [client, other] = [await connect({}, wire), await connect()];
      wire.lost.add("DirectPrewrite");
      wire.before = async (command) => {
        if (command !== "Commit") return;
        await passSeconds(clock, other, 1);
        await wire.late.pop()?.();
      };
      await client.transaction(async (txn) => {
        await txn.put("between/a", "v", TTL);
        await txn.put("between/b", "v", TTL);
      });
      assert.equal(wire.late, []);
      await checkEqualExpiries(other, "between/");
    }));
}
check("2PC", 1, ["Prewrite", "slow"]);
check("2PC", 2, ["Prewrite", "lost"]);
check("2PC", 2, ["Prewrite", "unanswered"]);
check("2PC", 2, ["Commit", "lost"]);
// Others may have read what the first attempt has committed.
check("2PC", 2, ["Commit", "unanswered"], "before");

test("a Commit that arrives while the locks are renewed commits nothing", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const [client, other] = [await connect({}, wire), await connect()];
    disturb(wire, other, ["Commit", "lost"]);
    const { before } = wire;
    wire.before = async (command, request) => {
      if (command === "Prewrite") await wire.late.pop()?.();
      await before(command, request);
    };
    await client.transaction((txn) => txn.put("overtaken", "v", TTL), TWO_PHASES);
    assert.equal([wire.late, await originOf(other, "overtaken")], [[], "after"]);
  }));

test("a commit ends although each renewal is late", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    wire.answer("Prewrite", () => clock.advance(3000));
    await (await connect({}, wire)).transaction((txn) => txn.put("slow", "v", TTL), TWO_PHASES);
    assert.is(wire.sent("Prewrite"), 4);
  }));

test("a single call counts from after the wait of its read", () =>
  run(async ({ cluster, connect }) => {
    const [wire, other] = [new Wire(), await connect()];
    disturb(wire, other, ["Get", "lost"]);
    await withSingleCalls(
      cluster,
      {},
      ({ rpc }) => ({ rpc: wire.over(rpc), time: clock.clientTime }),
      async (calls) => {
        await calls.increment(utf8("counter"), plus(1, TTL), TTL);
        assert.is(await originOf(other, "counter"), "after");
      },
    );
  }));

test.run();
