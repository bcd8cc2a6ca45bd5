/**
 * The engine suite behind the range cache: on each binding with a capacity of a few pages, and in
 * memory with tiny pages and with the sizes of production.
 * @quick RUTILE_ENGINE=memory
 * @variants RUTILE_ENGINE=memory,librocksdb,rocksdb
 * @seconds 8
 */
import { test } from "uvu";
import { MIB } from "../../src/base/index.js";
import { rangeCacheLimits } from "../../src/engine/index.js";
import { CachedEngine } from "../support/engine/cached_engine.js";
import {
  bindingOfEnvironment,
  bindingPresent,
  diskHarness,
  memoryHarness,
} from "../support/engine/harness.js";
import { engineSuite } from "./engine_suite.js";

const TINY = { capacityBytes: 24 * 1024, pageBytes: 256, missesPerLoad: 2 };

/** Each load is several calls of the engine, so on disk there are fewer. */
const SMALL = { capacityBytes: 64 * 1024, pageBytes: 2048, missesPerLoad: 32 };

const binding = bindingOfEnvironment();
if (binding === "memory") {
  for (const [name, limits] of Object.entries({ tiny: TINY, usual: rangeCacheLimits(8 * MIB) })) {
    const harness = memoryHarness((engine) => new CachedEngine(engine, limits));
    engineSuite(`${name} range cache`, harness).run();
  }
} else if (bindingPresent(binding)) {
  engineSuite(`${binding} behind a small range cache`, diskHarness(binding, SMALL)).run();
} else {
  test.skip("engine conformance: the library is missing", () => {});
  test.run();
}
