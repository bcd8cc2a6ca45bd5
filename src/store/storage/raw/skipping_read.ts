/** Feeds a SkippingScan from a snapshot, one block in each step of the read pool or of a thread. */
import { assert, KIB } from "../../../base/index.js";
import { attempt, type Entries, Miss, type ReadAhead } from "../../../engine/index.js";
import type { RawScanPair, SkippedPage, SkippingScan } from "../../raw/index.js";
import { LONG_PASS_BYTES, type SlicedRead, type ThreadRead } from "../read_pool.js";
import { RegionCursor } from "../region/cursor.js";
import type { DiskWait } from "../region/disk_waits.js";
import type { LentRegion, RegionSnapshot } from "../region/kv_engine.js";

const BLOCK = { items: 256, bytes: 256 * KIB };
/** The engine's own guess doubles with each fetch, and the page would leave half of that unused. */
const AHEAD: ReadAhead = { items: 8 * BLOCK.items, bytes: 2 * BLOCK.bytes };

/** Gives the scan the block that it wants. Returns whether its page is complete. */
export function feedSkipping(scan: SkippingScan, snapshot: RegionSnapshot): boolean | Miss {
  const { wanted } = scan;
  if (wanted === undefined) return true;
  const take = (): Entries => {
    const { cf, end, start } = wanted;
    const cursor = new RegionCursor(snapshot.iterate(cf, start, end, { fillCache: false, ahead: AHEAD }));
    try {
      cursor.seekToFirst();
      return cursor.take(BLOCK.items, BLOCK.bytes);
    } finally {
      cursor.close();
    }
  };
  const entries = attempt(snapshot, take, AHEAD.items);
  if (entries instanceof Miss) return entries;
  scan.add(entries);
  return scan.wanted === undefined;
}

export class SkippingRead implements SlicedRead<SkippedPage> {
  constructor(
    private readonly scan: SkippingScan,
    private readonly snapshot: RegionSnapshot,
    private readonly onRead: (keys: number, bytes: number) => void,
    private readonly wait: (miss: Miss) => DiskWait,
  ) {
    // The steps alternate between two column families, and each would free what the other has read ahead.
    snapshot.cold?.keepFetched();
  }

  get bytes(): number {
    return this.scan.bytes;
  }

  get isLong(): boolean {
    return this.scan.readBytes >= LONG_PASS_BYTES;
  }

  step(): boolean | DiskWait {
    const isDone = feedSkipping(this.scan, this.snapshot);
    return isDone instanceof Miss ? this.wait(isDone) : isDone;
  }

  result(): SkippedPage {
    this.onRead(this.scan.pairs.length, this.scan.readBytes);
    return this.scan;
  }

  close(): void {
    this.snapshot.close();
  }

  /** Before it has decided a key, the thread would only read the same blocks again. */
  lend(): LentRegion | undefined {
    return this.scan.lastKey.length > 0 ? this.snapshot.lend() : undefined;
  }

  rest(): ThreadRead<SkippedPage> {
    const { scan } = this;
    return {
      read: { kind: "skippingScan", page: scan.rest() },
      result: (found, { skipped }) => {
        assert(skipped !== undefined, "a thread tells where its page ends");
        const pairs = scan.pairs.concat(found as RawScanPair[]);
        this.onRead(pairs.length, scan.readBytes + skipped.readBytes);
        return { pairs, lastKey: skipped.lastKey };
      },
    };
  }
}
