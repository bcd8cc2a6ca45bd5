/** PD's records of GC and of kept settings: a directory that has them opens, and PD writes the same. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { defaultsOf, PD_FIELDS } from "../../../src/base/config/index.js";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { ifReadersLeft } from "../../../src/engine/index.js";
import { toBigInt } from "../../../src/format/pb/index.js";
import { TTL_NEVER } from "../../../src/pd/gc/index.js";
import {
  engineKv,
  gcLifeTimeChange,
  loadClusterId,
  loadKeptSettings,
  restoredTsChange,
} from "../../../src/pd/storage/index.js";
import { copyFixture } from "../../support/engine/fixture.js";
import { openDiskEngine } from "../../support/engine/harness.js";
import { startTestPd } from "../../support/pd/embedded.js";
import { FIXTURE_CLOCK, writeKeyspaceGc } from "../../support/pd/fixtures/make_gc_fixture.js";
import { tmpDir } from "../../support/tmp.js";

/** Keys, with ID for the cluster, and values. The hour of "backup" counts from the next second. */
const RECORDS = [
  ["/pd/ID/gc/keyspace/1/safe_point", "63eb89da4ed00ab"],
  [
    "/pd/ID/gc/keyspace/1/safe_point/service/backup",
    '{"service_id":"backup","expired_at":1800003601,"safe_point":450000000000000301}',
  ],
  [
    "/pd/ID/gc/keyspace/1/safe_point/service/feed",
    '{"service_id":"feed","expired_at":9223372036854775807,"safe_point":450000000000000401}',
  ],
  ["/pd/ID/gc/keyspace/1/txn_safe_point", "450000000000000201"],
];

const copyOfFixture = (): string => copyFixture("pd_keyspace_gc");

async function recordsIn(dataDir: string): Promise<string[][]> {
  const engine = await openDiskEngine("auto", dataDir);
  const records: string[][] = [];
  engineKv(engine).loadPrefix("/pd/", (key, value) => {
    if (key.includes("/gc/keyspace/")) records.push([key.replace(/\d+/, "ID"), utf8Decode(value)]);
  });
  await engine.close();
  return records;
}

test("a directory opens with the safe points and barriers of its keyspace", async () => {
  const options = { dataDir: copyOfFixture() };
  const pd = await startTestPd({ options, deps: { clock: FIXTURE_CLOCK } });
  try {
    const { gcState } = await pd.client.call("GetGCState", { keyspaceScope: { keyspaceId: 1 } });
    assert.ok(gcState?.isKeyspaceLevelGc);
    assert.is(toBigInt(gcState.gcSafePoint), 450_000_000_000_000_171n);
    assert.is(toBigInt(gcState.txnSafePoint), 450_000_000_000_000_201n);
    assert.equal(
      gcState.gcBarriers.map(({ barrierId, barrierTs, ttlSeconds }) => [
        barrierId,
        toBigInt(barrierTs),
        toBigInt(ttlSeconds),
      ]),
      [
        ["backup", 450_000_000_000_000_301n, 3601n],
        ["feed", 450_000_000_000_000_401n, TTL_NEVER],
      ],
    );
  } finally {
    await pd.stop();
  }
});

test("PD writes the records of a keyspace as that directory has them", async () => {
  assert.equal(await recordsIn(copyOfFixture()), RECORDS);
  const dataDir = tmpDir("pd-gc-written");
  await writeKeyspaceGc(dataDir);
  assert.equal(await recordsIn(dataDir), RECORDS);
});

test("the end of a restore is a decimal text, and older directories have none", async () => {
  const dataDir = copyOfFixture();
  const restoredTs = async (): Promise<bigint> => {
    const pd = await startTestPd({ options: { dataDir }, deps: { clock: FIXTURE_CLOCK } });
    const { gcState } = await pd.client.call("GetGCState", {}).finally(() => pd.stop());
    return toBigInt(gcState?.restoredTs ?? 1);
  };
  assert.is(await restoredTs(), 0n);
  const engine = await openDiskEngine("auto", dataDir);
  const kv = engineKv(engine);
  const id = loadClusterId(kv) ?? 0n;
  const record = { key: `/pd/${id}/gc/restored_ts`, value: utf8("450000000000000501") };
  assert.equal(restoredTsChange(id, 450_000_000_000_000_501n), record);
  await kv.save([record]);
  await engine.close();
  assert.is(await restoredTs(), 450_000_000_000_000_501n);
});

test("the life time is stored in decimal milliseconds", () => {
  assert.equal(gcLifeTimeChange(7n, 600_000), { key: "/pd/7/gc/life_time", value: utf8("600000") });
});

test("the kept settings begin with the life time that an older version has recorded, and follow it", async () => {
  const dataDir = copyOfFixture();
  const configured = { ...defaultsOf(PD_FIELDS), "backup.retention": 5000 };
  const start = async (): Promise<unknown[]> => {
    const kept = { configured, given: new Set<string>(), isTool: false };
    const pd = await startTestPd({ options: { dataDir, kept }, deps: { clock: FIXTURE_CLOCK } });
    const { isDisabled, lifeTimeMs } = pd.pd.gc;
    await pd.stop();
    return [isDisabled, lifeTimeMs];
  };
  /** Writes what an older version does at its start, and returns the record that it does not know. */
  const startOlder = async (lifeTimeMs: number | undefined): Promise<string> => {
    const engine = await openDiskEngine("auto", dataDir);
    const kv = engineKv(engine);
    const id = loadClusterId(kv) ?? 0n;
    await kv.save([gcLifeTimeChange(id, lifeTimeMs)]);
    const record = utf8Decode(kv.load(`/pd/${id}/config/kept`) ?? utf8("none"));
    await engine.close();
    return record;
  };
  assert.is(await startOlder(7000), "none");
  assert.equal(await start(), [false, 7000]);
  assert.is(await startOlder(9000), '{"gc.life-time":7000,"backup.retention":5000,"backup.gc-hold-time":86400000}');
  assert.equal(await start(), [false, 9000]);
  await startOlder(undefined);
  assert.equal(await start(), [true, 9000]);
});

test("a stored directory keeps its settings, and the time since which readers hold GC back", async () => {
  const dataDir = copyFixture("pd_kept");
  const kept = { configured: defaultsOf(PD_FIELDS), given: new Set<string>(), isTool: false };
  const clock = { ...FIXTURE_CLOCK, nowMs: () => FIXTURE_CLOCK.nowMs() + 60_000 };
  const pd = await startTestPd({ options: { dataDir, kept }, deps: { clock } });
  let holds = 0;
  try {
    const { gc } = pd.pd;
    for (const _ of [1, 2]) {
      await ifReadersLeft(dataDir, async () => {
        holds++;
        await gc.holdForReaders?.();
      });
    }
    const { gcState } = await pd.client.call("GetGCState", {});
    const barriers = gcState?.gcBarriers?.map(({ barrierId }) => barrierId);
    assert.equal([gc.lifeTimeMs, holds, barriers], [7_200_000, 1, ["rutile-readers-1800000000"]]);
  } finally {
    await pd.stop();
  }
  const engine = await openDiskEngine("auto", dataDir);
  const kv = engineKv(engine);
  const recorded = loadKeptSettings(kv, loadClusterId(kv) ?? 0n);
  await engine.close();
  assert.equal([recorded["backup.retention"], recorded["backup.gc-hold-time"]], [5000, 9000]);
});

test.run();
