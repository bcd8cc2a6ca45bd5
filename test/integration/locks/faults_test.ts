/** Locks on a real store, with clients whose clocks and requests the test controls. */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TEXT } from "../../../src/client/coding.js";
import { assembleParts } from "../../../src/client/connect.js";
import { Locks } from "../../../src/client/locks/locks.js";
import { PLACE_MAX_SECONDS } from "../../../src/client/locks/times.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { WINDOW_CALLS } from "../../../src/client/txn/order/window.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { tsPhysical } from "../../../src/format/codec/index.js";
import type { kvrpcpb } from "../../../src/format/pb/index.js";
import { type Client, connect, type Lock, open } from "../../../src/open/index.js";
import { NO_DEADLINES, PATIENT, rejection } from "../../support/client/cluster.js";
import { connectParts } from "../../support/client/ports.js";
import { eventually } from "../../support/eventually.js";
import { setUp } from "../../support/set_up.js";
import { FakeTimers } from "../../support/time/fake_timers.js";
import { HeldClock } from "../../support/time/held_clock.js";
import { DirectWire, startTxnCluster, text, Wire } from "../../support/txn/cluster.js";

const OPTIONS = { ...PATIENT, ...NO_DEADLINES };
const ONCE = { timeoutMs: 0 };
const pdClock = new HeldClock();
let started: Awaited<ReturnType<typeof startTxnCluster>>;
let db: Client;

setUp(test, async () => {
  started = await startTxnCluster({ nowMs: pdClock.nowMs });
  db = await open(started.cluster.pdEndpoints, OPTIONS);
});
test.after(() => db.close().then(started.stop));

/** Returns a client whose clock and timers stand still until the test lets time pass. */
async function newUser(config = {}, wire: Wire = new DirectWire()) {
  const { pdEndpoints } = started.cluster;
  const options = { ...TXN_CLIENT_DEFAULTS, ...NO_DEADLINES, pdEndpoints, ...config };
  const real = await connectParts(options, "txn");
  const timers = new FakeTimers();
  let [nowMs, suspendedMs] = [0, 0];
  const time = {
    ...real.time,
    nowMs: () => nowMs,
    suspendedMs: () => suspendedMs,
    after: timers.after.bind(timers),
  };
  const { openFeed } = real.rpc;
  const rpc = { ...wire.over(real.rpc), ...(openFeed && { openFeed: openFeed.bind(real.rpc) }) };
  const mode = { ...real.mode, findsArrays: true } as const;
  const transactions = new Transactions(assembleParts({ ...real, mode, rpc, time }, options), options);
  const locks = new Locks(transactions);
  const pass = (seconds: number): void => {
    nowMs += seconds * 1000;
    timers.advance(seconds * 1000);
  };
  const suspend = (seconds: number): void => {
    suspendedMs += seconds * 1000;
  };
  const close = async (): Promise<void> => {
    await locks.close();
    await transactions.close();
    real.rpc.close();
    real.pd.close();
  };
  return { locks, pass, suspend, transactions, wire, [Symbol.asyncDispose]: close };
}

async function leap(seconds: number): Promise<void> {
  pdClock.advance(seconds * 1000);
  await eventually("PD follows", async () => tsPhysical(await db.timestamp()) >= pdClock.nowMs());
}

function keysOf(name: string, ...rest: string[]) {
  return ["rutile", "lock", Buffer.from(name), ...rest];
}

test("a leap of PD's time frees no lock, and a client's short waits add up", async () => {
  await using holder = await newUser();
  await using other = await newUser();
  for (const name of ["leap", "old"]) await holder.locks.acquire(name, { ttlSeconds: 10 });
  await leap(40);
  for (const seconds of [9, 1]) {
    assert.match(await rejection(other.locks.acquire("leap", ONCE)), "Timeout");
    other.pass(seconds);
  }
  await other.locks.acquire("leap", ONCE);
  await leap(1000);
  await other.locks.acquire("old", ONCE);
});

