/** The addresses of PD as people type and paste them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { parseAddresses, parseClusterUrl, withPortHint } from "../../../src/base/index.js";

test("every spelling of a list gives its addresses", () => {
  for (const text of [
    "a,b:1",
    " a , b:1 , ",
    "a;b:1;",
    "a b:1",
    "a\r\nb:01\r\n",
    "\ufeffa,\u00a0b:1\u200b",
    '"a,b:1"',
    "'a','b:1'",
    "“a, b:1”",
    '["a", "b:1"]',
    `'["a","b:1"]'`,
    "HTTP://a/,http://b:1/",
    "RUTILE://a,b:1/",
    "rutile://a/,rutile://b:1",
    "a,b:1,A:2379",
  ])
    assert.equal(parseAddresses(text), { ok: true, value: ["a:2379", "b:1"] }, text);
});

test("names, IPv6 and https get their port, and keep their case", () => {
  for (const [text, address] of [
    ["Pd-0.my_pd.svc.", "Pd-0.my_pd.svc.:2379"],
    ["10.0.0.1", "10.0.0.1:2379"],
    ["::1", "[::1]:2379"],
    ["[fd00::1]", "[fd00::1]:2379"],
    ["[::ffff:10.0.0.1]:7", "[::ffff:10.0.0.1]:7"],
    ["fe80::1%eth0", "[fe80::1%eth0]:2379"],
    ["Https://a", "https://a:2379"],
    ["https://[::1]/", "https://[::1]:2379"],
  ] as const)
    assert.equal(parseAddresses(text), { ok: true, value: [address] }, text);
});

test("a URL in quotes keeps its keyspace and options", () => {
  const value = { addresses: ["a:2379", "b:1"], path: "shop", query: "timeoutMs=5" };
  assert.equal(parseClusterUrl("'rutile://a,b:1/shop/?timeoutMs=5'\r"), { ok: true, value });
});

test("what is no address is refused with the reason, and without its password", () => {
  for (const [reason, ...texts] of [
    ["contains no address", "", ' " , " ', "rutile://"],
    ["is not a valid address", "2379", ":2379", "a:", "a: 1", "a:0", "a:65536", "a:1:2", "[a]", "$HOST"],
    ["is not a valid address", "10.0.0.256", "10.0.0.1.2379", "a --host b", "https://", "a=http://b:1"],
    ["IPv6 is written [ADDRESS]:2379", "::1:20160"],
    ["has a path or options", "a:1/shop", "http://a/dashboard/", "a?x=1"],
    ["have no effect here", "rutile://a/shop", "rutile://a?x=1"],
    ["begins with tcp://", "a,tcp://b"],
    ["user or password", "me:hunter2@a", "rutile://me:hunter2/x@a", "http://me:x,hunter2@a", "rutile://@a"],
    ["a secret has no effect here", "rutile://rutsec_hunter2@a"],
    ["in front of the addresses", "rutile://rutsec_hunter2", "rutile://a/rutsec_hunter2", "a,rutsec_hunter2"],
  ] as const) {
    for (const text of texts) {
      const read = parseAddresses(text);
      assert.match(read.ok ? "" : read.error, reason, text);
      assert.not.match(read.ok ? "" : read.error, "hunter2");
    }
  }
});

test("another port of a host gets a hint at PD's", () => {
  const hint = "no (by default 20160 is the port of a store, and PD is at [::1]:2379)";
  assert.is(withPortHint("[::1]:20160", "no"), hint);
  assert.match(withPortHint("a:20180", "no"), "status, and PD is at a:2379");
  assert.match(withPortHint("a:2380", "no"), "etcd's peers, and PD is at a:2379");
  for (const address of ["a:2379", "a:12380"]) assert.is(withPortHint(address, "no"), "no");
});

test.run();
