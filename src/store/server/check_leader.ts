/**
 * tikvpb.Tikv/CheckLeader between stores. Leaders tell their replicas a timestamp and an applied
 * index: a replica that has applied up to that index has all data up to the timestamp
 * (storage/resolved_ts). A store that is about to stop asks the others in the same way
 * (storage/region/successors.ts), and a store that has destroyed a range says so
 * (storage/gc/destroy_range.ts). Both the serving and the sending side.
 * Source: tikv src/server/service/kv.rs check_leader, components/resolved_ts/src/advance.rs.
 */
import { type Client, status } from "@grpc/grpc-js";
import { type KeyRange, type Logger, U64_MAX } from "../../base/index.js";
import { monotonicMs, startDeadline } from "../../base/timers/index.js";
import { fromBigInt, type kvrpcpb, methodInfo, toBigInt, toNumber, toSafeNumber } from "../../format/pb/index.js";
import { idFromPb } from "../../format/region/index.js";
import { callUnary, openUploadChannel } from "../../pd_client/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import type { CheckLeaderPort, LeaderInfo, Storage, SuccessorAnswer } from "../storage/index.js";
import type { Resolved } from "./raft/resolve.js";

/** Regions of one call; the rest follows in the next call. */
const REGIONS_PER_CALL = 4096;
/** For a call, and for the search for its address. */
const TIMEOUT_MS = 1500;
/** After a failure a store is not asked for so long, or each change of a watched key would dial it. */
const REST_MS = 200;
/** A store returns the `ts` of a request. For this one it returns its view stamp. */
const ASKS_FOR_STAMP = U64_MAX;
/** The `ts` of a store that is about to stop. */
const ASKS_FOR_SUCCESSOR = U64_MAX - 1n;
/** The `ts` of a store that has destroyed a range. It comes back unless the record has failed. */
const HAS_DESTROYED = 1n;
/** The `ts` in the answer of a store that is about to stop too. */
const IS_LEAVING = 0n;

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
  { destroyed, regions, sleepers, ts }: kvrpcpb.CheckLeaderRequest,
): kvrpcpb.ICheckLeaderResponse | Promise<kvrpcpb.ICheckLeaderResponse> {
  if (destroyed) {
    // Copies, because the record outlives the request.
    const keys = { start: new Uint8Array(destroyed.startKey), end: new Uint8Array(destroyed.endKey) };
    return storage.noteDestroyed(keys).then(({ ok }) => (ok ? { ts } : {}));
  }
  if (toBigInt(ts) === ASKS_FOR_SUCCESSOR) {
    const answer = storage.answerLeaver(regions.map(leaderInfo));
    return answer === "away" ? { ts: fromBigInt(IS_LEAVING) } : { ts, regions: answer };
  }
  if (sleepers.length > 0) storage.applySleepers(sleepers, toBigInt(ts));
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

/** The way to one store. */
interface Route {
  /** It outlasts failures, because a handover must work without PD. */
  address?: string;
  channel?: Client | undefined;
  restsUntilMs: number;
}

type Answer = kvrpcpb.CheckLeaderResponse | "away" | "silent";

/**
 * Sends what leaders report, with at most one call per store at a time. A newer report replaces one
 * that still waits.
 */
export class CheckLeaderClient implements CheckLeaderPort {
  private readonly routes = new Map<number, Route>();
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
    for (let from = 0; from < regions.length; from += REGIONS_PER_CALL) {
      if (!(await this.mayAsk(storeId))) break;
      const part = regions.slice(from, from + REGIONS_PER_CALL).map(toProto);
      const answer = await this.call(storeId, { regions: part });
      if (typeof answer === "string") break;
      for (const id of regionIdsOf(answer)) following.push(id);
    }
    return following;
  }

  async viewStampOf(storeId: number): Promise<bigint | undefined> {
    if (!(await this.mayAsk(storeId))) return undefined;
    const answer = await this.call(storeId, { ts: fromBigInt(ASKS_FOR_STAMP) });
    return typeof answer === "string" ? undefined : toBigInt(answer.ts);
  }

  sendSleepers(storeId: number, sleepers: Uint8Array, safeTs: bigint): void {
    void this.mayAsk(storeId).then(async (may) => {
      if (may) await this.call(storeId, { sleepers, ts: fromBigInt(safeTs) });
    });
  }

  async tellDestroyed(storeId: number, { end, start }: KeyRange): Promise<boolean> {
    const request = { destroyed: { startKey: start, endKey: end }, ts: fromBigInt(HAS_DESTROYED) };
    const answer = await this.callAnywhere(storeId, request);
    return typeof answer !== "string" && toBigInt(answer.ts) === HAS_DESTROYED;
  }

  /** See AskSuccessor. */
  async askSuccessor(storeId: number, regions: readonly LeaderInfo[]): Promise<SuccessorAnswer> {
    const part = regions.slice(0, REGIONS_PER_CALL).map(toProto);
    const request = { regions: part, ts: fromBigInt(ASKS_FOR_SUCCESSOR) };
    const answer = await this.callAnywhere(storeId, request);
    if (typeof answer === "string") return answer;
    return toBigInt(answer.ts) === IS_LEAVING ? "away" : regionIdsOf(answer);
  }

  close(): void {
    this.isClosed = true;
    for (const { channel } of this.routes.values()) channel?.close();
    this.routes.clear();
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

  private routeTo(storeId: number): Route {
    const route = this.routes.get(storeId) ?? { restsUntilMs: 0 };
    this.routes.set(storeId, route);
    return route;
  }

  /** Only an address that the resolver vouches for will do: another store's answer must confirm no leader. */
  private async mayAsk(storeId: number): Promise<boolean> {
    return monotonicMs() >= this.routeTo(storeId).restsUntilMs && (await this.locate(storeId));
  }

  private async callAnywhere(storeId: number, request: kvrpcpb.ICheckLeaderRequest): Promise<Answer> {
    const answer = await this.call(storeId, request);
    if (answer !== "away") return answer;
    // Its address may be unknown so far, or the one from before its restart.
    await this.locate(storeId);
    return this.call(storeId, request);
  }

  private async call(storeId: number, request: kvrpcpb.ICheckLeaderRequest): Promise<Answer> {
    const { logger, resolver, tls } = this.deps;
    const route = this.routeTo(storeId);
    if (this.isClosed || route.address === undefined) return "away";
    route.channel ??= openUploadChannel(route.address, tls);
    const { channel } = route;
    const method = methodInfo("tikvpb.Tikv", "CheckLeader");
    const reply = await callUnary(channel, method, request, TIMEOUT_MS);
    if (reply.ok) return reply.value;
    logger.debug("check leader was not answered", { store_id: storeId, err: reply.error.message });
    const isSilent = reply.error.status === status.DEADLINE_EXCEEDED;
    if (route.channel === channel) {
      resolver.forget(storeId);
      route.restsUntilMs = monotonicMs() + REST_MS;
      // A channel that could not connect fails its calls for a while, although the store may be back.
      if (!isSilent) hangUp(route);
    }
    return isSilent ? "silent" : "away";
  }

  /** Brings the address of a store up to date, and resolves with whether it could. */
  private locate(storeId: number): Promise<boolean> {
    const route = this.routeTo(storeId);
    return new Promise((resolve) => {
      const deadline = startDeadline(() => resolve(false), TIMEOUT_MS);
      void this.deps.resolver.resolve(storeId).then((resolved) => {
        deadline.stop();
        resolve(typeof resolved !== "string");
        if (typeof resolved === "string" || resolved.address === route.address) return;
        hangUp(route);
        route.address = resolved.address;
      });
    });
  }
}

/** An id that no region can have confirms nothing. */
function regionIdsOf({ regions }: kvrpcpb.CheckLeaderResponse): number[] {
  return regions.map((id) => toSafeNumber(id)).filter((id) => id !== undefined);
}

function hangUp(route: Route): void {
  route.channel?.close();
  route.channel = undefined;
}
