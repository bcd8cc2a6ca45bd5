/**
 * Hosts and their continuous backup in one life. It begins as a container that is deployed several times, and grows
 * into three hosts. Their operator also restores, copies directories and brings old hosts back.
 *
 * The laws of ../hosts/life.ts and ../backup/laws.ts hold, and:
 * Law 5: a container that restores itself has all that the last one acknowledged before it stopped in order.
 * Law 6: the hosts of a replaced cluster keep their data, and change nothing in the restored one.
 */
import { ToolError } from "../../../src/base/index.js";
import { checkToldOrSafe, must, NOTICE_INTERVALS } from "../backup/laws.js";
import { restoredFrom } from "../backup/reader.js";
import { GRACE_MS, type Run } from "../backup/run.js";
import type { Store } from "../backup/store.js";
import { Life as HostsLife, MEETING_MS } from "../hosts/life.js";
import { Box, Disk } from "../hosts/world.js";
import { Backups, numbersOf } from "./backups.js";

/** A new writer has waited for the last one and made its base within this time. */
const BACKED_UP_MS = 25_000;
/** How many of the acts of ../hosts/life.ts stand beside those of this file in each step. */
const OTHER_ACTS = 4;

export class Life extends HostsLife {
  protected override readonly steps = 3;
  private readonly backups = new Backups(this.world);

  protected override tick(): void {
    super.tick();
    this.backups.follow(this.leaders);
  }

  protected override async play(): Promise<void> {
    const { backups, world } = this;
    await super.play();
    await world.sleep(BACKED_UP_MS);
    await backups.oracle.checkMoments(false);
    for (const run of backups.runs.values()) {
      if (!(await backups.oracle.gives(run.store, run.store.now())))
        await world.sleep(NOTICE_INTERVALS * backups.setting.intervalMs);
      const isSafe = await checkToldOrSafe(backups.setting, backups.oracle, run, run.store.now());
      this.count(isSafe ? "backed up at the end" : "told at the end");
    }
  }

  protected override async found(): Promise<void> {
    const store = await this.deploys();
    await this.spread(this.world.boxes, async () => store);
  }

  protected override acts(box: Box): Record<string, () => unknown> {
    const others = Object.entries(super.acts(box));
    const whenWhole = (act: () => Promise<void>) => async (): Promise<void> => {
      if (this.world.cuts.size > 0 || (await this.desk().status()) !== "Yes.") return;
      await this.world.sleep(BACKED_UP_MS);
      const [run] = this.backups.runs.values();
      if (run !== undefined && (await this.backups.oracle.gives(run.store, run.store.now()))) await act();
    };
    return {
      ...Object.fromEntries(Array.from({ length: OTHER_ACTS }, () => this.world.prng.pick(others))),
      "restore, and bring the old hosts back": whenWhole(() => this.restoreBesideOldHosts()),
      "recover a survivor that lags behind the backup": whenWhole(() => this.recoverLagging(box)),
      "restore-if-empty on the first host": whenWhole(async () => {
        for (const { process } of this.world.boxes) process?.kill();
        const store = await this.backups.restoreIfEmpty();
        must(store instanceof ToolError, "law 1: a first host restores a second cluster");
        await this.startInAnyOrder(this.world.boxes);
      }),
    };
  }

  private async close(run: Run): Promise<void> {
    await run.backup?.stop(GRACE_MS);
    await run.end("kill");
  }

