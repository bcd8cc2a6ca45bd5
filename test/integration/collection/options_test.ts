/** The options of indexes and of ranges. model_test.ts combines them at random. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex } from "../../../src/base/index.js";
import { foldCase } from "../../../src/client/collection/fold.js";
import { adoptWrite } from "../../../src/client/internal.js";
import { RegionSender } from "../../../src/client/region/request.js";
import { SnapshotReader } from "../../../src/client/txn/snapshot_reader.js";
import {
  type Client,
  type Collection,
  type FieldValue,
  type InvalidRecordError,
  open,
  type RecordIndex,
  type RecordPage,
  type UniqueIndexError,
} from "../../../src/open/index.js";
import { ROOT, textOf } from "../../tidy/sources.js";
import { audit, bypass, failure, idsOf, TXN_MODES } from "./support.js";

const opened = open(":memory:");
test.after(async () => (await opened).close());

let collections = 0;

/** All cases share one store, and each collection has a name of its own. */
function withDb(title: string, work: (db: Client) => Promise<void>): void {
  test(title, async () => work(await opened));
}

/** Returns an index on one field, whose records have the position of their value as their id. */
async function indexOver(
  view: Pick<Client["values"], "collection">,
  values: readonly unknown[],
  options = {},
): Promise<RecordIndex<Record<string, unknown>>> {
  const rows = await (view as Client["values"]).collection(`c${collections++}`, {
    key: "id",
    indexes: { v: { on: { field: "v", ...options } } },
  });
  await rows.batchPut(values.map((v, id) => ({ id, v })));
  return rows.index("v") as RecordIndex<Record<string, unknown>>;
}

const found = async (order: RecordIndex<Record<string, unknown>>, range: object = {}): Promise<unknown[]> => {
  const ids = idsOf(await order.scan(range).toArray());
  assert.is(await order.count(range), ids.length);
  return ids;
};

interface Ticket {
  tenant: string;
  id: number;
  title: string;
  status: "open" | "pending" | "closed";
  priority: number;
  tags: string[];
  agent?: string | null;
  emails?: { address?: string }[];
}

const schemaOf = <R>() => ({ "~standard": { validate: (value: unknown) => ({ value: value as R }) } });

const ticketsOf = (db: Client, name = `c${collections++}`) =>
  db.json.collection(name, {
    schema: schemaOf<Ticket>(),
    key: ["tenant", "id"],
    indexes: {
      tag: { on: ["tenant", { field: "tags", each: true }] },
      title: { on: ["tenant", { field: "title", fold: true }], unique: true },
      agent: { on: ["tenant", { field: "agent", nulls: true }] },
      email: { on: { field: "emails.address", each: true, fold: true, nulls: true }, unique: true },
      queue: { on: ["tenant", "status", { field: "priority", desc: true }], covering: true },
    },
  });

function ticket(id: number, more: Partial<Ticket> = {}): Ticket {
  return { tenant: "a", id, title: `t${id}`, status: "open", priority: 0, tags: [], ...more };
}

withDb("each gives an entry for each distinct element, and anyOf yields a record once", async (db) => {
  const all = await ticketsOf(db);
  await all.batchPut([ticket(1, { tags: ["x", "y", "x"] }), ticket(2, { tags: ["y"] }), ticket(3)]);
  const tag = all.index("tag");
  const either = { equal: ["a", { anyOf: ["y", "x", "y"] }] } as const;
  assert.equal(idsOf(await tag.scan({ equal: ["a"] }).toArray()), [1, 1, 2]);
  assert.equal([idsOf(await tag.scan(either).toArray()), await tag.count(either)], [[1, 2], 2]);
  assert.equal(await tag.page({ equal: ["a", { anyOf: [] }] }), {
    records: [],
    cursor: undefined,
    previous: undefined,
  });
  await all.update(["a", 1], (old) => ({ ...old, tags: ["y", "z"] }));
  assert.is(await tag.count({ equal: ["a", "x"] }), 0);
  await audit(db, all.name);
  assert.equal(await found(await indexOver(db.values, [new Set([2, 1]), 3, [null]], { each: true })), [0, 0, 1]);
});

