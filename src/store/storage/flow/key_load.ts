/**
 * Which keys this store has read and written in the last hour, as a sample: the heat map of the dashboard
 * shows from it where in a Region the load is. Hot path: a key that is not drawn costs a subtraction.
 *
 * Bounded: each minute keeps fewer than SAMPLES_MAX samples of reads and as many of writes. When they are
 * full, every second one goes, and keys are drawn half as often for the rest of the minute.
 */
import { crc32 } from "node:zlib";
import { type Clock, type Prng, rethrowAssertion, type Timers, toHex } from "../../../base/index.js";
import { type BatchIndex, CF_PREFIX } from "../../../engine/index.js";
import { decodeBytesAt } from "../../../format/codec/index.js";
import { isGet, type LoadWatch } from "./load_watch.js";

export const SAMPLES_MAX = 256;
const WINDOW_MS = 60_000;
const WINDOWS_MAX = 62;
/** Longer keys are cut; their beginning says where they are. An hour of such samples fits the 8 MiB that PD reads. */
const KEY_BYTES_MAX = 192;
/** The byte of the column family, and "z". */
export const ENGINE_PREFIX_BYTES = 2;

export type LoadDirection = "read" | "written";

/** A key, the bytes that were read or written with it, and whether it is only the start of a range. */
type Access = readonly [key: Uint8Array, bytes: number, isRange: boolean];

interface Sample {
  readonly atMs: number;
  /** Hex. */
  readonly key: string;
  readonly bytes: number;
  /** The key is where a scan or the deletion of a range began. It may be idle, or not exist. */
  readonly isRange: boolean;
  /** Of a key that was cut: the CRC-32 of the whole key, which tells it from others with the same beginning. */
  readonly digest: number | undefined;
}

/** The samples of one minute. */
class Window {
  samples: Sample[] = [];
  /** How many keys each sample stands for. */
  weight = 1;
  /** Keys that pass before the next one is drawn. */
  skip = 0;
}

/** The JSON of GET /key-load. */
export interface KeyLoadReport {
  /** For how long the store has been drawing samples. */
  readonly uptime_ms: number;
  /** A PD of 0.8.0 names no hot keys from a report without it. */
  readonly marks_ranges: true;
  /** Each stands for so many keys and bytes. Ages need no agreement between clocks. */
  readonly samples: readonly (readonly [
    ageMs: number,
    key: string,
    keys: number,
    bytes: number,
    isRange?: boolean,
    digest?: number,
  ])[];
}

export interface KeyLoadDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly prng: Prng;
  /** Is told of the same reads and raw writes. */
  readonly watch?: LoadWatch;
}

/** Stands for the length of the value of a record that deletes a range. */
const RANGE = -1;

/** Returns where the key of each record of data begins and ends, and the length of its value or RANGE. */
function placesOf(representation: Uint8Array, batchIndex: BatchIndex): number[] {
  const places: number[] = [];
  const add = (at: number, end: number, valueBytes = 0): void => {
    // The marks of a bulk load are no data.
    if (representation[at] !== CF_PREFIX.raft) places.push(at, end, valueBytes);
  };
  batchIndex.visit({
    put: (at, end, valueAt, valueEnd) => add(at, end, valueEnd - valueAt),
    delete: add,
    deleteRange: (at, end) => add(at, end, RANGE),
  });
  return places;
}

/** Returns a function that gives the key of a record, without the engine's prefix. */
function storedKeysOf(representation: Uint8Array, batchIndex: BatchIndex): (index: number) => Uint8Array | undefined {
  let places: number[] | undefined;
  return (index) => {
    places ??= placesOf(representation, batchIndex);
    const [at, end] = places.slice(3 * index, 3 * index + 2);
    return at === undefined ? undefined : representation.subarray(at + ENGINE_PREFIX_BYTES, end);
  };
}

/** Returns the key of a record as clients know it, without encoding and timestamp if it has them. */
function accessOf(stored: Uint8Array, valueBytes = 0): Access {
  const isRange = valueBytes === RANGE;
  const bytes = stored.length + (isRange ? 0 : valueBytes);
  try {
    return [decodeBytesAt(stored, ENGINE_PREFIX_BYTES).value, bytes, isRange];
  } catch (error) {
    rethrowAssertion(error);
    return [stored.subarray(ENGINE_PREFIX_BYTES), bytes, isRange];
  }
}

