/** The pure folders hold no clock, promise, timer, random source, process or console. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, filesBelow, importsOf } from "./sources.js";

const PURE = [
  "src/base/",
  "src/format/pb/",
  "src/format/codec/",
  "src/store/raft/",
  "src/store/mvcc/",
  "src/store/txn/",
  "src/store/raw/",
  "src/store/cdc/",
  "src/tools/backup/continuous/rules/",
  "src/node/continuous_backup/alarm.ts",
  "src/client/watch/timeline.ts",
  "src/pd/membership/rules/",
  "src/pd/core/",
  "src/pd/schedule/",
  "src/pd/tso/",
  "src/pd/recovery/",
  "src/pd/tolerance/",
  "src/pd/id/",
  "src/pd/placement/",
  "src/pd/keyspace/",
  "src/pd/resource_group/",
  "src/store/raftstore/apply/",
  "src/store/raftstore/fsm/",
  "src/store/raftstore/hibernate/",
  "src/store/raftstore/liveness/",
  "src/store/raftstore/log/",
  "src/store/raftstore/peer/",
  "src/store/raftstore/region/",
  "src/store/raftstore/shared/",
  "src/store/raftstore/split/",
  "src/store/raftstore/store/",
  "src/store/raftstore/wire/",
];
/** Pure but for functions of Node that depend on nothing else: hashes, compression, calendars. */
const NEARLY_PURE = "src/store/copr/";
const BANNED_THERE =
  /\b(async|await|Promise|performance|setTimeout|setInterval|setImmediate|process|console|randomBytes|randomUUID)\b|Math\.random|Date\.now|new Date\(\)/;

/** The parts of base that touch the environment. The loader compiles and instantiates the kernels. */
const EXEMPT = /^src\/base\/(config\/|os\/|timers\/|kernel\/loader\.ts)/;
const BANNED =
  /\b(async|await|Promise|Date|performance|setTimeout|setInterval|setImmediate|queueMicrotask|process|console)\b|Math\.random/;

function problemsOf(path: string): string[] {
  const problems: string[] = [];
  codeOf(path)
    .split("\n")
    .forEach((line, index) => {
      const match = BANNED.exec(line);
      if (match !== null) problems.push(`${path}:${index + 1}: ${match[0]}`);
    });
  for (const edge of importsOf(path)) {
    if (edge.specifier.startsWith("node:")) problems.push(`${path}: imports ${edge.specifier}`);
  }
  return problems;
}

test("pure folders stay pure", () => {
  const files = filesBelow("src", ".ts").filter(
    (path) => PURE.some((part) => path.startsWith(part)) && !EXEMPT.test(path),
  );
  assert.ok(files.length > 10, "the scan found no pure file");
  assert.is(files.flatMap(problemsOf).join("\n"), "");
});

test("the coprocessor's rules get clock and random bytes from outside", () => {
  const problems = filesBelow(NEARLY_PURE, ".ts").flatMap((path) =>
    codeOf(path)
      .split("\n")
      .flatMap((line) => BANNED_THERE.exec(line)?.[0] ?? [])
      .map((found) => `${path}: ${found}`),
  );
  assert.is(problems.join("\n"), "");
});

test("the rule sees a driver's code", () => {
  assert.ok(problemsOf("src/engine/write_queue.ts").length > 0);
});

test.run();