withDb("a unique index compares folded elements, and admits any number of nulls", async (db) => {
  const all = await ticketsOf(db);
  const emails = (...addresses: string[]) => ({ emails: addresses.map((address) => ({ address })) });
  await all.batchPut([ticket(1, { title: "Straße", ...emails("a@x", "A@x", "b@x") }), ticket(2), ticket(3, emails())]);
  await failure(all.put(ticket(4, { title: "STRASSE" })), "UniqueIndex", '"title"');
  const taken = await failure<UniqueIndexError>(all.put(ticket(4, emails("c@x", "B@X"))), "UniqueIndex");
  assert.equal([taken.index, taken.values], ["email", ["B@X"]]);
  assert.is((await all.index("email").get("B@x"))?.id, 1);
  assert.equal(
    idsOf(
      await all
        .index("email")
        .scan({ equal: [null] })
        .toArray(),
    ),
    [2, 3],
  );
  // @ts-expect-error: null does not name one record
  await failure(all.index("email").get(null), "InvalidArgument");
  assert.equal(idsOf((await all.index("title").page({ equal: ["a"], startsWith: "sTRAS" })).records), [1]);
});

test("folding joins what Unicode calls caseless, and never changes", () => {
  const hash = createHash("sha256");
  for (let point = 0; point < 0x20000; point++) {
    const [char, folded] = [String.fromCodePoint(point), foldCase(String.fromCodePoint(point))];
    hash.update(folded);
    if (folded === char) continue;
    assert.is(foldCase(folded), folded);
    const isSame = new RegExp(`^${RegExp.escape(char)}$`, "iu").test(folded);
    assert.ok(isSame || char.toLowerCase().toUpperCase() === folded.toUpperCase(), char);
  }
  assert.equal(["ΟΔΟΣ", "οδος", "ẞß", "Iı", "𐐀É"].map(foldCase), ["οδοσ", "οδοσ", "ssss", "iı", "𐐨é"]);
  assert.is(hash.digest("hex").slice(0, 16), "6427e20a80a3ad93");
});

withDb("desc and nulls keep the order of every type, and bounds and stems select the same values", async (db) => {
  const bytes = (...all: number[]) => Uint8Array.from(all);
  const types: FieldValue[][] = [
    [bytes(), bytes(0), bytes(0, 0), bytes(0, 255), bytes(1), bytes(255), bytes(255, 255)],
    ["", "\0", "a", "a\0", "a\0b", "ab", "b", "\u{10ffff}"],
    [-(2n ** 70n), -1n, 0n, 255n, 2n ** 70n],
    [-Infinity, -1.5, 0, 2, Infinity],
    [false, true],
  ];
  const stemOf = (value: unknown) => (typeof value === "object" ? toHex(value as Uint8Array) : `${value}`);
  for (const desc of [false, true]) {
    const ordered = <T>(ids: T[]): T[] => (desc ? ids.toReversed() : ids);
    const mixed = [null, ...types.flat()];
    assert.equal(await found(await indexOver(db.values, mixed, { desc, nulls: true })), ordered([...mixed.keys()]));
    for (const values of types) {
      const [index, ids] = [
        await indexOver(db.values, [...values, undefined], { desc, nulls: true }),
        [...values.keys()],
      ];
      assert.equal(await found(index, { equal: [null] }), [values.length]);
      for (const [at, value] of values.entries()) {
        assert.equal(await found(index, { start: value }), ordered(ids.slice(at)));
        assert.equal(await found(index, { end: value }), ordered(ids.slice(0, at)));
        if (typeof value !== "string" && typeof value !== "object") continue;
        const begun = ids.filter((id) => stemOf(values[id]).startsWith(stemOf(value)));
        assert.equal(await found(index, { startsWith: value }), ordered(begun));
      }
    }
  }
});

