/**
 * An engine port that can join several writes into one batch. A round uses it to write log entries
 * together with their own effects (fsm/apply_ahead.ts), which saves the second native write and its
 * trip to another thread. Hot path.
 */
import { assert } from "../../base/index.js";
import { type Engine, mergeRepresentations } from "../../engine/index.js";
import type { EnginePort } from "../types/engine_port.js";

interface Joined {
  readonly parts: Uint8Array[];
  readonly callbacks: (() => void)[];
  sync: boolean;
}

export class JoiningPort implements EnginePort {
  readonly engine: Engine;
  private joined: Joined | undefined;
  private _isRequested = false;

  constructor(private readonly port: EnginePort) {
    this.engine = port.engine;
  }

  /** Whether a peer of this round has asked for the writes at its end to be joined. */
  get isRequested(): boolean {
    return this._isRequested;
  }

  request(): void {
    this._isRequested = true;
  }

  write(representation: Uint8Array, sync: boolean, onDone: () => void): void {
    const { joined } = this;
    if (joined === undefined) {
      this.port.write(representation, sync, onDone);
      return;
    }
    joined.parts.push(new Uint8Array(representation));
    joined.callbacks.push(onDone);
    joined.sync ||= sync;
  }

  /**
   * Submits all that `writes` writes to this port as one batch, which is synced if any part asks for
   * it. The callbacks of the parts run in their order.
   */
  join(writes: () => void): void {
    assert(this.joined === undefined, "joined writes do not nest");
    const joined: Joined = { parts: [], callbacks: [], sync: false };
    this._isRequested = false;
    this.joined = joined;
    writes();
    this.joined = undefined;
    if (joined.parts.length === 0) return;
    this.port.write(mergeRepresentations(joined.parts), joined.sync, () => {
      for (const onDone of joined.callbacks) onDone();
    });
  }
}
