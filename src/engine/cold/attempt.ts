/** Runs synchronous reads without waiting for the disk. README.md has the rules for such a read. Hot path. */
import type { BatchRecords } from "../batch_records.js";

/** The outcome of a read that needs data from the disk. */
export class Miss {
  /**
   * `fetch` resolves when the snapshot holds what its attempts have missed so far. It rejects with
   * RUTILE:Engine:Closed if the snapshot is closed first.
   */
  constructor(readonly fetch: () => Promise<void>) {}
}

/** The part of a snapshot that keeps its reads off the disk. */
export interface ColdReads {
  /** Whether the running attempt has got an answer that was made up. */
  readonly hasMissed: boolean;
  /** How many such answers it has got. */
  readonly missCount: number;
  /** Whether the attempt before this one has missed. */
  readonly isRerun: boolean;
  attempt<T>(read: () => T, ahead?: number): T | Miss;
  /**
   * Keeps all that is fetched until the snapshot closes. A reader that repeats several attempts in a row
   * needs that: the first would free what the second has waited for, each time.
   */
  keepFetched(): void;
  /** Returns the native writes that had not ended when the snapshot was taken; undefined if some are forgotten. */
  laterWrites(): readonly { readonly records: BatchRecords }[] | undefined;
}

/** A snapshot, or a view of one. */
export interface MayBeCold {
  /** Absent where all data is in memory. */
  readonly cold?: ColdReads | undefined;
}

/**
 * Runs `read` once. Where memory has no answer, the snapshot makes one up, so that one run finds many
 * misses. Then a Miss replaces whatever `read` returns or throws, and the iterators that it has moved
 * are good only for a seek. `ahead`: the entries that it expects to read after a seek.
 */
export function attempt<T>({ cold }: MayBeCold, read: () => T, ahead?: number): T | Miss {
  return cold === undefined ? read() : cold.attempt(read, ahead);
}

/** Repeats `attempt` until it misses nothing. Returns a promise only if it has to wait. */
export function readThrough<T>(snapshot: MayBeCold, read: () => T, ahead?: number): T | Promise<T> {
  const result = attempt(snapshot, read, ahead);
  if (!(result instanceof Miss)) return result;
  return result.fetch().then(() => readThrough(snapshot, read, ahead));
}

/**
 * Repeats the attempt `run` until it misses nothing, and closes the snapshot however that ends. `wait` fetches
 * what was missed, or resolves with a reason to give up. Returns a promise only if it has to wait.
 */
export function repeatAndClose<T, Reason>(
  snapshot: { close(): void },
  run: () => T | Miss,
  wait: (miss: Miss) => Promise<Reason | undefined>,
): T | Promise<T | Reason> {
  let result: T | Miss | undefined;
  try {
    result = run();
  } finally {
    if (!(result instanceof Miss)) snapshot.close();
  }
  if (!(result instanceof Miss)) return result;
  return wait(result).then<T | Reason>(
    (reason) => {
      if (reason === undefined) return repeatAndClose(snapshot, run, wait);
      snapshot.close();
      return reason;
    },
    (error: unknown) => {
      snapshot.close();
      throw error;
    },
  );
}