test("the default outlasts a renewal of 60 s, whose time counts from before it was sent", async () => {
  await using user = await newUser({}, new Wire());
  const { signal } = await user.locks.acquire("slow", {});
  let resume = (): void => {};
  user.wire.answer("Commit", () => {
    user.pass(60);
    user.wire.after = () => {};
    user.wire.before = () => stalled;
  });
  const stalled = new Promise<void>((resolve) => (resume = resolve));
  const gets = user.wire.sent("Get");
  user.pass(10);
  await eventually("the next renewal begins", () => {
    user.pass(0);
    return user.wire.sent("Get") > gets + 1;
  });
  const aborted = [15, 10].map((seconds) => {
    user.pass(seconds);
    return signal.aborted;
  });
  resume();
  assert.equal(aborted, [false, true]);
});

test("the time of a suspension counts against a holder, and not for a waiter", async () => {
  await using holder = await newUser();
  await using other = await newUser();
  const asked = await holder.locks.acquire("asked", {});
  const { signal } = await holder.locks.acquire("stored", {});
  for (const seconds of [0, 100]) {
    other.suspend(seconds);
    assert.match(await rejection(other.locks.acquire("asked", ONCE)), "Timeout");
  }
  holder.suspend(81);
  assert.ok(asked.signal.aborted);
  holder.pass(1);
  assert.ok(signal.aborted);
  assert.not((await holder.locks.acquire("afterwards", {})).signal.aborted);
});

test("a release wakes a waiter whose timers never fire", async () => {
  await using user = await newUser();
  const lock = await db.lock("wake");
  const looks = (): number => user.wire.of("Scan").filter(({ reverse }) => reverse).length;
  const waiting = user.locks.acquire("wake", {});
  await eventually("it waits", () => looks() >= 2);
  await lock.release();
  await waiting;
  assert.is(looks(), 3);
});

test("a hand-over wakes only the next two of many clients", async () => {
  const held = await db.lock("many");
  const users = await Promise.all(Array.from({ length: 12 }, () => newUser()));
  const looks = (wire: Wire): number => wire.of("Scan").filter(({ reverse }) => reverse).length;
  try {
    const [turns, tokens]: [Promise<void>[], bigint[]] = [[], []];
    for (const [number, { locks, wire }] of users.entries()) {
      const turn = locks.acquire("many", {}).then((lock) => {
        tokens[number] = lock.token;
        return lock.release();
      });
      turns.push(turn);
      await eventually("it waits", () => looks(wire) >= 2);
    }
    await Promise.all([held.release(), ...turns]);
    assert.ok(tokens.every((token, at) => token > (tokens[at - 1] ?? held.token)));
    // Before and after it enters, when it becomes the first, and when the lock is free.
    assert.ok(users.every(({ wire }) => looks(wire) <= 4));
    assert.is(await db.count({ prefix: keysOf("many") }), 0);
  } finally {
    await Promise.all(users.map((user) => user[Symbol.asyncDispose]()));
  }
});

test("a client stays in the line between two of its calls, however slow the second is", async () => {
  await using user = await newUser();
  const held = await db.lock("next");
  const [first, second] = [user.locks.acquire("next", {}), user.locks.acquire("next", {})];
  await eventually("it waits", () => user.wire.sent("Scan") >= 2);
  let resume = (): void => {};
  const stalled = new Promise<void>((resolve) => (resume = resolve));
  user.wire.before = (command) => {
    if (command === "DirectPrewrite") user.wire.before = (later) => (later === "Scan" ? stalled : undefined);
  };
  await held.release();
  const lock = await first;
  const places = await db.count({ prefix: keysOf("next", "line") }).finally(resume);
  await lock.release();
  await second;
  assert.is(places, 1);
});

