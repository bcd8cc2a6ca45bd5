/**
 * A life whose operator also works with copies: restores, clones and snapshots of disks. The operator adds stores too.
 *
 * The laws of life.ts hold, and:
 * Law 6: the hosts of a replaced cluster stop, and change nothing in the restored one.
 * Law 8: hosts at their recorded addresses never give way to clones.
 * Law 9: hosts that are back from snapshots serve or name the procedure, which keeps all that the newest one has.
 */
import { SNAPSHOTS_ADVICE } from "../../../src/base/index.js";
import { lineageAfter } from "../../../src/format/region/index.js";
import { must } from "../backup/laws.js";
import { type Leader, type PdData, type Replica, replicaOf } from "./data.js";
import { Life as HostsLife, MEETING_MS } from "./life.js";
import { hostWithMajority } from "./placement.js";
import type { HostProcess } from "./process.js";
import { Box, type Disk } from "./world.js";

const SNAPSHOT_GAP_MS = 4000;
/** How many of the acts of life.ts stand beside those of this file in each step. */
const OTHER_ACTS = 10;

export class Life extends HostsLife {
  /** The hosts of the stores that were added, once for each. */
  private addedStores: Box[] = [];

  protected override acts(box: Box): Record<string, () => unknown> {
    const { world } = this;
    const others = Object.entries(super.acts(box));
    const whenWhole = (act: (hosts: Box[], leader: Leader) => Promise<void>) => async () => {
      // Writes that a side of a split has acknowledged may be lost, so the two must have met.
      if (this.mayBeSplit) await world.sleep(MEETING_MS);
      if (world.cuts.size > 0 || (await this.desk().status()) !== "Yes.") return;
      const [leader, other] = this.leaders;
      const hosts = leader?.live.map((it) => it.box) ?? [];
      if (leader !== undefined && other === undefined && hosts.length === world.running.length)
        await act(hosts, leader);
    };
    return {
      ...Object.fromEntries(Array.from({ length: OTHER_ACTS }, () => world.prng.pick(others))),
      "restore into a running cluster": whenWhole((...all) => this.restoreIntoRunning(...all)),
      "clone all hosts": whenWhole((...all) => this.cloneAll(...all)),
      "put back snapshots": whenWhole((...all) => this.putBackSnapshots(...all)),
      "add stores to a host": whenWhole((hosts) => this.addStores(hosts)),
    };
  }

  private killAll(): void {
    for (const process of this.world.running) process.kill();
  }

  private serves(writes: Iterable<number>): boolean {
    const held = this.leaders[0]?.writes;
    return this.leaders.length === 1 && [...writes].every((it) => held?.has(it)) && this.write();
  }

  /** As `ctl restore` tells PD. */
  private lineageFrom({ clusterId, lineage = [] }: PdData, process: HostProcess): string[] {
    const own = BigInt(process.data?.clusterId ?? 0);
    return lineageAfter(own, [], [clusterId, ...lineage].map(BigInt), process.wallMs).map(String);
  }

  private async restoreIntoRunning(hosts: Box[], leader: Leader): Promise<void> {
    const { world } = this;
    const backup = { data: leader.process.data as PdData, writes: [...leader.writes] };
    this.write();
    this.killAll();
    const first = world.prng.pick(hosts);
    const old = hosts.filter((it) => it !== first);
    this.count("refoundings");
    first.join = [];
    this.replace(first);
    await world.sleep(8000);
    const process = first.process as HostProcess;
    process.save({ lineage: this.lineageFrom(backup.data, process) });
    replicaOf(process).writes = backup.writes;
    if (world.boxes.length < 5 && world.prng.ratio(1, 3)) {
      this.add();
      await world.sleep(MEETING_MS);
    }
    this.write();
    const writes = this.leaders[0]?.writes ?? [];
    await this.startInAnyOrder(old);
    await world.sleep(MEETING_MS);
    must(first.process === process, "law 6: a restored host gives way to the old ones");
    must(this.serves(writes), "law 6: a restored cluster has lost a write");
    must(
      old.every((it) => it.process === undefined),
      "law 6: an old host is not refused",
    );
    // Two hosts without --join would each bootstrap a cluster on an empty disk.
    for (const box of world.boxes) box.join = world.boxes.map(({ address }) => address);
    this.count("restores that old hosts have met");
  }

