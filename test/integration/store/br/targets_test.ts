/**
 * Targets and keys that cannot serve: a start, --config-check, `open` and `db.backup()` refuse them alike.
 * @alone
 */
import { rejects } from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadConfig } from "../../../../src/base/config/index.js";
import { open } from "../../../../src/open/index.js";
import { Cluster } from "../../../../src/testing/index.js";
import { runCtl } from "../../../support/client/ctl.js";
import { ANY_PORTS, runRutile } from "../../../support/process/rutile.js";
import { tmpDir } from "../../../support/tmp.js";

const NOT_ALLOWED = "RUTILE:ExternalStorage:NotAllowed";

test("--config-check refuses the targets and keys that a start refuses", async () => {
  const dir = tmpDir("targets");
  const [file, key] = [join(dir, "rutile.toml"), join(dir, "key")];
  const run = (target: string, keyPath: string, ...args: string[]) => {
    writeFileSync(file, `[backup]\ncontinuous = "${target}"\nkey-path = "${keyPath}"\n`);
    return runRutile([...args, "--config", file]);
  };
  writeFileSync(key, "a password");
  const cases = [
    ["gs://bucket/shop", "", /gs:\/\/ is not supported/],
    ["~/no-such-backups", "", /only a shell expands/],
    ["s3://bucket?endpoint=127.0.0.1:1", "", /the S3 endpoint must look like/],
    [dir, key, /backup.key-path: .* does not contain a key/],
  ] as const;
  for (const [target, keyPath, message] of cases) {
    for (const args of [["--config-check"], ["--memory", ...ANY_PORTS]]) {
      const { code, stderr, stdout } = await run(target, keyPath, "start", ...args);
      assert.is(code, 1, target);
      assert.match(stderr + stdout, message);
    }
  }
  const both = await run("gs://bucket", join(dir, "missing"), "pd", "--config-check");
  assert.match(both.stderr, /^rutile: backup.continuous: gs:.*\nrutile: backup.key-path: cannot read/);
  writeFileSync(key, "ab".repeat(32));
  assert.is((await run(join(dir, "new"), key, "start", "--config-check")).code, 0);
  assert.equal(readdirSync(dir).sort(), ["key", "rutile.toml"]);
});

test("a program makes no folder of a name that means another place, but uses one that exists", async () => {
  const [before, dir] = [process.cwd(), tmpDir("targets")];
  process.chdir(dir);
  const db = await open(":memory:");
  try {
    await db.put("k", "v");
    for (const target of ["~/backups", "me@host:backups", "s3:/bucket/shop"]) {
      const message = /only a shell|HOST:PATH|mistyped URL/;
      await rejects(db.backup(target), { code: NOT_ALLOWED, message });
      await rejects(open(":memory:", { config: { "backup.continuous": target } }), { message });
    }
    assert.equal(readdirSync(dir), []);
    mkdirSync("~/backups", { recursive: true });
    assert.is((await db.backup("~/backups")).pairs, 1);
    assert.ok(readdirSync(join(dir, "~/backups")).length > 0);
  } finally {
    await db.close();
    process.chdir(before);
  }
});

test("a data directory that only a shell expands is refused, unless it exists", async () => {
  const [before, dir, file] = [process.cwd(), tmpDir("targets"), join(tmpDir("targets"), "rutile.toml")];
  const message = /only a shell expands/;
  const start = (given: string) => loadConfig("start", undefined, [], { RUTILE_DATA_DIR: given });
  process.chdir(dir);
  try {
    for (const path of ["~", "~/data", "$HOME/data", "%APPDATA%\\data"]) {
      await rejects(open(path), { code: "RUTILE:Client:InvalidArgument", message });
      assert.throws(() => new Cluster({ dataDir: path }), message);
      assert.match(JSON.stringify(start(path)), message);
    }
    for (const text of ['data-dir = "~/pd"', 'storage.data-dir = "~/store"', 'log.file.filename = "~/log"']) {
      writeFileSync(file, text);
      assert.match(JSON.stringify(loadConfig("start", file, [], {})), message);
    }
    for (const args of [["start"], ["up"], ["pd"], ["store"]].map((it) => [...it, "--config-check"])) {
      const { code, stderr } = await runRutile([...args, "--data-dir=~/data"]);
      assert.equal([code !== 0, message.test(stderr)], [true, true], stderr);
    }
    assert.match((await runRutile(["cert", "--dir=~/certs"])).stderr, message);
    for (const flag of ["--data-dir", "--pd-data-dir"])
      assert.match((await runCtl("restore", dir, flag, "~/data")).error, message);
    assert.equal(readdirSync(dir), []);
    assert.ok(start("./~/data").ok);
    mkdirSync("~/data", { recursive: true });
    assert.ok(start("~/data").ok);
    await (await open("~/data")).close();
    assert.ok(readdirSync(join(dir, "~/data")).includes("store"));
  } finally {
    process.chdir(before);
  }
});

test.run();
