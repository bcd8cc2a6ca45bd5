/**
 * Walks every method of every service and every HTTP route: which ones a client with limited rights may
 * call, and that each field which can hold a key counts.
 */
import { readdirSync, readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8 } from "../../../../src/base/index.js";
import { keyFromRaw } from "../../../../src/format/codec/index.js";
import { methodsOf, pdpb, type ServiceName } from "../../../../src/format/pb/index.js";
import { clientBarrierId } from "../../../../src/format/region/index.js";
import { GC_BARRIERS_MAX, type GcState, setBarrier } from "../../../../src/pd/gc/index.js";
import { Authorizer } from "../../../../src/rpc/access/authorizer.js";
import { AccessRules } from "../../../../src/rpc/access/index.js";
import { httpNeed, needOf } from "../../../../src/rpc/access/needs.js";
import { onEverything } from "../../../../src/rpc/access/rules.js";
import { serviceNames } from "../../../support/pb.js";

const TIKV = "tikvpb.Tikv";
const rule = (name: string, allow: "read" | "write", tokenHash = "") =>
  ({ name, tokenHash, prefix: utf8("app/"), allow }) as const;
const rules = new AccessRules(
  [rule("reader", "read"), rule("writer", "write"), rule("", "read", "a"), rule("", "read", "b")],
  [],
);
const may = (name: string, service: string, method: string, request: object): boolean =>
  rules.refusal({ name, tokenHash: undefined }, needOf(service, method, request)) === undefined;
const words = (text: string): string[] => text.trim().split(/\s+/).sort();

/** All other methods need "admin" for all keys. Add one only after reading what its handler changes. */
const OPEN = {
  nothing: words("Health/Check Health/Watch"),
  membership: words(`
    Tikv/GetHealthFeedback Tikv/GetStoreSafeTS Tikv/IsAlive Cluster/MemberList
    Keyspace/LoadKeyspace Keyspace/LoadKeyspaceByID Keyspace/LookupKeyspace
    ResourceManager/GetResourceGroup ResourceManager/ListResourceGroups
    PD/BatchScanRegions PD/GetAllStores PD/GetClusterConfig PD/GetClusterInfo PD/GetExternalTimestamp
    PD/GetGCSafePoint PD/GetGCSafePointV2 PD/GetGCState PD/GetMembers PD/GetMinTS PD/GetPrevRegion
    PD/GetRegion PD/GetRegionByID PD/GetStore PD/IsBootstrapped PD/QueryRegion PD/ScanRegions PD/Tso
    PD/UpdateServiceGCSafePoint ChangeFeed/Watch Backups/Status`),
  read: words(`
    Tikv/Coprocessor Tikv/CoprocessorStream Tikv/KvBatchGet Tikv/KvBufferBatchGet
    Tikv/KvCheckTxnStatus Tikv/KvGet Tikv/KvScan Tikv/KvScanLock Tikv/MvccGetByKey Tikv/RawBatchGet
    Tikv/RawBatchScan Tikv/RawChecksum Tikv/RawGet Tikv/RawGetKeyTTL Tikv/RawScan
    ChangeData/EventFeed ChangeData/EventFeedV2`),
  write: words(`
    Tikv/KVPessimisticRollback Tikv/KvBatchRollback Tikv/KvCheckSecondaryLocks Tikv/KvCleanup
    Tikv/KvCommit Tikv/KvDeleteRange Tikv/KvFlush Tikv/KvPessimisticLock Tikv/KvPrewrite
    Tikv/KvResolveLock Tikv/KvTxnHeartBeat Tikv/RawBatchDelete Tikv/RawBatchPut
    Tikv/RawCompareAndSwap Tikv/RawDelete Tikv/RawDeleteRange Tikv/RawPut`),
};

