/**
 * The model of dead spans finds planted bugs: one for each step of the argument in src/store/storage/dead/README.md.
 * Each runs in a thread of its own, without the file's asserts.
 * @full
 * @alone
 */
import { once } from "node:events";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Bug } from "../../../../sim/bugs/bug.js";
import { plantAtLoad } from "../../../../sim/bugs/hooks.js";

const SEEDS = 600;

/** What is wrong, the file, its text, and the replacement. */
const BUGS = [
  ["a put leaves its span whole", "table", "list.revive(bytes, at, end);", ""],
  ["a survey overlooks the running write", "table", "this.enterPuts(running)", "{}"],
  ["a survey overlooks later writes", "table", "overlap(range, unwritten)", "range"],
  ["a span serves earlier snapshots", "span", "claim.findings <= reader.findings", "true"],
  ["a span serves earlier timestamps", "span", "claim.time <= reader.time", "true"],
  ["a join forgets the times of its parts", "span", "time > latest ? time : latest", "found.time"],
  ["an earlier claim outlives a cut", "span", "overlap(claim, within)", "overlap(claim, range)"],
  ["a join mends the cuts of earlier claims", "span", "overlap(claim, span)", "claim"],
  ["a value is dead before it expires", "rules", "expiresTs > commitTs", "false"],
  ["a rollback hides the value below it", "gap", "hidesOlder ? true : undefined", "true"],
  ["a part of a key's versions is judged", "gap", "!isWhole || ", ""],
  ["the oldest version decides in reverse", "gap", "to - 1 - newer", "from + newer"],
] as const;

/** Returns the first difference that the model finds with the bug, or undefined. */
async function search(planted: Bug): Promise<string | undefined> {
  plantAtLoad(planted);
  const { runDeadModel } = await import("../../../../support/dead/model.js");
  for (let seed = 1; seed <= SEEDS; seed++) {
    const error = await runDeadModel(seed).then(() => undefined, String);
    if (error !== undefined) return error;
  }
  return undefined;
}

if (isMainThread) {
  for (const [what, file, find, replace] of BUGS) {
    test(`the model notices that ${what}`, async () => {
      const bug: Bug = {
        name: what,
        what,
        file: `src/store/storage/dead/${file}.ts`,
        edits: [{ find, replace }],
      };
      const worker = new Worker(new URL(import.meta.url), { workerData: bug });
      const [found] = await once(worker, "message");
      await worker.terminate();
      assert.match(String(found), /the scan shows/);
    });
  }
} else {
  parentPort?.postMessage(await search(workerData as Bug));
}

if (isMainThread) test.run();
