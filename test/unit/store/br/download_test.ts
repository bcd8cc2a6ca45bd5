/** What a download makes of the keys and records of a file, and what it refuses. */
import { createCipheriv } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, fromHex, toHex, utf8, utf8Decode } from "../../../../src/base/index.js";
import {
  API_VERSION,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  keyToRawVersioned,
  keyTs,
  newWrite,
  parseWrite,
  userKeyFrom,
  WRITE_TYPE,
  type Write,
} from "../../../../src/format/codec/index.js";
import type { Download } from "../../../../src/store/br/index.js";
import { type Entry, NO_RULE, randomBytes, readTable, tableOf, textOf } from "../../../support/backup/tables.js";
import { testPrng } from "../../../support/seeds.js";

function version(key: string | Uint8Array, commitTs: bigint, fields: Partial<Write> = {}): Entry {
  const write = newWrite({
    type: WRITE_TYPE.put,
    startTs: commitTs - 1n,
    shortValue: utf8("v"),
    ...fields,
  });
  return [keyAppendTs(keyFromRaw(typeof key === "string" ? utf8(key) : key), commitTs), encodeWrite(write)];
}

/** Returns "key start_ts-commit_ts" for each record that a download of the write CF yields. */
async function versionsOf(entries: Entry[], rule: Partial<Download["rule"]>, fields: Partial<Download> = {}) {
  const read = await readTable(await tableOf(entries), {
    cf: "write",
    rule: { ...NO_RULE, ...rule },
    ...fields,
  });
  return read.entries.map(
    ([key, value]) => `${utf8Decode(keyToRawVersioned(key))} ${parseWrite(value).startTs}-${keyTs(key)}`,
  );
}

const refusalOf = (read: Promise<unknown>): Promise<string> =>
  read.then(
    () => "accepted",
    (error: Error) => error.message,
  );

const ROWS = [version("t1_a", 10n), version("t1_b", 20n), version("t1_long key of three groups", 30n)];
const USER_RULE = { isOnUserKeys: true, oldPrefix: utf8("t1_"), newPrefix: utf8("keyspace/t22_") };
const range = (start: string, end: string) => ({ range: { start: utf8(start), end: utf8(end) } });

test("a rule on encoded keys, as BR 5 sends it for table 55 that becomes table 92", async () => {
  const row = (table: string) => fromHex(`7480000000000000${table}5f728000000000000001`);
  const rule = {
    ...NO_RULE,
    oldPrefix: fromHex("7480000000000000ff375f72"),
    newPrefix: fromHex("7480000000000000ff5c5f72"),
  };
  const start = fromHex("7480000000000000ff5c5f720000000000fa");
  const end = fromHex("7480000000000000ff5c5f72ffffffffffffffffff0000000000fb");
  const file = await tableOf(["36", "37", "38"].map((table) => version(row(table), 10n)));
  const { entries, found } = await readTable(file, { cf: "write", rule, range: { start, end } });
  assert.is(textOf(entries), textOf([version(row("5c"), 10n)]));
  assert.is(toHex(found.firstKey), toHex(version(row("5c"), 10n)[0]));
  assert.not.ok(found.hasOtherKeys || found.hasProgramKeys);
});

test("a program's key is not taken for TiDB's because of its first letter", async () => {
  for (const key of ["mail/1", "todo/1"]) {
    assert.ok((await readTable(await tableOf([version(key, 10n)]), { cf: "write" })).found.hasProgramKeys);
  }
});

test("a rule on user keys may change their length, and its range is in new user keys", async () => {
  const [a, b, long] = ["keyspace/t22_a 9-10", "keyspace/t22_b 19-20", "keyspace/t22_long key of three groups 29-30"];
  assert.equal(await versionsOf(ROWS, USER_RULE), [a, b, long]);
  assert.equal(await versionsOf(ROWS, USER_RULE, range("keyspace/t22_b", "keyspace/t22_c")), [b]);
  const more = [...ROWS, version("t2_a", 5n)];
  assert.equal(await versionsOf(more, USER_RULE, range("keyspace/t22_b", "keyspace/t22`")), [b, long]);
});

test("a new timestamp replaces both of a record, and limits drop versions by their old one", async () => {
  assert.equal(await versionsOf(ROWS.slice(0, 2), { newTs: 99n }), ["t1_a 99-99", "t1_b 99-99"]);
  const limits = { ignoreBeforeTs: 20n, ignoreAfterTs: 20n };
  assert.equal(await versionsOf(ROWS, { newTs: 99n, ...limits }), ["t1_b 99-99"]);
  const twice = [version("a", 20n), version("a", 10n)];
  assert.match(await refusalOf(versionsOf(twice, { newTs: 99n })), /some_default.sst: .*do not ascend/);
});