withDb("a value of another type than its field is refused, or compares as it is meant", async (db) => {
  const [ten, eleven] = [new Date("2026-01-05T10:00:00Z"), new Date("2026-01-05T11:00:00Z")];
  const refused = async (index: RecordIndex<Record<string, unknown>>, holds: string, ...values: unknown[]) => {
    for (const value of values) {
      for (const range of [
        { start: value },
        { end: value },
        { equal: [value] },
        { equal: [{ anyOf: [value] }] },
      ] as object[]) {
        for (const call of [() => index.page(range), () => index.count(range)])
          await failure(call(), "InvalidArgument", `"v" holds ${holds}`);
      }
    }
  };
  for (const [view, options] of [
    [db.values, {}],
    [db.json, { desc: true, fold: true }],
  ] as const) {
    const dates = await indexOver(view as never, [ten, eleven], options);
    await refused(
      dates,
      "Dates",
      Date.now(),
      "2026-01-05T10:00:00Z",
      "2026-01-05T12:00+02:00",
      "2026-01-05 10:30",
      "2026-1-5",
      ten.toUTCString(),
      `${ten.getTime()}`,
    );
    await failure(dates.count({ end: "Jan 5 2026" }), "InvalidArgument", "pass a Date");
    assert.equal(await found(dates, { start: ten.toISOString(), end: eleven }), [0]);
    assert.equal(
      [await dates.count({ start: "2026-01-05", end: "2027" }), await found(dates, { startsWith: "2026-01-05T11" })],
      [2, [1]],
    );
    await failure(dates.count({ equal: ["2026"] }), "InvalidArgument", "pass a Date");
    await failure(dates.count({ startsWith: "2026-01-05T10:00:00Z" }), "InvalidArgument", "pass a Date");
    const texts = await indexOver(view as never, [ten.toISOString(), "bob", "~+275760-01-01T00:00:00.000Z"], options);
    assert.equal(await found(texts, { equal: ["ada"] }), [], "texts that look like Dates break no search");
    const gaps = await indexOver(view as never, ["", ten, eleven, "never"], options);
    await failure(gaps.count({ end: "2026-01-05T12:30:00+02:00" }), "InvalidArgument", "pass a Date");
    assert.equal(await found(gaps, { start: ten, end: eleven }), [1], "other strings beside the Dates");
    const java = await indexOver(view as never, ["2026-01-01T10:00:00Z", "2026-01-01T11:00:00.120Z"], options);
    assert.equal(await found(java, { equal: ["2026-01-01T10:00:00Z"] }), [0]);
  }
  await refused(await indexOver(db.values, [ten]), "Dates", ten.toISOString().toLowerCase());
  await refused(await indexOver(db.json as never, [5, 500]), "numbers", "100", ten, true);
  await refused(await indexOver(db.values, [null, "2026-01-05"], { nulls: true }), "strings", 2026, ten);
  const bigints = await indexOver(db.values, [5n, 500n]);
  assert.equal([await found(bigints, { end: 100 }), await found(bigints, { start: 5.5 })], [[0], [1]]);
  await failure(bigints.count({ equal: [5] }), "InvalidArgument", "holds bigints");
  await failure(bigints.count({ start: 5, end: "9" }), "InvalidArgument", "same type");
  const large = await indexOver(db.values, [5, 500, 2n ** 63n + 1n, -(2n ** 63n) - 1n]);
  assert.equal(
    [await found(large, { start: 100 }), await found(large, { end: 100n })],
    [
      [2, 1],
      [3, 0],
    ],
  );
  assert.equal(await found(await indexOver(db.values, [2 ** 63]), { start: 2n ** 63n + 1n }), []);
  const mixed = await indexOver(db.values, ["a", 5, true]);
  assert.equal(
    [await found(mixed, { end: 9 }), await found(mixed, { start: "" }), await found(mixed, { equal: [false] })],
    [[1], [0], []],
  );
  assert.equal(await found(await indexOver(db.values, []), { end: 1 }), []);
});

