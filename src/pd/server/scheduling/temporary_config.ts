/**
 * Settings that apply for a limited time, after which the permanent ones return. BR and Lightning
 * use them during a restore, so that nothing stays changed when they die. PURE. PD's list says
 * which settings may be temporary, without limits of single stores. Source: pd
 * server/config/persist_options.go.
 */
import { err, ok, type Result } from "../../../base/index.js";
import type { ScheduleConfig } from "../../schedule/index.js";
import { type ConfigChanges, changedConfig } from "./config.js";

const SETTINGS: ReadonlySet<string> = new Set([
  "schedule.max-snapshot-count",
  "schedule.max-pending-peer-count",
  "schedule.leader-schedule-limit",
  "schedule.region-schedule-limit",
  "schedule.replica-schedule-limit",
  "schedule.hot-region-schedule-limit",
  "schedule.merge-schedule-limit",
  "schedule.max-merge-region-size",
  "schedule.max-merge-region-keys",
  "schedule.enable-location-replacement",
  "schedule.enable-tikv-split-region",
]);
const STORE_LIMITS: Readonly<Record<string, keyof ScheduleConfig>> = {
  "default-add-peer": "storeLimitAddPerMinute",
  "default-remove-peer": "storeLimitRemovePerMinute",
};
/**
 * Settings of features that this PD lacks: accepted without effect, because clients set them all.
 */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set(["schedule.scheduler-max-waiting-operator"]);

/** PERSISTED as JSON, by full key. */
export interface TemporaryItem {
  readonly value: unknown;
  /** Wall-clock milliseconds. */
  readonly expires_at: number;
  /** Bounds the time left after a restart, whatever the wall clock did meanwhile. */
  readonly ttl_ms: number;
}

interface Item extends TemporaryItem {
  /** Monotonic milliseconds. */
  readonly untilMs: number;
}

/** A temporary value that is in effect. */
export interface TemporaryValue {
  /** With its section. */
  readonly key: string;
  readonly value: string;
  readonly leftMs: number;
}

/** Both clocks at one moment. */
export interface ClockReading {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** Returns `config` with one temporary value applied, or why it cannot be. */
function withValue(config: ScheduleConfig, key: string, value: unknown): Result<ScheduleConfig, string> {
  if (WITHOUT_EFFECT.has(key)) return ok(config);
  if (SETTINGS.has(key)) return changedConfig(config, { [key]: value });
  const wrong = err(`${key}: ${JSON.stringify(value)} is not a valid value`);
  const limit = Object.hasOwn(STORE_LIMITS, key) ? STORE_LIMITS[key] : undefined;
  if (limit === undefined) return err(`unsupported ttl config ${key}`);
  const perMinute = value === "" ? Number.NaN : Number(value);
  return perMinute > 0 ? ok({ ...config, [limit]: perMinute }) : wrong;
}

export class TemporaryConfig {
  private readonly items = new Map<string, Item>();

  /** Restores the saved items that have not expired. */
  constructor(saved: Readonly<Record<string, TemporaryItem>>, now: ClockReading) {
    for (const [key, item] of Object.entries(saved)) {
      const leftMs = Math.min(item.ttl_ms, item.expires_at - now.wallMs);
      if (leftMs > 0) this.items.set(key, { ...item, untilMs: now.monotonicMs + leftMs });
    }
  }

  /** The keys that have a temporary value. */
  get keys(): readonly string[] {
    return [...this.items.keys()];
  }

  /** Returns the values, and how long each lasts from the monotonic time `nowMs`. */
  values(nowMs: number): readonly TemporaryValue[] {
    return [...this.items].map(([key, { untilMs, value }]) => {
      return { key, value: String(value), leftMs: Math.max(0, Math.ceil(untilMs - nowMs)) };
    });
  }

  /** Returns whether a key, with or without its section, has a temporary value. */
  has(key: string): boolean {
    return this.items.has(key) || this.items.has(`schedule.${key}`);
  }

  /** Sets all of `changes` for `ttlMs` (0 ends them), or none and returns what is wrong. */
  set(config: ScheduleConfig, changes: ConfigChanges, ttlMs: number, now: ClockReading): string | undefined {
    for (const [key, value] of Object.entries(changes)) {
      const checked = withValue(config, key, value);
      if (!checked.ok) return checked.error;
    }
    const times = { expires_at: now.wallMs + ttlMs, untilMs: now.monotonicMs + ttlMs };
    for (const [key, value] of Object.entries(changes)) {
      if (ttlMs === 0) this.items.delete(key);
      else this.items.set(key, { value, ttl_ms: ttlMs, ...times });
    }
    return undefined;
  }

  /** Removes expired items; returns their keys. */
  expire(nowMs: number): readonly string[] {
    const expired = [...this.items].filter(([, { untilMs }]) => untilMs <= nowMs);
    for (const [key] of expired) this.items.delete(key);
    return expired.map(([key]) => key);
  }

  /** Returns `config`, the permanent configuration, with the temporary values on top. */
  over(config: ScheduleConfig): ScheduleConfig {
    let current = config;
    for (const [key, { value }] of this.items) {
      const next = withValue(current, key, value);
      if (next.ok) current = next.value;
    }
    return current;
  }

  /** Returns the items to save. */
  saved(): Readonly<Record<string, TemporaryItem>> {
    const plain = [...this.items].map(([key, { expires_at, ttl_ms, value }]) => {
      return [key, { value, expires_at, ttl_ms }] as const;
    });
    return Object.fromEntries(plain);
  }
}
