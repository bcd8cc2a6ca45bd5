/**
 * Searches for the leaders of regions whose requests fail or get no response. All calls and watches of a region share
 * one search. It sends each peer a scan with limit 0, so only a peer that actually serves counts, and never a
 * follower's hint. It needs PD only if the peers have changed.
 */

import { type Logger, logAssertion } from "../../base/index.js";
import { toSafeNumber } from "../../format/pb/index.js";
import type { PeerInfo } from "../../format/region/index.js";
import type { ClientTime } from "../ports.js";
import type { HasMoved, SendReply } from "../rpc/batch_conn.js";
import type { CachedRegion } from "./cache.js";
import type { RegionLocator } from "./locator.js";
import type { Probe } from "./probe.js";
import type { StoreCache } from "./store_cache.js";

/**
 * How long a request waits for a search before it tries on its own. A search also ends if no request joins it for this
 * long.
 */
export const SEARCH_WAIT_MS = 1000;
/** The pause between rounds doubles. The short pauses suit a leader transfer, and the longest an election. */
const ROUND_FIRST_MS = 10;
const ROUND_MS = 100;
/**
 * How many regions one round probes, in rotation. The regions of a lost store hold their elections together, so after
 * one success the next round probes them all.
 */
const ROUND_REGIONS_MAX = 64;
/** The interval between PD queries for a region. The longer one applies while the peers confirm the cached region. */
const PD_PAUSE_MS = 500;
const PD_PAUSE_CONFIRMED_MS = 3000;
const PD_QUERIES_MAX = 64;

export interface SearchDeps {
  readonly locator: RegionLocator;
  readonly stores: StoreCache;
  readonly time: ClientTime;
  readonly log?: Logger | undefined;
  ask(region: CachedRegion, peer: PeerInfo, address: string, probe: Probe): Promise<SendReply>;
}

export interface Search {
  /** The region that was asked for, or a newer one from PD. */
  region: CachedRegion;
  /** The address of the leader's store, once it is found. */
  address: string | undefined;
  /** Fires when the leader is found. */
  readonly end: AbortController;
}

interface OpenSearch extends Search {
  readonly origin: CachedRegion;
  readonly probe: Probe;
  /** The addresses with a probe in flight. */
  readonly asked: Set<string>;
  joinedMs: number;
  /** When PD last responded, or the search began. Infinity while a PD query is in flight. */
  checkedMs: number;
  /** Whether the last response came from a follower that named no leader outside the cached peers. */
  isConfirmed: boolean;
}

export class LeaderSearches {
  readonly #deps: SearchDeps;
  /** In the order of their next probes. The waiting calls and subscriptions bound their number. */
  readonly #open = new Map<CachedRegion, OpenSearch>();
  #isRunning = false;
  #hasProgress = false;
  #pdQueries = 0;

  constructor(deps: SearchDeps) {
    this.#deps = deps;
  }

  /** Returns the search for a region's leader. Starts it if necessary, and extends it by SEARCH_WAIT_MS. */
  join(region: CachedRegion, probe: () => Probe): Search {
    const search = this.#open.get(region) ?? this.#begin(region, probe());
    search.joinedMs = this.#deps.time.nowMs();
    return search;
  }

  /** Returns a function that tells whether a store other than the one at `address` now serves the region. */
  hasMoved(region: CachedRegion, address: string, probe: () => Probe): HasMoved {
    let search: Search | undefined;
    return () => {
      if (search?.address !== undefined && search.address !== address) return true;
      search = this.join(region, probe);
      return false;
    };
  }

  #begin(region: CachedRegion, probe: Probe): OpenSearch {
    const nowMs = this.#deps.time.nowMs();
    const search: OpenSearch = {
      origin: region,
      region,
      probe,
      address: undefined,
      end: new AbortController(),
      asked: new Set(),
      joinedMs: nowMs,
      checkedMs: nowMs,
      isConfirmed: false,
    };
    this.#open.set(region, search);
    this.#probePeers(search);
    if (!this.#isRunning) this.#schedule(ROUND_FIRST_MS);
    return search;
  }

  #schedule(pauseMs: number): void {
    this.#isRunning = this.#open.size > 0;
    const next = (): void => {
      this.#round();
      this.#schedule(Math.min(2 * pauseMs, ROUND_MS));
    };
    if (this.#isRunning) this.#deps.time.after(pauseMs, next, true);
  }

  #round(): void {
    const nowMs = this.#deps.time.nowMs();
    let left = this.#hasProgress ? Infinity : ROUND_REGIONS_MAX;
    this.#hasProgress = false;
    for (const search of [...this.#open.values()]) {
      this.#open.delete(search.origin);
      if (nowMs - search.joinedMs > SEARCH_WAIT_MS + ROUND_MS) continue;
      this.#open.set(search.origin, search);
      this.#probePeers(search);
      const pauseMs = search.isConfirmed ? PD_PAUSE_CONFIRMED_MS : PD_PAUSE_MS;
      if (nowMs - search.checkedMs >= pauseMs) void this.#askPd(search);
      if (--left === 0) return;
    }
  }

  #probePeers(search: OpenSearch): void {
    const { ask, stores } = this.#deps;
    const { asked, probe, region } = search;
    for (const peer of region.peers) {
      const address = stores.peek(peer.storeId);
      if (address === undefined || asked.has(address)) continue;
      asked.add(address);
      void ask(region, peer, address, probe).then((reply) => {
        asked.delete(address);
        if (this.#open.get(search.origin) === search) this.#onReply(search, peer, address, reply);
      });
    }
  }

  #onReply(search: OpenSearch, peer: PeerInfo, address: string, reply: SendReply): void {
    if (!reply.ok || reply.value.regionError?.storeNotMatch) {
      this.#deps.stores.refresh(peer.storeId);
      return;
    }
    const error = reply.value.regionError;
    // A store checks the epoch and the key only if it leads.
    if (error === null || error.epochNotMatch !== null || error.keyNotInRegion !== null) {
      this.#open.delete(search.origin);
      this.#hasProgress = true;
      search.region.leader = peer;
      search.address = address;
      search.end.abort(null);
      return;
    }
    const hint = error.notLeader?.leader;
    search.isConfirmed = hint === null || search.region.peers.some(({ id }) => hint && id === toSafeNumber(hint.id));
  }

  async #askPd(search: OpenSearch): Promise<void> {
    if (this.#pdQueries >= PD_QUERIES_MAX) return;
    const { checkedMs, probe, region } = search;
    search.checkedMs = Infinity;
    this.#pdQueries++;
    // An invalid response from PD is reported to the next call that locates the key.
    const newest = await this.#deps.locator.renew(region, probe.body.startKey).catch((error: unknown) => {
      logAssertion(this.#deps.log, error);
      return region;
    });
    this.#pdQueries--;
    search.checkedMs = newest === undefined ? checkedMs : this.#deps.time.nowMs();
    if (newest === undefined || newest === region) return;
    search.region = newest;
    this.#probePeers(search);
  }
}
