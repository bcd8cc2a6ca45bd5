/**
 * Every call with every option, on every kind of client and view: an option that would change what
 * a call reads, writes or deletes is obeyed or refused, and any other one changes nothing.
 *
 * @full
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, connect } from "../../../src/client/index.js";
import { CALL_KINDS } from "../../../src/client/options/kinds.js";
import { open as openKeys } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { setUp } from "../../support/set_up.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

let started: Awaited<ReturnType<typeof startTxnCluster>>;
let client: Client;
let opened: Client;
/** Has snapshot isolation, because work() changes a key that it reads. */
let unchecked: Client;

setUp(test, async () => {
  const config = { "storage.api-version": 2, "storage.enable-ttl": true };
  started = await startTxnCluster({ config });
  const { pdEndpoints } = started.cluster;
  client = await connect(pdEndpoints, PATIENT);
  opened = await openKeys(pdEndpoints, PATIENT);
  unchecked = await connect(pdEndpoints, { ...PATIENT, isolation: "snapshot" });
});
test.after(async () => {
  await Promise.all([client.close(), opened.close(), unchecked.close()]);
  await started.stop();
});

/**
 * The columns of the table. Each case has the keys `${p}a`, `${p}b` and `${p}c` to itself. Calls on
 * keys name b, or b and c, so each of the four bounds leaves one of them out.
 */
const optionsAt = (p: string) => ({
  timeoutMs: 0,
  signal: AbortSignal.abort(),
  ttlSeconds: 600,
  prefix: `${p}c`,
  start: `${p}c`,
  end: `${p}b`,
  startsWith: "c",
  limit: 1,
  keyOnly: true,
  pageSize: 1,
  pessimistic: true,
  isolation: "readCommitted",
  returnValues: true,
  lockWaitMs: 30_000,
  asyncCommit: false,
  onePc: false,
  assertions: "strict",
  retry: 1,
  reverse: true,
  after: `${p}c`,
});

/** An object as a program without types sees it. */
type Untyped = { readonly [call: string]: (...args: unknown[]) => Promise<Untyped> };
const call = (to: unknown, name: string, ...args: unknown[]): Promise<Untyped> =>
  ((to as Untyped)[name] as Untyped[string]).apply(to, args);

/**
 * One letter for each option, then the arguments before the options. o: it is obeyed, and changes
 * the outcome. r: it is refused, and nothing changes. A dot: the outcome is the same as without it.
 */
type Row = readonly [verdicts: string, args: (p: string) => readonly unknown[]];
type Rows = Readonly<Record<string, Row>>;

const none = (): unknown[] => [];
const key = (p: string): unknown[] => [`${p}b`];
const keys = (p: string): unknown[] => [[`${p}b`, `${p}c`]];
const pair = (p: string): unknown[] => [`${p}b`, 7];
const pairs = (p: string): unknown[] => [["b", "c"].map((name) => ({ key: p + name, value: "7" }))];
const swap = (p: string): unknown[] => [`${p}b2`, undefined, "7"];
const body = (p: string): unknown[] => [(txn: unknown) => work(txn, p)];
/** Stands for the range of the case; the options are given in the same object. */
const range = (): unknown[] => [];

