/**
 * The record that all data of a store was written by transactions, so that a backup need not search it for raw pairs.
 * A new store on disk gets it. Once it is gone it never comes back, and its absence only costs that search.
 *
 * A wrong record would make backups lose raw pairs, so it goes before any data that this store cannot vouch for:
 * - a write that is not a transaction's (storage/region/raft_kv.ts);
 * - a message of another store (../store/router.ts), because entries and snapshots do not say what wrote them;
 * - the writes of a version that does not know the record. So the record names the engine's opening, and each start
 *   renews it only if nobody else has opened the directory since.
 */
import { equalBytes, utf8 } from "../../../base/index.js";
import type { WriteBatch } from "../../../engine/index.js";
import { TXN_ONLY_KEY } from "../../../format/codec/index.js";
import type { EnginePort } from "../types/engine_port.js";

export class TxnOnly {
  private holds_: boolean;

  constructor(private readonly port: EnginePort) {
    const { current, previous } = port.engine.openings ?? {};
    const record = port.engine.get("raft", TXN_ONLY_KEY);
    const names = (opening?: string): boolean =>
      record !== undefined && opening !== undefined && equalBytes(record, utf8(opening));
    this.holds_ = current !== undefined && (names(current) || names(previous));
    if (record !== undefined && !names(current)) this.save(this.holds_ ? current : undefined);
  }

  get holds(): boolean {
    return this.holds_;
  }

  /**
   * Must be called before the data is handed to a peer. The engine keeps a prefix of its writes, so no crash can leave
   * that data, or its log entry, beside the record. Hot path.
   */
  revoke(): void {
    if (!this.holds_) return;
    this.holds_ = false;
    this.save(undefined);
  }

  private save(opening: string | undefined): void {
    const batch = this.port.engine.newWriteBatch();
    if (opening === undefined) batch.delete("raft", TXN_ONLY_KEY);
    else recordTxnOnly(batch, opening);
    this.port.write(batch.bytes(), false, () => {});
  }
}

export function recordTxnOnly(batch: WriteBatch, opening: string): void {
  batch.put("raft", TXN_ONLY_KEY, utf8(opening));
}
