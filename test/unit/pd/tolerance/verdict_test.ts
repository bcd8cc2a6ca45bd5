/** Whether a host may fail: against a model that fails each host in turn, and what people are told. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DAY_MS, EMPTY_BYTES, Prng } from "../../../../src/base/index.js";
import { PEER_ROLE, type PeerRole } from "../../../../src/format/region/index.js";
import {
  type EtcdMemberFacts,
  type Facts,
  type HostFacts,
  type MemberFacts,
  type StoreFacts,
  verdictOf,
} from "../../../../src/pd/tolerance/index.js";
import { IS_REPLAY, seedsFrom } from "../../../support/seeds.js";

type RegionFacts = Facts["regions"][number];

const { demotingVoter, incomingVoter, learner, voter } = PEER_ROLE;

function regionOn(id: number, stores: readonly number[], roles: PeerRole[] = []): RegionFacts {
  const peers = stores.map((storeId, at) => ({ id: at + 1, storeId, role: roles[at] ?? voter }));
  const meta = { id, startKey: EMPTY_BYTES, endKey: EMPTY_BYTES, confVer: 1, version: 1, peers };
  return { meta, leader: peers[0], downPeers: [], pendingPeers: [] };
}

/** Returns hosts h1, h2 … with all roles each, of which those in `dead` do not answer. */
function clusterOf(count: number, dead: readonly number[] = []): Facts {
  const ids = Array.from({ length: count }, (_, at) => at + 1);
  const all = ids.map((id) => ({ id, name: `n${id}`, host: `h${id}`, isDown: dead.includes(id) }));
  const members = all.slice(0, 3).map((each) => ({ ...each, isLearner: false }));
  return {
    nowMs: 0,
    stores: all.map((each) => ({ ...each, isLeaving: false, leaderless: new Set() })),
    regions: [regionOn(1, ids.slice(0, 3))],
    replicasMax: 3,
    pds: all.slice(0, 3).map((each) => ({ ...each, isLeader: each.id === 1 })),
    etcd: { isOwn: true, members, endpoints: [], isNearQuota: false },
  };
}

function withFirstStore(changes: Partial<StoreFacts>): Facts {
  const facts = clusterOf(3);
  const stores = facts.stores.map((store) => (store.id === 1 ? { ...store, ...changes } : store));
  return { ...facts, stores };
}

function said(facts: Facts): string {
  const { findings, may_fail } = verdictOf(facts);
  const lines = findings.map(({ advice, text }) => `${text} ${advice}`);
  return [may_fail ? "yes" : "no", ...lines].join("\n");
}

function randomCluster(prng: Prng): Facts {
  const hosts = Array.from({ length: prng.range(1, 8) }, (_, at) => `h${at}`);
  const oneIn = prng.pick([6, 30, 1000]);
  const isRare = (): boolean => prng.ratio(1, oneIn);
  const some = <T>(make: (member: MemberFacts, at: number) => T): T[] => {
    const first = prng.below(hosts.length);
    return Array.from({ length: prng.pick([1, 2, 3, 3, 3, 4, 5, 5, 7]) }, (_, at) => {
      const host = isRare() ? prng.pick(hosts) : (hosts[(first + at) % hosts.length] as string);
      return make({ host, isDown: isRare(), obstacle: isRare() ? "busy" : undefined }, at);
    });
  };
  const stores = some(
    (member, at): StoreFacts => ({
      ...member,
      id: at + 1,
      isLeaving: isRare(),
      leaderless: new Set(isRare() ? [prng.below(3)] : []),
      disk: isRare() ? prng.pick(["stalled", "full", "nearly full", "slow"] as const) : undefined,
      certificateEndMs: isRare() ? prng.range(0, 30) * DAY_MS : undefined,
    }),
  );
  const regions = Array.from({ length: prng.pick([1, 2, 3, 12]) }, (_, id): RegionFacts => {
    // The last is a store that has left the cluster.
    const ids = [...stores.map((store) => store.id), ...(isRare() ? [99] : [])];
    prng.shuffle(ids);
    const odd: PeerRole[] = prng.ratio(1, 4) ? [learner, incomingVoter, demotingVoter] : [];
    const roles = ids.map((_, at) => (at === 0 ? voter : prng.pick([voter, voter, ...odd])));
    const { leader, meta } = regionOn(id, ids.slice(0, prng.pick([3, 3, 4, 5])), roles);
    const downPeers = meta.peers.filter(isRare).map((peer) => ({ peer, seconds: 1n }));
    const pendingPeers = meta.peers.filter(isRare);
    return { meta, leader: isRare() ? undefined : leader, downPeers, pendingPeers };
  });
  const pds = some((member, at) => ({
    ...(at === 0 ? { host: member.host, isDown: false } : member),
    name: `pd${at}`,
    isLeader: at === 0,
  }));
  const members = some((member, at): EtcdMemberFacts => ({ ...member, name: `e${at}`, isLearner: at > 0 && isRare() }));
  const isOwn = prng.ratio(1, 2);
  const endpoints = isOwn ? [] : members.slice(0, prng.pick([1, 3, 7]));
  const etcd = { isOwn, members, endpoints, isNearQuota: isRare() };
  return { nowMs: DAY_MS, stores, regions, replicasMax: 3, pds, etcd };
}

