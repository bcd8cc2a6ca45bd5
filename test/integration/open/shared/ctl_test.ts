/**
 * `rutile ctl --data-dir`, on a directory that a program has, a server, or nobody.
 *
 * @full
 */
import { existsSync, readdirSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../../src/base/index.js";
import { otherHolder } from "../../../../src/engine/directory/holder.js";
import { open } from "../../../../src/open/index.js";
import { readOwnerFile } from "../../../../src/rpc/ipc/index.js";
import { PATIENT, rejection } from "../../../support/client/cluster.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { SMALL } from "../../../support/open/owner.js";
import { ANY_PORTS, Rutile, runRutile } from "../../../support/process/rutile.js";
import { setUp } from "../../../support/set_up.js";
import { tmpDir } from "../../../support/tmp.js";

const dir = tmpDir("ctl");
const FLAGS = ["--data-dir", dir, "--timeout", "60"];
const openDir = () => open(dir, { config: SMALL, ...PATIENT });

async function ctl(...args: string[]): Promise<string> {
  const { code, error, out } = await runCtl(...FLAGS, ...args);
  assert.equal([args, code, error], [args, 0, ""]);
  return out;
}

setUp(test, async () => {
  const db = await openDir();
  await db.put("hello", "world").finally(() => db.close());
});

test("commands of each protocol reach the program that has the directory", async () => {
  const db = await openDir();
  try {
    assert.is(await ctl("get", "hello"), "world");
    await ctl("put", "--txn", "from", "ctl");
    assert.is(await db.text.get("from"), "ctl");
    assert.match(await ctl("mvcc", "hello"), "world");
    assert.match(await ctl("stores"), "Up");
    assert.match(await ctl("gc"), "safe");
    assert.not.match(await ctl("txn"), /invalid|no status/);
    const [{ id }] = JSON.parse(await ctl("--json", "regions"));
    assert.match(await ctl("raft", `${id}`), "applied");
  } finally {
    await db.close();
  }
});

test("commands open a free directory, also two at once, and free it again", async () => {
  const answers = await Promise.all([ctl("put", "--txn", "free", "1"), ctl("get", "hello")]);
  assert.equal([...answers, await ctl("get", "free")], ["ok", "world", "1"]);
  assert.equal(readdirSync(dir).sort(), ["pd", "store"]);
});

test("a path without a store is refused and not made; so are two targets", async () => {
  const missing = join(dir, "typo");
  const refused = await runCtl("--data-dir", missing, "put", "a", "1");
  assert.match(refused.error, `${missing} holds no store`);
  assert.equal([refused.code, existsSync(missing)], [1, false]);
  assert.is((await runCtl(...FLAGS, "--pd", "127.0.0.1:0", "stores")).code, 2);
  assert.is((await runCtl("--data-dir", "", "stores")).code, 2);
  assert.match((await runCtl("pd", "recover", missing)).error, "required option '--data-dir");
});

test("a watch makes way for each program that comes, and misses nothing", async () => {
  const watch = new Rutile(["ctl", ...FLAGS, "watch", "n", "--limit", "2"], { isServer: false });
  try {
    await eventually("the watch", () => watch.stderr.includes("watching"));
    for (const shared of [false, true]) {
      await eventually("ctl as the reader", () => otherHolder(join(dir, "store", "db")) === watch.child.pid);
      const db = await open(dir, { shared, ...PATIENT });
      assert.is(readOwnerFile(dir)?.pid, `${process.pid}`);
      await db.increment("n").finally(() => db.close());
    }
    assert.equal(await watch.exited, { code: 0, signal: null });
    assert.equal(
      watch.stdout
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line).value),
      ["1", "2"],
    );
  } finally {
    await watch.kill();
  }
});

test("status answers no for a directory, with the one advice to add hosts", async () => {
  const { code, stdout } = await runRutile(["ctl", ...FLAGS, "status"]);
  assert.is(code, 1);
  assert.match(stdout, /\? No\.\n- All data is on one host.*\n {2}Add two hosts.*\n\nhost /);
});

test("the page is served at the printed address alone, with a program and after it", async () => {
  const db = await openDir();
  const page = new Rutile(["ctl", ...FLAGS, "dashboard"], { isServer: false });
  try {
    const [url] = await eventually("the address", () => /^http\S+(?=\n)/.exec(page.stdout));
    const text = async (path: string): Promise<string> => (await fetch(url + path)).text();
    assert.match(await text(""), "<html");
    assert.match(await text("api/keys"), toHex(utf8("hello")));
    const { hostname, pathname, port } = new URL(url);
    for (const path of ["/", "/dashboard/api/keys", `/${"0".repeat(32)}/`, `${pathname}../pd/api/v1/stores`]) {
      const status = new Promise((done) => get({ hostname, port, path }, (it) => done(it.resume().statusCode)));
      assert.is(await status, 404, path);
    }
    await db.close();
    assert.match(await text("api/keys"), toHex(utf8("hello")));
    assert.equal(await page.stop(), { code: 0, signal: null });
    assert.is(readOwnerFile(dir), undefined);
  } finally {
    await Promise.all([page.kill(), db.close()]);
  }
});

test("the directory of a server leads ctl to its port, and open() names its URL", async () => {
  const server = new Rutile(["start", ...ANY_PORTS, "--data-dir", dir]);
  try {
    const { pd } = await server.ready();
    assert.equal([await ctl("get", "hello"), await ctl("dashboard")], ["world", `http://${pd}/dashboard/`]);
    for (const shared of [false, true]) {
      assert.match(await rejection(open(dir, { shared })), new RegExp(`Locked: .*open "rutile://${pd}"`));
    }
  } finally {
    await server.kill();
  }
});

test("commands that open a directory load the library that they are given", async () => {
  const closed = tmpDir("ctl");
  await (await open(closed)).close();
  for (const args of [
    ["--data-dir", closed, "stores"],
    ["pd", "recover", "--data-dir", tmpDir("pd"), join(closed, "store")],
  ]) {
    const ctl = new Rutile(["ctl", "--engine-library", "missing.so", ...args], { isServer: false });
    assert.is((await ctl.exited).code, 1);
    assert.match(ctl.stderr, /engine\.library.*missing\.so/, ctl.stderr);
  }
});

test("commands that open a directory take the binding of RUTILE_ENGINE_BINDING", async () => {
  const [closed, backup] = [tmpDir("ctl"), join(tmpDir("ctl"), "backup")];
  const db = await open(closed);
  await db.backup(backup);
  await db.close();
  const run = async (binding: string, args: readonly string[]): Promise<Rutile> => {
    // glibc's loader names each library that it loads.
    const env = { RUTILE_ENGINE_BINDING: binding, LD_DEBUG: "files" };
    const ctl = new Rutile(["ctl", ...args], { isServer: false, env });
    await ctl.exited;
    return ctl;
  };
  for (const args of [
    ["--data-dir", tmpDir("restored"), "restore", backup],
    ["restore", backup, "--pd-data-dir", tmpDir("pd")],
    ["pd", "recover", "--data-dir", tmpDir("pd"), join(closed, "store")],
  ]) {
    const wrong = await run("memory", args);
    assert.match(wrong.stderr, "for a directory, specify one of auto, librocksdb, rocksdb");
    const ctl = await run("rocksdb", args);
    assert.is(ctl.child.exitCode, 0, args.join(" "));
    assert.not(/calling init: .*librocksdb/.test(ctl.stderr), args.join(" "));
  }
});

test.run();
