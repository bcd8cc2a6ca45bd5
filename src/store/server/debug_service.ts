/**
 * debugpb.Debug: the methods by which an operator reads or compacts a store. Those that change its
 * data are UNIMPLEMENTED. Not hot. Source: tikv src/server/service/debug.rs.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type handleUnaryCall,
  type ServerWritableStream,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { compareBytes, errorMessage, type KeyRange, type Logger, logAssertion, toHex } from "../../base/index.js";
import { CF_NAMES, cfKey, cfUpperBound } from "../../engine/index.js";
import { DATA_MAX_KEY, DATA_MIN_KEY, dataRange, isDataKey, raftLogKey } from "../../format/codec/index.js";
import {
  debugpb,
  eraftpb,
  fromBigInt,
  raft_serverpb,
  toBigInt,
  toSafeNumber,
  type Wire64,
} from "../../format/pb/index.js";
import { pacedWrite } from "../../rpc/net/index.js";
import { DATA_CFS } from "../raftstore/index.js";
import type { Properties, Storage, StoreDebug } from "../storage/index.js";
import { type GrpcStatus, internal } from "./grpc_status.js";
import { mvccInfoToProto } from "./txn/mvcc_info.js";

class DebugRefusal extends Error implements GrpcStatus {
  constructor(
    readonly code: status,
    readonly details: string,
  ) {
    super(details);
  }
}

/** The answer names the cause, such as a damaged record. */
function statusOf(error: unknown): GrpcStatus {
  return error instanceof DebugRefusal ? error : internal(errorMessage(error));
}

/** `abort` fires when the client goes away. */
function unary<Q, R>(
  logger: Logger,
  answer: (request: Q, abort: AbortController) => R | Promise<R>,
): handleUnaryCall<Q, R> {
  return async (call, respond) => {
    const abort = new AbortController();
    call.once("cancelled", () => abort.abort());
    try {
      respond(null, await answer(call.request, abort));
    } catch (error) {
      logAssertion(logger, error);
      respond(statusOf(error));
    }
  };
}

function found<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new DebugRefusal(status.NOT_FOUND, `Not Found "${what}"`);
  return value;
}

function cfOf<C extends string>(name: string, known: readonly C[]): C {
  const cf = known.find((other) => other === name);
  if (cf !== undefined) return cf;
  throw new DebugRefusal(
    status.INVALID_ARGUMENT,
    `invalid cf ${JSON.stringify(name.slice(0, 40))}: expected ${known.join(", ")}`,
  );
}

function ordered(range: KeyRange): KeyRange {
  if (compareBytes(range.start, range.end) <= 0) return range;
  throw new DebugRefusal(status.INVALID_ARGUMENT, "the start of the range is after its end");
}

/** Returns 0, which no region has, for an id that does not fit. */
function regionIdOf(id: Wire64): number {
  return toSafeNumber(id) ?? 0;
}

function regionInfo(storage: Storage, id: number): debugpb.IRegionInfoResponse | undefined {
  if (id === 0) return undefined;
  const records = storage.debug.regionRecords(id);
  if (records === undefined) return undefined;
  const { raftState, applyState, regionState } = records;
  const raftLocalState = raftState === undefined ? null : raft_serverpb.RaftLocalState.decode(raftState);
  const raftApplyState = applyState === undefined ? null : raft_serverpb.RaftApplyState.decode(applyState);
  const hardState = raftLocalState?.hardState;
  // The hard state is written only together with entries. A newer commit index is in the apply
  // state.
  if (hardState && raftApplyState) {
    const { commitIndex } = raftApplyState;
    if (toBigInt(commitIndex) > toBigInt(hardState.commit)) hardState.commit = commitIndex;
  }
  return {
    raftLocalState,
    raftApplyState,
    regionLocalState: regionState === undefined ? null : raft_serverpb.RegionLocalState.decode(regionState),
  };
}

type MvccStream = ServerWritableStream<debugpb.ScanMvccRequest, debugpb.IScanMvccResponse>;

/** Each page has a snapshot of its own, so a client that does not read holds none. */
async function scanMvcc(debug: StoreDebug, stream: MvccStream): Promise<void> {
  const { fromKey, limit, toKey } = stream.request;
  const end = toKey.length === 0 ? DATA_MAX_KEY : toKey;
  let start: Uint8Array | undefined = fromKey.length === 0 ? DATA_MIN_KEY : fromKey;
  if (!isDataKey(start)) throw new DebugRefusal(status.INVALID_ARGUMENT, 'from_key must begin with "z"');
  let left = toSafeNumber(limit) || Number.POSITIVE_INFINITY;
  while (start !== undefined && !stream.cancelled) {
    const { next, rows } = debug.mvccPage(ordered({ start, end }));
    for (const { info, key } of rows) {
      await pacedWrite(stream, { key, info: mvccInfoToProto(info) });
      if (--left === 0 || stream.cancelled) return;
    }
    start = next;
    await nextTurn();
  }
}

