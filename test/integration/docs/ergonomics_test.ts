/** What a new user's code meets: startsWith, the types of options and results, and what messages advise. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type * as rutile from "../../../src/open/index.js";
import { type Client, type ErrorCode, type KeyPart, open } from "../../../src/open/index.js";
import type { RutileLevelOptions } from "../../../src/open/level.js";
import type { RutileDriverOptions } from "../../../src/open/unstorage.js";
import type { ClusterOptions } from "../../../src/testing/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { testPrng } from "../../support/seeds.js";
import { failure } from "../../support/txn/cluster.js";

function each(title: string, work: (db: Client) => Promise<void>): void {
  for (const apiVersion of ["V1", "V2"] as const) {
    test(`${apiVersion}: ${title}`, async () => {
      const db = await open(":memory:", { apiVersion, ...PATIENT });
      await work(db).finally(() => db.close());
    });
  }
}

const keysOf = async <K>(scan: rutile.Scan<K, unknown>): Promise<K[]> => (await scan.toArray()).map(({ key }) => key);

each("startsWith finds what a filter finds, for texts and bytes", async (db) => {
  const prng = testPrng(86);
  const word = (most: number): string =>
    Array.from({ length: prng.below(most + 1) }, () => ["a", "b", "\0", "ÿ"][prng.below(4)]).join("");
  const part = (most: number): string | Uint8Array =>
    prng.below(3) > 0 ? word(most) : new Uint8Array(Buffer.from(word(most), "latin1"));
  const batch = db.batch().put(["p"], "").put(["p", 1], "");
  for (let i = 0; i < 400; i++)
    batch.put([["p", "pa", "o"][i % 3] as string, part(3), ...(i % 2 ? [part(1)] : [])], "");
  await batch.write();
  const all = await keysOf(db.scan({ prefix: ["p"] }));
  for (let i = 0; i < 60; i++) {
    const startsWith = part(2);
    const range = { prefix: ["p"], startsWith };
    const spelled = (it: KeyPart | undefined): string =>
      it instanceof Uint8Array ? `bytes ${Buffer.from(it).toString("latin1")}` : `${typeof it} ${it}`;
    const expected = all.filter(([, next]) => spelled(next).startsWith(spelled(startsWith)));
    assert.equal(await keysOf(db.scan(range)), expected);
    assert.equal(await keysOf(db.reverseScan(range)), expected.toReversed());
    assert.equal(await keysOf(db.scan({ ...range, after: expected[0] })), expected.slice(1));
    assert.is(await db.transaction((txn) => txn.count(range)), expected.length);
  }
});

each("every call on a range obeys startsWith, and the others refuse to leave it", async (db) => {
  const range = { prefix: ["n"], startsWith: "Ad" };
  const watch = db.watch(range);
  for (const key of [["n", "Bob"], ["n", "Ada"], "n/Ada", "n/Bob"]) await db.put(key, "");
  assert.equal((await watch.next()).value?.key, ["n", "Ada"]);
  assert.equal(await keysOf(db.text.scan({ prefix: "n/", startsWith: "A" })), ["n/Ada"]);
  assert.equal([await db.count({ startsWith: "n/B" }), await db.count({ prefix: [], startsWith: "n" })], [1, 2]);
  assert.match(
    await rejection(db.get(["n", "Bob"], range as object)),
    "outside the range set by its prefix, startsWith",
  );
  assert.match(await rejection(db.begin({ startsWith: "A" } as object)), "startsWith: this call cannot");
  assert.match(await rejection(db.count({ startsWith: 5 } as object)), "startsWith: given the number 5");
  assert.match(await rejection(db.deleteRange({ ...range, startsWith: undefined })), "startsWith: given undefined");
  assert.match(await rejection(db.deleteRange({ startsWith: "" })), "start is missing");
  await db.deleteRange(range);
  assert.equal(await keysOf<unknown>(db.text.scan()), [["n", "Bob"], "n/Ada", "n/Bob"]);
});

/** The optional members of each of `T` that refuse an explicit undefined. */
type Strict<T> = T extends unknown
  ? {
      [N in keyof T]-?: object extends Pick<T, N> ? (Record<N, undefined> extends Pick<T, N> ? never : N) : never;
    }[keyof T]
  : never;

type Options =
  | rutile.OpenOptions
  | rutile.ConnectOptions
  | rutile.TlsOptions
  | rutile.ScanOptions
  | rutile.IncrementOptions
  | rutile.SummedRange
  | rutile.RawPair
  | rutile.TransactionOptions
  | rutile.TxnPutOptions
  | rutile.LockKeysOptions
  | rutile.CommitOptions
  | Omit<rutile.WatchOptions, "key">
  | rutile.AcquireOptions
  | rutile.BackupOptions
  | rutile.AddOptions
  | rutile.WorkOptions
  | rutile.ListOptions
  | rutile.CountsOptions
  | rutile.ScheduleTimes
  | Pick<RutileLevelOptions<string, string>, "client" | "prefix" | "shared">
  | RutileDriverOptions
  | ClusterOptions;

