/**
 * `db.backup()`, and the directory that `rutile ctl --data-dir NEW restore` makes of it.
 *
 * @full
 */
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { type AddressInfo, createConnection, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, connect, open } from "../../../../src/open/index.js";
import { PD_CLIENT_DEFAULTS } from "../../../../src/pd_client/index.js";
import { PATIENT, rejection } from "../../../support/client/cluster.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { killOwners, SMALL, startOwner } from "../../../support/open/owner.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";

const SLOW_MS = 1.05 * PD_CLIENT_DEFAULTS.memberTimeoutMs;
const newPath = (): string => join(tmpDir("backup"), "new");
const restore = (dir: string, backup: string) => runCtl("--data-dir", dir, "--timeout", "60", "restore", backup);

/** Backs `db` up while it is written, closes it, and compares the restored directory with its snapshot. */
async function assertRoundTrip(db: Client, meanwhile = async (_backup: string) => {}): Promise<void> {
  const [backup, dir] = [newPath(), newPath()];
  await db.batchPut(Array.from({ length: 200 }, (_, i) => ({ key: `k${i}`, value: "v".repeat(9 * i) })));
  await db.put("expires", "later", { ttlSeconds: 100_000 });
  let isOver = false;
  const writing = async (): Promise<void> => {
    for (let i = 0; !isOver; i++) await db.json.batchPut(["a", "z"].map((key) => ({ key, value: i })));
  };
  const running = db.text.backup(pathToFileURL(backup)).finally(() => {
    isOver = true;
  });
  const [{ leftOut, pairs, timestamp }] = await Promise.all([running, writing(), meanwhile(backup)]);
  const expected = await (await db.text.snapshot(timestamp)).scan().toArray();
  await db.close();
  assert.equal([pairs, leftOut], [expected.length, []]);
  const { code, error } = await restore(dir, backup);
  assert.equal([code, error], [0, leftOut.map((what) => `left out: ${what}`).join("\n")]);
  const restored = await open(dir);
  try {
    assert.is(restored.apiVersion, db.apiVersion);
    assert.equal(await restored.text.scan().toArray(), expected);
    assert.ok(Math.abs(((await restored.ttl("expires")) ?? 0) - 100_000) < 1000);
    assert.match((await restore(dir, backup)).error, "not empty");
  } finally {
    await restored.close();
  }
}

test.after(killOwners);

test("of a directory", async () => assertRoundTrip(await open(newPath(), { config: SMALL })));

test("of a store in memory, in API V2", async () => assertRoundTrip(await open(":memory:", { apiVersion: "V2" })));

test("of a guest, whose owner is killed meanwhile", async () => {
  const dir = newPath();
  const owner = await startOwner(dir);
  await assertRoundTrip(await open(dir, { shared: true, ...PATIENT }), async (backup) => {
    await eventually("the first file", () => existsSync(backup));
    owner.child.kill("SIGKILL");
  });
});

test("of a cluster", async () => {
  const { ready, stop } = await startRutile();
  try {
    await assertRoundTrip(await open(ready.pd, PATIENT));
    const raw = await connect(ready.pd, PATIENT);
    assert.match(await rejection(raw.backup(newPath()).finally(() => raw.close())), /InvalidArgument: .*open\(\)/);
  } finally {
    await stop();
  }
});

test("of a cluster whose PD needs longer for its first answer than a request usually may take", async () => {
  const { ready, stop } = await startRutile();
  const sockets: Socket[] = [];
  const slow = createServer((outer) => {
    const inner = createConnection(Number(`${ready.pd}`.split(":")[1]), "127.0.0.1");
    for (const socket of [outer, inner]) sockets.push(socket.on("error", () => {}));
    outer.pipe(inner);
    inner.on("data", (bytes) => setTimeout(() => outer.write(bytes), SLOW_MS));
  });
  await once(slow.listen(0, "127.0.0.1"), "listening");
  try {
    const address = `127.0.0.1:${(slow.address() as AddressInfo).port}`;
    await using db = await open(address, { ...PATIENT, pdTimeoutMs: 60_000 });
    await db.put("k", "v");
    assert.is((await db.backup(newPath())).pairs, 1);
  } finally {
    for (const socket of sockets) socket.destroy();
    slow.close();
    await stop();
  }
});

test("wrong targets are refused, and an interrupted backup goes on", async () => {
  const db = await open(":memory:");
  const [backup, used] = [newPath(), tmpDir("used")];
  writeFileSync(join(used, "mine"), "");
  await db.put("k", "v");
  for (const target of ["", undefined, 7, "a\0"]) {
    assert.match(await rejection(db.backup(target as string)), "InvalidArgument");
  }
  assert.match(await rejection(db.backup(used)), /^RUTILE:Client:Refused: .*empty/);
  assert.match(await rejection(db.backup(backup, { signal: AbortSignal.abort() })), "Aborted");
  const late = rejection(db.backup(backup, { timeoutMs: 1 }));
  assert.match(await rejection(db.backup(backup)), "is already running");
  assert.match(await late, "RUTILE:Client:Timeout");
  assert.is((await db.backup(backup)).pairs, 1);
  const cut = rejection(db.backup(newPath()));
  await db.close();
  assert.match(await cut, /Closed: .*interrupted by close/);
  assert.match(await rejection(db.backup(newPath())), "Closed");

  assert.match((await restore(used, backup)).error, "contains other files");
  const dir = newPath();
  assert.equal([(await restore(dir, used)).code, existsSync(dir)], [1, false]);
});

test("pairs that needed raised limits are restored, also over a directory that exists", async () => {
  const config = { "raftstore.raft-entry-max-size": "32MiB", "storage.max-key-size": "32KiB" };
  const options = { ...PATIENT, config, entryBytesMax: 24 << 20 };
  const pairs = [
    { key: "k", value: "v".repeat(12 << 20) },
    { key: "k".repeat(10_000), value: "v" },
  ];
  const [backup, dir] = [newPath(), newPath()];
  const db = await open(newPath(), options);
  await db.batchPut(pairs);
  await db.backup(backup).finally(() => db.close());
  for (const force of [[], ["--force"]]) {
    const { code, error } = await runCtl("--data-dir", dir, "--timeout", "60", "restore", backup, ...force);
    assert.is(code, 0, error);
  }
  const restored = await open(dir, options);
  const found = await restored.text.batchGet(pairs.map(({ key }) => key)).finally(() => restored.close());
  assert.ok(found.every((value, at) => value === pairs[at]?.value));
});

test.run();
