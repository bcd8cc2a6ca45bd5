/**
 * The unmodified Rust client against one node and against three stores.
 * @full
 * Whoever comes first builds it, which takes minutes; see build.ts.
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { librocksdbLoads } from "../support/engine/librocksdb.js";
import { buildRust, runChecks } from "../support/interop.js";
import { type StartOptions, startRutile, THREE_STORES } from "../support/process/rutile_process.js";
import { hasProgram, requires } from "../support/requires.js";

const BINDING = process.env.RUTILE_ENGINE ?? "rocksdb";
const CHECKS = 6;

const present =
  requires("cargo", () => hasProgram("cargo")) && (BINDING !== "librocksdb" || requires("librocksdb", librocksdbLoads));
const program = present ? await buildRust() : "";

const CONFIG = `[engine]\nbinding = "${BINDING}"\n`;

async function checkClient(options: StartOptions, ...args: string[]): Promise<void> {
  const node = await startRutile(options);
  try {
    const result = await runChecks(program, [...args, node.ready.pd]);
    assert.equal(result.failed, [], `${result.failed.join("\n")}\n${node.output()}`);
    assert.is(result.passed.length, CHECKS);
  } finally {
    assert.is(await node.stop(), 0, node.output());
  }
}

(present ? test : test.skip)("client-rust RawClient, one node", () => checkClient({ config: CONFIG }));

(present ? test : test.skip)("client-rust RawClient, three stores", () =>
  checkClient({ args: THREE_STORES, config: CONFIG }),
);

(present ? test : test.skip)("client-rust TransactionClient, one node", () => checkClient({ config: CONFIG }, "txn"));

(present ? test : test.skip)("client-rust TransactionClient, three stores", () =>
  checkClient({ args: THREE_STORES, config: CONFIG }, "txn"),
);

test.run();
