/**
 * Writes a raw range delete. A binding without range deletes has to delete key by key, and all other
 * writes of the store wait meanwhile. So there a large range is deleted in slices, one proposal after
 * the other. Each key is deleted at one moment of the request, with all its versions.
 */
import { type KeyRange, ok } from "../../../base/index.js";
import type { CfName } from "../../../engine/index.js";
import { dataKey, dataRange, originKey } from "../../../format/codec/index.js";
import { DeletionSlices } from "../../jobs/index.js";
import { type FeedGap, putGap } from "../../mvcc/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { KvEngine } from "../region/kv_engine.js";
import type { ReadReply, Reply, RequestContext } from "../request.js";
import type { RawDeps } from "./context.js";

/** Most keys of a slice, and most bytes of them; below the bundled engine's limits for one batch. */
const SLICE_KEYS = 2048;
const SLICE_KEY_BYTES = 256 * 1024;

/** Deletes a range of region keys, which the caller has checked with `header`. */
export async function writeRangeDelete(
  deps: RawDeps,
  header: RequestContext,
  cf: CfName,
  keys: KeyRange,
  hasVersions: boolean,
): Promise<Reply<void>> {
  const write = (gap?: FeedGap) => writeSlices(deps, header, cf, keys, hasVersions, gap);
  // Only raw keys with versions can be watched.
  if (!hasVersions) return write();
  const peer = deps.kv.check(header);
  return peer.ok ? deps.gaps.around({ keys, peer: peer.value }, write) : peer;
}

async function writeSlices(
  { gate, kv }: RawDeps,
  header: RequestContext,
  cf: CfName,
  { start, end }: KeyRange,
  hasVersions: boolean,
  gap: FeedGap | undefined,
): Promise<Reply<void>> {
  const slices = new DeletionSlices(cf, dataRange(start, end), hasVersions);
  for (;;) {
    const peer = kv.check(header);
    if (!peer.ok) return peer;
    const from = originKey(slices.unread.start);
    const reading = kv.isRangeDeleteCheap ? ok(undefined) : readSlice(kv, peer.value, cf, from, end);
    const read = reading instanceof Promise ? await reading : reading;
    if (!read.ok) return read;
    const ends = read.value;
    const slice = ends === undefined ? slices.rest : slices.cut(dataKey(ends.first), dataKey(ends.last));
    if (slice === undefined) continue;
    const batch = kv.newBatch();
    batch.deleteRange(cf, slice.start, slice.end);
    if (gap !== undefined) putGap(batch, gap);
    // The request counts as applied with its last slice.
    const ofSlice = ends === undefined ? header : { ...header, writeIds: undefined };
    const reply = await gate.write(header, () => kv.write(peer.value, ofSlice, batch, { frees: true }));
    if (!reply.ok || ends === undefined) return reply;
  }
}

interface SliceEnds {
  readonly first: Uint8Array;
  readonly last: Uint8Array;
}

/** Reads the keys of a slice that begins at `from`. Returns undefined if no key follows them. */
function readSlice(
  kv: KvEngine,
  peer: ReadDelegate,
  cf: CfName,
  from: Uint8Array,
  end: Uint8Array,
): ReadReply<SliceEnds | undefined> {
  const snapshot = kv.snapshot(peer);
  const read = (): Reply<SliceEnds | undefined> => {
    const cursor = snapshot.cursor(cf, from, end, true);
    try {
      cursor.seekToFirst();
      const { keys } = cursor.take(SLICE_KEYS, SLICE_KEY_BYTES);
      const [first, last] = [keys[0], keys.at(-1)];
      return ok(cursor.valid && first && last ? { first, last } : undefined);
    } finally {
      cursor.close();
    }
  };
  return kv.waits.read(snapshot, Number.POSITIVE_INFINITY, read, SLICE_KEYS + 2);
}
