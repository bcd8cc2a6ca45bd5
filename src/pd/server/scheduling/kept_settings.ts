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

interface KeeperDeps {
  readonly kv: Kv;
  readonly kvWriter: KvWriter;
  readonly logger: Logger;
}

function settingsOf(choose: <K extends keyof KeptSettings>(key: K) => KeptSettings[K]): KeptSettings {
  return Object.fromEntries(KEPT_KEYS.map((key) => [key, choose(key)])) as KeptSettings;
}

export class SettingsKeeper {
  /** What backups carry. */
  recorded: Partial<KeptSettings>;

  /** Records the settings in effect if they have changed. Err KV:Engine:Codec thrown for damage. */
  constructor(
    private readonly clusterId: bigint,
    private readonly options: KeptOptions,
    private readonly deps: KeeperDeps,
  ) {
    const { kv, logger } = deps;
    this.recorded = loadKeptSettings(kv, clusterId);
    if (options.isTool) return;
    const settings = this.inEffect;
    for (const key of KEPT_KEYS.filter((it) => settings[it] !== options.configured[it])) {
      const value = PD_FIELDS[key].format(settings[key] as never);
      logger.info("a setting that is not given keeps its recorded value", { setting: key, value });
    }
    this.recorded = settings;
    const changes = keptSettingsChanges(clusterId, settings);
    const isNew = changes.some(({ key, value }) => !equalBytes(kv.load(key) ?? EMPTY_BYTES, value ?? EMPTY_BYTES));
    // `kvWriter` reports a failed write as fatal, and every move of a safe point waits for it.
    if (isNew) deps.kvWriter.save(changes).catch(rethrowAssertion);
  }

  get inEffect(): KeptSettings {
    const { configured, given, isTool } = this.options;
    const settings = settingsOf((key) => (given.has(key) ? undefined : this.recorded[key]) ?? configured[key]);
    return isTool && this.recorded["gc.life-time"] === undefined ? { ...settings, "gc.enable": false } : settings;
  }

  /**
   * Takes the settings of a backup, except those that this cluster has chosen itself. A cluster that has run may have a
   * history of its own, so it takes none that would shorten that history. Resolves when that is on disk.
   */
  restore(saved: Partial<KeptSettings>): Promise<void> {
    const { given, isTool } = this.options;
    const settings = settingsOf((key) => {
      const usual = PD_FIELDS[key].defaultValue as KeptSettings[typeof key];
      const own: KeptSettings[typeof key] | undefined = this.recorded[key];
      const wanted: KeptSettings[typeof key] = saved[key] ?? usual;
      if (own === undefined) return wanted;
      const keepsMore = key === "gc.enable" ? !wanted : Number(wanted) > Number(own);
      return keepsMore && own === usual && (isTool || !given.has(key)) ? wanted : own;
    });
    this.recorded = settings;
    return this.deps.kvWriter.save(keptSettingsChanges(this.clusterId, settings));
  }
}
