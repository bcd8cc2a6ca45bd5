/**
 * An import and its dry run refuse what the stores refuse, to the byte, and name the line.
 * @full
 * @alone
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Client } from "../../../src/client/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { importPairs } from "../../../src/tools/import_export/import.js";
import { ProgressLine } from "../../../src/tools/import_export/progress.js";
import { rawWriter } from "../../../src/tools/import_export/sides.js";
import { type Ran, runCtl } from "../../support/client/ctl.js";
import { finite } from "../../support/client/ttl.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { tmpDir } from "../../support/tmp.js";

const KEY_BYTES = 300;
const ENTRY_BYTES = 20_480;
const SIZES = { "storage.max-key-size": "300B", "raftstore.raft-entry-max-size": "20KiB" };
const file = join(tmpDir("import"), "pairs.csv");

interface Rig {
  readonly cluster: Cluster;
  readonly client: Client;
  ctl(...args: string[]): Promise<Ran>;
}

async function withCluster(mode: keyof typeof KEY_MODES, work: (rig: Rig) => Promise<void>) {
  const config = { ...KEY_MODES[mode], ...SIZES };
  const cluster = new Cluster({
    shortTicks: false,
    mode: "inProcess",
    stores: 1,
    memory: true,
    config,
  });
  await cluster.start();
  try {
    const flags = ["--pd", cluster.pdEndpoints.join(), "--timeout", "60"];
    await work({
      cluster,
      client: await cluster.client({ kind: "raw" }),
      ctl: (...args) => runCtl(...flags, ...args),
    });
  } finally {
    await cluster.stop();
  }
}

/** Returns the greatest length below `limit` + 1 with which `write` succeeds. */
async function greatest(limit: number, write: (length: number) => Promise<unknown>) {
  let [low, high] = [limit - 256, limit + 1];
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    const isWritten = await write(middle).then(
      () => true,
      () => false,
    );
    [low, high] = isWritten ? [middle, high] : [low, middle];
  }
  return low;
}

/** `row` becomes line 3. Without `expected`, both runs must accept it. */
async function assertBoth({ ctl }: Rig, row: string, flags: string[], expected?: RegExp) {
  writeFileSync(file, `key,value,ttl\nfirst,1,\n${row}\n`);
  for (const run of [["--dry-run"], []]) {
    const { code, error } = await ctl("import", ...run, ...flags, file);
    assert.is(code, expected === undefined ? 0 : 1, error);
    assert.match(error, expected ?? /^(.* are written as raw keys.*)?$/);
  }
}

async function assertSizes(rig: Rig, isTxn: boolean, ttlSeconds: number): Promise<void> {
  const options = { ttlSeconds: ttlSeconds || Infinity };
  const { cluster } = rig;
  const client = await cluster.client({ kind: "raw" });
  const put = (key: string, value: string): Promise<void> =>
    isTxn ? client.transaction((txn) => txn.put(key, value, options)) : client.put(key, value, options);
  const flags = [isTxn ? "--txn" : "--no-txn"];
  const key = "k".repeat(await greatest(KEY_BYTES, (length) => put("k".repeat(length), "v")));
  await assertBoth(rig, `${key},v,${ttlSeconds || ""}`, flags);
  await assertBoth(rig, `${key}k,v,${ttlSeconds || ""}`, flags, /: line 3: the key .*max-key-size/);
  const value = "v".repeat(await greatest(ENTRY_BYTES, (length) => put("name", "v".repeat(length))));
  await assertBoth(rig, `name,${value},${ttlSeconds || ""}`, flags);
  await assertBoth(rig, `name,${value}v,${ttlSeconds || ""}`, flags, /: line 3: the value of "name" has/);
}

test("API V1: sizes of both kinds of keys, no TTLs, and flags that do not fit", async () => {
  await withCluster("V1", async (rig) => {
    await assertSizes(rig, false, 0);
    await assertSizes(rig, true, 0);
    await assertBoth(rig, "a,1,600", ["--no-txn"], /: line 3: .* TTL is not enabled.*--no-ttl/);
    await assertBoth(rig, "a,1,600", ["--no-txn", "--no-ttl"]);
    await assertBoth(rig, "a,1,", ["--no-txn", "--cf", "none"], /InvalidCf/);
    await assertBoth(
      rig,
      "a,1,",
      ["--txn", "--cf", "write"],
      /^error: --cf: transactions cannot use the column family/,
    );
  });
});

test("API V1 with TTL: sizes, and no transactions", async () => {
  await withCluster("V1TTL", async (rig) => {
    await assertSizes(rig, false, 600);
    await assertBoth(rig, "a,1,", ["--txn"], /: line 2: .* has no transactional keys/);
  });
});

