/** What a store says about its disk: a line a change, and a warning while writes are refused. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DiskMonitor, realStatFs } from "../../../../src/store/raftstore/workers/disk.js";
import { LogLines } from "../../../support/log_lines.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { tmpDir } from "../../../support/tmp.js";

test("a disk that fills up and is emptied is reported once a change", () => {
  const clock = new FakeClock();
  const logger = new LogLines();
  let available = 1000;
  const statFs = (): { capacity: number; available: number } => ({ capacity: 10_000, available });
  const disk = new DiskMonitor({ dataDir: "/data", reserveBytes: 100 }, { clock, statFs, logger });
  const look = (free: number): void => {
    available = free;
    for (let i = 0; i < 3; i++) {
      clock.advance(1000);
      disk.refuses(false);
    }
  };
  look(1000);
  assert.is(logger.lines.length, 0, "a disk with room is no news");
  assert.is(disk.warning(), undefined);
  look(90);
  look(40);
  assert.match(disk.warning() ?? "", "the disk of /data is full, 40 bytes are free");
  look(1000);
  assert.is(disk.warning(), undefined);
  assert.equal(
    logger.lines.map(({ level, message }) => `${level} ${message}`),
    ["warn the disk is almost full", "warn the disk is full: writes are refused", "info the disk has room again"],
  );
  assert.equal(logger.lines[1]?.fields, { path: "/data", available: 40, reserve_space: 100 });
});

test("a directory that has gone is left to the engine", () => {
  const deps = { clock: new FakeClock(), statFs: realStatFs, logger: new LogLines() };
  assert.is(new DiskMonitor({ dataDir: join(tmpDir("disk"), "gone"), reserveBytes: 100 }, deps).usage(), "Normal");
});

test.run();
