/** Random tests get their seeds from test/support/seeds.ts, which prints them and takes SEED. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, filesBelow } from "./sources.js";

/** A source that is made in an argument is not listed: the test itself draws nothing from it. */
const OWN_SEEDS = [/= new Prng\(\d/, /\bseed: [\d_]+(?:n|, numRuns)/, /\benv\.SEED\b/];

function problemsOf(path: string, code: string): string[] {
  return code.split("\n").flatMap((line, i) => (OWN_SEEDS.some((rule) => rule.test(line)) ? [`${path}:${i + 1}`] : []));
}

test("no test has a seed that SEED cannot replace", () => {
  const files = filesBelow("test", "_test.ts");
  assert.is(files.flatMap((path) => problemsOf(path, codeOf(path))).join("\n"), "");
});

test("the rule sees fixed seeds, and not those of dependencies", () => {
  const lines = [
    "const prng = new Prng(7n);",
    "{ seed: 4, numRuns: 500 },",
    "new PdFakeCluster({ seed: 3n });",
    "const seed = process.env.SEED;",
    "new RawNode(options, { prng: new Prng(1n) });",
    "{ seed: seedOf(4), numRuns: 500 },",
  ];
  assert.equal(problemsOf("x", lines.join("\n")), ["x:1", "x:2", "x:3", "x:4"]);
});

test.run();
