/**
 * A program that does not know expiry in transactions, beside one that does: it refuses such writes, and
 * directories, backups and exports that hold them. Until the first one, a directory can go back to it.
 * @full
 */

import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Client } from "../../../src/client/index.js";
import { runCtl } from "../../support/client/ctl.js";
import type { Program } from "../../support/procedures/host.js";
import { programOf } from "../../support/procedures/old_builds.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";
import { failure, pairs, Wire, wiredClient } from "../../support/txn/cluster.js";

const TTL = { ttlSeconds: 100_000 };
const folder = tmpDir("upgrade");
const START = ["start", ...ANY_PORTS, "--data-dir", join(folder, "data")];
const [BACKUP, EXPORT] = [join(folder, "backup"), join(folder, "pairs.bin")];

/** Runs `work` while a program serves the directory; by default this version. */
async function serving(
  program: Program | undefined,
  work: (client: Client, pd: string, wire: Wire) => Promise<void>,
  args = START,
): Promise<void> {
  const node = new Rutile(args, program);
  try {
    const pd = (await node.ready()).pd as string;
    const wire = new Wire();
    const client = await wiredClient({ pdEndpoints: [pd] }, wire);
    await work(client, pd, wire).finally(() => client.close());
  } finally {
    await node.stop();
  }
}

async function refusalOf(old: Program, args: readonly string[]): Promise<string> {
  const command = new Rutile(args, { isServer: args[0] === "start", ...old });
  assert.is((await command.exited).code, 1, command.stderr);
  return command.stderr;
}

const all = (client: Client): Promise<string[]> => client.transaction((txn) => pairs(txn.scan({})));

async function upgradeFrom(old: Program): Promise<void> {
  await serving(old, async (client, _pd, wire) => {
    await client.transaction((txn) => txn.put("a", "old"));
    const isRefused = async (): Promise<void> => {
      const { message } = await failure(client.transaction((txn) => txn.put("b", "1", TTL)));
      assert.match(message, /is not committed.*Rutile before 0.3.0/);
    };
    await isRefused();
    assert.is(wire.sent("Prewrite"), 1);
    // As in a cluster where a new store has answered the client's question.
    wire.answer("Get", (response) => void Object.assign(response, { keepsExpiry: true }));
    await isRefused();
    assert.is(wire.sent("Prewrite"), 2);
  });
  await serving(undefined, (client) => client.transaction((txn) => txn.put("c", "new")));
  await serving(old, async (client) => assert.equal(await all(client), ["a=old", "c=new"]));
  await serving(undefined, async (client, pd) => {
    await client.transaction((txn) => txn.put("b", "1", TTL));
    for (const args of [
      ["backup", BACKUP],
      ["export", "--txn", EXPORT],
    ]) {
      assert.is((await runCtl("--pd", pd, "--timeout", "60", ...args)).code, 0);
    }
  });
  assert.match(await refusalOf(old, START), /has format 2, written by v\S+; this is v0.1.0/);
  await serving(undefined, async (client) => assert.equal(await all(client), ["a=old", "b=1", "c=new"]));
  const isEmptyAfterRefusals = async (client: Client, pd: string): Promise<void> => {
    const ctl = ["ctl", "--pd", pd, "--timeout", "60"];
    assert.match(await refusalOf(old, [...ctl, "restore", BACKUP]), "has format 3");
    assert.match(await refusalOf(old, [...ctl, "import", "--txn", EXPORT]), "expires");
    assert.equal(await all(client), []);
  };
  await serving(old, isEmptyAfterRefusals, ["start", ...ANY_PORTS, "--data-dir", join(folder, "empty")]);
}

const old = await programOf("f8c8a979");
if (old === undefined) test.skip("from f8c8a979", () => {});
else test("from f8c8a979, back, and forth for good", () => upgradeFrom(old));

test.run();
