/** What an unsafe recovery makes of the reports of stores 1 to 3; stores 8 and 9 have failed. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { PEER_ROLE, type Region } from "../../../src/format/region/index.js";
import { nextStep, ordersOf, Surveyor } from "../../../src/pd/recovery/index.js";
import { PATIENCE_MS, type Replica } from "../../../src/pd/recovery/survey.js";

const LIVE = [1, 2, 3];
const SERVING = { isServing: true, isFrozen: false };

function region(id: number, range: string, stores: number[], version = 1): Region {
  const [startKey, endKey] = range.split("-").map((key) => utf8(key)) as [Uint8Array, Uint8Array];
  const peers = stores.map((storeId) => ({
    id: id * 10 + storeId,
    storeId,
    role: PEER_ROLE.voter,
  }));
  return { id, startKey, endKey, confVer: 1, version, peers };
}

function on(storeId: number, region: Region, more: Partial<Replica> = {}): Replica {
  const log = {
    lastTerm: 6,
    lastIndex: 10,
    appliedIndex: 10,
    canCommit: false,
    hasCommitMerge: false,
  };
  return { storeId, region, isServing: false, isFrozen: true, ...log, ...more };
}

function surveyOf(replicas: Replica[], surveyor = new Surveyor(), nowMs = 0) {
  const of = (storeId: number) => replicas.filter((replica) => replica.storeId === storeId);
  return surveyor.survey(
    LIVE.map((storeId) => ({ storeId, step: 1, replicas: of(storeId) })),
    nowMs,
  );
}

/** Returns the next orders as "store: order". */
function orders(...replicas: Replica[]): string[] {
  const survey = surveyOf(replicas);
  const range = ({ endKey, startKey }: Region) => `${utf8Decode(startKey)}-${utf8Decode(endKey)}`;
  const all = ordersOf(nextStep(survey), survey, { storeIds: LIVE, lastId: 1000, knownVersion: 1 });
  return [...all]
    .flatMap(([store, { commits, creates, freezes, replacements }]) => [
      ...freezes.map((id) => `${store}: freeze ${id}`),
      ...commits.map((id) => `${store}: commit ${id}`),
      ...replacements.map(({ heirs, regionId }) => `${store}: ${regionId} → [${heirs.map(range)}]`),
      ...creates.map((made) => `${store}: create ${range(made)}`),
    ])
    .sort();
}

test("a leader counts only with a live majority, in both halves of a joint state", () => {
  assert.equal(orders(on(1, region(2, "-", [1, 2, 9]), SERVING)), []);
  assert.equal(orders(on(1, region(2, "-", [1, 8, 9]), SERVING)), ["1: freeze 2"]);
  const plain = region(2, "-", [1, 2, 9]);
  const roles = [PEER_ROLE.voter, PEER_ROLE.incomingVoter, PEER_ROLE.demotingVoter] as const;
  const peers = plain.peers.map((peer, i) => ({ ...peer, role: roles[i] ?? 0 }));
  assert.equal(orders(on(1, { ...plain, peers }, SERVING)), ["1: freeze 2"]);
});

test("the log of the newest term is applied, not the longest", () => {
  const lost = region(2, "-", [1, 2, 8, 9]);
  const longest = on(1, lost, { lastIndex: 30, canCommit: true });
  const newest = { lastTerm: 7, lastIndex: 12 };
  assert.equal(orders(longest, on(2, lost, { ...newest, canCommit: true })), ["2: commit 2"]);
  assert.equal(orders(longest, on(2, lost, { ...newest, appliedIndex: 12 })), ["2: 2 → [-]"]);
});

test("a merge is applied before its source moves on", () => {
  const source = on(1, region(2, "-m", [1, 9]), { canCommit: true });
  const target = on(1, region(3, "m-", [1, 9]), { canCommit: true, hasCommitMerge: true });
  assert.equal(orders(source, target), ["1: commit 3"]);
});

test("keys go to healthy regions, then to the newest replica, and the rest is empty", () => {
  assert.equal(
    orders(
      on(1, region(2, "-t", [1, 8, 9])),
      on(2, region(3, "c-f", [2, 8, 9], 3)),
      on(3, region(4, "k-p", [3], 3), SERVING),
    ),
    ["1: 2 → [-c,f-k,p-t]", "1: create t-", "2: 3 → [c-f]"],
  );
});

test("a replica is destroyed only when its keys are served", () => {
  const left = on(1, region(2, "-", [1, 2, 8, 9]), { canCommit: true });
  assert.equal(orders(left, on(2, region(5, "-", [2], 9), SERVING)), ["1: 2 → []"]);
});

test("a region with a majority gets time, and more while it moves", () => {
  const surveyor = new Surveyor();
  const undecided = (appliedIndex: number, nowMs: number) =>
    surveyOf([on(1, region(2, "-", [1, 2, 9]), { isFrozen: false, appliedIndex })], surveyor, nowMs).undecided;
  assert.equal(undecided(10, 0), [2]);
  assert.equal(undecided(11, PATIENCE_MS), [2]);
  assert.equal(undecided(11, 2 * PATIENCE_MS), []);
});

test.run();
