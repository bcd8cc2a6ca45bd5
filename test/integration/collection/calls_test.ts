/** The calls of a collection and of its indexes, their types, and their stored format. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex } from "../../../src/base/index.js";
import { ADMISSION } from "../../../src/client/admission.js";
import { sharedOf } from "../../../src/client/client.js";
import { CollectionLayout } from "../../../src/client/collection/layout.js";
import { CollectionStore } from "../../../src/client/collection/store.js";
import { TxnPairs } from "../../../src/client/txn/single/pairs.js";
import { SnapshotReader } from "../../../src/client/txn/snapshot_reader.js";
import { UnionStore } from "../../../src/client/txn/union_store.js";
import { encodeArrayKey } from "../../../src/format/codec/index.js";
import {
  type Client,
  type Collection,
  InvalidRecordError,
  KeyExistsError,
  type OperationOptions,
  open,
  type RecordPage,
  UniqueIndexError,
} from "../../../src/open/index.js";
import { ROOT, textOf } from "../../tidy/sources.js";
import {
  ALL_READY,
  audit,
  bypass,
  CUSTOMER,
  type Customer,
  customer,
  customers,
  customersOf,
  failure,
  idsOf,
  TXN_MODES,
} from "./support.js";

let nowMs = Date.UTC(2026, 0, 1);
const opened = open(":memory:", { clock: () => nowMs });
test.after(async () => (await opened).close());

/** All cases share one store, because starting it costs more than they do. */
function withCustomers(
  title: string,
  work: (all: Awaited<ReturnType<typeof customersOf>>, db: Client) => Promise<void>,
): void {
  test(title, async () => {
    const db = await opened;
    await db.deleteRange({ start: "", end: "" });
    await work(await customersOf(db), db);
    assert.equal(await audit(db), ALL_READY);
  });
}

withCustomers("a batch of too many records and entries is refused before any record is looked at", async (all) => {
  const batchOf = (length: number) => all.batchPut(Array<Customer>(length).fill(customer(1, { email: "invalid" })));
  await failure(batchOf(51_200), "InvalidRecord");
  await failure(batchOf(51_201), "TxnTooLarge", "204804 keys", "Split it");
});

withCustomers("records are written, read and deleted by their keys", async (all, db) => {
  assert.equal(await all.insert({ id: 7, email: "7@x", status: "trial" }), customer(7));
  assert.instance(await failure(all.insert(customer(7, { email: null })), "AlreadyExist"), KeyExistsError);
  await all.batchPut([customer(10), customer(9, { unit: "first" }), customer(9)]);
  await all.put(customer(7, { email: "new@x" }));
  assert.equal(await all.batchGet([9, 8, 7]), [customer(9), undefined, customer(7, { email: "new@x" })]);
  assert.equal(await all.update(9, (old) => ({ ...old, status: "active" })), customer(9, { status: "active" }));
  assert.is(await all.update(8, () => assert.unreachable() as never), undefined);
  assert.equal(idsOf(await all.scan().toArray()), [7, 9, 10]);
  assert.equal(idsOf([await all.index("email").get("new@x"), await all.index("email").get("7@x")]), [7, undefined]);
  assert.equal(
    [await all.delete(7), await all.delete(7), await all.get(7), await all.count()],
    [true, false, undefined, 2],
  );
  assert.is(await db.count({ prefix: ["customer"] }), (await db.json.scan().toArray()).length, "one prefix, one view");
});

withCustomers("writes of a record take effect in the order of their calls", async (all) => {
  const count = (old: Customer): Customer => ({ ...old, unit: `${old.unit}+` });
  await Promise.all([
    all.put(customer(1)),
    all.delete(1),
    all.insert(customer(1, { unit: "" })),
    all.update(1, count),
    all.update(1, count),
  ]);
  assert.is((await all.get(1))?.unit, "++");
});

withCustomers("the writes of a client keep their order across handles and plain calls", async (all, db) => {
  const other = await customersOf(db);
  await Promise.all([all.put(customer(1)), all.delete(1), other.insert(customer(1, { unit: "last" }))]);
  assert.is((await all.get(1))?.unit, "last");
  await Promise.all([all.put(customer(2)), db.deleteRange({ prefix: ["customer"] })]);
  assert.is(await (await customersOf(db)).count(), 0);
});

withCustomers("a write fences an undetermined commit of its record, even if it finds nothing", async (all, db) => {
  const { parts, undetermined } = sharedOf(db).transactions.machinery.context;
  undetermined.add(await db.timestamp(), [parts.mode.toWire(encodeArrayKey(["customer", "#record", 1]))], false);
  assert.equal([await all.delete(1), undetermined.isEmpty], [false, true]);
});

withCustomers("after many new records a put reads nothing, and still notices one that exists", async (all) => {
  let id = 0;
  const addMany = async () => {
    for (let i = 0; i < 32; i++) await all.put(customer(id++));
  };
  await addMany();
  const reads = [mock.method(TxnPairs.prototype, "getEntries"), mock.method(SnapshotReader.prototype, "getEntries")];
  await all.insert(customer(id++));
  await all.put(customer(id++));
  await all.batchPut([customer(id++), customer(id++)]);
  mock.restoreAll();
  for (const spy of reads) assert.is(spy.mock.callCount(), 0);
  await all.put(customer(1, { email: "other@x", status: "active" }));
  await addMany();
  await failure(all.insert(customer(2, { email: "new@x" })), "AlreadyExist");
  await addMany();
  await failure(all.put(customer(id, { email: "3@x" })), "UniqueIndex");
  await all.batchPut([customer(id++), customer(4, { email: null })]);
  assert.equal([await all.count(), await all.index("email").count()], [id, id - 1]);
  assert.equal(await all.get(2), customer(2));
});

