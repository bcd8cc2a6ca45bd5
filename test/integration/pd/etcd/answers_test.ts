/**
 * PD's port answers requests to etcd's KV service as etcd does: listed ones, and random ones from a
 * seed. What is expected here is what etcd 3.4.23 answers; where etcd is installed, it is asked too.
 * SEED=n and REQUESTS=n choose others. @alone
 */
import { createHash } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, Prng, utf8 } from "../../../../src/base/index.js";
import { etcdserverpb } from "../../../../src/format/pb/index.js";
import { type PdTestClient, startTestPd } from "../../../support/pd/embedded.js";
import { type EtcdProcess, spawnEtcd } from "../../../support/pd/etcd_process.js";
import { type EtcdRequest, EtcdRequests, etcdAnswer, lineOf, revisionOf } from "../../../support/pd/etcd_requests.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { seedOf } from "../../../support/seeds.js";

const { SortOrder, SortTarget } = etcdserverpb.RangeRequest;
const { CompareResult, CompareTarget } = etcdserverpb.Compare;

type Op = etcdserverpb.IRequestOp;

const put = (key: string, value = "1"): Op => ({
  requestPut: { key: utf8(key), value: utf8(value) },
});
const span = (key: string, end: string) => ({
  key: utf8(key),
  ...(end !== "" && { rangeEnd: utf8(end) }),
});
const del = (key: string, end = ""): Op => ({ requestDeleteRange: span(key, end) });
const get = (key: string, revision = 0): Op => ({ requestRange: { key: utf8(key), revision } });
const nested = (success: Op[], failure: Op[] = []): Op => ({ requestTxn: { success, failure } });
const txn = (...success: Op[]): EtcdRequest => ({ method: "Txn", request: { success } });
const when = (...compare: etcdserverpb.ICompare[]): EtcdRequest => ({
  method: "Txn",
  request: { compare },
});
const range = (key: string, end = "", more: etcdserverpb.IRangeRequest = {}): EtcdRequest => ({
  method: "Range",
  request: { ...span(key, end), ...more },
});
const many = (count: number, make: (at: number) => Op): Op[] => Array.from({ length: count }, (_, at) => make(at));

const DUPLICATE = "INVALID_ARGUMENT etcdserver: duplicate key given in txn request";
const NO_KEY = "INVALID_ARGUMENT etcdserver: key is not provided";
const NOT_FOUND = "INVALID_ARGUMENT etcdserver: key not found";
const NO_LEASE = "NOT_FOUND etcdserver: requested lease not found";
const TOO_MANY = "INVALID_ARGUMENT etcdserver: too many operations in txn request";
const TOO_LARGE = "INVALID_ARGUMENT etcdserver: request is too large";
const FUTURE = "OUT_OF_RANGE etcdserver: mvcc: required revision is a future revision";
const COMPACTED = "OUT_OF_RANGE etcdserver: mvcc: required revision has been compacted";
const { EQUAL, GREATER, LESS, NOT_EQUAL } = CompareResult;
const { CREATE, LEASE, MOD, VALUE, VERSION } = CompareTarget;

/** The largest value of a put of one byte's key that etcd takes. */
const VALUE_MAX = 1.5 * MIB - 24;

