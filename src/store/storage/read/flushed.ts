/** KvBufferBatchGet: reads what a pipelined transaction has flushed, in slices. */

import { ok } from "../../../base/index.js";
import { Miss } from "../../../engine/index.js";
import { flushedPairs } from "../../mvcc/index.js";
import type { SlicedRead } from "../read_pool.js";
import type { DiskWait } from "../region/disk_waits.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import { deadlineFailure } from "../txn/errors.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { TxnPair, TxnReply } from "../txn/types.js";
import type { ReadRun } from "./run.js";

/** One request under way; it closes the snapshot. */
export class FlushedRead implements SlicedRead<TxnReply<readonly TxnPair[]>> {
  private readonly pairs: TxnPair[] = [];
  private next = 0;
  private isLate = false;

  constructor(
    private readonly run: ReadRun,
    private readonly inner: RegionSnapshot,
    private readonly keys: readonly Uint8Array[],
    private readonly startTs: bigint,
  ) {}

  get bytes(): number {
    return this.run.details.statistics.processedSize;
  }

  step(maxItems: number): boolean | DiskWait {
    const { ctx, details, isLate } = this.run;
    this.isLate = isLate;
    if (isLate) return true;
    const keys = this.keys.slice(this.next, this.next + maxItems);
    const snapshot = new TxnSnapshot(this.inner, ctx.fillCache);
    const source = { snapshot, statistics: details.statistics };
    const pairs = this.run.attempt(this.inner, () => flushedPairs(source, keys, this.startTs));
    if (pairs instanceof Miss) return this.run.wait(pairs);
    this.next += keys.length;
    this.pairs.push(...pairs);
    return this.next >= this.keys.length;
  }

  result(): TxnReply<readonly TxnPair[]> {
    return this.isLate ? deadlineFailure() : ok(this.pairs);
  }

  close(): void {
    this.inner.close();
  }
}