test("the places of many dead waiters expire together", async () => {
  const prefix = keysOf("dead", "line");
  const places = Array.from({ length: 100 }, (_, i) => ({ key: [...prefix, BigInt(i + 1)], value: true }));
  await db.json.batchPut(places, { ttlSeconds: PLACE_MAX_SECONDS });
  await using user = await newUser();
  let lock: Lock | undefined;
  void user.locks.acquire("dead", {}).then((taken) => (lock = taken));
  await eventually("it waits", async () => (await db.count({ prefix })) > places.length);
  await leap(PLACE_MAX_SECONDS + 1);
  // A watch looks for expiries on its client's timers.
  await eventually("it has the lock", () => lock ?? user.pass(0.1));
});

test("a call that enters ahead of the stored front is not overtaken", async () => {
  const held = await db.lock("front");
  const [key = "", value = ""] = readFileSync("test/fixtures/locks/layout_3.tsv", "utf8").trim().split("\t");
  const front = Buffer.from(key, "hex");
  await using slow = await newUser();
  await using quick = await newUser();
  let resume = (): void => {};
  const stalled = new Promise<void>((resolve) => (resume = resolve));
  slow.wire.before = (command) => (command === "DirectPrewrite" ? stalled : undefined);
  const late = slow.locks.acquire("front", {});
  await eventually("it has a ticket", () => slow.wire.sent("Scan") > 0);
  const early = quick.locks.acquire("front", {});
  const prefix = keysOf("front", "line");
  const place = await eventually("it waits", async () => (await db.scan({ prefix }).toArray())[0]);
  const fronts = db.text.watch(front);
  await fronts.ready;
  await held.release();
  const second = await early;
  assert.is((await fronts.next()).value?.value, value.replace("2", `${place.key.at(-1)}`));
  await fronts.return();
  assert.ok(((await db.ttl(front)) ?? 0) <= 2);
  resume();
  await eventually("the front is removed", async () => (await db.get(front)) === undefined);
  const last = db.lock("front");
  await eventually("both wait", async () => (await db.count({ prefix })) === 2);
  await second.release();
  const third = await late;
  await third.release();
  assert.ok((await last).token > third.token);
});

/** Passes a lock on to a further call, which has waited in the line as one of `places`. */
async function handOver(name: string, held: Lock, places: number): Promise<Lock> {
  const next = db.lock(name);
  await eventually("it waits", async () => (await db.count({ prefix: keysOf(name, "line") })) === places);
  await held.release();
  return next;
}

test("a client whose commits are slower than a hand-over gets its turn", async () => {
  await using slow = await newUser();
  const front = keysOf("far", "front");
  let held = await db.lock("far");
  const stalled: (() => void)[] = [];
  slow.wire.before = (command) =>
    command === "DirectPrewrite" ? new Promise((resume) => stalled.push(resume)) : undefined;
  const waiting = slow.locks.acquire("far", {});
  try {
    await eventually("it enters the line", () => stalled.length === 1);
    held = await handOver("far", held, 1);
    // This front hides the slow client and never expires.
    await db.json.put(front, `${held.token}`);
    stalled[0]?.();
    await eventually("it removes the front", () => stalled.length === 2);
    held = await handOver("far", held, 2);
    stalled[1]?.();
    await eventually("that commit ends", async () => stalled.length > 2 || (await db.get(front)) === undefined);
    assert.is(stalled.length, 2);
  } finally {
    slow.wire.before = () => {};
    for (const resume of stalled) resume();
    await held.release();
  }
  await waiting;
});

test("a call that does not wait leaves the front alone, so hand-overs cannot make it retry", async () => {
  await using user = await newUser();
  await using _ = await db.lock("once");
  await db.json.put(keysOf("once", "front"), `${2n ** 62n}`);
  assert.match(await rejection(user.locks.acquire("once", ONCE)), "Timeout");
  assert.is(user.wire.sent("DirectPrewrite") + user.wire.sent("Prewrite"), 0);
});

