import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID, HOUR_MS, MINUTE_MS } from "../../../../src/base/index.js";
import type { PeerInfo } from "../../../../src/format/region/index.js";
import {
  buriedStore,
  checkBootstrap,
  checkMove,
  checkPutStore,
  mergeLabels,
  NODE_STATE,
  type Refusal,
  type Removal,
  registeredStore,
  removedStore,
  restoredStore,
  STORE_STATE,
  type StoreDescriptor,
  type StoreInfo,
  type StoreStatus,
  storeAfterHeartbeat,
  storeStateName,
} from "../../../../src/pd/core/index.js";

const NOW_MS = 1_700_000_000_000;

function store(id: number, address: string, more: Partial<StoreDescriptor> = {}): StoreDescriptor {
  return {
    id,
    address,
    state: STORE_STATE.up,
    labels: [],
    version: "8.5.0",
    peerAddress: "",
    statusAddress: "",
    gitHash: BUILD_ID,
    startTimestamp: 100n,
    deployPath: "",
    lastHeartbeat: 0n,
    physicallyDestroyed: false,
    nodeState: NODE_STATE.serving,
    ...more,
  };
}

function info(meta: StoreDescriptor): StoreInfo {
  return { meta, stats: undefined, instanceStartTime: 0, seenMs: 0 };
}

const REMOVED = { state: STORE_STATE.tombstone, nodeState: NODE_STATE.removed };
const STATS: StoreStatus = {
  capacity: 10n,
  available: 5n,
  usedSize: 1n,
  regionCount: 1,
  sendingSnapCount: 0,
  receivingSnapCount: 0,
  applyingSnapCount: 0,
  isBusy: false,
  slowScore: 1n,
  startTime: 100,
};

const REFUSED: readonly [string, StoreDescriptor, StoreDescriptor[], RegExp][] = [
  ["store id 0", store(0, "h:1"), [], /^invalid put store address:"h:1" version:"8.5.0"/],
  [
    "address of another",
    store(2, "h:1"),
    [store(1, "h:1")],
    /^duplicated store address: id:2 address:"h:1" .*, already registered by id:1 address:"h:1" /,
  ],
  [
    "peer address of another",
    store(2, "h:2", { peerAddress: "h:1" }),
    [store(1, "h:1")],
    /^duplicated store peer address: /,
  ],
  ["tombstone", store(1, "h:1"), [store(1, "h:1", REMOVED)], /^store is tombstone$/],
  ["bad version", store(1, "h:1", { version: "eight" }), [], /^invalid put store .*, error: invalid version "eight"$/],
];

for (const [name, next, known, text] of REFUSED) {
  test(`checkPutStore refuses: ${name}`, () => {
    assert.match(checkPutStore(next, known.map(info))?.message ?? "accepted", text);
  });
}

test("checkPutStore accepts: a new store, itself again, the address of a removed store", () => {
  assert.is(checkPutStore(store(1, "h:1"), []), undefined);
  assert.is(checkPutStore(store(1, "h:1"), [info(store(1, "h:1"))]), undefined);
  assert.is(checkPutStore(store(2, "h:1"), [info(store(1, "h:1", REMOVED))]), undefined);
  const destroyed = store(1, "h:1", { physicallyDestroyed: true });
  assert.is(checkPutStore(store(2, "h:1"), [info(destroyed)]), undefined);
  assert.is(checkPutStore(store(1, "h:1", { version: "v8.5.0-alpha+x" }), []), undefined);
});

test("the answer from the old address decides whether a store may move", () => {
  const [next, known] = [store(1, "h:2"), store(1, "h:1")];
  const refused = (answer: "same" | "other" | "gone" | "silent", recent: boolean): boolean =>
    checkMove(next, known, answer, recent) !== undefined;
  assert.ok(refused("same", true));
  assert.ok(refused("same", false), "alive though it did not report lately");
  assert.not.ok(refused("gone", true), "a restart right after the last heartbeat");
  assert.not.ok(refused("other", true), "its old port went to somebody else");
  assert.ok(refused("silent", true), "stopped or stalled");
  assert.not.ok(refused("silent", false));
  const text = checkMove(next, known, "same", true)?.message ?? "";
  assert.match(text, /^duplicated store id: store 1 is alive at h:1 and cannot also be at h:2; /);
});

test("registering again keeps what PD knows and takes what the store says", () => {
  const labels = [{ key: "zone", value: "a" }];
  const known: StoreInfo = {
    meta: store(1, "h:1", { state: 1, nodeState: 2, lastHeartbeat: 7n, labels }),
    stats: STATS,
    instanceStartTime: 100,
    seenMs: 5,
  };
  const host = { key: "host", value: "b" };
  const next = registeredStore(store(1, "h:2", { startTimestamp: 200n, labels: [host] }), known, 9);
  assert.is(next.seenMs, 9);
  assert.is(next.meta.address, "h:2");
  assert.is(next.meta.state, 1, "Offline stays Offline");
  assert.is(next.meta.nodeState, 2);
  assert.is(next.meta.lastHeartbeat, 7n);
  assert.is(next.meta.startTimestamp, 200n);
  assert.equal(next.meta.labels, [...labels, host]);
  assert.is(next.stats, STATS);
  assert.is(next.instanceStartTime, 0);
});

test("labels merge without regard to case; an empty value removes", () => {
  const known = [
    { key: "Zone", value: "a" },
    { key: "host", value: "b" },
  ];
  const given = [
    { key: "zone", value: "c" },
    { key: "host", value: "" },
  ];
  assert.equal(mergeLabels(known, given), [{ key: "Zone", value: "c" }]);
});

