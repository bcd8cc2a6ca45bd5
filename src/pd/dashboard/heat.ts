/**
 * The heat map. PD knows the load of whole Regions; where these are few, their rows are divided by the
 * keys that the stores have sampled. Keys are hex here, which sorts as they do. PURE.
 */
import { lowerBound, toHex } from "../../base/index.js";
import { decodeArrayKey, wireKeyOf } from "../../format/codec/index.js";
import type { FlowKind, HeatMap } from "../index.js";
import { rowPrinter, sampleName, userKeyOf, withKeyNames } from "./key_names.js";
import type { HeatJson, KeyLoadJson, KeySample } from "./web/types.js";

/** A map with so many Regions is not divided, and a divided one has about as many rows. */
export const DIVIDED_ROWS = 32;
/** Fewer samples show chance rather than load. */
const SAMPLES_MIN = 8;
/** The present column may have just begun; a rate over a shorter time would be a spike. */
const COLUMN_MS_MIN = 5000;
const SAMPLED_MS = 3_600_000;
/** A key is hot with this share of the load, unless chance could explain its samples. */
const HOT_SHARE = 0.01;
const HOT_SAMPLES_MIN = 4;
/** So many hot keys of the hour have rows of their own. */
const HOT_ROWS_MAX = 3;
/** The list has so many hot keys of so long a time. */
const HOT_KEYS_MAX = 10;
export const HOT_MS = 300_000;

/** A store of 0.8.0 cuts a sampled key after so many bytes, and sends no digest. */
const OLD_SAMPLE_BYTES = 64;
/** The first cluster version whose stores send digests. */
const DIGESTS_CLUSTER_VERSION = 3;
/** Stands for the digest of a cut key that has none. No CRC-32 is negative. */
const UNKNOWN_DIGEST = -1;

type Loads = readonly (KeyLoadJson | undefined)[];

/** Returns whether only the version of its store tells if a sample is a whole key. */
export function mayBeCut([, key, , , , digest]: KeySample): boolean {
  return digest === undefined && key.length === 2 * OLD_SAMPLE_BYTES;
}

/** Returns the report of a store with a digest on each sample that the store may have cut. */
export function withCutsMarked(load: KeyLoadJson, clusterVersion: number): KeyLoadJson {
  if (clusterVersion >= DIGESTS_CLUSTER_VERSION) return load;
  const samples = load.samples.map((sample): KeySample => {
    const [ageMs, key, keys, bytes, isRange = false] = sample;
    return mayBeCut(sample) ? [ageMs, key, keys, bytes, isRange, UNKNOWN_DIGEST] : sample;
  });
  return { ...load, samples };
}

function samplesOf(loads: Loads, lastMs: number): KeySample[] {
  return loads.flatMap((load) => load?.samples ?? []).filter(([ageMs]) => ageMs < lastMs);
}

function amountOf([, , keys, bytes]: KeySample, kind: FlowKind): number {
  return kind.endsWith("Bytes") ? bytes : keys;
}

/**
 * Returns the hot keys, the hottest first. A range says nothing about the key at which it begins, and cut samples
 * without a digest may all be different keys.
 */
function hotKeys(
  samples: readonly KeySample[],
  kind: FlowKind,
): { sample: KeySample; amount: number; share: number }[] {
  const ofKeys = samples.filter(([, , , , isRange]) => !isRange);
  const sumOf = (some: readonly KeySample[]): number => some.reduce((sum, each) => sum + amountOf(each, kind), 0);
  const total = sumOf(ofKeys);
  const identified = ofKeys.filter(([, , , , , digest]) => digest !== UNKNOWN_DIGEST);
  return [...Map.groupBy(identified, ([, key, , , , digest]) => `${key} ${digest}`).values()]
    .filter((drawn) => drawn.length >= HOT_SAMPLES_MIN)
    .map((drawn) => ({ sample: drawn[0] as KeySample, amount: sumOf(drawn), share: sumOf(drawn) / total }))
    .filter(({ share }) => share >= HOT_SHARE)
    .sort((a, b) => b.amount - a.amount);
}

/** Returns the hottest keys of the last minutes, if a store can tell them. `loads` is as in `dividedHeat`. */
export function hottestOf(kind: FlowKind, loads: Loads): Pick<HeatJson, "hottest" | "lacksStores"> {
  const counted = loads.filter((load) => load !== undefined);
  if (counted.length === 0) return {};
  const hot = hotKeys(samplesOf(counted, HOT_MS), kind).slice(0, HOT_KEYS_MAX);
  const hottest = hot.map(({ sample, ...load }) => ({ name: sampleName(sample), ...load }));
  return { hottest, ...(counted.length < loads.length && { lacksStores: true }) };
}

const rounded = (value: number): number => Number(value.toPrecision(4));

/** Returns the map with a row for each Region, or for neighbours that are quiet together. */
export function regionHeat({ columns, keys }: HeatMap): HeatJson {
  const shown = columns.map(({ values, ...times }) => ({ ...times, values: values.map(rounded) }));
  const starts = keys.map((key) => toHex(wireKeyOf(key)));
  return withKeyNames({ keys: starts, columns: shown }, starts);
}

