/**
 * The life of a cluster under an operator who draws the manual's commands at right and wrong times.
 *
 * Law 1: at most one cluster serves, unless a loss was accepted in words that were true.
 * Law 2: after `status` says yes, the loss of any host is survived.
 * Law 3: following the advice ends in a yes.
 * Law 7: no message advises giving up a directory, unless another host that runs has all its writes.
 */
import { DAY_MS } from "../../../src/base/index.js";
import { advisesDisposal } from "../../support/disposal.js";
import { followAdvice } from "./advice.js";
import { Ctl } from "./ctl.js";
import { Leader } from "./data.js";
import { HostProcess } from "./process.js";
import { Box, Disk, EPOCH_MS, World } from "./world.js";

const STEP_MS = 500;
/** Hosts that can reach each other have met within this time. */
export const MEETING_MS = 25_000;
const ADVICE_ROUNDS = 30;

export class Life {
  readonly world: World;
  /** What has happened, by kind. */
  readonly counts = new Map<string, number>();
  protected readonly steps: number = 8;
  protected readonly isSameLine: boolean;
  /** The acknowledged writes, with the cluster that took each. */
  protected written: { readonly number: number; readonly clusterId: string }[] = [];
  /** Those that hosts have acknowledged since the last recovery, which had given them up. */
  private readonly forked = new Set<number>();
  /** Whether a recovery has warned of a split. */
  protected mayBeSplit = false;
  /** Since when at most one cluster has served, or hosts could not meet. */
  private excusedMs = 0;
  /** Nobody can correct the clock of an only voter. */
  private readonly singleVoters = new Set<Box>();
  private addresses = 0;
  private generation = 0;

  constructor(readonly seed: number) {
    this.world = new World(seed);
    this.isSameLine = this.world.prng.ratio(1, 2);
    this.world.onExit = (box, code) => this.judgeExit(box, code);
    this.world.onAdvice = (box, text) => this.judgeAdvice(box, text);
  }

  get story(): string[] {
    return this.world.story;
  }

  /** Whether any host that runs has been part of a cluster. */
  get hasMembers(): boolean {
    return this.world.running.some(({ agent }) => agent.report().roster.clusterId !== "");
  }

  /** Rejects with the first law that is broken. */
  async live(): Promise<void> {
    const { time } = this.world;
    const tick = (): void => {
      this.tick();
      time.after(STEP_MS, tick);
    };
    tick();
    const story = this.play().catch(({ message, stack }: Error) =>
      this.world.fail(/^law \d/.test(message) ? message : `a crash: ${stack}`),
    );
    await time.until(story, DAY_MS);
    for (const process of this.world.running) process.kill();
    if (this.world.broken !== undefined) throw new Error(this.world.broken);
  }

  desk(): Ctl {
    return new Ctl(
      this.world,
      "desk",
      this.world.boxes.map(({ address }) => address),
    );
  }

  start(box: Box): void {
    if (box.isGone || box.process !== undefined) return;
    this.world.say(`starts ${box.ip} --join ${box.join}`);
    new HostProcess(this.world, box);
  }

  restart(box: Box): void {
    box.process?.kill();
    this.start(box);
  }

  /** Gives a host an empty disk, and starts it with its old line. */
  replace(box: Box): void {
    box.process?.kill();
    Object.assign(box, { disk: new Disk(), isGone: false });
    this.start(box);
  }

  add(disk = new Disk(), etcdMinor = 4): void {
    const { boxes } = this.world;
    const live = boxes.filter(({ process }) => process !== undefined).map(({ address }) => address);
    const box = new Box(this.newIp(), [...new Set([(boxes[0] as Box).address, ...live])]);
    boxes.push(Object.assign(box, { disk, etcdMinor }));
    this.start(box);
  }

  /** No host that runs has a cluster, so all get the line that names them all. */
  startAnew(): void {
    const boxes = this.world.boxes.filter(({ isGone }) => !isGone);
    this.count("refoundings");
    for (const box of boxes) box.join = boxes.length > 1 ? boxes.map(({ address }) => address) : [];
    for (const box of boxes) this.restart(box);
  }

  mend(): void {
    this.world.say("mends the network");
    this.world.cuts.clear();
  }

