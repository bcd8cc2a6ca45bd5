/** A directory that only short programs open: GC, `ctl compact` and `ctl usage`. */
import { randomBytes } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DAY_MS, NULL_LOGGER } from "../../../src/base/index.js";
import { startEmbedded } from "../../../src/node/embedded.js";
import { embeddedConfig, type ProgramKeys } from "../../../src/node/thread/program.js";
import { open } from "../../../src/open/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { tmpDir } from "../../support/tmp.js";

async function ctl(dir: string, ...args: string[]): Promise<string> {
  const { code, error, out } = await runCtl("--data-dir", dir, "--json", ...args);
  assert.equal([code, error], [0, ""]);
  return out;
}

const versionsIn = async (dir: string): Promise<number> => JSON.parse(await ctl(dir, "mvcc", "k")).length;

async function writtenYesterday(config: ProgramKeys = {}): Promise<string> {
  const dir = tmpDir("upkeep");
  const node = await startEmbedded(dir, embeddedConfig(config), NULL_LOGGER, {
    nowMs: () => Date.now() - DAY_MS,
  });
  for (const value of ["1", "2", "3"]) await ctl(dir, "put", "--txn", "k", value);
  await node.stop();
  return dir;
}

test("a program that closes at once collects what is overdue, unless it only reads", async () => {
  const dir = await writtenYesterday();
  await (await open(dir, { readOnly: true })).close();
  assert.is(await versionsIn(dir), 3);
  await eventually("old versions are gone", async () => {
    await (await open(dir)).close();
    return (await versionsIn(dir)) === 1;
  });
});

test("ctl compact collects first", async () => {
  const dir = await writtenYesterday();
  await ctl(dir, "compact");
  assert.is(await versionsIn(dir), 1);
});

test("ctl compact keeps the versions that the settings of the program keep", async () => {
  const dir = await writtenYesterday({ "gc.life-time": "48h" });
  await ctl(dir, "compact");
  await (await open(dir, { config: { "gc.enable": false } })).close();
  assert.match((await runCtl("--data-dir", dir, "compact")).error, "records no gc.life-time");
  assert.is(await versionsIn(dir), 3);
});

for (const [key, kept, usual] of [
  ["gc.life-time", "48h", "10m"],
  ["gc.enable", false, true],
] as const) {
  test(`a program without ${key} keeps the recorded value, until the default is given`, async () => {
    const dir = await writtenYesterday({ [key]: kept });
    const script = await open(dir);
    await ctl(dir, "compact").finally(() => script.close());
    assert.is(await versionsIn(dir), 3);
    await (await open(dir, { config: { [key]: usual } })).close();
    await (await open(dir)).close();
    await ctl(dir, "compact");
    assert.is(await versionsIn(dir), 1);
  });
}

test("ctl usage counts the small values behind large ones", async () => {
  const dir = tmpDir("upkeep");
  const db = await open(dir);
  const pairs = (prefix: string, length: number, bytes: number) =>
    Array.from({ length }, (_, i) => ({ key: prefix + i, value: randomBytes(bytes) }));
  await db.batchPut([...pairs("d/a", 40, 20_000), ...pairs("d/b", 5000, 1)]);
  await db.close();
  const [{ bytes, keys }, ...others] = JSON.parse(await ctl(dir, "usage"));
  assert.equal([keys, others], [5040, []]);
  assert.ok(bytes > 800_000 && bytes < 1_000_000, `${bytes}`);
});

test.run();
