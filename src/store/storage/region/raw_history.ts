/**
 * Whether the old versions and the deletions of raw keys are kept, in API V2. No read needs them, so
 * the TTL pass removes them at once. But a change feed that resumes has to find them. So from the first
 * subscription of raw keys on, all stores keep them down to the GC safe point, as TiKV always does. PD
 * keeps that record for the whole cluster. A client asks for it itself, before its watch takes a timestamp.
 *
 * Until then a pass tells PD up to which timestamp it removes history, and watches from before are refused.
 */
import type { HistoryRefusal, RegionRouter } from "../../raftstore/index.js";

export class RawHistory {
  private isKept = false;

  constructor(private readonly router: Pick<RegionRouter, "feedTerms" | "gcSafePoint">) {}

  /** The versions above this timestamp must stay; undefined if none have to. */
  get keptAboveTs(): bigint | undefined {
    return this.isKept ? this.router.gcSafePoint.value : undefined;
  }

  /** A watch from below this timestamp may miss changes. Valid after `keep`. */
  get lostTs(): bigint {
    return this.router.feedTerms?.rawLostTs ?? 0n;
  }

  /** Makes all stores keep the history from now on. Resolves with the reason if that is not possible. */
  async keep(): Promise<HistoryRefusal | undefined> {
    const refusal = await this.router.feedTerms?.keepRawHistory();
    this.isKept ||= refusal?.isPassing !== true;
    return refusal;
  }

  /**
   * Learns whether a feed has begun elsewhere. Resolves to false if PD cannot tell. If none has, the
   * history up to `lossTs`, a timestamp that PD has handed out, may be removed.
   */
  async refresh(lossTs?: bigint): Promise<boolean> {
    if (this.isKept || this.router.feedTerms === undefined) return true;
    const isKept = await this.router.feedTerms.isRawHistoryKept(lossTs);
    this.isKept ||= isKept === true;
    return isKept !== undefined;
  }
}
