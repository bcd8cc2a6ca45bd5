/**
 * Clients of the last release and of today share a lock.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, open } from "../../../src/open/index.js";
import { NO_DEADLINES, PATIENT, rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { LAST_RELEASE, openOf, programOf } from "../../support/procedures/old_builds.js";
import { setUp } from "../../support/set_up.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const OPTIONS = { ...PATIENT, ...NO_DEADLINES };
const program = await programOf(LAST_RELEASE);
const withOld = program === undefined ? test.skip : test;
let started: Awaited<ReturnType<typeof startTxnCluster>>;
/** Those with an even index are old. */
let clients: [Client, Client, Client, Client];

setUp(test, async () => {
  started = await startTxnCluster();
  const openOld = program ? await openOf(program) : open;
  const { pdEndpoints } = started.cluster;
  const both = () => Promise.all([openOld(pdEndpoints, OPTIONS), open(pdEndpoints, OPTIONS)]);
  clients = [...(await both()), ...(await both())];
});
test.after(() => Promise.all(clients.map((db) => db.close())).then(started.stop));

const lineOf = (name: string) => ["rutile", "lock", Buffer.from(name), "line"];

function untilWaiting(name: string, count: number): Promise<unknown> {
  return eventually(`${count} wait`, async () => (await clients[1].count({ prefix: lineOf(name) })) === count);
}

withOld("each version excludes the other, and their waiters are served in order", async () => {
  for (const [at, holder] of clients.slice(0, 2).entries()) {
    const name = `order ${at}`;
    const held = await holder.lock(name);
    const [turns, served]: [Promise<void>[], number[]] = [[], []];
    for (const [number, db] of clients.entries()) {
      assert.match(await rejection(db.lock(name, { timeoutMs: 0 })), "Timeout");
      const turn = db.lock(name).then((lock) => {
        served.push(number);
        return lock.release();
      });
      turns.push(turn);
      await untilWaiting(name, number + 1);
    }
    assert.equal(served, []);
    await Promise.all([held.release(), ...turns]);
    assert.equal(served, [0, 1, 2, 3]);
  }
});

withOld("crowds of both versions are all served, one at a time and with rising tokens", async () => {
  let [token, isHeld] = [0n, false];
  const work = async (db: Client): Promise<void> => {
    for (let round = 0; round < 5; round++) {
      await using lock = await db.lock("crowd");
      assert.ok(!isHeld && lock.token > token);
      [token, isHeld] = [lock.token, true];
      await db.transaction((txn) => txn.increment("turns"), { lock, retry: 0 });
      isHeld = false;
    }
  };
  await Promise.all(clients.flatMap((db) => [work(db), work(db), work(db)]));
  assert.is(Number(await clients[1].increment("turns")), 61);
});

test.run();
