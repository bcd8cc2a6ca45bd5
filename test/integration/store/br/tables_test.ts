/**
 * Our files in RocksDB's tools, and theirs in our reader. The two backups that a real TiKV wrote are not in
 * this repository: RUTILE_TIKV_BACKUPS names their folder.
 * @full
 */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, toHex, utf8 } from "../../../../src/base/index.js";
import { API_VERSION, dataKey } from "../../../../src/format/codec/index.js";
import { toBigInt } from "../../../../src/format/pb/index.js";
import { filesOf, withBackupRig } from "../../../support/backup/rig.js";
import { COMPRESSIONS, type Entry, randomEntries, readTable, tableOf, textOf } from "../../../support/backup/tables.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { seedsFrom } from "../../../support/seeds.js";
import { unary } from "../../../support/store/tikv_server.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { tmpDir } from "../../../support/tmp.js";

const hasTools = requires("sst_dump and ldb", () => hasProgram("sst_dump") && hasProgram("ldb"));
const withTools = hasTools ? test : test.skip;
const VECTORS = process.env.RUTILE_TIKV_BACKUPS;
const hasVectors = requires("RUTILE_TIKV_BACKUPS, a folder of TiKV's backups", () => VECTORS !== undefined);
const withVectors = hasVectors ? test : test.skip;

function tool(program: string, args: readonly string[], input = ""): string {
  return execFileSync(program, args, {
    input,
    encoding: "utf8",
    maxBuffer: 1 << 28,
    stdio: "pipe",
  });
}

const hex = (bytes: Uint8Array): string => `0x${Buffer.from(bytes).toString("hex").toUpperCase()}`;
const linesOf = (entries: readonly Entry[], between: string): string =>
  entries.map(([key, value]) => `${hex(dataKey(key))} ${between} ${hex(value)}\n`).join("");

/** Checks that `sst_dump` verifies a file, and that a database has its entries after `ldb` ingested it. */
function checkWithRocksDb(path: string, entries: readonly Entry[]): void {
  assert.match(tool("sst_dump", [`--file=${path}`, "--command=verify"]), "The file is ok");
  const db = `--db=${join(tmpDir("ldb"), "db")}`;
  tool("ldb", [db, "--create_if_missing", "ingest_extern_sst", path]);
  assert.ok(tool("ldb", [db, "scan", "--hex"]) === linesOf(entries, ":"), `the entries of ${path}`);
}

withTools("RocksDB verifies and ingests tables of random shapes, in each compression", async () => {
  for (const seed of seedsFrom(1, 15)) {
    const entries = randomEntries(new Prng(BigInt(seed)));
    const path = join(tmpDir("sst"), "random.sst");
    writeFileSync(path, await tableOf(entries, COMPRESSIONS[seed % 3]));
    checkWithRocksDb(path, entries);
  }
});

withTools("RocksDB reads LZ4 blocks whose last bytes repeat earlier ones", async () => {
  // With one restart point, a block ends with four zeros and the number 1.
  const end = Buffer.from("AB\0\0\0\0\x01\0\0\0");
  for (let gap = 0; gap < 6; gap++) {
    const value = Buffer.concat([
      Buffer.alloc(300, 7),
      end,
      Buffer.from("qwertzuiop".slice(gap)),
      end.subarray(0, gap % 3),
    ]);
    const entries: Entry[] = [[utf8("k"), value]];
    const path = join(tmpDir("sst"), "lz4.sst");
    writeFileSync(path, await tableOf(entries, "lz4"));
    checkWithRocksDb(path, entries);
  }
});

withTools("the files of a store's backup are RocksDB's, with TiKV's properties", () =>
  withBackupRig({}, async (rig) => {
    const pairs = Array.from({ length: 3000 }, (_, i) => [`k${i}`, "value ".repeat(i % 90)]);
    const { commitTs } = await rig.store.put(Object.fromEntries(pairs));
    for (const file of filesOf(await rig.backUp())) {
      const path = join(rig.folder, file.name);
      const entries = rig.stored(file.cf as "default" | "write");
      const shown = tool("sst_dump", [`--file=${path}`, "--show_properties", "--command=none"]);
      const u64 = (value: bigint | number): string => value.toString(16).toUpperCase().padStart(16, "0");
      const bytes = entries.reduce((sum, [key, value]) => sum + 1 + key.length + value.length, 0);
      const lastKey = toHex(dataKey((entries.at(-1) as Entry)[0])).toUpperCase();
      assert.match(shown, new RegExp(`tikv.range_index: 0x\\w+${lastKey}${u64(bytes)}${u64(entries.length)}\\n`));
      if (file.cf === "write") assert.match(shown, `tikv.max_ts: 0x${u64(commitTs)}`);
      checkWithRocksDb(path, entries);
    }
  }),
);

withTools("the tables that RocksDB writes are read: version 5, XXH3, each compression", async () => {
  for (const seed of seedsFrom(1, 8)) {
    const entries = randomEntries(new Prng(BigInt(seed))).filter(([, value]) => value.length > 0);
    if (entries.length === 0) continue;
    const folder = tmpDir("ldb");
    const path = join(folder, "theirs.sst");
    const compression = `--compression_type=${["no", ...COMPRESSIONS][seed % 4]}`;
    const args = [`--db=${join(folder, "db")}`, "--create_if_missing", "--hex", compression];
    tool("ldb", [...args, "write_extern_sst", path], linesOf(entries, "==>"));
    const file = readFileSync(path);
    assert.ok(textOf((await readTable(file)).entries) === textOf(entries), compression);
    const half = entries.slice(entries.length >> 1);
    const range = { start: (half[0] as Entry)[0], end: utf8("") };
    assert.ok(textOf((await readTable(file, { range })).entries) === textOf(half), "from the middle on");
  }
});

for (const [name, apiVersion] of [
  ["sst", API_VERSION.V1],
  ["sst_ttl", API_VERSION.V1TTL],
] as const) {
  withVectors(`TiKV's own backup "${name}" restores to its checksum`, () => {
    const folder = join(VECTORS ?? "", name);
    // The day on which it was taken: its pairs have expired since.
    const clock = new FakeClock(Date.UTC(2021, 9, 14));
    return withBackupRig({ folder, clock, storage: { apiVersion } }, async (rig) => {
      const files = readdirSync(folder).filter((file) => file.endsWith(".sst"));
      // As BR 5.2 asks, which knows no API versions.
      const range = { start: utf8("test"), end: utf8("u") };
      const sst = { range, endKeyExclusive: true, apiVersion: API_VERSION.V1 };
      await rig.restore(
        files.map((file) => ({ name: file })),
        { isRawKv: true, sst },
      );
      const context = { ...rig.store.contextOf(), apiVersion: API_VERSION.V1 };
      const sums = await unary(rig.store.client, "RawChecksum", { context, ranges: [{}] });
      assert.equal([sums.checksum, sums.totalKvs].map(toBigInt), [0x219e2d9e5943185bn, 1000n]);
    });
  });
}

test.run();
