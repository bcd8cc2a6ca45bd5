/**
 * Writes test/fixtures/pd_kept: `node build/js/test/support/pd/make_kept_fixture.js DIRECTORY`. It has kept settings,
 * a barrier for readers, and the file by which a writer has asked further readers to leave. Run once per format.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultsOf, PD_FIELDS } from "../../../src/base/config/index.js";
import { saveFixture } from "../engine/fixture.js";
import { tmpDir } from "../tmp.js";
import { startTestPd, testRegion, testStore } from "./embedded.js";
import { FIXTURE_CLOCK } from "./make_gc_fixture.js";

const settings = { "gc.life-time": 7_200_000, "backup.retention": 5000, "backup.gc-hold-time": 9000 };
const kept = {
  configured: { ...defaultsOf(PD_FIELDS), ...settings },
  given: new Set(Object.keys(settings)),
  isTool: false,
};
const dataDir = tmpDir("pd-kept-fixture");
const pd = await startTestPd({ options: { dataDir, kept }, deps: { clock: FIXTURE_CLOCK } });
await pd.client.call("Bootstrap", { store: testStore(1, "127.0.0.1:1"), region: testRegion(1) });
await pd.pd.gc.holdForReaders?.();
await pd.stop();
writeFileSync(join(dataDir, "RUTILE_READERS"), "");
saveFixture(dataDir, process.argv[2] as string);
