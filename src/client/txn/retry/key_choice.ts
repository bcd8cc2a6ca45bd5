/**
 * Decides which keys each attempt of one `transaction()` locks in advance (locked_start.ts).
 *
 *     first attempt    none
 *     second attempt   the contended keys that the transaction writes
 *     later attempts   all keys that it writes; if its function is short, also the keys that it only reads and has
 *                      conflicted on
 *
 * A key is contended if an attempt has conflicted on it, or another retry of this client has recently. A key that is
 * only read is not locked earlier, because most such keys rarely change, and the lock blocks their writers for as long
 * as the function runs. The exception is a contended key of a commit that takes several calls: it would find the
 * conflict only after it has written all its locks. Ranges are never locked. Isolation depends on none of this.
 */

import { keyInRange, MIB, nextKey } from "../../../base/index.js";
import { LOCKED_KEYS_MAX } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { ClientError } from "../../errors.js";
import type { WireRange } from "../../key_mode.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { commitsInOneCall } from "../direct/calls.js";
import { leadingPart } from "../direct/routes.js";
import type { LostRead, UsedKeys } from "../isolation/lost_read.js";
import { rollbackPessimistic } from "../lock/pessimistic_rollback.js";

const LOCKED_BYTES_MAX = MIB;
/**
 * How long a retry's conflict on a key is remembered. A key that stays contended costs one third attempt per period.
 */
const CONFLICT_MEMORY_MS = 30_000;
/** The key of a range's turns is no longer than this, whatever the range's bounds are. */
const TURN_KEY_BYTES_MAX = 256;

/** An attempt that has failed. */
export interface FailedAttempt {
  readonly used: UsedKeys;
  readonly lockTs: bigint;
  readonly isFirst: boolean;
  readonly isPessimistic: boolean;
  /** Whether its function was short enough to keep the writers of its reads waiting. */
  readonly isShort: boolean;
}

export interface ChosenKeys {
  /** Distinct. */
  readonly keys: readonly Uint8Array[];
  readonly locksReads: boolean;
}

/** Remembers that a key is worth its lock in a first retry. */
export function noteContended({ parts, retryConflictsMs }: TxnClientContext, key: Uint8Array): void {
  retryConflictsMs.set(mapKey(key), parts.time.nowMs());
}

const conflictMs = ({ retryConflictsMs }: TxnClientContext, key: Uint8Array): number =>
  retryConflictsMs.get(mapKey(key)) ?? -Infinity;

export function isContended(context: TxnClientContext, key: Uint8Array): boolean {
  return conflictMs(context, key) > context.parts.time.nowMs() - CONFLICT_MEMORY_MS;
}

export class KeyChoice {
  /** The keys on which attempts have conflicted, the latest first. */
  readonly conflictKeys: Uint8Array[] = [];
  readonly #context: TxnClientContext;
  /** By map key: those of them that the transaction had only read, and by key rather than in a scan. */
  readonly #lostKeys = new Set<string>();
  /** The ranges in which it has lost on a key that it does not write. */
  readonly #lostRanges: WireRange[] = [];
  /** By map key: whether the client has the right to lock a key that the transaction does not write. */
  readonly #rights = new Map<string, boolean>();
  /** Whether the latest attempt has asked for the turn of a range. */
  #hadTurn = false;

  constructor(context: TxnClientContext) {
    this.#context = context;
  }

  onConflict(key: Uint8Array, lost: LostRead | undefined): void {
    if (this.conflictKeys.unshift(key) > 1) noteContended(this.#context, key);
    if (lost?.range) this.#lostRanges.push(lost.range);
    else if (lost) this.#lostKeys.add(mapKey(key));
  }

  /** Returns the keys that the attempt after `last` locks. */
  async after(last: FailedAttempt, op: Backoffer): Promise<ChosenKeys> {
    const { reads, written } = last.used;
    const names = new Set(written.map(mapKey));
    const conflicted = this.conflictKeys.filter((key) => names.has(mapKey(key)));
    const isDear = !commitsInOneCall(this.#context, written);
    const isLost = (key: Uint8Array): boolean =>
      (!last.isFirst && this.#lostKeys.has(mapKey(key))) || (isDear && isContended(this.#context, key));
    const lost = last.isShort ? (reads?.keys.filter(isLost) ?? []) : [];
    // A crowd makes its own functions slow, so only an attempt that had the turn shows how long the function takes.
    const turns = last.isShort || !this.#hadTurn ? this.#turnKeys(written) : [];
    this.#hadTurn = turns.length > 0;
    const read = await this.#lockable([...turns, ...lost], last, op);
    const others = this.#locksAllWrites(last) ? written : [];
    const keys = withinLimits([...conflicted, ...this.#recentlyContended(written), ...read, ...others]);
    return { keys, locksReads: read.length > 0 };
  }

  #locksAllWrites({ isFirst, isPessimistic }: FailedAttempt): boolean {
    const [latest] = this.conflictKeys;
    // A store of Rutile checks the unlocked keys of a retry for versions above its snapshot. TiKV checks above
    // start_ts, so there each write during the wait would be a conflict.
    return !isFirst || isPessimistic || latest === undefined || leadingPart(this.#context, [latest]) === undefined;
  }

  /**
   * Transactions that each insert a key into a range that all of them have read conflict without a common key. So they
   * take turns by a key that stands for the range, as if they had read it. It ends in a zero byte, so it keeps no
   * other writer waiting.
   */
  #turnKeys(written: readonly Uint8Array[]): Uint8Array[] {
    return this.#lostRanges
      .filter(({ end, start }) => start.length > 0 && written.some((key) => keyInRange(key, start, end)))
      .map(({ start }) => nextKey(start.subarray(0, TURN_KEY_BYTES_MAX - 1)));
  }

  /** Returns those of `keys` on which retries have recently conflicted, the latest first. */
  #recentlyContended(keys: readonly Uint8Array[]): Uint8Array[] {
    const context = this.#context;
    const contended = keys.filter((key) => isContended(context, key));
    return contended.sort((a, b) => conflictMs(context, b) - conflictMs(context, a));
  }

  /**
   * Returns those of `keys` that the access rules let the client write, and so lock. One such key would make a store
   * refuse the whole request, and its release too. So each is tried first, by the release of a lock that is gone.
   */
  async #lockable(keys: readonly Uint8Array[], { lockTs }: FailedAttempt, op: Backoffer): Promise<Uint8Array[]> {
    for (const key of keys) {
      if (this.#rights.has(mapKey(key))) continue;
      const mayLock = await rollbackPessimistic(this.#context, [key], lockTs, lockTs, op).then(
        () => true,
        (error: unknown) => {
          if (error instanceof ClientError && error.code === "RUTILE:Client:Refused") return false;
          throw error;
        },
      );
      this.#rights.set(mapKey(key), mayLock);
    }
    return keys.filter((key) => this.#rights.get(mapKey(key)));
  }
}

/** Returns the first distinct keys, as many as one call may lock. */
function withinLimits(wanted: readonly Uint8Array[]): Uint8Array[] {
  const keys = new Map<string, Uint8Array>();
  let bytes = 0;
  for (const key of wanted) {
    if (keys.size === LOCKED_KEYS_MAX || bytes > LOCKED_BYTES_MAX) break;
    if (keys.size < keys.set(mapKey(key), key).size) bytes += key.length;
  }
  return [...keys.values()];
}
