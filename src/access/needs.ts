/**
 * What each method needs, by its decoded request. A method that is in no table needs "admin" for
 * everything, so a new method is closed by default. BroadcastTxnStatus is left out on purpose: stores
 * trust it, so a false one could end transactions anywhere.
 */
import { EMPTY_BYTES } from "../base/index.js";
import { type KeyRange, type Need, onEverything } from "./rules.js";

/** Fields by which requests name keys. Those of a method that lacks one are empty. */
interface KeyFields {
  readonly key?: Uint8Array;
  readonly primaryKey?: Uint8Array;
  readonly primaryLock?: Uint8Array;
  readonly startKey?: Uint8Array;
  readonly endKey?: Uint8Array;
  readonly reverse?: boolean;
  readonly keys?: readonly Uint8Array[];
  readonly pairs?: readonly { readonly key?: Uint8Array }[];
  readonly mutations?: readonly { readonly key?: Uint8Array }[];
  readonly ranges?: readonly {
    readonly startKey?: Uint8Array;
    readonly endKey?: Uint8Array;
    readonly start?: Uint8Array;
    readonly end?: Uint8Array;
  }[];
  readonly tasks?: readonly KeyFields[];
  readonly serviceId?: Uint8Array;
  readonly rollbackIfNotExist?: boolean;
}

type KeysOf = (request: KeyFields) => readonly KeyRange[];

function mapOf<T>(table: Readonly<Record<string, T>>): ReadonlyMap<string, T> {
  return new Map(Object.entries(table));
}

/** A single key: the range up to its successor. */
function single(key: Uint8Array = EMPTY_BYTES): KeyRange {
  const end = new Uint8Array(key.length + 1);
  end.set(key);
  return [key, end];
}

/** Reverse scans name the higher bound first. */
function between(
  from: Uint8Array = EMPTY_BYTES,
  to: Uint8Array = EMPTY_BYTES,
  isReverse = false,
): KeyRange {
  return isReverse ? [to, from] : [from, to];
}

const key: KeysOf = (request) => [single(request.key)];
const keys: KeysOf = (request) => (request.keys ?? []).map(single);
const primary: KeysOf = ({ primaryKey, primaryLock }) => [single(primaryKey ?? primaryLock)];
const pairs: KeysOf = (request) => (request.pairs ?? []).map((pair) => single(pair.key));
const mutations: KeysOf = (request) =>
  (request.mutations ?? []).map((change) => single(change.key));
const range: KeysOf = ({ endKey, reverse, startKey }) => [between(startKey, endKey, reverse)];
const ranges: KeysOf = ({ ranges: given = [], reverse }) =>
  given.map((range) => between(range.startKey ?? range.start, range.endKey ?? range.end, reverse));
/** Of one region, and of others of the same store. */
const queried: KeysOf = (request) => [request, ...(request.tasks ?? [])].flatMap(ranges);
/** A request without keys covers all locks of a transaction in a region. */
const resolved: KeysOf = (request) =>
  (request.keys ?? []).length === 0 ? [between()] : keys(request);

const READ_TIKV: ReadonlyMap<string, KeysOf> = mapOf({
  RawGet: key,
  RawBatchGet: keys,
  RawScan: range,
  RawBatchScan: ranges,
  RawGetKeyTTL: key,
  RawChecksum: ranges,
  KvGet: key,
  KvBatchGet: keys,
  KvBufferBatchGet: keys,
  KvScan: range,
  KvScanLock: range,
  // Readers ask these about the locks that they meet.
  KvCheckTxnStatus: primary,
  KvCheckSecondaryLocks: keys,
  Coprocessor: queried,
  CoprocessorStream: queried,
  MvccGetByKey: key,
});

const WRITE_TIKV: ReadonlyMap<string, KeysOf> = mapOf({
  RawPut: key,
  RawBatchPut: pairs,
  RawDelete: key,
  RawBatchDelete: keys,
  RawDeleteRange: range,
  RawCompareAndSwap: key,
  KvPrewrite: mutations,
  KvPessimisticLock: mutations,
  KVPessimisticRollback: resolved,
  KvTxnHeartBeat: primary,
  KvCommit: keys,
  KvCleanup: key,
  KvBatchRollback: keys,
  KvResolveLock: resolved,
  KvDeleteRange: range,
  KvFlush: mutations,
});

/** Where data is, what time it is, and what the cluster looks like. */
const MEMBERSHIP: ReadonlyMap<string, readonly string[]> = mapOf({
  "tikvpb.Tikv": ["GetHealthFeedback", "IsAlive", "GetStoreSafeTS"],
  "pdpb.PD": [
    ..."GetClusterInfo GetMembers Tso IsBootstrapped GetStore GetAllStores GetRegion".split(" "),
    ..."GetPrevRegion GetRegionByID QueryRegion ScanRegions BatchScanRegions".split(" "),
    ..."GetClusterConfig GetGCSafePoint GetGCState GetMinTS GetExternalTimestamp".split(" "),
  ],
  "keyspacepb.Keyspace": ["LoadKeyspace", "LookupKeyspace", "LoadKeyspaceByID"],
  "resource_manager.ResourceManager": [
    "ListResourceGroups",
    "GetResourceGroup",
    "AcquireTokenBuckets",
  ],
});

/** The service whose safe point decides what is deleted; others only hold it back. */
const GC_SERVICE = "gc_worker";

/** Returns what a request to `service`'s `method` needs. */
export function needOf(service: string, method: string, request: object): Need {
  if (service === "grpc.health.v1.Health") return "nothing";
  if (service === "tikvpb.Tikv") {
    const [reads, writes] = [READ_TIKV.get(method), WRITE_TIKV.get(method)];
    if (reads !== undefined) {
      // With this field the answer may leave a record that keeps a transaction from being written.
      const right = (request as KeyFields).rollbackIfNotExist === true ? "write" : "read";
      return { right, keys: reads(request) };
    }
    if (writes !== undefined) return { right: "write", keys: writes(request) };
  }
  if (service === "pdpb.PD" && method === "UpdateServiceGCSafePoint") {
    const id = Buffer.from((request as KeyFields).serviceId ?? EMPTY_BYTES).toString();
    return id === GC_SERVICE ? onEverything("admin") : "membership";
  }
  return MEMBERSHIP.get(service)?.includes(method) ? "membership" : onEverything("admin");
}

/** Pages without keys, which monitoring reads. */
const OPEN_PAGES = new Set(["/metrics", "/status", "/pd/api/v1/health", "/pd/api/v1/ping"]);

/** Returns what an HTTP request needs: pages show keys of all users. */
export function httpNeed(method: string, url: string): Need {
  const path = url.split("?", 1)[0] as string;
  const isRead = method === "GET" || method === "HEAD";
  if (isRead && OPEN_PAGES.has(path)) return "nothing";
  return onEverything(isRead ? "read" : "admin");
}
