/**
 * `rutile ctl`, the dashboard and the client of a test cluster use the keys of open(), unless there are only raw keys.
 * @full
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES } from "../../../src/base/index.js";
import { open } from "../../../src/open/index.js";
import { ClientKeyReader } from "../../../src/pd/dashboard/keys.js";
import type { Cluster } from "../../../src/testing/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { type Ran, runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const MODES = { V1: {}, V2: { "storage.api-version": 2, "storage.enable-ttl": true } };
const LONG = "x".repeat(300);
const folder = tmpDir("kinds");

type Ctl = (...args: string[]) => Promise<Ran>;

async function on(
  config: Record<string, number | boolean>,
  work: (ctl: Ctl, cluster: Cluster) => Promise<void>,
): Promise<void> {
  const { cluster, stop } = await startTxnCluster({ config });
  const pd = cluster.pdEndpoints[0] as string;
  await work((...args) => runCtl("--pd", pd, "--timeout", "60", ...args), cluster).finally(stop);
}

/** Asserts that a command succeeded, and that its notes are as expected. */
function succeeded({ code, error, out }: Ran, notes = /^$/): string {
  assert.is(code, 0, error);
  assert.match(error, notes);
  return out;
}

function pairsIn(jsonl: string): string[] {
  const pairs = jsonl.split("\n").filter((line) => line !== "");
  return pairs.map((line) => JSON.parse(line)).map(({ key, key_kind, value }) => `${key_kind} ${key} ${value}`);
}

async function exported(ctl: Ctl, ...flags: string[]): Promise<string[]> {
  const file = join(folder, "seen.jsonl");
  succeeded(await ctl("export", file, ...flags));
  return pairsIn(readFileSync(file, "utf8"));
}

async function kindOnPage({ pdEndpoints }: Cluster): Promise<string | undefined> {
  const reader = new ClientKeyReader({ endpoint: () => pdEndpoints.join(), tls: undefined });
  const query = { start: EMPTY_BYTES, prefix: EMPTY_BYTES, contains: EMPTY_BYTES, limit: 9 };
  return (await reader.list({ kind: undefined, keyspace: undefined }, query)).kind;
}

const own = join(folder, "own.csv");
writeFileSync(own, "key,value\nown,1\n");

for (const [mode, config] of Object.entries(MODES)) {
  test(`${mode}: an empty cluster is transactional`, () =>
    on(config, async (ctl, cluster) => {
      assert.is(await kindOnPage(cluster), "txn");
      const client = await cluster.client(PATIENT);
      const [{ id }] = JSON.parse(succeeded(await ctl("--json", "region", "--key", "m")));
      succeeded(await ctl("operator", "add", "split-region", `${id}`, "m"));
      await eventually("the split", async () => /"from": ?"(txn\/0 )?m"/.test((await ctl("--json", "regions")).out));
      succeeded(await ctl("put", "long", LONG));
      succeeded(await ctl("import", own), /as transactional keys.* --no-txn/);
      await client.put("gone", "soon");
      succeeded(await ctl("delete", "gone"));
      assert.equal(await exported(ctl), [`txn long ${LONG}`, "txn own 1"]);
      assert.is(await client.text.get("own"), "1");
      assert.is(succeeded(await ctl("get", "own", "--at", `${await client.timestamp()}`)), "1");
      assert.is((await ctl("get", "--no-txn", "own")).error, "not found");
      assert.is(succeeded(await ctl("scan", "--no-txn")), "(none)");
    }));

  test(`${mode}: raw keys are the default only while there are no others, and an export has both kinds`, () =>
    on(config, async (ctl, cluster) => {
      const raw = await cluster.client({ ...PATIENT, kind: "raw" });
      await raw.batchPut(Array.from({ length: 150 }, (_, i) => ({ key: `r${i}`, value: "raw" })));
      succeeded(await ctl("put", "k", "raw"));
      succeeded(await ctl("import", own));
      assert.equal([await kindOnPage(cluster), await raw.text.get("own")], ["raw", "1"]);
      assert.is(await (await cluster.client(PATIENT)).text.get("k"), "raw");
      assert.is(succeeded(await ctl("get", "k")), "raw");

      succeeded(await ctl("put", "--txn", "k", "first"));
      succeeded(await ctl("put", "k", LONG), /a raw key with this name.* --no-txn/);
      assert.equal([await kindOnPage(cluster), succeeded(await ctl("get", "k"))], ["txn", LONG]);
      assert.is(await (await cluster.client(PATIENT)).text.get("k"), LONG);
      assert.match((await ctl("get", "own")).error, /^not found; .* --no-txn$/);
      assert.match((await ctl("mvcc", "own")).error, "this is a raw key");
      assert.is(succeeded(await ctl("scan", "--keys-only"), /also has raw keys/), "key\nk");
      assert.equal(await exported(ctl, "--txn"), [`txn k ${LONG}`]);
      assert.equal(await exported(ctl, "--prefix", "k", "--prefix", "o"), ["raw k raw", "raw own 1", `txn k ${LONG}`]);

      const at = ["--at", `${await raw.timestamp()}`];
      assert.match((await ctl("export", join(folder, "at.csv"), ...at)).error, /has raw keys.* pass --txn/);
      assert.equal(await exported(ctl, ...at, "--txn"), [`txn k ${LONG}`]);
      assert.equal(await exported(ctl, ...at, "--prefix", "x"), []);

      const all = await exported(ctl);
      assert.is(all.length, 153);
      for (const file of ["csv", "bin", "jsonl"].map((ending) => join(folder, `${mode}.${ending}`))) {
        succeeded(await ctl("export", file));
        await on(config, async (other) => {
          succeeded(await other("import", file));
          assert.equal(await exported(other), all);
        });
      }
    }));

  test(`${mode}: a cluster that does not tell its kinds of keys is an error`, () =>
    on(config, async (_, cluster) => {
      cluster.dropRequests(1, { method: "RawScan" });
      const ran = await runCtl("--pd", cluster.pdEndpoints.join(), "--timeout", "1", "put", "k", "v");
      assert.is(ran.code, 1);
      cluster.clearRequestFaults();
      assert.is(await (await cluster.client(PATIENT)).count(), 0);
    }));
}

