/**
 * The programs of the manual run as a user's programs, and print what they promise after `// → `.
 * @full
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { PAGES, promised, TOUR } from "../../support/docs/pages.js";
import { assertPrints, programsOf, SharedCluster } from "../../support/docs/programs.js";

const test = suite("programs of the manual");

const cluster = new SharedCluster();
test.after(() => cluster.stop());

// Those of the tour build on each other: integration/package goes it.
const programs = PAGES.filter((page) => page !== TOUR).flatMap((page) => programsOf(page));

test("there are programs, and each promises something", () => {
  assert.ok(programs.length >= 7, `${programs.length} programs`);
  for (const { name, text } of programs) assert.ok(promised(text).length > 0, name);
});

for (const { name, text } of programs) test(name, async () => assertPrints(await cluster.pointAt(text)));

test.run();
