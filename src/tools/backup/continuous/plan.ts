/** The messages between a node and the writer of its continuous backup. */

export interface ContinuousPlan {
  /** An absolute path, or s3://…. */
  readonly target: string;
  /** Identifies the target in PD's ledger. */
  readonly targetId: string;
  readonly key: Uint8Array | undefined;
  readonly intervalMs: number;
  readonly retentionMs: number;
  readonly gcHoldMs: number;
  /** Whether a new store may take over a target that was never restorable, as after backup.restore-if-empty. */
  readonly takesUnused?: boolean;
  /** Set in a copy of a directory, as long as it has the ledger of an original that may still exist. */
  readonly copy?: CopyPlan | undefined;
}

export interface CopyPlan {
  /** Why the copy must not continue an existing backup. */
  readonly refusal: string;
  /** Writing `text` to `file` makes it a directory of its own. */
  readonly file: string;
  readonly text: string;
}

export type WriterOrder =
  /** Write at the usual pace. */
  | "run"
  /** Touch neither the target nor the ledger: this PD does not lead. */
  | "pause"
  /** Take all commits so far at once, and then say "caughtUp" and "idle". */
  | "catchUp"
  /** Save the progress of a base, and say "ended". */
  | "stop";

export interface Obstacle {
  readonly reason: string;
  /** Only a fault needs a warning at once. */
  readonly isFault: boolean;
}

export type ContinuousNews =
  | {
      readonly kind: "progress";
      /** The newest point in time that can be restored. */
      readonly restorableTs: bigint | undefined;
      /** The same, or a later point in time if nothing has changed since. */
      readonly currentTs: bigint | undefined;
      readonly obstacle: Obstacle | undefined;
    }
  | ({ readonly kind: "waits" } & Obstacle)
  | { readonly kind: "note" | "warning"; readonly text: string; readonly detail: string }
  /** All commits before the order "catchUp" can be restored. */
  | { readonly kind: "caughtUp" }
  /** After that: no base is being written, and nothing is being pruned. */
  | { readonly kind: "idle" }
  /** The last message. A new writer must take over. */
  | { readonly kind: "ended"; readonly failure?: string | undefined };

export type TellNews = (news: ContinuousNews) => void;
