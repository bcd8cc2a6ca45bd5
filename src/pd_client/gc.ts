/**
 * Safe points and barriers of PD, for PdClient. Source: pd client gc_client.go.
 *
 * TiKV's PD 8.5 has only the older form of both: a barrier is the safe point of a service, and the txn safe point is
 * that of the service "gc_worker". Source: pd pkg/gc/safepoint.go.
 */

import { err, ok, utf8 } from "../base/index.js";
import { withDeadline } from "../base/timers/index.js";
import { fromBigInt, fromSignedBigInt, methodInfo, type pdpb, toBigInt } from "../format/pb/index.js";
import type { PdReply } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { isUnimplemented, unavailable } from "./failure.js";
import { askPdAt } from "./http.js";

const GET_GC_SAFE_POINT = methodInfo("pdpb.PD", "GetGCSafePoint");
const GET_GC_STATE = methodInfo("pdpb.PD", "GetGCState");
const SET_GC_BARRIER = methodInfo("pdpb.PD", "SetGCBarrier");
const DELETE_GC_BARRIER = methodInfo("pdpb.PD", "DeleteGCBarrier");
const UPDATE_SERVICE_GC_SAFE_POINT = methodInfo("pdpb.PD", "UpdateServiceGCSafePoint");
const ADVANCE_TXN_SAFE_POINT = methodInfo("pdpb.PD", "AdvanceTxnSafePoint");
const ADVANCE_GC_SAFE_POINT = methodInfo("pdpb.PD", "AdvanceGCSafePoint");

/** The keyspace of clusters without keyspaces. */
const NULL_KEYSPACE = { keyspaceId: 0xffff_ffff };
/** The TTL that stands for "never". */
const TTL_NEVER = (1n << 63n) - 1n;
const GC_WORKER = "gc_worker";

/** What keeps the txn safe point from passing `ts`. */
export interface GcBarrier {
  readonly id: string;
  readonly ts: bigint;
  /** Seconds left; undefined = for ever. */
  readonly ttlSeconds: bigint | undefined;
}

/** pdpb.GCState. */
export interface GcState {
  /** No snapshot below it may be read. */
  readonly txnSafePoint: bigint;
  /** Stores may delete the versions that a read at it cannot see. */
  readonly gcSafePoint: bigint;
  readonly barriers: readonly GcBarrier[];
}

/** Where the past of a cluster begins. TiKV's PD answers 0n for both. */
export interface History {
  /** When the cluster was bootstrapped; 0n if PD was rebuilt. */
  readonly createdTs: bigint;
  /** When the last restore into it ended; 0n if none is recorded. */
  readonly restoredTs: bigint;
}

export interface TxnSafePointAdvance {
  readonly old: bigint;
  readonly now: bigint;
  /** What held it back; empty when the target was reached. */
  readonly blocker: string;
}

function barrierOf(info: pdpb.GCBarrierInfo): GcBarrier {
  const ttl = toBigInt(info.ttlSeconds);
  return {
    id: info.barrierId,
    ts: toBigInt(info.barrierTs),
    ttlSeconds: ttl === TTL_NEVER ? undefined : ttl,
  };
}

/** Returns the GC safe point; 0n until one is set. */
export async function getGcSafePoint(caller: PdCaller): Promise<PdReply<bigint>> {
  const reply = await caller.call(GET_GC_SAFE_POINT, (header) => ({ header }));
  return reply.ok ? ok(toBigInt(reply.value.safePoint)) : reply;
}

/** Returns safe points and barriers. */
export async function getGcState(caller: PdCaller): Promise<PdReply<GcState>> {
  const reply = await caller.call(GET_GC_STATE, (header) => ({
    header,
    keyspaceScope: NULL_KEYSPACE,
  }));
  if (!reply.ok) return isUnimplemented(reply.error) ? stateOfServices(caller) : reply;
  const state = reply.value.gcState;
  if (state === null) return err({ kind: "refused", message: "PD answered no GC state" });
  return ok({
    txnSafePoint: toBigInt(state.txnSafePoint),
    gcSafePoint: toBigInt(state.gcSafePoint),
    barriers: state.gcBarriers.map(barrierOf),
  });
}

/** What GET gc/safepoint answers. Numbers from 2^53 on are strings. */
interface ServiceList {
  readonly gc_safe_point: number | string;
  readonly service_gc_safe_points: readonly {
    readonly service_id: string;
    readonly safe_point: number | string;
    /** Unix seconds. */
    readonly expired_at: number | string;
  }[];
}

async function stateOfServices(caller: PdCaller): Promise<PdReply<GcState>> {
  const leader = await caller.members.leader();
  if (!leader.ok) return leader;
  const { requestTimeoutMs, tls } = caller.options;
  const answer = await withDeadline(requestTimeoutMs, (signal) =>
    askPdAt(leader.value.address, tls, "gc/safepoint", { signal, isExact: true }),
  );
  if (!answer.ok) {
    const { reason, status = 500 } = answer.error;
    if (status < 500) return err({ kind: "refused", message: reason });
    caller.members.forget(leader.value);
    return err(unavailable(reason));
  }
  const list = answer.value as ServiceList;
  const nowSeconds = BigInt(Math.floor(Date.now() / 1000));
  const services = list.service_gc_safe_points.map(({ expired_at, safe_point, service_id: id }): GcBarrier => {
    const end = BigInt(expired_at);
    return { id, ts: BigInt(safe_point), ttlSeconds: end === TTL_NEVER ? undefined : end - nowSeconds };
  });
  const gcSafePoint = BigInt(list.gc_safe_point);
  const workerTs = services.find(({ id }) => id === GC_WORKER)?.ts ?? 0n;
  return ok({
    txnSafePoint: workerTs > gcSafePoint ? workerTs : gcSafePoint,
    gcSafePoint,
    // PD lists an expired one until its next update.
    barriers: services.filter(({ id, ttlSeconds = 0n }) => id !== GC_WORKER && ttlSeconds >= 0n),
  });
}

