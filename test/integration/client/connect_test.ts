/**
 * connect() on real clusters of each key mode, and on addresses where no cluster is.
 *
 * @full
 * @alone
 */

import dns from "node:dns";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClientError, connect } from "../../../src/client/index.js";
import { connectTool } from "../../../src/client/internal.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { FakeCluster } from "../../support/client/fake_cluster.js";
import { ScriptedPd } from "../../support/client/scripted_pd.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const MODES = [
  ["V1", { "storage.api-version": 1, "storage.enable-ttl": false }],
  ["V1TTL", { "storage.api-version": 1, "storage.enable-ttl": true }],
  ["V2", { "storage.api-version": 2, "storage.enable-ttl": true }],
] as const;

for (const [mode, config] of MODES) {
  test(`a client finds out that the stores use ${mode}`, async () => {
    const { cluster, stop } = await startTxnCluster({ config });
    try {
      const [address] = cluster.pdEndpoints as [string];
      const client = await connect(` RUTILE://${address}/ `, PATIENT);
      assert.is(client.apiVersion, mode);
      await client.put("k", "raw");
      assert.is(await client.text.get("k"), "raw");
      const write = client.transaction((txn) => txn.put("k", "transactional"));
      if (mode === "V2") await write;
      else assert.match(await rejection(write), /ApiVersionNotMatched: .*--api-version 2; /);
      assert.is(await client.text.get("k"), "raw");
      await client.close();
      if (mode === "V2") await assertStore(address);
    } finally {
      await stop();
    }
  });
}

/** Clients of V1 on stores of V2 are told so, and the port of a store is recognized. */
async function assertStore(address: string): Promise<void> {
  const raw = await connect(address, { apiVersion: "V1" });
  assert.match(await rejection(raw.get("k")), /ApiVersionNotMatched: .*Use connect\(\)/);
  const stores = await raw.pd.getAllStores();
  await raw.close();
  const txn = await connect(address, { apiVersion: "V1" });
  const write = txn.transaction((writer) => writer.put("k", "v"));
  assert.match(await rejection(write), /ApiVersionNotMatched: .*Use connect\(\)/);
  await txn.close();
  const store = stores.ok ? stores.value[0]?.address : undefined;
  assert.match(await rejection(connect(store, PATIENT)), /PdUnavailable: .*the port of a store/);
}

/** Runs `body` with the address of a server that is closed after it. */
async function listening(server: Server, body: (address: string) => Promise<void>): Promise<void> {
  const sockets = new Set<{ destroy(): void }>();
  server.on("connection", (socket) => sockets.add(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    await body(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
}

const SHORT = { connectTimeoutMs: 1500 };

test("an address that nobody serves is named with the cause", async () => {
  const server = createServer();
  let free = "";
  await listening(server, async (address) => {
    free = address;
  });
  const message = await rejection(connect(free, SHORT));
  assert.match(message, /^RUTILE:Client:PdUnavailable: cannot connect to PD within 1500 ms: /);
  assert.ok(message.includes(`${free}: connection refused`), message);
});

test("a web server is no PD, and the message names PD's port", async () => {
  await listening(
    createHttpServer((_, answer) => answer.end("hello")),
    async (address) => {
      const message = await rejection(connect(address));
      assert.match(
        message,
        /PdUnavailable: .*: (the server is not a PD.* 2379|.*no answer|.*no response|.*does not respond)/,
      );
      assert.ok(message.includes(address), message);
    },
  );
});

test("nor is a port that hangs up on gRPC and has no page of PD, as that of a store's status", async () => {
  const server = createHttpServer((_, answer) => answer.writeHead(404).end());
  server.on("clientError", (_, socket) => socket.destroy());
  await listening(server, async (address) => {
    assert.match(
      await rejection(connect(address)),
      /not a PD \(PD's default port is 2379\)|no answer|no response|does not respond/,
    );
  });
});

test("a port that answers plain requests with a TLS alert is recognized", async () => {
  // A fatal alert "handshake failure" is what a TLS server says that accepts no client of ours.
  const alert = Buffer.from([0x15, 3, 3, 0, 2, 2, 40]);
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", () => socket.end(alert));
  });
  await listening(server, async (address) => {
    assert.match(await rejection(connect(address, PATIENT)), /the port expects TLS/);
  });
});

test("an unknown host ends the attempt at once", async () => {
  const { lookup } = dns;
  const unknown = Object.assign(new Error("getaddrinfo ENOTFOUND"), { code: "ENOTFOUND" });
  const promised = dns.promises.lookup;
  dns.lookup = ((_host: string, _options: object, done: (error: Error) => void) =>
    setImmediate(done, unknown)) as unknown as typeof lookup;
  dns.promises.lookup = (() => Promise.reject(unknown)) as unknown as typeof promised;
  try {
    const message = await rejection(connect("no-such-host:2379", { connectTimeoutMs: 60_000 }));
    assert.match(message, /PdUnavailable: cannot connect to PD: no-such-host:2379: unknown host/);
  } finally {
    dns.lookup = lookup;
    dns.promises.lookup = promised;
  }
});

test("a PD whose leader does not serve is not taken for a lack of stores", async () => {
  const pd = await ScriptedPd.start(new FakeCluster());
  pd.scripts.set("GetAllStores", () => ({ code: status.UNAVAILABLE, details: "not leader" }));
  try {
    assert.match(
      await rejection(connect(pd.address, SHORT)),
      /PdUnavailable: PD answers at .*, but its leader does not serve within 1500 ms/,
    );
  } finally {
    pd.stop();
  }
});

test("a PD without stores is told apart; apiVersion connects to it", async () => {
  const pd = await ScriptedPd.start(new FakeCluster());
  try {
    assert.match(
      await rejection(connect(pd.address, SHORT)),
      /StoreUnavailable: PD answers at .*, but no store does within 1500 ms/,
    );
    const client = await connect(pd.address, { ...PATIENT, apiVersion: "V1" });
    await client.close();
  } finally {
    pd.stop();
  }
});

test("a signal ends the attempt", async () => {
  await listening(createServer(), async (address) => {
    const reason = new Error("enough");
    const ended = AbortSignal.abort(reason);
    const controller = new AbortController();
    const waiting = connect(address, { signal: controller.signal, connectTimeoutMs: 60_000 });
    setImmediate(() => controller.abort(reason));
    const attempts = [
      waiting,
      connect(address, { signal: ended }),
      connectTool({ pdEndpoints: [address], signal: ended }),
    ];
    for (const { reason: error } of (await Promise.allSettled(attempts)) as PromiseRejectedResult[]) {
      assert.instance(error, ClientError);
      assert.is((error as ClientError).code, "RUTILE:Client:Aborted");
      assert.is((error as ClientError).cause, reason);
    }
  });
});

test("an option that there is not is refused by its name", async () => {
  const message = await rejection(connect("rutile://127.0.0.1:1?timeoutMS=5"));
  assert.match(message, /InvalidArgument: .*did you mean timeoutMs\?/);
  assert.match(await rejection(connect("h:1?x=1")), /InvalidArgument/);
  assert.match(await rejection(connect("rutile://h:1?timeoutMs=soon")), /timeoutMs: given/);
});

test.run();
