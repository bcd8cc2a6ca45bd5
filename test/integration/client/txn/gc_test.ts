/**
 * The client and GC on a real cluster: what it reads stays while it reads, and what GC has passed is an
 * error, of the client's own and of the store's. The client's clock runs fast, so that the test need not
 * wait for its barrier.
 */

import { mock } from "node:test";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { LOGICAL_BITS } from "../../../../src/base/index.js";
import { type Client, GcTooEarlyError, isRetryable } from "../../../../src/client/index.js";
import { TXN_CLIENT_DEFAULTS } from "../../../../src/client/options/txn.js";
import type { ClientTime } from "../../../../src/client/ports.js";
import { REAL_TIME } from "../../../../src/client/real_time.js";
import { GcHold } from "../../../../src/client/txn/gc_hold.js";
import type { PdReply } from "../../../../src/format/region/index.js";
import type { GcState, PdClient } from "../../../../src/pd_client/index.js";
import type { Cluster } from "../../../../src/testing/index.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { clientOver, connectParts } from "../../../support/client/ports.js";
import { eventually } from "../../../support/eventually.js";
import { retryingPd } from "../../../support/pd/retrying.js";
import { setUp } from "../../../support/set_up.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { failure, pairs, startTxnCluster, text } from "../../../support/txn/cluster.js";

const test = suite("txn gc");
const clock = new HeldClock();
/** Far above any stall, because timestamps go on while the clock is held. A barrier outlives twice this. */
const LIFE_TIME_MS = 25_000;
const SPEED = 20;

let started: Awaited<ReturnType<typeof startTxnCluster>>;
let pd: PdClient;
setUp(test, async () => {
  started = await startTxnCluster({
    nowMs: clock.nowMs,
    config: { "gc.run-interval": "100ms", "gc.life-time": "25s", "gc.poll-interval": "50ms" },
  });
  pd = retryingPd(started.cluster.pdEndpoints);
});
test.after(async () => {
  pd.close();
  await started.stop();
});

const FAST: ClientTime = {
  ...REAL_TIME,
  nowMs: () => REAL_TIME.nowMs() * SPEED,
  after: (delayMs, callback) => REAL_TIME.after(delayMs / SPEED, callback),
};

async function connect(cluster: Cluster): Promise<Client> {
  const options = { ...TXN_CLIENT_DEFAULTS, pdEndpoints: cluster.pdEndpoints };
  const parts = await connectParts(options, "txn");
  return clientOver({ ...parts, time: FAST }, { ...options, ...NO_DEADLINES });
}

function mustOk<T>(reply: PdReply<T>): T {
  if (reply.ok) return reply.value;
  throw new Error(reply.error.message);
}

const stateOf = async (): Promise<GcState> => mustOk(await pd.getGcState());
const now = async (): Promise<bigint> => mustOk(await pd.getTimestamps(1));

async function put(client: Client, key: string, value: string): Promise<void> {
  await client.transaction(async (txn) => txn.put(key, value));
}

test("a living transaction and a snapshot keep what they see; GC follows when they end", async () => {
  const { cluster } = started;
  const client = await connect(cluster);
  const other = await connect(cluster);
  await put(other, "k", "old");
  const txn = await client.begin();
  const snapshot = await client.snapshot();
  for (let i = 0; i < 3; i++) await put(other, "k", `new${i}`);
  await other.close();
  const later = await now();
  await eventually("the client sets its barrier", async () => (await stateOf()).barriers.length > 0);
  clock.advance(2 * LIFE_TIME_MS);
  const isHeld = async (): Promise<boolean> => (await stateOf()).gcSafePoint === txn.startTs;
  await eventually("GC comes as far as the transaction", isHeld);
  const { barriers } = await stateOf();
  assert.is(barriers.length, 1, "one barrier for the client");
  assert.ok((await now()) > later + (BigInt(LIFE_TIME_MS) << LOGICAL_BITS), "the life time has passed");
  assert.is((await stateOf()).gcSafePoint, txn.startTs);
  assert.is(text(await txn.get("k")), "old");
  assert.equal(await pairs(snapshot.scan()), ["k=old"]);
  await txn.rollback();
  assert.is(text(await snapshot.get("k")), "old");
  await client.close();
  assert.equal((await stateOf()).barriers, []);
  await eventually("GC goes on", async () => (await stateOf()).gcSafePoint > later);
});

test("a retry outlives the start of its lost attempt, and holds GC back from its wait to its commit", async () => {
  const [client, other] = [await connect(started.cluster), await connect(started.cluster)];
  const barrier = async () => (await stateOf()).barriers.length;
  const holds = mock.method(GcHold.prototype, "add");
  let lostTs = 0n;
  await client.transaction(async (txn) => {
    await txn.put("hot", "mine");
    if (lostTs === 0n) {
      lostTs = txn.startTs;
      return put(other, "hot", "theirs");
    }
    await eventually("the client sets its barrier", async () => (await barrier()) > 0);
    clock.advance(2 * LIFE_TIME_MS);
    await eventually("GC passes the lost attempt", async () => (await stateOf()).gcSafePoint > lostTs);
  });
  const held = holds.mock.calls.map((call) => call.arguments[1]);
  holds.mock.restore();
  assert.equal(held, [...new Set(held)], "a timestamp that is held anew has no barrier for a while");
  await Promise.all([client.close(), other.close()]);
});

test("what GC has passed is an error, from PD at once, from the store without PD's help", async () => {
  const { cluster } = started;
  const client = await connect(cluster);
  await put(client, "gone", "old");
  const old = await client.timestamp();
  await client.transaction(async (txn) => txn.delete("gone"));
  // A client that holds nothing back and does not ask.
  const options = { ...TXN_CLIENT_DEFAULTS, pdEndpoints: cluster.pdEndpoints };
  const parts = await connectParts(options, "txn");
  Object.defineProperty(parts.pd, "updateServiceGcSafePoint", { value: undefined });
  const deaf = clientOver({ ...parts }, options);
  const txn = await deaf.begin();
  await txn.put("gone", "mine");
  const locking = await deaf.begin({ pessimistic: true });
  await put(client, "gone", "theirs");
  await clock.runUntil(eventually("GC passes", async () => (await stateOf()).gcSafePoint > locking.startTs));
  const snapshot = await deaf.snapshot(old);
  await eventually("the store hears of it", async () => {
    const outcome = await snapshot.get("gone").then(text, (error: Error) => error);
    return outcome instanceof GcTooEarlyError && outcome.gcSafePoint > locking.startTs;
  });
  const refused = [
    (): Promise<unknown> => client.snapshot(old),
    (): Promise<unknown> => snapshot.get("gone"),
    (): Promise<unknown> => pairs(snapshot.scan()),
    (): Promise<unknown> => pairs(snapshot.reverseScan()),
    (): Promise<unknown> => txn.get("k"),
    (): Promise<unknown> => txn.commit(),
    (): Promise<unknown> => locking.lockKeys(["gone"]),
  ];
  for (const [i, call] of refused.entries()) {
    const error = await failure(call());
    assert.instance(error, GcTooEarlyError, `${i}: ${error}`);
    assert.is(error.code, "RUTILE:Client:GcTooEarly");
    assert.not(isRetryable(error));
  }
  assert.is(txn.state, "rolledBack");
  const fresh = await client.snapshot();
  assert.is(text(await fresh.get("gone")), "theirs");
  await locking.rollback();
  await deaf.close();
  await client.close();
});

test.run();
