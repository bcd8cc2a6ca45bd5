/**
 * The bound on the entries whose rows wait for the disk.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CF_PREFIX, rangeCacheLimits } from "../../../../../src/engine/index.js";
import { coldEngine } from "../../../../support/engine/cached_engine.js";
import type { ColdDisk } from "../../../../support/engine/cold_disk.js";
import { withRig } from "../../../../support/feed/rig.js";

const REGIONS = "tikv_cdc_captured_region_total";
const LONG = "L".repeat(1000);

test("2,048 entries may wait, and the next one ends the subscription", () => {
  const engine = coldEngine({ hitPercent: 0 }, rangeCacheLimits(0));
  const { fetcher } = engine.disk as ColdDisk;
  return withRig({ engine }, async (rig) => {
    const keys = Array.from({ length: 2049 }, (_, i) => `k${1000 + i}`);
    const { startTs } = await rig.prewrite(Object.fromEntries(keys.map((key) => [key, LONG])));
    const watch = rig.watch(rig.ts());
    await watch.scanned();
    let answer = (): void => {};
    const answered = new Promise<void>((resolve) => {
      answer = resolve;
    });
    const fetch = fetcher.fetch.bind(fetcher);
    fetcher.fetch = async (order, needs) => {
      await fetch(order, needs);
      if ([...needs.values()].some(({ key }) => key[0] === CF_PREFIX.default)) await answered;
    };
    const commitTs = rig.ts();
    for (const key of keys.slice(0, -1)) await rig.commit(startTs, [key], commitTs);
    assert.is(rig.metric(REGIONS), 1);
    await rig.commit(startTs, keys.slice(-1), commitTs);
    assert.is(rig.metric(REGIONS), 0);
    assert.match((await watch.take()).join(), /^[^,]*congested[^,]*$/i);
    answer();
    const next = rig.watch(rig.ts());
    await next.scanned();
    const later = await rig.put({ k1000: "new" });
    assert.equal(await next.take(), [`put k1000=new old=L*1000 ${later.commitTs}`]);
  });
});

test.run();
