/**
 * The lease of the leading PD, and its writes to etcd. Two properties hold:
 *
 * - `isValid` is true on at most one PD at a time. The lease is a key that its holder rewrites several times per
 *   `leaseMs`. The holder counts `leaseMs * (1 - DRIFT)` from before it sent a record. Another PD waits at least
 *   `leaseMs` from a moment that is no earlier (election_state.ts), and takes the key only if it is still unchanged.
 * - A write takes effect at most once, and never after another PD has taken the lease. This depends on no clock: each
 *   write is conditional on a second key, the fence, which every write and every takeover replaces.
 *
 * It assumes that etcd's transactions are linearizable, that the rates of clocks differ by at most DRIFT, and that
 * callers check `isValid` before they answer from memory. The holder counts in lease time (base/clock.ts), which
 * includes a suspension of its machine. Any transaction may reach etcd late or several times, even after it was
 * reported as failed, and the answer may be that to a duplicate.
 *
 * Where renewals are slow, the holder writes a longer `leaseMs` (slowness.ts). etcd's own leases are not used, because
 * etcd may end one before its holder expects it.
 */
import { randomUUID } from "node:crypto";
import {
  assert,
  type Clock,
  equalBytes,
  errorMessage,
  leaseTimeMs,
  rethrowAssertion,
  TikvError,
  utf8,
  utf8Decode,
} from "../../../base/index.js";
import { sleep, startTimer, type Timer } from "../../../base/timers/index.js";
import type { etcdserverpb, mvccpb } from "../../../format/pb/index.js";
import type { EtcdLink, EtcdOp } from "./etcd_link.js";
import { TOO_MANY_BYTES, TOO_MANY_OPS } from "./txn_limits.js";

/** PERSISTED, as JSON: the value of the lease's key. */
export type LeaseRecord =
  | {
      readonly state: "held";
      readonly name: string;
      readonly leaseMs: number;
      readonly id: string;
      /** When the holder sent it: its lease time in ms, in digits of a fixed number. Older versions omit it. */
      readonly sent?: string;
    }
  /** `name` has resigned in favour of `next`, or of anybody else. */
  | { readonly state: "left"; readonly name: string; readonly next: string | undefined };

/** PERSISTED: members of every version look for the lease under this name. */
export const LEASE_PATH = "/seat";
/** Holds the holder's id and the number of its newest write. */
const FENCE_PATH = "/fence";
const RENEWALS_PER_LEASE = 5;
/**
 * A lease that is stretched beyond the configured time is renewed less often, to spare a slow etcd. The period stays
 * well below half of the lease, after which other PDs stop directing clients to the holder.
 */
const RENEWALS_PER_STRETCHED_LEASE = 10;
/** The holder leaves this share of its lease unused, for clocks that run at different rates. */
export const DRIFT = 0.1;
const RETRY_MS = 50;
const SENT_DIGITS = 15;
/** Sorts after all digits. */
const AFTER_ALL = "~";

export class LeaderLease {
  /** Resolves with the reason once this PD must stop leading. */
  readonly lost: Promise<string>;
  /** Called now and then while the lease has run out and etcd does not answer. */
  onLapse = (): void => {};
  /** Returns what is written together with the resignation, so that it costs the successor no time. */
  lastWrites = (): readonly EtcdOp[] => [];
  /** Whether `lost` is resolved. Only this class sets it. */
  isLost = false;
  private onLost = (_reason: string): void => {};
  private validUntilMs = Number.NEGATIVE_INFINITY;
  /**
   * If a renewal that began after this time fails, an expired lease is given up. It is monotonic time, so that a jump
   * of the wall clock deposes nobody.
   */
  private lastTryMs = Number.NEGATIVE_INFINITY;
  private renewal: Timer | undefined;
  private renewalsUnderWay = 0;
  private isUnanswered = false;
  /** How long etcd took to confirm the lease the last time. */
  private tookMs = 0;
  private leaving: Promise<void> | undefined;
  private writes = 0;
  private isWriting = false;
  private readonly id = randomUUID();
  /** The time of the newest record, and until when the records that were sent promise the lease. */
  private sentMs = Number.NEGATIVE_INFINITY;
  private promisedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(
    readonly link: EtcdLink,
    private readonly name: string,
    private readonly clock: Clock,
  ) {
    this.lost = new Promise((resolve) => {
      this.onLost = resolve;
    });
  }

  /** Whether no other PD can lead at this moment. */
  get isValid(): boolean {
    return !this.isLost && leaseTimeMs(this.clock) < this.validUntilMs;
  }

