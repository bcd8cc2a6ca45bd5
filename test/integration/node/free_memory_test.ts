/** A store gives memory back that the allocator would keep. */

import { execFileSync } from "node:child_process";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { isTrimDue } from "../../../src/node/process/free_memory.js";
import { requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const at = (mib: number, atMs: number) => ({ bytes: mib * MIB, atMs });

test("a trim is due after growth, after one that has paid, and after a long while", () => {
  assert.not.ok(isTrimDue(at(105, 0), at(100, 1), at(105, 5000)));
  assert.ok(isTrimDue(at(105, 0), at(100, 1), at(120, 1000)));
  assert.ok(isTrimDue(at(200, 0), at(100, 1), at(100, 1000)));
  assert.ok(isTrimDue(at(100, 0), at(100, 1), at(100, 31_000)));
  assert.not.ok(isTrimDue(at(200, 0), at(100, 50), at(300, 4000)), "a slow trim rests longer");
});

const { header } = process.report.getReport() as {
  header: { glibcVersionRuntime?: string };
};
const withGlibc = requires("glibc", () => header.glibcVersionRuntime !== undefined) ? test : test.skip;

const moduleOf = (path: string): string => `(await import("${new URL(`../../../src/${path}.js`, import.meta.url)}"))`;
const STORES = {
  "of a server": [`${moduleOf("node/process/free_memory")}.giveBackFreeMemory(200);`, "", ""],
  "of a program after its backup": [
    `const db = await ${moduleOf("open/index")}.open(":memory:"); await db.put("k", "v");`,
    `gc(); await db.backup(${JSON.stringify(tmpDir("trim"))});`,
    "await db.close();",
  ],
};

for (const [whose, [start, work, end]] of Object.entries(STORES))
  withGlibc(`the holes between live buffers leave the process ${whose}`, () => {
    const program = `
    import { setTimeout as sleep } from "node:timers/promises";
    ${start}
    let buffers = Array.from({ length: 8000 }, () => Buffer.alloc(40_000, 1));
    const most = process.memoryUsage.rss();
    buffers = buffers.filter((_, i) => i % 20 === 19);
    ${work}
    while (process.memoryUsage.rss() > most - 100e6) {
      gc();
      await sleep(100);
    }
    ${end}
    console.log(buffers.filter((buffer) => buffer.equals(Buffer.alloc(40_000, 1))).length);`;
    const args = ["--expose-gc", "--input-type=module", "-e", program];
    assert.is(execFileSync(process.execPath, args, { encoding: "utf8", timeout: 50_000 }).trim(), "400");
  });

test.run();
