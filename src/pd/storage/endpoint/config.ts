/** Configuration changes made while PD ran, permanent and temporary, and the kept settings: JSON, as PD keeps it. */
import { utf8, utf8Decode } from "../../../base/index.js";
import type { Kv, KvChange } from "../kv.js";
import { gcLifeTimeChange, loadGcLifeTime } from "./gc.js";
import { keyPath } from "./key_path.js";
import { decodeValue } from "./value.js";

type JsonObject = Readonly<Record<string, unknown>>;

function loadJson(kv: Kv, key: string): JsonObject {
  const bytes = kv.load(key);
  if (bytes === undefined) return {};
  return decodeValue(key, bytes, (value) => JSON.parse(utf8Decode(value)) as JsonObject);
}

/** Returns the changed keys with their values; empty when nothing was changed. */
export function loadConfigChanges(kv: Kv, clusterId: bigint): JsonObject {
  return {
    ...loadJson(kv, keyPath.config(clusterId)),
    ...loadJson(kv, keyPath.ownConfig(clusterId)),
  };
}

/** Writes one record. It includes what 0.7.0 has kept in a second one, which would otherwise win. */
export function configChanges(clusterId: bigint, changes: JsonObject): KvChange[] {
  return [
    { key: keyPath.config(clusterId), value: utf8(JSON.stringify(changes)) },
    { key: keyPath.ownConfig(clusterId), value: undefined },
  ];
}

/** Returns the keys with a temporary value, with value and end. */
export function loadTemporaryConfig(kv: Kv, clusterId: bigint): JsonObject {
  return loadJson(kv, keyPath.temporaryConfig(clusterId));
}

export function temporaryConfigChange(clusterId: bigint, items: JsonObject): KvChange {
  return { key: keyPath.temporaryConfig(clusterId), value: utf8(JSON.stringify(items)) };
}

const KEPT_DURATIONS = ["gc.life-time", "backup.retention", "backup.gc-hold-time"] as const;
export const KEPT_KEYS = ["gc.enable", ...KEPT_DURATIONS] as const;

/** Durations are in milliseconds. */
export type KeptSettings = Readonly<Record<(typeof KEPT_DURATIONS)[number], number> & { "gc.enable": boolean }>;

/**
 * Returns the settings that are recorded. `gc/life_time` is present while GC is enabled. It wins, because 0.7.0
 * lets it decide. Err KV:Engine:Codec thrown for damaged records.
 */
export function loadKeptSettings(kv: Kv, clusterId: bigint): Partial<KeptSettings> {
  const key = keyPath.keptSettings(clusterId);
  const bytes = kv.load(key);
  const durations = bytes && decodeValue(key, bytes, parseDurations);
  const lifeTimeMs = loadGcLifeTime(kv, clusterId);
  if (lifeTimeMs !== undefined) return { ...durations, "gc.enable": true, "gc.life-time": lifeTimeMs };
  return durations === undefined ? {} : { ...durations, "gc.enable": false };
}

function parseDurations(bytes: Uint8Array): Partial<KeptSettings> {
  const record = JSON.parse(utf8Decode(bytes)) as JsonObject;
  const wrong = KEPT_DURATIONS.find((key) => typeof record[key] !== "number" || record[key] <= 0);
  if (wrong !== undefined) throw new Error(`${wrong} is not a duration`);
  return record;
}

export function keptSettingsChanges(clusterId: bigint, settings: KeptSettings): KvChange[] {
  const durations = Object.fromEntries(KEPT_DURATIONS.map((key) => [key, settings[key]]));
  return [
    { key: keyPath.keptSettings(clusterId), value: utf8(JSON.stringify(durations)) },
    gcLifeTimeChange(clusterId, settings["gc.enable"] ? settings["gc.life-time"] : undefined),
  ];
}
