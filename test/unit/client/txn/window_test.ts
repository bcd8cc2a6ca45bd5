/** How many calls of a client run at once, and in which order the others follow. */
import { setImmediate as turn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { REAL_TIME } from "../../../../src/client/real_time.js";
import { Backoffer } from "../../../../src/client/region/backoff.js";
import { CallWindow, WINDOW_CALLS, WINDOW_PATIENCE_MS } from "../../../../src/client/txn/order/window.js";
import { rejection } from "../../../support/client/cluster.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

test("calls beyond the window wait in order and within a bound, and slow calls stop counting", async () => {
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  const time = { ...REAL_TIME, nowMs: () => clock.monotonicMs(), after: timers.after.bind(timers) };
  const window = new CallWindow(3, time);
  const ends = new Map<string | number, (it?: unknown) => void>();
  const call = (name: string | number, signal?: AbortSignal) => {
    const op = new Backoffer({ budgetMs: 0, timeoutMs: Infinity, signal }, time);
    return rejection(window.run(op, () => new Promise((end) => ends.set(name, end))));
  };
  const later = () => turn().then(() => [...ends.keys()].slice(WINDOW_CALLS));
  for (let i = 0; i < WINDOW_CALLS; i++) void call(i);
  const ending = new AbortController();
  const [aborted] = [call("a", ending.signal), call("b"), call("c")];
  assert.match(await call("d"), /TooManyPending/);
  ending.abort();
  assert.match(await aborted, /Aborted/);
  assert.equal(await later(), []);
  ends.get(7)?.();
  assert.equal(await later(), ["b"]);
  timers.advance(WINDOW_PATIENCE_MS);
  assert.equal(await later(), ["b", "c"]);
});

test("calls count with their weights, and one that has stopped counting frees no room when it ends", async () => {
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  const time = { ...REAL_TIME, nowMs: () => clock.monotonicMs(), after: timers.after.bind(timers) };
  const window = new CallWindow(10, time, 100);
  const ends: ((it?: unknown) => void)[] = [];
  for (const weight of [500, 60, 60, 30, 30, 30]) {
    const op = new Backoffer({ budgetMs: 0, timeoutMs: Infinity }, time);
    void window.run(op, () => new Promise((end) => ends.push(end)), weight);
  }
  const begun = () => turn().then(() => ends.length);
  assert.is(await begun(), 1);
  timers.advance(WINDOW_PATIENCE_MS);
  assert.is(await begun(), 3);
  ends[0]?.();
  assert.is(await begun(), 3);
  ends[1]?.();
  assert.is(await begun(), 5);
  ends[2]?.();
  assert.is(await begun(), 6);
});

test.run();
