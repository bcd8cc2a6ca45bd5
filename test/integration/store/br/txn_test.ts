/**
 * Backups of transactional keys on one store, and their restore into another.
 * @full
 * @variants RUTILE_ENGINE=rocksdb,librocksdb,memory
 */
import { createDecipheriv, createHash, randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, toHex, utf8, utf8Decode } from "../../../../src/base/index.js";
import { crc64 } from "../../../../src/base/kernel/index.js";
import { API_VERSION, LOCK_TYPE, newLock, newWrite, WRITE_TYPE } from "../../../../src/format/codec/index.js";
import { type backup, fromBigInt, import_sstpb, toBigInt, toNumber } from "../../../../src/format/pb/index.js";
import { type BackupRig, filesOf, withBackupRig, withTwoStores } from "../../../support/backup/rig.js";
import { readTable, textOf } from "../../../support/backup/tables.js";
import { bindingOfEnvironment, bindingPresent } from "../../../support/engine/harness.js";
import { encoded } from "../../../support/feed/rig.js";
import { IS_REPLAY, seedsFrom } from "../../../support/seeds.js";
import { concurrencyManagerOf, unary } from "../../../support/store/tikv_server.js";
import { modifiesOf, naiveRead, randomHistory } from "../../../support/txn/mvcc_random_region.js";

const check = bindingPresent(bindingOfEnvironment()) ? test : test.skip;
const LONG = "L".repeat(300);
const IN_V2 = { storage: { apiVersion: API_VERSION.V2 } };

const rangesOf = (responses: readonly backup.BackupResponse[]): string[] =>
  responses.map(({ endKey, files, startKey }) =>
    [`${utf8Decode(startKey)}..${utf8Decode(endKey)}`, ...files.map(({ cf }) => cf)].join(" "),
  );

/** Returns count, bytes and checksum of files, or of "key=value" texts. */
function sumsOf(items: readonly (backup.File | string)[]): bigint[] {
  let [count, bytes, checksum] = [0n, 0n, 0n];
  for (const item of items) {
    const pair = typeof item === "string" ? utf8(item.replace("=", "")) : undefined;
    const file = item as backup.File;
    count += pair ? 1n : toBigInt(file.totalKvs);
    bytes += pair ? BigInt(pair.length) : toBigInt(file.totalBytes);
    checksum ^= pair ? crc64(pair) : toBigInt(file.crc64xor);
  }
  return [count, bytes, checksum];
}

check("files have TiKV's names, sums and hashes, and hold the visible records unchanged", () =>
  withTwoStores([{}, {}], async (from, to) => {
    await from.store.put({ a: "old", gone: "1" });
    await from.store.put({ a: "1", b: LONG, c: "", gone: null });
    const endVersion = fromBigInt(from.store.ts());
    const visible = (cf: "default" | "write") =>
      from.stored(cf).filter((_, i) => cf === "default" || [0, 2, 3].includes(i));
    const wanted = [visible("default"), visible("write")].map(textOf);
    await from.store.put({ a: "too new", d: LONG });
    const responses = await from.backUp({ endVersion, startKey: utf8("a"), endKey: utf8("x") });
    assert.equal(rangesOf(responses), ["a..x default write"]);
    const files = filesOf(responses);
    const { id, peers, version } = from.store.regionOf();
    const hash = createHash("sha256").update("a").digest("hex");
    for (const file of files) {
      const bytes = from.bytesOf(file);
      assert.match(file.name, new RegExp(`^${peers[0]?.storeId}/${id}_${version}_${hash}_\\d{13}_${file.cf}.sst$`));
      assert.is(toHex(file.sha256), createHash("sha256").update(bytes).digest("hex"));
      assert.equal([toNumber(file.size), utf8Decode(file.endKey)], [bytes.length, "x"]);
      assert.is(toBigInt(file.endVersion), toBigInt(endVersion));
    }
    assert.equal(
      files.map((file) => sumsOf([file])),
      [sumsOf([`b=${LONG}`]), sumsOf(["a=1", "c="])],
    );
    await to.restore(files);
    assert.equal([to.stored("default"), to.stored("write")].map(textOf), wanted);
    assert.is(from.store.metric("tikv_backup_range_size_bytes write"), toNumber(files[1]?.size ?? 0));
  }),
);

