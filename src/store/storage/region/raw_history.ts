/**
 * Whether the old versions and the deletions of raw keys are kept, in API V2. No read needs them, so
 * the TTL pass removes them at once. But a change feed that resumes has to find them. So from the first
 * subscription of raw keys on, all stores keep them down to the GC safe point, as TiKV always does. The
 * capability "raw-feed" says so to the whole cluster, and keeps out stores that would remove them.
 * A client takes it into use itself, before its watch takes a timestamp.
 *
 * Until then a pass tells PD up to which timestamp it removes history, and watches from before are refused.
 */
import type { HeldBack, RegionRouter } from "../../raftstore/index.js";

export class RawHistory {
  private isKept = false;

  constructor(private readonly router: Pick<RegionRouter, "capabilities" | "gcSafePoint">) {}

  /** The versions above this timestamp must stay; undefined if none have to. */
  get keptAboveTs(): bigint | undefined {
    return this.isKept ? this.router.gcSafePoint.value : undefined;
  }

  /** A watch from below this timestamp may miss changes. Valid after `keep`. */
  get lostTs(): bigint {
    return this.router.capabilities?.rawLostTs ?? 0n;
  }

  /** Makes all stores keep the history from now on. Resolves with the reason if that is not possible. */
  async keep(): Promise<HeldBack | undefined> {
    const { capabilities } = this.router;
    const heldBack = await capabilities?.acquire("raw-feed");
    if (heldBack?.isPassing === true) return heldBack;
    this.isKept = true;
    // A PD that was rebuilt takes stores for old ones until they have registered again. If the
    // capability is in use, none of them is.
    const isInUse = heldBack === undefined || (await capabilities?.isInUse("raw-feed"));
    return isInUse === true ? undefined : heldBack;
  }

  /**
   * Learns whether a feed has begun elsewhere. Resolves to false if PD cannot tell. If none has, the
   * history up to `lossTs`, a timestamp that PD has handed out, may be removed.
   */
  async refresh(lossTs?: bigint): Promise<boolean> {
    if (this.isKept || this.router.capabilities === undefined) return true;
    const isInUse = await this.router.capabilities.isInUse("raw-feed", lossTs);
    this.isKept ||= isInUse === true;
    return isInUse !== undefined;
  }
}
