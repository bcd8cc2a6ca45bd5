/** The rules of waiting, on histories that are written out here. Times are milliseconds. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { describeViolation, timelineOf, violationsOf } from "../../sim/waits/check.js";
import type { Call, History, Keys, Phase, Version, Write } from "../../sim/waits/history.js";
import { checkRetries } from "../../sim/waits/retry_rules.js";

const TTL_MS = 1000;

function phase(kind: Phase["kind"], from: number, to: number, more: Partial<Phase>): Phase {
  return { kind, label: kind, fromUs: 1000 * from, toUs: 1000 * to, wants: {}, holds: {}, ...more };
}

function wait(from: number, to: number, wants: Keys, more: Partial<Phase> = {}): Phase {
  return phase("wait", from, to, { wants, ...more });
}

function call(name: string, phases: Phase[], more: Partial<Call> = {}): Call {
  const lists = { phases, runs: [], checked: [], gotten: [], writes: [] };
  return {
    name,
    label: name,
    mayConflict: false,
    effect: "written",
    endClockMs: 0,
    ...lists,
    ...more,
  };
}

/** A function that holds keys from 0 to `to`, and its commit. */
function holder(to: number, holds: Keys): Call {
  return call("holder", [phase("function", 0, to, { holds }), wait(to, to + 5, {}, { holds })]);
}

function waiter(to: number, wants: Keys, more: Partial<Phase> = {}): Call {
  return call("waiter", [wait(10, to, wants, more)]);
}

function history(calls: Call[], more: Partial<History> = {}): History {
  return { calls, versions: [], ttlMs: TTL_MS, calmFromUs: 0, ...more };
}

function broken(calls: Call[], more: Partial<History> = {}): string[] {
  return violationsOf(history(calls, more)).map(({ call, rule }) => `${call.name} ${rule}`);
}

const [A, B, BOTH] = [{ write: ["a"] }, { write: ["b"] }, { write: ["a", "b"] }];
const within = (ms: number) => ({ leastMs: ms, mostMs: ms, parts: 1 });

test("1: a read may wait for commits, but for no function, not even through a commit", () => {
  const commits = [call("first", [wait(0, 90, A)]), call("second", [wait(5, 180, A)])];
  assert.equal(broken([...commits, waiter(185, { read: ["a"] })]), []);
  assert.equal(broken([holder(5000, A), waiter(5010, { read: ["a"] })]), ["waiter 1"]);
  const between = call("between", [wait(5, 5008, BOTH)]);
  assert.equal(broken([holder(5000, B), between, waiter(5010, { read: ["a"] })]), ["waiter 1"]);
});

test("2: a write may wait for holders of its keys, and for what those wait for", () => {
  assert.equal(broken([holder(5000, A), waiter(5010, A)]), []);
  assert.equal(broken([holder(5000, B), waiter(5010, A)]), ["waiter 2"]);
  assert.equal(broken([holder(5000, B), call("between", [wait(5, 5008, BOTH)]), waiter(5010, A)]), []);
});

test("2: retries that read one key may wait for each other, and writers for them", () => {
  const shared = { share: ["a"] };
  assert.equal(broken([holder(200, shared), waiter(210, shared), call("put", [wait(5, 208, A)])]), []);
  assert.equal(broken([holder(400, { read: ["a"] }), waiter(410, A)]), ["waiter 2"]);
});

test("3: a wait ends soon after its cause, and not before", () => {
  assert.equal(broken([holder(1000, A), waiter(1100, A)]), []);
  assert.equal(broken([holder(1000, A), waiter(1110, A)]), ["waiter 3"]);
  assert.equal(broken([holder(11_000, A), waiter(10_000, A)]), ["waiter 3"]);
});

test("3: a deadlock is no cause", () => {
  const other = call("other", [wait(0, 1000, B, { holds: A })]);
  assert.equal(broken([other, waiter(1005, A, { holds: B })]), ["other 3", "waiter 3"]);
});

test("3: a cycle through the call of a retry lasts until its lease ends, and no longer", () => {
  const cycle = (to: number): string[] => {
    const inner = wait(0, to + 5, B, { holds: A, lease: { earliestUs: 1_000_000, latestUs: 1_000_000 } });
    const retry = call("retry", [inner], { runs: [{ clockMs: 0, keys: new Set(), inner }] });
    return broken([retry, waiter(to, A, { holds: B })]);
  };
  assert.equal([cycle(500), cycle(1005), cycle(2000)], [["waiter 3"], [], ["retry 3", "waiter 3"]]);
});