check("every range gets an answer, cut to request and region, whatever the bounds of regions are", () =>
  withBackupRig({}, async (rig) => {
    await rig.store.put({ b: "1", q: "2" });
    for (const key of ["f", "m"]) await rig.store.split(key);
    assert.equal(rangesOf(await rig.backUp()), ["..f write", "f..m", "m.. write"]);
    const cut = await rig.backUp({ startKey: utf8("c"), endKey: utf8("r") });
    assert.equal(rangesOf(cut), ["c..f", "f..m", "m..r write"]);
    const subRanges = ["ac", "gh", "lz"].map((both) => ({
      startKey: utf8(both[0] as string),
      endKey: utf8(both[1] as string),
    }));
    const parts = await rig.backUp({ startKey: utf8("y"), subRanges });
    assert.equal(rangesOf(parts), ["a..c write", "g..h", "l..m", "m..z write"]);
    const request = { context: rig.store.contextOf("q"), splitKeys: [utf8("p")], isRawKv: true };
    assert.is((await unary(rig.store.client, "SplitRegion", request)).regionError, null);
    const afterRawSplit = await rig.backUp({ startKey: utf8("p") });
    assert.equal(rangesOf(afterRawSplit), ["p.. write"]);
  }),
);

check("a large range becomes pieces without a gap, and values of any size come back", () =>
  withTwoStores([{ backup: { sstMaxSizeBytes: 700_000 } }, {}], async (from, to) => {
    const sizeOf = (i: number): number => (i === 1500 ? 3_000_000 : i % 3 === 0 ? 900 : i % 200);
    const pairs = Array.from({ length: 3000 }, (_, i) => [`k${1000 + i}`, `${i}`.padEnd(sizeOf(i), "x")] as const);
    // More versions of one key than a block of entries has.
    const versions = Array.from({ length: 1500 }, (_, i) => ({
      commitTs: BigInt(1 + i),
      write: newWrite({ type: WRITE_TYPE.put, startTs: BigInt(i), shortValue: utf8("old") }),
    }));
    await from.replaceData(
      modifiesOf([
        {
          userKey: utf8("k1001"),
          key: encoded("k1001"),
          versions,
          values: new Map(),
          lock: undefined,
        },
      ]),
    );
    from.store.served.fixture.pd.nextTs += 2000n;
    await from.store.put(Object.fromEntries(pairs));
    const texts = pairs.map((pair) => pair.join("="));
    for (const compressionType of [1, 2, 3]) {
      const responses = await from.backUp({ compressionType });
      assert.ok(responses.length >= 2, "there are several pieces");
      const bounds = responses.flatMap(({ endKey, startKey }) => [startKey, endKey]).map(utf8Decode);
      assert.equal(
        bounds.filter((_, i) => i % 2 === 0),
        ["", ...bounds.filter((_, i) => i % 2 === 1)].slice(0, -1),
      );
      assert.is(bounds.at(-1), "");
      assert.equal(sumsOf(filesOf(responses)), sumsOf(texts));
      await to.replaceData([]);
      await to.restore(filesOf(responses));
      assert.ok((await to.scan(from.store.ts())).join() === texts.join());
    }
  }),
);

