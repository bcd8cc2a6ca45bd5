/**
 * Collections and `rutile ctl`: imports, scans, checks, and the indexes across undos and restores.
 * @full
 * @timeout 600
 */

import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../src/base/index.js";
import { RecordImport } from "../../../src/cli/data/import_records.js";
import { WAITING } from "../../../src/client/collection/bulk.js";
import { BulkWrites, collectionsOf, scanWithExpiry } from "../../../src/client/internal.js";
import { TxnTooLargeError } from "../../../src/client/txn/errors.js";
import { SnapshotReader } from "../../../src/client/txn/snapshot_reader.js";
import { arrayPrefixRange, decodeArrayKey, encodeArrayKey } from "../../../src/format/codec/index.js";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { ExactWrites } from "../../../src/tools/backup/restore/exact_writes.js";
import {
  importPairs,
  ProgressLine,
  secondsOfTs,
  tsOfSeconds,
  txnChangeWriter,
  txnWriter,
  type Writer,
} from "../../../src/tools/import_export/index.js";
import { backedUp, done, reaches, refused, withRestored } from "../../support/backup/moments.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { SMALL } from "../../support/open/owner.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import {
  ALL_READY,
  audit,
  bypass,
  type Customer,
  customer,
  customers,
  customersOf,
  failure,
  idsOf,
} from "./support.js";

interface Site {
  readonly db: Client;
  readonly flags: readonly string[];
  /** Returns standard output. */
  ctl(...args: string[]): Promise<string>;
}

function file(name: string, text = ""): string {
  const path = join(tmpDirInMemory(), name);
  writeFileSync(path, text);
  return path;
}

const linesOf = (text: string): Record<string, unknown>[] => text.split("\n").map((line) => JSON.parse(line));
const jsonl = (rows: readonly unknown[]): string =>
  file("rows.jsonl", rows.map((row) => JSON.stringify(row)).join("\n"));
const PREFIX = ["--prefix", '["customer"]'];

function onDirectory(
  title: string,
  work: (site: Site) => Promise<void>,
  options: () => OpenOptions = () => ({}),
): void {
  test(title, async () => {
    const dir = tmpDirInMemory();
    await using db = await open(dir, { ...PATIENT, config: SMALL, ...options() });
    const flags = ["--data-dir", dir, "--timeout", "60"];
    const ctl = async (...args: string[]): Promise<string> => {
      const { code, error, out } = await runCtl(...flags, ...args);
      assert.is(code, 0, `${args.join(" ")}: ${error}`);
      return out;
    };
    await work({ db, flags, ctl });
  });
}

/** Runs `work` while a program writes records and their indexes are checked. */
async function underTraffic(db: Client, work: () => Promise<unknown>): Promise<void> {
  const all = await customersOf(db);
  let isOver = false;
  const traffic = async (): Promise<void> => {
    for (let i = 0; !isOver; i++) {
      await all.update((i * 131) % 1500, (old) => ({ ...old, since: `traffic ${i}` }));
      if (i % 10 === 0) assert.equal(await audit(db), ALL_READY);
    }
  };
  await Promise.all([traffic(), work().finally(() => (isOver = true))]);
  assert.equal(await audit(db), ALL_READY);
}

onDirectory("rows of CSV, JSON and JSON Lines become records with entries", async ({ ctl, db, flags }) => {
  const all = await customersOf(db);
  await all.batchPut([customer(1), customer(2)]);
  const head = "A title\nid;email;status;since;address.city;vip;key_kind;No.\n";
  const csv = `${head}1;2@x;active;2026;Oslo;yes;a;\n2;1@x;gone;007;;0;;5\n3;;gone;x;;;;\n`;
  await ctl("import", file("a.csv", csv), "--collection", "customer", "--numbers", "id", "--booleans", "vip");
  assert.equal(await all.scan().toArray(), [
    { id: 1, email: "2@x", status: "active", since: "2026", address: { city: "Oslo" }, vip: true, key_kind: "a" },
    { id: 2, email: "1@x", status: "gone", since: "007", vip: false, "No.": "5" },
    { id: 3, status: "gone", since: "x" },
  ]);
  await ctl("import", file("a.json", JSON.stringify([customer(4), customer(5)])), "--collection", "customer");
  await ctl("import", jsonl([{ ...customer(6), life: 3600 }]), "--collection", "customer", "--ttl-column", "life");
  await ctl("import", jsonl([customer(7)]), "--collection", "customer", "--dry-run");
  assert.equal([await all.count(), await audit(db)], [6, ALL_READY]);
  assert.ok(((await db.ttl(["customer", "#record", 6])) ?? Infinity) <= 3601);
  const refusal = (path: string, ...more: string[]) =>
    refused(...flags, "import", path, "--collection", "customer", ...more);
  assert.match(await refusal(jsonl([customer(8, { email: "4@x" })])), /unique index "email": the records 4 and 8/);
  assert.match(await refusal(jsonl([customer(8), { id: 9, email: {} }])), /line 2: .*field "email"/);
  assert.match(await refusal(jsonl([customer(8), customer(8)])), /line 2: .* is also at line 1/);
  assert.match(await refusal(jsonl([{ di: 1 }])), /no member "id"/);
  for (const text of ['{"id":1,}', "7"])
    assert.match(await refusal(file("a.jsonl", text)), /line 1: .*; each row must be a JSON object/);
  assert.match(await refusal(file("a.csv", "id\n4.50x\n"), "--numbers", "id"), /line 2: .* is not a number/);
  assert.match(await refusal(file("a.csv", "id;n\n1;1.200\n"), "--numbers", "id,n"), /line 2: .* --decimal-mark/);
  assert.match(await refusal(file("a.csv", "id\n1\n"), "--numbers", "di"), /no column "di"/);
  assert.match(await refusal(jsonl([customer(8)]), "--key-column", "email"), /stored with the key/);
  // The record "1" would be written beside the record 1.
  assert.match(await refusal(file("a.csv", "id,status\n1,gone\n")), /"id" is a number .* add it to --numbers/);
  assert.match(await refusal(file("a.csv", "id,vip\n1,no\n"), "--numbers", "id"), /"vip" .* add it to --booleans/);
  assert.match(await refusal(file("a.csv", "id,since\n1,2\n"), "--numbers", "id,since"), /omit it from --numbers/);
  assert.equal([await all.count(), await audit(db)], [6, ALL_READY]);
});

