/** The order of reservations, and their end when a client dies or freezes. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RESERVATION_MS, utf8 } from "../../../../../src/base/index.js";
import { keyFromRaw } from "../../../../../src/format/codec/index.js";
import { Reservations } from "../../../../../src/store/storage/lock/reservations.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";

const keys = [keyFromRaw(utf8("hot"))];

function table() {
  const time = new FakeTimers();
  const reservations = new Reservations(time, { note() {} });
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

test.run();
