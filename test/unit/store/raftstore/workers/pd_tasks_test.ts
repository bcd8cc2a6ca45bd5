/** Ids for splits, stale peers, PD's orders, and what a leader says of its followers. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, NULL_LOGGER, ok, utf8 } from "../../../../../src/base/index.js";
import type { KnownRegion, PdReply, Region, RegionOrder, SplitIds } from "../../../../../src/format/region/index.js";
import { messageOfOrder } from "../../../../../src/store/raftstore/fsm/pd_order.js";
import { downPeers, pendingPeers } from "../../../../../src/store/raftstore/peer/health.js";
import type { SplitRequest } from "../../../../../src/store/raftstore/types/commands.js";
import type { PeerMsg } from "../../../../../src/store/raftstore/types/messages.js";
import { PdTasks } from "../../../../../src/store/raftstore/workers/pd_tasks.js";
import { SELF, testRegion } from "../../../../support/raft/apply_harness.js";

const REGION = testRegion();

class Pd {
  readonly asked: number[] = [];
  readonly reported: Region[][] = [];
  ids: PdReply<readonly SplitIds[]> = ok([
    { newRegionId: 20, newPeerIds: [21, 22, 23] },
    { newRegionId: 30, newPeerIds: [31, 32, 33] },
  ]);
  known: PdReply<KnownRegion | undefined> = ok(undefined);
  take: (order: RegionOrder) => void = () => {};

  async askBatchSplit(_: Region, count: number): Promise<PdReply<readonly SplitIds[]>> {
    this.asked.push(count);
    return this.ids;
  }

  async reportBatchSplit(regions: readonly Region[]): Promise<PdReply<void>> {
    this.reported.push([...regions]);
    return err({ kind: "unavailable", message: "no leader" });
  }

  async getRegionById(): Promise<PdReply<KnownRegion | undefined>> {
    return this.known;
  }

  onOrder(take: (order: RegionOrder) => void): void {
    this.take = take;
  }
}

interface TaskTest {
  readonly pd: Pd;
  readonly tasks: PdTasks;
  readonly sent: { readonly regionId: number; readonly message: PeerMsg }[];
}

function make(): TaskTest {
  const pd = new Pd();
  const sent: TaskTest["sent"] = [];
  const notify = (regionId: number, message: PeerMsg): void => {
    sent.push({ regionId, message });
  };
  const deps = { pd, logger: NULL_LOGGER, notify };
  const tasks = new PdTasks({ rightDerive: true }, deps);
  return { pd, tasks, sent };
}

interface TestRequest extends SplitRequest {
  readonly answers: Parameters<SplitRequest["done"]>[0][];
}

function splitRequest(...keys: readonly string[]): TestRequest {
  const answers: TestRequest["answers"] = [];
  return {
    confVer: 3,
    version: 4,
    splitKeys: keys.map(utf8),
    reason: "size",
    done: (answer) => answers.push(answer),
    answers,
  };
}

async function settle(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

test("a request becomes a split of the epoch that it was checked for", async () => {
  const { pd, tasks, sent } = make();
  const wanted = splitRequest("f", "k");
  tasks.askSplit(REGION, SELF, wanted);
  await settle();
  assert.equal(pd.asked, [2]);
  const [first] = sent;
  assert.is(first?.regionId, 2);
  assert.is(first?.message.kind, "admin");
  if (first?.message.kind !== "admin") return;
  const { header, command, done } = first.message.request;
  assert.equal(header, {
    regionId: 2,
    confVer: 3,
    version: 4,
    peerId: 11,
    storeId: 1,
    term: 0n,
  });
  assert.equal(command, {
    kind: "split",
    parts: [
      { splitKey: utf8("f"), newRegionId: 20, newPeerIds: [21, 22, 23] },
      { splitKey: utf8("k"), newRegionId: 30, newPeerIds: [31, 32, 33] },
    ],
    rightDerive: true,
  });
  assert.is(done, wanted.done);
  assert.is(wanted.answers.length, 0);
});

test("a request without ids is answered", async () => {
  const { pd, tasks, sent } = make();
  pd.ids = err({ kind: "refused", message: "region epoch is stale" });
  const wanted = splitRequest("f");
  tasks.askSplit(REGION, SELF, wanted);
  await settle();
  assert.is(sent.length, 0);
  const [answer] = wanted.answers;
  assert.match(answer?.ok === false ? answer.error.message : "", /region epoch is stale/);
});

test("a bounded number of requests wait for ids at a time, and a stopped store answers them", async () => {
  const { tasks, sent } = make();
  const requests = Array.from({ length: 1025 }, () => splitRequest("f"));
  for (const request of requests) tasks.askSplit(REGION, SELF, request);
  const last = requests[1024]?.answers[0];
  assert.is(last?.ok === false && last.error.kind, "serverIsBusy");
  tasks.stop();
  await settle();
  assert.is(sent.length, 0);
  assert.ok(requests.every(({ answers }) => answers.length === 1));
});

test("a report that PD does not take is let go", async () => {
  const { pd, tasks } = make();
  tasks.reportSplit([REGION]);
  await settle();
  assert.equal(pd.reported, [[REGION]]);
});

/** PD's region and what becomes of peer 11 of a region with epoch 3/4. */
const VALIDATIONS: readonly (readonly [string, Partial<Region> | undefined, boolean])[] = [
  ["unknown to PD", undefined, false],
  ["still a member", { confVer: 9 }, false],
  ["gone in a newer region", { confVer: 4, peers: [{ id: 12, storeId: 2, role: 0 }] }, true],
  ["PD knows less", { confVer: 2, peers: [{ id: 12, storeId: 2, role: 0 }] }, false],
  ["another peer on its store", { confVer: 5, peers: [{ id: 99, storeId: 1, role: 0 }] }, true],
];

