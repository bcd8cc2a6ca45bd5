/**
 * Receives one snapshot: checks each chunk before it is stored, and makes the file durable at the
 * end. Not here: limits, and which snapshots are accepted (manager.ts).
 */
import { assert, MIB } from "../../../base/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import type { SnapshotSink } from "../types/snapshot.js";
import type { SnapFileWriter } from "./files.js";
import type { StreamHead } from "./format.js";
import type { SnapshotPace } from "./pace.js";
import { StreamReader } from "./stream_reader.js";

/**
 * Most bytes of chunks that wait for the disk. A sender that awaits `ready` never has more than one
 * chunk waiting.
 */
const QUEUED_MAX_BYTES = 8 * MIB;

export interface ReceiverDeps {
  readonly limit: SnapshotPace;
  readonly scheduler: JobScheduler;
  /** undefined if the snapshot is already here: chunks are then checked and dropped. */
  readonly file: SnapFileWriter | undefined;
  /**
   * Called once, when the snapshot is complete, failed or aborted. `sizeBytes` is what was
   * received.
   */
  readonly onEnd: (result: { readonly good: boolean; readonly sizeBytes: number }) => void;
}

/** See SnapshotSink. */
export class SnapshotReceiver implements SnapshotSink {
  private readonly reader: StreamReader;
  private readonly queue: Uint8Array[] = [];
  private queuedBytes = 0;
  /** What has been received so far. */
  sizeBytes = 0;
  private appending = false;
  private problem: string | undefined;
  private state: "open" | "finishing" | "ended" = "open";
  private waiting: (() => void) | undefined;
  private done: ((problem: string | undefined) => void) | undefined;

  constructor(
    head: StreamHead,
    private readonly deps: ReceiverDeps,
  ) {
    this.reader = new StreamReader(head);
  }

  ready(go: () => void): void {
    if (this.state !== "open") {
      // The stream has ended; the next `write` reports it.
      this.schedule(go);
      return;
    }
    this.waiting = go;
    this.grant();
  }

  write(chunk: Uint8Array): string | undefined {
    if (this.state !== "open") return this.problem ?? "the snapshot was given up";
    const problem =
      this.reader.push(chunk) ??
      (this.queuedBytes + chunk.length > QUEUED_MAX_BYTES ? "the disk does not keep up" : undefined);
    if (problem !== undefined) {
      this.fail(problem);
      return problem;
    }
    this.deps.limit.spend(chunk.length);
    this.sizeBytes += chunk.length;
    if (this.deps.file !== undefined) {
      this.queue.push(chunk);
      this.queuedBytes += chunk.length;
      this.append(this.deps.file);
    }
    return this.problem;
  }

  finish(done: (problem: string | undefined) => void): void {
    if (this.state !== "open") {
      done(this.problem ?? "the snapshot was given up");
      return;
    }
    const problem = this.reader.finish();
    this.done = done;
    if (problem !== undefined) {
      this.fail(problem);
      return;
    }
    this.state = "finishing";
    this.commit();
  }

  abort(): void {
    if (this.state === "open") this.fail("the snapshot was given up");
  }

  private append(file: SnapFileWriter): void {
    const chunk = this.appending ? undefined : this.queue.shift();
    if (chunk === undefined) return;
    this.appending = true;
    file.append(chunk, (problem) => {
      this.appending = false;
      if (this.state === "ended") return;
      this.queuedBytes -= chunk.length;
      if (problem !== undefined) {
        this.fail(problem);
        return;
      }
      this.append(file);
      this.grant();
      this.commit();
    });
  }

  private schedule(go: () => void): void {
    this.deps.scheduler.schedule("snapshot_receive", () => go(), this.deps.limit.waitMs);
  }

  private grant(): void {
    const go = this.waiting;
    if (go === undefined || this.queuedBytes > 0) return;
    this.waiting = undefined;
    this.schedule(go);
  }

  /** Commits the file once the stream is complete and written. */
  private commit(): void {
    if (this.state !== "finishing" || this.queuedBytes > 0) return;
    assert(this.queue.length === 0, "a file gets its final name after all its chunks");
    if (this.deps.file === undefined) this.end(undefined);
    else this.deps.file.commit((problem) => this.end(problem));
  }

  private fail(problem: string): void {
    this.deps.file?.discard();
    this.end(problem);
  }

  private end(problem: string | undefined): void {
    if (this.state === "ended") return;
    this.state = "ended";
    this.problem = problem;
    this.queue.length = 0;
    this.queuedBytes = 0;
    this.grant();
    this.deps.onEnd({ good: problem === undefined, sizeBytes: this.sizeBytes });
    this.done?.(problem);
  }
}
