/** Who may write to the target of a continuous backup. The lives of test/sim/backup check the other rules. */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { backupLocation } from "../../../../src/engine/external_storage/index.js";
import { homeOf, originalOf } from "../../../../src/node/continuous_backup/kept_target.js";
import { attach } from "../../../../src/tools/backup/continuous/attach.js";
import { positionOf } from "../../../../src/tools/backup/continuous/rules/position.js";
import { tmpDirInMemory } from "../../../support/tmp.js";
import { ROOT } from "../../../tidy/sources.js";

/**
 * What copied directories have stored. RUTILE_BACKUP is from a copy on shop-2 that has only started. PD's records
 * ledger.json and origin.json are from a copy that has left the target `original` for the target `own`.
 */
const FIXTURE = join(ROOT, "test/fixtures/separated_copy");
const SEPARATED_MS = 1_799_506_378_347;
const stored = (name: string): string => readFileSync(join(FIXTURE, name), "utf8");

function storedTarget(name: string): string {
  const target = tmpDirInMemory("target");
  cpSync(join(FIXTURE, name), target, { recursive: true });
  return target;
}

/** Attaches a writer with the stored records of PD. Returns the `separatedMs` of its generation, or its error. */
function attachTo(target: string, copy?: object): Promise<unknown> {
  const ledger = { ...JSON.parse(stored("ledger.json")), origin: JSON.parse(stored("origin.json")).text };
  const source = { ledger: async () => ledger };
  return attach({ copy, source, place: backupLocation(target), plan: {} } as never).then(
    ({ generation }) => generation.separatedMs,
    (error: Error) => error.message,
  );
}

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

test("a stored copy knows when it was made, and is an original for its own copies", () => {
  const [dir, text] = [tmpDirInMemory("pd"), stored("RUTILE_BACKUP")];
  const { copies, home } = JSON.parse(text);
  const originalWith = (from: string, to: string) => {
    writeFileSync(join(dir, "RUTILE_BACKUP"), text.replace(from, to));
    return originalOf(dir);
  };
  // A home has a host and an inode, which no fixture can keep.
  assert.is(originalWith(copies[0].home, homeOf(dir))?.copiedMs, 1_799_506_395_016.9612);
  assert.match(`${originalWith(home, `${homeOf(dir)}-gone`)?.refusal}`, /copied from \S+\/staging\/pd on shop-2;/);
});

test("a stored generation admits the members that were copied before its cluster left the original", async () => {
  const attachCopyOf = (copiedMs: number) =>
    attachTo(storedTarget("own"), { copiedMs, refusal: "a later copy", separate: async () => {} });
  assert.is(await attachCopyOf(SEPARATED_MS - 1), SEPARATED_MS);
  assert.is(await attachCopyOf(SEPARATED_MS), "a later copy");
});

test("a stored origin that is cleared leads into no backup, even one whose family is unknown", async () => {
  const target = storedTarget("original");
  assert.match(`${await attachTo(target)}`, "holds the backup of another store");
  writeFileSync(join(target, "generation.json"), "damaged");
  assert.match(`${await attachTo(target)}`, "holds the backup of another store");
});

test.run();
