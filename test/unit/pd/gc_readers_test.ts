/** What PD makes of the stores' answers about their readers, and of missing ones. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { rutilepb } from "../../../src/format/pb/index.js";
import { GcReaders } from "../../../src/pd/server/gc_readers.js";
import type { StoreCallOutcome } from "../../../src/pd/server/grpc/store_call.js";
import { scheduleStore } from "../../support/pd/stores.js";
import { FakeClock } from "../../support/time/fake_clock.js";

const PAUSE_MS = 60_000;

function answer(fields: rutilepb.IOldestReadResponse): Uint8Array {
  const usual = { clusterId: 7, storeId: 2, watchedMs: PAUSE_MS };
  return rutilepb.OldestReadResponse.encode({ ...usual, ...fields }).finish();
}

/** Store 1 is read at 50. The term began `agoMs` ago, and PD has had no heartbeat since. */
async function oldest(ofSecond: StoreCallOutcome, agoMs = PAUSE_MS): Promise<bigint | undefined> {
  const clock = new FakeClock();
  const basic = { getStores: () => [scheduleStore(1), scheduleStore(2)] };
  const callStore = async (address: string): Promise<StoreCallOutcome> =>
    address.startsWith("store-1") ? answer({ storeId: 1, ts: 50 }) : ofSecond;
  const readers = new GcReaders({ id: 7n, basic }, { callStore, clock });
  clock.advance(agoMs);
  return (await readers.oldest(PAUSE_MS, new AbortController().signal))?.ts;
}

test("the oldest read of all stores counts; one of an older version holds nothing", async () => {
  assert.is(await oldest(answer({ ts: 40 })), 40n);
  for (const outcome of [answer({ ts: 60 }), answer({}), "unimplemented"] as const) {
    assert.is(await oldest(outcome), 50n);
  }
});

test("any timestamp may be in use for one pause after PD or a store has started", async () => {
  assert.is(await oldest(answer({}), PAUSE_MS - 1), 0n);
  assert.is(await oldest(answer({ watchedMs: PAUSE_MS - 1 })), 0n);
});

test("a store without an answer of its own holds everything, until it is long gone", async () => {
  const strangers = [answer({ storeId: 3 }), answer({ clusterId: 8 }), Uint8Array.of(0xff)];
  for (const outcome of ["silent", "gone", "other", ...strangers] as const) {
    assert.is(await oldest(outcome), 0n);
    assert.is(await oldest(outcome, 2 * PAUSE_MS), 50n);
  }
});

test.run();