test("a put obeys the stored definition, and not the one that it has read last", async () => {
  await using db = await open(":memory:");
  const older = await db.json.collection("row", { key: "id" });
  let id = 0;
  // The first round presumes only the definition. The second presumes new records too.
  for (const earlier of [1, 32]) {
    for (let i = 0; i < earlier; i++) await older.put({ id: id++ });
    const newer = await db.json.collection("row", { key: "id", indexes: { tag: { on: "tag", unique: true } } });
    await older.put({ id: id++, tag: earlier });
    assert.equal(await newer.index("tag").get(earlier), { id: id - 1, tag: earlier });
    for (const tags of [[{}], ["same", "same"]]) {
      await newer.dropIndex("tag");
      await older.batchPut(tags.map((tag, i) => ({ id: -1 - i, tag })));
      for (const key of [-1, -2]) await older.delete(key);
      await db.json.collection("row", { key: "id", indexes: { tag: { on: "tag", unique: true } } });
      await older.put({ id: id++ });
    }
    await newer.dropIndex("tag");
  }
  await older.put({ id: id++ });
  await db.deleteRange({ prefix: ["row"] });
  assert.match((await failure(older.put({ id }), "CollectionMismatch")).message, "it has been deleted");
  assert.is(await db.count({ prefix: ["row"] }), 0);
});

test("a put is not too large for the entries of an index that has been dropped", async () => {
  await using db = await open(":memory:", { txnBytesMax: 100_000 });
  const older = await db.json.collection("row", { key: "id", indexes: { text: { on: "text" } } });
  await older.put({ id: 0 });
  await (await db.json.collection("row", { key: "id" })).dropIndex("text");
  await older.batchPut(Array.from({ length: 60 }, (_, id) => ({ id, text: "x".repeat(1000) })));
  assert.is(await older.count(), 60);
});

test("a build and a migration end, though a record is appended after each of their pages", async () => {
  await using db = await open(":memory:");
  const rows = await db.json.collection<{ id: number; tag: number }>("row", { key: "id" });
  await rows.batchPut(Array.from({ length: 200 }, (_, id) => ({ id, tag: id })));
  let id = 200;
  const { scanDeps } = SnapshotReader.prototype;
  const appended: Promise<unknown>[] = [];
  // Each scan waits for a new record, which the next page's snapshot has.
  const spy = mock.method(SnapshotReader.prototype, "scanDeps", function (this: SnapshotReader, ...given: unknown[]) {
    const deps = scanDeps.apply(this, given as Parameters<typeof scanDeps>);
    assert.ok(id < 230, "the pass follows the new records");
    appended.push(rows.insert({ id: id++, tag: 0 }));
    const readPage: typeof deps.readPage = (...page) => Promise.all(appended).then(() => deps.readPage(...page));
    return { ...deps, readPage };
  });
  using _restore = { [Symbol.dispose]: () => spy.mock.restore() };
  await db.json.collection("row", { key: "id", indexes: { tag: { on: "tag" } } });
  await rows.migrate("raise", (old) => ({ id: 0, ...old, tag: -1 }));
  spy.mock.restore();
  assert.equal(await audit(db, "row"), { tag: "ready" });
  assert.equal(await rows.get(199), { id: 199, tag: -1 });
});

test("an update compares records as they would be stored, which toJSON decides", async () => {
  await using db = await open(":memory:");
  type Row = { id: number; price: object; owner?: object };
  const validate = (given: unknown) => ({ value: { ...(given as Row), price: { amount: 5 } } });
  const rows = await db.json.collection<Row>("row", { key: "id", schema: { "~standard": { validate } } });
  const withJson = (fields: object, json: unknown) => Object.assign(Object.create({ toJSON: () => json }), fields);
  await rows.put({ id: 1, price: {} });
  for (const price of [withJson({ amount: 5 }, { tax: 1 }), withJson({ amount: 5, tax: 1 }, { amount: 5, tax: 1 })])
    await failure(
      rows.update(1, () => ({ id: 1, price })),
      "InvalidRecord",
      "price.tax",
    );
  const hiding = { "~standard": { validate: (row: unknown) => ({ value: withJson(Object(row), { id: 1 }) as Row }) } };
  const others = await db.json.collection<Row>("row", { key: "id", schema: hiding });
  await failure(
    others.update(1, (old) => old),
    "InvalidRecord",
    '"price"',
  );
  const owner = withJson({}, "ada");
  const endless = (): object => Object.defineProperty({}, "next", { get: endless, enumerable: true });
  owner.endless = endless();
  owner.self = Array.from({ length: 20_000 }).reduce((next) => ({ next }), owner);
  assert.is((await rows.update(1, (old) => ({ ...old, owner })))?.owner, "ada");
});

