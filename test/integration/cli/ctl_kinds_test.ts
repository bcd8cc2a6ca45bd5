/**
 * The key commands of `rutile ctl` find out whether a cluster has raw or transactional keys, in each
 * key mode, and take the right ones or name the flag.
 * @full
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClusterKinds } from "../../../src/tools/import_export/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { type Ran, runCtl } from "../../support/client/ctl.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const MODES = { V1: {}, V2: { "storage.api-version": 2, "storage.enable-ttl": true } };
const LONG = "x".repeat(300);
const folder = tmpDir("kinds");

type Ctl = (...args: string[]) => Promise<Ran>;

async function on(config: Record<string, number | boolean>, work: (ctl: Ctl) => Promise<void>): Promise<void> {
  const { cluster, stop } = await startTxnCluster({ config });
  const pd = cluster.pdEndpoints[0] as string;
  await work((...args) => runCtl("--pd", pd, "--timeout", "60", ...args)).finally(stop);
}

/** Asserts that a command succeeded, and that its notes are as expected. */
function succeeded({ code, error, out }: Ran, notes = /^$/): string {
  assert.is(code, 0, error);
  assert.match(error, notes);
  return out;
}

function keysIn(file: string): string[] {
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line).key);
}

for (const [mode, config] of Object.entries(MODES)) {
  test(`${mode}: transactional keys are taken or named, and never shown as stored`, () =>
    on(config, async (ctl) => {
      const file = join(folder, `${mode}.jsonl`);
      succeeded(await ctl("put", "--txn", "t/short", "1"));
      succeeded(await ctl("put", "--txn", "t/long", LONG));

      assert.is(succeeded(await ctl("get", "t/short")), "1");
      assert.is((await ctl("get", "--no-txn", "t/short")).error, "not found");
      assert.is((await ctl("get", "t/none")).error, "not found");
      assert.is(succeeded(await ctl("scan", "--keys-only")), "key\nt/long\nt/short");
      assert.is(succeeded(await ctl("scan", "--no-txn")), "(none)");
      assert.is(succeeded(await ctl("scan", "--prefix", "u")), "(none)");
      assert.is((await ctl("delete", "t/short")).code, 1);
      assert.match(succeeded(await ctl("export", "--no-txn", file)), /^0 pairs/);

      for (const name of ["csv", "bin", "jsonl"].map((ending) => join(folder, `${mode}.${ending}`))) {
        assert.match(succeeded(await ctl("export", name), /as with --txn/), /^2 pairs/);
        succeeded(await ctl("delete", "--txn", "t/long"));
        succeeded(await ctl("import", name));
        assert.is(succeeded(await ctl("get", "--txn", "t/long")), LONG);
      }
      assert.equal(keysIn(file), ["t/long", "t/short"]);

      const own = join(folder, "own.csv");
      writeFileSync(own, "key,value\nr/1,a\nu/2,b\n");
      succeeded(await ctl("import", own), /written as raw keys.* --txn/);
      succeeded(await ctl("export", file), /contains the raw keys.* --txn/);
      assert.equal(keysIn(file), ["r/1", "u/2"]);
      assert.is(succeeded(await ctl("scan", "--keys-only"), /--txn/), "key\nr/1\nu/2");
      assert.is(succeeded(await ctl("scan", "--keys-only", "--reverse"), /--txn/), "key\nu/2\nr/1");

      assert.match((await ctl("get", "--txn", "r/1")).error, /^not found; .* without --txn to use it$/);
      assert.match(JSON.parse((await ctl("--json", "get", "--txn", "r/1")).out).hint, "--txn");
      succeeded(await ctl("delete", "t/short"), /--txn/);
      assert.match((await ctl("mvcc", "r/1")).error, "this is a raw key");
      succeeded(await ctl("scan", "--txn", "--prefix", "r/"), /without --txn/);
      succeeded(await ctl("export", "--txn", "--prefix", "r/", file), /without --txn/);
    }));
}

test("an import speaks of raw keys before it writes them, and tables shorten long values", () =>
  on({}, async (ctl) => {
    const [file, value] = [join(folder, "long.csv"), "v".repeat(5000)];
    writeFileSync(file, `key,value\nk,${value}\n`);
    succeeded(await ctl("import", "--dry-run", file), /raw keys, which open\(\) .* not see/);
    succeeded(await ctl("import", "--no-txn", "--dry-run", file));
    succeeded(await ctl("import", "--txn", file));
    for (const command of [
      ["scan", "--txn"],
      ["mvcc", "k"],
    ]) {
      const table = succeeded(await ctl(...command), /^long values are shortened; --full/);
      assert.match(table, / v{100} … \(5000 bytes\)/);
      for (const flag of ["--full", "--json"]) assert.match(succeeded(await ctl(flag, ...command)), value);
    }
    assert.is(succeeded(await ctl("get", "--txn", "k")), value);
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
  }));

test("an export waits for the answer about the kinds of keys, or fails, and never guesses", async () => {
  const { cluster, stop } = await startTxnCluster({ config: MODES.V2 });
  const ctl: Ctl = (...args) => runCtl("--pd", cluster.pdEndpoints[0] as string, "--timeout", "60", ...args);
  try {
    succeeded(await ctl("put", "--txn", "k", "v"));
    // Longer than the wait for a hint.
    cluster.delayRequests(5500, { method: "KvScan", count: 1 });
    assert.match((await ctl("export", join(folder, "slow.jsonl"))).out, /^1 pair/);

    cluster.dropRequests(1, { method: "KvScan" });
    const hasty = { ...PATIENT, pdEndpoints: cluster.pdEndpoints, apiVersion: "V2", timeoutMs: 300 } as const;
    const kinds = await ClusterKinds.of(hasty, undefined, "certain");
    assert.match(await rejection(kinds.hasTransactional({})), "RUTILE:Client:Timeout");
  } finally {
    await stop();
  }
});

test.run();
