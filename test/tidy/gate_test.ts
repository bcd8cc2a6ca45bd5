/** The gate's choice of tests fits the tree: no folder is forgotten, and no row or filter is idle. */
import { dirname } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CALLED_FOR, calledFor } from "../runner/called_for.js";
import { runsCalledFor, SETS } from "../runner/gate.js";
import { type Choice, jobsFor } from "../runner/jobs.js";
import { filesBelow } from "./sources.js";

function namesIn(part: Choice["part"]): string[] {
  return jobsFor({ filters: [], title: undefined, part, stallMaxMs: 0 }).map(({ name }) => name);
}

const [ALL, QUICK, REST] = [namesIn("all"), namesIn("quick"), namesIn("rest")];
const finds = (names: readonly string[], filter: string): boolean =>
  names.some((name) => name.includes(filter));

test("every folder of src calls for tests beyond those of `npm test`", () => {
  const forgotten = filesBelow("src", ".ts").filter(
    (path) => !calledFor([path]).some((filter) => finds(REST, filter)),
  );
  assert.equal([...new Set(forgotten.map(dirname))], []);
});

test("every filter matches a run, and every row decides for some file", () => {
  const filters = [...CALLED_FOR.flatMap(([, tests]) => tests), ...SETS.portable];
  assert.equal([...new Set(filters.filter((filter) => !finds(ALL, filter)))], []);
  assert.equal(
    [...SETS.always, ...SETS.overlapping].filter((filter) => !finds(REST, filter)),
    [],
  );
  const paths = ["assembly", "bench", "docs", "proto", "src", "test"].flatMap((folder) =>
    filesBelow(folder, ""),
  );
  const used = new Set(paths.map((path) => CALLED_FOR.find(([changed]) => changed.test(path))));
  assert.equal(
    CALLED_FOR.filter((row) => !used.has(row)).map(([changed]) => changed.source),
    [],
  );
});

test("every simulation runs at each change, or at a change of its code", () => {
  const called = [...SETS.always, ...calledFor(filesBelow("src", ".ts"))];
  assert.equal(
    REST.filter((name) => name.startsWith("sim/") && !called.some((each) => name.includes(each))),
    [],
  );
  assert.ok(runsCalledFor(["src/client/locks/any.ts"]).includes("sim/gates/locks_test"));
  assert.ok(runsCalledFor(["src/client/queue/any.ts"]).includes("sim/gates/queue_test"));
});

test("a changed test calls for itself, unless it is gone or another step runs it", () => {
  const names = ["sim/gates/teeth", "sim/gates/txn", "tidy/gate", "unit/gone"];
  assert.equal(runsCalledFor(["LICENSE", ...names.map((name) => `test/${name}_test.ts`)]), [
    "sim/gates/teeth_test [0]",
    "sim/gates/teeth_test [1]",
  ]);
});

test("no change calls for a test whose programs only the full gate installs", () => {
  const isFullOnly = (name: string): boolean => /^(hosts|applications)\//.test(name);
  assert.ok(ALL.some(isFullOnly));
  const paths = ["src", "test"].flatMap((folder) => filesBelow(folder, ".ts"));
  assert.equal(runsCalledFor(paths).filter(isFullOnly), []);
});

test("every change tries hosts and a failover; `npm test` a lock, a queue, a restore and the simulator", () => {
  for (const folder of ["integration/hosts/", "integration/failover/"])
    assert.ok(finds(SETS.always, folder), folder);
  for (const folder of [
    "integration/locks/",
    "integration/queue/",
    "integration/tools/backup/",
    "sim/gates/",
  ])
    assert.ok(finds(QUICK, folder), folder);
});

test.run();