test("3: the end of a lease may fail a lock call of its retry, but explains no other end of a wait", () => {
  const ending = (how: Partial<Phase>): string[] => {
    const asking = wait(10, 1000, A, { ...how, lease: { earliestUs: 1_000_000, latestUs: 1_000_000 } });
    return broken([holder(5000, A), call("retry", [asking], { mayConflict: true })]);
  };
  assert.equal([ending({ error: "WriteConflict" }), ending({})], [[], ["retry 3"]]);
});

test("3: only the caller's deadline gives a time-out, and a single call throws no conflict", () => {
  const ending = (error: string, ms: number) => waiter(510, A, { error, limits: within(ms) });
  assert.equal(broken([holder(1000, A), ending("Timeout", 500)]), []);
  assert.equal(broken([holder(1000, A), ending("Timeout", 800)]), ["waiter 3"]);
  assert.equal(broken([holder(500, A), ending("WriteConflict", 800)]), ["waiter 3"]);
});

test("3: a dead client is a cause for its time, for a reader only if it was committing", () => {
  const dead = (more: Partial<Phase>) => call("dead", [phase("dead", 0, 2500, more)]);
  assert.equal(broken([dead({ holds: A }), waiter(2000, A)]), []);
  assert.equal(broken([dead({ holds: A }), waiter(3000, A)]), ["waiter 3"]);
  assert.equal(broken([dead({ wants: A }), waiter(2000, { read: ["a"] })]), []);
  assert.equal(broken([dead({ holds: A }), waiter(2000, { read: ["a"] })]), ["waiter 3"]);
});

test("4: a deadline and a signal end the wait, with a clear answer", () => {
  const behind = (to: number, more: Partial<Phase>) => broken([holder(5000, A), waiter(to, A, more)]);
  assert.equal(behind(5010, { limits: within(2000) }), ["waiter 4"]);
  assert.equal(behind(1010, { error: "LockTimeout", limits: { ...within(500), parts: 2 } }), ["waiter 4"]);
  assert.equal(behind(510, { error: "CommitUndetermined", limits: within(500) }), ["waiter 4"]);
  const limits = { ...within(60_000), abortUs: 300_000 };
  assert.equal(behind(301, { error: "Aborted", limits }), []);
  assert.equal(behind(900, { error: "Aborted", limits }), ["waiter 4"]);
  assert.equal(broken([waiter(12, A, { error: "CommitUndetermined", limits: within(2) })]), []);
});

test("4: a call that has given up is in nobody's way", () => {
  const gone = call("gone", [wait(5, 505, BOTH, { error: "Timeout", limits: within(500) })]);
  assert.equal(broken([holder(5000, B), gone, waiter(510, A)]), []);
  assert.equal(broken([holder(5000, B), gone, waiter(5010, A)]), ["waiter 2"]);
});

/** Judges a write that commits `value` at `commitMs`, over a "1" that expires at 1000. */
function over(
  write: Write,
  value: string,
  commitMs: number,
  more: Partial<Call> = {},
  expiresMs = commitMs + TTL_MS,
): string[] {
  const versions: Version[] = [
    { key: "a", value: "1", commitTs: 1n, commitMs: 0, expiresMs: TTL_MS },
    { key: "a", value, commitTs: 2n, commitMs, expiresMs },
  ];
  return broken([call("writer", [wait(0, 1, A)], { writes: [write], endClockMs: commitMs, ...more })], { versions });
}

const PUT = { kind: "put", key: "a", value: "new" } as const;
const EXPIRE = { kind: "expire", key: "a" } as const;
const ADD = { kind: "add", key: "a", bit: 2n } as const;

test("4: a call that denies its write has written nothing", () => {
  for (const [write, value] of [
    [PUT, "new"],
    [EXPIRE, "1"],
    [ADD, "3"],
  ] as const) {
    assert.equal(over(write, value, 500, { effect: "none" }), ["writer 4"]);
    assert.equal(over(write, value, 500, { effect: "unknown" }), []);
  }
});

test("5: a write sees the value of the time of its commit", () => {
  const take = { ...PUT, kind: "swap" } as const;
  const renew = { ...take, expected: "1" };
  for (const [write, value] of [
    [renew, "new"],
    [EXPIRE, "1"],
    [ADD, "3"],
  ] as const)
    assert.equal([over(write, value, 900), over(write, value, 3000)], [[], ["writer 5"]]);
  for (const [write, value] of [
    [take, "new"],
    [ADD, "2"],
  ] as const)
    assert.equal([over(write, value, 500), over(write, value, 3000)], [["writer 5"], []]);
  assert.equal(over({ ...take, expected: "older" }, "new", 500), ["writer 5"]);
  assert.equal(over(ADD, "3", 3000, { runs: [{ clockMs: 900, keys: new Set() }] }), []);
});

