/**
 * Scheduling's configuration keys under PD's names: parses and checks JSON from the HTTP API or
 * from storage, and shows the values. As in PD, a key may carry its section
 * ("schedule.low-space-ratio") or not.
 */

import { PD_FIELDS } from "../../../base/config/index.js";
import { err, formatDuration, ok, parseDuration, type Result } from "../../../base/index.js";
import type { ScheduleConfig } from "../../schedule/index.js";
import { durationText } from "../http/answers.js";
import type { Json } from "../http/json.js";

export type ConfigSection = "schedule" | "replication" | "gc";
/** Values by full key, as JSON has them. */
export type ConfigChanges = Readonly<Record<string, unknown>>;

interface Key {
  readonly section: ConfigSection;
  readonly field: keyof ScheduleConfig;
  /** Returns undefined for an invalid value. */
  parse(value: unknown): ScheduleConfig[keyof ScheduleConfig] | undefined;
  show(value: ScheduleConfig[keyof ScheduleConfig]): Json;
}

const show = (value: unknown): Json => value as Json;

function number(section: ConfigSection, field: keyof ScheduleConfig, min: number, max: number, isWhole = true): Key {
  const parse = (value: unknown): number | undefined => {
    const given = typeof value === "string" && value !== "" ? Number(value) : value;
    if (typeof given !== "number" || !(given >= min && given <= max)) return undefined;
    return isWhole && !Number.isInteger(given) ? undefined : given;
  };
  return { section, field, parse, show };
}

function flag(field: keyof ScheduleConfig, section: ConfigSection = "schedule"): Key {
  const parse = (value: unknown): boolean | undefined => {
    if (value === true || value === "true") return true;
    return value === false || value === "false" ? false : undefined;
  };
  return { section, field, parse, show };
}

function duration(field: keyof ScheduleConfig, minMs: number): Key {
  const parse = (value: unknown): number | undefined => {
    const ms = typeof value === "string" ? parseDuration(value) : undefined;
    return ms !== undefined && ms >= minMs ? ms : undefined;
  };
  return { section: "schedule", field, parse, show: (ms) => durationText(ms as number) };
}

/** The value that takes a change of gc.life-time back. */
const CONFIGURED = "configured";

/** What BR and Lightning send to lift a limit. */
const INT32_MAX = 2 ** 31 - 1;

/** Keys and values of store labels. */
export const LABEL = /^[A-Za-z0-9]([A-Za-z0-9_./-]*[A-Za-z0-9])?$/;

const KEYS: Readonly<Record<string, Key>> = {
  "max-replicas": number("replication", "maxReplicas", 1, 64),
  "location-labels": {
    section: "replication",
    field: "locationLabels",
    parse: (value) => {
      const list = typeof value === "string" ? value.split(",").filter((label) => label !== "") : value;
      const isList = Array.isArray(list) && list.every((label) => LABEL.test(String(label)));
      return isList ? list.map(String) : undefined;
    },
    show: (labels) => (labels as readonly string[]).join(","),
  },
  "isolation-level": {
    section: "replication",
    field: "isolationLevel",
    parse: (value) => (typeof value === "string" ? value : undefined),
    show,
  },
  "enable-placement-rules": flag("enablePlacementRules", "replication"),
  "strictly-match-label": flag("strictlyMatchLabel", "replication"),
  "avoid-two-voters": flag("avoidTwoVoters", "replication"),
  "leader-schedule-limit": number("schedule", "leaderScheduleLimit", 0, 1e6),
  "region-schedule-limit": number("schedule", "regionScheduleLimit", 0, 1e6),
  "hot-region-schedule-limit": number("schedule", "hotRegionScheduleLimit", 0, 1e6),
  "hot-region-cache-hits-threshold": number("schedule", "hotRegionCacheHitsThreshold", 1, 1000),
  "replica-schedule-limit": number("schedule", "replicaScheduleLimit", 0, 1e6),
  "merge-schedule-limit": number("schedule", "mergeScheduleLimit", 0, 1e6),
  "max-merge-region-size": number("schedule", "maxMergeRegionSizeMiB", 0, 1e6),
  "max-merge-region-keys": number("schedule", "maxMergeRegionKeys", 0, 1e10),
  "split-merge-interval": duration("splitMergeIntervalMs", 0),
  "enable-one-way-merge": flag("enableOneWayMerge"),
  "enable-cross-table-merge": flag("enableCrossTableMerge"),
  "max-store-down-time": duration("maxStoreDownTimeMs", 1000),
  "patrol-region-interval": duration("patrolRegionIntervalMs", 1),
  "low-space-ratio": number("schedule", "lowSpaceRatio", 0, 1, false),
  "tolerant-size-ratio": number("schedule", "tolerantSizeRatio", 0, 1e6, false),
  "enable-joint-consensus": flag("enableJointConsensus"),
  "max-snapshot-count": number("schedule", "maxSnapshotCount", 0, 1e6),
  "max-pending-peer-count": number("schedule", "maxPendingPeerCount", 0, INT32_MAX),
  "enable-remove-down-replica": flag("enableRemoveDownReplica"),
  "enable-replace-offline-replica": flag("enableReplaceOfflineReplica"),
  "enable-make-up-replica": flag("enableMakeUpReplica"),
  "enable-remove-extra-replica": flag("enableRemoveExtraReplica"),
  "enable-location-replacement": flag("enableLocationReplacement"),
  "halt-scheduling": flag("haltScheduling"),
  "enable-tikv-split-region": flag("enableTikvSplitRegion"),
  "gc.life-time": {
    section: "gc",
    field: "gcLifeTimeMs",
    parse: (value) => {
      if (value === CONFIGURED) return 0;
      const parsed = PD_FIELDS["gc.life-time"].parse(typeof value === "string" ? value : "");
      return parsed.ok ? parsed.value : undefined;
    },
    show: (ms) => (ms === 0 ? CONFIGURED : formatDuration(ms as number)),
  },
};

