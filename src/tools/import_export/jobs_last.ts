/**
 * Orders the pairs of an import, so that one that stops at a bad pair has written no job, and queues are paused only
 * briefly. What keeps jobs from starting while the import runs is the pause (queue_pauses.ts).
 */
import { deserialize, serialize } from "node:v8";
import { MIB } from "../../base/index.js";
import { queueSectionOf } from "../../format/codec/index.js";
import type { DataPair } from "./format/index.js";
import { PAGE_BYTES, SpillingList, SpillingPages } from "./spilling.js";

const MEMORY_BYTES = 64 * MIB;
const BATCH_BYTES = MIB;
/** A schedule that has become due since the export adds a job at once. */
const HELD: ReadonlySet<string | undefined> = new Set(["waiting", "active", "job-schedule"]);

/** Returns whether a transactional key has the shape of one on which a worker acts. */
export function startsWork(key: Uint8Array): boolean {
  return HELD.has(queueSectionOf(key));
}

export class JobsLast implements Disposable {
  private readonly held = new SpillingList(new SpillingPages(MEMORY_BYTES / PAGE_BYTES, "the jobs"));

  get count(): number {
    return this.held.count;
  }

  /** Returns the pairs to write now, and holds the jobs back. */
  pass(pairs: readonly DataPair[]): DataPair[] {
    const passed: DataPair[] = [];
    for (const pair of pairs) {
      if (pair.isTxn === true && startsWork(pair.key)) this.held.push(serialize(pair));
      else passed.push(pair);
    }
    return passed;
  }

  /** Yields the jobs in batches, in the order of the file. */
  *batches(): Generator<DataPair[]> {
    let [batch, bytes] = [[] as DataPair[], 0];
    for (const item of this.held.between(0, this.held.end)) {
      batch.push(deserialize(item));
      bytes += item.length;
      if (bytes < BATCH_BYTES) continue;
      yield batch;
      [batch, bytes] = [[], 0];
    }
    yield batch;
  }

  [Symbol.dispose](): void {
    this.held.close();
  }
}
