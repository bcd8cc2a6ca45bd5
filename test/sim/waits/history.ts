/** What the programs of a run have seen, which is all that the rules judge. Times are virtual microseconds. */

/** Keys by how a call uses them. */
export interface Keys {
  /** Written, or locked for a write. */
  readonly write?: readonly string[];
  /** Only read, by a retry that may lock them. */
  readonly share?: readonly string[];
  /** Only read, which takes no lock. */
  readonly read?: readonly string[];
}

/** What the caller has allowed for a wait. */
export interface Limits {
  /** No time-out may come sooner. */
  readonly leastMs: number;
  /** The longest time for one operation, or for one lock. */
  readonly mostMs: number;
  /** Of how many operations or locks the wait may consist. */
  readonly parts: number;
  /** When its signal fires. */
  readonly abortUs?: number | undefined;
}

/** When the lease of a retry ends. Programs cannot see when a failed commit has ended, so they know only bounds. */
export interface Lease {
  readonly earliestUs: number;
  readonly latestUs: number;
}

/** A call is in one phase at a time: it waits for Rutile, runs its own function, or has died with its client. */
export interface Phase {
  readonly kind: "wait" | "function" | "dead";
  readonly label: string;
  readonly fromUs: number;
  /** Of a dead call: when its keys must be free. */
  toUs: number;
  /** What it asks for. It may have got any of these keys already. */
  wants: Keys;
  /** What it may hold from earlier phases. */
  readonly holds: Keys;
  readonly limits?: Limits | undefined;
  /** Whether it is a function whose locks may expire, because it blocks their heartbeat. */
  mayLapse?: boolean;
  /** Set if it is a step of a retry that gives its locks up when the lease ends. */
  lease?: Lease | undefined;
  /** The last part of the code of the error with which it has ended. */
  error?: string;
  message?: string;
}

/** One run of a transaction's function. */
export interface Run {
  /** PD's time at its start_ts. */
  readonly clockMs: number;
  /** The keys that it has got as far as writing or locking. */
  readonly keys: Set<string>;
  /** Set if its function has come to its end: when that began, and the phase that follows it. */
  span?: { readonly fromUs: number; readonly commit: Phase };
  /** The keys that its commit checks, and that no retry locks after such a run: it has scanned them, or is slow. */
  unlockable?: readonly string[];
  /** The phase in which its function has awaited a call on its client. */
  inner?: Phase;
  /** Whether it is a retry that may have given its locks up at the end of its lease. */
  mayHaveExpired?: boolean;
  /** By key: a lower bound of PD's time when a pessimistic run first asked for its lock. */
  readonly lockedMs?: Map<string, number>;
}

/** A write that a call makes if it succeeds. No two calls write the same value, or add the same bit. */
export type Write =
  | { readonly kind: "put"; readonly key: string; readonly value: string }
  | {
      readonly kind: "swap";
      readonly key: string;
      readonly value: string;
      readonly expected?: string;
    }
  | { readonly kind: "add"; readonly key: string; readonly bit: bigint }
  | { readonly kind: "expire"; readonly key: string };

export interface Call {
  /** Such as "c1#7". */
  readonly name: string;
  readonly label: string;
  readonly phases: Phase[];
  readonly runs: Run[];
  /** The keys whose expiry is a conflict for it. */
  readonly checked: string[];
  /** The keys that it gets and does not write, if its commit checks them. */
  readonly gotten: string[];
  writes: Write[];
  /** Whether its caller has asked for no retry. */
  readonly mayConflict: boolean;
  /** "unknown" also while it runs, and after its client has died. */
  effect: "written" | "none" | "unknown";
  /** A lower bound of PD's time at its end. */
  endClockMs: number;
}

/** A committed value, as the disks of the stores have seen it. Times are PD's. */
export interface Version {
  readonly key: string;
  readonly value: string;
  readonly commitTs: bigint;
  readonly commitMs: number;
  /** Infinity if it never expires. */
  readonly expiresMs: number;
}

export interface History {
  readonly calls: readonly Call[];
  /** In the order of their commits. */
  readonly versions: readonly Version[];
  /** The one TTL that all expiring writes of the run have. */
  readonly ttlMs: number;
  /** The rules hold from here on: from the start, or from soon after the last fault. */
  readonly calmFromUs: number;
}

/** "A few message delays": the longest time for which a wait may go on without a cause. */
export const SLACK_MS = 100;
export const SLACK_US = 1000 * SLACK_MS;
/** Timers round to milliseconds. */
export const ROUNDING_US = 2_000;

/** A broken rule. */
export interface Violation {
  readonly rule: 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8;
  readonly call: Call;
  readonly text: string;
}

/** The errors with which a caller's deadline or signal ends a wait. */
export const ENDS_BY_CALLER = ["Timeout", "LockTimeout", "Aborted", "CommitUndetermined"];

export function keysOf({ read = [], share = [], write = [] }: Keys): string[] {
  return [...write, ...share, ...read];
}

/** Returns whether a call has begun after the faults, so that its outcome is no matter of luck. */
export function isCalm({ phases }: Call, { calmFromUs }: History): boolean {
  return (phases[0]?.fromUs ?? 0) >= calmFromUs;
}

export function seconds(us: number): string {
  return (us / 1e6).toFixed(3);
}
