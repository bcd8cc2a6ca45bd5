/** When `up` calls the Regions of its cluster complete. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { PEER_ROLE } from "../../../src/format/region/index.js";
import { replicaLack } from "../../../src/node/local/replicas.js";
import type { LocatedRegion } from "../../../src/pd_client/index.js";

/** Peers have the ids of their stores; a negative one is a learner. */
function region(stores: readonly number[], more: Partial<LocatedRegion> = {}): LocatedRegion {
  const peers = stores.map((id) => {
    const role = id < 0 ? PEER_ROLE.learner : PEER_ROLE.voter;
    return { id: Math.abs(id), storeId: Math.abs(id), role };
  });
  const span = { startKey: utf8(""), endKey: utf8("") };
  const state = { leader: peers[0], downPeerIds: [], pendingPeerIds: [] };
  return { id: 2, confVer: 1, version: 1, peers, ...span, ...state, ...more };
}

const ALL = [1, 2, 3];
const left = region(ALL, { endKey: utf8("m") });

for (const [what, regions, running, lack] of [
  ["three voters", [region(ALL)], ALL, undefined],
  ["a surplus learner", [region([1, 2, 3, -4])], [1, 2, 3, 4], undefined],
  ["two of three stores were started", [region(ALL)], [1, 2], undefined],
  ["the first store alone", [region([1])], ALL, "has 1 of 3 voters"],
  ["a learner", [region([1, 2, -3])], ALL, "has 2 of 3 voters, and 1 being added"],
  ["a voter without the data", [region(ALL, { pendingPeerIds: [3] })], ALL, "has 2 of 3"],
  ["a voter on a store that is absent", [region([1, 2, 4])], ALL, "has 2 of 3"],
  ["no leader after a restart", [region(ALL, { leader: undefined })], ALL, "has no leader"],
  ["no Region", [], ALL, "every key"],
  ["keys without a Region", [left], ALL, "every key"],
  ["the second Region", [left, region([1], { id: 9, startKey: utf8("m") })], ALL, "Region 9 has 1"],
  ["one of three stores was started", [region(ALL)], [1], "no majority without .* 2, 3"],
] as const) {
  test(`${what}: ${lack ?? "complete"}`, () => {
    const found = replicaLack(regions, new Set(running), Math.min(3, running.length));
    if (lack === undefined) assert.is(found, undefined);
    else assert.match(found?.text ?? "", new RegExp(lack));
    assert.is(found?.isFinal ?? false, lack?.includes("majority") ?? false);
  });
}

test.run();