withDb("a number bounds bigints, except in a watch", async (db) => {
  const rows = await db.values.collection<{ id: bigint }, { id: bigint }, "id">(`c${collections++}`, { key: "id" });
  await rows.batchPut([{ id: 5n }, { id: 500n }]);
  assert.is(await rows.count({ end: 100 }), 1);
  // @ts-expect-error: its one range has one type
  await failure(rows.watch({ end: 100 }).ready, "InvalidArgument", "holds bigints");
});

withDb("the check of types follows a migration", async (db) => {
  for (const [old, bound] of [
    ["2026-01-05T10:00:00Z", "2026-01-05T11:00:00+02:00"],
    [1000, 2000],
  ] as const) {
    const rows = await db.values.collection(`c${collections++}`, { key: "id", indexes: { v: { on: "v" } } });
    const index = rows.index("v");
    await rows.put({ id: 1, v: old });
    assert.equal(await found(index, { end: bound }), [1]);
    await rows.migrate("dates", (it) => ({ ...it, v: new Date(old) }));
    for (const range of [{ start: bound }, { end: bound }, { equal: [old] }] as const) {
      await failure(index.count(range), "InvalidArgument", "holds Dates");
      await failure(index.page(range), "InvalidArgument", "holds Dates");
      await failure(index.scan({ ...range, limit: 0 }).toArray(), "InvalidArgument", "holds Dates");
    }
  }
});

const LONG = 1234567890123456789n;

withDb("json refuses a bigint in a key, an index or a range, and keeps it in any other field", async (db) => {
  const name = `c${collections++}`;
  const rows = await db.json.collection(name, {
    key: "id",
    indexes: { v: { on: "v" }, tag: { on: { field: "tags", each: true } } },
  });
  await rows.batchPut([{ id: 1, other: LONG }, { id: Number(LONG) }]);
  for (const [field, call] of [
    ["id", () => rows.put({ id: LONG })],
    ["v", () => rows.insert({ id: 2, v: LONG })],
    ["tags", () => rows.update(1, (old) => ({ ...old, tags: [1, LONG] }))],
    ["v", () => rows.migrate("m", (old) => ({ ...old, v: LONG }))],
    ["other", () => db.json.collection(name, { key: "id", indexes: { other: { on: "other" } } })],
  ] as const)
    await failure(call(), "InvalidRecord", `field "${field}"`, "as a string", "values view");
  for (const id of [1n, LONG, LONG + 11n]) {
    for (const call of [
      () => rows.get(id),
      () => rows.delete(id),
      () => rows.deleteRange({ end: id }),
      () => rows.index("v").count({ equal: [{ anyOf: [1, id] }] }),
      () => rows.watch({ key: id }).ready,
    ])
      await failure(call(), "InvalidArgument", "hold no bigints");
  }
  assert.equal(await rows.scan({ start: 0 }).toArray(), [{ id: 1, other: LONG }, { id: Number(LONG) }]);
});

withDb("the rounded keys that 0.8.0 has made for long integers are found, and go with their records", async (db) => {
  const name = `c${collections++}`;
  const rows = await db.json.collection(name, { key: "id", indexes: { v: { on: "v", unique: true } } });
  for (const [id, v] of [
    [1n, LONG],
    [2n, 2n * LONG],
    [LONG, 3n],
  ]) {
    await bypass(db, [name, "#record", Number(id)], `{"id":${id},"v":${v}}`);
    await bypass(db, [name, "#index", "v", Number(v)], [Number(id)]);
  }
  assert.equal(await rows.index("v").get(Number(LONG)), { id: 1, v: LONG });
  assert.equal(await rows.get(Number(LONG)), { id: LONG, v: 3 });
  const covering = { w: { on: "v", covering: true } } as const;
  await failure(db.json.collection(name, { key: "id", indexes: covering }), "InvalidRecord", "as a string");
  assert.ok(await rows.delete(2));
  await rows.update(1, (old) => ({ ...old, v: `${old.v}` }));
  const covered = await db.json.collection(name, { key: "id", indexes: covering });
  assert.is(await covered.index("w").deleteRange({ equal: [3] }), 1);
  assert.equal(await rows.scan().toArray(), [{ id: 1, v: `${LONG}` }]);
  assert.equal(await audit(db, name), { v: "ready", w: "ready" });
});

