/**
 * Timestamps for API V2, in which every raw write is a version and a read takes the newest one.
 *
 * The store asks PD for timestamps in batches. A batch from before an election lies below what the
 * last leader wrote, so a write with one of its timestamps would be acknowledged and never read. The
 * same holds for keys that a merge brought from another leader. Therefore the first write in each
 * term and version of a region waits for a batch that was requested after this store saw them.
 *
 * Reads judge an expiry by the store's clock, and a change feed by timestamps. So that both agree, a
 * write that follows an expiry needs a timestamp above it. Values expire at whole seconds, so the store
 * replaces a batch that lies before the present second, as long as PD answers.
 *
 * Invariant: the versions of a region reach its log in the order of their timestamps. So the version
 * below a new one is final, and a change feed may report it as the previous value.
 * Invariant: a timestamp is greater than all that this store took earlier, and than all that other
 * stores wrote to the region's keys in earlier terms and versions.
 * Source: tikv components/causal_ts.
 */
import { assert, type Clock, ok, type Timers } from "../../../base/index.js";
import { tsPhysical } from "../../../format/codec/index.js";
import { NO_TIMESTAMP } from "../../../format/region/index.js";
import type { PdPort, ReadDelegate } from "../../raftstore/index.js";
import { busyFailure } from "../errors.js";
import { WriteOrder, type WritePlace } from "../region/write_order.js";
import type { Reply } from "../request.js";

/**
 * Timestamps per batch. A guess: fewer mean more requests to PD, more a larger gap at each restart.
 */
const BATCH_COUNT = 512;

/** PD moves its time in such steps, so it is of no use to ask for a later batch more often. */
const PD_STEP_MS = 50;
/** The longest wait for a PD whose clock is behind that of the store. */
const PD_LAG_MAX_MS = 2000;

export interface CausalTsDeps {
  readonly pd: Pick<PdPort, "getTimestamps">;
  readonly clock: Clock;
  readonly timers: Timers;
}

/** The (first) timestamp of a write, and the place with which it must be proposed. */
export interface Stamp {
  readonly ts: bigint;
  readonly place: WritePlace;
}

export type StampedWrite = (stamp: Stamp) => Promise<Reply<void>>;

/** The leadership of a region in one term and version. */
interface Leadership {
  readonly term: bigint;
  readonly version: number;
  /** The number of the first request to PD that was sent during it. */
  readonly firstRequest: number;
}

export class CausalTs {
  private readonly leaderships = new WeakMap<ReadDelegate, Leadership>();
  /** Timestamps of the writes under way, ascending. The write quota bounds them. */
  private readonly pending = new Set<bigint>();
  private requestsCount = 0;
  /** The number of the request that brought the batch `[next, last]`. */
  private batchRequest = 0;
  private next = 1n;
  private last = 0n;
  private renewal: Promise<string | undefined> | undefined;
  private readonly order = new WriteOrder();
  /** PD's time in the batch. */
  private batchMs = 0;
  /** The last step of time in which the batch was found too old, and the first request after that. */
  private outdated = { step: 0, firstRequest: 0 };
  /** Whether the last request has failed. */
  private isPdSilent = false;

  constructor(private readonly deps: CausalTsDeps) {}

  /** Writes that begin later get a timestamp above this one, here and at any later leader. */
  get passedTs(): bigint {
    return this.next - 1n;
  }

  /** All writes of this store at or below this timestamp have their outcome. */
  get settledTs(): bigint {
    const [oldestPending] = this.pending;
    return (oldestPending ?? this.next) - 1n;
  }

  /** Takes a batch that is requested after this call. Resolves to false if PD gives none. */
  async refresh(): Promise<boolean> {
    for (const first = this.requestsCount + 1; this.batchRequest < first;) {
      this.renewal ??= this.renew();
      if ((await this.renewal) !== undefined) return false;
    }
    return true;
  }

