import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB } from "../../../src/base/index.js";
import { ReaderWatchdog } from "../../../src/server/guard/reader_watchdog.js";
import { eventually } from "../../support/eventually.js";

interface Reader {
  readonly name: string;
  taken: number;
}

/** Readers with a clock that stands still until it is set; a check comes within milliseconds. */
function watched() {
  const state = { nowMs: 0, looks: 0, ended: [] as string[] };
  const watchdog = new ReaderWatchdog<Reader>({
    timeoutMs: 10,
    clock: { nowMs: () => state.nowMs, monotonicMs: () => state.nowMs },
    takenBytes: ({ taken }) => {
      state.looks++;
      return taken;
    },
    end: ({ name }) => state.ended.push(name),
  });
  return { watchdog, state };
}

test("a reader that takes 64 KiB by each deadline stays, a slower one is ended", async () => {
  const { watchdog, state } = watched();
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
    const { looks } = state;
    state.nowMs += 10;
    await eventually("both to be looked at", () => state.looks > looks);
    assert.equal(state.ended, round < 3 ? [] : ["slow"], `round ${round}`);
  }
  assert.is(watchdog.size, 1);
  watchdog.stop();
});

test("a reader that is forgotten is not ended", async () => {
  const { watchdog, state } = watched();
  const [gone, slow] = [
    { name: "gone", taken: 0 },
    { name: "slow", taken: 0 },
  ];
  watchdog.watch(gone);
  watchdog.watch(slow);
  watchdog.forget(gone);
  state.nowMs = 10;
  await eventually("the other to be ended", () => state.ended.length > 0);
  assert.equal(state.ended, ["slow"]);
  assert.is(watchdog.size, 0);
  watchdog.stop();
});

test.run();
