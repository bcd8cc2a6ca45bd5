/**
 * Looks for the leaders of regions whose requests fail or meet silence. All calls and watches of a region
 * share one search. It asks each peer for a scan of no pairs, so only a peer that serves counts, and no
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

/** How long a request waits for a search before it tries by itself. A search that nobody joins ends then. */
export const SEARCH_WAIT_MS = 1000;
/** The pauses between rounds double. The first ones are for a handover, the last for an election. */
const ROUND_FIRST_MS = 10;
const ROUND_MS = 100;
/** Regions of a round; they rotate. The regions of a store elect together, so a success is followed by all. */
const ROUND_REGIONS_MAX = 64;
/** The pause between questions to PD about a region; the longer one while its peers know the region. */
const PD_PAUSE_MS = 500;
const PD_PATIENCE_MS = 3000;
const PD_QUESTIONS_MAX = 64;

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
  /** Of the store that serves it, once that is found. */
  address: string | undefined;
  /** Fires when it is found. */
  readonly end: AbortController;
}

interface OpenSearch extends Search {
  readonly origin: CachedRegion;
  readonly probe: Probe;
  /** Addresses that have yet to answer. */
  readonly asked: Set<string>;
  joinedMs: number;
  /** When PD last answered, or the search began; Infinity while PD is being asked. */
  checkedMs: number;
  /** Whether the last response came from a follower that knows no other peers than the client. */
  isConfirmed: boolean;
}

export class LeaderSearches {
  readonly #deps: SearchDeps;
  /** In the order in which they are asked for. Bounded by the calls and subscriptions that wait. */
  readonly #open = new Map<CachedRegion, OpenSearch>();
  #isRunning = false;
  #hasProgress = false;
  #pdQuestions = 0;

  constructor(deps: SearchDeps) {
    this.#deps = deps;
  }

  /** Returns the search for a region's leader, and keeps it going for a while. */
  join(region: CachedRegion, probe: () => Probe): Search {
    const search = this.#open.get(region) ?? this.#begin(region, probe());
    search.joinedMs = this.#deps.time.nowMs();
    return search;
  }

  /** Returns the question whether another store than that at `address` serves the region. */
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
    this.#askPeers(search);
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
      this.#askPeers(search);
      const pauseMs = search.isConfirmed ? PD_PATIENCE_MS : PD_PAUSE_MS;
      if (nowMs - search.checkedMs >= pauseMs) void this.#askPd(search);
      if (--left === 0) return;
    }
  }

  #askPeers(search: OpenSearch): void {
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
    if (this.#pdQuestions >= PD_QUESTIONS_MAX) return;
    const { checkedMs, probe, region } = search;
    search.checkedMs = Infinity;
    this.#pdQuestions++;
    // A response that makes no sense is reported to the call that next locates the key.
    const newest = await this.#deps.locator.renew(region, probe.body.startKey).catch((error: unknown) => {
      logAssertion(this.#deps.log, error);
      return region;
    });
    this.#pdQuestions--;
    search.checkedMs = newest === undefined ? checkedMs : this.#deps.time.nowMs();
    if (newest === undefined || newest === region) return;
    search.region = newest;
    this.#askPeers(search);
  }
}
