/**
 * Tells PD how busy this store's event loop is. While it is busy, the watch samples calls, and offers the keys at which
 * the Region that causes the load could be split. PD decides (src/pd/schedule/schedulers/spread.ts).
 *
 * The samples of key_load.ts would not do, because they do not show which keys a call has together.
 * Hot path: a call costs a comparison, and on a busy store a random number. Source of the settings: tikv
 * raftstore/store/worker/split_controller.rs.
 */
import { type Clock, compareBytes, keyInRange, MINUTE_MS, type Prng } from "../../../base/index.js";
import { boundaryFor, keyFromRaw } from "../../../format/codec/index.js";
import type { LoadOffer, LoopLoad, Region } from "../../../format/region/index.js";
import { CALL_KINDS, type CallKind, type CallSample, type CutLimits, cutsOf } from "./load_cuts.js";

export interface LoadWatchOptions extends CutLimits {
  /** split.region-cpu-overload-threshold-ratio; 0 = the store takes no part. */
  readonly busyShare: number;
  /** A Region must reach one of both. */
  readonly keysPerSecond: number;
  readonly bytesPerSecond: number;
  readonly encodesRawKeys: boolean;
}

export interface LoadWatchDeps {
  readonly clock: Clock;
  readonly prng: Prng;
  /** Returns the share of the time since its last call for which the event loop was busy. */
  readonly utilization: () => number;
}

/** What a commit has read without a lock, in encoded keys. */
export interface ReadKeys {
  readonly keys: readonly Uint8Array[];
  readonly ranges: readonly { readonly start: Uint8Array; readonly end: Uint8Array }[];
}

/** The command of the gets that belong to a page of an index. */
export const LOOKUP = "lookup_get";

/** Returns whether a read with this name of TiKV's asks for single keys. Any other read is a scan. */
export function isGet(command: string): boolean {
  return command.includes("get");
}

/** A shorter time is left for the next report, because a burst is no reason for a split. */
const WINDOW_MIN_MS = 5000;
const MEAN_MS = 10 * MINUTE_MS;
/** Of each kind of call. */
const SAMPLES_MAX = 512;
const SAMPLES_MIN = 64;
/** About what a key costs the event loop. */
const KEY_COST: Readonly<Record<CallKind, number>> = { read: 1, commit: 4 };
/** With a smaller share of the store's load, it is enough that PD moves the leaders of other Regions away. */
const REGION_SHARE_MIN = 2 / 3;

interface Call extends Pick<CallSample, "first" | "last"> {
  readonly atMs: number;
  readonly keys: number;
  readonly bytes: number;
}

/** An even sample of the calls of one kind. Source: Vitter's algorithm R. */
class Reservoir {
  readonly calls: Call[] = [];
  seen = 0;

  /** Counts a call. Returns its place in `calls`, or a number beyond SAMPLES_MAX if it is not drawn. */
  draw(prng: Prng): number {
    return this.seen++ < SAMPLES_MAX ? this.calls.length : prng.below(this.seen);
  }
}

type KeyAt = (index: number) => Uint8Array | undefined;

export class LoadWatch {
  /** Undefined unless the loop was busy at the last report. */
  private drawn: Record<CallKind, Reservoir> | undefined;
  private sinceMs: number;
  private last: LoopLoad | undefined;

  constructor(
    private readonly options: LoadWatchOptions,
    private readonly deps: LoadWatchDeps,
  ) {
    this.sinceMs = deps.clock.monotonicMs();
  }

  /** Takes what KeyLoad.onRead takes. A scan counts at its start, and gets one by one, as clients join them. */
  onRead(command: string, count: number, bytes: number, keyAt: KeyAt): void {
    if (this.drawn === undefined || count === 0) return;
    const isEncoded = this.options.encodesRawKeys || !command.startsWith("raw");
    const encodedAt: KeyAt = (index) => {
      const key = keyAt(index);
      return key && isEncoded ? keyFromRaw(key) : key;
    };
    if (command === LOOKUP) {
      this.note("read", count, bytes, () => Array.from({ length: count }, (_, index) => encodedAt(index)));
    } else if (isGet(command)) this.noteEach("read", count, bytes, encodedAt);
    else this.note("read", count, bytes, () => [encodedAt(0)]);
  }

  /** Notes the prewrite of a transaction, with its encoded keys. */
  onCommit(keys: readonly Uint8Array[], bytes: number, reads: ReadKeys | undefined): void {
    if (this.drawn === undefined) return;
    const read = (): Uint8Array[] =>
      reads === undefined
        ? []
        : [...reads.keys, ...reads.ranges.flatMap(({ end, start }) => [start, end.length > 0 ? end : start])];
    this.note("commit", keys.length, bytes, () => [...keys, ...read()]);
  }

