/**
 * An iterator that reads pages where the cache knows its snapshot's state, and the engine's iterator
 * elsewhere. It opens the engine's iterator at the first miss. Hot path.
 */

import { assert, compareBytes, EMPTY_BYTES, nextKey } from "../../base/index.js";
import { arenaView } from "../arena_get.js";
import { ARENA_ENTRY_BYTES, checkArenaTake, setEntryRow } from "../arena_take.js";
import { CF_PREFIX, cfKey, cfUpperBound } from "../cf.js";
import type { ArenaSeek, ArenaTake, ArenaTakeResult, CfName, Entries, Iter, IterOptions, Snapshot } from "../types.js";
import { seekTable } from "./arena.js";
import type { Bounds } from "./load.js";
import type { CachePage } from "./page.js";
import type { CacheReader } from "./reader.js";
import { type Outcome, Walk } from "./walk.js";

/** After this many entries from the engine, a scan looks for a page again. That counts as a miss. */
const ENGINE_ENTRIES = 32;
/** The misses that an entry counts as if the engine has sought past its history. Its page pays soon. */
const THIN_ENTRY_MISSES = 4;

/** See Iter in engine/types.ts. */
export class CachedIter implements Iter {
  private readonly walk: Walk;
  private readonly lower: Uint8Array;
  private readonly upper: Uint8Array;
  private readonly bounds: Bounds;
  private readonly keysOnly: boolean;
  private _engine: Iter | undefined;
  private position: "none" | "page" | "engine" = "none";
  /** The current entry of a page. Its bytes stay as they are, whatever happens to the page. */
  private bytes = EMPTY_BYTES;
  private keyAt = 0;
  private valueAt = 0;
  private valueEnd = 0;
  /** The direction of the walk, and the number of writes that had started when it last moved. */
  private reverse = false;
  private started = 0;
  private engineEntries = 0;
  private closed = false;

  constructor(
    private readonly reader: CacheReader,
    private readonly source: Snapshot,
    private readonly cf: CfName,
    private readonly options: IterOptions,
    private readonly onClose: () => void,
  ) {
    this.lower = cfKey(cf, options.lower);
    this.upper = cfUpperBound(cf, options.upper);
    this.keysOnly = options.keysOnly === true;
    const { fillCache = true, followsDeleted, ignores, isForGets = false, visibleAt } = options;
    this.bounds = { start: this.lower, end: this.upper, followsDeleted, visibleAt };
    reader.visibleAt = visibleAt;
    this.walk = new Walk(reader, this.bounds, fillCache, isForGets, ignores);
  }

  get valid(): boolean {
    return this.position === "page" || (this.position === "engine" && this.engine.valid);
  }

  get hasPassedVersions(): boolean {
    return this.walk.hasMetThinPage || this._engine?.hasPassedVersions === true;
  }

  seekToFirst(): boolean {
    return this.start(this.lower, false);
  }

  seekToLast(): boolean {
    return this.start(this.upper, true);
  }

  seek(target: Uint8Array): boolean {
    return this.start(cfKey(this.cf, target), false);
  }

  seekForPrev(target: Uint8Array): boolean {
    return this.start(nextKey(cfKey(this.cf, target)), true);
  }

  next(): boolean {
    return this.move(false);
  }

  prev(): boolean {
    return this.move(true);
  }

  key(): Uint8Array {
    assert(this.valid, "key() of a valid iterator");
    if (this.position === "engine") return this.engine.key();
    return this.bytes.slice(this.keyAt + 1, this.valueAt);
  }

  value(): Uint8Array {
    assert(this.valid, "value() of a valid iterator");
    if (this.position === "engine") return this.engine.value();
    return this.keysOnly ? EMPTY_BYTES : this.bytes.slice(this.valueAt, this.valueEnd);
  }

