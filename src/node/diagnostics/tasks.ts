/** What the service and its thread say to each other. */

/** The log of one role. */
export interface OwnLog {
  /** Empty = stderr. */
  readonly filename: string;
  readonly timestamps: boolean;
  /** Whose lines count, where PD and a store write into one log. */
  readonly part: "all" | "pd" | "store";
}

export interface LogSearch {
  readonly kind: "log";
  readonly log: OwnLog;
  /** Milliseconds since 1970; both ends count. */
  readonly startMs: number;
  readonly endMs: number;
  /** Numbers of diagnosticspb.LogLevel; none = all. */
  readonly levels: readonly number[];
  /** In RE2's syntax; a line must match all. */
  readonly patterns: readonly string[];
  readonly onlySlow: boolean;
}

export interface FoundLine {
  readonly time: number;
  readonly level: number;
  readonly message: string;
}

export type InfoKind = "hardware" | "load" | "system";

export interface InfoQuestion {
  readonly kind: "info";
  readonly wanted: readonly InfoKind[];
  /** Empty in memory. */
  readonly dataDir: string;
}

export interface InfoItem {
  readonly tp: string;
  readonly name: string;
  readonly pairs: { readonly key: string; readonly value: string }[];
}

export type DiagnosticsTask = LogSearch | InfoQuestion;

/** The thread sends one reply for each message that it gets; `part` is undefined after the last. */
export type ThreadReply<Part> = { readonly part: Part | undefined } | { readonly invalid: string };

/** Thrown in the thread for a request that can never be served. */
export class InvalidTask extends Error {}
