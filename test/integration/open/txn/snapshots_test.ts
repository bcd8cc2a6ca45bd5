/**
 * Open snapshots beside the range cache, which keeps versions for some of them.
 * @variants PLACE=directory,librocksdb
 */
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { usePlace } from "../../../support/open/places.js";

const { each, options, target } = usePlace();
/** Just after the bound of a page that the reverse scan loads. That bound has a commit's timestamp. */
const UPDATED_FROM = 310;

each("a batch get sees its own snapshot, also if another one is open at a commit's timestamp", async () => {
  await using client = await open(target(), options());
  const db = client.text;
  const keys = Array.from({ length: 1200 }, (_, i) => `row/${10000 + i}`);
  const write = async (some: readonly string[], value: string) => {
    const txn = await db.begin();
    await txn.batchPut(some.map((key) => ({ key, value })));
    return txn.commit();
  };
  // The pauses let pages load. Without those the test passes too, and shows less.
  const scan = async (from: Pick<typeof db, "scan">, times: number, pauseMs = 0, reverse = false) => {
    for (let i = 0; i < times; i++) await sleep(pauseMs).then(() => from.scan({ prefix: "row/", reverse }).toArray());
  };
  const first = await db.snapshot(await write(keys, "v0"));
  await scan(db, 5, 100, true);
  const later = [];
  for (const value of ["v1", "v2", "v3", "v4", "v5", "v6"]) {
    await write(keys.slice(UPDATED_FROM), value);
    later.push({ value, snapshot: await db.snapshot() });
    await scan(db, 1);
  }
  await scan(db, 70);
  await scan(first, 9, 50);
  const read = keys.slice(0, UPDATED_FROM + 20);
  for (const { snapshot, value } of later)
    assert.equal(
      await snapshot.batchGet(read),
      read.map((_, i) => (i < UPDATED_FROM ? "v0" : value)),
    );
});

test.run();
