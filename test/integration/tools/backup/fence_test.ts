/**
 * Clients that were connected before a restore began, and so need no routes from PD.
 * @full
 */

import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, connect } from "../../../../src/client/index.js";
import { open } from "../../../../src/open/index.js";
import { PdClient } from "../../../../src/pd_client/index.js";
import { markRestoring } from "../../../../src/tools/import_export/index.js";
import { done } from "../../../support/backup/moments.js";
import { PATIENT } from "../../../support/client/cluster.js";
import { ANY_PORTS } from "../../../support/process/rutile.js";
import { startRutile, THREE_STORES } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";
import { take } from "../../../support/watch/changes.js";

const UNFINISHED = /a restore into this cluster has not finished/;
const outcomeOf = (call: Promise<unknown>): Promise<string> => call.then(() => "served", String);

const SHAPES = {
  "one store": ["start", ...ANY_PORTS],
  "three stores of API V2": [...THREE_STORES, "--api-version", "2"],
};

for (const [name, args] of Object.entries(SHAPES)) {
  test(`${name}: no call is served during a restore, nor later at a timestamp within it`, async () => {
    const { ready, stop } = await startRutile({ args });
    const pd = new PdClient({ endpoints: [ready.pd] });
    const openDb = async () => (await open(`rutile://${ready.pd}`, PATIENT)).text;
    type Db = Awaited<ReturnType<typeof openDb>>;
    // Each has a client of its own, because the first refusal makes a client forget its routes.
    const calls: ((db: Db) => Promise<unknown>)[] = [
      (db) => db.get("k"),
      (db) => db.put("k", "overwritten"),
      (db) => db.count({}),
      (db) => db.transaction((txn) => txn.put("k", "overwritten")),
    ];
    const rawCalls: ((raw: Client) => Promise<unknown>)[] = [
      (raw) => raw.get("r"),
      (raw) => raw.put("r", "overwritten"),
    ];
    const [db, ...dbs] = await Promise.all([openDb(), ...calls.map(openDb)]);
    const raws = await Promise.all(
      rawCalls.map(() => connect({ pdEndpoints: [ready.pd], apiVersion: "auto", ...PATIENT })),
    );
    const callAll = (): Promise<string[]> =>
      Promise.all([
        ...calls.map((call, at) => outcomeOf(call(dbs[at] as Db))),
        ...rawCalls.map((call, at) => outcomeOf(call(raws[at] as Client))),
      ]);
    try {
      for (const outcome of await callAll()) assert.is(outcome, "served");
      await db.put("k", "backed up");
      const backup = join(tmpDir("fence"), "backup");
      await done("--pd", ready.pd, "backup", backup);
      const watch = db.watch({ prefix: "k" });
      await watch.ready;
      const watching = outcomeOf(take(watch, 1));

      await markRestoring(pd, true);
      for (const outcome of await callAll()) assert.match(outcome, UNFINISHED);
      const begun = await db.begin();
      await done("--pd", ready.pd, "restore", "--force", backup);

      assert.match(await watching, /restore/);
      assert.match(await outcomeOf(begun.get("k")), "half restored at the timestamp");
      assert.is(await db.get("k"), "backed up");
      for (const outcome of await callAll()) assert.is(outcome, "served");
    } finally {
      pd.close();
      await Promise.all([db, ...dbs, ...raws].map((client) => client.close()));
      await stop();
    }
  });
}

test.run();