check("a lock in the way fails its region only, and leaves no file", () =>
  withBackupRig({}, async (rig) => {
    await rig.store.put({ a: "1", b: "1", q: "1" });
    await rig.store.split("m");
    const { startTs } = await rig.store.prewrite({ b: "2" });
    const [locked, free] = await rig.backUp();
    assert.equal(rangesOf([locked, free] as backup.BackupResponse[]), ["..m", "m.. write"]);
    assert.is(toBigInt(locked?.error?.kvError?.locked?.lockVersion ?? 0), startTs);
    assert.is(readdirSync(rig.folder, { recursive: true }).length, 2, "one folder and one file");
    assert.is(filesOf(await rig.backUp({ endVersion: fromBigInt(startTs - 1n) })).length, 2);
  }),
);

check("a backup raises max_ts and sees locks in memory, so that no async commit slips below it", () =>
  withBackupRig({}, async (rig) => {
    const startVersion = fromBigInt(rig.store.ts());
    await rig.store.put({ warm: "1" });
    const endTs = rig.store.ts() + 100n;
    await rig.backUp({ endVersion: fromBigInt(endTs) });
    const { commitTs } = await rig.store.put({ a: "1" }, { startVersion });
    assert.ok(commitTs > endTs);
    const lock = newLock({ type: LOCK_TYPE.put, primary: utf8("b"), startTs: 1n, ttl: 1n });
    const guard = concurrencyManagerOf(rig.store.served).lockKey(encoded("b"));
    guard.publish(lock);
    const [blocked] = await rig.backUp();
    guard.release();
    assert.is(utf8Decode(blocked?.error?.kvError?.locked?.key ?? utf8("")), "b");
  }),
);

check("encrypted files are AES-CTR of a plain file, each with its own IV", () =>
  withTwoStores([{}, {}], async (from, to) => {
    await from.store.put({
      a: "1",
      b: randomBytes(600_000).toString("hex"),
      c: randomBytes(50_000).toString("hex"),
    });
    const ivs = new Set<string>();
    for (const [cipherType, bits] of [
      [2, 128],
      [3, 192],
      [4, 256],
    ] as const) {
      const cipherInfo = { cipherType, cipherKey: randomBytes(bits / 8) };
      const files = filesOf(await from.backUp({ cipherInfo }));
      for (const file of files) {
        const stored = from.bytesOf(file);
        assert.is(toHex(file.sha256), createHash("sha256").update(stored).digest("hex"));
        const plain = createDecipheriv(`aes-${bits}-ctr`, cipherInfo.cipherKey, file.cipherIv).update(stored);
        assert.ok(textOf((await readTable(plain)).entries) === textOf(from.stored(file.cf as "write")));
        ivs.add(toHex(file.cipherIv));
      }
      await to.replaceData([]);
      await to.restore(files, { cipherInfo });
      assert.ok((await to.scan(from.store.ts())).join() === (await from.scan()).join());
    }
    assert.is(ivs.size, 6);
  }),
);

check("API V2: a keyspace is restored as another, and of a backup of V1 only TiDB's keys", () =>
  withTwoStores([IN_V2, IN_V2], async (from, to) => {
    const [one, two] = ["x\0\0\x01", "x\0\0\x02"];
    await from.store.put({ [`${one}a`]: "1", [`${one}b`]: LONG, [`${two}other`]: "1" });
    const responses = await from.backUp({ startKey: utf8(one), endKey: utf8(two) });
    assert.equal(
      responses.map(({ apiVersion }) => apiVersion),
      [API_VERSION.V2],
    );
    const rewriteRule = { oldKeyPrefix: utf8(one), newKeyPrefix: utf8(two) };
    await to.restore(filesOf(responses), {
      rewriteRule,
      requestType: import_sstpb.DownloadRequestType.Keyspace,
    });
    const range = { startKey: utf8("x"), endKey: utf8("y") };
    assert.equal(await to.scan(from.store.ts(), range), [`${two}a=1`, `${two}b=${LONG}`]);
    await withBackupRig({ folder: to.folder }, async (old) => {
      await old.store.put({ a: "1", t1: "1" });
      const ingestFrom = async (key: string) => {
        const [file] = filesOf(await old.backUp({ startKey: utf8(key) })) as [backup.File];
        const { sst } = await to.download(file, { sst: { apiVersion: API_VERSION.V1 } });
        return (await to.ingest([sst]))?.message;
      };
      assert.match((await ingestFrom("a")) ?? "", /is of API version V1, this store has V2/);
      assert.is(await ingestFrom("t"), undefined);
    });
  }),
);

