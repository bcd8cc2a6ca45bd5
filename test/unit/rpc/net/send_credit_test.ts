import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB } from "../../../../src/base/index.js";
import { ResetBudget } from "../../../../src/rpc/net/reset_budget.js";
import { SendCredit } from "../../../../src/rpc/net/send_credit.js";

/** Sends `total` bytes over a link of `bytesPerMs`; returns the longest wait of a ping. */
function send(credit: SendCredit, total: number, bytesPerMs: number, idleMs = 0): number {
  let left = total;
  let longest = 0;
  credit.onPing();
  credit.onAnswer(idleMs);
  while (left > 0) {
    for (let bytes = credit.take(left); bytes > 0; bytes = credit.take(left)) left -= bytes;
    assert.ok(credit.isShort || left === 0, "who waits is let on by a ping");
    credit.onPing();
    const ms = idleMs + credit.underWay / bytesPerMs;
    longest = Math.max(longest, ms);
    credit.onAnswer(ms);
    assert.is(credit.underWay, 0);
  }
  return longest;
}

test("a ping waits about a second at most, on links of 100 kB/s to 10 GB/s", () => {
  for (const bytesPerMs of [100, 1000, 4000, 100_000, 10_000_000]) {
    const longest = send(new SendCredit(), 50 << 20, bytesPerMs);
    assert.ok(longest < 3000, `${longest} ms at ${bytesPerMs} bytes a ms`);
  }
});

test("a fast link gets the most after a few pings, also a long one", () => {
  for (const idleMs of [0, 300]) {
    const credit = new SendCredit();
    send(credit, 64 << 20, 1_000_000, idleMs);
    assert.ok(credit.takeAll(1024 * KIB) && credit.takeAll(1024 * KIB), `${idleMs} ms`);
  }
});

test("what may go as one piece is bounded, and counts", () => {
  const credit = new SendCredit();
  assert.not(credit.takeAll(257 * KIB));
  assert.ok(credit.takeAll(256 * KIB));
  assert.is(credit.take(1), 0);
  assert.ok(credit.isShort);
});

test("resets: a burst, then a rate; never more than the library bears", () => {
  const taken = (budget: ResetBudget, nowMs: number): number => {
    let count = 0;
    while (budget.take(nowMs)) count++;
    return count;
  };
  const small = new ResetBudget(10, 5, 0);
  assert.is(taken(small, 0), 10);
  assert.is(taken(small, 1000), 4, "five a second, less the one that was refused");
  assert.is(taken(new ResetBudget(1_000_000, 1_000_000, 0), 0), 500);
});

test("the limit stays between 64 KiB and 4 MiB, however fast or slow pings are answered", () => {
  const credit = new SendCredit();
  const settledAt = (answerMs: number): number => {
    let sent = 0;
    for (let round = 0; round < 20; round++) {
      while (credit.take(1 << 30) > 0);
      sent = credit.underWay;
      credit.onPing();
      credit.onAnswer(answerMs);
    }
    return sent;
  };
  const most = settledAt(0);
  assert.ok(most >= 4096 * KIB && most < (4096 + 64) * KIB, `${most}`);
  assert.is(settledAt(60_000), 64 * KIB);
});

test.run();
