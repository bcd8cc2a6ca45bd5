/**
 * Programs, PDs and stores of the last release, in each mix with today's: calls answer the same everywhere.
 * @full
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { historyOf } from "../../support/open/call_history.js";
import type { Program } from "../../support/procedures/host.js";
import { LAST_RELEASE, openOf, programOf } from "../../support/procedures/old_builds.js";
import { Rutile } from "../../support/process/rutile.js";
import { seedOf } from "../../support/seeds.js";
import { tmpDir } from "../../support/tmp.js";

const SEED = BigInt(seedOf(1));
const STEPS = 40;
const ANY = "127.0.0.1:0";
const old = await programOf(LAST_RELEASE);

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
    assert.equal(await historyAt(open, `rutile://${address}`), expected, `a new program, SEED=${SEED}`);
    assert.is(await usedLink(), hasLink);
    const ofOld = await historyAt(openOld, ":memory:");
    assert.equal(await historyAt(openOld, `rutile://${address}`), ofOld, `an old program, SEED=${SEED}`);
  } finally {
    await store?.stop();
    await pd.stop();
  }
}

const withOld = old === undefined ? test.skip : test;
withOld("a new PD and a new store", () => check(undefined, undefined, true));
withOld("an old PD and a new store", () => check(old, undefined, true));
withOld("a new PD and an old store", () => check(undefined, old, true));
withOld("an old PD and an old store", () => check(old, old, true));
withOld("a new store that serves no link", () =>
  check(undefined, undefined, false, { RUTILE_SERVER_ENABLE_REQUEST_BATCH: "false" }),
);

test.run();
