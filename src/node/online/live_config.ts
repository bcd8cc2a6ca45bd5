/**
 * The configuration of a running store: what it was started with, and on top what POST /config has changed.
 * Source of the behaviour: tikv src/config/mod.rs ConfigController.
 */

import type { TikvConfig } from "../../base/config/index.js";
import {
  assert,
  errorMessage,
  isJsonObject,
  type JsonObject,
  type Logger,
  rethrowAssertion,
} from "../../base/index.js";
import { Serial } from "../../base/timers/index.js";
import type { OnlineKey } from "../../store/status/index.js";
import { type Changes, type Configured, changedValues, merged, ONLINE_FIELDS, parseChanges } from "./changes.js";
import { loadChanges, saveChanges } from "./saved.js";

/** Problems that one refusal names. */
const PROBLEMS_SHOWN = 16;

function refusal(problems: readonly string[]): string {
  return `nothing was changed: ${problems.slice(0, PROBLEMS_SHOWN).join("; ")}`;
}

/** Copies the numbers, texts and booleans that differ. Nested objects stay the same objects. */
function overwrite(target: Record<string, unknown>, source: JsonObject): void {
  for (const [name, value] of Object.entries(source)) {
    const old = target[name];
    if (isJsonObject(old) && isJsonObject(value)) overwrite(old, value);
    else if (old !== value) target[name] = value;
  }
}

export class LiveConfig {
  private values_: TikvConfig;
  /** Invariant: `changes` and `saved` are each valid on top of the configured values. */
  private changes: Changes;
  private readonly watchers: ((before: TikvConfig) => void)[] = [];
  /** Requests run one after the other. The connections of the status port bound how many wait. */
  private readonly serial = new Serial();
  private isClosed = false;

  private constructor(
    private readonly configured: Configured,
    private readonly dataDir: string,
    private saved: Changes,
    private readonly logger: Logger,
  ) {
    const values = changedValues(configured, saved);
    assert(values.ok, "only changes that are valid together are loaded");
    this.values_ = values.value;
    this.changes = saved;
  }

  /** Applies the changes that `dataDir` holds; "" is a store in memory. The caller has locked the directory. */
  static async open(configured: Configured, dataDir: string, logger: Logger, isReadOnly = false): Promise<LiveConfig> {
    const saved = dataDir === "" ? new Map() : await loadChanges(dataDir, configured, logger, isReadOnly);
    if (saved.size > 0) logger.info("saved config changes apply", { keys: [...saved.keys()].join() });
    return new LiveConfig(configured, isReadOnly ? "" : dataDir, saved, logger);
  }

  get values(): TikvConfig {
    return this.values_;
  }

  /** Returns the options that `map` makes of the configuration, and keeps that object up to date. */
  follow<T extends object>(map: (config: TikvConfig) => T): T {
    const options = map(this.values_);
    this.watch(() => overwrite(options as Record<string, unknown>, map(this.values_) as JsonObject));
    return options;
  }

  /** Calls `changed` after each change, in the order of these calls, and all in one synchronous step. */
  watch(changed: (before: TikvConfig) => void): void {
    this.watchers.push(changed);
  }

  /** Returns the keys that can change. */
  onlineKeys(): OnlineKey[] {
    const values: Readonly<Record<string, unknown>> = this.values_;
    return [...ONLINE_FIELDS].map(([key, field]) => {
      const isSaved = this.changes.get(key) === this.saved.get(key);
      const lasting = this.changes.has(key) ? "changed" : "configured";
      return { key, value: field.toJson(values[key]), source: isSaved ? lasting : "until restart" };
    });
  }

  /**
   * Applies all of a request, or nothing and returns why. With `persist` the change is on disk before it
   * takes effect.
   */
  change(request: JsonObject, persist: boolean): Promise<string | undefined> {
    return this.serial.run(() => this.apply(request, persist && this.dataDir !== ""));
  }

  /** Resolves when nothing more will be written into the directory. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.serial.settled();
  }

  private async apply(request: JsonObject, persist: boolean): Promise<string | undefined> {
    if (this.isClosed) return refusal(["the store is stopping"]);
    const asked = parseChanges(request);
    if (!asked.ok) return refusal(asked.error);
    if (asked.value.size === 0) return undefined;
    const changes = merged(this.changes, asked.value);
    const values = changedValues(this.configured, changes);
    if (!values.ok) return refusal(values.error);
    const unsaved = persist ? await this.save(merged(this.saved, asked.value)) : undefined;
    if (unsaved !== undefined) return unsaved;
    const before = this.values_;
    this.changes = changes;
    this.values_ = values.value;
    for (const changed of this.watchers) changed(before);
    this.logger.info("config is changed", { change: JSON.stringify(request), persist });
    return undefined;
  }

  private async save(saved: Changes): Promise<string | undefined> {
    const afterRestart = changedValues(this.configured, saved);
    if (!afterRestart.ok) {
      const why = "after a restart it would lack a change made with persist=false, so send that change again with it";
      return refusal([why, ...afterRestart.error]);
    }
    try {
      await saveChanges(this.dataDir, this.configured, saved);
    } catch (error) {
      rethrowAssertion(error);
      return refusal([`it cannot be saved (${errorMessage(error)}); with persist=false it applies until a restart`]);
    }
    this.saved = saved;
    return undefined;
  }
}
