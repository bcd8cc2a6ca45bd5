/**
 * The longest lease that this store's peers grant to their leaders. With each heartbeat response, a follower promises
 * not to vote for `ms`, and the leader serves reads on that promise.
 *
 * The promise must survive a restart with shorter timers. Otherwise a follower could grant 9 s, restart with an
 * election timeout of 1 s, and help to elect a new leader whose writes the old leader's reads would miss.
 *
 * Invariant: the duration on disk is at least the remaining time of every lease that this store has granted. The caller
 * (store/peers.ts) makes restarted peers refuse votes for `owedMs`.
 */
import { assert, type Clock, TikvError } from "../../../base/index.js";
import { GRANTED_LEASE_KEY } from "../../../format/codec/index.js";
import type { EnginePort } from "../types/engine_port.js";

/** PERSISTED: the record is a number of ms, big-endian. */
const RECORD_BYTES = 4;

export class GrantedLease {
  private durableMs: number | undefined;
  /** Leases that the previous process has granted may run until then. */
  private readonly owedUntilMs: number;
  private isWritten = false;

  /** Throws KV:Engine:Codec if the record is damaged. */
  constructor(
    private readonly configuredMs: number,
    private readonly port: EnginePort,
    private readonly clock: Clock,
  ) {
    const record = port.engine.get("raft", GRANTED_LEASE_KEY);
    if (record !== undefined && record.length !== RECORD_BYTES)
      throw new TikvError("KV:Engine:Codec", "the store's record of its granted lease is damaged");
    this.durableMs = record && new DataView(record.buffer, record.byteOffset).getUint32(0);
    // The time of the last grant is not stored, so assume that it was just now.
    this.owedUntilMs = clock.monotonicMs() + (this.durableMs ?? 0);
  }

  /**
   * The lease to grant now. A longer configured lease takes effect only when it is durable. A shorter one does so at
   * once, so that no long lease is granted while `update` lowers the record.
   */
  get ms(): number {
    return Math.min(this.configuredMs, this.durableMs ?? 0);
  }

  /** For how much longer a restarted peer must refuse its vote. */
  get owedMs(): number {
    return Math.max(0, this.owedUntilMs - this.clock.monotonicMs());
  }

  /** Writes the configured lease as soon as that is safe, at most once. Called periodically. */
  update(): void {
    const ms = Math.ceil(this.configuredMs);
    // Do not lower the record below what is still owed. If 1 s replaced 9 s right after a restart, and the store
    // restarted again, it would vote after 1 s while a lease from the first process still runs.
    if (this.isWritten || ms === this.durableMs || this.owedMs > ms) return;
    this.isWritten = true;
    const record = new Uint8Array(RECORD_BYTES);
    new DataView(record.buffer).setUint32(0, ms);
    const batch = this.port.engine.newWriteBatch();
    batch.put("raft", GRANTED_LEASE_KEY, record);
    this.port.write(batch.bytes(), true, () => {
      assert(this.owedMs <= ms, "the record covers the leases of the previous process");
      // Only after the sync: a crash before it restores the old record, which would not cover a longer grant.
      this.durableMs = ms;
    });
  }
}