test("update notices a key that the schema removes from a Map", async () => {
  await using db = await open(":memory:");
  type Row = { id: number; rates: Map<string, number> };
  const validate = (given: unknown) => {
    const { id, rates } = given as Row;
    return { value: { id, rates: new Map(["eu", "us"].map((key) => [key, rates.get(key) ?? 0])) } };
  };
  const rows = await db.values.collection<Row>("row", { key: "id", schema: { "~standard": { validate } } });
  await rows.put({ id: 1, rates: new Map() });
  const refused = rows.update(1, () => ({ id: 1, rates: new Map(Object.entries({ eu: 1, asia: 500 })) }));
  assert.is(Object(await failure(refused, "InvalidRecord")).field, "rates.asia");
  const asIs = { "~standard": { validate: (row: unknown) => ({ value: { isSeen: true, ...Object(row) } }) } };
  const dated = await db.values.collection<{ id: number; days: Map<Date, number> }>("day", { key: "id", schema: asIs });
  await dated.put({ id: 1, days: new Map() });
  assert.is((await dated.update(1, () => ({ id: 1, days: new Map([[new Date(0), 1]]) })))?.days.size, 1);
  const alike = new Map<unknown, number>([
    [["eu"], 7],
    ["eu", 1],
  ]);
  await failure(
    rows.update(1, () => ({ id: 1, rates: alike as Row["rates"] })),
    "InvalidRecord",
    "rates.0",
  );
});

test("close() waits for the writes that were called before it", async () => {
  const db = await open(":memory:");
  const all = await customersOf(db);
  const calls = Promise.all([all.put(customer(1)), all.delete(1)]);
  const closed = db.close();
  await failure(all.put(customer(2)), "Closed");
  assert.equal(await calls.finally(() => closed), [customer(1), true]);
});

withCustomers("an update does not bring back a record that has expired meanwhile", async (all) => {
  await all.put(customer(1), { ttlSeconds: 1 });
  const slowly = (old: Customer): Customer => {
    nowMs += 2000;
    return old;
  };
  assert.equal([await all.update(1, slowly, { ttlSeconds: 60 }), await all.get(1)], [undefined, undefined]);
});

withCustomers("update and migrate throw rather than lose a stored field that the schema strips", async (_, db) => {
  type Item = { sku: string; tax?: number };
  type Order = { id: number; isOpen: boolean; to: object; items: Item[]; tags: Set<Item>; plan?: unknown };
  const known = ({ sku }: Item): Item => ({ sku: sku.toLowerCase() });
  const validate = (given: unknown) => {
    const { id, isOpen, items, tags, to } = given as Order;
    if (isOpen === undefined) return { issues: [{ message: "isOpen is missing" }] };
    const sorted = items.map(known).sort((a, b) => a.sku.localeCompare(b.sku));
    const lists = { items: sorted.filter(({ sku }) => sku !== ""), tags: new Set([...tags].map(known)) };
    return { value: { id, isOpen, to: { city: Object(to).city }, ...lists } };
  };
  const newer = await db.values.collection("order", { key: "id" });
  const older = await db.values.collection<Order>("order", { key: "id", schema: { "~standard": { validate } } });
  const plain = { id: 1, isOpen: true, to: { city: "Oslo" }, items: [{ sku: "a" }], tags: new Set([{ sku: "t" }]) };
  const cases: [string, object, (old: Order) => object][] = [
    ["plan", { plan: "pro" }, () => ({})],
    ["plan", { plan: 1, isOpen: undefined }, () => ({ plan: 2, isOpen: true })],
    ["to.zip", { to: { city: "Rome", zip: 7 } }, () => ({})],
    ["to.tax", { items: [{ sku: "a", tax: 2 }] }, (old) => ({ to: { tax: old.items[0]?.tax } })],
    ["items.1.tax", { items: [{ sku: "B" }, { sku: "A", tax: 2 }] }, () => ({})],
    ["items.1", { items: [{ sku: "a", tax: 2 }] }, (old) => ({ items: [{ sku: "" }, ...old.items] })],
    ["isAdmin", {}, () => ({ isAdmin: true })],
    ["tags.0.tax", { tags: new Set([{ sku: "t", tax: 2 }]) }, () => ({})],
  ];
  for (const [i, [field, stored, change]] of cases.entries()) {
    await newer.put({ ...plain, ...stored });
    const fn = (old: Order): Order => ({ ...old, ...change(old) });
    assert.is(Object(await failure(older.update(1, fn), "InvalidRecord")).field, field);
    assert.is(Object(await failure(older.migrate(`case-${i}`, fn), "InvalidRecord")).field, field);
    assert.equal(await newer.get(1), { ...plain, ...stored });
  }
  await newer.put({ ...plain, plan: "pro" });
  assert.equal(await older.update(1, ({ plan: _plan, ...old }) => old), plain);
  await db.deleteRange({ prefix: ["order"] });
});

test("a schema cannot strip a field that is moved, renamed, or hidden by a default in another element", async () => {
  await using db = await open(":memory:");
  type Part = { kind: string; size?: number };
  type Row = { id: number; note?: string | undefined; parts: Part[]; spare: Part[]; roles: string[] };
  const known = (it: Part): Part => (it.kind === "box" ? { size: 1, ...it } : { kind: it.kind });
  const validate = (given: unknown) => {
    const { id, note, parts, roles, spare } = given as Row;
    const lists = { parts: parts.map(known), spare: spare.map(known), roles: roles.filter((it) => it.length < 5) };
    return { value: { id, note: note || undefined, ...lists } };
  };
  const rows = await db.json.collection<Row>("row", { key: "id", schema: { "~standard": { validate } } });
  const newer = await db.json.collection<Row>("row", { key: "id" });
  const plain = { id: 1, parts: [], spare: [], roles: [] };
  const bag = { kind: "bag", size: 5 };
  const cases: [string, Partial<Row>, (old: Row) => Partial<Row>][] = [
    ["parts.0.size", { parts: [bag, { kind: "box" }] }, () => ({})],
    ["parts.1.size", { parts: [{ kind: "box" }, { ...bag, size: 1 }] }, () => ({})],
    ["spare.0.size", { parts: [bag] }, (old) => ({ parts: [], spare: old.parts })],
    ["note", { note: "old" }, () => ({ note: "" })],
    ["remark", { note: "old" }, (old) => ({ note: "new", remark: old.note })],
    ["remark", { note: "old" }, (old) => ({ note: undefined, remark: old.note?.toUpperCase() })],
    ["spare.0.size", { spare: [bag] }, (old) => ({ note: { spare: old.spare } as never })],
    ["roles.2", { roles: ["read", "audit"] }, (old) => ({ roles: [...old.roles, "edit"] })],
  ];
  for (const [i, [field, stored, change]] of cases.entries()) {
    await newer.put({ ...plain, ...stored });
    const fn = (old: Row): Row => ({ ...old, ...change(old) });
    assert.is(Object(await failure(rows.update(1, fn), "InvalidRecord")).field, field);
    assert.is(Object(await failure(rows.migrate(`case-${i}`, fn), "InvalidRecord")).field, field);
  }
});

