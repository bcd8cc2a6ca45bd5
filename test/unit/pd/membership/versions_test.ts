/** Which releases of etcd may start. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { whyNotOnData } from "../../../../src/pd/membership/rules/versions.js";

const members = (...learners: string[]) =>
  ["a", "b", "c"].map((id) => ({ id, peerUrl: "", isLearner: learners.includes(id) }));

test("a member has the cluster's minor version or the next", () => {
  const fits = (minor: number, clusterMinor: number | undefined): boolean =>
    whyNotOnData(minor, { clusterMinor, members: members() }, ["a", "b", "c"]) === undefined;
  assert.equal(
    [4, 5, 6, 7].map((minor) => fits(minor, 5)),
    [false, true, true, false],
  );
  assert.ok(fits(7, undefined));
});

test("3.6 does not start on data of 3.5 that takes a voter for a learner", () => {
  const stored = { clusterMinor: 5, members: members("c") };
  assert.match(whyNotOnData(6, stored, ["a", "b", "c"]) ?? "", /etcd#19557.*3\.5\.26/);
  assert.is(whyNotOnData(5, stored, ["a", "b", "c"]), undefined);
  assert.is(whyNotOnData(6, stored, ["a", "b"]), undefined);
});

test.run();
