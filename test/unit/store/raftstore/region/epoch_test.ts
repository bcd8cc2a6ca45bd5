/** The epoch table (src/store/raftstore/rules.md#epochs): one row a command, at propose and at apply. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  checkEpoch,
  EPOCH_RULES,
  type EpochCommand,
  isEpochStale,
  mayFollow,
} from "../../../../../src/store/raftstore/region/epoch.js";
import { testRegion } from "../../../../support/raft/apply_harness.js";

const REGION = testRegion(); // conf_ver 3, version 4

/** What passes: v and c are the sender's version and conf_ver relative to the region's. */
const ROWS: Readonly<Record<EpochCommand, { version: boolean; confVer: boolean }>> = {
  normal: { version: true, confVer: false },
  changePeer: { version: false, confVer: true },
  split: { version: true, confVer: true },
  prepareFlashback: { version: true, confVer: true },
  finishFlashback: { version: true, confVer: true },
  prepareMerge: { version: true, confVer: true },
  commitMerge: { version: true, confVer: true },
  rollbackMerge: { version: true, confVer: true },
  compactLog: { version: false, confVer: false },
  transferLeader: { version: false, confVer: false },
};

for (const [command, checks] of Object.entries(ROWS) as [EpochCommand, typeof ROWS.normal][]) {
  test(`${command} checks ${checks.version ? "version " : ""}${checks.confVer ? "conf_ver" : ""}`, () => {
    for (const version of [3, 4, 5]) {
      for (const confVer of [2, 3, 4]) {
        const passes = (!checks.version || version === 4) && (!checks.confVer || confVer === 3);
        const error = checkEpoch(command, { version, confVer }, REGION);
        assert.is(error === undefined, passes, `version ${version}, conf_ver ${confVer}`);
      }
    }
  });
}

test("changes of peers move conf_ver, splits and merges move the version", () => {
  const moves = Object.entries(EPOCH_RULES).map(
    ([name, rule]) => `${name}:${rule.changesVersion ? "v" : ""}${rule.changesConfVer ? "c" : ""}`,
  );
  assert.equal(
    moves.filter((move) => !move.endsWith(":")),
    ["changePeer:c", "split:v", "prepareMerge:vc", "commitMerge:v", "rollbackMerge:v"],
  );
});

test("a refusal names both epochs and carries the region, then its siblings", () => {
  const sibling = testRegion({ id: 9 });
  const error = checkEpoch("split", { version: 3, confVer: 0 }, REGION, [sibling]);
  assert.equal(error, {
    kind: "epochNotMatch",
    message: "EpochNotMatch current epoch of region 2 is conf_ver: 3 version: 4, but you sent version: 3",
    currentRegions: [REGION, sibling],
  });
});

test("an epoch is stale if any field is lower", () => {
  const base = { version: 4, confVer: 3 };
  assert.not(isEpochStale(base, base));
  assert.ok(isEpochStale({ version: 3, confVer: 9 }, base));
  assert.ok(isEpochStale({ version: 9, confVer: 2 }, base));
  assert.not(isEpochStale({ version: 5, confVer: 3 }, base));
});

/** Which command may wait in the log after which: rows follow, columns are under way. */
const FOLLOWS: Readonly<Record<string, string>> = {
  normal: "changePeer",
  changePeer: "split",
  split: "",
  compactLog: "changePeer split",
};

test("a command does not follow a change of what it checks", () => {
  for (const [command, allowed] of Object.entries(FOLLOWS)) {
    for (const pending of ["changePeer", "split"] as const) {
      const may = mayFollow(command as EpochCommand, pending);
      assert.is(may, allowed.includes(pending), `${command} after ${pending}`);
    }
  }
});

test("the members of a merge's target do not change before it has applied CommitMerge", () => {
  assert.not(mayFollow("changePeer", "commitMerge"));
});

test.run();
