/** The law of support, for two stores whose beats are lost, late and repeated, and which pause and restart. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, Prng } from "../../../../../src/base/index.js";
import { type Beat, beatMessage, beatOf } from "../../../../../src/store/raftstore/liveness/beat.js";
import { BEATS_PER_TIMEOUT, Neighbour } from "../../../../../src/store/raftstore/liveness/neighbour.js";

function run(seed: number): { leased: number; lapses: number } {
  const prng = new Prng(BigInt(seed));
  let now = 0;
  const start = () => {
    const [rate, offset] = [prng.pick([0.96, 1, 1.04]), prng.below(1e6)];
    const clock = () => offset + now * rate;
    const timeoutMs = prng.pick([500, 1500, 1500]);
    const own = {
      processId: 1 + prng.nextU32(),
      startMs: clock(),
      timeoutMs,
      isStalled: () => false,
      ailments: () => 0,
    };
    // `lapsedAt`: on this clock, when the other store has last felt free to vote.
    return { clock, timeoutMs, other: new Neighbour(0, own), tickAt: 0, lapsedAt: 0 };
  };
  const stores = [start(), start()] as [ReturnType<typeof start>, ReturnType<typeof start>];
  let underWay: { to: number; at: number; beat: Beat }[] = [];
  let lossPercent = 0;
  const seen = { leased: 0, lapses: 0 };
  for (; now < 60_000; now += 10) {
    if (prng.ratio(1, 200)) lossPercent = prng.pick([0, 0, 50, 100]);
    for (const [i, j] of [
      [0, 1],
      [1, 0],
    ] as const) {
      if (prng.ratio(1, 1500)) stores[i] = start();
      const [store, far] = [stores[i], stores[j]];
      const { lapses } = store.other;
      for (const { at, beat, to } of underWay) if (to === i && at <= now) store.other.onBeat(beat, store.clock());
      underWay = underWay.filter(({ at, to }) => to !== i || at > now);
      if (store.clock() >= store.tickAt) {
        store.tickAt = store.clock() + store.timeoutMs / BEATS_PER_TIMEOUT + (prng.ratio(1, 50) ? 1400 : 0);
        store.other.tick();
        const beat = store.other.beat(store.clock());
        if (!prng.ratio(lossPercent, 100)) underWay.push({ to: j, at: now + prng.below(30), beat });
        if (prng.ratio(1, 10)) underWay.push({ to: j, at: now + prng.below(8000), beat });
      }
      if (store.other.lapses > lapses) far.lapsedAt = far.clock();
      seen.lapses += store.other.lapses - lapses;
      if (!far.other.isBinding) continue;
      assert.ok(far.other.backsUntilMs(far.lapsedAt - 1) <= far.clock(), `seed ${seed} at ${now}`);
      if (far.other.backsUntilMs(far.clock()) > far.clock()) seen.leased++;
    }
  }
  return seen;
}

test("no lease from before a lapse holds after it", () => {
  const runs = Array.from({ length: 100 }, (_, seed) => run(seed));
  assert.ok(runs.filter(({ lapses, leased }) => lapses > 0 && leased > 2000).length > 80);
});

test("the bytes of a beat are fixed; more may follow, and nonsense is no beat", () => {
  const beat = {
    processId: 1,
    stamp: 2,
    timeoutMs: 3,
    heardProcess: 4,
    heardStamp: 5,
    supportedStamp: 6,
    isStalled: true,
    ailments: 5,
  };
  const hex = `${["3ff0", "4000", "4008", "4010", "4014", "4018"].map((it) => it.padEnd(16, "0")).join("")}0105`;
  const message = beatMessage(1, 2, beat);
  const read = (text: string) => beatOf({ ...message, extraCtx: fromHex(text) });
  assert.equal([beatOf(message), read(hex), read(`${hex}ff`)], [beat, beat, beat]);
  assert.equal(read(hex.slice(0, -2)), { ...beat, ailments: undefined });
  for (const text of ["", hex.slice(4), "ff".repeat(49), "00".repeat(49)]) assert.is(read(text), undefined);
});

test.run();
