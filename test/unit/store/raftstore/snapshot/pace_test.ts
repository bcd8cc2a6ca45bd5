/** The rate of snapshots, on virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../../src/base/index.js";
import { SnapshotPace } from "../../../../../src/store/raftstore/snapshot/pace.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";
import { testScheduler } from "../../../../support/time/scheduler.js";

/** Returns the virtual seconds that 500 chunks of 1 MiB take, of which the first `busyChunks` each meet a request. */
function secondsOfCopy(bytesPerSecond: number, busyChunks: number): number {
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  const scheduler = testScheduler(timers, clock);
  const pace = new SnapshotPace(bytesPerSecond, { clock, timers, scheduler });
  const startMs = clock.monotonicMs();
  for (let chunk = 0; chunk < 500; chunk++) {
    if (chunk < busyChunks) scheduler.onRequest();
    let isSent = false;
    const send = (): void => {
      pace.spend(MIB);
      isSent = true;
    };
    scheduler.schedule("snapshot_send", send, pace.waitMs);
    while (!isSent) timers.advance(1);
  }
  return Math.round((clock.monotonicMs() - startMs) / 500) / 2;
}

test("by default a store that serves requests copies 100 MiB a second", () => {
  assert.is(secondsOfCopy(0, 500), 5);
});

test("the default limit ends a second after the last request", () => {
  assert.is(secondsOfCopy(0, 0), 0.5, "a millisecond for each chunk");
  assert.is(secondsOfCopy(0, 1), 1.5);
});

test("a configured limit also holds for an idle store", () => {
  assert.is(secondsOfCopy(50 * MIB, 0), 10);
});

test.run();
