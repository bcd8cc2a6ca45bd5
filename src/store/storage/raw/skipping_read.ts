/** Feeds a SkippingScan from a snapshot, one block in each step of the read pool. */
import { attempt, type Entries, Miss } from "../../../engine/index.js";
import type { SkippedPage, SkippingScan } from "../../raw/index.js";
import type { SlicedRead } from "../read_pool.js";
import type { DiskWait } from "../region/disk_waits.js";
import type { RegionSnapshot } from "../region/kv_engine.js";

export class SkippingRead implements SlicedRead<SkippedPage> {
  constructor(
    private readonly scan: SkippingScan,
    private readonly snapshot: RegionSnapshot,
    private readonly onRead: () => void,
    private readonly wait: (miss: Miss) => DiskWait,
  ) {}

  get bytes(): number {
    return this.scan.bytes;
  }

  step(maxItems: number, maxBytes: number): boolean | DiskWait {
    const { scan, snapshot } = this;
    const { wanted } = scan;
    if (wanted === undefined) return true;
    const take = (): Entries => {
      const cursor = snapshot.cursor(wanted.cf, wanted.start, wanted.end, false);
      try {
        cursor.seekToFirst();
        return cursor.take(maxItems, maxBytes);
      } finally {
        cursor.close();
      }
    };
    // The steps alternate between two column families, and each would free what the other has read ahead.
    snapshot.cold?.keepFetched();
    const entries = attempt(snapshot, take, 4 * maxItems);
    if (entries instanceof Miss) return this.wait(entries);
    scan.add(entries);
    return scan.wanted === undefined;
  }

  result(): SkippedPage {
    this.onRead();
    return this.scan;
  }

  close(): void {
    this.snapshot.close();
  }
}
