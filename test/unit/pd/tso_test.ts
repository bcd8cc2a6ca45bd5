/** Timestamps under clock jumps, crashes, slow saves and overload: all unique, all larger. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOUR_MS, MINUTE_MS } from "../../../src/base/index.js";
import {
  PhysicalClock,
  TSO_SAVE_INTERVAL_MS,
  TsoAllocator,
  type TsoEffects,
  timestampToU64,
} from "../../../src/pd/tso/index.js";

const START_MS = 1_700_000_000_000;

/** Drives an allocator: persists windows when told to, and checks every timestamp given. */
class Driver {
  persistedMs = 0;
  wallMs = START_MS;
  monotonicMs = 0;
  largest = 0n;
  given = 0;
  readonly refused: string[] = [];
  private pendingSave: number | undefined;
  private note: { usedMs: number; endMs: number } | undefined;
  private physical: PhysicalClock;
  private allocator: TsoAllocator<number>;
  private tokenNext = 0;
  private tokenAnswered = -1;
  private readonly pendingMax: number;
  private readonly counts = new Map<number, number>();
  private readonly arrivalsMs = new Map<number, number>();

  constructor(pendingMax = 100) {
    this.pendingMax = pendingMax;
    this.physical = new PhysicalClock(0, 0);
    this.allocator = this.make();
    this.absorb(this.allocator.start(this.nowMs));
  }

  /** Time passes on both clocks. */
  pass(ms: number): void {
    this.wallMs += ms;
    this.monotonicMs += ms;
  }

  get nowMs(): number {
    return this.physical.now(this.wallMs, this.monotonicMs);
  }

  /** Returns the physical part of a new timestamp, after ticks and saves as PD makes them. */
  runFor(ms: number): number {
    for (let left = ms; left > 0; left -= 50) {
      this.pass(Math.min(left, 50));
      this.tick();
      this.save();
    }
    this.request(1);
    return Number(this.largest >> 18n);
  }

  request(count: number, isExact = true): void {
    const token = this.tokenNext++;
    this.counts.set(token, count);
    this.arrivalsMs.set(token, isExact ? Math.floor(this.nowMs) : 0);
    this.absorb(this.allocator.request(token, count, this.nowMs, isExact ? this.nowMs : 0));
  }

  tick(): void {
    this.absorb(this.allocator.tick(this.nowMs));
  }

  save(): void {
    if (this.pendingSave === undefined) return;
    this.persistedMs = this.pendingSave;
    this.pendingSave = undefined;
    this.absorb(this.allocator.saved(this.persistedMs, this.nowMs));
  }

  /** A save in flight may or may not have reached the disk. */
  crash(saveReachedDisk: boolean): void {
    if (saveReachedDisk && this.pendingSave !== undefined) this.persistedMs = this.pendingSave;
    this.pendingSave = undefined;
    this.tokenAnswered = this.tokenNext - 1;
    const usedMs = this.note?.endMs === this.persistedMs ? this.note.usedMs : this.persistedMs;
    this.allocator = this.make(usedMs);
    this.absorb(this.allocator.start(this.nowMs, this.wallMs, usedMs));
  }

  /** A clean stop, and a start. */
  restart(): void {
    const usedMs = this.allocator.close(this.nowMs);
    this.save();
    if (usedMs < this.persistedMs) this.note = { usedMs, endMs: this.persistedMs };
    this.crash(false);
  }

  private make(usedMs = 0): TsoAllocator<number> {
    const options = { pendingMax: this.pendingMax, saveIntervalMs: TSO_SAVE_INTERVAL_MS };
    this.physical = new PhysicalClock(usedMs, this.monotonicMs);
    return new TsoAllocator(this.persistedMs, options);
  }

  private absorb(effects: TsoEffects<number>): void {
    for (const { token, answer } of effects.answers) {
      if (answer.kind === "refused") {
        this.refused.push(answer.message);
        continue;
      }
      assert.ok(token > this.tokenAnswered, "answers come in order");
      this.tokenAnswered = token;
      const { physical, logical } = answer.timestamp;
      const count = this.counts.get(token) as number;
      assert.ok(logical < 1 << 18, "logical fits 18 bits");
      assert.ok(logical - count >= 0, "the block lies in one millisecond");
      assert.ok(physical < this.persistedMs, "given only below the persisted window");
      assert.ok(physical >= (this.arrivalsMs.get(token) as number), "not older than its request");
      const last = timestampToU64(answer.timestamp);
      const first = last - BigInt(count - 1);
      assert.ok(first > this.largest, `block ${first}..${last} is above ${this.largest}`);
      this.largest = last;
      this.given += count;
    }
    if (effects.save !== undefined) {
      assert.is(this.pendingSave, undefined, "one save at a time");
      this.pendingSave = effects.save;
    }
  }
}

