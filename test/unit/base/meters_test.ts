/** What a declaration of a metric shows to Prometheus. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Meters } from "../../../src/base/index.js";
import { PromMetrics } from "../../../src/node/metrics/registry.js";

const rowsOf = async (registry: PromMetrics): Promise<string[]> =>
  (await registry.scrape()).split("\n").filter((line) => /^\w/.test(line));

test("fields become labels in snake case, keys of maps stay, and what is zero or unknown is left out", async () => {
  const registry = new PromMetrics();
  const meters = new Meters(registry);
  const byName = new Map([["Odd/name", { notLeader: 2, other: 0, unknown: undefined }]]);
  meters.counts("a_total{name,kind}", "A.", byName);
  meters.scrape(() => 0).gauge("b{type}", "B.", (it) => ({ inUse: it, unknown: undefined }));
  assert.equal(await rowsOf(registry), ['a_total{name="Odd/name",kind="not_leader"} 2', 'b{type="in_use"} 0']);
});

test("a counter goes on over scrapes and over two owners, and a level falls", async () => {
  const registry = new PromMetrics();
  const [first, second] = [1, 2].map(() => new Meters(registry).tally("a_total{type}", "A."));
  const level = new Meters(registry).level("b", "B.");
  first?.add("x", 3);
  level.value = 5;
  assert.equal(await rowsOf(registry), ['a_total{type="x"} 3', "b 5"]);
  first?.add("x");
  second?.add("x");
  level.value = 1;
  assert.equal(await rowsOf(registry), ['a_total{type="x"} 5', "b 1"]);
});

test.run();
