/**
 * Knows how much of each table file is dead. It draws a few entries from a file once, and from time
 * to time asks the engine whether their keys still have these values. That finds deleted data however
 * it was deleted, and needs no record of deletions that would have to survive a restart.
 *
 * Bounded: 32 keys in memory for each file of about 64 MiB.
 */
import { type Logger, reportedElsewhere, rethrowAssertion } from "../../../../base/index.js";
import {
  cfKey,
  type Engine,
  isStillStored,
  type Snapshot,
  type TableFile,
  type TableFiles,
  type TableSample,
} from "../../../../engine/index.js";
import type { JobScheduler } from "../../../jobs/index.js";
import { DEAD_SHARE_MIN, type JudgedTable } from "./plan.js";

/** A sample of data that the engine still holds. */
export interface LiveSample {
  readonly sample: TableSample;
  /** The time from which no read shows it, seconds since 1970. */
  readonly hiddenFromSeconds: number;
}

export interface SurveyDeps {
  readonly engine: Pick<Engine, "snapshot" | "snapshotForSamples">;
  readonly scheduler: JobScheduler;
  readonly tables: Pick<TableFiles, "list" | "sample">;
  readonly logger: Logger;
  /** Returns the time from which no read shows a stored entry; Infinity if that is not foreseen. */
  hiddenFrom(sample: TableSample, value: Uint8Array, snapshot: Snapshot): number;
  /** Called once with the sampled values of a file that have been deleted or overwritten. */
  onDead(samples: readonly TableSample[]): void;
}

/** Whether an error says nothing about the file: snapshots or file descriptors have run out. */
function isPassing(error: unknown): boolean {
  const { code } = error as { readonly code?: string };
  return code === "RUTILE:Engine:Busy" || code === "EMFILE" || code === "ENFILE";
}

class SurveyedTable {
  /** Undefined until the file has been sampled. */
  live: LiveSample[] | undefined;
  /** An entry that is dead stays so. */
  readonly dead: TableSample[] = [];
  deadBytes = 0;
  /** When the dead share was first seen to be worth a compaction, monotonic ms. */
  wastefulSinceMs = Number.POSITIVE_INFINITY;
  /** The dead bytes at the last compaction that did not rewrite the file. */
  triedAtBytes = 0;

  constructor(
    public file: TableFile,
    readonly seenAtMs: number,
  ) {}

  /** Returns the middle one of the dead values, or else of the marks of deletions. */
  target(): Uint8Array | undefined {
    const values = this.dead.filter(({ fingerprint }) => fingerprint !== undefined);
    const samples = values.length > 0 ? values : this.dead;
    const sample = samples[samples.length >> 1];
    return sample && cfKey(sample.cf, sample.key);
  }
}

export class TableSurvey {
  private tables = new Map<number, SurveyedTable>();
  private isStopped = false;
  private reading: Promise<unknown> = Promise.resolve();

  constructor(private readonly deps: SurveyDeps) {}

  /** Resolves when the survey holds no snapshot, and will take none. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.reading.catch(reportedElsewhere);
  }

  /** Brings the list of files up to date, and samples the new ones that were seen by `seenByMs`. */
  async addNew(nowMs: number, seenByMs: number): Promise<void> {
    const known = this.tables;
    this.tables = new Map();
    for (const file of this.deps.tables.list()) {
      const table = known.get(file.number) ?? new SurveyedTable(file, nowMs);
      table.file = file;
      this.tables.set(file.number, table);
    }
    for (const table of this.tables.values()) {
      if (table.live !== undefined || table.seenAtMs > seenByMs) continue;
      if (!(await this.judge(table, this.deps.tables.sample(table.file), nowMs))) return;
    }
  }

  /** The estimated bytes of all dead entries. */
  get deadBytes(): number {
    return [...this.tables.values()].reduce((sum, { deadBytes }) => sum + deadBytes, 0);
  }

  /** Asks again about all samples that were alive. */
  async refresh(nowMs: number): Promise<void> {
    for (const table of this.tables.values()) {
      const samples = table.live?.map(({ sample }) => sample);
      if (samples !== undefined && !(await this.judge(table, samples, nowMs))) return;
    }
  }

  /** Returns all files. Those have a target that were wasteful by `wastefulByMs`. */
  judged(wastefulByMs: number): JudgedTable[] {
    return [...this.tables.values()].map((table) => {
      const { deadBytes, file, triedAtBytes, wastefulSinceMs } = table;
      const isDue = wastefulSinceMs <= wastefulByMs && deadBytes > triedAtBytes;
      return { file, deadBytes, target: isDue ? table.target() : undefined };
    });
  }

  /** Returns the samples that the engine still holds, though no read shows them. */
  hidden(nowSeconds: number): TableSample[] {
    return [...this.tables.values()]
      .flatMap(({ live = [] }) => live.filter((one) => one.hiddenFromSeconds <= nowSeconds))
      .map(({ sample }) => sample);
  }

  /** Notes a compaction of the file. If the file outlives it, it is left alone until more of it dies. */
  onCompacted({ number }: TableFile): void {
    const table = this.tables.get(number);
    if (table !== undefined) table.triedAtBytes = table.deadBytes;
  }

  /** Resolves with undefined if the engine no longer holds a sampled value. */
  private lookUp(sample: TableSample): Promise<LiveSample | undefined> {
    const { engine, hiddenFrom, scheduler } = this.deps;
    const snapshot = engine.snapshotForSamples?.() ?? engine.snapshot();
    const read = (): LiveSample | undefined => {
      const value = snapshot.get(sample.cf, sample.key);
      if (value === undefined || !isStillStored(sample, value)) return undefined;
      return { sample, hiddenFromSeconds: hiddenFrom(sample, value, snapshot) };
    };
    const found = scheduler
      .read("space_survey", { snapshot, read, ahead: () => 0, use: (live) => live })
      .finally(() => snapshot.close());
    this.reading = found;
    return found;
  }

  /** Sorts samples of a file into live and dead ones. Returns whether the survey may go on. */
  private async judge(
    table: SurveyedTable,
    samples: Iterable<TableSample> | AsyncIterable<TableSample>,
    nowMs: number,
  ): Promise<boolean> {
    const { logger, onDead } = this.deps;
    const live: LiveSample[] = [];
    const dead: TableSample[] = [];
    try {
      for await (const sample of samples) {
        if (this.isStopped) return false;
        const found = sample.fingerprint === undefined ? undefined : await this.lookUp(sample);
        if (found === undefined) dead.push(sample);
        else live.push(found);
      }
    } catch (error) {
      rethrowAssertion(error);
      if (isPassing(error)) throw error;
      // The file is not read again: a compaction that met its damage would end the store.
      logger.warn("a table file cannot be sampled", { file: table.file.number, err: `${error}` });
      table.live = [];
      table.triedAtBytes = Number.POSITIVE_INFINITY;
      return true;
    }
    table.live = live;
    table.dead.push(...dead);
    table.deadBytes += dead.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    if (table.deadBytes >= table.file.sizeBytes * DEAD_SHARE_MIN) {
      table.wastefulSinceMs = Math.min(table.wastefulSinceMs, nowMs);
    }
    onDead(dead.filter(({ fingerprint }) => fingerprint !== undefined));
    return true;
  }
}
