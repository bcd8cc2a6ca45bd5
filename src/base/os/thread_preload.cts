/**
 * Runs first in every thread of ours, and counts the calls that open or close a file (thread_files.ts).
 * Node's loader of ES modules reads with them too. It is CommonJS, so that nothing is loaded that way before it.
 */
import type { ThreadFiles, ThreadFilesKey } from "./thread_files.js" with { "resolution-mode": "import" };

import fs = require("node:fs");
import modules = require("node:module");
import threads = require("node:worker_threads");

const KEY: ThreadFilesKey = "rutile.thread-files";
/** A process that a thread forks inherits this preload, and shares nothing. */
const files = (threads.getEnvironmentData(KEY) as ThreadFiles | undefined) ?? {
  calls: new Int32Array(1),
  isEnding: new Int32Array(1),
};

/** Callers that wait for ever, with their handles. Node warns if it collects a handle that is open. */
const parked: unknown[] = [];

type Call<Result> = (...args: never[]) => Promise<Result>;

function counted<Result>(call: Call<Result>): Call<Result> {
  return async (...args) => {
    // It counts before it looks, and the starter does the reverse, so one of them sees the other.
    Atomics.add(files.calls, 0, 1);
    try {
      if (Atomics.load(files.isEnding, 0) === 0) return await call(...args);
    } finally {
      Atomics.sub(files.calls, 0, 1);
      Atomics.notify(files.calls, 0);
    }
    return new Promise((resolve) => parked.push([resolve, call]));
  };
}

/** As `counted`, and the same for the `close` of the handle. */
function countedOpen(open: Call<{ close(): Promise<void> }>): Call<unknown> {
  return counted(async (...args) => {
    const handle = await open(...args);
    return Object.assign(handle, { close: counted(handle.close.bind(handle)) });
  });
}

const { close, promises } = fs;
const closeLater = counted((descriptor: number) => new Promise<Error | null>((end) => close(descriptor, end))) as (
  descriptor: number,
) => Promise<Error | null>;

for (const name of ["appendFile", "readFile", "truncate", "writeFile"] as const) {
  Object.assign(promises, { [name]: counted<unknown>(promises[name]) });
}
// The loader names a module by its URL. In libuv's pool, its read would wait behind all that a program has queued there.
const { readFile } = promises;
Object.assign(promises, {
  readFile: async (...args: Parameters<typeof readFile>) =>
    args[1] === undefined && args[0] instanceof URL && args[0].pathname.endsWith(".js")
      ? fs.readFileSync(args[0])
      : readFile(...args),
});
Object.assign(promises, { open: countedOpen(promises.open), opendir: countedOpen(promises.opendir) });
// Streams close their files with it.
Object.assign(fs, {
  close: (descriptor: number, done?: fs.NoParamCallback) => void closeLater(descriptor).then(done),
});
modules.syncBuiltinESMExports();