  async recover(ctl: Ctl, cutAt?: "buried" | "retiring"): Promise<string> {
    const { world } = this;
    const before = world.running.filter((it) => ctl.reached(it.box.address) !== undefined);
    const note = (text: string): void => {
      this.mayBeSplit ||= /the result is split-brain/.test(text);
    };
    const said = await ctl.recover(note, cutAt);
    world.say(`recover: ${said}`);
    const roster = ctl.leader?.process.agent.report().roster;
    // The verdict counts once the cluster keeps it, because the next run prints it.
    const isKept = cutAt === "retiring" && /interrupted/.test(said);
    if (isKept && /Acknowledged writes/.test(`${roster?.verdict?.lines}`)) this.written = [];
    if (!/serving again/.test(said)) return said;
    this.count("recoveries");
    this.forked.clear();
    for (const { agent, box } of before) {
      const isEnded = roster?.hosts.some(({ id, state }) => id === agent.id && state === "removed");
      if (isEnded && new RegExp(`^Lost: [^\n]*?${box.address}.* Surv`).test(said) && agent.report().roster.clusterId)
        world.fail(`law 1: the recovery has given up ${box.ip}, which answered`);
    }
    const { leader } = ctl;
    if (/no write is lost/.test(said)) this.checkWrites(leader, "a recovery has said that none is lost");
    else this.written = [];
    if (leader !== undefined && world.cuts.size === 0 && leader.group().length === 0)
      world.fail("law 1: a recovery has said that the cluster serves again, and it takes no write");
    return said;
  }

  protected newIp(): string {
    return `${this.generation}.${++this.addresses}`;
  }

  protected count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  protected get leaders(): Leader[] {
    return this.world.running.filter(({ box, leads }) => leads && !box.isStaging).map((it) => new Leader(it));
  }

  protected tick(): void {
    const { etcds, prng, running, time } = this.world;
    for (const etcd of etcds.filter(({ nodes }) => nodes.size > 0)) {
      etcd.step();
      const able = running.filter((it) => it.node?.etcd === etcd && it.mayLead);
      if (etcd.pd !== undefined && !able.includes(etcd.pd)) etcd.pd = undefined;
      else etcd.pd ??= able.find(({ name }) => name === etcd.successor) ?? able[prng.below(able.length || 1)];
    }
    const { leaders } = this;
    if (time.nowMs % 2000 === 0) for (const leader of leaders) leader.schedule();
    for (const { process } of leaders) {
      const aheadMs = process.wallMs - process.hooks.clockGapMs(process.wallMs) - EPOCH_MS - time.nowMs;
      if ((process.node?.etcd.voters.length ?? 0) < 2) this.singleVoters.add(process.box);
      if (aheadMs > DAY_MS && !this.singleVoters.has(process.box))
        this.world.fail(`law 1: the timestamps of ${process.box.ip} follow its wrong clock`);
    }
    if (leaders.length < 2 || this.world.cuts.size > 0) this.excusedMs = time.nowMs;
    const where = (): string => leaders.map(({ process }) => process.box.ip).join(" and ");
    if (time.nowMs - this.excusedMs > MEETING_MS) this.world.fail(`law 1: ${where()} both go on serving`);
    if (leaders.length > 1 && this.isSameLine && !this.mayBeSplit && this.counts.get("refoundings") === undefined)
      this.world.fail(`law 1: ${where()} both serve, and nobody has accepted that`);
  }

  /** A host whose side has served apart must not exit as if all were well. */
  private judgeExit(box: Box, code: string): void {
    this.count(code);
    const isAsked = this.world.retiredIds.has(box.process?.agent.id ?? "");
    const hasForked = box.disk.replica?.writes.some((number) => this.forked.has(number));
    if (code === "RUTILE:Host:Removed" && hasForked && !isAsked)
      this.world.fail(`law 1: ${box.ip} served a fork, and exits 0`);
  }

  private judgeAdvice(box: Box, text: string): void {
    const writes = box.disk.replica?.writes ?? [];
    const hasAll = (other: Box): boolean =>
      other !== box && other.process !== undefined && writes.every((it) => other.disk.replica?.writes.includes(it));
    if (writes.length > 0 && advisesDisposal(text) && !this.world.boxes.some(hasAll))
      this.world.fail(`law 7: ${box.ip} may have the last copy of a write, and is told: ${text}`);
  }