test("API V2: sizes, flags for columns, and an expiry after the year 9999", async () => {
  await withCluster("V2", async (rig) => {
    const { client, ctl } = rig;
    await assertSizes(rig, false, 0);
    await assertSizes(rig, false, 600);
    writeFileSync(`${file}.gz`, gzipSync("Id;Name;Life\nfar/1;Ada;400000000000\n"));
    const flags = ["--key-column", "id", "--row-as-json", "--ttl-column", "life"];
    assert.is((await ctl("import", ...flags, `${file}.gz`)).code, 0);
    assert.is((await ctl("export", "--prefix", "far/", file)).code, 0);
    await client.delete("far/1");
    assert.is((await ctl("import", file)).code, 0);
    assert.equal(await client.json.get("far/1"), {
      Id: "far/1",
      Name: "Ada",
      Life: "400000000000",
    });
    assert.ok(finite(await client.ttl("far/1")) > 399_999_000_000);
    await assertSizes(rig, true, 0);
    await assertSizes(rig, true, 600);
    await assertBoth(rig, "a,1,", ["--keyspace", "none"], /keyspace/i);
  });
});

test("rows with one key are an error unless --last-wins is given, and the totals are those of the result", async () => {
  await withCluster("V2", async (rig) => {
    const { cluster, ctl } = rig;
    await assertBoth(rig, "first,2,", ["--txn"], /: line 3: the key "?first"? is also at line 2; .* --last-wins/);
    writeFileSync(file, "key,value,key_kind\na,raw,raw\nb,1,txn\na,2,txn\nb,333,txn\nb,44,txn\n");
    const totalsOf = ({ out }: Ran): string => out.replace(/[\d.]+ s, |, timestamp.*/g, "");
    const imported = await ctl("import", "--last-wins", file);
    assert.match(imported.error, /^2 of 5 rows are replaced/);
    assert.is(await (await cluster.client()).text.get("b"), "44");
    assert.match(imported.out, /^3 pairs, 9 bytes/);
    assert.is(totalsOf(imported), totalsOf(await ctl("export", `${file}.bin`)));
    assert.match((await ctl("import", "--txn", `${file}.bin`)).error, /pair 2: the key "?a"? is also at pair 1/);
  });
});

test("with --last-wins, an expired row removes the earlier row's value, in its batch or in another", async () => {
  await withCluster("V2", async ({ ctl }) => {
    // Each change of the kind ends a batch.
    const rows = ["far,old,,txn", "far,old,,raw", "kept,1,,raw"];
    for (const kind of ["txn", "raw"]) rows.push(`near,old,,${kind}`, `near,new,1,${kind}`, `far,new,1,${kind}`);
    writeFileSync(file, `key,value,expires,key_kind\n${rows.join("\n")}\n`);
    assert.match((await ctl("import", "--last-wins", file)).error, /4 of the pairs have expired/);
    assert.match((await ctl("export", `${file}.left.bin`)).out, /^1 pairs, 5 bytes/);
  });
});

test("with --last-wins, expired rows delete a key only after a row that has not expired", async () => {
  await withCluster("V2", async ({ ctl }) => {
    const importRows = (...rows: string[]): Promise<Ran> => {
      const ofKinds = ["txn", "raw"].flatMap((kind) => rows.map((row) => `${row},${kind}`));
      writeFileSync(file, `key,value,expires,key_kind\n${ofKinds.join("\n")}\n`);
      return ctl("import", "--last-wins", file);
    };
    await importRows("renewed,1,");
    await importRows("renewed,old,2", "renewed,old,1", "gone,old,");
    assert.match((await ctl("export", `${file}.both.bin`)).out, /^4 pairs, 30 bytes/);
    // The rows share a batch, so only the last one reaches the writer.
    await importRows("gone,old,", "gone,new,1", "gone,new,2");
    assert.match((await ctl("export", `${file}.renewed.bin`)).out, /^2 pairs, 16 bytes/);
  });
});

test("a refusal of a store gets its line too, where the import knew no limits", async () => {
  await withCluster("V1", async ({ client }) => {
    for (const row of [`${"k".repeat(400)},1,`, `b,${"v".repeat(30_000)},`, "b,1,600"]) {
      writeFileSync(file, `key,value,ttl\na,1,\n${row}\nc,1,\n`);
      const imported = importPairs({
        ...{ path: file, format: undefined, identity: undefined, writer: rawWriter(client) },
        ...{ prepare: (pairs) => pairs, saveMs: 0, progress: new ProgressLine(), note: () => {} },
      });
      assert.match(await imported.then(String, String), /Error: line 3: /);
    }
  });
});

test("a dry run without a cluster says so, and checks the default limits", async () => {
  const mute = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(mute, "listening");
  try {
    const pd = `127.0.0.1:${(mute.address() as AddressInfo).port}`;
    writeFileSync(file, `key,value,ttl\na,1,600\n${"k".repeat(8193)},1,\n`);
    const { code, error } = await runCtl("--pd", pd, "import", "--dry-run", file);
    assert.is(code, 1);
    assert.match(error, /^no cluster answers at .*\n.*key_kind.*\nerror: .*: line 3: the key .* limit of 8KiB/);
  } finally {
    mute.close();
  }
});

test.run();
