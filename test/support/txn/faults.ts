/** Faults of a cluster under load: each breaks something, waits for progress, heals it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "../../../src/base/index.js";
import type { Cluster } from "../../../src/testing/index.js";
import { eventually } from "../eventually.js";
import type { WallClock } from "../time/wall_clock.js";

/** Operations that have to be answered after each step. */
const PROGRESS = 25;
const STEPS_AFTER_CRASH = 20;
const LOST_SHARE = 0.1;
const DELAY_MS = 30;
const PD_CUT_MS = 2000;

export type FaultKind =
  "kill" | "pause" | "cut" | "transfer" | "split" | "PD kill" | "jump" | "loss" | "delay" | "merge" | "PD cut";

export interface TxnFaultsDeps {
  readonly cluster: Cluster;
  readonly load: { readonly acknowledged: number };
  /** The keys of the load as region boundaries: faults meet their leaders, and split there. */
  readonly keys: readonly Uint8Array[];
  readonly prng: Prng;
  /** None: the wall clock does not jump. */
  readonly wall: WallClock | undefined;
  /** Members that are not killed, so that their memory can be watched: PD, and stores by index. */
  readonly spared?: readonly ("pd" | number)[];
}

export class TxnFaults {
  /** How often each kind has happened. */
  readonly counts = new Map<FaultKind, number>();
  /** Jumps as PD and the stores saw them, for messages. */
  readonly jumps: string[] = [];
  /** How long each step took, for messages. */
  readonly steps: string[] = [];
  private stepMs = performance.now();
  private furthest = 0;

  constructor(private readonly deps: TxnFaultsDeps) {}

  /**
   * Each kind of fault once, at leaders of random keys. The wall clock jumps before the first, and
   * while PD is down, which has to go on above all timestamps that it gave.
   */
  async round(jumps: readonly [before: number, whilePdIsDown: number]): Promise<void> {
    this.stepMs = performance.now();
    await this.progress();
    await this.jump(jumps[0]);
    await this.killLeader();
    await this.transfer();
    await this.pauseLeader();
    await this.split();
    if (!this.deps.spared?.includes("pd")) await this.restartPd(jumps[1]);
    await this.cutLeader();
    await this.progress();
  }

  /** The faults that only long runs have time for, each once. */
  async furtherRound(): Promise<void> {
    const { cluster } = this.deps;
    cluster.dropRaft(LOST_SHARE);
    await this.healLinks("loss");
    cluster.delayLink(DELAY_MS, { from: await this.leader() });
    await this.healLinks("delay");
    cluster.cut({ from: "pd" });
    await sleep(PD_CUT_MS);
    cluster.heal();
    await this.progress();
    this.note("PD cut");
    await this.merge();
  }

  /** For a cluster of one store: splits at all keys, a crash, and a merge. */
  async roundOfOneStore(): Promise<void> {
    const { cluster, keys } = this.deps;
    for (const _ of keys) await this.split();
    await cluster.kill(0);
    await cluster.restart(0);
    for (let i = 0; i < STEPS_AFTER_CRASH; i++) await this.progress();
    await this.merge();
  }

  /** Lets every store lead every region, and the first store once more. */
  async passLeadersAround(): Promise<void> {
    const { cluster } = this.deps;
    for (let turn = 0; turn <= cluster.stores.length; turn++) {
      for (const { id } of await cluster.regions()) {
        await cluster.transferLeader(id, turn % cluster.stores.length);
      }
      await this.progress();
      this.note("transfer");
    }
  }

  /**
   * Ends jumps with the clock that was furthest ahead. While it is behind the timestamps that PD
   * gave, their physical part stands still, as in PD: locks of clients that gave up would not
   * expire.
   */
  async settle(): Promise<void> {
    if (this.furthest > 0) await this.jump(this.furthest);
  }

  private note(kind: FaultKind): void {
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    const nowMs = performance.now();
    this.steps.push(`${kind} ${((nowMs - this.stepMs) / 1000).toFixed(1)}`);
    this.stepMs = nowMs;
  }

  /** Waits until some more operations were answered. */
  private async progress(): Promise<void> {
    const { load } = this.deps;
    const target = load.acknowledged + PROGRESS;
    await eventually(`${target} operations`, () => load.acknowledged >= target);
  }

