/** Region errors: every row with TiKV's text, and the order when several are wrong at once. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8 } from "../../../../../src/base/index.js";
import type { Region } from "../../../../../src/format/region/index.js";
import {
  checkKeysInRegion,
  checkRequest,
  type PeerView,
  type RequestHeader,
} from "../../../../../src/store/raftstore/index.js";

const STORE = 1;
const REGION: Region = {
  id: 2,
  startKey: utf8("b"),
  endKey: utf8("d"),
  confVer: 3,
  version: 4,
  peers: [{ id: 5, storeId: STORE, role: 0 }],
};
const PEER: PeerView = {
  region: REGION,
  peerId: 5,
  term: 8n,
  isLeader: true,
  leader: { id: 5, storeId: STORE, role: 0 },
};
const GOOD: RequestHeader = {
  regionId: 2,
  confVer: 3,
  version: 4,
  peerId: 5,
  storeId: STORE,
  term: 8n,
};

function check(header: Partial<RequestHeader>, peer: Partial<PeerView> = {}): unknown {
  const found = checkRequest({ ...GOOD, ...header }, STORE, (id) =>
    id === REGION.id ? { ...PEER, ...peer } : undefined,
  );
  return found.ok ? "ok" : found.error;
}

test("a right context passes; conf_ver is not compared for data requests", () => {
  assert.is(check({}), "ok");
  assert.is(check({ confVer: 9 }), "ok");
});

test("term: absent and one behind pass, two behind is stale, ahead passes", () => {
  assert.is(check({ term: 0n }), "ok");
  assert.is(check({ term: 7n }), "ok");
  assert.is(check({ term: 9n }), "ok");
  assert.equal(check({ term: 6n }), { kind: "staleCommand", message: "stale command" });
});

test("StoreNotMatch", () => {
  assert.equal(check({ storeId: 9 }), {
    kind: "storeNotMatch",
    message: "to store id 9, mine 1",
    requestStoreId: 9,
    actualStoreId: 1,
  });
});

test("RegionNotFound", () => {
  assert.equal(check({ regionId: 0 }), {
    kind: "regionNotFound",
    message: "region 0 not found",
    regionId: 0,
  });
});

test("MismatchPeerId", () => {
  assert.equal(check({ peerId: 0 }), {
    kind: "mismatchPeerId",
    message: "mismatch peer id 0 != 5",
    requestPeerId: 0,
    storePeerId: 5,
  });
});

test("NotLeader with and without a hint", () => {
  const leader = { id: 6, storeId: 7, role: 0 as const };
  assert.equal(check({}, { isLeader: false, leader }), {
    kind: "notLeader",
    message: "peer is not leader for region 2, leader may Some(id: 6 store_id: 7)",
    regionId: 2,
    leader,
  });
  assert.equal(check({}, { isLeader: false, leader: undefined }), {
    kind: "notLeader",
    message: "peer is not leader for region 2, leader may None",
    regionId: 2,
  });
});

test("EpochNotMatch for an older and for a newer version, with the current region", () => {
  for (const version of [3, 5]) {
    assert.equal(check({ version }), {
      kind: "epochNotMatch",
      message:
        "EpochNotMatch current epoch of region 2 is conf_ver: 3 version: 4, " +
        `but you sent conf_ver: 3 version: ${version}`,
      currentRegions: [REGION],
    });
  }
  const missing = check({ version: 0, confVer: 0 }) as { message: string };
  assert.match(missing.message, /but you sent $/);
});

test("order: with any set of faults, the first in TiKV's order is answered", () => {
  const faults = [
    { kind: "storeNotMatch", header: { storeId: 9 }, peer: {} },
    { kind: "regionNotFound", header: { regionId: 9 }, peer: {} },
    { kind: "mismatchPeerId", header: { peerId: 9 }, peer: {} },
    { kind: "notLeader", header: {}, peer: { isLeader: false } },
    { kind: "staleCommand", header: { term: 1n }, peer: {} },
    { kind: "epochNotMatch", header: { version: 9 }, peer: {} },
  ];
  for (let set = 1; set < 1 << faults.length; set++) {
    const chosen = faults.filter((_, i) => (set & (1 << i)) !== 0);
    const header = Object.assign({}, ...chosen.map((fault) => fault.header));
    const peer = Object.assign({}, ...chosen.map((fault) => fault.peer));
    const answer = check(header, peer) as { kind: string };
    assert.is(answer.kind, chosen[0]?.kind, `faults ${chosen.map(({ kind }) => kind)}`);
  }
});

test("KeyNotInRegion: start is inside, end is not", () => {
  assert.is(checkKeysInRegion([utf8("b"), utf8("cz")], REGION), undefined);
  assert.equal(checkKeysInRegion([utf8("b"), utf8("d")], REGION), {
    kind: "keyNotInRegion",
    message: "key 64 is not in region key range [62, 64) for region 2",
    key: utf8("d"),
    regionId: 2,
    startKey: utf8("b"),
    endKey: utf8("d"),
  });
  const open = { ...REGION, endKey: EMPTY_BYTES };
  assert.is(checkKeysInRegion([utf8("zz")], open), undefined);
  assert.is(checkKeysInRegion([utf8("a")], open)?.kind, "keyNotInRegion");
});

test("a replica without data is RegionNotInitialized, after the check of the leader", () => {
  const empty = { region: { ...REGION, confVer: 0, version: 0, peers: [] }, isLeader: false };
  const by = (served: "leader" | "replica"): string => {
    const peer = { ...PEER, ...empty };
    const found = checkRequest({ ...GOOD, term: 1n }, STORE, () => peer, served);
    return found.ok ? "ok" : found.error.kind;
  };
  assert.is(by("leader"), "notLeader");
  assert.is(by("replica"), "regionNotInitialized");
});

test.run();
