/**
 * Sends one request to one region until a store serves it: chooses the peer, fills in the context, and recovers from
 * region errors and broken connections. If the region itself has changed, it returns RELOAD, and the caller locates its
 * keys again.
 */

import { type Logger, logAssertion } from "../../base/index.js";
import {
  CLIENT_SOURCE,
  DASHBOARD_SOURCE,
  fromBigInt,
  kvrpcpb,
  type metapb,
  toSafeNumber,
} from "../../format/pb/index.js";
import type { PeerInfo } from "../../format/region/index.js";
import { ClientError, refusal, withLongKey } from "../errors.js";
import type { KeyMode } from "../key_mode.js";
import { leaseTimeOf } from "../lease_time.js";
import type { ClientTime, StoreRpc } from "../ports.js";
import type { HasMoved, SendFailure, SendReply } from "../rpc/batch_conn.js";
import type { AnyResponse, CommandName, RequestOf, ResponseOf } from "../rpc/commands.js";
import { hasForCas, isRawWrite, isRepeatable } from "../rpc/commands.js";
import type { DirectPort, DirectReply } from "../rpc/direct_port.js";
import { requestKeys } from "../rpc/request_bytes.js";
import type { Backoffer, BackoffName } from "./backoff.js";
import type { CachedRegion } from "./cache.js";
import { onRegionError, regionErrorText } from "./error.js";
import { LeaderSearches, SEARCH_WAIT_MS } from "./leader_search.js";
import type { RegionLocator } from "./locator.js";
import { type Probe, requestProbe } from "./probe.js";
import { ReplicaSelector } from "./replica_selector.js";
import type { StoreCache } from "./store_cache.js";
import { appliedResponse, isKnownLost, WriteIds } from "./write_ids.js";

/** The request was not executed; its keys must be located again. */
export const RELOAD = Symbol("reload");

/** A region whose calls have failed for this long is looked up at PD again. An election takes less time. */
const FAILING_MAX_MS = 3000;

export interface SenderDeps {
  readonly locator: RegionLocator;
  readonly stores: StoreCache;
  readonly rpc: StoreRpc;
  readonly time: ClientTime;
  readonly mode: KeyMode;
  readonly clusterId: bigint;
  readonly requestTimeoutMs: number;
  readonly scansFillCache?: boolean;
  readonly log?: Logger | undefined;
  readonly isForBackups?: boolean;
  readonly isForDashboard?: boolean;
}

/** The state of the attempts at one request. The caller supplies `context`, and reads the other fields afterwards. */
export interface Attempts {
  /** Fields to add to the context, beside those for routing. */
  readonly context?: kvrpcpb.IContext;
  /** Requests sent so far; from the second on, the context marks them as retries. */
  sent: number;
  /** Whether an attempt got no response: it may have been executed, or may still be. */
  isOpen: boolean;
}

/** Where a direct call goes. All calls on a region share one object as long as its leader stays the same. */
export interface DirectRoute {
  readonly region: CachedRegion;
  readonly storeId: number;
  readonly address: string;
  /** An encoded kvrpcpb.Context. */
  readonly context: Uint8Array;
}

interface CachedContext {
  readonly peer: PeerInfo;
  readonly context: kvrpcpb.IContext;
  route?: DirectRoute;
}

/** Builds the body of each attempt just before it is sent. Returning RELOAD ends the attempts. */
export type MakeBody<C extends CommandName> = () => RequestOf<C> | typeof RELOAD;

type Step = "again" | typeof RELOAD;

/** An attempt that has failed. */
interface FailedAttempt {
  readonly region: CachedRegion;
  readonly peer: PeerInfo;
  readonly address: string;
  readonly selector: ReplicaSelector;
  readonly probe: () => Probe;
  readonly op: Backoffer;
  /** Whether the call may retry although the outcome of this attempt is unknown. */
  readonly mayRetry: boolean;
}

/** An attempt at a raw write whose outcome is unknown. */
interface OpenAttempt {
  readonly writeId: Uint8Array;
  readonly sentMs: number;
  readonly reply: SendReply;
}