onDirectory(
  "long ids keep their digits through every rewrite, and json has none in keys",
  async ({ ctl, db, flags }) => {
    const shape = { key: "id", indexes: { by: { on: "by.id", unique: true } } } as const;
    const [all, json] = [await db.values.collection("post", shape), await db.json.collection("json", shape)];
    // The json view reads the last one as a number.
    const ids = [1234567890123456789n, 1234567890123456790n, 1234567890123456800n];
    const table = file("a.csv", `ID,By.ID,x\n${ids.map((id) => `${id},${id},${id}\n`).join("")}`);
    const into = (name: string, numbers: string) => ["import", table, "--collection", name, "--numbers", numbers];
    for (const field of ["id", "by.id"])
      assert.match(await refused(...flags, ...into("json", field)), /would be rounded .* --strings.* --view values/);
    await ctl(...into("json", "x"));
    await json.migrate("m", (old) => ({ ...old, n: 1 }));
    assert.equal(await json.index("by").get(`${ids[0]}`), {
      id: `${ids[0]}`,
      by: { id: `${ids[0]}` },
      x: ids[0],
      n: 1,
    });
    assert.match(await refused(...flags, ...into("post", "id,by.id,x")), /lose its digits .* --bigints/);
    await ctl("import", table, "--collection", "post", "--bigints", "id,by.id,x");
    await all.migrate("m", (old) => ({ ...old, n: 1 }));
    for (const id of ids) {
      await all.update(id, (old) => ({ ...old, n: 2 }));
      const record = await all.index("by").get(id);
      assert.equal(
        await all
          .index("by")
          .scan({ equal: [id] })
          .toArray(),
        [record],
      );
      await all.put(record ?? {});
    }
    assert.is(
      await ctl("collection", "scan", "post"),
      ids.map((id) => `{"id":"${id}","by":{"id":"${id}"},"x":"${id}","n":2}`).join("\n"),
    );
    assert.not.match(await ctl("collection", "check", "post"), "wrong");
    await ctl("put", "v", `{"id":${ids[0]}}`, "--view", "values");
    assert.equal(await db.values.get("v"), { id: ids[0] });
  },
);

onDirectory(
  "an import learns a field from its index, and writes nothing if a flag is mistyped",
  async ({ ctl, db, flags }) => {
    const all = await db.values.collection("user", {
      key: "id",
      indexes: { email: { on: "email", unique: true }, seats: { on: "seats" } },
    });
    await all.batchPut(Array.from({ length: 50 }, (_, id) => (id === 40 ? { id, seats: 3 } : { id })));
    const command = [
      "import",
      file("a.csv", "ID,Email,Seats\n50,a@x,3\n"),
      "--collection",
      "user",
      "--key-column",
      "ID",
    ];
    assert.match(await refused(...flags, ...command, "--numbers", "id"), /"seats" is a number .* --numbers/);
    await ctl(...command, "--numbers", "id,seats");
    assert.equal(await all.index("email").get("a@x"), { id: 50, email: "a@x", seats: 3 });
    const long = jsonl(
      Array.from({ length: 40 }, (_, i) => ({ id: 100 + i, since: "2026-03-01", text: "x".repeat(20_000) })),
    );
    assert.match(await refused(...flags, "import", long, "--collection", "user", "--dates", "sinse"), /"sinse"/);
    assert.is(await all.count(), 51);
  },
);

onDirectory(
  "--number-rows gives a table a key, and a second file replaces no record unasked",
  async ({ ctl, db, flags }) => {
    const command = (text: string) => [
      "import",
      file("a.csv", text),
      "--collection",
      "visit",
      "--number-rows",
      "n",
      "--strings",
      "page",
    ];
    await ctl(...command("page\na\na\n"));
    await ctl(...command("page\na\na\n"));
    assert.match(await refused(...flags, ...command("page\nb\n")), /line 2: .* to add the rows, pass --first-number 3/);
    await ctl(...command("page\nb\n"), "--first-number", "3");
    const visits = await db.json.collection("visit", { key: "n" });
    assert.equal(
      await visits.scan().toArray(),
      ["a", "a", "b"].map((page, i) => ({ n: i + 1, page })),
    );
    await ctl("import", file("a.csv", "value\nx\n"), "--key", '["row",{n}]', "--number-rows", "n");
    assert.is(await db.text.get(["row", 1]), "x");
    for (const wrong of [
      ["--dates", "page", "--time-zone", "Mars"],
      ["--time-zone", "UTC"],
      ["--bigints", "n"],
    ])
      assert.is((await runCtl(...flags, ...command("page\n1\n"), ...wrong)).code, 2, wrong.join(" "));
  },
);

onDirectory("--key builds array keys from columns", async ({ ctl, db, flags }) => {
  const path = file("a.csv", "id,zone,value\n7,{eu},a\n10,us,b\n");
  await ctl("import", path, "--key", '["customer",{id}]', "--numbers", "id", "--row-as-json");
  await ctl("import", path, "--key", '["{zone}",{zone},{id}]');
  await ctl("import", jsonl([{ a: true, b: 1.5, value: "c" }]), "--key", '["j",{a},{b}]');
  assert.equal(await db.json.get(["customer", 10]), { id: 10, zone: "us", value: "b" });
  assert.equal(
    await db.text.batchGet([
      ["{zone}", "{eu}", "7"],
      ["j", true, 1.5],
    ]),
    ["a", "c"],
  );
  assert.match(await refused(...flags, "import", path, "--key", '["a",{di}]'), /no column "di"/);
  assert.match(
    await refused(...flags, "import", jsonl([{ a: null, value: 1 }]), "--key", "[{a}]"),
    /line 1: "a" is empty/,
  );
  for (const wrong of [
    ["--key", "id"],
    ["--key", '["a"]'],
    ["--numbers", "id"],
    ["--key", "[{id}]", "--collection", "a"],
    ["--view", "json"],
  ])
    assert.is((await runCtl(...flags, "import", path, ...wrong)).code, 2, wrong.join(" "));
});

test("an import creates a missing directory, and a missing collection unless its file is bad", async () => {
  const dir = join(tmpDirInMemory(), "new/data");
  const flags = ["--data-dir", dir, "--timeout", "60", "import", "--collection", "event"];
  await refused(...flags, join(dir, "missing.csv"));
  assert.not.ok(existsSync(dir));
  const path = file("a.csv", "sensor,at,n\na,2026-03-01T14:05:00Z,1\n");
  assert.match(await refused(...flags, path), /--key-column/);
  assert.match(await refused(...flags, path, "--key-column", "snsor"), /no column "snsor"/);
  assert.match(
    await refused(...flags, path, "--key-column", "n", "--view", "values", "--dates", "sensor"),
    /is not a date/,
  );
  await done(...flags, path, "--key-column", "sensor,at", "--view", "values", "--dates", "at", "--numbers", "n");
  assert.match(await refused(...flags, path, "--numbers", "n"), /"at" is a Date .* add it to --dates/);
  assert.match(await refused(...flags, path, "--numbers", "n", "--dates", "at,ta"), /no column "ta"/);
  await using db = await open(dir, { config: SMALL });
  const events = await db.values.collection("event", { key: ["sensor", "at"], indexes: { n: { on: "n" } } });
  assert.equal(await events.index("n").scan().toArray(), [{ sensor: "a", at: new Date("2026-03-01T14:05:00Z"), n: 1 }]);
});