test("a schema may trim values and add fields in a list that the function has sorted", async () => {
  await using db = await open(":memory:");
  type Event = { at: Date; note?: string; unit?: string };
  type Row = { id: number; log: Event[] };
  const filled = (it: Event): Event => ({ unit: "call", ...it, ...(it.note && { note: it.note.trim() }) });
  const byDate = (a: Event, b: Event): number => +a.at - +b.at;
  const validate = (given: unknown) => ({ value: { id: 1, log: (given as Row).log.map(filled).sort(byDate) } });
  const rows = await db.values.collection<Row>("row", { key: "id", schema: { "~standard": { validate } } });
  const [first, second, third] = [{ at: new Date(1) }, { at: new Date(2) }, { at: new Date(3), note: " a" }];
  await rows.put({ id: 1, log: [second] });
  await rows.update(1, (old) => ({ ...old, log: [first, ...old.log] }));
  const refused = rows.update(1, (old) => ({ ...old, log: [third, ...old.log] }));
  assert.is(Object(await failure(refused, "InvalidRecord")).field, "log.0.note");
  await rows.migrate<Row>("third", (old) => ({ ...old, log: [third, ...old.log].sort(byDate) }));
  assert.equal(await rows.get(1), { id: 1, log: [first, second, third].map(filled) });
});

test("update and migrate store what the schema converts or computes, as put does", async () => {
  await using db = await open(":memory:");
  type Row = { id: number; plan: string; at: unknown; roles: string[]; count?: number };
  const validate = (given: unknown) => {
    const { at, id, plan, roles } = given as Row;
    const known = { plan: plan === "pro" ? "free" : plan, roles: roles.toSorted(), count: roles.length };
    return { value: { id, at: new Date(at as number), ...known } };
  };
  const rows = await db.values.collection<Row>("row", { key: "id", schema: { "~standard": { validate } } });
  await rows.put({ id: 1, plan: "free", at: 0, roles: [] });
  const stored = { id: 1, plan: "free", at: new Date(5), roles: ["admin", "user"], count: 2 };
  assert.equal(await rows.update(1, (old) => ({ ...old, plan: "pro", at: 5, roles: ["user", "admin"] })), stored);
  await rows.migrate<Row>("m", (old) => ({ ...old, roles: ["b"] }));
  assert.equal(await rows.get(1), { ...stored, roles: ["b"], count: 1 });
});

test("update notices a field that the schema deletes from its input, and refuses cycles", async () => {
  await using db = await open(":memory:");
  type Row = { id: number; to: { zip?: number }; team?: object[] };
  const validate = (given: unknown) => {
    delete (given as Row).to.zip;
    return { value: given as Row };
  };
  const rows = await db.json.collection<Row>("row", { key: "id", schema: { "~standard": { validate } } });
  await (await db.json.collection("row", { key: "id" })).put({ id: 1, to: { zip: 7 } });
  assert.is(
    Object(
      await failure(
        rows.update(1, (old) => old),
        "InvalidRecord",
      ),
    ).field,
    "to.zip",
  );
  const team: object[] = [];
  for (let i = 0; i < 100; i++) team.push({ team, peers: [...team] });
  await failure(
    rows.update(1, () => ({ id: 1, to: {}, team })),
    "InvalidArgument",
  );
});

test("update decodes no more with a synchronous schema than without, and does not wait for it", async () => {
  await using db = await open(":memory:");
  const decode = mock.method(CollectionLayout.prototype, "decode");
  const awaitSchema = mock.method(CollectionStore.prototype, "awaitSchema");
  using _restore = { [Symbol.dispose]: () => mock.restoreAll() };
  const decodes: number[] = [];
  for (const options of [
    {},
    { schema: { "~standard": { validate: (value: unknown) => ({ value: Object(value) }) } } },
  ]) {
    const rows = await db.json.collection<{ id: number }>("row", { key: "id", ...options });
    await rows.put({ id: 1 });
    decode.mock.resetCalls();
    await rows.update(1, (old) => old);
    decodes.push(decode.mock.callCount());
  }
  assert.equal([decodes[1], awaitSchema.mock.callCount()], [decodes[0], 0]);
});

test("timeoutMs and signal end a migration whose function or schema does not answer", async () => {
  await using db = await open(":memory:");
  const never = () => new Promise<never>(() => {});
  const bare = await db.json.collection<{ id: number }>("row", { key: "id" });
  const rows = await db.json.collection<{ id: number }>("row", {
    key: "id",
    schema: { "~standard": { validate: never } },
  });
  await bare.put({ id: 1 });
  for (const migrate of [
    (options: OperationOptions) => bare.migrate("function", never, options),
    (options: OperationOptions) => rows.migrate("schema", (old) => old, options),
  ]) {
    await failure(migrate({ timeoutMs: 200 }), "Timeout");
    await failure(migrate({ signal: AbortSignal.timeout(200) }), "Aborted");
  }
});

