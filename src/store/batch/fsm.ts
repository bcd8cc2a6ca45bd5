/**
 * What the batch system runs, and who owns it at each moment. Not here: messages (mailbox.ts),
 * rounds (poller.ts). Source: tikv components/batch-system/src/fsm.rs.
 *
 *            take (send, resume)                 drop (close)
 *     IDLE ──────────────────────> NOTIFIED ──────────────────────> DROPPED
 *       ^ <────────────────────── /                                  ^
 *       │        release (poller)                                     │
 *       └─────────────────────────────────────────────────────────────┘ drop: freed at once
 */
import { assert } from "../../base/index.js";

/** Which lane polls an FSM; TiKV's low lane is for ingest and slow applies. */
export const PRIORITIES = ["normal", "low"] as const;
export type Priority = (typeof PRIORITIES)[number];

/** A finite state machine with a mailbox: a peer, an apply delegate or a store. */
export interface Fsm {
  /** Once true it stays true: the FSM is removed when its mailbox is empty. */
  readonly stopped: boolean;
  /** May change inside a round; the poller then moves the FSM to the other lane. */
  readonly priority: Priority;
}

type Ownership = "idle" | "notified" | "dropped";

/**
 * Ownership of one FSM. Invariant: while "idle", only this state refers to the FSM's slot; while
 * "notified", exactly one ready queue or poller does too; "dropped" is final.
 */
export class FsmState {
  private _ownership: Ownership = "idle";

  get ownership(): Ownership {
    return this._ownership;
  }

  /** Takes the FSM for a poller; true for the one caller that must schedule it. */
  take(): boolean {
    if (this._ownership !== "idle") return false;
    this._ownership = "notified";
    return true;
  }

  /** Gives the FSM back; false when it was dropped meanwhile, and the caller must free it. */
  release(): boolean {
    assert(this._ownership !== "idle", "only an owner releases an FSM");
    if (this._ownership === "dropped") return false;
    this._ownership = "idle";
    return true;
  }

  /** Drops the FSM; true when nobody owned it, so that the caller must free it. */
  drop(): boolean {
    const idle = this._ownership === "idle";
    this._ownership = "dropped";
    return idle;
  }
}
