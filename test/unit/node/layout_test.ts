/** Which command takes which directory. integration/node/directories runs the commands themselves. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../src/base/index.js";
import { checkPdDir, checkStoreDir, checkUpDir, nodeDirs } from "../../../src/node/layout.js";
import { tmpDirInMemory } from "../../support/tmp.js";

const CHECKS = {
  start: (base: string) => nodeDirs({ base, pd: join(base, "pd"), store: join(base, "store") }),
  up: checkUpDir,
  pd: checkPdDir,
  store: checkStoreDir,
};

/** The names in a directory, and the commands that take it. */
const CASES = {
  "lost+found": "start up pd store",
  "up/pd/CURRENT up/store-1": "start up pd store",
  CURRENT: "pd",
  "db/CURRENT": "store",
  "CURRENT db/CURRENT": "pd store",
  "CURRENT ../snap": "",
  "store/db/CURRENT": "start pd store",
  "store-1/db/CURRENT": "pd store",
  "store-1/db/CURRENT store": "pd store",
  "store-2/db/CURRENT": "pd store",
  "store-3/db/RUTILE_MANIFEST store-1": "pd store",
  "store-2/db/CURRENT pd": "pd store",
  "store-2/db/CURRENT pd-1/CLUSTER_IN_ETCD": "pd store",
  "store/db/CURRENT pd": "start pd store",
  "pd/CLUSTER_IN_ETCD store-1/db/CURRENT store-2": "up",
  "etcd/CURRENT pd-1 store-2/db/CURRENT": "up pd store",
  "pd-2": "up pd store",
  "pd/CURRENT store": "start up",
  "pd/CURRENT store store-2": "start up",
  "pd/CURRENT store GROWN_BY_UP": "start up",
  "pd/CURRENT store store-2 GROWN_BY_UP": "up",
  "pd/CURRENT store-1": "start up",
  "pd/CURRENT store-1 store-2": "up",
  "etcd/CURRENT pd-1 store-1": "up",
};

for (const [names, expected] of Object.entries(CASES)) {
  test(`a directory with ${names}`, () => {
    const dir = join(tmpDirInMemory("layout"), "db");
    for (const name of names.split(" ")) mkdirSync(join(dir, name), { recursive: true });
    const taking = Object.entries(CHECKS).flatMap(([command, check]) => {
      try {
        check(dir);
        return [command];
      } catch (error) {
        assert.ok(error instanceof TikvError && error.code === "RUTILE:Start:Directory");
        return [];
      }
    });
    assert.is(taking.join(" "), expected);
  });
}

test.run();