test("timeoutMs ends a write whose schema does not answer, also in a transaction", async () => {
  await using db = await open(":memory:");
  await (await db.json.collection("row", { key: "id" })).put({ id: 1 });
  const schema = { "~standard": { validate: () => new Promise<never>(() => {}) } };
  const rows = await db.json.collection<{ id: number }>("row", { key: "id", schema });
  for (const txn of [undefined, await db.begin()]) {
    await failure(
      rows.update(1, (old) => old, { timeoutMs: 200, txn }),
      "Timeout",
    );
    await failure(rows.put({ id: 1 }, { timeoutMs: 200, txn }), "Timeout");
    await txn?.rollback();
  }
});

test("a write takes its turn when it is called, though its schema is asynchronous", async () => {
  await using db = await open(":memory:");
  type Row = { id?: number; ms: number };
  const validate = async (given: unknown) => ({ value: await sleep((given as Row).ms, { id: 9, ...(given as Row) }) });
  const schema = { "~standard": { validate } };
  const all = await db.json.collection<Row>("row", { key: "id", schema });
  await Promise.all([
    all.put({ id: 1, ms: 20 }),
    all.batchPut([{ id: 2, ms: 10 }]),
    all.put({ id: 1, ms: 0 }),
    all.delete(2),
  ]);
  assert.equal(await all.scan().toArray(), [{ id: 1, ms: 0 }]);
  assert.equal((await Promise.all([all.put({ ms: 20 }), db.close()]))[0], { id: 9, ms: 20 });
});

withCustomers("equal fixes the first fields, and start and end bound the next", async (all) => {
  const months = ["2025-12-31", "2026-01", "2026-01-31", "2026-02", "2026-02-01"];
  await all.batchPut([
    ...months.map((since, id) => customer(id, { since, status: "active" })),
    customer(5),
    customer(6, { status: "gone" }),
  ]);
  const status = all.index("status");
  const january = { equal: ["active"], start: "2026-01", end: "2026-02" } as const;
  assert.equal(idsOf(await status.scan(january).toArray()), [1, 2]);
  assert.equal(idsOf(await status.scan({ ...january, reverse: true, limit: 1 }).toArray()), [2]);
  assert.equal(idsOf(await status.scan({ equal: ["active", "2026-01"] }).toArray()), [1]);
  assert.equal(idsOf(await status.scan({ start: "b" }).toArray()), [6, 5]);
  assert.equal([await status.count(), await status.count(january), await status.count({ limit: 3 })], [7, 2, 3]);
  assert.equal(await status.page({ start: "z", end: "a" }), { records: [], cursor: undefined, previous: undefined });
  assert.equal(idsOf((await all.page({ start: 2, end: 4 })).records), [2, 3]);
});

withCustomers("pages have each record once in both directions, and no cursor leaves the range", async (all) => {
  await all.batchPut([
    ...customers(6),
    customer(6, { status: "active" }),
    customer(7, { status: "trial", since: "2027" }),
  ]);
  const status = all.index("status");
  const range = { equal: ["trial"], end: "2027" } as const;
  for (const reverse of [false, true]) {
    const pages: unknown[][] = [];
    for (let page: RecordPage<Customer> | undefined; page === undefined || page.cursor !== undefined;) {
      page = await status.page({ ...range, reverse, limit: 3, cursor: page?.cursor });
      pages.push(idsOf(page.records));
    }
    assert.is(pages.join(" "), reverse ? "5,4,3 2,1,0" : "0,1,2 3,4,5");
    const { cursor: outside } = await status.page({ reverse, limit: 1 });
    assert.is((await status.page({ equal: ["gone"], reverse, cursor: outside })).records.length, 0);
    assert.is((await status.page({ ...range, reverse, cursor: outside })).records.length, 6);
  }
  const { cursor = "" } = await all.page({ limit: 2 });
  assert.match(cursor, /^[\w-]+$/);
  await all.delete(1);
  assert.equal(idsOf(await all.scan({ cursor, limit: 1 }).toArray()), [2]);
  for (const call of [
    status.page({ cursor }),
    all.page({ cursor, reverse: true }),
    all.page({ cursor: "../" }),
    all.page({ cursor: cursor.repeat(999) }),
  ])
    await failure(call, "InvalidArgument", "cursor");
});

withCustomers("a missing or null field has no entry, and fields may be nested", async (all) => {
  const { email: _, ...bare } = customer(1);
  await all.batchPut([bare, customer(2, { email: null }), customer(3, { email: null, address: { city: "Oslo" } })]);
  assert.equal([await all.index("email").count(), idsOf(await all.index("city").scan().toArray())], [0, [3]]);
});

withCustomers("values has Dates, bigints and bytes in keys and indexes", async (_, db) => {
  const events = await db.values.collection("event", {
    key: ["sensor", "at"],
    indexes: { at: { on: "at" }, tag: { on: ["n", "tag"], unique: true } },
  });
  const times = [-8.64e15, -7e13, -1, 0, Date.UTC(2026, 0, 5), 3e14, 8.64e15].map((ms) => new Date(ms));
  await events.batchPut(times.map((at, i) => ({ sensor: -i, at, n: 2n ** 70n, tag: Uint8Array.of(i) })));
  assert.equal(
    (await events.index("at").scan().toArray()).map(({ at }) => at),
    times,
  );
  assert.is(await events.index("at").count({ start: new Date(0), end: "2027" }), 2);
  assert.equal((await events.get([-3, new Date(0)]))?.tag, Uint8Array.of(3));
  assert.equal((await events.index("tag").get([2n ** 70n, Uint8Array.of(4)]))?.at, times[4]);
  assert.is((await db.values.scan({ prefix: ["event"] }).toArray()).length, 22);
});

