/** PD's HTTP API: placement rules, one by one, by group, and in bundles. Source: pd server/api/rule.go. */
import { isJsonObject, JsonFields, ok as okResult, type Result } from "../../../base/index.js";
import { parseId } from "../../core/index.js";
import {
  bundlesInOrder,
  type GroupBundle,
  groupFromJson,
  groupJson,
  groupsInOrder,
  invalidRuleText,
  keyOfHex,
  type Rule,
  RulePatch,
  type RuleSet,
  rangeOf,
  ruleFromJson,
  ruleJson,
  ruleKey,
  rulesInOrder,
} from "../../placement/index.js";
import type { Json } from "./json.js";
import {
  type Answer,
  badId,
  bootstrapped,
  fail,
  type HttpDeps,
  noRegion,
  ok,
  parseName,
  type Routes,
} from "./route.js";

const BUNDLE = { id: "group_id", index: "group_index", override: "group_override" };
const RULE_NOT_FOUND = "[PD:placement:ErrRuleNotFound]rule not found";

/** A bad rule is the caller's mistake; PD reports rules that do not fit together as its own. */
function refused(error: string): Answer {
  return fail(/\bErr(RuleContent|HexDecodingString)\b/.test(error) ? 400 : 500, error);
}

function isText(value: string | undefined): value is string {
  return value !== undefined;
}

/** Returns the names in a path; undefined for a bad escape. */
function namesOf(args: readonly string[]): readonly string[] | undefined {
  const names = args.map(parseName);
  return names.every(isText) ? names : undefined;
}

async function change({ placement }: HttpDeps, patch: RulePatch, done: string): Promise<Answer> {
  const changed = await placement.change(patch);
  return changed.ok ? ok(done) : refused(changed.error);
}

/** Returns the patch that `add` makes from each item of a list, or what is wrong with one. */
function patchOf(
  body: unknown,
  add: (patch: RulePatch, item: unknown) => Result<unknown, string>,
): Result<RulePatch, string> {
  const list = new JsonFields({ list: body }, "body");
  const patch = new RulePatch();
  const items = list.list("list");
  if (list.wrong !== undefined) return { ok: false, error: invalidRuleText(list.wrong) };
  for (const item of items) {
    const added = add(patch, item);
    if (!added.ok) return added;
  }
  return okResult(patch);
}

function addRule(patch: RulePatch, given: unknown, groupId = ""): Result<unknown, string> {
  const rule = ruleFromJson(given, groupId);
  return rule.ok ? okResult(patch.setRule(rule.value)) : rule;
}

/** Adds an operation of `config/rules/batch`. */
function addOperation(set: RuleSet) {
  return (patch: RulePatch, given: unknown): Result<unknown, string> => {
    const fields = new JsonFields(given, "rule operation");
    if (fields.text("action") !== "del") return addRule(patch, given);
    const [groupId, id] = [fields.text("group_id"), fields.text("id")];
    if (!fields.flag("delete_by_id_prefix")) return okResult(patch.deleteRule({ groupId, id }));
    for (const rule of set.rules.values())
      if (rule.groupId === groupId && rule.id.startsWith(id)) patch.deleteRule(rule);
    return okResult(patch);
  };
}

/** Adds a group with its rules; the rules that it has now go. */
function addBundle(set: RuleSet) {
  return (patch: RulePatch, given: unknown): Result<unknown, string> => {
    const group = groupFromJson(given, BUNDLE);
    if (!group.ok) return group;
    patch.deleteGroups(set, (id) => id === group.value.id).setGroup(group.value);
    const rules = new JsonFields(given, "bundle").list("rules");
    for (const rule of rules) {
      const added = addRule(patch, rule, group.value.id);
      if (!added.ok) return added;
    }
    return okResult(patch);
  };
}

function bundleJson({ group, rules }: GroupBundle): Json {
  return {
    group_id: group.id,
    group_index: group.index,
    group_override: group.override,
    // Go shows an empty list as null, and its clients read both.
    rules: rules.length === 0 ? null : rules.map(ruleJson),
  };
}

function bundleOf(set: RuleSet, id: string): GroupBundle {
  const group = set.groups.get(id) ?? { id, index: 0, override: false };
  return { group, rules: rulesInOrder(set, id) };
}

function shown(rules: readonly Rule[]): Answer {
  return ok(rules.map(ruleJson));
}

/** Repetitions in an expression; more could take for ever to match, which Go's never do. */
const REPEATS_MAX = 2;