each("the types say what happens", async (db) => {
  const strict: [Strict<Options>] extends [never] ? "none" : Strict<Options> = "none";
  await db.json.put("k", { strict }, { ttlSeconds: undefined, signal: undefined });
  const [bare] = await db.json.scan<{ strict: string }>({ keyOnly: true, limit: undefined }).toArray();
  // @ts-expect-error: there is no value.
  assert.throws(() => bare?.value.strict);
  const [empty] = await db.text.reverseScan({ prefix: "k" }, { keyOnly: true }).toArray();
  assert.is(empty?.value satisfies "" | undefined, "");
  const bytes: Uint8Array<ArrayBuffer> | undefined = await db.get("k");
  assert.equal(await new Response(bytes).json(), { strict });
  // As programs wrote it while results were any Uint8Array.
  const pairs: rutile.KvPair[] = await db.scan<Uint8Array, Uint8Array>({ keyOnly: true }).toArray();
  assert.equal([pairs.length, await db.get<Uint8Array>("k")], [1, bytes]);
});

each("JSON.stringify takes a write conflict", async (db) => {
  const txn = await db.begin();
  await db.put(["k", 7n], "first");
  await txn.put(["k", 7n], "second");
  const error = await failure(txn.commit());
  const { code, conflictTs, message, userKey } = JSON.parse(JSON.stringify(error));
  assert.equal([code, message, userKey], ["KV:Storage:WriteConflict" satisfies ErrorCode, error.message, ["k", "7"]]);
  assert.match(conflictTs, /^\d+$/);
});

each("messages name the view, the key and the options that would work", async (db) => {
  await db.values.put("values", new Map());
  await db.batch().put("json", "{}").put("text", "plain").put("bytes", Uint8Array.of(0xff)).write();
  const [wrong, object] = [{ nonsense: 1 } as object, { a: 1 } as unknown as string];
  const own = (names: string): RegExp => new RegExp(`there are timeoutMs, signal${names}\\.$`);
  const [long, named] = [["long", "x".repeat(9000)], /KeyTooLarge: key \["long","x+….*max key size/];
  const cases: [() => Promise<unknown>, string | RegExp][] = [
    [() => db.json.get("values"), "Read it with the values view"],
    [() => db.text.scan({ prefix: "values" }).toArray(), "Read it with the values view"],
    [() => db.values.get("json"), "Read it with the json view"],
    [() => db.transaction((txn) => txn.json.get("text")), "Read it with the text view"],
    [() => db.json.get("bytes"), "Read it as bytes"],
    [() => db.put("k", object), /given an object, .*; db\.json stores/],
    [() => db.text.transaction((txn) => txn.put("k", object)), "db.json stores"],
    [() => db.queue("q").add(object), "db.json stores"],
    [() => db.scan(["n"] as object).toArray(), "given an array, expected an object such as { prefix }"],
    [() => db.reverseScan("n" as never).toArray(), "such as { prefix }"],
    [() => db.put(`long${"x".repeat(70_000)}`, ""), /bytes, more than 65536: "longx+"…/],
    [() => db.put(long, "v"), named],
    [() => db.batch().put("short", "v").put(long, "v").write(), named],
    [() => db.transaction((txn) => txn.lockKeys(["short", long])), named],
    [() => db.transaction((txn) => txn.put(long, "v"), { pessimistic: true }), named],
    [() => db.put("large", new Uint8Array(7 << 20)), 'TxnTooLarge: key "large": a pair has'],
    [() => db.transaction(async () => {}, wrong), own(", isolation, .*, assertions, retry")],
    [() => db.get("k", wrong), own("")],
    [() => db.put("k", "v", wrong), own(", ttlSeconds")],
    [() => db.increment("k", 1, wrong), own(", ttlSeconds, initialTtlSeconds, min, max")],
    [() => db.count({}, wrong), own(", prefix, startsWith, start, end, limit")],
    [() => db.scan(wrong).toArray(), own(", prefix, .*, pageSize")],
    [() => db.transaction((txn) => txn.put("k", "v", wrong)), own(", ttlSeconds, lockWaitMs")],
    [async () => db.watch(wrong).next(), /there are key, .*bufferBytes, timeoutMs, signal\.$/],
    [() => db.backup("never-made", wrong), own(", keyFile")],
    [() => open(":memory:", { readonly: true } as object), "did you mean readOnly?"],
    [() => open(":memory:", wrong), /there are config, shared, (?!.*pdEndpoints)/],
  ];
  for (const [call, expected] of cases) assert.match(await rejection(call()), expected, `${call}`);
});

test.run();
