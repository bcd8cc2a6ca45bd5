/** --host, --certs and the keys by which PDs find each other. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  defaultsOf,
  initialMembersOf,
  loadConfig,
  loadProgramKeys,
  printConfig,
  START_FIELDS,
  type StartConfig,
  type Variables,
} from "../../../../src/base/config/index.js";
import { tmpDir } from "../../../support/tmp.js";

const file = join(tmpDir("membership"), "rutile.toml");

/** Returns the values, or the problems. */
function load(flags: Record<string, string>, text = "", variables: Variables = {}) {
  writeFileSync(file, text);
  const values = Object.entries(flags).map(([key, value]) => ({ flag: `--${key}`, key, value }));
  const loaded = loadConfig("start", file, values, variables);
  return loaded.ok ? loaded.config.values : loaded.problems.map((it) => it.text).join();
}

function addresses(...args: Parameters<typeof load>): string {
  const values = load(...args) as StartConfig;
  const keys = ["client-urls", "advertise-client-urls", "server.addr", "server.status-addr"] as const;
  return keys.map((key) => values[key]).join(" ");
}

test("a host sets all addresses, above weaker sources and below single keys of its own", () => {
  const host = { "server.host": "h" };
  const all = "h:2379  h:20160 h:20180";
  const image = {
    RUTILE_CLIENT_URLS: "http://0.0.0.0:1",
    RUTILE_ADVERTISE_CLIENT_URLS: "http://a:1",
  };
  assert.is(addresses(host, 'server.addr = "a:1"', image), all);
  assert.is(addresses({ ...host, "server.addr": "a:1" }), "h:2379  a:1 h:20180");
  assert.is(addresses({}, 'server.host = "h"\nserver.addr = "a:1"'), "h:2379  a:1 h:20180");
  assert.is(addresses({}, 'server.addr = "a:1"', { RUTILE_SERVER_HOST: "h" }), all);
  const printed = printConfig(START_FIELDS, { ...defaultsOf(START_FIELDS), "server.host": "h" });
  assert.is(addresses({}, printed), all);
  for (const ipv6 of ["::1", "[::1]"])
    assert.is(addresses({ "server.host": ipv6 }), "[::1]:2379  [::1]:20160 [::1]:20180");
});

test("a host is not a valid address, and not all interfaces", () => {
  for (const wrong of ["10.0.0.1:2379", "http://h", "0.0.0.0", "::", "a b", "a,b"])
    assert.match(load({ "server.host": wrong }) as string, "without a port", wrong);
});

test("join takes hosts, addresses and URLs", () => {
  const given = "a, b:1;http://c HTTPS://D:2/,::1,[::2]:3,";
  const { join } = load({ join: given, "security.certs-dir": "c" }) as StartConfig;
  assert.equal(join, ["a:2379", "b:1", "c:2379", "D:2", "[::1]:2379", "[::2]:3"]);
  assert.match(load({ join: "a,b:x" }) as string, /hosts such as .*"b:x" is not a valid address/);
  assert.match(load({ join: "," }) as string, "contains no address");
});

test("join and pd.endpoints read variables alike, and refuse https without certificates", () => {
  for (const [key, name] of [
    ["join", "RUTILE_JOIN"],
    ["pd.endpoints", "RUTILE_PD_ENDPOINTS"],
  ] as const) {
    for (const text of ['"a,b:1"\r', "\ufeffa b:1\r", '["a", "b:1"]', "rutile://a,b:1"])
      assert.equal((load({}, "", { [name]: text }) as StartConfig)[key], ["a:2379", "b:1"], text);
    for (const text of ["https://a", "a,HTTPS://b:1"])
      assert.match(load({ [key]: text }) as string, "this process has no certificates", text);
  }
});

test("PD's own empty join joins nobody", () => {
  assert.equal((load({}, 'join = ""', { RUTILE_JOIN: "" }) as StartConfig).join, []);
});

test("a folder of certificates stands for its three files", () => {
  const values = load({ "security.certs-dir": "c" }) as StartConfig;
  const keys = ["security.ca-path", "security.cacert-path", "security.cert-path", "security.key-path"] as const;
  const files = ["ca", "ca", "server", "server-key"].map((name) => join("c", `${name}.pem`));
  assert.equal(
    keys.map((key) => values[key]),
    files,
  );
});

test("founders are read as PD writes them", () => {
  assert.equal(
    [...(initialMembersOf("a=http://h:1, a=http://h:2,b=https://[::1]:3/,") ?? [])],
    [
      ["a", "h:1"],
      ["b", "[::1]:3"],
    ],
  );
  assert.equal(["a", "a=h", "=h:1"].map(initialMembersOf), [undefined, undefined, undefined]);
});

test("a program cannot join", () => {
  const loaded = loadProgramKeys({ join: "a" });
  assert.match(loaded.ok ? "" : loaded.error, "unknown keys: join");
});

test.run();