type StepKind = "request" | "tick" | "pass" | "save" | "jump" | "crash" | "restart";
function step(weight: number, kind: StepKind, min: number, max: number) {
  return { weight, arbitrary: fc.record({ kind: fc.constant(kind), n: fc.integer({ min, max }) }) };
}
const arbitraryStep = fc.oneof(
  step(8, "request", 1, 262_143),
  step(8, "request", 1, 200),
  step(6, "tick", 0, 60),
  step(1, "pass", 0, 6000),
  step(4, "pass", 0, 2),
  step(4, "save", 0, 0),
  step(1, "jump", -HOUR_MS, HOUR_MS),
  step(1, "crash", 0, 1),
  step(1, "restart", 0, 0),
);

function perform(driver: Driver, kind: StepKind, n: number): void {
  if (kind === "tick" || kind === "pass") driver.pass(n);
  if (kind === "request") driver.request(n, n % 2 === 0);
  else if (kind === "jump") driver.wallMs += n;
  else if (kind === "crash") driver.crash(n === 1);
  else if (kind !== "pass") driver[kind]();
}

test("property: crashes and restarts do not add up, even under a clock that was set back", async () => {
  const run = fc.record({ ms: fc.oneof(fc.nat(200), fc.nat(20_000)), isClean: fc.boolean() });
  const runs = fc.array(run, { minLength: 30, maxLength: 60 });
  const property = fc.property(runs, fc.constantFrom(0, HOUR_MS), (all, backMs) => {
    const driver = new Driver();
    driver.wallMs -= backMs;
    for (const { isClean, ms } of all) {
      driver.save();
      const aheadMs = driver.runFor(ms) - driver.wallMs - backMs;
      assert.ok(aheadMs <= TSO_SAVE_INTERVAL_MS, `${aheadMs} ms ahead`);
      // No process starts sooner.
      driver.pass(60);
      if (isClean) driver.restart();
      else driver.crash(true);
    }
  });
  await fc.assert(property, { numRuns: 30 });
});

test("windows regain their width within a minute, however far timestamps are ahead", () => {
  const driver = new Driver();
  driver.wallMs -= HOUR_MS;
  driver.crash(true);
  driver.runFor(MINUTE_MS);
  const endMs = driver.persistedMs;
  while (driver.persistedMs === endMs) driver.runFor(50);
  near(driver.persistedMs - driver.nowMs, TSO_SAVE_INTERVAL_MS, 50, "width");
});

test("property: unique and increasing over crashes, clock jumps and slow saves", async () => {
  let given = 0;
  await fc.assert(
    fc.property(fc.array(arbitraryStep, { maxLength: 200 }), (steps) => {
      const driver = new Driver();
      for (const { kind, n } of steps) perform(driver, kind, n);
      given += driver.given;
    }),
    { numRuns: 300 },
  );
  assert.ok(given > 1_000_000, `the property saw ${given} timestamps`);
});

test("after a rest the first timestamp is that of the clock", () => {
  const driver = new Driver();
  driver.save();
  driver.pass(TSO_SAVE_INTERVAL_MS / 2);
  driver.request(1);
  assert.is(Number(driver.largest >> 18n), START_MS + TSO_SAVE_INTERVAL_MS / 2);
});

test("if the clock left the window during a rest, a request waits for the next window", () => {
  const driver = new Driver();
  driver.save();
  driver.wallMs += HOUR_MS;
  driver.request(1);
  assert.is(driver.given, 0);
  driver.save();
  assert.is(Number(driver.largest >> 18n), START_MS + HOUR_MS);
});

test("each request gets its millisecond, and none waits for a window that is saved within a fifth of its time", () => {
  const driver = new Driver();
  driver.save();
  for (let ms = 1; ms <= 3 * TSO_SAVE_INTERVAL_MS; ms++) {
    driver.pass(1);
    driver.request(1);
    assert.is(Number(driver.largest >> 18n), START_MS + ms);
    if (ms % (TSO_SAVE_INTERVAL_MS / 5) === 0) driver.save();
  }
});

test("a request moves the time only if that is older than it allows", () => {
  const driver = new Driver();
  driver.save();
  driver.pass(49);
  driver.request(1, false);
  assert.is(Number(driver.largest >> 18n), START_MS);
});

test("the time follows a tick that is longer than the window, once the next window is saved", () => {
  const driver = new Driver();
  driver.save();
  driver.pass(2 * TSO_SAVE_INTERVAL_MS);
  driver.tick();
  driver.save();
  driver.request(1, false);
  assert.is(Number(driver.largest >> 18n), START_MS + 2 * TSO_SAVE_INTERVAL_MS);
});

