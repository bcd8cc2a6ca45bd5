/** The oldest timestamp at which a store has lately been read, against a list of all reads. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TS_MAX } from "../../../../../src/format/codec/index.js";
import { READ_PAUSE_MAX_MS } from "../../../../../src/format/region/index.js";
import { Readers, SLOT_MS } from "../../../../../src/store/storage/txn/readers.js";
import { testPrng } from "../../../../support/seeds.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";

test("no read within the pause is missed, and none counts for more than a slot longer", () => {
  const [prng, clock] = [testPrng(1), new FakeClock()];
  const readers = new Readers(clock, () => 0n);
  const all: { ts: bigint; atMs: number }[] = [];
  const oldestIn = (ms: number): bigint =>
    all.reduce((min, { atMs, ts }) => (atMs >= clock.monotonicMs() - ms && ts < min ? ts : min), TS_MAX);
  for (let step = 1; step < 2000; step++) {
    const ts = BigInt(step + prng.below(50));
    readers.note(ts);
    all.push({ ts, atMs: clock.monotonicMs() });
    clock.advance(prng.below(prng.ratio(1, 50) ? 100_000 : 150));
    const pauseMs = prng.ratio(1, 4) ? READ_PAUSE_MAX_MS : prng.below(3000);
    const found = readers.oldest(pauseMs) ?? TS_MAX;
    assert.ok(oldestIn(pauseMs + SLOT_MS) <= found && found <= oldestIn(pauseMs), `step ${step}`);
  }
});

test("a store that is read all the time forgets what is older than the longest pause", () => {
  const clock = new FakeClock();
  const readers = new Readers(clock, () => 0n);
  for (let ms = 0; ms <= 3 * READ_PAUSE_MAX_MS; ms += 20, clock.advance(20)) readers.note(BigInt(ms + 1));
  assert.is(readers.oldest(Number.POSITIVE_INFINITY), BigInt(2 * READ_PAUSE_MAX_MS - SLOT_MS + 1));
});

test("a read that GC has passed does not count, and hides no other", () => {
  const readers = new Readers(new FakeClock(), () => 10n);
  for (const ts of [0n, 9n, TS_MAX]) readers.note(ts);
  assert.is(readers.oldest(1000), undefined);
  readers.noteAll({ length: 3, oldestTs: 9n, ts: (item) => BigInt(11 - item) });
  assert.is(readers.oldest(1000), 10n);
});

test("a long request counts while it runs and for a pause after it, also if it fails", async () => {
  const clock = new FakeClock();
  const readers = new Readers(clock, () => 0n);
  const reading = readers.during(7n, Promise.reject(new Error("lost")));
  clock.advance(2 * READ_PAUSE_MAX_MS);
  assert.is(readers.oldest(1000), 7n);
  assert.is(await reading.catch((error: Error) => error.message), "lost");
  clock.advance(1000);
  assert.is(readers.oldest(1000), 7n);
  clock.advance(SLOT_MS + 1);
  assert.is(readers.oldest(1000), undefined);
});

test.run();
