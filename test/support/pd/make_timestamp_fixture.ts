/**
 * Writes test/fixtures/pd_timestamps: `node build/js/test/support/pd/make_timestamp_fixture.js DIRECTORY`.
 * Run once per format, never to make a failing test pass.
 */
import { fileURLToPath } from "node:url";
import { HOUR_MS } from "../../../src/base/index.js";
import { saveFixture } from "../engine/fixture.js";
import { FakeClock } from "../time/fake_clock.js";
import { tmpDir } from "../tmp.js";
import { startTestPd, type TestPd } from "./embedded.js";
import { mustAsk } from "./http.js";

const NOW_MS = 1_800_000_000_000;

/** Starts a PD whose clocks stand still. */
export function startStillPd(dataDir: string): Promise<TestPd> {
  return startTestPd({ options: { dataDir }, deps: { clock: new FakeClock(NOW_MS) } });
}

/** Resets timestamps to an hour ahead, and stops cleanly. */
export async function writeTimestamps(dataDir: string): Promise<void> {
  const pd = await startStillPd(dataDir);
  try {
    await mustAsk(pd, "POST", "v1/admin/reset-ts", { tso: `${BigInt(NOW_MS + HOUR_MS) << 18n}` });
  } finally {
    await pd.stop();
  }
}

const [, program, target] = process.argv;
if (program === fileURLToPath(import.meta.url) && target !== undefined) {
  const dataDir = tmpDir("pd-timestamps");
  await writeTimestamps(dataDir);
  saveFixture(dataDir, target);
}