test("a request is served although each save takes longer than its window", () => {
  const driver = new Driver();
  driver.save();
  driver.pass(2 * TSO_SAVE_INTERVAL_MS);
  driver.request(1);
  driver.pass(2 * TSO_SAVE_INTERVAL_MS);
  driver.save();
  assert.is(driver.given, 1);
});

test("nothing is given before the first window is saved", () => {
  const driver = new Driver();
  driver.request(1);
  assert.is(driver.given, 0);
  driver.save();
  assert.is(driver.given, 1);
  assert.is(driver.persistedMs, START_MS + TSO_SAVE_INTERVAL_MS);
});

test("262,143 in one millisecond of the clock, then waiting until it moves", () => {
  const driver = new Driver();
  driver.save();
  driver.request(262_143);
  assert.is(driver.given, 262_143);
  driver.request(1);
  assert.is(driver.given, 262_143, "the millisecond is used up");
  driver.pass(1);
  driver.request(1);
  assert.is(driver.given, 262_145, "the next millisecond serves both, in order");
});

test("physical time does not run ahead of the clock under overload, but for one step a tick", () => {
  const driver = new Driver(10_000);
  driver.save();
  for (let i = 0; i < 1000; i++) driver.request(200_000);
  assert.is(driver.given, 200_000, "the clock stands still");
  driver.tick();
  assert.is(driver.given, 400_000, "half used: a tick may step once");
});

function near(actual: number, expected: number, toleranceMs: number, what: string): void {
  assert.ok(Math.abs(actual - expected) <= toleranceMs, `${what}: ${actual - expected} ms off`);
}

test("the clock is set back: physical time goes on, a tenth slower until both meet", () => {
  const driver = new Driver();
  driver.save();
  const before = driver.runFor(1000);
  driver.wallMs -= MINUTE_MS;
  near(driver.runFor(10_000), before + 9000, 60, "after 10 s");
  near(driver.runFor(290_000), before + 270_000, 60, "after 5 minutes");
  near(driver.runFor(301_000), driver.wallMs, 2, "after 10 minutes they have met");
  near(driver.runFor(10_000), driver.wallMs, 2, "and stay together");
});

test("a restart under a clock that was set back begins above the saved window and goes on", () => {
  const driver = new Driver();
  driver.save();
  driver.runFor(1000);
  driver.wallMs -= HOUR_MS;
  for (let restart = 0; restart < 3; restart++) {
    const savedMs = driver.persistedMs;
    driver.crash(false);
    driver.save();
    near(driver.runFor(1), savedMs + 1, 1, `restart ${restart}`);
    near(driver.runFor(10_000), savedMs + 9000, 60, `10 s after restart ${restart}`);
  }
});

test("a clock that is set forward is followed at once, and not back", () => {
  const driver = new Driver();
  driver.save();
  const before = driver.runFor(1000);
  driver.wallMs += HOUR_MS;
  near(driver.runFor(50), before + HOUR_MS + 50, 2, "forward");
  driver.wallMs -= HOUR_MS;
  near(driver.runFor(10_000), before + HOUR_MS + 9050, 60, "10 s after it was set right");
});

test("a suspended machine: the wall clock goes on alone, and timestamps with it", () => {
  const driver = new Driver();
  driver.save();
  const before = driver.runFor(1000);
  driver.wallMs += 8 * HOUR_MS;
  near(driver.runFor(50), before + 8 * HOUR_MS + 50, 2, "after a night");
});

test("a request waits for a save, however many ticks that takes", () => {
  const driver = new Driver(1);
  driver.request(1);
  for (let i = 0; i < 100; i++) driver.tick();
  driver.save();
  assert.equal(driver.refused, []);
  assert.is(driver.given, 1);
});

test("bad counts and a full queue are refused", () => {
  const driver = new Driver(2);
  driver.request(0);
  driver.request(262_144);
  driver.request(4_294_967_295);
  assert.equal(driver.refused, [
    "generate timestamp failed, tso count should be positive",
    "generate timestamp failed, tso count 262144 exceeds 262143",
    "generate timestamp failed, tso count 4294967295 exceeds 262143",
  ]);
  for (let i = 0; i < 3; i++) driver.request(1);
  assert.is(driver.refused.at(-1), "generate timestamp failed, too many timestamp requests wait");
});

test("timestampToU64 is physical << 18 | logical beyond 2^53", () => {
  const expected = 1_700_000_000_000n * 262_144n + 262_143n;
  assert.is(timestampToU64({ physical: START_MS, logical: 262_143 }), expected);
});

test.run();