withCustomers("a bad record or a taken value fails its own call, which changes nothing", async (all, db) => {
  await all.put(customer(1));
  for (const mode of TXN_MODES) {
    await db.transaction(async (txn) => {
      const invalid = await failure<InvalidRecordError>(
        all.batchPut([customer(2), customer(3, { email: "no" })], { txn }),
        "InvalidRecord",
        "records[1]",
      );
      assert.equal([invalid instanceof InvalidRecordError, invalid.field], [true, "email"]);
      const taken = await failure<UniqueIndexError>(
        all.batchPut([customer(2), customer(3, { email: "1@x" })], { txn }),
        "UniqueIndex",
        '"1@x"',
      );
      assert.equal([taken instanceof UniqueIndexError, taken.index, taken.keys], [true, "email", [[1], [3]]]);
      await all.put(customer(4), { txn });
      await failure(
        all.update(1, (old) => ({ ...old, email: "4@x" }), { txn }),
        "UniqueIndex",
      );
    }, mode);
    assert.equal(await all.scan().toArray(), [customer(1), customer(4)]);
    await all.delete(4);
  }
  const loose = all as unknown as Collection;
  const unfit = {
    id: { id: undefined },
    "address.city": { address: { city: {} } },
    email: { email: "@".repeat(5000) },
    status: { status: "\ud800" },
  };
  for (const [field, more] of Object.entries(unfit))
    assert.is(
      (await failure<InvalidRecordError>(loose.put({ ...customer(2), ...more }), "InvalidRecord")).field,
      field,
    );
  await failure(
    all.update(1, (old) => ({ ...old, id: 2 })),
    "InvalidRecord",
    '"id"',
    "cannot change",
  );
  await failure(all.batchPut([customer(2, { email: "a@x" }), customer(3, { email: "a@x" })]), "UniqueIndex");
  await all.batchPut([customer(2, { email: "1@x" }), customer(1, { email: "2@x" })]);
  const racers = await Promise.allSettled([5, 6, 7].map((id) => all.insert(customer(id, { email: "same@x" }))));
  assert.equal(racers.map((it) => (it.status === "rejected" ? it.reason.name : "ok")).sort(), [
    "UniqueIndexError",
    "UniqueIndexError",
    "ok",
  ]);
});

withCustomers("a schema may be asynchronous", async (_, db) => {
  const schema = { "~standard": { validate: async (given: unknown) => CUSTOMER["~standard"].validate(given) } };
  const all = await db.json.collection("customer", { schema, key: "id" });
  await db.transaction(async (txn) => {
    void all.put(customer(1), { txn });
    assert.equal(await all.get(1, { txn }), customer(1));
  });
  await failure(all.batchPut([customer(2, { email: "no" }), customer(3, { email: "no" })]), "InvalidRecord");
});

withCustomers("a transaction sees its own writes, and a scan the state at its beginning", async (all, db) => {
  await all.batchPut(customers(300));
  for (const mode of TXN_MODES) {
    const txn = await db.begin(mode);
    const status = all.index("status");
    void all.update(0, (old) => ({ ...old, status: "active" }), { txn });
    void all.update(1, (old) => ({ ...old, unit: "own" }), { txn });
    void all.update(297, (old) => ({ ...old, unit: "own" }), { txn });
    void all.delete(2, { txn });
    assert.equal(
      [await status.count({ equal: ["trial"], txn }), await all.count({ txn }), await all.count()],
      [298, 299, 300],
    );
    assert.equal(idsOf([await all.index("email").get("0@x", { txn }), ...(await all.batchGet([1, 2], { txn }))]), [
      0,
      1,
      undefined,
    ]);
    const seen: Customer[] = [];
    for await (const record of status.scan({ equal: ["trial"], txn })) {
      if (seen.push(record) > 1) continue;
      for (const id of [297, 299, 297]) await all.put(customer(id, { status: "gone" }), { txn });
      await all.put(customer(298, { unit: "later" }));
    }
    assert.equal([seen.length, seen[0]?.unit, ...seen.slice(-2)], [298, "own", customer(298), customer(299)]);
    assert.equal(seen.at(-3), customer(297, { unit: "own" }));
    await txn.rollback();
    await all.put(customer(298));
  }
  assert.equal(await all.scan().toArray(), customers(300));
});

withCustomers("every read takes a snapshot, which the commit of a transaction does not check", async (all, db) => {
  await all.batchPut(customers(3));
  let attempts = 0;
  await db.transaction(async (txn) => {
    attempts++;
    using snapshot = await db.snapshot(txn.startTs);
    await all.batchPut([customer(1, { email: "new@x", status: "gone" }), customer(3)]);
    assert.equal(await all.get(1, { snapshot }), customer(1));
    assert.equal(await all.batchGet([1, 3], { snapshot: snapshot.json }), [customer(1), undefined]);
    assert.equal(await all.index("email").get("1@x", { snapshot }), customer(1));
    for (const order of [all, all.index("status")]) {
      assert.equal(await order.scan({ snapshot }).toArray(), customers(3));
      assert.equal((await order.page({ snapshot, reverse: true })).records, customers(3).reverse());
      assert.is(await order.count({ snapshot }), 3);
    }
    await txn.put("report", "done");
    await failure(all.get(1, { snapshot, txn }), "InvalidArgument", "not both");
    await failure(all.count({ snapshot: txn as never }), "InvalidArgument", "snapshot()");
    await failure(all.delete(1, { snapshot } as never), "InvalidArgument", "snapshot");
  });
  assert.is(attempts, 1);
  using snapshot = await db.snapshot();
  const newer = await db.json.collection("customer", { key: "id", indexes: { unit: { on: "unit" } } });
  await failure(newer.index("unit").count({ snapshot }), "CollectionMismatch", "at the time of the snapshot");
  await newer.dropIndex("unit");
});