  /** Notes raw writes, with their keys as they are stored. */
  onRawWrites(count: number, bytes: number, keyAt: KeyAt): void {
    if (this.drawn !== undefined) this.noteEach("commit", count, bytes, keyAt);
  }

  /** Returns what the next heartbeat says. `led` returns the Regions whose leader is here. */
  report(led: () => readonly Region[]): LoopLoad | undefined {
    const { busyShare } = this.options;
    const tookMs = this.deps.clock.monotonicMs() - this.sinceMs;
    if (busyShare === 0) [this.drawn, this.last] = [undefined, undefined];
    // The offer is repeated too: PD keeps only the last heartbeat, and an idle scheduler looks every five seconds.
    if (busyShare === 0 || tookMs < WINDOW_MIN_MS) return this.last;
    const pressure = this.deps.utilization() / busyShare;
    const before = this.last?.meanPressure ?? pressure;
    const meanPressure = before + (pressure - before) * Math.min(1, tookMs / MEAN_MS);
    this.last = { pressure, meanPressure, offer: pressure >= 1 ? this.offerOf(led, tookMs) : undefined };
    this.sinceMs += tookMs;
    this.drawn = pressure >= 1 ? { read: new Reservoir(), commit: new Reservoir() } : undefined;
    return this.last;
  }

  private noteEach(kind: CallKind, count: number, bytes: number, keyAt: KeyAt): void {
    let index = 0;
    const keysOf = () => [keyAt(index)];
    for (; index < count; index++) this.note(kind, 1, bytes / count, keysOf);
  }

  private note(kind: CallKind, keys: number, bytes: number, keysOf: () => readonly (Uint8Array | undefined)[]): void {
    const reservoir = (this.drawn as Record<CallKind, Reservoir>)[kind];
    const place = reservoir.draw(this.deps.prng);
    if (place >= SAMPLES_MAX) return;
    let [first, last]: (Uint8Array | undefined)[] = [];
    for (const key of keysOf()) {
      if (key === undefined) continue;
      if (first === undefined || compareBytes(key, first) < 0) first = key;
      if (last === undefined || compareBytes(key, last) > 0) last = key;
    }
    if (first === undefined || last === undefined) return;
    // The keys may be views of linear memory, or of a whole message.
    const ends = { first: new Uint8Array(boundaryFor(first)), last: new Uint8Array(boundaryFor(last)) };
    reservoir.calls[Math.min(place, reservoir.calls.length)] = {
      ...ends,
      keys,
      bytes,
      atMs: this.deps.clock.monotonicMs(),
    };
  }

  private offerOf(led: () => readonly Region[], tookMs: number): LoadOffer | undefined {
    const { drawn, options } = this;
    if (drawn === undefined) return undefined;
    const all = CALL_KINDS.flatMap((kind) => {
      const calls = drawn[kind].seen / drawn[kind].calls.length / (tookMs / 1000);
      return drawn[kind].calls.map(({ atMs, bytes, first, keys, last }) => {
        const rates = { calls, keys: calls * keys, bytes: calls * bytes, load: calls * keys * KEY_COST[kind] };
        return { kind, first, last, isLate: atMs > this.sinceMs + tookMs / 2, ...rates };
      });
    }).sort((a, b) => compareBytes(a.first, b.first));
    const sumOf = (samples: typeof all, unit: "bytes" | "keys" | "load"): number =>
      samples.reduce((sum, sample) => sum + sample[unit], 0);
    // A Region with most of the load has its median.
    let restLoad = sumOf(all, "load") / 2;
    const median = all.find(({ load }) => {
      restLoad -= load;
      return restLoad <= 0;
    });
    const region = median && led().find(({ endKey, startKey }) => keyInRange(median.first, startKey, endKey));
    if (region === undefined) return undefined;
    const own = all.filter(({ first }) => keyInRange(first, region.startKey, region.endKey));
    const isHeavy = sumOf(own, "keys") >= options.keysPerSecond || sumOf(own, "bytes") >= options.bytesPerSecond;
    if (!isHeavy || own.length < SAMPLES_MIN || sumOf(own, "load") < REGION_SHARE_MIN * sumOf(all, "load"))
      return undefined;
    // Calls that begin in an earlier Region can span a cut too.
    const reaching = all.filter(
      ({ first, last }) => compareBytes(first, region.startKey) < 0 && compareBytes(last, region.startKey) >= 0,
    );
    const cuts = cutsOf([...own, ...reaching.map((sample) => ({ ...sample, load: 0 }))], options);
    return cuts.length === 0 ? undefined : { regionId: region.id, version: region.version, cuts };
  }
}
