/**
 * tikvpb.Tikv/CheckLeader between stores. Leaders tell their replicas a timestamp and an applied
 * index: a replica that has applied up to that index has all data up to the timestamp
 * (storage/resolved_ts). Both the serving and the sending side. Source: tikv
 * src/server/service/kv.rs check_leader, components/resolved_ts/src/advance.rs.
 */
import type { Client } from "@grpc/grpc-js";
import { type Logger, U64_MAX } from "../base/index.js";
import { fromBigInt, type kvrpcpb, methodInfo, toBigInt, toNumber } from "../pb/index.js";
import { callUnary, openUploadChannel } from "../pd_client/index.js";
import { idFromPb } from "../region/index.js";
import type { CheckLeaderPort, LeaderInfo, Storage } from "../storage/index.js";
import type { ClientTls } from "../tls/index.js";
import type { Resolved } from "./raft/resolve.js";

/** Regions of one call; the rest follows in the next call. */
const REGIONS_PER_CALL = 4096;
const TIMEOUT_MS = 5000;
/** A store returns the `ts` of a request. For this one it returns its view stamp, unless it is older. */
const ASKS_FOR_STAMP = U64_MAX;

function leaderInfo(info: kvrpcpb.LeaderInfo): LeaderInfo {
  const { regionId, peerId, term, regionEpoch, readState } = info;
  return {
    regionId: idFromPb(regionId),
    peerId: idFromPb(peerId),
    term: toBigInt(term),
    confVer: idFromPb(regionEpoch?.confVer ?? 0),
    version: idFromPb(regionEpoch?.version ?? 0),
    readState: {
      appliedIndex: toNumber(readState?.appliedIndex ?? 0),
      safeTs: toBigInt(readState?.safeTs ?? 0),
    },
  };
}

/** Answers with the regions for which this store agrees with the caller about the leader. */
export function checkLeader(
  storage: Storage,
  { regions, ts }: kvrpcpb.CheckLeaderRequest,
): kvrpcpb.ICheckLeaderResponse {
  const told = toBigInt(ts) === ASKS_FOR_STAMP ? fromBigInt(storage.viewStamp) : ts;
  return { ts: told, regions: storage.applyLeaderInfos(regions.map(leaderInfo)) };
}

function toProto(info: LeaderInfo): kvrpcpb.ILeaderInfo {
  const { regionId, peerId, term, confVer, version, readState } = info;
  return {
    regionId,
    peerId,
    term: fromBigInt(term),
    regionEpoch: { confVer, version },
    readState: {
      appliedIndex: fromBigInt(BigInt(readState.appliedIndex)),
      safeTs: fromBigInt(readState.safeTs),
    },
  };
}

export interface CheckLeaderDeps {
  readonly resolver: { resolve(storeId: number): Promise<Resolved>; forget(storeId: number): void };
  readonly logger: Logger;
  /** For connections to other stores; undefined = without TLS. */
  readonly tls?: ClientTls | undefined;
}

interface Connection {
  readonly address: string;
  readonly channel: Client;
}

/**
 * Sends what leaders report, with at most one call per store at a time. A newer report replaces one
 * that still waits.
 */
export class CheckLeaderClient implements CheckLeaderPort {
  private readonly connections = new Map<number, Connection>();
  private readonly waiting = new Map<number, readonly LeaderInfo[]>();
  private readonly busy = new Set<number>();
  private isClosed = false;

  constructor(private readonly deps: CheckLeaderDeps) {}

  send(storeId: number, regions: readonly LeaderInfo[]): void {
    if (this.isClosed) return;
    this.waiting.set(storeId, regions);
    if (this.busy.has(storeId)) return;
    this.busy.add(storeId);
    void this.drain(storeId).finally(() => this.busy.delete(storeId));
  }

  async ask(storeId: number, regions: readonly LeaderInfo[]): Promise<readonly number[]> {
    const following: number[] = [];
    try {
      for (let from = 0; from < regions.length; from += REGIONS_PER_CALL) {
        const part = regions.slice(from, from + REGIONS_PER_CALL).map(toProto);
        const answer = await this.call(storeId, { regions: part });
        for (const id of answer?.regions ?? []) following.push(idFromPb(id));
      }
    } catch (error) {
      this.failed(storeId, error);
    }
    return following;
  }

  async viewStampOf(storeId: number): Promise<bigint | undefined> {
    try {
      const answer = await this.call(storeId, { ts: fromBigInt(ASKS_FOR_STAMP) });
      const stamp = answer && toBigInt(answer.ts);
      return stamp === ASKS_FOR_STAMP ? undefined : stamp;
    } catch (error) {
      this.failed(storeId, error);
      return undefined;
    }
  }

  close(): void {
    this.isClosed = true;
    for (const { channel } of this.connections.values()) channel.close();
    this.connections.clear();
    this.waiting.clear();
  }

  private async drain(storeId: number): Promise<void> {
    for (;;) {
      const regions = this.waiting.get(storeId);
      if (regions === undefined || this.isClosed) return;
      this.waiting.delete(storeId);
      await this.ask(storeId, regions);
    }
  }

  private async call(
    storeId: number,
    request: kvrpcpb.ICheckLeaderRequest,
  ): Promise<kvrpcpb.CheckLeaderResponse | undefined> {
    const resolved = await this.deps.resolver.resolve(storeId);
    if (this.isClosed || resolved === "removed" || resolved === "failed") return undefined;
    const channel = this.channelTo(storeId, resolved.address);
    const method = methodInfo("tikvpb.Tikv", "CheckLeader");
    const reply = await callUnary(channel, method, request, TIMEOUT_MS);
    if (reply.ok) return reply.value;
    this.deps.resolver.forget(storeId);
    throw new Error(reply.error.message);
  }

  private channelTo(storeId: number, address: string): Client {
    const known = this.connections.get(storeId);
    if (known?.address === address) return known.channel;
    known?.channel.close();
    const channel = openUploadChannel(address, this.deps.tls);
    this.connections.set(storeId, { address, channel });
    return channel;
  }

  private failed(storeId: number, error: unknown): void {
    if (this.isClosed) return;
    this.deps.logger.debug("check leader was not answered", { store_id: storeId }, error);
  }
}