test("of two processes that report as one store the older is refused until it registers", () => {
  const first = storeAfterHeartbeat(1, info(store(1, "h:1")), STATS, NOW_MS, 7) as StoreInfo;
  assert.is(first.seenMs, 7);
  assert.is(first.meta.lastHeartbeat, BigInt(NOW_MS) * 1_000_000n);
  const newer = storeAfterHeartbeat(1, first, { ...STATS, startTime: 200 }, NOW_MS, 8) as StoreInfo;
  const older = storeAfterHeartbeat(1, newer, STATS, NOW_MS, 7);
  const text = "message" in older ? older.message : "taken";
  assert.match(text, /^duplicated store id: two processes .* 200 and 100/);
  const again = registeredStore(store(1, "h:1"), newer, 9);
  assert.ok("meta" in storeAfterHeartbeat(1, again, STATS, NOW_MS, 7), "registered anew");
});

test("heartbeats of unknown and removed stores", () => {
  const unknown = storeAfterHeartbeat(9, undefined, STATS, NOW_MS, 7);
  assert.is("message" in unknown && unknown.message, "store 9 not found");
  const refused = storeAfterHeartbeat(1, info(store(1, "h:1", REMOVED)), STATS, NOW_MS, 7);
  assert.is("message" in refused && refused.message, "store is tombstone");
});

test("states by silence: Up, Disconnected after 20 s, Down after max-store-down-time", () => {
  const at = (ageMs: number, state = 0, silentBeforeMs?: number): string => {
    const known = { ...info(store(1, "h:1", { state })), seenMs: HOUR_MS - ageMs };
    const record = silentBeforeMs === undefined ? known : { ...known, silentBeforeMs };
    return storeStateName(record, HOUR_MS, 30 * MINUTE_MS);
  };
  assert.is(at(20_000), "Up");
  assert.is(at(20_001), "Disconnected");
  assert.is(at(30 * MINUTE_MS), "Disconnected");
  assert.is(at(30 * MINUTE_MS + 1), "Down");
  assert.is(at(1000, 0, 15_000), "Up");
  assert.is(at(1000, 0, 19_001), "Disconnected", "PD started a second ago");
  assert.is(at(1000, 0, 30 * MINUTE_MS), "Down");
  assert.is(at(0, STORE_STATE.offline), "Offline");
  assert.is(at(0, STORE_STATE.tombstone), "Tombstone");
});

test("bootstrap requests are checked in PD's order with PD's texts", () => {
  const peer: PeerInfo = { id: 3, storeId: 1, role: 0 };
  const empty = new Uint8Array(0);
  const region = {
    id: 2,
    startKey: empty,
    endKey: empty,
    confVer: 1,
    version: 1,
    peers: [peer],
  };
  const first = store(1, "h:1");
  const check = (change: Partial<typeof region>): string | undefined =>
    checkBootstrap(first, { ...region, ...change }, 5n);
  const tail = "for bootstrap 5";
  assert.is(check({}), undefined);
  assert.is(checkBootstrap(undefined, region, 5n), `missing store meta ${tail}`);
  assert.is(checkBootstrap(store(0, "h:1"), region, 5n), "invalid zero store id");
  assert.match(`${checkBootstrap({ ...first, gitHash: "rutile-0.7.0+merge" }, region, 5n)}`, /before 0.8.0/);
  assert.is(checkBootstrap(first, undefined, 5n), `missing region meta ${tail}`);
  const range = `invalid first region key range, must all be empty ${tail}`;
  assert.is(check({ startKey: Uint8Array.of(1) }), range);
  assert.is(check({ id: 0 }), "invalid zero region id");
  assert.is(check({ peers: [] }), `invalid first region peer count 0, must be 1 ${tail}`);
  assert.is(check({ peers: [{ ...peer, storeId: 9 }] }), `invalid peer store id 9 != 1 ${tail}`);
  assert.is(check({ peers: [{ ...peer, id: 0 }] }), "invalid zero peer id");
});

const three = (): StoreInfo[] => [1, 2, 3].map((id) => info(store(id, `h:${id}`)));

/** The verdict of a cluster whose stores all have hosts of their own. */
const removed = (id: number, stores: readonly StoreInfo[], replicas: number, removal: Removal): StoreInfo | Refusal =>
  removedStore(id, stores, replicas, removal, () => stores.length > replicas);

test("a store leaves only while enough others are up, unless it is lost anyway", () => {
  const stores = three();
  const refused = removed(3, stores, 3, {});
  assert.match("message" in refused ? refused.message : "", /no extra up store/);
  const free = removed(3, stores, 2, {}) as StoreInfo;
  assert.is(free.meta.state, STORE_STATE.offline);
  assert.is(free.meta.nodeState, NODE_STATE.removing);
  assert.not.ok(free.meta.physicallyDestroyed);
  const lost = removed(3, stores, 3, { physicallyDestroyed: true });
  assert.ok("meta" in lost && lost.meta.physicallyDestroyed);
  assert.is((removed(9, stores, 1, {}) as Refusal).kind, "unknown");
  const gone = info(store(4, "h:4", REMOVED));
  assert.is((removed(4, [...stores, gone], 1, {}) as Refusal).kind, "tombstone");
});

test("a store that leaves comes back unless it is destroyed or gone", () => {
  const leaving = removed(3, three(), 2, {}) as StoreInfo;
  const back = restoredStore(3, leaving) as StoreInfo;
  assert.is(back.meta.state, STORE_STATE.up);
  assert.is(back.meta.nodeState, NODE_STATE.serving);
  const meta = { ...leaving.meta, physicallyDestroyed: true };
  assert.is((restoredStore(3, { ...leaving, meta }) as Refusal).kind, "conflict");
  assert.is((restoredStore(3, buriedStore(leaving)) as Refusal).kind, "tombstone");
  assert.is((restoredStore(3, undefined) as Refusal).kind, "unknown");
});

test.run();