function propertyHandlers({ consistency, debug }: Storage, logger: Logger): UntypedServiceImplementation {
  const admit = (): void => {
    if (debug.isBusy)
      throw new DebugRefusal(status.RESOURCE_EXHAUSTED, "too many ranges are being read: try again later");
  };
  const ofRegion = async (id: Wire64, abort: AbortController): Promise<Properties> => {
    admit();
    return found(await debug.regionProperties(regionIdOf(id), abort), `data of region ${toBigInt(id)}`);
  };
  return {
    RegionSize: unary(
      logger,
      async ({ cfs, regionId }: debugpb.RegionSizeRequest, abort): Promise<debugpb.IRegionSizeResponse> => {
        const asked = cfs.map((name) => cfOf(name, DATA_CFS));
        const properties = await ofRegion(regionId, abort);
        return { entries: asked.map((cf) => ({ cf, size: Number(properties[`${cf}cf.size`]) })) };
      },
    ),
    GetRegionProperties: unary(
      logger,
      async (
        { regionId }: debugpb.GetRegionPropertiesRequest,
        abort,
      ): Promise<debugpb.IGetRegionPropertiesResponse> => {
        const current = await ofRegion(regionId, abort);
        const sum = await consistency.sumOf(regionIdOf(regionId));
        const checked = sum && {
          "check.index": sum.index,
          "check.safe_point": sum.safePoint,
          "check.checksum": sum.checksum,
        };
        const properties = { ...current, ...checked };
        return {
          props: Object.entries(properties).map(([name, value]) => ({ name, value: `${value}` })),
        };
      },
    ),
    GetRangeProperties: unary(
      logger,
      async (
        { endKey, startKey }: debugpb.GetRangePropertiesRequest,
        abort,
      ): Promise<debugpb.IGetRangePropertiesResponse> => {
        admit();
        const all = await debug.rangeProperties(ordered(dataRange(startKey, endKey)), abort);
        return {
          properties: Object.entries(all).map(([key, value]) => ({ key, value: `${value}` })),
        };
      },
    ),
  };
}

const COMPACTION_STATUS = {
  running: status.ALREADY_EXISTS,
  noRoom: status.RESOURCE_EXHAUSTED,
  stopped: status.ABORTED,
} as const;

async function compact(
  storage: Storage,
  { bottommostLevelCompaction, cf, db, fromKey, toKey }: debugpb.CompactRequest,
  signal: AbortSignal,
): Promise<debugpb.ICompactResponse> {
  const name = db === debugpb.DB.RAFT ? "raft" : cfOf(cf, CF_NAMES);
  const { start, end } = ordered({ start: cfKey(name, fromKey), end: cfUpperBound(name, toKey) });
  const rewrite = bottommostLevelCompaction === debugpb.BottommostLevelCompaction.Force;
  if (name === "default" || name === "write") await storage.collect(name, { start: fromKey, end: toKey });
  const result = await storage.compaction.run({ first: start, last: end }, rewrite, signal);
  if (result.ok) return {};
  throw new DebugRefusal(COMPACTION_STATUS[result.error.kind], result.error.message);
}

/** Returns grpc-js handlers by method name. */
export function debugHandlers(storage: Storage, logger: Logger): UntypedServiceImplementation {
  const { debug } = storage;
  return {
    ...propertyHandlers(storage, logger),
    CheckRegionConsistency: unary(logger, ({ regionId }: debugpb.RegionConsistencyCheckRequest) => {
      if (storage.consistency.begin(regionIdOf(regionId))) return {};
      throw new DebugRefusal(
        status.FAILED_PRECONDITION,
        `the leader of region ${toBigInt(regionId)} is not on this store: ask the leader's store`,
      );
    }),
    Compact: unary(logger, (request: debugpb.CompactRequest, { signal }) => compact(storage, request, signal)),
    Get: unary(logger, ({ cf, db, key }: debugpb.GetRequest): debugpb.IGetResponse => {
      const value = debug.get(db === debugpb.DB.RAFT ? "raft" : cfOf(cf, CF_NAMES), key);
      return { value: found(value, `value for key ${toHex(key.subarray(0, 256))}`) };
    }),
    RaftLog: unary(logger, ({ logIndex, regionId }: debugpb.RaftLogRequest): debugpb.IRaftLogResponse => {
      const index = toBigInt(logIndex);
      const bytes = debug.get("raft", raftLogKey(regionIdOf(regionId), index));
      const what = `raft log for region ${toBigInt(regionId)} at index ${index}`;
      return { entry: eraftpb.Entry.decode(found(bytes, what)) };
    }),
    RegionInfo: unary(logger, ({ regionId }: debugpb.RegionInfoRequest) =>
      found(regionInfo(storage, regionIdOf(regionId)), `info for region ${toBigInt(regionId)}`),
    ),
    ScanMvcc: (stream: MvccStream): void => {
      scanMvcc(debug, stream).then(
        () => stream.end(),
        (error: unknown) => {
          logAssertion(logger, error);
          stream.emit("error", statusOf(error));
        },
      );
    },
    GetStoreInfo: unary(
      logger,
      (): debugpb.IGetStoreInfoResponse => ({
        storeId: storage.storeId,
        apiVersion: storage.batch.apiVersion,
      }),
    ),
    GetClusterInfo: unary(
      logger,
      (): debugpb.IGetClusterInfoResponse => ({ clusterId: fromBigInt(storage.clusterId) }),
    ),
    GetAllRegionsInStore: unary(logger, (): debugpb.IGetAllRegionsInStoreResponse => ({ regions: debug.regionIds() })),
  };
}
