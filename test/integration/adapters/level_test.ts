/**
 * `rutile/level` passes the test suite of abstract-level, and keeps its data in a directory.
 *
 * @full
 */
import { existsSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { RutileLevel } from "../../../src/open/level.js";
import { rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { UserProgram } from "../../support/open/program.js";
import { tmpDir } from "../../support/tmp.js";

interface Harness {
  createStream(): Readable;
}

const require = createRequire(import.meta.url);
const tape: { createHarness(): Harness } = require("tape");
const suite: (options: object) => void = require("abstract-level/test");

test("the suite of abstract-level passes", async () => {
  const client = await open(":memory:");
  const harness = tape.createHarness();
  let tap = "";
  harness.createStream().on("data", (part: string) => {
    tap += part;
  });
  let databases = 0;
  const factory = (options: object) => new RutileLevel(client, { ...options, prefix: `${databases++}/` });
  suite({ test: harness, factory });
  await eventually("the end of the suite", () => /^# pass /m.test(tap));
  await client.close();
  assert.equal(tap.match(/^not ok .*(\n {2}.*)*/gm) ?? [], []);
  assert.ok(Number(/^# pass +(\d+)$/m.exec(tap)?.[1]) > 4000, tap.slice(-200));
});

test("a directory keeps the pairs, beside those of open()", async () => {
  const dir = tmpDir("level");
  const level = new RutileLevel<string, object>(dir, { valueEncoding: "json" });
  await level.put("a", { n: 1 });
  await level.close();
  await level.open();
  const db = await open(dir);
  await db.put("other", "1");
  assert.equal(await db.json.get("level/a"), { n: 1 });
  assert.equal(await level.iterator().all(), [["a", { n: 1 }]]);
  await level.clear();
  assert.is(await db.count(), 1);
  await Promise.all([level.close(), db.close()]);
});

test("approximateSize gives the bytes of a range, in any encoding of its ends", async () => {
  const level = new RutileLevel(":memory:");
  assert.is(await level.approximateSize("a", "z"), 0, "while it opens");
  const keys = Array.from({ length: 1000 }, (_, i) => `k${1000 + i}`);
  await level.batch(keys.map((key) => ({ type: "put", key, value: "12345" })));
  assert.is(await level.approximateSize("k1000", "k1003"), 30);
  assert.is(await level.approximateSize("6b", "6c", { keyEncoding: "hex" }), 10_000);
  assert.is(await level.approximateSize("z", "a"), 0);
  assert.match(await rejection(level.approximateSize("a", undefined)), /end: given undefined/);
  await level.close();
  assert.match(await rejection(level.approximateSize("a", "z")), /LEVEL_DATABASE_NOT_OPEN/);
});

test("close() waits for an approximateSize that runs, or that waits for the opening", async () => {
  const level = new RutileLevel(tmpDir("level"));
  const keys = Array.from({ length: 1000 }, (_, i) => `k${1000 + i}`);
  await level.batch(keys.map((key) => ({ type: "put", key, value: "12345" })));
  const sizeAtClose = async () => (await Promise.all([level.approximateSize("a", "z"), level.close()]))[0];
  assert.is(await sizeAtClose(), 10_000);
  assert.equal(await Promise.all([level.open(), sizeAtClose()]), [undefined, 10_000]);
});

/** Returns the codes and messages below LEVEL_DATABASE_NOT_OPEN. */
async function opening(source: string, options: object = {}): Promise<string> {
  const level = new RutileLevel(source, options);
  const causesOf = ({ cause }: Error): string =>
    cause instanceof Error ? `${Reflect.get(cause, "code")} ${cause.message} ${causesOf(cause)}` : "";
  return level
    .open()
    .then(() => "opened", causesOf)
    .finally(() => level.close());
}

test("createIfMissing and errorIfExists hold for a directory", async () => {
  const empty = tmpDir("level");
  const dir = join(empty, "db");
  for (const path of [empty, dir]) assert.match(await opening(path, { createIfMissing: false }), "does not exist");
  assert.not.ok(existsSync(dir));
  assert.is(await opening(dir, { errorIfExists: true }), "opened");
  assert.match(await opening(dir, { errorIfExists: true }), `exists at ${dir}`);
  assert.is(await opening(dir, { createIfMissing: false }), "opened");
  for (const source of [dir, ":memory:"]) {
    const level = new RutileLevel(source);
    await level.close();
    assert.is(level.supports.createIfMissing, source === dir);
    assert.is(level.supports.errorIfExists, source === dir);
  }
});

test("a directory that is locked or damaged gives Level's codes", async () => {
  const dir = tmpDir("level");
  const owner = new UserProgram('await open(args[0]); console.log("open");', dir);
  try {
    await owner.printed("open");
    assert.match(await opening(dir), /^LEVEL_LOCKED .* is open in process .* RUTILE:Engine:Locked/);
    assert.is(await opening(dir, { shared: true }), "opened");
  } finally {
    owner.child.kill("SIGKILL");
    await owner.ended;
  }
  writeFileSync(join(dir, "pd/CURRENT"), "damaged");
  assert.match(await opening(dir), /^LEVEL_CORRUPTION /);
});

test.run();
