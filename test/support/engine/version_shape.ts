/** For cache_model.ts: keys with many versions, and scans that say at which timestamp they read. */
import { ok } from "node:assert";
import { EMPTY_BYTES, type Prng, toHex } from "../../../src/base/index.js";
import type { CfName, Iter, IterOptions, Snapshot, WriteBatch } from "../../../src/engine/index.js";
import {
  dataKey,
  encodeWrite,
  hasExpired,
  isVersionOf,
  keyAppendTs,
  keyFromRaw,
  keyTs,
  newWrite,
  parseWrite,
  TS_MAX,
  WRITE_TYPE,
} from "../../../src/format/codec/index.js";

export class VersionShape {
  private now = 30;
  private readonly deadPercent: number;
  private readonly latePercent: number;
  private readonly deadTypes: readonly (keyof typeof WRITE_TYPE)[];
  /** The timestamps of open snapshots, to which readers keep coming back. */
  readonly open: readonly bigint[];
  /** What has been put, and whether it is a value that never expires. */
  private readonly written = new Map<string, boolean>();

  constructor(
    private readonly prng: Prng,
    private readonly keys = prng.pick([3, 10, 40]),
  ) {
    this.deadPercent = prng.pick([10, 50, 85]);
    this.latePercent = prng.pick([0, 5, 30]);
    this.deadTypes = prng.ratio(1, 3) ? ["lock", "rollback"] : ["put", "delete", "delete", "lock", "rollback"];
    this.open = Array.from({ length: prng.pick([1, 1, 2, 4]) }, () => BigInt(prng.range(10, 40)));
  }

  userKey(): Uint8Array {
    const number = this.prng.below(this.keys);
    return dataKey(keyFromRaw(new Uint8Array(number % 3 === 0 ? 9 : 1).fill(number)));
  }

  timestamp(): bigint {
    const { now, open, prng } = this;
    if (prng.ratio(1, 2)) return prng.pick(open);
    return BigInt(prng.ratio(1, 3) ? prng.below(now) : now - prng.below(3));
  }

  key(): Uint8Array {
    return keyAppendTs(this.userKey(), this.timestamp());
  }

  put(batch: WriteBatch, cf: CfName, isOld = this.prng.ratio(this.latePercent, 100)): void {
    const { prng } = this;
    if (!isOld && prng.ratio(1, 4)) this.now++;
    const ts = BigInt(isOld ? prng.below(this.now) : this.now);
    const isLasting = !prng.ratio(this.deadPercent, 100);
    const type = WRITE_TYPE[isLasting ? "put" : prng.pick(this.deadTypes)];
    const expiresTs = !isLasting && type === WRITE_TYPE.put ? ts + BigInt(prng.range(1, 20)) : 0n;
    const shortValue = new Uint8Array(prng.ratio(1, 60) ? 200 : 1).fill(prng.below(256));
    const key = keyAppendTs(this.userKey(), ts);
    batch.put(cf, key, encodeWrite(newWrite({ type, startTs: ts, expiresTs, shortValue })));
    this.written.set(toHex(key), isLasting);
  }

  /** As in GC, a record without a lasting value goes only with all below it. */
  delete(batch: WriteBatch, cf: CfName): void {
    const prefix = toHex(this.userKey());
    const versions = [...this.written.keys()].filter((key) => key.startsWith(prefix)).sort();
    const tail = versions.slice(this.prng.below(1 + this.prng.pick([1, versions.length])));
    for (const key of this.written.get(tail[0] ?? "") ? tail.slice(0, 1) : tail) {
      batch.delete(cf, Buffer.from(key, "hex"));
      this.written.delete(key);
    }
  }
}

/** A scan with `visibleAt` that moves a little at a time. It must see the rows of the plain snapshot. */
export class VisibleScan {
  private readonly iter: Iter;
  private readonly seen: [key: Uint8Array, value: Uint8Array][] = [];
  private readonly wanted: string;

  constructor(
    [cached, plain]: readonly [Snapshot, Snapshot],
    private readonly cf: CfName,
    private readonly options: IterOptions & { visibleAt: bigint },
    private readonly reverse: boolean,
  ) {
    const all = plain.iterate(cf, options);
    all.seekToFirst();
    const { keys, values } = all.take(Infinity, Infinity);
    all.close();
    this.wanted = this.rowsOf(keys.map((key, i) => [key, values[i] as Uint8Array]));
    this.iter = cached.iterate(cf, options);
    if (reverse) this.iter.seekToLast();
    else this.iter.seekToFirst();
  }

  move(count: number): void {
    const { iter, reverse, seen } = this;
    for (let left = count; left > 0 && iter.valid; left--) {
      seen.push([iter.key(), iter.value()]);
      if (reverse) iter.prev();
      else iter.next();
    }
  }

  finish(): void {
    this.move(Infinity);
    this.iter.close();
    const got = this.rowsOf(this.reverse ? this.seen.reverse() : this.seen);
    ok(got === this.wanted, `a scan at a timestamp differs: the cache shows ${got}, the engine ${this.wanted}`);
  }

  private rowsOf(entries: readonly [Uint8Array, Uint8Array][]): string {
    const ts = this.options.visibleAt;
    const [rows, decided] = [new Set<string>(), new Set<string>()];
    for (const [key, value] of entries) {
      const [name, write] = [toHex(key.subarray(0, -8)), parseWrite(value)];
      if (keyTs(key) > ts) rows.add(`${name} has changed`);
      if (keyTs(key) > ts || decided.has(name)) continue;
      const isRaw = this.cf === "default";
      if (isRaw || write.type === WRITE_TYPE.put || write.type === WRITE_TYPE.delete) decided.add(name);
      if (isRaw || ts === TS_MAX || (write.type === WRITE_TYPE.put && !hasExpired(write, ts)))
        rows.add(`${toHex(key)}=${toHex(value)}`);
    }
    return [...rows].join();
  }
}

/** Seeks keys at several timestamps with one iterator, as a group of gets does. Returns the value that each sees. */
export function getVisible(snapshot: Snapshot, cf: CfName, targets: readonly Uint8Array[]): (string | undefined)[] {
  const visibleAt = targets.map(keyTs).reduce((a, b) => (a < b ? a : b));
  const iter = snapshot.iterate(cf, { lower: EMPTY_BYTES, upper: EMPTY_BYTES, visibleAt, isForGets: true });
  const found = targets.map((target) => {
    for (let on = iter.seek(target); on && isVersionOf(iter.key(), target.subarray(0, -8)); on = iter.next()) {
      const write = parseWrite(iter.value());
      if (cf === "default") return toHex(iter.key());
      if (write.type === WRITE_TYPE.delete) break;
      if (write.type === WRITE_TYPE.put) return hasExpired(write, keyTs(target)) ? undefined : toHex(iter.key());
    }
    return undefined;
  });
  iter.close();
  return found;
}
