/** A front with TLS: both protocols behind it, who is refused and why, new certificates while it runs. */
import { copyFileSync, writeFileSync } from "node:fs";
import { get, type RequestOptions } from "node:https";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { Client } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_METRICS } from "../../../../src/base/index.js";
import { connect as connectClient } from "../../../../src/client/index.js";
import {
  type Front,
  type FrontOptions,
  grpcInjector,
  HTTP1_DEFAULTS,
  http1Injector,
  listenFront,
  type ServerTls,
} from "../../../../src/rpc/net/index.js";
import { identityOptions } from "../../../../src/rpc/tls/connect.js";
import { Certificates, type ClientTls, channelCredentials, type TlsFiles } from "../../../../src/rpc/tls/index.js";
import { clientTls, TestAuthority } from "../../../support/certificates.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";
import { bytesIdentity, ECHO, echoServer } from "../../../support/server/echo.js";
import { REAL_CLOCK } from "../../../support/time/clocks.js";

const authority = new TestAuthority();
const serverFiles = authority.issue("server");
const clientFiles = authority.issue("client");
const NAMES = { ca: "security.ca-path", cert: "security.cert-path", key: "security.key-path" };

interface Fixture {
  readonly front: Front;
  readonly address: string;
  readonly logs: LogLines;
  readonly stop: () => Promise<void>;
}

async function startFront(
  files: TlsFiles | null = serverFiles,
  options: Partial<FrontOptions> = {},
  needsClientCertificate = true,
  allowedNames: readonly string[] = [],
): Promise<Fixture> {
  const logs = new LogLines();
  const server = echoServer();
  const grpc = grpcInjector(server);
  const http = http1Injector((request, response) => {
    response.end(`saw ${request.url}`);
  }, HTTP1_DEFAULTS);
  const tls: ServerTls | undefined =
    files === null
      ? undefined
      : {
          certificates: new Certificates(files, NAMES, logs),
          needsClientCertificate,
          allowedNames,
        };
  const front = await listenFront(
    { host: "127.0.0.1", port: 0, connectionsMax: 100, sniffTimeoutMs: 60_000, ...options },
    { h2: grpc.inject, http1: http.inject },
    { logger: logs, clock: REAL_CLOCK, metrics: NULL_METRICS, tls },
  );
  const stop = async (): Promise<void> => {
    await front.stopListening();
    http.shutdown();
    await grpc.shutdown(100);
    await front.destroy();
  };
  return { front, address: `127.0.0.1:${front.port}`, logs, stop };
}

/** Returns the answer, or the error's text. */
function echo(address: string, tls: ClientTls | undefined, text: string): Promise<string> {
  const client = new Client(address, channelCredentials(address, tls), {
    "grpc.use_local_subchannel_pool": 1,
  });
  return new Promise((resolve) => {
    client.makeUnaryRequest(ECHO.echo.path, bytesIdentity, bytesIdentity, Buffer.from(text), (error, value) => {
      client.close();
      resolve(error === null ? (value?.toString() ?? "") : error.details);
    });
  });
}

function httpsGet(port: number, path: string, tls: RequestOptions): Promise<string> {
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port, path, agent: false, ...tls }, (response) => {
      let body = "";
      response.on("data", (chunk: Buffer) => {
        body += chunk.toString();
      });
      response.on("end", () => resolve(body));
    }).on("error", reject);
  });
}

const reasons = (logs: LogLines): unknown[] => logs.lines.map(({ fields }) => fields.reason);

test("one port serves gRPC and HTTP/1.1 by TLS, and forgets closed connections", async () => {
  const { address, front, logs, stop } = await startFront();
  const { ca, cert, key } = new Certificates(clientFiles, NAMES).current().texts;
  const tls = clientTls(clientFiles);
  const large = "x".repeat(1_000_000);
  assert.equal(
    await Promise.all([
      echo(address, tls, "over h2"),
      httpsGet(front.port, "/a", { ca, cert, key }),
      echo(address, tls, large),
    ]),
    ["over h2", "saw /a", large],
  );
  await eventually("all are closed", () => front.connections() === 0);
  assert.equal(logs.lines, []);
  await stop();
});

