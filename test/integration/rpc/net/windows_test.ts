/**
 * Flow control over long and slow links, counted in round trips and bytes, and with many streams.
 *
 * @alone
 */
import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadProgramKeys } from "../../../../src/base/config/index.js";
import { KIB, MIB, NULL_METRICS } from "../../../../src/base/index.js";
import { serverOptions } from "../../../../src/node/tikv_options.js";
import { openChannel, openUploadChannel } from "../../../../src/pd_client/index.js";
import { frameOf, HTTP2_WINDOW_BYTES } from "../../../../src/rpc/grpc/index.js";
import { STORE_WINDOWS, WHOLE_WINDOWS_MAX } from "../../../../src/rpc/net/grpc_windows.js";
import { FRONT_DEFAULTS, listenFront } from "../../../../src/rpc/net/index.js";
import type { ClientTls } from "../../../../src/rpc/tls/index.js";
import { grpcChannels, type RaftMethod } from "../../../../src/store/server/raft/channel.js";
import { clientTls, TestAuthority } from "../../../support/certificates.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";
import { bytesService, exchange, feed, UNREAD } from "../../../support/net/bytes_service.js";
import { SteppedLink } from "../../../support/net/stepped_link.js";
import { startServed } from "../../../support/store/tikv_server.js";
import { REAL_CLOCK } from "../../../support/time/clocks.js";

const WINDOW = 2 * MIB;
const TLS = clientTls(new TestAuthority().issue("member"));
/** For the headers of frames and records. */
const OVERHEAD = 1.02;

