/** What `pd recover` takes over from the memories of the stores. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { rebuildWith } from "../../../src/cli/recover/rebuild.js";
import { rutilepb } from "../../../src/format/pb/index.js";
import { NO_MEMORY, storeMemoryFromPb, storeMemoryToPb } from "../../../src/format/region/index.js";
import { writeNewPd } from "../../../src/node/restore/new_pd.js";
import { loadRawLostTs } from "../../../src/pd/storage/index.js";
import { memoryKv } from "../../support/pd/fake_cluster.js";

test("a rebuilt PD knows the latest loss of raw history that any store has on its disk", async () => {
  const kv = memoryKv();
  const stores = [20n, 30n, 0n].map((rawLostTs, i) => {
    const record = rutilepb.StoreMemory.encode(storeMemoryToPb({ ...NO_MEMORY, rawLostTs })).finish();
    const memory = storeMemoryFromPb(rutilepb.StoreMemory.decode(record));
    return { clusterId: 7n, storeId: i + 1, regions: [], memory, properties: {} };
  });
  await rebuildWith((...data) => writeNewPd(kv, ...data), stores, [9], 1_800_000_000_000);
  assert.is(loadRawLostTs(kv, 7n), 30n);
});

test.run();