test("of all methods of all services, only the listed ones need less than admin", () => {
  const found: Record<string, string[]> = {};
  for (const service of serviceNames()) {
    for (const [name, { request }] of Object.entries(methodsOf(service as ServiceName))) {
      const need = needOf(service, name, request.decode(EMPTY_BYTES) as object);
      const kind = typeof need === "string" ? need : need.right;
      if (kind === "admin") assert.equal(need, onEverything("admin"), name);
      else found[kind] = [...(found[kind] ?? []), `${service.split(".").at(-1)}/${name}`].sort();
    }
  }
  assert.equal(found, OPEN);
});

function table(name: string): string[][] {
  const path = new URL(`../../../../../../test/compat/wire/${name}.tsv`, import.meta.url);
  return readFileSync(path, "utf8")
    .split("\n")
    .map((line) => line.split("\t"));
}

const FIELDS = table("kvproto-fields");
/** Fields that hold no keys, and those that no store reads. */
const IGNORED = new Set(words("context value previous_value data error versioned_ranges table_shard_infos"));

/** Builds a message in which `keyAt` gives each field of bytes, at any depth. */
function filled(message: string, keyAt: (path: string) => Uint8Array, path = ""): object {
  const entries = FIELDS.filter(([owner, , name = ""]) => owner === message && !IGNORED.has(name)).flatMap(
    ([, , name = "", type = "", label]) => {
      const inner = type === "bytes" ? keyAt(path + name) : filled(type, keyAt, `${path}${name}.`);
      if (Object.keys(inner).length === 0) return [];
      const camel = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
      return [[camel, label === "repeated" ? [inner] : inner] as const];
    },
  );
  return Object.fromEntries(entries);
}

test("every field of bytes in a request to a store must lie inside the prefix", () => {
  const rpcs = table("kvproto-services");
  for (const [right, client] of [
    ["read", "reader"],
    ["write", "writer"],
  ] as const) {
    for (const method of OPEN[right].flatMap((name) => /^Tikv\/(.+)/.exec(name)?.[1] ?? [])) {
      const row = rpcs.find((cells) => cells.includes(TIKV) && cells.includes(method));
      const message = row?.find((cell) => cell.endsWith("Request")) ?? "";
      const paths: string[] = [];
      const inside = filled(message, (path) => {
        paths.push(path);
        return utf8("app/k");
      });
      assert.ok(paths.length > 0 && may(client, TIKV, method, inside), method);
      assert.is(may("reader", TIKV, method, inside), right === "read", method);
      for (const wrong of paths) {
        for (const key of ["a", "other"]) {
          const request = filled(message, (path) => utf8(path === wrong ? key : "app/k"));
          assert.not.ok(may(client, TIKV, method, request), `${method} with ${wrong} = ${key}`);
        }
      }
    }
  }
});

test("a client may ask for the history of raw keys, and for nothing else", () => {
  const asks = (...wanted: string[]) => may("reader", "rutilepb.Capabilities", "Agree", { wanted });
  assert.equal([asks("raw-feed"), asks("merge"), asks("raw-feed", "merge")], [true, false, false]);
  const loss = { wanted: ["raw-feed"], rawLossTs: 1 };
  assert.not.ok(may("reader", "rutilepb.Capabilities", "Agree", loss));
});

test("a subscription needs the right to read all keys that it is served", () => {
  const feed = (request: object): boolean => may("reader", "cdcpb.ChangeData", "EventFeed", request);
  const encoded = (key: string): Uint8Array => keyFromRaw(utf8(key));
  assert.ok(feed({ startKey: encoded("app/"), endKey: encoded("app0") }));
  assert.ok(feed({ deregister: {} }));
  assert.not.ok(feed({ startKey: encoded("app/"), endKey: encoded("b") }));
  assert.not.ok(feed({ startKey: encoded("app/"), endKey: encoded("") }));
  assert.not.ok(feed({ startKey: utf8("app/a"), endKey: utf8("app/b") }), "the whole region");
  const watch = (start: string, end: string): boolean => {
    const subscribe = { startKey: utf8(start), endKey: utf8(end) };
    return may("reader", "rutilepb.ChangeFeed", "Watch", { subscribe });
  };
  const ranges = [watch("app/", "app0"), watch("app/", ""), watch("", "app0"), watch("app/", "b")];
  assert.equal(ranges, [true, false, false, false]);
});

