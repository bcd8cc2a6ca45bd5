/**
 * Runs the reads of the raftstore that may need the disk: old log entries, the records of regions without
 * a peer, and samples for sizes. The event loop does not wait for them.
 *
 * Bounded: READS_MAX hold a snapshot and further ones queue. A region has one read of each kind at a time.
 */
import type { Engine, Snapshot } from "../types.js";
import { attempt, repeatAndClose } from "./attempt.js";

const READS_MAX = 32;

/** Stands for the result of a read that waits for the disk. */
export const LATER = Symbol("later");

export interface DiskRead<T> {
  /** May run several times, so it changes nothing. */
  read(snapshot: Snapshot): T;
  /** As in `attempt`. */
  readonly ahead?: number;
  /** Called once after LATER. `result` returns or throws what the read did. */
  later(result: () => T): void;
}

export class DiskReads {
  private readonly snapshots = new Set<Snapshot>();
  private readonly queue: DiskRead<unknown>[] = [];
  private isStopped = false;

  constructor(private readonly engine: Pick<Engine, "snapshot" | "snapshotForGets">) {}

  /** Returns the result at once if memory has all that the read needs. */
  run<T>(task: DiskRead<T>): T | typeof LATER {
    if (this.isStopped) return LATER;
    if (this.snapshots.size >= READS_MAX) {
      this.queue.push(task);
      return LATER;
    }
    // Requests may hold all other snapshots, and Raft cannot take a refusal.
    const snapshot = this.engine.snapshotForGets?.() ?? this.engine.snapshot();
    this.snapshots.add(snapshot);
    const found = repeatAndClose<T, never>(
      { close: () => this.release(snapshot) },
      () => attempt(snapshot, () => task.read(snapshot), task.ahead),
      (miss) => miss.fetch().then(() => undefined),
    );
    if (!(found instanceof Promise)) return found;
    void found
      // Assertions: `task.later` gets a function that throws it.
      .then((value) => () => value, throwing)
      .then((result) => {
        if (this.isStopped) return;
        this.runQueued();
        task.later(result);
      });
    return LATER;
  }

  /** Closes all snapshots. No read gets its result afterwards. */
  stop(): void {
    this.isStopped = true;
    this.queue.length = 0;
    for (const snapshot of this.snapshots) this.release(snapshot);
  }

  private release(snapshot: Snapshot): void {
    if (this.snapshots.delete(snapshot)) snapshot.close();
  }

  private runQueued(): void {
    while (this.snapshots.size < READS_MAX) {
      const task = this.queue.shift();
      if (task === undefined) return;
      let found: unknown;
      try {
        found = this.run(task);
      } catch (error) {
        // Assertions: `task.later` gets a function that throws it.
        task.later(throwing(error));
        continue;
      }
      if (found !== LATER) task.later(() => found);
    }
  }
}

function throwing(error: unknown): () => never {
  return () => {
    throw error;
  };
}