onDirectory("collections are listed, and records and pairs are printed as JSON Lines", async ({ ctl, db, flags }) => {
  await (await customersOf(db)).batchPut([...customers(200), customer(7, { status: "active", since: "2026" })]);
  const odd = {
    id: 1n,
    at: new Date(0),
    set: new Set([2n ** 70n]),
    map: new Map([["a", Uint8Array.of(1)]]),
    text: "\u009b\n",
  };
  await (await db.values.collection("event", { key: "id" })).put(odd);
  await db
    .batch()
    .put(["a"], "text")
    .put(["b", 1], '{"n":\n12345678901234567890}')
    .put("c", Uint8Array.of(255))
    .write();
  assert.equal(JSON.parse(await ctl("--json", "collection")), [
    {
      collection: "customer",
      view: "json",
      key: ["id"],
      records: 200,
      indexes: ["email(email) unique", "status(status since)", "city(address.city)"],
    },
    { collection: "event", view: "values", key: ["id"], records: 1, indexes: [] },
  ]);
  const scan = async (...more: string[]) => idsOf(linesOf(await ctl("collection", "scan", "customer", ...more)));
  assert.is((await scan()).length, 200);
  assert.equal(await scan("--start", "9", "--end", "12", "--reverse", "--limit", "2"), [11, 10]);
  assert.equal(await scan("--index", "status", "--equal", "active", "--equal", '"2026"'), [7]);
  assert.equal(await scan("--index", "status", "--equal", "active", "--start", "2026", "--limit", "1"), [7]);
  assert.match((await runCtl(...flags, "collection", "scan", "customer", "--end", "x")).error, /"id" needs a number/);
  await db.values.collection("event", { key: "id", indexes: { at: { on: "at" } } });
  for (const range of [
    ["--equal", "1"],
    ["--index", "at", "--start", "1970-01-01T01:00+01:00", "--end", "1971"],
  ])
    assert.match(await ctl("collection", "scan", "event", ...range), '"id":1');
  const shown = { id: 1, at: "1970-01-01T00:00:00.000Z", set: [`${2n ** 70n}`], map: { a: "AQ==" }, text: odd.text };
  assert.equal(linesOf(await ctl("collection", "scan", "event")), [shown]);
  assert.equal(linesOf(await ctl("scan", "--jsonl", "--prefix", '["event","#record"]')), [
    { key: ["event", "#record", 1], value: shown },
  ]);
  assert.equal((await ctl("scan", "--jsonl", "--prefix", '["a"]', "--prefix", '["b"]', "--prefix", "c")).split("\n"), [
    '{"key":["a"],"value":"text"}',
    '{"key":["b",1],"value":{"n": 12345678901234567890}}',
    '{"key":"c","value64":"/w=="}',
  ]);
  assert.match((await runCtl(...flags, "scan", "--jsonl", "--limit", "1")).error, "stopped at --limit 1");
  await bypass(db, ["customer", "#record", 0], "no record");
  assert.equal(await scan("--start", "9", "--end", "11"), [9, 10]);
  assert.equal(await scan("--index", "email", "--equal", "9@x"), [9]);
  assert.match((await runCtl(...flags, "collection", "scan", "customer", "--start", "x")).error, /"id" needs a number/);
  assert.match(await refused(...flags, "collection", "scan", "a"), /no collection "a"/);
  assert.match(await refused(...flags, "collection", "scan", "customer", "--index", "mail"), /no index "mail"/);
});

onDirectory("create-index takes the options of indexes, and get and count read by them", async ({ ctl, db, flags }) => {
  const posts = await db.json.collection("post", { key: ["site", "id"] });
  await posts.batchPut([
    { site: "7", id: 1, title: "Hello", tags: ["1", "2"], "a:b": 1 },
    { site: "7", id: 2, title: "World", tags: ["2"], editor: "ada" },
  ]);
  const create = (...more: string[]) => ["collection", "create-index", "post", ...more];
  assert.match(await ctl(...create("tag", "--on", "site", "--on", "tags:each:desc", "--covering")), "3 entries");
  await ctl(...create("title", "--on", "title:fold", "--unique"));
  await ctl(...create("editor", "--on", "editor:nulls"));
  assert.match(await ctl(...create("colon", "--on", '"a:b":desc')), "1 entry");
  assert.match(await refused(...flags, ...create("site", "--on", "site", "--unique")), "was not created");
  assert.match(await refused(...flags, ...create("title", "--on", "title")), "is stored as");
  for (const wrong of [[], ["--on", "tags:eech"]])
    assert.is((await runCtl(...flags, ...create("x", ...wrong))).code, 2);
  await failure(posts.put({ site: "8", id: 1, title: "HELLO" }), "UniqueIndex");
  assert.equal(await audit(db, "post"), { tag: "ready", title: "ready", editor: "ready", colon: "ready" });
  const count = (...more: string[]) => ctl("collection", "count", "post", ...more);
  const counts = [
    await count(),
    await count("--equal", "7", "--start", "2"),
    await count("--index", "tag", "--equal", "7", "--equal", "2"),
    await count("--index", "title", "--starts-with", "hel"),
    await count("--index", "editor", "--equal", "null"),
  ];
  assert.equal(counts, ["2", "1", "2", "1", "1"]);
  const get = ["collection", "get", "post"];
  assert.equal(JSON.parse(await ctl(...get, "7", "2")), await posts.get(["7", 2]));
  assert.is(JSON.parse(await ctl(...get, "--index", "title", "HELLO")).id, 1);
  assert.match(await refused(...flags, ...get, "7", "3"), "not found");
  assert.match((await runCtl(...flags, ...get, "7")).error, "one value for each");
});

onDirectory("undo and export take one tenant of a collection", async ({ ctl, db, flags }) => {
  const indexes = { n: { on: ["tenant", "n"], unique: true } } as const;
  const ticketsOf = () => db.json.collection("ticket", { key: ["tenant", "id"], indexes });
  const tickets = await ticketsOf();
  const [own, other] = ["7", "70"].map((tenant) => [1, 2].map((id) => ({ tenant, id, n: id })));
  await tickets.batchPut([...(own ?? []), ...(other ?? [])]);
  const tenant = ["--collection", "ticket", "--equal", '"7"'];
  const undo = ["undo", ...tenant, "--at", `${await db.timestamp()}`, "--yes"];
  const path = join(tmpDirInMemory(), "tenant.jsonl");
  await ctl("export", path, ...tenant);
  await tickets.deleteRange({ equal: ["7"] });
  await tickets.delete(["70", 1]);
  assert.match(await ctl(...undo), "2 to restore, 0 to change, 0 to delete");
  assert.is(await tickets.count(), 3);
  const ways: [() => Promise<unknown>, string[]][] = [
    [() => tickets.deleteRange({ equal: [] }), undo],
    [() => tickets.drop(), undo],
    [() => tickets.drop(), ["import", path]],
  ];
  for (const [spoil, command] of ways) {
    await spoil();
    await ctl(...command);
    assert.equal([await tickets.index("n").scan().toArray(), await audit(db, "ticket")], [own, { n: "ready" }]);
  }
  assert.match(await refused(...flags, "export", "-", "--collection", "tikcet"), 'no collection "tikcet"');
  for (const wrong of [
    ["--equal", "7"],
    [...tenant, "--prefix", "a"],
    [...tenant, "--equal", "1", "--equal", "2"],
  ])
    assert.is((await runCtl(...flags, "undo", "--at", "1s", ...wrong)).code, 2, wrong.join(" "));
});

