/** The retries of one client that wait for their group, and the loop that forms the groups. README.md has the rules. */

import { RecentMap, rethrowAssertion } from "../../../base/index.js";
import { GROUP_MEMBERS_MAX, PREFETCHED_KEYS_MAX } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { ClientError } from "../../errors.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { LockTimeoutError } from "../errors.js";
import type { LockResolver } from "../lock/resolver.js";
import { checkPending } from "../order/latches.js";
import { type LockedStart, lockThenBegin, type WantedLocks } from "../retry/locked_start.js";
import { CommitGroup, distinctKeys, PATIENCE_MS } from "./group.js";
import { Seat } from "./seat.js";

/** The longest wait of a lane for its locks, however quickly their holders follow each other. */
const WAIT_MS_MAX = 1000;
/** How long a key that has kept a lane waiting has lanes of its own. */
const BLOCKED_MEMORY_MS = 5000;
const BLOCKED_KEYS_MAX = 256;
/** A lane also locks the keys of its recent groups, for the retries that arrive while it waits. */
const USUAL_MEMORY_MS = 1000;
const USUAL_KEYS_MAX = 32;
/** How long retries go alone after a store has declined a group, or most members have left one. */
const CLOSED_MS = 1000;

/** A retry that may join a group. */
export interface Rider {
  /** What it would lock by itself. */
  readonly wanted: WantedLocks;
  /** See `placeOf`. */
  readonly place: string;
  /** The snapshot of its last attempt. An older one could miss a commit that has preceded its call. */
  readonly lastTs: bigint;
}

/** A retry gets a seat in a group, or all its locks if it is the only one. Without either, it goes alone. */
type Admission = Seat | LockedStart | undefined;

interface Waiter extends Rider {
  readonly admit: (admission: Admission) => void;
  lane?: Lane;
}

interface Lane {
  readonly id: string;
  /** Oldest first. */
  readonly waiters: Set<Waiter>;
  /** Whether all its waiters want the same keys, of which one is blocked. */
  readonly isApart: boolean;
  onWaiter?: () => void;
  /** Ends the wait for locks. */
  asking?: AbortController | undefined;
}

export class Lanes {
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  /** A lane exists while it has waiters or a group. */
  readonly #lanes = new Map<string, Lane>();
  readonly #blockedMs = new RecentMap<string, number>(BLOCKED_KEYS_MAX);
  /** By map key: the keys of recent groups. */
  readonly #usual = new RecentMap<string, { key: Uint8Array; lane: string; ms: number }>(USUAL_KEYS_MAX);
  #closedMs = -Infinity;
  /** The members of the last group, and until when the next one may wait for as many. */
  #last = { size: 0, untilMs: 0 };

  constructor(context: TxnClientContext, resolver: LockResolver) {
    this.#context = context;
    this.#resolver = resolver;
  }

  /** Throws TooManyPending, and when `op` ends. */
  async enter(rider: Rider, op: Backoffer): Promise<Admission> {
    const { promise, resolve } = Promise.withResolvers<Admission>();
    const waiter: Waiter = { admit: resolve, ...rider };
    this.#queue(waiter);
    try {
      return await op.join(promise);
    } catch (error) {
      const { lane } = waiter;
      if (take(waiter) && lane?.waiters.size === 0) lane.asking?.abort();
      void promise.then((late) => (late instanceof Seat ? late.leave("it has ended") : late?.locks.release()));
      throw error;
    }
  }

  #queue(waiter: Waiter): void {
    const names = waiter.wanted.keys.map(mapKey);
    const isApart = names.some((name) => this.#isBlocked(name));
    const id = JSON.stringify([waiter.place, ...(isApart ? names.sort() : [])]);
    const lane = this.#lanes.get(id) ?? { id, waiters: new Set(), isApart };
    if (!isApart || waiter.lane === undefined) checkPending(lane.waiters.size, this.#context.options.pendingMax);
    waiter.lane = lane;
    lane.waiters.add(waiter);
    lane.onWaiter?.();
    if (!this.#lanes.has(id)) void this.#drain(lane);
  }

  #admit(waiter: Waiter, admission: Admission): void {
    if (take(waiter)) waiter.admit(admission);
  }

  #isBlocked(name: string): boolean {
    return this.#nowMs - (this.#blockedMs.get(name) ?? -Infinity) < BLOCKED_MEMORY_MS;
  }

