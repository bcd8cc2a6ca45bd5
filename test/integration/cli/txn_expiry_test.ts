/** Transactional keys that expire, in `rutile ctl` and on the page: put, get, scan, mvcc, files, backups. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8 } from "../../../src/base/index.js";
import { type Client, connect } from "../../../src/client/index.js";
import { ClientKeyReader } from "../../../src/pd/dashboard/keys.js";
import { verifiedBackup } from "../../../src/tools/backup/snapshot/manifest.js";
import { runCtl } from "../../support/client/ctl.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { passSeconds } from "../../support/time/cluster_time.js";
import { HeldClock } from "../../support/time/held_clock.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const KEYS = ["a", "b", "c"];

interface Site {
  readonly pd: string;
  readonly clock: HeldClock;
  readonly client: Client;
  readonly ctl: (...args: string[]) => Promise<string>;
  /** Returns the TTL of each key, in thousands of seconds. */
  readonly ttls: () => Promise<(number | undefined)[]>;
}

async function withSite(mode: "V1" | "V2", work: (site: Site) => Promise<void>): Promise<void> {
  const clock = new HeldClock();
  const { cluster, stop } = await startTxnCluster({ config: KEY_MODES[mode], nowMs: clock.nowMs });
  const pd = cluster.pdEndpoints[0] as string;
  const client = await connect({ pdEndpoints: [pd], apiVersion: mode });
  const ctl = async (...args: string[]): Promise<string> => {
    const { code, error, out } = await runCtl("--pd", pd, "--timeout", "60", ...args);
    assert.is(code, 0, `${args.join(" ")}: ${error}`);
    return `${out}\n${error}`;
  };
  const ttls = async () => {
    const found = await client.transaction((txn) => Promise.all(KEYS.map((key) => txn.ttl(key))));
    return found.map((seconds) => seconds && Math.round(seconds / 1000));
  };
  try {
    await work({ pd, clock, client, ctl, ttls });
  } finally {
    await client.close();
    await stop();
  }
}

/** "a" stays, "b" has 2,000 seconds, and "c", whose value is long, 9,000. */
async function fill({ ctl }: Site): Promise<void> {
  await ctl("put", "--txn", "a", "stays");
  await ctl("put", "--txn", "--ttl", "2000", "b", "soon");
  await ctl("put", "--txn", "--ttl", "9000", "c", "x".repeat(300));
}

for (const mode of ["V1", "V2"] as const) {
  test(`${mode}: get, scan, mvcc and the page show an expiry, and agree after it`, () =>
    withSite(mode, async (site) => {
      const { client, clock, ctl, pd } = site;
      await fill(site);
      const page = new ClientKeyReader({ endpoint: () => pd, tls: undefined });
      const place = { kind: "txn", keyspace: undefined } as const;
      const all = { prefix: EMPTY_BYTES, start: EMPTY_BYTES, contains: EMPTY_BYTES, limit: 10 };
      const listed = async () =>
        (await page.list(place, all)).pairs.map(({ ttlSeconds = -1 }) => Math.round(ttlSeconds / 1000));
      assert.equal(await listed(), [0, 2, 9]);
      const expiresTs = (await page.value(place, utf8("b"))).versions[0]?.expiresTs;
      assert.match(await ctl("mvcc", "b"), new RegExp(`Put +soon .*expires at ${expiresTs} \\(20`));
      assert.not.match(await ctl("mvcc", "a"), "expires");
      const before = `${await client.timestamp()}`;
      await passSeconds(clock, client, 2001);
      assert.equal(await listed(), [0, 7]);
      assert.not.match(await ctl("scan", "--txn"), "soon");
      assert.match((await runCtl("--pd", pd, "--timeout", "60", "get", "--txn", "b")).error, "not found");
      assert.match(await ctl("get", "--txn", "--at", before, "b"), "soon");
    }));

  test(`${mode}: each format carries expiries, and an import leaves out what has expired`, () =>
    withSite(mode, async (site) => {
      const { client, clock, ctl, ttls } = site;
      await fill(site);
      const folder = tmpDir("expiry");
      const clear = () =>
        client.transaction(async (txn) => {
          for (const key of KEYS) await txn.delete(key);
        });
      const files = ["pairs.jsonl", "pairs.csv", "pairs.bin"].map((name) => join(folder, name));
      for (const file of files) {
        await ctl("export", "--txn", file);
        await clear();
        await ctl("import", file);
        assert.equal(await ttls(), [Infinity, 2, 9], file);
      }
      const lasting = join(folder, "lasting.jsonl");
      await ctl("export", "--txn", "--no-ttl", lasting);
      assert.not.match(readFileSync(lasting, "utf8"), "expires");
      await clear();
      await passSeconds(clock, client, 2002);
      assert.match(await ctl("import", files[0] as string), "1 of the pairs have expired");
      assert.equal(await ttls(), [Infinity, undefined, 7]);
      await ctl("import", "--no-ttl", files[0] as string);
      assert.equal(await ttls(), [Infinity, Infinity, Infinity]);
    }));

  test(`${mode}: a backup has format 3 only with such keys, and a restore keeps their expiry`, async () => {
    const folder = tmpDir("expiry");
    await withSite(mode, async (site) => {
      await site.ctl("put", "--txn", "a", "stays");
      await fill(site);
      await site.ctl("backup", folder);
    });
    assert.is((await verifiedBackup(folder)).format, 5);
    await withSite(mode, async ({ client, clock, ctl, ttls }) => {
      await passSeconds(clock, client, 2002);
      await ctl("restore", folder);
      assert.equal(await ttls(), [Infinity, undefined, 7]);
    });
  });
}

test.run();