test("raw pairs that 0.7.0 has exported overwrite no key of open() unless --txn says so", () =>
  on({}, async (ctl, cluster) => {
    const db = (await cluster.client(PATIENT)).text;
    await db.batchPut(["b", "e"].map((key) => ({ key, value: "mine" })));
    const imported = (text: string, ...flags: string[]): Promise<Ran> => {
      writeFileSync(join(folder, "old"), text);
      return ctl("import", join(folder, "old"), ...flags);
    };
    const old = '{"key":["u",1],"value":"raw"}\n{"key":"b","value":"raw"}\n{"key64":"/w==","value64":"AA=="}\n';
    const refusal = /line 2: "?b"? is an existing key of open\(\).* --no-txn .* --txn /;
    for (const flags of [[], ["--dry-run"]]) assert.match((await imported(old, ...flags)).error, refusal);
    assert.match((await imported(old.replaceAll("\n", "\r\n"))).error, refusal);
    assert.is((await imported('{"key":"e","value":"mine","expires":4000000000}\n')).code, 1);
    succeeded(await imported("key,value,key64,value64,expires\nb,raw,,,\n"));
    // The clash lies far behind the first batch, and nothing is written before it.
    const many = Array.from({ length: 20_000 }, (_, i) => `{"key":"a${100_000 + i}","value":"raw"}\n`).join("");
    assert.match((await imported(`${many}{"key":"b","value":"raw"}\n`)).error, /line 20001: .* the keys of open\(\)$/m);
    succeeded(await imported(old, "--no-txn"));
    assert.equal([await db.get("b"), await db.ttl("e"), await db.count()], ["mine", Infinity, 2]);

    // New keys, the same file again, and files that no export has written.
    const fresh = '{"key":"a","value":"1"}\n';
    const byHand = ['{"key": "b", "value": "2"}\n', '{"key":"e","value":"3"}\n{"key":"a","value":"4"}\n'];
    for (const text of [fresh, fresh, ...byHand]) succeeded(await imported(text), /as transactional keys/);
    assert.equal(await db.batchGet(["a", "b", "e"]), ["4", "2", "3"]);
    succeeded(await imported(old, "--txn"));
    assert.is(await db.get("b"), "raw");
  }));