const cleanUps: (() => unknown)[] = [];
test.after.each(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

async function serve(windowBytes: number, own?: ClientTls): Promise<number> {
  const tls = own && { ...own, needsClientCertificate: true, allowedNames: [] };
  const front = await listenFront(
    { host: "127.0.0.1", port: 0, ...FRONT_DEFAULTS },
    { h2: bytesService(windowBytes).inject },
    { logger: new LogLines(), clock: REAL_CLOCK, metrics: NULL_METRICS, tls },
  );
  cleanUps.push(() => front.destroy());
  return front.port;
}

/** Returns a link to a new server, and a client for `transfer` that has connected through it. */
async function farServer(transfer: Transfer, windowBytes: number, tls?: ClientTls) {
  const link = await SteppedLink.open(await serve(windowBytes, tls));
  const client = (transfer === put ? openUploadChannel : openChannel)(link.address, tls);
  cleanUps.push(() => [client.close(), link.close()]);
  await link.carry(exchange(client, 0, 0));
  return { client, link };
}

/** Sends bytes on a new connection, as one store does to another. */
async function sendAsStore(address: string, method: RaftMethod, bytes: number, tls?: ClientTls) {
  const keepalive = { keepaliveTimeMs: 600_000, keepaliveTimeoutMs: 600_000 };
  const channel = grpcChannels({ storeId: 1, clusterId: 1n }, keepalive, tls)(address);
  cleanUps.push(() => channel.close());
  const end = await new Promise((onEnd) => {
    const stream = channel.open(method, { onSent: () => {}, onDrain: () => {}, onEnd });
    const chunk = Buffer.alloc(MIB);
    for (let sent = 0; sent < bytes; sent += MIB) stream.write(chunk);
    stream.end();
  });
  assert.equal(end, { code: 0, details: "" });
}

function assertWithin(what: string, value: number, least: number, most: number): void {
  assert.ok(value >= least && value <= most, `${what}: ${value} is not within ${least} and ${most}`);
}

type Transfer = typeof feed;
const put: Transfer = (client, bytes) => exchange(client, bytes, 0);
const get: Transfer = (client, bytes) => exchange(client, 0, bytes);

for (const [how, tls] of Object.entries({ "without TLS": undefined, "with TLS": TLS })) {
  for (const [name, transfer] of Object.entries({ put, get, feed })) {
    test(`a ${name} of 4 MiB takes few round trips, ${how}`, async () => {
      const { client, link } = await farServer(transfer, WINDOW, tls);
      assertWithin("the first", (await link.carry(transfer(client, 4 * MIB))).roundTrips, 2, 12);
      assertWithin("the next", (await link.carry(transfer(client, 4 * MIB))).roundTrips, 2, 7);
    });
  }

  for (const method of ["BatchRaft", "Snapshot"] as const) {
    test(`${method} has several windows on its way, ${how}`, async () => {
      const { link } = await farServer(put, WINDOW / 4, tls);
      const passage = await link.carry(sendAsStore(link.address, method, 8 * MIB, tls));
      const window = (STORE_WINDOWS * WINDOW) / 4;
      assertWithin("bytes", passage.bytesInFlight, window / 2, window * OVERHEAD);
      assertWithin("round trips", passage.roundTrips, 4, 20);
    });
  }
}

for (const [name, transfer] of Object.entries({ put, get })) {
  for (const window of [256 * KIB, 8 * MIB]) {
    test(`a ${name} obeys a server's window of ${window} bytes`, async () => {
      const { client, link } = await farServer(transfer, window);
      const { bytesInFlight } = await link.carry(transfer(client, 4 * window));
      assertWithin("bytes", bytesInFlight, window / 2, window * OVERHEAD);
    });
  }

  test(`a ping waits about a second behind a ${name}, also on a link that was fast`, async () => {
    const { client, link } = await farServer(transfer, WINDOW);
    const slow = 512 * KIB;
    const waitSeconds = async (): Promise<number> =>
      (await link.carry(transfer(client, 3 * slow))).bytesInFlight / slow;
    link.bytesPerSecond = slow;
    assertWithin("at first", await waitSeconds(), 0, 1.5);
    link.bytesPerSecond = Number.POSITIVE_INFINITY;
    assertWithin("round trips", (await link.carry(transfer(client, 4 * MIB))).roundTrips, 2, 12);
    link.bytesPerSecond = slow;
    // What was allowed cannot be taken back.
    await link.carry(transfer(client, 2 * WINDOW));
    assertWithin("later", await waitSeconds(), 0, 1.5);
  });
}

test("of the clients with a large window, only those of Node keep a small one for requests", async () => {
  const { link } = await farServer(put, WINDOW);
  const isWide = async (agent?: string): Promise<boolean> => {
    const session = sessionTo(link.address, WINDOW);
    const stream = call(session, "/tikvpb.Tikv/BatchRaft", agent).resume();
    const sent = once(stream.end(frameOf(Buffer.alloc(MIB / 2))), "trailers");
    return (await link.carry(sent)).bytesInFlight > 64 * KIB * OVERHEAD;
  };
  assert.is(await isWide("grpc-go/1.63.2"), true);
  assert.is(await isWide("grpc-node-js/1.14.7"), false);
  assert.is(await isWide(), false);
});

function sessionTo(address: string, initialWindowSize = HTTP2_WINDOW_BYTES): ClientHttp2Session {
  const session = connect(`http://${address}`, { settings: { initialWindowSize } }).on("error", () => {});
  cleanUps.push(() => session.destroy());
  return session;
}

function call(session: ClientHttp2Session, path: string, agent?: string) {
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
  return session.request({ "user-agent": agent, ...headers }).on("error", () => {});
}

function windowBecomes(session: ClientHttp2Session, bytes: number): Promise<unknown> {
  const isSo = (): boolean => session.remoteSettings.initialWindowSize === bytes;
  return eventually(`a window of ${bytes}`, isSo);
}

test("the streams of many connections share a budget, and other stores keep their windows", async () => {
  const address = `127.0.0.1:${await serve(WINDOW)}`;
  const [early, store] = [sessionTo(address), sessionTo(address)];
  call(store, "/tikvpb.Tikv/BatchRaft");
  await windowBecomes(early, WINDOW);
  const crowd = Array.from({ length: 32 }, () => sessionTo(address));
  for (const session of crowd) {
    for (let i = 0; i < (3 * WHOLE_WINDOWS_MAX) / crowd.length; i++) call(session, UNREAD);
  }
  for (const session of [early, ...crowd, sessionTo(address)]) {
    await windowBecomes(session, WINDOW / 4);
  }
  await windowBecomes(store, STORE_WINDOWS * WINDOW);

  const unread = call(early, UNREAD);
  unread.write(Buffer.concat(Array(WINDOW / KIB).fill(frameOf(Buffer.alloc(KIB)))));
  await eventually("a full window", () => early.socket.bytesWritten >= WINDOW / 4);
  for (let i = 0; i < 10; i++) await new Promise((done) => early.ping(done));
  assertWithin("unread bytes", early.socket.bytesWritten, WINDOW / 4, (WINDOW / 4) * OVERHEAD);

  for (const session of crowd) session.destroy();
  await windowBecomes(early, WINDOW);
});

test("a stream goes on when its window shrinks below what it has used", async () => {
  const session = sessionTo(`127.0.0.1:${await serve(WINDOW)}`);
  const stream = call(session, "/tikvpb.Tikv/BatchRaft").resume();
  await windowBecomes(session, STORE_WINDOWS * WINDOW);
  await new Promise((done) => stream.write(frameOf(Buffer.alloc(WINDOW)), done));
  for (let i = 1; i < 4 * STORE_WINDOWS; i++) call(session, "/tikvpb.Tikv/BatchRaft");
  await windowBecomes(session, WINDOW / 4);
  const [trailers] = await once(stream.end(frameOf(Buffer.alloc(WINDOW))), "trailers");
  assert.is(trailers["grpc-status"], "0");
});

test("a store announces the window of its configuration, within the bounds", async () => {
  for (const [size, bytes] of Object.entries({
    "3MiB": 3 * MIB,
    "1KiB": 64 * KIB,
    "1GiB": 64 * MIB,
  })) {
    const config = loadProgramKeys({ "server.grpc-stream-initial-window-size": size }, []);
    assert.ok(config.ok);
    const served = await startServed({
      server: { ...serverOptions(config.value.values), port: 0 },
    });
    cleanUps.push(() => served.stop());
    await windowBecomes(sessionTo(served.server.address), bytes);
  }
});

test.run();
