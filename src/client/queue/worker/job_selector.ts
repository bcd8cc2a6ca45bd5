/**
 * Chooses the jobs that one worker tries to take. Its choices only save work: transactions decide who gets a job.
 *
 * Invariant: a waiting job is at or above the floor (the low-water mark of scans), is hidden, or its notification is
 * pending. So no scan begins among deleted jobs, and a job whose transaction commits late is still found. The job of an
 * undo or import has no notification, so the floor stays at the start for as long as its pause lasts.
 */
import { compareBytes, equalBytes, KIB, nextKey } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { Transaction } from "../../txn/transaction.js";
import { BATCH_MAX } from "../jobs.js";
import type { QueueLayout } from "../layout.js";
import { firstIn } from "../sections.js";

/** Busy workers rotate their shares at this interval, so that the share of a slow or dead one does not starve. */
const SHIFT_MS = 1000;
/** How many keys one scan reads for each busy worker, and the most that it reads in total. */
const SCAN_KEYS = 256;
const SCAN_KEYS_MAX = 4096;
/**
 * With other busy workers, scans start small and double, because most keys are theirs and a conflict discards the rest.
 */
const SCAN_KEYS_FIRST = 32;
/** The length of the hashed suffix, in which adjacent keys differ. */
const HASHED_BYTES = 16;
/** Between rotations, each read of values is AHEAD_GROWTH times as large as the last, up to about AHEAD_BYTES. */
const AHEAD_GROWTH = 4;
const AHEAD_BYTES = 256 * KIB;

/** The worker is number `rank` of `busy` ones. */
export interface Share {
  readonly rank: number;
  readonly busy: number;
}

/** Returns the time from which no round claims a job that was chosen by `chosenMs` without scanning again. */
export function choicesEndMs(chosenMs: number): number {
  return (Math.floor(chosenMs / SHIFT_MS) + 1) * SHIFT_MS;
}

function lower(a: Uint8Array, b: Uint8Array | undefined): Uint8Array {
  return b !== undefined && compareBytes(b, a) < 0 ? b : a;
}

function shareOf(key: Uint8Array, shares: number): number {
  let hash = 0;
  for (let at = key.length - HASHED_BYTES; at < key.length; at++) {
    hash = Math.imul(hash ^ (key[at] ?? 0), 0x9e37_79b1);
  }
  return (hash >>> 16) % shares;
}

export class JobSelector {
  readonly #layout: QueueLayout;
  readonly #rankedEnd: Uint8Array;
  #floor: Uint8Array;
  /** The lowest position that notifications have announced since lowerFloor(). */
  #notified: Uint8Array | undefined;
  /** The keys to try next, in order. */
  #chosen: Uint8Array[] = [];
  /** Where the scan for this worker's share resumes, until the next rotation. */
  #resumeKey: Uint8Array | undefined;
  #shift = 0;
  #busy = 1;
  #scanKeys = SCAN_KEYS_FIRST;
  /** The values of the first chosen keys. The value of a waiting key never changes, but the key may be gone by now. */
  #values: (Uint8Array | undefined)[] = [];
  #ahead = 0;
  /** Set if the scan of this round has chosen all jobs below this key. */
  #chosenUpTo: Uint8Array | undefined;
  /** By map key: the jobs that scans leave out while a side task queues for their gate (contended_jobs.ts). */
  readonly #hidden = new Map<string, { readonly key: Uint8Array; readonly gate: Uint8Array }>();

  constructor(layout: QueueLayout) {
    this.#layout = layout;
    this.#rankedEnd = layout.ranked.end;
    this.#floor = layout.waiting.start;
  }

  get isNotified(): boolean {
    return this.#notified !== undefined;
  }

  get chosen(): readonly Uint8Array[] {
    return this.#chosen;
  }

  notify(place: Uint8Array): void {
    this.#notified = lower(place, this.#notified);
  }

  hide(key: Uint8Array, gate: Uint8Array): void {
    this.#hidden.set(mapKey(key), { key, gate });
  }

  /** Leaves a record of the program out of later scans. */
  ignore(key: Uint8Array): void {
    this.hide(key, key);
  }

  /**
   * Makes the jobs of `gate` visible again. It notifies for each, because the floor may have passed them, and a
   * rollback sends no notification.
   */
  reveal(gate: Uint8Array): void {
    for (const [name, hidden] of this.#hidden) {
      if (!equalBytes(hidden.gate, gate)) continue;
      this.#hidden.delete(name);
      this.notify(hidden.key);
    }
  }