test("V1: both kinds are imported into Regions that raw keys have split, and exported from there", () =>
  on({}, async (ctl, cluster) => {
    // Only raw keys fit between the first three.
    for (const key of ["session/1000", "session/2000", "session/3000", "the long raw key"])
      await cluster.splitAt(key, { kind: "raw" });
    const keys = ["a", "session", "session/", "session/1500", "session/9", "the long", "the long raw key", "z"];
    const pairs = ["raw", "txn"].flatMap((key_kind) => keys.map((key) => ({ key, value: LONG, key_kind })));
    const [file, lines] = [join(folder, "split.jsonl"), pairs.map((pair) => JSON.stringify(pair)).join("\n")];
    writeFileSync(file, lines);
    succeeded(await ctl("import", file));
    assert.equal(await exported(ctl), pairsIn(lines));
    const db = (await cluster.client(PATIENT)).text;
    const reversed = await db.scan({ reverse: true }).toArray();
    assert.equal([reversed.map(({ key }) => key), await db.count()], [keys.toReversed(), keys.length]);
    const watch = db.watch({});
    await watch.ready;
    await db.deleteRange({ start: "b", end: "y" });
    const gone = [];
    for await (const { key } of watch) if (gone.push(key) === keys.length - 2) break;
    assert.equal(gone.sort(), keys.slice(1, -1));
  }));

test("V1: a command whose flag names the kind needs only the Regions of its keys", async () => {
  const { cluster, stop } = await startTxnCluster({ stores: 2, config: { "replication.max-replicas": 1 } });
  const ctl: Ctl = (...args) => runCtl("--pd", cluster.pdEndpoints.join(), "--timeout", "30", ...args);
  try {
    succeeded(await ctl("put", "--no-txn", "a", "1"));
    const { id, leader } = await cluster.splitAt("m");
    const stores: { id: number }[] = JSON.parse(succeeded(await ctl("--json", "stores")));
    const other = stores.find((store) => store.id !== leader?.storeId);
    succeeded(await ctl("operator", "add", "transfer-peer", `${id}`, `${leader?.storeId}`, `${other?.id}`));
    await eventually("the move", async () => (await cluster.leaderOf("a")) !== (await cluster.leaderOf("z")));
    cluster.dropRequests(1, { store: await cluster.leaderOf("z"), method: "RawScan" });
    assert.is(succeeded(await ctl("scan", "--no-txn", "--prefix", "a")), "key  value\na    1");
    assert.match(succeeded(await ctl("usage", "--no-txn", "a")), /1 +raw +a/);
  } finally {
    await stop();
  }
});

test("ctl writes the keys of a directory, and tables shorten long values", async () => {
  const dir = tmpDir("kinds");
  const ctl: Ctl = (...args) => runCtl("--data-dir", dir, "--timeout", "60", ...args);
  const value = "v".repeat(5000);
  const db = await open(dir, { config: SMALL, ...PATIENT });
  try {
    succeeded(await ctl("put", "k", value));
    assert.is(await db.text.get("k"), value);
    for (const command of [["scan"], ["mvcc", "k"]]) {
      const table = succeeded(await ctl(...command), /^long values are shortened; --full/);
      assert.match(table, / v{100} … \(5000 bytes\)/);
      for (const flag of ["--full", "--json"]) assert.match(succeeded(await ctl(flag, ...command)), value);
    }
  } finally {
    await db.close();
  }
});

test("ctl page, --ttl 0 and a prefix of booleans are refused, and the prefix works in hex", () =>
  on({}, async (ctl, cluster) => {
    assert.match((await ctl("page")).error, "unknown command 'page'");
    assert.match((await ctl("put", "--ttl", "0", "'tis", "1")).error, /--ttl .* '0' is invalid/);
    succeeded(await ctl("put", "'tis", "1"));
    const db = await cluster.client(PATIENT);
    assert.is(await db.ttl("'tis"), Infinity);
    await db.put([true, "a"], "2");
    assert.match((await ctl("scan", "--prefix", "[true]")).error, /string keys lie among .* pass the prefix 0x27/);
    assert.is((await exported(ctl, "--prefix", "0x27")).length, 2);
  }));

test("V1 with TTLs: raw keys need no flag, and transactional ones are refused with the reason", () =>
  on({ "storage.enable-ttl": true }, async (ctl) => {
    const file = join(folder, "ttl.jsonl");
    writeFileSync(file, '{"key":"a","value":"1","key_kind":"txn"}\n');
    assert.match((await ctl("import", file)).error, /no transactional keys; pass --no-txn/);
    succeeded(await ctl("import", "--no-txn", file));
    assert.is(succeeded(await ctl("scan")), "key  value\na    1");
    assert.match(succeeded(await ctl("export", file)), /^1 pairs/);
    for (const args of [["get", "a"], ["put", "a", "2"], ["scan"], ["export", file]])
      assert.match((await ctl(...args, "--txn")).error, /no transactional keys; omit --txn/);
    const [{ timestamp }] = JSON.parse(succeeded(await ctl("--json", "tso")));
    assert.match((await ctl("export", file, "--at", timestamp)).error, /no transactional keys; omit --at/);
  }));

test.run();