// biome-ignore format: a table
const TABLE = {
  //                time ttl range limit keyOnly page pess. isol. values others reverse after
  raw: {
    get:            ["oo  .  rrrr  .     r       .    .     .     .      .....  .       r", key],
    getAndDelete:   ["oo  .  rrrr  .     r       .    .     .     .      .....  .       r", key],
    batchGet:       ["oo  .  rrrr  r     r       .    .     .     .      .....  .       r", keys],
    ttl:            ["oo  .  rrrr  .     .       .    .     .     .      .....  .       r", key],
    expire:         ["oo  r  rrrr  .     .       .    .     .     .      .....  .       r", (p) => [`${p}b`, 600]],
    compareAndDelete: ["oo . rrrr  .     r       .    .     .     .      .....  .       r", (p) => [`${p}b`, "1"]],
    put:            ["oo  o  rrrr  .     .       .    .     .     .      .....  .       r", (p) => [`${p}b`, "7"]],
    batchPut:       ["oo  o  rrrr  r     .       .    .     .     .      .....  .       r", pairs],
    increment:      ["oo  o  rrrr  .     .       .    .     .     .      .....  .       r", pair],
    compareAndSwap: ["oo  o  rrrr  .     r       .    .     .     .      .....  .       r", swap],
    delete:         ["oo  .  rrrr  .     .       .    .     .     .      .....  .       r", key],
    batchDelete:    ["oo  .  rrrr  r     .       .    .     .     .      .....  .       r", keys],
    deleteRange:    ["oo  .  oooo  o     .       .    .     .     .      .....  .       r", range],
    count:          ["oo  .  oooo  o     .       .    .     .     .      .....  .       r", range],
    checksum:       ["oo  .  oooo  o     r       .    .     .     .      .....  .       r", range],
    scan:           ["oo  .  oooo  o     o       .    .     .     .      .....  o       o", range],
    reverseScan:    ["oo  .  oooo  o     o       .    .     .     .      .....  .       o", range],
    batch:          ["..  o  rrrr  r     .       .    .     .     .      .....  .       r", none],
  },
  batch: {
    put:            ["..  o  rrrr  .     .       .    .     .     .      .....  .       r", (p) => [`${p}b`, "8"]],
    delete:         ["..  .  rrrr  .     .       .    .     .     .      .....  .       r", key],
    write:          ["oo  o  rrrr  r     .       .    .     .     .      .....  .       r", none],
  },
  begins: {
    begin:          ["oo  r  rrrr  r     r       .    o     o     .      .....  .       r", none],
    transaction:    ["oo  r  rrrr  r     r       .    o     o     .      .....  .       r", body],
    snapshot:       ["oo  .  rrrr  r     r       .    r     r     .      .....  .       r", () => [undefined]],
    timestamp:      ["oo  .  ....  .     .       .    .     .     .      .....  .       .", none],
  },
  reads: {
    count:          ["oo  .  oooo  o     .       .    r     r     .      .....  .       r", range],
    ttl:            ["oo  .  rrrr  .     .       .    r     r     .      .....  .       r", key],
    get:            ["oo  .  rrrr  .     r       .    r     r     .      .....  .       r", key],
    batchGet:       ["oo  .  rrrr  r     r       .    r     r     .      .....  .       r", keys],
    scan:           ["oo  .  oooo  o     o       .    r     r     .      .....  o       o", range],
    reverseScan:    ["oo  .  oooo  o     o       .    r     r     .      .....  .       o", range],
  },
  writes: {
    getForUpdate:   ["oo  .  rrrr  .     r       .    r     r     .      .....  .       r", key],
    lockKeys:       ["oo  .  rrrr  r     .       .    r     r     o      .....  .       r", keys],
    put:            ["oo  o  rrrr  .     .       .    r     r     .      .....  .       r", (p) => [`${p}b`, "7"]],
    insert:         ["oo  o  rrrr  .     .       .    r     r     .      .....  .       r", (p) => [`${p}b2`, "7"]],
    delete:         ["oo  .  rrrr  .     .       .    r     r     .      .....  .       r", key],
    expire:         ["oo  r  rrrr  .     .       .    r     r     .      .....  .       r", (p) => [`${p}b`, 600]],
    batchPut:       ["oo  o  rrrr  r     .       .    r     r     .      .....  .       r", pairs],
    increment:      ["oo  o  rrrr  .     .       .    r     r     .      .....  .       r", pair],
    add:            ["oo  o  rrrr  .     .       .    r     r     .      .....  .       r", pair],
    batchDelete:    ["oo  .  rrrr  r     .       .    r     r     .      .....  .       r", keys],
    deleteRange:    ["oo  .  oooo  o     .       .    r     r     .      .....  .       r", range],
    commit:         ["oo  r  rrrr  r     .       .    r     r     .      .....  .       r", none],
  },
} satisfies Record<string, Rows>;

/** Methods that take no options or are protected, and those whose own tests check their options. */
const WITHOUT_OPTIONS = [
  "constructor",
  "backupStatus",
  "close",
  "rollback",
  "readView",
  "readPairs",
  "watch",
  "lock",
  "queue",
  "collection",
  "backup",
  "ref",
  "unref",
];

function methodsOf(object: object): string[] {
  const prototype: object = Object.getPrototypeOf(object);
  if (prototype === Object.prototype) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([name, { value }]) => typeof value === "function" && !WITHOUT_OPTIONS.includes(name))
    .map(([name]) => name);
  return [...own, ...methodsOf(prototype)].sort();
}

async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

/** Shows how a transaction reads and locks, and writes a key. */
async function work(txn: unknown, p: string): Promise<unknown> {
  await client.transaction((other) => other.put(`~${p}`, "1"));
  const isSeen = (await call(txn, "get", `~${p}`)) !== undefined;
  await call(txn, "put", `${p}b`, "7");
  return [isSeen, (txn as { isPessimistic: boolean }).isPessimistic];
}

