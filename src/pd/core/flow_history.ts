/**
 * How much each part of the key space was read and written, over time: what the heat map shows. Every
 * minute becomes a column of at most RANGES_MAX key ranges; after an hour, ten columns become one, and
 * after a day a column is forgotten. So the history has at most 60 + 10 + 144 columns, some 10 MB with
 * many thousand regions. Kept in memory only.
 */
import { compareBytes, lowerBound } from "../../base/index.js";
import type { RegionInfo } from "./region_info.js";

/** What a heat map can show, per second. */
export const FLOW_KINDS = ["readBytes", "readKeys", "writtenBytes", "writtenKeys"] as const;
export type FlowKind = (typeof FLOW_KINDS)[number];
/** One number of each kind. */
type Flows = readonly number[];

/** Milliseconds that a new column covers. */
export const COLUMN_MS = 60_000;
/** New columns before the oldest are joined. */
const FINE_MAX = 70;
/** How many columns become one. */
const JOINED = 10;
/** Joined columns that are kept: a day. */
const COARSE_MAX = 144;
export const RANGES_MAX = 256;
/** A region that has not reported for so long counts as quiet; reports come every minute. */
const STALE_MS = 3 * COLUMN_MS;

interface FlowColumn {
  readonly startMs: number;
  readonly endMs: number;
  /** Where each range starts, in key order; a range ends where the next one starts. */
  readonly keys: readonly Uint8Array[];
  readonly flows: readonly Flows[];
}

export interface HeatMap {
  readonly keys: readonly Uint8Array[];
  readonly columns: readonly {
    readonly startMs: number;
    readonly endMs: number;
    /** Flow of each range of `keys`, per second. */
    readonly values: readonly number[];
  }[];
}

interface Report {
  readonly flows: Flows;
  readonly atMs: number;
}

const NO_FLOW: Flows = FLOW_KINDS.map(() => 0);

function sum(all: readonly Flows[]): number[] {
  return FLOW_KINDS.map((_, kind) => all.reduce((total, flows) => total + (flows[kind] ?? 0), 0));
}

export class FlowHistory {
  /** What each region last reported. */
  private reports = new Map<number, Report>();
  private fine: FlowColumn[] = [];
  private coarse: FlowColumn[] = [];
  private columnStartMs: number | undefined;

  /** Notes a region's report about the last `seconds`. */
  observe({ meta, stats }: RegionInfo, seconds: number, nowMs: number): void {
    if (!(seconds > 0)) return;
    const { bytesRead, bytesWritten, keysRead, keysWritten } = stats;
    const totals = [bytesRead, keysRead, bytesWritten, keysWritten];
    this.reports.set(meta.id, { flows: totals.map((all) => Number(all) / seconds), atMs: nowMs });
  }

  /** Ends a column when its time is over. `regions` returns all regions in key order. */
  tick(nowMs: number, regions: () => readonly RegionInfo[]): void {
    const startMs = this.columnStartMs ?? nowMs;
    const isBack = nowMs < startMs;
    if (this.columnStartMs === undefined || isBack) this.columnStartMs = nowMs;
    if (isBack || nowMs - startMs < COLUMN_MS) return;
    const all = regions();
    this.fine.push(this.columnOf(all, startMs, nowMs));
    this.columnStartMs = nowMs;
    this.forgetReports(all);
    if (this.fine.length < FINE_MAX) return;
    this.coarse.push(joined(this.fine.slice(0, JOINED)));
    this.fine = this.fine.slice(JOINED);
    this.coarse = this.coarse.slice(-COARSE_MAX);
  }

  /** Returns the history and the present, on the ranges of the present regions. */
  heatMap(kind: FlowKind, nowMs: number, regions: readonly RegionInfo[]): HeatMap {
    const now = this.columnOf(regions, Math.min(this.columnStartMs ?? nowMs, nowMs), nowMs);
    const at = FLOW_KINDS.indexOf(kind);
    const columns = [...this.coarse, ...this.fine, now].map((column) => {
      const values = projected(column, now.keys).map((flows) => flows[at] ?? 0);
      return { startMs: column.startMs, endMs: column.endMs, values };
    });
    return { keys: now.keys, columns };
  }

