/** A reader that makes way for a writer keeps its snapshots, and does not keep GC from running for ever. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DAY_MS, NULL_LOGGER } from "../../../src/base/index.js";
import { tsPhysical } from "../../../src/format/codec/index.js";
import { startEmbedded } from "../../../src/node/embedded.js";
import { embeddedConfig } from "../../../src/node/thread/program.js";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { copyFixture } from "../../support/engine/fixture.js";
import { tmpDir } from "../../support/tmp.js";

/** GC passes a write within 200 ms. */
const HASTY = { config: { "gc.life-time": "100ms", "gc.run-interval": "100ms" }, ...PATIENT };

test("a snapshot outlasts the GC of several programs, on a directory of an earlier release", async () => {
  const dir = copyFixture("open_0_3");
  const reader = await open(dir, { readOnly: true, shared: true, ...PATIENT });
  try {
    const snapshot = await reader.snapshot();
    for (const colour of ["green", "yellow"]) {
      const db = await open(dir, HASTY);
      await db.put("apple", colour);
      await sleep(250);
      await db.close();
    }
    assert.equal([await snapshot.text.get("apple"), await reader.text.get("apple")], ["red", "yellow"]);
  } finally {
    await reader.close();
  }
});

test("starts that all meet a reader hold GC back for a day, and then by a day", async () => {
  const dir = tmpDir("readers");
  const asked = join(dir, "pd", "RUTILE_READERS");
  const firstMs = Date.now() - 10 * DAY_MS;
  /** Returns the day of the safe point after a program that runs on `day`. */
  const runOn = async (day: number, meetsReader: boolean): Promise<number> => {
    if (meetsReader) writeFileSync(asked, "");
    const nowMs = (): number => firstMs + day * DAY_MS;
    await (await startEmbedded(dir, embeddedConfig({}), NULL_LOGGER, { nowMs })).stop();
    assert.not(existsSync(asked));
    const { out } = await runCtl("--data-dir", dir, "--json", "gc", "state");
    const [{ timestamp }] = JSON.parse(out);
    const safePointMs = Number(tsPhysical(BigInt(timestamp)));
    return Math.round((safePointMs - firstMs) / DAY_MS);
  };
  await runOn(0, false);
  assert.is(await runOn(1, false), 1);
  assert.is(await runOn(3, true), 1);
  assert.is(await runOn(3.9, true), 1);
  assert.is(await runOn(5, true), 3);
  assert.is(await runOn(7, true), 5);
  assert.is(await runOn(8, false), 8);
});

test.run();
