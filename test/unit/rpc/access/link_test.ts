/** Walks every route of the link: the right that it needs, that each of its keys counts, and keyspaces. */
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, utf8 } from "../../../../src/base/index.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";
import { AccessRules } from "../../../../src/rpc/access/index.js";
import { checkLink } from "../../../../src/rpc/access/link.js";
import * as link from "../../../../src/rpc/link/index.js";
import { seedOf } from "../../../support/seeds.js";
import {
  checkedRequestOf,
  DIRECT_NAMES,
  type DirectName,
  damaged,
  requestOf,
} from "../../../support/server/link_calls.js";

/** A new route needs a line here. */
const RIGHTS: Record<DirectName, "read" | "write"> = {
  read: "read",
  scan: "read",
  check: "read",
  write: "write",
  update: "write",
  stamp: "write",
  prewrite: "write",
  countAdds: "write",
  firstPhase: "write",
  commit: "write",
  lock: "write",
  lockRead: "write",
  checkedWrite: "write",
  add: "write",
};

function rulesFor(more: object, isV2: boolean): AccessRules {
  const rules = (["read", "write"] as const).map((allow) => ({
    name: allow,
    tokenHash: "",
    prefix: utf8("app/"),
    allow,
    ...more,
  }));
  return new AccessRules(rules, [], isV2);
}

const V1 = rulesFor({}, false);
const frameOf = (label: string, body: Uint8Array, id = 1) => ({
  kind: link.FRAME.call,
  id,
  label,
  body,
});
const checked = (rules: AccessRules, name: string, batch: Buffer) =>
  checkLink(batch, (need) => rules.refusal({ name, tokenHash: undefined }, need));

function may(rules: AccessRules, name: string, path: string, body: Uint8Array): boolean {
  const { answer, rest } = checked(rules, name, link.batchOf([frameOf(path, body)]));
  assert.is(answer === undefined, rest !== undefined, "a call goes on, or is answered");
  if (answer) assert.is(link.framesOf(answer)?.[0]?.label, `${status.PERMISSION_DENIED}`);
  return rest !== undefined;
}

for (const [mode, rules, own, others] of [
  ["V1", V1, "app/", ["", "other/", "app"]],
  ["V2", rulesFor({ keyspaceId: 1 }, true), "x\0\0\x01app/", ["app/", "x\0\0\0app/", "x\0\0\x02app/", "x\0\0\x01b"]],
] as const) {
  test(`${mode}: each direct call needs its right for each of its keys`, () => {
    for (const name of DIRECT_NAMES) {
      const asks = (client: string, first: string, second: string): boolean =>
        may(rules, client, link.DIRECT[name], requestOf(name, {}, [utf8(`${first}a`), utf8(`${second}b`)]));
      const answers = ["stranger", "read", "write"].map((client) => asks(client, own, own));
      assert.equal(answers, [false, RIGHTS[name] === "read", true], name);
      for (const other of others) {
        assert.not.ok(asks("write", own, other), `${name} with ${other} last`);
        assert.is(asks("write", other, own), name === "update", `${name} with ${other} first`);
      }
    }
  });
}

test("a scan without an end, or in reverse, needs the whole range that it reads", () => {
  const scans = (start: string, end: string, reverse: boolean): boolean => {
    const range = { startKey: utf8(start), endKey: utf8(end), reverse };
    return may(
      V1,
      "read",
      link.DIRECT.scan,
      link.packPage({ context: utf8(""), limit: 1, keyOnly: true, needSum: true, ...range }),
    );
  };
  assert.equal(
    [scans("app/", "", false), scans("app0", "app/", true), scans("app/z", "", true), scans("b", "app/", true)],
    [false, true, false, false],
  );
});

test("a scan loses its lookups unless the client may read their key and all records", () => {
  const keeps = (key: string, recordPrefix?: string): boolean => {
    const records = recordPrefix === undefined ? undefined : { recordPrefix: utf8(recordPrefix), count: 1 };
    const page = { context: utf8(""), startKey: utf8("app/a"), endKey: utf8("app/b"), limit: 1 };
    const lookups = { key: utf8(key), records };
    const request = link.packPage({ ...page, keyOnly: false, needSum: false, reverse: false, lookups });
    const { rest } = checked(V1, "read", link.batchOf([frameOf(link.DIRECT.scan, request)]));
    return link.pageRequestOf(link.framesOf(rest as Buffer)?.[0]?.body as Uint8Array).lookups !== undefined;
  };
  assert.equal([keeps("app/d"), keeps("app/d", "app/"), keeps("app/d", "app/r")], [true, true, true]);
  for (const other of ["", "app", "app0", "other/"])
    assert.equal([keeps(other), keeps(other, "app/"), keeps("app/d", other)], [false, false, false], other);
});

