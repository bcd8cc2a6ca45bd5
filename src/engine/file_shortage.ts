/**
 * Lets an engine outlast a time in which its process has no file descriptor left. A server divides its descriptors
 * (node/process/open_files.ts), but a program may take them all.
 */
import { isMainThread } from "node:worker_threads";
import { hasSpareFiles } from "../base/os/index.js";
import { poll } from "../base/timers/index.js";
import type { WritePort } from "./write_queue.js";

/** How reads and writes wait for descriptors: a minute at most. */
export const SHORTAGE_PACE = { pauseMs: 50, triesMax: 1200 };
/** RocksDB counts whole blocks of a memtable, so it may find one full a little early. */
const FULL_SHARE = 7 / 8;
const LOOKS_PER_MEMTABLE = 16;
/** What a record takes in a memtable beyond its bytes in a batch, at most. */
const RECORD_BYTES = 64;

/**
 * Returns a port whose writes wait for spare descriptors if they may fill the memtable. RocksDB then opens files, and
 * takes no write ever again if that fails. Other writes go on, because the program may close its files only after them.
 */
export function withSpareFiles(port: WritePort, memtableBytes: number, property: (name: string) => number): WritePort {
  if (isMainThread) return port;
  const stepBytes = memtableBytes / LOOKS_PER_MEMTABLE;
  let [usedBytes, lookAtBytes] = [0, 0];
  return {
    apply: (bytes, sync, records) => {
      const addedBytes = bytes.length + RECORD_BYTES * records.index.count;
      // Between two looks the figure only grows, so it is too high if the memtable was replaced.
      if (usedBytes + addedBytes >= lookAtBytes) {
        usedBytes = property("rocksdb.cur-size-active-mem-table");
        lookAtBytes = usedBytes + stepBytes;
      }
      usedBytes += addedBytes;
      const apply = (): Promise<void> => port.apply(bytes, sync, records);
      if (usedBytes < FULL_SHARE * memtableBytes || hasSpareFiles()) return apply();
      return poll(SHORTAGE_PACE, async () => hasSpareFiles(), Boolean).then(apply);
    },
    syncLog: () => port.syncLog(),
  };
}
