/** The cache of a thread's compiled code never changes what runs. */
import { chmodSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { noteUse } from "../../../src/base/os/index.js";
import { runCached } from "../../../src/node/thread/cached_script.js";
import { tmpDir } from "../../support/tmp.js";

function writeScript(folder: string, hash: string, body: string): () => void {
  writeFileSync(join(folder, "script"), `(function (require) { ${body} });// ${hash}`);
  // The scripts of earlier runs stand for processes that have ended.
  (process as NodeJS.EventEmitter).removeAllListeners("rutile:used");
  process.env.XDG_CACHE_HOME = join(folder, "user");
  return () => runCached(folder, { name: "script", hash, cacheFolder: "cache" });
}

function cachesIn(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(".code")).map((name) => join(folder, name));
}

/** Runs a script of one length for each digit. Returns whether it has written a cache. */
function run(folder: string, digit: string, use = "opened"): boolean {
  const files = (): string => `${cachesIn(folder).map((file) => statSync(file).ino)}`;
  const before = files();
  writeScript(folder, digit, `process.env.RAN = "${digit}";`)();
  assert.is(process.env.RAN, digit);
  noteUse(use);
  return files() !== before;
}

test("a cache is used until the script changes, or it is damaged", () => {
  const folder = tmpDir("code");
  assert.equal(
    [..."1122"].map((digit) => run(folder, digit)),
    [true, false, true, false],
  );
  const file = cachesIn(folder).join();
  const whole = readFileSync(file);
  for (const damaged of ["", whole.subarray(0, -8), Buffer.from(whole).fill(7, 60, 70)]) {
    writeFileSync(file, damaged);
    assert.equal([run(folder, "2"), run(folder, "2")], [true, false]);
  }
  assert.not(existsSync(join(folder, "user")));
});

test("a cache is written once for each use", () => {
  const folder = tmpDir("code");
  assert.equal(
    [..."ababc"].map((use) => run(folder, "1", use)),
    [true, true, false, false, true],
  );
});

test("a package that takes no cache has one in the user's folder, unless others can write there", () => {
  const folder = tmpDir("code");
  writeFileSync(join(folder, "cache"), "");
  assert.equal([run(folder, "3"), run(folder, "3")], [true, false]);
  if (process.platform === "win32") return;
  const file = cachesIn(folder).join();
  chmodSync(join(file, ".."), 0o777);
  // Code of another script, of the same length and under the same hash.
  writeScript(folder, "3", 'process.env.RAN = "4";')();
  assert.is(process.env.RAN, "4");
  assert.not(run(folder, "3", "closed"));
});

test("a script runs where no cache can be written", () => {
  const folder = tmpDir("code");
  for (const name of ["cache", "user"]) writeFileSync(join(folder, name), "");
  assert.equal([run(folder, "3"), run(folder, "3")], [false, false]);
});

test("a script that an upgrade has replaced does not run with the cache of the old one", () => {
  const folder = tmpDir("code");
  run(folder, "6");
  const runOld = writeScript(folder, "6", 'process.env.RAN = "6";');
  writeScript(folder, "7", 'process.env.RAN = "7";');
  assert.throws(runOld, /is of another version/);
});

test.run();
