/**
 * Orders the changes of a watch by timestamp, and adds a deletion for each value that expires. Pure.
 *
 * Stores send changes in any order. The timeline keeps them until all stores have resolved their timestamps, and keeps
 * each value that will expire until a change replaces it or it expires. When that takes too much memory, it drops the
 * entries with the latest timestamps, and lowers its *horizon* to the last one that it keeps. At the horizon the watch
 * subscribes again, and the stores send the dropped part once more.
 *
 * Invariants: everything up to `position` has been released exactly once. Nothing that has arrived with a timestamp up
 * to `horizon` has been dropped. The timeline never releases beyond its horizon.
 */
import { Heap } from "heap-js";
import { assert, keyInRange } from "../../base/index.js";
import { composeTs, TS_MAX } from "../../format/codec/index.js";
import type { WireRange } from "../key_mode.js";
import type { PackRun } from "./types.js";
import { changeBytes, type FeedChange, type WireChange } from "./types.js";

interface Entry {
  /** The change's commit_ts, or the expiry of its value. */
  readonly ts: bigint;
  readonly isExpiry: boolean;
  readonly change: FeedChange;
}

/** The shortest range of timestamps that a subscription asks for. */
const WINDOW_MIN = composeTs(1n, 0n);

/**
 * A value that expires at a timestamp is gone for a commit at the same one, so expiries come first.
 * Transactions may share a commit_ts; their start_ts keeps the changes of each together.
 */
function compareEntries(a: Entry, b: Entry): number {
  if (a.ts !== b.ts) return a.ts < b.ts ? -1 : 1;
  if (a.isExpiry !== b.isExpiry) return a.isExpiry ? -1 : 1;
  if (a.change.startTs !== b.change.startTs) return a.change.startTs < b.change.startTs ? -1 : 1;
  return a.change.name < b.change.name ? -1 : 1;
}

function wireChangeOf({ change, isExpiry, ts }: Entry): WireChange {
  const { expiresTs, key, previous, value } = change;
  if (isExpiry) return { key, timestamp: ts, value: undefined, previous: value };
  // No read ever sees a value that has expired by the time of its commit.
  const isBornExpired = expiresTs !== 0n && expiresTs <= ts;
  return { key, timestamp: ts, value: isBornExpired ? undefined : value, previous };
}

export class Timeline {
  readonly #bytesMax: number;
  #entries = new Heap(compareEntries);
  /** The current expiry of each key. Any other expiry entry of that key is obsolete. */
  readonly #expiries = new Map<string, Entry>();
  #bytes = 0;
  /** Above #bytesMax only while the changes of a single timestamp need that much. */
  #shedAtBytes: number;
  #position: bigint;
  #horizon = TS_MAX;
  /** The position at the last restart, and whether entries were forgotten since then. */
  #restartedAt: bigint;
  #hasShed = false;

  constructor(position: bigint, bytesMax: number) {
    this.#position = position;
    this.#restartedAt = position;
    this.#bytesMax = bytesMax;
    this.#shedAtBytes = bytesMax;
  }

  get position(): bigint {
    return this.#position;
  }

  /** TS_MAX while nothing has been left out. */
  get horizon(): bigint {
    return this.#horizon;
  }

