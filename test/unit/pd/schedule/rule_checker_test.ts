/** Placement rules obeyed: how replicas fit them, what the rule checker does, where leaders may go. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { keyFromRaw } from "../../../../src/format/codec/index.js";
import { type Rule, ruleFromJson } from "../../../../src/pd/placement/index.js";
import {
  fitRegion,
  fitsConstraints,
  isPlaced,
  NO_PLACEMENT,
  type Placement,
} from "../../../../src/pd/schedule/index.js";
import { type RegionSpec, ScheduleFixture, stepsOf } from "../../../support/pd/schedule.js";

function rule(id: string, more: object = {}): Rule {
  const made = ruleFromJson({ group_id: "g", id, role: "voter", count: 1, ...more });
  if (!made.ok) throw new Error(made.error);
  return made.value;
}

const inZone = (...values: string[]) => ({
  label_constraints: [{ key: "zone", op: "in", values }],
});

/** Two stores in each zone: 1 and 4 in z1, 2 and 5 in z2, 3 and 6 in z3. */
function cluster(rules: readonly Rule[], more: Partial<Placement> = {}): ScheduleFixture {
  const fixture = new ScheduleFixture();
  fixture.stores(6, (id) => ({ zone: `z${((id - 1) % 3) + 1}`, host: `h${id}` }));
  fixture.placement = { ...NO_PLACEMENT, rulesOf: () => rules, ...more };
  return fixture;
}

/** What the checkers do to a region: the name of the operator and its steps. */
function checked(fixture: ScheduleFixture, spec: RegionSpec): string {
  const region = fixture.region(1, spec);
  fixture.coordinator.checkers.check(region);
  const operator = fixture.operators.get(region.meta.id);
  const why = fixture.coordinator.checkers.reasonFor(region.meta.id)?.reason ?? "nothing";
  return operator === undefined ? why : `${operator.desc} {${operator.brief}}`;
}

const ANY3 = [rule("any", { count: 3 })];
const LED = [rule("l", { role: "leader", ...inZone("z1") }), rule("f", { role: "follower", count: 2 })];
const SPREAD = [rule("any", { count: 3, location_labels: ["zone", "host"] })];
const Z1_FIRST = [rule("z1", { count: 2, ...inZone("z1") }), rule("z2", inZone("z2"))];
const LEARNER = [rule("any", { count: 3 }), rule("l", { role: "learner", ...inZone("z3") })];

const CASES: readonly [string, readonly Rule[], RegionSpec, RegExp][] = [
  ["all as it should be", ANY3, { peers: "1 2 3" }, /^nothing$/],
  ["one is missing", ANY3, { peers: "1 2" }, /^add-rule-peer {add peer: store \[\d\]}/],
  ["one is left over", ANY3, { peers: "1 2 3 4" }, /^remove-orphan-peer {rm peer: store \[4\]}/],
  ["the sick one goes", ANY3, { peers: "1 2 3 4", down: [2] }, /^remove-orphan-peer .*\[2\]/],
  ["none goes while one is sick", Z1_FIRST, { peers: "1 2 3 4", pending: [4] }, /^nothing$/],
  ["in the wrong zone", Z1_FIRST, { peers: "1 2 3" }, /^replace-rule-orphan-peer {mv .*\[3\] to \[4\]}/],
  ["the leader is elsewhere", LED, { peers: "1 2 3", leader: 2 }, /^fix-leader-role {.* 2 to 1}/],
  ["the leader's place is empty", LED, { peers: "2 3 5" }, /^replace-rule-orphan-peer .* to \[[14]\]/],
  ["two share a zone", SPREAD, { peers: "1 2 4" }, /^move-to-better-location .* to \[[36]\]}/],
  ["a learner is missing", LEARNER, { peers: "1 2 4" }, /^add-rule-peer {add peer: store \[[36]\]}/],
  ["a learner should vote", ANY3, { peers: "1 2 3l" }, /^fix-peer-role {promote peer: store \[3\]}/],
  ["a voter should learn", LEARNER, { peers: "1 2 4 3" }, /^fix-demote-voter {demote peer: store \[3\]}/],
  ["a joint state comes first", ANY3, { peers: "1 2i 3d 4" }, /^leave-joint-state/],
];

for (const [name, rules, spec, expected] of CASES) {
  test(`${name}: ${spec.peers}`, () => {
    assert.match(checked(cluster(rules), spec), expected);
  });
}

test("under rules, a dead replica goes for a spare one, and a leftover learner frees its store", () => {
  const spare = cluster(SPREAD);
  spare.changeStore(3, (store) => ({ ...store, seenMs: -3_600_000 }));
  assert.match(checked(spare, { peers: "1 2 3 4", down: [3] }), /^remove-orphan-peer .*\[3\]/);
  const full = cluster([rule("z12", { count: 3, ...inZone("z1", "z2") })]);
  full.changeStore(2, (store) => ({ ...store, seenMs: -3_600_000 }));
  assert.match(checked(full, { peers: "1 2 4 5l", down: [2] }), /^remove-orphan-peer .*\[5\]/);
});

test("BR repeats a scatter that an operator or a missing learner prevents, but not one of a placed learner", () => {
  const asksAgain = /is not fully replicated|has no leader|cannot add an operator to the execute queue/;
  const why = (fixture: ScheduleFixture, peers: string): string => {
    const outcome = fixture.coordinator.scatterer.scatter(fixture.region(1, { peers }), "");
    return outcome.ok ? "ok" : outcome.reason;
  };
  assert.match(why(cluster(LEARNER), "1 2 4"), asksAgain);
  assert.match(why(cluster(LEARNER), "1 2 4 3l"), /^region 1 has learners, and only regions of voters are scattered$/);
  const busy = cluster(SPREAD);
  assert.match(checked(busy, { peers: "1 2 4" }), /^move-to-better-location/);
  assert.match(why(busy, "1 2 4"), asksAgain);
});

