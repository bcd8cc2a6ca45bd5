/**
 * GC's safe points and barriers: applies the rules of ../gc to requests and saves the result. Every
 * answer, also to a reader, waits until the state in it is on disk.
 *
 * It also knows what leads GC. PD's own leader (node/gc_leader.ts) runs until a client moves a
 * safe point, or tries to; then it stays off, also after restarts, until `setLeader` turns it on again.
 *
 * A keyspace may have safe points and barriers of its own; PD's leader never moves those. A store has one
 * safe point for all its keys, so it gets the least of all (`collectable`).
 */
import {
  assert,
  type Clock,
  equalBytes,
  type Logger,
  ok,
  type Result,
  rethrowAssertion,
  utf8,
  utf8Decode,
} from "../../base/index.js";
import { GC_WORKER_SERVICE_ID } from "../../format/region/index.js";
import {
  advanceGcSafePoint,
  advanceTxnSafePoint,
  afterCollected,
  type BarrierKind,
  type BarrierRequest,
  type Blocker,
  deleteBarrier,
  type GcBarrier,
  type GcState,
  type MinStartTs,
  NO_GC_STATE,
  NULL_KEYSPACE_ID,
  type ServiceSafePointRequest,
  setBarrier,
  updateGcSafePoint,
  updateServiceSafePoint,
} from "../gc/index.js";
import { isReadable } from "../keyspace/index.js";
import {
  type EtcdStore,
  externalGcLeaderChange,
  gcStateChanges,
  type Kv,
  type KvChange,
  loadExternalGcLeader,
  loadGcState,
  loadRestoredTs,
  restoredTsChange,
} from "../storage/index.js";
import type { KeyspaceManager } from "./keyspace_manager.js";
import type { KvWriter } from "./kv_writer.js";

/** Where older clients read the txn safe point. */
const SAVED_SAFE_POINT = "/tidb/store/gcworker/saved_safe_point";
/** Below this path each SQL node reports its oldest open transaction. */
const MIN_START_TS = "/tidb/server/minstartts";

/** Returns a key of the etcd API as the SQL nodes of a keyspace name it. */
function etcdKey(keyspaceId: number, path: string): Uint8Array {
  return utf8(keyspaceId === NULL_KEYSPACE_ID ? path : `/keyspaces/tidb/${keyspaceId}${path}`);
}

/** What moves a safe point: PD's own GC leader, or a client. */
export type GcCaller = "builtin" | "external";

export interface GcManagerDeps {
  readonly kv: Kv;
  readonly etcd: EtcdStore;
  readonly keyspaces: KeyspaceManager;
  readonly kvWriter: KvWriter;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface SafePointMove {
  readonly old: bigint;
  readonly now: bigint;
}

export interface TxnSafePointMove extends SafePointMove {
  readonly blocker: Blocker | undefined;
}

/**
 * Returns whether a request for `target` shows that its sender leads GC. So does one behind the safe
 * point: a leader whose users keep old versions for longer than PD did. 0 is how clients only ask.
 */
function leads(target: bigint, safePoint: bigint): boolean {
  return target !== 0n && target !== safePoint;
}

export class GcManager {
  private current: GcState;
  /** Of the keyspaces that have their own. Global barriers count as `current` has them. */
  private readonly own = new Map<number, GcState>();
  private external: boolean;
  private restored: bigint;

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    private readonly clusterId: bigint,
    private readonly deps: GcManagerDeps,
  ) {
    this.current = loadGcState(deps.kv, clusterId);
    this.external = loadExternalGcLeader(deps.kv, clusterId);
    this.restored = loadRestoredTs(deps.kv, clusterId);
    for (const { id } of deps.keyspaces.withOwnGc()) {
      this.own.set(id, loadGcState(deps.kv, clusterId, id));
    }
    deps.keyspaces.onOwnGc((id) => this.begin(id));
  }

  /** Returns the keyspace whose safe points hold for `keyspaceId`: itself, or the null keyspace. */
  scopeOf(keyspaceId: number): number {
    return this.own.has(keyspaceId) ? keyspaceId : NULL_KEYSPACE_ID;
  }

  /** The current state, which may not be on disk yet. For metrics. */
  get unsettled(): GcState {
    return this.current;
  }

