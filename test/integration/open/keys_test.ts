/**
 * Each tool takes and shows text, bytes and arrays, as raw and as transactional keys, in each key mode.
 * @full
 * @timeout 500
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex, utf8 } from "../../../src/base/index.js";
import type { KeyLike } from "../../../src/client/index.js";
import { textOrHex } from "../../../src/format/codec/index.js";
import { type Client, connect, open } from "../../../src/open/index.js";
import type {
  FromStores,
  HeatJson,
  KeyNames,
  KeysJson,
  RegionsJson,
  SlowJson,
  TxnJson,
} from "../../../src/pd/dashboard/web/types.js";
import type { Cluster } from "../../../src/testing/index.js";
import { VERBS } from "../../../src/testing/verbs.js";
import { PATIENT } from "../../support/client/cluster.js";
import { type Ran, runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { KEY_MODES, type KeyModeName } from "../../support/key_modes.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

interface Form {
  readonly prefix: string;
  /** A key as a program gives it, and as a person types it. Each is longer than a group of the encoding. */
  key(n: number): KeyLike;
  typed(n: number): string;
}

/** In the order of their keys. */
const FORMS: readonly Form[] = [
  { prefix: '["user"]', key: (n) => ["user", n], typed: (n) => `["user",${n}]` },
  { prefix: "customer/", key: (n) => `customer/${n}`, typed: (n) => `customer/${n}` },
  {
    prefix: "0xfe",
    key: (n) => Uint8Array.of(0xfe, 0, 0, 0, 0, 0, 0, 0, 0, n),
    typed: (n) => `0xfe${"00".repeat(8)}0${n}`,
  },
];
const NUMBERS = [1, 2, 3, 4];
const PAIRS = FORMS.flatMap(({ key }) => NUMBERS.map((n) => ({ key: key(n), value: "old" })));
const folder = tmpDir("keys");

type Kind = "raw" | "txn";

class Site {
  constructor(
    readonly cluster: Cluster,
    readonly db: Client,
    readonly mode: KeyModeName,
    readonly kind: Kind,
  ) {}

  run(...args: string[]): Promise<Ran> {
    return runCtl("--pd", this.cluster.pdEndpoints.join(), "--timeout", "60", ...args);
  }

  async out(...args: string[]): Promise<string> {
    const { code, error, out } = await this.run(...args);
    assert.is(code, 0, `${args.join(" ")}: ${error}`);
    return out;
  }

  async rows(...args: string[]): Promise<Record<string, string>[]> {
    return JSON.parse(await this.out("--json", ...args));
  }

  async page<T>(path: string): Promise<T> {
    return (await fetch(`http://${this.cluster.pdEndpoints[0]}/dashboard/api/${path}`)).json() as T;
  }

  /** Returns a key as the tools show it that see all keyspaces. */
  placed(typed: string): string {
    return this.mode === "V2" ? `${this.kind}/0 ${typed}` : typed;
  }
}

async function on(mode: KeyModeName, kind: Kind, work: (site: Site) => Promise<void>) {
  const config = { ...KEY_MODES[mode], "slow-log-threshold": "0s", "replication.max-replicas": 1 };
  const { cluster, stop } = await startTxnCluster({ config });
  try {
    const pd = cluster.pdEndpoints.join();
    const db = await (kind === "txn" ? open(`rutile://${pd}`, PATIENT) : connect(pd, PATIENT));
    await work(new Site(cluster, db, mode, kind)).finally(() => db.close());
  } finally {
    await stop();
  }
}

