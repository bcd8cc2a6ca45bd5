/** One attempt of a transaction within a group: its turn, its reads, and its wait for the group's commit. */

import { compareBytes, nextKey } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { WireRange } from "../../key_mode.js";
import type { Backoffer } from "../../region/backoff.js";
import { RELOAD } from "../../region/request.js";
import type { Page, ReadPage, ScanDeps } from "../../region/scan.js";
import type { TxnClientContext } from "../context.js";
import { CommitUndeterminedError, TxnAbortedError } from "../errors.js";
import type { Entry } from "../expiry.js";
import type { ReadSet } from "../isolation/read_set.js";
import { byMapKey, SnapshotReader } from "../snapshot_reader.js";
import { type CommitGroup, PATIENCE_MS, type Work } from "./group.js";

/** A function that waits this long for anything but its own reads is too slow for a group. */
const IDLE_MS_MAX = 5;

/** Why an attempt cannot commit, or its wait for the commit. */
type End = TxnAbortedError | Promise<bigint | undefined>;

export class Seat {
  readonly group: CommitGroup;
  /** Resolves when the next member may run. */
  readonly turn: Promise<void>;
  /** Once it has committed, a snapshot at this timestamp has what it has read. */
  startTs: bigint;
  /** Whether its transaction should not join another group. */
  isUnfit = false;
  readonly #context: TxnClientContext;
  /** How many members precede it. */
  readonly #position: number;
  readonly #endTurn: () => void;
  readonly #beganMs: number;
  /** The same by `taskMs`, which stands still while its function does not wait. */
  readonly #taskMs: number;
  #cancelTimer: (() => void) | undefined;
  #readsCount = 0;
  /** Whether its function has seen what it would not see alone. */
  #hasBorrowed = false;
  /** Set when its turn has ended. */
  #end: End | undefined;

