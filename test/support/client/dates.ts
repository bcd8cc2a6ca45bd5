/** Snapshots at dates of the real clock. */
import { setImmediate } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { open } from "../../../src/open/index.js";

async function nextMs(): Promise<number> {
  const ms = Date.now();
  while (Date.now() === ms) await setImmediate();
  return Date.now();
}

/** Asserts that a snapshot of a date has the write before it, and not the write that follows a millisecond later. */
export async function checkDates(db: Awaited<ReturnType<typeof open>>["text"]): Promise<void> {
  const dates: Date[] = [];
  for (let i = 0; i < 20; i++) {
    await (i % 2 === 0 ? db.put("k", `${i}`) : db.transaction((txn) => txn.put("k", `${i}`)));
    dates.push(new Date(await nextMs()));
    await nextMs();
  }
  const seen = await Promise.all(dates.map(async (date) => (await db.snapshot(date)).get("k")));
  assert.equal(
    seen,
    dates.map((_, i) => `${i}`),
  );
}
