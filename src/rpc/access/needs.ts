/**
 * What each method needs, by its decoded request. The need follows from what the request can change or
 * show, not from what honest clients use it for. A method that is in no table needs "admin" for
 * everything, so a new method is closed by default. Some are left out on purpose: stores trust
 * BroadcastTxnStatus, and AcquireTokenBuckets uses up the tokens of any resource group.
 */
import { compareBytes, EMPTY_BYTES, type KeyRange } from "../../base/index.js";
import { toBigInt, type Wire64 } from "../../format/pb/index.js";
import { GC_WORKER_SERVICE_ID, GLOBAL_SERVICE_ID } from "../../format/region/index.js";
import { observedRange } from "./observed_range.js";
import { type KeyNeed, type Need, onEverything, single } from "./rules.js";

/** The fields of requests that decide a need. Those of a method that lacks one are empty. */
interface Fields {
  readonly context?: { readonly regionId: Wire64 } | null;
  readonly key?: Uint8Array;
  readonly primaryKey?: Uint8Array;
  readonly primaryLock?: Uint8Array;
  readonly startKey?: Uint8Array;
  readonly endKey?: Uint8Array;
  readonly rangeEnd?: Uint8Array;
  readonly reverse?: boolean;
  readonly keys?: readonly Uint8Array[];
  readonly secondaries?: readonly Uint8Array[];
  readonly pairs?: readonly { readonly key?: Uint8Array }[];
  readonly mutations?: readonly { readonly key?: Uint8Array }[];
  readonly ranges?: readonly {
    readonly startKey?: Uint8Array;
    readonly endKey?: Uint8Array;
    readonly start?: Uint8Array;
    readonly end?: Uint8Array;
  }[];
  readonly tasks?: readonly Fields[];
  readonly cf?: string;
  readonly closesWrite?: Uint8Array;
  readonly wanted?: readonly string[];
  readonly rawLossTs?: Wire64;
  readonly unloggedMs?: number;
  readonly serviceId?: Uint8Array;
  readonly rollbackIfNotExist?: boolean;
  readonly forceSyncCommit?: boolean;
  readonly deregister?: object | null;
  readonly subscribe?: Fields | null;
}

type KeysOf = (request: Fields) => readonly KeyRange[];
type NeedOf = (request: Fields) => Need;
type KeyNeedOf = (request: Fields) => KeyNeed;

/** Reverse scans name the higher bound first. Bounds in the wrong order both count. */
export function between(from: Uint8Array = EMPTY_BYTES, to: Uint8Array = EMPTY_BYTES, isReverse = false): KeyRange {
  const [low, high] = isReverse ? [to, from] : [from, to];
  return high.length > 0 && compareBytes(low, high) > 0 ? { start: high, end: low } : { start: low, end: high };
}

const key: KeysOf = (request) => [single(request.key)];
const keys: KeysOf = (request) => (request.keys ?? []).map((one) => single(one));
const primary: KeysOf = ({ primaryKey, primaryLock }) => [single(primaryKey ?? primaryLock)];
const pairs: KeysOf = (request) => (request.pairs ?? []).map((pair) => single(pair.key));
const range: KeysOf = ({ endKey, reverse, startKey }) => [between(startKey, endKey, reverse)];
const ranges: KeysOf = ({ ranges: given = [], reverse }) =>
  given.map((range) => between(range.startKey ?? range.start, range.endKey ?? range.end, reverse));
/** Of one region, and of others of the same store. */
const queried: KeysOf = (request) => [request, ...(request.tasks ?? [])].flatMap(ranges);
/** A request without keys covers all locks of a transaction in a region. */
const resolved: KeysOf = (request) => ((request.keys ?? []).length === 0 ? [between()] : keys(request));
/** Whoever meets one of these locks writes a rollback at the primary and the secondaries it names. */
const locked: KeysOf = (request) => [
  ...(request.mutations ?? []).map((change) => single(change.key)),
  ...primary(request),
  ...(request.secondaries ?? []).map((secondary) => single(secondary)),
];
/** Older clients do not name the primary in a commit. */
const committed: KeysOf = (request) =>
  (request.primaryKey?.length ?? 0) === 0 ? keys(request) : [...keys(request), ...primary(request)];

