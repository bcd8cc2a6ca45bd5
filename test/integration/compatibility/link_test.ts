/**
 * Programs, PDs and stores from before the link, in each mix with today's. The link is used where both of its ends
 * have it, and calls answer the same everywhere.
 * @full
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { sleep } from "../../../src/base/timers/index.js";
import { open, type Transaction } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { historyOf } from "../../support/open/call_history.js";
import { besideQueue, HOT_KEY } from "../../support/open/hot_counter.js";
import type { Program } from "../../support/procedures/host.js";
import { openOf, programOf } from "../../support/procedures/old_builds.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { seedOf } from "../../support/seeds.js";
import { tmpDir } from "../../support/tmp.js";

const SEED = BigInt(seedOf(1));
const STEPS = 40;
const ANY = "127.0.0.1:0";
const old = await programOf("acddc42e");
/** The first version with the link. Its transactions begin with a direct call. */
const linked = await programOf("beb3ad37");
/** Its retries ask the store to reserve keys. */
const reserving = await programOf("514c5127");

async function historyAt(opening: typeof open, place: string): Promise<unknown[]> {
  const db = await opening(place, PATIENT);
  await db.batchDelete([..."abc"]);
  for (const sum of [1, 2, 3]) {
    const add = db.text.transaction(async (txn) => txn.put("a", `${Number((await txn.get("a")) ?? 0) + 1}`));
    assert.is(await add.then(() => db.text.get("a")), `${sum}`);
  }
  return historyOf(db.text, SEED, STEPS).finally(() => db.close());
}

async function check(
  pdProgram: Program | undefined,
  storeProgram: Program | undefined,
  hasLink: boolean,
  settings = {},
) {
  const openOld = await openOf(old as Program);
  const expected = await historyAt(open, ":memory:");
  const pd = new Rutile(["pd", "--client-urls", `http://${ANY}`, "--data-dir", tmpDir("pd")], pdProgram);
  let store: Rutile | undefined;
  try {
    const address = (await pd.ready()).pd as string;
    const args = [
      "store",
      "--pd-endpoints",
      address,
      "--addr",
      ANY,
      "--status-addr",
      ANY,
      "--data-dir",
      tmpDir("store"),
    ];
    store = new Rutile(args, { ...storeProgram, env: { ...storeProgram?.env, ...settings } });
    const { status } = await store.ready();
    const usedLink = async () =>
      /_count\{type="link_update".*\} [1-9]/.test(await (await fetch(`http://${status}/metrics`)).text());
    assert.equal(await historyAt(openOld, `rutile://${address}`), expected, `an old program, SEED=${SEED}`);
    assert.not.ok(await usedLink());
    assert.equal(await historyAt(open, `rutile://${address}`), expected, `a new program, SEED=${SEED}`);
    assert.is(await usedLink(), hasLink);
    const openLinked = await openOf(linked as Program);
    assert.equal(
      await historyAt(openLinked, `rutile://${address}`),
      expected,
      `a program of the first link, SEED=${SEED}`,
    );
  } finally {
    await store?.stop();
    await pd.stop();
  }
}

const withOld = old === undefined ? test.skip : test;
withOld("a new PD and a new store", () => check(undefined, undefined, true));
withOld("an old PD and a new store", () => check(old, undefined, true));
withOld("a new PD and an old store", () => check(undefined, old, false));
withOld("a store of the first link", () => check(undefined, linked, true));
withOld("an old PD and an old store", () => check(old, old, false));
withOld("a new store that serves no link", () =>
  check(undefined, undefined, false, { RUTILE_SERVER_ENABLE_REQUEST_BATCH: "false" }),
);

withOld("programs of 0.5.0 commit beside an unbroken queue for their key", async () => {
  const server = new Rutile(["start", ...ANY_PORTS, "--data-dir", tmpDir("hot")]);
  const place = `rutile://${(await server.ready()).pd}`;
  const ways = [{}, { pessimistic: true }, { onePc: false, asyncCommit: false }];
  const thinkMs = [0, 0, 400, 0, 0];
  try {
    await using older = await (await openOf(reserving as Program))(place, PATIENT);
    for (const way of ways)
      await besideQueue(place, async () => {
        const add = async (txn: Transaction, ms: number) => {
          const sum = Number(await txn.text.get(HOT_KEY));
          await sleep(ms);
          await txn.put(HOT_KEY, `${sum + 1}`);
        };
        await Promise.all(thinkMs.map((ms) => older.transaction((txn) => add(txn, ms), way)));
        return thinkMs.length;
      });
  } finally {
    await server.stop();
  }
});

withOld("a program of 0.5.0 waits for the shared lock of a retry", async () => {
  const server = new Rutile(["start", ...ANY_PORTS, "--data-dir", tmpDir("shared")]);
  const place = `rutile://${(await server.ready()).pd}`;
  try {
    await using older = await (await openOf(reserving as Program))(place, PATIENT);
    await using db = await open(place, PATIENT);
    let runs = 0;
    await db.transaction(
      async (txn) => {
        await txn.get("price");
        await txn.put("order", "paid");
        const write = older.put("price", `${++runs}`, {
          pessimistic: runs === 3,
          lockWaitMs: 0,
        } as object);
        assert.is(await write.catch(({ code }) => code), runs < 3 ? undefined : "RUTILE:Client:LockTimeout");
      },
      { isolation: "serializable" },
    );
    await older.put("price", "free");
    assert.is(runs, 3);
  } finally {
    await server.stop();
  }
});

test.run();
