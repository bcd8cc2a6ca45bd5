/**
 * The timestamps of a server's PD when its disk is slow or its process is paused, in virtual time.
 * @alone
 */
import "../../support/time/virtual_clocks.js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOUR_MS, MINUTE_MS, NULL_LOGGER } from "../../../src/base/index.js";
import { REAL_CLOCK, sleep } from "../../../src/base/timers/index.js";
import { tsPhysical } from "../../../src/format/codec/index.js";
import { awaitClock, TsoService } from "../../../src/pd/server/tso.js";
import { type Kv, saveTimestamp } from "../../../src/pd/storage/index.js";
import { TSO_SAVE_INTERVAL_MS, TSO_UPDATE_INTERVAL_MS } from "../../../src/pd/tso/index.js";
import { pass, within } from "../../support/time/virtual_process.js";

async function startService(isExact: boolean) {
  const disk = { syncMs: 1, isFull: false };
  const warnings: string[] = [];
  const save = (): Promise<void> => (disk.isFull ? Promise.reject(new Error("no space")) : sleep(disk.syncMs));
  const kv: Kv = { load: () => undefined, loadPrefix: () => {}, save };
  const logger = { ...NULL_LOGGER, warn: (message: string) => void warnings.push(message) };
  const intervals = { saveIntervalMs: TSO_SAVE_INTERVAL_MS, updateIntervalMs: TSO_UPDATE_INTERVAL_MS };
  // A pause moves both clocks, and no timer fires meanwhile.
  const clock = {
    ...REAL_CLOCK,
    pausedMs: 0,
    nowMs: (): number => REAL_CLOCK.nowMs() + clock.pausedMs,
    monotonicMs: (): number => REAL_CLOCK.monotonicMs() + clock.pausedMs,
  };
  const service = new TsoService(
    { ...intervals, pendingMax: 100, isExact: () => isExact },
    { kv, logger, clusterId: 1n, clock, onFatal: (error) => logger.warn(error.message) },
  );
  await within(1, service.start());
  return { clock, disk, service, warnings };
}

async function physicalMsOf(service: TsoService): Promise<number> {
  const ts = await service.next();
  assert.ok(ts !== undefined, "the request is refused");
  return Number(tsPhysical(ts));
}

