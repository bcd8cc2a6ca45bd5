/**
 * A backup that stops on its way has no manifest, so nobody takes it for a whole one.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Cluster } from "../../../src/testing/index.js";
import { backUp } from "../../../src/tools/backup/snapshot/backup.js";
import { ProgressLine } from "../../../src/tools/import_export/progress.js";
import { retryingPd } from "../../support/pd/retrying.js";
import { tmpDir } from "../../support/tmp.js";

class Killed extends ProgressLine {
  override show(): void {
    throw new Error("killed");
  }
}

test("a backup that fails in a file has no manifest", async () => {
  const cluster = new Cluster({ shortTicks: false, mode: "inProcess", stores: 1, memory: true });
  await cluster.start();
  const { pdEndpoints } = cluster;
  const pd = retryingPd(pdEndpoints);
  try {
    await (await cluster.client({ kind: "raw" })).put("k", "v");
    const folder = tmpDir("backup");
    const session = { pd, config: { pdEndpoints }, progress: new Killed() };
    assert.is(await backUp(folder, session).catch((error: Error) => error.message), "killed");
    assert.ok(readdirSync(folder).length > 0, "it had begun to write");
    assert.not(existsSync(join(folder, "manifest.json")));
  } finally {
    pd.close();
    await cluster.stop();
  }
});

test.run();
