/**
 * Writes a raw range delete. A binding without range deletes has to delete key by key, and all other
 * writes of the store wait meanwhile. So there a large range is deleted in slices, one proposal after
 * the other. The slices do not overlap: each key is deleted at one moment of the request.
 */
import { type KeyRange, ok } from "../../../base/index.js";
import type { CfName } from "../../../engine/index.js";
import { dataEndKey, dataKey } from "../../../format/codec/index.js";
import type { ReadDelegate, RequestHeader } from "../../raftstore/index.js";
import type { KvEngine } from "../region/kv_engine.js";
import type { ReadReply, Reply } from "../request.js";

/** Most keys of a slice, and most bytes of them; below the npm binding's limits for one batch. */
const SLICE_KEYS = 2048;
const SLICE_KEY_BYTES = 256 * 1024;

/** Deletes a range of region keys, which the caller has checked with `header`. */
export async function writeRangeDelete(
  kv: KvEngine,
  header: RequestHeader,
  cf: CfName,
  { start, end }: KeyRange,
): Promise<Reply<void>> {
  for (let from = start; ; ) {
    const peer = kv.check(header);
    if (!peer.ok) return peer;
    const reading = kv.isRangeDeleteCheap ? ok(undefined) : nextSlice(kv, peer.value, cf, from, end);
    const slice = reading instanceof Promise ? await reading : reading;
    if (!slice.ok) return slice;
    const next = slice.value;
    const batch = kv.newBatch();
    batch.deleteRange(cf, dataKey(from), dataEndKey(next ?? end));
    // The request counts as applied with its last slice.
    const ofSlice = next === undefined ? header : { ...header, writeIds: undefined };
    const reply = await kv.write(peer.value, ofSlice, batch, { frees: true });
    if (!reply.ok || next === undefined) return reply;
    from = next;
  }
}

/** Returns the first key after the slice that begins at `from`; undefined if that is the last one. */
function nextSlice(
  kv: KvEngine,
  peer: ReadDelegate,
  cf: CfName,
  from: Uint8Array,
  end: Uint8Array,
): ReadReply<Uint8Array | undefined> {
  const snapshot = kv.snapshot(peer);
  const read = (): Reply<Uint8Array | undefined> => {
    const cursor = snapshot.cursor(cf, from, end, true);
    try {
      cursor.seekToFirst();
      cursor.take(SLICE_KEYS, SLICE_KEY_BYTES);
      return ok(cursor.take(1, 1).keys[0]);
    } finally {
      cursor.close();
    }
  };
  return kv.waits.read(snapshot, Number.POSITIVE_INFINITY, read, SLICE_KEYS + 2);
}
