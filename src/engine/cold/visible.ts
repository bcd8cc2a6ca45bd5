/**
 * Reads a range without the versions that a reader at one timestamp has no use for, and seeks past long runs of them.
 * Of each key it keeps the first version that is too new, so the reader knows of a later write, and those from the
 * timestamp down to the first that hides the older ones. A deletion stays: the reader may get the older versions of
 * its key from another answer. Pure.
 */
import { compareBytes, nextKey } from "../../base/index.js";
import { keyAppendTs } from "../../format/codec/index.js";
import { afterVersions, beforeVersions, hidesOlder, isVersion, sharesKey, timestampAt } from "../versions.js";
import { ALL_KEYS, type Found, type Need, PLACES } from "./need.js";

interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** As Found. */
export interface Versions {
  readonly entries: Entry[];
  readonly isWhole: boolean;
}

/** Yields ranges to read. A result without entries means that the first answer stands. */
export type VersionsReading = Generator<Need, Versions | undefined, Found | Error>;

/** The other needs of the job wait meanwhile. */
const SEEKS_MAX = 256;
/** Fewer further versions are not worth a thin answer. */
const FURTHER_MIN = 4;
/** After so many seeks past long keys, a chunk shows whether the keys are still long. */
const SEEKS_PER_CHUNK = 32;
/** A chunk has as many entries as so many seeks cost. */
const CHUNK_SEEKS = 4;
/** Larger entries cost more, so a chunk has fewer of them. */
const ENTRY_BYTES = 128;

/** Returns whether most of an answer are further versions of its keys, or if its entries are too large to tell. */
export function hasHistory({ items }: Need, { bytes, isWhole, places }: Found): boolean {
  const count = places.length / PLACES;
  if (!isWhole && count < Math.min(items, FURTHER_MIN)) return true;
  let further = 0;
  for (let at = PLACES; at < places.length; at += PLACES) {
    const [lastAt, lastEnd] = [places[at - PLACES] as number, places[at - PLACES + 1] as number];
    if (sharesKey(bytes, lastAt, lastEnd, bytes, places[at] as number, places[at + 1] as number)) further++;
  }
  return further >= FURTHER_MIN && 2 * further > count;
}

/** `first` is the binding's answer to `need`. A seek costs the binding as much as `seekCost` entries. */
export function readVisible(need: Need, ts: bigint, first: Found, seekCost: number): VersionsReading {
  const reader = new VisibleReader(need, ts, seekCost);
  const chunk = versionsOf(first);
  return need.kind === "reverse" ? reader.reverse(chunk) : reader.forward(chunk, need.bound);
}

class VisibleReader {
  private seeks = 0;
  private items = 0;
  private bytes = 0;
  /** The keys are long: so many further reads take a single entry. */
  private singlesLeft = 0;

  constructor(
    private readonly need: Need,
    private readonly ts: bigint,
    private readonly seekCost: number,
  ) {}

  *forward(first: Versions | undefined, bound: Uint8Array): VersionsReading {
    const entries: Entry[] = [];
    for (let chunk = first; chunk !== undefined;) {
      const keys = byKey(chunk.entries);
      let next = bound;
      for (const versions of keys) next = this.keep(versions, entries);
      if (chunk.isWhole || compareBytes(next, bound) >= 0) return { entries, isWhole: true };
      this.adapt(keys);
      chunk = yield* this.read("forward", next, bound);
    }
    return { entries, isWhole: false };
  }

  *reverse(first: Versions | undefined): VersionsReading {
    const { bound } = this.need;
    const entries: Entry[] = [];
    for (let chunk = first; chunk !== undefined;) {
      const keys = byKey(chunk.entries);
      this.adapt(keys);
      const cut = chunk.isWhole ? undefined : keys.pop();
      for (const versions of keys) {
        const kept: Entry[] = [];
        this.keep(versions.reverse(), kept);
        for (const entry of kept.reverse()) entries.push(entry);
      }
      if (cut === undefined) return { entries, isWhole: true };
      // The versions that decide the last key lie beyond the chunk, so that key is read from its other end.
      const oldest = (cut[0] as Entry).key;
      const isLast = compareBytes(beforeVersions(oldest), bound) <= 0;
      const [start, end] = [isLast ? bound : beforeVersions(oldest), nextKey(oldest)];
      const kept = yield* this.forward(yield* this.read("forward", start, end, true), end);
      if (!kept?.isWhole) break;
      for (const entry of kept.entries.reverse()) entries.push(entry);
      if (isLast) return { entries, isWhole: true };
      chunk = yield* this.read("reverse", start, bound);
    }
    return { entries, isWhole: false };
  }

  /** Adds what stays of some versions of one key, which come newest first. Returns where to read on. */
  private keep(versions: readonly Entry[], kept: Entry[]): Uint8Array {
    let isNewer = false;
    for (const entry of versions) {
      const { key, value } = entry;
      const followsNewer = isNewer;
      isNewer = timestampAt(key, key.length) > this.ts;
      if (isNewer && followsNewer) continue;
      kept.push(entry);
      this.items++;
      this.bytes += key.length + value.length;
      if (!isNewer && hidesOlder(key[0] as number, value, 0, value.length)) return afterVersions(key);
    }
    const { key } = versions.at(-1) as Entry;
    return isNewer ? keyAppendTs(beforeVersions(key), this.ts) : nextKey(key);
  }

  private adapt(keys: readonly Entry[][]): void {
    const isLong = keys.length === 1 || keys.some(({ length }) => length >= this.seekCost);
    if (this.singlesLeft > 0) this.singlesLeft--;
    else if (isLong) this.singlesLeft = SEEKS_PER_CHUNK;
  }

  /** Returns undefined if the answer must end here. */
  private *read(
    kind: Need["kind"],
    key: Uint8Array,
    bound: Uint8Array,
    isSingle = this.singlesLeft > 0,
  ): VersionsReading {
    const { need } = this;
    if (this.items >= need.items || this.bytes >= need.bytes || this.seeks >= SEEKS_MAX) return undefined;
    this.seeks += isSingle ? 1 : CHUNK_SEEKS;
    const items = isSingle ? 1 : CHUNK_SEEKS * this.seekCost;
    const found = yield {
      kind,
      key,
      bound,
      items,
      bytes: items * ENTRY_BYTES,
      skipMax: need.skipMax,
      only: ALL_KEYS,
    };
    // If the reader comes that far, its next fetch meets the error.
    return found instanceof Error ? undefined : versionsOf(found);
  }
}

/** Returns undefined unless all entries are versions. */
function versionsOf({ bytes, isWhole, places }: Found): Versions | undefined {
  const entries: Entry[] = [];
  for (let at = 0; at < places.length; at += PLACES) {
    const key = bytes.subarray(places[at], places[at + 1]);
    if (!isVersion(key, 0, key.length)) return undefined;
    entries.push({ key, value: bytes.subarray(places[at + 2], places[at + 3]) });
  }
  return { entries, isWhole };
}

function byKey(entries: readonly Entry[]): Entry[][] {
  const keys: Entry[][] = [];
  let last: Uint8Array | undefined;
  for (const entry of entries) {
    const { key } = entry;
    if (last !== undefined && sharesKey(last, 0, last.length, key, 0, key.length)) keys.at(-1)?.push(entry);
    else keys.push([entry]);
    last = key;
  }
  return keys;
}
