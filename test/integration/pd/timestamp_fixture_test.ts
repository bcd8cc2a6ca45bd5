/** PD's keys `timestamp…`: a directory that has them opens, and PD still writes the same. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { getU64Be } from "../../../src/base/index.js";
import { openEngine } from "../../../src/engine/index.js";
import { withPdDirectory } from "../../../src/pd/index.js";
import { type Kv, loadClusterId, saveTimestamp } from "../../../src/pd/storage/index.js";
import { copyFixture } from "../../support/engine/fixture.js";
import { startStillPd, writeTimestamps } from "../../support/pd/fixtures/make_timestamp_fixture.js";
import { tmpDir } from "../../support/tmp.js";

const RECORDS = {
  timestamp: 1_800_003_605_001_000_000n,
  timestamp_ahead_until: 1_800_036_000_000n,
  timestamp_used: 1_800_003_600_002n,
  timestamp_used_of: 1_800_003_605_001n,
};

function withKv<T>(dataDir: string, work: (kv: Kv, clusterId: bigint) => Promise<T>): Promise<T> {
  return withPdDirectory({ binding: "auto", dataDir }, openEngine, (kv) => work(kv, loadClusterId(kv) ?? 0n));
}

function recordsIn(dataDir: string): Promise<Record<string, bigint>> {
  return withKv(dataDir, async (kv, clusterId) => {
    const records: Record<string, bigint> = {};
    kv.loadPrefix(`/pd/${clusterId}/timestamp`, (key, value) => {
      records[key.replace(/.*\//, "")] = getU64Be(value, 0);
    });
    return records;
  });
}

/** Returns the millisecond of a start's first timestamp, and its log. */
async function started(dataDir: string): Promise<{ ms: bigint; log: string }> {
  const pd = await startStillPd(dataDir);
  const timestamp = await pd.client.timestamp().finally(() => pd.stop());
  return { ms: timestamp >> 18n, log: pd.logs.lines.map(({ message }) => message).join("\n") };
}

test("PD goes on where it stopped, knows why it is ahead, and saves a later end", async () => {
  const dataDir = copyFixture("pd_timestamps");
  const { log, ms } = await started(dataDir);
  assert.is(ms, RECORDS.timestamp_used + 1n);
  assert.match(log, "ahead of the clock since they were reset");
  assert.ok(((await recordsIn(dataDir)).timestamp ?? 0n) > RECORDS.timestamp);
});

test("after a version that saves only the window's end, PD goes on beyond that", async () => {
  const dataDir = copyFixture("pd_timestamps");
  const endMs = RECORDS.timestamp_used_of + 5001n;
  await withKv(dataDir, (kv, clusterId) => saveTimestamp(kv, clusterId, Number(endMs)));
  assert.is((await started(dataDir)).ms, endMs + 1n);
});

test("PD writes the keys as that directory has them", async () => {
  assert.equal(await recordsIn(copyFixture("pd_timestamps")), RECORDS);
  const dataDir = tmpDir("pd-timestamps");
  await writeTimestamps(dataDir);
  assert.equal(await recordsIn(dataDir), RECORDS);
});

test.run();