  /** Raw operations go on without PD, so after its restart it may not have heard of a leader yet. */
  private async leader(): Promise<number> {
    const { cluster, keys, prng } = this.deps;
    const key = prng.pick(keys);
    const found = await eventually("a leader that PD knows", () =>
      cluster.leaderOf(key).then(
        (store) => ({ store }),
        () => undefined,
      ),
    );
    return found.store;
  }

  private async jump(seconds: number): Promise<void> {
    const { cluster, wall } = this.deps;
    if (wall === undefined) return;
    wall.jump(seconds);
    await this.observe(seconds, wall, cluster);
  }

  private async observe(seconds: number, wall: WallClock, cluster: Cluster): Promise<void> {
    this.furthest = Math.max(this.furthest, seconds);
    const seen = await wall.observed(cluster);
    this.jumps.push(`${seconds} s (seen ${seen.join(" ")})`);
    this.note("jump");
    await this.progress();
  }

  private async killLeader(): Promise<void> {
    const { cluster, spared } = this.deps;
    let store = await this.leader();
    while (spared?.includes(store)) store = (store + 1) % cluster.stores.length;
    await cluster.kill(store);
    await this.progress();
    await cluster.restart(store);
    await cluster.ready();
    this.note("kill");
  }

  private async pauseLeader(): Promise<void> {
    const { cluster } = this.deps;
    const leader = await this.leader();
    cluster.pause(leader);
    await this.progress();
    cluster.resume(leader);
    await cluster.ready();
    this.note("pause");
  }

  private async cutLeader(): Promise<void> {
    const { cluster } = this.deps;
    const leader = await this.leader();
    for (const { index } of cluster.stores) {
      if (index !== leader) cluster.cut({ from: leader, to: index });
    }
    await this.healLinks("cut");
  }

  private async healLinks(kind: FaultKind): Promise<void> {
    const { cluster } = this.deps;
    await this.progress();
    cluster.heal();
    await cluster.ready();
    this.note(kind);
  }

  /** Merges a region that begins at a key of the workload into the one before it. */
  async merge(): Promise<void> {
    const { cluster, keys, prng } = this.deps;
    const regions = await cluster.regions();
    const source = prng.pick(regions.filter(({ startKey }) => keys.some((key) => Buffer.compare(key, startKey) === 0)));
    const body = JSON.stringify({
      name: "merge-region",
      source_region_id: Number(source.id),
      target_region_id: Number(regions[regions.indexOf(source) - 1]?.id),
    });
    await eventually(`region ${source.id} is merged`, async () => {
      // PD refuses while either region has an operator, this one too.
      const url = `http://${cluster.pdEndpoints[0]}/pd/api/v1/operators`;
      await (await fetch(url, { method: "POST", body })).arrayBuffer();
      await this.progress();
      return (await cluster.regions()).every(({ id }) => id !== source.id);
    });
    this.note("merge");
  }

  private async transfer(): Promise<void> {
    const { cluster, prng } = this.deps;
    const region = prng.pick(await cluster.regions());
    const leader = cluster.stores.find(({ id }) => id === region.leader?.storeId)?.index ?? 0;
    await cluster.transferLeader(region.id, (leader + 1) % cluster.stores.length);
    await this.progress();
    this.note("transfer");
  }

  /** Splits at a key where no region begins yet, if there is one. */
  private async split(): Promise<void> {
    const { cluster, prng } = this.deps;
    const starts = (await cluster.regions()).map(({ startKey }) => startKey);
    const isNew = (key: Uint8Array): boolean => starts.every((start) => Buffer.compare(start, key) !== 0);
    const keys = this.deps.keys.filter(isNew);
    if (keys.length === 0) return;
    await cluster.splitAt(prng.pick(keys));
    await this.progress();
    this.note("split");
  }

  private async restartPd(seconds: number): Promise<void> {
    const { cluster, wall } = this.deps;
    await cluster.killPd();
    wall?.jump(seconds);
    await cluster.startPd();
    if (wall === undefined) await this.progress();
    else await this.observe(seconds, wall, cluster);
    this.note("PD kill");
  }
}