onDirectory("undo and import take no record for a queue's, and no queue for a collection's", async ({ ctl, db }) => {
  const all = await db.json.collection("mail", { key: ["kind", "id"] });
  const record = { untilMs: 5, firstClaim: 1, kind: "lease", id: "0123456789abcdef" };
  const queue = db.json.queue("mail");
  await all.put(record);
  const old = await queue.add("old");
  const path = join(tmpDirInMemory(), "mail.jsonl");
  await ctl("export", path, "--collection", "mail");
  const undo = ["undo", "--collection", "mail", "--at", `${await db.timestamp()}`, "--yes"];
  await queue.cancel(old);
  const id = await queue.add("new");
  for (const command of [undo, ["import", path]]) {
    await all.delete([record.kind, record.id]);
    await ctl(...command);
    assert.equal(await all.scan().toArray(), [record]);
    assert.equal([(await queue.counts()).waiting, (await queue.get(id))?.value], [1, "new"]);
  }
});

onDirectory("no write passes a unique index that an undo, import or restore rebuilds", async ({ db }) => {
  const all = await customersOf(db);
  const older = await db.json.collection<Customer>("customer", { key: "id" });
  await all.batchPut(customers(3));
  const host = collectionsOf(db);
  const { end, start } = arrayPrefixRange(["customer"]);
  const changes = (await db.scan({ start, end }).toArray()).map((pair) => ({ ...pair, expiresTs: 0n }));
  const duplicate = () => older.put(customer(9, { email: "2@x" }));
  for (const how of ["drop", "dropIndex", "undo"]) {
    await (how === "drop" ? all.drop() : all.dropIndex("email"));
    const bulk = new BulkWrites();
    if (how === "undo") bulk.isDerived(start, changes[0]?.value, await db.get(start));
    await db.transaction((txn) => bulk.write(host, txn, changes));
    if (how === "undo") await failure(duplicate(), "CollectionMismatch", "is being rebuilt");
    // A build reads the key of its last record first.
    const { scanDeps } = SnapshotReader.prototype;
    let refusal: Promise<unknown> | undefined;
    const spy = mock.method(SnapshotReader.prototype, "scanDeps", function (this: SnapshotReader, ...given: unknown[]) {
      const deps = scanDeps.apply(this, given as Parameters<typeof scanDeps>);
      if (given[1] === true) refusal ??= failure(duplicate(), "CollectionMismatch", "is being rebuilt");
      const readPage: typeof deps.readPage = async (...page) => {
        await refusal;
        return deps.readPage(...page);
      };
      return { ...deps, readPage };
    });
    assert.equal(await bulk.finish(host).finally(() => spy.mock.restore()), [], how);
    assert.ok(refusal);
    await failure(duplicate(), "UniqueIndex");
    assert.equal(await audit(db), ALL_READY);
  }
});

onDirectory(
  "--equal finds a value of any type, but in an undo or export only the one that it spells",
  async ({ ctl, db, flags }) => {
    const all = await db.json.collection<{ t: string | number; id: number }>("big", { key: ["t", "id"] });
    const [long, near] = ["1234567890123456789", "1234567890123456800"];
    const records = ["7", "8", long, 8, Number(near)].map((t, id) => ({ t, id }));
    await all.batchPut(records);
    const found = async (text: string) => idsOf(linesOf(await ctl("collection", "scan", "big", "--equal", text)));
    for (const [text, id] of [
      ["7", 0],
      ['"8"', 1],
      [long, 2],
      ["8", 3],
      [near, 4],
      [`${near}n`, 4],
    ] as const)
      assert.equal(await found(text), [id], text);
    const undo = ["undo", "--collection", "big", "--at", `${await db.timestamp()}`, "--yes", "--equal"];
    await all.deleteRange({ start: "" });
    const { code, error } = await runCtl(...flags, "collection", "scan", "big", "--equal", long);
    assert.equal([code, error.includes(`would round ${long}; pass the number ${near}`)], [2, true], error);
    await all.put({ t: 7, id: 5 });
    assert.match((await runCtl(...flags, ...undo, "9")).error, "--equal selects no record");
    assert.match(await refused(...flags, "export", "-", "--collection", "big", "--equal", '"7"'), "selects no record");
    for (const text of ["8", "007"]) assert.match(await ctl(...undo, text), "0 to restore, 0 to change, 0 to delete");
    for (const text of ['"7"', '"8"', long])
      assert.match(await ctl(...undo, text), "1 to restore, 0 to change, 0 to delete");
    assert.equal(idsOf(await all.scan().toArray()), [2, 0, 1, 5, 3, 4]);
  },
);

onDirectory("a command halves a page that is too large for a transaction", async ({ db }) => {
  const changes = ["a", "b", "c"].map((key) => ({ key: utf8(key), value: utf8(key), expiresTs: 0n }));
  const writer = txnChangeWriter(db, new BulkWrites(), async (_, page) => {
    if (page.length > 1) throw new TxnTooLargeError("the transaction", page.length, 1);
    return page;
  });
  await writer.write(changes);
  assert.is(await db.count({ start: "a", end: "d" }), 3);
});

onDirectory(
  "waiting records whose entries exceed a transaction are reported, and fit a second time",
  async ({ db }) => {
    const indexes = { n: { on: "n", unique: true }, tag: { on: [{ field: "tags", each: true }] } } as const;
    const all = await db.json.collection<{ id: number; n: number; tags: number[] }>("tagged", { key: "id", indexes });
    await all.put({ id: 2, n: 1, tags: [] });
    const changeOf = (id: number, value?: Uint8Array) => ({
      key: encodeArrayKey(["tagged", "#record", id]),
      value,
      expiresTs: 0n,
    });
    const record = changeOf(1, utf8(JSON.stringify({ id: 1, n: 1, tags: [1] })));
    const [bulk, host] = [new BulkWrites(), collectionsOf(db)];
    for (const change of [record, changeOf(2)]) await txnChangeWriter(db, bulk).write([change]);
    const tooLarge = () => Promise.reject(new TxnTooLargeError("the transaction", 2, 1));
    const spy = mock.method(host.transactions, "run", tooLarge);
    assert.match(`${await bulk.finish(host).finally(() => spy.mock.restore())}`, "too many did not fit");
    await txnChangeWriter(db, new BulkWrites()).write([record]);
    assert.equal(idsOf(await all.index("tag").scan().toArray()), [1]);
  },
);

onDirectory("a command leaves no records of a collection that is dropped meanwhile", async ({ db }) => {
  // Without and with its definition.
  for (const prefix of [["customer", "#record"], ["customer"]]) {
    const all = await customersOf(db);
    await all.batchPut(customers(2));
    const pairs = await db.scan({ prefix }).toArray();
    const changes = pairs.map(({ key, value }) => ({ key: encodeArrayKey(key), value, expiresTs: 0n }));
    const bulk = new BulkWrites();
    await txnChangeWriter(db, bulk).write(changes.slice(0, -1));
    await all.drop();
    await txnChangeWriter(db, bulk).write(changes.slice(-1));
    assert.is(await db.count({ prefix: ["customer"] }), 0);
    // A new collection of that name does not hide the deletion.
    const next = prefix.length > 1 ? await customersOf(db) : undefined;
    assert.match(`${await bulk.finish(collectionsOf(db))}`, "it has been deleted");
    await next?.drop();
    assert.is(await db.count({ prefix: ["customer"] }), 0);
  }
});

