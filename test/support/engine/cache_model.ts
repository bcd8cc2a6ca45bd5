/**
 * One seeded run of random writes and reads on the range cache. Every read goes both through the
 * cache and to the same snapshot of the engine below, and the answers must be equal. Writes pause
 * before they become visible and before they end, and snapshots and iterators live across them. Loads read and
 * end at any time. Every second seed has keys with many versions.
 */
import { deepStrictEqual, ok } from "node:assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import { concatBytes, EMPTY_BYTES, Prng, toHex } from "../../../src/base/index.js";
import type { RangeCacheLimits } from "../../../src/engine/cache/limits.js";
import {
  CF_NAMES,
  type CfName,
  cfKey,
  type Iter,
  type IterOptions,
  openMemoryEngine,
  type PointReads,
  type RangeCacheStats,
  type Snapshot,
} from "../../../src/engine/index.js";
import { TS_MAX } from "../../../src/format/codec/index.js";
import { CachedEngine } from "./cached_engine.js";
import { readNewest } from "./jobs.js";
import { getVisible, VersionShape, VisibleScan } from "./version_shape.js";

const STEPS = 1500;
/** Addresses in the memory of the calls that fill tables. */
const [KEY_TABLE, TABLE, SCRATCH, KEYS, OUT, MEMORY_BYTES] = [0, 128, 1024, 2048, 4096, 16_384];
const TABLE_KEYS_MAX = 12;

/** The same thing behind the cache and below it. */
type Pair<T> = readonly [cached: T, plain: T];

interface Reader {
  readonly snapshots: Pair<Snapshot>;
  readonly iterators: { readonly cf: CfName; readonly pair: Pair<Iter> }[];
  scan?: VisibleScan;
}

/** Runs a seed; throws at the first difference. */
export function runCacheModel(seed: number): Promise<RangeCacheStats> {
  return new ModelRun(new Prng((BigInt(seed) << 32n) | 0x9e37n), seed % 2 === 0).run();
}

class ModelRun {
  private readonly engine: CachedEngine;
  private readonly limits: RangeCacheLimits;
  private readonly readers: Reader[] = [];
  private readonly memory = new Uint8Array(MEMORY_BYTES);
  private readonly view = new DataView(this.memory.buffer);
  private paused: { resolve: () => void; reject: (error: Error) => void } | undefined;
  /** The shape of the run. */
  private readonly cfs: readonly CfName[];
  private readonly prefix: Uint8Array;
  /** Between the two parts of a key that has versions. */
  private readonly filler: Uint8Array;
  private readonly alphabet: readonly number[];
  private readonly keyBytesMax: number;
  private readonly writePercent: number;
  private readonly rangePerMille: number;
  private readonly failsAt: number;
  private readonly versions: VersionShape | undefined;
  /** The next steps of the load that runs. */
  private readonly loading: (() => void)[] = [];

  constructor(
    private readonly prng: Prng,
    hasVersions: boolean,
  ) {
    this.versions = hasVersions ? new VersionShape(prng) : undefined;
    this.limits = {
      capacityBytes: prng.pick([2, 8, 32, 1024]) * 1024,
      pageBytes: prng.pick([32, 128, 512, 4096]),
      missesPerLoad: prng.pick([1, 1, 4, 32]),
    };
    const inner = openMemoryEngine(() => {});
    this.engine = new CachedEngine(inner, this.limits);
    this.engine.pause = () =>
      new Promise((resolve, reject) => {
        this.paused = { resolve, reject };
      });
    this.engine.pageSource = (needs, done) => {
      const found: ReturnType<typeof readNewest> = [];
      for (const need of needs) {
        // As librocksdb does where many entries were deleted.
        const fails = need.skipMax > 0 && prng.ratio(1, 8);
        this.loading.push(() => found.push(...(fails ? [new Error("incomplete")] : readNewest(inner, [need]))));
      }
      this.loading.push(() => done(found));
    };
    const others: (readonly CfName[])[] = hasVersions ? [["write"], ["write"]] : [["lock", "raft"], CF_NAMES];
    this.cfs = prng.pick<readonly CfName[]>([["write"], ["default"], ...others]);
    this.prefix = new Uint8Array(prng.pick([0, 0, 9])).fill(0x7a);
    this.filler = new Uint8Array(prng.pick([0, 0, 6]));
    this.alphabet = prng.pick([
      [0, 1, 0xff],
      [0, 1, 2, 0x61, 0x62, 0x80, 0xfe, 0xff],
    ]);
    this.keyBytesMax = prng.range(2, 5);
    this.writePercent = prng.pick([2, 6, 12]);
    this.rangePerMille = prng.pick([0, 3, 40]);
    this.failsAt = prng.ratio(1, 8) ? prng.below(STEPS) : STEPS;
  }