  get #nowMs(): number {
    return this.#context.parts.time.nowMs();
  }

  async #drain(lane: Lane): Promise<void> {
    this.#lanes.set(lane.id, lane);
    while (lane.waiters.size > 0) {
      await this.#gather(lane);
      const askedMs = this.#nowMs;
      const start = lane.waiters.size === 0 ? undefined : await this.#lock(lane);
      const waitedMs = this.#nowMs - askedMs;
      const size = start === undefined ? 0 : await this.#serve(lane, start);
      this.#last = { size, untilMs: this.#nowMs + Math.min(waitedMs, PATIENCE_MS) / 2 };
    }
    this.#lanes.delete(lane.id);
  }

  /**
   * The callers of a group tend to come back together. If other clients have the keys meanwhile anyway, it pays to wait
   * for them, because the request for the locks then fetches their reads too.
   */
  async #gather(lane: Lane): Promise<void> {
    const { size, untilMs } = this.#last;
    if (lane.waiters.size >= size || untilMs - this.#nowMs < 1) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    lane.onWaiter = () => lane.waiters.size >= size && resolve();
    await promise.finally(this.#context.parts.time.after(untilMs - this.#nowMs, resolve));
  }

  /** Takes the locks of the first waiters. If it cannot, they find out the reason by themselves. */
  async #lock(lane: Lane): Promise<LockedStart | undefined> {
    const context = this.#context;
    const asking = [...lane.waiters.values().take(GROUP_MEMBERS_MAX)];
    const isUsual = (key: Uint8Array, ms: number): boolean =>
      this.#nowMs - ms < USUAL_MEMORY_MS && !this.#isBlocked(mapKey(key));
    const usual = [...this.#usual.values()].flatMap((it) =>
      it.lane === lane.id && isUsual(it.key, it.ms) ? it.key : [],
    );
    const wanted = {
      ...(asking[0] as Waiter).wanted,
      keys: distinctKeys([...asking.flatMap((it) => it.wanted.keys), ...usual]),
      reads: distinctKeys(asking.flatMap((it) => it.wanted.reads)).slice(0, PREFETCHED_KEYS_MAX),
      isLeaseFixed: asking.some((it) => it.wanted.isLeaseFixed),
      waitMs: lane.isApart ? Infinity : PATIENCE_MS,
      queuesHere: false,
    };
    lane.asking = new AbortController();
    const { signal } = lane.asking;
    const timeoutMs = lane.isApart ? context.options.timeoutMs : WAIT_MS_MAX;
    try {
      if (this.#nowMs - this.#closedMs >= CLOSED_MS)
        return await lockThenBegin(wanted, context, this.#resolver, context.newOp({ signal, timeoutMs }));
    } catch (error) {
      rethrowAssertion(error);
      const isLate = error instanceof ClientError && error.code === "RUTILE:Client:Timeout";
      if (error instanceof LockTimeoutError) return this.#moveApart(lane, [context.parts.mode.toWire(error.key)]);
      if (isLate && !lane.isApart) return this.#moveApart(lane, wanted.keys);
    } finally {
      lane.asking = undefined;
    }
    for (const waiter of asking) this.#admit(waiter, undefined);
    return undefined;
  }

  /** Moves the waiters for keys that are held for long into lanes of their own. */
  #moveApart(lane: Lane, keys: readonly Uint8Array[]): undefined {
    for (const key of keys) this.#blockedMs.set(mapKey(key), this.#nowMs);
    const blocked = [...lane.waiters].filter(({ wanted }) => wanted.keys.some((key) => this.#isBlocked(mapKey(key))));
    for (const waiter of blocked) if (take(waiter)) this.#queue(waiter);
  }

  /** The members are chosen only now, so those that have arrived during the wait need not wait again. */
  async #serve(lane: Lane, start: LockedStart): Promise<number> {
    const { locks } = start;
    const isServed = ({ lastTs, wanted }: Waiter): boolean =>
      lastTs <= locks.forUpdateTs && wanted.keys.every((key) => locks.has(key));
    const members = [
      ...lane.waiters
        .values()
        .take(4 * GROUP_MEMBERS_MAX)
        .filter(isServed)
        .take(GROUP_MEMBERS_MAX),
    ];
    const [first] = members;
    if (first === undefined) return locks.release().then(() => 0);
    if (members.length === 1 && locks.holdsOnly(first.wanted.keys)) {
      this.#admit(first, start);
      return 1;
    }
    const group = new CommitGroup(start, this.#context, this.#resolver);
    const keys = members.length === 1 ? [] : distinctKeys(members.flatMap(({ wanted }) => wanted.keys));
    this.#noteShared(lane, keys);
    await group.fetch(distinctKeys(members.flatMap(({ wanted }) => wanted.reads)));
    let unfitCount = 0;
    for (const waiter of members) {
      if (group.isFull) break;
      if (!take(waiter)) continue;
      const seat = new Seat(group, this.#context);
      waiter.admit(seat);
      await seat.turn;
      if (seat.isUnfit) unfitCount++;
    }
    if ((await group.commit()) === "declined" || unfitCount > group.size) this.#closedMs = this.#nowMs;
    this.#noteShared(lane, keys);
    return members.length;
  }

  #noteShared({ id: lane }: Lane, keys: readonly Uint8Array[]): void {
    const ms = this.#nowMs;
    for (const key of keys) {
      this.#usual.set(mapKey(key), { key, lane, ms });
      this.#context.sharedMs.set(mapKey(key), ms);
    }
  }
}

/** Returns whether it was still waiting. */
function take(waiter: Waiter): boolean {
  return waiter.lane?.waiters.delete(waiter) ?? false;
}