/** Returns the result of a call in a form that does not depend on the case's keys or on time. */
async function resultOf(name: string, result: Untyped, p: string): Promise<unknown> {
  if (/scan/i.test(name)) {
    const found = await listOf(result as unknown as AsyncIterable<{ key: string; value: unknown }>);
    return found.map(({ key: name, value }) => [Buffer.from(name).toString().at(-1), value]);
  }
  if (name === "batch") return call(call(result, "put", `${p}b`, "7"), "write");
  if (name === "begin") return work(result, p).finally(() => call(result, "commit"));
  if (name === "snapshot") return call(result, "get", `${p}b`).finally(() => call(result, "close"));
  if (name === "checksum") return String(result.totalKvs);
  return typeof result === "bigint" ? "a timestamp" : result;
}

/** What the calls of some rows are made on. */
interface Surface {
  readonly rows: Rows;
  readonly isRaw: boolean;
  readonly open: (p: string) => unknown;
  readonly end?: (to: unknown) => Promise<unknown>;
  /** Options in place of those of optionsAt(). */
  readonly options?: object;
}

async function fill(p: string, isRaw: boolean): Promise<void> {
  const filled = ["a", "b", "c"].map((name) => ({ key: p + name, value: "1" }));
  if (isRaw) return client.batchPut(filled);
  return client.transaction(async (txn) => {
    for (const { key: name, value } of filled) await txn.put(name, value);
  });
}

async function stateOf(prefix: string, isRaw: boolean): Promise<string> {
  const { text } = client;
  const found = isRaw
    ? await listOf(text.scan({ prefix }))
    : await text.transaction((txn) => listOf(txn.scan({ prefix })));
  const shown = found.map(async ({ key: name, value }) => {
    const ttl = isRaw ? text.ttl(name) : text.transaction((txn) => txn.ttl(name));
    const expires = (await ttl) !== Infinity;
    return `${name.slice(prefix.length)}=${value}${expires ? " expires" : ""}`;
  });
  return (await Promise.all(shown)).join();
}

let cases = 0;

/** Makes a call with one option, or with none; returns its result or error, and the pairs after it. */
async function outcomeOf(surface: Surface, name: string, option: string | undefined) {
  const p = `${cases++}/`;
  const [, args] = surface.rows[name] as Row;
  const all: Record<string, unknown> = { ...optionsAt(p), ...surface.options };
  const options = {
    ...(args === range && { prefix: p }),
    ...(option && { [option]: all[option] }),
  };
  await fill(p, surface.isRaw);
  const to = await surface.open(p);
  let result: string;
  try {
    result = `${JSON.stringify(await resultOf(name, await call(to, name, ...args(p), options), p))}`;
    await surface.end?.(to);
  } catch (error) {
    result = await rejection(Promise.reject(error));
    if ("rollback" in (to as object)) await call(to, "rollback");
  }
  return { result, state: await stateOf(p, surface.isRaw) };
}

const ENDED: Readonly<Record<string, RegExp>> = {
  timeoutMs: /^RUTILE:Client:Timeout/,
  signal: /^RUTILE:Client:Aborted/,
};

async function checkRow(surface: Surface, name: string, title: string): Promise<void> {
  const columns = Object.keys(optionsAt(""));
  const verdicts = (surface.rows[name] as Row)[0].replaceAll(" ", "");
  assert.is(verdicts.length, columns.length, `${title} has a verdict for each option`);
  const plain = await outcomeOf(surface, name, undefined);
  assert.not.match(plain.result, /^(RUTILE|KV|undefined):/, `${title}: ${plain.result}`);
  const checks = columns.map(async (option, i) => {
    const outcome = await outcomeOf(surface, name, option);
    const at = `${title} with ${option}: ${outcome.result}`;
    if (verdicts[i] === ".") return assert.equal(outcome, plain, at);
    const error = verdicts[i] === "r" ? RegExp(`^RUTILE:Client:InvalidArgument.*${option}`) : ENDED[option];
    if (error === undefined) {
      assert.not.match(outcome.result, /^(RUTILE|KV|undefined):/, at);
      return assert.not.equal(outcome, plain, at);
    }
    assert.match(outcome.result, error, at);
    return assert.is(outcome.state, "a=1,b=1,c=1", at);
  });
  await Promise.all(checks);
}