  /** Returns the data of the last container. Each starts a little before or after the end of the one before it. */
  private async deploys(): Promise<Store> {
    const { backups, world } = this;
    const { prng } = world;
    const served = (store: Store | ToolError): Store => {
      must(!(store instanceof ToolError), `law 5: no container runs, and the next one fails: ${store}`);
      return store;
    };
    if (prng.ratio(1, 3)) {
      const run = backups.run(await backups.newStore(undefined));
      await world.sleep(prng.below(3000));
      await run.end("kill");
      this.count("first runs that are killed");
    }
    let store = served(await backups.restoreIfEmpty());
    for (let count = prng.range(1, 4); count > 0; count--) {
      const run = backups.run(store);
      store.write(`${world.next()}`, "");
      await world.sleep(prng.pick([1000, 8000, 30_000]));
      const next = prng.ratio(3, 4) ? backups.restoreIfEmpty() : undefined;
      await world.sleep(prng.below(prng.pick([500, 5000, 20_000])));
      if (prng.ratio(1, 2)) store.write(`${world.next()}`, "");
      await this.close(run);
      store = served(await (next ?? backups.restoreIfEmpty()));
      const has = new Set(numbersOf(store));
      must(
        numbersOf(run.store).every((it) => has.has(it)),
        "law 5: a deploy has lost a write",
      );
      this.count(next === undefined ? "deploys" : "overlapping deploys");
    }
    return store;
  }

  private diskOf(store: Store): Disk {
    const storeId = this.world.next();
    const disk = new Disk();
    disk.pd = { clusterId: store.clusterId, stores: [{ id: storeId, address: "", state: "up" }] };
    disk.replica = {
      storeId,
      writes: numbersOf(store),
      conf: { voters: [storeId], learners: [], version: 1 },
    };
    return disk;
  }

  /** Starts hosts, of which the first has restored data. Each other is empty, has a copy, or has its own restore. */
  private async spread(boxes: readonly Box[], restore: () => Promise<Store>): Promise<void> {
    const disk = this.diskOf(await restore());
    for (const [at, box] of boxes.entries()) {
      const way = at === 0 ? "first" : this.world.prng.pick(["empty", "empty", "copied", "restored"]);
      this.count(`${way} directories`);
      box.disk = way === "empty" ? new Disk() : way === "restored" ? this.diskOf(await restore()) : disk.copy();
    }
    await this.startInAnyOrder(boxes);
    await this.world.sleep(MEETING_MS);
    must(this.leaders.length === 1, `law 1: ${this.leaders.length} hosts serve a restore`);
  }

  private async restoreBesideOldHosts(): Promise<void> {
    const { backups, world } = this;
    const [first, ...old] = world.running.map(({ box }) => box) as [Box, ...Box[]];
    this.write();
    for (const { process } of world.boxes) process?.kill();
    const restored = await restoredFrom(backups.oracle.place);
    must(!(restored instanceof ToolError), `law 1: ${restored}`);
    const fresh = [first, new Box(this.newIp(), []), new Box(this.newIp(), [])];
    world.boxes.splice(0, Infinity, ...fresh);
    this.giveLines();
    await this.spread(fresh.slice(0, world.prng.range(1, 4)), () => backups.newStore(restored));
    // Old hosts know only that address of the restored cluster.
    if (first.process === undefined) this.replace(first);
    await world.sleep(MEETING_MS);
    this.write();
    const stateOf = (): string =>
      JSON.stringify([old.map(({ disk }) => disk.replica), this.leaders.map((it) => [...it.writes])]);
    const before = stateOf();
    world.boxes.push(...old);
    await this.startInAnyOrder(old);
    await world.sleep(MEETING_MS);
    must(stateOf() === before, "law 6: old hosts and a restored cluster have changed each other");
    must(
      old.every(({ process }) => process === undefined),
      "law 6: an old host is not refused",
    );
    world.boxes.length = fresh.length;
    this.count("old hosts that came back");
  }

  private async recoverLagging(survivor: Box): Promise<void> {
    const { backups, world } = this;
    if (survivor.process === undefined) return;
    survivor.process.kill();
    await world.sleep(8000);
    this.write();
    await world.sleep(BACKED_UP_MS);
    for (const { process } of world.boxes) process?.kill();
    this.start(survivor);
    await world.sleep(8000);
    if (!/serving again/.test(await this.recover(this.desk()))) return;
    this.write();
    await world.sleep(2 * BACKED_UP_MS);
    for (const { store } of backups.runs.values())
      must(await backups.oracle.gives(store, store.now()), "law 1: the backup does not give the recovered cluster");
    this.count("lagging survivors");
  }
}
