/** The work of the bundled engine's fetches, on a model of the binding. */
import { mock } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, type TikvError, utf8, utf8Decode } from "../../../src/base/index.js";
import { decodeAnswers, encodeNeeds, type Found, type Need, pointNeed } from "../../../src/engine/cold/need.js";
import { FetchJobs } from "../../../src/engine/rocksdb/fetch_job.js";
import type { NativeDb, OnChunk } from "../../../src/engine/rocksdb/native.js";
import { Pins } from "../../../src/engine/rocksdb/pins.js";
import { PIN_NONE, READ_THREADS } from "../../../src/engine/rocksdb/protocol.js";
import { seedsFrom } from "../../support/seeds.js";
import { setUp } from "../../support/set_up.js";

const PIN = 1;
let nowMs = 0;
setUp(test, async () => void mock.method(performance, "now", () => nowMs));
test.after(() => mock.restoreAll());

const nameOf = (n: number) => `${n}`.padStart(4, "0");
const seekOf = (from: number, to: number): Need => ({
  ...pointNeed(utf8(nameOf(from))),
  kind: "forward",
  bound: utf8(nameOf(to)),
  items: 1,
  bytes: 100,
});

/** `states`: the ascending keys of the newest state, and of the pin. */
function jobsOver(...states: [number[], number[]]) {
  const work = { seeks: 0, gets: 0, mostGets: 0, sharedSeeks: 0, seekMs: 0, failsAt: "" };
  const seek = (keys: number[], target: Uint8Array): string => {
    work.seeks++;
    nowMs += work.seekMs;
    return nameOf(keys.find((key) => key >= Number(utf8Decode(target))) ?? 9999);
  };
  const db = {
    async getParts(keys: Uint8Array[]) {
      work.mostGets = Math.max(work.mostGets, ++work.gets);
      await nextTurn();
      work.gets--;
      return keys;
    },
    iteratorFor: ({ key, bound }: Need) => ({
      nextParts(done: OnChunk) {
        const found = seek(states[0], key);
        done(undefined, found < utf8Decode(bound) ? [found, found] : [], true);
      },
      drop() {},
    }),
    seeker() {
      let [found, hasFailed] = ["", false];
      return {
        seek(target: Uint8Array) {
          assert.not.ok(hasFailed, "a failed iterator is not moved");
          work.sharedSeeks++;
          hasFailed = utf8Decode(target) === work.failsAt;
          found = seek(states[0], target);
        },
        nextParts: (done: OnChunk) => queueMicrotask(() => done(undefined, hasFailed ? [] : [found, found], false)),
        drop() {},
      };
    },
    iterator() {
      let found = "";
      return {
        seek(target: Uint8Array) {
          found = seek(states[1], target);
        },
        next: async () => ({ reversedPairs: [found, found], finished: false }),
      };
    },
  } as unknown as NativeDb;
  const pins = new Pins(db, () => true);
  pins.pin(PIN, utf8("marker"));
  const jobs = new FetchJobs(db, pins, (error) => error as TikvError);
  const read = async (job: { need: Need; pin: number }[]) => {
    const { found } = decodeAnswers(await jobs.answer(encodeNeeds(job, ({ pin }) => pin)));
    const keyIn = ({ bytes, isWhole, places }: Found) =>
      places.length === 0 && isWhole ? undefined : Number(utf8Decode(bytes.subarray(places[2], places[3])));
    return found.map((it) => (it instanceof Error ? (it as TikvError).code : keyIn(it)));
  };
  return { read, work };
}

test("ascending seeks pass each gap once, in the newest state and in a pin", async () => {
  for (const [pin, seeks] of [
    [PIN_NONE, 2],
    [PIN, 4],
  ] as const) {
    const { read, work } = jobsOver([101], [101]);
    const job = Array.from({ length: 128 }, (_, i) => ({ need: seekOf(2 * i, 2 * i + 1), pin }));
    assert.equal(
      await read(job),
      job.map(() => undefined),
    );
    assert.is(work.seeks, seeks);
  }
});

test("a pin passes a gap once, however small the jobs that seek in it", async () => {
  const { read, work } = jobsOver([5, 6, 7], [300]);
  for (let n = 0; n <= 300; n++)
    assert.equal(await read([{ need: seekOf(n, n + 1), pin: PIN }]), [n < 300 ? undefined : n]);
  assert.is(work.seeks, 2);
});

test("each seek of a job finds the first key of its own range and state", async () => {
  for (const seed of seedsFrom(0, 300)) {
    const prng = new Prng(BigInt(seed));
    const keys = (share = prng.pick([0, 1, 5, 90])) =>
      Array.from({ length: 400 }, (_, n) => n).filter(() => prng.ratio(share, 100));
    const [newest, pinned] = [keys(), keys()];
    let [to, pin] = [0, PIN_NONE];
    const job = Array.from({ length: 1 + prng.below(128) }, () => {
      if (prng.ratio(1, 30)) pin = prng.pick([PIN_NONE, PIN]);
      const from = prng.ratio(1, 30) ? prng.below(300) : to + prng.below(2);
      to = from + 1 + prng.below(2);
      const first = (pin === PIN ? pinned : newest).find((key) => from <= key && key < to);
      return { need: seekOf(from, to), pin, first };
    });
    assert.equal(
      await jobsOver(newest, pinned).read(job),
      job.map(({ first }) => first),
    );
  }
});

test("seeks share iterators while they are quick, and a damaged block fails only its own", async () => {
  const numbers = Array.from({ length: 64 }, (_, i) => 200 - i);
  const { read, work } = jobsOver(numbers.filter((n) => n % 3 === 0).reverse(), []);
  const sharedSeeks = async (): Promise<number> => {
    work.sharedSeeks = 0;
    assert.equal(
      await read(numbers.map((n) => ({ need: seekOf(n, n + 1), pin: PIN_NONE }))),
      numbers.map((n) => (nameOf(n) === work.failsAt ? "RUTILE:Engine:Corruption" : n % 3 === 0 ? n : undefined)),
    );
    return work.sharedSeeks;
  };
  assert.equal([await sharedSeeks(), await sharedSeeks()], [0, 64]);
  work.failsAt = nameOf(150);
  assert.is(await sharedSeeks(), 64);
  Object.assign(work, { failsAt: "", seekMs: 10 });
  assert.equal([await sharedSeeks(), await sharedSeeks()], [1, 0]);
  work.seekMs = 0;
  assert.equal([await sharedSeeks(), await sharedSeeks()], [0, 64]);
});

test("the gets of one job use all reading threads, and those of many leave one for writes", async () => {
  const numbers = Array.from({ length: 8 * READ_THREADS }, (_, n) => n);
  const job = numbers.map((n) => ({ need: pointNeed(utf8(nameOf(n))), pin: PIN_NONE }));
  const { read, work } = jobsOver([], []);
  for (const length of [1, 5, 1]) {
    work.mostGets = 0;
    for (const values of await Promise.all(Array.from({ length }, () => read(job)))) assert.equal(values, numbers);
    assert.is(work.mostGets, READ_THREADS);
  }
});

test.run();
