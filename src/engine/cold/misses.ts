/**
 * Collects what the attempts of one snapshot miss, and decides how far each fetch reads ahead. A read
 * that keeps missing gets more each time, so that all its runs together cost a small multiple of the last.
 */
import { compareBytes, KIB, latin1, MIB, nextKey } from "../../base/index.js";
import { Fetched } from "./fetched.js";
import type { Wanted } from "./iter.js";
import { ALL_KEYS, type Need, PLACES, pointNeed, sizeOf } from "./need.js";

/** The seeks of one fetch share these bytes, within the limits for each. */
const SEEKS_BYTES = 4 * MIB;
const SEEK_BYTES_MIN = 4 * KIB;
const SEEK_BYTES_MAX = 288 * KIB;
/** A scan that runs off a span gets this many times its size, up to the bytes that it holds or these. */
const GROWTH = 4;
const ONWARD_BYTES = MIB;
const ONWARD_ITEMS_MIN = 16;
const ITEMS_MAX = 1 << 24;
const BYTES_MAX = 256 * MIB;

export class Misses {
  readonly fetched = new Fetched();
  /** By name. A point is named by its key, which begins with a letter. */
  private needs = new Map<string, Need>();
  /** The needs of seeks whose iterator does not know how much it will read. */
  private seeks: Need[] = [];
  /** The names of the places from which scans have gone on. */
  private onward: Set<string> | undefined;
  /** Fetches since an attempt has last missed nothing. */
  private rounds = 0;

  /** `key` is copied. */
  addPoint(name: string, key: Uint8Array): void {
    this.needs.set(name, pointNeed(key.slice()));
  }

  /** The keys ascend, and are not copied. */
  addKeys(name: string, only: readonly Uint8Array[]): void {
    const [key, bound] = [only[0] as Uint8Array, nextKey(only.at(-1) as Uint8Array)];
    this.needs.set(name, {
      kind: "forward",
      key,
      bound,
      items: only.length,
      bytes: BYTES_MAX,
      skipMax: 0,
      only,
    });
  }

  /** `expected`: the entries that the attempt expects after a seek. Throws the error of an earlier fetch. */
  addEntries(wanted: Wanted, expected: number): void {
    const { after, ahead, bound, key, reverse, skipMax, visibleAt, withValue } = wanted;
    const name = `${skipMax}@${visibleAt ?? ""}${reverse ? "<" : ">"}${latin1(key)}`;
    const failure = this.fetched.named.get(name);
    if (failure instanceof Error) throw failure;
    const known = this.needs.get(name);
    const need: Need = known ?? {
      kind: reverse ? "reverse" : "forward",
      key,
      bound,
      items: 1,
      bytes: 1,
      skipMax,
      only: ALL_KEYS,
      visibleAt,
      withValue,
    };
    this.needs.set(name, need);
    if (compareBytes(bound, need.bound) < 0 === reverse) need.bound = bound;
    if (ahead !== undefined) widen(need, ahead.items, ahead.bytes);
    else if (after === undefined) {
      widen(need, expected, 1);
      this.seeks.push(need);
    } else {
      const items = (GROWTH * after.found.places.length) / PLACES;
      const bytes = Math.min(GROWTH * sizeOf(after.found), Math.max(ONWARD_BYTES, this.fetched.bytes));
      widen(need, Math.max(items, expected, ONWARD_ITEMS_MIN), Math.max(bytes, SEEK_BYTES_MAX));
      this.onward ??= new Set();
      if (known === undefined && this.onward.has(name)) this.fetched.keepMore();
      this.onward.add(name);
    }
  }

  /** Call it when attempt number `attempt` has missed nothing. */
  onComplete(attempt: number): void {
    // Several readers may share the snapshot. One that has missed still needs all that it has got.
    if (this.needs.size > 0) return;
    this.rounds = 0;
    this.fetched.trim(attempt);
  }

  /** Returns the needs to fetch, by name, and forgets them. */
  take(): Map<string, Need> {
    const { needs, seeks } = this;
    // Seeks that depend on each other mostly go in one direction, as those of a scan past old versions.
    const factor = Math.max(1, Math.floor(2 ** this.rounds++ / seeks.length));
    const share = Math.floor(SEEKS_BYTES / seeks.length);
    const bytes = Math.max(SEEK_BYTES_MIN, Math.min(SEEK_BYTES_MAX, share));
    for (const need of seeks) widen(need, need.items * factor, bytes);
    this.needs = new Map();
    this.seeks = [];
    return needs;
  }
}

function widen(need: Need, items: number, bytes: number): void {
  need.items = Math.min(ITEMS_MAX, Math.max(need.items, items));
  need.bytes = Math.min(BYTES_MAX, Math.max(need.bytes, bytes));
}
