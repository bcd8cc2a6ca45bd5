/** Timers keep delays that Node's own do not take; everything that waits in real time uses them. */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { DAY_MS, NULL_LOGGER } from "../../../../src/base/index.js";
import { realTimers, startInterval, startTimer, TIMER_MAX_MS } from "../../../../src/base/timers/index.js";
import { NODE_TIMERS } from "../../../../src/base/timers/real.js";
import { REAL_TIME } from "../../../../src/client/real_time.js";
import { GcLeader } from "../../../../src/node/gc_leader.js";
import type { PdGc } from "../../../../src/pd/index.js";

/** Node's timers in virtual time: a delay that they do not take is 1 ms, as in Node. */
class NodeTimers {
  nowMs = 0;
  private readonly due = new Map<object, { readonly atMs: number; readonly run: () => void }>();
  private readonly real = { setTimeout, clearTimeout };

  install(): void {
    const set = (run: () => void, delayMs: number): object => {
      const timer = { unref: () => timer };
      const isTaken = delayMs >= 1 && delayMs <= 2 ** 31 - 1;
      this.due.set(timer, { atMs: this.nowMs + (isTaken ? Math.trunc(delayMs) : 1), run });
      return timer;
    };
    const clear = (timer: object): void => void this.due.delete(timer);
    Object.assign(NODE_TIMERS, { setTimeout: set, clearTimeout: clear });
  }

  restore(): void {
    Object.assign(NODE_TIMERS, this.real);
  }

  /** Lets time pass; returns how many timers fired. */
  pass(ms: number): number {
    const untilMs = this.nowMs + ms;
    for (let fired = 0; ; fired++) {
      const [next] = [...this.due].sort(([, a], [, b]) => a.atMs - b.atMs);
      if (next === undefined || next[1].atMs > untilMs) {
        this.nowMs = untilMs;
        return fired;
      }
      this.nowMs = next[1].atMs;
      this.due.delete(next[0]);
      next[1].run();
    }
  }
}

const test = suite<{ node: NodeTimers }>("timers");
test.before.each((context) => {
  context.node = new NodeTimers();
  context.node.install();
});
test.after.each(({ node }) => node.restore());

const WAYS: Readonly<Record<string, (delayMs: number, callback: () => void) => () => void>> = {
  startTimer: (delayMs, callback) => {
    const timer = startTimer(callback, delayMs);
    return () => timer.stop();
  },
  "timers of a node": (delayMs, callback) => realTimers.after(delayMs, callback),
  "timers of a client": (delayMs, callback) => REAL_TIME.after(delayMs, callback),
  "sleep of a client": (delayMs, callback) => {
    const stop = new AbortController();
    REAL_TIME.sleep(delayMs, [stop.signal]).then(callback);
    return () => stop.abort();
  },
};

for (const [name, wait] of Object.entries(WAYS)) {
  test(`${name}: 1 s, 24.8 days, 30 days and a year take what they say`, async ({ node }) => {
    for (const delayMs of [1000, TIMER_MAX_MS, TIMER_MAX_MS + 1, 30 * DAY_MS, 365 * DAY_MS]) {
      let fired = 0;
      wait(delayMs, () => fired++);
      node.pass(delayMs - 1);
      await Promise.resolve();
      assert.is(fired, 0, `${delayMs} ms, too early`);
      node.pass(1);
      await Promise.resolve();
      assert.is(fired, 1, `${delayMs} ms, not in time`);
    }
  });

  test(`${name}: an infinite delay costs a timer in 24.8 days`, ({ node }) => {
    wait(Number.POSITIVE_INFINITY, () => assert.unreachable("it ended"));
    assert.is(node.pass(3650 * DAY_MS), Math.floor((3650 * DAY_MS) / TIMER_MAX_MS));
  });

  if (name === "sleep of a client") continue;
  test(`${name}: what is stopped in its second part does not happen`, ({ node }) => {
    const stop = wait(30 * DAY_MS, () => assert.unreachable("it was stopped"));
    node.pass(29 * DAY_MS);
    stop();
    stop();
    assert.is(node.pass(30 * DAY_MS), 0);
  });
}

test("an interval of 30 days comes twelve times a year, until it is stopped", ({ node }) => {
  let count = 0;
  const timer = startInterval(() => {
    count++;
    if (count === 14) timer.stop();
  }, 30 * DAY_MS);
  node.pass(365 * DAY_MS);
  assert.is(count, 12);
  node.pass(365 * DAY_MS);
  assert.is(count, 14);
});

test("gc.run-interval = 30d: no round in the first 29 days", async ({ node }) => {
  let rounds = 0;
  const options = { runIntervalMs: 30 * DAY_MS, lifeTimeMs: 1000, maxWaitMs: 0 };
  const leader = new GcLeader(options, { pd: {} as PdGc, logger: NULL_LOGGER } as never);
  leader.round = async () => {
    rounds++;
    return { kind: "nothing" };
  };
  leader.start();
  // The leader sets its next timer in a promise, so here it sees the first one a day late.
  for (let day = 1; day <= 31; day++) {
    node.pass(DAY_MS);
    await new Promise(setImmediate);
    if (day < 30) assert.is(rounds, 0);
  }
  assert.is(rounds, 1);
  void leader.stop();
});

test("a delay that is no number is refused", () => {
  assert.throws(() => startTimer(() => {}, Number.NaN), /a timer has a delay/);
});

test.run();