onDirectory("a command changes no collection that has taken the name meanwhile", async ({ db }) => {
  for (const prefix of [["customer", "#record"], ["customer"]]) {
    const old = await customersOf(db);
    await old.batchPut(customers(3));
    const pairs = await db.scan({ prefix }).toArray();
    const changes = pairs.map(({ key, value }) => ({ key: encodeArrayKey(key), value, expiresTs: 0n }));
    const bulk = new BulkWrites();
    await txnChangeWriter(db, bulk).write(changes.slice(0, -2));
    await old.drop();
    const all = await customersOf(db);
    const kept = await all.put(customer(1));
    const deletion = { key: encodeArrayKey(["customer", "#record", 1]), value: undefined, expiresTs: 0n };
    await txnChangeWriter(db, bulk).write([deletion, ...changes.slice(-1)]);
    assert.match(`${await bulk.finish(collectionsOf(db))}`, "it has been deleted");
    assert.equal([await all.scan().toArray(), await audit(db)], [[kept], ALL_READY]);
    await all.drop();
  }
});

onDirectory("a drop before the first page ends an import of rows", async ({ db, flags }) => {
  const all = await customersOf(db);
  const { begin } = RecordImport.prototype;
  const mocked = mock.method(RecordImport.prototype, "begin", async function (this: RecordImport, config, bulk) {
    await all.drop();
    return begin.call(this, config, bulk);
  } as typeof begin);
  const importing = refused(...flags, "import", jsonl(customers(3)), "--collection", "customer");
  assert.match(await importing.finally(() => mocked.mock.restore()), "has been deleted");
  assert.is(await db.count({ prefix: ["customer"] }), 0);
});

onDirectory("an index that a stored record makes too large is removed, and the others return", async (site) => {
  const { ctl, db, flags } = site;
  const tag = { on: [{ field: "tags", each: true }], covering: true } as const;
  const all = await db.json.collection("doc", { key: "id", indexes: { a: tag, mail: { on: "mail", unique: true } } });
  await all.put({ id: 1, mail: "a", tags: [1] });
  const path = join(tmpDirInMemory(), "doc.jsonl");
  await ctl("export", path, "--collection", "doc");
  for (const name of ["a", "mail"]) await all.dropIndex(name);
  await all.put({ id: 2, mail: "b", tags: Array.from({ length: 600 }, (_, i) => i), text: "x".repeat(200_000) });
  assert.match(
    await refused(...flags, "import", path),
    /the record 2 is invalid: its entries in the index "a" are too/,
  );
  assert.equal(await audit(db, "doc"), { mail: "ready" });
});

onDirectory("undo --equal changes no record of a collection with another key or view", async ({ db, flags }) => {
  for (const [name, view, field] of [
    ["key", db.json, "slug"],
    ["view", db.values, "id"],
  ] as const) {
    const old = await db.json.collection(name, { key: ["tenant", "id"] });
    await old.put({ tenant: "a", id: 1, slug: "old" });
    const at = `${await db.timestamp()}`;
    await old.drop();
    const all = await view.collection(name, { key: ["tenant", field] });
    const kept = await all.put({ tenant: "a", id: 2, slug: "new" });
    assert.match(await refused(...flags, "undo", "--collection", name, "--equal", "a", "--at", at, "--yes"), "stored");
    assert.equal(await all.scan().toArray(), [kept]);
  }
});

onDirectory("an import does not replace a definition with a plain value", async ({ ctl, db, flags }) => {
  await db.batchPut([
    { key: ["customer"], value: "plain" },
    { key: ["other"], value: "plain" },
  ]);
  const path = join(tmpDirInMemory(), "plain.jsonl");
  await ctl("export", path);
  await db.batchDelete([["customer"], ["other"]]);
  const all = await customersOf(db);
  await all.put(customer(1));
  assert.match(await refused(...flags, "import", path), /the key \["customer"] is reserved for the collection/);
  assert.is(await all.count(), 1);
  await all.drop();
  await ctl("import", path);
  assert.is(await db.count(), 2);
});

onDirectory("a record whose entries exceed a transaction is named, and stops no command", async ({ db }) => {
  const indexes = { tag: { on: [{ field: "tags", each: true }], covering: true } } as const;
  const all = await db.json.collection<{ id: number; tags: number[] }>("tagged", { key: "id", indexes });
  const changes = [600, 1].map((length, id) => ({
    key: encodeArrayKey(["tagged", "#record", id]),
    value: utf8(JSON.stringify({ id, tags: Array.from({ length }, (_, tag) => tag), text: "x".repeat(200_000) })),
    expiresTs: 0n,
  }));
  const bulk = new BulkWrites();
  await txnChangeWriter(db, bulk).write(changes);
  assert.match(`${await bulk.finish(collectionsOf(db))}`, '["tagged","#record",0] and its index entries are too large');
  assert.equal([idsOf(await all.scan().toArray()), await audit(db, "tagged")], [[1], { tag: "ready" }]);
  const mended = changes.slice(0, 1).map((it) => ({ ...it, value: utf8('{"id":0,"tags":[]}') }));
  await txnChangeWriter(db, bulk).write(mended);
  assert.equal(await bulk.finish(collectionsOf(db)), []);
});

/** Leaves what a drop() leaves if it is killed after its first step. */
const beginDrop = (db: Client): Promise<void> => bypass(db, ["customer"], { rutileDroppedCollection: 1 });

onDirectory(
  "an undo finds no records where a drop was interrupted, and completes it first",
  async ({ ctl, db, flags }) => {
    await (await customersOf(db)).batchPut(customers(5));
    const at = `${await db.timestamp()}`;
    const undo = (...more: string[]) => ctl("undo", "--collection", "customer", ...more);
    const found = async () => [idsOf(await (await customersOf(db)).scan().toArray()), await audit(db)];
    await beginDrop(db);
    const [midway, left] = [`${await db.timestamp()}`, await db.count({ prefix: ["customer"] })];
    assert.match(await undo("--at", at), "6 to restore, 0 to change, 0 to delete");
    assert.is(await db.count({ prefix: ["customer"] }), left);
    await undo("--at", at, "--equal", "3", "--yes");
    assert.equal(await found(), [[3], ALL_READY]);
    await beginDrop(db);
    await undo("--at", at, "--yes");
    assert.equal(await found(), [[0, 1, 2, 3, 4], ALL_READY]);
    assert.match(
      await refused(...flags, "export", "-", "--collection", "customer", "--at", midway),
      "was no collection",
    );
    await undo("--at", midway, "--equal", "3", "--yes");
    assert.equal(await found(), [[0, 1, 2, 4], ALL_READY]);
    await undo("--at", midway, "--yes");
    assert.is(await db.count({ prefix: ["customer"] }), 0);
  },
);