  async run(): Promise<RangeCacheStats> {
    const { engine, prng } = this;
    const stored = engine.newWriteBatch();
    for (let i = prng.pick([0, 50, 500]); i > 0; i--)
      if (this.versions) this.versions.put(stored, this.cf(), true);
      else stored.put(this.cf(), this.key(), this.value());
    await engine.inner.write(stored, { sync: false });
    for (let step = 0; step < STEPS; step++) {
      while (prng.ratio(1, 2)) this.loading.shift()?.();
      const draw = prng.below(100);
      if (draw < this.writePercent) this.write();
      else if (draw < 3.5 * this.writePercent) await this.resumeWrite(step >= this.failsAt);
      else if (this.versions && prng.ratio(1, 40)) this.askForPin(prng.pick(this.versions.open));
      else if (prng.ratio(1, 8) || this.readers.length === 0) this.openReader();
      else if (prng.ratio(1, 10)) this.readPoints([engine, engine.inner]);
      else this.read(prng.ratio(2, 3) ? (this.readers.at(-1) as Reader) : prng.pick(this.readers));
      const { sizeBytes } = engine.cache.stats() as RangeCacheStats;
      ok(sizeBytes <= this.limits.capacityBytes, `${sizeBytes} bytes exceed the capacity`);
    }
    while (this.readers.length > 0) this.closeReader();
    const { iteratorsOpen, snapshotsOpen, rangeCache } = engine.stats();
    deepStrictEqual([iteratorsOpen, snapshotsOpen], [0, 0]);
    return rangeCache as RangeCacheStats;
  }

  private write(): void {
    const { engine, prng } = this;
    const batch = engine.newWriteBatch();
    const deletePercent = prng.pick([10, 30, 90]);
    for (let left = prng.pick([1, 1, 3, 10, 60]); left > 0; left--) {
      if (prng.ratio(this.rangePerMille, 1000)) batch.deleteRange(this.cf(), this.key(), this.bound());
      else if (this.versions) this.versions[prng.ratio(deletePercent, 300) ? "delete" : "put"](batch, this.cf());
      else if (prng.ratio(deletePercent, 100)) batch.delete(this.cf(), this.key());
      else batch.put(this.cf(), this.key(), this.value());
    }
    engine.write(batch, { sync: false }).catch(() => {});
  }

  private async resumeWrite(fails: boolean): Promise<void> {
    const { paused } = this;
    // A range delete may be about to start, after the load of its neighbour pages.
    if (paused === undefined) return nextTurn();
    this.paused = undefined;
    if (fails) paused.reject(new Error("no space left on device"));
    else paused.resolve();
    await nextTurn();
  }

  private openReader(): void {
    if (this.readers.length >= 4) this.closeReader();
    const { cache, inner } = this.engine;
    const snapshots = [cache.snapshot(inner.snapshot()), inner.snapshot()] as const;
    this.readers.push({ snapshots, iterators: [] });
  }

