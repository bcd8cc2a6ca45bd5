import { test } from "uvu";
import * as assert from "uvu/assert";
import { leaseTimeMs, SuspensionMeter } from "../../../src/base/index.js";
import { FakeClock } from "../../support/time/fake_clock.js";

test("lease time follows each step forward of the wall clock, and none back", () => {
  const clock = new FakeClock();
  const after = (stepMs: number): number => {
    clock.advance(100);
    clock.offsetMs += stepMs;
    return leaseTimeMs(clock);
  };
  assert.equal([0, 5000, -3_600_000, 0, 2000].map(after), [100, 5200, 5300, 5400, 7500]);
});

test("the rounding of the wall clock adds nothing, and short suspensions add up", () => {
  let [ms, sleptMs] = [0, 0];
  const meter = new SuspensionMeter({
    nowMs: () => Math.floor(ms + sleptMs),
    monotonicMs: () => ms,
  });
  for (; ms < 1000; ms += 0.37) assert.is(meter.read(), 0);
  for (; sleptMs < 1000; sleptMs += 2) meter.read();
  assert.ok(Math.abs(meter.read() - 1000) <= 6);
});

test.run();
