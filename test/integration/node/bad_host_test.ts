/**
 * A host that is not as it should be: addresses that cannot be used, a PD that has no address, few
 * files, configuration files that are wrong. A full disk: full_disk_test.ts.
 * @full
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { openRaw } from "../../support/client/raw_grpc.js";
import { eventually } from "../../support/eventually.js";
import { ANY_PORTS, anyPortsWith, Rutile, runRutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const test = suite("bad host");

/** Arguments → the one line on stderr. */
const REFUSED: readonly (readonly [string, readonly string[], RegExp])[] = [
  [
    "an address of another host",
    ["--addr", "203.0.113.1:20160", "--insecure"],
    /^rutile: cannot listen on 203\.0\.113\.1:20160: .*EADDRNOTAVAIL.*\n$/,
  ],
  [
    "an address whose host has no name",
    ["--addr", "no-host.invalid:20160", "--insecure"],
    /^rutile: cannot listen on no-host\.invalid:20160: .*(ENOTFOUND|EAI_AGAIN).*\n$/,
  ],
  [
    "an advertised address of 0.0.0.0",
    ["--advertise-addr", "0.0.0.0:20160"],
    /^rutile: --advertise-addr: .*0\.0\.0\.0:20160.*no client can connect to.*\n$/,
  ],
  [
    "a port out of range",
    ["--addr", "127.0.0.1:65536"],
    /^rutile: --addr: server\.addr: given "127\.0\.0\.1:65536", expected an address .*\n$/,
  ],
];

for (const [name, more, line] of REFUSED) {
  test(`${name} is refused in one line`, async () => {
    const { code, stderr } = await runRutile(["start", "--memory", ...anyPortsWith(...more)]);
    assert.is(code, 1, stderr);
    assert.match(stderr, line);
  });
}

test("a PD whose name does not resolve is waited for, and named in the log", async () => {
  const pd = "no-host.invalid:2379";
  const ports = ["--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0"];
  const dir = tmpDir("unresolved");
  const store = new Rutile(["store", "--data-dir", dir, "--pd-endpoints", pd, ...ports]);
  await eventually("the store waits", () => /\[WARN\].*no-host\.invalid:2379/.test(store.stderr));
  assert.is((await store.stop()).code, 0);
});

test("256 open files: a warning, and the process serves", async () => {
  const under = ["sh", "-c", 'ulimit -n 256; exec "$@"', "sh"];
  const rutile = new Rutile(["start", "--memory", ...ANY_PORTS], { under });
  const raw = await openRaw((await rutile.ready()).pd as string);
  assert.match(rutile.stderr, /\[WARN\].*the open-file limit is low.*\[limit=256\]/);
  await raw.put(Buffer.from("k"), Buffer.from("v"));
  raw.close();
  assert.is((await rutile.stop()).code, 0);
});

test("wrong configuration files end a start with a line each, without a stack", async () => {
  const dir = tmpDir("config");
  const files: readonly (readonly [string, string | Uint8Array, RegExp])[] = [
    ["unknown", "[server]\naddres = 1\n", /unknown: unknown key server\.addres; .*server\.addr\?$/],
    ["huge", Buffer.alloc(100 * MIB, 0x23), /huge: is 104857600 bytes/],
  ];
  for (const [name, content, line] of files) {
    const file = join(dir, name);
    writeFileSync(file, content);
    const result = await runRutile(["start", "--memory", "--config", file, ...ANY_PORTS]);
    assert.is(result.code, 1, name);
    const lines = result.stderr.trimEnd().split("\n");
    assert.is(lines.length, 1, result.stderr);
    assert.match(lines[0] as string, line);
  }
});

test.run();