  protected write(): boolean {
    const { leaders } = this;
    const acknowledged = leaders.filter((leader) => {
      const number = this.world.next();
      const isWritten = leader.write(number);
      // What either side of a split takes may be lost, as the operator was told.
      if (isWritten && leaders.length === 1 && !this.mayBeSplit)
        this.written.push({ number, clusterId: leader.process.data?.clusterId ?? "" });
      const epochOf = ({ process }: Leader): number => process.agent.report().roster.epoch;
      if (isWritten && leaders.some((other) => epochOf(other) > epochOf(leader))) this.forked.add(number);
      return isWritten;
    });
    return acknowledged.length > 0;
  }

  private checkWrites(leader: Leader | undefined, claim: string): void {
    const group = leader?.group() ?? [];
    const held = leader?.writes;
    const lost = this.written.find((it) => it.clusterId === leader?.process.data?.clusterId && !held?.has(it.number));
    if (lost !== undefined && group.length > 0) this.world.fail(`law 1: write ${lost.number} is lost, and ${claim}`);
  }

  private async checkYes(): Promise<boolean> {
    const { world } = this;
    const status = await this.desk().status();
    world.say(`status: ${status}`);
    const { leader } = this.desk();
    if (!status.startsWith("Yes") || leader === undefined || this.leaders.length > 1) return false;
    this.count("yes");
    const { box } = world.prng.ratio(1, 2) ? leader.process : world.prng.pick(leader.live);
    world.say(`loses ${box.ip}`);
    box.process?.kill();
    await world.sleep(8000);
    if (!this.write()) world.fail(`law 2: status said yes, and the loss of ${box.ip} stops the cluster`);
    this.start(box);
    return true;
  }

  /** Returns false if no copy of PD's data is left, which only `ctl pd recover` mends. */
  protected async heal(): Promise<boolean> {
    const { world } = this;
    for (let round = 0; round < ADVICE_ROUNDS && world.broken === undefined; round++) {
      await world.sleep(12_000);
      const status = await this.desk().status();
      world.say(`status: ${status}`);
      if (status.startsWith("Yes")) {
        this.checkWrites(this.desk().leader, "no loss was accepted");
        return true;
      }
      const said = await followAdvice(this, status);
      if (/fix the network/.test(said)) this.mend();
      if (/ctl pd recover/.test(said)) {
        this.count("lives that end at ctl pd recover");
        return false;
      }
    }
    world.fail("law 3: the advice does not end in a yes");
    return false;
  }

  protected async play(): Promise<void> {
    const { boxes, prng } = this.world;
    boxes.push(...[1, 2, 3].map(() => new Box(this.newIp(), [])));
    this.giveLines();
    await this.found();
    if (prng.ratio(5, 6) && !(await this.heal())) return;
    for (let step = 0; step < this.steps && this.world.broken === undefined; step++) {
      const [name, act] = prng.pick(Object.entries(this.acts(prng.pick(boxes))));
      this.count(name);
      this.world.say(`-- ${name}`);
      await act();
      await this.world.sleep(prng.pick([0, 700, 3000, 8000, 15_000]) + prng.below(500));
      this.write();
    }
    if (await this.heal()) await this.checkYes();
  }

  protected found(): Promise<void> {
    return this.startInAnyOrder(this.world.boxes);
  }

  protected async startInAnyOrder(boxes: readonly Box[]): Promise<void> {
    const { prng } = this.world;
    for (const box of [...boxes].sort(() => prng.below(3) - 1)) {
      this.start(box);
      await this.world.sleep(prng.below(4000));
    }
  }

  /** The first three hosts get the lines of the manual, and further ones join them. */
  protected giveLines(): void {
    const { boxes } = this.world;
    const list = boxes.slice(0, 3).map(({ address }) => address);
    for (const [at, box] of boxes.entries())
      box.join = this.isSameLine || at > 2 ? list : list.slice(0, Math.min(1, at));
  }

