/**
 * The view of a scan in a thread. It reads long values that lie side by side with an iterator, which costs less than a
 * get for each. On the event loop, engine/cold does the same with its spans. Hot path.
 */
import { compareParts, nextKey } from "../../../base/index.js";
import { alignUp, ENTRY_ROW_BYTES, SLICE_BYTES } from "../../../base/kernel/index.js";
import type { ArenaGet, ArenaGetResult } from "../../../engine/index.js";
import { RegionCursor } from "../region/cursor.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import { TxnSnapshot } from "../txn/snapshot.js";

/** The iterator may pass some old values between the keys. */
const ENTRIES_PER_KEY = 2;
/** An engine key begins with the bytes of its column family and of data. */
const PREFIX_BYTES = 2;

export class NeighbourValues extends TxnSnapshot {
  constructor(
    private readonly region: RegionSnapshot,
    private readonly fillsCache: boolean,
  ) {
    super(region, fillsCache);
  }

  /** Neighbours ascend, in the default column family. It stops at the first one that the block lacks. */
  override multiGetBlock(request: ArenaGet): ArenaGetResult {
    if (request.areNeighbours !== true) return super.multiGetBlock(request);
    const { count, keyTable, memory, outEnd, valueTable } = request;
    const view = new DataView(memory.buffer, memory.byteOffset);
    const u32 = (at: number): number => view.getUint32(at, true);
    const keyOf = (item: number): Uint8Array => {
      const slice = keyTable + item * SLICE_BYTES;
      return memory.slice(u32(slice) + PREFIX_BYTES, u32(slice) + u32(slice + 4));
    };
    const table = alignUp(request.out, 4);
    const itemsMax = ENTRIES_PER_KEY * count;
    const out = table + itemsMax * ENTRY_ROW_BYTES;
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
    const options = { fillCache: this.fillsCache };
    const cursor = new RegionCursor(this.region.iterate("default", first, nextKey(last), options));
    try {
      cursor.seekToFirst();
      return read(cursor);
    } finally {
      cursor.close();
    }
  }
}