const ENDED_BY_CALLER: ReadonlySet<string> = new Set(["RUTILE:Client:Aborted", "RUTILE:Client:Closed"]);

/** Callers' own ports read ids as they read all 64-bit fields. */
function longOf(id: number): ReturnType<typeof fromBigInt> {
  return fromBigInt(BigInt(id));
}

export class RegionSender {
  readonly #deps: SenderDeps;
  readonly #contexts = new WeakMap<CachedRegion, CachedContext>();
  readonly #searches: LeaderSearches;
  readonly #writeIds: WriteIds;

  constructor(deps: SenderDeps) {
    this.#deps = deps;
    this.#writeIds = new WriteIds(deps.time);
    this.#searches = new LeaderSearches({ ...deps, ask: this.#sendProbe.bind(this) });
  }

  /** Whether requests may have gone to a store that is not Rutile's. */
  get hasForeignStore(): boolean {
    return this.#deps.stores.hasForeign;
  }

  /**
   * Returns the store's response or RELOAD. The response has no region error and, for raw commands, no other error; the
   * caller handles the key errors of transactional commands. Throws ClientError.
   */
  async send<C extends CommandName>(
    region: CachedRegion,
    command: C,
    given: RequestOf<C> | MakeBody<C>,
    op: Backoffer,
    attempts?: Attempts,
  ): Promise<ResponseOf<C> | typeof RELOAD> {
    const { mode, requestTimeoutMs, rpc, stores, time } = this.#deps;
    const selector = new ReplicaSelector(region);
    for (;;) {
      op.check();
      const peer = selector.pick();
      if (peer === undefined) return this.#reload(region, op, "no peer of the region serves it");
      const address = await stores.resolve(peer.storeId, op);
      if (address === undefined) {
        const tooOld = stores.whyTooOld(peer.storeId);
        // PD also keeps the old record of a store that has not started since the upgrade, so other peers may serve.
        if (tooOld !== undefined && region.peers.every(({ storeId }) => stores.whyTooOld(storeId) !== undefined))
          throw op.error("RUTILE:Client:Refused", tooOld);
        op.note(tooOld ?? `store ${peer.storeId} is gone`);
        selector.giveUp(peer);
        continue;
      }
      const body = typeof given === "function" ? given() : given;
      if (body === RELOAD) return RELOAD;
      const context = this.#attempt(command, region, peer, attempts);
      const isNamed = isRawWrite(command) && stores.isRutile(peer.storeId);
      const writeId = isNamed ? this.#writeIds.next() : undefined;
      const named = writeId === undefined ? { context, ...body } : { context, writeId, ...body };
      // TiKV orders a write with swaps only if it has the flag. Rutile always does.
      const request = hasForCas(command) ? { forCas: true, ...named } : named;
      const sentMs = writeId === undefined ? 0 : leaseTimeOf(time);
      const mostMs = op.leftMs();
      const timeoutMs = Math.min(requestTimeoutMs, mostMs);
      const probe = (): Probe => requestProbe(command, body, region, mode);
      const moved = this.hasMoved(region, address, probe);
      const reply = await rpc.send(address, command, request, timeoutMs, op.signal, mostMs, moved);
      if (reply.ok && reply.value.regionError === null) {
        selector.served(peer);
        const refused = reply.value.error;
        if (typeof refused === "string" && refused !== "") {
          const keys = (): Uint8Array[] => requestKeys(request).map((key) => mode.fromWire(key));
          throw withLongKey(refusal(command, refused), keys);
        }
        return reply.value as unknown as ResponseOf<C>;
      }
      const isOpen = reply.ok ? reply.value.regionError?.undeterminedResult : reply.error.sent;
      if (isOpen && attempts !== undefined) attempts.isOpen = true;
      const mayRetry = writeId !== undefined || isRepeatable(command);
      const failed = { region, peer, address, selector, probe, op, mayRetry };
      if (isOpen && writeId !== undefined) {
        const isApplied = await this.#closeAttempt(command, { writeId, sentMs, reply }, failed);
        return isApplied ? (appliedResponse(command, body) as ResponseOf<C>) : RELOAD;
      }
      if ((await this.#onFailedAttempt(reply, failed)) === RELOAD) return RELOAD;
    }
  }

  /** Sends a request to the region of `key`, following splits and merges, and returns the response. */
  async sendTo<C extends CommandName>(
    key: Uint8Array,
    command: C,
    body: RequestOf<C>,
    op: Backoffer,
    attempts?: Attempts,
  ): Promise<ResponseOf<C>> {
    for (;;) {
      const region = await this.#deps.locator.locate(key, op);
      const response = await this.send(region, command, body, op, attempts);
      if (response !== RELOAD) return response;
    }
  }

  /**
   * Returns the route for a direct call on a region, or undefined if its cached leader accepts no direct calls. Hot
   * path.
   */
  directRoute(region: CachedRegion): DirectRoute | undefined {
    const { leader } = region;
    const { rpc, stores } = this.#deps;
    if (leader === undefined || rpc.direct === undefined) return undefined;
    const address = rpc.direct.reaches === undefined ? "" : stores.linkAddress(leader.storeId);
    if (address === undefined || rpc.direct.reaches?.(address) === false) return undefined;
    const made = this.#context(region, leader);
    if (made.route?.address !== address)
      made.route = {
        region,
        storeId: leader.storeId,
        address,
        context: kvrpcpb.Context.encode(made.context).finish(),
      };
    return made.route;
  }

  /**
   * Sends a direct call once. `key` is any of its keys. Throws if `op` is already over, and never rejects. Hot path.
   */
  sendDirect(
    route: DirectRoute,
    path: string,
    request: Uint8Array,
    key: Uint8Array,
    op: Backoffer,
  ): Promise<DirectReply> {
    op.check();
    return this.sendDirectNow(route, path, request, key, op);
  }

  /**
   * Like sendDirect(), for a caller that has checked `op`. It never throws; if `op` is over, the reply is a failure.
   */
  sendDirectNow(
    { address, region }: DirectRoute,
    path: string,
    request: Uint8Array,
    key: Uint8Array,
    op: Backoffer,
  ): Promise<DirectReply> {
    const { mode, requestTimeoutMs, rpc } = this.#deps;
    const mostMs = op.leftMs();
    const timeoutMs = Math.min(requestTimeoutMs, mostMs);
    const hasMoved = this.hasMoved(region, address, () => requestProbe("Get", { key }, region, mode));
    const limits = { timeoutMs, mostMs, signal: op.signal, hasMoved };
    return (rpc.direct as DirectPort).call(path, request, limits, address);
  }

  /** Returns the address of the store that has last served a region; undefined if that is gone. */
  async leaderAddress({ leader }: CachedRegion, op: Backoffer): Promise<string | undefined> {
    return leader && this.#deps.stores.resolve(leader.storeId, op);
  }

  /** See LeaderSearches.hasMoved(). */
  hasMoved(region: CachedRegion, address: string, probe: () => Probe): HasMoved {
    return this.#searches.hasMoved(region, address, probe);
  }

  async #onFailedAttempt(reply: SendReply, failed: FailedAttempt): Promise<Step> {
    try {
      return await (reply.ok ? this.#onRegionError(reply.value, failed) : this.#onSendFailure(reply.error, failed));
    } catch (error) {
      this.#onCallFailed(failed);
      throw error;
    }
  }

  /**
   * Asks the leader to close an attempt at a raw write, so that it can no longer be applied, and returns whether it was
   * applied. If not, the write must be sent again. Throws Undetermined if the leader's record of write ids does not
   * reach back to the attempt.
   */
  async #closeAttempt(command: CommandName, attempt: OpenAttempt, failed: FailedAttempt): Promise<boolean> {
    const { op, probe } = failed;
    try {
      await this.#onFailedAttempt(attempt.reply, failed);
      const body = { closesWrite: attempt.writeId, ...probe().body };
      const response = await this.sendTo(body.startKey, "RawScan", body, op);
      if (response.writeApplied) return true;
      const ageMs = leaseTimeOf(this.#deps.time) - attempt.sentMs;
      if (isKnownLost(response, ageMs, failed.region)) return false;
    } catch (error) {
      if (isRepeatable(command) || !(error instanceof ClientError)) throw error;
      if (ENDED_BY_CALLER.has(error.code)) throw error;
      // Any other code would hide that the swap may have been executed.
      throw op.error(FAILURES.undetermined, "no store has reported the outcome of the request", error);
    }
    throw op.error(FAILURES.undetermined, "the leader does not remember the outcome of the request");
  }

  async #sendProbe(
    region: CachedRegion,
    peer: PeerInfo,
    address: string,
    { body, command }: Probe,
  ): Promise<SendReply> {
    const { requestTimeoutMs: ms, rpc } = this.#deps;
    const request = { context: this.#context(region, peer).context, ...body };
    // A probe never waits for a silent store.
    const reply = await rpc.send(address, command, request, ms, undefined, ms, () => true);
    if (reply.ok && reply.value.regionError?.storeNotMatch) rpc.redial?.(address);
    return reply;
  }

  /** Returns whether the calls on a region share the search for a leader that has failed. */
  #sharesSearch({ peers }: CachedRegion): boolean {
    return peers.length > 1 && this.#deps.rpc.noticesSilence === true;
  }

  #attempt(command: CommandName, region: CachedRegion, peer: PeerInfo, attempts?: Attempts): kvrpcpb.IContext {
    let routing = this.#context(region, peer).context;
    if (this.#deps.scansFillCache === false && (command === "Scan" || command === "RawScan"))
      routing = { ...routing, notFillCache: true };
    if (attempts === undefined) return routing;
    const isRetryRequest = attempts.sent++ > 0;
    if (attempts.context === undefined && !isRetryRequest) return routing;
    return { ...routing, ...attempts.context, isRetryRequest };
  }

  /** Caches the context of each region: most requests go to the same peer as the one before. */
  #context(region: CachedRegion, peer: PeerInfo): CachedContext {
    const made = this.#contexts.get(region);
    if (made !== undefined && made.peer === peer) return made;
    const { clusterId, mode, stores } = this.#deps;
    // Fetch the followers' addresses now. By the time they are needed, PD may have been lost together with the leader.
    if (made === undefined && this.#sharesSearch(region)) {
      for (const { storeId } of region.peers) stores.peek(storeId);
    }
    const context = {
      regionId: longOf(region.id),
      regionEpoch: { confVer: longOf(region.confVer), version: longOf(region.version) },
      peer: { id: longOf(peer.id), storeId: longOf(peer.storeId) },
      clusterId: fromBigInt(clusterId),
      apiVersion: mode.apiVersion,
      keyspaceId: mode.keyspaceId,
      requestSource: this.#deps.isForDashboard ? DASHBOARD_SOURCE : CLIENT_SOURCE,
      ...(this.#deps.isForBackups && { isForBackups: true }),
    };
    const fresh = { peer, context };
    this.#contexts.set(region, fresh);
    return fresh;
  }

  /**
   * A call with a short timeout or budget ends before it has tried all peers, so it never reloads the region. This
   * reloads it in the background. The old route stays until PD returns a newer one, because PD may have failed too.
   */
  #onCallFailed({ probe, region }: FailedAttempt): void {
    const { locator, stores, time } = this.#deps;
    const nowMs = time.nowMs();
    region.failingSinceMs ??= nowMs;
    if (nowMs - region.failingSinceMs < FAILING_MAX_MS) return;
    region.failingSinceMs = nowMs;
    for (const { storeId } of region.peers) stores.refresh(storeId);
    // An invalid response from PD is reported to the next call that locates the key.
    locator.renew(region, probe().body.startKey).catch((error: unknown) => logAssertion(this.#deps.log, error));
  }

  async #onSendFailure(failure: SendFailure, failed: FailedAttempt): Promise<Step> {
    const { address, op, peer, region, selector } = failed;
    if (failure.kind === "tooLarge") throw op.error(FAILURES.entryTooLarge, failure.message);
    // Before check() throws Timeout: the time may have passed while waiting for this very peer.
    if (op.signal?.aborted !== true) selector.giveUp(peer);
    const text = `store ${peer.storeId} at ${address}: ${failure.message}`;
    // Also before check(): Timeout would hide that the request may have been executed.
    const isUnknown = failure.sent && !failed.mayRetry;
    if (isUnknown && failure.kind === "timeout") throw op.error("RUTILE:Client:Undetermined", text);
    op.check();
    if (failure.kind === "tooMany") throw op.error("RUTILE:Client:TooManyPending", text);
    if (failure.kind === "protocol") throw op.error(failure.code ?? "RUTILE:Client:Protocol", text);
    if (isUnknown) throw op.error("RUTILE:Client:Undetermined", text);
    if (failure.isMoved === true) {
      // A request that was sent may have been executed, so its retry uses the budget like any other.
      if (failure.sent) await op.wait("regionMiss", text);
      else op.note(text);
      return RELOAD;
    }
    if (region.peers.length > 1) this.#deps.stores.refresh(peer.storeId);
    else this.#deps.stores.forget(peer.storeId);
    return this.#awaitLeader("tikvRpc", text, failed);
  }

  async #awaitLeader(backoff: BackoffName, reason: string, failed: FailedAttempt): Promise<Step> {
    const { op, probe, region, selector } = failed;
    if (!this.#sharesSearch(region)) {
      await op.wait(backoff, reason);
      return "again";
    }
    const search = this.#searches.join(region, probe);
    await op.waitFor(backoff, reason, search.end.signal, SEARCH_WAIT_MS);
    if (search.address !== undefined) selector.restart();
    return search.region === region ? "again" : RELOAD;
  }

