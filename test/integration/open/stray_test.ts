/**
 * A raw pair that strays among the keys of open() hides none of them, and stays within reach itself.
 *
 * @full
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES } from "../../../src/base/index.js";
import { DataDir } from "../../../src/cli/directory/data_dir.js";
import { type Client, open } from "../../../src/open/index.js";
import { ClientKeyReader } from "../../../src/pd/dashboard/keys.js";
import { PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const KEYS = ["a", "b", "c", "d"];
const file = join(tmpDir("stray"), "pairs.jsonl");

async function withStray(db: Client, ...target: string[]) {
  const ctl = (...args: string[]) => runCtl(...target, "--timeout", "60", ...args);
  /** Asserts that an export and a scan take these keys, and print this note. */
  const takes = async (flags: string[], keys: string[], note: RegExp): Promise<void> => {
    const ran = [await ctl("export", file, ...flags), await ctl("--json", "scan", ...flags)] as const;
    const exported = `[${readFileSync(file, "utf8").trim().split("\n")}]`;
    for (const json of [exported, ran[1].out])
      assert.equal(
        JSON.parse(json).map(({ key }: { key: string }) => key),
        keys,
      );
    for (const { error } of ran) assert.match(error, note);
  };
  for (const key of KEYS) await db.put(key, key.repeat(300));
  assert.is((await ctl("put", "stray", "1")).code, 0);
  return { ctl, takes };
}

async function kindOnPage(dir: string): Promise<string | undefined> {
  const way = new DataDir(dir, 60_000, {}, "write", () => {});
  const pd = await way.pdAddress();
  const query = { start: EMPTY_BYTES, prefix: EMPTY_BYTES, contains: EMPTY_BYTES, limit: 9 };
  const reader = new ClientKeyReader({ endpoint: () => pd, tls: undefined });
  const listing = reader.list({ kind: undefined, keyspace: undefined }, query);
  return (await listing.finally(() => way.close())).kind;
}

for (const apiVersion of ["V1", "V2"] as const) {
  test(`a directory of ${apiVersion}`, async () => {
    const dir = tmpDir("stray");
    const db = await open(dir, { apiVersion, config: SMALL, ...PATIENT });
    try {
      const { ctl, takes } = await withStray(db, "--data-dir", dir);
      await takes([], KEYS, /a few raw .* --no-txn/);
      await takes(["--prefix", "s"], ["stray"], /^$/);
      await takes(["--no-txn"], ["stray"], /^$/);
      assert.is((await ctl("get", "a")).out, "a".repeat(300));
      assert.equal(await ctl("get", "stray"), { out: "1", error: "", code: 0 });
      assert.is((await ctl("delete", "a")).code, 1);
      assert.is(await kindOnPage(dir), "txn");
      assert.equal([await db.count(), (await db.backup(tmpDir("backup"))).pairs], [4, 5]);
      if (apiVersion === "V2") {
        const region = async (...flags: string[]) =>
          JSON.parse((await ctl("--json", "region", "--key", "a", ...flags)).out)[0].id;
        await ctl("operator", "add", "split-region", `${await region("--txn")}`, "a", "--txn");
        await eventually("the split", async () => (await region("--txn")) !== (await region("--no-txn")));
        assert.is(await region(), await region("--txn"));
      }

      await db.put(["n", 1], "of an array");
      await ctl("put", '["n",2]', "of a text");
      assert.match((await ctl("scan", '["n",0]', '["n",9]')).out, "of an array");
      await ctl("put", "--no-txn", "a", "raw");
      assert.match((await ctl("get", "a")).error, "there is a transactional key with this name");

      // Where raw pairs are the most, it is the others that have strayed.
      for (const key of ["b", "c", "d"]) await db.delete(key);
      await takes(["--prefix", "a"], ["a"], / --txn/);
    } finally {
      await db.close();
    }
  });
}

for (const version of [1, 2]) {
  test(`servers of V${version}, which ${version === 1 ? "keep one kind" : "keep both kinds"}`, async () => {
    const { cluster, stop } = await startTxnCluster({ config: { "storage.api-version": version } });
    const db = await open(cluster.pdEndpoints, PATIENT);
    try {
      const { takes } = await withStray(db, "--pd", cluster.pdEndpoints.join());
      await (version === 1 ? takes([], KEYS, /--no-txn/) : takes([], ["stray"], / --txn/));
    } finally {
      await db.close().finally(stop);
    }
  });
}

test.run();
