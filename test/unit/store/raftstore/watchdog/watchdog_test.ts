/** The disk's watchdog with default settings, on a disk and a clock that the test moves. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, NULL_LOGGER } from "../../../../../src/base/index.js";
import { type Engine, NO_PRESSURE } from "../../../../../src/engine/index.js";
import { RAFTSTORE_DEFAULTS } from "../../../../../src/store/raftstore/index.js";
import { DiskWatchdog } from "../../../../../src/store/raftstore/watchdog/watchdog.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";

const TURN_MS = 5;

class Rig {
  probeMs = 0;
  writeMs = 0;
  probes = 0;
  hasNeighbours = true;
  areOthersWell = true;
  pressure = NO_PRESSURE;
  /** Each change of `isStalled`. */
  readonly stalls: boolean[] = [];
  readonly clock = new FakeClock();
  readonly timers = new FakeTimers(this.clock);
  readonly watchdog: DiskWatchdog;
  private ranMs = 0;
  private readonly open = new Set<{ isDue(): boolean; end(): void }>();

  constructor(options: { readonly inspectIntervalMs?: number } = {}) {
    const engine = {
      stats: () => ({ writes: 0, pressure: this.pressure }),
      probeDisk: () => {
        this.probes++;
        return new Promise<void>((end) => this.begin("probeMs", end));
      },
    } as Engine;
    this.watchdog = new DiskWatchdog(
      { ...RAFTSTORE_DEFAULTS, ...options },
      {
        port: { engine, write: (_bytes, _sync, end) => this.begin("writeMs", end) },
        clock: this.clock,
        timers: this.timers,
        logger: NULL_LOGGER,
        hasNeighbours: () => this.hasNeighbours,
        isLeftOut: () => this.areOthersWell,
      },
    );
    this.watchdog.watch(() => {
      const { isStalled } = this.watchdog;
      if (isStalled !== (this.stalls.at(-1) ?? false)) this.stalls.push(isStalled);
    });
    this.watchdog.tick();
  }

  write(): void {
    this.watchdog.port.write(EMPTY_BYTES, true, () => {});
  }

  /** Runs for `ms`. Before each turn, the process stands still for `pauseMs`. */
  async run(ms: number, pauseMs = 0): Promise<void> {
    for (let left = ms; left > 0; left -= TURN_MS) {
      this.clock.advance(pauseMs);
      this.timers.advance(TURN_MS);
      this.ranMs += TURN_MS;
      if (this.ranMs % 1000 === 0) this.watchdog.tick();
      for (const each of this.open) if (each.isDue() && this.open.delete(each)) each.end();
      await Promise.resolve();
    }
  }

  private begin(length: "probeMs" | "writeMs", end: () => void): void {
    const beganMs = this.ranMs;
    this.open.add({ isDue: () => this.ranMs - beganMs >= this[length], end });
  }
}

test("a disk that is well costs a probe a second and no timer; nothing without neighbours", async () => {
  for (const hasNeighbours of [true, false]) {
    const rig = Object.assign(new Rig(), { hasNeighbours, writeMs: 400 });
    for (let i = 0; i < 20; i++) {
      rig.write();
      await rig.run(300);
    }
    assert.equal([rig.probes, rig.timers.fired], [hasNeighbours ? 6 : 0, 0]);
  }
});

test("an idle store notices a hung disk, is left out unless all hang, and comes back", async () => {
  const rig = Object.assign(new Rig(), { probeMs: Infinity, areOthersWell: false });
  await rig.run(3900);
  assert.equal(rig.stalls, []);
  await rig.run(200);
  assert.equal([rig.stalls, rig.watchdog.isLeftOut], [[true], false]);
  rig.areOthersWell = true;
  await rig.run(50);
  assert.ok(rig.watchdog.isLeftOut);
  rig.probeMs = 0;
  await rig.run(50);
  assert.equal([rig.stalls, rig.watchdog.isLeftOut], [[true, false], false]);
});

test("a store without neighbours notices when a write hangs, and rests again", async () => {
  const rig = Object.assign(new Rig(), {
    probeMs: Infinity,
    writeMs: Infinity,
    hasNeighbours: false,
  });
  rig.write();
  await rig.run(4100);
  await Object.assign(rig, { probeMs: 0, writeMs: 0 }).run(9000);
  assert.equal([rig.stalls, rig.probes], [[true, false], 1]);
});

test("pauses of the process are neither a stall nor slowness", async () => {
  const rig = Object.assign(new Rig(), { probeMs: 30 });
  await rig.run(40_000, 10_000);
  assert.equal([rig.stalls, rig.watchdog.slowScore], [[], 1]);
});

test("a write that compactions hold back is a stall after 30 s, one without a reason soon", async () => {
  const lost = Object.assign(new Rig(), { writeMs: Infinity });
  lost.write();
  await lost.run(5000);
  assert.equal(lost.stalls, [true]);
  const held = Object.assign(new Rig(), { writeMs: Infinity });
  held.pressure = { ...NO_PRESSURE, immutableMemtables: 4 };
  held.write();
  await held.run(29_000);
  assert.equal([held.stalls, held.watchdog.slowScore], [[], 1]);
  await held.run(3000);
  assert.equal(held.stalls, [true]);
});

test("a disk that needs 5 s for each sync stays stalled", async () => {
  const rig = Object.assign(new Rig(), { probeMs: 5000 });
  await rig.run(30_000);
  assert.equal(rig.stalls, [true]);
});

test("a slow disk scores 100 after seven rounds, and 1 five minutes after it is well", async () => {
  const rig = Object.assign(new Rig(), { probeMs: 200 });
  await rig.run(20_000);
  assert.is(rig.watchdog.slowScore, 64);
  await rig.run(3000);
  assert.equal([rig.stalls, rig.watchdog.slowScore], [[], 100]);
  rig.probeMs = 0;
  await rig.run(280_000);
  assert.ok(rig.watchdog.slowScore > 1);
  await rig.run(25_000);
  assert.is(rig.watchdog.slowScore, 1);
});

test("an inspect interval of zero, or a long one, does not delay the notice of a stall", async () => {
  for (const inspectIntervalMs of [0, 3_600_000]) {
    const rig = Object.assign(new Rig({ inspectIntervalMs }), { probeMs: Infinity });
    await rig.run(4200);
    assert.equal(rig.stalls, [true]);
    await rig.run(60_000);
    assert.is(rig.watchdog.slowScore, 1);
  }
});

test.run();
