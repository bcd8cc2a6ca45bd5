/** Whether open() takes a text for a cluster or for a directory. Nothing here connects. */
import { mkdirSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { placeOf } from "../../../src/open/target.js";
import { tmpDir } from "../../support/tmp.js";

test("what looks like addresses is a cluster", () => {
  for (const text of [
    "10.0.0.1,10.0.0.2,10.0.0.3",
    "10.0.0.1 10.0.0.2",
    "10.0.0.1\r",
    "LOCALHOST",
    "::1",
    "[fd00::1]",
    "host-1;host-2",
    "a:2379,b",
    '"rutile://a:2379/shop"',
    "'a:2379'",
    '["a:2379", "b:2379"]',
  ])
    assert.equal(placeOf(text), { cluster: text }, text);
});

test("or it is refused, with the way to a directory of that name", () => {
  for (const text of [
    "host:2379/shop",
    "host:2379?timeoutMs=5",
    "me:pw@host:2379/shop",
    "10.0.0.1/shop",
    "10.0.0.1:undefined",
    "10.0.0.1,10.0.0.256",
    "URL=rutile://host",
    "http:/host",
    "rutile//host:2379",
    "rutile//host",
    "rutile//10.0.0.1,10.0.0.2",
    "rutile:10.0.0.1",
    "rutile:10.0.0.1,10.0.0.2",
    '"/var/lib/data"',
    '":memory:"',
    ":MEMORY:",
  ])
    assert.throws(() => placeOf(text), /write \.\/ before it/, text);
});

test("paths stay paths", () => {
  for (const text of [
    ":memory:",
    "data",
    "data.db",
    "my data",
    "Bob's data",
    "2026",
    "v1.2.3",
    "2026-03-01T14:05:00/db",
    "./10.0.0.1,10.0.0.2",
    "/srv/host:2379/shop",
    "data/a,b",
    "./~/data",
    "data~",
    "C:\\data",
    "C://data",
  ])
    assert.equal(placeOf(text), { path: text }, text);
});

test("a directory that exists opens, unless its name ends in a port", () => {
  const before = process.cwd();
  process.chdir(tmpDir("place"));
  try {
    for (const path of ["10.0.0.1,10.0.0.2", "host:2379/shop", "rutile:10.0.0.1", "rutile//host", "~/data"]) {
      mkdirSync(path, { recursive: true });
      assert.equal(placeOf(path), { path, isDoubtful: true });
    }
    assert.equal(placeOf("host:2379"), { cluster: "host:2379" });
  } finally {
    process.chdir(before);
  }
});

test.run();