  async #onRegionError(response: AnyResponse, failed: FailedAttempt): Promise<Step> {
    const { address, op, peer, region, selector } = failed;
    const error = response.regionError as NonNullable<AnyResponse["regionError"]>;
    const words = regionErrorText(error);
    const text = `store ${peer.storeId}: ${words}`;
    // Treat it like a lost response.
    if (error.undeterminedResult !== null && failed.mayRetry) {
      selector.giveUp(peer);
      return this.#awaitLeader("regionScheduling", text, failed);
    }
    const action = onRegionError(error);
    switch (action.do) {
      case "switchLeader":
        return this.#switchLeader(action.leader, failed);
      case "retry":
        await op.wait(action.backoff, text, action.leastMs);
        return "again";
      case "nextPeer":
        selector.giveUp(peer);
        if (action.backoff !== undefined) await op.wait(action.backoff, text, action.leastMs);
        else op.note(text);
        return "again";
      case "reload":
        if (action.backoff !== undefined) await op.wait(action.backoff, text);
        return this.#reload(region, op, text);
      case "replace":
        // Wait only if the store's epoch is not newer than ours, which means that the store lags.
        if (this.#deps.locator.replace(region, action.error)) op.note(text);
        else await op.wait("regionMiss", text);
        return RELOAD;
      case "reloadStore":
        this.#deps.rpc.redial?.(address);
        this.#deps.stores.forget(peer.storeId);
        return this.#reload(region, op, text);
      case "fail":
        throw op.error(FAILURES[action.reason], words);
    }
  }

  async #switchLeader(leader: metapb.Peer | null, failed: FailedAttempt): Promise<Step> {
    const { op, peer, region, selector } = failed;
    if (leader !== null) {
      op.note("not leader");
      if (selector.follow(peer, toSafeNumber(leader.id))) return "again";
      return this.#reload(region, op, "the leader is not a peer of the cached region");
    }
    selector.giveUp(peer);
    const reason = `store ${peer.storeId} does not know the leader`;
    return this.#awaitLeader("regionScheduling", reason, failed);
  }

  async #reload(region: CachedRegion, op: Backoffer, reason: string): Promise<typeof RELOAD> {
    this.#deps.locator.cache.invalidate(region);
    await op.wait("regionMiss", reason);
    return RELOAD;
  }
}

const FAILURES = {
  entryTooLarge: "KV:Raftstore:EntryTooLarge",
  undetermined: "RUTILE:Client:Undetermined",
  refused: "RUTILE:Client:Refused",
} as const;
