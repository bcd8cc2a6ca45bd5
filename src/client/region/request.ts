/**
 * Sends one request to one region until a store answers it: chooses the peer, fills the context,
 * and recovers from region errors and broken connections. When the region itself has changed, it
 * returns RELOAD, and the caller locates its keys again.
 */

import { type Logger, logAssertion } from "../../base/index.js";
import { CLIENT_SOURCE, fromBigInt, kvrpcpb, type metapb, toSafeNumber } from "../../format/pb/index.js";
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
import { appliedAnswer, isKnownLost, WriteIds } from "./write_ids.js";

/** The request was not executed; its keys must be located again. */
export const RELOAD = Symbol("reload");

/** PD is asked about a region whose calls have failed for so long. An election is over sooner. */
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
}

/** The attempts at one request: an input, and state that the caller reads afterwards. */
export interface Attempts {
  /** Fields to add to the context, beside those for routing. */
  readonly context?: kvrpcpb.IContext;
  /** Requests sent so far; from the second on, the context marks them as retries. */
  sent: number;
  /** Whether an attempt got no response: it may have been executed, or may still be. */
  isOpen: boolean;
}

/** The same object for all direct calls on a region, while its leader stays. */
export interface DirectRoute {
  readonly region: CachedRegion;
  readonly storeId: number;
  readonly address: string;
  /** An encoded kvrpcpb.Context. */
  readonly context: Uint8Array;
}

interface MadeContext {
  readonly peer: PeerInfo;
  readonly context: kvrpcpb.IContext;
  route?: DirectRoute;
}

/** Makes the body of each attempt just before it leaves; RELOAD ends the attempts. */
export type MakeBody<C extends CommandName> = () => Promise<RequestOf<C>> | RequestOf<C> | typeof RELOAD;

type Step = "again" | typeof RELOAD;