interface Fixed {
  readonly section: ConfigSection;
  readonly value: Json;
  readonly why: string;
}

/** Items of PD that have one value here: shown, and accepted with that value only. */
const FIXED: Readonly<Record<string, Fixed>> = {
  "leader-schedule-policy": { section: "schedule", value: "count", why: "leaders count alike" },
  "region-score-formula-version": { section: "schedule", value: "v2", why: "there is no other" },
  "store-limit-version": { section: "schedule", value: "v1", why: "there is no other" },
  "enable-witness": { section: "schedule", value: false, why: "stores have no witnesses" },
};

/** Items of PD that are refused with any value, and why. */
export const UNSETTABLE = {
  "cluster-version": "cluster-version cannot be set: PD learns the version of each store when it registers",
  "high-space-ratio": "high-space-ratio would have no effect: only low-space-ratio enters the score of a store",
  "key-type": "key-type would have no effect: to keep tables apart, set enable-cross-table-merge to false",
  "max-gap-reset-ts": "max-gap-reset-ts cannot be set: for a longer jump, give admin/reset-ts force-use-larger",
  "min-resolved-ts-persistence-interval":
    "min-resolved-ts-persistence-interval cannot be set: PD shows what stores have last reported",
  "replication-mode": "replication-mode cannot be set: a write always needs the majority of its Region's voters",
} as const;

function unknownItem(given: string): string {
  const known = Object.entries(UNSETTABLE).find(([name]) => given.split(".").includes(name));
  return known?.[1] ?? `config item ${given} not found`;
}

/** Returns why an item cannot be set to a value; undefined if it has that value anyway. */
function fixedProblem(given: string, { value, why }: Fixed, wanted: unknown): string | undefined {
  return String(wanted) === String(value) ? undefined : `${given} stays ${value}: ${why}`;
}

/** Returns a configuration with `changes` applied, or what is wrong with one of them. */
export function changedConfig(config: ScheduleConfig, changes: ConfigChanges): Result<ScheduleConfig, string> {
  const next: Record<string, unknown> = { ...config };
  for (const [given, value] of Object.entries(changes)) {
    const name = given.replace(/^(schedule|replication)\./, "");
    const key = Object.hasOwn(KEYS, name) ? KEYS[name] : undefined;
    const fixed = Object.hasOwn(FIXED, name) ? FIXED[name] : undefined;
    if (fixed !== undefined) {
      const problem = fixedProblem(given, fixed, value);
      if (problem !== undefined) return err(problem);
      continue;
    }
    if (key === undefined) return err(unknownItem(given));
    const parsed = key.parse(value);
    if (parsed === undefined) return err(`${given}: ${JSON.stringify(value)} is not a valid value`);
    next[key.field] = parsed;
  }
  const changed = next as unknown as ScheduleConfig;
  const { isolationLevel, locationLabels } = changed;
  if (isolationLevel !== "" && !locationLabels.includes(isolationLevel)) {
    return err(`isolation-level ${isolationLevel} is not one of the location-labels`);
  }
  return ok(changed);
}

/** Returns the keys of a section, with switches as booleans: so backups store them. */
export function configSection(config: ScheduleConfig, section: ConfigSection): { readonly [key: string]: Json } {
  const shown: Record<string, Json> = {};
  for (const [name, key] of Object.entries(KEYS)) {
    const value = key.show(config[key.field]);
    if (key.section === section && value !== CONFIGURED) shown[name.replace("gc.", "")] = value;
  }
  for (const [name, fixed] of Object.entries(FIXED)) {
    if (fixed.section === section) shown[name] = fixed.value;
  }
  return shown;
}

/** Returns a section as PD's routes show it. Its switches are tagged `,string`, so Go reads no booleans. */
export function quotedSection(config: ScheduleConfig, section: ConfigSection): { readonly [key: string]: Json } {
  const items = Object.entries(configSection(config, section));
  return Object.fromEntries(items.map(([name, value]) => [name, typeof value === "boolean" ? `${value}` : value]));
}
