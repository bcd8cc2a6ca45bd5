/**
 * What the command line writes, open() reads; and the command line and the page show what open() writes.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../src/base/index.js";
import { type Client, connect, open } from "../../../src/open/index.js";
import type { KeysJson, ValueJson } from "../../../src/pd/dashboard/web/types.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { type Ran, runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";

type Ctl = (...args: string[]) => Promise<Ran>;

/** Starts a server, runs its line "try it", and then `work`. */
async function afterTrying(flags: string[], work: (pd: string, ctl: Ctl) => Promise<void>) {
  const server = new Rutile(["start", "--memory", ...ANY_PORTS, ...flags]);
  try {
    const pd = (await server.ready()).pd as string;
    const [, line = ""] = await eventually("the block", () => / ctl (.*)\n/.exec(server.stdout));
    const ctl: Ctl = (...args) => runCtl("--pd", pd, "--timeout", "60", ...args);
    assert.equal(await ctl(...line.split(" ")), { out: "ok", error: "", code: 0 });
    assert.equal(await ctl("get", "hello"), { out: "world", error: "", code: 0 });
    await work(pd, ctl);
  } finally {
    await server.kill();
  }
}

async function assertArrays(db: Client, ctl: Ctl): Promise<void> {
  const out = async (...args: string[]): Promise<string> => (await ctl(...args)).out;
  await db.text.batchPut([9, 10].map((id) => ({ key: ["user", id], value: `u${id}` })));
  await db.text.put(["users"], "all");
  assert.is(await out("scan", "--keys-only"), 'key\n["user",9]\n["user",10]\n["users"]\nhello');
  assert.is(await out("scan", "--keys-only", "--prefix", '["user"]'), 'key\n["user",9]\n["user",10]');
  assert.is(await out("scan", "--keys-only", '["user",10]', '["users"]'), 'key\n["user",10]');
  assert.match(await out("--hex", "scan", "--limit", "1"), "0x027573657200");
  assert.equal(JSON.parse(await out("--json", "get", '["user", 10]')), {
    found: true,
    key: '["user",10]',
    value: "u10",
  });
  assert.match(await out("mvcc", '["user",9]'), "u9");

  await ctl("put", '["new",7n,true,0x00]', "1");
  assert.is(await db.text.get(["new", 7n, true, Uint8Array.of(0)]), "1");
  await ctl("delete", '["user",9]');
  assert.is(await db.get(["user", 9]), undefined);
  // A string of that spelling is a key of its own, and never hides the array.
  await ctl("put", "--no-array", "[1]", "text");
  assert.match((await ctl("get", "[1]")).error, "a string key with this spelling, which needs --no-array");
  await ctl("put", "[1]", "array");
  assert.equal(await db.text.batchGet(["[1]", [1]]), ["text", "array"]);
  assert.equal([await out("get", "[1]"), await out("get", "0x5b315d")], ["array", "text"]);
  assert.match(await out("scan", "--prefix", "[1"), /0x5b315d +text/);
  assert.match((await ctl("delete", "[user,1]")).error, "this key was a string");
  const wrong = await ctl("get", "--array", "[user]");
  assert.equal([wrong.code, /\[user\] is not an array/.test(wrong.error)], [2, true]);
}

async function assertPage(pd: string): Promise<void> {
  const api = async <T>(path: string): Promise<T> => (await fetch(`http://${pd}/dashboard/api/${path}`)).json() as T;
  const { kind, pairs } = await api<KeysJson>(`keys?prefix=${toHex(utf8('["user"]'))}`);
  assert.equal([kind, pairs.map(({ array }) => array)], ["txn", ['["user",10]']]);
  const { array, versions } = await api<ValueJson>(`value?key=${pairs[0]?.key}`);
  assert.equal([array, versions[0]?.value], ['["user",10]', toHex(utf8("u10"))]);
}

for (const version of ["1", "2"]) {
  test(`API V${version}: the tools and open() see each other's keys`, () =>
    afterTrying(["--api-version", version], async (pd, ctl) => {
      const db = await open(`rutile://${pd}`, PATIENT);
      try {
        assert.is(await db.text.get("hello"), "world");
        await assertArrays(db, ctl);
        await assertPage(pd);
        await ctl("delete", "hello");
        await ctl("put", "plain", "1");
        assert.equal([await db.get("hello"), await db.text.get("plain")], [undefined, "1"]);
      } finally {
        await db.close();
      }
    }));
}

test("with --ttl alone, the line writes a raw pair, and open() says what to do", () =>
  afterTrying(["--ttl"], async (pd) => {
    assert.match(await rejection(open(`rutile://${pd}`, PATIENT)), /needs transactions.*connect\(\)/);
    const raw = await connect(pd, PATIENT);
    assert.is(await raw.text.get("hello").finally(() => raw.close()), "world");
  }));

test.run();
