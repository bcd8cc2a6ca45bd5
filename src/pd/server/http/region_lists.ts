/**
 * PD's HTTP API: the greatest regions by size, load or changes, how sizes are spread, and holes between
 * regions. Source: pd server/api/region.go.
 */
import { toHex } from "../../../base/index.js";
import { parseId, type RegionInfo } from "../../core/index.js";
import { regionJson } from "./answers.js";
import type { Json } from "./json.js";
import { allRegions } from "./regions.js";
import {
  type Answer,
  badId,
  bootstrapped,
  fail,
  type Handle,
  noRegion,
  ok,
  type RouteRequest,
  type Routes,
} from "./route.js";

/** Regions in an answer, unless the request says how many. Source: pd defaultRegionLimit. */
const LIMIT_DEFAULT = 16;
const LIMIT_MAX = 10_240;
/** Least widths of a histogram. Source: pd minRegionHistogramSize, minRegionHistogramKeys. */
const SIZE_BOUND = 1;
const KEYS_BOUND = 1000;

/** Returns a whole number in the query; undefined for a bad one. */
function countOf({ query }: RouteRequest, name: string, otherwise: number): number | undefined {
  const text = query.get(name) || `${otherwise}`;
  return /^\d{1,9}$/.test(text) ? Number(text) : undefined;
}

/** Returns a route that shows the regions with the greatest figures. */
function top(of: (region: RegionInfo) => number): Handle {
  return ({ cluster }, request) => {
    const limit = countOf(request, "limit", LIMIT_DEFAULT);
    if (limit === undefined) return fail(400, "limit must be a whole number");
    const regions = allRegions(cluster)
      .map((region) => ({ region, figure: of(region) }))
      .sort((a, b) => b.figure - a.figure)
      .slice(0, Math.min(limit, LIMIT_MAX));
    return ok({ count: regions.length, regions: regions.map(({ region }) => regionJson(region)) });
  };
}

/** Returns a route that counts regions by a figure, in steps of `bound`. */
function histogram(least: number, of: (region: RegionInfo) => number): Handle {
  return ({ cluster }, request): Answer => {
    const bound = countOf(request, "bound", least);
    if (bound === undefined || bound < least) return fail(400, `bound must be at least ${least}`);
    const counts = new Map<number, number>();
    for (const region of allRegions(cluster)) {
      const step = Math.floor(of(region) / bound);
      counts.set(step, (counts.get(step) ?? 0) + 1);
    }
    const steps = [...counts].sort(([a], [b]) => a - b);
    return ok(
      steps.map(([step, count]) => {
        return { start: step * bound, end: (step + 1) * bound - 1, count };
      }),
    );
  };
}

/** Returns the ranges that no region covers. */
function holes(regions: readonly RegionInfo[]): Json {
  const found: [string, string][] = [];
  const hex = (key: Uint8Array): string => toHex(key).toUpperCase();
  let last = "";
  for (const { meta } of regions) {
    const start = hex(meta.startKey);
    if (start !== last) found.push([last, start]);
    last = hex(meta.endKey);
  }
  if (last !== "" || regions.length === 0) found.push([last, ""]);
  return found;
}

const NO_QUERIES: Handle = () => fail(501, "stores report bytes and keys, not queries or CPU time");

export const REGION_LIST_ROUTES: Routes = bootstrapped({
  "GET regions/writeflow": top(({ stats }) => Number(stats.bytesWritten)),
  "GET regions/readflow": top(({ stats }) => Number(stats.bytesRead)),
  "GET regions/confver": top(({ meta }) => Number(meta.confVer)),
  "GET regions/version": top(({ meta }) => Number(meta.version)),
  "GET regions/size": top(({ stats }) => Number(stats.approximateSizeMiB)),
  "GET regions/keys": top(({ stats }) => Number(stats.approximateKeys)),
  "GET regions/writequery": NO_QUERIES,
  "GET regions/readquery": NO_QUERIES,
  "GET regions/cpu": NO_QUERIES,
  "GET regions/check/hist-size": histogram(SIZE_BOUND, ({ stats }) => Number(stats.approximateSizeMiB)),
  "GET regions/check/hist-keys": histogram(KEYS_BOUND, ({ stats }) => Number(stats.approximateKeys)),
  "GET regions/range-holes": ({ cluster }) => ok(holes(allRegions(cluster))),
  "GET region/id/{}/label/{}": ({ cluster, labels }, { args: [text = "", key = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const region = cluster.basic.getRegion(id);
    if (region === undefined) return noRegion(text);
    return ok(labels.labelsOf(region.meta).find((label) => label.key === key)?.value ?? "");
  },
  "GET region/id/{}/labels": ({ cluster, labels }, { args: [text = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const region = cluster.basic.getRegion(id);
    if (region === undefined) return noRegion(text);
    return ok(labels.labelsOf(region.meta).map(({ key, value }) => ({ key, value })));
  },
});