  private columnOf(regions: readonly RegionInfo[], startMs: number, endMs: number): FlowColumn {
    const keys = regions.map(({ meta }) => meta.startKey);
    const last = this.fine.at(-1);
    const before = last === undefined ? [] : projected(last, keys);
    const flows = regions.map(({ meta }, at): Flows => {
      const report = this.reports.get(meta.id);
      // A region that was just split off has not reported yet: it goes on as before.
      if (report === undefined) return before[at] ?? NO_FLOW;
      return endMs - report.atMs > STALE_MS ? NO_FLOW : report.flows;
    });
    return merged({ startMs, endMs, keys, flows });
  }

  /** Regions that were merged away no longer count. */
  private forgetReports(regions: readonly RegionInfo[]): void {
    const known = new Map<number, Report>();
    for (const { meta } of regions) {
      const report = this.reports.get(meta.id);
      if (report !== undefined) known.set(meta.id, report);
    }
    this.reports = known;
  }
}

/** Returns where ranges start when neighbours are joined up to a weight of `limit`. */
function startsOf(weights: readonly number[], limit: number): number[] {
  const starts: number[] = [];
  let sum = Number.POSITIVE_INFINITY;
  weights.forEach((weight, at) => {
    const isNew = sum + weight > limit;
    if (isNew) starts.push(at);
    sum = isNew ? weight : sum + weight;
  });
  return starts;
}

/**
 * Returns the column with at most RANGES_MAX ranges. The weight of a range is its share of their number
 * and of each kind of flow, so hot ranges stay alone and quiet neighbours go together.
 */
function merged(column: FlowColumn): FlowColumn {
  const { flows, keys } = column;
  if (keys.length <= RANGES_MAX) return column;
  const totals = sum(flows);
  const weights = flows.map((each) =>
    totals.reduce((weight, total, kind) => weight + (total > 0 ? (each[kind] ?? 0) / total : 0), 1 / keys.length),
  );
  // Two neighbours together exceed the limit, so it ends the search when it is a few times as high.
  let limit = 1 / RANGES_MAX;
  let starts = startsOf(weights, limit);
  while (starts.length > RANGES_MAX) {
    limit *= 1.2;
    starts = startsOf(weights, limit);
  }
  return {
    ...column,
    keys: starts.map((at) => keys[at] as Uint8Array),
    flows: starts.map((at, i) => sum(flows.slice(at, starts[i + 1]))),
  };
}

/** Returns the flow of a column on other ranges; a range that spans several is split evenly. */
function projected({ flows, keys }: FlowColumn, to: readonly Uint8Array[]): readonly Flows[] {
  if (keys === to) return flows;
  const found = to.map(() => FLOW_KINDS.map(() => 0));
  flows.forEach((each, i) => {
    const [start, next] = [keys[i] as Uint8Array, keys[i + 1]];
    const from = Math.max(0, lowerBound(to, (key) => compareBytes(key, start) <= 0) - 1);
    const end = next === undefined ? to.length : lowerBound(to, (key) => compareBytes(key, next) < 0);
    const parts = found.slice(from, Math.max(end, from + 1));
    for (const part of parts)
      each.forEach((value, kind) => {
        part[kind] = (part[kind] ?? 0) + value / parts.length;
      });
  });
  return found;
}

/** Returns the mean of successive columns, on the ranges of the last one. */
function joined(columns: readonly FlowColumn[]): FlowColumn {
  const [first, last] = [columns[0] as FlowColumn, columns.at(-1) as FlowColumn];
  const all = columns.map((column) => projected(column, last.keys));
  const flows = last.keys.map((_, at) =>
    sum(all.map((column) => column[at] as Flows)).map((total) => total / columns.length),
  );
  return { startMs: first.startMs, endMs: last.endMs, keys: last.keys, flows };
}
