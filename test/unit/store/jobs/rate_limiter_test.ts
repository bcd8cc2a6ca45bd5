/** The rate that streams share. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type JobScheduler, RateLimiter } from "../../../../src/store/jobs/index.js";
import { SimLoop } from "../../../sim/machine/loop.js";
import { testScheduler } from "../../../support/time/scheduler.js";

interface Throttle {
  readonly rate: RateLimiter;
  readonly scheduler: JobScheduler;
}

function throttle(bytesPerSecond: number): { readonly loop: SimLoop; readonly limit: Throttle } {
  const loop = new SimLoop();
  const clock = {
    nowMs: () => 0,
    monotonicMs: () => loop.nowUs / 1000,
    turnMs: () => loop.nowUs / 1000,
  };
  const timers = {
    after: (delayMs: number, callback: () => void) => {
      const event = loop.after(delayMs * 1000, callback);
      return () => event.cancel();
    },
  };
  return {
    loop,
    limit: {
      rate: new RateLimiter(bytesPerSecond, { clock, timers }),
      scheduler: testScheduler(timers, clock),
    },
  };
}

/** Sends `chunks` chunks of `bytes`; counts the turns in `log`. */
function stream(limit: Throttle, name: string, chunks: number, bytes: number, log: string[]): void {
  if (chunks === 0) return;
  limit.scheduler.schedule(
    "snapshot_send",
    () => {
      limit.rate.spend(bytes);
      log.push(name);
      stream(limit, name, chunks - 1, bytes, log);
    },
    limit.rate.waitMs,
  );
}

test("streams share the rate and take turns", async () => {
  const { loop, limit } = throttle(1_000_000);
  const log: string[] = [];
  for (const name of ["a", "b", "c"]) stream(limit, name, 100, 10_000, log);
  await loop.run(60_000_000, () => {
    if (log.length === 300) loop.stop();
  });
  assert.is(log.length, 300);
  const seconds = loop.nowUs / 1e6;
  assert.ok(seconds > 2.7 && seconds < 3.1, `3 MB at 1 MB/s took ${seconds} s`);
  assert.is(log.slice(0, 9).join(""), "abcabcabc");
  assert.is(log.slice(-9).join(""), "abcabcabc");
});

test("without a limit, streams still take turns and leave the loop its own", async () => {
  const { loop, limit } = throttle(0);
  const log: string[] = [];
  for (const name of ["a", "b"]) stream(limit, name, 50, 1_000_000, log);
  let turns = 0;
  await loop.run(1_000_000, () => turns++);
  assert.is(log.join(""), "ab".repeat(50));
  assert.is(turns, 25);
});

test("a pause does not save up for a burst", async () => {
  const { loop, limit } = throttle(1_000_000);
  await loop.run(60_000_000, () => {});
  const log: string[] = [];
  stream(limit, "a", 100, 10_000, log);
  await loop.run(60_050_000, () => {});
  assert.ok(log.length >= 10 && log.length <= 17, `${log.length} chunks in 50 ms`);
});

test("a chunk above the whole rate goes, and is paid for", async () => {
  const { loop, limit } = throttle(1000);
  const log: string[] = [];
  stream(limit, "a", 3, 5000, log);
  await loop.run(4_000_000, () => {});
  assert.is(log.length, 1);
  await loop.run(11_000_000, () => {});
  assert.is(log.length, 3);
});

test.run();