test("flags and column families that reach further need more", () => {
  const key = utf8("app/k");
  for (const flag of ["rollbackIfNotExist", "forceSyncCommit"]) {
    const request = { primaryKey: key, [flag]: true };
    const answers = ["reader", "writer"].map((name) => may(name, TIKV, "KvCheckTxnStatus", request));
    assert.equal(answers, [false, true], flag);
  }
  const puts = ["", "default", "lock", "write"].map((cf) => may("writer", TIKV, "RawPut", { key, cf }));
  assert.equal(puts, [true, true, false, false]);
});

test("of the etcd API's keys, a limited client reads only the saved safe point", () => {
  const path = "/tidb/store/gcworker/saved_safe_point";
  const asks = (method: string, key: string, end = "") =>
    may("reader", "etcdserverpb.KV", method, { key: utf8(key), rangeEnd: utf8(end) });
  assert.ok(asks("Range", path) && asks("Range", `/keyspaces/tidb/7${path}`));
  assert.not.ok(asks("Range", path, "\0") || asks("Range", `${path}x`) || asks("Range", `/x${path}`));
  assert.not.ok(asks("Put", path) || asks("DeleteRange", path) || asks("Txn", path));
});

test("every route of PD's HTTP API that is no GET needs admin, and every other all keys", async () => {
  const folder = new URL("../../../../src/pd/server/http/", import.meta.url);
  const files = readdirSync(folder).filter((name) => name.endsWith(".js"));
  const modules: object[] = await Promise.all(files.map((name) => import(`${folder.href}${name}`)));
  const routes = modules
    .flatMap((module) => Object.entries(module))
    .flatMap(([name, table]) => (name.endsWith("_ROUTES") ? Object.keys(table) : []));
  assert.ok(routes.length > 100);
  for (const [method = "", path = ""] of routes.map((route) => route.split(" "))) {
    const isOpen = ["ping", "health", "tolerance"].includes(path);
    const expected = isOpen ? "nothing" : onEverything(method === "GET" ? "read" : "admin");
    assert.equal(httpNeed(method, `/pd/api/v1/${path}`), expected, `${method} ${path}`);
  }
});

test("no two clients share a barrier, and together they leave room for others", () => {
  const ids = [
    { name: "reader", tokenHash: undefined },
    { name: "writer", tokenHash: undefined },
    { name: "reader", tokenHash: "a" },
    { name: "reader", tokenHash: "b" },
  ].map((subject) => {
    const request = pdpb.UpdateServiceGCSafePointRequest.create({ serviceId: utf8("x"), TTL: 60 });
    new Authorizer(rules, subject, undefined).authorize("pdpb.PD", "UpdateServiceGCSafePoint", request);
    return Buffer.from(request.serviceId).toString();
  });
  assert.equal(ids, ["x (of reader)", "x (of writer)", "x (of token 1)", "x (of token 2)"]);

  const set = (state: GcState, id: string) => setBarrier(state, { kind: "barriers", id, ts: 1n, ttl: 60n }, 0n);
  const empty = { gcSafePoint: 0n, txnSafePoint: 0n, barriers: [], globalBarriers: [] };
  const first = set(empty, "first");
  assert.ok(first.ok);
  const barriers = Array.from({ length: GC_BARRIERS_MAX - 1 }, () => first.value.barrier);
  const crowded = { ...empty, barriers };
  assert.equal([set(crowded, clientBarrierId("x", "reader")).ok, set(crowded, "backup").ok], [false, true]);
});

test.run();
