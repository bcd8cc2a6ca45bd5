/** Access rules: what each right allows, and what a refusal says. */
import { createHash } from "node:crypto";
import { Metadata } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { formatProblem, loadConfig, TIKV_FIELDS } from "../../../../src/base/config/index.js";
import { EMPTY_BYTES, fromHex, type KeyRange, nextKey, utf8 } from "../../../../src/base/index.js";
import { kvrpcpb, methodsOf, type ServiceName, tikvpb } from "../../../../src/format/pb/index.js";
import { AccessRules, accessInterceptor, remedyForIdle } from "../../../../src/rpc/access/index.js";
import { httpNeed, needOf } from "../../../../src/rpc/access/needs.js";
import type { Subject } from "../../../../src/rpc/access/rules.js";
import type { CallListener } from "../../../../src/rpc/grpc/index.js";
import { serviceNames } from "../../../support/pb.js";

const TOKEN = "ab".repeat(32);
const TEXT = `[
  { name = "app", prefix = "app/", allow = "write" },
  { name = "app", prefix = "shared/", allow = "read" },
  { name = "ops", prefix = "", allow = "admin" },
  { name = "high", prefix = "0xffff", allow = "read" },
  { token-sha256 = "${TOKEN}", prefix = "t", allow = "read" },
]`;

function parsed(text: string) {
  const files = ["ca-path", "cert-path", "key-path"].map((key) => ({
    flag: "x",
    key: `security.${key}`,
    value: "f.pem",
  }));
  const value = Function(`return ${text.replaceAll("token-sha256", '"token-sha256"').replaceAll(" = ", ": ")}`)();
  return loadConfig("store", undefined, [...files, { flag: "x", key: "security.access-rules", value }]);
}

const loaded = parsed(TEXT);
assert.ok(loaded.ok);
const rules = new AccessRules(loaded.config.values["security.access-rules"], ["tikv"]);
const by = (name: string): Subject => ({ name, tokenHash: undefined });
const range = (from: string, to: string): KeyRange => ({ start: utf8(from), end: utf8(to) });

function may(subject: Subject, right: "read" | "write" | "admin", ...keys: KeyRange[]): boolean {
  return rules.refusal(subject, { right, keys }) === undefined;
}

test("a right holds inside of its prefix, and includes the lower ones", () => {
  const app = by("app");
  assert.ok(may(app, "write", range("app/a", "app/b"), range("app/", "app0")));
  assert.ok(may(app, "read", range("app/a", "app/b"), range("shared/", "shared0")));
  assert.not.ok(may(app, "admin", range("app/a", "app/b")));
  assert.not.ok(may(app, "write", range("shared/a", "shared/b")));
  for (const outside of [range("app/", "app1"), range("app", "app/a"), range("app/a", ""), range("", "")]) {
    assert.not.ok(may(app, "read", outside));
  }
  assert.ok(may(by("ops"), "admin", range("", "")));
  assert.ok(may(by("tikv"), "admin", range("", "")), "members may do everything");
  assert.ok(rules.mayAll(by("ops")) && !rules.mayAll(app));
  const high: KeyRange = { start: Uint8Array.of(0xff, 0xff, 1), end: EMPTY_BYTES };
  assert.ok(may(by("high"), "read", high), "nothing comes after a prefix of 0xff");
  assert.ok(may({ name: undefined, tokenHash: TOKEN }, "read", range("t", "u")));
  assert.ok(may({ name: "app", tokenHash: TOKEN }, "read", range("t", "u"), range("app/", "app0")));
});