withCustomers("a read of an index does not pass over all writes of its transaction", (all, db) =>
  db.transaction(async (txn) => {
    await all.batchPut(customers(50), { txn });
    const spy = mock.method(UnionStore.prototype, "range");
    const found = await all
      .index("email")
      .get("7@x", { txn })
      .finally(() => spy.mock.restore());
    assert.equal([found, spy.mock.calls.flatMap(({ result }) => result).length], [customer(7), 1]);
  }),
);

withCustomers("a put reads a unique entry only after its commit has found one", async (all) => {
  await all.put(customer(0));
  const spy = mock.method(SnapshotReader.prototype, "getEntries");
  const direct = mock.method(TxnPairs.prototype, "getEntries");
  await all.put(customer(1));
  await failure(all.put(customer(2, { email: "1@x" })), "UniqueIndex").finally(() => mock.restoreAll());
  const reads = [...direct.mock.calls.map((it) => it.arguments[1]), ...spy.mock.calls.map((it) => it.arguments[0])];
  assert.equal(
    reads.map((keys) => keys.length),
    [1, 1, 3],
  );
});

withCustomers("the records of a waiting write count against the bound on memory", async (all, db) => {
  const large = customer(1, { unit: "x".repeat(10_000) });
  const spy = mock.method(ADMISSION, "enter");
  await all.put(large);
  await db.transaction((txn) => all.put(large, { txn })).finally(() => spy.mock.restore());
  const counted = spy.mock.calls.flatMap(({ arguments: [kind, , bytes = 0] }) => (bytes > 10_000 ? kind : []));
  assert.equal(
    counted.filter((kind) => kind !== "commit"),
    ["transaction", "step"],
  );
});

withCustomers("a TTL covers the entries, and an update keeps it", async (all, db) => {
  await all.batchPut(customers(4), { ttlSeconds: 10 });
  nowMs += 5000;
  await all.update(0, (old) => ({ ...old, status: "active" }));
  await all.update(1, (old) => old, { ttlSeconds: 20 });
  await all.update(2, (old) => old, { ttlSeconds: Infinity });
  await audit(db);
  nowMs += 6000;
  assert.equal([idsOf(await all.index("status").scan().toArray()), await all.index("email").count()], [[1, 2], 2]);
  await all.insert(customer(9, { email: "0@x" }));
  nowMs += 60_000;
  assert.equal(idsOf(await all.index("email").scan().toArray()), [9, 2]);
});

withCustomers("a watch reports records, and no entries", async (all) => {
  await all.put(customer(1));
  await using every = all.watch({ initial: true });
  await using one = all.watch({ key: 2 });
  await all.put(customer(3));
  await all.put(customer(2));
  await all.delete(2);
  const next = async (watch: typeof one): Promise<unknown[]> => {
    const { value: change } = await watch.next();
    return [change?.type, change?.key, change?.value, change?.previous];
  };
  assert.equal(
    [await next(every), await next(every)],
    [1, 3].map((id) => ["put", id, customer(id), undefined]),
  );
  assert.equal(
    [await next(one), await next(one)],
    [
      ["put", 2, customer(2), undefined],
      ["delete", 2, undefined, customer(2)],
    ],
  );
});

withCustomers("a changed definition and a prefix with other keys are refused", async (_, db) => {
  const refused = (call: Promise<unknown>, ...texts: string[]) => failure(call, "CollectionMismatch", ...texts);
  await refused(db.json.collection("customer", { key: "email" }), '["id"]', "another name");
  await refused(db.values.collection("customer", { key: "id" }), "json view");
  await refused(
    db.json.collection("customer", { key: "id", indexes: { more: { on: "a" }, email: { on: "email" } } }),
    'dropIndex("email")',
  );
  await db.json.put(["user", 1], {});
  await db.json.put(["report"], {});
  await db.json.queue("mails").add({});
  for (const name of ["user", "report", "mails"])
    await refused(db.json.collection(name, { key: "id" }), "holds other keys", `["${name}"`);
  await bypass(db, ["later"], { rutileCollection: 3 });
  await refused(db.json.collection("later", { key: "id" }), "Upgrade");
  const gone = await db.json.collection("gone", { key: "id" });
  await db.deleteRange({ prefix: ["gone"] });
  await refused(gone.put({ id: 1 }), "has been deleted");
});

