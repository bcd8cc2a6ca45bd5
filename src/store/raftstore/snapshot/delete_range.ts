/**
 * Deletes the data of a range in slices: a bounded read and a bounded write, then other work gets a
 * turn. Not synced: a caller that needs the deletion to be durable must sync a later write.
 * Idempotent.
 */
import type { KeyRange } from "../../../base/index.js";
import { type CfName, ENGINE_SUPPORTS, type Snapshot } from "../../../engine/index.js";
import { dataRange } from "../../../format/codec/index.js";
import type { KeySpan } from "../../../format/region/index.js";
import {
  DELETION_ORDER,
  DeletionSlices,
  type JobScheduler,
  type Page,
  type Portion,
  readPage,
} from "../../jobs/index.js";
import type { EnginePort } from "../types/engine_port.js";

/** Pause before the next attempt to get a snapshot handle, when all are in use. */
export const BUSY_RETRY_MS = 100;

export interface SliceDeps {
  readonly port: EnginePort;
  readonly scheduler: JobScheduler;
  /** Ends the work without a callback, so that the engine can be closed. */
  readonly signal: AbortSignal;
  /** Takes the error if the data cannot be read. Default: the store ends. */
  readonly onUnreadable?: (error: unknown) => void;
}

/** Deletes all data in `span`; calls `done` once, after the last write took effect. */
export function deleteSpan(deps: SliceDeps, span: KeySpan, done: () => void): void {
  if (ENGINE_SUPPORTS[deps.port.engine.binding].rangeDeleteCheap) deleteAtOnce(deps, span, done);
  else new SlicedDeletion(deps, dataRange(span.startKey, span.endKey), done).schedule();
}

/** Deletes the span with one range tombstone per CF. */
function deleteAtOnce({ port }: SliceDeps, span: KeySpan, done: () => void): void {
  const { start, end } = dataRange(span.startKey, span.endKey);
  const batch = port.engine.newWriteBatch();
  for (const cf of DELETION_ORDER) batch.deleteRange(cf, start, end);
  port.write(batch.bytes(), false, done);
}

/** Deletes the CFs of a range one after the other. It holds a snapshot only while it reads a slice. */
class SlicedDeletion {
  private cf = 0;
  private slices: DeletionSlices | undefined;

  constructor(
    private readonly deps: SliceDeps,
    private readonly range: KeyRange,
    private readonly done: () => void,
  ) {}

  schedule(delayMs = 0): void {
    this.deps.scheduler.schedule("delete_range", () => this.proceed(), delayMs);
  }

  private proceed(): void {
    if (this.deps.signal.aborted) return;
    const cf = DELETION_ORDER[this.cf];
    if (cf === undefined) {
      this.done();
      return;
    }
    const snapshot = takeSnapshot(this.deps.port);
    if (snapshot === undefined) this.schedule(BUSY_RETRY_MS);
    else this.read(snapshot, cf);
  }

  private read(snapshot: Snapshot, cf: CfName): void {
    const { onUnreadable, scheduler, signal } = this.deps;
    this.slices ??= new DeletionSlices(cf, this.range);
    const { slices } = this;
    const release = (): void => {
      signal.removeEventListener("abort", release);
      cancel();
      snapshot.close();
    };
    const read = (portion: Portion): Page => readPage(snapshot, cf, slices.unread, portion, true);
    const use = (page: Page): void => {
      release();
      this.delete(cf, slices, page);
    };
    const cancel = scheduler.scheduleRead(
      "delete_range",
      { snapshot, read, ahead: ({ items }) => items, use },
      (error) => {
        release();
        if (onUnreadable === undefined) throw error;
        onUnreadable(error);
      },
    );
    signal.addEventListener("abort", release);
  }

  private delete(cf: CfName, slices: DeletionSlices, { keys, rest }: Page): void {
    const { port } = this.deps;
    const [first, last] = [keys[0], keys.at(-1)];
    const slice = rest && first && last ? slices.cut(first, last) : slices.rest;
    if (rest === undefined) {
      this.cf++;
      this.slices = undefined;
    }
    if (slice === undefined || (last === undefined && !slices.keepsVersions)) {
      this.schedule();
      return;
    }
    const batch = port.engine.newWriteBatch();
    batch.deleteRange(cf, slice.start, slice.end);
    port.write(batch.bytes(), false, () => this.schedule());
  }
}

/** Returns a snapshot of the engine; undefined when all handles are in use. */
export function takeSnapshot(port: EnginePort): Snapshot | undefined {
  try {
    return port.engine.snapshot();
  } catch (error) {
    if ((error as { code?: string }).code === "RUTILE:Engine:Busy") return undefined;
    throw error;
  }
}