  private async cloneAll(hosts: Box[], leader: Leader): Promise<void> {
    const { world } = this;
    const { prng } = world;
    const { writes } = leader;
    this.killAll();
    const clones = hosts.map(({ disk, etcdMinor }) =>
      Object.assign(new Box(this.newIp(), []), { disk: disk.copy(), etcdMinor, isStaging: true }),
    );
    const list = clones.map(({ address }) => address);
    // A clone that names only the first one looks like a host that has moved, until it has met the other clones.
    const isListed = prng.ratio(2, 3);
    for (const [at, clone] of clones.entries()) clone.join = isListed ? list : list.slice(0, Math.min(1, at));
    world.boxes.push(...clones);
    const staging = this.startInAnyOrder(clones);
    if (!isListed) await staging;
    await world.sleep(1000 + prng.below(20_000));
    await Promise.all([staging, this.startInAnyOrder(hosts)]);
    await world.sleep(MEETING_MS);
    const ended = hosts.find(({ process }) => process === undefined);
    must(ended === undefined, `law 8: ${ended?.ip} gives way to clones`);
    const isMixed = hosts.some(({ disk }) => disk.file?.roster.hosts.some(({ address }) => list.includes(address)));
    must(!isMixed && this.serves(writes), "law 8: production has not gone on without the clones");
    this.count(clones.some(({ process }) => process?.leads) ? "clones that serve" : "clones that stop");
    for (const { process } of clones) process?.kill();
    world.boxes.length -= clones.length;
  }

  /** Returns the disks in the order of their age. PD hears of some generations of the stores. */
  private async takeSnapshots(hosts: readonly Box[], leader: Leader): Promise<Disk[]> {
    const { world } = this;
    const areReported = world.prng.ratio(1, 2);
    const disks: Disk[] = [];
    for (const box of hosts) {
      await world.sleep(SNAPSHOT_GAP_MS);
      this.write();
      const generation = world.next();
      for (const it of areReported ? leader.live : []) replicaOf(it).generation = generation;
      const isLive = (id: number): boolean => leader.live.some((it) => replicaOf(it).storeId === id);
      leader.process.saveStores(leader.stores.map((it) => (areReported && isLive(it.id) ? { ...it, generation } : it)));
      disks.push(box.disk.copy());
    }
    return disks;
  }

  private async putBackSnapshots(hosts: Box[], leader: Leader): Promise<void> {
    const { world } = this;
    const etcd = leader.process.node?.etcd;
    if (hosts.length !== 3 || etcd === undefined) return;
    const byAge = hosts.toSorted(() => world.prng.below(3) - 1);
    const disks = await this.takeSnapshots(byAge, leader);
    const putBack = (): void => {
      this.killAll();
      for (const [at, box] of byAge.entries()) box.disk = (disks[at] as Disk).copy();
      Object.assign(etcd, { isRewound: true, leader: undefined, pd: undefined });
    };
    const [newest, { writes }] = [byAge[2] as Box, disks[2]?.replica as Replica];
    this.write();
    putBack();
    this.written = [];
    const { onAdvice } = world;
    let isNamed = false;
    world.onAdvice = (box, text) => {
      isNamed ||= text.replaceAll('\\"', '"').includes(SNAPSHOTS_ADVICE);
      onAdvice(box, text);
    };
    await this.startInAnyOrder(hosts);
    await world.sleep(2 * MEETING_MS);
    world.onAdvice = onAdvice;
    if ((await this.desk().status()) === "Yes.") {
      must(this.serves(writes), "law 9: hosts from snapshots serve less than the newest has");
      return this.count("snapshots that simply start");
    }
    must(isNamed, "law 9: hosts from snapshots do not serve, and no message names the procedure");
    putBack();
    this.start(newest);
    await world.sleep(8000);
    await this.recover(this.desk());
    must(this.serves(writes), "law 9: the procedure loses a write of the newest snapshot");
    for (const box of byAge.slice(0, 2)) {
      box.join = [...new Set([...box.join, newest.address])];
      this.replace(box);
    }
    this.count("snapshots that need the procedure");
  }

  /** The address by which PD knows the store with this number. */
  private storeAddress({ ip }: Box, number: number): string {
    return `${ip}:${20160 + number}`;
  }

  private async addStores(hosts: Box[]): Promise<void> {
    const { prng } = this.world;
    const box = prng.pick(hosts);
    this.addedStores = [...this.addedStores.filter((it) => hosts.includes(it)).slice(-2), box, box];
    const stores = [...hosts, ...this.addedStores].map((it, number) => ({
      host: it.ip,
      address: this.storeAddress(it, number),
    }));
    const host = await hostWithMajority(stores, hosts.length, BigInt(prng.nextU32()));
    must(host === undefined, `law 2: status said yes, and PD moves a majority onto ${host}`);
    this.count("hosts with added stores");
  }
}