test("the switches of the configuration hold under rules", () => {
  for (const [name, rules, spec] of [
    ["enableMakeUpReplica", ANY3, { peers: "1 2" }],
    ["enableRemoveExtraReplica", ANY3, { peers: "1 2 3 4" }],
    ["enableLocationReplacement", SPREAD, { peers: "1 2 4" }],
  ] as const) {
    assert.match(checked(cluster(rules), spec), /{/, name);
    const off = cluster(rules);
    off.config = { ...off.config, [name]: false };
    assert.is(checked(off, spec), "nothing", name);
  }
});

test("a replica on a dead store, and one on a store that leaves, are replaced under their rule", () => {
  const dead = cluster(Z1_FIRST);
  dead.changeStore(4, (store) => ({ ...store, seenMs: -3_600_000 }));
  const text = checked(dead, { peers: "1 2 4", down: [4] });
  assert.match(text, /replace-rule-down-peer: no store to choose: .*rule/, "z1 has no third store");
  const leaving = cluster([rule("z12", { count: 3, ...inZone("z1", "z2") })]);
  leaving.changeStore(2, (store) => ({
    ...store,
    meta: { ...store.meta, state: 1, nodeState: 2 },
  }));
  assert.match(checked(leaving, { peers: "1 2 4" }), /^replace-rule-offline-peer {mv .*\[2\] to \[5\]}/);
});

test("a region splits where other rules or labels begin", () => {
  const border = Uint8Array.of(0, 1, 7);
  const fixture = cluster(ANY3, { bordersIn: () => [border] });
  assert.match(checked(fixture, { peers: "1 2" }), /^rule-split-region {split: at 1 keys}/);
  assert.equal(fixture.orders[0]?.splitRegion?.keys, [border]);
});

test("a region is repaired although a rule begins where no store can split it", () => {
  const startKey = keyFromRaw(Uint8Array.of(0, 1));
  const fixture = cluster(ANY3, { bordersIn: () => [Uint8Array.of(...startKey, 7)] });
  const region = fixture.region(1, { peers: "1 2" });
  fixture.coordinator.checkers.check({ ...region, meta: { ...region.meta, startKey } });
  assert.is(fixture.operators.get(1)?.desc, "add-rule-peer");
});

test("schedule=deny stops checkers and schedulers, not people", () => {
  const fixture = cluster(ANY3, { label: (_, key) => (key === "schedule" ? "deny" : undefined) });
  assert.match(checked(fixture, { peers: "1 2" }), /label schedule=deny/);
  assert.match(checked(fixture, { peers: "1 2i 3d 4" }), /^leave-joint-state/);
});

test("replicas fit rules by some assignment, whatever their order", () => {
  const fits = (rules: readonly Rule[], spec: RegionSpec): boolean => {
    const fixture = cluster(rules);
    return isPlaced(fitRegion(fixture.context, fixture.region(1, spec), rules));
  };
  const rules = [rule("any", { count: 2 }), rule("z1", inZone("z1"))];
  assert.ok(fits([rules[1] as Rule, rules[0] as Rule], { peers: "1 2 3" }));
  assert.ok(fits(rules, { peers: "1 2 3" }), "the general rule leaves the only one in z1");
  assert.not.ok(fits(rules, { peers: "2 3 5" }), "none in z1");
  assert.not.ok(fits(rules, { peers: "1 2" }), "one is missing");
  assert.not.ok(fits(rules, { peers: "1 2 3 4" }), "one too many");
  assert.ok(fits(LED, { peers: "2 1 3", leader: 1 }));
  assert.not.ok(fits(LED, { peers: "1 2 3", leader: 2 }));
});

test("a store with an exclusive label takes only replicas of rules that name it", () => {
  const fixture = new ScheduleFixture().stores(4, (id) => (id === 4 ? { engine: "tiflash" } : {}));
  fixture.placement = { ...NO_PLACEMENT, rulesOf: () => ANY3 };
  assert.match(checked(fixture, { peers: "1 2" }), /add peer: store \[3\]/);
  const [flash] = [
    rule("f", {
      role: "learner",
      label_constraints: [{ key: "engine", op: "in", values: ["tiflash"] }],
    }),
  ];
  fixture.placement = { ...NO_PLACEMENT, rulesOf: () => [...ANY3, flash as Rule] };
  fixture.operators.cancel(
    fixture.basic.scanRegions(new Uint8Array(0), new Uint8Array(0), 1)[0 as never]?.["meta"]["id"],
    "",
  );
  assert.match(checked(fixture, { peers: "1 2 3" }), /add peer: store \[4\]/);
});

test("balance moves a replica only to where its rule allows it, and leaders to where they may be", () => {
  const fixture = cluster(Z1_FIRST);
  const region = fixture.region(1, { peers: "1 2 4" });
  const stores = fixture.basic.getStores();
  const may = (from: number, to: number): boolean =>
    fitsConstraints(fixture.context, region, stores[from - 1] as never, stores[to - 1] as never);
  assert.equal([may(2, 5), may(2, 3), may(1, 5), may(1, 2)], [true, false, false, false]);
  const led = cluster(LED);
  for (let id = 1; id <= 9; id++) led.region(id, { peers: "1 2 3" });
  led.coordinator.tick();
  const moves = led.operators.all().flatMap((operator) => stepsOf(operator));
  assert.equal(
    moves.filter((step) => /^transfer leader .* to store [2356]/.test(step)),
    [],
  );
});

test.run();