async function assertPairs(site: Site, { key, prefix, typed }: Form): Promise<void> {
  const { db, kind, mode } = site;
  assert.is(await site.out("get", typed(1)), "old");
  await site.out("put", typed(1), "new");
  const scanned = await site.rows("scan", "--prefix", prefix);
  assert.equal(
    scanned.map((row) => row.key),
    NUMBERS.map(typed),
  );
  const part = join(folder, "part.bin");
  assert.match(await site.out("export", "--start", typed(2), "--end", typed(4), part), /^2 pairs/);
  for (const ending of Array.isArray(key(1)) ? ["jsonl", "csv"] : ["jsonl"]) {
    const file = join(folder, `pairs.${ending}`);
    assert.match(await site.out("export", "--prefix", prefix, file), /^4 pairs/);
    await site.out("delete", typed(1));
    assert.is(await db.get(key(1)), undefined);
    await site.out("import", file);
    assert.is(await db.text.get(key(1)), "new");
  }
  if (kind === "txn" || mode === "V2") {
    const line = await site.out("watch", kind === "txn" ? "--txn" : "--no-txn", "--initial", "--limit", "1", typed(2));
    assert.is(JSON.parse(line).key, typed(2));
  }
  const hex = (text: string) => (text.startsWith("0x") ? text.slice(2) : toHex(utf8(text)));
  const listed = await site.page<KeysJson>(`keys?prefix=${hex(prefix)}&start=${hex(typed(2))}`);
  assert.is(listed.pairs.length, 3);
}

async function assertLocks(site: Site, { key, typed }: Form): Promise<void> {
  assert.match(await site.out("mvcc", typed(2)), "old");
  const store = `${site.cluster.stores[0]?.id}`;
  const from = site.mode !== "V2" || Array.isArray(key(2)) ? [typed(2), "--limit", "1"] : [];
  assert.match(await site.out("mvcc-scan", store, ...from), `\n${site.placed(typed(2))} `);
  const holder = await site.db.begin({ pessimistic: true });
  await holder.getForUpdate(key(2));
  const locks = await site.rows("locks", typed(2), typed(3));
  assert.equal(
    locks.map((lock) => [lock.key, lock.primary]),
    [[typed(2), typed(2)]],
  );
  const waiter = await site.db.begin({ pessimistic: true, lockWaitMs: 600_000 });
  const waiting = waiter.getForUpdate(key(2));
  const shown = await eventually("a wait on the page", async () => {
    const { keyNames, stores } = await site.page<KeyNames & FromStores<TxnJson>>("txn");
    const wait = stores[0]?.value?.lock_waits[0];
    return wait && { name: keyNames?.[wait.key] };
  });
  await holder.rollback();
  await waiting;
  await waiter.rollback();
  assert.is(shown.name ?? typed(2), site.placed(typed(2)));
  assert.ok(shown.name !== undefined || !Array.isArray(key(2)));
}

async function assertHeat(site: Site): Promise<void> {
  const { keyNames = {}, keys } = await eventually("a divided map", async () => {
    await site.db.batchPut(PAIRS);
    const heat = await site.page<HeatJson>("heat?of=writtenKeys");
    return heat.keys.some((key) => key.includes("027573")) && heat;
  });
  for (const key of keys.filter((it) => it.includes("027573")))
    assert.ok(keyNames[key]?.startsWith(site.placed('["use')), key);
}

async function assertSplits(site: Site, { key, typed }: Form): Promise<void> {
  const { cluster, kind, mode } = site;
  const options = mode === "V2" ? { kind } : {};
  const regionOf = async (n: number) => (await site.rows("region", "--key", typed(n)))[0] ?? {};
  const startOf = ({ from, start }: Record<string, string>) => from ?? start;
  const splitOnce = async (split: () => Promise<unknown>): Promise<void> => {
    const { length } = await cluster.regions();
    await split();
    await eventually("both halves", async () => (await cluster.regions()).length > length);
  };
  await splitOnce(() => cluster.splitAt(key(2), options));
  const { id } = await regionOf(3);
  await splitOnce(() => site.out("operator", "add", "split-region", `${id}`, typed(3)));
  const body = { key: typed(4), ...options };
  await splitOnce(() => Promise.resolve(VERBS.split?.run(cluster, body)));
  for (const n of [2, 3, 4]) {
    const region = await regionOf(n);
    assert.is(startOf(region), site.placed(typed(n)));
    if (mode === "V2" && typed(n).startsWith("0x")) continue;
    const { keyNames, regions } = await site.page<RegionsJson>(`regions?find=${encodeURIComponent(typed(n))}`);
    const found = regions.find((it) => it.id === Number(region.id));
    assert.ok(found);
    if (Array.isArray(key(n))) assert.is(keyNames?.[found.start], site.placed(typed(n)));
  }
  // The store counts the keys between two splits by their stored form.
  const properties = await site.rows("region-properties", `${(await regionOf(2)).id}`);
  const rows = properties.find(({ name }) => name === (kind === "txn" ? "mvcc.num_rows" : "defaultcf.num_entries"));
  assert.ok(Number(Object.values(rows ?? {})[1]) > 0, JSON.stringify(properties));
  assert.is(await cluster.leaderOf(key(2), options), 0);
}

