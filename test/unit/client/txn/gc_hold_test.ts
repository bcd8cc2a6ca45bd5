/** One barrier at PD for all that a client reads: when it is set, moved, renewed, removed, refused. */

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, LOGICAL_BITS, NULL_LOGGER, ok } from "../../../../src/base/index.js";
import type { ClientTime, PdPort } from "../../../../src/client/ports.js";
import { GcTooEarlyError } from "../../../../src/client/txn/errors.js";
import { GcHold, HOLD_AFTER_MS } from "../../../../src/client/txn/gc_hold.js";
import { TS_MAX } from "../../../../src/format/codec/index.js";
import type { PdReply } from "../../../../src/format/region/index.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

setFlagsFromString("--expose-gc");
const MAX_MS = 3_600_000;
const ts = (ms: number): bigint => BigInt(ms) << LOGICAL_BITS;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

class Parts {
  readonly clock = new FakeClock();
  readonly timers = new FakeTimers(this.clock);
  /** "ttl timestamp" of each call. */
  readonly calls: string[] = [];
  /** Where GC is. */
  safePoint = 0n;
  isDown = false;
  readonly ids = new Set<string>();
  readonly hold: GcHold;

  constructor() {
    const updateServiceGcSafePoint = async (id: string, ttlSeconds: number, at: bigint): Promise<PdReply<bigint>> => {
      this.ids.add(id);
      this.calls.push(`${ttlSeconds} ${at >> 18n}`);
      return this.isDown ? err({ kind: "unavailable", message: "no" }) : ok(this.safePoint);
    };
    const time: Partial<ClientTime> = {
      nowMs: () => this.clock.monotonicMs(),
      after: (ms, callback) => this.timers.after(ms, callback),
      sleep: () => new Promise(() => {}),
    };
    const pd: Partial<PdPort> = { updateServiceGcSafePoint };
    this.hold = new GcHold(MAX_MS, {
      pd: pd as PdPort,
      time: time as ClientTime,
      log: NULL_LOGGER,
    });
    this.hold.onTimestamp(ts(100_000));
  }

  /** Returns what PD was asked meanwhile. */
  async pass(ms: number): Promise<string[]> {
    const from = this.calls.length;
    for (let left = ms; left > 0; left -= HOLD_AFTER_MS) {
      this.timers.advance(Math.min(left, HOLD_AFTER_MS));
      for (let i = 0; i < 4; i++) await turn();
    }
    return this.calls.slice(from);
  }
}

test("short transactions cost PD nothing; a long one is held, renewed, and let go", async () => {
  const parts = new Parts();
  const owner = {};
  for (let i = 0; i < 10; i++) {
    const letGo = parts.hold.add(owner, ts(100_000 + i));
    assert.equal(await parts.pass(500), []);
    letGo();
  }
  const letGo = parts.hold.add(owner, ts(101_000));
  const later = parts.hold.add(owner, ts(102_000));
  assert.equal(await parts.pass(4000), ["60 101000"]);
  assert.equal(await parts.pass(40_000), ["60 101000", "60 101000"]);
  letGo();
  assert.equal(await parts.pass(20_000), ["60 102000"], "it follows at the next renewal");
  later();
  assert.equal(await parts.pass(4000), ["0 0"]);
  assert.equal(await parts.pass(100_000), []);
  assert.is(parts.ids.size, 1);
});

test("an old snapshot is held before it is read, or refused", async () => {
  const parts = new Parts();
  await parts.hold.addOld({}, ts(99_500));
  assert.equal(parts.calls, [], "a fresh one is as any other");
  parts.clock.advance(HOLD_AFTER_MS);
  await parts.hold.addOld({}, ts(99_500));
  assert.equal(parts.calls.splice(0), ["60 99500"], "it has become old meanwhile");
  await parts.hold.addOld({}, ts(50_000));
  assert.equal(parts.calls, ["60 50000"]);
  await parts.hold.addOld({}, ts(60_000));
  assert.equal(parts.calls, ["60 50000"], "the barrier covers it");
  parts.safePoint = ts(40_000);
  try {
    await parts.hold.addOld({}, ts(30_000));
    assert.unreachable("GC has passed it");
  } catch (error) {
    assert.instance(error, GcTooEarlyError);
    assert.is((error as GcTooEarlyError).gcSafePoint, ts(40_000));
  }
  assert.throws(() => parts.hold.check(ts(39_999)), /GC has reached/);
  parts.hold.check(ts(40_000));
  parts.hold.check(0n);
  await parts.hold.addOld({}, TS_MAX);
  await parts.hold.addOld({}, 0n);
});

test("nobody holds GC back for longer than allowed, and no PD that is down stops a reader", async () => {
  const parts = new Parts();
  parts.hold.add(parts, ts(100_000));
  parts.isDown = true;
  await parts.hold.addOld(parts, ts(50_000));
  parts.isDown = false;
  assert.is((await parts.pass(HOLD_AFTER_MS))[0], "60 50000");
  const held = await parts.pass(MAX_MS - 2 * HOLD_AFTER_MS);
  assert.ok(held.every((call) => call.startsWith("60 ")));
  const last = await parts.pass(3 * HOLD_AFTER_MS);
  assert.is(last.at(-1), "0 0");
});

test("a snapshot that nobody can use any more lets GC go on", async () => {
  const parts = new Parts();
  const collectGarbage = runInNewContext("gc") as () => void;
  let snapshot: object | undefined = {};
  parts.hold.add(snapshot, ts(100_000));
  assert.equal(await parts.pass(2 * HOLD_AFTER_MS), ["60 100000"]);
  collectGarbage();
  assert.equal(await parts.pass(2 * HOLD_AFTER_MS), [], `${typeof snapshot}: in use`);
  snapshot = undefined;
  await turn();
  collectGarbage();
  assert.equal(await parts.pass(2 * HOLD_AFTER_MS), ["0 0"]);
});

test("close removes the barrier, once, and what comes later sets none", async () => {
  const parts = new Parts();
  parts.hold.add(parts, ts(100_000));
  await parts.pass(2 * HOLD_AFTER_MS);
  await parts.hold.close();
  assert.equal(parts.calls, ["60 100000", "0 0"]);
  await parts.hold.close();
  parts.hold.add(parts, ts(100_001));
  assert.equal(await parts.pass(60_000), []);
});

test.run();
