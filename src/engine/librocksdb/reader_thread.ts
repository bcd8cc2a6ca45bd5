/** A thread of readers.ts. It answers one job at a time, from snapshots that the event loop keeps open. */

import { starter } from "../../base/os/index.js";
import { LOADED } from "../thread_pool.js";
import { allocateFixed, loadLibrocksdb } from "./api.js";
import { answerJob } from "./fetch_job.js";
import { BLOCK_BYTES, NativeDatabase } from "./native.js";

export type ReaderJob = readonly [db: number, path: string, needs: Uint8Array];

const { data: library, port } = starter<string>();
// Before the first job, whose time is taken for that of the disk.
const api = loadLibrocksdb(library);
const block = allocateFixed(BLOCK_BYTES);

port.on("message", ([db, path, needs]: ReaderJob) => {
  const frames = answerJob(new NativeDatabase(api, path, db, false, block), needs);
  port.postMessage(
    frames,
    frames.map(({ buffer }) => buffer as ArrayBuffer),
  );
});
port.postMessage(LOADED);