async function assertSlowCommands(site: Site, { key, typed }: Form): Promise<void> {
  await site.db.put(key(2), "old");
  const { keyNames, stores } = await site.page<KeyNames & FromStores<SlowJson>>("slow");
  const newest = stores[0]?.value?.commands[0]?.first_key as string;
  assert.is(keyNames?.[newest] ?? textOrHex(fromHex(newest)), site.placed(typed(2)));
}

/** Deletes all pairs, form by form. */
async function assertRestore(site: Site): Promise<void> {
  const backup = tmpDir("backup");
  await site.out("backup", backup);
  for (const { key, typed } of FORMS) {
    assert.match((await site.run("restore", backup)).error, `${site.kind} key ${typed(1)};`);
    await site.db.batchDelete([...NUMBERS.map(key), ["users"]]);
  }
}

/** Loses the store with the only replicas of a range of each form. */
async function assertOutage(site: Site): Promise<void> {
  const { cluster, kind } = site;
  await site.out("scheduler", "pause", "all", "3600");
  const added = await cluster.addStore();
  for (const { key, typed } of FORMS.toReversed()) {
    const [region] = await site.rows("region", "--key", typed(2));
    await site.out("operator", "add", "transfer-region", `${region?.id}`, `${added.id}`);
    await eventually("the move", async () => (await site.rows("operator", "list")).length === 0);
    assert.is(await cluster.leaderOf(key(2), { kind }), 1);
    const args = ["--data-dir", join(tmpDir("pd"), "new"), `${cluster.stores[0]?.address}`];
    const gap = await eventually("a gap", async () => {
      const { error } = await site.run("pd", "recover", ...args);
      return !error.includes("holds replicas too") && error;
    });
    assert.match(gap, `no store holds the key "${site.placed(typed(2))}"`);
  }
  await cluster.kill(1);
  const note = await eventually("the outage", async () => (await site.run("regions")).error || null);
  for (const { typed } of FORMS) {
    assert.match(note, `from ${site.placed(typed(2))} to ${site.placed(typed(3))}`);
  }
}

const SITES = [
  ["V1", "raw"],
  ["V1", "txn"],
  ["V1TTL", "raw"],
  ["V2", "raw"],
  ["V2", "txn"],
] as const;

for (const [mode, kind] of SITES) {
  test(`${mode}, ${kind} keys`, () =>
    on(mode, kind, async (site) => {
      await site.db.batchPut([...PAIRS, { key: ["users"], value: "beside the prefix" }]);
      await assertHeat(site);
      for (const form of FORMS) {
        await assertPairs(site, form);
        if (kind === "txn") await assertLocks(site, form);
        await assertSlowCommands(site, form);
        await assertSplits(site, form);
      }
      await site.db.batchPut(PAIRS);
      assert.is((await site.db.reverseScan().toArray()).length, PAIRS.length + 1);
      await assertRestore(site);
      await site.db.batchPut(PAIRS);
      await assertOutage(site);
    }));
}

test("splits of an empty cluster of V1 leave transactions working, and no raw one follows them", () =>
  on("V1", "txn", async (site) => {
    const { id } = await site.cluster.splitAt("m");
    await site.out("operator", "add", "split-region", `${id}`, "the long key");
    await eventually("three regions", async () => (await site.cluster.regions()).length === 3);
    await site.db.batchPut(["a", "m", "z"].map((key) => ({ key, value: "1" })));
    assert.is(await site.db.count(), 3);
    const { code, error } = await site.run("operator", "add", "split-region", `${id}`, "x", "--no-txn");
    assert.equal([code, error.includes("holds transactional keys")], [1, true]);
  }));

test("a raw split of an empty cluster is at the key itself, and so are those after it", () =>
  on("V1", "raw", async ({ cluster }) => {
    assert.is(toHex((await cluster.splitAt("m", { kind: "raw" })).startKey), "6d");
    assert.is(toHex((await cluster.splitAt("t", 60_000)).startKey), "74");
  }));

test.run();