const VIEWS = ["bytes", "text", "json"] as const;
const viewOf = (of: object, view: (typeof VIEWS)[number]): object =>
  view === "bytes" ? of : (of as Record<typeof view, object>)[view];

function transactionOf(begin: () => Promise<unknown>, pessimistic: boolean): Surface {
  return {
    rows: { ...TABLE.reads, ...TABLE.writes },
    isRaw: false,
    open: begin,
    end: async (txn) => (txn as { state: string }).state === "active" && call(txn, "commit"),
    options: { pessimistic: !pessimistic },
  };
}

const SURFACES: Record<string, Surface> = {
  "the client of open()": { rows: TABLE.raw, isRaw: false, open: () => opened },
  "a pessimistic transaction": transactionOf(() => client.begin({ pessimistic: true }), true),
  "a batch": {
    rows: TABLE.batch,
    isRaw: true,
    open: (p) => client.batch().put(`${p}b`, "7").delete(`${p}c`),
    end: (batch) => call(batch, "write"),
  },
};
for (const view of VIEWS) {
  const open = (): object => viewOf(client, view);
  SURFACES[`raw pairs as ${view}`] = { rows: TABLE.raw, isRaw: true, open };
  SURFACES[`transactions as ${view}`] = { rows: TABLE.begins, isRaw: false, open: () => viewOf(unchecked, view) };
  SURFACES[`a transaction as ${view}`] = transactionOf(async () => viewOf(await client.begin(), view), false);
  SURFACES[`a snapshot as ${view}`] = {
    rows: TABLE.reads,
    isRaw: false,
    open: async () => viewOf(await client.snapshot(), view),
  };
}

test("the table has every call and every option", async () => {
  assert.equal(Object.keys(optionsAt("")).sort(), Object.keys(CALL_KINDS).sort());
  const { batch, begins, raw, reads, writes } = TABLE;
  const txn = await client.begin();
  const faces: [object, Rows][] = [
    [client, { ...raw, ...begins }],
    [client.batch(), batch],
    [await client.snapshot(), reads],
    [txn, { ...reads, ...writes }],
  ];
  for (const [face, rows] of faces) assert.equal(methodsOf(face), Object.keys(rows).sort());
  await txn.rollback();
});

for (const [title, surface] of Object.entries(SURFACES)) {
  test(`each option of each call: ${title}`, async () => {
    for (const name of Object.keys(surface.rows)) await checkRow(surface, name, name);
  });
}

test("calls share an object whose range covers their keys", async () => {
  const shared = { prefix: "shared/", limit: 2, pageSize: 5, timeoutMs: 60_000, keyOnly: false };
  await client.batchPut([{ key: "shared/1", value: "1" }], { ...shared, ttlSeconds: 600 });
  assert.equal(await client.text.batchGet(["shared/1", "shared/2"], shared), ["1", undefined]);
  const ofTxn = {
    pessimistic: true,
    isolation: "readCommitted",
    ttlSeconds: Infinity,
    timeoutMs: 60_000,
  } as const;
  await client.transaction((txn) => txn.put("shared/1", "2", ofTxn), ofTxn);
});

test("raw reads of many keys refuse to pass for a snapshot", async () => {
  const options = { isolation: "snapshot", timeoutMs: 60_000 };
  const reads = [
    client.batchGet(["k"], options),
    client.count(options),
    client.checksum(options),
    client.scan(options).next(),
  ];
  for (const text of await Promise.all(reads.map(rejection))) assert.match(text, /raw pairs have no snapshots/);
});

test("the TTL of a pair takes precedence over that of its call, and that over the batch's", async () => {
  const own = [undefined, Infinity, 50_000].map((ttlSeconds, i) => ({
    key: `ttl/${i}`,
    value: "",
    ...(ttlSeconds !== undefined && { ttlSeconds }),
  }));
  await client.batchPut(own, { ttlSeconds: 20_000 });
  const batch = client.batch({ ttlSeconds: 10_000 });
  await batch.put("ttl/3", "").put("ttl/4", "", { ttlSeconds: Infinity }).write({ ttlSeconds: 30_000 });
  await batch.put("ttl/5", "").write();
  const ttls = await Promise.all([0, 1, 2, 3, 4, 5].map((i) => client.ttl(`ttl/${i}`)));
  assert.equal(
    ttls.map((ttl) => Math.round(Number(ttl) / 10_000)),
    [2, Infinity, 5, 3, Infinity, 1],
  );
});

test.run();
