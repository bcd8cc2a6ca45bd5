/**
 * The model of overlapping calls, in processes that share a directory and are killed at random.
 * ROUNDS=100 runs it for longer.
 *
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { test } from "uvu";
import { librocksdbLoads } from "../../../support/engine/librocksdb.js";
import { runSharers } from "../../../support/open/overlap/sharers.js";
import { requires } from "../../../support/requires.js";
import { testPrng } from "../../../support/seeds.js";

const { ROUNDS = "6", RUTILE_ENGINE: binding = "rocksdb" } = process.env;
const isNpm = binding === "rocksdb";
const each = isNpm || requires("librocksdb", librocksdbLoads) ? test : test.skip;

each("no acknowledged write is lost or doubled, and watches go on", () => {
  const options = {
    apiVersion: isNpm ? "V1" : "V2",
    config: { "engine.binding": binding },
  } as const;
  return runSharers(Number(ROUNDS), options, testPrng(isNpm ? 1 : 2));
});

test.run();
