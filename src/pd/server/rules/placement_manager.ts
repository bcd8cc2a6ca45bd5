/**
 * Keeps the placement rules: applies the rules of ../../placement to requests and saves the result. The
 * default rule always shows `replication.*`, which decides wherever no other rule applies.
 */
import { type Clock, EMPTY_BYTES, err, ok, type Result, TikvError } from "../../../base/index.js";
import {
  DEFAULT_RULE,
  groupFromJson,
  groupJson,
  hasSettings,
  invalidRuleText,
  matchesStore,
  patched,
  type Rule,
  type RulePatch,
  type RuleSet,
  ruleFromJson,
  ruleJson,
  ruleKey,
  ruleSet,
} from "../../placement/index.js";
import type { ScheduleConfig } from "../../schedule/index.js";
import { type Kv, type KvChange, keyPath, loadRecords, recordChange } from "../../storage/index.js";
import type { RaftCluster } from "../cluster.js";
import type { KvWriter } from "../kv_writer.js";

export interface RuleDeps {
  readonly kv: Kv;
  readonly kvWriter: KvWriter;
  readonly clock: Clock;
}

const DEFAULT_KEY = ruleKey(DEFAULT_RULE.groupId, DEFAULT_RULE.id);

/** Returns the value; a stored record that the rules refuse is damage. */
export function storedValue<T>(read: Result<T, string>): T {
  if (read.ok) return read.value;
  throw new TikvError("KV:Engine:Codec", `PD's data is damaged: ${read.error}`);
}

function newDefaultRule(nowSeconds: number): Rule {
  const keys = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES };
  const rest = { index: 0, override: false, isWitness: false, constraints: [], version: 0 };
  const place = { count: 1, locationLabels: [], isolationLevel: "" };
  return { ...DEFAULT_RULE, ...keys, ...rest, ...place, role: "voter", createdAt: nowSeconds };
}

export class PlacementManager {
  private set: RuleSet;
  /** The configuration that the default rule in `set` shows. */
  private shown: ScheduleConfig | undefined;

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(
    private readonly cluster: RaftCluster,
    private readonly deps: RuleDeps,
  ) {
    const { kv } = deps;
    const rules = new Map<string, Rule>();
    loadRecords(kv, keyPath.rulePrefix(cluster.id), (key, record) => {
      rules.set(key, storedValue(ruleFromJson(record)));
    });
    const groups = loadRecords(kv, keyPath.ruleGroupPrefix(cluster.id), (_id, record) =>
      storedValue(groupFromJson(record)),
    );
    if (rules.size === 0) rules.set(DEFAULT_KEY, newDefaultRule(this.nowSeconds));
    this.set = storedValue(ruleSet(rules, groups));
  }

  /** All rules, as they are now. */
  get rules(): RuleSet {
    const { config } = this.cluster;
    if (config === this.shown) return this.set;
    this.shown = config;
    const rule = this.set.rules.get(DEFAULT_KEY);
    if (rule === undefined) return this.set;
    const { isolationLevel, locationLabels, maxReplicas: count } = config;
    const next = { ...rule, count, isolationLevel, locationLabels };
    const rules = new Map(this.set.rules).set(DEFAULT_KEY, next);
    const set = ruleSet(rules, this.set.groups.values());
    if (set.ok) this.set = set.value;
    return this.set;
  }

  /**
   * Applies all changes or none, and resolves when they are on disk. The count of a new default rule
   * becomes `replication.max-replicas`.
   */
  async change(patch: RulePatch): Promise<Result<undefined, string>> {
    const wrong = this.unmatched(patch) ?? errorOf(patched(this.rules, patch, this.nowSeconds));
    if (wrong !== undefined) return err(wrong);
    const count = patch.rules.get(DEFAULT_KEY)?.count;
    if (count !== undefined && count !== this.cluster.config.maxReplicas) {
      const refused = await this.cluster.changeConfig({ "max-replicas": count });
      if (refused !== undefined) return err(refused);
    }
    // Once more: another change may have come in between.
    const next = patched(this.rules, patch, this.nowSeconds);
    if (!next.ok) return next;
    this.set = next.value;
    this.shown = undefined;
    await this.deps.kvWriter.save(this.changesOf(patch));
    return ok(undefined);
  }

  private get nowSeconds(): number {
    return Math.floor(this.deps.clock.nowMs() / 1000);
  }

  /** A rule that no store can satisfy is a mistake, as soon as there are stores. */
  private unmatched(patch: RulePatch): string | undefined {
    const stores = this.cluster.basic.getStores();
    if (stores.length === 0) return undefined;
    for (const rule of patch.rules.values()) {
      if (rule === undefined || stores.some(({ meta }) => matchesStore(rule, meta.labels))) continue;
      const what = `rule '${rule.id}' from rule group '${rule.groupId}' can not match any store`;
      return invalidRuleText(what);
    }
    return undefined;
  }

  private changesOf(patch: RulePatch): KvChange[] {
    const { groups, rules } = this.rules;
    const { id } = this.cluster;
    // The default rule is saved with the first change: a directory without rules has only that one.
    const keys = new Set(patch.rules.keys()).add(DEFAULT_KEY);
    const changes = [...keys].map((key) => {
      const rule = rules.get(key);
      return recordChange(keyPath.rulePrefix(id), key, rule && ruleJson(rule));
    });
    for (const groupId of patch.groups.keys()) {
      const group = groups.get(groupId);
      const record = group !== undefined && hasSettings(group) ? groupJson(group) : undefined;
      changes.push(recordChange(keyPath.ruleGroupPrefix(id), groupId, record));
    }
    return changes;
  }
}

function errorOf(result: Result<unknown, string>): string | undefined {
  return result.ok ? undefined : result.error;
}
