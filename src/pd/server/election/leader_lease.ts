/**
 * The lease of the leader: a key in etcd that its holder rewrites several times in each period. Another PD
 * takes it once it has seen the key unchanged for a whole period. The holder counts its lease from before
 * it sent the write, the others from no sooner than that: so no two PDs serve at once. The holder counts in
 * lease time (base/clock.ts), the others on their monotonic clocks.
 * Where renewals are slow, the holder writes a longer period (slowness.ts).
 * etcd's leases are not used, because etcd may end one before its holder expects it.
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
/** Names the newest write. Each write expects the one before it, so a late copy has no effect. */
const FENCE_PATH = "/fence";
const RENEWALS_PER_LEASE = 5;
/** A stretched lease is renewed less often, to spare a slow etcd, but so often that others go on naming its holder. */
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
  private onLost = (_reason: string): void => {};
  private isLost = false;
  private validUntilMs = Number.NEGATIVE_INFINITY;
  /** A renewal that begins later and fails is the last. Monotonic, so that a jump of the wall clock deposes nobody. */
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

  /** Takes the lease if it is still as `seen`, and keeps it from then on. */
  async take(seen: mvccpb.KeyValue | undefined): Promise<boolean> {
    const { link } = this;
    const compare = [link.isUnchanged(LEASE_PATH, seen)];
    const isTaken = await this.claim(() => compare, [link.set(FENCE_PATH, this.fence())]);
    if (isTaken) this.renewAfter(this.periodMs - this.tookMs);
    return isTaken;
  }

  /**
   * Carries out operations exactly once; one call at a time. Rejects when the lease is lost; they may
   * have happened then, but not after the next leader has taken the lease. Resolves with etcd's words
   * if they are too much for it; a member with other limits may have taken them, but none will later.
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
        if (succeeded || (fence !== undefined && equalBytes(fence, this.fence()))) return refusal;
        this.lose("another pd has taken over");
      } catch (error) {
        rethrowAssertion(error);
        const message = errorMessage(error);
        if (refusal === undefined && (TOO_MANY_OPS.test(message) || TOO_MANY_BYTES.test(message))) {
          // The fence moves all the same, because an earlier attempt may still be on its way.
          refusal = message;
          request.success = [moveFence];
          continue;
        }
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
    this.lose("it has resigned");
    const compare = this.isOwnBefore(this.record(AFTER_ALL));
    const success = [link.set(LEASE_PATH, encode({ state: "left", name, next }))];
    await link.txn({ compare, success }).catch(rethrowAssertion);
  }

  /** Writes the record if `condition` holds. Returns whether etcd has it, or a later one of this holder. */
  private async claim(
    condition: (record: Uint8Array) => etcdserverpb.ICompare[],
    ops: readonly EtcdOp[] = [],
  ): Promise<boolean> {
    const { clock, link } = this;
    const beganMs = clock.monotonicMs();
    const { leaseMs, sentMs } = this.promise();
    const record = this.record(String(sentMs).padStart(SENT_DIGITS, "0"), leaseMs);
    const { responses, succeeded } = await link.txn({
      compare: condition(record),
      success: [link.set(LEASE_PATH, record), ...ops],
      failure: [link.get(LEASE_PATH)],
    });
    const found = succeeded ? record : responses[0]?.responseRange?.kvs[0]?.value;
    if (found === undefined || !utf8Decode(found).includes(this.id)) return false;
    this.validUntilMs = Math.max(this.validUntilMs, sentMs + leaseMs * (1 - DRIFT));
    this.lastTryMs = Math.max(this.lastTryMs, beganMs + leaseMs * (2 - DRIFT));
    this.tookMs = clock.monotonicMs() - beganMs;
    return true;
  }

  /**
   * Returns the times of the next record. Invariant: no record ends before an earlier one, because the holder
   * may rely on the earlier one while others see only the later.
   */
  private promise(): { readonly sentMs: number; readonly leaseMs: number } {
    const sentMs = Math.max(Math.floor(leaseTimeMs(this.clock)), this.sentMs + 1);
    const leaseMs = Math.ceil(Math.max(this.wantedMs, (this.promisedUntilMs - sentMs) / (1 - DRIFT)));
    this.sentMs = sentMs;
    this.promisedUntilMs = sentMs + leaseMs * (1 - DRIFT);
    return { sentMs, leaseMs };
  }

  /** The last renewal counts by itself: if the next is as slow, a shorter lease would be over before its answer. */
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
      // A holder that can send but hears nothing must not renew through one member after the other.
      if (this.isUnanswered) await this.link.txn({ success: [this.link.get(LEASE_PATH)] });
      this.isUnanswered = false;
      // Others trust `sent`, so a renewal that comes late must not replace a newer one.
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
   * Renewals overlap as far as a slow link needs it, and no further: a holder that can send but hears
   * nothing would keep the others waiting for a lease that it cannot use.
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

  /** `sent` comes first of what changes, so the records of one holder sort by it, with no other between them. */
  private record(sent: string, leaseMs = 0): Uint8Array {
    return encode({ state: "held", name: this.name, id: this.id, sent, leaseMs });
  }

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
