/**
 * Reports to PD what this store remembers (shared/marks.ts) and keeps PD's marks: once per store heartbeat, soon after
 * a region has changed, and when the store stops. A lost report is not repeated, as the next one follows.
 *
 * A report has a new generation unless the replicas have written nothing since the last one. In that case a copy of the
 * directory lacks no write and no vote, so PD need not tell it from the original.
 *
 * So PD cannot recognize a copy that was made within one heartbeat (10 s) before a crash, nor any copy if its own data
 * is older or rebuilt. A store on such a copy catches up or exits with RUTILE:Store:OldCopy, and may vote until then.
 */
import { type Logger, ok, type Timers } from "../../../base/index.js";
import {
  type Marks,
  type MarksAnswer,
  NO_MARKS,
  type PdReply,
  type Region,
  type RegionOrder,
  type SplitIds,
  type StoreInfo,
  type StoreMemory,
} from "../../../format/region/index.js";
import { ConfChangeType } from "../../raft/index.js";
import type { StoreMarks } from "../shared/marks.js";
import type { PdPort } from "../types/pd_port.js";

export interface MarkReportDeps {
  readonly pd: Pick<PdPort, "exchangeMarks">;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly marks: StoreMarks;
  /** The regions of this store. */
  readonly regions: () => readonly Region[];
  /** Returns how many writes the replicas have submitted. */
  readonly writesCount: () => number;
}

/** The changes within this time share one generation. */
const HURRIED_MS = 250;
/** A stopping store waits no longer for PD. */
const LAST_REPORT_WAIT_MS = 500;

export class MarkReports {
  private cancel = (): void => {};
  /** Undefined while no generations are reported by the clock. */
  private intervalMs: number | undefined;
  private isHurried = false;
  private isReporting = false;
  private isStopped = false;
  /** The count of writes when the last report began. */
  private coveredWrites = 0;

  constructor(
    private readonly info: Pick<StoreInfo, "id" | "address">,
    private readonly deps: MarkReportDeps,
  ) {}

  start(intervalMs: number): void {
    if (this.deps.pd.exchangeMarks === undefined) return;
    this.intervalMs = intervalMs;
    this.schedule();
  }

  /**
   * Brings the next generation forward, after a change of a region's epoch or leader. PD would take the
   * reports of a copy from before that change as stale, and route its keys nowhere.
   */
  hurry(): void {
    if (this.isHurried) return;
    this.isHurried = true;
    if (!this.isReporting) this.schedule();
  }

  /** Reports a last generation, so that PD recognizes every copy that was made while the store ran. */
  async finish(): Promise<void> {
    if (this.intervalMs === undefined || this.isStopped) return;
    this.intervalMs = undefined;
    this.cancel();
    await this.advance();
    await new Promise<void>((resolve) => {
      const cancel = this.deps.timers.after(LAST_REPORT_WAIT_MS, resolve);
      void this.exchange().then(() => {
        cancel();
        resolve();
      });
    });
  }

  /** Nothing is sent after this, and no further write begins. */
  stop(): void {
    this.isStopped = true;
    this.cancel();
  }

  /** Resolves when the next generation is durable. */
  advance(): Promise<void> {
    if (this.deps.pd.exchangeMarks === undefined) return Promise.resolve();
    return new Promise((resolve) => this.deps.marks.advance(resolve));
  }

  /** Reports to PD, and keeps the marks of its answer. */
  async exchange(): Promise<PdReply<MarksAnswer>> {
    const { marks, pd } = this.deps;
    if (pd.exchangeMarks === undefined || this.isStopped) {
      return ok({ marks: NO_MARKS, generation: 0 });
    }
    const { address, id: storeId } = this.info;
    const reply = await pd.exchangeMarks({ storeId, address, memory: this.memory() });
    if (reply.ok && !this.isStopped) marks.keep(reply.value.marks);
    return reply;
  }

  /** Answers a call of PD or of `pd recover` with what this store remembered before `told`. */
  async recall(told: Marks | undefined): Promise<StoreMemory> {
    const memory = this.memory();
    if (told !== undefined && !this.isStopped) {
      await new Promise<void>((resolve) => this.deps.marks.keepDurably(told, resolve));
    }
    return memory;
  }

  /** Returns why a split with these ids is refused, or undefined. */
  checkSplit(regionId: number, ids: readonly SplitIds[]): string | undefined {
    const all = ids.flatMap(({ newPeerIds, newRegionId }) => [newRegionId, ...newPeerIds]);
    return this.checkNewIds(regionId, all);
  }

  /** Returns why an order that adds peers is refused, or undefined. */
  checkOrder({ changePeers = [], regionId }: RegionOrder): string | undefined {
    const added = changePeers.filter(({ type }) => type !== ConfChangeType.RemoveNode);
    if (added.length === 0) return undefined;
    const members = this.deps.regions().find(({ id }) => id === regionId)?.peers ?? [];
    const ids = added.map(({ peer }) => peer.id).filter((id) => !members.some((m) => m.id === id));
    return this.checkNewIds(regionId, ids);
  }

  /** If this store has seen one of the ids before, it says so and reports to PD, whose ids then leap. */
  private checkNewIds(regionId: number, ids: readonly number[]): string | undefined {
    const { logger, marks, regions } = this.deps;
    const id = marks.findSeen(ids, regions);
    if (id === undefined) return undefined;
    const message = "pd has handed out an id that is in use; is its data an old copy?";
    logger.error(message, { region_id: regionId, id });
    void this.exchange();
    return `region ${regionId} refuses the id ${id}, which PD has handed out twice`;
  }

  private schedule(): void {
    const { intervalMs } = this;
    if (intervalMs === undefined || this.isStopped) return;
    this.cancel();
    const { timers } = this.deps;
    const report = (): void => void this.report();
    if (this.isHurried) this.cancel = timers.after(Math.min(HURRIED_MS, intervalMs), report);
    else this.cancel = timers.after(intervalMs, report, "poll");
  }

  private async report(): Promise<void> {
    const writes = this.deps.writesCount();
    const hasChanged = this.isHurried || writes !== this.coveredWrites;
    this.coveredWrites = writes;
    this.isHurried = false;
    this.isReporting = true;
    if (hasChanged) await this.advance();
    const reply = await this.exchange();
    if (reply.ok) this.checkGeneration(reply.value.generation);
    this.isReporting = false;
    this.schedule();
  }

  /** The start has refused an old copy, but a running store can be turned back together with its machine. */
  private checkGeneration(seen: number): void {
    const { logger, marks } = this.deps;
    const { generation } = marks.memory;
    if (seen > generation) logger.warn("this store runs on an old copy of its data", { generation, seen });
  }

  private memory(): StoreMemory {
    const { marks, regions } = this.deps;
    marks.noteId(this.info.id);
    for (const region of regions()) marks.noteRegion(region);
    return marks.memory;
  }
}
