import type { WriteBatch } from "../../../engine/index.js";
import { beforeSnapshotKey, dataKey, regionStateKey, snapshotRaftStateKey } from "../../../format/codec/index.js";
import { type KeySpan, mergeSpans } from "../../../format/region/index.js";
import { encodeRegionLocalState, PEER_STATE } from "../types/local_state.js";
import type { ApplySnapshotTask } from "../types/snapshot.js";
import { deleteSpan, type SliceDeps } from "./delete_range.js";
import type { SnapFileReader } from "./files.js";
import { CHUNK_MAX_BYTES } from "./format.js";
import { chunkLength, StreamReader } from "./stream_reader.js";

export interface ApplyDeps extends SliceDeps {
  /** Opens the file of the task; returns undefined if there is none. */
  readonly openFile: () => SnapFileReader | undefined;
  /** Gets the bytes of the file that have been ingested so far. */
  readonly onProgress?: (bytes: number) => void;
  /** Called when the file cannot be used, which ends this store; no other callback follows. */
  readonly onDamage: (problem: string) => void;
}

/** Returns the spans that the task deletes: the replaced ones and the whole region. */
export function spansOf(task: ApplySnapshotTask): KeySpan[] {
  return mergeSpans([...task.replaced, task.region]);
}

/** Applies the snapshot of `task`; calls `done` once, when everything is durable. */
export function applySnapshot(deps: ApplyDeps, task: ApplySnapshotTask, done: () => void): void {
  deleteSpans(deps, spansOf(task), 0, () => {
    const file = deps.openFile();
    if (file === undefined) deps.onDamage("it is not there");
    else new Ingestion(deps, task, file, done).read();
  });
}

function deleteSpans(deps: ApplyDeps, spans: readonly KeySpan[], at: number, done: () => void): void {
  const span = spans[at];
  if (span === undefined) done();
  else deleteSpan(deps, span, () => deleteSpans(deps, spans, at + 1, done));
}

/** Writes the chunks of one file to the engine, with one read or write under way at a time. */
class Ingestion {
  private readonly stream: StreamReader;
  private readonly batch: WriteBatch;
  /** Offset in the file of the next read. */
  private offset = 0;

  constructor(
    private readonly deps: ApplyDeps,
    private readonly task: ApplySnapshotTask,
    private readonly file: SnapFileReader,
    private readonly done: () => void,
  ) {
    const batch = deps.port.engine.newWriteBatch();
    this.batch = batch;
    this.stream = new StreamReader({ key: task.key, region: task.region }, (cf, key, value) =>
      batch.put(cf, dataKey(key), value),
    );
  }

  read(): void {
    this.deps.onProgress?.(this.offset);
    this.file.read(this.offset, CHUNK_MAX_BYTES, (bytes) => {
      if (typeof bytes === "string") this.fail(bytes);
      else if (bytes.length === 0) this.finish();
      else this.schedule(bytes, 0);
    });
  }

  private schedule(bytes: Uint8Array, at: number): void {
    const { scheduler, signal } = this.deps;
    scheduler.schedule("snapshot_apply", () => (signal.aborted ? this.file.close() : this.ingest(bytes, at)));
  }

  /**
   * Ingests the chunk at position `at` of `bytes`, then schedules the next. `bytes` is the file's
   * content from `offset` on.
   */
  private ingest(bytes: Uint8Array, at: number): void {
    const length = chunkLength(bytes, at);
    if (length === undefined && at > 0) {
      this.offset += at;
      this.read();
      return;
    }
    if (typeof length !== "number") {
      this.fail(length ?? "the last chunk is cut");
      return;
    }
    const problem = this.stream.push(bytes.subarray(at, at + length));
    if (problem !== undefined) {
      this.fail(problem);
      return;
    }
    const again = (): void => this.schedule(bytes, at + length);
    if (this.batch.count === 0) {
      again();
      return;
    }
    this.deps.port.write(this.batch.bytes(), false, again);
    this.batch.clear();
  }

  /** Submits the last write. The file must not be deleted before it is durable. */
  private finish(): void {
    const problem = this.stream.finish();
    if (problem !== undefined) {
      this.fail(problem);
      return;
    }
    this.file.close();
    const { region } = this.task;
    const state = encodeRegionLocalState({ state: PEER_STATE.Normal, region });
    this.batch.put("raft", regionStateKey(region.id), state);
    this.batch.delete("raft", snapshotRaftStateKey(region.id));
    this.batch.delete("raft", beforeSnapshotKey(region.id));
    this.deps.port.write(this.batch.bytes(), true, this.done);
  }

  private fail(problem: string): void {
    this.file.close();
    this.deps.onDamage(problem);
  }
}