onDirectory("imports and restores write nothing under the marker of a drop, and copy none", async ({ db }) => {
  const pairs = async (): Promise<{ key: Uint8Array; value: Uint8Array | undefined; expiresTs: bigint }[]> =>
    (await db.scan({ prefix: ["customer"] }).toArray()).map(({ key, value }) => ({
      key: encodeArrayKey(key),
      value,
      expiresTs: 0n,
    }));
  const copy = async (changes: Awaited<ReturnType<typeof pairs>>, meanwhile?: () => Promise<unknown>) => {
    const bulk = new BulkWrites();
    await txnChangeWriter(db, bulk).write(changes);
    await meanwhile?.();
    assert.equal(await bulk.finish(collectionsOf(db)), []);
  };
  const found = async () => [idsOf(await (await customersOf(db)).scan().toArray()), await audit(db)];
  const dropWith = async (id: number): Promise<void> => {
    await (await customersOf(db)).put(customer(id));
    await beginDrop(db);
  };
  await (await customersOf(db)).put(customer(1));
  const whole = await pairs();
  // A program that opens the collection meanwhile would complete the removal.
  for (const meanwhile of [undefined, () => customersOf(db).catch(() => {})]) {
    await dropWith(2);
    await copy(whole, meanwhile);
    assert.equal(await found(), [[1], ALL_READY]);
  }
  await dropWith(2);
  await copy(whole.slice(0, 1));
  assert.equal(await found(), [[], ALL_READY]);
  await dropWith(2);
  const midway = await pairs();
  await copy([{ key: encodeArrayKey(["customer"]), value: undefined, expiresTs: 0n }]);
  assert.equal(await pairs(), []);
  await copy(midway);
  assert.equal(await pairs(), []);
  await (await customersOf(db)).put(customer(3));
  await copy(midway);
  assert.equal(await found(), [[2, 3], ALL_READY]);
});

onDirectory("ctl put and delete refuse the key of a definition", async ({ ctl, db, flags }) => {
  await (await customersOf(db)).put(customer(1));
  for (const prepare of [undefined, beginDrop]) {
    await prepare?.(db);
    const before = await db.get(["customer"]);
    for (const args of [
      ["delete", '["customer"]'],
      ["put", '["customer"]', "1"],
    ])
      assert.match(await refused(...flags, ...args), 'is reserved for the collection "customer"');
    assert.equal(await db.get(["customer"]), before);
  }
  await ctl("put", '["other"]', "1");
  await ctl("delete", '["other"]');
});

onDirectory("check finds what has bypassed a collection, and --repair corrects it", async ({ ctl, db, flags }) => {
  const all = await customersOf(db);
  await all.batchPut(customers(1500));
  await ctl("put", "--array", '["customer","#record",1]', JSON.stringify(customer(1, { email: "ctl@x" })));
  await ctl("delete", "--array", '["customer","#record",2]');
  assert.not.match(await ctl("collection", "check", "customer"), "wrong");
  await bypass(db, ["customer", "#record", 3], customer(3, { email: "4@x" }));
  await bypass(db, ["customer", "#record", 4], customer(4, { email: "new@x" }));
  await bypass(db, ["customer", "#record", 1400], undefined);
  await bypass(db, ["customer", "#record", 5], customer(5), tsOfSeconds(secondsOfTs(await db.timestamp()) + 3600));
  const { code, out } = await runCtl(...flags, "--json", "collection", "check", "customer");
  assert.equal(
    [code, JSON.parse(out)[0]],
    [1, { index: "email", entries: 1499, stale: 3, missing: 2, unfit: 1, result: "wrong" }],
  );
  assert.match(await ctl("collection", "check", "customer", "--repair"), "repaired");
  assert.equal(await audit(db), ALL_READY);
  await bypass(db, ["customer", "#record", 6], customer(6, { email: "7@x" }));
  assert.match(await refused(...flags, "collection", "check", "customer", "--repair"), /records 7 and 6/);
  await ctl("collection", "drop-index", "customer", "email");
  await failure(all.index("email").count(), "CollectionMismatch");
});

onDirectory("an undo keeps every index right at every moment, also when unique values go back", async ({ ctl, db }) => {
  const all = await customersOf(db);
  await all.batchPut(customers(1500));
  const at = `${await db.timestamp()}`;
  await all.batchPut(customers(1500).map((it) => ({ ...it, email: `${1499 - it.id}@x`, status: "gone" as const })));
  await all.migrate("bad", (old) => ({ ...old, unit: "bad" }));
  await all.put(customer(2000));
  assert.match(await ctl("undo", ...PREFIX, "--at", at), "0 to restore, 1500 to change, 2 to delete");
  await underTraffic(db, () => ctl("undo", ...PREFIX, "--at", at, "--yes"));
  await ctl("undo", ...PREFIX, "--at", at, "--yes");
  assert.equal(await all.scan().toArray(), customers(1500));
  await all.migrate("bad", (old) => ({ ...old, unit: "good" }));
  assert.is((await all.get(0))?.unit, "good");
});

onDirectory("a long integer that 0.8.0 has indexed passes a check, and an undo brings it back", async ({ ctl, db }) => {
  const [long, indexes] = [1234567890123456789n, { v: { on: "v" } }];
  const all = await db.json.collection("old", { key: "id", indexes });
  await all.put({ id: 2, v: 5 });
  await bypass(db, ["old", "#record", 1], `{"id":1,"v":${long}}`);
  await bypass(db, ["old", "#index", "v", Number(long), 1], [1]);
  assert.not.match(await ctl("collection", "check", "old"), "wrong");
  assert.is(await ctl("collection", "scan", "old", "--index", "v", "--start", "6"), `{"id":1,"v":${long}}`);
  const at = await db.timestamp();
  for (const remove of [() => all.delete(1), () => all.drop()]) {
    await remove();
    await ctl("undo", "--collection", "old", "--at", `${at}`, "--yes");
    assert.equal([await all.get(1), await audit(db, "old")], [{ id: 1, v: long }, { v: "ready" }]);
  }
});

onDirectory("an undo of one record, of a drop, of a deletion and of the creation", async ({ ctl, db, flags }) => {
  const undo = (at: bigint, prefix = '["customer"]') => ["undo", "--prefix", prefix, "--at", `${at}`, "--yes"];
  const empty = await db.timestamp();
  const all = await customersOf(db);
  await all.batchPut(customers(3));
  const full = await db.timestamp();
  await all.batchPut([customer(1, { email: "new@x" }), customer(2, { email: "1@x" })]);
  assert.match(await refused(...flags, ...undo(full, '["customer","#record",1]')), /records 2 and 1/);
  await ctl(...undo(full, '["customer","#record",2]'));
  assert.equal([await all.index("email").get("2@x"), await audit(db)], [customer(2), ALL_READY]);
  await all.dropIndex("email");
  await db.json.collection("customer", { key: "id", indexes: { later: { on: "email" } } });
  await ctl(...undo(full));
  assert.equal(await audit(db), { ...ALL_READY, later: "ready" });
  assert.match(await ctl(...undo(full)), "0 to restore, 0 to change, 0 to delete");
  await db.deleteRange({ prefix: ["customer"] });
  await ctl(...undo(full));
  assert.equal([await all.index("email").scan().toArray(), await audit(db)], [customers(3), ALL_READY]);
  await ctl(...undo(empty));
  assert.is(await db.count({ prefix: ["customer"] }), 0);
  await db.json.collection("customer", { key: "email" });
  assert.match(await refused(...flags, ...undo(full)), /stored with the key \["email"\]/);
});

