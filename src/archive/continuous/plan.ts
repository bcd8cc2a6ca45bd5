/** What a node tells the thread of its continuous backup, and what it hears. */

export interface ContinuousPlan {
  /** An absolute path, or s3://…. */
  readonly target: string;
  readonly key: Uint8Array | undefined;
  readonly intervalMs: number;
  readonly retentionMs: number;
  readonly gcHoldMs: number;
}

export type ContinuousNews =
  /** All commits up to this time are in the backup. */
  | { readonly kind: "safe"; readonly atMs: number }
  /** Why newer ones are not. Only a fault needs a warning. */
  | { readonly kind: "waits"; readonly reason: string; readonly isFault: boolean }
  | { readonly kind: "note"; readonly text: string; readonly detail: string }
  /** The last message. Unless the backup has caught up after a request to end, it needs a new thread. */
  | { readonly kind: "ended"; readonly isCaughtUp: boolean; readonly failure?: string };

export type TellNews = (news: ContinuousNews) => void;
