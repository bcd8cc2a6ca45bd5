/** Loaded before each test file, to apply a chosen title and SEED. */
import { registerHooks } from "node:module";
import { isMainThread } from "node:worker_threads";

const { RUTILE_TEST_TITLE, SEED } = process.env;

// Threads that a test starts load this too.
if (isMainThread) {
  if (RUTILE_TEST_TITLE !== undefined) registerHooks(await import("./resolve.js"));
  if (SEED !== undefined) {
    const { configureGlobal } = await import("fast-check");
    configureGlobal({ seed: Number.parseInt(SEED, 10) });
  }
}