onDirectory(
  "an export of the prefix is imported over changed records, and into an empty prefix",
  async ({ ctl, db }) => {
    const all = await customersOf(db);
    await all.batchPut(customers(1500));
    await all.put(customer(3), { ttlSeconds: 3600.5 });
    const path = join(tmpDirInMemory(), "pairs.jsonl");
    await ctl("export", path, ...PREFIX);
    await all.migrate("m", (old) => ({ ...old, email: `m${old.email}` }));
    await all.put(customer(2000));
    await underTraffic(db, () => ctl("import", path));
    assert.equal(idsOf([await all.index("email").get("1499@x"), await all.index("email").get("2000@x")]), [1499, 2000]);
    // In this order, entries arrive before their definition. One of them is wrong.
    const lines = readFileSync(path, "utf8").trim().replace('"email","1@x"', '"email","wrong"').split("\n");
    for (const again of [path, file("reversed.jsonl", lines.toReversed().join("\n"))]) {
      await db.deleteRange({ prefix: ["customer"] });
      await ctl("import", again);
      assert.equal([await all.scan().toArray(), await audit(db)], [customers(1500), ALL_READY]);
    }
  },
);

onDirectory(
  "an interrupted import loses neither a definition nor the records that wait for a value",
  async ({ ctl, db }) => {
    const all = await customersOf(db);
    const swapped = customers(2100).map((it) => ({ ...it, email: `${2099 - it.id}@x` }));
    await all.batchPut(customers(2100));
    const path = join(tmpDirInMemory(), "pairs.jsonl");
    await ctl("export", path, ...PREFIX);
    const run = (isCut: (key: unknown[] | undefined) => boolean): Promise<unknown> => {
      const bulk = new BulkWrites();
      const inner = txnWriter(db, bulk);
      const write: Writer["write"] = (pairs) =>
        pairs.some(({ key }) => isCut(decodeArrayKey(key))) ? Promise.reject(new Error("cut")) : inner.write(pairs);
      const writer = { ...inner, most: { ...inner.most, writes: 1 }, write };
      const collections = { bulk, finish: () => bulk.finish(collectionsOf(db)) };
      const plan = {
        path,
        format: undefined,
        identity: "same",
        saveMs: 0,
        progress: new ProgressLine(),
        note: () => {},
      };
      return importPairs({ ...plan, writer, collections, prepare: (pairs) => pairs });
    };
    for (const spoil of [() => all.batchPut(swapped), () => db.deleteRange({ prefix: ["customer"] })]) {
      await spoil();
      assert.match(await rejection(run((key) => key?.[1] === "#record" && key[2] === 1500)), "cut");
      await run(() => false);
      assert.equal([await all.scan().toArray(), await audit(db)], [customers(2100), ALL_READY]);
    }
    assert.match(await rejection(run((key) => key?.[1] === "#record" && key[2] === 1500)), "cut");
    assert.ok(JSON.parse(readFileSync(`${path}.import.json`, "utf8")).written > 0);
    await all.drop();
    const later = await customersOf(db);
    await run(() => false);
    assert.is(await later.count(), 2100);
  },
);

onDirectory("a resumed import writes records again, and is refused once it has begun its jobs", async ({ ctl, db }) => {
  const [all, queue] = [await customersOf(db), db.json.queue("pay")];
  await Promise.all([all.put(customer(1)), queue.add(1)]);
  const path = join(tmpDirInMemory(), "pairs.jsonl");
  await ctl("export", path);
  const written: unknown[] = [];
  const bulk = new BulkWrites();
  const inner = txnWriter(db, bulk);
  const writer: Writer = { ...inner, write: async (pairs) => void written.push(...pairs) };
  const plan = { path, format: undefined, identity: "same", saveMs: 0, progress: new ProgressLine(), note: () => {} };
  const collections = { bulk, finish: async () => [] };
  const run = () => importPairs({ ...plan, writer, collections, prepare: (pairs) => pairs });
  const { pairs } = await run();
  const { mtimeMs, size } = statSync(path);
  writeFileSync(
    `${path}.import.json`,
    JSON.stringify({ identity: `same ${size} ${mtimeMs} all jobs last`, written: pairs }),
  );
  const notes = mock.method(plan, "note");
  await run();
  assert.match(`${notes.mock.calls[0]?.arguments}`, `resuming after ${pairs} pairs`);
  assert.equal(written.slice(pairs), written.slice(0, pairs));
  const pauses = { add: () => {}, begin: () => Promise.reject(new Error("killed")) } as never;
  const killed = importPairs({ ...plan, writer, collections, pauses, prepare: (it) => it });
  assert.is(await killed.catch((error) => error.message), "killed");
  const count = written.length;
  assert.match(
    await run().catch((error) => error.message),
    /ended among its jobs.*stop the workers.*delete \S+import.json/,
  );
  assert.is(written.length, count);
});

test("a restore copies a wrong index, and a forced one ends if records do not fit their indexes", async () => {
  const [dir, copy, backup] = [tmpDirInMemory(), tmpDirInMemory(), join(tmpDirInMemory(), "backup")];
  const using = async (path: string, work: (db: Client) => Promise<void>): Promise<void> => {
    await using db = await open(path, { ...PATIENT, config: SMALL });
    await work(db);
  };
  const restoring = (path: string) => ["--data-dir", path, "--timeout", "60", "restore", backup];
  const account = { key: "id", indexes: { email: { on: "email", unique: true } } } as const;
  const pairsOf = (db: Client) => db.scan({ prefix: ["account"] }).toArray();
  let stored: unknown;
  await using(dir, async (db) => {
    await (await db.json.collection("account", account)).put({ id: 1, email: "a" });
    await bypass(db, ["account", "#record", 0], "no record");
    await bypass(db, ["account", "#index", "email", "stale"], [2]);
    stored = await pairsOf(db);
    await (await customersOf(db)).batchPut(customers(3));
    await db.queue("mails").add("job");
    await done("--data-dir", dir, "--timeout", "60", "backup", backup);
    await db.queue("mails").clear();
    await (await customersOf(db)).batchPut([customer(1, { email: "new@x" }), customer(9, { email: "1@x" })]);
  });
  // An interrupted restore into a new directory starts over with --force.
  for (const [path = "", ...force] of [[copy], [tmpDirInMemory(), "--force"]]) {
    await done(...restoring(path), ...force);
    await using(path, async (db) => assert.equal(await pairsOf(db), stored));
  }
  const forced = await refused(...restoring(dir), "--force");
  for (const problem of [/"account"/, /the records 9 and 1/]) assert.match(forced, problem);
  for (const path of [copy, dir]) {
    await using(path, async (db) => {
      assert.equal([await audit(db), (await db.queue("mails").counts()).waiting], [ALL_READY, 1]);
      assert.is(await db.text.get(["account", "#record", 0]), "no record");
    });
  }
});

onDirectory("a copy gets its definition last, and a record of the log expires with its entries", async ({ db }) => {
  await (await customersOf(db)).put(customer(1), { ttlSeconds: 3600.5 });
  using snapshot = await db.snapshot();
  const [exact, host] = [new ExactWrites(), collectionsOf(db)];
  await db.deleteRange({ prefix: ["customer"] });
  for await (const { expiresTs, key, value } of scanWithExpiry(snapshot, arrayPrefixRange(["customer"]), 9)) {
    const inBase = expiresTs && decodeArrayKey(key)?.[1] === "#index" && tsOfSeconds(secondsOfTs(expiresTs));
    await db.transaction((txn) => exact.write(host, txn, [{ key, value, expiresTs: inBase || expiresTs }]));
  }
  assert.is(await db.get(["customer"]), undefined);
  await exact.finish(host);
  assert.equal(await audit(db), ALL_READY);
});

