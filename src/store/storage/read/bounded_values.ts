/**
 * The view of a forward scan that is bounded by bytes. A write record does not tell the size of its long value, so the
 * gets of one step could load hundreds of megabytes. An iterator stops at a number of bytes, and so this view reads
 * long values with one. It reports those beyond the bound as absent, and the scan ends before the first of them.
 * Hot path.
 */
import { compareParts, latin1, MIB, nextKey } from "../../../base/index.js";
import { alignUp, ENTRY_ROW_BYTES, SLICE_BYTES } from "../../../base/kernel/index.js";
import type { ArenaGet, ArenaGetResult } from "../../../engine/index.js";
import { SHORT_VALUE_MAX_BYTES } from "../../../format/codec/index.js";
import type { MvccCf } from "../../mvcc/index.js";
import { RegionCursor } from "../region/cursor.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import { TxnSnapshot } from "../txn/snapshot.js";

const READ_BYTES_MAX = MIB;
/** An engine key begins with the bytes of its column family and of data. */
const PREFIX_BYTES = 2;

/** Returns the view for a KvScan. Only a forward scan may have `bytesMax`. */
export function scanView(region: RegionSnapshot, fillCache: boolean, bytesMax: number | undefined): TxnSnapshot {
  if (bytesMax === undefined) return new TxnSnapshot(region, fillCache);
  // A step reads twice: a block, and then what that has left.
  return new BoundedValues(region, fillCache, Math.min(READ_BYTES_MAX, Math.ceil(bytesMax / 2)));
}

class BoundedValues extends TxnSnapshot {
  /** `readBytes` bounds one call. The old values between its keys count. */
  constructor(
    private readonly region: RegionSnapshot,
    fillCache: boolean,
    private readonly readBytes: number,
  ) {
    super(region, fillCache);
  }

  /** The keys ascend. The first is read whatever its size, so each page makes progress. */
  override multiGet(cf: MvccCf, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    const [first, last] = [keys[0], keys.at(-1)];
    if (cf !== "default" || first === undefined || last === undefined) return super.multiGet(cf, keys);
    // The block has missed, and a second fetch of the same values would be wasted.
    if (this.cold?.isInVain === true) return keys.map(() => undefined);
    const taken = this.between(first, last, (cursor) => cursor.take(entriesIn(this.readBytes), this.readBytes));
    const found = new Map(taken.keys.map((key, i) => [latin1(key), taken.values[i]]));
    return keys.map((key) => found.get(latin1(key)));
  }

  /** The keys ascend, in the default column family. It stops at the first one that the block lacks. */
  override multiGetBlock(request: ArenaGet): ArenaGetResult {
    const { count, keyTable, memory, valueTable } = request;
    const view = new DataView(memory.buffer, memory.byteOffset);
    const u32 = (at: number): number => view.getUint32(at, true);
    const keyOf = (item: number): Uint8Array => {
      const slice = keyTable + item * SLICE_BYTES;
      return memory.slice(u32(slice) + PREFIX_BYTES, u32(slice) + u32(slice + 4));
    };
    const table = alignUp(request.out, 4);
    const itemsMax = entriesIn(Math.min(this.readBytes, request.outEnd - table));
    const out = table + itemsMax * ENTRY_ROW_BYTES;
    const outEnd = Math.min(request.outEnd, out + this.readBytes);
    if (count === 0 || out >= outEnd) return { done: 0, outUsedEnd: request.out };
    const { items, outUsedEnd } = this.between(keyOf(0), keyOf(count - 1), (cursor) =>
      cursor.takeBlock({ memory, table, itemsMax, out, outEnd, reverse: false }),
    );
    let done = 0;
    for (let i = 0; i < items && done < count; i++) {
      const entry = table + i * ENTRY_ROW_BYTES;
      const entryAt = u32(entry);
      const keyAt = u32(keyTable + done * SLICE_BYTES);
      const keyEnd = keyAt + u32(keyTable + done * SLICE_BYTES + 4);
      if (compareParts(memory, entryAt, entryAt + u32(entry + 4), memory, keyAt, keyEnd, PREFIX_BYTES) !== 0) continue;
      const value = valueTable + done++ * SLICE_BYTES;
      view.setUint32(value, u32(entry + 8), true);
      view.setUint32(value + 4, u32(entry + 12), true);
    }
    return { done, outUsedEnd };
  }

  private between<T>(first: Uint8Array, last: Uint8Array, read: (cursor: RegionCursor) => T): T {
    const ahead = { items: entriesIn(this.readBytes) + 1, bytes: this.readBytes };
    const options = { fillCache: false, ahead };
    const cursor = new RegionCursor(this.region.iterate("default", first, nextKey(last), options));
    try {
      cursor.seekToFirst();
      return read(cursor);
    } finally {
      cursor.close();
    }
  }
}

/** Returns the most long values that so many bytes can hold. */
function entriesIn(bytes: number): number {
  return Math.ceil(bytes / SHORT_VALUE_MAX_BYTES);
}