async function setService(caller: PdCaller, barrier: GcBarrier): Promise<PdReply<GcBarrier>> {
  const { id, ts, ttlSeconds = TTL_NEVER } = barrier;
  if (id === GC_WORKER) return err({ kind: "refused", message: `the barrier id ${id} is reserved; choose another` });
  // PD compares only with the other services, and a GC leader need not be one.
  const collected = await getGcSafePoint(caller);
  const reached = collected.ok && collected.value <= ts ? await updateService(caller, id, ttlSeconds, ts) : collected;
  if (!reached.ok) return reached;
  if (reached.value <= ts) return ok(barrier);
  return err({ kind: "refused", message: `a barrier at ${ts} comes too late: GC has reached ${reached.value}` });
}

async function deleteService(caller: PdCaller, id: string): Promise<PdReply<GcBarrier | undefined>> {
  const state = await stateOfServices(caller);
  if (!state.ok) return state;
  const barrier = state.value.barriers.find((each) => each.id === id);
  if (barrier === undefined) return ok(undefined);
  const removed = await updateService(caller, id, 0n, 0n);
  return removed.ok ? ok(barrier) : removed;
}

export async function getHistory(caller: PdCaller): Promise<PdReply<History>> {
  const body = { keyspaceScope: NULL_KEYSPACE, excludeGcBarriers: true };
  const reply = await caller.call(GET_GC_STATE, (header) => ({ header, ...body }));
  if (!reply.ok && !isUnimplemented(reply.error)) return reply;
  const state = reply.ok ? reply.value.gcState : null;
  return ok({
    createdTs: toBigInt(state?.createdTs ?? 0),
    restoredTs: toBigInt(state?.restoredTs ?? 0),
  });
}

/** Sets a barrier, or moves one; `ttlSeconds` undefined = for ever. */
export async function setGcBarrier(
  caller: PdCaller,
  id: string,
  ts: bigint,
  ttlSeconds: bigint | undefined,
): Promise<PdReply<GcBarrier>> {
  const body = {
    keyspaceScope: NULL_KEYSPACE,
    barrierId: id,
    barrierTs: fromBigInt(ts),
    ttlSeconds: fromSignedBigInt(ttlSeconds ?? TTL_NEVER),
  };
  const reply = await caller.call(SET_GC_BARRIER, (header) => ({ header, ...body }));
  if (!reply.ok) return isUnimplemented(reply.error) ? setService(caller, { id, ts, ttlSeconds }) : reply;
  const info = reply.value.newBarrierInfo;
  if (info === null) return err({ kind: "refused", message: "PD answered no barrier" });
  return ok(barrierOf(info));
}

/** Removes a barrier; returns it, undefined when there was none. */
export async function deleteGcBarrier(caller: PdCaller, id: string): Promise<PdReply<GcBarrier | undefined>> {
  const body = { keyspaceScope: NULL_KEYSPACE, barrierId: id };
  const reply = await caller.call(DELETE_GC_BARRIER, (header) => ({ header, ...body }));
  if (!reply.ok) return isUnimplemented(reply.error) ? deleteService(caller, id) : reply;
  const info = reply.value.deletedBarrierInfo;
  return ok(info === null ? undefined : barrierOf(info));
}

/**
 * Sets the safe point of a service, the older form of a barrier, which every PD knows; `ttlSeconds`
 * 0 removes it. Returns the least safe point of all services; if it is above `ts`, the request came
 * too late and set nothing.
 */
export async function updateService(
  caller: PdCaller,
  id: string,
  ttlSeconds: bigint | number,
  ts: bigint,
): Promise<PdReply<bigint>> {
  const body = {
    serviceId: utf8(id),
    TTL: typeof ttlSeconds === "bigint" ? fromSignedBigInt(ttlSeconds) : ttlSeconds,
    safePoint: fromBigInt(ts),
  };
  const reply = await caller.call(UPDATE_SERVICE_GC_SAFE_POINT, (header) => ({ header, ...body }));
  return reply.ok ? ok(toBigInt(reply.value.minSafePoint)) : reply;
}

/** Moves the txn safe point towards `target`. Only for a GC leader: PD's own leader stops then. */
export async function advanceTxnSafePoint(caller: PdCaller, target: bigint): Promise<PdReply<TxnSafePointAdvance>> {
  const body = { keyspaceScope: NULL_KEYSPACE, target: fromBigInt(target) };
  const reply = await caller.call(ADVANCE_TXN_SAFE_POINT, (header) => ({ header, ...body }));
  if (!reply.ok) return reply;
  const { blockerDescription, newTxnSafePoint, oldTxnSafePoint } = reply.value;
  const old = toBigInt(oldTxnSafePoint);
  return ok({ old, now: toBigInt(newTxnSafePoint), blocker: blockerDescription });
}

/** Moves the GC safe point to `target`, at most the txn safe point. Only for a GC leader. */
export async function advanceGcSafePoint(caller: PdCaller, target: bigint): Promise<PdReply<bigint>> {
  const body = { keyspaceScope: NULL_KEYSPACE, target: fromBigInt(target) };
  const reply = await caller.call(ADVANCE_GC_SAFE_POINT, (header) => ({ header, ...body }));
  return reply.ok ? ok(toBigInt(reply.value.newGcSafePoint)) : reply;
}