/** Returns what all of some sorted keys begin with. */
function commonPrefix(keys: readonly string[]): string {
  const [first = "", last = ""] = [keys[0], keys.at(-1)];
  let length = 0;
  while (length < first.length && first[length] === last[length]) length++;
  return first.slice(0, length - (length % 2));
}

/** Divides sorted keys by the first byte in which they differ, into at most `most` parts. */
function branchesOf(keys: readonly string[], most: number): string[][] {
  const length = commonPrefix(keys).length + 2;
  const starts = keys.flatMap((key, at) => (key.slice(0, length) === keys[at - 1]?.slice(0, length) ? [] : [at]));
  const step = Math.ceil(starts.length / most);
  const kept = starts.filter((_, at) => at % step === 0);
  return kept.map((start, at) => keys.slice(start, kept[at + 1]));
}

/** Returns at least `length` digits of a key. An array is cut after a part: half a number reads as another one. */
function cutKey(key: string, length: number): string {
  if (decodeArrayKey(userKeyOf(key)) === undefined) return key.slice(0, length);
  let end = length;
  while (decodeArrayKey(userKeyOf(key.slice(0, end))) === undefined) end += 2;
  return key.slice(0, end);
}

/**
 * Returns where at most `most` rows begin. Keys are divided where they
 * branch, level by level, so "order/…" and "user/…" get rows of their own whatever their load is. Rows
 * with equal shares of the samples would all have the same color.
 */
export function boundariesOf(sampled: readonly string[], most: number): string[] {
  let groups = [[...new Set(sampled)].sort()];
  for (let before = 0; groups.length > before;) {
    before = groups.length;
    let room = most - groups.length;
    let waiting = groups.filter((group) => group.length > 1).length;
    groups = groups.flatMap((group) => {
      if (group.length < 2) return [group];
      const parts = branchesOf(group, 1 + Math.ceil(room / waiting--));
      room -= parts.length - 1;
      return parts;
    });
  }
  return groups.map((group, at) => {
    const prefix = commonPrefix(group);
    // Branches that were kept together have a prefix in common with their neighbours.
    const below = groups[at - 1]?.at(-1) ?? "";
    const first = group[0] as string;
    let length = prefix.length;
    while (length < first.length && first.slice(0, length) <= below) length += 2;
    return cutKey(first, length);
  });
}

/** As `boundariesOf`, with a row for each of the hottest keys, which is then the label of its load. */
function rowStarts(samples: readonly KeySample[], kind: FlowKind, most: number): string[] {
  const sampled = [...new Set(samples.map(([, key]) => key))].sort();
  const hot = hotKeys(samples, kind).slice(0, Math.min(HOT_ROWS_MAX, Math.floor((most - 1) / 2)));
  const own = hot.flatMap(({ sample: [, key] }) => sampled.slice(sampled.indexOf(key)).slice(0, 2));
  // A branch that begins with one of these keys would be left with an empty row.
  const isTaken = (start: string): boolean => own.includes(sampled.find((key) => key >= start) as string);
  return [...own, ...boundariesOf(sampled, most - own.length).filter((start) => !isTaken(start))];
}

function rowOf(starts: readonly string[], key: string): number {
  return Math.max(0, lowerBound(starts, (start) => start <= key) - 1);
}

/**
 * Returns the last hour of `heat` with its Regions divided; `heat` itself if the samples are too few.
 * `loads` has the answer of each store, or undefined where it gave none.
 */
export function dividedHeat(heat: HeatJson, kind: FlowKind, loads: Loads): HeatJson {
  const nowMs = heat.columns.at(-1)?.endMs ?? 0;
  const samples = samplesOf(loads, SAMPLED_MS);
  if (samples.length < SAMPLES_MIN) return heat;
  const regions = [...heat.keys].sort();
  const added = rowStarts(samples, kind, DIVIDED_ROWS - regions.length);
  const keys = [...new Set([...regions, ...added])].sort();
  const owners = keys.map((key) => heat.keys.indexOf(regions[rowOf(regions, key)] as string));
  const columns = heat.columns.filter(({ endMs }) => endMs > nowMs - SAMPLED_MS);
  const sums = columns.map(() => keys.map(() => 0));
  for (const sample of samples) {
    const [ageMs, key] = sample;
    const sum = sums[lowerBound(columns, ({ endMs }) => endMs < nowMs - ageMs)] as number[];
    const row = rowOf(keys, key);
    sum[row] = (sum[row] as number) + amountOf(sample, kind);
  }
  const sampledFromMs = nowMs - Math.min(...loads.map((load) => load?.uptime_ms ?? 0));
  const divided = columns.map(({ endMs, startMs, values }, at) => {
    const sum = sums[at] as number[];
    const seconds = Math.max(COLUMN_MS_MIN, endMs - startMs) / 1000;
    const rates = owners.map((owner, row) => {
      const siblings = sum.filter((_, other) => owners[other] === owner);
      if (startMs >= sampledFromMs || siblings.some((each) => each > 0)) {
        return (sum[row] as number) / seconds;
      }
      // The samples of that time went with a store; PD still knows the load of the whole Region.
      return (values[owner] ?? 0) / siblings.length;
    });
    return { startMs, endMs, values: rates.map(rounded) };
  });
  return withKeyNames({ keys, columns: divided, isSampled: true }, keys, rowPrinter(samples));
}
