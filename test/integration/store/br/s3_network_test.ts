/**
 * The built package and S3: a damaged connection, a proxy, a wrong clock, and a service without conditions.
 * @full
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect, type Server } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { issueAuthority, issueCertificate } from "../../../../src/rpc/tls/issue.js";
import { backedUp, refused, restored } from "../../../support/backup/moments.js";
import { type Bucket, refusal, withBucket } from "../../../support/backup/s3_bucket.js";
import { eventually } from "../../../support/eventually.js";
import { Cable } from "../../../support/net/cable.js";
import { UserProgram } from "../../../support/open/program.js";
import { tmpDir } from "../../../support/tmp.js";

const validity = { from: new Date(Date.now() - 3_600_000), until: new Date(Date.now() + 3_600_000) };
const authority = issueAuthority({ name: "authority", ...validity });
process.env.NODE_EXTRA_CA_CERTS = join(tmpDir("authority"), "ca.pem");
writeFileSync(process.env.NODE_EXTRA_CA_CERTS, authority.cert);
for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) delete process.env[name];

/** Returns the port. The server does not keep the test running. */
async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return (server.address() as AddressInfo).port;
}

/** Serves the bucket with TLS. It offers HTTP/2, whose dead sessions `fetch` of Node 26 keeps using. */
function secureServerOf(bucket: Bucket): Server {
  const identity = issueCertificate(authority, { name: "s3", hosts: ["127.0.0.1"], ...validity });
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    buffer(request).then(
      (body) => bucket.onRequest(response, request, body),
      () => {},
    );
  };
  const server: Server = createSecureServer({ ...identity, allowHTTP1: true });
  return server.on("request", serve);
}

const securely = (url: string, port: number): string => url.replace(/http:[^&]+/, `https://127.0.0.1:${port}`);

/** Starts a program with a continuous backup that runs `code` and writes a=1. On a busy machine it warns of a lag. */
function backingUp(url: string, code = ""): UserProgram {
  const config = backedUp(url, { "server.graceful-shutdown-timeout": "5m" });
  const opening = `const db = await open(args[0], { config: ${JSON.stringify(config)} });`;
  return new UserProgram(`${opening} ${code} await db.put("a", "1"); await db.close();`, tmpDir("data"));
}

/** Returns how a backup of an empty store ends, in a program with these variables. */
function backupWith(variables: Record<string, string>, url: string): Promise<string> {
  Object.assign(process.env, variables);
  const program = new UserProgram(
    `const db = await open(":memory:");
    console.log(await db.backup(args[0]).then(() => "stored", (error) => error.message));
    await db.close();`,
    url,
  );
  for (const name of Object.keys(variables)) delete process.env[name];
  return program.output();
}

test("a continuous backup continues after a damaged connection", () =>
  withBucket(async (bucket, { url }) => {
    bucket.pageKeys = 1000;
    const service = await listen(secureServerOf(bucket));
    let isArmed = false;
    const network = new Cable();
    network.onCaller = (near) => {
      let chunks = 0;
      near.on("data", (bytes: Buffer) => {
        // The first chunks are the handshake.
        if (++chunks <= 3 || !isArmed) return;
        isArmed = false;
        bytes.fill(bytes.readUInt8(bytes.length - 1) ^ 1, bytes.length - 1);
      });
    };
    const program = backingUp(
      securely(url, await network.open(service)),
      `const writes = setInterval(() => db.put("a", "0"), 100);
      await new Promise((resolve) => process.stdin.on("end", resolve).resume());
      clearInterval(writes);`,
    );
    const segments = (): number => [...bucket.objects.keys()].filter((key) => key.endsWith(".seg")).length;
    await eventually("the backup has begun", () => segments() >= 2);
    isArmed = true;
    await eventually("a record is damaged", () => !isArmed);
    const before = segments();
    await eventually("the backup continues", () => segments() >= before + 3);
    program.child.stdin?.end();
    assert.is(await program.ended, 0, program.stderr);
    network.close();
    assert.equal(await restored(url), ["a=1"]);
  }));

test("requests go through HTTPS_PROXY, unless NO_PROXY names the host or the endpoint has no TLS", () =>
  withBucket(async (bucket, { url }) => {
    let connections = 0;
    const service = await listen(secureServerOf(bucket).on("connection", () => connections++));
    const tunnels: string[] = [];
    const proxy = createHttpServer().on("connect", ({ headers, url: target = "" }, near) => {
      if (headers["proxy-authorization"] !== `Basic ${btoa("me:p@ss")}`)
        return void near.end("HTTP/1.1 407 No\r\n\r\n");
      tunnels.push(target);
      near.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(near, connect(service, "127.0.0.1"), near, () => {});
    });
    const address = `127.0.0.1:${await listen(proxy)}`;
    const [secure, HTTPS_PROXY] = [securely(url, service), `http://me:p%40ss@${address}`];
    const stores = async (variables: Record<string, string>, target: string): Promise<void> => {
      bucket.objects.clear();
      assert.is(await backupWith(variables, target), "stored");
    };
    await stores({ HTTPS_PROXY, NO_PROXY: "other.test,127.0.0.1" }, secure);
    await stores({ HTTPS_PROXY }, url);
    assert.equal(tunnels, []);
    connections = 0;
    await stores({ HTTPS_PROXY }, secure);
    assert.ok(connections > 0);
    assert.equal(tunnels, Array(connections).fill(`127.0.0.1:${service}`));

    const wrong = await backupWith({ https_proxy: `me:HIDDEN@${address}` }, secure);
    assert.match(wrong, `through the proxy http://${address}: Bad response: 407`);
    const malformed = await backupWith({ HTTPS_PROXY: `socks5://me:HIDDEN@${address}` }, secure);
    assert.match(malformed, "HTTPS_PROXY must look like http://host:3128");
    assert.not.match(wrong + malformed, "HIDDEN");
  }));

test("a continuous backup works on a service that answers If-None-Match with 400 NotImplemented", () =>
  withBucket(async (bucket, { url }) => {
    bucket.serve = ({ apply, request }) =>
      request.headers["if-none-match"] ? refusal(400, "NotImplemented") : apply();
    const program = backingUp(url);
    assert.is(await program.ended, 0, program.stderr);
    assert.equal(await restored(url), ["a=1"]);
  }));

test("a restore with a wrong clock names the clock", () =>
  withBucket(async (bucket, { url }) => {
    // The service is an hour ahead. It tells its time, and accepts a request that is signed for that time.
    bucket.serve = ({ apply, request }) => {
      const now = new Date(Date.now() + 3_600_000);
      const signed = `${request.headers["x-amz-date"]}`.replace(/(....)(..)(..T..)(..)/, "$1-$2-$3:$4:");
      if (now.getTime() - Date.parse(signed) < 900_000) return apply();
      return { ...refusal(403, "RequestTimeTooSkewed"), headers: { date: now.toUTCString() } };
    };
    for (const words of [
      ["--data-dir", tmpDir("restored"), "restore"],
      ["backup", "verify"],
      ["backup", "status"],
    ]) {
      const said = await refused(...words, url);
      assert.match(said, /RequestTimeTooSkewed.*set the clock of this machine/);
      assert.not.match(said, "credentials");
    }
  }));

test.run();
