/**
 * Random splits, merges, crashes, silent stores, compactions and leader transfers on three stores, from
 * a seed. On no store regions overlap. At the end all stores have the same regions, and each key has
 * the value that was acknowledged last, or one whose outcome nobody learned since.
 * @quick SEED=1..6
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, utf8, utf8Decode } from "../../../../../src/base/index.js";
import { type Region, regionContains } from "../../../../../src/format/region/index.js";
import type { CommandResult, Peer } from "../../../../../src/store/raftstore/index.js";
import { RaftCluster, type TestStore } from "../../../../support/raft/cluster.js";
import { seedsFrom } from "../../../../support/seeds.js";

const STEPS = 80;
const KEYS = Array.from({ length: 12 }, (_, i) => `k${10 + i}`);
const REGIONS_MAX = 5;

class Run {
  readonly prng: Prng;
  readonly log: string[] = [];
  /** The values that a key may have. */
  private readonly allowed = new Map<string, Set<string | undefined>>();
  private readonly open: { key: string; value: string; answers: CommandResult<unknown>[] }[] = [];
  private nextId = 1000;
  private nextValue = 0;

  constructor(
    readonly cluster: RaftCluster,
    seed: number,
  ) {
    this.prng = new Prng(BigInt(seed));
    for (const key of KEYS) this.allowed.set(key, new Set([undefined]));
  }

  /** The newest leaders, in key order. */
  leaders(): Peer[] {
    const peers = this.cluster.stores.flatMap((store) => [...(store.store?.delegates() ?? [])]);
    return peers
      .filter((peer) => peer.canReadLocally())
      .sort((a, b) => Buffer.compare(a.region.startKey, b.region.startKey));
  }

  storeOf(peer: Peer): TestStore {
    return this.cluster.store(peer.self.storeId);
  }

  put(): void {
    const key = this.prng.pick(KEYS);
    // One write of a key at a time: then the order of writes is known.
    if (this.open.some((write) => write.key === key && write.answers.length === 0)) return;
    const id = this.cluster.regionOf(key);
    const leader = id === undefined ? undefined : this.cluster.leaderOf(id);
    if (id === undefined || leader === undefined) return;
    const value = `v${this.nextValue++}`;
    this.open.push({ key, value, answers: this.cluster.put(leader, key, value, id) });
    this.allowed.get(key)?.add(value);
  }

  /** Takes the answers of writes. */
  takeAnswers(): void {
    for (const { answers, key, value } of this.open.splice(0)) {
      const [answer] = answers;
      if (answer?.ok) this.allowed.set(key, new Set([value]));
      else if (answer === undefined) this.open.push({ answers, key, value });
    }
  }

  split(): void {
    const leaders = this.leaders();
    const key = utf8(this.prng.pick(KEYS));
    const home = leaders.find(({ region }) => isInside(region, key));
    if (home === undefined || leaders.length >= REGIONS_MAX) return;
    const newRegionId = this.nextId++;
    const newPeerIds = home.region.peers.map(() => this.nextId++);
    const rightDerive = this.prng.ratio(1, 2);
    const parts = [{ splitKey: key, newRegionId, newPeerIds }];
    this.cluster.admin(this.storeOf(home), home.regionId, { kind: "split", parts, rightDerive });
    this.log.push(`split ${home.regionId} at ${utf8Decode(key)}, new ${newRegionId}`);
  }

  merge(): void {
    const leaders = this.leaders();
    const at = this.prng.below(Math.max(1, leaders.length));
    const [source, into] = [leaders[at], leaders[this.prng.ratio(1, 2) ? at + 1 : at - 1]];
    if (source === undefined || into === undefined) return;
    const command = { kind: "prepareMerge", target: into.region, minIndex: 0 } as const;
    this.cluster.admin(this.storeOf(source), source.regionId, command);
    this.log.push(`merge ${source.regionId} into ${into.regionId}`);
  }

  compact(): void {
    const leaders = this.leaders();
    if (leaders.length === 0) return;
    const leader = this.prng.pick(leaders);
    const { applied: index, rawNode, regionId } = leader;
    const term = rawNode.termAt(index) as number;
    this.cluster.admin(this.storeOf(leader), regionId, { kind: "compactLog", index, term });
    this.log.push(`compact ${regionId} to ${index}`);
  }

  transfer(): void {
    const leaders = this.leaders();
    if (leaders.length === 0) return;
    const leader = this.prng.pick(leaders);
    const peer = this.prng.pick(leader.region.peers);
    this.cluster.admin(this.storeOf(leader), leader.regionId, { kind: "transferLeader", peer });
    this.log.push(`transfer ${leader.regionId} to store ${peer.storeId}`);
  }

  /** One store hears nothing of any region, or of one, until the next such fault. */
  silence(): void {
    const deaf = this.prng.range(1, 4);
    const leaders = this.leaders();
    const isOne = leaders.length > 0 && this.prng.ratio(1, 2);
    const onlyRegion = isOne ? this.prng.pick(leaders).regionId : undefined;
    this.cluster.filter = (_, to, { regionId }) => to !== deaf || (onlyRegion ?? regionId) !== regionId;
    this.log.push(`store ${deaf} hears nothing of ${onlyRegion ?? "all"}`);
  }

  crash(): void {
    const down = this.cluster.stores.find(({ store }) => store === undefined);
    const store = down ?? this.prng.pick(this.cluster.stores);
    if (down === undefined) {
      store.crash(this.prng.below(store.disk.unsyncedCount + 1));
    } else {
      down.open();
      down.start();
    }
    this.log.push(`${down === undefined ? "crash" : "start"} ${store.id}`);
  }

  async step(): Promise<void> {
    const kind = this.prng.below(20);
    if (kind < 8) for (let i = this.prng.range(1, 6); i > 0; i--) this.put();
    else if (kind < 10) this.split();
    else if (kind < 13) this.merge();
    else if (kind < 14) this.compact();
    else if (kind < 15) this.transfer();
    else if (kind < 17) this.silence();
    else if (kind < 18) this.cluster.heal();
    else this.crash();
    if (this.prng.ratio(1, 2)) await this.cluster.tick(this.prng.pick([1, 1, 2, 5, 25]));
    else await this.cluster.settle();
    this.takeAnswers();
    for (const { id, store } of this.cluster.stores) {
      mustNotOverlap(`store ${id}`, [...(store?.delegates() ?? [])]);
    }
    const leaders = this.leaders();
    mustNotOverlap("leases", leaders);
    for (const leader of leaders) this.mustReadNewest(leader);
  }

  /** A leader that serves reads by itself has what was acknowledged last, whoever took the write. */
  private mustReadNewest(leader: Peer): void {
    const store = this.storeOf(leader);
    const who = `region ${leader.regionId} on store ${store.id}`;
    for (const key of KEYS) {
      if (regionContains(leader.region, utf8(key))) this.mustBeAllowed(key, store.get(key), who);
    }
  }

  private mustBeAllowed(key: string, value: string | undefined, who: string): void {
    const allowed = this.allowed.get(key) as Set<string | undefined>;
    assert.ok(allowed.has(value), `${who}: ${key} is ${value}, not of ${[...allowed]}`);
  }

  async end(): Promise<void> {
    const { cluster } = this;
    cluster.heal();
    for (const store of cluster.stores) {
      if (store.store !== undefined) continue;
      store.open();
      store.start();
    }
    const regionsOf = (store: TestStore): string =>
      [...store.live.delegates()]
        .sort((a, b) => Buffer.compare(a.region.startKey, b.region.startKey))
        .map(({ applied, merge, region }) => {
          const range = `${utf8Decode(region.startKey)}..${utf8Decode(region.endKey)}`;
          const state = merge.prepared === undefined ? "" : " merging";
          return `${region.id} ${range} ${region.version}/${region.confVer} ${applied}${state}`;
        })
        .join("\n");
    const isAtRest = (): boolean => {
      const texts = cluster.stores.map(regionsOf);
      const all = cluster.stores.flatMap(({ live }) => [...live.allPeers()]);
      return (
        new Set(texts).size === 1 &&
        !texts[0]?.includes("merging") &&
        all.length === 3 * all.filter(({ isLeader }) => isLeader).length
      );
    };
    try {
      await cluster.until("all stores agree", isAtRest, 300);
    } catch (error) {
      const texts = cluster.stores.map((store) => {
        const ids = [...store.live.allPeers()].map(
          ({ isActive, regionId }) => `${regionId}${isActive ? "" : " (destroying)"}`,
        );
        return `store ${store.id}: ${ids.join(", ")}\n${regionsOf(store)}`;
      });
      throw new Error(`${(error as Error).message}\n${texts.join("\n")}`);
    }
    this.takeAnswers();
    for (const key of KEYS) {
      const values = cluster.stores.map((store) => store.get(key));
      assert.is(new Set(values).size, 1, `${key}: ${values}`);
      this.mustBeAllowed(key, values[0], "at the end");
    }
  }
}

