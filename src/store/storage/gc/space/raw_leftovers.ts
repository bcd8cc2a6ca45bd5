/**
 * Raw entries that the engine holds though no read shows them: expired ones, and in API V2 the marks
 * of deletions and the versions below the newest. The TTL checker removes them through Raft, in a pass
 * over all regions twice a day. This runs it sooner on the regions in which they take much space.
 */
import { MIB } from "../../../../base/index.js";
import type { Engine, Snapshot, TableSample } from "../../../../engine/index.js";
import { dataRange, isDataKey, keyModeOf, originKey, TS_SUFFIX_BYTES } from "../../../../format/codec/index.js";
import type { ReadDelegate } from "../../../raftstore/index.js";
import { nowSeconds } from "../../raw/context.js";
import type { TtlChecker, TtlCheckerDeps } from "../../raw/ttl_checker.js";
import { sumByRegion } from "./regions.js";
import type { TableSurvey } from "./survey.js";

/** A pass reads the whole region, so it must remove at least this share of it. */
const HIDDEN_SHARE_MIN = 1 / 8;
const HIDDEN_BYTES_MIN = MIB / 4;
const NEVER = Number.POSITIVE_INFINITY;

export class RawLeftovers {
  /** While history is kept: the safe point at the last pass. Before it moves, another finds nothing. */
  private readonly sweptAt = new WeakMap<ReadDelegate, bigint>();

  constructor(
    private readonly engine: Engine,
    private readonly checker: Pick<TtlChecker, "stop" | "sweep">,
    private readonly deps: Pick<TtlCheckerDeps, "clock" | "format" | "kv" | "peers">,
  ) {}

  /** Returns the time from which no read shows a stored entry, seconds since 1970. */
  hiddenFrom({ cf, key }: TableSample, value: Uint8Array, snapshot: Snapshot): number {
    const { clock, format } = this.deps;
    if (!format.ttlEnabled || cf !== "default" || !isDataKey(key)) return NEVER;
    if (keyModeOf(format.version, originKey(key)) !== "raw") return NEVER;
    const now = nowSeconds(clock);
    const secondsLeft = format.remainingTtl(value, now);
    if (secondsLeft === undefined || (format.versioned && this.hasNewerVersion(snapshot, key))) return now;
    return secondsLeft === 0n ? NEVER : now + Number(secondsLeft);
  }

  /** Runs the pass over the regions led here that need it. Resolves to whether there were any. */
  async remove(survey: Pick<TableSurvey, "hidden">): Promise<boolean> {
    const { clock, format, peers } = this.deps;
    if (!format.ttlEnabled) return false;
    const hidden = sumByRegion(peers(), survey.hidden(nowSeconds(clock)), "sizeBytes");
    const due = [...hidden].filter((sum) => this.isWorthAPass(...sum));
    for (const [peer] of due) {
      const { keptAboveTs } = this.deps.kv.rawHistory;
      if (keptAboveTs !== undefined) this.sweptAt.set(peer, keptAboveTs);
      await this.checker.sweep(peer);
    }
    return due.length > 0;
  }

  /** Ends the pass that is under way after its current slice. */
  stop(): Promise<void> {
    return this.checker.stop();
  }

  private isWorthAPass(peer: ReadDelegate, hiddenBytes: number): boolean {
    const { isLeader, region } = peer;
    if (!isLeader || hiddenBytes < HIDDEN_BYTES_MIN) return false;
    const sweptAt = this.sweptAt.get(peer);
    if (sweptAt !== undefined && sweptAt === this.deps.kv.rawHistory.keptAboveTs) return false;
    const range = dataRange(region.startKey, region.endKey);
    return hiddenBytes >= this.engine.approximateSize("default", range) * HIDDEN_SHARE_MIN;
  }

  /** Versions of a key differ in their timestamp suffix, and the newest comes first. */
  private hasNewerVersion(snapshot: Snapshot, key: Uint8Array): boolean {
    const lower = key.subarray(0, key.length - TS_SUFFIX_BYTES);
    const iter = snapshot.iterate("default", {
      lower,
      upper: key,
      keysOnly: true,
      fillCache: false,
    });
    try {
      return iter.seekToFirst();
    } finally {
      iter.close();
    }
  }
}