  /** Enough readers come with one timestamp for a page to be loaded with it as a pin. */
  private askForPin(visibleAt: bigint): void {
    const [cf, lower] = [this.cf(), this.prng.ratio(1, 2) ? EMPTY_BYTES : this.key()];
    for (let left = 5; left > 0; left--) {
      const snapshot = this.engine.snapshot();
      const iter = snapshot.iterate(cf, { lower, upper: EMPTY_BYTES, visibleAt });
      iter.seekToFirst();
      iter.close();
      snapshot.close();
    }
  }

  private closeReader(): void {
    const [reader] = this.readers.splice(this.prng.below(this.readers.length), 1) as [Reader];
    reader.scan?.finish();
    for (const { pair } of reader.iterators) for (const iter of pair) iter.close();
    for (const snapshot of reader.snapshots) snapshot.close();
  }

  private read(reader: Reader): void {
    const { iterators, snapshots } = reader;
    const { prng, versions } = this;
    if (versions !== undefined && prng.ratio(2, 3)) {
      this.scanVisible(reader, versions);
      return;
    }
    if (versions !== undefined && prng.ratio(1, 4)) {
      const [cf, targets] = [this.cf(), Array.from({ length: prng.range(1, 6) }, () => versions.key())];
      this.compare("a group of gets", snapshots, (snapshot) => getVisible(snapshot, cf, targets));
      return;
    }
    if (prng.ratio(1, 4)) {
      this.readPoints(snapshots);
      return;
    }
    if (prng.ratio(1, 20)) {
      this.scanWithoutIgnored(snapshots);
      return;
    }
    if (iterators.length === 0 || (iterators.length < 3 && prng.ratio(1, 6))) {
      const cf = this.cf();
      const options = this.iterOptions();
      const [cached, plain] = snapshots;
      iterators.push({ cf, pair: [cached.iterate(cf, options), plain.iterate(cf, options)] });
    }
    const { cf, pair } = prng.pick(iterators);
    if (pair[1].valid && prng.ratio(1, 10)) {
      this.takeWithoutHidden(pair);
      return;
    }
    const [what, move] = this.drawMove(cf, pair[1].valid);
    this.compare(what, pair, (iter) => {
      const result = move(iter);
      return [result, iter.valid && [toHex(iter.key()), toHex(iter.value())]];
    });
  }

  private scanVisible(reader: Reader, versions: VersionShape): void {
    const { prng } = this;
    if (reader.scan === undefined || prng.ratio(1, 6)) {
      reader.scan?.finish();
      const bound = () => (prng.ratio(2, 3) ? EMPTY_BYTES : versions.userKey());
      const visibleAt = prng.ratio(1, 8) ? TS_MAX : versions.timestamp();
      const options = { lower: bound(), upper: bound(), visibleAt };
      reader.scan = new VisibleScan(reader.snapshots, this.cf(), options, prng.ratio(1, 2));
    }
    reader.scan.move(prng.pick([1, 3, 20]));
  }

  private iterOptions(): IterOptions {
    const { prng } = this;
    const lower = prng.ratio(1, 2) ? EMPTY_BYTES : this.key();
    const flags = { keysOnly: prng.ratio(1, 5), fillCache: prng.ratio(5, 6) };
    return { lower, upper: this.bound(), ...flags };
  }

  /** The cache may leave out what the reader ignores, and nothing else. */
  private scanWithoutIgnored(snapshots: Pair<Snapshot>): void {
    const [cf, reverse] = [this.cf(), this.prng.ratio(1, 3)];
    const ignored = this.prng.pick(this.alphabet);
    const ignores = (bytes: Uint8Array, keyEnd: number): boolean => bytes[keyEnd - 1] === ignored;
    const options = { ...this.iterOptions(), ignores };
    this.compare("a scan that ignores keys", snapshots, (snapshot) => {
      const iter = snapshot.iterate(cf, options);
      const shown: string[][] = [];
      let isValid = reverse ? iter.seekToLast() : iter.seekToFirst();
      for (; isValid && shown.length < 50; isValid = reverse ? iter.prev() : iter.next()) {
        if (iter.key().at(-1) !== ignored) shown.push([toHex(iter.key()), toHex(iter.value())]);
      }
      iter.close();
      return shown;
    });
  }

