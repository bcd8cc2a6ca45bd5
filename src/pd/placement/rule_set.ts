/**
 * All placement rules and their groups. PURE: a change gives the next set and what differs, or why it is
 * refused; then nothing changes. Source: pd pkg/schedule/placement/{config,rule_manager}.go.
 */
import { err, ok, type Result } from "../../base/index.js";
import { type Rule, type RuleGroup, ruleKey } from "./rule.js";
import { type RuleRange, ruleOrder, ruleRanges } from "./rule_ranges.js";

/** Rules that PD keeps at most; a change to more is refused. */
const RULES_MAX = 100_000;

export interface RuleSet {
  /** By `ruleKey`. */
  readonly rules: ReadonlyMap<string, Rule>;
  /** By id. Invariant: every rule's group is here; a group without rules only if it has settings. */
  readonly groups: ReadonlyMap<string, RuleGroup>;
  readonly ranges: readonly RuleRange[];
}

/** Changes by key; undefined removes. */
export class RulePatch {
  readonly rules = new Map<string, Rule | undefined>();
  readonly groups = new Map<string, RuleGroup>();

  setRule(rule: Rule): this {
    this.rules.set(ruleKey(rule.groupId, rule.id), rule);
    return this;
  }

  deleteRule({ groupId, id }: { readonly groupId: string; readonly id: string }): this {
    this.rules.set(ruleKey(groupId, id), undefined);
    return this;
  }

  setGroup(group: RuleGroup): this {
    this.groups.set(group.id, group);
    return this;
  }

  /** A group cannot be deleted while it has rules: it loses its settings. */
  resetGroup(id: string): this {
    return this.setGroup({ id, index: 0, override: false });
  }

  /** Removes the groups that match, with their rules. */
  deleteGroups(set: RuleSet, matches: (id: string) => boolean): this {
    for (const rule of set.rules.values()) if (matches(rule.groupId)) this.deleteRule(rule);
    for (const id of set.groups.keys()) if (matches(id)) this.resetGroup(id);
    return this;
  }
}

export function hasSettings({ index, override }: RuleGroup): boolean {
  return index !== 0 || override;
}

/** Returns the set of these rules and groups; an error if some keys would lack a leader or voter. */
export function ruleSet(rules: ReadonlyMap<string, Rule>, settings: Iterable<RuleGroup>): Result<RuleSet, string> {
  const groups = new Map<string, RuleGroup>();
  for (const group of settings) if (hasSettings(group)) groups.set(group.id, group);
  for (const { groupId: id } of rules.values()) if (!groups.has(id)) groups.set(id, { id, index: 0, override: false });
  const ranges = ruleRanges(rules.values(), groups);
  return ranges.ok ? ok({ rules, groups, ranges: ranges.value }) : ranges;
}

/** Returns the set with a patch applied. A changed rule keeps its age and counts its versions. */
export function patched(set: RuleSet, patch: RulePatch, nowSeconds: number): Result<RuleSet, string> {
  const rules = new Map(set.rules);
  for (const [key, rule] of patch.rules) {
    const old = set.rules.get(key);
    if (rule === undefined) rules.delete(key);
    else {
      const version = old === undefined ? 0 : old.version + 1;
      rules.set(key, { ...rule, version, createdAt: old?.createdAt ?? nowSeconds });
    }
  }
  if (rules.size > RULES_MAX) return err(`too many placement rules: ${rules.size}, at most ${RULES_MAX}`);
  return ruleSet(rules, new Map([...set.groups, ...patch.groups]).values());
}

/** A group with all its rules, as SQL nodes read and write the placement of a table. */
export interface GroupBundle {
  readonly group: RuleGroup;
  readonly rules: readonly Rule[];
}

/** Returns the rules in the order in which they apply. */
export function rulesInOrder({ groups, rules }: RuleSet, groupId?: string): readonly Rule[] {
  return [...rules.values()]
    .filter((rule) => groupId === undefined || rule.groupId === groupId)
    .sort(ruleOrder(groups));
}

/** Returns all groups by index and id. */
export function groupsInOrder({ groups }: RuleSet): readonly RuleGroup[] {
  return [...groups.values()].sort((a, b) => a.index - b.index || (a.id < b.id ? -1 : 1));
}

/** Returns all groups with their rules. */
export function bundlesInOrder(set: RuleSet): readonly GroupBundle[] {
  const bundles = new Map<string, { group: RuleGroup; rules: Rule[] }>();
  for (const group of groupsInOrder(set)) bundles.set(group.id, { group, rules: [] });
  for (const rule of rulesInOrder(set)) bundles.get(rule.groupId)?.rules.push(rule);
  return [...bundles.values()];
}