/** What is asked, on servers that hold a=1, b=2, c=1 at revision 4, and what etcd answers. */
const CASES: readonly (readonly [string, EtcdRequest, string | RegExp])[] = [
  ["two puts of a key", txn(put("x"), put("x")), DUPLICATE],
  ["a put and a delete of a key", txn(put("x"), del("x")), DUPLICATE],
  ["a delete and a put of a key", txn(del("x"), put("x")), DUPLICATE],
  ["a put inside a deleted range", txn(del("x", "z"), put("y")), DUPLICATE],
  ["a put inside two that meet", txn(del("v", "x"), del("w", "z"), put("y")), DUPLICATE],
  ["a put beside a nested one", txn(nested([put("x")]), put("x")), DUPLICATE],
  ["a put in two nested ones", txn(nested([put("x")]), nested([], [put("x")])), DUPLICATE],
  ["a nested put, deleted outside", txn(nested([put("x")]), del("x")), DUPLICATE],
  ["a put, deleted in a nested one", txn(put("x"), nested([], [del("x")])), DUPLICATE],
  ["in the branch not taken", { method: "Txn", request: { failure: [put("x"), put("x")] } }, DUPLICATE],
  ["two deletes of a key", txn(del("x"), del("x")), /"succeeded":true/],
  ["no operation", txn({}), NOT_FOUND],
  ["a put without a key", txn(put("")), NO_KEY],
  ["a nested read without a key", txn(nested([], [get("")])), NO_KEY],
  ["a comparison without a key", when({ target: VERSION }), NO_KEY],
  ["129 operations", txn(...many(129, (at) => put(`x${at}`))), TOO_MANY],
  ["nested ones count", txn(...many(100, () => get("x")), nested(many(29, () => get("x")))), TOO_MANY],
  ["100 and 28", txn(...many(99, () => get("x")), nested(many(28, () => get("x")))), /"succeeded":true/],
  ["a revision to come", range("a", "", { revision: 5 }), FUTURE],
  ["a revision to come in a transaction", txn(get("a", 99999)), FUTURE],
  ["a revision that is gone", range("a", "", { revision: 3 }), COMPACTED],
  ["and in a transaction", txn(get("a", 3)), COMPACTED],
  ["a revision below zero is the newest", range("a", "", { revision: -1 }), /"modRevision":2/],
  ["but not in a transaction", txn(get("a", -1)), COMPACTED],
  ["the branch not taken reads nothing", { method: "Txn", request: { failure: [get("a", 99)] } }, /"succeeded":true/],
  ["a lease", { method: "Put", request: { key: utf8("a"), lease: 7 } }, NO_LEASE],
  [
    "a lease and no key to keep the value of",
    { method: "Put", request: { key: utf8("x"), ignoreValue: true, lease: 7 } },
    NO_LEASE,
  ],
  ["the same in a transaction", txn({ requestPut: { key: utf8("x"), ignoreValue: true, lease: 7 } }), NOT_FOUND],
  [
    "ignore_value with a value",
    txn({ requestPut: { key: utf8("a"), value: utf8("1"), ignoreValue: true } }),
    "INVALID_ARGUMENT etcdserver: value is provided",
  ],
  [
    "ignore_lease with a lease",
    txn({ requestPut: { key: utf8("a"), lease: 7, ignoreLease: true } }),
    "INVALID_ARGUMENT etcdserver: lease is provided",
  ],
  ["ignore_lease without a key", { method: "Put", request: { key: utf8("x"), ignoreLease: true } }, NOT_FOUND],
  [
    "a version over an empty range is 0",
    when({ ...span("x", "z"), target: VERSION, result: EQUAL, version: 0 }),
    /"succeeded":true/,
  ],
  ["and not above 0", when({ ...span("x", "z"), target: VERSION, result: GREATER, version: 0 }), /^(?!.*succeeded)/],
  [
    "no value equals that of an empty range",
    when({ ...span("x", "z"), target: VALUE, result: EQUAL, value: utf8("") }),
    /^(?!.*succeeded)/,
  ],
  [
    "nor is other than it",
    when({ ...span("x", "z"), target: VALUE, result: NOT_EQUAL, value: utf8("1") }),
    /^(?!.*succeeded)/,
  ],
  [
    "a range: each key counts",
    when({ ...span("a", "d"), target: MOD, result: LESS, modRevision: 4 }),
    /^(?!.*succeeded)/,
  ],
  [
    "from a key on",
    when({ ...span("a", "\0"), target: CREATE, result: GREATER, createRevision: 1 }),
    /"succeeded":true/,
  ],
  [
    "a target without its value is compared with 0",
    when({ key: utf8("a"), target: VERSION, result: GREATER, lease: 9 }),
    /"succeeded":true/,
  ],
  ["no lease is 0", when({ key: utf8("a"), target: LEASE, result: EQUAL, lease: 0 }), /"succeeded":true/],
  ["a limit below zero is none", range("a", "z", { limit: -1 }), /"count":3/],
  [
    "the last by value",
    range("a", "z", { limit: 1, sortOrder: SortOrder.DESCEND, sortTarget: SortTarget.VALUE }),
    /"kvs":\[\{"key":"b",.*"more":true,"count":3/,
  ],
  [
    "a value that is too large",
    { method: "Put", request: { key: utf8("x"), value: new Uint8Array(VALUE_MAX + 1) } },
    TOO_LARGE,
  ],
  [
    "a transaction that is too large",
    txn({ requestPut: { key: utf8("x"), value: new Uint8Array(VALUE_MAX) } }),
    TOO_LARGE,
  ],
  [
    "the largest value",
    { method: "Put", request: { key: utf8("x"), value: new Uint8Array(VALUE_MAX) } },
    '{"header":{"revision":5}}',
  ],
  [
    "a transaction reads its own changes, and on request what was before them",
    txn(put("b", "3"), get("b"), get("b", 5), del("c"), get("c")),
    /"value":"3".*"revision":6.*"value":"2".*"revision":6.*"deleted":1.*"kvs":\[\],"header":\{"revision":6\}/,
  ],
];

/** Random requests; the same seed gives the same answers, as long as the generator stays the same. */
const SEED = BigInt(seedOf(1));
const REQUESTS = Number(process.env.REQUESTS ?? 400);
/** Of the answers that etcd gave for the defaults above; a run beside etcd prints it. */
const ETCD_ANSWERS = "bb29a487d9a8aacd";

/** Known to both servers, so that some keys end with a lease. */
const LEASE_ID = 77;

/** Runs with a fresh PD and, where it is installed, a fresh etcd. */
async function withServers(run: (pd: PdTestClient, etcd: EtcdProcess | undefined) => Promise<void>): Promise<void> {
  const pd = await startTestPd();
  const etcd = HAS_ETCD ? await spawnEtcd() : undefined;
  try {
    const lease = { ID: LEASE_ID, TTL: 3600 };
    await pd.client.callRaw("etcdserverpb.Lease", "LeaseGrant", lease);
    await etcd?.client.callRaw("etcdserverpb.Lease", "LeaseGrant", lease);
    await run(pd.client, etcd);
  } finally {
    await etcd?.stop();
    await pd.stop();
  }
}

const HAS_ETCD = requires("etcd", () => hasProgram("etcd"));

test("listed requests are answered as by etcd", () =>
  withServers(async (pd, etcd) => {
    for (const [key, value] of Object.entries({ a: "1", b: "2", c: "1" })) {
      const request = { key: utf8(key), value: utf8(value) };
      await etcdAnswer(pd, { method: "Put", request });
      if (etcd !== undefined) await etcdAnswer(etcd.client, { method: "Put", request });
    }
    const compact = { method: "Compact", request: { revision: 4 } } as const;
    await etcdAnswer(pd, compact);
    if (etcd !== undefined) await etcdAnswer(etcd.client, compact);
    for (const [name, asked, expected] of CASES) {
      const answer = await etcdAnswer(pd, asked);
      if (etcd !== undefined) assert.is(answer, await etcdAnswer(etcd.client, asked), name);
      if (typeof expected === "string") assert.is(answer, expected, name);
      else assert.match(answer, expected, name);
    }
  }));

test("a put keeps its value beside a delete from a key on, where etcd 3.4 panics", async () => {
  const pd = await startTestPd();
  try {
    await etcdAnswer(pd.client, { method: "Put", request: { key: utf8("b"), value: utf8("2") } });
    const keep = { requestPut: { key: utf8("b"), ignoreValue: true } };
    assert.match(await etcdAnswer(pd.client, txn(del("a", "\0"), keep)), /"succeeded":true/);
    assert.match(await etcdAnswer(pd.client, range("b")), /"version":1,"value":"2"/);
  } finally {
    await pd.stop();
  }
});

test(`${REQUESTS} random requests of seed ${SEED} are answered as by etcd`, () =>
  withServers(async (pd, etcd) => {
    const requests = new EtcdRequests(new Prng(SEED));
    const hash = createHash("sha256");
    let revision = 1;
    for (let at = 0; at < REQUESTS; at++) {
      const asked = requests.next(revision);
      const answer = await etcdAnswer(pd, asked);
      hash.update(`${answer}\n`);
      if (etcd !== undefined) {
        const text = lineOf(asked);
        assert.is(answer, await etcdAnswer(etcd.client, asked), `SEED=${SEED}, request ${at}: ${text}`);
      }
      revision = revisionOf(answer) ?? revision;
    }
    const answers = hash.digest("hex").slice(0, 16);
    if (SEED === 1n && REQUESTS === 400) assert.is(answers, ETCD_ANSWERS);
  }));

test.run();
