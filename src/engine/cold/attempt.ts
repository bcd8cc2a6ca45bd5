/** Runs synchronous reads without waiting for the disk. README.md has the rules for such a read. Hot path. */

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
  /** Whether the result of the running attempt will be thrown away. Readers ask only to save work. */
  readonly isInVain: boolean;
  /** How many answers of the running attempt were made up. Only this file decides by it what is true. */
  readonly missCount: number;
  /** Whether the attempt before this one has missed. */
  readonly isRerun: boolean;
  attempt<T>(read: () => T, ahead?: number): T | Miss;
  /**
   * Keeps all that is fetched until the snapshot closes. A reader that repeats several attempts in a row
   * needs that: the first would free what the second has waited for, each time.
   */
  keepFetched(): void;
  /** Bounds the next fetches, for a read that ends by itself when it has seen so many bytes. */
  boundFetches(bound: FetchBound): void;
}

/** The size of a value is unknown until it has come, so a count alone bounds nothing. */
export interface FetchBound {
  /** A fetch reads values in the order of their misses, and leaves the rest out when it has brought these bytes. */
  readonly bytes: number;
  /**
   * The most gets that run at a time. A fetch can exceed `bytes` by so many values, and by the keys that were missed.
   */
  readonly atOnce: number;
  /** So many values or fewer come in one trip. Of more, one comes first and shows their size. Absent: 1. */
  readonly unmeasured?: number;
  /**
   * Whether ascending values may come as a range. That saves trips, but can spend all of `bytes` on old versions, which
   * only a long read makes up for.
   */
  readonly byRange?: boolean;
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

/** In place of a result that may rest on answers that were made up. */
export const MADE_UP = Symbol("made up");

/** Runs a part of a read whose result is kept beyond the attempt, and does not depend on the earlier parts. */
export function unlessMadeUp<T>({ cold }: MayBeCold, read: () => T): T | typeof MADE_UP {
  const before = cold?.missCount;
  const result = read();
  return cold?.missCount === before ? result : MADE_UP;
}

/** Runs a part of a read. Returns whether it is the first that misses: then what came before it may be kept. */
export function isFirstToMiss(snapshot: MayBeCold, read: () => void): boolean {
  const wasTrue = snapshot.cold?.missCount === 0;
  return unlessMadeUp(snapshot, read) === MADE_UP && wasTrue;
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