  take(maxItems: number, maxBytes: number, reverse = false): Entries {
    this.mustBeOpen();
    // The entries share one copy, because allocating an array costs more than filling it.
    const pieces: Uint8Array[] = [];
    const keyLengths: number[] = [];
    let bytes = 0;
    while (this.position === "page" && pieces.length < maxItems && bytes < maxBytes) {
      pieces.push(this.bytes.subarray(this.keyAt + 1, this.valueEnd));
      keyLengths.push(this.valueAt - this.keyAt - 1);
      bytes += this.valueEnd - this.keyAt - 1;
      this.step(reverse);
    }
    const entries = copiesOf(pieces, keyLengths, bytes);
    if (this.position !== "engine" || pieces.length >= maxItems || bytes >= maxBytes) {
      return entries;
    }
    const rest = this.engine.take(maxItems - pieces.length, maxBytes - bytes, reverse);
    this.afterEngine(rest.keys.length, reverse);
    if (pieces.length === 0) return rest;
    return { keys: entries.keys.concat(rest.keys), values: entries.values.concat(rest.values) };
  }

  takeArena(request: ArenaTake): ArenaTakeResult {
    checkArenaTake(request);
    const { itemsMax, memory, outEnd, reverse } = request;
    this.mustBeOpen();
    const view = arenaView(memory);
    let end = request.out;
    let row = request.table;
    let items = 0;
    // Entries that follow each other in a page are copied together: `run[runAt, runEnd)` ends at `end`.
    let run = EMPTY_BYTES;
    let runAt = 0;
    let runEnd = 0;
    const hidesOlder = reverse || this.keysOnly ? undefined : request.hidesOlder;
    for (; this.position === "page" && items < itemsMax; items++, row += ARENA_ENTRY_BYTES) {
      const { bytes, keyAt, valueAt, valueEnd } = this;
      if (end + valueEnd - keyAt > outEnd) break;
      if (bytes !== run || keyAt !== runEnd) {
        if (runEnd > runAt) memory.set(run.subarray(runAt, runEnd), end - (runEnd - runAt));
        run = bytes;
        runAt = keyAt;
      }
      runEnd = valueEnd;
      end = setEntryRow(view, row, end, valueAt - keyAt, valueEnd - valueAt);
      // If the walk's slot is out of date, `step` seeks by the key, and this has no effect.
      if (hidesOlder !== undefined && this.walk.mayHaveOlder && hidesOlder(bytes, valueAt, valueEnd))
        this.walk.passVersions();
      this.step(reverse);
    }
    if (runEnd > runAt) memory.set(run.subarray(runAt, runEnd), end - (runEnd - runAt));
    if (this.position !== "engine" || items === itemsMax) return { items, outUsedEnd: end };
    const left = { memory, table: row, itemsMax: itemsMax - items, out: end, outEnd, reverse };
    const rest = this.engine.takeArena(left);
    this.afterEngine(rest.items, reverse);
    return { items: items + rest.items, outUsedEnd: rest.outUsedEnd };
  }

  seekArena(request: ArenaSeek): ArenaTakeResult {
    this.mustBeOpen();
    this.position = "none";
    return seekTable(request, this.walk, this.keysOnly, (misses) => this.engine.seekArena(misses));
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.position = "none";
    this._engine?.close();
    this.onClose();
  }

  private get engine(): Iter {
    if (this._engine !== undefined) return this._engine;
    // The caller may have reused the arrays of the bounds by now.
    const bounds = { lower: this.lower.subarray(1), upper: this.upper.subarray(1) };
    const { ahead, fillCache = true, isForGets, skipMax, visibleAt } = this.options;
    const options = {
      keysOnly: this.keysOnly,
      ahead,
      fillCache,
      isForGets,
      skipMax,
      visibleAt,
      ...bounds,
    };
    this._engine = this.source.iterate(this.cf, options);
    return this._engine;
  }

  /** Goes to the first entry at or after `key`, or in reverse to the last one below it. */
  private start(key: Uint8Array, reverse: boolean): boolean {
    this.mustBeOpen();
    const outcome = reverse ? this.walk.seekBelow(key) : this.walk.seek(key, 0, key.length);
    if (outcome !== "unknown") this.walk.count(outcome, reverse);
    return this.settle(outcome, reverse);
  }