  /** The next timestamp at which there is something to release, or the horizon. TS_MAX if there is neither. */
  get dueTs(): bigint {
    const nextTs = this.#entries.peek()?.ts ?? TS_MAX;
    return nextTs < this.#horizon ? nextTs : this.#horizon;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adds a change that a subscription at the current position has sent. A commit at or below the position was still a
   * lock when the store scanned for standing values. It is never released, but it corrects those values.
   */
  add(change: FeedChange): void {
    if (change.isStanding) this.#trackExpiry(change);
    else if (change.commitTs <= this.#horizon) {
      this.#push({ ts: change.commitTs, isExpiry: false, change });
    }
    this.#keepBound();
  }

  /** Returns the changes and expiries up to a timestamp that all subscriptions have resolved. */
  release(resolvedTs: bigint): WireChange[] {
    const upTo = resolvedTs < this.#horizon ? resolvedTs : this.#horizon;
    const released: WireChange[] = [];
    if (upTo <= this.#position) return released;
    while ((this.#entries.peek()?.ts ?? TS_MAX) <= upTo && this.#entries.length > 0) {
      const entry = this.#entries.pop() as Entry;
      this.#bytes -= changeBytes(entry.change);
      if (this.#isObsolete(entry)) continue;
      if (entry.isExpiry) this.#expiries.delete(entry.change.name);
      else this.#trackExpiry(entry.change);
      if (entry.ts <= this.#position) continue;
      released.push(wireChangeOf(entry));
    }
    this.#position = upTo;
    if (this.#bytes <= this.#bytesMax) this.#shedAtBytes = this.#bytesMax;
    return released;
  }

  /** Forgets a range whose subscription has ended. The next one sends all of it again. */
  forget({ end, start }: WireRange): void {
    this.#retain(({ change }) => !keyInRange(change.key, start, end));
  }

  /**
   * Forgets everything, before all subscriptions start again. If the previous ones did not fit in memory, the new
   * horizon asks the stores for about as much as will fit.
   */
  restart(): void {
    this.#retain(() => false);
    if (this.#horizon !== TS_MAX) {
      const covered = this.#horizon - this.#restartedAt;
      const horizon = this.#position + WINDOW_MIN + covered * (this.#hasShed ? 1n : 4n);
      this.#horizon = horizon < TS_MAX ? horizon : TS_MAX;
    }
    this.#restartedAt = this.#position;
    this.#hasShed = false;
    this.#shedAtBytes = this.#bytesMax;
  }

  #push(entry: Entry): void {
    this.#entries.push(entry);
    this.#bytes += changeBytes(entry.change);
  }

  #isObsolete(entry: Entry): boolean {
    return entry.isExpiry && this.#expiries.get(entry.change.name) !== entry;
  }

  /** Notes that a key holds the value of `change` from now on. */
  #trackExpiry(change: FeedChange): void {
    const { commitTs, expiresTs, name } = change;
    // Stores of earlier versions apply raw writes out of order, so one can be older than the standing value.
    if (commitTs < (this.#expiries.get(name)?.change.commitTs ?? 0n)) return;
    this.#expiries.delete(name);
    if (expiresTs <= commitTs || expiresTs <= this.#position || expiresTs > this.#horizon) return;
    const entry = { ts: expiresTs, isExpiry: true, change: { ...change, previous: undefined } };
    this.#expiries.set(name, entry);
    this.#push(entry);
  }

  /** Keeps the entries that `isKept` accepts, unless they are obsolete. */
  #retain(isKept: (entry: Entry) => boolean): void {
    const kept = this.#entries.toArray().filter((entry) => {
      const isObsolete = this.#isObsolete(entry);
      if (!isObsolete && isKept(entry)) return true;
      if (entry.isExpiry && !isObsolete) this.#expiries.delete(entry.change.name);
      this.#bytes -= changeBytes(entry.change);
      return false;
    });
    this.#entries.init(kept);
  }

  /**
   * When memory is full, keeps the earliest entries that fill half of it. It never splits the entries of one timestamp.
   */
  #keepBound(): void {
    if (this.#bytes <= this.#shedAtBytes) return;
    const kept = new Heap(compareEntries);
    let [bytes, lastTs] = [0, 0n];
    for (let next = this.#entries.peek(); next !== undefined; next = this.#entries.peek()) {
      const isObsolete = this.#isObsolete(next);
      const isEnough = bytes >= this.#bytesMax / 2 && lastTs > this.#position && next.ts > lastTs;
      if (isEnough && !isObsolete) {
        assert(lastTs < this.#horizon, "the horizon only comes closer until a restart");
        this.#horizon = lastTs;
        this.#hasShed = true;
        break;
      }
      this.#entries.pop();
      if (isObsolete) continue;
      kept.push(next);
      bytes += changeBytes(next.change);
      lastTs = next.ts;
    }
    this.#retain(() => false);
    this.#entries = kept;
    this.#bytes = bytes;
    this.#shedAtBytes = Math.max(this.#bytesMax, 1.5 * bytes);
  }
}

/**
 * For a backup log: packs each run of consecutive changes with the same commit_ts into one change, so that ordering
 * them has no cost per key. `changes` come from one subscription, and a timeline forgets only whole subscriptions, so
 * the first key of a run can represent all of them. Hot path.
 */
export function runsOf(changes: readonly FeedChange[], pack: PackRun): FeedChange[] {
  const runs: FeedChange[] = [];
  for (let from = 0, to = 1; to <= changes.length; to++) {
    const first = changes[from] as FeedChange;
    if (changes[to]?.commitTs === first.commitTs) continue;
    const value = pack(changes.slice(from, to));
    runs.push({ ...first, key: new Uint8Array(first.key), value, expiresTs: 0n });
    from = to;
  }
  return runs;
}
