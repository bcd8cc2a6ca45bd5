/**
 * RawBatchGet of many keys, in slices on one snapshot (storage/read_pool.ts): 4 to 10 us a key.
 * Each slice checks its keys first; the first key outside the region ends the read.
 */

import { ok } from "../../../base/index.js";
import { attempt, type CfName, Miss } from "../../../engine/index.js";
import type { Region } from "../../../format/region/index.js";
import { checkKeysInRegion } from "../../raftstore/index.js";
import { getStored, type RawFormat } from "../../raw/index.js";
import { regionFailure } from "../errors.js";
import type { SlicedRead } from "../read_pool.js";
import type { DiskWait } from "../region/disk_waits.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import type { Reply } from "../request.js";
import type { KvPair } from "./types.js";

/** Keys and values that were found, and how many bytes they are. */
export class FoundPairs {
  readonly pairs: KvPair[] = [];
  bytes = 0;

  constructor(
    private readonly format: RawFormat,
    private readonly nowSeconds: number,
  ) {}

  /** Adds the keys whose stored values are alive. */
  add(keys: readonly Uint8Array[], stored: readonly (Uint8Array | undefined)[]): void {
    for (const [i, key] of keys.entries()) {
      const found = stored[i];
      const value = found === undefined ? undefined : this.format.liveValue(found, this.nowSeconds);
      if (value === undefined) continue;
      this.pairs.push({ key, value });
      this.bytes += key.length + value.length;
    }
  }
}

/** Returns the stored values of encoded keys; in API V2 each key's newest version. */
export function storedOn(
  format: RawFormat,
  snapshot: RegionSnapshot,
  cf: CfName,
  keys: readonly Uint8Array[],
): (Uint8Array | undefined)[] {
  if (!format.versioned) return snapshot.multiGet(cf, keys);
  return keys.map((key) => getStored(format, snapshot, cf, key));
}

export class RawBatchGetRead implements SlicedRead<Reply<KvPair[]>> {
  /** Always 0: the client named the keys, so the size of the result is not limited. */
  readonly bytes = 0;
  /** The region when the snapshot was taken: it may be split meanwhile. */
  private readonly region: Region;
  private next = 0;
  private failure: Reply<KvPair[]> | undefined;

  private readonly found: FoundPairs;

  /** `keys` are user keys. `close` closes the snapshot; `onRead` gets the bytes of the result. */
  constructor(
    private readonly format: RawFormat,
    private readonly snapshot: RegionSnapshot,
    private readonly cf: CfName,
    private readonly keys: readonly Uint8Array[],
    nowSeconds: number,
    private readonly onRead: (bytes: number) => void,
    private readonly wait: (miss: Miss) => DiskWait,
  ) {
    this.region = snapshot.peer.region;
    this.found = new FoundPairs(format, nowSeconds);
  }

  step(maxItems: number): boolean | DiskWait {
    const keys = this.keys.slice(this.next, this.next + maxItems);
    const encoded = keys.map(this.format.encodeKey);
    const outside = checkKeysInRegion(encoded, this.region);
    if (outside !== undefined) {
      this.failure = regionFailure(outside);
      return true;
    }
    const stored = attempt(this.snapshot, () => storedOn(this.format, this.snapshot, this.cf, encoded));
    if (stored instanceof Miss) return this.wait(stored);
    this.next += keys.length;
    this.found.add(keys, stored);
    return this.next >= this.keys.length;
  }

  result(): Reply<KvPair[]> {
    if (this.failure !== undefined) return this.failure;
    this.onRead(this.found.bytes);
    return ok(this.found.pairs);
  }

  close(): void {
    this.snapshot.close();
  }
}
