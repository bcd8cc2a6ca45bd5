/**
 * Serves the tables of `multiGetArena` and `seekArena` from the pages. The keys that the cache cannot
 * answer go to the engine in one call; its answers and the cache's are then laid out in the order of
 * the keys, as the engine alone would have laid them out. Hot path.
 */
import { copyPart } from "../../base/index.js";
import { ARENA_NOT_FOUND, ARENA_ROW_BYTES, arenaView, checkArenaGet } from "../arena_get.js";
import { ARENA_ENTRY_BYTES, checkArenaSeek, setEntryRow } from "../arena_take.js";
import type { ArenaGet, ArenaGetResult, ArenaSeek, ArenaTakeResult } from "../types.js";
import type { CachePage } from "./page.js";
import type { Outcome, Walk } from "./walk.js";

/** Looks keys up. After "found", `page` and `slot` are the entry. */
export interface Finder {
  readonly page: CachePage | undefined;
  readonly slot: number;
  find(bytes: Uint8Array, at: number, end: number, versionsOnly: boolean): Outcome;
}

/** What is known of each key of a table. */
class Answers {
  readonly view: DataView;
  /** For each key: the array that holds its entry; undefined if there is no entry. */
  readonly sources: (Uint8Array | undefined)[] = [];
  /** For each key: where its entry's key begins, where the value begins, and where that ends. */
  readonly places: number[] = [];
  /** The keys that the engine must answer. */
  readonly misses: number[] = [];

  constructor(
    private readonly request: ArenaGet | ArenaSeek,
    finder: Finder,
    versionsOnly = false,
  ) {
    const { count, keyTable, memory } = request;
    this.view = arenaView(memory);
    for (let item = 0; item < count; item++) {
      const at = this.view.getUint32(keyTable + item * ARENA_ROW_BYTES, true);
      const end = at + this.view.getUint32(keyTable + item * ARENA_ROW_BYTES + 4, true);
      const outcome = finder.find(memory, at, end, versionsOnly);
      if (outcome === "found") {
        const page = finder.page as CachePage;
        const keyAt = page.keyAt(finder.slot);
        const valueAt = keyAt + page.keyLength(finder.slot);
        this.sources.push(page.bytes);
        this.places.push(keyAt, valueAt, valueAt + page.valueLength(finder.slot));
        continue;
      }
      this.sources.push(undefined);
      this.places.push(0, 0, 0);
      if (outcome === "unknown") this.misses.push(item);
    }
  }

  /** Calls `ask` while the key table holds only the misses. */
  withMisses<T>(ask: () => T): T {
    const { count, keyTable, memory } = this.request;
    const saved = new Uint8Array(memory.subarray(keyTable, keyTable + count * ARENA_ROW_BYTES));
    this.misses.forEach((item, i) => {
      const row = keyTable + item * ARENA_ROW_BYTES;
      memory.copyWithin(keyTable + i * ARENA_ROW_BYTES, row, row + ARENA_ROW_BYTES);
    });
    try {
      return ask();
    } finally {
      memory.set(saved, keyTable);
    }
  }

  /** Returns a copy of what the engine has written to the out area. */
  copyOut(outUsedEnd: number): Uint8Array {
    return new Uint8Array(this.request.memory.subarray(this.request.out, outUsedEnd));
  }

  /** Records the engine's entry for a miss; the addresses are those in the out area. */
  set(miss: number, copy: Uint8Array, at: number, keyLength: number, valueLength: number): void {
    const item = this.misses[miss] as number;
    const keyAt = at - this.request.out;
    this.sources[item] = copy;
    this.places[3 * item] = keyAt;
    this.places[3 * item + 1] = keyAt + keyLength;
    this.places[3 * item + 2] = keyAt + keyLength + valueLength;
  }
}

/** Like Engine.multiGetArena; `ask` is the engine's. */
export function getTable(request: ArenaGet, finder: Finder, ask: (misses: ArenaGet) => ArenaGetResult): ArenaGetResult {
  checkArenaGet(request);
  const { memory, outEnd, valueTable } = request;
  const answers = new Answers(request, finder);
  const { misses, places, sources, view } = answers;
  let known = request.count;
  if (misses.length === known) return ask(request);
  if (misses.length > 0) {
    const { done, outUsedEnd } = answers.withMisses(() => ask({ ...request, count: misses.length }));
    const copy = answers.copyOut(outUsedEnd);
    for (let miss = 0, row = valueTable; miss < done; miss++, row += ARENA_ROW_BYTES) {
      const length = view.getUint32(row + 4, true);
      if (length !== ARENA_NOT_FOUND) answers.set(miss, copy, view.getUint32(row, true), 0, length);
    }
    known = misses[done] ?? known;
  }
  let end = request.out;
  for (let item = 0, row = valueTable; item < known; item++, row += ARENA_ROW_BYTES) {
    const source = sources[item];
    const valueAt = places[3 * item + 1] as number;
    const length = (places[3 * item + 2] as number) - valueAt;
    if (end + length > outEnd) return { done: item, outUsedEnd: end };
    if (source !== undefined) copyPart(source, valueAt, length, memory, end);
    view.setUint32(row, end, true);
    view.setUint32(row + 4, source === undefined ? ARENA_NOT_FOUND : length, true);
    end += length;
  }
  return { done: known, outUsedEnd: end };
}

/** Like Iter.seekArena; `ask` is that of the engine's iterator. */
export function seekTable(
  request: ArenaSeek,
  walk: Walk,
  keysOnly: boolean,
  ask: (misses: ArenaSeek) => ArenaTakeResult,
): ArenaTakeResult {
  checkArenaSeek(request);
  const { memory, outEnd, table } = request;
  const answers = new Answers(request, walk, request.versionsOnly);
  const { misses, places, sources, view } = answers;
  let known = request.count;
  if (misses.length === known && known > 0) return ask(request);
  if (misses.length > 0) {
    const asked = answers.withMisses(() => ask({ ...request, count: misses.length }));
    const copy = answers.copyOut(asked.outUsedEnd);
    for (let miss = 0, row = table; miss < asked.items; miss++, row += ARENA_ENTRY_BYTES) {
      const keyLength = view.getUint32(row + 4, true);
      if (keyLength === 0) continue;
      answers.set(miss, copy, view.getUint32(row, true), keyLength, view.getUint32(row + 12, true));
    }
    known = misses[asked.items] ?? known;
  }
  let end = request.out;
  for (let item = 0, row = table; item < known; item++, row += ARENA_ENTRY_BYTES) {
    const keyAt = places[3 * item] as number;
    const keyLength = (places[3 * item + 1] as number) - keyAt;
    const length = keysOnly ? keyLength : (places[3 * item + 2] as number) - keyAt;
    if (end + length > outEnd) return { items: item, outUsedEnd: end };
    const source = sources[item];
    if (source !== undefined) copyPart(source, keyAt, length, memory, end);
    end = setEntryRow(view, row, end, keyLength, length - keyLength);
  }
  return { items: known, outUsedEnd: end };
}
