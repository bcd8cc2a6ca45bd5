/**
 * The view `values` on raw pairs and in transactions, in `ctl`, on the page, and in the packed program.
 *
 * @full
 * @alone
 */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import { toHex, utf8 } from "../../../src/base/index.js";
import { type Client, connect, open } from "../../../src/open/index.js";
import type { KeysJson, ValueJson } from "../../../src/pd/dashboard/web/types.js";
import { PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { STORED_VALUES } from "../../support/client/values.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { ROOT } from "../../tidy/sources.js";

async function assertSingleCalls(db: Client): Promise<void> {
  const { values } = db;
  for (const { cbor2, name, rutile, value } of STORED_VALUES) {
    await db.put(name, cbor2);
    deepEqual(await values.compareAndSwap(name, [value], 1), { swapped: false, previous: value });
    deepEqual(await values.compareAndSwap(name, value, value), { swapped: true, previous: value });
    deepEqual(await db.get(name), new Uint8Array(rutile));
    deepEqual(await values.getAndDelete(name), value);
    equal(await db.get(name), undefined, name);
  }
  await values.batch().put("k/1", { a: 1, b: 2n }).put("k/2", undefined).write();
  equal((await values.compareAndSwap("k/1", undefined, 1)).swapped, false);
  equal((await values.compareAndDelete("k/1", { a: 1, b: 2 })).deleted, false);
  equal((await values.compareAndDelete("k/1", { b: 2n, a: 1 })).deleted, true);
  deepEqual(await values.scan({ prefix: "k/" }).toArray(), [{ key: "k/2", value: undefined }]);
  equal((await db.compareAndSwap("k/2", undefined, "bytes")).swapped, false);
  equal((await values.compareAndDelete("k/2", undefined)).deleted, true);
  equal((await values.compareAndDelete("k/2", undefined)).deleted, false);
  await rejects(values.batchPut([{ key: "k/3", val: 1 } as never]), /has no "value"/);

  await values.put("n", 41);
  deepEqual([await values.increment("n"), await values.get("n")], [42, 42]);
  equal((await values.compareAndSwap("n", 42, 42n)).swapped, true);
  deepEqual([await values.increment("n"), await values.get("n")], [43, 43n]);
  await db.put("n", "ab");
  await rejects(values.getAndDelete("n"), { name: "UndecodableError", message: /"n".*55799/ });
  equal(await db.text.getAndDelete("n"), "ab");
}

async function assertWatch({ values }: Client): Promise<void> {
  const watch = values.watch("w");
  await watch.ready;
  await values.put("w", 1n);
  await values.put("w", undefined);
  await values.delete("w");
  const seen: unknown[] = [];
  for await (const { type, value } of watch) if (seen.push([type, value]) === 3) break;
  deepEqual(seen, [
    ["put", 1n],
    ["put", undefined],
    ["delete", undefined],
  ]);
}

async function assertTransactions(db: Client): Promise<void> {
  await db.transaction((txn) => txn.values.put("t", new Date(1)));
  const snapshot = await db.snapshot();
  await db.values.transaction(async (txn) => {
    deepEqual(await txn.getForUpdate("t"), new Date(1));
    await txn.put("t", undefined);
  });
  deepEqual(await snapshot.values.batchGet(["t", "none"]), [new Date(1), undefined]);
  snapshot.close();
  await rejects(
    db.values.transaction((txn) => txn.insert("t", 1)),
    /exist/i,
  );
}

async function assertTools(db: Client, pd: string): Promise<void> {
  const ctl = async (...args: string[]) => (await runCtl("--pd", pd, "--timeout", "60", ...args)).out;
  const api = async <T>(path: string) => (await fetch(`http://${pd}/dashboard/api/${path}`)).json() as T;
  const text = "{ tags: Set(1) { '\\x1B' }, cents: 15n }";
  await db.values.put("shown", { tags: new Set(["\x1b"]), cents: 15n });
  await db.values.put("shown as bytes", new Array(20_000).fill(0));
  const hex = `0x${toHex((await db.get("shown")) as Uint8Array)}`;
  deepEqual([await ctl("get", "shown"), await ctl("--hex", "get", "shown")], [text, hex]);
  const first = ["--prefix", "shown", "--limit", "1"];
  match(await ctl("scan", ...first), /cents: 15n/);
  match(await ctl("mvcc", "shown"), /cents: 15n/);
  for (const args of [
    ["get", "shown"],
    ["scan", ...first],
    ["watch", "--initial", ...first],
  ]) {
    const [{ decoded, value }] = [JSON.parse(await ctl("--json", ...args))].flat();
    deepEqual([decoded, value], [text, hex]);
  }
  const key = toHex(utf8("shown"));
  const { pairs } = await api<KeysJson>(`keys?prefix=${key}`);
  deepEqual(
    pairs.map(({ decoded }) => decoded),
    [text, undefined],
  );
  equal((await api<ValueJson>(`value?key=${key}`)).versions[0]?.decoded, text);
}

async function check(opening: Promise<Client>, ...checks: ((db: Client) => Promise<void>)[]) {
  const db = await opening;
  try {
    for (const run of checks) await run(db);
  } finally {
    await db.close();
  }
}

test("on a directory", async () => {
  const directory = mkdtempSync(join(tmpdir(), "rutile-values-"));
  try {
    await check(open(directory, PATIENT), assertSingleCalls, assertWatch, assertTransactions);
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("on a server, raw and transactional, and in its tools", async () => {
  const server = new Rutile(["start", "--memory", "--api-version", "2", ...ANY_PORTS]);
  try {
    const pd = (await server.ready()).pd as string;
    await check(connect(pd, PATIENT), assertSingleCalls, assertWatch);
    const tools = (db: Client) => assertTools(db, pd);
    await check(open(`rutile://${pd}`, PATIENT), assertSingleCalls, assertTransactions, tools);
  } finally {
    await server.kill();
  }
});

test("the package loads the library at the first value, and not before", () => {
  const program = `require("rutile").open(":memory:").then(async (db) => {
    const isLoaded = () => Object.keys(require.cache).some((path) => path.endsWith("cborg.js"));
    await db.json.put("k", 1);
    await db.increment("k");
    const wasLoaded = isLoaded();
    await db.values.put("k", 2n);
    console.log([wasLoaded, isLoaded(), typeof (await db.values.get("k"))].join());
    await db.close();
  })`;
  equal(`${execFileSync(process.execPath, ["-e", program], { cwd: ROOT })}`, "false,true,bigint\n");
});

test.run();
