/**
 * Runs the engine suite on each binding, one a process.
 * @quick RUTILE_ENGINE=memory
 * @variants RUTILE_ENGINE=memory,librocksdb,rocksdb
 */
import { test } from "uvu";
import { harnessOfEnvironment } from "../support/engine/harness.js";
import { engineSuite } from "./engine_suite.js";

const harness = harnessOfEnvironment();
if (harness === undefined) test.skip("engine conformance: the library is missing", () => {});
const cases = harness === undefined ? test : engineSuite(harness.binding, harness);
cases.run();
