/**
 * What goes wrong around a backup or a restore: bad requests, bad files, changed regions, callers that leave.
 * @full
 * @variants RUTILE_ENGINE=librocksdb,rocksdb
 */
import { randomBytes } from "node:crypto";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ok, toHex, utf8, utf8Decode } from "../../../../src/base/index.js";
import { type backup, fromBigInt, type import_sstpb, toNumber } from "../../../../src/format/pb/index.js";
import {
  type BackupRig,
  filesOf,
  importCall,
  responsesOf,
  withBackupRig,
  withTwoStores,
} from "../../../support/backup/rig.js";
import { tableOf } from "../../../support/backup/tables.js";
import { bindingOfEnvironment, bindingPresent } from "../../../support/engine/harness.js";
import { eventually } from "../../../support/eventually.js";
import { encoded } from "../../../support/feed/rig.js";
import { FakePd } from "../../../support/pd/fake_pd.js";
import { unary } from "../../../support/store/tikv_server.js";
import type { FakeClock } from "../../../support/time/fake_clock.js";

const check = bindingPresent(bindingOfEnvironment()) ? test : test.skip;

const clockOf = (rig: BackupRig) => rig.store.served.fixture.clock as FakeClock;
const snapshotsOf = (rig: BackupRig): number => rig.store.served.fixture.engine.stats().snapshotsOpen;
const filesIn = ({ folder }: BackupRig): string[] =>
  readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.includes("."));

/** Writes about `kilobytes` that hardly compress. */
async function fill(rig: BackupRig, kilobytes: number, prefix = "k"): Promise<void> {
  const pairs = Array.from({ length: kilobytes }, (_, i) => [
    `${prefix}${10_000 + i}`,
    randomBytes(750).toString("base64"),
  ]);
  await rig.store.put(Object.fromEntries(pairs));
}

async function oneFile(rig: BackupRig): Promise<backup.File> {
  await rig.store.put({ a: "1", q: "2" });
  return filesOf(await rig.backUp())[0] as backup.File;
}

check("a backup that begins or ends below the GC safe point is refused", () => {
  let safePoint = 0n;
  const pd = Object.assign(new FakePd(), { getGcSafePoint: async () => ok(safePoint) });
  return withBackupRig({ pd, storage: { gcPollIntervalMs: 5 } }, async (rig) => {
    const { commitTs } = await rig.store.put({ a: "1" });
    safePoint = rig.store.ts();
    for (const field of ["endVersion", "startVersion"]) {
      const refusal = await eventually("the store knows the safe point", async () => {
        const [response] = await rig.backUp({ [field]: fromBigInt(commitTs) });
        return response?.error?.msg;
      });
      assert.match(refusal, `GC has passed the timestamp ${commitTs}`);
    }
  });
});

/** Returns by how many seconds the store's clock had to move before `work` was finished. */
async function secondsFor(rig: BackupRig, work: Promise<unknown>): Promise<number> {
  let isDone = false;
  const done = work.finally(() => {
    isDone = true;
  });
  const startedMs = clockOf(rig).monotonicMs();
  await eventually("the end of the work", () => {
    clockOf(rig).advance(500);
    return isDone;
  });
  await done;
  return (clockOf(rig).monotonicMs() - startedMs) / 1000;
}

check("backups and downloads keep to their rate limits", () =>
  withBackupRig({}, async (rig) => {
    await fill(rig, 100);
    const limited = rig.backUp({ rateLimit: 500 });
    const seconds = await secondsFor(rig, limited);
    const [file] = filesOf(await limited) as [backup.File];
    const needed = toNumber(file.size) / 500;
    assert.ok(seconds >= needed - 1, `${seconds} s for ${needed} s`);
    await importCall(rig.store.client, "SetDownloadSpeedLimit", { speedLimit: 500 });
    assert.ok((await secondsFor(rig, rig.download(file))) >= needed - 1);
    const waiting = rig.download(file);
    await importCall(rig.store.client, "SetDownloadSpeedLimit", { speedLimit: 0 });
    assert.is((await waiting).answer.error, null);
  }),
);

