/**
 * The longest lease that this store's peers grant to their leaders. It is on disk before they grant it, so
 * that a restart with shorter timers does not let them vote while such a lease runs.
 */
import { assert, type Clock, TikvError } from "../../../base/index.js";
import { GRANTED_LEASE_KEY } from "../../../format/codec/index.js";
import type { EnginePort } from "../types/engine_port.js";

/** PERSISTED: the record is a number of ms, big-endian. */
const RECORD_BYTES = 4;
/** Stands for no lease, because 0 is what an older version says. */
const NO_LEASE_MS = 1;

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
    this.owedUntilMs = clock.monotonicMs() + (this.durableMs ?? 0);
  }

  get ms(): number {
    return Math.min(this.configuredMs, this.durableMs ?? NO_LEASE_MS);
  }

  /** For how much longer a restarted peer must refuse its vote. */
  get owedMs(): number {
    return Math.max(0, this.owedUntilMs - this.clock.monotonicMs());
  }

  /** Writes the configured lease, once that covers what is owed. */
  update(): void {
    const ms = Math.ceil(this.configuredMs);
    if (this.isWritten || ms === this.durableMs || this.owedMs > ms) return;
    this.isWritten = true;
    const record = new Uint8Array(RECORD_BYTES);
    new DataView(record.buffer).setUint32(0, ms);
    const batch = this.port.engine.newWriteBatch();
    batch.put("raft", GRANTED_LEASE_KEY, record);
    this.port.write(batch.bytes(), true, () => {
      assert(this.owedMs <= ms, "the record covers the leases of the previous process");
      this.durableMs = ms;
    });
  }
}