/** Returns what does not serve once `failed` is gone too. */
function stoppedWithout({ etcd, pds, regions, stores }: Facts, failed: string): string[] {
  const works = (member?: MemberFacts): boolean =>
    member !== undefined && member.host !== failed && !member.isDown && !member.obstacle;
  const isMost = <T>(all: readonly T[], is: (each: T) => boolean): boolean => all.filter(is).length > all.length / 2;
  const commits = ({ downPeers, leader, meta, pendingPeers }: RegionFacts): boolean =>
    leader !== undefined &&
    [incomingVoter, demotingVoter].every((side) =>
      isMost(
        meta.peers.filter(({ role }) => role === voter || role === side),
        (peer) => {
          const store = stores.find(({ id }) => id === peer.storeId);
          const late = [...pendingPeers, ...downPeers.map((down) => down.peer)];
          const writes = store?.disk !== "full" && store?.disk !== "stalled";
          return works(store) && writes && !late.includes(peer) && !store?.leaderless.has(meta.id);
        },
      ),
    );
  const voters = etcd?.members.filter(({ isLearner }) => !isLearner) ?? [];
  const entryPoints = etcd?.endpoints.filter(({ isDown, obstacle }) => !isDown && !obstacle) ?? [];
  const isReached = entryPoints.length === 0 || pds[0]?.host === failed || entryPoints.some(works);
  const stuck = regions.filter((region) => !commits(region)).length;
  return [
    ...(stuck === 0 ? [] : [`${stuck} Region${stuck === 1 ? "" : "s"}`]),
    ...(pds.some(works) ? [] : ["PD"]),
    ...(isMost(voters, works) && isReached ? [] : ["etcd"]),
  ];
}

test("the verdict is that of failing each host in turn, and every no has a reason", () => {
  const answers = { true: 0, false: 0 };
  for (const seed of seedsFrom(1, 10_000)) {
    const facts = randomCluster(new Prng(BigInt(seed)));
    const { findings, hosts, may_fail } = verdictOf(facts);
    const isWorn =
      facts.etcd?.isNearQuota ||
      facts.stores.some((store) => store.disk || (store.certificateEndMs ?? Infinity) < 15 * DAY_MS);
    const outlasts = hosts.every(({ host }) => stoppedWithout(facts, host).length === 0);
    assert.is(may_fail, outlasts && !isWorn, "the answer");
    assert.ok(may_fail || findings.length > 0, "a reason");
    answers[`${may_fail}`]++;
    if (stoppedWithout(facts, "none").length > 0) continue;
    for (const { host, needed_for } of hosts) assert.equal(needed_for, stoppedWithout(facts, host), host);
  }
  assert.ok(IS_REPLAY || Math.min(answers.true, answers.false) > 300, JSON.stringify(answers));
});

test("one host and two are told to add more, and nothing else", () => {
  const add = /^no\n[^\n]+ with `rutile start --host ADDRESS --join FIRST`\.$/;
  assert.match(said({ ...clusterOf(1), etcd: undefined }), add);
  assert.match(said({ ...clusterOf(2), regions: [regionOn(1, [1, 2], [voter, learner])] }), add);
  assert.is(said(clusterOf(3)), "yes");
});

