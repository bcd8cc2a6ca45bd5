/**
 * Latches serialise the commands of one store that touch the same key: FIFO per key hash. Pure.
 * They are not locks of transactions: a latch lives as long as one command. If two keys have the
 * same hash, their commands only wait for each other. Source: tikv src/storage/txn/latch.rs.
 *
 * The hashes of a command are sorted and taken in that order, so commands never deadlock.
 */
import { assert, hashBytes } from "../../base/index.js";

/** The latches that one command needs. */
export interface LatchRequest {
  /** Sorted, without duplicates. */
  readonly hashes: readonly number[];
  /** How many of them, from the front, are held. */
  owned: number;
}

/** Returns the request for a set of keys, in any order, duplicates allowed. */
export function latchRequest(keys: readonly Uint8Array[]): LatchRequest {
  const [only] = keys;
  if (only !== undefined && keys.length === 1) return { hashes: [hashBytes(only)], owned: 0 };
  const all = new Int32Array(keys.length);
  for (let i = 0; i < keys.length; i++) all[i] = hashBytes(keys[i] as Uint8Array);
  all.sort();
  const hashes: number[] = [];
  for (let i = 0; i < all.length; i++) {
    if (i === 0 || all[i] !== all[i - 1]) hashes.push(all[i] as number);
  }
  return { hashes, owned: 0 };
}

/**
 * Invariant: only a latch that is held has a queue; a command waits in one queue at a time.
 * The number of queues is bounded by the hashes of admitted commands (storage/flow/write_quota.ts).
 */
export class Latches {
  private readonly holders = new Map<number, number>();
  private readonly queues = new Map<number, number[]>();

  /** Number of hashes that are held. */
  get held(): number {
    return this.holders.size;
  }

  /** Whether no command holds a latch of `request`. */
  isFree({ hashes }: LatchRequest): boolean {
    for (const hash of hashes) if (this.holders.has(hash)) return false;
    return true;
  }

  /**
   * Takes as many latches of `request` as are free and queues for the next one.
   * Returns whether all are held; otherwise `release` will name `command` later: call again then.
   */
  acquire(request: LatchRequest, command: number): boolean {
    while (request.owned < request.hashes.length) {
      const hash = request.hashes[request.owned] as number;
      const isSorted = request.owned === 0 || (request.hashes[request.owned - 1] as number) < hash;
      assert(isSorted, "latches are taken in the order of their hashes");
      const holder = this.holders.get(hash);
      if (holder === undefined) {
        this.holders.set(hash, command);
      } else if (holder !== command) {
        this.queueOf(hash).push(command);
        return false;
      }
      request.owned++;
    }
    return true;
  }

  /**
   * As `acquire` for a request with one hash, but right after the holder and before all that wait.
   * For a command that the holder itself has woken.
   */
  acquireNext(request: LatchRequest, command: number): boolean {
    assert(request.hashes.length === 1, "only a command with one latch is let in first");
    if (this.isFree(request)) return this.acquire(request, command);
    this.queueOf(request.hashes[0] as number).unshift(command);
    return false;
  }

  /** Releases all latches of `command`. Returns the commands to wake, oldest first per latch. */
  release(request: LatchRequest, command: number): number[] {
    assert(request.owned === request.hashes.length, "a command releases after it got all latches");
    const woken: number[] = [];
    for (const hash of request.hashes) {
      assert(this.holders.get(hash) === command, "only its holder releases a latch");
      const queue = this.queues.get(hash);
      const next = queue?.shift();
      if (queue?.length === 0) this.queues.delete(hash);
      if (next === undefined) this.holders.delete(hash);
      else {
        this.holders.set(hash, next);
        woken.push(next);
      }
    }
    return woken;
  }

  private queueOf(hash: number): number[] {
    const queue = this.queues.get(hash) ?? [];
    this.queues.set(hash, queue);
    return queue;
  }
}
