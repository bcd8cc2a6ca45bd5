/**
 * Stores inside this process: who shares one, what is refused, what runs in the background, and what
 * the connection without a port carries.
 *
 * @seconds 6
 */
import { once } from "node:events";
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { Metadata, Server, type ServerDuplexStream, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, NULL_LOGGER, TikvError, utf8 } from "../../../src/base/index.js";
import { connectInside, connectTxnAdmin } from "../../../src/client/internal.js";
import { FRONT_DEFAULTS, grpcInjector, listenFront } from "../../../src/net/index.js";
import { embeddedConfig, startEmbedded } from "../../../src/node/internal.js";
import { PromMetrics } from "../../../src/node/metrics/registry.js";
import { REAL_CLOCK } from "../../../src/node/process/real_clock.js";
import { ClientError, type OpenOptions, open } from "../../../src/open/index.js";
import { openChannel } from "../../../src/pd_client/index.js";
import { runningTimers } from "../../../src/timers/index.js";
import { newInProcessAddress, socketAddress } from "../../../src/tls/index.js";
import { socketPair } from "../../../src/tls/socket_pair.js";
import { rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

test("all names of a directory share one store, until the last client is closed", async () => {
  const dir = join(tmpDir("open"), "new", "data");
  const link = join(tmpDir("open"), "link");
  const [first, second] = await Promise.all([open(dir), open(relative(".", dir))]);
  symlinkSync(dir, link);
  const [third, fourth] = [await open(link), await open(pathToFileURL(dir))];
  await first.put("k", "1");
  assert.match(
    await rejection(open(dir, { apiVersion: "V2" })),
    "open in this process with another",
  );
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
    [dir, { config: { "server.addr": "127.0.0.1:0" } }, /server\.addr is for a server/],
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
  const db = await connectInside(node.pdAddress, "V1", {}, { ...node, release: node.stop });
  const admin = await connectTxnAdmin({ pdEndpoints: [node.pdAddress] });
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

test("when the store fails, calls throw the cause at once", async () => {
  const node = await startEmbedded("", embeddedConfig({}), NULL_LOGGER);
  const failure = new AbortController();
  const store = { failed: failure.signal, release: node.stop };
  const db = await connectInside(node.pdAddress, "V1", {}, store);
  const pending = rejection(db.put("k", "v"));
  failure.abort(new TikvError("RUTILE:Engine:Io", "the disk is gone"));
  for (const call of [pending, rejection(db.get("k")), rejection(db.begin())]) {
    assert.match(await call, /^RUTILE:Engine:Io: the store .* has stopped: the disk is gone/);
  }
  await db.close();
});

test("a stream in both directions is held back by its reader, and ends with its server", async () => {
  const CHUNK = Buffer.alloc(64 * 1024, 7);
  const same = (bytes: Buffer): Buffer => bytes;
  const method = { path: "/test.Any/Feed", requestStream: true, responseStream: true };
  const codings = { requestSerialize: same, requestDeserialize: same };
  const server = new Server();
  let [written, isFull] = [0, false];
  server.addService(
    { Feed: { ...method, ...codings, responseSerialize: same, responseDeserialize: same } },
    {
      Feed: (call: ServerDuplexStream<Buffer, Buffer>) =>
        call.on("data", async (asked: Buffer) => {
          for (let i = 0; i < Number(asked.toString()); i++, written++) {
            isFull = !call.write(CHUNK);
            if (isFull) await once(call, "drain");
          }
        }),
    },
  );
  const address = newInProcessAddress("test");
  const deps = { logger: NULL_LOGGER, clock: REAL_CLOCK, metrics: new PromMetrics() };
  const options = { ...FRONT_DEFAULTS, ...socketAddress(address) };
  const front = await listenFront(options, { h2: grpcInjector(server).inject }, deps);
  const channel = openChannel(address);
  const call = () => channel.makeBidiStreamRequest(method.path, same, same, new Metadata());
  const stream = call();
  const ended = once(stream, "error");
  stream.write(Buffer.from("200"));
  stream.read(0);
  await eventually("a full stream", () => isFull && stream.readableLength > 0);
  assert.ok(written < 200, "the server waits for the reader");
  let read = 0;
  stream.on("data", (chunk: Buffer) => {
    read += chunk.equals(CHUNK) ? 1 : 0;
    if (read === 200) stream.write(Buffer.from("1"));
  });
  await eventually("all chunks", () => read === 201);
  await front.destroy();
  await ended;
  assert.is((await once(call(), "error"))[0].code, status.UNAVAILABLE);
  channel.close();
  server.forceShutdown();
});

test("both ends of a connection in this process can write while neither reads", async () => {
  const ends = socketPair();
  const bytes = Buffer.alloc(MIB, 1);
  await Promise.all(ends.map((end) => new Promise((done) => end.write(bytes, done))));
  for (const end of ends) assert.ok(bytes.equals(end.read()));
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

test.run();
