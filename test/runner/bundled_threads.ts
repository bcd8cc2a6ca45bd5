/**
 * Loaded before each test file. The compiled modules then start the threads of `open` and of the npm
 * binding from the bundle, as the package does: a thousand separate modules take three times as long to load.
 * A test that looks into the modules of a thread sets RUTILE_TEST_UNBUNDLED.
 */
import { syncBuiltinESMExports } from "node:module";
import threads, { type WorkerOptions } from "node:worker_threads";

const BUNDLED = new Map(
  ["engine/rocksdb/worker", "node/thread/main"].map((name) => [
    new URL(`../../src/${name}.js`, import.meta.url).href,
    new URL(`../../../app/src/${name}.cjs`, import.meta.url),
  ]),
);

threads.Worker = class Worker extends threads.Worker {
  constructor(program: string | URL, options?: WorkerOptions) {
    super((!process.env.RUTILE_TEST_UNBUNDLED && BUNDLED.get(String(program))) || program, options);
  }
};
syncBuiltinESMExports();
