/** PD's heartbeat answers as orders, and back from what PD sends. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { pdpb } from "../../../src/format/pb/index.js";
import { type RegionOrder, regionToPb } from "../../../src/format/region/index.js";
import type { AddressedOrder } from "../../../src/pd/schedule/index.js";
import { orderToPb } from "../../../src/pd/server/grpc/hb_streams.js";
import { regionOrder } from "../../../src/pd_client/order.js";

const PEER = { id: 3, storeId: 1, role: 0 } as const;
const BASE = { regionId: 2, confVer: 5, version: 7, targetPeer: PEER };

const NEIGHBOUR = {
  id: 8,
  startKey: Uint8Array.of(1),
  endKey: Uint8Array.of(2),
  confVer: 3,
  version: 4,
  peers: [PEER],
};

/** Over the wire, as bytes. */
function carried(order: AddressedOrder): RegionOrder | undefined {
  const bytes = pdpb.RegionHeartbeatResponse.encode(orderToPb(9n, order)).finish();
  return regionOrder(pdpb.RegionHeartbeatResponse.decode(bytes));
}

const CASES: readonly [string, Partial<AddressedOrder>, Partial<RegionOrder>][] = [
  ["simple change", { changePeers: [{ type: 2, peer: PEER }] }, { changePeers: [{ type: 2, peer: PEER }] }],
  [
    "joint change",
    {
      changePeers: [
        { type: 0, peer: PEER },
        { type: 1, peer: { ...PEER, id: 4 } },
      ],
    },
    {
      changePeers: [
        { type: 0, peer: PEER },
        { type: 1, peer: { ...PEER, id: 4 } },
      ],
    },
  ],
  ["leaving the joint state", { changePeers: [] }, { changePeers: [] }],
  ["transfer", { transferLeader: [PEER] }, { transferLeader: [PEER] }],
  [
    "split at keys",
    { splitRegion: { keys: [Uint8Array.of(1), Uint8Array.of(2)] } },
    { splitRegion: { keys: [Uint8Array.of(1), Uint8Array.of(2)] } },
  ],
  ["merge", { merge: { target: NEIGHBOUR } }, { merge: { target: NEIGHBOUR } }],
  ["split by size", { splitRegion: { keys: [] } }, { splitRegion: { keys: [] } }],
];

for (const [name, sent, expected] of CASES) {
  test(`order: ${name}`, () => {
    const order = carried({ ...BASE, ...sent }) as RegionOrder;
    const keys = order.splitRegion?.keys.map((key) => Uint8Array.from(key));
    const got = keys === undefined ? order : { ...order, splitRegion: { keys } };
    assert.equal(got, { ...BASE, targetPeer: PEER, ...expected });
  });
}

test("an order to merge names the target", () => {
  const target = {
    ...{ id: 9, startKey: Uint8Array.of(1), endKey: Uint8Array.of(2), confVer: 5, version: 6 },
    peers: [PEER],
  };
  const response = new pdpb.RegionHeartbeatResponse({
    regionId: 2,
    merge: { target: regionToPb(target) },
  });
  const bytes = pdpb.RegionHeartbeatResponse.encode(response).finish();
  assert.equal(regionOrder(pdpb.RegionHeartbeatResponse.decode(bytes))?.merge, { target });
});

test("the first form of a change and an answer without a region", () => {
  const response = new pdpb.RegionHeartbeatResponse({
    regionId: 2,
    changePeer: { changeType: 1, peer: { id: 3, storeId: 1 } },
  });
  const order = regionOrder(response);
  assert.equal(order?.changePeers, [{ type: 1, peer: PEER }]);
  assert.is(regionOrder(new pdpb.RegionHeartbeatResponse({})), undefined);
});

test.run();