  /** Whether a client leads GC instead of PD. */
  get isLedOutside(): boolean {
    return this.external;
  }

  /** Seconds since the Unix epoch, the unit in which barriers expire. */
  get nowSeconds(): bigint {
    return BigInt(Math.floor(this.deps.clock.nowMs() / 1000));
  }

  /** Returns the state that holds for a keyspace, once it is on disk. */
  async state(keyspaceId = NULL_KEYSPACE_ID): Promise<GcState> {
    const state = this.stateOf(keyspaceId);
    await this.deps.kvWriter.settled();
    return state;
  }

  /** Returns the timestamp up to which stores may delete old versions, once it is on disk. */
  async collectable(): Promise<bigint> {
    const least = this.leastGcSafePoint();
    await this.deps.kvWriter.settled();
    return least;
  }

  /** Returns when the last restore into the cluster ended, once that is on disk; 0n if none is recorded. */
  async restoredTs(): Promise<bigint> {
    const { restored } = this;
    await this.deps.kvWriter.settled();
    return restored;
  }

  /**
   * Records that the versions below `ts` are the work of a restore, and not the past of its keys. Clients refuse
   * them. It is no safe point: no barrier holds it back, and transactions that run go on.
   */
  async noteRestore(ts: bigint): Promise<void> {
    if (ts > this.restored) this.restored = ts;
    this.deps.logger.info("history begins with a restore", { ts: this.restored });
    await this.deps.kvWriter.save([restoredTsChange(this.clusterId, this.restored)]);
  }

  /** Moves the txn safe point towards `target`; see ../gc. */
  async advanceTxnSafePoint(
    target: bigint,
    caller: GcCaller,
    method: string,
    keyspaceId = NULL_KEYSPACE_ID,
  ): Promise<Result<TxnSafePointMove, string>> {
    const state = this.stateOf(keyspaceId);
    const old = state.txnSafePoint;
    const moved = advanceTxnSafePoint(state, target, this.minStartTs(keyspaceId), this.nowSeconds);
    if (leads(target, old)) this.noteMove(keyspaceId, caller, method);
    if (!moved.ok) return this.refused(method, moved);
    const { blocker, next } = moved.value;
    await this.become(keyspaceId, next, method);
    return ok({ old, now: next.txnSafePoint, blocker });
  }

  /** Moves the GC safe point to `target`; see ../gc. */
  async advanceGcSafePoint(
    target: bigint,
    caller: GcCaller,
    method: string,
    keyspaceId = NULL_KEYSPACE_ID,
  ): Promise<Result<SafePointMove, string>> {
    const state = this.stateOf(keyspaceId);
    const old = state.gcSafePoint;
    const moved = advanceGcSafePoint(state, target);
    if (leads(target, old)) this.noteMove(keyspaceId, caller, method);
    if (!moved.ok) return this.refused(method, moved);
    await this.become(keyspaceId, moved.value, method);
    return ok({ old, now: target });
  }

  /** The older way to move the GC safe point. Returns where it is now. */
  async updateGcSafePoint(target: bigint, keyspaceId = NULL_KEYSPACE_ID): Promise<bigint> {
    const method = "UpdateGCSafePoint";
    const state = this.stateOf(keyspaceId);
    if (leads(target, state.gcSafePoint)) this.noteMove(keyspaceId, "external", method);
    const next = updateGcSafePoint(state, target, this.minStartTs(keyspaceId), this.nowSeconds);
    await this.become(keyspaceId, next, method);
    return next.gcSafePoint;
  }

  /** Updates a service's safe point. Returns the least one, and which service's it is. */
  async updateServiceSafePoint(
    request: ServiceSafePointRequest,
    keyspaceId = NULL_KEYSPACE_ID,
  ): Promise<Result<{ serviceId: string; ts: bigint }, string>> {
    const method = "UpdateServiceGCSafePoint";
    const isLeader = request.serviceId === GC_WORKER_SERVICE_ID;
    const state = this.stateOf(keyspaceId);
    // Rounded up, so that a new barrier holds at least as long as requested. The leader's request
    // sets no barrier but drops expired ones: the exact time, so that none ends early.
    const nowSeconds = isLeader ? this.nowSeconds : this.nowSeconds + 1n;
    const updated = updateServiceSafePoint(state, request, this.minStartTs(keyspaceId), nowSeconds);
    if (isLeader && leads(request.ts, state.txnSafePoint)) this.noteMove(keyspaceId, "external", method);
    if (!updated.ok) return this.refused(method, updated);
    const { next, serviceId, ts } = updated.value;
    await this.become(keyspaceId, next, method);
    return ok({ serviceId, ts });
  }