withDb("anyOf with null yields each record of a unique index once and in order, on every page", async (db) => {
  const on = [
    { field: "v", each: true, nulls: true },
    { field: "w", nulls: true },
  ] as const;
  const rows = await db.json.collection(`c${collections++}`, { key: "id", indexes: { u: { on, unique: true } } });
  await rows.batchPut([
    { id: 1, v: ["b"], w: 1 },
    { id: 2, w: 1 },
    { id: 3, v: ["a", null], w: 1 },
    { id: 4, w: 1 },
    { id: 5, v: ["c"], w: 1 },
    { id: 6, v: ["a", null] },
    { id: 7, v: ["a"] },
    { id: 8, w: 2 },
  ]);
  const [index, equal] = [rows.index("u"), [{ anyOf: [null, "a", "b", "c"] }] as const];
  const ids = [6, 7, 1, 2, 3, 4, 5, 8];
  assert.equal(await found(index as never, { equal }), ids);
  for (const reverse of [false, true]) {
    const at = (cursor?: string) => index.page({ equal, reverse, cursor, limit: 1 });
    const pages = [await at()];
    for (let last = pages[0]; last?.cursor; last = pages.at(-1)) pages.push(await at(last.cursor));
    assert.equal(idsOf(pages.flatMap(({ records }) => records)), reverse ? ids.toReversed() : ids);
    for (const [i, page] of pages.slice(1).entries()) assert.equal(await at(page.previous), pages[i]);
  }
});

withDb("keys, watches and transactions check types too, and that check causes no conflict", async (db) => {
  const rows: Collection = await db.values.collection(`c${collections++}`, {
    key: "id",
    indexes: { n: { on: "n", unique: true } },
  });
  await rows.batchPut([
    { id: 1, n: 1 },
    { id: 2, n: 2 },
  ]);
  let attempts = 0;
  await db.transaction(async (txn) => {
    attempts++;
    assert.is(await rows.index("n").get(7, { txn }), undefined);
    await rows.delete(1);
    await failure(rows.index("n").get("2", { txn }), "InvalidArgument", "holds numbers");
    await rows.put({ id: 3, n: "three" }, { txn });
    assert.is(await rows.index("n").get("2", { txn }), undefined);
  });
  assert.is(attempts, 1);
  await failure(rows.scan({ end: "9" }).toArray(), "InvalidArgument", '"id" holds numbers');
  await failure(rows.watch({ end: "9" }).next(), "InvalidArgument", '"id" holds numbers');
  await failure(rows.watch({ end: 9n }).ready, "InvalidArgument", '"id" holds numbers');
  // @ts-expect-error: a watch has one range
  await failure(rows.watch({ equal: [{ anyOf: [1] }] }).next(), "InvalidArgument", "anyOf");
  await using watch = rows.watch({ start: 3, initial: true });
  assert.is((await watch.next()).value?.key, 3);
});

withDb("a path through a list or a Map throws, and an error names the field that is too long", async (db) => {
  const rows = await db.values.collection(`c${collections++}`, {
    key: ["tenant", "id"],
    indexes: {
      email: { on: "emails.address", unique: true },
      title: { on: ["tenant", "title"] },
      tag: { on: { field: "tags", each: true } },
    },
  });
  const cases: [string, object, string][] = [
    ["emails.address", { emails: [{ address: "a@x" }] }, "each: true"],
    ["emails.address", { emails: new Set([{ address: "a@x" }]) }, "each: true"],
    ["emails.address", { emails: new Map([["address", "a@x"]]) }, "Map"],
    ["title", { title: ["a"] }, "each: true"],
    ["tags", { tags: [["a"]] }, "list of lists"],
    ["tags", { tags: [{}] }, "needs a string"],
    ["title", { title: "x".repeat(5000) }, "the limit"],
    ["id", { id: "x".repeat(5000) }, "the limit"],
    ["id", { id: "x".repeat(3000), title: "x".repeat(2000) }, "the limit"],
  ];
  for (const [field, more, text] of cases) {
    const error = await failure<InvalidRecordError>(rows.put({ tenant: "a", id: 1, ...more }), "InvalidRecord", text);
    assert.equal(
      error.issues.map((issue) => issue.field),
      [field],
    );
  }
});

