/**
 * pdpb.PD: safe points and barriers. A keyspace without its own gets the answers of the null keyspace
 * (unified GC). Source: pd server/gc_service.go.
 */
import { status } from "@grpc/grpc-js";
import type { Result } from "../../../base/index.js";
import { LOGICAL_BITS, utf8, utf8Decode } from "../../../base/index.js";
import { fromBigInt, fromSignedBigInt, pdpb, toBigInt, type Wire64 } from "../../../format/pb/index.js";
import {
  type BarrierKind,
  type GcBarrier,
  isExpired,
  NULL_KEYSPACE_ID,
  TTL_NEVER,
  ttlSeconds,
} from "../../gc/index.js";
import { KEYSPACE_NOT_FOUND } from "../../keyspace/index.js";
import type { RaftCluster } from "../cluster.js";
import type { GcManager } from "../gc_manager.js";
import type { KeyspaceManager } from "../keyspace_manager.js";
import { bootstrapped } from "./guards.js";
import { errorHeader, okHeader, statusError } from "./header.js";
import type { Handlers } from "./unary.js";

interface Scope {
  readonly keyspaceId: number | null;
}

interface GcDeps {
  readonly cluster: RaftCluster;
  readonly gc: GcManager;
  readonly keyspaces: KeyspaceManager;
}

function idOf(scope: Scope | null): number {
  return scope?.keyspaceId ?? NULL_KEYSPACE_ID;
}

/** Returns why there is no GC state for a keyspace; undefined if there is. */
function unknownKeyspace(keyspaces: KeyspaceManager, scope: Scope | null): string | undefined {
  const id = idOf(scope);
  return id === NULL_KEYSPACE_ID || keyspaces.has(id) ? undefined : KEYSPACE_NOT_FOUND;
}

/** Returns why GC cannot be managed for a keyspace; undefined if it can. */
function unmanagedKeyspace({ gc, keyspaces }: GcDeps, scope: Scope | null): string | undefined {
  const id = idOf(scope);
  if (gc.scopeOf(id) === id) return undefined;
  return (
    unknownKeyspace(keyspaces, scope) ??
    `[PD:gc:ErrGCOnInvalidKeyspace]trying to manage GC on keyspace ${id}, where keyspace-level GC is not enabled`
  );
}

/** Returns the methods. */
export function gcHandlers(cluster: RaftCluster, gc: GcManager, keyspaces: KeyspaceManager): Handlers<"pdpb.PD"> {
  const deps = { cluster, gc, keyspaces };
  return {
    ...stateHandlers(deps),
    ...advanceHandlers(deps),
    ...barrierHandlers(deps),
    ...olderHandlers(deps),
  };
}

type HeaderOnly = { header: pdpb.IResponseHeader };

function refusal(cluster: RaftCluster, message: string): HeaderOnly {
  return { header: errorHeader(cluster.id, pdpb.ErrorType.UNKNOWN, message) };
}

function barrierToPb(barrier: GcBarrier, nowSeconds: bigint): pdpb.IGCBarrierInfo {
  return {
    barrierId: barrier.id,
    barrierTs: fromBigInt(barrier.ts),
    ttlSeconds: fromSignedBigInt(ttlSeconds(barrier, nowSeconds)),
  };
}

function aliveToPb(barriers: readonly GcBarrier[], gc: GcManager): pdpb.IGCBarrierInfo[] {
  const { nowSeconds } = gc;
  return barriers
    .filter((barrier) => !isExpired(barrier, nowSeconds))
    .map((barrier) => barrierToPb(barrier, nowSeconds));
}

/** `keyspaceId` is a keyspace with safe points of its own, or the null keyspace. */
async function stateToPb({ cluster, gc }: GcDeps, keyspaceId: number, withBarriers: boolean): Promise<pdpb.IGCState> {
  const state = await gc.state(keyspaceId);
  return {
    keyspaceScope: { keyspaceId },
    isKeyspaceLevelGc: keyspaceId !== NULL_KEYSPACE_ID,
    txnSafePoint: fromBigInt(state.txnSafePoint),
    gcSafePoint: fromBigInt(state.gcSafePoint),
    gcBarriers: withBarriers ? aliveToPb(state.barriers, gc) : [],
    createdTs: fromBigInt(BigInt(cluster.raftBootstrapTimeMs) << LOGICAL_BITS),
    restoredTs: fromBigInt(await gc.restoredTs()),
  };
}

