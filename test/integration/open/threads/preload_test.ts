/**
 * The preloads of a program run once, whatever threads and processes the package starts.
 */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tmpDir } from "../../../support/tmp.js";
import { ROOT } from "../../../tidy/sources.js";

const THREADS = `import { open } from "rutile";
  const db = await open(process.argv[1] + "/data", { config: { "engine.binding": "rocksdb" } });
  await db.put("k", "v");
  await db.backup(process.argv[1] + "/backup");
  await db.close();`;

const PROCESSES = `import { Cluster } from "rutile/testing";
  const cluster = new Cluster({ stores: 1, memory: true });
  await cluster.start();
  await cluster.stop();`;

for (const [what, code] of Object.entries({ threads: THREADS, processes: PROCESSES })) {
  test(`our ${what} run only the preloads of RUTILE_NODE_OPTIONS`, () => {
    const folder = tmpDir("preload");
    const preload = (name: string): string => {
      const path = join(folder, `says ${name}.cjs`);
      writeFileSync(path, `require("node:fs").appendFileSync(__dirname + "/ran", "${name}");`);
      return path;
    };
    const env = {
      ...process.env,
      // Node refuses the last two for a thread.
      NODE_OPTIONS: `-r "${preload("a")}" --import="${preload("c")}" --title=app --v8-pool-size 2`,
      RUTILE_NODE_OPTIONS: `-r "${preload("+")}"`,
    };
    const flags = ["-r", preload("b"), "--import", preload("d"), "--input-type=module"];
    execFileSync(process.execPath, [...flags, "-e", code, folder], { cwd: ROOT, env });
    assert.match(readFileSync(join(folder, "ran"), "utf8"), /^abcd\+{2,}$/);
  });
}

test("all threads start in one place, and none talks on the port that Node uses too", () => {
  const having = (text: RegExp): string[] =>
    readdirSync(join(ROOT, "src"), { recursive: true, encoding: "utf8" }).filter(
      (name) => name.endsWith(".ts") && text.test(readFileSync(join(ROOT, "src", name), "utf8")),
    );
  assert.equal(having(/new Worker\(/), ["base/os/worker.ts"]);
  assert.equal(having(/\bparentPort\b(?!`)/), []);
});

test.run();
