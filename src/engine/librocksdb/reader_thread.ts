/** A thread of readers.ts. It answers one job at a time, from snapshots that the event loop keeps open. */

import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/index.js";
import { LOADED } from "../thread_pool.js";
import type { LentSnapshot } from "../types.js";
import { loadLibrocksdb } from "./api.js";
import { answerJob } from "./fetch_job.js";
import { NativeDatabase } from "./native.js";

const { db, library, path } = workerData as Omit<LentSnapshot, "snapshot">;
const port = parentPort;
assert(port !== null, "this program is a thread");
// Before the first job, whose time is taken for that of the disk.
const database = new NativeDatabase(loadLibrocksdb(library), path, db);

port.on("message", (job: Uint8Array) => {
  const frames = answerJob(database, job);
  port.postMessage(
    frames,
    frames.map(({ buffer }) => buffer as ArrayBuffer),
  );
});
port.postMessage(LOADED);
