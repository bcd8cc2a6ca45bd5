/**
 * Remembers an upper bound of the timestamps of the records that this store has proposed for each key. A put or a
 * delete only has to know that its key has no record from its start_ts on, and this saves the seek, which in a large
 * database is most of its cost. Earlier leaders' records are bounded by `MaxTs.leadsSince`. Pure. Hot path.
 *
 * Invariant: both slots of a key are at least the timestamp of each of its records. Rounding keeps that order.
 */
import { hashBytes } from "../../../base/index.js";
import { MVCC_PREFIX_BYTES, TS_BYTES } from "../../../base/kernel/index.js";
import { type BatchIndex, CF_PREFIX } from "../../../engine/index.js";

/** With 8,000 keys written since a transaction's start, one in 300 of its keys is sought in vain. */
const SLOT_BITS = 18;

const firstSlot = (hash: number): number => hash & ((1 << SLOT_BITS) - 1);
const secondSlot = (hash: number): number => Math.imul(hash, 0x9e37_79b1) >>> (32 - SLOT_BITS);
const ignore = (): void => {};

export class WrittenVersions {
  private readonly newest = new Float64Array(1 << SLOT_BITS);

  /** Call it before a batch is proposed. */
  note(batch: Uint8Array, index: BatchIndex): void {
    let view: DataView | undefined;
    const put = (at: number, end: number): void => {
      const tsAt = end - TS_BYTES;
      if (batch[at] !== CF_PREFIX.write || tsAt <= at) return;
      view ??= new DataView(batch.buffer, batch.byteOffset);
      const ts = (~view.getUint32(tsAt) >>> 0) * 2 ** 32 + (~view.getUint32(tsAt + 4) >>> 0);
      const hash = hashBytes(batch, at + MVCC_PREFIX_BYTES, tsAt);
      this.raise(firstSlot(hash), ts);
      this.raise(secondSlot(hash), ts);
    };
    index.visit({ put, delete: ignore, deleteRange: ignore });
  }

  /** Returns a test for encoded keys that holds only if all their noted records lie below `ts`. */
  below(ts: bigint): (key: Uint8Array) => boolean {
    const [{ newest }, bound] = [this, Number(ts)];
    return (key) => {
      const hash = hashBytes(key);
      return (newest[firstSlot(hash)] as number) < bound || (newest[secondSlot(hash)] as number) < bound;
    };
  }

  private raise(slot: number, ts: number): void {
    if (ts > (this.newest[slot] as number)) this.newest[slot] = ts;
  }
}
