/** Ticks are at least one interval apart, whatever the timers do: leases rely on it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Ticker } from "../../../../src/store/raftstore/store/ticker.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

const INTERVAL_MS = 100;

/** Clock and timers advance apart, so that a timer can be early or late. */
function started() {
  const [clock, timers] = [new FakeClock(), new FakeTimers()];
  const startMs = clock.monotonicMs();
  const ticksMs: number[] = [];
  const onTick = () => void ticksMs.push(clock.monotonicMs() - startMs);
  const ticker = new Ticker(INTERVAL_MS, { clock, timers }, onTick);
  ticker.start();
  const pass = (clockMs: number, timersMs = clockMs) => {
    clock.advance(clockMs);
    timers.advance(timersMs);
  };
  return { pass, ticker, ticksMs };
}

test("a timer that fires early does not tick", () => {
  const { pass, ticksMs } = started();
  pass(INTERVAL_MS - 0.5, INTERVAL_MS);
  assert.equal(ticksMs, []);
  pass(1);
  assert.equal(ticksMs, [INTERVAL_MS + 0.5]);
});

test("missed ticks are not made up for, and the pause is reported once", () => {
  const { pass, ticker, ticksMs } = started();
  pass(5 * INTERVAL_MS);
  pass(INTERVAL_MS);
  assert.equal(ticksMs, [5 * INTERVAL_MS, 6 * INTERVAL_MS]);
  assert.equal([ticker.takeLongestMs(), ticker.takeLongestMs()], [5 * INTERVAL_MS, 0]);
});

test("a ticker that is stopped does not tick", () => {
  const { pass, ticker, ticksMs } = started();
  ticker.stop();
  pass(2 * INTERVAL_MS);
  assert.equal(ticksMs, []);
});

test.run();
