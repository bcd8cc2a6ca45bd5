/**
 * Timestamps for API V2, in which every raw write is a version and a read takes the newest one.
 *
 * The store asks PD for timestamps in batches. A batch from before an election lies below what the
 * last leader wrote, so a write with one of its timestamps would be acknowledged and never read. The
 * same holds for keys that a merge brought from another leader. Therefore the first write in each
 * term and version of a region waits for a batch that was requested after this store saw them.
 *
 * Invariant: a timestamp is greater than all that this store took earlier, and than all that other
 * stores wrote to the region's keys in earlier terms and versions.
 * Source: tikv components/causal_ts.
 */
import { assert } from "../../base/index.js";
import type { PdPort, ReadDelegate } from "../../raftstore/index.js";
import { busyFailure } from "../errors.js";
import type { Reply } from "../request.js";

/**
 * Timestamps per batch. A guess: fewer mean more requests to PD, more a larger gap at each restart.
 */
const BATCH_COUNT = 512;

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

  constructor(private readonly pd: Pick<PdPort, "getTimestamps">) {}

  /**
   * The timestamp of the oldest write under way. Flow control and long batches let later writes
   * overtake it, so versions from this timestamp on may still appear.
   */
  get oldestPending(): bigint | undefined {
    return this.pending.values().next().value;
  }

  /** Writes that begin later get a timestamp above this one, here and at any later leader. */
  get passedTs(): bigint {
    return this.next - 1n;
  }

  /** All writes of this store at or below this timestamp have their outcome. */
  get settledTs(): bigint {
    return (this.oldestPending ?? this.next) - 1n;
  }

  /** Takes a batch that is requested after this call. Resolves to false if PD gives none. */
  async refresh(): Promise<boolean> {
    for (const first = this.requestsCount + 1; this.batchRequest < first; ) {
      this.renewal ??= this.renew();
      if ((await this.renewal) !== undefined) return false;
    }
    return true;
  }

  /**
   * Calls `write` with a new timestamp for the term and version in which `leader` leads at this
   * call. The write must be bound to both, and resolve when its outcome is known.
   * Err ServerIsBusy when PD gives no timestamp: the client retries.
   */
  async with(
    leader: ReadDelegate,
    write: (ts: bigint) => Promise<Reply<void>>,
  ): Promise<Reply<void>> {
    const { firstRequest } = this.leadershipOf(leader);
    while (this.batchRequest < firstRequest || this.next > this.last) {
      this.renewal ??= this.renew();
      const problem = await this.renewal;
      if (problem !== undefined) {
        return busyFailure("PD gives no timestamp", `causal timestamp: ${problem}`);
      }
    }
    return this.take(1, write);
  }

  /**
   * As `with`, for `count` timestamps in a row, of which `write` gets the first. Returns undefined, and
   * does not call `write`, if that would have to wait for PD.
   */
  tryWith(
    leader: ReadDelegate,
    count: number,
    write: (firstTs: bigint) => Promise<Reply<void>>,
  ): Promise<Reply<void>> | undefined {
    if (this.batchRequest < this.leadershipOf(leader).firstRequest) return undefined;
    // While a batch is on its way, writes may wait for it, and none may overtake them.
    if (this.renewal !== undefined || this.next + BigInt(count - 1) > this.last) return undefined;
    return this.take(count, write);
  }

  /** The first timestamp stands for all of them while the write is under way. */
  private async take(
    count: number,
    write: (firstTs: bigint) => Promise<Reply<void>>,
  ): Promise<Reply<void>> {
    const ts = this.next;
    this.next += BigInt(count);
    assert(!this.pending.has(ts), "a timestamp is used once");
    this.pending.add(ts);
    try {
      return await write(ts);
    } finally {
      this.pending.delete(ts);
    }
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
    const reply = await this.pd.getTimestamps(BATCH_COUNT);
    this.renewal = undefined;
    if (!reply.ok) return reply.error.message;
    const first = reply.value - BigInt(BATCH_COUNT - 1);
    if (first <= this.last) return `PD went back from timestamp ${this.last} to ${first}`;
    assert(request > this.batchRequest, "one request is under way at a time");
    this.batchRequest = request;
    this.next = first;
    this.last = reply.value;
    return undefined;
  }
}