for (const [name, known, removed] of VALIDATIONS) {
  test(`stale peer: ${name}`, async () => {
    const { pd, tasks, sent } = make();
    const region = known === undefined ? undefined : testRegion(known);
    pd.known = ok(region && { region, leader: undefined });
    tasks.validatePeer(REGION, SELF);
    await settle();
    assert.is(sent.length, removed ? 1 : 0);
    const [first] = sent;
    if (first?.message.kind !== "raftMessage") return;
    const { message } = first.message;
    assert.ok(message.isTombstone);
    assert.is(message.toPeer.id, 11);
    assert.is(message.epoch.confVer, Number(region?.confVer));
  });
}

const NO_OP = (): void => {};

function order(part: Partial<RegionOrder>): RegionOrder {
  return { regionId: 2, confVer: 3, version: 4, targetPeer: undefined, ...part };
}

test("orders reach their region until the store stops", () => {
  const { pd, tasks, sent } = make();
  tasks.start();
  pd.take(order({}));
  assert.equal(sent, [{ regionId: 2, message: { kind: "order", order: order({}) } }]);
  tasks.stop();
  pd.take(order({}));
  assert.is(sent.length, 1);
});

const LEADER = { region: REGION, self: SELF };
const HEADER = { regionId: 2, confVer: 3, version: 4, peerId: 11, storeId: 1, term: 0n };

test("a change of peers is proposed for the order's epoch and the peer that PD takes for leader", () => {
  const changePeers = [{ type: 1, peer: { id: 13, storeId: 3, role: 0 } }] as const;
  const message = messageOfOrder(order({ changePeers }), LEADER, NO_OP);
  const command = { kind: "changePeer", changes: changePeers };
  assert.equal(message, {
    kind: "admin",
    request: { header: HEADER, command, done: NO_OP },
  });
  const other = order({ changePeers, targetPeer: { id: 12, storeId: 2, role: 0 } });
  const misled = messageOfOrder(other, LEADER, NO_OP);
  assert.is(misled?.kind === "admin" && misled.request.header.peerId, 12);
  const leave = messageOfOrder(order({ changePeers: [] }), LEADER, NO_OP);
  assert.equal(leave?.kind === "admin" && leave.request.command, {
    kind: "changePeer",
    changes: [],
  });
});

test("a transfer goes to the first candidate that can lead", () => {
  const target = (...ids: readonly number[]): number | undefined => {
    const peers = ids.map((id) => ({ id, storeId: id - 10, role: 0 as const }));
    const message = messageOfOrder(order({ transferLeader: peers }), LEADER, NO_OP);
    if (message?.kind !== "admin" || message.request.command.kind !== "transferLeader") return;
    return message.request.command.peer.id;
  };
  assert.is(target(13, 12), 13);
  assert.is(target(99, 11, 12), 12);
  assert.is(target(99), 99, "refused by the peer's checks");
  assert.is(target(), undefined);
});

test("an order to split is a request for its epoch", () => {
  const keys = [utf8("m")];
  const message = messageOfOrder(order({ splitRegion: { keys } }), LEADER, NO_OP);
  const wanted = { confVer: 3, version: 4, splitKeys: keys, reason: "pd", done: NO_OP };
  assert.equal(message, { kind: "splitRegion", request: wanted });
  assert.is(messageOfOrder(order({}), LEADER, NO_OP), undefined);
});

test("an order to merge prepares the merge; the leader finds out what its followers lack", () => {
  const target = { ...REGION, id: 9 };
  const message = messageOfOrder(order({ merge: { target } }), LEADER, NO_OP);
  assert.is(message?.kind, "admin");
  if (message?.kind !== "admin") return;
  assert.equal(message.request.command, { kind: "prepareMerge", target, minIndex: 0 });
});

test("followers that are silent are down, those behind the log are pending", () => {
  const silent = (id: number): number => (id === 12 ? 600_000 : id === 13 ? 599_999 : 1e9);
  assert.equal(downPeers(REGION, SELF, silent, 600_000), [{ peer: REGION.peers[1], downSeconds: 600 }]);
  const match = (id: number): number => (id === 13 ? 49 : id === 12 ? 50 : 0);
  assert.equal(pendingPeers(REGION, SELF, match, 50), [REGION.peers[2]]);
});

test.run();
