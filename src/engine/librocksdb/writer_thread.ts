/** A thread of writers.ts. It makes one call at a time, on memory that the event loop keeps until the answer. */

import { starter } from "../../base/os/index.js";
import { LOADED } from "../thread_pool.js";
import { loadLibrocksdb } from "./api.js";

/** A function of librocksdb with its arguments. */
export type WriteCall = readonly ["rocksdb_write" | "rocksdb_flush_wal", ...number[]];

const { data: library, port } = starter<string>();
const api = loadLibrocksdb(library);

port.on("message", ([name, ...args]: WriteCall) => {
  api[name](...args);
  port.postMessage(true);
});
port.postMessage(LOADED);