/** Starts a backup that has written a part of a file, and then waits for a clock that stands still. */
async function stuckBackup(rig: BackupRig) {
  await fill(rig, 2000);
  const call = rig.call({ rateLimit: 8_000_000 });
  const ended = responsesOf(call).then(
    (responses) => responses,
    (error: { code: status }) => error.code,
  );
  await eventually("an unfinished file", () => filesIn(rig).length > 0);
  return { call, ended };
}

check("a backup whose caller leaves ends, and leaves neither a file nor a snapshot", () =>
  withBackupRig({ backup: { threads: 1 } }, async (rig) => {
    (await stuckBackup(rig)).call.cancel();
    await eventually("the end", () => filesIn(rig).length + snapshotsOf(rig) === 0);
    assert.is(filesOf(await rig.backUp()).length, 2, "its thread serves the next backup");
  }),
);

check("a store that stops tells BR to connect again", () =>
  withBackupRig({}, async (rig) => {
    const { ended } = await stuckBackup(rig);
    await rig.store.served.server.stop(600_000);
    assert.is(await ended, status.UNAVAILABLE);
    assert.equal(filesIn(rig), []);
  }),
);

check("a region that is split while it waits for a thread is backed up in its new parts", () =>
  withBackupRig({ backup: { threads: 1 } }, async (rig) => {
    await rig.store.put({ p: "1", x: "2" });
    await rig.store.split("m");
    const { ended } = await stuckBackup(rig);
    await rig.store.split("t");
    await secondsFor(rig, ended);
    const responses = (await ended) as backup.BackupResponse[];
    assert.equal(
      responses.map(({ startKey }) => utf8Decode(startKey)),
      ["", "m", "t"],
    );
    assert.is(filesOf(responses).length, 4);
  }),
);

check("a file that is missing, cut or damaged is refused by name at its download", () =>
  withTwoStores([{}, {}], async (from, to) => {
    const file = await oneFile(from);
    const [path, whole] = [join(from.folder, file.name), from.bytesOf(file)];
    const refusal = async (fields: import_sstpb.IDownloadRequest = {}) =>
      (await to.download(file, fields)).answer.error?.message ?? "accepted";
    assert.match(await refusal({ sst: { uuid: utf8("short") } }), /uuid of 16 bytes/);
    assert.match(await refusal({ sst: { cfName: "lock" } }), `${file.name}: cf lock`);
    assert.match(await refusal({ name: "../other.sst" }), /not a valid file name/);
    assert.match(await refusal({ name: "x".repeat(70_000) }), /more than 65536 bytes/);
    writeFileSync(path, whole.subarray(0, -9));
    assert.match(await refusal(), `${path}: it has ${whole.length - 9} bytes instead of ${whole.length}`);
    assert.match(await refusal({ sst: { length: 0 } }), new RegExp(`${path} at .*cut off`));
    writeFileSync(path, Buffer.from(whole).fill(0x55, 3, 4));
    assert.match(await refusal(), `${path} at offset 0: a block checksum does not match`);
    rmSync(path);
    assert.match(await refusal(), `${path} does not exist`);
    assert.is(to.store.metric("tikv_import_error_counter download"), 5);
  }),
);

