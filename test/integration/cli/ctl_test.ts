/** `rutile ctl` against scripted PD and stores: what it prints, and its exit codes. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { parseBytes } from "../../../src/base/index.js";
import { bytesText, json, table } from "../../../src/cli/ctl/output.js";
import { type ClientCluster, withCluster } from "../../support/client/cluster.js";
import { type Ran, runCtl, runCtlWith } from "../../support/client/ctl.js";
import { Cable } from "../../support/net/cable.js";

type Run = (...args: string[]) => Promise<Ran>;

/** The scripted stores have only raw commands. */
function withCtl(body: (run: Run, parts: ClientCluster) => Promise<void>): Promise<void> {
  const kindOf = (args: string[]): string[] =>
    args.some((it) => /^(get|put|delete|scan)$/.test(it)) ? ["--no-txn"] : [];
  return withCluster((parts) =>
    body((...args) => runCtl("--pd-endpoints", parts.pd.address, ...args, ...kindOf(args)), parts),
  );
}

test("put, get, delete", () =>
  withCtl(async (run) => {
    assert.equal(await run("get", "a"), { out: "", error: "not found", code: 1 });
    assert.equal(await run("put", "a", "hello"), { out: "ok", error: "", code: 0 });
    assert.is((await run("get", "a")).out, "hello");
    assert.is((await run("--hex", "get", "0x61")).out, "0x68656c6c6f");
    const found = { found: true, key: "a", value: "hello" };
    assert.equal(JSON.parse((await run("--json", "get", "a")).out), found);
    assert.equal(JSON.parse((await run("--json", "delete", "a")).out), { ok: true });
    assert.equal(JSON.parse((await run("--json", "get", "a")).out), { found: false, key: "a" });
  }));

test("scan prints a table, in both directions", () =>
  withCtl(async (run) => {
    await run("put", "a", "1");
    await run("put", "bb", "2");
    await run("put", "0x00ff", "3");
    assert.is((await run("scan")).out, "key     value\n0x00ff  3\na       1\nbb      2");
    assert.is((await run("scan", "a", "--reverse", "--keys-only", "--limit", "1")).out, "key\nbb");
    assert.is((await run("scan", "x")).out, "(none)");
    assert.is((await run("scan", "--prefix", "b")).out, "key  value\nbb   2");
    assert.equal(JSON.parse((await run("--json", "scan", "b")).out), [{ key: "bb", value: "2" }]);
  }));

test("the reason for a limit is shown beside the result", () =>
  withCtl(async (run, { cluster }) => {
    for (const key of ["a", "b", "c"]) await run("put", key, "1");
    const some = await run("scan", "--limit", "2");
    assert.equal(some, {
      out: "key  value\na    1\nb    1",
      error: "stopped at --limit 2; there is more",
      code: 0,
    });
    assert.is((await run("scan", "--limit", "3")).error, "");
    cluster.split(Buffer.from("m"));
    assert.is((await run("regions", "--limit", "1")).error, "stopped at --limit 1; there is more");
    assert.is((await run("regions", "--limit", "2")).error, "");
  }));

test("get gives back what was put: lines, and any bytes", () =>
  withCtl(async (run, { pd }) => {
    const lines = '{\n\t"a": 1\r\n}\n';
    await run("put", "json", lines);
    assert.is((await run("get", "json")).out, lines);
    assert.is(JSON.parse((await run("--json", "get", "json")).out).value, lines);
    assert.is(JSON.parse((await run("--json", "scan", "json")).out)[0].value, lines);
    assert.is((await run("scan", "json")).out.split("\n").length, 2, "a pair is a line");
    const all = Uint8Array.from({ length: 256 }, (_, byte) => byte);
    const put = await runCtlWith(all, "--pd", pd.address, "put", "all", "--raw", "--no-txn");
    assert.equal(put, { out: "ok", error: "", code: 0 });
    assert.equal(Buffer.from((await run("get", "all", "--raw")).out, "latin1"), Buffer.from(all));
    await run("put", "escape", "\u001b[2J");
    assert.is((await run("get", "escape")).out, "0x1b5b324a", "no commands to a terminal");
    await run("put", "mark", "\ufeffx");
    assert.is((await run("get", "mark")).out, "\ufeffx");
  }));

test("stores, members, regions, region", () =>
  withCtl(async (run, { cluster, pd, stores }) => {
    cluster.split(Buffer.from("m"));
    const [store] = JSON.parse((await run("--json", "stores")).out);
    assert.equal([store.id, store.address, store.state], [1, stores[0]?.address, "Up"]);
    assert.match((await run("members")).out, new RegExp(`pd +7 +true +http://${pd.address}`));
    const regions = JSON.parse((await run("--json", "regions")).out);
    assert.equal(
      regions.map((region: { start: string; end: string }) => [region.start, region.end]),
      [
        ["", "m"],
        ["m", ""],
      ],
    );
    assert.match((await run("regions")).out, /^\d+ +"" +m .*\n\d+ +m +"" /m);
    const id = String(cluster.regions[1]?.id);
    assert.is((await run("region", "--key", "z")).out, (await run("region", id)).out);
    assert.match((await run("region", "99999")).error, "error: no such region in PD");
    const neither = await run("region");
    assert.equal([neither.error, neither.code], ["error: specify an id or --key", 2]);
  }));

