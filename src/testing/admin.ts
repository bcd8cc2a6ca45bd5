/** A Cluster's requests to PD and stores: regions, splits, leader transfers, removal of stores. */

import { compareBytes, EMPTY_BYTES } from "../base/index.js";
import { poll } from "../base/timers/index.js";
import { type KeyKind, kindOfBoundaries } from "../format/codec/index.js";
import { type MethodInfo, methodInfo } from "../format/pb/index.js";
import type { PdReply } from "../format/region/index.js";
import { askPdAt, callUnary, type LocatedRegion, openChannel, PdClient, type StoreRecord } from "../pd_client/index.js";
import type { ClientTls } from "../rpc/tls/index.js";
import { ClusterError } from "./options.js";
import { POLL_MS, until } from "./poll.js";
import type { SplitKey } from "./split_key.js";

const SPLIT_REGION = methodInfo("tikvpb.Tikv", "SplitRegion");
const RAW_SCAN = methodInfo("tikvpb.Tikv", "RawScan");
/** What a pair in a column family of API V1 shows. Transactions use the last one too. */
const KIND_BY_CF = [
  ["lock", "txn"],
  ["write", "txn"],
  ["default", "raw"],
] as const;
const REGIONS_MAX = 10_000;
const REQUEST_MS = 5000;
/** How long requests to PD are repeated; PD may be starting, or the machine busy. */
const PD_WAIT_MS = 20_000;
/** metapb.PeerRole. */
const VOTER = 0;

export class Admin {
  readonly #pd: PdClient;
  readonly #pdAddress: string;
  readonly #tls: ClientTls | undefined;
  #isClosed = false;

  /** `pdAddress`: host:port of PD itself, not of a proxy, which faults can cut off. */
  constructor(pdAddress: string, tls: ClientTls | undefined) {
    this.#tls = tls;
    this.#pdAddress = pdAddress;
    this.#pd = new PdClient({ endpoints: [pdAddress], tls });
  }

  close(): void {
    this.#isClosed = true;
    this.#pd.close();
  }

  /** Returns all regions that PD knows, in key order. */
  async regions(): Promise<LocatedRegion[]> {
    return await this.#must(() => this.#pd.scanRegions(EMPTY_BYTES, EMPTY_BYTES, REGIONS_MAX));
  }

  /** Returns all stores, including removed ones. */
  async stores(): Promise<StoreRecord[]> {
    return await this.#must(() => this.#pd.getAllStores(true));
  }

  /** Returns PD's target number of replicas per region. */
  async maxReplicas(): Promise<number> {
    return (await this.#must(() => this.#pd.getClusterConfig())).maxPeerCount;
  }

  /** Returns why a key lacks a leader or replicas; undefined when every key has all of them. */
  async missing(stores: number): Promise<string | undefined> {
    const [regions, config] = [
      await this.#pd.scanRegions(EMPTY_BYTES, EMPTY_BYTES, REGIONS_MAX),
      await this.#pd.getClusterConfig(),
    ];
    if (!regions.ok) return regions.error.message;
    if (!config.ok) return config.error.message;
    const replicas = Math.min(config.value.maxPeerCount, stores);
    let next = EMPTY_BYTES;
    for (const region of regions.value) {
      if (compareBytes(region.startKey, next) !== 0) return `no region before ${region.id}`;
      const wrong = wrongWith(region, replicas);
      if (wrong !== undefined) return `region ${region.id} ${wrong}`;
      next = new Uint8Array(region.endKey);
    }
    if (regions.value.length === 0) return "no region";
    return next.length === 0 ? undefined : "no last region";
  }

  /**
   * Returns the kind of keys of a cluster of API V1: by its boundaries, or else by its pairs; undefined if
   * neither tells.
   */
  async usualKind(limitMs: number): Promise<KeyKind | undefined> {
    let kind: KeyKind | undefined;
    await until(limitMs, "split", async () => {
      const regions = await this.regions();
      const [region] = regions;
      if (region === undefined) return "PD knows no region";
      kind = kindOfBoundaries(regions);
      for (const [cf, shown] of KIND_BY_CF) {
        if (kind !== undefined) break;
        const found = await this.#askLeader(region, RAW_SCAN, { cf, limit: 1, keyOnly: true });
        if (typeof found === "string") return found;
        if (found.kvs.length > 0) kind = shown;
      }
      return undefined;
    });
    return kind;
  }

  /** Splits a region at `key` and waits until PD knows the new region. */
  async splitAt({ boundary, sent }: SplitKey, limitMs: number): Promise<LocatedRegion> {
    await until(limitMs, "split", async () => {
      const region = await this.#must(() => this.#pd.getRegion(boundary));
      if (region === undefined) return "PD knows no region of the key";
      if (compareBytes(region.startKey, boundary) === 0) return undefined;
      const answer = await this.#askLeader(region, SPLIT_REGION, {
        splitKeys: [sent],
        isRawKv: true,
      });
      return typeof answer === "string" ? answer : "PD does not know of the split";
    });
    return (await this.#must(() => this.#pd.getRegion(boundary))) as LocatedRegion;
  }

