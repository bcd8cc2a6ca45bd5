/**
 * Zeros in logs that either binding has written. The fixtures `unsynced_…` hold the batches 1 to 8 of
 * kill_sequence.ts, of which 1 and 4 asked for a sync.
 * @variants RUTILE_ENGINE=librocksdb,rocksdb
 */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf } from "../../conformance/engine_case.js";
import { copyFixture } from "../../support/engine/fixture.js";
import { bindingOfEnvironment, bindingPresent, openDiskEngine } from "../../support/engine/harness.js";
import { wholeBatches } from "../../support/engine/kill_sequence.js";

const SECTOR = 512;
const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;

/** Opens a fixture whose log has zeros in the sectors `[from, to)`; returns its last batch. */
async function zeroed(writer: string, from: number, to: number): Promise<number> {
  const dir = copyFixture(`unsynced_${writer}`);
  const file = join(dir, "000004.log");
  const bytes = readFileSync(file);
  writeFileSync(file, bytes.fill(0, from * SECTOR, Math.min(to * SECTOR, bytes.length)));
  const engine = await openDiskEngine(binding, dir);
  try {
    return wholeBatches(engine);
  } finally {
    await engine.close();
  }
}

for (const writer of ["librocksdb", "rocksdb"]) {
  each(`a log of ${writer}: zeros after the last sync end it, earlier ones are refused`, async () => {
    assert.is(await zeroed(writer, 0, 0), 8);
    assert.is(await zeroed(writer, 12, Infinity), 7);
    assert.is(await zeroed(writer, 5, 6), 4);
    assert.is(await codeOf(() => zeroed(writer, 1, 2)), "RUTILE:Engine:Corruption");
  });
}

each("a stored mark of a log opens with its log, and is refused without it", async () => {
  const dir = copyFixture("marked_log");
  // As if the lost log were one of two.
  renameSync(join(dir, "000004.log"), join(dir, "lost"));
  writeFileSync(join(dir, "000009.log"), "");
  assert.is(await codeOf(() => openDiskEngine(binding, dir)), "RUTILE:Engine:Corruption");
  renameSync(join(dir, "lost"), join(dir, "000004.log"));
  const engine = await openDiskEngine(binding, dir);
  const last = wholeBatches(engine);
  await engine.close();
  assert.is(last, 8);
});

test.run();