function stateHandlers(deps: GcDeps): Handlers<"pdpb.PD"> {
  const { cluster, gc, keyspaces } = deps;
  const header = okHeader(cluster.id);
  return {
    GetGCState: bootstrapped(cluster, async (request: pdpb.GetGCStateRequest): Promise<pdpb.IGetGCStateResponse> => {
      const wrong = unknownKeyspace(keyspaces, request.keyspaceScope);
      if (wrong !== undefined) return refusal(cluster, wrong);
      const scope = gc.scopeOf(idOf(request.keyspaceScope));
      const gcState = await stateToPb(deps, scope, !request.excludeGcBarriers);
      if (!request.includeGlobalGcBarriers) return { header, gcState };
      const barriers = aliveToPb((await gc.state()).globalBarriers, gc);
      return { header, gcState, globalGcBarriers: { barriers } };
    }),
    GetAllKeyspacesGCStates: bootstrapped(
      cluster,
      async (request: pdpb.GetAllKeyspacesGCStatesRequest): Promise<pdpb.IGetAllKeyspacesGCStatesResponse> => {
        const enabled = (await keyspaces.list()).filter(({ state }) => state === "ENABLED");
        const gcStates = await Promise.all(
          [NULL_KEYSPACE_ID, ...enabled.map(({ id }) => id)].map((id) =>
            gc.scopeOf(id) === id
              ? stateToPb(deps, id, !request.excludeGcBarriers)
              : { keyspaceScope: { keyspaceId: id } },
          ),
        );
        const globalGcBarriers = request.excludeGlobalGcBarriers
          ? []
          : aliveToPb((await gc.state()).globalBarriers, gc);
        return { header, gcStates, globalGcBarriers };
      },
    ),
  };
}

function advanceHandlers(deps: GcDeps): Handlers<"pdpb.PD"> {
  const { cluster, gc } = deps;
  const header = okHeader(cluster.id);
  return {
    AdvanceTxnSafePoint: bootstrapped(
      cluster,
      async (request: pdpb.AdvanceTxnSafePointRequest): Promise<pdpb.IAdvanceTxnSafePointResponse> => {
        const wrong = unmanagedKeyspace(deps, request.keyspaceScope);
        if (wrong !== undefined) return refusal(cluster, wrong);
        const target = toBigInt(request.target);
        const id = idOf(request.keyspaceScope);
        const moved = await gc.advanceTxnSafePoint(target, "external", "AdvanceTxnSafePoint", id);
        if (!moved.ok) return refusal(cluster, moved.error);
        return {
          header,
          oldTxnSafePoint: fromBigInt(moved.value.old),
          newTxnSafePoint: fromBigInt(moved.value.now),
          blockerDescription: moved.value.blocker?.text ?? "",
        };
      },
    ),
    AdvanceGCSafePoint: bootstrapped(
      cluster,
      async (request: pdpb.AdvanceGCSafePointRequest): Promise<pdpb.IAdvanceGCSafePointResponse> => {
        const wrong = unmanagedKeyspace(deps, request.keyspaceScope);
        if (wrong !== undefined) return refusal(cluster, wrong);
        const target = toBigInt(request.target);
        const id = idOf(request.keyspaceScope);
        const moved = await gc.advanceGcSafePoint(target, "external", "AdvanceGCSafePoint", id);
        if (!moved.ok) return refusal(cluster, moved.error);
        const { now, old } = moved.value;
        return { header, oldGcSafePoint: fromBigInt(old), newGcSafePoint: fromBigInt(now) };
      },
    ),
  };
}

interface SetRequest {
  readonly barrierId: string;
  readonly barrierTs: Wire64;
  readonly ttlSeconds: Wire64;
}

