/** Notices the writes by which data can die. Even an idle store overwrites its own small records now and then. */
import { type BatchRecords, CF_PREFIX, type WriteObserver } from "../../../../engine/index.js";

export class GarbageWatch implements WriteObserver {
  private isRunning = false;
  private hasEnded = false;

  /** `onEnded` is called when `take` gets something to return. */
  constructor(private readonly onEnded = (): void => {}) {}

  beforeWrite(records: BatchRecords): void {
    // A busy store does not pay for reading each write.
    this.isRunning = this.hasEnded;
    if (this.isRunning) return;
    const note = (): void => {
      this.isRunning = true;
    };
    records.visit({
      put: (keyAt) => void (records.bytes[keyAt] !== CF_PREFIX.raft && note()),
      delete: note,
      deleteRange: note,
    });
  }

  afterWrite(): void {
    if (this.hasEnded || !this.isRunning) return;
    this.hasEnded = true;
    this.onEnded();
  }

  get isClear(): boolean {
    return !this.hasEnded;
  }

  /** Returns whether such a write may have ended since the last call. */
  take(): boolean {
    const { hasEnded } = this;
    this.hasEnded = false;
    return hasEnded;
  }
}
