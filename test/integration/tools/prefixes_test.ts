/** Each command that takes a range takes several prefixes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../../src/base/index.js";
import { keysOfFlags, type RangeFlags } from "../../../src/cli/backup/shared.js";
import { spelledPrefixOf } from "../../../src/cli/ctl/arguments.js";
import { encodeArrayKey } from "../../../src/format/codec/index.js";
import { restoreCommand } from "../../../src/node/restore/internal.js";
import { type Client, open } from "../../../src/open/index.js";
import type { RestorePoint } from "../../../src/tools/backup/index.js";
import { done, refused, withRestored } from "../../support/backup/moments.js";
import { runCtl } from "../../support/client/ctl.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { SMALL } from "../../support/open/owner.js";
import { tmpDir } from "../../support/tmp.js";

const flagsOf = (...prefixes: string[]): string[] => prefixes.flatMap((prefix) => ["--prefix", prefix]);
/** Out of order, repeated, one within another, and arrays beside strings. */
const PREFIXES = ["c/", '["user"]', "a/", "a/1", "c/", '["user",1]'];
const FLAGS = flagsOf(...PREFIXES);
const KEYS = [["order", 1], ["user", 1], ["user", 2], "a/1", "a/2", "b/1", "c/1", "c/2", "d/1"];
const SELECTED = ['["user",1]', '["user",2]', "a/1", "a/2", "c/1", "c/2"];

const nameOf = (key: unknown): string => (typeof key === "string" ? key : JSON.stringify(key));
const linesOf = (text: string): Record<string, string>[] =>
  text.split("\n").flatMap((line) => (line.includes('"key"') ? [JSON.parse(line)] : []));
const keysOf = (rows: readonly Record<string, unknown>[]): string[] => rows.map(({ key }) => nameOf(key));

async function keysWith(db: Client, value: string): Promise<string[]> {
  const values = await Promise.all(KEYS.map((key) => db.text.get(key)));
  return KEYS.filter((_, at) => values[at] === value).map(nameOf);
}

/** Array keys sort before or after strings by their encoding, which this test does not state. */
function assertSelected(keys: readonly string[], order: readonly string[]): void {
  assert.equal(
    keys,
    order.filter((key) => SELECTED.includes(key)),
  );
  assert.is(keys.length, SELECTED.length);
}

