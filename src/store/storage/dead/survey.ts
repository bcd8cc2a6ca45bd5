/** Follows a scan gap by gap, and adds the gaps that are worth a seek to the table. */
import { type Clock, type KeyRange, overlap } from "../../../base/index.js";
import { type Engine, readThrough } from "../../../engine/index.js";
import { type Gap, readGap } from "./gap.js";
import { before, beyond, isEmpty } from "./span.js";
import type { ScanScope, SpanTable } from "./table.js";

export interface SurveyDeps {
  readonly engine: Pick<Engine, "snapshot">;
  readonly clock: Clock;
  readonly table: SpanTable;
}

export interface SurveyPlan {
  /** It ends at the last of so many live keys. */
  readonly liveKeys: number;
  readonly weightMin: number;
  /** Whether the scope begins with keys that were just deleted. Those can be counted, and are worth reading ahead. */
  readonly isAfterBulkDelete: boolean;
}

/** Where a scan has opened its latest iterator. */
export interface ScanProgress extends ScanScope {
  /** The range with which it began. `range` is what it had left of that. */
  readonly whole: KeyRange;
}

interface TimedGap {
  readonly gap: Gap;
  readonly tookUs: number;
  /** Whether it was read off the event loop. */
  readonly hasWaited: boolean;
}

/** A survey competes for the engine's threads with scans that fetch about as much at a time. */
const BLOCK_ENTRIES_MAX = 4096;
/** The versions of the key before a block, and an entry after it. Without them a block takes two fetches. */
const MARGIN_ENTRIES = 64;
const CONFIRMING_READS = 4;
/** What a read off the event loop may take without any deleted entry. */
const WAIT_US = 250;

export class GapSurvey {
  /** The time that its reads took. */
  spentUs = 0;
  deadEntries = 0;
  /** The best evidence for what it has added. */
  found: "nothing" | "timed" | "counted" = "nothing";
  private blockEntries: number;
  private liveKeysLeft: number;
  /** The range that was left at the beginning of the gap in which it stands. */
  private fromGap: KeyRange;

  constructor(
    private readonly deps: SurveyDeps,
    private scope: ScanScope,
    private readonly plan: SurveyPlan,
  ) {
    this.blockEntries = plan.weightMin;
    this.liveKeysLeft = plan.liveKeys;
    this.fromGap = scope.range;
  }

  get isDone(): boolean {
    return this.liveKeysLeft === 0 || isEmpty(this.scope.range);
  }

  /** Whether it reads within the range of `scan`, and has not yet passed the end of the gap in which that stands. */
  isReadingFor({ list, range, reverse, whole }: ScanProgress): boolean {
    const { scope } = this;
    if (list !== scope.list || reverse !== scope.reverse) return false;
    const isWithin = isEmpty(before(scope.range, whole, reverse)) && !isEmpty(overlap(whole, scope.range));
    return isWithin && isEmpty(before(range, this.fromGap, reverse));
  }

  /** Reads one gap, or a block of a long one, on a snapshot of its own. Rejects as `readGap` throws. */
  async step(): Promise<void> {
    const { table } = this.deps;
    const stretch = this.nextStretch();
    if (isEmpty(stretch.range)) return;
    table.beginDraft(stretch);
    try {
      const first = await this.read(stretch);
      const { gap } = first;
      // Scans pass the gaps between the live keys of a thin page for nothing, and each span there would cost them a
      // seek. Even empty gaps would seem worth one, because the page sends this read to the engine.
      if (gap.isThin && this.liveKeysLeft < this.plan.liveKeys) {
        this.liveKeysLeft = 0;
        return;
      }
      if (this.isWorthSpan(gap)) {
        if (table.add(gap.range, gap.time, Math.max(gap.entries, first.tookUs))) {
          this.found = "counted";
          this.deadEntries += gap.entries;
        }
      } else if (!this.plan.isAfterBulkDelete) {
        const weight = await this.hiddenWeight(stretch, first);
        const isAdded = weight > 0 && table.add(gap.range, gap.time, weight);
        if (isAdded && this.found === "nothing") this.found = "timed";
      }
      this.pass(gap);
    } finally {
      table.endDraft();
    }
  }

  /** Moves over the spans that lie directly ahead, and returns the scope up to the next one. */
  private nextStretch(): ScanScope {
    for (;;) {
      const { list, range, reverse } = this.scope;
      const span = list.first(range, reverse);
      if (span === undefined) return this.scope;
      const stretch = before(range, span, reverse);
      if (!isEmpty(stretch)) return { ...this.scope, range: stretch };
      this.scope = { ...this.scope, range: beyond(range, span, reverse) };
    }
  }

  private pass({ next, range: passed }: Gap): void {
    const { range, reverse } = this.scope;
    const isAtLiveKey = typeof next !== "string";
    // Keys that are not of their column family's form can leave a survey where it was.
    if (isAtLiveKey || isEmpty(passed)) this.liveKeysLeft--;
    this.scope = { ...this.scope, range: beyond(range, isAtLiveKey ? next : passed, reverse) };
    if (isAtLiveKey) this.fromGap = this.scope.range;
    this.blockEntries = next === "unread" ? Math.min(4 * this.blockEntries, BLOCK_ENTRIES_MAX) : this.plan.weightMin;
  }

  private isWorthSpan({ entries, next, range }: Gap): boolean {
    return entries >= this.plan.weightMin || next === "unread" || this.scope.list.touching(range).length > 0;
  }

  /**
   * Returns the weight of the entries in a gap that RocksDB has deleted and still steps over; 0 if they are not
   * worth a span. Only time tells of them. A slow disk or a pause does not slow every read down, and a busy
   * store also slows down a read without the gap.
   */
  private async hiddenWeight(stretch: ScanScope, { gap, hasWaited, tookUs }: TimedGap): Promise<number> {
    if (isEmpty(gap.range)) return 0;
    const without = { ...stretch, range: beyond(stretch.range, gap.range, stretch.reverse) };
    let [withUs, withoutUs] = [tookUs, hasWaited ? WAIT_US : 0];
    for (let reads = 0; withUs - 2 * withoutUs >= this.plan.weightMin; reads++) {
      if (reads === CONFIRMING_READS) return withUs - withoutUs;
      if (reads % 2 === 0) withUs = Math.min(withUs, (await this.read(stretch)).tookUs);
      else withoutUs = Math.max(withoutUs, (await this.read(without)).tookUs);
    }
    return 0;
  }

  private async read(scope: ScanScope): Promise<TimedGap> {
    const { clock, engine } = this.deps;
    const { blockEntries } = this;
    const snapshot = engine.snapshot();
    try {
      const startedMs = clock.monotonicMs();
      let runs = 0;
      const timed = () => {
        runs++;
        const gap = readGap(snapshot, scope, blockEntries);
        return { gap, hasWaited: runs > 1, tookUs: (clock.monotonicMs() - startedMs) * 1000 };
      };
      // Most gaps end at their first entry, and reading ahead would add the time of later ones.
      const ahead =
        this.plan.isAfterBulkDelete || blockEntries > this.plan.weightMin ? blockEntries + MARGIN_ENTRIES : 1;
      const found = await readThrough(snapshot, timed, ahead);
      this.spentUs += found.tookUs;
      return found;
    } finally {
      snapshot.close();
    }
  }
}
