/** Regions over protobuf and back, and what is refused at that border. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES } from "../../../../src/base/index.js";
import { fromBigInt, MalformedWire, metapb } from "../../../../src/format/pb/index.js";
import {
  epochFromPb,
  idFromPb,
  initialRegion,
  PEER_ROLE,
  peerFromPb,
  type Region,
  regionFromPb,
  regionToPb,
} from "../../../../src/format/region/index.js";

const REGION: Region = {
  id: 7,
  startKey: Uint8Array.of(1),
  endKey: Uint8Array.of(2, 3),
  confVer: 4,
  version: Number.MAX_SAFE_INTEGER,
  peers: Object.values(PEER_ROLE).map((role) => ({
    id: Number.MAX_SAFE_INTEGER,
    storeId: role + 1,
    role,
  })),
};

function carried(region: Region): Region {
  return regionFromPb(metapb.Region.decode(metapb.Region.encode(regionToPb(region)).finish()));
}

test("a region is the same after it went over the wire", () => {
  const cases: Region[] = [
    REGION,
    initialRegion(1, 2, 3),
    { ...REGION, isInFlashback: true, flashbackStartTs: 1n << 60n },
    { ...REGION, peers: [{ id: 1, storeId: 2, role: PEER_ROLE.learner, isWitness: true }] },
  ];
  for (const region of cases) assert.equal(carried(region), region);
});

test("what is absent is zero or empty, and takes no byte", () => {
  const empty: Region = {
    id: 0,
    startKey: EMPTY_BYTES,
    endKey: EMPTY_BYTES,
    confVer: 0,
    version: 0,
    peers: [],
  };
  assert.equal(regionFromPb({}), empty);
  assert.equal(epochFromPb(null), { confVer: 0, version: 0 });
  // The epoch is a message of its own: its tag and its length, 0.
  assert.is(metapb.Region.encode(regionToPb(empty)).finish().length, 2);
});

test("the keys are copies", () => {
  const message = metapb.Region.create({ startKey: Buffer.from("a"), endKey: Buffer.from("b") });
  const { startKey, endKey } = regionFromPb(message);
  message.startKey.fill(0);
  message.endKey.fill(0);
  assert.equal([startKey[0], endKey[0]], [0x61, 0x62]);
});

test("unknown roles are refused, and ids and epochs from 2^53 on", () => {
  const refused: readonly [string, () => unknown][] = [
    ["role", () => peerFromPb({ role: 4 })],
    ["negative role", () => peerFromPb({ role: -1 })],
    ["peer of a region", () => regionFromPb({ peers: [{ role: 9 }] })],
    ["id", () => idFromPb(fromBigInt(1n << 53n))],
    ["id of a peer", () => peerFromPb({ id: fromBigInt(1n << 53n) })],
    ["version", () => epochFromPb({ version: fromBigInt((1n << 64n) - 1n) })],
  ];
  for (const [name, read] of refused) {
    assert.throws(read, (error: unknown) => error instanceof MalformedWire, name);
  }
  assert.is(idFromPb(fromBigInt((1n << 53n) - 1n)), Number.MAX_SAFE_INTEGER);
});

test.run();