const reads =
  (keysOf: KeysOf): KeyNeedOf =>
  (request) => ({ right: "read", keys: keysOf(request) });
const writes =
  (keysOf: KeysOf): KeyNeedOf =>
  (request) => ({ right: "write", keys: keysOf(request) });
const ofLock =
  (needOf: KeyNeedOf): NeedOf =>
  (request) => ({ ...needOf(request), isOfLock: true });
/** The other column families hold the records of transactions: a pair there can be any lock. */
const writesRaw =
  (keysOf: KeysOf): NeedOf =>
  (request) =>
    ["", "default"].includes(request.cf ?? "") ? writes(keysOf)(request) : onEverything("write");

/**
 * Readers ask about the locks that they meet; authorizer.ts keeps them from ending a living transaction.
 * The first flag leaves a rollback where no lock is. The second rolls back the primary of an async
 * commit, which may have been acknowledged.
 */
const txnStatus: KeyNeedOf = (request) =>
  (request.rollbackIfNotExist || request.forceSyncCommit ? writes : reads)(primary)(request);

/** rutile/client learns the API version from a get of this key in no region, which reads nothing. */
const VERSION_PROBE = Buffer.from("r\0\0\0version?");
const rawGet: NeedOf = (request) =>
  VERSION_PROBE.equals(request.key ?? EMPTY_BYTES) && toBigInt(request.context?.regionId ?? 0) === 0n
    ? "membership"
    : reads(key)(request);

/** The bounds are encoded, and those that do not decode select the whole region. */
const eventFeed: NeedOf = ({ deregister, endKey = EMPTY_BYTES, startKey = EMPTY_BYTES }) => {
  const { start, end } = observedRange(startKey, endKey);
  return deregister ? "membership" : { right: "read", keys: [between(start, end)] };
};

/** Its other requests concern only the subscriptions that the stream has already. */
const watch: NeedOf = ({ subscribe }) => (subscribe ? reads(range)(subscribe) : "membership");

/** A watch of raw keys asks for their history, as its subscription does anyway. All else is for stores. */
const feedTerms: NeedOf = ({ rawLossTs = 0, unloggedMs = 0, wanted = [] }) =>
  wanted.length === 1 && wanted[0] === "raw-feed" && toBigInt(rawLossTs) === 0n && unloggedMs === 0
    ? "membership"
    : onEverything("admin");

/** One service moves the safe point, one holds it in all keyspaces; authorizer.ts confines the others. */
const serviceSafePoint: NeedOf = ({ serviceId = EMPTY_BYTES }) =>
  [GC_WORKER_SERVICE_ID, GLOBAL_SERVICE_ID].includes(Buffer.from(serviceId).toString())
    ? onEverything("admin")
    : "membership";

/** client-go reads the txn safe point here, and refuses all reads if it cannot for 100 s. */
const SAVED_SAFE_POINT = /^(\/keyspaces\/tidb\/\d+)?\/tidb\/store\/gcworker\/saved_safe_point$/;
const etcdRange: NeedOf = ({ key = EMPTY_BYTES, rangeEnd = EMPTY_BYTES }) =>
  rangeEnd.length === 0 && SAVED_SAFE_POINT.test(Buffer.from(key).toString("latin1"))
    ? "membership"
    : onEverything("admin");

/** These change nothing and show no data: where it is, what time it is, who the members are. */
function forMembers(methods: string): Record<string, NeedOf> {
  return Object.fromEntries(methods.split(/\s+/).map((name) => [name, () => "membership"]));
}

