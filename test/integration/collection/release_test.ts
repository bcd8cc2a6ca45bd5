/**
 * A client of the last release beside one of today, on the same collections.
 * @full
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { SMALL } from "../../support/open/owner.js";
import { LAST_RELEASE, openOf, programOf } from "../../support/procedures/old_builds.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import { audit, failure, idsOf } from "./support.js";

test("it is refused by a collection while an index has one of the newer options, and only then", async () => {
  const program = await programOf(LAST_RELEASE);
  if (program === undefined) return;
  const [dir, options] = [tmpDirInMemory(), { ...PATIENT, config: SMALL, shared: true }];
  await using db = await open(dir, options);
  await using old = await (await openOf(program))(dir, options);
  const plain = { key: "id", indexes: { rank: { on: "rank" } } } as const;
  const today = await db.json.collection("row", {
    key: "id",
    indexes: { rank: { on: { field: "rank", desc: false } } },
  });
  const rows = await old.json.collection("row", plain);
  const newer = [
    { on: { field: "tag", each: true } },
    { on: { field: "tag", fold: true } },
    { on: { field: "tag", nulls: true } },
    { on: { field: "tag", desc: true } },
    { on: "tag", covering: true },
  ] as const;
  for (const [id, tag] of newer.entries()) {
    await rows.put({ id, rank: -id, tag: "A" });
    await db.json.collection("row", { key: "id", indexes: { tag } });
    for (const call of [
      () => rows.put({ id: 9 }),
      () => rows.delete(id),
      () => rows.index("rank").page(),
      () => old.json.collection("row", plain),
    ])
      await failure(call(), "CollectionMismatch", "Upgrade Rutile");
    assert.equal(await audit(db, "row"), { rank: "ready", tag: "ready" });
    await today.dropIndex("tag");
  }
  const first = await rows.index("rank").page({ limit: 2 });
  const second = await today.index("rank").page({ limit: 2, cursor: first.cursor });
  const third = await rows.index("rank").page({ limit: 2, cursor: second.cursor });
  assert.equal(idsOf([first, second, third].flatMap(({ records }) => records)), [4, 3, 2, 1, 0]);
});

test.run();