withDb("pages go forth and back, with anyOf and filter, and find their way from an empty page", async (db) => {
  const all = await ticketsOf(db);
  const statuses = ["open", "pending", "closed"] as const;
  await all.batchPut(
    Array.from({ length: 12 }, (_, id) => ticket(id, { status: statuses[id % 3] ?? "open", priority: id >> 2 })),
  );
  const range = {
    equal: ["a", { anyOf: ["open", "pending"] }],
    filter: (it: Ticket) => it.id !== 4,
    limit: 3,
  } as const;
  const at = (cursor?: string): Promise<RecordPage<Ticket>> => all.index("queue").page({ ...range, cursor });
  const first = await at();
  const second = await at(first.cursor);
  const third = await at(second.cursor);
  assert.is([first, second, third].map(({ records }) => idsOf(records)).join(" "), "9,10,6 7,0,1 3");
  assert.equal([first.previous, third.cursor], [undefined, undefined]);
  assert.equal([await at(third.previous), await at(second.previous)], [second, first]);
  await all.delete(["a", 3]);
  const empty = await at(second.cursor);
  assert.equal([empty.records, (await at(empty.previous)).records], [[], second.records]);
  await failure(
    all
      .index("queue")
      .scan({ ...range, cursor: second.previous })
      .toArray(),
    "InvalidArgument",
    "only page()",
  );
  await failure(all.index("queue").page({ equal: ["a", "open"], cursor: first.cursor }), "InvalidArgument", "cursor");
  const other = await all.index("queue").page({ ...range, equal: ["b", range.equal[1]], cursor: first.cursor });
  assert.equal(other.records, []);
});

withDb("a scan reads little more than it is asked for, and a covering index fetches no records", async (db) => {
  const all = await ticketsOf(db);
  await all.batchPut(Array.from({ length: 300 }, (_, id) => ticket(id)));
  const { scanDeps } = SnapshotReader.prototype;
  let limits: number[] = [];
  const gets = mock.method(SnapshotReader.prototype, "batchGet");
  mock.method(SnapshotReader.prototype, "scanDeps", function (this: SnapshotReader, ...given: unknown[]) {
    const deps = scanDeps.apply(this, given as Parameters<typeof scanDeps>);
    const readPage: typeof deps.readPage = (region, range, limit, op) => {
      limits.push(limit);
      return deps.readPage(region, range, limit, op);
    };
    return { ...deps, readPage };
  });
  using _restore = { [Symbol.dispose]: () => mock.restoreAll() };
  const costOf = async (read: () => Promise<unknown>): Promise<string> => {
    limits = [];
    gets.mock.resetCalls();
    await read();
    return `scans ${limits}; gets ${gets.mock.calls.map(({ arguments: [keys] }) => keys.length)}`;
  };
  using snapshot = await db.snapshot();
  const txn = await db.begin();
  for (const from of [{ snapshot }, { txn }]) {
    const [agent, queue] = [all.index("agent"), all.index("queue")];
    const take = (count: number) => async () => {
      let left = count;
      for await (const _ of agent.scan({ equal: ["a", null], ...from })) if (--left === 0) break;
    };
    assert.is(await costOf(take(21)), "scans 32; gets 33");
    assert.is(await costOf(take(100)), "scans 32,64,128; gets 33,64,128");
    assert.is(await costOf(() => agent.scan({ limit: 100, ...from }).toArray()), "scans 100; gets 101");
    assert.is(await costOf(() => agent.page({ limit: 20, ...from })), "scans 21; gets 21");
    assert.is(await costOf(() => queue.page({ equal: ["a", "open"], limit: 20, ...from })), "scans 21; gets 1");
    const bounded = () => all.page({ equal: ["a"], start: 5, limit: 20, ...from });
    assert.is(await costOf(bounded), "scans 21; gets 1");
  }
  await txn.rollback();
});

