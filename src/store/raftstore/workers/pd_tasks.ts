/**
 * Requests to PD about regions: ids for a split, and whether a peer is still a member. Also
 * receives PD's orders. Answers and orders are passed on as messages to peers.
 * Not here: heartbeats (heartbeats.ts), addresses of stores (the transport's).
 * Source: tikv raftstore/store/worker/pd.rs.
 */
import { type Logger, type MetricsRegistry, Scrape } from "../../../base/index.js";
import {
  CLOSING,
  type PdFailure,
  type PeerInfo,
  type Region,
  type RegionError,
  refusal,
  type SplitIds,
  serverIsBusy,
} from "../../../format/region/index.js";
import { isEpochStale } from "../region/epoch.js";
import type { SplitPart, SplitRequest } from "../types/commands.js";
import type { Notify } from "../types/messages.js";
import type { SchedulePort } from "../types/pd_port.js";
import { emptyMessage } from "../wire/message.js";
import type { MarkReports } from "./marks.js";

export interface PdTaskDeps {
  readonly pd: Pick<SchedulePort, "askBatchSplit" | "reportBatchSplit" | "getRegionById" | "onOrder">;
  readonly logger: Logger;
  readonly notify: Notify;
  /** Refuses ids that PD hands out twice. Absent: all count as new. */
  readonly newIds?: Pick<MarkReports, "checkOrder" | "checkSplit">;
}

/** Most splits that wait for ids from PD; further ones are answered ServerIsBusy. */
const ASKING_MAX = 1024;

export class PdTasks {
  /** Outcomes, for metrics. */
  readonly counts = {
    asked: 0,
    askFailed: 0,
    stalePeer: 0,
    validPeer: 0,
    epochUnknown: 0,
    orders: 0,
  };
  private readonly options: { readonly rightDerive: boolean };
  private readonly deps: PdTaskDeps;
  private asking = 0;
  private stopped = false;

  constructor(options: { readonly rightDerive: boolean }, deps: PdTaskDeps) {
    this.options = options;
    this.deps = deps;
  }

  /** Starts to receive PD's orders. */
  start(): void {
    const { notify, pd } = this.deps;
    pd.onOrder((order) => {
      if (this.stopped) return;
      this.counts.orders++;
      if (this.deps.newIds?.checkOrder(order) !== undefined) return;
      notify(order.regionId, { kind: "order", order });
    });
  }

  /** After this no message is sent to peers. */
  stop(): void {
    this.stopped = true;
  }

  /**
   * Asks PD for ids, then sends the split as an admin command to `self`, the leader of `region`. If
   * PD gives no ids the request is answered here, otherwise by the split.
   */
  askSplit(region: Region, self: PeerInfo, request: SplitRequest): void {
    if (this.asking >= ASKING_MAX) {
      request.done(failed(serverIsBusy("too many regions wait for the ids of a split")));
      return;
    }
    this.asking++;
    this.counts.asked++;
    this.deps.pd.askBatchSplit(region, request.splitKeys.length).then((reply) => {
      this.asking--;
      if (this.stopped) {
        request.done(failed(CLOSING));
      } else if (!reply.ok) {
        this.counts.askFailed++;
        this.log("pd gave no ids for a split", region.id, reply.error);
        const message = `failed to ask pd to split region ${region.id}: ${reply.error.message}`;
        request.done(failed(refusal(message)));
      } else {
        this.propose(region, self, request, reply.value);
      }
    });
  }

  private propose(region: Region, self: PeerInfo, request: SplitRequest, ids: readonly SplitIds[]): void {
    const reused = this.deps.newIds?.checkSplit(region.id, ids);
    if (reused !== undefined) {
      request.done(failed(refusal(reused)));
      return;
    }
    const parts: SplitPart[] = [];
    for (let i = 0; i < request.splitKeys.length; i++) {
      const id = ids[i];
      if (id === undefined) break;
      parts.push({ splitKey: request.splitKeys[i] as Uint8Array, ...id });
    }
    const { id: regionId, confVer, version } = region;
    const header = { regionId, confVer, version, peerId: self.id, storeId: self.storeId, term: 0n };
    const command = { kind: "split", parts, rightDerive: this.options.rightDerive } as const;
    const admin = { header, command, done: request.done };
    this.deps.notify(regionId, { kind: "admin", request: admin });
  }

  /** Reports the regions of a split to PD, in key order. A lost report is not repeated. */
  reportSplit(regions: readonly Region[]): void {
    this.deps.pd.reportBatchSplit(regions).then((reply) => {
      if (!reply.ok) this.log("pd did not accept the report of a split", regions[0]?.id, reply.error);
    });
  }

  /**
   * Asks PD whether `self`, which has had no leader for a long time, is still a member of `region`.
   * If PD knows a newer epoch of the region without this peer, the peer gets a tombstone message.
   */
  validatePeer(region: Region, self: PeerInfo): void {
    this.deps.pd.getRegionById(region.id).then((reply) => {
      if (this.stopped) return;
      if (!reply.ok) {
        this.log("pd did not say whether a peer is valid", region.id, reply.error);
        return;
      }
      const known = reply.value?.region;
      // PD's region is older than the peer's, or missing: that proves nothing.
      if (known === undefined || isEpochStale(known, region)) this.counts.epochUnknown++;
      else if (known.peers.some((peer) => peer.id === self.id)) this.counts.validPeer++;
      else this.remove(known, self);
    });
  }

  private remove(known: Region, self: PeerInfo): void {
    this.counts.stalePeer++;
    const regionId = known.id;
    const message = emptyMessage({ regionId, fromPeer: self, toPeer: self, epoch: known });
    this.deps.notify(regionId, {
      kind: "raftMessage",
      message: { ...message, isTombstone: true },
    });
  }

  private log(message: string, regionId: number | undefined, failure: PdFailure): void {
    this.deps.logger.warn(message, {
      region_id: String(regionId),
      err: failure.message,
    });
  }
}

function failed(error: RegionError): { readonly ok: false; readonly error: RegionError } {
  return { ok: false, error };
}

/** Registers the metrics. */
export function bindPdTaskMetrics(registry: MetricsRegistry, tasks: PdTasks): void {
  new Scrape(registry, () => tasks.counts)
    .total("tikv_pd_validate_peer_total{type}", "Peers that PD was asked about, by its answer.", (it) => ({
      peerStale: it.stalePeer,
      peerValid: it.validPeer,
      regionEpochError: it.epochUnknown,
    }))
    .total("tikv_pd_ask_batch_split_total{type}", "Splits for which PD was asked for ids, by outcome.", (it) => ({
      all: it.asked,
      error: it.askFailed,
    }))
    .total("tikv_pd_region_order_total", "Orders from PD to regions.", (it) => it.orders);
}
