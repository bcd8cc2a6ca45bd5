/** Who may write to the target of a continuous backup. The lives of test/sim/backup check the other rules. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { positionOf } from "../../../../src/tools/backup/continuous/rules/position.js";

test("old hosts take a target back from a restored store, but not from their recovered cluster", () => {
  const own = { number: 1, id: "old", family: "f", follows: [] };
  const next = { ...own, number: 2, id: "new", startTs: 1n, originGeneration: 1, originId: "o" };
  const facts = {
    own,
    claims: [{ number: 1, id: "s" }],
    end: { number: 1, head: { id: "s" } },
    newestTs: 1n,
  };
  const kindBeside = (successor: object) => positionOf({ ...facts, generations: [own, successor] } as never).kind;
  assert.is(kindBeside(next), "resume");
  assert.is(kindBeside({ ...next, recoveryId: "o" }), "refuse");
});

test.run();
