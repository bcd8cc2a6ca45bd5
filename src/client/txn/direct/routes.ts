/** Routes direct calls to stores, using only cached Regions. Hot path. */
import { keyInRange, nextKey } from "../../../base/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import type { Keyed } from "../../region/chunks.js";
import { rangeProbe } from "../../region/probe.js";
import type { DirectRoute } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";

export function hasDirectCalls({ options, parts }: TxnClientContext): boolean {
  return parts.rpc.direct !== undefined && options.batchCommands;
}

/** Whether a direct call may begin. It must not overtake a watch that is starting. */
export function mayCallDirect(context: TxnClientContext): boolean {
  return hasDirectCalls(context) && !context.holdsTimestamps;
}

/** Returns the route to the cached region that has all `keys`; undefined if no direct call can be made. */
export function directRoute(context: TxnClientContext, keys: readonly Uint8Array[]): DirectRoute | undefined {
  const first = keys[0];
  if (first === undefined || !mayCallDirect(context)) return undefined;
  const { locator, sender, time } = context.parts;
  const region = locator.cache.find(first, time.nowMs());
  if (region === undefined) return undefined;
  for (let i = 1; i < keys.length; i++) {
    if (!keyInRange(keys[i] as Uint8Array, region.startKey, region.endKey)) return undefined;
  }
  return sender.directRoute(region);
}

/** Loads the Regions of some keys into the cache, with the addresses of their leaders. */
export function loadRoutes(context: TxnClientContext, items: readonly Keyed[], op: Backoffer): Promise<void> {
  const keys = items.map(({ key }) => key);
  const { sender } = context.parts;
  return context.sendKeys(keys, op, (region, _, partOp) => sender.leaderAddress(region, partOp).then(() => region));
}

/** A direct call does not report why it is declined. This request by Region learns it, and so corrects the cache. */
export async function findLeader({ parts }: TxnClientContext, key: Uint8Array, op: Backoffer): Promise<void> {
  await parts.sender.sendTo(key, "Scan", rangeProbe(false, { start: key, end: nextKey(key) }).body, op);
}

/** The keys of a call that one store leads. */
export interface StorePart {
  /** The route of the first key. The store finds the Regions of the others. */
  readonly route: DirectRoute;
  /** The positions of the keys in the call, ascending. */
  readonly items: number[];
  readonly regions: Set<CachedRegion>;
}

/** Divides keys among stores. Returns undefined unless all Regions are cached, and all stores take direct calls. */
export function storeParts(context: TxnClientContext, keys: readonly Uint8Array[]): StorePart[] | undefined {
  if (keys.length === 0 || !mayCallDirect(context)) return undefined;
  const { locator, sender, time } = context.parts;
  const nowMs = time.nowMs();
  const parts: StorePart[] = [];
  let region: CachedRegion | undefined;
  let part: StorePart | undefined;
  for (const [item, key] of keys.entries()) {
    if (part === undefined || region === undefined || !keyInRange(key, region.startKey, region.endKey)) {
      region = locator.cache.find(key, nowMs);
      if (region === undefined) return undefined;
      const storeId = region.leader?.storeId;
      part = parts.find(({ route }) => route.storeId === storeId);
      if (part === undefined) {
        const route = sender.directRoute(region);
        if (route === undefined) return undefined;
        part = { route, items: [], regions: new Set() };
        parts.push(part);
      }
      part.regions.add(region);
    }
    part.items.push(item);
  }
  return parts;
}

/** Returns the route to the leader of the first key, and how many of the first keys that store is known to lead. */
export function leadingPart(
  context: TxnClientContext,
  keys: readonly Uint8Array[],
): { readonly route: DirectRoute; readonly count: number } | undefined {
  const route = storeParts(context, keys.slice(0, 1))?.[0]?.route;
  if (route === undefined) return undefined;
  const { locator, time } = context.parts;
  const nowMs = time.nowMs();
  const other = keys.findIndex(
    (key) =>
      !keyInRange(key, route.region.startKey, route.region.endKey) &&
      locator.cache.find(key, nowMs)?.leader?.storeId !== route.storeId,
  );
  return { route, count: other < 0 ? keys.length : other };
}

/** Returns a part's share of a list that is in the order of the keys. */
export function shareOf<T>({ items }: StorePart, all: readonly T[]): readonly T[] {
  return items.length === all.length ? all : items.map((item) => all[item] as T);
}