  constructor(group: CommitGroup, context: TxnClientContext) {
    const { promise, resolve } = Promise.withResolvers<void>();
    [this.group, this.turn, this.#endTurn] = [group, promise, resolve];
    this.#context = context;
    this.#position = group.size;
    this.startTs = group.ts;
    this.#beganMs = context.parts.time.nowMs();
    this.#taskMs = context.taskMs();
    this.#startTimer();
  }

  /** Lets the group go on without it. Its commit will fail. */
  leave(reason: string): void {
    this.isUnfit = true;
    this.#finish(() => this.#errorOf(reason));
  }

  /** Call it before the function looks at the database in another way than through `reader`. It must run again. */
  lookPast(): void {
    if (this.#end !== undefined) return;
    this.#hasBorrowed = true;
    this.leave("it needs a snapshot of its own");
  }

  /** Returns a page of the snapshot with the earlier members' writes. */
  amend(page: Page, range: WireRange, limit: number, reverse: boolean): Page {
    const { lastKey } = page;
    const covered = lastKey && (reverse ? { start: lastKey } : { end: nextKey(lastKey) });
    const earlier = this.group.writtenIn({ ...range, ...covered }, this.#position);
    if (earlier.length === 0) return page;
    this.#hasBorrowed = true;
    const names = new Set(earlier.map(({ key }) => mapKey(key)));
    const all = [
      ...page.pairs.filter(({ key }) => !names.has(mapKey(key))),
      ...earlier.flatMap(({ entry, key }) =>
        entry ? { key: new Uint8Array(key), value: new Uint8Array(entry.value) } : [],
      ),
    ].sort((a, b) => (reverse ? -1 : 1) * compareBytes(a.key, b.key));
    return { pairs: all.slice(0, limit), lastKey: all.length > limit ? all[limit - 1]?.key : lastKey };
  }

  #errorOf(reason: string): TxnAbortedError {
    return new TxnAbortedError(this.group.ts, `it has left its group, because ${reason}`);
  }

  /** Returns the reader of the group's snapshot with the writes of the earlier members. */
  reader(seen: ReadSet): SnapshotReader {
    return new SeatReader(this, seen, this.#context);
  }

  /** `fetch` reads the snapshot. */
  async read(
    keys: readonly Uint8Array[],
    fetch: (keys: Uint8Array[]) => Promise<(Entry | undefined)[]>,
  ): Promise<(Entry | undefined)[]> {
    const found = keys.map((key) => this.group.find(key, this.#position));
    this.#hasBorrowed ||= found.some((it) => it?.isWritten);
    const missing = keys.filter((_, i) => found[i] === undefined);
    let fetched: (Entry | undefined)[] = [];
    if (missing.length > 0) {
      this.#readsCount++;
      this.#startTimer();
      fetched = await fetch(missing).finally(() => {
        this.#readsCount--;
        this.#startTimer();
      });
    }
    let at = 0;
    // The program may change the bytes that it gets.
    return found.map((it) => (it ? it.entry && { ...it.entry, value: new Uint8Array(it.entry.value) } : fetched[at++]));
  }

  /** Returns its commit_ts. Throws TxnAborted if it must run again, and what the commit of a transaction throws. */
  async commit(work: Work | undefined, newOp: () => Backoffer): Promise<bigint | undefined> {
    // During a wait it may have asked something else, which did not know of the uncommitted write yet.
    const hasWaited = this.#hasBorrowed && this.#context.taskMs() !== this.#taskMs;
    if (this.#end === undefined && (hasWaited || !work || !this.group.takes(work)))
      this.leave("a group cannot commit it");
    const end = this.#finish(() => this.#join(work as Work, newOp));
    if (end instanceof TxnAbortedError) throw end;
    return end;
  }

  /**
   * Call it before the caller learns how the attempt has ended. If it has seen another member's write, this waits until
   * that is committed, and throws if it is not.
   */
  async confirm(seen: ReadSet, newOp: () => Backoffer): Promise<void> {
    if (this.#hasBorrowed) await this.commit({ mutations: [], sizeBytes: 0, reads: seen.without([]) }, newOp);
    else this.#finish(() => this.#errorOf("it has ended"));
  }

  #finish(end: () => End): End {
    this.#cancelTimer?.();
    this.#endTurn();
    this.#end ??= end();
    return this.#end;
  }

  async #join(work: Work, newOp: () => Backoffer): Promise<bigint | undefined> {
    const op = newOp();
    const { promise, reject, resolve } = Promise.withResolvers<bigint | undefined>();
    let [isGone, isSettled] = [false, false];
    op.check();
    this.group.add({
      ...work,
      isGone: () => isGone,
      resolve: (startTs, commitTs) => {
        this.startTs = startTs;
        resolve(commitTs);
      },
      reject: (error, isCause) => {
        this.isUnfit ||= isCause === true;
        isSettled = true;
        reject(error);
      },
    });
    try {
      return await op.join(promise);
    } catch (error) {
      isGone = true;
      if (isSettled || !this.group.isSent || work.mutations.length === 0) throw error;
      this.group.giveUp(work.mutations.map(({ key }) => key));
      throw new CommitUndeterminedError(this.group.ts, error);
    }
  }

  #startTimer(): void {
    const { time } = this.#context.parts;
    this.#cancelTimer?.();
    if (this.#end !== undefined) return;
    const leftMs = Math.max(0, this.#beganMs + PATIENCE_MS - time.nowMs());
    this.#cancelTimer = time.after(this.#readsCount > 0 ? leftMs : Math.min(leftMs, IDLE_MS_MAX), () =>
      this.leave("it is slow"),
    );
  }
}

class SeatReader extends SnapshotReader {
  readonly #seat: Seat;
  readonly #seen: ReadSet;

  constructor(seat: Seat, seen: ReadSet, context: TxnClientContext) {
    super(seat.group.ts, context, seat.group.resolver);
    this.#seat = seat;
    this.#seen = seen;
  }

  override async getEntries(keys: readonly Uint8Array[], op: Backoffer): Promise<(Entry | undefined)[]> {
    for (const key of keys) this.#seen.add(key);
    this.noteReads(keys);
    const entries = await this.#seat.read(keys, (missing) => super.getEntries(missing, op));
    for (const [i, entry] of entries.entries())
      if (entry?.expiry && "atTs" in entry.expiry) this.#seen.onExpiry(keys[i] as Uint8Array, entry.expiry.atTs);
    return entries;
  }

  override async getEntry(key: Uint8Array, op: Backoffer): Promise<Entry | undefined> {
    return (await this.getEntries([key], op))[0];
  }

  override async get(key: Uint8Array, op: Backoffer): Promise<Uint8Array | undefined> {
    return (await this.getEntry(key, op))?.value;
  }

  override async batchGet(keys: readonly Uint8Array[], op: Backoffer): Promise<Map<string, Uint8Array>> {
    return byMapKey(
      keys,
      (await this.getEntries(keys, op)).map((entry) => entry?.value),
    );
  }

  /** A group checks no ranges, so the member leaves. It asks for plain pairs, which it can amend. */
  override scanDeps(keyOnly: boolean, reverse: boolean, newOp: () => Backoffer): ScanDeps {
    this.#seat.leave("it scans");
    const deps = super.scanDeps(keyOnly, reverse, newOp);
    const readPage: ReadPage = async (region, range, limit, op) => {
      const page = await deps.readPage(region, range, limit, op);
      return page === RELOAD ? page : this.#seat.amend(page, range, limit, reverse);
    };
    return { ...deps, readPage };
  }
}
