/** Follows a scan gap by gap, and adds the gaps that are worth a seek to the table. */
import type { Clock } from "../../../base/index.js";
import { type Engine, readThrough } from "../../../engine/index.js";
import { type Gap, readGap } from "./gap.js";
import { before, beyond, isEmpty } from "./span.js";
import type { ScanScope, SpanTable } from "./table.js";

export interface SurveyDeps {
  readonly engine: Pick<Engine, "snapshot">;
  readonly clock: Clock;
  readonly table: SpanTable;
  readonly weightMin: number;
}

interface TimedGap {
  readonly gap: Gap;
  readonly tookUs: number;
  /** Whether it was read off the event loop. */
  readonly hasWaited: boolean;
}

const BLOCK_ENTRIES_MAX = 1024;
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

  /** It ends at the `liveKeysLeft`-th live key. */
  constructor(
    private readonly deps: SurveyDeps,
    private scope: ScanScope,
    private liveKeysLeft: number,
  ) {
    this.blockEntries = deps.weightMin;
  }

  get isDone(): boolean {
    return this.liveKeysLeft === 0 || isEmpty(this.scope.range);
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
      if (this.isWorthSpan(gap)) {
        if (table.add(gap.range, gap.time, Math.max(gap.entries, first.tookUs))) {
          this.found = "counted";
          this.deadEntries += gap.entries;
        }
      } else {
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
    this.blockEntries = next === "unread" ? Math.min(4 * this.blockEntries, BLOCK_ENTRIES_MAX) : this.deps.weightMin;
  }

  private isWorthSpan({ entries, next, range }: Gap): boolean {
    return entries >= this.deps.weightMin || next === "unread" || this.scope.list.touching(range).length > 0;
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
    for (let reads = 0; withUs - 2 * withoutUs >= this.deps.weightMin; reads++) {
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
      const ahead = blockEntries > this.deps.weightMin ? blockEntries + 1 : 1;
      const found = await readThrough(snapshot, timed, ahead);
      this.spentUs += found.tookUs;
      return found;
    } finally {
      snapshot.close();
    }
  }
}