  /** Call it before a transaction begins: an older snapshot would lack the job, and raise the floor past it. */
  lowerFloor(): void {
    if (this.#notified && this.#overtakes(this.#notified)) this.forget();
    this.#floor = lower(this.#floor, this.#notified);
    this.#notified = undefined;
  }

  /** Returns whether a notification must end the choices at once. Other jobs can wait for the next rotation. */
  #overtakes(place: Uint8Array): boolean {
    // This may announce a pause, which cannot wait for choices to end while PD's time stands still.
    if (equalBytes(place, this.#layout.waiting.start)) return true;
    const reach = this.#resumeKey ?? this.#chosen.at(-1);
    return reach !== undefined && compareBytes(place, lower(this.#rankedEnd, reach)) < 0;
  }

  /** Returns the values of the first `count` chosen keys. It reads ahead, so most rounds of quick jobs read nothing. */
  async values(txn: Transaction, count: number): Promise<(Uint8Array | undefined)[]> {
    const known = this.#values.length;
    if (known < Math.min(count, this.#chosen.length)) {
      const read = await txn.batchGet(this.#chosen.slice(known, Math.max(count, this.#ahead)));
      const bytes = read.reduce((sum, value) => sum + (value?.length ?? 0), 0);
      const growth = Math.min(AHEAD_GROWTH, AHEAD_BYTES / bytes);
      this.#ahead = Math.min(Math.floor(read.length * growth), BATCH_MAX);
      this.#values.push(...read);
    }
    return this.#values.slice(0, count);
  }

  /** Drops the first of the chosen keys. */
  pass(): void {
    this.#chosen.shift();
    this.#values.shift();
  }

  /** Raises the floor past the keys that the round has consumed, which are now deleted. */
  onCommit(): void {
    if (this.#chosen.length === 0) this.#floor = this.#chosenUpTo ?? this.#floor;
    this.#chosenUpTo = undefined;
  }

  /** Makes the next scan begin at the head. */
  forget(): void {
    this.#chosen = [];
    this.#values = [];
    this.#ahead = 0;
    this.#scanKeys = SCAN_KEYS_FIRST;
    this.#chosenUpTo = undefined;
    this.#resumeKey = undefined;
  }

  /** Takes back the scan of a round that has found a pause. */
  rewind(): void {
    this.forget();
    this.#floor = this.#layout.waiting.start;
  }

  /** A pause relies on this to end all earlier choices (choicesEndMs). */
  advanceTo(nowMs: number): void {
    const shift = Math.floor(nowMs / SHIFT_MS);
    if (shift !== this.#shift) this.forget();
    this.#shift = shift;
  }

  /** Scans for jobs and chooses keys. Returns when to scan again if this round takes all of them. */
  async look(txn: Transaction, nowMs: number, share: Promise<Share>, room: number): Promise<number> {
    const each = this.#busy === 1 ? SCAN_KEYS : Math.min(SCAN_KEYS, this.#scanKeys * room);
    const limit = Math.min(each * this.#busy, SCAN_KEYS_MAX);
    this.#scanKeys = Math.min(2 * this.#scanKeys, SCAN_KEYS);
    const isAtHead = this.#resumeKey === undefined;
    const start = this.#resumeKey ?? this.#floor;
    const range = { ...this.#layout.waiting, start };
    const withHidden = limit + this.#hidden.size;
    const scan = firstIn(txn, range, withHidden, { pageSize: limit, keyOnly: true });
    const [pairs, { busy, rank }] = await Promise.all([scan, share]);
    this.#busy = busy;
    const shown =
      withHidden === limit ? pairs : pairs.filter(({ key }) => !this.#hidden.has(mapKey(key))).slice(0, limit);
    const keys = shown.map(({ key }) => key);
    const [first] = keys;
    const future = this.#layout.key("waiting", nowMs + 1);
    const due = keys.filter((key) => compareBytes(key, future) < 0);
    const own = due.filter((key) => shareOf(key, busy) === (rank + this.#shift) % busy);
    if (own.length === 0 && due.length === limit && each < SCAN_KEYS) return this.look(txn, nowMs, share, room);
    if (isAtHead) this.#floor = lower(future, first);
    // A worker whose share is empty helps the others.
    this.#chosen = isAtHead && own.length === 0 ? due : own;
    this.#resumeKey = busy > 1 && due.length === limit ? nextKey(due.at(-1) as Uint8Array) : undefined;
    if (!isAtHead || due.length === limit || this.#chosen.length < due.length) return nowMs;
    this.#chosenUpTo = future;
    const next = keys[due.length];
    return next === undefined ? Infinity : this.#layout.dueMsOf(next);
  }
}