test("the data is on two hosts only if both have a current copy of every Region", () => {
  const copied = regionOn(1, [1, 2], [voter, learner]);
  assert.match(said({ ...clusterOf(2), regions: [copied] }), "The data is on two hosts");
  const lacking = [
    { ...clusterOf(2), regions: [copied, regionOn(2, [1])] },
    { ...clusterOf(2), regions: [copied, { ...copied, pendingPeers: copied.meta.peers.slice(1) }] },
    { ...clusterOf(2), regions: [copied, { ...copied, leader: undefined }] },
    { ...clusterOf(2, [2]), regions: [copied] },
  ];
  for (const facts of lacking) {
    assert.match(said(facts), "No second host is known to have a current copy of 1 Region.");
    assert.not.match(said(facts), "The data is on two hosts");
  }
});

const saidBy = (host: string, more: Partial<HostFacts> = {}): HostFacts => ({
  ...{ host, clockGapMs: 0, unreached: [], hasPdCopy: true },
  ...more,
});

test("the data is on two hosts only if the second has PD's data too", () => {
  const two = { ...clusterOf(2), regions: [regionOn(1, [1, 2], [voter, learner])] };
  const withCopy = (hasPdCopy: boolean): string => said({ ...two, hosts: [saidBy("h1"), saidBy("h2", { hasPdCopy })] });
  assert.match(withCopy(true), "The data is on two hosts");
  assert.match(withCopy(false), "No second host is known to have a current copy of PD's data.");
});

test("a broken link or a wrong clock is a no, and a link to a dead host is no further finding", () => {
  const unreached = [{ role: "etcd", host: "h3", address: "h3:2380" }] as const;
  const hosts = [saidBy("h2", { unreached })];
  assert.match(said({ ...clusterOf(3), hosts }), /^no\nHost h2 cannot reach etcd at h3:2380\./);
  assert.is(said({ ...clusterOf(3, [3]), hosts }), said(clusterOf(3, [3])));
  const ahead = [saidBy("h1", { clockGapMs: 30 * DAY_MS })];
  assert.match(said({ ...clusterOf(3), hosts: ahead }), /^no\nThe clock of h1 is 30d\w* ahead/);
});

test("a dead host is named once, and does not matter when nothing depends on it", () => {
  const retire = (id: number) => `Start it, or retire it with \`rutile ctl host remove h${id}\`.`;
  const three = `no\nHost h3 does not answer (store 3, PD n3, etcd). ${retire(3)}`;
  assert.is(said(clusterOf(3, [3])), three);
  assert.is(said(clusterOf(4, [4])), `yes\nHost h4 does not answer (store 4). ${retire(4)}`);
});

test("without a majority the advice is to recover, not to retire", () => {
  const text = said(clusterOf(3, [2, 3]));
  assert.match(text, /^no\nKeys cannot be read.*`rutile ctl host recover`/);
  assert.not.match(text, "host remove");
});

test("stores on one host fail together", () => {
  const facts = clusterOf(4);
  const stores = facts.stores.map((store) => (store.id === 2 ? { ...store, host: "h1" } : store));
  assert.match(said({ ...facts, stores }), /^no\nOne host has half.*location-labels/);
  const single = { ...facts, regions: [regionOn(1, [1])], replicasMax: 1 };
  assert.match(said(single), "max-replicas=3");
});

test("disks and certificates count", () => {
  for (const disk of ["stalled", "full", "nearly full", "slow"] as const)
    assert.match(said(withFirstStore({ disk })), `no\nThe disk of store 1 on h1 is ${disk}.`);
  const ending = (days: number) => said(withFirstStore({ certificateEndMs: days * DAY_MS }));
  assert.is(ending(14), "yes");
  assert.match(ending(13), "no\nA certificate on h1 ends within 13 days (store 1).");
  assert.match(ending(0), "no\nA certificate on h1 has ended");
});

test("100,000 Regions are counted", () => {
  const regions = Array.from({ length: 100_000 }, (_, id) => regionOn(id, [1, 2, 3]));
  for (const dead of [[], [3]]) {
    const [first] = verdictOf({ ...clusterOf(3, dead), regions }).hosts;
    assert.equal(first?.needed_for, dead.length === 0 ? [] : ["100000 Regions", "etcd"]);
  }
});

test.run();