/** Returns what the naive reader finds, or the kinds of errors that it meets. */
function expectedOf(history: ReturnType<typeof randomHistory>, point: Parameters<typeof naiveRead>[1]) {
  const reads = history.map((key) => ({
    key: utf8Decode(key.userKey),
    read: naiveRead(key, point),
  }));
  return {
    errors: reads.flatMap(({ read }) => (read !== undefined && "error" in read ? [read.error] : [])),
    pairs: reads.flatMap(({ key, read }) => (read !== undefined && "value" in read ? [`${key}=${read.value}`] : [])),
  };
}

async function checkHistory(from: BackupRig, to: BackupRig, prng: Prng, seen: Set<string>): Promise<void> {
  const history = randomHistory(prng, "possible");
  await from.replaceData(modifiesOf(history));
  await to.replaceData([]);
  const starts = history.flatMap(({ lock }) => (lock === undefined ? [] : [lock.startTs]));
  let startTs = 0n;
  for (let endTs = BigInt(prng.range(10, 30)), round = 0; round < 3; round++) {
    const [bypassLocks, accessLocks] = round < 2 ? [starts, []] : [[], starts.filter(() => prng.ratio(2, 3))];
    const point = {
      ts: endTs,
      isolation: "si",
      bypassLocks,
      accessLocks,
      isReplicaRead: false,
    } as const;
    const { errors, pairs } = expectedOf(history, point);
    const context = {
      resolvedLocks: bypassLocks.map(fromBigInt),
      committedLocks: accessLocks.map(fromBigInt),
    };
    const backUp = (since: bigint) =>
      from.backUp({ startVersion: fromBigInt(since), endVersion: fromBigInt(endTs), context });
    const full = await backUp(0n);
    if (errors.length > 0) {
      const kind = errors.includes("keyIsLocked") ? "keyIsLocked" : "defaultNotFound";
      assert.match(
        full[0]?.error?.kvError?.locked ? "keyIsLocked" : (full[0]?.error?.msg ?? ""),
        new RegExp(kind, "i"),
      );
      seen.add(kind);
      return;
    }
    assert.equal(sumsOf(filesOf(full)), sumsOf(pairs));
    // A fence stands for a version that GC has removed, and no incremental backup spans such a time.
    const isFenced = history.some(({ versions }) =>
      versions.some(({ write: { gcFence = 0n } }) => gcFence > startTs && gcFence <= endTs),
    );
    const increment = startTs === 0n || isFenced ? undefined : await backUp(startTs);
    // An increment also copies expired values, which the generator may have left out.
    const isWhole = increment?.every(({ error }) => error === null) === true;
    if (!isWhole) await to.replaceData([]);
    await to.restore(filesOf(isWhole ? increment : full));
    assert.equal(await to.scan(endTs), pairs);
    seen.add(`${isWhole ? "incremental" : "full"}${accessLocks.length > 0 ? " through locks" : ""}`);
    startTs = endTs;
    endTs += BigInt(prng.range(1, 12));
  }
}

check("a full backup and its increments restore to what a naive reader sees in random histories", () =>
  withTwoStores([{}, {}], async (from, to) => {
    const seen = new Set<string>();
    for (const seed of seedsFrom(1, 60)) await checkHistory(from, to, new Prng(BigInt(seed)), seen);
    const kinds = [
      "defaultNotFound",
      "full",
      "full through locks",
      "incremental",
      "incremental through locks",
      "keyIsLocked",
    ];
    if (!IS_REPLAY) assert.equal([...seen].sort(), kinds);
  }),
);

test.run();