withDb("a page of a covering index takes one round trip, and sees a drop just before it", async (db) => {
  const all = await ticketsOf(db);
  await all.put(ticket(1));
  const page = async (from = {}) => idsOf((await all.index("queue").page({ equal: ["a"], ...from })).records);
  await page();
  using snapshot = await db.snapshot();
  const txn = await db.begin();
  const events: string[] = [];
  let beforeNext: (() => Promise<unknown>) | undefined;
  using _restore = { [Symbol.dispose]: () => mock.restoreAll() };
  for (const name of ["send", "sendDirect"] as const) {
    const send = RegionSender.prototype[name];
    mock.method(RegionSender.prototype, name, async function (this: RegionSender, ...given: unknown[]) {
      const before = beforeNext;
      beforeNext = undefined;
      events.push("request");
      if (before) await before();
      return Reflect.apply(send, this, given).finally(() => events.push("reply"));
    });
  }
  for (const from of [{}, { snapshot }, { txn }]) {
    events.length = 0;
    assert.equal(await page(from), [1]);
    assert.is(events.join(" "), Object.keys(from).length === 0 ? "request reply" : "request request reply reply");
  }
  await txn.rollback();
  beforeNext = () => all.dropIndex("queue");
  await failure(page(), "CollectionMismatch", "dropped");
});

withDb("a covering index follows a change of any field, also within a transaction", async (db) => {
  const all = await ticketsOf(db);
  await all.put(ticket(1));
  for (const [i, mode] of TXN_MODES.entries()) {
    await db.transaction(async (txn) => {
      const next = await all.update(["a", 1], (old) => ({ ...old, agent: `${i}` }), { txn });
      assert.equal(await all.index("queue").scan({ txn }).toArray(), [next]);
    }, mode);
    await audit(db, all.name);
  }
  await all.dropIndex("queue");
  await failure(all.index("queue").page(), "CollectionMismatch", "dropped");
});

withDb("options after the range are refused, because they would be ignored", async (db) => {
  const all = await ticketsOf(db);
  await all.put(ticket(1));
  const txn = await db.begin();
  for (const order of [all, all.index("queue")]) {
    for (const call of ["scan", "page", "count", "deleteRange"] as const) {
      const result = Reflect.apply(order[call], order, [{ equal: ["a"] }, { txn }]);
      await failure(call === "scan" ? result.toArray() : result, "InvalidArgument", "one object");
    }
  }
  await failure(Reflect.apply(all.page, all, [{ limit: 1 }, "a cursor"]), "InvalidArgument", "one object");
  await failure(Reflect.apply(all.watch, all, [{}, { initial: true }]).next(), "InvalidArgument", "one object");
  await txn.rollback();
  assert.is(await all.count(), 1);
});

