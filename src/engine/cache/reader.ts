/** Finds the pages that may answer for one state of the engine, and notes where there are none. Hot path. */

import { equalBytes } from "../../base/index.js";
import type { ColdReads } from "../cold/attempt.js";
import { READER_NUMBERS } from "./credit.js";
import { type Bounds, type LoadRequest, loadRequest } from "./load.js";
import { type LoaderHost, type PageLoader, REQUESTS_MAX } from "./loader.js";
import { type CachePage, NEVER_KNOWN } from "./page.js";
import { mayPin, requestForPin, type ThinMiss } from "./pins.js";

/** What readers need of the cache. Slots move only when `started` grows. */
export interface ReaderHost extends Pick<LoaderHost, "credit" | "hasRoom" | "limits" | "pages" | "started" | "thin"> {
  readonly loader: PageLoader;
  hits: number;
  misses: number;
  /** The number of the newest reader. */
  lastReader: number;
}

/** After so many runs that have each met a newer write than the last one could, a reader leaves the pages. */
const OVERTAKINGS_MAX = 3;
const HEAT_MAX = 3;

export class CacheReader {
  /** If not, its reads do not keep a page from eviction. */
  keepsPages = true;
  /** That of its last iterator. The long values that it gets are those of that time. */
  visibleAt: bigint | undefined = undefined;
  private thinMisses: Map<CachePage, ThinMiss> | undefined = undefined;
  private overtakings = 0;
  /** The writes that had started at the last of them. */
  private overtakenAt = 0;
  private readonly number: number;
  private requests: LoadRequest[] | undefined;

  /**
   * `state`: the number of native writes that had ended when the read began. `fillsCache`: whether its misses load
   * pages. `cold`: of the snapshot that answers where the pages do not.
   */
  constructor(
    readonly host: ReaderHost,
    readonly state: number,
    public fillsCache: boolean,
    readonly cold?: ColdReads,
  ) {
    this.number = host.lastReader = (host.lastReader + 1) % READER_NUMBERS;
  }

  /** Returns `page` if it serves this state. `keeps`: whether the read is a reason to keep the page. */
  use(page: CachePage | undefined, keeps: boolean): CachePage | undefined {
    if (page === undefined || page.since > this.state) return undefined;
    if (this.overtakings >= OVERTAKINGS_MAX) return undefined;
    if (keeps && this.keepsPages) {
      if (page.heat < HEAT_MAX) page.heat++;
      page.unreadBytes = 0;
      this.host.credit.onUse(page, this.number, this.host.lastReader);
    }
    return page;
  }

  /** Counts a read that the engine has to answer, as `weight` seeks, unless its first run has counted it. */
  onMiss(cfPrefix: number, weight: number): void {
    if (this.cold?.isRerun === true) return;
    this.host.misses++;
    if (this.fillsCache) this.host.credit.earn(cfPrefix, weight);
  }

  /** Returns whether `request` has an effect. */
  mayLoad(cfPrefix: number): boolean {
    const { host } = this;
    const isFull = (this.requests?.length ?? 0) >= REQUESTS_MAX;
    return this.fillsCache && !isFull && (host.hasRoom || host.credit.canPay(cfPrefix));
  }

  /**
   * Asks for a page with `key`, or in `reverse` with the keys below it, and for further ones until they hold `entries`.
   * They are loaded after `close`.
   */
  request(key: Uint8Array, reverse: boolean, bounds?: Bounds, entries = 0): void {
    if (this.mayLoad((bounds?.start ?? key)[0] as number)) this.note(key, reverse, bounds, entries);
  }

  /** Like `request`, for one in many such misses; see `isRationDue`. A full cache asks for credit instead. */
  requestRationed(key: Uint8Array, bounds?: Bounds): void {
    const { credit, hasRoom } = this.host;
    if (!hasRoom || credit.isRationDue(key[0] as number)) this.request(key, false, bounds);
  }

  /**
   * Like `request`, but the first miss in a CF needs no credit yet: the scan earns that by the entries that follow, and
   * the loader checks it. A load that began where the credit sufficed would leave the head of the range out, and a
   * short head takes many scans to earn a load of its own.
   */
  requestForScan(key: Uint8Array, reverse: boolean, bounds: Bounds): void {
    if (this.requests?.some(({ cfPrefix }) => cfPrefix === bounds.start[0])) this.request(key, reverse, bounds);
    else if (this.fillsCache) this.note(key, reverse, bounds, 0);
  }

  /** Notes that a scan has read entries from the engine, at the cost of `weight` seeks. */
  onScanned(bounds: Bounds, reverse: boolean, entries: number, weight: number): void {
    if (!this.fillsCache) return;
    this.host.credit.earn(bounds.start[0] as number, weight);
    // After each fetch a scan opens a new iterator, towards the same bound.
    const far = reverse ? "start" : "end";
    const first = this.requests?.find(
      (it) => it.reverse === reverse && it.bounds && equalBytes(it.bounds[far], bounds[far]),
    );
    if (first !== undefined) first.entries += entries;
  }

  /**
   * Notes that a walk has stopped at a key of a later write, where the engine must go on. That place moves with
   * the writes: each new version of a hot key lies before all that the reader has fetched, so it would miss for as
   * long as the key is written. Without pages, every run asks the engine at the same place.
   */
  onLaterWrite(stamp: number): void {
    if (this.cold?.isRerun !== true || stamp <= this.overtakenAt || stamp === NEVER_KNOWN) return;
    this.overtakings++;
    this.overtakenAt = this.host.started;
  }

  /** Notes that a page has lacked what a scan, or one get, needs at `ts`. */
  onTooThin(page: CachePage, ts: bigint, isGet: boolean): void {
    // The load of a page that stands for many dead keys costs far more than some gets.
    if (!this.fillsCache || !mayPin(page, ts) || (isGet && page.lacksKeys)) return;
    this.thinMisses ??= new Map();
    const miss = this.thinMisses.get(page) ?? { ts, gets: 0 };
    miss.gets += isGet ? 1 : Number.POSITIVE_INFINITY;
    if (this.thinMisses.size < REQUESTS_MAX) this.thinMisses.set(page, miss);
  }

  close(): void {
    this.thinMisses?.forEach((miss, page) => {
      const request = requestForPin(page, miss);
      if (request !== undefined) this.requests = [...(this.requests ?? []), request];
    });
    this.thinMisses = undefined;
    if (this.requests !== undefined) this.host.loader.request(this.requests);
    this.requests = undefined;
  }

  private note(key: Uint8Array, reverse: boolean, bounds: Bounds | undefined, entries: number): void {
    if (this.host.pages.at(key, reverse)) return;
    this.requests ??= [];
    this.requests.push(loadRequest(key, reverse, bounds, entries));
  }
}