  /** Asks PD to move the leader of a region and waits until it has moved. */
  async transferLeader(regionId: number, storeId: number, limitMs: number): Promise<void> {
    await until(limitMs, "leader transfer", async () => {
      const region = await this.#must(() => this.#pd.getRegionById(regionId));
      if (region?.leader?.storeId === storeId) return undefined;
      const body = {
        name: "transfer-leader",
        region_id: regionId,
        to_store_id: storeId,
      };
      const wrong = await this.#http("POST", "operators", body);
      return wrong ?? `the leader is on store ${region?.leader?.storeId ?? "none"}`;
    });
  }

  /** Asks PD to move all regions away from a store and waits until the store is a tombstone. */
  async removeStore(storeId: number, limitMs: number): Promise<void> {
    await until(limitMs, `removal of store ${storeId}`, async () => {
      const store = (await this.stores()).find(({ id }) => id === storeId);
      if (store === undefined || store.removed) return undefined;
      const wrong = store.state === "Up" ? await this.#http("DELETE", `store/${storeId}`) : undefined;
      return wrong ?? `it is ${store.state}`;
    });
  }

  /** Asks PD until it answers; throws ClusterError if it refuses or does not answer in time. */
  async #must<T>(ask: () => Promise<PdReply<T>>): Promise<T> {
    const isFinal = (it: PdReply<T>): boolean => it.ok || it.error.kind !== "unavailable" || this.#isClosed;
    const reply = await poll({ pauseMs: POLL_MS, limitMs: PD_WAIT_MS }, ask, isFinal);
    if (reply.ok) return reply.value;
    throw new ClusterError(`PD: ${reply.error.message}`);
  }

  /** Returns the answer of a region's leader, or why there is none. */
  async #askLeader<Q, R extends { readonly regionError: { readonly message: string } | null }>(
    region: LocatedRegion,
    method: MethodInfo<Q, unknown, never, R>,
    request: NoInfer<Q>,
  ): Promise<R | string> {
    const store = (await this.stores()).find(({ id }) => id === region.leader?.storeId);
    if (store === undefined || region.leader === undefined) return "the region has no leader";
    const channel = openChannel(store.address, this.#tls);
    try {
      const { confVer, id, leader, version } = region;
      const context = {
        regionId: id,
        regionEpoch: { confVer, version },
        peer: { id: leader.id, storeId: leader.storeId },
      };
      const reply = await callUnary(channel, method, { context, ...request }, REQUEST_MS);
      if (!reply.ok) return reply.error.message;
      return reply.value.regionError?.message ?? reply.value;
    } finally {
      channel.close();
    }
  }

  /** Sends a request to PD's HTTP API; returns why it has failed. */
  async #http(method: string, path: string, body?: object): Promise<string | undefined> {
    const answer = await askPdAt(this.#pdAddress, this.#tls, path, { method, body });
    return answer.ok ? undefined : answer.error.reason;
  }
}

function wrongWith(region: LocatedRegion, replicas: number): string | undefined {
  const { downPeerIds, leader, peers, pendingPeerIds } = region;
  if (leader === undefined) return "has no leader";
  if (peers.length !== replicas) return `has ${peers.length} peers of ${replicas}`;
  // A learner has no vote yet: the region could not survive the loss of a store.
  if (peers.some(({ role }) => role !== VOTER)) return "has peers that are not voters yet";
  if (downPeerIds.length > 0) return `has down peers ${downPeerIds.join(", ")}`;
  if (pendingPeerIds.length > 0) return `has peers that lag: ${pendingPeerIds.join(", ")}`;
  return undefined;
}
