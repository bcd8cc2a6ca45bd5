/** The order of reservations, and their end when a client dies or freezes. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RESERVATION_MS, utf8 } from "../../../../../src/base/index.js";
import { composeTs, keyFromRaw } from "../../../../../src/format/codec/index.js";
import { Reservations } from "../../../../../src/store/storage/lock/reservations.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";

const keys = [keyFromRaw(utf8("hot"))];

function table() {
  const clock = new FakeClock();
  const time = new FakeTimers(clock);
  const reservations = new Reservations(time, clock, { note() {} });
  const events: string[] = [];
  const reserve = (id: bigint) => {
    const client = new AbortController();
    void reservations
      .reserve({ id, keys, isLast: true, gone: client.signal })
      .then((it) => events.push(`${id} ${it}`));
    return client;
  };
  const prewrite = (startTs: bigint) => {
    const request = { kind: "prewrite", startTs, forUpdateTs: 0n } as never;
    return reservations.holdsBack({ request, keys, startedMs: 0, deadlineMs: Infinity }, () =>
      events.push(`${startTs} writes`),
    );
  };
  return {
    clock,
    time,
    reservations,
    reserve,
    prewrite,
    news: () => nextTurn().then(() => events.splice(0)),
  };
}

test("the oldest comes next, and a client that reserves nothing waits for one turn", async () => {
  const { news, prewrite, reservations, reserve } = table();
  for (const id of [2n, 6n, 3n]) reserve(id);
  assert.equal([1n, 2n, 5n].map(prewrite), [false, false, true]);
  assert.equal(await news(), ["2 granted"]);
  reservations.release(2n);
  assert.equal(await news(), ["5 writes", "3 granted"]);
  reservations.release(3n);
  assert.equal(await news(), ["6 granted"]);
});

test("a dead holder loses its turn at once, and a frozen one after a second", async () => {
  const { news, prewrite, reservations, reserve, time } = table();
  const dying = reserve(1n);
  reserve(2n);
  dying.abort();
  assert.ok(prewrite(3n));
  time.advance(RESERVATION_MS - 1);
  assert.equal(await news(), ["1 granted", "2 granted"]);
  time.advance(1);
  assert.equal(await news(), ["3 writes"]);
  assert.ok(reservations.isEmpty);
});

test("a loser that reserves nothing gets an open turn, and unused ones are rare", async () => {
  const { news, reservations, reserve, time } = table();
  const command = (startTs: bigint) =>
    ({ keys, request: { kind: "prewrite", startTs, tryOnePc: true } }) as never;
  const pass = (...ids: bigint[]) => {
    for (const id of ids) reservations.release(id);
    return news();
  };
  for (let id = 1n; id <= 7n; id++) reserve(id);
  const told: bigint[] = [];
  const lose = (startTs: bigint) =>
    reservations.onConflict(command(startTs), () => told.push(startTs));
  lose(20n);
  assert.equal(told, []);
  assert.equal(await pass(1n, 2n), ["1 granted", "2 granted"]);
  assert.equal(told, [20n]);
  reservations.onWritten(command(21n));
  lose(22n);
  assert.equal(await pass(3n, 4n), ["3 granted", "4 granted"]);
  time.advance(100);
  lose(23n);
  assert.equal(await pass(5n, 6n), ["5 granted", "6 granted", "7 granted"]);
  time.advance(500);
  assert.equal(told, [20n, 22n, 23n], "a long holder delays no answer for long");
});

for (const [title, beganMs, lengthMs] of [
  ["a loser that has retried gets the time of two attempts", 0, 1500],
  ["a slow attempt that is no retry gets the usual turn", 400, 100],
] as const) {
  test(`${title}, wherever its hot key is`, async () => {
    const { clock, news, reservations, reserve, time } = table();
    const all = [...Array.from({ length: 200 }, (_, i) => keyFromRaw(utf8(`cold${i}`))), ...keys];
    const tsAt = (ms: number) => composeTs(BigInt(10_000 + ms), 0n);
    const lose = (ms: number) => {
      const request = { kind: "prewrite", startTs: tsAt(ms), tryOnePc: true };
      reservations.onConflict({ keys: all, request, startedMs: clock.turnMs() } as never, () => {});
    };
    reserve(1n);
    reservations.renew(1n, keys[0] as Uint8Array, tsAt(0));
    lose(-700);
    reservations.release(1n);
    for (const ms of [100, 400, 200]) time.advance(ms);
    reserve(2n);
    lose(beganMs);
    reservations.release(2n);
    time.advance(lengthMs - 1);
    reserve(3n);
    assert.equal(await news(), ["1 granted", "2 granted"]);
    time.advance(1);
    assert.equal(await news(), ["3 granted"]);
  });
}

test.run();