  /** Sets a barrier, or moves one. */
  async setBarrier(request: BarrierRequest, keyspaceId = NULL_KEYSPACE_ID): Promise<Result<GcBarrier, string>> {
    // A global barrier must be in time for every keyspace.
    const scope = request.kind === "globalBarriers" ? this.furthestScope() : keyspaceId;
    // Rounded up, so that it holds at least as long as requested.
    const set = setBarrier(this.stateOf(scope), request, this.nowSeconds + 1n);
    if (!set.ok) return this.refused("SetGCBarrier", set);
    await this.become(scope, set.value.next, "SetGCBarrier");
    return ok(set.value.barrier);
  }

  /** Removes a barrier. Returns what was removed. */
  async deleteBarrier(
    kind: BarrierKind,
    id: string,
    keyspaceId = NULL_KEYSPACE_ID,
  ): Promise<Result<GcBarrier | undefined, string>> {
    const deleted = deleteBarrier(this.stateOf(keyspaceId), kind, id);
    if (!deleted.ok) return this.refused("DeleteGCBarrier", deleted);
    await this.become(keyspaceId, deleted.value.next, "DeleteGCBarrier");
    return ok(deleted.value.barrier);
  }

  /**
   * Sets what leads GC from now on: PD itself, or a client. `by` names the reason, in the log and
   * on disk.
   */
  async setLeader(leader: GcCaller, by: string): Promise<void> {
    this.noteCaller(leader, by, leader === "builtin");
    await this.deps.kvWriter.settled();
  }

  /**
   * Call it after a client has put a key over the etcd API. Older GC leaders write the txn safe
   * point only to a key: the safe point follows that key, forward only.
   */
  onEtcdPut(key: Uint8Array, value: Uint8Array): void {
    const path = utf8Decode(key);
    if (!path.endsWith(SAVED_SAFE_POINT)) return;
    const scopes = [NULL_KEYSPACE_ID, ...this.own.keys()];
    const scope = scopes.find((id) => equalBytes(key, etcdKey(id, SAVED_SAFE_POINT)));
    const text = utf8Decode(value);
    if (scope === undefined || !/^[0-9]{1,20}$/.test(text)) return;
    const target = BigInt.asUintN(64, BigInt(text));
    const state = this.stateOf(scope);
    if (!leads(target, state.txnSafePoint)) return;
    const method = "saved_safe_point";
    this.noteMove(scope, "external", method);
    const moved = advanceTxnSafePoint(state, target, this.minStartTs(scope), this.nowSeconds);
    // Not awaited here: the put itself, and every reader, waits for the disk.
    if (moved.ok) this.become(scope, moved.value.next, method, false).catch(rethrowAssertion);
  }

  /** Moves all safe points up to one that stores were given, and that an old copy of PD's data lacks. */
  catchUp(collected: bigint): void {
    if (collected <= this.leastGcSafePoint()) return;
    for (const scope of [NULL_KEYSPACE_ID, ...this.own.keys()]) {
      // `kvWriter` reports a failed write as fatal, and every answer waits for it.
      this.become(scope, afterCollected(this.stateOf(scope), collected), "marks").catch(rethrowAssertion);
    }
    assert(this.leastGcSafePoint() >= collected, "PD promises no versions that stores have deleted");
  }

  private stateOf(keyspaceId: number): GcState {
    const own = this.own.get(keyspaceId);
    return own === undefined ? this.current : { ...own, globalBarriers: this.current.globalBarriers };
  }

  private leastGcSafePoint(): bigint {
    let least = this.current.gcSafePoint;
    for (const { id } of this.deps.keyspaces.withOwnGc().filter(isReadable)) {
      const { gcSafePoint } = this.stateOf(id);
      if (gcSafePoint < least) least = gcSafePoint;
    }
    return least;
  }