/** Returns what a regular expression matches; undefined for a bad one. */
function matcherOf(expression: string): ((text: string) => boolean) | undefined {
  const repeats = expression.match(/[*+?{]/g)?.length ?? 0;
  if (repeats > REPEATS_MAX || /\)[*+?{]/.test(expression)) return undefined;
  try {
    const pattern = new RegExp(expression);
    return (text) => pattern.test(text);
  } catch {
    return undefined;
  }
}

const RULES: Routes = {
  "GET config/rules": ({ placement }) => shown(rulesInOrder(placement.rules)),
  "POST config/rules": {
    json: (deps, _request, body) => {
      const patch = patchOf(body, addRule);
      return patch.ok ? change(deps, patch.value, "Update rules successfully.") : refused(patch.error);
    },
  },
  "POST config/rules/batch": {
    json: (deps, _request, body) => {
      const patch = patchOf(body, addOperation(deps.placement.rules));
      if (!patch.ok) return refused(patch.error);
      return change(deps, patch.value, "Batch operations successfully.");
    },
  },
  "GET config/rules/group/{}": ({ placement }, { args }) => {
    const [group] = namesOf(args) ?? [];
    return group === undefined ? fail(400, "invalid group") : shown(rulesInOrder(placement.rules, group));
  },
  "GET config/rules/region/{}": ({ cluster, placement }, { args: [text = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const region = cluster.basic.getRegion(id);
    if (region === undefined) return noRegion(text);
    return shown(rangeOf(placement.rules.ranges, region.meta.startKey)?.applied ?? []);
  },
  "GET config/rules/key/{}": ({ placement }, { args: [text = ""] }) => {
    const key = keyOfHex(text);
    if (key === undefined) return fail(400, `key ${JSON.stringify(text)} is not hex`);
    return shown(rangeOf(placement.rules.ranges, key)?.rules ?? []);
  },
  "POST config/rule": {
    json: (deps, _request, body) => {
      const patch = new RulePatch();
      const added = addRule(patch, body);
      return added.ok ? change(deps, patch, "Update rule successfully.") : refused(added.error);
    },
  },
  "GET config/rule/{}/{}": ({ placement }, { args }) => {
    const [groupId = "", id = ""] = namesOf(args) ?? [];
    const rule = placement.rules.rules.get(ruleKey(groupId, id));
    return rule === undefined ? fail(404, RULE_NOT_FOUND) : ok(ruleJson(rule));
  },
  "DELETE config/rule/{}/{}": (deps, { args }) => {
    const [groupId = "", id = ""] = namesOf(args) ?? [];
    return change(deps, new RulePatch().deleteRule({ groupId, id }), "Delete rule successfully.");
  },
};

const GROUPS: Routes = {
  "GET config/rule_groups": ({ placement }) => ok(groupsInOrder(placement.rules).map(groupJson)),
  "GET config/rule_group/{}": ({ placement }, { args }) => {
    const [id = ""] = namesOf(args) ?? [];
    const group = placement.rules.groups.get(id);
    return group === undefined ? { status: 404, body: null } : ok(groupJson(group));
  },
  "POST config/rule_group": (deps, { body }) => {
    const group = groupFromJson(body);
    if (!group.ok) return refused(group.error);
    const patch = new RulePatch().setGroup(group.value);
    return change(deps, patch, "Update rule group successfully.");
  },
  "DELETE config/rule_group/{}": (deps, { args }) => {
    const [id = ""] = namesOf(args) ?? [];
    return change(deps, new RulePatch().resetGroup(id), "Delete rule group successfully.");
  },
};

const BUNDLES: Routes = {
  "GET config/placement-rule": ({ placement }) => ok(bundlesInOrder(placement.rules).map(bundleJson)),
  "POST config/placement-rule": {
    json: (deps, { query }, body) => {
      const { rules } = deps.placement;
      const patch = patchOf(body, addBundle(rules));
      if (!patch.ok) return refused(patch.error);
      // As in PD, the parameter counts whatever its value.
      const whole = new RulePatch();
      if (!query.has("partial")) whole.deleteGroups(rules, () => true);
      for (const [key, rule] of patch.value.rules) whole.rules.set(key, rule);
      for (const group of patch.value.groups.values()) whole.setGroup(group);
      return change(deps, whole, "Update rules and groups successfully.");
    },
  },
  "GET config/placement-rule/{}": ({ placement }, { args }) => {
    const [id = ""] = namesOf(args) ?? [];
    return ok(bundleJson(bundleOf(placement.rules, id)));
  },
  "POST config/placement-rule/{}": {
    json: (deps, { args }, body) => {
      const [id = ""] = namesOf(args) ?? [];
      const given = isJsonObject(body) ? { ...body, group_id: body.group_id || id } : body;
      if (isJsonObject(given) && given.group_id !== id)
        return fail(400, `group id ${given.group_id} does not match request URI ${id}`);
      const patch = patchOf([given], addBundle(deps.placement.rules));
      if (!patch.ok) return refused(patch.error);
      return change(deps, patch.value, "Update group and rules successfully.");
    },
  },
  "DELETE config/placement-rule/{}": (deps, { args, query }) => {
    const [id = ""] = namesOf(args) ?? [];
    const matches = query.has("regexp") ? matcherOf(id) : (group: string) => group === id;
    if (matches === undefined) return fail(400, `${id} is not a regular expression, or too complex`);
    const patch = new RulePatch().deleteGroups(deps.placement.rules, matches);
    return change(deps, patch, "Delete group and rules successfully.");
  },
};

export const PLACEMENT_ROUTES: Routes = bootstrapped({ ...RULES, ...GROUPS, ...BUNDLES });