  private move(reverse: boolean): boolean {
    this.mustBeOpen();
    if (this.position === "page") return this.step(reverse);
    if (this.position === "none") return false;
    if (reverse) this.engine.prev();
    else this.engine.next();
    this.afterEngine(1, reverse);
    return this.valid;
  }

  /** Moves on from an entry of a page. */
  private step(reverse: boolean): boolean {
    const { walk } = this;
    if (reverse === this.reverse && this.started === this.reader.host.started) {
      return this.settle(reverse ? walk.previous() : walk.next(), reverse);
    }
    const key = this.bytes.slice(this.keyAt, this.valueAt);
    const outcome = reverse ? walk.seekBelow(key) : walk.resume(nextKey(key), false);
    return this.settle(outcome, reverse);
  }

  /**
   * Returns to the pages if a scan has read the engine for a while. That happens after a move, before the caller has
   * seen the new entry: the pages may pass over that entry, and a further step would then lose the next one.
   */
  private afterEngine(entries: number, reverse: boolean): void {
    const { engine, options, reader } = this;
    if (options.fillCache !== false && reader.cold?.isInVain !== true) {
      const weight = engine.hasPassedVersions ? THIN_ENTRY_MISSES : 1 / ENGINE_ENTRIES;
      reader.onScanned(this.bounds, reverse, entries, weight * entries);
    }
    this.engineEntries += entries;
    if (this.engineEntries < ENGINE_ENTRIES || !engine.valid) return;
    this.engineEntries = 0;
    const outcome = this.walk.resume(cfKey(this.cf, engine.key()), reverse);
    const mayPass = options.ignores !== undefined || options.visibleAt !== undefined;
    assert(outcome !== "end" || mayPass, "the cache has the entry that the engine shows");
    if (outcome !== "unknown") this.settle(outcome, reverse);
    else if (options.fillCache !== false) reader.request(this.walk.edge, reverse, this.bounds);
  }

  private settle(outcome: Outcome, reverse: boolean): boolean {
    const { walk } = this;
    if (outcome === "found") {
      const page = walk.page as CachePage;
      this.position = "page";
      this.bytes = page.bytes;
      this.keyAt = page.keyAt(walk.slot);
      this.valueAt = this.keyAt + page.keyLength(walk.slot);
      this.valueEnd = this.keysOnly ? this.valueAt : this.valueAt + page.valueLength(walk.slot);
      this.reverse = reverse;
      this.started = this.reader.host.started;
      return true;
    }
    // The iterator stays without a position if the engine throws.
    this.position = "none";
    if (outcome === "end") return false;
    walk.count(outcome, reverse);
    const { cf, engine } = this;
    const isValid = reverse ? seekBelow(engine, cf, walk.edge) : engine.seek(walk.edge.subarray(1));
    this.position = "engine";
    this.engineEntries = 0;
    return isValid;
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the iterator is open");
  }
}

/** Returns the entries of `pieces`, each a key and its value, as views of one new array. */
function copiesOf(pieces: readonly Uint8Array[], keyLengths: number[], bytes: number): Entries {
  const keys: Uint8Array[] = [];
  const values: Uint8Array[] = [];
  const copy = new Uint8Array(bytes);
  let at = 0;
  for (let i = 0; i < pieces.length; i++) {
    const piece = pieces[i] as Uint8Array;
    const valueAt = at + (keyLengths[i] as number);
    copy.set(piece, at);
    keys.push(copy.subarray(at, valueAt));
    at += piece.length;
    values.push(at === valueAt ? EMPTY_BYTES : copy.subarray(valueAt, at));
  }
  return { keys, values };
}

/** Moves an iterator of the engine to the last entry below `bound`, a key with its CF prefix byte. */
function seekBelow(iter: Iter, cf: CfName, bound: Uint8Array): boolean {
  if (bound[0] !== CF_PREFIX[cf]) return iter.seekToLast();
  const key = bound.subarray(1);
  return iter.seekForPrev(key) && (compareBytes(iter.key(), key) < 0 || iter.prev());
}
