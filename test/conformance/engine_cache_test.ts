/**
 * The engine suite behind the range cache: on each binding with a capacity of a few pages, and in
 * memory with tiny pages and with the sizes of production.
 * @quick RUTILE_ENGINE=memory
 * @variants RUTILE_ENGINE=memory,librocksdb,rocksdb
 */
import { type Test, test } from "uvu";
import { MIB } from "../../src/base/index.js";
import type { RangeCacheLimits } from "../../src/engine/cache/limits.js";
import { type EngineBinding, rangeCacheLimits } from "../../src/engine/index.js";
import { CachedEngine } from "../support/engine/cached_engine.js";
import { bindingOfEnvironment, bindingPresent, diskHarness, memoryHarness } from "../support/engine/harness.js";
import { engineSuite } from "./engine_suite.js";

const TINY = { capacityBytes: 24 * 1024, pageBytes: 256, missesPerLoad: 2 };

/** Each load is several calls of the engine, so on disk there are fewer. */
const SMALL = { capacityBytes: 64 * 1024, pageBytes: 2048, missesPerLoad: 32 };

function inMemory(name: string, limits: RangeCacheLimits): Test {
  return engineSuite(
    name,
    memoryHarness((engine) => new CachedEngine(engine, limits)),
  );
}

function suiteOf(binding: EngineBinding): Test {
  if (binding === "memory") return inMemory("a tiny range cache", TINY);
  return engineSuite(`${binding} behind a small range cache`, diskHarness(binding, SMALL));
}

const binding = bindingOfEnvironment();
if (binding === "memory") inMemory("the usual range cache", rangeCacheLimits(8 * MIB)).run();
const isPresent = bindingPresent(binding);
if (!isPresent) test.skip("engine conformance: the library is missing", () => {});
const cases = isPresent ? suiteOf(binding) : test;
cases.run();