withDb("wrong options do not compile, and are refused in programs without types", async (db) => {
  const [json, all] = [db.json, await ticketsOf(db)];
  const declare = (on: unknown) => () => json.collection("a", { key: "id", indexes: { a: { on: on as "a" } } });
  await all.put(ticket(1));
  const calls: (() => Promise<unknown>)[] = [
    declare({ field: "a", descending: true }),
    declare([{ field: "a", desc: 1 }]),
    declare([{ each: true }]),
    declare(["a", { field: "a" }]),
    declare([
      { field: "a", each: true },
      { field: "b", each: true },
    ]),
    // @ts-expect-error: only indexes have options
    () => json.collection("a", { key: { field: "id", desc: true } }),
    // @ts-expect-error: the field has no `nulls`
    () => all.index("tag").page({ equal: ["a", null] }),
    // @ts-expect-error: undefined is not null
    () => all.index("agent").page({ equal: ["a", undefined] }),
    // @ts-expect-error: a number has no stem
    () => all.page({ equal: ["a"], startsWith: 1 }),
    // @ts-expect-error: no list
    () => all.page({ equal: [{ anyOf: "a" }] }),
    // @ts-expect-error: it must be synchronous
    () => all.page({ filter: async () => false }),
    () => all.page({ equal: ["a", { anyOf: Array.from({ length: 1001 }, (_, id) => id) }] }),
  ];
  for (const call of calls) await failure(call(), "InvalidArgument");
  const changed = { tag: { on: ["tenant", { field: "tags", each: true, fold: true }] } } as const;
  await failure(
    json.collection(all.name, { key: ["tenant", "id"], indexes: changed }),
    "CollectionMismatch",
    '"fold":true',
  );
  const _onlyCompiled = async (): Promise<void> => {
    type Loose<T> = T & { [name: string]: unknown };
    const schema = schemaOf<Loose<Ticket & { owner: Loose<{ email: string }>; extra: Record<string, string> }>>();
    // @ts-expect-error: a misspelt field of a loose schema
    await json.collection("a", { schema, key: "id", indexes: { a: { on: "titel" } } });
    // @ts-expect-error: the same, nested
    await json.collection("a", { schema, key: "id", indexes: { a: { on: { field: "owner.emial", fold: true } } } });
    // @ts-expect-error: the same, in the key
    await json.collection("a", { schema, key: "di" });
    // @ts-expect-error: a list needs `each`
    await json.collection("a", { schema, key: "id", indexes: { a: { on: "emails.address" } } });
    const loose = await json.collection("a", {
      schema,
      key: "id",
      indexes: { a: { on: ["owner.email", "extra.any"] } },
    });
    // @ts-expect-error: the field is a string
    await loose.index("a").page({ equal: [1] });
    // @ts-expect-error: no such status
    await all.index("queue").page({ equal: ["a", { anyOf: ["opne"] }] });
    await all.index("queue").page({ equal: ["a"], filter: (it) => it.priority > 3 });
  };
  assert.type(_onlyCompiled, "function");
});

test("format 2 stays the same", async () => {
  const FIXTURE = "test/fixtures/collection/format_2.json";
  const eventsOf = (db: Client) =>
    db.values.collection("event", {
      key: "id",
      indexes: {
        at: {
          on: [
            { field: "tag", nulls: true },
            { field: "at", desc: true },
          ],
          covering: true,
        },
      },
    });
  const tickets = [
    ticket(1, { title: "Straße", tags: ["x", "y"], agent: "ada", emails: [{ address: "A@x" }] }),
    ticket(2, { priority: 5 }),
  ];
  const events = [
    { id: 1, at: new Date(0), tag: Uint8Array.of() },
    { id: 2, at: new Date(1) },
  ];
  await using db = await open(":memory:");
  await (await ticketsOf(db, "ticket")).batchPut(tickets);
  await (await eventsOf(db)).batchPut(events);
  const pairs = await db.scan({ start: new Uint8Array(1) }).toArray();
  const written = Object.fromEntries(pairs.map(({ key, value }) => [toHex(key), toHex(value)]));
  if (process.env.REWRITE === "1")
    writeFileSync(join(ROOT, FIXTURE), `${JSON.stringify(written, null, 2)}\n`, { flag: "wx" });
  const stored: Record<string, string> = JSON.parse(textOf(FIXTURE));
  // Only definitions have no "#" in their keys. Their revisions may differ.
  const comparable = (all: Record<string, string>) =>
    Object.entries(all).map(([key, value]) => (fromHex(key).includes(0x23) ? [key, value] : key));
  assert.equal(comparable(written), comparable(stored));
  await using later = await open(":memory:");
  await later.transaction(async (txn) => {
    for (const [key, value] of Object.entries(stored)) adoptWrite(txn, fromHex(key), fromHex(value), 0n);
  });
  const all = await ticketsOf(later, "ticket");
  assert.equal(await all.index("queue").scan().toArray(), tickets.toReversed());
  assert.equal(await all.index("title").get(["a", "STRASSE"]), tickets[0]);
  assert.equal(await (await eventsOf(later)).index("at").scan().toArray(), events.toReversed());
  await audit(later, "ticket");
});

test.run();
