/**
 * The lease of the leader: a key in etcd that its holder rewrites several times in each period. Another PD
 * takes it once it has seen the key unchanged for a whole period. The holder counts its lease from before
 * it sent the write, the others from no sooner than that, each on its own monotonic clock: so no two PDs
 * serve at once. etcd's leases are not used, because etcd may end one before its holder expects it.
 */
import { randomUUID } from "node:crypto";
import {
  assert,
  type Clock,
  equalBytes,
  errorMessage,
  TikvError,
  utf8,
  utf8Decode,
} from "../../../base/index.js";
import type { etcdserverpb, mvccpb } from "../../../pb/index.js";
import { sleep, startTimer, type Timer } from "../../../timers/index.js";
import type { EtcdLink, EtcdOp } from "./etcd_link.js";
import { TOO_MANY_BYTES, TOO_MANY_OPS } from "./txn_limits.js";

/** PERSISTED, as JSON: the value of the lease's key. */
export type LeaseRecord =
  | {
      readonly state: "held";
      readonly name: string;
      readonly leaseMs: number;
      readonly id: string;
      /** When the holder sent it: ms on its own clock, in digits of a fixed number. Older versions omit it. */
      readonly sent?: string;
    }
  /** `name` has resigned in favour of `next`, or of anybody else. */
  | { readonly state: "left"; readonly name: string; readonly next: string | undefined };

/** PERSISTED: members of every version look for the lease under this name. */
export const LEASE_PATH = "/seat";
/** Names the newest write. Each write expects the one before it, so a late copy has no effect. */
const FENCE_PATH = "/fence";
const RENEWALS_PER_LEASE = 5;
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
  private renewal: Timer | undefined;
  private renewalsUnderWay = 0;
  private isUnanswered = false;
  /** How long etcd took to confirm the lease the last time. */
  private tookMs = 0;
  private leaving: Promise<void> | undefined;
  private writes = 0;
  private isWriting = false;
  private readonly id = randomUUID();
  private readonly periodMs: number;
  private readonly leaseMs: number;

  constructor(
    readonly link: EtcdLink,
    private readonly name: string,
    private readonly clock: Clock,
  ) {
    this.leaseMs = link.options.leaseMs;
    this.periodMs = this.leaseMs / RENEWALS_PER_LEASE;
    this.lost = new Promise((resolve) => {
      this.onLost = resolve;
    });
  }

  /** Whether no other PD can lead at this moment. */
  get isValid(): boolean {
    return !this.isLost && this.clock.monotonicMs() < this.validUntilMs;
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
    const { clock, leaseMs, link } = this;
    const compare = [link.holds(FENCE_PATH, this.fence())];
    this.writes++;
    const moveFence = link.set(FENCE_PATH, this.fence());
    const request = { compare, success: [...ops, moveFence], failure: [link.get(FENCE_PATH)] };
    let refusal: string | undefined;
    const endMs = clock.monotonicMs() + 3 * leaseMs;
    while (!this.isLost) {
      try {
        const { responses, succeeded } = await link.txn(request);
        const fence = responses[0]?.responseRange?.kvs[0]?.value;
        if (succeeded || (fence !== undefined && equalBytes(fence, this.fence()))) return refusal;
        this.lose("another pd has taken over");
      } catch (error) {
        const message = errorMessage(error);
        if (refusal === undefined && (TOO_MANY_OPS.test(message) || TOO_MANY_BYTES.test(message))) {
          // The fence moves all the same, because an earlier attempt may still be on its way.
          refusal = message;
          request.success = [moveFence];
          continue;
        }
        if (clock.monotonicMs() > endMs) this.lose(message);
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
    await link.txn({ compare, success }).catch(() => undefined);
  }

  /** Writes the record if `condition` holds. Returns whether etcd has it, or a later one of this holder. */
  private async claim(
    condition: (record: Uint8Array) => etcdserverpb.ICompare[],
    ops: readonly EtcdOp[] = [],
  ): Promise<boolean> {
    const { clock, link } = this;
    const sentMs = Math.floor(clock.monotonicMs());
    const record = this.record(String(sentMs).padStart(SENT_DIGITS, "0"));
    const { responses, succeeded } = await link.txn({
      compare: condition(record),
      success: [link.set(LEASE_PATH, record), ...ops],
      failure: [link.get(LEASE_PATH)],
    });
    const found = succeeded ? record : responses[0]?.responseRange?.kvs[0]?.value;
    if (found === undefined || !utf8Decode(found).includes(this.id)) return false;
    this.validUntilMs = Math.max(this.validUntilMs, sentMs + this.leaseMs * (1 - DRIFT));
    this.tookMs = clock.monotonicMs() - sentMs;
    return true;
  }

  /** A lease that has run out may be renewed: if the key is still this one's, nobody led meanwhile. */
  private async renew(): Promise<void> {
    const isLastTry = this.clock.monotonicMs() > this.validUntilMs + this.leaseMs;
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

  /** `sent` comes last, so the records of one holder sort by it, with no other record between them. */
  private record(sent: string): Uint8Array {
    return encode({ state: "held", name: this.name, leaseMs: this.leaseMs, id: this.id, sent });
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
