/**
 * The settings whose defaults would delete what an earlier start was told to keep. The leading PD records them, and
 * one that is not given has the recorded value. So a script without a configuration leaves a service's history alone.
 */
import { PD_FIELDS, type PdConfig } from "../../../base/config/index.js";
import { EMPTY_BYTES, equalBytes, type Logger, rethrowAssertion } from "../../../base/index.js";
import { KEPT_KEYS, type KeptSettings, type Kv, keptSettingsChanges, loadKeptSettings } from "../../storage/index.js";
import type { KvWriter } from "../kv_writer.js";

export interface KeptOptions {
  readonly configured: Pick<PdConfig, keyof KeptSettings>;
  /** The keys that the user has set. */
  readonly given: ReadonlySet<string>;
  /** A tool does not know the settings of the directory's program. It records nothing, and assumes no life time. */
  readonly isTool: boolean;
}

/** Returns the settings in effect, and records them if they have changed. Err KV:Engine:Codec thrown for damage. */
export function keepSettings(
  clusterId: bigint,
  { configured, given, isTool }: KeptOptions,
  { kv, kvWriter, logger }: { readonly kv: Kv; readonly kvWriter: KvWriter; readonly logger: Logger },
): KeptSettings {
  const recorded = loadKeptSettings(kv, clusterId);
  const choose = <K extends keyof KeptSettings>(key: K): KeptSettings[K] =>
    (given.has(key) ? undefined : recorded[key]) ?? configured[key];
  const settings: KeptSettings = {
    "gc.enable": choose("gc.enable") && (!isTool || recorded["gc.life-time"] !== undefined),
    "gc.life-time": choose("gc.life-time"),
    "backup.retention": choose("backup.retention"),
    "backup.gc-hold-time": choose("backup.gc-hold-time"),
  };
  if (isTool) return settings;
  for (const key of KEPT_KEYS.filter((it) => settings[it] !== configured[it])) {
    const value = PD_FIELDS[key].format(settings[key] as never);
    logger.info("a setting that is not given keeps its recorded value", { setting: key, value });
  }
  const changes = keptSettingsChanges(clusterId, settings);
  const isNew = changes.some(({ key, value }) => !equalBytes(kv.load(key) ?? EMPTY_BYTES, value ?? EMPTY_BYTES));
  // `kvWriter` reports a failed write as fatal, and every move of a safe point waits for it.
  if (isNew) kvWriter.save(changes).catch(rethrowAssertion);
  return settings;
}