/** May write "app/", and read "shared/". */
const MIXED = new AccessRules(
  [
    { name: "mixed", tokenHash: "", prefix: utf8("app/"), allow: "write" },
    { name: "mixed", tokenHash: "", prefix: utf8("shared/"), allow: "read" },
  ],
  [],
);
const range = (start: string, end: string) => ({ start: utf8(start), end: utf8(end) });
/** Each reaches beyond the rules: as a whole, at one end, between two rules, or with its bounds in the wrong order. */
const BEYOND = [range("x", "y"), range("", "app0"), range("app/", ""), range("app/", "shared0"), range("x", "app/")];

test("a checked write needs to read each key, range and pair that it checks, and to write only its own keys", () => {
  const checks = (reads: Partial<link.CheckedReads>, key = "app/a"): boolean =>
    may(MIXED, "mixed", link.DIRECT.checkedWrite, checkedRequestOf({}, utf8(key), reads));
  const pair = (key: string) => ({ key: utf8(key), value: utf8("1") });
  const allowed = { keys: [utf8("shared/a")], ranges: [range("shared/", "shared0")], held: pair("shared/b") };
  assert.equal([checks(allowed), checks(allowed, "shared/c")], [true, false]);
  const others = [
    { keys: [...allowed.keys, utf8("x")] },
    { held: pair("x") },
    ...BEYOND.map((it) => ({ ranges: [...allowed.ranges, it] })),
  ];
  for (const [i, other] of others.entries()) assert.not.ok(checks({ ...allowed, ...other }), `case ${i}`);
});

test("timestamps need a rule, a look needs only to read, and every other route needs admin", () => {
  const body = new Uint8Array(16);
  assert.equal(
    ["stranger", "read"].map((name) => may(V1, name, link.TIMESTAMPS_PATH, body)),
    [false, true],
  );
  for (const path of ["/tikvpb.Tikv/KvGet", "/link/New", "constructor"]) assert.not.ok(may(V1, "write", path, body));
  const look = {
    context: body,
    key: utf8("app/a"),
    kind: link.UPDATE.look,
    operand: body,
    value: body,
    life: 0n,
  };
  assert.ok(may(V1, "read", link.DIRECT.update, link.packUpdate(undefined, look)));
});

test("of a batch, the allowed calls go on and the others get their answers", () => {
  const frames = ["app/", "other", "app/"].map((key, id) =>
    frameOf(link.DIRECT.read, requestOf("read", {}, [utf8(key), utf8(key)]), id),
  );
  const { answer, rest } = checked(V1, "read", link.batchOf(frames));
  assert.equal(
    [answer, rest].map((batch) => link.framesOf(batch as Buffer)?.map(({ id }) => id)),
    [[1], [0, 2]],
  );
});

/** Returns the keys and bounds that a store would take from a request. */
const KEYS_OF = {
  write: (body: Uint8Array): Uint8Array[] =>
    kvrpcpb.PrewriteRequest.decode(link.writeOf(body).prewrite).mutations.map(({ key }) => key),
  checkedWrite: (body: Uint8Array): Uint8Array[] => {
    const { reads, write } = link.checkedWriteOf(body);
    const starts = reads.ranges.map(({ start }) => start);
    return [...KEYS_OF.write(write), ...reads.keys, ...starts, ...(reads.held ? [reads.held.key] : [])];
  },
};

for (const name of ["write", "checkedWrite"] as const) {
  test(`whatever is damaged, no ${name} that goes on has a key of others`, () => {
    const seed = seedOf(1);
    const prng = new Prng(BigInt(seed));
    const body = requestOf(name, {}, [utf8("app/a"), utf8("app/b")]);
    let passed = 0;
    for (let i = 0; i < 5000; i++) {
      const whole = link.batchOf([frameOf(link.DIRECT[name], prng.ratio(1, 5) ? body : damaged(body, prng))]);
      const batch = prng.ratio(1, 5) ? damaged(whole, prng) : whole;
      if (link.framesOf(batch) === undefined) {
        assert.throws(() => checked(V1, "write", batch), /not a link batch/);
        continue;
      }
      for (const frame of link.framesOf(checked(V1, "write", batch).rest ?? Buffer.alloc(0)) ?? []) {
        for (const key of KEYS_OF[name](frame.body))
          assert.match(Buffer.from(key).toString(), /^app\//, `SEED=${seed}`);
        passed++;
      }
    }
    assert.ok(passed > 500, `${passed}`);
  });
}

test.run();
