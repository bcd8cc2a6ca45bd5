/**
 * `rutile ctl` export, import, and transactional get, put, delete, scan, against a node of API V2, which
 * has both kinds of keys.
 * @full
 */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, connect } from "../../../src/client/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { finite } from "../../support/client/ttl.js";
import { eventually } from "../../support/eventually.js";
import { runAsync } from "../../support/process/run_async.js";
import { MAIN } from "../../support/process/rutile.js";
import { type RutileProcess, startRutile } from "../../support/process/rutile_process.js";
import { setUp } from "../../support/set_up.js";
import { tmpDir } from "../../support/tmp.js";

const CONFIG = 'storage.api-version = 2\nstorage.enable-ttl = true\nlog.level = "warn"\n';
const FILES = ["pairs.jsonl", "pairs.csv", "pairs.bin"];
const LAST_LINE = /^(\d+ pairs, \d+ bytes), [\d.]+ s, (checksum [0-9a-f]{16})(?:, timestamp (\d+))?$/;

/** Two processes start and connect on a machine that has much else to do. */
const PIPE_MS = 60_000;

let node: RutileProcess;
let client: Client;
const folder = tmpDir("data");

function globals(): string[] {
  return ["--pd", node.ready.pd, "--api-version", "V2"];
}

async function ctl(...args: string[]): Promise<string> {
  const ran = await runCtl(...globals(), ...args);
  const notes = args[0] === "import" ? ran.error.replace(/^.* are written as raw keys.*$/, "") : ran.error;
  assert.equal([ran.code, notes], [0, ""], args.join(" "));
  return ran.out;
}

/** Returns what an export and its import print alike. */
function summaryOf(line: string): string {
  const [, sums, checksum] = LAST_LINE.exec(line) ?? [];
  assert.ok(sums !== undefined, line);
  return `${sums}, ${checksum}`;
}

setUp(test, async () => {
  node = await startRutile({ config: CONFIG });
  client = await connect({ pdEndpoints: [node.ready.pd], apiVersion: "V2" });
});
test.after(async () => {
  await client.close();
  assert.is(await node.stop(), 0);
});

test("raw pairs survive each format, with any bytes and their expiry times", async () => {
  const bytes = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  const pairs = [
    { key: "r/a", value: "1" },
    { key: "r/formula", value: "=1+1" },
    { key: "r/empty", value: "" },
    { key: "r/session", value: "s", ttlSeconds: 5000 },
    { key: Uint8Array.of(0x72, 0x2f, 0xff), value: bytes },
    ...Array.from({ length: 300 }, (_, i) => ({ key: `r/n${i}`, value: `${i}`.repeat(9) })),
  ];
  await client.batchPut(pairs);
  await client.put("s", "outside of the prefix");
  const before = await ctl("--json", "scan", "--prefix", "r/", "--limit", "2000");
  const summaries = new Set<string>();
  for (const name of FILES) {
    const file = join(folder, name);
    summaries.add(summaryOf(await ctl("export", "--prefix", "r/", file)));
    summaries.add(summaryOf(await ctl("import", "--dry-run", file)));
    await client.deleteRange({ prefix: "r/" });
    summaries.add(summaryOf(await ctl("import", file)));
    assert.is(await ctl("--json", "scan", "--prefix", "r/", "--limit", "2000"), before, name);
    const ttl = finite(await client.ttl("r/session"));
    assert.ok(ttl > 4000 && ttl <= 5000, `${ttl}`);
    assert.is(await client.ttl("r/a"), Infinity);
  }
  assert.is(summaries.size, 1, [...summaries].join("\n"));
  assert.equal(readdirSync(folder).sort(), [...FILES].sort());
});

test("a range: from --start to before --end", async () => {
  const file = join(folder, "range.jsonl");
  await ctl("export", "--start", "r/empty", "--end", "r/n0", file);
  const keys = readFileSync(file, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line).key);
  assert.equal(keys, ["r/empty", "r/formula"]);
});

test("get, put, delete and scan of transactional keys, now and as of a timestamp", async () => {
  assert.is(await ctl("put", "--txn", "t/a", "old"), "ok");
  const [{ timestamp }] = JSON.parse(await ctl("--json", "tso"));
  await ctl("put", "--txn", "t/a", "new");
  await ctl("put", "--txn", "t/b", "2");
  await ctl("delete", "--txn", "t/b");
  assert.is(await ctl("get", "--txn", "t/a"), "new");
  assert.is(await ctl("get", "--txn", "--at", timestamp, "t/a"), "old");
  assert.is(await ctl("scan", "--txn", "--prefix", "t/"), "key  value\nt/a  new");
  assert.is(await ctl("scan", "--txn", "--at", timestamp, "--reverse"), "key  value\nt/a  old");
  const raw = await runCtl(...globals(), "get", "--no-txn", "t/a");
  assert.is(raw.code, 1);
  assert.is(raw.error, "not found");
  const future = await runCtl(...globals(), "get", "--txn", "--at", `${2n ** 62n}`, "t/a");
  assert.match(future.error, /^error: the timestamp \d+ is in the future; it is \d+ now$/);
});

