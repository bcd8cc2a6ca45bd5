/**
 * The model of the range cache finds planted bugs: one for each step of the argument in
 * src/engine/cache/README.md. Each runs in a thread of its own, without the file's asserts.
 * @alone
 * @full
 */

import { once } from "node:events";
import { posix } from "node:path";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Bug } from "../../sim/bugs/bug.js";
import { plantAtLoad } from "../../sim/bugs/hooks.js";

/** A search ends with its first finding. */
const SEEDS = 600;

function bug(what: string, file: string, find: string, replace: string): Bug {
  return {
    name: what,
    what,
    file: posix.join("src/engine/cache", `${file}.ts`),
    edits: [{ find, replace }],
  };
}

const BUGS: readonly Bug[] = [
  bug("a write counts as ended at its start", "update", "length, this.stamp)", "length, this.stamp - 1)"),
  bug("a load ignores later writes", "range_cache", "this.update(write, state + 1 + i, range)", "{}"),
  bug("a deletion goes without its older versions", "thin", "dropsDead && isWhole", "dropsDead"),
  bug("a page serves snapshots before it", "reader", "page.since > this.state", "false"),
  bug("a copy forgets when keys were deleted", "page", "Math.max(since, this.stamp(slot))", "since"),
  bug("a range delete shows early", "update", "(start, end, stamp, 0, 0)", "(start, end, stamp - 1, 0, 0)"),
  bug("an iterator keeps its slot across a write", "iter", "this.started === this.reader.host.started", "true"),
  bug("a page forgets its newest stamp", "page", "stamp > this.newestStamp", "this.count < 2"),
  bug("a short key's head includes its value", "page", "at < keyEnd ?", "true ?"),
  bug("a scan passes over the next key", "../versions", "let i = length - 1;", "let i = length - 2;"),
  bug(
    "a scan ignores every key that is being written",
    "walk",
    "page.keyLength(slot)) === true",
    "page.keyLength(slot)) !== undefined",
  ),
];

/** These are left to thin_model.ts. */
const THIN_BUGS: readonly Bug[] = [
  bug("a thin page serves older timestamps", "walk", "visibleAt >= horizon", "true"),
  bug("a thin page says that a key is new", "page", "!this.lacksKeys &&", ""),
  bug("a late commit is lost", "thin", 'isHidden ? "ignore" : "drop"', '"ignore"'),
  bug("a delete uncovers no version", "thin", "goesOnHiding ||", "true ||"),
  bug("a hole counts as complete", "page", "isAmongVersions && this.isBeforeHole(slot - 1)", "false"),
  bug("a walk steps over a hole", "walk", "!page.isBeforeHole(this.limit - 1)", "true"),
  bug("thinning forgets the versions of a pin", "thin", "hiderAt(page, hider, limit, pin)", "hider"),
  bug("a pin outlives the keys that died after it", "thin", "pin >= deadBy", "true"),
  bug("a write takes the version of a pin", "thin", "page.pins.length > 0", "false"),
  bug("a pin serves the other gets of a group", "walk", "if (this.isForGets)", "if (false)"),
];

/** Returns the first difference that the model finds with the bug, or undefined. */
async function search(planted: Bug): Promise<string | undefined> {
  plantAtLoad(planted);
  const { runCacheModel } = await import("../../support/engine/cache_model.js");
  const { runThinModel } = await import("../../support/engine/thin_model.js");
  const run = THIN_BUGS.some(({ name }) => name === planted.name) ? runThinModel : runCacheModel;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const error = await run(seed).then(() => undefined, String);
    if (error !== undefined) return error;
  }
  return undefined;
}

if (isMainThread) {
  for (const planted of [...BUGS, ...THIN_BUGS]) {
    test(`the model notices that ${planted.what}`, async () => {
      const worker = new Worker(new URL(import.meta.url), { workerData: planted });
      const [found] = await once(worker, "message");
      await worker.terminate();
      assert.match(String(found), /differs: the cache shows/);
    });
  }
} else {
  parentPort?.postMessage(await search(workerData as Bug));
}

if (isMainThread) test.run();