const SERVICES: Readonly<Record<string, Readonly<Record<string, NeedOf>>>> = {
  "tikvpb.Tikv": {
    ...forMembers("GetHealthFeedback IsAlive GetStoreSafeTS"),
    RawGet: rawGet,
    RawBatchGet: reads(keys),
    RawScan: (request) => (request.closesWrite?.length ? writes : reads)(range)(request),
    RawBatchScan: reads(ranges),
    RawGetKeyTTL: reads(key),
    RawChecksum: reads(ranges),
    KvGet: reads(key),
    KvBatchGet: reads(keys),
    KvBufferBatchGet: reads(keys),
    KvScan: reads(range),
    KvScanLock: reads(range),
    Coprocessor: reads(queried),
    CoprocessorStream: reads(queried),
    MvccGetByKey: reads(key),
    KvCheckTxnStatus: ofLock(txnStatus),
    RawPut: writesRaw(key),
    RawBatchPut: writesRaw(pairs),
    RawDelete: writesRaw(key),
    RawBatchDelete: writesRaw(keys),
    RawDeleteRange: writesRaw(range),
    RawCompareAndSwap: writesRaw(key),
    KvPrewrite: writes(locked),
    KvPessimisticLock: writes(locked),
    KvFlush: writes(locked),
    KVPessimisticRollback: writes(resolved),
    KvTxnHeartBeat: writes(primary),
    // It rolls back each key that is not prewritten.
    KvCheckSecondaryLocks: ofLock(writes(keys)),
    KvCommit: writes(committed),
    KvCleanup: ofLock(writes(key)),
    KvBatchRollback: writes(keys),
    KvResolveLock: ofLock(writes(resolved)),
    KvDeleteRange: writes(range),
  },
  "cdcpb.ChangeData": { EventFeed: eventFeed, EventFeedV2: eventFeed },
  "rutilepb.ChangeFeed": { Watch: watch },
  "rutilepb.Backups": forMembers("Status"),
  "rutilepb.Capabilities": { Agree: feedTerms },
  "pdpb.PD": {
    ...forMembers(`GetClusterInfo GetMembers Tso IsBootstrapped GetStore GetAllStores GetRegion
      GetPrevRegion GetRegionByID QueryRegion ScanRegions BatchScanRegions GetClusterConfig
      GetGCSafePoint GetGCSafePointV2 GetGCState GetMinTS GetExternalTimestamp`),
    UpdateServiceGCSafePoint: serviceSafePoint,
  },
  "keyspacepb.Keyspace": forMembers("LoadKeyspace LookupKeyspace LoadKeyspaceByID"),
  "resource_manager.ResourceManager": forMembers("ListResourceGroups GetResourceGroup"),
  "etcdserverpb.Cluster": forMembers("MemberList"),
  "etcdserverpb.KV": { Range: etcdRange },
};

const NEEDS: ReadonlyMap<string, ReadonlyMap<string, NeedOf>> = new Map(
  Object.entries(SERVICES).map(([name, methods]) => [name, new Map(Object.entries(methods))]),
);

/** Returns what a request to `service`'s `method` needs. */
export function needOf(service: string, method: string, request: object): Need {
  if (service === "grpc.health.v1.Health") return "nothing";
  return NEEDS.get(service)?.get(method)?.(request) ?? onEverything("admin");
}

/** Pages without keys, which monitoring reads. */
const OPEN_PAGES = new Set([
  "/metrics",
  "/status",
  "/live",
  "/ready",
  "/health",
  "/version",
  "/pd/api/v1/health",
  "/pd/api/v1/ping",
  "/pd/api/v1/tolerance",
  "/pd/api/v2/ready",
]);

/** Returns what an HTTP request needs: pages show keys of all users, and no GET changes anything. */
export function httpNeed(method: string, url: string): Need {
  const path = url.split("?", 1)[0] as string;
  const isRead = method === "GET" || method === "HEAD";
  if (isRead && OPEN_PAGES.has(path)) return "nothing";
  return onEverything(isRead ? "read" : "admin");
}
