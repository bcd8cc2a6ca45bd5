/** The periodic consistency check across restarts. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOUR_MS, NULL_LOGGER, NULL_METRICS, utf8 } from "../../../src/base/index.js";
import { CONSISTENCY_DUTY_KEY } from "../../../src/format/codec/index.js";
import type { RegionRouter } from "../../../src/store/raftstore/index.js";
import { ConsistencyCheck } from "../../../src/store/storage/debug/consistency.js";
import type { StoreDebug } from "../../../src/store/storage/debug/store.js";
import { DutyRecord } from "../../../src/store/storage/duty_record.js";
import { memoryEngine } from "../../support/store/fixture.js";
import { FakeClock } from "../../support/time/fake_clock.js";

test("each process waits for the rest of the interval, and checks the next region", async () => {
  const [engine, clock] = [await memoryEngine(), new FakeClock()];
  const peers = [
    ["m", ""],
    ["", "m"],
  ].map(([start = "", end = ""], regionId) => ({
    regionId,
    isLeader: true,
    region: { startKey: utf8(start), endKey: utf8(end) },
  }));
  const checked: number[] = [];
  const send = (regionId: number): "sent" => {
    checked.push(regionId);
    return "sent";
  };
  const router = {
    send,
    delegates: () => peers,
    delegate: (id: number) => peers[id],
  } as unknown as RegionRouter;
  for (const hours of [3, 2, 2]) {
    const waits: { ms: number; go: () => void }[] = [];
    const after = (ms: number, go: () => void): (() => void) => {
      waits.push({ ms, go });
      return () => {};
    };
    new ConsistencyCheck({
      ...{ router, clock, timers: { after }, logger: NULL_LOGGER, metrics: NULL_METRICS },
      debug: { isIdle: true } as StoreDebug,
      record: new DutyRecord(engine, CONSISTENCY_DUTY_KEY),
    }).start(3 * HOUR_MS);
    assert.is(waits[0]?.ms, hours * HOUR_MS);
    clock.advance(hours * HOUR_MS);
    waits[0]?.go();
    await engine.sync();
    clock.advance(HOUR_MS);
  }
  assert.equal(checked, [1, 0, 1]);
  await engine.close();
});

test.run();
