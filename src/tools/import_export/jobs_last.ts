/**
 * Orders the pairs of an import, so that one that stops at a bad pair has written no job, and queues are paused only
 * briefly. What keeps jobs from starting while the import runs is the pause (queue_pauses.ts).
 */
import { MIB } from "../../base/index.js";
import { queueSectionOf } from "../../format/codec/index.js";
import type { DataPair } from "./format/index.js";

/** A constant, because a resumed import must repeat the order. */
const HELD_BYTES_MAX = 64 * MIB;
/** The memory of a pair beside its bytes. */
const PAIR_BYTES = 400;
/** A schedule that has become due since the export adds a job at once. */
const HELD: ReadonlySet<string | undefined> = new Set(["waiting", "active", "job-schedule"]);

/** Returns whether a transactional key has the shape of one on which a worker acts. */
export function startsWork(key: Uint8Array): boolean {
  return HELD.has(queueSectionOf(key));
}

export class JobsLast {
  private held: DataPair[] = [];
  private bytes = 0;

  /** Returns the pairs to write now, and holds the jobs back while they fit. */
  pass(pairs: readonly DataPair[]): DataPair[] {
    const passed: DataPair[] = [];
    for (const pair of pairs) {
      const { isTxn, key, value } = pair;
      if (isTxn !== true || !startsWork(key)) passed.push(pair);
      else {
        // Copies, because a view would keep a whole chunk of the file.
        this.held.push({ ...pair, key: new Uint8Array(key), value: new Uint8Array(value) });
        this.bytes += key.length + value.length + PAIR_BYTES;
      }
      if (this.bytes > HELD_BYTES_MAX) for (const job of this.release()) passed.push(job);
    }
    return passed;
  }

  release(): DataPair[] {
    const { held } = this;
    [this.held, this.bytes] = [[], 0];
    return held;
  }
}