  /** The cache may leave out what an entry before it hides, and nothing else. */
  private takeWithoutHidden([cached, plain]: Pair<Iter>): void {
    const { memory, prng, view } = this;
    const hides = (value: Uint8Array): boolean => (value[0] ?? 1) % 3 !== 1;
    const { items } = cached.takeArena({
      ...{ memory, table: TABLE, out: OUT, outEnd: MEMORY_BYTES, reverse: false },
      itemsMax: prng.pick([1, 2, 7, 40]),
      hidesOlder: (bytes, valueAt, valueEnd) => hides(bytes.subarray(valueAt, valueEnd)),
    });
    const word = (item: number, index: number) => view.getUint32(TABLE + 16 * item + 4 * index, true);
    const shown = Array.from({ length: items }, (_, item) => [
      this.bytesAt(word(item, 0) + 1, word(item, 2)),
      this.bytesAt(word(item, 2), word(item, 2) + word(item, 3)),
    ]);
    const current = (iter: Iter) => (iter.valid ? [toHex(iter.key()), toHex(iter.value())] : []);
    let hidden: string | undefined;
    for (const [item, entry] of [...shown, current(cached)].entries()) {
      const isHidden = () => hidden !== undefined && toHex(plain.key()).startsWith(hidden);
      while (plain.valid && toHex(plain.key()) !== entry[0] && isHidden()) plain.next();
      const [got, want] = [JSON.stringify(entry), JSON.stringify(current(plain))];
      ok(got === want, `takeArena differs: the cache shows ${got}, the engine ${want}`);
      if (item === items) return;
      const key = plain.key();
      hidden = key.length >= 8 && hides(plain.value()) ? toHex(key.subarray(0, -8)) : undefined;
      plain.next();
    }
  }

  private drawMove(cf: CfName, isValid: boolean): [string, (iter: Iter) => unknown] {
    const { memory, prng } = this;
    const key = this.key();
    const reverse = prng.ratio(1, 3);
    const items = prng.pick([0, 1, 2, 7, 40]);
    const bytes = prng.pick([1, 60, 400, MEMORY_BYTES - OUT]);
    const area = { memory, table: TABLE, out: OUT, outEnd: OUT + bytes };
    switch (prng.below(isValid ? 12 : 5)) {
      case 0:
        return ["seek", (iter) => iter.seek(key)];
      case 1:
        return ["seekForPrev", (iter) => iter.seekForPrev(key)];
      case 2:
        return ["seek to an end", (iter) => (reverse ? iter.seekToLast() : iter.seekToFirst())];
      case 3: {
        const keys = this.keys().map((each) => cfKey(cf, each));
        const seekAll = (iter: Iter): unknown => {
          const request = { ...this.placeKeys(keys), ...area };
          const result = iter.seekArena(request);
          // The position after it is undefined.
          iter.seek(key);
          return [result, this.entries(result.items), this.bytesAt(KEY_TABLE, TABLE)];
        };
        return ["seekArena", seekAll];
      }
      case 4:
      case 5:
      case 6:
      case 7:
        return ["step", (iter) => (reverse ? iter.prev() : iter.next())];
      case 8:
      case 9: {
        const take = (iter: Iter): unknown => {
          const { keys, values } = iter.take(items, bytes, reverse);
          const texts = [keys.map(toHex), values.map(toHex)];
          // They belong to the caller.
          for (const each of [...keys, ...values]) each.fill(0xcc);
          return texts;
        };
        return ["take", take];
      }
      default: {
        const takeArena = (iter: Iter): unknown => {
          const result = iter.takeArena({ itemsMax: items, reverse, ...area });
          return [result, this.entries(result.items)];
        };
        return ["takeArena", takeArena];
      }
    }
  }

