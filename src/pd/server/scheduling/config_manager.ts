/**
 * The configuration of scheduling, in layers: the configured values, permanent changes made while
 * PD ran, and temporary changes on top. Methods change memory; the caller saves what they return.
 */
import { type Clock, err, type Logger, ok, type Result } from "../../../base/index.js";
import type { ScheduleConfig } from "../../schedule/index.js";
import {
  configChanges,
  type Kv,
  type KvChange,
  loadConfigChanges,
  loadTemporaryConfig,
  temporaryConfigChange,
} from "../../storage/index.js";
import { type ConfigChanges, changedConfig } from "./config.js";
import { type ClockReading, TemporaryConfig, type TemporaryItem, type TemporaryValue } from "./temporary_config.js";

export class ConfigManager {
  private permanent: ScheduleConfig;
  private changes: ConfigChanges;
  private readonly temporary: TemporaryConfig;

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    kv: Kv,
    private readonly clusterId: bigint,
    configured: ScheduleConfig,
    private readonly deps: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.changes = loadConfigChanges(kv, clusterId);
    const config = changedConfig(configured, this.changes);
    if (!config.ok) deps.logger.error("config changes are not applied", { reason: config.error });
    this.permanent = config.ok ? config.value : configured;
    const saved = loadTemporaryConfig(kv, clusterId) as Readonly<Record<string, TemporaryItem>>;
    this.temporary = new TemporaryConfig(saved, this.now());
  }

  /** Computes the configuration in effect; call it after a change. */
  current(): ScheduleConfig {
    return this.temporary.over(this.permanent);
  }

  /** Returns the configuration without temporary changes, and the keys that have one. */
  layers(): { readonly permanent: ScheduleConfig; readonly temporary: readonly string[] } {
    return { permanent: this.permanent, temporary: this.temporary.keys };
  }

  temporaryValues(): readonly TemporaryValue[] {
    return this.temporary.values(this.deps.clock.monotonicMs());
  }

  /** Applies all changes permanently, or none and returns what is wrong. */
  change(changes: ConfigChanges): Result<KvChange[], string> {
    // As in PD: a permanent change must take effect at once, and a temporary value would hide it.
    const held = Object.keys(changes).find((key) => this.temporary.has(key));
    if (held !== undefined) return err(`need to clean up TTL first for ${held}`);
    const next = changedConfig(this.permanent, changes);
    if (!next.ok) return next;
    this.permanent = next.value;
    // A key has two spellings, and at the next start the later entry wins.
    const earlier = Object.entries(this.changes).filter(([key]) => !Object.hasOwn(changes, key));
    this.changes = { ...Object.fromEntries(earlier), ...changes };
    return ok(configChanges(this.clusterId, this.changes));
  }

  /** Applies all changes for `ttlMs` (0 ends them), or none and returns what is wrong. */
  changeFor(changes: ConfigChanges, ttlMs: number): Result<KvChange, string> {
    const wrong = this.temporary.set(this.permanent, changes, ttlMs, this.now());
    return wrong === undefined ? ok(this.temporaryChange()) : err(wrong);
  }

  get hasTemporary(): boolean {
    return this.temporary.keys.length > 0;
  }

  /** Ends temporary changes whose time is over; returns what to save, if there were any. */
  expire(): KvChange | undefined {
    const keys = this.temporary.expire(this.deps.clock.monotonicMs());
    if (keys.length === 0) return undefined;
    this.deps.logger.info("temporary config has ended", { keys: keys.join(",") });
    return this.temporaryChange();
  }

  private temporaryChange(): KvChange {
    return temporaryConfigChange(this.clusterId, this.temporary.saved());
  }

  private now(): ClockReading {
    const { clock } = this.deps;
    return { wallMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
  }
}
