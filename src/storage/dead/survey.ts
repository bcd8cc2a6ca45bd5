/** Follows the course of a scan gap by gap, and adds the gaps that are worth a seek to the table. */
import type { Clock } from "../../base/index.js";
import { type Engine, readThrough } from "../../engine/index.js";
import { type Gap, readGap } from "./gap.js";
import { before, beyond, isEmpty } from "./span.js";
import type { Course, SpanTable } from "./table.js";

export interface SurveyDeps {
  readonly engine: Pick<Engine, "snapshot">;
  readonly clock: Clock;
  readonly table: SpanTable;
  readonly weightMin: number;
}

const BLOCK_ENTRIES_MAX = 1024;

export class GapSurvey {
  /** The time that its reads took, and the weight of what it has added. */
  spentUs = 0;
  foundWeight = 0;
  private blockEntries: number;

  /** It ends at the `liveKeysLeft`-th live key. */
  constructor(
    private readonly deps: SurveyDeps,
    private course: Course,
    private liveKeysLeft: number,
  ) {
    this.blockEntries = deps.weightMin;
  }

  get isDone(): boolean {
    return this.liveKeysLeft === 0 || isEmpty(this.course.range);
  }

  /** Reads one gap, or a block of a long one, on a snapshot of its own. Rejects as `readGap` throws. */
  async step(): Promise<void> {
    const { table } = this.deps;
    const stretch = this.nextStretch();
    if (isEmpty(stretch.range)) return;
    table.beginDraft(stretch);
    try {
      const { gap, tookUs } = await this.read(stretch);
      const weight = await this.weigh(stretch, gap, tookUs);
      if (weight !== undefined && table.add(gap.range, gap.time, weight))
        this.foundWeight += weight;
      this.pass(gap);
    } finally {
      table.endDraft();
    }
  }

  /** Moves over the spans that lie directly ahead, and returns the course up to the next one. */
  private nextStretch(): Course {
    for (;;) {
      const { list, range, reverse } = this.course;
      const span = list.first(range, reverse);
      if (span === undefined) return this.course;
      const stretch = before(range, span, reverse);
      if (!isEmpty(stretch)) return { ...this.course, range: stretch };
      this.course = { ...this.course, range: beyond(range, span, reverse) };
    }
  }

  private pass({ next, range: passed }: Gap): void {
    const { range, reverse } = this.course;
    const isAtLiveKey = typeof next !== "string";
    // Keys that are not of their column family's form can leave a survey where it was.
    if (isAtLiveKey || isEmpty(passed)) this.liveKeysLeft--;
    this.course = { ...this.course, range: beyond(range, isAtLiveKey ? next : passed, reverse) };
    this.blockEntries =
      next === "unread" ? Math.min(4 * this.blockEntries, BLOCK_ENTRIES_MAX) : this.deps.weightMin;
  }

  /** Returns the weight of a gap; undefined if it is not worth a span. */
  private async weigh(stretch: Course, gap: Gap, tookUs: number): Promise<number | undefined> {
    const { weightMin } = this.deps;
    const { list, range, reverse } = stretch;
    if (isEmpty(gap.range)) return undefined;
    const isLong = gap.entries >= weightMin || gap.next === "unread";
    if (isLong || list.touching(gap.range).length > 0) return Math.max(gap.entries, tookUs);
    if (tookUs < weightMin) return undefined;
    // Only time tells of the entries that RocksDB has deleted and still steps over. A slow disk or a pause
    // of the process does not slow a second read down, and a busy store slows a read without the gap too.
    const again = await this.read(stretch);
    const without = await this.read({ ...stretch, range: beyond(range, gap.range, reverse) });
    const weight = Math.min(tookUs, again.tookUs) - 2 * without.tookUs;
    return weight >= weightMin ? weight : undefined;
  }

  private async read(course: Course): Promise<{ gap: Gap; tookUs: number }> {
    const { clock, engine } = this.deps;
    const { blockEntries } = this;
    const snapshot = engine.snapshot();
    try {
      const startedMs = clock.monotonicMs();
      const timed = () => {
        const gap = readGap(snapshot, course, blockEntries);
        return { gap, tookUs: (clock.monotonicMs() - startedMs) * 1000 };
      };
      const found = await readThrough(snapshot, timed, blockEntries + 1);
      this.spentUs += found.tookUs;
      return found;
    } finally {
      snapshot.close();
    }
  }
}
