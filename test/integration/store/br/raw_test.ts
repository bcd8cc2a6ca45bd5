/**
 * Backups and loads of raw pairs, in each key mode.
 * @full
 * @variants RUTILE_ENGINE=librocksdb,rocksdb,memory
 */
import { randomBytes } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../src/base/index.js";
import { API_VERSION, type ApiVersion } from "../../../../src/format/codec/index.js";
import { type backup, fromBigInt, import_sstpb, toBigInt } from "../../../../src/format/pb/index.js";
import { type BackupRig, filesOf, loadCall, withBackupRig, withTwoStores } from "../../../support/backup/rig.js";
import { bindingOfEnvironment, bindingPresent } from "../../../support/engine/harness.js";
import { unary } from "../../../support/store/tikv_server.js";
import type { FakeClock } from "../../../support/time/fake_clock.js";

const check = bindingPresent(bindingOfEnvironment()) ? test : test.skip;
const { V1, V1TTL, V2 } = API_VERSION;
const inMode = (apiVersion: ApiVersion) => ({ storage: { apiVersion } });

/** The raw side of a store, with the keys of the default keyspace in API V2. */
class Raw {
  readonly mode: ApiVersion;

  constructor(private readonly rig: BackupRig) {
    this.mode = rig.store.served.fixture.store.storage.batch.apiVersion;
  }

  get context() {
    return { ...this.rig.store.contextOf(), apiVersion: this.mode === V2 ? V2 : V1 };
  }

  get range() {
    return { startKey: this.key(""), endKey: utf8(this.mode === V2 ? "r\0\0\x01" : "") };
  }

  key(text: string): Uint8Array {
    return utf8(this.mode === V2 ? `r\0\0\0${text}` : text);
  }

  advance(seconds: number): void {
    (this.rig.store.served.fixture.clock as FakeClock).advance(1000 * seconds);
  }

  async put(key: string, value: string | null, ttl = 0): Promise<void> {
    const { client } = this.rig.store;
    const request = { context: this.context, key: this.key(key) };
    const { error, regionError } = await (value === null
      ? unary(client, "RawDelete", request)
      : unary(client, "RawPut", { value: utf8(value), ttl, ...request }));
    assert.equal([error, regionError], ["", null]);
  }

  async pairs(): Promise<string[]> {
    const { kvs } = await unary(this.rig.store.client, "RawScan", {
      context: this.context,
      limit: 999,
      ...this.range,
    });
    return kvs.map(({ key, value }) => `${utf8Decode(key.subarray(this.key("").length))}=${utf8Decode(value)}`);
  }

  async sums(): Promise<bigint[]> {
    const sums = await unary(this.rig.store.client, "RawChecksum", {
      context: this.context,
      ranges: [this.range],
    });
    return [sums.checksum, sums.totalKvs, sums.totalBytes].map(toBigInt);
  }

  backUp(fields: backup.IBackupRequest = {}) {
    return this.rig.backUp({ isRawKv: true, dstApiVersion: this.mode, ...this.range, ...fields });
  }

  /** Loads pairs by RawWrite, and returns the text of an error. */
  async load(pairs: Record<string, string | null>, batch: import_sstpb.IRawWriteBatch = {}) {
    const { regionEpoch = null, regionId = 0 } = this.context;
    const meta = { uuid: randomBytes(16), regionId, regionEpoch, apiVersion: this.mode };
    const call = loadCall(this.rig.store.client, "RawWrite", meta);
    const loaded = Object.entries(pairs).map(([key, value]) => {
      return {
        key: this.key(key),
        value: utf8(value ?? ""),
        op: import_sstpb.Pair.OP[value === null ? "Delete" : "Put"],
      };
    });
    call.send({ pairs: loaded, ts: fromBigInt(this.rig.store.ts()), ...batch });
    const { error, metas } = await call.end();
    assert.equal(
      metas.map(({ cfName }) => cfName),
      ["default"],
    );
    const refusal = (await this.rig.ingest(metas))?.message;
    if (error !== null) assert.match(refusal ?? "", error.message);
    return error?.message ?? refusal;
  }
}

