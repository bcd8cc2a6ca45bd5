/**
 * The one write batch that a poll round builds. The log's writer and the delegates append to it alternately, and
 * within `join` their parts become one atomic engine write. Hot path.
 */
import { assert } from "../../../base/index.js";
import { WRITE_BATCH_HEADER } from "../../../base/kernel/index.js";
import { WriteBatchBuilder } from "../../../engine/index.js";
import type { EnginePort } from "../types/engine_port.js";

export class RoundBatch {
  /** Whoever appends must end its part before another begins. The port copies the records. */
  readonly records = new WriteBatchBuilder();
  private callbacks: (() => void)[] = [];
  private sync = false;
  private isJoining = false;
  /** The bytes of the records of the parts that have ended. */
  private endedBytes = 0;

  constructor(private readonly port: Pick<EnginePort, "write">) {}

  /** The size that the current part would have as a batch of its own. */
  get partBytes(): number {
    return this.records.sizeBytes - this.endedBytes;
  }

  /**
   * Ends a part, and calls back when it is written. The log's part is called back first, so that Raft learns of an
   * entry's end before its peer learns of the effects. The others follow in their order.
   */
  endPart(of: "log" | "apply", sync: boolean, onWritten: () => void): void {
    if (of === "log") this.callbacks.unshift(onWritten);
    else this.callbacks.push(onWritten);
    this.sync ||= sync;
    this.endedBytes = this.records.sizeBytes - WRITE_BATCH_HEADER;
    if (!this.isJoining) this.submit();
  }

  /** Submits the parts that `append` ends as one write, which is synced if one of them asks for it. */
  join(append: () => void): void {
    assert(!this.isJoining, "joined writes do not nest");
    this.isJoining = true;
    append();
    this.isJoining = false;
    this.submit();
  }

  private submit(): void {
    const { callbacks, records, sync } = this;
    assert(this.partBytes === WRITE_BATCH_HEADER, "each record belongs to a part that has ended");
    this.callbacks = [];
    this.sync = false;
    this.endedBytes = 0;
    const onWritten = (): void => {
      for (const callback of callbacks) callback();
    };
    this.port.write(records.bytes(), sync, onWritten, records.index());
    records.clear();
  }
}