for (const mode of ["V1", "V2"] as const) {
  test(`${mode}: commands select each key of several prefixes once, in key order`, async () => {
    const [dir, folder] = [tmpDir("prefixes"), tmpDir("prefixes-files")];
    const db = await open(dir, { config: { ...SMALL, ...KEY_MODES[mode] } });
    const base = ["--data-dir", dir, "--timeout", "300"];
    const output = async (...args: string[]): Promise<string> => {
      const { code, error, out } = await runCtl(...base, ...args);
      assert.is(code, 0, `${args}: ${error}`);
      return out;
    };
    const rows = async (...args: string[]): Promise<Record<string, unknown>[]> =>
      JSON.parse(await output("--json", ...args));
    const writeAll = async (value: string): Promise<void> => {
      for (const key of KEYS.toReversed()) await db.put(key, value);
    };
    try {
      await writeAll("old");
      const order = keysOf(await rows("scan"));
      const scanned = keysOf(await rows("scan", ...FLAGS));
      assertSelected(scanned, order);
      assert.equal(keysOf(await rows("scan", ...FLAGS, "--reverse", "--limit", "3")), scanned.slice(3).reverse());
      assert.match(await done(...base, "scan", ...FLAGS, "--limit", "4"), "there is more");
      assert.not.match(await done(...base, "scan", ...FLAGS, "--limit", "6"), "there is more");
      assert.equal(keysOf(await rows("scan", "a/2", "c/2", ...flagsOf("c/", "a/"))), ["a/2", "c/1"]);
      const counts = (await rows("usage", ...PREFIXES)).map(({ keys }) => Number(keys));
      assert.is(
        counts.reduce((a, b) => a + b),
        SELECTED.length,
      );
      const [{ id: storeId } = {}] = await rows("stores");
      const versions = await output("mvcc-scan", `${storeId}`, ...flagsOf('["user",2]', '["order"]'));
      assert.equal(versions.match(/\[".*?\]/g), ['["order",1]', '["user",2]']);

      await output("export", join(folder, "pairs.jsonl"), ...FLAGS);
      assertSelected(keysOf(linesOf(readFileSync(join(folder, "pairs.jsonl"), "utf8"))), order);
      assert.match(await output("export", join(folder, "pairs.bin"), ...FLAGS), /^6 pairs/);

      const backup = join(folder, "backup");
      await output("backup", backup);
      assert.equal(await withRestored([backup, ...FLAGS], (other) => keysWith(other, "old")), SELECTED);
      assert.match(await refused(...base, "restore", backup, ...flagsOf("a/none", "d/")), /not empty.*d\/1/);

      const at = `${await db.timestamp()}`;
      await writeAll("new");
      const watch = async (...args: string[]) => linesOf(await output("watch", ...FLAGS, ...args));
      const changes = await watch("--since", at, "--initial", "--limit", "9");
      assertSelected(keysOf(changes.slice(0, 6)), order);
      const resumed = await watch("--since", `${changes[8]?.checkpoint}`, "--limit", "3");
      assert.equal(keysOf([...changes.slice(6), ...resumed]), SELECTED.toReversed());

      for (const source of [
        ["--at", at],
        ["--from", backup],
      ]) {
        await writeAll("new");
        assert.match(await output("undo", ...FLAGS, ...source, "--yes"), "0 to restore, 6 to change, 0 to delete");
        assert.equal(await keysWith(db, "old"), SELECTED);
      }
      const outside = await runCtl(...base, "undo", "--at", at, "--end", "b", ...flagsOf("a/", "c/"));
      assert.equal([outside.code, /one --prefix lies outside/.test(outside.error)], [2, true]);

      const arrays = flagsOf('["order"]', '["user"]');
      assert.equal(keysOf(await rows("scan", '["user",2]', ...arrays)), ['["user",2]']);
      const hexOf = (...parts: (string | number)[]): string => `0x${toHex(encodeArrayKey(parts))}`;
      for (const [args, keys] of [
        [[hexOf("user", 2), "--prefix", '["user"]'], ['["user",2]']],
        [['["user",2]', "--prefix", hexOf("user")], ['["user",2]']],
        [['["user",2]', "a"], ['["user",2]']],
        [["", '["a"]'], []],
      ] as const)
        assert.equal(keysOf(await rows("scan", ...args)), keys, `${args}`);
      for (const args of [
        ["scan", "[2]"],
        ["scan", "", "2026"],
        ["undo", "--at", at, "--end", "2026"],
        ["locks", "", "[2]"],
        ["mvcc-scan", `${storeId}`, "[2]"],
        ["watch", "--start", '["a"]'],
        ["export", join(folder, "none.jsonl"), "--end", "[2]"],
        ["undo", "--at", at, "--start", '["a"]'],
        ["restore", backup, "--end", "[2]"],
      ]) {
        const { code, error } = await runCtl(...base, ...args, ...arrays);
        assert.equal([code, /does not begin with any --prefix/.test(error)], [2, true], `${args}: ${error}`);
      }
      for (const args of [["scan"], ["undo", "--at", at, "--start"]]) {
        const { code, error } = await runCtl(...base, ...args, '["z",5]', "--prefix", "z");
        assert.equal([code, /does not begin with --prefix/.test(error)], [2, true], `${args}: ${error}`);
      }

      const queues = ["q1", "q2", "q3"];
      const add = () => Promise.all(queues.map((name) => db.queue(name).add("job")));
      await add();
      const listed = await rows("queue", "list", ...flagsOf("q3", "q1", "q3"));
      assert.equal(
        listed.map(({ queue }) => queue),
        ['["q1"]', '["q3"]'],
      );
      assert.match(await done(...base, "queue", "--limit", "1", ...flagsOf("q3", "q1")), /"q1".*there is more/s);
      const withOneJob = `${await db.timestamp()}`;
      await add();
      await output("undo", "--at", withOneJob, "--yes", ...flagsOf('["q1"]', '["q3"]'));
      const waiting = await Promise.all(queues.map(async (name) => (await db.queue(name).counts()).waiting));
      assert.equal(waiting, [1, 2, 1], "the jobs between the prefixes stay");

      await output("put", "--no-txn", "raw/1", "value");
      const mixed = ["export", join(folder, "mixed.jsonl"), ...flagsOf("raw/", "a/")];
      assert.match(await output(...mixed), /^3 pairs/);
      assert.match(await output(...mixed, "--txn"), /^2 pairs/);

      const txn = await db.begin({ pessimistic: true });
      for (const key of KEYS) await txn.put(key, "locked");
      assertSelected(keysOf(await rows("locks", ...FLAGS)), order);
      await txn.rollback();
    } finally {
      await db.close();
    }
  });
}

test("the command that continues a restore names its prefixes, whatever their order was", () => {
  const commandOf = (...prefixes: string[]) => {
    const flags: RangeFlags = { prefix: prefixes.map((word) => ({ word, range: spelledPrefixOf(word) })) };
    const keys = keysOfFlags(flags);
    const selection = keys && { keys, prefixes, keyspace: "DEFAULT" };
    const point = { manifest: { clusterId: "1", timestamp: "2" } } as RestorePoint;
    return restoreCommand({ from: "/backup", keyFile: undefined, flags: [], selection }, point);
  };
  assert.match(commandOf("0x61").words, /--start 0x61 --end 0x62$/);
  assert.match(commandOf("0x63", "0x61").words, /--start 0x61 --end 0x64 --prefix 0x61 --prefix 0x63$/);
  assert.equal(commandOf("0x63", "0x61"), commandOf("0x61", "0x63", "0x61"));
});

test.run();