test("5: a TTL counts from the end of the wait", () => {
  assert.equal(over(PUT, "new", 500, {}, 1200), ["writer 5"]);
  assert.equal(over(PUT, "new", 500, { endClockMs: 900 }), ["writer 5"]);
});

test("6: a fourth run needs a new key or an expiry", () => {
  const running = (...keys: string[]): Call =>
    call("txn", [wait(0, 1, A)], {
      checked: ["a"],
      runs: keys.map((some, i) => ({ clockMs: 1000 * i, keys: new Set(some) })),
    });
  assert.equal(broken([running("ab", "ab", "ab")]), []);
  assert.equal(broken([running("ab", "ab", "a", "ab")]), ["txn 6"]);
  assert.equal(broken([running("a", "ab", "ab", "ab")]), []);
  const lease = { key: "a", value: "1", commitTs: 1n, commitMs: 0, expiresMs: 2500 };
  const renewed = { ...lease, commitMs: 100, expiresMs: Infinity };
  assert.equal(broken([running("a", "a", "a", "a")], { versions: [lease] }), []);
  assert.equal(broken([running("a", "a", "a", "a")], { versions: [lease, renewed] }), ["txn 6"]);
});

test("6: a key that it gets may cost one more run, and a write of one that no retry locks any number", () => {
  const commit = wait(500, 505, A);
  const running = (count: number, unlockable: string[], more: Partial<Call> = {}): Call => {
    const run = { clockMs: 0, keys: new Set("a"), span: { fromUs: 0, commit }, unlockable };
    return call("txn", [wait(500, 505, A)], { runs: Array(count).fill(run), ...more });
  };
  const gets = { gotten: ["b"] };
  assert.equal([broken([running(4, [], gets)]), broken([running(5, [], gets)])], [[], ["txn 6"]]);
  assert.equal(
    [broken([running(6, ["b"]), waiter(20, B)]), broken([running(6, ["c"]), waiter(20, B)])],
    [[], ["txn 6"]],
  );
  const late = [wait(0, 50, A, { error: "Timeout", limits: within(50) })];
  assert.equal(broken([running(4, [], { phases: late })]), []);
});

test("after faults, only the rest of a wait is judged", () => {
  assert.equal(broken([waiter(5050, A, { error: "Timeout" })], { calmFromUs: 5_000_000 }), []);
  assert.equal(broken([waiter(6000, A)], { calmFromUs: 5_000_000 }), ["waiter 3"]);
});

test("a failure says who has waited how long for whom, and shows only the calls involved", () => {
  const calls = [holder(1000, A), waiter(3005, A), call("stranger", [wait(0, 5, B)])];
  const [violation] = violationsOf(history(calls));
  assert.ok(violation);
  assert.match(describeViolation(violation), /^rule 3: waiter .* for \[a\] waits 2\.000 s from 1\.005/);
  assert.equal(timelineOf(violation.call, history(calls)), [
    "  0.000..1.000 holder function of holder",
    "> 0.010..3.005 waiter wait of waiter",
    "  1.000..1.005 holder wait",
  ]);
});

test("7: the writes of a call are committed once and together", () => {
  const judge = (effect: Call["effect"], ...commits: string[]): string => {
    const versions = commits.flatMap((keys, i) =>
      [...keys].map((key) => ({ key, value: PUT.value, commitTs: BigInt(i), commitMs: i, expiresMs: Infinity })),
    );
    const writer = call("writer", [wait(0, 1, BOTH)], { effect, writes: [PUT, { ...PUT, key: "b" }] });
    return checkRetries(history([writer], { versions }))[0]?.text ?? "";
  };
  assert.equal([judge("written", "ab"), judge("unknown", "ab"), judge("unknown")], ["", "", ""]);
  assert.match(judge("written", "ab", "ab"), "2 times");
  assert.match(judge("written", "a", "b"), "2 commits");
  assert.match(judge("unknown", "a"), "torn");
  assert.match(judge("written"), "acknowledged, and missing");
});

test("8: a retry needs another call that has held or written one of its keys", () => {
  const commit = wait(500, 505, { write: ["a"], read: ["b"] });
  const run = { clockMs: 0, keys: new Set("ab") };
  const retried = call("txn", [commit], { runs: [{ ...run, span: { fromUs: 0, commit } }, run] });
  const rules = (other: Call): number[] => checkRetries(history([retried, other])).map(({ rule }) => rule);
  assert.equal([holder(5000, A), waiter(20, B), holder(5000, { write: ["c"] })].map(rules), [[], [], [8]]);
});

test.run();
