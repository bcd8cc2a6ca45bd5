/**
 * After a power cut at any moment a directory opens, with all that was acknowledged and without a gap.
 * `SEED=1..10` runs more of them.
 * @full
 * @variants RUTILE_ENGINE=librocksdb,rocksdb
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errorMessage } from "../../../src/base/index.js";
import { checkDirectory } from "../../../src/engine/check/directory_check.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { cutPower } from "../../support/engine/power/rounds.js";
import { hasProgram, requires } from "../../support/requires.js";
import { seedsFrom } from "../../support/seeds.js";

const binding = bindingOfEnvironment();
const canRun = bindingPresent(binding) && requires("strace", () => hasProgram("strace"));
const each = canRun ? test : test.skip;
/** Fewer for the binding that starts a worker for each opening. */
const CUTS = binding === "rocksdb" ? 8 : 24;

each("an engine keeps whole batches in their order, up to the last sync at least", async () => {
  for (const seed of seedsFrom(1, 1)) await cutPower("batches", { seed, rounds: 5, cuts: CUTS });
});

each("no step of an opening or of a change of the log leaves a directory that is refused", async () => {
  let checked = 0;
  const atEachName = async (dir: string): Promise<void> => {
    if ((await checkDirectory(dir)) !== undefined) checked++;
  };
  await cutPower("batches", { seed: 1, rounds: 3, cuts: 0, atEachName });
  assert.ok(checked > 30, `${checked}`);
});

each("open() keeps each acknowledged transaction, and its timestamps go on", async () => {
  for (const seed of seedsFrom(1, 1)) await cutPower("transactions", { seed, rounds: 2, cuts: CUTS / 4 });
});

each("a commit across Regions is whole or absent", async () => {
  for (const seed of seedsFrom(1, 1)) await cutPower("across Regions", { seed, rounds: 1, cuts: CUTS / 2 });
});

each("the cuts find a missing sync", async () => {
  const cuts = cutPower("missing sync", { seed: 1, rounds: 10, cuts: 24 });
  assert.match(await cuts.then(() => "nothing", errorMessage), /write \d+ is lost/);
});

test.run();
