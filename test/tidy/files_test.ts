/**
 * Names, long folders, dead files, private members, kernel quintets, leftovers, test files that run;
 * sizes are printed.
 */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, filesBelow, importsOf, ROOT, textOf } from "./sources.js";

const SOURCES = ["src", "test", "bench", "assembly"].flatMap((folder) => filesBelow(folder, ".ts"));
const ENTRY_POINTS = [
  "src/node/thread/cached_script.ts",
  "src/cli/main.ts",
  "src/client/index.ts",
  "src/engine/rocksdb/pack.ts",
  "src/open/index.ts",
  "src/open/keyv.ts",
  "src/open/level.ts",
  "src/open/unstorage.ts",
  "src/pd/dashboard/web/main.ts",
  "src/testing/index.ts",
];
const KERNEL_HELPERS = new Set(["abi", "arena"]);
const LEFTOVER = /\b(TODO(?!\(#\d)|FIXME|XXX)\b/;
const COLUMNS_MAX = 120;
/** About 20 files can be read at a glance; a folder that passes this gets subfolders. */
const FOLDER_FILES_MAX = 24;
/** Flat like their models in etcd and PD. */
const FLAT_FOLDERS = new Set(["src/store/raft", "src/pd/schedule"]);
/** Users print and compare the objects of these folders, so their private members are `#name`. */
const PUBLISHED = /^src\/(client|testing)\//;

test("file names are snake_case", () => {
  const wrong = SOURCES.filter((path) => !/^[a-z0-9_]+\.ts$/.test(basename(path)));
  assert.is(wrong.join("\n"), "");
});

test("no folder is a list", () => {
  const counts = new Map<string, number>();
  for (const folder of SOURCES.map(dirname)) counts.set(folder, (counts.get(folder) ?? 0) + 1);
  const long = [...counts].filter(([folder, count]) => count > FOLDER_FILES_MAX && !FLAT_FOLDERS.has(folder));
  assert.equal(long, []);
});

test("private members are written one way in each folder", () => {
  const wrong = filesBelow("src", ".ts").filter((path) =>
    (PUBLISHED.test(path) ? /\bprivate (?!constructor)/ : /\bthis\.#/).test(codeOf(path)),
  );
  assert.is(wrong.join("\n"), "");
});

test("every source file is reachable from an entry point", () => {
  const seen = new Set<string>();
  const queue = [...ENTRY_POINTS];
  for (let path = queue.pop(); path !== undefined; path = queue.pop()) {
    if (seen.has(path) || !existsSync(join(ROOT, path))) continue;
    seen.add(path);
    if (!path.endsWith(".ts")) continue;
    for (const edge of importsOf(path)) if (edge.target !== undefined) queue.push(edge.target);
  }
  const dead = filesBelow("src", ".ts").filter((path) => !seen.has(path));
  assert.is(dead.join("\n"), "");
});

test("every kernel has its façade, twin, differential test and bench", () => {
  const kernels = [...textOf("assembly/index.ts").matchAll(/from "\.\/\w+\/(\w+)"/g)]
    .map((match) => match[1] as string)
    .filter((name) => !KERNEL_HELPERS.has(name));
  assert.ok(kernels.length >= 4, "the scan found no kernel");
  const missing = kernels.flatMap((name) =>
    [
      `src/base/kernel/${name}.ts`,
      `test/diff/twins/${name}.ts`,
      `test/diff/${name}_test.ts`,
      `bench/kernel/${name}.ts`,
    ].filter((path) => !existsSync(join(ROOT, path))),
  );
  assert.is(missing.join("\n"), "");
});

test("every test file runs its tests", () => {
  const idle = filesBelow("test", "_test.ts").filter((path) => !/\.run\(\);?\s*$/.test(textOf(path)));
  assert.is(idle.join("\n"), "");
});

/** The words that are looked for, and compressed tables. */
const IS_DATA = /^test\/tidy\/|\/collation\/weights\.ts$/;

test("no leftovers and no endless lines", () => {
  const problems: string[] = [];
  for (const path of SOURCES.filter((source) => !IS_DATA.test(source))) {
    textOf(path)
      .split("\n")
      .forEach((line, index) => {
        const at = `${path}:${index + 1}`;
        if (LEFTOVER.test(line)) problems.push(`${at}: ${line.trim()}`);
        if (line.length > COLUMNS_MAX) problems.push(`${at}: ${line.length} columns`);
      });
  }
  assert.is(problems.join("\n"), "");
});

test("console is for the command line, benches and tests", () => {
  const loud = filesBelow("src", ".ts").filter(
    (path) => !path.startsWith("src/cli/") && /\bconsole\./.test(codeOf(path)),
  );
  assert.is(loud.join("\n"), "");
});

test("tests skip in one way", () => {
  const skipping = filesBelow("test", ".ts").filter((path) => /console\.log\(.SKIP/.test(textOf(path)));
  assert.equal(skipping, ["test/support/requires.ts"]);
});

test("suites are set up in one way, which prints a failure", () => {
  // A suite can have any name, so a call of `before` that is a statement of its own counts too.
  const hook = /(\b(test|suite)|^ *(if \(.*\) )?\w+)\.before\(/m;
  const hooked = filesBelow("test", ".ts").filter((path) => hook.test(codeOf(path)));
  assert.equal(hooked, ["test/support/set_up.ts"]);
});

test("sizes", () => {
  const lines = filesBelow("src", ".ts")
    .map((path) => ({ path, count: textOf(path).split("\n").length }))
    .sort((a, b) => b.count - a.count);
  const at = (share: number): number => lines[Math.floor(lines.length * (1 - share))]?.count ?? 0;
  console.log(`src: ${lines.length} files, median ${at(0.5)} lines, p90 ${at(0.9)} lines; largest:`);
  for (const { path, count } of lines.slice(0, 10)) console.log(`  ${count} ${path}`);
  assert.ok(lines.length > 0);
});

test.run();