function isInside({ endKey, startKey }: Region, key: Uint8Array): boolean {
  return Buffer.compare(startKey, key) < 0 && (endKey.length === 0 || Buffer.compare(key, endKey) < 0);
}

function mustNotOverlap(who: string, peers: readonly Peer[]): void {
  const regions = peers.map(({ region }) => region);
  regions.sort((a, b) => Buffer.compare(a.startKey, b.startKey));
  for (let i = 1; i < regions.length; i++) {
    const [left, right] = [regions[i - 1] as Region, regions[i] as Region];
    const apart = left.endKey.length > 0 && Buffer.compare(left.endKey, right.startKey) <= 0;
    assert.ok(apart, `${who}: regions ${left.id} and ${right.id} overlap`);
  }
}

let merged = 0;
for (const seed of seedsFrom(1, 24)) {
  test(`seed ${seed}`, async () => {
    const cluster = await RaftCluster.open({ seed });
    await cluster.mustLead();
    const run = new Run(cluster, seed);
    try {
      for (let i = 0; i < STEPS; i++) await run.step();
      await run.end();
    } catch (error) {
      const { message } = error as Error;
      const lines = [`SEED=${seed}`, ...run.log, message, cluster.show()];
      throw new Error(lines.join("\n"), { cause: error });
    }
    merged += run.log.filter((line) => line.startsWith("merge")).length;
    cluster.shutdown();
  });
}

test("the seeds merge regions", () => {
  assert.ok(merged > 0);
});

test.run();
