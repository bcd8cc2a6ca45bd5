/** The order of a store's work within a turn of the event loop. */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { afterPoll, atTurnEnd, REAL_CLOCK } from "../../../../src/base/timers/index.js";
import { NODE_TIMERS } from "../../../../src/base/timers/real.js";

test("arrivals come first, and the rounds that they cause run in the same turn", async () => {
  const log: string[] = [];
  atTurnEnd(() => log.push("waiting round"));
  afterPoll(() => {
    log.push("decode");
    atTurnEnd(() => {
      log.push("raft");
      atTurnEnd(() => log.push("apply"));
    });
  });
  assert.equal(log, []);
  await nextTurn();
  assert.equal(log, ["decode", "waiting round", "raft", "apply"]);
});

test("tasks that keep waking each other run once in a turn", async () => {
  const runs = { decode: 0, raft: 0, apply: 0 };
  const decode = (): void => void (++runs.decode < 3 && afterPoll(decode));
  const raft = (): void => void (++runs.raft && atTurnEnd(apply));
  const apply = (): void => void (++runs.apply < 3 && atTurnEnd(raft));
  afterPoll(decode);
  atTurnEnd(raft);
  for (const count of [1, 2, 3, 3]) {
    await nextTurn();
    assert.equal(runs, { decode: count, raft: count, apply: count });
  }
});

test("an error ends the turn, and the other tasks run in the next one", () => {
  const { setImmediate } = NODE_TIMERS;
  const turns: (() => void)[] = [];
  const log: string[] = [];
  NODE_TIMERS.setImmediate = ((turn: () => void) => turns.push(turn)) as never;
  try {
    afterPoll(() => {
      throw new Error("a bug");
    });
    afterPoll(() => log.push("decode"));
    atTurnEnd(() => log.push("round"));
    assert.throws(() => turns.shift()?.(), /a bug/);
    assert.equal(log, []);
    turns.shift()?.();
    assert.equal([log, turns], [["decode", "round"], []]);
  } finally {
    NODE_TIMERS.setImmediate = setImmediate;
  }
});

test("the clock of a turn shows the newest reading, and never one from before a wait", async () => {
  for (const wait of [() => nextTurn(), () => sleep(2)]) {
    const sharedMs = REAL_CLOCK.turnMs();
    while (performance.now() === sharedMs);
    assert.is(REAL_CLOCK.turnMs(), sharedMs);
    const ownMs = REAL_CLOCK.monotonicMs();
    assert.ok(ownMs > sharedMs);
    assert.is(REAL_CLOCK.turnMs(), ownMs);
    await wait();
    assert.ok(performance.now() <= REAL_CLOCK.turnMs());
  }
});

test.run();
