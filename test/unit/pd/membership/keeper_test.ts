/** The leader's keeper, with an etcd that refuses to add a member. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_LOGGER } from "../../../../src/base/index.js";
import type { ElectedPd } from "../../../../src/pd/index.js";
import type { EtcdApi } from "../../../../src/pd/membership/etcd/api.js";
import { RosterKeeper } from "../../../../src/pd/membership/keeper.js";
import { type HostReport, peerUrlOf, SILENT_MS } from "../../../../src/pd/membership/rules/roster.js";

function report(id: string, leader: string): HostReport {
  const addresses = { address: `${id}:1`, peerAddress: `${id}:2`, storeAddress: "" };
  const facts = {
    id,
    name: id,
    ...addresses,
    hasStore: false,
    keyMode: "",
    founds: false,
    memberId: "",
  };
  const roster = { clusterId: "7", epoch: 1, hosts: [] };
  return {
    host: { ...facts, state: "up", seat: "none" },
    roster,
    leader,
    droppedMemberId: "",
    leadsEtcd: false,
  };
}

/** Host a leads, b votes, and c waits for a seat. */
async function twoVoters() {
  const state = { nowMs: 0, successors: [] as string[] };
  const api = {
    get: async () => undefined,
    replace: async () => undefined,
    members: async () => ["a", "b"].map((id) => ({ id, name: id, peerUrl: peerUrlOf(`${id}:2`), isLearner: false })),
    addLearner: () => Promise.reject(new Error("etcdserver: unhealthy cluster")),
  };
  const resign = async (name: string): Promise<void> => void state.successors.push(name);
  const pd = {
    clusterId: 7n,
    leads: () => true,
    memberNames: () => [],
    resign,
    changeConfig: async () => {},
  };
  const clock = {
    nowMs: () => state.nowMs,
    monotonicMs: () => state.nowMs,
    turnMs: () => state.nowMs,
  };
  const deps = { clock, logger: NULL_LOGGER };
  const keeper = await RosterKeeper.open(report("a", ""), pd as unknown as ElectedPd, api as unknown as EtcdApi, deps);
  const hear = async (leader: string, ...ids: string[]): Promise<void> => {
    for (const id of ids) await keeper.admit(report(id, leader));
  };
  await hear("a:1", "a", "b", "c");
  return { api, hear, keeper, state };
}

test("a leader whose member keeps calling a healthy etcd unhealthy lets another try", async () => {
  for (const [leader, successors] of [
    ["a:1", ["b"]],
    ["", []],
  ] as const) {
    const { hear, keeper, state } = await twoVoters();
    for (; state.nowMs < 40_000; state.nowMs += 1000) {
      await hear(leader, "b", "c");
      await keeper.round();
    }
    assert.equal(state.successors, successors);
  }
});

test("the leader does not take its own host for silent while it waits for etcd", async () => {
  const { hear, keeper, state } = await twoVoters();
  state.nowMs += 2 * SILENT_MS;
  await hear("a:1", "c");
  assert.equal(keeper.silentAddresses(), ["b:1"]);
});

test("after a read that fails halfway, a write expects the revision of the roster that it builds on", async () => {
  const { api, hear, keeper } = await twoVoters();
  mock.method(api, "get", async () => ({ revision: 9n, value: new Uint8Array() }));
  const members = mock.method(api, "members", () => Promise.reject(new Error("timed out")));
  await keeper.round().catch(() => {});
  assert.is(members.mock.callCount(), 1);
  const expected: unknown[] = [];
  mock.method(api, "replace", async (_key: string, stored: unknown) => void expected.push(stored));
  await hear("a:1", "d");
  assert.equal(expected, [undefined]);
});

test.run();