test("a renewal passes guarded commits that fill the client's window", async () => {
  await using user = await newUser();
  const lock = await user.locks.acquire("busy", {});
  const lease = () => db.text.get(keysOf("busy", "lease"));
  const before = await lease();
  let resume = (): void => {};
  const stalled = new Promise<void>((resolve) => (resume = resolve));
  const isGuarded = ({ primaryKey }: kvrpcpb.ICommitRequest) => text(primaryKey ?? undefined)?.startsWith("busy");
  user.wire.before = (command, request) => (command === "Commit" && isGuarded(request) ? stalled : undefined);
  const writes = Array.from({ length: WINDOW_CALLS + 20 }, (_, i) =>
    user.transactions.run(TEXT, (txn) => txn.put(`busy${i}`, ""), { lock }),
  );
  await eventually("the window is full", () => user.wire.sent("Commit") >= WINDOW_CALLS);
  user.pass(10);
  await eventually("it is renewed", async () => (await lease()) !== before);
  resume();
  await Promise.all(writes);
});

test("a call finds its own lock after an unknown outcome", async () => {
  await using user = await newUser({ retryBudgetMs: 0 });
  user.wire.unanswered.add("DirectPrewrite").add("Prewrite");
  user.wire.before = () => {
    if (user.wire.sent("Scan") > 1) user.wire.unanswered.clear();
  };
  const lock = await user.locks.acquire("unknown", ONCE);
  assert.is(await db.json.get(keysOf("unknown", "token")), `${lock.token}`);
});

test("a call that has given up is not made the holder by its late request", async () => {
  await using user = await newUser();
  const stopping = new AbortController();
  user.wire.lost.add("DirectPrewrite");
  let resume = (): void => {};
  const stalled = new Promise<void>((resolve) => (resume = resolve));
  user.wire.before = (command) => {
    if (stopping.signal.aborted) user.wire.lost.clear();
    else if (command === "DirectPrewrite") stopping.abort();
    // The commit's own cleanup would refuse the late request too.
    return command === "CheckSecondaryLocks" || command === "BatchRollback" ? stalled : undefined;
  };
  assert.match(await rejection(user.locks.acquire("late", { signal: stopping.signal })), "Aborted");
  await eventually("it has left", () => user.locks.isIdle);
  assert.is((await Promise.all(user.wire.late.map((deliver) => deliver())).finally(resume)).length, 1);
  assert.is(await db.count({ prefix: keysOf("late") }), 0);
});

test("connect() has locks where it has transactions, and stores without expiry are refused", async () => {
  await using client = await connect(started.cluster.pdEndpoints, OPTIONS);
  await Promise.all([1, 2, 3].map(async () => (await client.lock("connect")).release()));
  await using raw = await connect(started.cluster.pdEndpoints, OPTIONS);
  await raw.get("k");
  assert.match(await rejection(raw.lock("connect")), "ApiVersionNotMatched");
  await using user = await newUser({}, new Wire());
  user.wire.answer("Get", (response) => void Object.assign(response, { keepsExpiry: false }));
  assert.match(await rejection(user.locks.acquire("tikv", {})), /Refused: lock\(\) needs/);
});

test("the stored layout is that of the fixture, whose holder and waiter are respected", async () => {
  const file = new URL("../../../../../test/fixtures/locks/layout_1.tsv", import.meta.url);
  const rows = readFileSync(file, "utf8")
    .trim()
    .split("\n")
    .map((line) => line.split("\t") as [string, string]);
  await db.batchPut(rows.map(([key, value]) => ({ key: Buffer.from(key, "hex"), value })));
  await using user = await newUser();
  const attempt = () => rejection(user.locks.acquire("leader", ONCE));
  assert.match(await attempt(), "Timeout");
  user.pass(90);
  assert.match(await attempt(), "Timeout");
  await db.delete([...keysOf("leader", "line"), 2n]);
  const { token } = await user.locks.acquire("leader", ONCE);
  for (const [key, value] of rows.slice(0, 2)) {
    assert.is(await db.text.get(Buffer.from(key, "hex")), value.replaceAll('"1"', `"${token}"`));
  }
  await db.json.put(keysOf("junk", "lease"), 5);
  assert.match(await rejection(db.lock("junk")), /Undecodable.*not a lock lease/);
});

test.run();
