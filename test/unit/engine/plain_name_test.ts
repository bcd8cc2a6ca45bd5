/** The name of a directory for RocksDB on a volume of Windows without 8.3 names. Wine has no junctions. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { plainName } from "../../../src/engine/directory/windows.js";
import { tmpDir } from "../../support/tmp.js";

test("a path that is long or not ASCII gets a link, which goes without the files", () => {
  for (const path of [tmpDir("Jörg李"), tmpDir("long".repeat(55))]) {
    const links = tmpDir();
    const { pinnedPath, release } = plainName(path, links);
    assert.match(pinnedPath, /^[ -~]{1,200}$/);
    writeFileSync(join(pinnedPath, "CURRENT"), "");
    release();
    assert.equal([readdirSync(path), readdirSync(links)], [["CURRENT"], []]);
  }
});

test("where no link can be made, only a plain path opens", () => {
  const plain = tmpDir();
  const links = join(plain, "missing");
  assert.is(plainName(plain, links).pinnedPath, plain);
  assert.throws(() => plainName(tmpDir("李"), links), /not ASCII.*choose a directory/);
});

test.run();