check("a download answers its first and last key, and an ingest checks what TiKV checks", () =>
  withTwoStores([{}, {}], async (from, to) => {
    const file = await oneFile(from);
    const { answer, sst } = await to.download(file);
    assert.equal(
      [answer.range?.start, answer.range?.end].map((key) => toHex(key ?? utf8(""))),
      from.stored("write").map(([key]) => toHex(key)),
    );
    assert.ok((await to.download(file, { sst: { range: { start: encoded("r") } } })).answer.isEmpty);
    const { confVer, version } = to.store.regionOf();
    const newerPeers = { ...sst, regionEpoch: { version, confVer: confVer + 1 } };
    assert.ok((await to.ingest([newerPeers]))?.epochNotMatch);
    assert.ok((await to.ingest([sst, { ...sst, uuid: randomBytes(16) }]))?.staleCommand);
    await to.store.split("m");
    assert.ok((await to.ingest([sst], "q"))?.epochNotMatch);
    assert.ok((await to.ingest([(await to.download(file, {}, "q")).sst], "q"))?.keyNotInRegion);
    assert.equal(to.stored("write"), []);
    const right = await to.download(file, { sst: { range: { start: encoded("m") } } }, "q");
    const request = { context: to.store.contextOf("q"), sst: right.sst };
    assert.is((await importCall(to.store.client, "Ingest", request)).error, null);
    assert.ok((await to.ingest([right.sst], "q"))?.staleCommand, "it is ingested once");
    assert.is(to.stored("write").length, 1);
  }),
);

check("a raw key that is the end of a region goes to the next one, though BR's range includes it", () =>
  withBackupRig({}, async (rig) => {
    const request = { context: rig.store.contextOf(), splitKeys: [utf8("m")], isRawKv: true };
    await unary(rig.store.client, "SplitRegion", request);
    await eventually("two leaders", () => rig.store.served.fixture.store.leaderless().length === 0);
    writeFileSync(join(rig.folder, "f"), await tableOf(["a", "m"].map((key) => [utf8(key), utf8("1")])));
    await rig.restore([{ name: "f" }], { sst: { range: { end: utf8("m") } } });
    assert.equal(
      rig.stored("default").map(([key]) => utf8Decode(key)),
      ["a"],
    );
  }),
);

check("a file that is replaced between its download and its ingest writes nothing unchecked", () =>
  withBackupRig({}, async (rig) => {
    const save = async (keys: string[]) =>
      writeFileSync(join(rig.folder, "f"), await tableOf(keys.map((key) => [utf8(key), utf8("1")])));
    await save(["a", "b"]);
    const { sst } = await rig.download({ name: "f" });
    await save(["a", "z"]);
    assert.match((await rig.ingest([sst]))?.message ?? "", /f has changed since it was downloaded/);
    assert.equal(rig.stored("default"), []);
  }),
);

check("an ingest that a split breaks off is repeated and ends right, without rows in the change feed", () =>
  withTwoStores([{}, {}], async (from, to) => {
    await fill(from, 4000);
    const files = filesOf(await from.backUp());
    const downloads = await Promise.all(files.toReversed().map((file) => to.download(file)));
    await importCall(to.store.client, "SetDownloadSpeedLimit", { speedLimit: 25_000_000 });
    const broken = to.ingest(downloads.map(({ sst }) => sst));
    await eventually("the first values", () => to.stored("default").length > 0);
    await to.store.split("x");
    await importCall(to.store.client, "SetDownloadSpeedLimit", { speedLimit: 0 });
    assert.ok((await broken)?.epochNotMatch);
    assert.equal(to.stored("write"), [], "no record is there before its value");
    // The feed begins below the restored versions, so only their marks keep them out of it.
    const feed = await to.store.liveFeed({ checkpointTs: 1 });
    await to.restore(files);
    await to.store.put({ written: "1" });
    assert.equal(
      (await feed.take()).map((line) => /(\w+)=/.exec(line)?.[1]),
      ["written"],
    );
    const restored = await to.scan(from.store.ts() + 10_000n);
    assert.ok(restored.join() === [...(await from.scan()), "written=1"].join());
  }),
);

check("the mode that BR switches to is reported back", () =>
  withBackupRig({}, async ({ store: { client } }) => {
    await importCall(client, "SwitchMode", { mode: 1 });
    assert.is((await importCall(client, "GetMode", {})).mode, 1);
  }),
);

test.run();