  protected acts(box: Box): Record<string, () => unknown> {
    const { world } = this;
    const { boxes, prng } = world;
    const cutOff = (): void => {
      world.say(`cuts ${box.ip} off`);
      for (const other of boxes) if (other !== box) world.cut(box.ip, other.ip);
    };
    const replace = (): void => {
      const others = boxes.slice(0, 3).filter((it) => it !== box);
      // With all three disks empty, a new cluster is what the operator has asked for.
      if (others.every(({ disk }) => !disk.file?.roster.clusterId)) this.count("refoundings");
      this.replace(box);
    };
    const remove = async (): Promise<void> => world.say(`remove ${box.ip}: ${await this.desk().remove(box.ip)}`);
    const isWhole = async (): Promise<boolean> => (await this.desk().status()) === "Yes.";
    return {
      kill: () => {
        world.say(`kills ${box.ip}`);
        box.process?.kill();
      },
      restart: () => this.restart(box),
      "start all": () => boxes.map((it) => this.start(it)),
      destroy: () => {
        if (boxes.filter(({ isGone }) => !isGone).length < 2) return;
        world.say(`destroys ${box.ip}`);
        box.process?.kill();
        Object.assign(box, { isGone: true, disk: new Disk() });
      },
      "replace a disk": replace,
      "remove and replace, unreached at first": async () => {
        await remove();
        cutOff();
        replace();
        await world.sleep(8000);
        this.mend();
      },
      remove,
      add: () => boxes.length < 5 && this.add(new Disk(), prng.pick([4, 4, 5, 7])),
      clone: async () => {
        if (boxes.length > 4 || box.process === undefined || world.cuts.size > 0 || !(await isWhole())) return;
        if (!box.process?.storeAddress) return;
        this.add(box.disk.copy());
        const clone = boxes.at(-1) as Box;
        if (prng.ratio(1, 2)) world.cut(box.ip, clone.ip);
        await world.sleep(MEETING_MS);
        if (clone.process?.node !== undefined) world.fail("law 1: a clone votes beside its host");
        this.mend();
        await world.sleep(10_000);
        if (clone.process !== undefined || box.process === undefined) world.fail("law 1: a clone is not refused");
      },
      "cut off": cutOff,
      "cut a link": () =>
        world.cut(box.ip, prng.pick(boxes.filter((it) => it !== box)).ip, prng.pick(["all", "2380", "20160"])),
      mend: () => this.mend(),
      "recover at a desk": () => this.recover(this.desk(), prng.pick([undefined, "buried", "retiring"] as const)),
      "recover a host that is cut off": async () => {
        cutOff();
        await world.sleep(6000);
        this.write();
        await this.recover(new Ctl(world, prng.pick(["desk", box.ip]), [box.address]));
      },
      "lose two, and recover twice": async () => {
        if (box.process === undefined || world.cuts.size > 0) return;
        cutOff();
        await world.sleep(prng.pick([0, 5000]));
        this.write();
        for (const other of boxes) if (other !== box) other.process?.kill();
        this.mend();
        const ctl = new Ctl(world, "desk", [box.address]);
        await this.recover(ctl, prng.pick(["buried", "retiring"] as const));
        await this.recover(ctl);
      },
      "move all": async () => {
        if (world.cuts.size > 0 || !(await isWhole())) return;
        this.generation++;
        for (const it of boxes) it.process?.kill();
        for (const it of boxes) it.ip = this.newIp();
        // The first line of the manual has no --join, so the others must find that host.
        this.giveLines();
        for (const it of boxes.slice(3))
          it.join = boxes.map(({ address }) => address).filter((at) => at !== it.address);
        const recoveries = this.counts.get("recoveries");
        const wereAll = boxes.slice(0, 3).every((it) => it.disk.replica && !it.lastError && !it.isGone);
        for (const it of boxes) if (!it.lastError) this.start(it);
        await world.sleep(40_000);
        if (wereAll && recoveries === this.counts.get("recoveries") && !this.write())
          world.fail("law 3: hosts with new addresses do not find each other");
      },
      "set a clock ahead": async () => {
        if (boxes.some((it) => it.clockAheadMs > 0) || !(await isWhole())) return;
        world.say(`the clock of ${box.ip} leaps`);
        box.clockAheadMs = 30 * DAY_MS;
      },
      "ask status": () => this.checkYes(),
    };
  }
}
