/** Safe points and barriers of PD, for PdClient. Source: pd client gc_client.go. */

import { status } from "@grpc/grpc-js";
import { err, ok, utf8 } from "../base/index.js";
import { fromBigInt, fromSignedBigInt, methodInfo, type pdpb, toBigInt } from "../format/pb/index.js";
import type { PdReply } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";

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

/** Where the past of a cluster begins. PD of TiKV and of older versions answers 0n for both. */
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
  if (!reply.ok) return reply;
  const state = reply.value.gcState;
  if (state === null) return err({ kind: "refused", message: "PD answered no GC state" });
  return ok({
    txnSafePoint: toBigInt(state.txnSafePoint),
    gcSafePoint: toBigInt(state.gcSafePoint),
    barriers: state.gcBarriers.map(barrierOf),
  });
}

export async function getHistory(caller: PdCaller): Promise<PdReply<History>> {
  const body = { keyspaceScope: NULL_KEYSPACE, excludeGcBarriers: true };
  const reply = await caller.call(GET_GC_STATE, (header) => ({ header, ...body }));
  // An older PD of TiKV lacks the method.
  if (!reply.ok && reply.error.grpcStatus !== status.UNIMPLEMENTED) return reply;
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
  if (!reply.ok) return reply;
  const info = reply.value.newBarrierInfo;
  if (info === null) return err({ kind: "refused", message: "PD answered no barrier" });
  return ok(barrierOf(info));
}

/** Removes a barrier; returns it, undefined when there was none. */
export async function deleteGcBarrier(caller: PdCaller, id: string): Promise<PdReply<GcBarrier | undefined>> {
  const body = { keyspaceScope: NULL_KEYSPACE, barrierId: id };
  const reply = await caller.call(DELETE_GC_BARRIER, (header) => ({ header, ...body }));
  if (!reply.ok) return reply;
  const info = reply.value.deletedBarrierInfo;
  return ok(info === null ? undefined : barrierOf(info));
}

/**
 * Sets the safe point of a service, the older form of a barrier, which every PD knows; `ttlSeconds`
 * 0 removes it. Returns the least safe point of all services; if it is above `ts`, the request came
 * too late and set nothing.
 */
export async function updateServiceGcSafePoint(
  caller: PdCaller,
  id: string,
  ttlSeconds: number,
  ts: bigint,
): Promise<PdReply<bigint>> {
  const body = { serviceId: utf8(id), TTL: ttlSeconds, safePoint: fromBigInt(ts) };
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
