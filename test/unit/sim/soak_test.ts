/** The ledger of long runs, and their verdict on memory. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { failedLine, Ledger } from "../../soak/ledger.js";
import { trendsOf } from "../../soak/usage.js";
import { tmpDir } from "../../support/tmp.js";

test("a run goes on after the last seed of each lane, also after half a line", () => {
  const path = join(tmpDir("soak"), "ledger.jsonl");
  const seed = new Ledger(path, "a").nextSeed("simulator");
  new Ledger(path, "a").add(failedLine("simulator", seed, "lost"));
  appendFileSync(path, '{"lane":"simu');
  new Ledger(path, "b").add(failedLine("simulator", seed + 1, "lost"));
  const ledger = new Ledger(path, "c");
  assert.equal([ledger.nextSeed("simulator"), ledger.nextSeed("processes")], [seed + 2, seed]);
  assert.match(ledger.summary("simulator"), `failed: ${seed} ${seed + 1}`);
});

test("a leak grows, garbage does not", () => {
  const samples = Array.from({ length: 30 }, (_, i) => {
    return {
      residentMiB: 100,
      heapMiB: 30 + (i % 4) * i,
      externalMiB: 4,
      files: 40,
      handles: 9,
      timers: i,
    };
  });
  assert.equal(
    trendsOf(samples)
      .filter(({ grows }) => grows)
      .map(({ name }) => name),
    ["timers"],
  );
});

test.run();
