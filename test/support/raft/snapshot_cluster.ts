/**
 * A RaftCluster that runs one event at a time, with links that take a millisecond. A test can stop it after any
 * event, such as in the middle of a snapshot, whereas `settle` and `tick` finish all work that needs no time.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { RegionError } from "../../../src/format/region/index.js";
import {
  type AdminCommand,
  type CommandResult,
  type Peer,
  REPLICATION_DEFAULTS,
  type ReplicationOptions,
} from "../../../src/store/raftstore/index.js";
import { peerOn, RaftCluster, REGION_ID, type TestStore } from "./cluster.js";
import { dataOf } from "./snapshot_store.js";

const REPLICATION: Partial<ReplicationOptions> = {
  raftBaseTickIntervalMs: 100,
  raftStoreMaxLeaderLeaseMs: 800,
  peerStaleStateCheckIntervalMs: 0,
  storeLivenessTimeoutMs: REPLICATION_DEFAULTS.storeLivenessTimeoutMs,
  hibernateRegions: REPLICATION_DEFAULTS.hibernateRegions,
};

export class SnapshotCluster extends RaftCluster {
  /** Events so far. */
  fired = 0;

  /** Starts the stores, with the first region on the first `voters` of them, and makes store 1 lead. */
  static async start(
    stores: number,
    voters: number,
    options: Partial<ReplicationOptions> = {},
  ): Promise<SnapshotCluster> {
    const cluster = new SnapshotCluster({ stores, linkMs: 1, options: { ...REPLICATION, ...options } });
    await cluster.boot(voters);
    await cluster.lead(1);
    return cluster;
  }

  /** The store whose peer leads the region, with or without a lease. */
  leader(regionId = REGION_ID): TestStore | undefined {
    return this.stores.find((store) => store.peer(regionId)?.isLeader === true);
  }

  /** Stops after the first event that makes the condition hold. */
  async stepUntil(what: string, condition: () => boolean, limitMs = 60_000): Promise<void> {
    const endMs = this.clock.monotonicMs() + limitMs;
    while (!condition()) {
      if (!(await this.step(endMs))) throw new Error(`${what}: not within ${limitMs} virtual ms\n${this.show()}`);
    }
  }

  /** Lets virtual time pass. */
  async pass(ms: number): Promise<void> {
    const endMs = this.clock.monotonicMs() + ms;
    while (await this.step(endMs));
  }

  /** Writes keys through the leader; resolves when they are acknowledged. */
  async write(entries: Readonly<Record<string, string>>, regionId = REGION_ID): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      await this.stepUntil("a leader to write to", () => this.leader(regionId) !== undefined);
      const error = await this.errorOf("a write", this.putAll(this.leader(regionId) as TestStore, entries, regionId));
      if (error === undefined) return;
      assert.ok(attempt < 50, `refused: ${error.message}`);
      // As a client: another leader, or a split that the peer has not heard of.
      await this.pass(20);
    }
  }

  /** Writes `count` keys below `prefix`, a few entries of the log. */
  async fill(prefix: string, count: number, value: string): Promise<void> {
    const entries = Array.from({ length: count }, (_, i) => [
      `${prefix}${String(i).padStart(5, "0")}`,
      `${value} ${i}`,
    ]);
    while (entries.length > 0) await this.write(Object.fromEntries(entries.splice(0, 50)));
  }

  /** Proposes a command once; resolves with the error, or undefined when it was applied. */
  propose(command: AdminCommand): Promise<RegionError | undefined> {
    const leader = this.leader();
    assert.ok(leader, "there is a leader");
    return this.errorOf(command.kind, this.admin(leader, REGION_ID, command));
  }

  /** Makes store `id` lead. */
  async lead(id: number): Promise<void> {
    const isThere = (): boolean => this.store(id).peer()?.isLeader === true;
    await this.stepUntil("a leader", () => this.leader() !== undefined);
    for (let attempt = 0; !isThere() && attempt < 20; attempt++) {
      await this.stepUntil("a leader", () => this.leader() !== undefined);
      await this.pass(300);
      await this.propose({ kind: "transferLeader", peer: peerOn(id) });
      await this.pass(500);
    }
    assert.ok(isThere(), `store ${id} leads\n${this.show()}`);
    await this.write({ zled: `${id}` });
  }

  /** Compacts the leader's log up to the applied index; the other logs follow. */
  async compact(): Promise<void> {
    const { applied, rawNode } = this.leader()!.peer() as Peer;
    const index = applied - 1;
    assert.is(await this.propose({ kind: "compactLog", index, term: rawNode.termAt(index) as number }), undefined);
  }

  /** Waits until the store has applied what the leader has, and holds the same data. */
  async caughtUp(store: TestStore, regionId = REGION_ID): Promise<void> {
    await this.stepUntil(`store ${store.id} catches up`, () => {
      const [own, leader] = [store.peer(regionId), this.leader(regionId)?.peer(regionId)];
      if (own?.dataReady !== true || leader === undefined) return false;
      return own.applied === leader.applied && leader.applied === leader.rawNode.committed;
    });
    const { region } = store.peer(regionId) as Peer;
    const dataAt = ({ engine }: TestStore): string => dataOf(engine, region).join("\n");
    assert.ok(dataAt(store) === dataAt(this.leader(regionId) as TestStore), `store ${store.id} has other data`);
  }

  private async errorOf(what: string, answers: readonly CommandResult<unknown>[]): Promise<RegionError | undefined> {
    await this.stepUntil(`${what} is answered`, () => answers.length > 0);
    return answers[0]?.ok === false ? answers[0].error : undefined;
  }

  /** Runs the next event. If none comes before `endMs`, it moves the clock there and returns false. */
  private async step(endMs: number): Promise<boolean> {
    const running = this.stores.filter(({ store }) => store !== undefined);
    let event = running.find(({ deferred }) => deferred.length > 0)?.deferred.shift();
    if (event === undefined) {
      const timers = [this, ...running].map((it) => it.timers).reduce((a, b) => (b.nextMs < a.nextMs ? b : a));
      this.clock.advance(Math.max(0, Math.min(timers.nextMs, endMs) - this.clock.monotonicMs()));
      if (timers.nextMs > endMs) return false;
      event = () => timers.runNext();
    }
    this.fired++;
    event();
    await nextTurn();
    return true;
  }
}