  /**
   * Takes the lease if its key is still as `seen`, and renews it from then on. The caller has waited until `seen` is
   * free. If the old holder renews first, the revision differs and this fails; otherwise that renewal fails.
   * Nobody deletes the key, so without `seen` there has been no holder. After a rejection, try again only with a new
   * object: this one could find its earlier record, and take that for the confirmation of a later deadline.
   */
  async take(seen: mvccpb.KeyValue | undefined): Promise<boolean> {
    const { link } = this;
    const compare = [link.isUnchanged(LEASE_PATH, seen)];
    // The fence changes in the same transaction, before this PD loads the data. Otherwise a delayed write of the old
    // leader could be applied after that load, and this PD would serve from memory that lacks it.
    const isTaken = await this.claim(() => compare, [link.set(FENCE_PATH, this.fence())]);
    if (isTaken) this.renewAfter(this.periodMs - this.tookMs);
    return isTaken;
  }

  /**
   * Applies `ops` exactly once; one call at a time. Rejects when the lease is lost: they may have been applied then,
   * but not after the next leader has taken the lease. Resolves with etcd's error message if they exceed its limits: a
   * member with higher limits may have applied them, but none will later.
   */
  async write(ops: readonly EtcdOp[]): Promise<string | undefined> {
    assert(!this.isWriting, "saves take effect in order, one write at a time");
    this.isWriting = true;
    try {
      return await this.writeFenced(ops);
    } finally {
      this.isWriting = false;
    }
  }

  private async writeFenced(ops: readonly EtcdOp[]): Promise<string | undefined> {
    const { clock, link } = this;
    // Write n expects fence n - 1 and sets fence n. With one fence for the whole term, a delayed duplicate of write n
    // could be applied after write n + 1 and restore old values.
    const compare = [link.holds(FENCE_PATH, this.fence())];
    this.writes++;
    const moveFence = link.set(FENCE_PATH, this.fence());
    const request = { compare, success: [...ops, moveFence], failure: [link.get(FENCE_PATH)] };
    let refusal: string | undefined;
    const beganMs = clock.monotonicMs();
    while (!this.isLost) {
      try {
        const { responses, succeeded } = await link.txn(request);
        const fence = responses[0]?.responseRange?.kvs[0]?.value;
        // Only this write sets the new fence. If the comparison has failed on that value, a duplicate or an earlier
        // attempt has succeeded.
        if (succeeded || (fence !== undefined && equalBytes(fence, this.fence()))) return refusal;
        this.lose("another pd has taken over");
      } catch (error) {
        rethrowAssertion(error);
        const message = errorMessage(error);
        if (refusal === undefined && (TOO_MANY_OPS.test(message) || TOO_MANY_BYTES.test(message))) {
          // An earlier attempt may still be on its way to a member with higher limits. Advancing the fence without the
          // operations keeps it from being applied after the caller has moved on.
          refusal = message;
          request.success = [moveFence];
          continue;
        }
        // The outcome is unknown, so this write cannot fail by itself: PD would know neither what etcd holds nor which
        // fence to expect. The term ends, and the next leader loads the data again.
        if (clock.monotonicMs() > beganMs + 3 * this.wantedMs) this.lose(message);
        await sleep(RETRY_MS);
      }
    }
    throw new TikvError("RUTILE:Pd:Etcd", `not leader: ${await this.lost}`);
  }

  lose(reason: string): void {
    this.isLost = true;
    this.renewal?.stop();
    this.onLost(reason);
  }

  /** Gives the lease up, so that nobody waits for it to end. Without etcd they have to. */
  leave(next?: string): Promise<void> {
    this.leaving ??= this.vacate(next);
    return this.leaving;
  }

  private async vacate(next: string | undefined): Promise<void> {
    const { link, name } = this;
    // A successor takes a "left" record without waiting, so `isValid` must be false before the record is sent.
    this.lose("it has resigned");
    // If this arrives after another PD has taken the lease, it must not free that PD's lease for a third one.
    const compare = this.isOwnBefore(this.record(AFTER_ALL));
    const success = [link.set(LEASE_PATH, encode({ state: "left", name, next })), ...this.lastWrites()];
    await link.txn({ compare, success }).catch(rethrowAssertion);
  }

  /** Writes the record if `condition` holds. Returns whether etcd has it, or a later one of this holder. */
  private async claim(
    condition: (record: Uint8Array) => etcdserverpb.ICompare[],
    ops: readonly EtcdOp[] = [],
  ): Promise<boolean> {
    const { clock, link } = this;
    const beganMs = clock.monotonicMs();
    // The lease counts from before the request. If it counted from the answer, and that was delayed by a whole lease,
    // this PD would begin to serve just when another, which saw the record at once, takes over.
    const { leaseMs, sentMs } = this.promise();
    const record = this.record(String(sentMs).padStart(SENT_DIGITS, "0"), leaseMs);
    const { responses, succeeded } = await link.txn({
      compare: condition(record),
      success: [link.set(LEASE_PATH, record), ...ops],
      failure: [link.get(LEASE_PATH)],
    });
    const found = succeeded ? record : responses[0]?.responseRange?.kvs[0]?.value;
    // The comparison also fails if a duplicate or a later renewal came first. Either confirms this record, because a
    // later one ends no sooner (`promise`).
    if (found === undefined || !utf8Decode(found).includes(this.id)) return false;
    // Renewals overlap, so their answers may arrive out of order.
    this.validUntilMs = Math.max(this.validUntilMs, sentMs + leaseMs * (1 - DRIFT));
    this.lastTryMs = Math.max(this.lastTryMs, beganMs + leaseMs * (2 - DRIFT));
    this.tookMs = clock.monotonicMs() - beganMs;
    return true;
  }

