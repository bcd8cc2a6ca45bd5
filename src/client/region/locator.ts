/**
 * Finds the region of a key: first in the cache, then at PD. The number of concurrent PD queries is limited; a caller
 * that had to wait checks the cache again, because another query's response often includes its key.
 */
import { compareBytes } from "../../base/index.js";
import type { errorpb } from "../../format/pb/index.js";
import type { PdFailure, PdReply, Region } from "../../format/region/index.js";
import { type LocatedRegion, regionInfo } from "../../pd_client/index.js";
import { isDenial } from "../errors.js";
import type { KeyMode } from "../key_mode.js";
import { ABOVE_ALL_KEYS } from "../options/client.js";
import type { PdPort } from "../ports.js";
import type { Backoffer } from "./backoff.js";
import { type CachedRegion, isOlder, RegionCache } from "./cache.js";

/** The maximum number of concurrent region queries to PD. */
const LOADS_MAX = 8;

export interface LocatorOptions {
  readonly regionCacheMax: number;
  readonly regionTtlMs: number;
}

type RegionQuery = (timeoutMs: number, signal?: AbortSignal) => Promise<PdReply<LocatedRegion | undefined>>;

/** Waits before another attempt, or throws if another attempt cannot succeed. */
export async function onPdFailure(op: Backoffer, failure: PdFailure): Promise<void> {
  if (failure.kind === "unavailable") return op.wait("pdRpc", failure.message);
  op.check();
  if (isDenial(failure.message)) throw op.error("RUTILE:Client:Refused", failure.message);
  const code = failure.kind === "clusterMismatch" ? "RUTILE:Client:ClusterMismatch" : "RUTILE:Client:PdRefused";
  throw op.error(code, failure.message);
}

export class RegionLocator {
  readonly cache: RegionCache;
  readonly #pd: PdPort;
  readonly #mode: KeyMode;
  readonly #nowMs: () => number;
  readonly #loads = new Set<Promise<unknown>>();

  /** `nowMs`: monotonic milliseconds. */
  constructor(pd: PdPort, mode: KeyMode, options: LocatorOptions, nowMs: () => number) {
    this.cache = new RegionCache(options.regionCacheMax, options.regionTtlMs);
    this.#pd = pd;
    this.#mode = mode;
    this.#nowMs = nowMs;
  }

  /** Returns the region that holds `key`. */
  locate(key: Uint8Array, op: Backoffer): Promise<CachedRegion> {
    const find = (): CachedRegion | undefined => this.cache.find(key, this.#nowMs());
    return this.#find(op, find, (timeoutMs, signal) =>
      this.#pd.getRegion(this.#mode.toPd(key), callOptions(timeoutMs, signal)),
    );
  }

  /** Returns the region that holds the keys just below `end`; an empty `end` is +inf. */
  locateBefore(end: Uint8Array, op: Backoffer): Promise<CachedRegion> {
    const find = (): CachedRegion | undefined => this.cache.findBefore(end, this.#nowMs());
    const boundary = this.#mode.toPd(end);
    return this.#find(op, find, async (timeoutMs, signal) => {
      const options = callOptions(timeoutMs, signal);
      if (end.length === 0) return this.#pd.getRegion(ABOVE_ALL_KEYS, options);
      let found = await this.#pd.getRegion(boundary, options);
      // Several regions start at `end` if all but the last can hold only raw keys.
      while (found.ok && found.value !== undefined) {
        const { startKey } = found.value;
        if (compareBytes(this.#mode.fromPd(startKey), end) !== 0) break;
        found = await this.#pd.getPrevRegion(startKey, options);
      }
      return found;
    });
  }

  /** Replaces `old` by the regions that a store reports. Returns whether the store has a newer epoch of it. */
  replace(old: CachedRegion, error: errorpb.EpochNotMatch): boolean {
    this.cache.invalidate(old);
    const regions = error.currentRegions.map((region) => this.#fromStore(regionInfo(region), old));
    for (const region of regions) this.cache.insert(region);
    return regions.some(({ id, version }) => id === old.id && version > old.version);
  }

  /**
   * Returns PD's region of `key` if that is newer than `old`, else `old`; undefined if PD does not respond. Calls
   * continue using `old` meanwhile.
   */
  async renew(old: CachedRegion, key: Uint8Array): Promise<CachedRegion | undefined> {
    const reply = await this.#pd.getRegion(this.#mode.toPd(key));
    if (!reply.ok) return undefined;
    if (reply.value === undefined || reply.value.peers.length === 0) return old;
    const region = this.#fromPd(reply.value);
    if (!isOlder(old, region)) return old;
    this.cache.insert(region);
    return region;
  }

  async #find(op: Backoffer, find: () => CachedRegion | undefined, ask: RegionQuery): Promise<CachedRegion> {
    for (;;) {
      const cached = find();
      if (cached !== undefined) return cached;
      op.check();
      const most = this.cache.size === 0 ? 1 : LOADS_MAX;
      if (this.#loads.size >= most) {
        await op.join(Promise.race(this.#loads));
        continue;
      }
      const load = this.#load(ask, op);
      this.#loads.add(load);
      const failure = await load.finally(() => this.#loads.delete(load));
      op.check();
      if (failure !== undefined) await onPdFailure(op, failure);
      else if (find() === undefined) {
        await op.wait("regionMiss", "PD has no region with peers, or its region is older than a store's");
      }
    }
  }

  /** Asks PD and caches its response, before the callers that wait check the cache again. */
  async #load(ask: RegionQuery, op: Backoffer): Promise<PdFailure | undefined> {
    const reply = await ask(Math.max(1, op.leftMs()), op.signal);
    if (!reply.ok) return reply.error;
    const region = reply.value;
    if (region !== undefined && region.peers.length > 0) this.cache.insert(this.#fromPd(region));
    return undefined;
  }

  #fromPd(region: LocatedRegion): CachedRegion {
    const { confVer, id, leader, peers, version } = region;
    return {
      id,
      startKey: this.#mode.fromPd(region.startKey),
      endKey: this.#mode.fromPd(region.endKey),
      confVer,
      version,
      peers,
      leader,
      loadedMs: this.#nowMs(),
    };
  }

  /** After a split, all parts are most likely led by the store that led the old region. */
  #fromStore(region: Region, old: CachedRegion): CachedRegion {
    const { startKey, endKey, ...rest } = region;
    return {
      ...rest,
      startKey: this.#mode.fromPd(startKey),
      endKey: this.#mode.fromPd(endKey),
      leader: region.peers.find((peer) => peer.storeId === old.leader?.storeId),
      loadedMs: this.#nowMs(),
    };
  }
}

function callOptions(timeoutMs: number, signal?: AbortSignal): { timeoutMs: number; signal?: AbortSignal } {
  const bounded = Math.min(timeoutMs, 3000);
  return signal === undefined ? { timeoutMs: bounded } : { timeoutMs: bounded, signal };
}

/** Returns the smaller of two range ends; an empty end is +inf. */
export function earlierEnd(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (a.length === 0) return b;
  return b.length === 0 || compareBytes(a, b) < 0 ? a : b;
}