test("each refused client gets a reason, and so does the log", async () => {
  const { address, logs, stop } = await startFront();
  const other = new TestAuthority("Other CA");
  const { ca } = authority.issue("unused");
  const expired = authority.issue("expired", { from: -10, until: -1 });
  const cases: readonly (readonly [TlsFiles, RegExp, string])[] = [
    [{ ca }, /may not accept this client's certificate|requires a client certificate/, "the client has no certificate"],
    [
      { ...other.issue("stranger"), ca },
      /may not accept this client's cert/,
      "the client's certificate is signed by an unknown authority",
    ],
    [expired, /may not accept this client's certificate/, "the client's certificate has expired"],
  ];
  for (const [files, expected, reason] of cases) {
    logs.lines.length = 0;
    assert.match(await echo(address, clientTls(files), "no"), expected);
    await eventually(reason, () => reasons(logs).includes(reason));
    assert.is(logs.lines[0]?.fields.peer, "127.0.0.1");
  }
  assert.is(await echo(address, clientTls(clientFiles), "others are served"), "others are served");
  await stop();
});

test("a client says what is wrong with the server", async () => {
  const untrusted = new TestAuthority("Other CA").issue("client");
  const good = await startFront();
  assert.match(
    await echo(good.address, clientTls(untrusted), ""),
    /signed by an authority that is not in the given CA file/,
  );
  assert.match(await echo(good.address, clientTls(clientFiles, "tikv-9"), ""), /is for other names:.*tikv-9/);
  assert.match(await echo(good.address, undefined, ""), /it may expect TLS on this port/);
  assert.is(await echo(good.address, clientTls(clientFiles, "localhost"), "named"), "named");
  await good.stop();
  const old = await startFront(authority.issue("old", { from: -10, until: -1 }));
  assert.match(await echo(old.address, clientTls(clientFiles), ""), /has expired; renew it there/);
  await old.stop();
  const plain = await startFront(null);
  assert.match(await echo(plain.address, clientTls(clientFiles), ""), /may not use TLS on this port/);
  await plain.stop();
});

test("clients without TLS get an error, whatever they speak", async () => {
  const { front, logs, stop } = await startFront();
  const send = (text: string): Promise<string> =>
    new Promise((resolve) => {
      let got = "";
      const socket = connect(front.port, "127.0.0.1", () => socket.write(text));
      socket.on("data", (chunk) => {
        got += chunk.toString();
      });
      socket.on("error", () => {});
      socket.on("close", () => resolve(got));
    });
  assert.match(await send("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), /^HTTP\/1\.1 400 .*https:\/\//s);
  assert.is(logs.lines[0]?.message, "connection closed: TLS is expected on this port");
  assert.is(await send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), "");
  await stop();
});

test("silence after the handshake, garbage and half a handshake are closed", async () => {
  const { front, logs, stop } = await startFront(serverFiles, { sniffTimeoutMs: 200 });
  const { ca, cert, key } = new Certificates(clientFiles, NAMES).current().texts;
  const talk = (text: string): Promise<void> =>
    new Promise((resolve) => {
      const socket = connectTls({ port: front.port, host: "127.0.0.1", ca, cert, key }, () => {
        if (text !== "") socket.write(text);
      });
      socket.on("error", () => {});
      socket.on("close", () => resolve());
      socket.resume();
    });
  await talk("");
  assert.is(logs.lines[0]?.message, "connection closed: nothing was sent in time");
  logs.lines.length = 0;
  await talk("\x01\x02\x03");
  const half = connect(front.port, "127.0.0.1", () => half.write(Buffer.from("160301", "hex")));
  half.on("error", () => {});
  await eventually("half a handshake is open", () => front.connections() === 1);
  await stop();
  assert.is(front.connections(), 0);
});

test("changed files are used by new connections; broken ones are not", async () => {
  const dir = new TestAuthority();
  const own = dir.issue("server");
  const { address, logs, stop } = await startFront(own);
  const before = clientTls(dir.issue("client"));
  assert.is(await echo(address, before, "1"), "1");
  copyFileSync(own.cert, `${own.cert}.old`);
  writeFileSync(own.cert, "-----BEGIN CERTIFICATE-----\nMIIB");
  assert.is(await echo(address, before, "2"), "2");
  assert.is(await echo(address, before, "3"), "3");
  assert.equal(
    logs.lines.map(({ level, message }) => [level, message]),
    [["error", "changed certificates are not used; the old ones stay"]],
  );
  assert.match(String(reasons(logs)[0]), /^security\.cert-path: .*server\.pem: expected a certificate/);
  dir.issue("server", { hosts: ["tikv-2"] });
  assert.match(await echo(address, before, ""), /is for other names/);
  assert.is(await echo(address, clientTls(dir.issue("client"), "tikv-2"), "4"), "4");
  await stop();
});

test("only clients with an allowed name are served, also when a session is resumed", async () => {
  const { address, front, logs, stop } = await startFront(serverFiles, {}, true, ["client"]);
  assert.is(await echo(address, clientTls(clientFiles), "named"), "named");
  const other = clientTls(authority.issue("other"));
  assert.match(await echo(address, other, ""), /may not accept this client's certificate/);
  assert.match(String(reasons(logs)[0]), /^the client's certificate is named "other", which is not/);
  const { ca, cert, key } = new Certificates(clientFiles, NAMES).current().texts;
  let session: Buffer | undefined;
  for (const isReused of [false, true]) {
    const answer = await new Promise<string>((resolve, reject) => {
      const options = { port: front.port, host: "127.0.0.1", ca, cert, key };
      const socket = connectTls({ ...options, ...(session && { session }) }, () => {
        assert.is(socket.isSessionReused(), isReused);
        socket.write("GET /again HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
      });
      socket.on("session", (given) => {
        session = given;
      });
      let got = "";
      socket.on("data", (chunk) => {
        got += chunk.toString();
      });
      socket.on("error", reject);
      socket.on("close", () => resolve(got));
    });
    assert.match(answer, /saw \/again$/);
  }
  await stop();
});

test("without a need for client certificates, and without a CA, anybody is served", async () => {
  const { ca, cert, key } = serverFiles;
  const anonymous = clientTls({ ca });
  for (const files of [serverFiles, { cert, key }]) {
    const { address, stop } = await startFront(files, {}, false);
    assert.is(await echo(address, anonymous, "served"), "served");
    await stop();
  }
});

test("a plain client still gets its answer on a plain port", async () => {
  const { address, stop } = await startFront(null);
  assert.is(await echo(address, undefined, "plain"), "plain");
  await stop();
});

test("a client that offers both protocols, as browsers do, gets HTTP/1.1", async () => {
  const { front, stop } = await startFront();
  try {
    for (const [offered, chosen] of [
      [["h2", "http/1.1"], "http/1.1"],
      [["h2"], "h2"],
    ] as const) {
      const { certificates } = clientTls(clientFiles);
      const secureContext = certificates.current().context;
      const options = { host: "127.0.0.1", port: front.port, secureContext };
      const socket = connectTls({ ...options, ALPNProtocols: [...offered] });
      await new Promise((resolve) => socket.once("secureConnect", resolve));
      assert.is(socket.alpnProtocol, chosen);
      socket.destroy();
    }
  } finally {
    await stop();
  }
});

test("a full port says so inside TLS, to gRPC, to HTTP and to a client of PD", async () => {
  const { address, front, stop } = await startFront(undefined, { connectionsMax: 0 });
  assert.match(await echo(address, clientTls(clientFiles), ""), "limit of connections");
  const tls = identityOptions(address, clientTls(clientFiles));
  assert.match(await httpsGet(front.port, "/", tls), "limit of connections");
  const refusal = await connectClient(address, { tls: clientFiles, connectTimeoutMs: 300_000 }).catch((it) => it);
  assert.is(refusal.code, "RUTILE:Client:TooManyConnections", refusal.message);
  await stop();
});

test.run();
