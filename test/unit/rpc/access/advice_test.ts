/** The keys and the rules that a refusal names. */
import { parse } from "smol-toml";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TIKV_FIELDS } from "../../../../src/base/config/index.js";
import { concatBytes, EMPTY_BYTES, type KeyRange, Prng, prefixNext, utf8 } from "../../../../src/base/index.js";
import { keyModeOf } from "../../../../src/client/key_mode.js";
import { errorOf } from "../../../../src/client/txn/key_error.js";
import {
  arrayPrefixRange,
  encodeArrayKey,
  type KeyPart,
  keysOfLock,
  keyspacePrefix,
  prefixedRange,
} from "../../../../src/format/codec/index.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";
import { AccessRules } from "../../../../src/rpc/access/index.js";
import { between, needOf } from "../../../../src/rpc/access/needs.js";
import { single } from "../../../../src/rpc/access/rules.js";
import { seedOf } from "../../../support/seeds.js";

const APP = { name: "app", tokenHash: undefined };
const OWN = '{ name = "app", prefix = "own/", allow = "write" }';

function rulesOf(tables: string, isV2: boolean): AccessRules {
  const rules = TIKV_FIELDS["security.access-rules"].parse(parse(`rules = [${tables}]`).rules as never);
  assert.ok(rules.ok, tables);
  return new AccessRules(rules.value, [], isV2);
}

/** Returns the refusal, and asserts that its rules allow the request once they are pasted into a file. */
function refusalOf(keys: readonly KeyRange[], isV2 = false): string {
  const need = { right: "write", keys } as const;
  const text = rulesOf(OWN, isV2).refusal(APP, need) ?? "";
  const [, suggested] = text.split("add to security.access-rules: ");
  assert.is(rulesOf(`${OWN}, ${suggested}`, isV2).refusal(APP, need), undefined, text);
  return text;
}

const array = (...parts: KeyPart[]): KeyRange => single(encodeArrayKey(parts));
const arrays = (from: KeyPart[], to: KeyPart[]): KeyRange => between(encodeArrayKey(from), encodeArrayKey(to));
const text = (key: string): KeyRange => single(utf8(key));
const inKeyspace = (id: number, { end, start }: KeyRange): KeyRange =>
  prefixedRange(keyspacePrefix("txn", id), start, end);

test("keys are named as their user wrote them, and the rule has their first level", () => {
  for (const [range, named, prefix] of [
    [array("user", 7), 'the key ["user",7]', `'["user"]'`],
    [array(7, "a"), 'the key [7,"a"]', '"[7]"'],
    [array(-300n, "a"), 'the key [-300n,"a"]', '"[-300n]"'],
    [array("it's"), `the key ["it's"]`, `"[\\"it's\\"]"`],
    [arrayPrefixRange(["user", 7]), 'the keys that begin with ["user",7]', `'["user"]'`],
    [keysOfLock(utf8("jobs/daily")), 'the lock "jobs/daily"', '"jobs/"'],
    [keysOfLock(encodeArrayKey(["user", 1])), 'the lock ["user",1]', `'["user"]'`],
    [text("user:7:name"), 'the key "user:7:name"', '"user:"'],
    [text("greeting"), 'the key "greeting"', '"greeting"'],
    [text("0x12"), 'the key "0x12"', '"0x30783132"'],
    [text("[1]"), 'the key "[1]"', '"0x5b315d"'],
    [single(Uint8Array.of(0xfe, 0)), "the key 0xfe00", '"0xfe00"'],
    [between(utf8("log/1"), utf8("log/5")), 'the keys from "log/1" to "log/5"', '"log/"'],
    [between(utf8("log"), utf8("loh")), 'the keys that begin with "log"', '"log"'],
    [arrays(["a", 1], ["a", 5]), 'the keys from ["a",1] to ["a",5]', `'["a"]'`],
    [between(), "all keys", '""'],
  ] as const) {
    const advice = `; to allow the request, add to security.access-rules: { name = "app", prefix = ${prefix}`;
    assert.is(refusalOf([range]).split(" for ")[1], `${named}${advice}, allow = "write" }`);
    assert.is(
      refusalOf([inKeyspace(70_000, range)], true).split(" for ")[1],
      `${named} in keyspace 70000${advice}, keyspace-id = 70000, allow = "write" }`,
    );
  }
});

const WIDE = "narrow the range; or, to allow more than the range";

/** Asserts the words before the rules, without keyspaces and in one. `all`: what a rule covers entirely. */
function assertPurpose(keys: readonly KeyRange[], purpose: string, all?: string): void {
  for (const [refusal, where] of [
    [refusalOf(keys), ""],
    [
      refusalOf(
        keys.map((range) => inKeyspace(7, range)),
        true,
      ),
      " in keyspace 7",
    ],
  ] as const) {
    const scope = all === undefined ? "" : ` with a rule that covers all ${all}${where}`;
    assert.is(/; (.*), add to /.exec(refusal)?.[1], purpose + scope, refusal);
  }
}

