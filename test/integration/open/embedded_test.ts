/** Stores inside this process: who shares one, what is refused, and what runs in the background. */

import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { mock } from "node:test";
import { pathToFileURL } from "node:url";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, MIB, NULL_LOGGER, TikvError, utf8 } from "../../../src/base/index.js";
import { AWAKE_STEPS } from "../../../src/base/timers/awake.js";
import { runningTimers } from "../../../src/base/timers/index.js";
import { NODE_TIMERS } from "../../../src/base/timers/real.js";
import { connectTxnAdmin } from "../../../src/client/internal.js";
import { type EmbeddedNode, startEmbedded } from "../../../src/node/embedded.js";
import { embeddedConfig } from "../../../src/node/thread/program.js";
import { ClientError, type OpenOptions, open } from "../../../src/open/index.js";
import { PdClient } from "../../../src/pd_client/index.js";
import { LINK_ENDPOINTS, Link } from "../../../src/rpc/link/index.js";
import { pipePair } from "../../../src/rpc/link/pipe.js";
import { AdvanceTsWorker } from "../../../src/store/storage/resolved_ts/stale_reads.js";
import { rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { connectInside } from "../../support/open/inside.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

function linkTo(node: EmbeddedNode): Link {
  const [own, other] = pipePair();
  node.serve(other);
  return new Link(own);
}

test("all names of a directory share one store, until the last client is closed", async () => {
  const dir = join(tmpDir("open"), "new", "data");
  const link = join(tmpDir("open"), "link");
  const [first, second] = await Promise.all([open(dir), open(relative(".", dir))]);
  symlinkSync(dir, link);
  const [third, fourth] = [await open(link), await open(pathToFileURL(dir))];
  await first.put("k", "1");
  assert.match(await rejection(open(dir, { apiVersion: "V2" })), "open in this process with a different");
  await Promise.all([first.close(), first.close(), second.close(), fourth.close()]);
  assert.match(await rejection(first.get("k")), /^RUTILE:Client:Closed/);
  assert.match(await rejection(first.increment("k")), /^RUTILE:Client:Closed/);
  // Neither the write nor the close is awaited.
  const writes = [third.increment("k"), third.put("other", "2")];
  const closing = third.close();
  await Promise.all(writes);
  const again = await open(dir);
  assert.equal(await again.text.batchGet(["k", "other"]), ["2", "2"]);
  await Promise.all([closing, again.close()]);
  assert.match(await rejection(open(dir, { apiVersion: "V2" })), /^RUTILE:Store:ApiVersionSwitch/);
  await (await open(dir)).close();
});

test("each store in memory is its own, and leaves no timer behind", async () => {
  const [a, b] = await Promise.all([open(":memory:"), open(":memory:")]);
  await a.put("k", new Uint8Array(5 * MIB));
  assert.is((await a.get("k"))?.length, 5 * MIB);
  assert.is(await b.get("k"), undefined);
  await Promise.all([a.close(), b.close()]);
  assert.not(existsSync(":memory:"));
  await eventually("no timers", () => runningTimers() === 0);
});

test("what cannot be opened is refused with the reason, and creates nothing", async () => {
  const parent = tmpDir("open");
  const [dir, file, store] = [join(parent, "data"), join(parent, "file"), join(parent, "store")];
  writeFileSync(file, "");
  mkdirSync(join(store, "db"), { recursive: true });
  writeFileSync(join(store, "db", "CURRENT"), "");
  const cases: [unknown, unknown, RegExp][] = [
    [undefined, {}, /InvalidArgument: the target: given undefined, expected a directory/],
    ["", {}, /InvalidArgument: the target/],
    ["rutile:127.0.0.1", {}, /InvalidArgument: the target/],
    ["rutile//host", {}, /InvalidArgument: the target/],
    ["rutile:/host", {}, /InvalidArgument: the target/],
    [":memory", {}, /InvalidArgument: the target/],
    ["redis://host", {}, /begins with redis:\/\//],
    [dir, 5, /the options: given the number 5/],
    [dir, { timeout: 5 }, /did you mean timeoutMs/],
    [dir, { cf: "lock" }, /column family/],
    [dir, { apiVersion: "V1TTL" }, /ApiVersionNotMatched: open\(\) needs transactions/],
    [dir, { signal: AbortSignal.abort() }, /Aborted/],
    [dir, { config: { "gc.lifetime": "1h" } }, /did you mean gc\.life-time/],
    [dir, { config: { "gc.life-time": "long" } }, /InvalidArgument: config: .*gc\.life-time/],
    [dir, { config: { "gc.life-time": null } }, /InvalidArgument: config: .*gc\.life-time/],
    [dir, { config: { "server.addr": "127.0.0.1:0" } }, /server\.addr applies only to a server/],
    [":memory:", { config: { "storage.enable-ttl": true } }, /open\(\) needs transactions/],
    [file, {}, /Engine:Io: cannot use the data directory .*another path/],
    [store, {}, /holds the data of one store/],
  ];
  for (const [target, options, expected] of cases) {
    const opening = open(target as string, options as OpenOptions);
    assert.match(await rejection(opening), expected);
    assert.instance(await opening.catch((error: unknown) => error), ClientError);
  }
  assert.not(existsSync(dir) || existsSync(join(store, "pd")));
});

test("the directory of a cluster of several stores is refused", async () => {
  const dataDir = tmpDir("open");
  await (await startTxnCluster({ stores: 2, dataDir, memory: false })).stop();
  assert.match(await rejection(open(dataDir)), "has stores in other directories");
  assert.not(existsSync(join(dataDir, "store")));
});

test("old versions and expired values are deleted in the background", async () => {
  const config = embeddedConfig({
    "gc.life-time": "1s",
    "gc.run-interval": "100ms",
    "gc.poll-interval": "100ms",
  });
  const node = await startEmbedded("", config, NULL_LOGGER);
  const db = await connectInside(linkTo(node), "V1", { ...node, stampsWrites: true, release: node.stop });
  const admin = await connectTxnAdmin({ pdEndpoints: LINK_ENDPOINTS, link: linkTo(node), apiVersion: node.keyMode });
  try {
    for (const value of ["1", "2", "3"]) await db.put("kept", value);
    await db.put("brief", "1", { ttlSeconds: 1 });
    const versions = async (key: string) => (await admin.mvcc(utf8(key))).writes?.length ?? 0;
    await eventually("the expiry", async () => (await db.get("brief")) === undefined);
    await eventually("GC", async () => (await versions("kept")) + (await versions("brief")) === 1);
    assert.is(await db.text.get("kept"), "3");
  } finally {
    admin.close();
    await db.close();
  }
});

test("resolved-ts.enable is accepted, and starts no rounds for stale reads", async () => {
  const start = mock.method(AdvanceTsWorker.prototype, "start").mock;
  const config = embeddedConfig({ "resolved-ts.enable": true, "resolved-ts.advance-ts-interval": "10ms" });
  const node = await startEmbedded("", config, NULL_LOGGER).finally(() => start.restore());
  const intervalsMs = start.calls.map((call) => (call.this as AdvanceTsWorker).interval.ms);
  await node.stop();
  assert.equal(intervalsMs, [0]);
});

test("when the store fails, calls throw the cause at once", async () => {
  const node = await startEmbedded("", embeddedConfig({}), NULL_LOGGER);
  const failure = new AbortController();
  const store = { failed: failure.signal, stampsWrites: true, release: node.stop };
  const db = await connectInside(linkTo(node), "V1", store);
  const pending = rejection(db.put("k", "v"));
  failure.abort(new TikvError("RUTILE:Engine:Io", "the disk is gone"));
  for (const call of [pending, rejection(db.get("k")), rejection(db.begin())]) {
    assert.match(await call, /^RUTILE:Engine:Io: the store .* has stopped: the disk is gone/);
  }
  await db.close();
});

test("a start that waits in vain ends after 120 s, and frees the directory", async () => {
  const dir = tmpDir("open");
  const { setTimeout } = NODE_TIMERS;
  const silence = err({ status: status.UNAVAILABLE, message: "silent", sent: false });
  const { call } = Link.prototype;
  mock.method(Link.prototype, "call", async function (this: Link, ...args: Parameters<Link["call"]>) {
    return args[0].endsWith("/AllocID") ? silence : call.apply(this, args);
  });
  mock.method(NODE_TIMERS, "setTimeout", (run: () => void, ms: number) =>
    setTimeout(run, ms === 120_000 / AWAKE_STEPS ? 100 : ms),
  );
  const start = () => startEmbedded(dir, embeddedConfig({}), NULL_LOGGER);
  const refusal = await rejection(start()).finally(() => mock.restoreAll());
  assert.match(refusal, /^RUTILE:Client:Timeout.*did not start within 120 s/);
  await (await start()).stop();
});

test("a close during a read throws nothing that the program cannot catch", async () => {
  for (let turns = 1; turns < 13; turns++) {
    const db = await open(":memory:");
    await db.put("page", Buffer.alloc(50_000));
    const read = (): Promise<unknown> => db.get("page").then(read);
    const end = rejection(read());
    for (let i = 0; i < turns; i++) await new Promise(setImmediate);
    await db.close();
    assert.match(await end, /^RUTILE:Client:Closed/);
  }
});

test("close() lets the commits end that have begun, and refuses later ones", async () => {
  const dir = tmpDir("open");
  const db = await open(dir, { closeTimeoutMs: 600_000 });
  const modes = [{}, { onePc: false }, { onePc: false, asyncCommit: false }, { pessimistic: true }];
  const txns = await Promise.all(modes.map((mode) => db.begin(mode)));
  const late = await db.begin();
  for (const [i, txn] of [...txns, late].entries()) await txn.put(`${i}`, "v");
  await Promise.all([...txns.map((txn) => txn.commit()), db.close()]);
  assert.match(await rejection(late.commit()), /^RUTILE:Client:Closed/);
  const again = await open(dir);
  const found = await again.text.batchGet([..."01234"]).finally(() => again.close());
  assert.equal(found, ["v", "v", "v", "v", undefined]);
});

test("the options of a client and the calls of its PD work without gRPC", async () => {
  const lines: string[] = [];
  const info = (line: string): void => void lines.push(line);
  const db = await open(":memory:", {
    ...{ apiVersion: "V2", keyspace: "DEFAULT", batchCommands: false, pdTimeoutMs: 600_000 },
    log: { debug: info, info, warn: info, error: info },
    tls: { ca: "ignored" },
  } as OpenOptions);
  try {
    assert.is(await db.increment("n"), 1);
    assert.ok(lines.includes("engine is open"));
    const [{ pd }, key] = [db, new Uint8Array()];
    const found = await pd.getRegion(key);
    assert.ok(found.ok && found.value);
    const [region, storeId] = [found.value, found.value.peers[0]?.storeId ?? 0];
    const queries: Record<keyof typeof pd, () => Promise<{ ok: boolean }>> = {
      clusterId: () => pd.clusterId(),
      getMembers: () => pd.getMembers(),
      getClusterConfig: () => pd.getClusterConfig(),
      getStore: () => pd.getStore(storeId),
      getAllStores: () => pd.getAllStores(),
      getRegion: () => pd.getRegion(key),
      getPrevRegion: () => pd.getPrevRegion(key),
      getRegionById: () => pd.getRegionById(region.id),
      scanRegions: () => pd.scanRegions(key, key, 9),
      loadKeyspace: () => pd.loadKeyspace("DEFAULT"),
      getTimestamps: () => pd.getTimestamps(100),
      getBackupStatus: () => pd.getBackupStatus(),
      getGcSafePoint: () => pd.getGcSafePoint(),
      getGcState: () => pd.getGcState(),
    };
    for (const [name, ask] of Object.entries(queries)) assert.ok((await ask()).ok, name);
    // No call that changes the cluster is published, also not through a prototype.
    assert.equal(Object.keys(pd), Object.keys(queries));
    assert.is(Object.getPrototypeOf(pd), Object.prototype);
    assert.equal([typeof region.id, typeof region.version, typeof storeId], ["number", "number", "number"]);
  } finally {
    await db.close();
  }
});

test("the calls that stores and GC make to PD work without gRPC", async () => {
  const node = await startEmbedded("", embeddedConfig({}), NULL_LOGGER);
  const pd = new PdClient({ endpoints: LINK_ENDPOINTS, link: linkTo(node), requestTimeoutMs: 600_000 });
  try {
    const [found, stamped] = [await pd.getRegion(new Uint8Array()), await pd.getTimestamps(1)];
    assert.ok(found.ok && found.value && stamped.ok);
    const [region, storeId, ts] = [found.value, found.value.peers[0]?.storeId ?? 0, stamped.value];
    for (const ask of [
      () => pd.allocId(),
      () => pd.isBootstrapped(),
      () => pd.agreeOnFeeds({}),
      () => pd.getStoreAddress(storeId),
      () => pd.locateRegionById(region.id),
      () => pd.reportMinResolvedTs(storeId, ts),
      () => pd.setGcBarrier("b", ts, undefined),
      () => pd.deleteGcBarrier("b"),
      () => pd.updateServiceGcSafePoint("s", 600, ts),
      () => pd.advanceTxnSafePoint(ts),
      () => pd.advanceGcSafePoint(ts),
    ]) {
      assert.ok((await ask()).ok, String(ask));
    }
  } finally {
    pd.close();
    await node.stop();
  }
});

test.run();