function barrierHandlers({ cluster, gc, keyspaces }: GcDeps): Handlers<"pdpb.PD"> {
  const header = okHeader(cluster.id);
  const set = async (
    kind: BarrierKind,
    request: SetRequest,
    scope: Scope | null = null,
  ): Promise<pdpb.ISetGCBarrierResponse> => {
    const wrong = unknownKeyspace(keyspaces, scope);
    if (wrong !== undefined) return refusal(cluster, wrong);
    const { barrierId: id, barrierTs, ttlSeconds: ttl } = request;
    const wanted = { kind, id, ts: toBigInt(barrierTs), ttl: toBigInt(ttl) };
    const barrier = await gc.setBarrier(wanted, idOf(scope));
    if (!barrier.ok) return refusal(cluster, barrier.error);
    return { header, newBarrierInfo: barrierToPb(barrier.value, gc.nowSeconds) };
  };
  const remove = async (
    kind: BarrierKind,
    id: string,
    scope: Scope | null = null,
  ): Promise<pdpb.IDeleteGCBarrierResponse> => {
    const wrong = unknownKeyspace(keyspaces, scope);
    if (wrong !== undefined) return refusal(cluster, wrong);
    const barrier = await gc.deleteBarrier(kind, id, idOf(scope));
    if (!barrier.ok) return refusal(cluster, barrier.error);
    if (barrier.value === undefined) return { header };
    return { header, deletedBarrierInfo: barrierToPb(barrier.value, gc.nowSeconds) };
  };
  return {
    SetGCBarrier: bootstrapped(cluster, (request: pdpb.SetGCBarrierRequest) =>
      set("barriers", request, request.keyspaceScope),
    ),
    DeleteGCBarrier: bootstrapped(cluster, (request: pdpb.DeleteGCBarrierRequest) =>
      remove("barriers", request.barrierId, request.keyspaceScope),
    ),
    SetGlobalGCBarrier: bootstrapped(cluster, (request: pdpb.SetGlobalGCBarrierRequest) =>
      set("globalBarriers", request),
    ),
    DeleteGlobalGCBarrier: bootstrapped(cluster, (request: pdpb.DeleteGlobalGCBarrierRequest) =>
      remove("globalBarriers", request.barrierId),
    ),
  };
}

/** As in PD, a refusal by one of these methods fails the call, with status UNKNOWN. */
function unwrapped<T>(result: Result<T, string>): T {
  if (result.ok) return result.value;
  throw statusError(status.UNKNOWN, result.error);
}

function refuseKeyspace(wrong: string | undefined): void {
  if (wrong !== undefined) throw statusError(status.UNKNOWN, wrong);
}

function olderHandlers(deps: GcDeps): Handlers<"pdpb.PD"> {
  const { cluster, gc, keyspaces } = deps;
  const header = okHeader(cluster.id);
  const service = async (id: Uint8Array, ts: Wire64, ttl: Wire64, scope: Scope | null = null) => {
    const request = { serviceId: utf8Decode(id), ts: toBigInt(ts), ttl: toBigInt(ttl) };
    const least = unwrapped(await gc.updateServiceSafePoint(request, idOf(scope)));
    return {
      serviceId: utf8(least.serviceId),
      // The safe point in the answer never expires.
      ttl: fromSignedBigInt(TTL_NEVER - gc.nowSeconds),
      minSafePoint: fromBigInt(least.ts),
    };
  };
  return {
    // Stores delete by this answer, in all keyspaces.
    GetGCSafePoint: bootstrapped(cluster, async () => {
      return { header, safePoint: fromBigInt(await gc.collectable()) };
    }),
    UpdateGCSafePoint: bootstrapped(cluster, async ({ safePoint }: pdpb.UpdateGCSafePointRequest) => {
      const reached = await gc.updateGcSafePoint(toBigInt(safePoint));
      return { header, newSafePoint: fromBigInt(reached) };
    }),
    UpdateServiceGCSafePoint: bootstrapped(
      cluster,
      async ({ serviceId, TTL, safePoint }: pdpb.UpdateServiceGCSafePointRequest) => {
        const { ttl, ...least } = await service(serviceId, safePoint, TTL);
        return { header, ...least, TTL: ttl };
      },
    ),
    GetGCSafePointV2: bootstrapped(cluster, async (request: pdpb.GetGCSafePointV2Request) => {
      refuseKeyspace(unknownKeyspace(keyspaces, request));
      const { gcSafePoint } = await gc.state(idOf(request));
      return { header, safePoint: fromBigInt(gcSafePoint) };
    }),
    UpdateGCSafePointV2: bootstrapped(cluster, async (request: pdpb.UpdateGCSafePointV2Request) => {
      refuseKeyspace(unmanagedKeyspace(deps, request));
      const reached = await gc.updateGcSafePoint(toBigInt(request.safePoint), idOf(request));
      return { header, newSafePoint: fromBigInt(reached) };
    }),
    UpdateServiceSafePointV2: bootstrapped(cluster, async (request: pdpb.UpdateServiceSafePointV2Request) => {
      refuseKeyspace(unknownKeyspace(keyspaces, request));
      const { safePoint, serviceId, ttl } = request;
      return { header, ...(await service(serviceId, safePoint, ttl, request)) };
    }),
    GetAllGCSafePointV2: bootstrapped(cluster, async () => {
      const points = keyspaces.withOwnGc().map(async ({ id }) => {
        const { gcSafePoint } = await gc.state(id);
        return { keyspaceId: id, gcSafePoint: fromBigInt(gcSafePoint) };
      });
      return { header, gcSafePoints: await Promise.all(points) };
    }),
  };
}