/** An attempt that was not served. */
interface Miss {
  readonly region: CachedRegion;
  readonly peer: PeerInfo;
  readonly address: string;
  readonly selector: ReplicaSelector;
  readonly probe: () => Probe;
  readonly op: Backoffer;
  /** Whether the call may continue although the outcome of this attempt is unknown. */
  readonly mayGoOn: boolean;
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
  readonly #contexts = new WeakMap<CachedRegion, MadeContext>();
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
        op.note(`store ${peer.storeId} is gone`);
        selector.giveUp(peer);
        continue;
      }
      const made = typeof given === "function" ? given() : given;
      if (made === RELOAD) return RELOAD;
      const body = made instanceof Promise ? await made : made;
      const context = this.#attempt(command, region, peer, attempts);
      const isNamed = isRawWrite(command) && stores.has(peer.storeId, "write-ids");
      const writeId = isNamed ? this.#writeIds.next() : undefined;
      const named = writeId === undefined ? { context, ...body } : { context, writeId, ...body };
      const needsLatch = hasForCas(command) && !stores.has(peer.storeId, "swap-order");
      const request = needsLatch ? { forCas: true, ...named } : named;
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
      const mayGoOn = writeId !== undefined || isRepeatable(command);
      const miss = { region, peer, address, selector, probe, op, mayGoOn };
      if (isOpen && writeId !== undefined) {
        const isApplied = await this.#close(command, { writeId, sentMs, reply }, miss);
        return isApplied ? (appliedAnswer(command, body) as ResponseOf<C>) : RELOAD;
      }
      if ((await this.#onMiss(reply, miss)) === RELOAD) return RELOAD;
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

  /** Returns where a direct call on a region would go; undefined if its known leader takes none. Hot path. */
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

  /** Whether the store of a route has a capability. */
  understands({ storeId }: DirectRoute, capability: "link-txn" | "lock-read"): boolean {
    return this.#deps.stores.has(storeId, capability);
  }

  /**
   * Makes a direct call once. `key` is one of its keys.
   * Throws if `op` is over, and never rejects. Hot path.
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

  /** The same for a caller that has checked `op`. It never throws: if `op` is over, the reply says so. */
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
    const patience = { timeoutMs, mostMs, signal: op.signal, hasMoved };
    return (rpc.direct as DirectPort).call(path, request, patience, address);
  }

  /** Returns the address of the store that has last served a region; undefined if that is gone. */
  async leaderAddress({ leader }: CachedRegion, op: Backoffer): Promise<string | undefined> {
    return leader && this.#deps.stores.resolve(leader.storeId, op);
  }

  /** See LeaderSearches.hasMoved(). */
  hasMoved(region: CachedRegion, address: string, probe: () => Probe): HasMoved {
    return this.#searches.hasMoved(region, address, probe);
  }

  async #onMiss(reply: SendReply, miss: Miss): Promise<Step> {
    try {
      return await (reply.ok ? this.#onRegionError(reply.value, miss) : this.#onSendFailure(reply.error, miss));
    } catch (error) {
      this.#onCallFailed(miss);
      throw error;
    }
  }

  /**
   * Has the leader close an attempt at a raw write, and returns whether that was applied. If not, the
   * write is to be sent again. Throws Undetermined if the leader's memory does not reach back to the attempt.
   */
  async #close(command: CommandName, attempt: OpenAttempt, miss: Miss): Promise<boolean> {
    const { op, probe } = miss;
    try {
      await this.#onMiss(attempt.reply, miss);
      const body = { closesWrite: attempt.writeId, ...probe().body };
      const answer = await this.sendTo(body.startKey, "RawScan", body, op);
      if (answer.writeApplied) return true;
      const ageMs = leaseTimeOf(this.#deps.time) - attempt.sentMs;
      if (isKnownLost(answer, ageMs, miss.region)) return false;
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
  #context(region: CachedRegion, peer: PeerInfo): MadeContext {
    const made = this.#contexts.get(region);
    if (made !== undefined && made.peer === peer) return made;
    const { clusterId, mode, stores } = this.#deps;
    // When the addresses of the followers are needed, PD may have been lost with the leader.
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
      requestSource: CLIENT_SOURCE,
      ...(this.#deps.isForBackups && { isForBackups: true }),
    };
    const fresh = { peer, context };
    this.#contexts.set(region, fresh);
    return fresh;
  }

  /**
   * A call with little time or budget ends before it has tried all peers, so it never reloads the region.
   * The old route stays until PD names a newer one, because PD may have failed too.
   */
  #onCallFailed({ probe, region }: Miss): void {
    const { locator, stores, time } = this.#deps;
    const nowMs = time.nowMs();
    region.failingSinceMs ??= nowMs;
    if (nowMs - region.failingSinceMs < FAILING_MAX_MS) return;
    region.failingSinceMs = nowMs;
    for (const { storeId } of region.peers) stores.refresh(storeId);
    // A response that makes no sense is reported to the call that next locates the key.
    locator.renew(region, probe().body.startKey).catch((error: unknown) => logAssertion(this.#deps.log, error));
  }

  async #onSendFailure(failure: SendFailure, miss: Miss): Promise<Step> {
    const { address, op, peer, region, selector } = miss;
    if (failure.kind === "tooLarge") throw op.error(FAILURES.entryTooLarge, failure.message);
    // Before check() throws Timeout: the time may have passed while waiting for this very peer.
    if (op.signal?.aborted !== true) selector.giveUp(peer);
    const text = `store ${peer.storeId} at ${address}: ${failure.message}`;
    // Also before check(): Timeout would hide that the request may have been executed.
    const isUnknown = failure.sent && !miss.mayGoOn;
    if (isUnknown && failure.kind === "timeout") throw op.error("RUTILE:Client:Undetermined", text);
    op.check();
    if (failure.kind === "tooMany") throw op.error("RUTILE:Client:TooManyPending", text);
    if (failure.kind === "protocol") throw op.error(failure.code ?? "RUTILE:Client:Protocol", text);
    if (isUnknown) throw op.error("RUTILE:Client:Undetermined", text);
    if (failure.isMoved === true) {
      // A request that has left may have been executed, so its repeat needs budget like any other.
      if (failure.sent) await op.wait("regionMiss", text);
      else op.note(text);
      return RELOAD;
    }
    if (region.peers.length > 1) this.#deps.stores.refresh(peer.storeId);
    else this.#deps.stores.forget(peer.storeId);
    return this.#awaitLeader("tikvRpc", text, miss);
  }

  async #awaitLeader(backoff: BackoffName, reason: string, miss: Miss): Promise<Step> {
    const { op, probe, region, selector } = miss;
    if (!this.#sharesSearch(region)) {
      await op.wait(backoff, reason);
      return "again";
    }
    const search = this.#searches.join(region, probe);
    await op.waitFor(backoff, reason, search.end.signal, SEARCH_WAIT_MS);
    if (search.address !== undefined) selector.restart();
    return search.region === region ? "again" : RELOAD;
  }

  async #onRegionError(response: AnyResponse, miss: Miss): Promise<Step> {
    const { address, op, peer, region, selector } = miss;
    const error = response.regionError as NonNullable<AnyResponse["regionError"]>;
    const words = regionErrorText(error);
    const text = `store ${peer.storeId}: ${words}`;
    // It is as if the response were lost.
    if (error.undeterminedResult !== null && miss.mayGoOn) {
      selector.giveUp(peer);
      return this.#awaitLeader("regionScheduling", text, miss);
    }
    const action = onRegionError(error);
    switch (action.do) {
      case "switchLeader":
        return this.#switchLeader(action.leader, miss);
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
        // Only a store that lags needs time.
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

  async #switchLeader(leader: metapb.Peer | null, miss: Miss): Promise<Step> {
    const { op, peer, region, selector } = miss;
    if (leader !== null) {
      op.note("not leader");
      if (selector.follow(peer, toSafeNumber(leader.id))) return "again";
      return this.#reload(region, op, "the leader is not a peer of the cached region");
    }
    selector.giveUp(peer);
    const reason = `store ${peer.storeId} does not know the leader`;
    return this.#awaitLeader("regionScheduling", reason, miss);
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
