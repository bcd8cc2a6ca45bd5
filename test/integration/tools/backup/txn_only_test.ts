/**
 * A store that only transactions have written is not searched for raw pairs. Whoever else writes ends that, so no
 * backup lacks a raw pair.
 * @full
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8Decode } from "../../../../src/base/index.js";
import { connect } from "../../../../src/client/index.js";
import { exportScannerOf } from "../../../../src/client/internal.js";
import { type Client, open } from "../../../../src/open/index.js";
import { done } from "../../../support/backup/moments.js";
import { runCtl } from "../../../support/client/ctl.js";
import { copyFixture } from "../../../support/engine/fixture.js";
import { bindingOfEnvironment, bindingPresent } from "../../../support/engine/harness.js";
import { eventually } from "../../../support/eventually.js";
import type { Program } from "../../../support/procedures/host.js";
import { programOf } from "../../../support/procedures/old_builds.js";
import { ANY_PORTS, Rutile, runRutile } from "../../../support/process/rutile.js";
import { startRutile, THREE_STORES } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";

const binding = bindingOfEnvironment();
const check = bindingPresent(binding) ? test : test.skip;
const older = await programOf("2450ab72");
const ENV = { RUTILE_ENGINE_BINDING: binding };
const PATIENT = { connectTimeoutMs: 120_000, timeoutMs: 120_000 };

/** Serves the directory during `work`, and then ends the server as `end` says. */
async function served(dir: string, end: "kill" | "stop", work: (pd: string) => Promise<unknown>, program?: Program) {
  const server = new Rutile(["start", "--data-dir", dir, ...ANY_PORTS], {
    ...program,
    env: { ...program?.env, ...ENV },
  });
  try {
    await work((await server.ready()).pd as string);
  } finally {
    await server[end]();
  }
}

/** Writes more than a page of the search holds, by each way of a commit. */
async function fill(pd: string): Promise<void> {
  const db = await open(`rutile://${pd}`, PATIENT);
  await db.batchPut(["a", "b", "c"].map((key) => ({ key, value: Buffer.alloc(MIB) })));
  for (const key of ["d", "e"]) await db.put(key, Buffer.alloc(MIB));
  await db.transaction((txn) => txn.put("f", Buffer.alloc(MIB)), { pessimistic: true });
  await db.deleteRange({ prefix: "a" });
  await db.close();
}

async function writeRaw(pd: string, write: (raw: Client) => Promise<unknown>): Promise<void> {
  const raw = await connect(pd, PATIENT);
  await write(raw);
  await raw.close();
}

/** Returns what a backup's search finds, and whether the store has read the transactions' values for that. */
async function search(pd: string): Promise<{ keys: string[]; hasRead: boolean }> {
  await using client = await connect(pd, PATIENT);
  const pages = [];
  for await (const { pairs } of exportScannerOf(client).withoutTxnData({}, 1024)) pages.push(pairs);
  const keys = pages.flat().map(({ key }) => utf8Decode(key));
  return { keys: keys.filter((key) => key.startsWith("raw")), hasRead: pages.length > 1 };
}

const isSpared = async (pd: string) => assert.equal(await search(pd), { keys: [], hasRead: false });
const findsRaw = async (pd: string) => assert.equal(await search(pd), { keys: ["raw"], hasRead: true });

check("a stop, a kill and a reader keep the record; a raw write ends it, also across a kill", async () => {
  const dir = tmpDir("txn_only");
  await served(dir, "stop", (pd) => fill(pd).then(() => isSpared(pd)));
  assert.is((await runRutile(["ctl", "--data-dir", dir, "--engine-binding", binding, "usage"])).code, 0);
  await served(dir, "kill", (pd) => fill(pd).then(() => isSpared(pd)));
  await served(dir, "kill", async (pd) => {
    await isSpared(pd);
    await writeRaw(pd, (raw) => raw.put("raw", "1"));
    await findsRaw(pd);
  });
  await served(dir, "stop", async (pd) => {
    await findsRaw(pd);
    assert.match(await done("--pd", pd, "backup", tmpDir("backup")), /^raw-default\.bin +\S+ +1 /m);
  });
});

check("a directory of version 0.6.0 keeps its values and its record, until a raw write", () => {
  // The record names the numbers of the MANIFEST and OPTIONS files, so the fixture includes the latter.
  const dir = copyFixture("start_0_6");
  return served(dir, "kill", async (pd) => {
    const db = await open(`rutile://${pd}`, PATIENT);
    for (const key of "abcdef") assert.ok((await db.text.get(key)) === key.repeat(MIB), key);
    await db.close();
    await isSpared(pd);
    await writeRaw(pd, (raw) => raw.put("raw", "1"));
    await findsRaw(pd);
  });
});

check("a raw swap ends it too", () =>
  served(tmpDir("txn_only"), "kill", async (pd) => {
    await fill(pd);
    await writeRaw(pd, (raw) => raw.compareAndSwap("raw", undefined, "1"));
    await findsRaw(pd);
  }),
);

(older ? check : test.skip)("the raw pair of a version that does not know the record is found", async () => {
  const dir = tmpDir("txn_only");
  await served(dir, "stop", fill);
  // Today's client refuses that version.
  const put = async (pd: string): Promise<void> => {
    const ctl = new Rutile(["ctl", "--pd", pd, "--timeout", "120", "put", "raw", "1"], { ...older, isServer: false });
    assert.is((await ctl.exited).code, 0, ctl.stderr);
  };
  await served(dir, "kill", put, older);
  await served(dir, "stop", findsRaw);
});

check("each of three stores finds the raw pair that another has led", async () => {
  const node = await startRutile({ args: THREE_STORES, env: ENV });
  const { pd } = node.ready;
  const region = async () => JSON.parse(await (await fetch(`http://${pd}/pd/api/v1/regions`)).text()).regions[0];
  try {
    await fill(pd);
    await writeRaw(pd, (raw) => raw.put("raw", "1"));
    await eventually("three replicas", async () => (await region())?.peers.length === 3);
    const { id, peers } = await region();
    for (const { store_id: storeId } of peers) {
      await eventually(`store ${storeId} leads`, async () => {
        if ((await region()).leader?.store_id === storeId) return true;
        await runCtl("--pd", pd, "operator", "add", "transfer-leader", `${id}`, `${storeId}`);
        return false;
      });
      await findsRaw(pd);
    }
  } finally {
    await node.stop();
  }
});

test.run();
