/** What the parts of a watch pass to each other. Keys are in request form. */
import type { WireRange } from "../key_mode.js";
import type { IsHidden } from "../region/hidden_keys.js";

/** A change as a store sends it. It owns its bytes. */
export interface FeedChange {
  readonly key: Uint8Array;
  /** The key as a map key, which sorts like its bytes. */
  readonly name: string;
  readonly startTs: bigint;
  readonly commitTs: bigint;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
  /** The value is gone for reads from this timestamp on; 0n means never. */
  readonly expiresTs: bigint;
  readonly previous: Uint8Array | undefined;
  /** Whether this is not a change, but a value that the key already had at the checkpoint. */
  readonly isStanding: boolean;
}

/** A version by which a watch can tell whether a store still has what it has sent; see lost_changes.ts. */
export type Witness = Pick<FeedChange, "key" | "commitTs">;

/** A change as the reader gets it, before a view has decoded it. */
export interface WireChange {
  readonly key: Uint8Array;
  readonly timestamp: bigint;
  /** Undefined for a deletion or an expiry. */
  readonly value: Uint8Array | undefined;
  readonly previous: Uint8Array | undefined;
}

/** Returns changes with one commit_ts as the bytes that a log keeps. The changes are views of a message. */
export type PackRun = (changes: readonly FeedChange[]) => Uint8Array;

/** The checked arguments of a watch. */
export interface WatchPlan {
  readonly range: WireRange;
  readonly initial: boolean;
  readonly isHidden?: IsHidden | undefined;
  /**
   * Set for a backup log. It gets values with their expiries, but neither previous values nor a change when a value
   * expires. Its writer holds GC back itself. Each change that it takes has a packed run of changes as its value.
   */
  readonly packForLog?: PackRun;
  /**
   * Set if the owner starts over after WatchTooOld. The watch then need not hold GC back, nor advance while nothing
   * changes.
   */
  readonly keepsNoCheckpoint?: boolean;
  readonly since: bigint | undefined;
  readonly bufferBytes: number;
  readonly signal: AbortSignal | undefined;
  readonly timeoutMs: number | undefined;
}

/** What a change takes in memory besides its key and values, bytes. */
const OVERHEAD_BYTES = 400;

/** Returns the bytes that a change counts against the bound of a watch. */
export function changeBytes({ key, previous, value }: Omit<WireChange, "timestamp">): number {
  return OVERHEAD_BYTES + 2 * key.length + (value?.length ?? 0) + (previous?.length ?? 0);
}