test("a key or a bound without its prefix is refused", async () => {
  const rule = { ...USER_RULE, oldPrefix: utf8("t1_a") };
  assert.match(await refusalOf(versionsOf(ROWS, rule)), /some_default.sst: Key in SST has wrong prefix/);
  assert.match(await refusalOf(versionsOf(ROWS, USER_RULE, range("other", ""))), /start range has wrong/);
  assert.match(await refusalOf(versionsOf(ROWS, USER_RULE, range("", "other"))), /end range has wrong/);
});

test("a fence does not hide a restored record, whose newer version is not in the backup", async () => {
  const fenced = version("a", 10n, { hasOverlappedRollback: true, gcFence: 50n });
  const { entries } = await readTable(await tableOf([fenced]), { cf: "write" });
  assert.is(parseWrite((entries[0] as Entry)[1]).gcFence, 0n);
});

test("entries that the store could not read again are refused, in each key mode", async () => {
  const { V1, V1TTL, V2 } = API_VERSION;
  const [rawV2] = version("r\0\0\0a", 7n);
  const cases = [
    [V1, "write", [utf8("not encoded"), ROWS[0]?.[1]]],
    [V1, "write", [ROWS[0]?.[0], utf8("no record")]],
    [V1TTL, "default", [utf8("a"), utf8("short")]],
    [V2, "default", [utf8("r\0\0\0not encoded"), Uint8Array.of(0)]],
    [V2, "default", [rawV2, Uint8Array.of(0x80)]],
  ] as const;
  for (const [mode, cf, entry] of cases) {
    const read = readTable(await tableOf([entry as unknown as Entry]), { cf }, mode);
    assert.match(await refusalOf(read), /some_default.sst: key [0-9A-F]+: .*storage.api-version/);
  }
  const { found } = await readTable(await tableOf([[rawV2, Uint8Array.of(0)]]), {}, V2);
  assert.equal([found.newestRawTs, found.hasOtherKeys], [7n, true]);
  const foreign = await tableOf(ROWS, "zstd", utf8("w"));
  assert.match(await refusalOf(readTable(foreign)), /not a TiKV data key/);
});

test("any part of an encrypted file is read, also where the counter carries", async () => {
  const prng = testPrng(1);
  const entries = Array.from({ length: 200 }, (_, i): Entry => [utf8(`k${100 + i}`), randomBytes(prng, 999)]);
  const plain = await tableOf(entries, "lz4");
  for (const bits of [128, 192, 256] as const) {
    const cipher = { bits, key: randomBytes(prng, bits / 8, 256) };
    const cipherIv = new Uint8Array(16).fill(0xff).fill(7, 0, bits / 64);
    const file = createCipheriv(`aes-${bits}-ctr`, cipher.key, cipherIv).update(plain);
    const read = await readTable(file, { cipher, cipherIv, ...range("k250", "") });
    assert.ok(textOf(read.entries) === textOf(entries.slice(150)));
    assert.match(await refusalOf(readTable(file)), /some_default.sst.*encrypted/);
    const retried = /key is wrong.*Engine Engine.*Corruption: Bad table magic number/;
    assert.match(await refusalOf(readTable(plain, { cipher, cipherIv })), retried);
  }
});

test("a key is at or above a region's bound exactly if it is at or above the bound's user key", () => {
  const prng = testPrng(1);
  const bytes = (length: number) => Uint8Array.from({ length }, () => prng.pick([0, 0, 1, 0xf7, 0xf9, 0xfe, 0xff]));
  for (let round = 0; round < 20_000; round++) {
    const key = bytes(prng.below(20));
    const encoded = keyFromRaw(key);
    const bound = Buffer.concat([encoded.subarray(0, prng.below(encoded.length + 2)), bytes(prng.below(4))]);
    const from = userKeyFrom(bound);
    assert.ok(Buffer.compare(keyFromRaw(from), bound) >= 0, toHex(bound));
    assert.is(Buffer.compare(key, from) >= 0, Buffer.compare(encoded, bound) >= 0, toHex(bound));
  }
  assert.equal(userKeyFrom(EMPTY_BYTES), EMPTY_BYTES);
});

test.run();