test("a moment in each of its forms shows array keys that have been deleted since", async () => {
  const key = '["gone",1]';
  await ctl("put", "--txn", "--array", key, "was");
  const clockMs = async () => Number(BigInt(JSON.parse(await ctl("--json", "tso"))[0].timestamp) >> 18n);
  const passed = (ms: number) => eventually("PD's clock goes on", async () => (await clockMs()) > ms);
  const atMs = (await clockMs()) + 1;
  await passed(atMs);
  await ctl("delete", "--txn", key);
  // Neither does a text of today hide the array of then.
  assert.is((await runCtl(...globals(), "put", "--txn", "--no-array", key, "text")).code, 0);
  for (const at of [`${BigInt(atMs) << 18n}`, `${atMs}`, new Date(atMs).toISOString()]) {
    const then = ["--txn", "--at", at];
    assert.is(await ctl("get", ...then, key), "was", at);
    assert.match(await ctl("scan", ...then, "--prefix", '["gone"]'), /\["gone",1\] +was$/, at);
    const file = join(tmpDir("moment"), "gone.jsonl");
    await ctl("export", ...then, "--prefix", '["gone"]', file);
    assert.match(readFileSync(file, "utf8"), '"was"', at);
  }
  assert.is((await runCtl(...globals(), "delete", "--txn", key)).code, 0);
});

test("a transactional export shows one moment, which it names", async () => {
  const rows = Array.from({ length: 300 }, (_, i) => `x/${i},old`);
  const file = join(folder, "txn.csv");
  writeFileSync(file, `key,value\n${rows.join("\n")}\n`);
  await ctl("import", "--txn", file);
  const first = await ctl("export", "--txn", "--prefix", "x/", join(folder, "first.jsonl"));
  const at = LAST_LINE.exec(first)?.[3] as string;
  assert.match(at, /^\d{18}$/);
  writeFileSync(file, `key,value\n${rows.join("\n").replaceAll("old", "new")}\n`);
  await ctl("import", "--txn", file);
  await ctl("delete", "--txn", "x/5");
  const again = join(folder, "again.jsonl");
  assert.is(summaryOf(await ctl("export", "--txn", "--prefix", "x/", "--at", at, again)), summaryOf(first));
  assert.equal(readFileSync(again), readFileSync(join(folder, "first.jsonl")));
  assert.is(await ctl("get", "--txn", "x/6"), "new");
  await ctl("import", "--txn", again);
  assert.is(await ctl("get", "--txn", "x/5"), "old");
});

test("the checksum shows equal changes in every format, and leaves out replaced rows", async () => {
  const summaries = new Set<string>();
  const rowsOf = (value: string) => Array.from({ length: 100 }, (_, i) => `balance/${1000 + i},${value}\n`).join("");
  for (const value of ["100", "999"]) {
    const file = join(folder, `${value}.csv`);
    writeFileSync(file, `key,value\n${rowsOf("5")}${rowsOf(value)}`);
    const imported = summaryOf((await runCtl(...globals(), "import", "--txn", "--last-wins", file)).out);
    for (const name of FILES) {
      const exported = await ctl("export", "--txn", "--prefix", "balance/", join(folder, `${value}-${name}`));
      assert.is(summaryOf(exported), imported, name);
    }
    summaries.add(imported);
  }
  assert.is(summaries.size, 2);
});

test("pipes: one process exports into another that imports, as transactions", async () => {
  const rutile = `'${process.execPath}' '${MAIN}' ctl ${globals().join(" ")}`;
  const script = `${rutile} export --no-ttl --prefix r/n --format binary - | ${rutile} import --txn --format binary -`;
  const ran = await runAsync("sh", ["-c", script], process.env, PIPE_MS);
  assert.is(ran.code, 0, ran.stderr);
  assert.is(summaryOf(ran.stdout.trim()), summaryOf(ran.stderr.trim()));
  assert.is(await ctl("get", "--txn", "r/n77"), "77".repeat(9));
  const head = await runAsync("sh", ["-c", `${rutile} export --no-ttl - | head -n 1`], process.env, PIPE_MS);
  assert.equal([head.stdout, head.stderr.includes("rror")], ['{"key":"r/a","value":"1","key_kind":"raw"}\n', false]);
});

test("what is wrong is named: file, line and cause, or the flag", async () => {
  const file = join(folder, "wrong.csv");
  writeFileSync(file, "key,value,ttl\na,1,\nb,2,soon\n");
  for (const [args, code, expected] of [
    [["import", file], 1, `error: ${file}: line 3: ttl is "soon"; expected whole seconds from now`],
    [["import", join(folder, "none.csv")], 1, "error: ENOENT: no such file or directory"],
    [["export", "x.doc"], 2, "error: FILE does not end in .jsonl, .csv or .bin; specify --format"],
    [["export", "--no-txn", "--at", "5", "x.csv"], 2, "error: raw keys have no versions"],
    [["scan", "--no-txn", "--at", "5"], 2, "error: raw keys have no versions"],
  ] as const) {
    const ran = await runCtl(...globals(), ...args);
    assert.is(ran.code, code, ran.error);
    assert.ok(ran.error.startsWith(expected), ran.error);
  }
});

test.run();
