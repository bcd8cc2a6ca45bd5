/** An unbroken queue of transactions on one counter, beside which other clients have to commit. */
import * as assert from "uvu/assert";
import { type Client, open } from "../../../src/open/index.js";
import { PATIENT } from "../client/cluster.js";

export const HOT_KEY = "hot";

/** `rivals` returns how often it has added 1. */
export async function besideQueue(place: string, rivals: () => Promise<number>): Promise<void> {
  await using db: Client = await open(place, PATIENT);
  let [commits, isDone] = [await db.increment(HOT_KEY), false];
  const queue = Array.from({ length: 6 }, async () => {
    for (; !isDone; commits++) await db.transaction((txn) => txn.increment(HOT_KEY));
  });
  const theirs = await rivals().finally(() => {
    isDone = true;
    return Promise.all(queue);
  });
  assert.is(await db.text.get(HOT_KEY), `${commits + theirs}`);
}