test("tso takes a timestamp and explains one", () =>
  withCtl(async (run) => {
    const [taken] = JSON.parse((await run("--json", "tso")).out);
    assert.match(taken.timestamp, /^\d{18}$/);
    const [told] = JSON.parse((await run("--json", "tso", taken.timestamp)).out);
    assert.equal(told, taken);
    assert.is(told.time, new Date(told.physical_ms).toISOString());
  }));

test("an error is one line with its code, and exit code 1", async () => {
  const ran = await runCtl(...["--pd-endpoints", "127.0.0.1:1", "--timeout", "2", "get", "a"]);
  assert.is(ran.code, 1);
  assert.is(ran.error.split("\n").length, 1);
  assert.match(ran.error, /^error: .*127\.0\.0\.1:1.*\[RUTILE:Client:(PdUnavailable|Timeout)\]$/);
  const pd = await runCtl(...["--pd-endpoints", "127.0.0.1:1", "stores"]);
  assert.match(pd.error, /^error: PD: no PD leader: 127\.0\.0\.1:1: /);
});

test("--timeout holds for the search for PD's leader too", () =>
  withCluster(async ({ pd }) => {
    const late = await Cable.to(pd.address);
    late.onCaller = (near) => {
      near.pause();
      setTimeout(() => near.resume(), 1200);
    };
    const { error, code } = await runCtl("--pd-endpoints", late.address, "--timeout", "60", "tso");
    late.close();
    assert.equal([error, code], ["", 0]);
  }));

/** Arguments, and what is said of them. */
const WRONG: readonly (readonly [string, string])[] = [
  ["--timeout foo get a", "Expected a positive number of seconds, such as 10 or 0.5."],
  ["--timeout 0 get a", "Expected a positive number of seconds"],
  ["--pd 2379 get a", "Expected HOST or HOST:PORT, such as 127.0.0.1:2379: "],
  ["--pd 127.0.0.1:1,: get a", "Expected HOST or HOST:PORT"],
  ["--api-version V3 get a", "Allowed choices are auto, V1, V1TTL, V2."],
  ["put '' x", "A key must have at least one byte."],
  ["get 0x", "A key must have at least one byte."],
  ["get 0xfoo", "Expected hex digits after 0x"],
  ["mvcc ''", "A key must have at least one byte."],
  ["put a", "specify a value, or pass --raw and write the value to standard input"],
  ["put a b --raw", "specify a value, or pass --raw and write the value to standard input"],
  ["put a b --ttl soon", "Expected a whole number of at least 1."],
  ["scan --limit x", "Expected a whole number of at least 0."],
  ["locks --limit 0", "Expected a whole number of at least 1."],
  ["locks --before now", "Expected a timestamp"],
  ["regions --limit -1", "Expected a whole number of at least 1."],
  ["region x", "Expected a numeric id."],
  ["raft x", "Expected a numeric id."],
  ["tso now", "Expected a timestamp"],
  ["gc barrier-set b now", "Expected a timestamp"],
  ["store show x", "Expected a numeric id."],
  ["store limit 1 many", "Expected a whole number of at least 0."],
  ["store label 1 zone", "Expected key=value."],
  ["config set a", "Expected key=value."],
  ["scheduler pause all x", "Expected a whole number of at least 0."],
  ["operator add dance 1", "no operator dance"],
  ["operator add transfer-leader 1", "transfer-leader takes 1 stores, not 0"],
  ["operator add add-peer 2 x", "Expected a numeric id."],
  ["resolve-locks --before -1", "Expected a timestamp"],
];

test("wrong usage is one line and exit code 2, and nobody is asked", async () => {
  for (const [line, expected] of WRONG) {
    const args = line.split(" ").map((word) => (word === "''" ? "" : word));
    const ran = await runCtl("--pd", "127.0.0.1:1", ...args);
    assert.is(ran.code, 2, line);
    assert.ok(ran.error.includes(expected), `${line}: ${ran.error}`);
    assert.is(ran.error.split("\n").length, 1, line);
  }
});

test("bytes are text where they are printable and hex where not, and can be typed back", () => {
  for (const hex of ["", "61", "00", "ff", "c3a9", "3078", "e282ac20"]) {
    const bytes = Buffer.from(hex, "hex");
    assert.equal(Buffer.from(parseBytes(bytesText(bytes))), bytes, hex);
  }
  assert.is(bytesText(Buffer.from("é")), "é");
  assert.throws(() => parseBytes("0xzz"), /not a hex string/);
  assert.is(json({ a: 2n ** 64n - 1n, b: 5n }), '{\n  "a": "18446744073709551615",\n  "b": 5\n}');
  assert.is(
    table([
      { a: 1n, b: undefined },
      { a: "xyz", b: ["u", "v"] },
    ]),
    "a    b\n1    -\nxyz  u,v",
  );
});

test.run();