withCustomers("wrong arguments do not compile, and are refused in programs without types", async (all, db) => {
  const [json, status] = [db.json, all.index("status")];
  const calls: (() => Promise<unknown>)[] = [
    // @ts-expect-error: bytes have no fields
    () => db.collection("a", { key: "id" }),
    // @ts-expect-error: no key
    () => json.collection("a", {}),
    // @ts-expect-error: no schema
    () => json.collection("a", { key: "id", schema: {} }),
    // @ts-expect-error: no fields
    () => json.collection("a", { key: "id", indexes: { a: { on: [] } } }),
    () => json.collection("a", { key: "id", indexes: { a: { on: "a", uniqe: true } } }),
    () => json.collection("", { key: "id" }),
    // @ts-expect-error: no such index
    async () => all.index("mail"),
    // @ts-expect-error: no key
    () => all.get(undefined),
    // @ts-expect-error: too many parts
    () => all.delete([1, 2]),
    // @ts-expect-error: null is in no index
    () => all.index("email").get(null),
    // @ts-expect-error: not unique
    () => status.get(["trial", "2026"]),
    // @ts-expect-error: too many values
    () => status.count({ equal: ["trial", "2026", 1] }),
    // @ts-expect-error: no field is left
    () => status.scan({ equal: ["trial", "2026"], start: "a" }).toArray(),
    // @ts-expect-error: an option of keys
    () => status.page({ prefix: ["trial"] }),
    () => status.page({ limit: 0 }),
    // @ts-expect-error: no transaction
    () => all.put(customer(1), { txn: db }),
    () => all.put(customer(1), { ttlSeconds: 0 }),
    // @ts-expect-error: it must be synchronous
    () => all.put(customer(1)).then(() => all.update(1, async (old) => old)),
    () => all.watch({ key: 1, start: 1 }).next(),
  ];
  for (const call of calls) await failure(call(), "InvalidArgument");
  const _onlyCompiled = async (): Promise<[Customer | undefined, string, number]> => {
    // @ts-expect-error: a misspelt key
    await json.collection("a", { schema: CUSTOMER, key: "di" });
    // @ts-expect-error: a misspelt nested field
    await json.collection("a", { schema: CUSTOMER, key: "id", indexes: { a: { on: ["status", "address.town"] } } });
    // @ts-expect-error: an object is no field of an index
    await json.collection<Customer>("a", { key: "id", indexes: { a: { on: "address" } } });
    // @ts-expect-error: the key is a number
    await all.get("7");
    // @ts-expect-error: no such status
    await status.page({ equal: ["tiral"] });
    // @ts-expect-error: `since` is a string
    await status.page({ equal: ["trial"], start: 2026 });
    // @ts-expect-error: a field is missing
    await all.put({ id: 1 });
    await all.migrate("add-unit", (old) => ({ unit: "call", ...old }));
    const typed = await json.collection<Customer>("a", {
      key: "id",
      indexes: { email: { on: "email", unique: true } },
    });
    await typed.index("email").page({ equal: ["a"] });
    const { since } = await all.put({ id: 1, status: "gone" });
    return [await typed.index("email").get("a"), since, (await all.watch().next()).value?.key ?? 0];
  };
  assert.type(_onlyCompiled, "function");
});

withCustomers("the stored format stays the same, and its unfinished work is resumed", async (_, db) => {
  // The collections of 0.8.0 all have the identity 0.
  using _random = { [Symbol.dispose]: () => mock.restoreAll() };
  mock.method(sharedOf(db).transactions.machinery.context.parts.time, "random", () => 0);
  await db.deleteRange({ prefix: ["customer"] });
  const all = await customersOf(db);
  // In the first, a pass does not know its last key. In the second, a build has no mark.
  const FIXTURES = ["", "_last", "_mark"].map((name) => `test/fixtures/collection/format_1${name}.json`);
  const FIXTURE = FIXTURES.at(-1) as string;
  const eventsOf = () =>
    db.values.collection("event", { key: ["sensor", "at"], indexes: { n: { on: "n", unique: true } } });
  const event = { sensor: "a", at: new Date(0), n: 7n };
  const stopping = () => {
    const stop = new AbortController();
    return { signal: stop.signal, onProgress: () => stop.abort() };
  };
  const withUnit = (more = {}) =>
    db.json.collection("customer", { key: "id", indexes: { unit: { on: "unit" } }, ...more });
  await all.batchPut([customer(1, { address: { city: "Oslo" } }), customer(2, { email: null })]);
  await (await eventsOf()).put(event);
  await all.migrate("add-unit", (old) => ({ unit: "call", ...old }));
  await failure(
    all.migrate("plural", (old) => ({ ...old, unit: `${old.unit}s` }), stopping()),
    "Aborted",
  );
  await failure(withUnit(stopping()), "Aborted");
  const pairs = (await db.scan({ start: new Uint8Array(1) }).toArray()).map(({ key, value }) => [
    toHex(key),
    toHex(value),
  ]);
  if (process.env.REWRITE === "1") {
    mkdirSync(dirname(join(ROOT, FIXTURE)), { recursive: true });
    writeFileSync(join(ROOT, FIXTURE), `${JSON.stringify(Object.fromEntries(pairs), null, 2)}\n`, { flag: "wx" });
  }
  const pairsIn = (file: string) => Object.entries<string>(JSON.parse(textOf(file)));
  assert.equal(pairs, pairsIn(FIXTURE));
  for (const stored of FIXTURES.map(pairsIn)) {
    await db.deleteRange({ start: "", end: "" });
    for (const [key, value] of stored) await bypass(db, fromHex(key), fromHex(value));
    for (const name of ["add-unit", "plural"]) await all.migrate(name, () => assert.unreachable() as never);
    assert.equal(
      idsOf(
        await (await withUnit())
          .index("unit")
          .scan({ equal: ["calls"] })
          .toArray(),
      ),
      [1, 2],
    );
    assert.equal(await (await eventsOf()).index("n").get(7n), event);
    await all.dropIndex("unit");
  }
});

test.run();