test("a range across prefixes is told that its rule allows more", () => {
  for (const range of [
    arrays([Uint8Array.of(1)], [Uint8Array.of(9)]),
    arrays([1n], [9n]),
    arrays([1], [9]),
    arrays(["user"], ["usual"]),
    between(utf8("apple"), utf8("azure")),
    between(utf8("log"), utf8("log5")),
    between(utf8("log1/a"), utf8("log2/a")),
  ]) {
    assertPurpose([range], WIDE);
    assertPurpose([text("first"), range], WIDE);
  }
});

test("a refusal says when its rule covers all keys or all locks", () => {
  for (const [range, named] of [
    [between(utf8("a")), 'the keys from "a" on;'],
    [between(EMPTY_BYTES, utf8("a")), 'the keys before "a";'],
    [between(utf8("a"), utf8("z")), 'the keys from "a" to "z";'],
  ] as const) {
    assert.match(refusalOf([range]), named);
    assertPurpose([range], WIDE, "keys");
  }
  assertPurpose([text("")], "to allow the request", "keys");
  assertPurpose([arrays(["a"], ["z"])], WIDE, "locks");
  assertPurpose([array("rutile", "x")], "to allow the request", "locks");
  assertPurpose([text("first"), array("rutile", "x")], "to allow the request", "locks");
  // Outside a keyspace, these bytes are not the keys of locks.
  assert.not.match(refusalOf([array("rutile", "x"), arrays(["a"], ["z"])], true), "all locks");
});

test("a request gets one rule for each prefix that it lacks, up to four", () => {
  const keys = [text("own/a"), array("a", 1), array("a", 2), text("b/1"), text("c"), text("d")];
  assert.match(refusalOf(keys), /for the key \["a",1\];[^{]*({[^}]*}(, |$)){4}$/);
  const more = rulesOf(OWN, false).refusal(APP, { right: "write", keys: [...keys, text("e")] });
  assert.match(more ?? "", /"d", allow = "write" }, and rules for the other keys of the request$/);
});

test("a refusal fits into a trailer of gRPC, however long the keys are", () => {
  const long = (first: string): string => first + "😀".repeat(2000);
  const keys = [
    between(utf8(long("a1")), utf8(long("a2"))),
    array(long("b")),
    text(long("c")),
    array("\x7f".repeat(62)),
  ];
  assert.ok(encodeURI(refusalOf(keys)).length < 6000);
});

test("a refusal does not depend on the rules of others, or on other rules of the client", () => {
  const need = { right: "read", keys: [array("user", 1)] } as const;
  const others = ["b", "app"].map((name) => `{ name = "${name}", prefix = '["user",2]', allow = "read" }`);
  assert.is(rulesOf(`${OWN}, ${others}`, false).refusal(APP, need), rulesOf(OWN, false).refusal(APP, need));
});

test("the suggested rule allows any range of any bytes", () => {
  const prng = new Prng(BigInt(seedOf(1)));
  const pieces = [
    ...["", "a", "/", "'", '"', "\\", "é", "\0", "\x7f", "\n", "[1]", "0x", "r", "x\0\0\0", "t"].map(utf8),
    ...[["a"], ["a\0b"], [1.5], [5n], [true], [Uint8Array.of(0)], ["rutile", "lock"]].map(encodeArrayKey),
    keysOfLock(utf8("a")).start,
    Uint8Array.of(0xff),
  ];
  const piece = (): Uint8Array => pieces[prng.below(pieces.length)] as Uint8Array;
  for (let round = 0; round < 200; round++) {
    const start = concatBytes(piece(), piece(), piece());
    const other = concatBytes(start.subarray(0, prng.below(start.length + 1)), piece());
    for (const range of [single(start), between(start, other), between(start, prefixNext(start))]) {
      refusalOf([range]);
      refusalOf([range], true);
      refusalOf([inKeyspace(1, range)], true);
    }
  }
});

test("the client does not take the words in a refused key for those of a store", () => {
  for (const key of ["rolled back", "invalid cf", "undetermined write result"]) {
    const error = kvrpcpb.KeyError.decode(kvrpcpb.KeyError.encode({ abort: refusalOf([text(key)]) }).finish());
    assert.is(errorOf(error, 1n, keyModeOf("V1", "txn", 0)).code, "RUTILE:Client:Refused", key);
  }
});

test("a refusal names no key that the client has only found in a lock", () => {
  const key = utf8("tenant/ada");
  for (const method of ["KvCheckTxnStatus", "KvCheckSecondaryLocks", "KvCleanup", "KvResolveLock"]) {
    const text = rulesOf(OWN, false).refusal(APP, needOf("tikvpb.Tikv", method, { key, primaryKey: key, keys: [key] }));
    assert.match(text ?? "", "unfinished transaction", method);
    assert.not.match(text ?? "", "tenant", method);
  }
});

test.run();
