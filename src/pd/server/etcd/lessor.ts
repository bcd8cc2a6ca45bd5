/**
 * Leases: keys that end when their owner shows no sign of life. After a restart each lease begins its
 * time anew, as after a change of etcd's leader. Everything happens in memory at once; answers wait for
 * the disk (services.ts).
 * Source: etcd server/lease/lessor.go.
 */
import { Heap } from "heap-js";
import { assert, type Clock, EMPTY_BYTES } from "../../../base/index.js";
import { type EtcdLease, type EtcdStore, type Kv, leaseChange, loadLeases } from "../../storage/index.js";
import type { KvWriter } from "../kv_writer.js";
import { REFUSAL } from "./refusals.js";

/** Shorter leases live this long: half as much again as etcd's election timeout, in whole seconds. */
const TTL_MIN_SECONDS = 2n;
const TTL_MAX_SECONDS = 9_000_000_000n;
/** Leases at a time; more are refused. */
const LEASES_MAX = 100_000;
/**
 * Leases that end in one tick; the others end in the next ones. Each is a revision, and watches should
 * not lose their place in the history when many end together.
 */
export const ENDS_PER_TICK = 100;
const ID_BITS = 63;

interface Lease extends EtcdLease {
  /** By the monotonic clock. */
  endMs: number;
}

export interface LessorDeps {
  readonly kv: Kv;
  readonly store: EtcdStore;
  readonly kvWriter: KvWriter;
  readonly clock: Clock;
  /** Returns 32 random bits, for ids. */
  readonly randomU32: () => number;
  readonly leasesMax?: number;
}

export class Lessor {
  private readonly leases = new Map<bigint, Lease>();
  /**
   * When leases end. The entry of a renewed lease is corrected when it is reached; that of a revoked
   * one is dropped then, or earlier if there are many.
   */
  private readonly ends = new Heap<{ readonly lease: Lease; readonly endMs: number }>((a, b) => a.endMs - b.endMs);

  constructor(private readonly deps: LessorDeps) {
    for (const lease of loadLeases(deps.kv)) this.begin(lease);
  }

  has(id: bigint): boolean {
    return this.leases.has(id);
  }

  /** Returns all leases, first the one that would end first. */
  all(): EtcdLease[] {
    return [...this.leases.values()].sort((a, b) => a.endMs - b.endMs);
  }

  /** Grants a lease; with the id 0 it gets one. Throws etcd's refusals. */
  grant(wantedId: bigint, ttlSeconds: bigint): EtcdLease {
    if (ttlSeconds > TTL_MAX_SECONDS) throw REFUSAL.leaseTooLong();
    if (this.has(wantedId)) throw REFUSAL.leaseExists();
    if (this.leases.size >= (this.deps.leasesMax ?? LEASES_MAX)) throw REFUSAL.noSpace();
    const id = wantedId === 0n ? this.newId() : wantedId;
    const lease = { id, ttlSeconds: ttlSeconds < TTL_MIN_SECONDS ? TTL_MIN_SECONDS : ttlSeconds };
    this.begin(lease);
    void this.deps.kvWriter.save([leaseChange(lease, true)]);
    return lease;
  }

  /** Begins the time of a lease anew; undefined: there is no such lease. */
  renew(id: bigint): EtcdLease | undefined {
    const lease = this.leases.get(id);
    if (lease !== undefined) lease.endMs = this.endOf(lease);
    return lease;
  }

  /** Begins the time of all leases anew. */
  renewAll(): void {
    for (const id of this.leases.keys()) this.renew(id);
  }

  /** Returns a lease and the whole seconds that it has left. */
  find(id: bigint): { readonly lease: EtcdLease; readonly leftSeconds: bigint } | undefined {
    const lease = this.leases.get(id);
    if (lease === undefined) return undefined;
    const leftMs = Math.max(0, lease.endMs - this.deps.clock.monotonicMs());
    return { lease, leftSeconds: BigInt(Math.floor(leftMs / 1000)) };
  }

  /** Ends a lease and its keys, as one revision; false: there is no such lease. */
  revoke(id: bigint): boolean {
    const lease = this.leases.get(id);
    if (lease === undefined) return false;
    const { kvWriter, store } = this.deps;
    this.leases.delete(id);
    for (const key of store.keysOf(id)) store.deleteRange(key, EMPTY_BYTES);
    assert(store.keysOf(id).length === 0, "a lease and its keys end in one write");
    void kvWriter.save([...store.commit(), leaseChange(lease, false)]);
    return true;
  }

  /** Ends leases whose time is over. */
  tick(): void {
    const nowMs = this.deps.clock.monotonicMs();
    let ended = 0;
    while (ended < ENDS_PER_TICK) {
      const next = this.ends.peek();
      if (next === undefined || next.endMs > nowMs) return;
      this.ends.pop();
      const { lease } = next;
      if (!this.isAlive(lease)) continue;
      if (lease.endMs > nowMs) this.ends.push({ lease, endMs: lease.endMs });
      else if (this.revoke(lease.id)) ended++;
    }
  }

  /** Whether there is no lease. */
  get isEmpty(): boolean {
    return this.leases.size === 0;
  }

  private begin({ id, ttlSeconds }: EtcdLease): void {
    const lease = { id, ttlSeconds, endMs: this.endOf({ id, ttlSeconds }) };
    this.leases.set(id, lease);
    this.ends.push({ lease, endMs: lease.endMs });
    if (this.ends.length > 2 * this.leases.size + ENDS_PER_TICK) {
      this.ends.init(this.ends.toArray().filter((end) => this.isAlive(end.lease)));
    }
  }

  /** Whether this is the lease with its id, not one that was revoked before it. */
  private isAlive(lease: Lease): boolean {
    return this.leases.get(lease.id) === lease;
  }

  private endOf({ ttlSeconds }: EtcdLease): number {
    return this.deps.clock.monotonicMs() + Number(ttlSeconds) * 1000;
  }

  private newId(): bigint {
    const { randomU32 } = this.deps;
    const random = (BigInt(randomU32() >>> 0) << 32n) | BigInt(randomU32() >>> 0);
    let id = BigInt.asUintN(ID_BITS, random);
    while (id === 0n || this.has(id)) id = BigInt.asUintN(ID_BITS, id + 1n);
    return id;
  }
}
