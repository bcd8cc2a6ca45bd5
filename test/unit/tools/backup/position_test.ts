/** Who may write to the target of a continuous backup. The lives of test/sim/backup check the other rules. */
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { backupLocation } from "../../../../src/engine/external_storage/index.js";
import { homeOf, originalOf } from "../../../../src/node/continuous_backup/kept_target.js";
import { isSamePlace } from "../../../../src/node/continuous_backup/same_place.js";
import { attach } from "../../../../src/tools/backup/continuous/attach.js";
import { positionOf } from "../../../../src/tools/backup/continuous/rules/position.js";
import { tmpDirInMemory } from "../../../support/tmp.js";
import { ROOT } from "../../../tidy/sources.js";

/**
 * What copied directories have stored. RUTILE_BACKUP is from a copy on shop-2 that has only started. PD's records
 * ledger.json and origin.json are from a copy that has left the target `original` for the target `own`.
 */
const FIXTURE = join(ROOT, "test/fixtures/separated_copy");
const stored = (name: string): string => readFileSync(join(FIXTURE, name), "utf8");

function storedTarget(name: string): string {
  const target = tmpDirInMemory("target");
  cpSync(join(FIXTURE, name), target, { recursive: true });
  return target;
}

/** Attaches a writer with the stored records of PD. Returns the number of its generation, or its error. */
function attachTo(target: string, copy?: object): Promise<unknown> {
  const ledger = { ...JSON.parse(stored("ledger.json")), origin: JSON.parse(stored("origin.json")).text };
  const source = { ledger: async () => ledger };
  return attach({ copy, source, place: backupLocation(target), plan: {} } as never).then(
    ({ generation }) => generation.number,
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

test("a stored copy is an original for its own copies", () => {
  const [dir, text] = [tmpDirInMemory("pd"), stored("RUTILE_BACKUP")];
  // A home has a host and an inode, which no fixture can keep.
  writeFileSync(join(dir, "RUTILE_BACKUP"), text.replace(JSON.parse(text).home, `${homeOf(dir)}-gone`));
  assert.match(`${originalOf(dir)?.refusal}`, /a copy of \S+\/staging\/pd on shop-2,/);
});

test("a copy does not continue the generation in its ledger", async () => {
  assert.is(await attachTo(storedTarget("own")), 1);
  assert.is(await attachTo(storedTarget("own"), { refusal: "a copy" }), "a copy");
});

test("an empty or missing target is recognized under its other names", () => {
  const top = tmpDirInMemory("places");
  const at = (name: string): string => join(top, name);
  mkdirSync(at("disk/empty"), { recursive: true });
  const links = { folder: "disk", "disk/dangling": "../disk/missing", chain: "folder/dangling", loop: "loop" };
  for (const [name, to] of Object.entries(links)) symlinkSync(to, at(name));
  const groups = [
    ["disk/empty", "folder/empty"].map(at),
    ["disk/missing", "folder/missing", "folder/dangling", "chain"].map(at),
    ["disk/missing/below", "chain/below"].map(at),
    [at("loop")],
    ["s3://b/p?endpoint=", "s3://b/p/?region=r&endpoint=http%3A%2F%2F127.0.0.1"],
    ["s3://b?endpoint=", "s3://b/?endpoint="],
  ];
  for (const group of groups) {
    for (const name of group)
      assert.equal(
        groups.flat().filter((other) => isSamePlace(name, other)),
        group,
      );
  }
});

test("a stored origin that is cleared leads into no backup, even one whose family is unknown", async () => {
  const target = storedTarget("original");
  assert.match(`${await attachTo(target)}`, "holds the backup of another store");
  writeFileSync(join(target, "generation.json"), "damaged");
  assert.match(`${await attachTo(target)}`, "holds the backup of another store");
});

test.run();