for (const [from, to] of [
  ["V1", "V1"],
  ["V1TTL", "V1TTL"],
  ["V2", "V2"],
  ["V1", "V2"],
  ["V1TTL", "V2"],
] as const) {
  check(`${from} into ${to}: the pairs that are alive, with their expiry and RawChecksum's sums`, () =>
    withTwoStores([inMode(API_VERSION[from]), inMode(API_VERSION[to])], async (first, second) => {
      const [source, target] = [new Raw(first), new Raw(second)];
      first.store.served.fixture.pd.nextTs += 5000n;
      for (const [key, value] of [
        ["a", "old"],
        ["a", "1"],
        ["empty", ""],
        ["gone", "1"],
        ["gone", null],
      ] as const) {
        await source.put(key, value);
      }
      if (from !== "V1") {
        await source.put("expired", "1", 5);
        await source.put("expires", "1", 50);
        source.advance(10);
      }
      const responses = await source.backUp({ dstApiVersion: target.mode });
      const [file] = filesOf(responses) as [backup.File];
      assert.equal(
        responses.map(({ apiVersion, startKey }) => [apiVersion, utf8Decode(startKey)]),
        [[target.mode, utf8Decode(source.key(""))]],
      );
      assert.equal([file.startKey, file.endKey].map(utf8Decode), Object.values(target.range).map(utf8Decode));
      assert.match(file.name, from === "V2" ? /_[0-9a-f]{64}_\d+_default.sst$/ : /^\d+\/\d+_\d+_default.sst$/);
      // It takes a batch of timestamps, which the restored versions are ahead of.
      await target.put("a", null);
      await second.replaceData([]);
      second.store.served.fixture.pd.nextTs += 10_000n;
      await second.restore([file], { isRawKv: true });
      assert.equal(await target.pairs(), await source.pairs());
      assert.equal([file.crc64xor, file.totalKvs, file.totalBytes].map(toBigInt), await target.sums());
      target.advance(50);
      await target.put("a", "after the restore");
      assert.equal(await target.pairs(), ["a=after the restore", "empty="]);
    }),
  );
}

check("a backup for another key mode is refused, and so is its restore into one", () =>
  withTwoStores([inMode(V1TTL), inMode(V1)], async (first, second) => {
    const source = new Raw(first);
    await source.put("a", "1");
    const [refused] = await source.backUp({ dstApiVersion: V1 });
    assert.match(refused?.error?.msg ?? "", /invalid backup version, cur: V1ttl, dst: V1/);
    const [file] = filesOf(await source.backUp()) as [backup.File];
    for (const apiVersion of [V1TTL, V2]) {
      const { sst } = await second.download(file, { sst: { apiVersion } });
      assert.match((await second.ingest([sst]))?.message ?? "", /_default.sst is of API version .*this store has V1/);
    }
    assert.equal(second.stored("default"), []);
  }),
);

check("V2: a range beyond the raw keys is refused, and so are versions ahead of PD's clock", () =>
  withTwoStores([inMode(V2), inMode(V2)], async (first, second) => {
    const source = new Raw(first);
    first.store.served.fixture.pd.nextTs += 1_000_000n;
    await source.put("a", "1");
    const [refused] = await source.backUp({ endKey: utf8("") });
    assert.match(refused?.error?.msg ?? "", /both ends of a raw backup/);
    const { sst } = await second.download(filesOf(await source.backUp())[0] as backup.File);
    assert.match((await second.ingest([sst]))?.message ?? "", /ahead of PD's clock.*reset-ts/);
    assert.equal(second.stored("default"), []);
  }),
);

for (const mode of ["V1", "V1TTL", "V2"] as const) {
  check(`${mode}: RawWrite puts, deletes and expires, and later writes win`, () =>
    withBackupRig(inMode(API_VERSION[mode]), async (rig) => {
      const raw = new Raw(rig);
      await raw.put("gone", "1");
      assert.is(await raw.load({ a: "1", b: "2", gone: null }), undefined);
      await raw.put("b", "later");
      const withTtl = await raw.load({ c: "3" }, { ttl: 5 });
      assert.is(withTtl, mode === "V1" ? "ttl is not enabled, but get put request with ttl" : undefined);
      assert.equal(await raw.pairs(), ["a=1", "b=later", ...(mode === "V1" ? [] : ["c=3"])]);
      raw.advance(5);
      assert.equal(await raw.pairs(), ["a=1", "b=later"]);
      assert.match((await raw.load({ ["k".repeat(9000)]: "1" })) ?? "", /max key size/);
    }),
  );
}

check("V2: restored and loaded raw pairs make no rows in the change feed", () =>
  withTwoStores([inMode(V2), inMode(V2)], async (first, second) => {
    const [source, target] = [new Raw(first), new Raw(second)];
    first.store.served.fixture.pd.nextTs += 5000n;
    await source.put("restored", "1");
    const feed = await second.store.liveFeed({ kvApi: 1 });
    second.store.served.fixture.pd.nextTs += 10_000n;
    await second.restore(filesOf(await source.backUp()));
    await target.load({ loaded: "1" });
    await target.put("written", "1");
    assert.equal(
      (await feed.take()).map((line) => /\0(\w+)=/.exec(line)?.[1]),
      ["written"],
    );
    assert.equal(await target.pairs(), ["loaded=1", "restored=1", "written=1"]);
  }),
);

test.run();
