/** The cache of a thread's compiled code never changes what runs. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runCached } from "../../../src/node/thread/cached_script.js";
import { tmpDir } from "../../support/tmp.js";

/** Runs a script of one length for each digit. Returns whether it wanted to write its cache. */
function run(folder: string, digit: string): boolean {
  writeFileSync(join(folder, "script"), `(function () { process.env.RAN = "${digit}"; })`);
  runCached(folder, { name: "script", hash: digit, cacheFolder: "cache" });
  assert.is(process.env.RAN, digit);
  return (process as NodeJS.EventEmitter).emit("rutile:started");
}

test("a cache is used until the script changes, or it is damaged", () => {
  const folder = tmpDir("code");
  assert.equal(
    [..."1122"].map((digit) => run(folder, digit)),
    [true, false, true, false],
  );
  const file = join(folder, "cache", readdirSync(join(folder, "cache")).join());
  const whole = readFileSync(file);
  for (const damaged of ["", whole.subarray(0, -8), Buffer.from(whole).fill(7, 60, 70)]) {
    writeFileSync(file, damaged);
    assert.equal([run(folder, "2"), run(folder, "2")], [true, false]);
  }
});

test("a script runs where no cache can be written", () => {
  const folder = tmpDir("code");
  writeFileSync(join(folder, "cache"), "");
  assert.equal([run(folder, "3"), run(folder, "3")], [true, true]);
});

test.run();
