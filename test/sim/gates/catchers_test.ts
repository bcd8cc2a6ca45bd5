/**
 * Tests the tests: with each planted bug that has no seed, the case that bugs/catchers.ts names
 * must fail. Without the bug it passes, as a part of the suite.
 *
 * @full
 * @variants BUG_SHARD=0,1,2,3,4,5,6,7,8,9
 * @timeout 900
 */
import { fileURLToPath } from "node:url";
import { stripVTControlCharacters } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runAsync } from "../../support/process/run_async.js";
import { CATCHERS } from "../bugs/catchers.js";
import { isInShard } from "./fleet.js";

const CASE_TIMEOUT_MS = 300_000;
/** With some bugs, a case waits for what never comes. Its wait gives up after this time. */
const RUTILE_TEST_LIMIT_MS = "45000";
const CHOOSES_CASE = new URL("../../runner/preload.js", import.meta.url).href;
/** In the environment, so that the processes that a case starts have the bug too. */
const NODE_OPTIONS = `--import ${new URL("../bugs/preload.js", import.meta.url).href}`;

for (const [bug, { file, title }] of [...CATCHERS].filter(isInShard)) {
  test(`${file} fails with ${bug}`, async () => {
    const program = fileURLToPath(new URL(`../../${file}_test.js`, import.meta.url));
    const env = {
      ...process.env,
      NODE_OPTIONS,
      RUTILE_NODE_OPTIONS: NODE_OPTIONS,
      PLANTED_BUG: bug,
      RUTILE_TEST_TITLE: title,
      RUTILE_TEST_LIMIT_MS,
    };
    const line = ["--import", CHOOSES_CASE, program];
    const ran = await runAsync(process.execPath, line, env, CASE_TIMEOUT_MS);
    const output = stripVTControlCharacters(ran.stdout + ran.stderr);
    assert.ok(output.includes(`FAIL  "${title}`), `"${title}" does not fail:\n${output}`);
  });
}

test.run();
