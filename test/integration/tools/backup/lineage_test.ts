/**
 * A backup passes on which clusters its own has replaced, so that their hosts stop after any chain of restores.
 * The fixture is the backup of a running cluster into which the backup of another one was restored.
 * @full
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { isRestoredAfter } from "../../../../src/format/region/index.js";
import { open } from "../../../../src/open/index.js";
import { done } from "../../../support/backup/moments.js";
import { ANY_PORTS } from "../../../support/process/rutile.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";
import { ROOT } from "../../../tidy/sources.js";

const FIXTURE = join(ROOT, "test/fixtures/backup_lineage");

function idsOf(backup: string): bigint[] {
  const { clusterId, pd } = JSON.parse(readFileSync(join(backup, "manifest.json"), "utf8"));
  return [clusterId, ...pd.lineage].map(BigInt);
}

test("the next backup descends from the restored one's cluster and from its ancestor", async () => {
  const { ready, stop } = await startRutile({ args: ["start", ...ANY_PORTS] });
  try {
    await done("--pd", ready.pd, "restore", FIXTURE);
    const db = await open(`rutile://${ready.pd}`);
    assert.is(await db.text.get("k").finally(() => db.close()), "v");
    const backup = join(tmpDir("lineage"), "backup");
    await done("--pd", ready.pd, "backup", backup);
    const ancestors = idsOf(FIXTURE);
    assert.is(ancestors.length, 2);
    for (const id of ancestors) assert.ok(isRestoredAfter(idsOf(backup), [id]), `${id}`);
  } finally {
    await stop();
  }
});

test.run();
