/**
 * PD's record of whether stores keep the history of raw keys (store/storage/region/raw_history.ts).
 *
 * Invariants:
 * - A store hears that the history is kept only when that is on disk.
 * - A store removes history only up to a `rawLostTs` that is on disk, and no store can raise that once the
 *   history is kept. So a watch that begins at or above it misses nothing.
 */
import type { Logger } from "../../base/index.js";
import type { FeedTerms } from "../../format/region/index.js";
import {
  type Kv,
  keepsRawHistoryChange,
  loadKeepsRawHistory,
  loadRawLostTs,
  rawLostTsChange,
} from "../storage/index.js";
import { KvWriter } from "./kv_writer.js";

export interface RawHistoryDeps {
  readonly kv: Kv;
  readonly logger: Logger;
  /** Whether a store may remember more than PD's data holds. */
  readonly mayHaveForgotten: () => boolean;
  readonly onFatal: (error: Error) => void;
}

export class RawHistoryRecord {
  /** It reports a failed write as fatal, and every answer waits for it. So nothing else awaits a write. */
  private readonly kvWriter: KvWriter;
  private isKept: boolean;
  private lostTs: bigint;

  constructor(
    private readonly clusterId: bigint,
    private readonly deps: RawHistoryDeps,
  ) {
    this.kvWriter = new KvWriter(deps.kv, deps.onFatal);
    this.isKept = loadKeepsRawHistory(deps.kv, clusterId);
    this.lostTs = loadRawLostTs(deps.kv, clusterId);
  }

  /** Takes over what a store remembers, which an old copy of PD's data may lack. */
  adopt(isKept: boolean, lostTs: bigint): void {
    this.lose(lostTs);
    if (isKept) this.keep();
  }

  /** With `wantsHistory`, the history is kept from now on. `lossTs` counts only if the store may remove it. */
  async agree(wantsHistory: boolean, lossTs = 0n): Promise<Omit<FeedTerms, "demandsNotices">> {
    const isUncertain = this.deps.mayHaveForgotten();
    if (wantsHistory) this.keep();
    if (!this.isKept && !isUncertain) this.lose(lossTs);
    const terms = { keepsRawHistory: this.isKept, isUncertain, rawLostTs: this.lostTs };
    await this.kvWriter.save([]);
    return terms;
  }

  private lose(ts: bigint): void {
    if (ts <= this.lostTs) return;
    this.lostTs = ts;
    void this.kvWriter.save([rawLostTsChange(this.clusterId, ts)]);
  }

  private keep(): void {
    if (this.isKept) return;
    this.isKept = true;
    this.deps.logger.info("stores keep the history of raw keys from now on");
    void this.kvWriter.save([keepsRawHistoryChange(this.clusterId)]);
  }
}