  /** Returns the keyspace with the greatest txn safe point. */
  private furthestScope(): number {
    let furthest = NULL_KEYSPACE_ID;
    for (const [id, { txnSafePoint }] of this.own) {
      if (txnSafePoint > this.stateOf(furthest).txnSafePoint) furthest = id;
    }
    return furthest;
  }

  /** A new keyspace begins where stores have got to, so that their safe point never goes back. */
  private begin(keyspaceId: number): void {
    assert(!this.own.has(keyspaceId), "the safe points of a keyspace begin once");
    const ts = this.leastGcSafePoint();
    this.own.set(keyspaceId, NO_GC_STATE);
    const first = { ...this.stateOf(keyspaceId), gcSafePoint: ts, txnSafePoint: ts };
    // `kvWriter` reports a failed write as fatal, and the keyspace's own save waits for it.
    this.become(keyspaceId, first, "new keyspace").catch(rethrowAssertion);
  }

  private refused(method: string, refusal: { ok: false; error: string }) {
    this.deps.logger.warn("gc request refused", { method, reason: refusal.error });
    return refusal;
  }

  /**
   * Adopts the next state and saves its changes; `mirror` also updates the key that older clients
   * read.
   */
  private async become(keyspaceId: number, next: GcState, method: string, mirror = true): Promise<void> {
    const { etcd, logger, kvWriter } = this.deps;
    const scope = this.scopeOf(keyspaceId);
    const before = this.stateOf(scope);
    const { gcSafePoint, txnSafePoint } = next;
    const isForward = gcSafePoint >= before.gcSafePoint && txnSafePoint >= before.txnSafePoint;
    assert(isForward && gcSafePoint <= txnSafePoint, "safe points go forward, txn's ahead of GC's");
    const isShared = scope === NULL_KEYSPACE_ID;
    if (!isShared) this.own.set(scope, next);
    this.current = isShared ? next : { ...this.current, globalBarriers: next.globalBarriers };
    const changes: KvChange[] = gcStateChanges(this.clusterId, before, next, scope);
    const by = isShared ? { method } : { method, keyspace_id: scope };
    if (before.txnSafePoint !== next.txnSafePoint) {
      logger.info("txn safe point advanced", { ...by, ts: next.txnSafePoint });
      if (mirror) etcd.put(etcdKey(scope, SAVED_SAFE_POINT), utf8(next.txnSafePoint.toString()));
      changes.push(...etcd.commit());
    }
    if (before.gcSafePoint !== next.gcSafePoint) {
      logger.info("gc safe point advanced", { ...by, ts: next.gcSafePoint });
    }
    await kvWriter.save(changes);
  }

  /** Who moves the safe points of a single keyspace does not lead GC of the others. */
  private noteMove(keyspaceId: number, caller: GcCaller, method: string): void {
    if (!this.own.has(keyspaceId)) this.noteCaller(caller, method);
  }

  private noteCaller(caller: GcCaller, by: string, force = false): void {
    const external = caller === "external";
    // A call of PD's own leader does not mean that no client leads.
    if (external === this.external || (!external && !force)) return;
    this.external = external;
    const message = external ? "gc is led from outside, pd's own gc leader is off" : "pd leads gc";
    this.deps.logger.warn(message, { by });
    const change = externalGcLeaderChange(this.clusterId, external ? by : undefined);
    // `kvWriter` reports a failed write as fatal, and every answer waits for it.
    this.deps.kvWriter.save([change]).catch(rethrowAssertion);
  }

  private minStartTs(keyspaceId: number): MinStartTs | undefined {
    const scope = this.scopeOf(keyspaceId);
    const prefix = etcdKey(scope, `${MIN_START_TS}/`);
    let least: MinStartTs | undefined;
    for (const { key, value } of this.deps.etcd.range(prefix, etcdKey(scope, `${MIN_START_TS}0`))) {
      const text = utf8Decode(value);
      // An unreadable value may stand for any timestamp, so it keeps the safe point where it is.
      const ts = /^[0-9]{1,20}$/.test(text) ? BigInt(text) : 1n;
      const owner = utf8Decode(key.subarray(prefix.length));
      if (least === undefined || ts < least.ts) least = { owner, ts };
    }
    return least;
  }
}