test("a refusal names who and what is missing, and the rule that would allow it", () => {
  const need = { right: "write", keys: [range("app/", "app0"), range("secret/", "secret0")] } as const;
  assert.is(
    rules.refusal(by("app"), need),
    'permission denied: the certificate "app" lacks the right "write" for the keys that begin with "secret/"; ' +
      'to allow the request, add to security.access-rules: { name = "app", prefix = "secret/", allow = "write" }',
  );
  assert.match(
    rules.refusal(by("x"), "membership") ?? "",
    /no access rule names the certificate "x"; .*{ name = "x", /,
  );
  const ofToken = rules.refusal({ name: "app", tokenHash: TOKEN }, need) ?? "";
  assert.equal([ofToken.includes("{ token-sha256 = "), ofToken.includes(TOKEN)], [true, false]);
  assert.match(rules.refusal({ name: undefined, tokenHash: undefined }, need) ?? "", /without a certificate/);
});

test("methods need what they touch; unknown ones need everything", () => {
  const key = utf8("k");
  const ranges = [range("k", "k\0")];
  assert.equal(needOf("tikvpb.Tikv", "RawGet", { key }), { right: "read", keys: ranges });
  assert.equal(needOf("tikvpb.Tikv", "KvCommit", { keys: [key] }), {
    right: "write",
    keys: ranges,
  });
  const scan = { startKey: utf8("z"), endKey: utf8("a"), reverse: true };
  assert.equal(needOf("tikvpb.Tikv", "RawScan", scan), { right: "read", keys: [range("a", "z")] });
  const everything = { right: "admin", keys: [range("", "")] };
  const wholeRegion = { right: "write", keys: [range("", "")] };
  assert.equal(needOf("tikvpb.Tikv", "KvResolveLock", { keys: [] }), { ...wholeRegion, isOfLock: true });
  assert.equal(needOf("tikvpb.Tikv", "BroadcastTxnStatus", {}), everything);
  const asked = { primaryKey: key };
  assert.equal(needOf("tikvpb.Tikv", "KvCheckTxnStatus", asked), { right: "read", keys: ranges, isOfLock: true });
  const rolledBack = { ...asked, rollbackIfNotExist: true };
  assert.equal(needOf("tikvpb.Tikv", "KvCheckTxnStatus", rolledBack), {
    right: "write",
    keys: ranges,
    isOfLock: true,
  });
  assert.equal(needOf("tikvpb.Tikv", "constructor", {}), everything);
  assert.equal(needOf("pdpb.PD", "PutStore", {}), everything);
  const gc = { serviceId: utf8("gc_worker") };
  assert.equal(needOf("pdpb.PD", "UpdateServiceGCSafePoint", gc), everything);
  assert.is(httpNeed("GET", "/metrics?x=1"), "nothing");
  assert.equal(httpNeed("GET", "/region/2"), { ...everything, right: "read" });
  assert.equal(httpNeed("POST", "/metrics"), everything);
});

test("every field with keys that a table relies on exists in its message", () => {
  const fields = ["key", "primaryKey", "primaryLock", "startKey", "keys", "pairs", "mutations", "ranges"];
  for (const service of serviceNames()) {
    for (const [name, { request }] of Object.entries(methodsOf(service as ServiceName))) {
      const message = request.decode(EMPTY_BYTES) as Record<string, unknown>;
      const need = needOf(service, name, message);
      if (typeof need === "string" || need.right === "admin") continue;
      assert.ok(
        fields.some((field) => field in message),
        `${service}/${name}`,
      );
    }
  }
  assert.type(accessInterceptor(rules), "function");
});

test("a rule that says nothing clear is refused", () => {
  const bad = [
    '{ prefix = "a", allow = "read" }',
    '{ name = "a", allow = "read" }',
    '{ name = "a", prefix = "0xabc", allow = "read" }',
    '{ name = "a", prefix = "", allow = "all" }',
    '{ token-sha256 = "12", prefix = "", allow = "read" }',
  ];
  for (const rule of bad) {
    const result = parsed(`[${rule}]`);
    assert.not.ok(result.ok, rule);
    if (!result.ok) assert.match(formatProblem(result.problems[0] as never), /expected tables such as/);
  }
});

test("hex never spells an array, a keyspace confines a rule, and an idle rule has a remedy", () => {
  const ruleOf = (rest: string) => {
    const result = parsed(`[{ name = "app", allow = "read", ${rest} }]`);
    return result.ok ? result.config.values["security.access-rules"][0] : undefined;
  };
  for (const [rest, isV2, key, isCovered, isIdle] of [
    ['prefix = "[1n]"', false, "1501", true, false],
    ['prefix = "[1n]"', false, "5b316e5d", true, false],
    ['prefix = "0x5b316e5d"', false, "1501", false, false],
    ['prefix = "[1n]"', true, "780000011501", false, false],
    ['prefix = "[1n]", "keyspace-id" = 1', true, "780000011501", true, false],
    ['prefix = "", "keyspace-id" = 1', true, "78000002", false, false],
    ['prefix = "", "keyspace-id" = 1', false, "7800000161", false, true],
    ['prefix = "[true]"', false, "272078", false, true],
    ['prefix = "0x27"', false, "272078", true, false],
    ['prefix = "a"', true, "7800000061", false, true],
  ] as const) {
    const rule = ruleOf(rest);
    assert.ok(rule, rest);
    const start = fromHex(key);
    const need = { right: "read", keys: [{ start, end: nextKey(start) }] } as const;
    assert.is(new AccessRules([rule], [], isV2).refusal(by("app"), need) === undefined, isCovered, rest);
    assert.is(remedyForIdle(rule, isV2) !== undefined, isIdle, rest);
  }
  for (const id of ["-1", "16777216", '"shop"', "0.5"]) assert.not.ok(ruleOf(`prefix = "", "keyspace-id" = ${id}`));
  // `rutile up` hands the rules to its members in this form.
  const rule = ruleOf('prefix = "[1n]", "keyspace-id" = 1');
  assert.ok(rule);
  assert.match(TIKV_FIELDS["security.access-rules"].format([rule]), 'prefix = "[1n]", keyspace-id = 1,');
});

/** Sends bytes through the interceptor as the holder of a token; returns what the service gets. */
function passed(name: string, bytes: Uint8Array): Buffer[] {
  const tokenHash = createHash("sha256").update("secret").digest("hex");
  const config = parsed(`[{ token-sha256 = "${tokenHash}", prefix = "t", allow = "read" }]`);
  assert.ok(config.ok);
  const interceptor = accessInterceptor(new AccessRules(config.config.values["security.access-rules"], []));
  const metadata = new Metadata();
  metadata.set("authorization", "Bearer secret");
  const call = {
    start(listener: CallListener): void {
      listener.onReceiveMetadata(metadata);
      listener.onReceiveMessage(Buffer.from(bytes));
    },
    sendStatus: () => {},
  };
  const got: Buffer[] = [];
  interceptor({ path: `/tikvpb.Tikv/${name}` } as never, call as never).start({
    onReceiveMetadata: () => {},
    onReceiveMessage: (message: Buffer) => got.push(message),
  } as never);
  return got;
}

test("a service gets the key that was checked, not the other one of a field that is there twice", () => {
  const get = (key: string): Buffer => Buffer.from(kvrpcpb.RawGetRequest.encode({ key: utf8(key) }).finish());
  assert.equal(passed("RawGet", Buffer.concat([get("other"), get("t1")])), [get("t1")]);
  assert.equal(passed("RawGet", Buffer.concat([get("t1"), get("other")])), []);
});

test("a service gets the command that was checked, not the other one of a request with two", () => {
  const batch = (request: tikvpb.BatchCommandsRequest.IRequest): Buffer =>
    Buffer.from(tikvpb.BatchCommandsRequest.encode({ requests: [request], requestIds: [7] }).finish());
  const { Request } = tikvpb.BatchCommandsRequest;
  const RawGet = { key: utf8("t1") };
  const both = Buffer.concat([
    Request.encode({ Get: { key: utf8("other") } }).finish(),
    Request.encode({ RawGet }).finish(),
  ]);
  const ids = tikvpb.BatchCommandsRequest.encode({ requestIds: [7] }).finish();
  const message = Buffer.concat([Uint8Array.of(0x0a, both.length), both, ids]);
  assert.equal(passed("BatchCommands", message), [batch({ RawGet })]);
});

test.run();
