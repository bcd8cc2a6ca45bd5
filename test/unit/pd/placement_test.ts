/** Placement rules: which apply where. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import {
  bordersWithin,
  patched,
  type Rule,
  RulePatch,
  rangeOf,
  ruleFromJson,
  ruleSet,
  segmentAt,
  segmentsOf,
} from "../../../src/pd/placement/index.js";

function rule(id: string, more: object = {}): Rule {
  const made = ruleFromJson({ group_id: "g", id, role: "voter", count: 1, ...more });
  if (!made.ok) throw new Error(made.error);
  return made.value;
}

function setOf(...rules: readonly Rule[]) {
  const made = ruleSet(new Map(rules.map((given) => [`${given.groupId}/${given.id}`, given])), []);
  if (!made.ok) throw new Error(made.error);
  return made.value;
}

/** The ids of the rules that apply to a key. */
function applied(set: ReturnType<typeof setOf>, key: string): string {
  return (rangeOf(set.ranges, utf8(key))?.applied ?? []).map(({ id }) => id).join();
}

test("a rule that overrides hides those before it in its group, on its own keys only", () => {
  const inner = { start_key: "62", end_key: "64", index: 1 };
  const set = setOf(rule("all"), rule("b-d", { ...inner, override: true }));
  assert.equal(
    ["a", "b", "c", "d"].map((key) => applied(set, key)),
    ["all", "b-d", "b-d", "all"],
  );
});

test("a group that overrides hides the groups before it", () => {
  const base = setOf(rule("all"));
  const table = rule("t", { group_id: "t", start_key: "62", end_key: "64" });
  const plain = patched(base, new RulePatch().setRule(table), 0);
  assert.is(plain.ok && applied(plain.value, "b"), "all,t");
  const group = { id: "t", index: 40, override: true };
  const over = patched(base, new RulePatch().setRule(table).setGroup(group), 0);
  assert.equal(over.ok && ["a", "b"].map((key) => applied(over.value, key)), ["all", "t"]);
});

test("a change that leaves keys without a voter, or with two leaders, is refused", () => {
  const base = setOf(rule("all"));
  const late = ruleSet(new Map([["late", rule("late", { start_key: "62" })]]), []);
  assert.match(late.ok ? "" : late.error, /no rule for range {, 62}/);
  const leaders = new RulePatch().setRule(rule("x", { role: "leader" })).setRule(rule("y", { role: "leader" }));
  const wrong = patched(base, leaders, 0);
  assert.match(wrong.ok ? "" : wrong.error, /multiple leader replicas for range {, }/);
});

test("segments: what covers a key, and where that changes inside of a range", () => {
  const range = (id: string, startKey: string, endKey: string) => {
    return { id, startKey: utf8(startKey), endKey: utf8(endKey) };
  };
  const segments = segmentsOf([range("all", "", ""), range("b-d", "b", "d"), range("c", "c", "")]);
  const at = (key: string) =>
    segmentAt(segments, utf8(key))
      ?.items.map(({ id }) => id)
      .join();
  assert.equal(["a", "b", "c", "d", "z"].map(at), ["all", "all,b-d", "all,b-d,c", "all,c", "all,c"]);
  const inside = (from: string, to: string, max = 9) =>
    bordersWithin(segments, range("", from, to), max).map((key) => utf8Decode(key));
  assert.equal(inside("", ""), ["b", "c", "d"]);
  assert.equal(inside("b", "d"), ["c"]);
  assert.equal(inside("", "", 2), ["b", "c"]);
  assert.is(segmentAt([], utf8("a")), undefined);
});

test.run();