onDirectory("an undo and an import write their jobs although a record is left out", async ({ ctl, db, flags }) => {
  const [all, mails, path] = [await customersOf(db), db.queue("mails"), join(tmpDirInMemory(), "pairs.jsonl")];
  await all.put(customer(1));
  await mails.add("job");
  const range = ["--prefix", '["customer","#record",1]', "--prefix", '["mails"]'];
  const at = `${await db.timestamp()}`;
  await ctl("export", path, ...range);
  await all.batchPut([customer(1, { email: "new@x" }), customer(2, { email: "1@x" })]);
  for (const command of [
    ["undo", ...range, "--at", at, "--yes"],
    ["import", path],
  ]) {
    await mails.clear();
    assert.match(await refused(...flags, ...command), /records 2 and 1/);
    assert.is((await mails.counts()).waiting, 1);
  }
  const records = [jsonl([{ id: 1 }]), "--collection", "mails", "--key-column", "id"];
  assert.match(await refused(...flags, "import", ...records, "--dry-run"), /its prefix holds other keys/);
});

onDirectory("more records than can wait for their values are written by a second command", async ({ db }) => {
  const all = await db.json.collection("c", { key: "id", indexes: { n: { on: "n", unique: true } } });
  const records = (from: number) => [0, 1, 2].map((n) => ({ id: from + n, n }));
  await all.batchPut(records(100));
  const host = collectionsOf(db);
  const changeOf = (id: number, record?: object) => ({
    key: encodeArrayKey(["c", "#record", id]),
    value: record && utf8(JSON.stringify(record)),
    expiresTs: 0n,
  });
  const run = async (): Promise<string> => {
    const bulk = new BulkWrites(1);
    for (const changes of [records(0).map((it) => changeOf(it.id, it)), records(100).map(({ id }) => changeOf(id))])
      await db.transaction((txn) => bulk.write(host, txn, changes));
    return (await bulk.finish(host)).join();
  };
  assert.match(await run(), /collection "c": some records were left out.* Run the command again/);
  assert.is(await run(), "");
  assert.equal(idsOf(await all.index("n").scan().toArray()), [0, 1, 2]);
});

onDirectory("deletions of keys that could be definitions read few large values at a time", async ({ db }) => {
  const keys = Array.from({ length: 24 }, (_, i) => encodeArrayKey([`file ${i}`]));
  for (const key of keys) await db.put(key, new Uint8Array(MIB));
  const host = collectionsOf(db);
  const asked: number[] = [];
  const pairs: typeof host.pairs = Object.create(host.pairs);
  pairs.batchGet = (wanted, options) => {
    asked.push(wanted.length);
    return host.pairs.batchGet(wanted, options);
  };
  const changes = keys.map((key) => ({ key, value: undefined, expiresTs: 0n }));
  await db.transaction((txn) => new BulkWrites().write({ ...host, pairs }, txn, changes));
  assert.ok(Math.max(...asked) <= 8, `${asked}`);
  assert.is(await db.count({}), 0);
});

const target = tmpDirInMemory();

onDirectory(
  "a restore has the indexes of its point in time, and a forced one keeps those of the range right",
  async ({ ctl, db }) => {
    const all = await customersOf(db);
    await all.batchPut(customers(1500));
    await reaches(target, await db.timestamp());
    const first = await db.timestamp();
    await all.dropIndex("email");
    await all.put(customer(1, { email: "2@x" }));
    const second = await db.timestamp();
    await reaches(target, second);
    await withRestored([target, "--at", `${second}`], async (copy) => {
      assert.equal(await audit(copy), { status: "ready", city: "ready" });
      assert.is(await (await copy.json.collection<Customer>("customer", { key: "id" })).count(), 1500);
    });
    await all.migrate("m", (old) => ({ ...old, email: `m${old.id}@x` }));
    await underTraffic(db, () => ctl("restore", target, "--at", `${first}`, ...PREFIX, "--force"));
    assert.is((await all.index("email").get("1@x"))?.id, 1);
  },
  () => ({ config: backedUp(target) }),
);

test("a forced restore of a log that deletes collections leaves no key without a definition", async () => {
  const [dir, log] = [tmpDirInMemory(), tmpDirInMemory()];
  const create = (db: Client, name: string) => db.json.collection(name, { key: "id", indexes: { n: { on: "n" } } });
  {
    await using db = await open(dir, { ...PATIENT, config: SMALL });
    for (const name of ["gone", "kept"]) await (await create(db, name)).put({ id: 1, n: 1 });
  }
  await using db = await open(dir, { ...PATIENT, config: backedUp(log) });
  await reaches(log);
  await (await create(db, "kept")).dropIndex("n");
  await (await create(db, "again")).put({ id: 1, n: 1 });
  for (const name of ["gone", "again"]) await db.deleteRange({ prefix: [name] });
  const at = await db.timestamp();
  await reaches(log, at);
  // An interrupted restore leaves the entries of the base, and no definition.
  await bypass(db, ["kept"], undefined);
  for (const name of ["gone", "kept"]) await bypass(db, [name, "#index", "n", 1, 1], [1]);
  const again = await create(db, "again");
  await again.put({ id: 2, n: 2 });
  const range = ["again", "gone", "kept"].flatMap((name) => ["--prefix", `["${name}"]`]);
  await done("--data-dir", dir, "--timeout", "60", "restore", log, "--at", `${at}`, ...range, "--force");
  const left = await Promise.all([["gone"], ["kept", "#index"]].map((prefix) => db.count({ prefix })));
  assert.equal(left, [0, 0]);
  assert.equal(await again.index("n").scan().toArray(), [{ id: 2, n: 2 }]);
});

test("a forced restore succeeds if the log frees the values of more records than can wait", async () => {
  const [dir, log] = [tmpDirInMemory(), tmpDirInMemory()];
  const unique = (db: Client) => db.json.collection("c", { key: "id", indexes: { n: { on: "n", unique: true } } });
  const records = (from: number) => [0, 1, 2].map((n) => ({ id: from + n, n }));
  {
    await using db = await open(dir, { ...PATIENT, config: SMALL });
    await (await unique(db)).batchPut([...records(0), { id: 3, n: 3 }]);
  }
  await using db = await open(dir, { ...PATIENT, config: backedUp(log) });
  await reaches(log);
  const all = await unique(db);
  for (const { id } of records(0)) await all.delete(id);
  await all.batchPut(records(100));
  const at = await db.timestamp();
  await reaches(log, at);
  // The record 3 of the base cannot wait for its value, and the log does not write it again.
  await all.delete(3);
  await all.put({ id: 102, n: 3 });
  const { recordsMax } = WAITING;
  WAITING.recordsMax = 1;
  await done(
    "--data-dir",
    dir,
    "--timeout",
    "60",
    "restore",
    log,
    "--at",
    `${at}`,
    "--prefix",
    '["c"]',
    "--force",
  ).finally(() => (WAITING.recordsMax = recordsMax));
  assert.equal(idsOf(await all.index("n").scan().toArray()), [100, 101, 102, 3]);
});

test.run();