for (const [name, isExact] of [
  ["beside its only store", true],
  ["of a cluster", false],
] as const) {
  test(`a PD ${name} waits for a slow save after an idle period, and gives no timestamp from before`, async () => {
    const { disk, service, warnings } = await startService(isExact);
    await pass(HOUR_MS);
    disk.syncMs = 4000;
    const askedMs = Date.now();
    const first = physicalMsOf(service);
    await pass(2 * TSO_UPDATE_INTERVAL_MS);
    const given = await within(disk.syncMs, Promise.all([first, physicalMsOf(service)]));
    const ageMs = askedMs - Math.min(...given);
    assert.ok(ageMs <= 0, `the timestamp is ${ageMs} ms old`);
    assert.equal(warnings, ["timestamps are waiting for a slow write of PD; check its disk or etcd"]);
    await within(MINUTE_MS, service.stop());
  });

  test(`a PD ${name} gives no old timestamp if it refuses the first request after an idle period`, async () => {
    const { service } = await startService(isExact);
    await pass(HOUR_MS);
    const askedMs = Date.now();
    service.request(0, ({ kind }) => assert.is(kind, "refused"));
    assert.ok((await within(1, physicalMsOf(service))) >= askedMs);
    await within(MINUTE_MS, service.stop());
  });

  const lagMs = isExact ? 0 : TSO_UPDATE_INTERVAL_MS;

  test(`a busy PD ${name} answers at once, and at most a step late, if saves take up to a second`, async () => {
    const { disk, service } = await startService(isExact);
    const answersAtOnce = async (): Promise<void> => {
      for (const endMs = Date.now() + 15_000; Date.now() < endMs; await pass(7)) {
        const ts = service.atOnce(1);
        assert.ok(ts !== undefined && Date.now() - Number(tsPhysical(ts)) <= lagMs, `saves of ${disk.syncMs} ms`);
      }
    };
    disk.syncMs = 300;
    await answersAtOnce();
    // Requests may wait for the first slow saves, by which PD learns of them.
    disk.syncMs = 1000;
    for (const endMs = Date.now() + 4000; Date.now() < endMs; await pass(7)) service.atOnce(1);
    await answersAtOnce();
    disk.syncMs = 1;
    await answersAtOnce();
    assert.ok(service.windowEndMs <= Date.now() + TSO_SAVE_INTERVAL_MS, "windows are short again");
    await within(MINUTE_MS, service.stop());
  });

  test(`a busy PD ${name} lets requests wait when a slow save outlasts its window`, async () => {
    const { disk, service, warnings } = await startService(isExact);
    disk.syncMs = MINUTE_MS;
    const { windowEndMs } = service;
    while (service.atOnce(1) !== undefined && Date.now() < windowEndMs + 1000) await pass(10);
    const askedMs = Date.now();
    assert.ok(askedMs >= windowEndMs && askedMs <= windowEndMs + lagMs + 10);
    disk.syncMs = 1;
    assert.ok((await within(2 * MINUTE_MS, physicalMsOf(service))) >= askedMs - lagMs);
    assert.equal(warnings, ["timestamps are waiting for a slow write of PD; check its disk or etcd"]);
    await within(MINUTE_MS, service.stop());
  });

  test(`a busy PD ${name} gives no old timestamp after a pause at any moment, also within a save`, async () => {
    for (let busyMs = 10; busyMs < TSO_SAVE_INTERVAL_MS + 300; busyMs += 130) {
      const { clock, disk, service } = await startService(isExact);
      disk.syncMs = 150;
      for (let ms = 0; ms < busyMs; ms += 10) await Promise.all([service.atOnce(1), pass(10)]);
      clock.pausedMs += 18_000;
      const askedMs = clock.nowMs();
      const given = await within(1000, Promise.all([physicalMsOf(service), physicalMsOf(service)]));
      const ageMs = askedMs - Math.min(...given);
      assert.ok(ageMs <= lagMs, `after ${busyMs} ms of work, the timestamp is ${ageMs} ms old`);
      await within(MINUTE_MS, service.stop());
    }
  });
}

test("a request is refused if the save after an idle period fails", async () => {
  const { disk, service, warnings } = await startService(true);
  await pass(HOUR_MS);
  disk.isFull = true;
  assert.is(await within(1000, service.next()), undefined);
  assert.equal(warnings, ["no space"]);
  await service.stop();
});

test("a start waits for the clock to pass a saved window, but not for a clock that was set back far", async () => {
  for (const [aheadMs, isAwaited] of [
    [-1, false],
    [0, true],
    [5000, true],
    [MINUTE_MS, false],
  ] as const) {
    const saved = new Map<string, Uint8Array | undefined>();
    const save: Kv["save"] = async (changes) => {
      for (const { key, value } of changes) saved.set(key, value);
    };
    const kv: Kv = { load: (key) => saved.get(key), loadPrefix: () => {}, save };
    const beganMs = Date.now();
    await saveTimestamp(kv, 1n, beganMs + aheadMs);
    await within(2 * MINUTE_MS, awaitClock(kv, 1n, REAL_CLOCK));
    assert.ok(isAwaited ? Date.now() > beganMs + aheadMs : Date.now() === beganMs, `${aheadMs} ms ahead`);
  }
});

test("newestIssued takes no timestamp, and atOnce never returns one that was given before", async () => {
  const { service } = await startService(true);
  const ts = service.atOnce(3);
  assert.ok(ts !== undefined);
  assert.is(service.newestIssued(), ts);
  await pass(HOUR_MS);
  assert.is(service.newestIssued(), ts);
  assert.is(service.atOnce(0), undefined);
  await within(MINUTE_MS, service.stop());
  assert.is(service.newestIssued(), undefined);
});

test.run();
