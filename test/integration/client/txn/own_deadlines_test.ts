/** Calls that share a request or a commit each keep their own time-out and signal. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, ok, utf8 } from "../../../../src/base/index.js";
import type { ClientParts } from "../../../../src/client/connect.js";
import { RAW_CLIENT_DEFAULTS } from "../../../../src/client/options/client.js";
import type { ClientTime } from "../../../../src/client/ports.js";
import { Counters } from "../../../../src/client/raw/counters.js";
import { RawRequests } from "../../../../src/client/raw/requests.js";
import type { TxnPairs } from "../../../../src/client/txn/single/pairs.js";
import { plus } from "../../../support/client/additions.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { failure, onTxnCluster, text, Wire, withSingleCalls } from "../../../support/txn/cluster.js";

const timeoutMs = 1_000_000;
const TIMEOUT = "RUTILE:Client:Timeout";
const run = onTxnCluster(test);

interface Rig {
  readonly calls: TxnPairs;
  readonly parts: ClientParts;
  readonly wire: Wire;
  /** Lets more than half of the time-out pass, and fires the timers that are due. */
  readonly pass: () => void;
}

function withRig(body: (rig: Rig) => Promise<void>): Promise<void> {
  const [clock, wire] = [new HeldClock(), new Wire()];
  const timers = new Map<() => void, number>();
  const time: ClientTime = {
    ...clock.clientTime,
    after: (ms, callback, isUpkeep) => {
      if (!isUpkeep) timers.set(callback, time.nowMs() + ms);
      return () => timers.delete(callback);
    },
  };
  const pass = (): void => {
    // The leap looks like a stall, after which an answer gets a moment more.
    for (const ms of [0.6 * timeoutMs, 1000]) {
      clock.advance(ms);
      for (const [fire, dueMs] of timers) if (dueMs <= time.nowMs() && timers.delete(fire)) fire();
    }
  };
  // Gets form groups only where there are direct calls. This port declines them all.
  const direct = { stampsWrites: true, call: async () => ok(EMPTY_BYTES) };
  return run(({ cluster }) =>
    withSingleCalls(
      cluster,
      { timeoutMs, regionTtlMs: 10 * timeoutMs },
      ({ rpc }) => ({ rpc: { direct, ...wire.over(rpc) }, time }),
      (calls, parts) => body({ calls, parts, wire, pass }),
    ),
  );
}

const outcome = (call: Promise<unknown>): Promise<unknown> => call.catch(({ code }) => code);

test("a get outlives the first of its group", () =>
  withRig(async ({ calls, pass }) => {
    await calls.put(utf8("get"), utf8("v"), {});
    const get = () => outcome(calls.get(utf8("get"), {}).then(text));
    const first = get();
    pass();
    const second = get();
    pass();
    assert.equal([await first, await second], [TIMEOUT, "v"]);
  }));

for (const [command, outcomes] of [
  ["Get", [TIMEOUT, 10n]],
  ["Prewrite", ["RUTILE:Client:CommitUndetermined", 11n]],
] as const) {
  test(`an increment outlives one whose time ends during their ${command}`, () =>
    withRig(async ({ calls, pass, wire }) => {
      const first = outcome(calls.increment(utf8(command), plus(1), {}));
      pass();
      const second = outcome(calls.increment(utf8(command), plus(10), {}));
      wire.before = (sent) => {
        if (sent === command && wire.sent(command) === 1) pass();
      };
      assert.equal([await first, await second], outcomes);
    }));
}

test("a raw increment has its own time, and adds nothing once it has given up", () =>
  withRig(async ({ parts, pass, wire }) => {
    const options = { ...RAW_CLIENT_DEFAULTS, ...NO_DEADLINES, pdEndpoints: [], timeoutMs };
    const newCounters = () => new Counters(new RawRequests(parts, options, new AbortController().signal));
    const [counters, key, abort] = [newCounters(), utf8("raw"), new AbortController()];
    await newCounters().add(key, plus(1), {});
    const sums = [
      outcome(counters.add(key, plus(10), {})),
      outcome(counters.add(key, plus(100), { signal: abort.signal })),
      outcome(counters.add(key, plus(1000), { timeoutMs: 2 * timeoutMs })),
    ];
    // The first swap only learns the value.
    wire.before = () => {
      wire.before = () => {};
      abort.abort();
      pass();
      sums.push(outcome(counters.add(key, plus(10_000), {})));
      pass();
    };
    await sums[0];
    assert.equal(await Promise.all(sums), [TIMEOUT, "RUTILE:Client:Aborted", 1001n, 11_001n]);
  }));

for (const question of ["getTimestamps", "getRegion", "getStore"] as const) {
  test(`a call ends by itself while another's ${question} has no answer`, () =>
    withRig(async ({ calls, parts }) => {
      const [key, over] = [utf8("k"), new AbortController()];
      await new Promise((asked) => {
        parts.pd[question] = () => new Promise<never>(asked);
        void outcome(calls.get(key, { signal: over.signal }));
      });
      assert.is((await failure(calls.get(key, { timeoutMs: 50 }))).code, TIMEOUT);
      const signal = AbortSignal.timeout(50);
      assert.is((await failure(calls.get(key, { signal }))).code, "RUTILE:Client:Aborted");
      over.abort();
    }));
}

test.run();
