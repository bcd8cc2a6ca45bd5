/** Which keys the page calls unavailable, and which stores lost. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../../../src/base/index.js";
import { PEER_ROLE, type PeerRole } from "../../../../src/format/region/index.js";
import { type Liveness, outageOf, unavailableOf } from "../../../../src/pd/dashboard/availability.js";
import type { RegionInfo } from "../../../../src/pd/index.js";
import { StoreSurvey } from "../../../../src/pd/server/tolerance/store_survey.js";
import { regionsOf, startOf } from "../../../support/page/regions.js";
import { storeOf } from "../../../support/page/served.js";

const { demotingVoter, incomingVoter, learner, voter } = PEER_ROLE;
const running = (...ids: number[]): Liveness => ({ live: new Set(ids), leaderless: new Map() });

/** Returns `region` on the given stores, led by the first. */
function placed(region: RegionInfo, stores: number[], roles: readonly PeerRole[] = []): RegionInfo {
  const peers = stores.map((storeId, at) => ({ id: 100 + at, storeId, role: roles[at] ?? voter }));
  return { ...region, meta: { ...region.meta, peers }, leader: peers[0] };
}

const [whole] = regionsOf(1) as [RegionInfo];

for (const [what, stores, roles, live, outage] of [
  ["a follower is lost", [1, 2, 3], [], [1, 2], undefined],
  ["the leader is lost", [1, 2, 3], [], [2, 3], "no-leader"],
  ["only the leader is left", [1, 2, 3], [], [1], "no-majority"],
  ["one of two is lost", [1, 2], [], [1], "no-majority"],
  ["two of five are lost", [1, 2, 3, 4, 5], [], [1, 2, 3], undefined],
  ["a learner has no vote", [1, 2, 3], [voter, voter, learner], [1, 3], "no-majority"],
  ["the old half of a joint state", [1, 2, 3, 4], [voter, voter, demotingVoter, incomingVoter], [1, 4], "no-majority"],
] as const) {
  test(`${what}: ${outage ?? "the keys can be read"}`, () => {
    assert.is(outageOf(placed(whole, [...stores], roles), running(...live)), outage);
  });
}

test("a leader that has stepped down without a successor is none", () => {
  const leaderless = new Map([[1, new Set([whole.meta.id])]]);
  const liveness = { ...running(1, 2, 3), leaderless };
  assert.is(outageOf(placed(whole, [1, 2, 3]), liveness), "no-leader");
  assert.is(outageOf(placed(whole, [2, 1, 3]), liveness), undefined);
});

test("neighbouring Regions are one range, and the first eight ranges are named", () => {
  const isLost = (at: number): boolean => at % 3 !== 0;
  const regions = regionsOf(30).map((each, at) => placed(each, isLost(at) ? [1, 4, 5] : [1, 2, 3]));
  assert.is(unavailableOf(regions, running(1, 2, 3, 4, 5)), undefined);
  const { ranges, ...counts } = unavailableOf(regions, running(1, 2, 3)) ?? { ranges: [] };
  assert.equal(counts, { regions: 20, withoutMajority: 20, stores: [4, 5], rangesTotal: 10 });
  assert.is(ranges.length, 8);
  assert.equal(ranges[1], { start: toHex(startOf(4)), end: toHex(startOf(6)) });
});

test("a store whose status port fails is lost, unless its heartbeats go on", async () => {
  const failing = createServer((_, response) => response.writeHead(503).end());
  await once(failing.listen(0, "127.0.0.1"), "listening");
  const store = storeOf(1, `127.0.0.1:${(failing.address() as AddressInfo).port}`);
  let nowMs = 100_000;
  const survey = new StoreSurvey(() => nowMs, undefined);
  const isLost = async (changes: object): Promise<boolean | undefined> => {
    nowMs += 2000;
    return (await survey.run([{ ...store, ...changes }]))[0]?.isLost;
  };
  try {
    assert.is(await isLost({ silenceMs: 500 }), true);
    assert.is(await isLost({ silenceMs: 2500 }), true);
    assert.is(await isLost({ silenceMs: 100 }), false, "a heartbeat came");
    assert.is(await isLost({ silenceMs: 21_000 }), true);
    assert.is(await isLost({ silenceMs: 100, startedMs: 5 }), true, "another process");
    assert.is(await isLost({ statusAddress: "" }), false);
    assert.is(await isLost({ statusAddress: "", silenceMs: 21_000 }), true);
  } finally {
    failing.closeAllConnections();
    failing.close();
  }
});

test.run();