  private readPoints(readers: Pair<PointReads>): void {
    const { memory, prng, view } = this;
    const cf = this.cf();
    const keys = this.keys();
    const text = (value: Uint8Array | undefined) => value && toHex(value);
    const kind = prng.below(3);
    if (kind === 0) this.compare("get", readers, (r) => keys.map((key) => text(r.get(cf, key))));
    if (kind === 1) this.compare("multiGet", readers, (r) => r.multiGet(cf, keys).map(text));
    if (kind !== 2) return;
    const drawn = keys.map((key) => cfKey(this.cf(), key));
    const areNeighbours = keys.length % 2 === 0;
    const mixed = areNeighbours ? keys.map((key) => cfKey(cf, key)).sort(Buffer.compare) : drawn;
    const outEnd = OUT + prng.pick([0, 60, 400, MEMORY_BYTES - OUT]);
    const area = {
      memory,
      valueTable: TABLE,
      out: OUT,
      outEnd,
      scratch: SCRATCH,
      scratchEnd: KEYS,
    };
    this.compare("multiGetArena", readers, (reader) => {
      const result = reader.multiGetArena({ areNeighbours, ...this.placeKeys(mixed), ...area });
      const lengths = mixed.slice(0, result.done).map((_, i) => view.getUint32(TABLE + 8 * i + 4));
      const tables = [this.bytesAt(KEY_TABLE, TABLE), this.bytesAt(TABLE, TABLE + 8 * result.done)];
      return [result, lengths, tables, this.bytesAt(OUT, result.outUsedEnd)];
    });
  }

  private compare<T>(what: string, [cached, plain]: Pair<T>, read: (reader: T) => unknown): void {
    const [got, want] = [cached, plain].map((reader) => {
      this.memory.fill(0xcc);
      return JSON.stringify(read(reader));
    });
    ok(got === want, `${what} differs: the cache shows ${got}, the engine ${want}`);
  }

  private placeKeys(keys: readonly Uint8Array[]): { keyTable: number; count: number } {
    let at = KEYS;
    keys.forEach((key, i) => {
      this.memory.set(key, at);
      this.view.setUint32(KEY_TABLE + 8 * i, at, true);
      this.view.setUint32(KEY_TABLE + 8 * i + 4, key.length, true);
      at += key.length;
    });
    return { keyTable: KEY_TABLE, count: keys.length };
  }

  /** Returns the rows of the table, with their addresses and bytes. */
  private entries(count: number): unknown[] {
    return Array.from({ length: count }, (_, item) => {
      const word = (index: number) => this.view.getUint32(TABLE + 16 * item + 4 * index, true);
      if (word(1) === 0) return "none";
      return [word(0), word(1), word(2), word(3), this.bytesAt(word(0), word(2) + word(3))];
    });
  }

  private bytesAt(start: number, end: number): string {
    return Buffer.from(this.memory.buffer, start, end - start).toString("hex");
  }

  private cf(): CfName {
    return this.prng.pick(this.cfs);
  }

  private key(): Uint8Array {
    const { prng } = this;
    if (this.versions) return prng.ratio(1, 6) ? this.versions.userKey() : this.versions.key();
    const length = prng.ratio(2, 3) ? this.keyBytesMax : prng.below(this.keyBytesMax);
    const own = Uint8Array.from({ length }, () => prng.pick(this.alphabet));
    if (prng.ratio(1, 50)) return own;
    return concatBytes(this.prefix, own.subarray(0, -2), this.filler, own.subarray(-2));
  }

  private keys(): Uint8Array[] {
    return Array.from({ length: this.prng.below(TABLE_KEYS_MAX + 1) }, () => this.key());
  }

  private bound(): Uint8Array {
    return this.prng.ratio(1, 3) ? EMPTY_BYTES : this.key();
  }

  private value(): Uint8Array {
    const { prng } = this;
    const length = prng.ratio(1, 30) ? prng.below(700) : prng.below(16);
    return new Uint8Array(length).fill(prng.below(256));
  }
}
