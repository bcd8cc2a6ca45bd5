/**
 * Which rules apply to which keys: cuts the key space at the borders of all rules and selects, for each
 * part, the rules that count. PURE. Source: pd pkg/schedule/placement/{rule,rule_list}.go.
 */
import { EMPTY_BYTES, err, ok, type Result, toHex } from "../../base/index.js";
import type { Rule, RuleGroup } from "./rule.js";
import { segmentAt, segmentsOf } from "./segments.js";

/** The rules from `startKey` to the start of the next range. */
export interface RuleRange {
  readonly startKey: Uint8Array;
  /** All that cover the range, in order. */
  readonly rules: readonly Rule[];
  /** Those of them that no other overrides. */
  readonly applied: readonly Rule[];
}

type Groups = ReadonlyMap<string, RuleGroup>;

function byText(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

/** Returns the order in which rules apply: by group, index and id. */
export function ruleOrder(groups: Groups): (a: Rule, b: Rule) => number {
  const groupIndex = ({ groupId }: Rule): number => groups.get(groupId)?.index ?? 0;
  return (a, b) =>
    groupIndex(a) - groupIndex(b) || byText(a.groupId, b.groupId) || a.index - b.index || byText(a.id, b.id);
}

/** Returns the rules that no later rule of their group and no later group overrides. */
function appliedRules(rules: readonly Rule[], groups: Groups): readonly Rule[] {
  let before: Rule[] = [];
  let group: Rule[] = [];
  for (const rule of rules) {
    if (group[0] !== undefined && group[0].groupId !== rule.groupId) {
      before = groups.get(rule.groupId)?.override === true ? [] : [...before, ...group];
      group = [];
    }
    if (rule.override) group = [];
    group.push(rule);
  }
  return [...before, ...group];
}

function problemOf(rules: readonly Rule[]): string | undefined {
  const count = (role: string): number => rules.reduce((sum, rule) => sum + (rule.role === role ? rule.count : 0), 0);
  if (count("leader") > 1) return "multiple leader replicas";
  return count("leader") + count("voter") < 1 ? "needs at least one leader or voter" : undefined;
}

/**
 * Returns the ranges of `rules` in key order. An error if some keys would have no voter, or two
 * leaders.
 */
export function ruleRanges(rules: Iterable<Rule>, groups: Groups): Result<RuleRange[], string> {
  const ordered = [...rules].sort(ruleOrder(groups));
  const failed = (what: string, from: Uint8Array, to: Uint8Array): Result<never, string> => {
    const range = `{${toHex(from).toUpperCase()}, ${toHex(to).toUpperCase()}}`;
    return err(`[PD:placement:ErrBuildRuleList]build rule list failed, ${what} for range ${range}`);
  };
  if (ordered.length === 0) return err("[PD:placement:ErrBuildRuleList]build rule list failed, no rule left");
  const segments = segmentsOf(ordered);
  const [first] = segments;
  if (first !== undefined && first.startKey.length > 0) return failed("no rule", EMPTY_BYTES, first.startKey);
  const ranges: RuleRange[] = [];
  for (const [at, { items: rules, startKey }] of segments.entries()) {
    const endKey = segments[at + 1]?.startKey ?? EMPTY_BYTES;
    if (rules.length === 0) return failed("no rule", startKey, endKey);
    const applied = appliedRules(rules, groups);
    const problem = problemOf(applied);
    if (problem !== undefined) return failed(problem, startKey, endKey);
    ranges.push({ startKey, rules, applied });
  }
  return ok(ranges);
}

/** Returns the range with `key`; `ranges` starts at the empty key. */
export function rangeOf(ranges: readonly RuleRange[], key: Uint8Array): RuleRange | undefined {
  return segmentAt(ranges, key);
}
