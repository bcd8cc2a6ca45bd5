/**
 * Which regions are read or written much now, from what their leaders report. PURE; times are monotonic.
 * Source: pd pkg/statistics/hot_peer_cache.go, with its least thresholds.
 */
import type { Id, RegionInfo } from "../core/index.js";
import { LoadBorders } from "./merge/load_borders.js";

export type Flow = "read" | "write";
export const FLOWS: readonly Flow[] = ["read", "write"];

/** What makes a region hot, per second; one of the two is enough. */
const THRESHOLDS = {
  read: { bytes: 8 * 1024, keys: 128 },
  write: { bytes: 1024, keys: 32 },
} as const;
/** A hot region cools only below this share of them. Otherwise two schedulers would take turns with one at the edge. */
const COOL_SHARE = 0.75;
/** A region that has not reported for so long is forgotten; reports come every minute. */
const STALE_MS = 3 * 60_000;
const PRESUMED_MS = 5 * 60_000;
/** A report about less time changes the rates only in part. */
const WHOLE_SECONDS = 60;
/** Reports about less time come because something changed, and say little about how long it is hot. */
const COUNTED_SECONDS = 10;
/** Moves go by the mean load of about so long, because the load of a single minute is mostly chance. */
const WEIGHED_SECONDS = 600;
/** Regions remembered for each flow; more are not hot. */
const REGIONS_MAX = 10_000;

export interface HotRegion {
  readonly region: RegionInfo;
  /** Per second. */
  readonly bytes: number;
  readonly keys: number;
  /** Its mean load, in multiples of what makes a region hot, so that reads and writes can be added. */
  readonly weight: number;
  /** The time that this mean covers. It begins anew with a split or a merge. */
  readonly weighedSeconds: number;
  /** In how many reports in a row it was hot. */
  readonly degree: number;
  readonly atMs: number;
  /** Since when its leader is where it is. */
  readonly ledSinceMs: number;
}

/** Returns a moving mean in which `now` has this share. */
function towards(before: number | undefined, now: number, share: number): number {
  return before === undefined ? now : before + (now - before) * Math.min(1, share);
}

export class HotRegions {
  private readonly hot = {
    read: new Map<Id, HotRegion>(),
    write: new Map<Id, HotRegion>(),
  };

  readonly borders = new LoadBorders();
  /** Until when the parts of a split by load count as hot. */
  private readonly presumed = new Map<Id, number>();

  /** Takes a new region for hot, until its reports can show that. */
  presume(id: Id, nowMs: number): void {
    for (const [known, untilMs] of this.presumed) if (untilMs < nowMs) this.presumed.delete(known);
    this.presumed.set(id, nowMs + PRESUMED_MS);
  }

  /** Notes a report about the last `seconds`. */
  observe(region: RegionInfo, seconds: number, nowMs: number): void {
    if (!(seconds > 0)) return;
    const { bytesRead, bytesWritten, keysRead, keysWritten } = region.stats;
    const rate = (count: typeof bytesRead): number => Number(count) / seconds;
    this.note("read", region, [rate(bytesRead), rate(keysRead)], seconds, nowMs);
    this.note("write", region, [rate(bytesWritten), rate(keysWritten)], seconds, nowMs);
  }

  /** Returns the hot regions, the hottest first. */
  list(flow: Flow, nowMs: number): readonly HotRegion[] {
    for (const [id, { atMs }] of this.hot[flow]) if (nowMs - atMs > STALE_MS) this.hot[flow].delete(id);
    return [...this.hot[flow].values()].sort((a, b) => b.bytes - a.bytes);
  }

  /** Returns the keys a second that a region reads and writes; 0 unless it is hot. */
  keysOf(id: Id, nowMs: number): number {
    const known = FLOWS.flatMap((flow) => this.hot[flow].get(id) ?? []);
    return known.reduce((sum, { atMs, keys }) => sum + (nowMs - atMs <= STALE_MS ? keys : 0), 0);
  }

  /** Returns whether a region was hot in at least `degree` reports in a row. */
  isHot(id: Id, degree: number, nowMs: number): boolean {
    if (nowMs <= (this.presumed.get(id) ?? -1)) return true;
    return FLOWS.some((flow) => {
      const known = this.hot[flow].get(id);
      return known !== undefined && known.degree >= degree && nowMs - known.atMs <= STALE_MS;
    });
  }

  private note(flow: Flow, region: RegionInfo, rates: readonly [number, number], seconds: number, atMs: number): void {
    const { id } = region.meta;
    const known = this.hot[flow].get(id);
    // A new leader has served nothing yet, and its first report covers the time in which it followed.
    if (known !== undefined && known.region.stats.term !== region.stats.term) {
      this.hot[flow].set(id, { ...known, region, atMs, ledSinceMs: atMs });
      return;
    }
    const share = seconds / WHOLE_SECONDS;
    const [bytes, keys] = [towards(known?.bytes, rates[0], share), towards(known?.keys, rates[1], share)];
    const least = THRESHOLDS[flow];
    this.hot[flow].delete(id);
    const isFull = known === undefined && this.hot[flow].size >= REGIONS_MAX;
    const heat = Math.max(bytes / least.bytes, keys / least.keys);
    if (isFull || heat < (known === undefined ? 1 : COOL_SHARE)) return;
    const ledSinceMs = known?.ledSinceMs ?? atMs;
    const isCounted = known === undefined || seconds >= COUNTED_SECONDS;
    const degree = (known?.degree ?? 0) + (isCounted ? 1 : 0);
    const earlier = known?.region.meta.version === region.meta.version ? known.weighedSeconds : 0;
    const weighedSeconds = Math.min(WEIGHED_SECONDS, earlier + seconds);
    const weight = towards(
      known?.weight,
      rates[0] / least.bytes + rates[1] / least.keys,
      seconds / Math.max(WHOLE_SECONDS, weighedSeconds),
    );
    this.hot[flow].set(id, { region, bytes, keys, weight, weighedSeconds, degree, atMs, ledSinceMs });
  }
}