export class KeyLoad {
  /** Invariant: neither list is empty; its last window is the present one. */
  private readonly windows = { read: [new Window()], written: [new Window()] };
  readonly watch: LoadWatch | undefined;
  private readonly startedMs: number;
  private cancel: () => void;

  constructor(private readonly deps: KeyLoadDeps) {
    this.watch = deps.watch;
    this.startedMs = deps.clock.monotonicMs();
    this.cancel = deps.timers.after(WINDOW_MS, () => this.openWindow(), "poll");
  }

  stop(): void {
    this.cancel();
  }

  /** Notes a read of `count` keys with `bytes` in all. A scan names its start for each of its keys. */
  onRead(command: string, count: number, bytes: number, keyAt: (index: number) => Uint8Array | undefined): void {
    this.watch?.onRead(command, count, bytes, keyAt);
    const window = this.windows.read.at(-1) as Window;
    if (window.skip >= count) window.skip -= count;
    else {
      this.draw(window, count, (index) => {
        const key = keyAt(index);
        return key && [key, bytes / count, !isGet(command)];
      });
    }
  }

  /** Notes the records in the representation of a WriteBatch. */
  onWritten(representation: Uint8Array, batchIndex: BatchIndex, isRaw = false): void {
    const { count } = batchIndex;
    if (isRaw) this.watch?.onRawWrites(count, representation.length, storedKeysOf(representation, batchIndex));
    const window = this.windows.written.at(-1) as Window;
    if (window.skip >= count) window.skip -= count;
    else {
      const places = placesOf(representation, batchIndex);
      this.draw(window, places.length / 3, (index) => {
        const [at, end, valueBytes] = places.slice(3 * index, 3 * index + 3);
        return accessOf(representation.subarray(at, end), valueBytes);
      });
    }
  }

  /** Returns the samples that are younger than `lastMs`. */
  report(direction: LoadDirection, lastMs = Number.POSITIVE_INFINITY): KeyLoadReport {
    const nowMs = this.deps.clock.monotonicMs();
    const samples = this.windows[direction].flatMap(({ samples: drawn, weight }) =>
      drawn.map(({ atMs, bytes, digest, isRange, key }) => {
        const sample = [Math.round(nowMs - atMs), key, weight, Math.round(bytes * weight)] as const;
        if (digest !== undefined) return [...sample, isRange, digest] as const;
        return isRange ? ([...sample, true] as const) : sample;
      }),
    );
    const young = samples.filter(([ageMs]) => ageMs < lastMs);
    return { uptime_ms: Math.round(nowMs - this.startedMs), marks_ranges: true, samples: young };
  }

  private draw(window: Window, count: number, at: (index: number) => Access | undefined): void {
    const { clock, prng } = this.deps;
    const atMs = clock.monotonicMs();
    let index = window.skip;
    // The gaps are random, with the weight as their mean: a fixed one could keep step with the load.
    for (; index < count; index += 1 + prng.below(2 * window.weight - 1)) {
      const [key, bytes = 0, isRange = false] = at(index) ?? [];
      if (key === undefined) break;
      const digest = key.length > KEY_BYTES_MAX ? crc32(key) : undefined;
      window.samples.push({ atMs, key: toHex(key.subarray(0, KEY_BYTES_MAX)), bytes, isRange, digest });
      if (window.samples.length === SAMPLES_MAX) this.thin(window);
    }
    window.skip = Math.max(0, index - count);
  }

  /** Keeps one of each two neighbours, which then stands for both. */
  private thin(window: Window): void {
    const { samples } = window;
    const { prng } = this.deps;
    window.samples = Array.from({ length: SAMPLES_MAX / 2 }, (_, pair) => samples[2 * pair + prng.below(2)] as Sample);
    window.weight *= 2;
  }

  private openWindow(): void {
    for (const windows of Object.values(this.windows)) {
      windows.push(new Window());
      if (windows.length > WINDOWS_MAX) windows.shift();
    }
    this.cancel = this.deps.timers.after(WINDOW_MS, () => this.openWindow(), "poll");
  }
}