  /**
   * Returns the times of the next record, which ends no sooner than any sent before. Suppose that a record of 30 s were
   * followed at once by one of 3 s: the holder would still rely on the first, while others see only the second and take
   * over after 3 s. `sentMs` grows strictly, because `isOwnBefore` orders records by it.
   */
  private promise(): { readonly sentMs: number; readonly leaseMs: number } {
    const sentMs = Math.max(Math.floor(leaseTimeMs(this.clock)), this.sentMs + 1);
    const leaseMs = Math.ceil(Math.max(this.wantedMs, (this.promisedUntilMs - sentMs) / (1 - DRIFT)));
    this.sentMs = sentMs;
    this.promisedUntilMs = sentMs + leaseMs * (1 - DRIFT);
    return { sentMs, leaseMs };
  }

  /**
   * The lease to ask for. `neededMs` reacts only to two delays, but one slow renewal is enough here: if the next is as
   * slow, a short lease would expire before its answer arrives.
   */
  private get wantedMs(): number {
    const { slowness } = this.link;
    return Math.max(slowness.leaseFor(this.tookMs), slowness.neededMs(this.clock.monotonicMs()));
  }

  private get periodMs(): number {
    const usualMs = this.link.options.leaseMs / RENEWALS_PER_LEASE;
    return Math.max(usualMs, this.wantedMs / RENEWALS_PER_STRETCHED_LEASE);
  }

  /** A lease that has run out may be renewed: if the key is still this one's, nobody led meanwhile. */
  private async renew(): Promise<void> {
    const isLastTry = this.clock.monotonicMs() > this.lastTryMs;
    this.renewalsUnderWay++;
    try {
      // After a failure, a read must succeed first. If requests reach etcd but answers are lost, each retry would
      // extend the lease for the other PDs and not for this one, and nobody would serve.
      if (this.isUnanswered) await this.link.txn({ success: [this.link.get(LEASE_PATH)] });
      this.isUnanswered = false;
      // A delayed renewal must not replace a newer one. It may have a shorter `leaseMs`, and others would take over
      // while this PD still relies on the newer record.
      const isHeld = await this.claim((record) => this.isOwnBefore(record));
      if (!isHeld) this.lose("another pd has taken over");
      else if (this.renewalsUnderWay === 1) this.renewAfter(this.periodMs - this.tookMs);
    } catch (error) {
      rethrowAssertion(error);
      this.isUnanswered = true;
      if (isLastTry && !this.isValid) this.lose(errorMessage(error));
      this.renewAfter(RETRY_MS);
    } finally {
      this.renewalsUnderWay--;
    }
  }

  /**
   * Starts a renewal, unless more are under way than the last round trip explains. Without that limit, a holder whose
   * answers are lost would keep the others waiting for a lease that it cannot use.
   */
  private readonly tick = (): void => {
    const { periodMs, renewalsUnderWay } = this;
    this.renewAfter(periodMs);
    if (renewalsUnderWay > 0 && !this.isValid) this.onLapse();
    if (renewalsUnderWay * periodMs <= this.tookMs) void this.renew();
  };

  private renewAfter(delayMs: number): void {
    this.renewal?.stop();
    if (!this.isLost) this.renewal = startTimer(this.tick, Math.max(0, delayMs));
  }

  /**
   * The order of the fields matters, because etcd compares values as bytes. All records of one holder share the prefix
   * up to `sent`, which has a fixed width. So they sort by `sent`, and no other record sorts between them.
   */
  private record(sent: string, leaseMs = 0): Uint8Array {
    return encode({ state: "held", name: this.name, id: this.id, sent, leaseMs });
  }

  /** The condition that etcd has a record of this holder that is older than `record`. */
  private isOwnBefore(record: Uint8Array): etcdserverpb.ICompare[] {
    return this.link.holdsBetween(LEASE_PATH, this.record(""), record);
  }

  private fence(): Uint8Array {
    return utf8(`${this.id} ${this.writes}`);
  }
}

function encode(record: LeaseRecord): Uint8Array {
  return utf8(JSON.stringify(record));
}
