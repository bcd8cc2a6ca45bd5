/**
 * Members of 0.7.0 are refused, and their directories work once all members have stopped and start as this version.
 * @full
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../src/base/index.js";
import { open } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { freePort } from "../../support/free_ports.js";
import type { Program } from "../../support/procedures/host.js";
import { openOf, programOf } from "../../support/procedures/old_builds.js";
import { ANY_STORE_PORTS, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const ENV = { RUTILE_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL: "500ms" };
const TOO_OLD = /before 0.8.0, which is too old; stop all members of that version/;
const old = await programOf("789c2482");

async function isRefused(member: Rutile, why: RegExp): Promise<void> {
  assert.is((await member.exited).code, 1, member.stderr);
  assert.match(member.stderr, why);
}

(old ? test : test.skip)("PD and stores refuse each other, and the whole cluster is upgraded at once", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const [pdDir, ...dirs] = ["pd", "store", "store", "store", "store"].map((name) => tmpDir(name)) as [
    string,
    ...string[],
  ];
  const members: Rutile[] = [];
  const launch = (args: readonly string[], program?: Program): Rutile => {
    members.push(new Rutile(args, { ...program, env: { ...program?.env, ...ENV } }));
    return members.at(-1) as Rutile;
  };
  const pd = (program?: Program) => launch(["pd", "--client-urls", `http://${address}`, "--data-dir", pdDir], program);
  const store = (index: number, program?: Program) =>
    launch(["store", "--pd-endpoints", address, ...ANY_STORE_PORTS, "--data-dir", `${dirs[index]}`], program);
  try {
    const oldPd = pd(old);
    await oldPd.ready();
    const pdTooOld = /PD runs a version of Rutile before 0.8.0.*; stop all members, .* with this version$/m;
    await isRefused(store(3), pdTooOld);
    const stores = await fetch(`http://${address}/pd/api/v1/stores`);
    assert.match(await stores.text(), /not bootstrapped/i);
    const oldStores = [0, 1, 2].map((index) => store(index, old));
    await Promise.all(oldStores.map((it) => it.ready()));
    const before = await (await openOf(old as Program))(`rutile://${address}`, PATIENT);
    await before.put("k", "old").finally(() => before.close());
    await eventually("three replicas", async () => {
      const [region] = JSON.parse(await (await fetch(`http://${address}/pd/api/v1/regions`)).text()).regions;
      return region.peers.filter(({ role }: { role?: number }) => !role).length === 3 && !region.pending_peers?.length;
    });
    await isRefused(store(3), pdTooOld);
    const read = async (): Promise<unknown> => {
      await using early = await open(`rutile://${address}`, PATIENT);
      return await early.get("k");
    };
    const refusal = await read().catch((error: unknown) => error);
    assert.ok(refusal instanceof TikvError, `${refusal}`);
    assert.equal([refusal.code, TOO_OLD.test(refusal.message)], ["RUTILE:Client:Refused", true], refusal.message);

    await oldPd.stop();
    await pd().ready();
    await Promise.all(oldStores.map((running) => isRefused(running, TOO_OLD)));
    await isRefused(store(2, old), TOO_OLD);

    // PD keeps the old record of the third store, which stays down.
    await Promise.all([store(0).ready(), store(1).ready()]);
    const db = await open(`rutile://${address}`, PATIENT);
    try {
      await db.put("soon", "gone", { ttlSeconds: 1000 });
      assert.equal([await db.text.get("k"), await db.text.get("soon")], ["old", "gone"]);
      await store(2).ready();
      const { code, error } = await runCtl("--pd", address, "--timeout", "120", "consistency-check");
      assert.is(code, 0, error);
    } finally {
      await db.close();
    }
  } finally {
    await Promise.all(members.map(({ child, exited }) => child.kill("SIGKILL") && exited));
  }
});

(old ? test : test.skip)("a program does not share a directory that such a version has open", async () => {
  const dir = tmpDir("shared");
  const owner = await (await openOf(old as Program))(dir, { shared: true });
  const refusal = await rejection(open(dir, { shared: true })).finally(() => owner.close());
  assert.match(refusal, "is open in Rutile 0.7.0, which cannot share it");
});

test.run();
