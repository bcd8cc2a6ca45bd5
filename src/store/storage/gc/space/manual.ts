/**
 * A compaction that an operator asks for. It goes piece by piece, so that RocksDB's own compactions run
 * in between, little room is needed on the disk, and it can be given up.
 */
import { err, MIB, ok, type Result } from "../../../../base/index.js";
import type { TableFiles, TableSpan } from "../../../../engine/index.js";
import { effortOf, piecesOf, roomFor } from "./plan.js";

const PIECE_BYTES = 256 * MIB;

export interface ManualDeps {
  /** Absent in memory, where there is nothing to compact. */
  readonly tables: TableFiles | undefined;
  /** Returns the free bytes of the disk. */
  readonly roomBytes: () => number;
}

/** Why a compaction was refused or has not come to its end. */
export interface CompactionProblem {
  readonly kind: "running" | "noRoom" | "stopped";
  readonly message: string;
}

export class ManualCompaction {
  private isRunning = false;
  private stopped = false;

  constructor(
    private readonly deps: ManualDeps,
    private readonly pieceBytes = PIECE_BYTES,
  ) {}

  /** Compacts `span`. With `rewrite`, also files that no deletion lies above; see TableFiles. */
  async run(span: TableSpan, rewrite: boolean, signal: AbortSignal): Promise<Result<void, CompactionProblem>> {
    const { tables } = this.deps;
    if (tables === undefined) return ok(undefined);
    if (this.isRunning) {
      return err({
        kind: "running",
        message: "a compaction is running: try again when it has finished",
      });
    }
    this.isRunning = true;
    try {
      for (const piece of piecesOf(tables.list(), span, this.pieceBytes)) {
        const problem = this.problemOf(tables, piece, signal);
        if (problem !== undefined) return err(problem);
        await tables.compact(piece, rewrite);
      }
      return this.stopped ? err(STOPPED) : ok(undefined);
    } finally {
      this.isRunning = false;
    }
  }

  /** Lets no further piece begin. */
  stop(): void {
    this.stopped = true;
  }

  private problemOf(tables: TableFiles, piece: TableSpan, signal: AbortSignal): CompactionProblem | undefined {
    if (this.stopped || signal.aborted) return STOPPED;
    const files = tables.list().map((file) => ({ file, deadBytes: 0, target: undefined }));
    const needed = roomFor(effortOf(files, piece, tables.memtableBytes()));
    const free = this.deps.roomBytes();
    if (needed <= free) return undefined;
    const message = `the compaction may need ${needed} free bytes, the disk has ${free}: free space, then try again`;
    return { kind: "noRoom", message };
  }
}

const STOPPED: CompactionProblem = {
  kind: "stopped",
  message: "the compaction was abandoned before it finished: try again",
};
