/**
 * Gives V8's heap room for the buffers that pass through a store. V8 starts a full collection when the
 * heap has grown by a part of its size, and it counts new buffers as growth. A store's heap is small, so
 * a few large values are enough, although a cheap collection of the young generation would free them.
 *
 * The flag holds for the whole process, so a store inside an application leaves it alone.
 */
import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { MIB } from "../../base/index.js";
import { IS_NODE } from "../../host/index.js";

/** V8 collects the young generation at 32 MiB of new buffers, and frees them somewhat later. */
const ROOM_BYTES = 128 * MIB;
const MEMORY_SHARE_MAX = 1 / 16;
/** Coarse, so that the flag seldom changes. */
const PERCENT_STEP = 100;

/** Returns by how much a heap may grow. 0 leaves it to V8: such a heap is larger than the room. */
export function growingPercent(heapBytes: number, memoryBytes: number): number {
  const room = Math.min(ROOM_BYTES, MEMORY_SHARE_MAX * memoryBytes);
  return PERCENT_STEP * Math.floor(room / heapBytes);
}

/** Call it after the start: V8 rejects cached code once a flag has changed. */
export function keepHeapRoom(memoryBytes: number): void {
  if (!IS_NODE) return;
  if (process.execArgv.some((flag) => /^--heap.growing.percent/.test(flag))) return;
  let percent = 0;
  const adjust = (): void => {
    const wanted = growingPercent(getHeapStatistics().used_heap_size, memoryBytes);
    if (wanted !== percent) setFlagsFromString(`--heap-growing-percent=${wanted}`);
    percent = wanted;
  };
  adjust();
  new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection)) adjust();
  }).observe({ type: "gc" });
}

function isFullCollection(entry: object): boolean {
  const { detail } = entry as { detail: NodeGCPerformanceDetail };
  return detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}
