/**
 * Heartbeats: one call for each store heartbeat, and one stream for all region heartbeats, which
 * opens with the first report and again after it broke. PD's orders come back on the region stream
 * at any time.
 *
 * The stream buffers only a few packets of unsent reports: a caller with more waits for room, and
 * can then send first what has become urgent.
 */

import { status } from "@grpc/grpc-js";
import { err, ok } from "../base/index.js";
import { startTimer } from "../base/timers/index.js";
import { fromBigInt, methodInfo, pdpb } from "../format/pb/index.js";
import type { PdReply, RegionOrder, RegionReport, StoreStats } from "../format/region/index.js";
import { type PdCaller, requestHeader } from "./caller.js";
import type { CallFailure } from "./channel.js";
import { converted, regionHeartbeatMessage, storeHeartbeatMessage } from "./convert.js";
import { headerFailure, unavailable } from "./failure.js";
import type { Leader } from "./members.js";
import { regionOrder } from "./order.js";
import { type ReportEvents, ReportStream } from "./report_stream.js";

const STORE_HEARTBEAT = methodInfo("pdpb.PD", "StoreHeartbeat");
const REPORT_MIN_RESOLVED_TS = methodInfo("pdpb.PD", "ReportMinResolvedTS");
const REGION_HEARTBEAT = methodInfo("pdpb.PD", "RegionHeartbeat");

type Reports = Pick<ReportStream, "cancel" | "hasRoom" | "write">;

/** Receives PD's orders to region leaders. */
export type OnRegionOrder = (order: RegionOrder) => void;

/** Sends a store's heartbeat. */
export async function storeHeartbeat(
  caller: PdCaller,
  stats: StoreStats,
  onRecovery: () => void,
): Promise<PdReply<void>> {
  caller.members.watchLeader();
  const message = storeHeartbeatMessage(stats);
  const reply = await caller.call(STORE_HEARTBEAT, (header) => ({ header, ...message }));
  if (reply.ok && reply.value.requireDetailedReport) onRecovery();
  return reply.ok ? ok(undefined) : reply;
}

/** Reports up to which timestamp all replicas of a store answer stale reads. */
export async function reportMinResolvedTs(caller: PdCaller, storeId: number, ts: bigint): Promise<PdReply<void>> {
  const message = { storeId, minResolvedTs: fromBigInt(ts) };
  const reply = await caller.call(REPORT_MIN_RESOLVED_TS, (header) => ({ header, ...message }));
  return reply.ok ? ok(undefined) : reply;
}

export class RegionHeartbeats {
  private readonly caller: PdCaller;
  private stream: Reports | undefined;
  private leader: Leader | undefined;
  /** Callers that wait for room, longest first. true: check again; false: it took too long. */
  private readonly waiting = new Set<(isRoom: boolean) => void>();
  private _onOrder: OnRegionOrder = () => {};
  private _onReportsLost = (): void => {};
  private closed = false;

  constructor(caller: PdCaller) {
    this.caller = caller;
    // A frozen PD leaves its streams open; its successor knows no leaders of regions until they report.
    caller.members.onLeader.push(({ address }) => {
      if (this.leader === undefined || this.leader.address === address) return;
      this.stream?.cancel();
      this.stream = undefined;
      this.wake();
      this._onReportsLost();
    });
  }

  /** Sets the callback for PD's orders. */
  onOrder(take: OnRegionOrder): void {
    this._onOrder = take;
  }

  /** Sets the callback for a broken stream or a new PD leader; never called from inside `send`. */
  onReportsLost(again: () => void): void {
    this._onReportsLost = again;
  }

  /**
   * Hands a heartbeat to the stream, once that has room; ok means handed over, not received. Refuses
   * when regionHeartbeatsMax wait already, or when PD reads nothing for requestTimeoutMs.
   */
  async send(report: RegionReport): Promise<PdReply<void>> {
    for (;;) {
      const leader = await this.caller.members.leader();
      if (!leader.ok) return leader;
      if (this.closed) return err(unavailable("the PD client is closed"));
      const stream = this.streamTo(leader.value);
      if (stream.hasRoom) {
        const message = { ...regionHeartbeatMessage(report), header: requestHeader(leader.value) };
        stream.write(REGION_HEARTBEAT.request.encode(message).finish());
        return ok(undefined);
      }
      const isFull = this.waiting.size >= this.caller.options.regionHeartbeatsMax;
      if (isFull || !(await this.room())) {
        return err(unavailable("PD does not read region heartbeats fast enough"));
      }
    }
  }

  /** Ends the stream. */
  close(): void {
    this.closed = true;
    this.stream?.cancel();
    this.wake();
  }

  private streamTo(leader: Leader): Reports {
    if (this.stream !== undefined && leader === this.leader) return this.stream;
    this.stream?.cancel();
    if (this.leader !== undefined && this.leader !== leader) queueMicrotask(this._onReportsLost);
    const events: ReportEvents = {
      onMessage: (message) => this.onResponse(pdpb.RegionHeartbeatResponse.decode(message)),
      onRoom: () => this.wake(),
      onEnd: (end) => {
        if (stream === this.stream) this.onEnd(leader, end);
      },
    };
    const { address } = leader;
    const { link, tls } = this.caller.options;
    const { path } = REGION_HEARTBEAT;
    const stream: Reports =
      link === undefined ? new ReportStream(address, path, events, tls) : { hasRoom: true, ...link.open(path, events) };
    this.stream = stream;
    this.leader = leader;
    this.caller.members.watchLeader();
    this.wake();
    return stream;
  }

  private onResponse(response: pdpb.RegionHeartbeatResponse): void {
    const { log } = this.caller.options;
    const failure = headerFailure(response.header);
    if (failure !== undefined) {
      log.warn("region heartbeat refused", { reason: failure.message });
      return;
    }
    const order = converted(() => regionOrder(response));
    if (!order.ok) log.warn("PD's command is invalid", { reason: order.error.message });
    else if (order.value !== undefined) this._onOrder(order.value);
  }

  private onEnd(leader: Leader, end: CallFailure): void {
    this.stream = undefined;
    this.wake();
    if (end.status !== status.CANCELLED) this.caller.members.forget(leader);
    this.caller.options.log.debug("region heartbeat stream ended", { reason: end.message });
    if (!this.closed) this._onReportsLost();
  }

  /** Resolves with true when there may be room, with false after requestTimeoutMs without any. */
  private room(): Promise<boolean> {
    return new Promise((resolve) => {
      const done = (isRoom: boolean): void => {
        timer.stop();
        this.waiting.delete(done);
        resolve(isRoom);
      };
      const timer = startTimer(() => done(false), this.caller.options.requestTimeoutMs);
      this.waiting.add(done);
    });
  }

  private wake(): void {
    for (const done of [...this.waiting]) done(true);
  }
}