  /**
   * Waits until new timestamps lie at or after a time that the store's clock has passed, unless PD is
   * too far behind for that. Err ServerIsBusy when PD gives no timestamp.
   */
  async reach(ms: number): Promise<Reply<void>> {
    for (let waitedMs = 0; this.batchMs < ms; waitedMs += PD_STEP_MS) {
      if (!(await this.refresh())) return busyFailure(NO_TIMESTAMP);
      const lagMs = ms - this.batchMs;
      if (lagMs <= 0 || waitedMs + lagMs > PD_LAG_MAX_MS) break;
      await new Promise<void>((resolve) => this.deps.timers.after(PD_STEP_MS, resolve));
    }
    return ok(undefined);
  }

  /**
   * Calls `write` with a new timestamp for the term and version in which `leader` leads at this
   * call. The write must be bound to both, and resolve when its outcome is known.
   * Err ServerIsBusy when PD gives no timestamp: the client retries.
   */
  async with(leader: ReadDelegate, write: StampedWrite): Promise<Reply<void>> {
    const { firstRequest } = this.leadershipOf(leader);
    const timelyRequest = this.timelyRequest();
    const lacks = (): boolean => this.batchRequest < firstRequest || this.next > this.last;
    while (lacks() || (this.batchRequest < timelyRequest && !this.isPdSilent)) {
      this.renewal ??= this.renew();
      const problem = await this.renewal;
      if (problem !== undefined && lacks()) {
        return busyFailure(NO_TIMESTAMP, `causal timestamp: ${problem}`);
      }
    }
    return this.take(leader, 1, write);
  }

  /**
   * As `with`, for `count` timestamps in a row, of which `write` gets the first. Returns undefined, and
   * does not call `write`, if that would have to wait for PD.
   */
  tryWith(leader: ReadDelegate, count: number, write: StampedWrite): Promise<Reply<void>> | undefined {
    if (this.batchRequest < this.leadershipOf(leader).firstRequest) return undefined;
    if (this.batchRequest < this.timelyRequest()) return undefined;
    // While a batch is on its way, writes may wait for it, and none may overtake them.
    if (this.renewal !== undefined || this.next + BigInt(count - 1) > this.last) return undefined;
    return this.take(leader, count, write);
  }

  /** The first timestamp stands for all of them while the write is under way. */
  private async take(leader: ReadDelegate, count: number, write: StampedWrite): Promise<Reply<void>> {
    const ts = this.next;
    this.next += BigInt(count);
    assert(!this.pending.has(ts), "a timestamp is used once");
    this.pending.add(ts);
    const place = this.order.enter(leader.regionId);
    try {
      return await write({ ts, place });
    } finally {
      place.leave();
      this.pending.delete(ts);
    }
  }

  /** Returns the number of the first request whose batch is recent enough for a write that begins now. */
  private timelyRequest(): number {
    const nowMs = this.deps.clock.nowMs();
    const step = Math.floor(nowMs / PD_STEP_MS);
    if (this.batchMs < nowMs - (nowMs % 1000) && step !== this.outdated.step) {
      this.outdated = { step, firstRequest: this.requestsCount + 1 };
      // Writes do not wait for a silent PD, so this is how the store learns that it is back.
      this.renewal ??= this.renew();
    }
    return this.outdated.firstRequest;
  }

  private leadershipOf(leader: ReadDelegate): Leadership {
    assert(leader.isLeader, "only a leader takes timestamps for writes");
    const { term } = leader;
    const { version } = leader.region;
    const known = this.leaderships.get(leader);
    if (known?.term === term && known.version === version) return known;
    // A request that is under way may have been answered before the last leader got its batch.
    const fresh = { term, version, firstRequest: this.requestsCount + 1 };
    this.leaderships.set(leader, fresh);
    return fresh;
  }

  /** Replaces the batch; resolves with the problem if that fails. */
  private async renew(): Promise<string | undefined> {
    const request = ++this.requestsCount;
    const reply = await this.deps.pd.getTimestamps(BATCH_COUNT);
    this.renewal = undefined;
    this.isPdSilent = true;
    if (!reply.ok) return reply.error.message;
    const first = reply.value - BigInt(BATCH_COUNT - 1);
    if (first <= this.last) return `PD went back from timestamp ${this.last} to ${first}`;
    assert(request > this.batchRequest, "one request is under way at a time");
    this.isPdSilent = false;
    this.batchRequest = request;
    this.batchMs = Number(tsPhysical(first));
    this.next = first;
    this.last = reply.value;
    return undefined;
  }
}
