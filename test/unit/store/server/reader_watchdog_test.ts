import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB } from "../../../../src/base/index.js";
import { ReaderWatchdog } from "../../../../src/store/server/guard/reader_watchdog.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

interface Reader {
  readonly name: string;
  taken: number;
}

const TIMEOUT_MS = 80;
/** A reader is looked at up to one step late. */
const PERIOD_MS = TIMEOUT_MS + TIMEOUT_MS / 8;

function watched() {
  const ended: string[] = [];
  const timers = new FakeTimers();
  const watchdog = new ReaderWatchdog<Reader>(
    {
      timeoutMs: TIMEOUT_MS,
      takenBytes: ({ taken }) => taken,
      end: ({ name }) => ended.push(name),
    },
    timers,
  );
  return { watchdog, timers, ended };
}

test("a reader that takes 64 KiB by each deadline stays, a slower one is ended", () => {
  const { watchdog, timers, ended } = watched();
  const [steady, slow] = [
    { name: "steady", taken: 0 },
    { name: "slow", taken: 0 },
  ];
  watchdog.watch(steady);
  watchdog.watch(slow);
  for (let round = 1; round <= 3; round++) {
    steady.taken += 64 * KIB;
    slow.taken += round < 3 ? 64 * KIB : 64 * KIB - 1;
    // A second watch gives nobody more time.
    watchdog.watch(slow);
    timers.advance(PERIOD_MS);
    assert.equal(ended, round < 3 ? [] : ["slow"], `round ${round}`);
  }
  assert.is(watchdog.size, 1);
  watchdog.stop();
});

test("a reader that is forgotten is not ended", () => {
  const { watchdog, timers, ended } = watched();
  const [gone, slow] = [
    { name: "gone", taken: 0 },
    { name: "slow", taken: 0 },
  ];
  watchdog.watch(gone);
  watchdog.watch(slow);
  watchdog.forget(gone);
  timers.advance(TIMEOUT_MS - 1);
  assert.equal(ended, [], "nobody is ended early");
  timers.advance(PERIOD_MS - TIMEOUT_MS + 1);
  assert.equal(ended, ["slow"]);
  assert.is(watchdog.size, 0);
  watchdog.stop();
});

test.run();
