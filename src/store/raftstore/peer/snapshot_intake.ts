/** The snapshots that a peer has received and not applied yet. Pure. */
import { assert } from "../../../base/index.js";
import type { KeySpan, Region } from "../../../format/region/index.js";
import type { SnapKey } from "../types/snapshot.js";
import type { RaftMessage } from "../wire/message.js";

/** A snapshot that Raft has accepted and whose data is not applied yet. */
export interface IncomingSnapshot {
  readonly key: SnapKey;
  readonly region: Region;
  /** Regions that were merged into this one and whose peers must be gone before it is applied. */
  readonly sourceIds: Set<number>;
  /** Ranges whose data it replaces besides its own. */
  readonly replaced: KeySpan[];
}

export class SnapshotIntake {
  private _incoming: IncomingSnapshot | undefined;
  /** A snapshot message that waits until the delegate has caught up. */
  private held: RaftMessage | undefined;

  get incoming(): IncomingSnapshot | undefined {
    return this._incoming;
  }

  accept(snapshot: IncomingSnapshot): void {
    assert(this._incoming === undefined, "a peer applies one snapshot at a time");
    this._incoming = snapshot;
  }

  /** Forgets the accepted snapshot: its data is applied, or Raft did not want it. */
  finish(): void {
    this._incoming = undefined;
  }

  /** Keeps a snapshot message for later; returns the one that it replaces. */
  hold(message: RaftMessage): RaftMessage | undefined {
    const before = this.held;
    this.held = message;
    return before;
  }

  takeHeld(): RaftMessage | undefined {
    const { held } = this;
    this.held = undefined;
    return held;
  }
}
