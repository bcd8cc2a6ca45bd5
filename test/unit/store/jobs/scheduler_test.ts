/** The scheduler on a loop of virtual time, where requests and steps cost what the test says. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type ColdReads, Miss } from "../../../../src/engine/index.js";
import { PromMetrics } from "../../../../src/node/metrics/registry.js";
import { type JobName, JobScheduler, type Portion } from "../../../../src/store/jobs/index.js";
import { LogLines } from "../../../support/log_lines.js";
import { MetricsPage } from "../../../support/metrics/page.js";
import { FakeClock } from "../../../support/time/fake_clock.js";

class Loop {
  readonly clock = new FakeClock();
  readonly logger = new LogLines();
  readonly metrics = new PromMetrics();
  readonly waiting = new Map<() => void, number>();
  readonly scheduler = new JobScheduler({
    clock: this.clock,
    logger: this.logger,
    metrics: this.metrics,
    timers: this,
  });

  after(delayMs: number, callback: () => void): () => void {
    this.waiting.set(callback, this.clock.monotonicMs() + delayMs);
    return () => this.waiting.delete(callback);
  }

  /** Runs a turn that begins with so much time of requests. Returns the time that jobs took in it. */
  turn(requestsMs = 0): number {
    if (requestsMs > 0) this.scheduler.onRequest();
    this.clock.advance(Math.max(requestsMs, 0.01));
    const startMs = this.clock.monotonicMs();
    for (const [callback, atMs] of [...this.waiting]) {
      if (atMs <= startMs && this.waiting.delete(callback)) callback();
    }
    return this.clock.monotonicMs() - startMs;
  }

  /** Returns the jobs' share of a second, and their longest slice, after they have found their pace. */
  measure(requestsMs: number): { readonly share: number; readonly longestMs: number } {
    const second = (): number[] => {
      const slices = [];
      for (const endMs = this.clock.monotonicMs() + 1000; this.clock.monotonicMs() < endMs;)
        slices.push(this.turn(requestsMs));
      return slices;
    };
    second();
    const slices = second();
    return { share: slices.reduce((sum, ms) => sum + ms) / 1000, longestMs: Math.max(...slices) };
  }

  start(job: JobName, itemMs: number, left = Number.POSITIVE_INFINITY): { left: number } {
    const state = { left };
    const step = ({ items }: Portion): void => {
      this.clock.advance(items * itemMs);
      state.left -= items;
      if (state.left > 0) this.scheduler.schedule(job, step);
    };
    this.scheduler.schedule(job, step);
    return state;
  }
}

for (const itemMs of [0.0002, 0.002, 0.015]) {
  test(`jobs at ${itemMs} ms an entry take an idle loop, and a quarter of a busy one in short slices`, () => {
    const loop = new Loop();
    for (const job of ["gc", "split_check", "snapshot_send"] as const) loop.start(job, itemMs);
    const busy = loop.measure(0.1);
    assert.ok(busy.share > 0.15 && busy.share < 0.3 && busy.longestMs < 0.6, JSON.stringify(busy));
    const idle = loop.measure(0);
    assert.ok(idle.share > 0.95 && idle.longestMs < 2.1, JSON.stringify(idle));
  });
}

test("jobs keep their share when requests fill long turns", () => {
  for (const requestsMs of [1, 5, 20]) {
    const loop = new Loop();
    loop.start("gc", 0.01);
    const { share } = loop.measure(requestsMs);
    assert.ok(share > 0.15 && share < 0.3, `${share} beside turns of ${requestsMs} ms`);
  }
});

test("a job ends beside endless requests, long reads and other jobs", () => {
  const loop = new Loop();
  loop.start("long_read", 0.01);
  loop.start("gc", 1);
  const check = loop.start("split_check", 0.001, 20_000);
  for (let turn = 0; turn < 1000; turn++) loop.turn(100);
  assert.ok(check.left <= 0, `${check.left} entries are left`);
});

test("without a step nothing wakes the loop, and a cancelled step does not run", () => {
  const loop = new Loop();
  loop.start("gc", 0.01, 1000);
  loop.start("long_read", 0.01, 1000);
  for (const delayMs of [0, 5]) loop.scheduler.schedule("gc", () => assert.unreachable(), delayMs)();
  loop.measure(0.1);
  assert.is(loop.waiting.size, 0);
});

test("metrics and the log name the job behind a long turn", async () => {
  const loop = new Loop();
  loop.start("gc", 0.001, 1000);
  for (let i = 0; i < 3; i++) loop.scheduler.schedule("split_check", () => loop.clock.advance(80));
  loop.measure(1);
  assert.equal(loop.logger.lines, [
    { level: "info", message: "long turn", fields: { job: "split_check", takes_ms: 80 } },
  ]);
  const page = new MetricsPage(await loop.metrics.scrape());
  assert.is(page.get('rutile_long_turns_total{type="split_check"}'), 3);
  assert.ok(page.get('rutile_job_step_duration_seconds_count{type="gc"}') > 0);
});

for (const [fate, expected] of [
  ["fetched", ["read", "other", "read", "use"]],
  ["cancelled", ["read", "other"]],
  ["damaged", ["read", "other", "fail"]],
] as const) {
  test(`a read that misses memory lets other jobs run, and is then ${fate}`, async () => {
    const loop = new Loop();
    const log: string[] = [];
    const misses = [new Miss(() => (fate === "damaged" ? Promise.reject(new Error(fate)) : Promise.resolve()))];
    const attempt: ColdReads["attempt"] = (read) => {
      const found = read();
      return misses.pop() ?? found;
    };
    const note = (what: string) => (): void => void log.push(what);
    const step = {
      snapshot: { cold: { attempt } as ColdReads },
      read: note("read"),
      use: note("use"),
    };
    const cancel = loop.scheduler.scheduleRead("gc", step, note("fail"));
    loop.scheduler.schedule("backup", note("other"));
    loop.turn();
    if (fate === "cancelled") cancel();
    await nextTurn();
    loop.turn();
    assert.equal(log, expected);
  });
}

test.run();
