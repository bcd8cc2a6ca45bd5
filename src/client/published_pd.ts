/** PD as programs see it, with bigints as ids and epochs, and as the client uses it, with Numbers. */
import { ok } from "../base/index.js";
import type { PdReply, Region, RegionOrder, RegionReport, StoreInfo, StoreStats } from "../format/region/index.js";
import {
  type CallOptions,
  converted,
  type LocatedRegion,
  type PdClient,
  type StoreRecord,
  type WithIds,
  withBigints,
  withNumbers,
} from "../pd_client/index.js";
import type { ClientPd, PdPort } from "./ports.js";

type Published<T> = WithIds<T, bigint>;

async function published<T>(asked: Promise<PdReply<T>>): Promise<PdReply<Published<T>>> {
  const reply = await asked;
  return reply.ok ? ok(withBigints(reply.value)) : reply;
}

/** The methods that take or return ids. An id from 2^53 on is one that PD does not know. */
function idMethods(pd: PdClient) {
  return {
    allocId: async (): Promise<PdReply<bigint>> => {
      const reply = await pd.allocId();
      return reply.ok ? ok(BigInt(reply.value)) : reply;
    },
    bootstrap: async (store: Published<StoreInfo>, first: Published<Region>) =>
      pd.bootstrap(withNumbers<StoreInfo>(store), withNumbers<Region>(first)),
    putStore: async (store: Published<StoreInfo>) => pd.putStore(withNumbers<StoreInfo>(store)),
    getStore: (id: bigint, options?: CallOptions) => published(pd.getStore(Number(id), options)),
    getAllStores: (withTombstones?: boolean, options?: CallOptions) =>
      published(pd.getAllStores(withTombstones, options)),
    getRegion: (key: Uint8Array, options?: CallOptions) => published(pd.getRegion(key, options)),
    getPrevRegion: (key: Uint8Array, options?: CallOptions) => published(pd.getPrevRegion(key, options)),
    getRegionById: (id: bigint) => published(pd.getRegionById(Number(id))),
    locateRegionById: (id: bigint, options?: CallOptions) => published(pd.locateRegionById(Number(id), options)),
    getStoreAddress: (id: bigint) => pd.getStoreAddress(Number(id)),
    askBatchSplit: async (of: Published<Region>, count: number) =>
      published(pd.askBatchSplit(withNumbers<Region>(of), count)),
    reportBatchSplit: async (regions: readonly Published<Region>[]) =>
      pd.reportBatchSplit(regions.map((region) => withNumbers<Region>(region))),
    scanRegions: (start: Uint8Array, end: Uint8Array, limit: number, options?: CallOptions) =>
      published(pd.scanRegions(start, end, limit, options)),
    storeHeartbeat: async (stats: Published<StoreStats>) => pd.storeHeartbeat(withNumbers<StoreStats>(stats)),
    reportMinResolvedTs: (storeId: bigint, ts: bigint) => pd.reportMinResolvedTs(Number(storeId), ts),
    regionHeartbeat: async (report: Published<RegionReport>) => pd.regionHeartbeat(withNumbers<RegionReport>(report)),
    onOrder: (take: (order: Published<RegionOrder>) => void) => pd.onOrder((order) => take(withBigints(order))),
  };
}

type IdMethods = ReturnType<typeof idMethods>;

/** A PdClient whose ids and epochs are bigints. */
export type PublishedPd = Omit<PdClient, keyof IdMethods> & IdMethods;

/** Returns `pd` for programs; all else is that of `pd` itself. */
export function publishedPd(pd: PdClient): PublishedPd {
  return Object.assign(Object.create(pd) as PdClient, idMethods(pd));
}

async function numbered<T>(asked: Promise<PdReply<WithIds<T, bigint | number>>>): Promise<PdReply<T>> {
  const reply = await asked;
  return reply.ok ? converted(() => withNumbers<T>(reply.value)) : reply;
}

/** Returns a caller's own PD for the client. An answer with an id from 2^53 on counts as a refusal. */
export function numberedPd(pd: ClientPd<bigint | number>): PdPort {
  const hold = pd.updateServiceGcSafePoint?.bind(pd);
  const agree = pd.agreeOnCapabilities?.bind(pd);
  const history = pd.getHistory?.bind(pd);
  return {
    getRegion: (key, options) => numbered<LocatedRegion | undefined>(pd.getRegion(key, options)),
    getPrevRegion: (key, options) => numbered<LocatedRegion | undefined>(pd.getPrevRegion(key, options)),
    getStore: (id, options) => numbered<StoreRecord | undefined>(pd.getStore(BigInt(id), options)),
    getTimestamps: (count) => pd.getTimestamps(count),
    close: () => pd.close(),
    ...(hold === undefined ? {} : { updateServiceGcSafePoint: hold }),
    ...(agree === undefined ? {} : { agreeOnCapabilities: agree }),
    ...(history === undefined ? {} : { getHistory: history }),
  };
}
