/** Point reads that ask the pages first, and the engine for all other keys at once. Hot path. */
import { ARENA_NOT_FOUND, ARENA_ROW_BYTES, arenaKey, arenaView } from "../arena_get.js";
import { CF_PREFIX, cfKey } from "../cf.js";
import type { ArenaGet, ArenaGetResult, CfName, PointReads } from "../types.js";
import { isVersion } from "../versions.js";
import { type Finder, getTable } from "./arena.js";
import { type CachePage, DELETED } from "./page.js";
import type { CacheReader } from "./reader.js";
import type { Outcome } from "./walk.js";

/** What a get of the engine costs, as a share of a seek. */
const GET_WEIGHT = 1 / 4;

export class CachedPoints implements PointReads, Finder {
  page: CachePage | undefined;
  slot = 0;

  constructor(
    private readonly reader: CacheReader,
    private readonly engine: PointReads,
  ) {}

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    const outcome = this.find(cfKey(cf, key), 0, key.length + 1);
    if (outcome !== "unknown") return outcome === "found" ? this.value() : undefined;
    const value = this.engine.get(cf, key);
    if (this.isWorthPage(CF_PREFIX[cf], value?.length)) this.request(cfKey(cf, key));
    return value;
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    if (cf === "raft") return this.engine.multiGet(cf, keys);
    const misses: number[] = [];
    const values = keys.map((key, item) => {
      const outcome = this.find(cfKey(cf, key), 0, key.length + 1);
      if (outcome === "unknown") misses.push(item);
      return outcome === "found" ? this.value() : undefined;
    });
    if (misses.length === 0) return values;
    const missed = misses.map((item) => keys[item] as Uint8Array);
    this.engine.multiGet(cf, missed).forEach((value, miss) => {
      values[misses[miss] as number] = value;
      if (this.isWorthPage(CF_PREFIX[cf], value?.length)) this.request(cfKey(cf, missed[miss] as Uint8Array));
    });
    return values;
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    if (request.areNeighbours === true && request.count > 1 / GET_WEIGHT) {
      // The engine reads them all with one seek, so it is one miss, and pages of later keys save nothing.
      const first = arenaKey(request, 0);
      if (this.reader.use(this.reader.host.pages.at(first, false), true) === undefined) {
        this.reader.onMiss(first[0] as number, 1);
        return this.askEngine(request);
      }
    }
    return getTable(request, this, (misses) => this.askEngine(misses));
  }

  /** Looks up the key `bytes[at, end)`; "end" means that it is absent. */
  find(bytes: Uint8Array, at: number, end: number): Outcome {
    const { reader } = this;
    const page = reader.use(reader.host.pages.holding(bytes, at, end), true);
    if (page !== undefined) {
      // The long values of a scan mostly follow each other.
      const slot = page.find(bytes, at, end, page === this.page && this.slot >= 0 ? this.slot + 1 : -1);
      const hasSlot = slot >= 0;
      if (hasSlot ? !page.isNewer(slot, reader.state) : page.isCompleteAt(~slot, bytes, at, end)) {
        reader.host.hits++;
        this.page = page;
        this.slot = slot;
        return hasSlot && page.valueLength(slot) !== DELETED ? "found" : "end";
      }
      if (!hasSlot && reader.visibleAt !== undefined) reader.onTooThin(page, reader.visibleAt, true);
    }
    // The store's reads of its own state are no misses that an operator could do something about.
    // Their pages have one key, and cost no more than the miss.
    if (bytes[at] === CF_PREFIX.raft) reader.host.credit.earn(CF_PREFIX.raft, reader.host.limits.missesPerLoad);
    else reader.onMiss(bytes[at] as number, GET_WEIGHT);
    return "unknown";
  }

  private askEngine(request: ArenaGet): ArenaGetResult {
    const { keyTable, memory, valueTable } = request;
    const result = this.engine.multiGetArena(request);
    if (!this.reader.fillsCache) return result;
    const view = arenaView(memory);
    const wanted: number[] = [];
    for (let item = 0, row = 0; item < result.done; item++, row += ARENA_ROW_BYTES) {
      const length = view.getUint32(valueTable + row + 4, true);
      const cfPrefix = memory[view.getUint32(keyTable + row, true)] as number;
      if (this.isWorthPage(cfPrefix, length === ARENA_NOT_FOUND ? 0 : length)) wanted.push(item);
    }
    const [first] = wanted;
    if (request.areNeighbours !== true) for (const item of wanted) this.request(arenaKey(request, item));
    // A request for each neighbour would fill the reader's list with keys of one page.
    else if (first !== undefined) this.reader.request(arenaKey(request, first), false, undefined, wanted.length);
    return result;
  }

  /** No page keeps a large value, and its neighbours are likely to be large too. Only the last run knows the length. */
  private isWorthPage(cfPrefix: number, valueBytes = 0): boolean {
    const { reader } = this;
    return valueBytes <= reader.host.limits.pageBytes && reader.cold?.isInVain !== true && reader.mayLoad(cfPrefix);
  }

  private request(key: Uint8Array): void {
    if (key[0] === CF_PREFIX.default && isVersion(key, 0, key.length)) this.reader.requestRationed(key);
    else this.reader.request(key, false);
  }

  private value(): Uint8Array {
    const page = this.page as CachePage;
    const at = page.keyAt(this.slot) + page.keyLength(this.slot);
    return page.bytes.slice(at, at + page.valueLength(this.slot));
  }
}
