/**
 * S3 that fails in every way: what is reported as stored is stored, and what passes ends nothing.
 * @alone
 */
import { rejects } from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errorMessage, MIB, type Prng, type Timers } from "../../../../src/base/index.js";
import { type S3Location, S3Storage } from "../../../../src/engine/external_storage/index.js";
import { proxyFor, SILENCE_MS } from "../../../../src/engine/external_storage/s3_http.js";
import { problemOf } from "../../../../src/engine/external_storage/s3_problems.js";
import { GRACE_MS } from "../../../../src/engine/external_storage/s3_requests.js";
import { partBytes } from "../../../../src/engine/external_storage/s3_upload.js";
import { verdictOfBr8 } from "../../../support/backup/br_verdict.js";
import {
  type Bucket,
  type Exchange,
  type Operation,
  type Reply,
  refusal,
  withBucket,
  xml,
} from "../../../support/backup/s3_bucket.js";
import { eventually } from "../../../support/eventually.js";
import { testPrng } from "../../../support/seeds.js";

const PREFIX = "some/prefix/";
const PART = 5 * MIB;
/** The period is a prime, so that no two parts are alike. */
const BYTES = Buffer.alloc(3 * PART, createHash("shake128", { outputLength: 65_537 }).digest());
const [SMALL, LARGE] = [BYTES.subarray(0, 10), BYTES.subarray(0, PART + 10)];

/** Waits pass at once. Deadlines pass only when the test says so. */
class TestTimers implements Timers {
  readonly waits: number[] = [];
  readonly deadlines = new Map<() => void, number>();

  after(delayMs: number, callback: () => void): () => void {
    if (delayMs === SILENCE_MS || delayMs === GRACE_MS) this.deadlines.set(callback, delayMs);
    else {
      this.waits.push(delayMs);
      setImmediate(callback);
    }
    return () => this.deadlines.delete(callback);
  }

  pass(delayMs: number): undefined {
    for (const [callback, ms] of this.deadlines) if (ms === delayMs) callback();
  }
}

interface Rig {
  readonly bucket: Bucket;
  readonly storage: S3Storage;
  readonly location: S3Location;
  readonly timers: TestTimers;
  readonly cancel: AbortController;
}

function withRig(work: (rig: Rig) => Promise<void>): Promise<void> {
  return withBucket(async (bucket, { location }) => {
    const [timers, cancel] = [new TestTimers(), new AbortController()];
    const storage = new S3Storage(location, { timers, signal: cancel.signal });
    await work({ bucket, storage, location, timers, cancel });
    assert.is(timers.deadlines.size, 0, "no timer stays");
  });
}

async function put(storage: S3Storage, bytes: Buffer, name = "a", step = bytes.length): Promise<void> {
  const file = await storage.create(name);
  try {
    for (let at = 0; at < bytes.length; at += step) await file.write(bytes.subarray(at, at + step));
    await file.finish();
  } finally {
    await file.abort();
  }
}

function only(operation: Operation, serve: Bucket["serve"]): Bucket["serve"] {
  return (exchange) => (exchange.operation === operation ? serve(exchange) : exchange.apply());
}

/** Sends a part of an answer and closes the connection, in a way in which HTTP shows no loss. */
function cut({ response }: Exchange, { body = "", headers = {}, status }: Reply, prng: Prng): undefined {
  const sent = Buffer.from(body).subarray(0, prng.below(body.length || 1));
  const lines = Object.entries(headers).map(([name, text]) => `${name}: ${text}\r\n`);
  const isChunked = sent.length > 0 && prng.ratio(1, 2);
  const framing = isChunked ? `Transfer-Encoding: chunked\r\n\r\n${sent.length.toString(16)}\r\n` : "\r\n";
  response.socket?.write(`HTTP/1.1 ${status} X\r\nConnection: close\r\n${lines.join("")}${framing}`);
  response.socket?.end(sent);
}

function faultsOf(prng: Prng, timers: TestTimers): Bucket["serve"][] {
  const refusals = [
    ...[refusal(503, "SlowDown"), refusal(500, "InternalError"), refusal(400, "RequestTimeout")],
    ...[refusal(409, "OperationAborted"), { status: 429 }, { status: 408 }, { status: 502, body: "<html>" }],
  ];
  /** Of these, only the body tells the outcome. */
  const late = (exchange: Exchange, reply: Reply): Reply =>
    ["begin", "complete", "list"].includes(exchange.operation) ? reply : prng.pick(refusals);
  return [
    () => prng.pick(refusals),
    (exchange) => cut(exchange, prng.pick(refusals), prng),
    (exchange) => late(exchange, refusal(200, "InternalError")),
    (exchange) => cut(exchange, late(exchange, { status: 200, body: "    " }), prng),
    (exchange) => cut(exchange, exchange.apply(), prng),
    ({ response }) => void response.destroy(),
    ({ apply, response }) => apply() && void response.destroy(),
    ({ apply }) => apply() && refusal(500, "InternalError"),
    () => timers.pass(SILENCE_MS),
  ];
}

test("files, ranges and listings are right while most requests fail in passing", () =>
  withRig(async ({ bucket, storage, timers }) => {
    const prng = testPrng(1);
    const faults = faultsOf(prng, timers);
    const model = new Map<string, Buffer>();
    await storage.list();
    let inARow = 0;
    bucket.serve = (exchange) => {
      inARow = inARow < 8 && prng.ratio(exchange.operation === "part" ? 1 : 3, 4) ? inARow + 1 : 0;
      return inARow > 0 ? prng.pick(faults)(exchange) : exchange.apply();
    };
    const sizes = [0, 1, 100, 70_000, PART - 1, PART, PART + 1, 2 * PART, 2 * PART + 999];
    prng.shuffle(sizes);
    const names = ["a", "b c", "<&>", "d/😀+%", "007", "e"];
    for (const size of sizes) {
      const [name, bytes] = [prng.pick(names), BYTES.subarray(prng.below(1000)).subarray(0, size)];
      await put(storage, bytes, name, prng.range(50_000, prng.pick([MIB, 4 * PART])));
      model.set(name, bytes);
      assert.ok(bucket.objects.get(PREFIX + name)?.equals(bytes), `${size} bytes are stored`);
      const [file, from] = [await storage.open(name), prng.below(size || 1)];
      assert.ok(file?.size === size);
      const range = bytes.subarray(from, from + prng.below(100_000));
      assert.ok(range.equals(await file.read(from, range.length)));
      const begun = await storage.begin(name, 80_000);
      assert.ok(begun?.file.size === size && bytes.subarray(0, 80_000).equals(begun.first));
      const removed = prng.pick(names);
      await storage.remove(removed);
      model.delete(removed);
      assert.is(await storage.open(removed), undefined);
      assert.equal(await storage.list(), [...model.keys()].sort());
    }
    assert.is([...bucket.uploads.values()].flat().length, 0, "no part stays");
  }));

test("a completion counts only with its whole answer, or if the object has the bytes", () =>
  withRig(async ({ bucket, storage }) => {
    for (const body of ["", "  ", "<CompleteMultipartUploadResult><ETag>1</ETag>", "<html/>"]) {
      bucket.serve = only("complete", () => ({ status: 200, body }));
      await rejects(put(storage, LARGE), /the response (is incomplete|does not confirm).* \(14 tries\)/);
      assert.is(bucket.uploads.size, 0);
    }
    const invalid = xml("Error", "<Code>InvalidPart</Code><ETag>1</ETag><Key>a</Key>");
    for (const end of ["", "\n", "<!-- host 7 -->"]) {
      bucket.serve = only("complete", () => ({ ...invalid, body: `${invalid.body}${end}` }));
      await rejects(put(storage, LARGE), /HTTP 200 InvalidPart$/);
    }
    bucket.objects.set(`${PREFIX}a`, Buffer.from(LARGE).fill(0, PART));
    bucket.serve = only("complete", () => refusal(404, "NoSuchUpload"));
    await rejects(put(storage, LARGE), /NoSuchUpload/);
    bucket.serve = only("complete", ({ apply }) => apply() && refusal(200, "NoSuchUpload"));
    await put(storage, LARGE);
  }));

test("a listing that does not reach its end fails", () =>
  withRig(async ({ bucket, storage }) => {
    const more = "<IsTruncated>true</IsTruncated>";
    const pages = ["", more, `${more}<NextContinuationToken>1</NextContinuationToken>`];
    for (const reply of [{ status: 200 }, ...pages.map((page) => xml("ListBucketResult", page))]) {
      bucket.serve = () => reply;
      await rejects(storage.list(), /failed to list s3:\/\/bucket\/some\/prefix\/ /);
    }
  }));

test("a listing with misread keys fails", () =>
  withRig(async ({ bucket, location }) => {
    for (const key of ["&#x1F600;/a", "%F0%9F%98%80/a"]) {
      const page = `<IsTruncated>false</IsTruncated><Contents><Key>${key}</Key></Contents>`;
      bucket.serve = () => xml("ListBucketResult", page);
      await rejects(new S3Storage({ ...location, prefix: "😀" }).list(), /a key outside the prefix/);
    }
  }));

test("after a refused HEAD, the failure of the GET is reported", () =>
  withRig(async ({ bucket, storage }) => {
    bucket.serve = ({ operation }) => (operation === "head" ? { status: 400 } : refusal(301, "PermanentRedirect"));
    await rejects(storage.open("a"), /HTTP 301 PermanentRedirect: no; check the region/);
  }));

test("an upload that is refused before its end leaves no connection", () =>
  withRig(async ({ location }) => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => {
      sockets.push(socket.on("error", () => {}));
      socket.once("data", () => socket.pause().write("HTTP/1.1 403 No\r\nContent-Length: 0\r\n\r\n"));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    try {
      await rejects(put(new S3Storage({ ...location, endpoint }), BYTES.subarray(0, PART - 1)), /HTTP 403/);
      await eventually("nothing is being sent", () => !process.getActiveResourcesInfo().includes("SimpleWriteWrap"));
    } finally {
      for (const socket of sockets) socket.destroy();
      server.close();
    }
  }));

test("a domain in NO_PROXY covers its subdomains, with or without a leading dot", async () => {
  const { env } = process;
  process.env = { https_proxy: "127.0.0.1:1", no_proxy: "a.test,.b.test,c.test:9000,127.0.0.1" };
  try {
    for (const host of ["a.test", "bucket.s3.a.test:9000", "s3.b.test", "s3.c.test:9000", "127.0.0.1:9000"])
      assert.is(await proxyFor(`https://${host}`), undefined, host);
    for (const host of ["data.test", "a.test.other", "s3.c.test", "other.test.", "[::1]:9000", "10.127.0.1"])
      assert.is((await proxyFor(`https://${host}`))?.host, "127.0.0.1:1", host);
  } finally {
    process.env = env;
  }
});

test("throttling is borne for minutes, a wrong endpoint for seconds, and a refusal not at all", async () => {
  const cases: [Reply, RegExp, number, number][] = [
    [refusal(503, "SlowDown"), /SlowDown: no \(14 tries\)/, 110, 225],
    [{ status: 429, headers: { "retry-after": 9999 } }, /14 tries/, 13 * 32, 13 * 32],
    [{ status: 200, body: "<html/>" }, /no ETag \(5 tries\); check the endpoint/, 1, 4],
    [{ status: 403, body: "no XML" }, /HTTP 403; check the credentials/, 0, 0],
    [refusal(403, "RequestTimeTooSkewed"), /set the clock/, 0, 0],
    [refusal(400, "Bad", "ACCESS SECRET TOKEN\n"), /Bad: … … …$/, 0, 0],
    [refusal(501, "NotImplemented", "a\nb"), /NotImplemented: a\\u000ab$/, 0, 0],
    [refusal(404, "NoSuchBucket"), /put object s3:\/\/bucket\/some\/prefix\/a at http.*NoSuchBucket/, 0, 0],
    [refusal(507, "XMinioStorageFull"), /HTTP 507 XMinioStorageFull: no$/, 0, 0],
    [{ status: 307, headers: { location: "/other" } }, /HTTP 307; check the region/, 0, 0],
    [{ status: 301, headers: { "x-amz-bucket-region": "eu-1" } }, /301; the bucket is in the region eu-1/, 0, 0],
    [
      { ...xml("Error", "<Code>AuthorizationHeaderMalformed</Code><Region>eu-2</Region>"), status: 400 },
      /region=eu-2/,
      0,
      0,
    ],
  ];
  for (const [reply, message, secondsMin, secondsMax] of cases) {
    await withRig(async ({ bucket, storage, timers }) => {
      bucket.serve = () => reply;
      await rejects(put(storage, SMALL), { code: "RUTILE:ExternalStorage:Failed", message });
      const seconds = timers.waits.reduce((sum, ms) => sum + ms, 0) / 1000;
      assert.ok(seconds >= secondsMin && seconds <= secondsMax, `${message}: ${seconds} s`);
    });
  }
});

test("no field that Rutile does not use can fail a request", () =>
  withRig(async ({ bucket, storage, timers }) => {
    const names = ["x-amz-abort-date", "last-modified", "x-amz-object-lock-retain-until-date", "x-amz-tagging-count"];
    const odd = Object.fromEntries(names.map((name) => [name, "15.1.2027"]));
    const fields = "<LastModified>15.1.2027</LastModified><Size/><RestoreStatus><RestoreExpiryDate>soon";
    bucket.serve = ({ apply, operation }) => {
      const { body, headers, status } = apply();
      const listing = (): string =>
        `${body}`.replaceAll("</Key>", `</Key>${fields}</RestoreExpiryDate></RestoreStatus>`);
      return {
        status,
        headers: { ...headers, ...odd },
        ...(body && { body: operation === "list" ? listing() : body }),
      };
    };
    await put(storage, LARGE);
    assert.equal(await storage.list(), ["a"]);
    assert.ok(SMALL.equals((await (await storage.open("a"))?.read(0, SMALL.length)) ?? Buffer.of()));
    assert.equal(timers.waits, []);
  }));

test("a connection that breaks or falls silent fails with words at which BR 8.5 asks again", () =>
  withRig(async ({ bucket, storage, timers }) => {
    const faults: Bucket["serve"][] = [
      ({ response }) => void response.socket?.resetAndDestroy(),
      ({ response }) => void response.socket?.end(),
      () => timers.pass(SILENCE_MS),
    ];
    for (const fault of faults) {
      bucket.serve = fault;
      const message = await put(storage, SMALL).then(() => "stored", errorMessage);
      assert.is(verdictOfBr8(new Array(11).fill(message)), "asks again", message);
    }
  }));

test("BR 8.5 asks again while the network or the resolver is down, and gives up at an unknown host", () => {
  const verdictAt = (code: string): string => {
    const { text } = problemOf(Object.assign(new Error(code), { code }), undefined);
    return verdictOfBr8(new Array(11).fill(text));
  };
  for (const code of ["EHOSTUNREACH", "ENETUNREACH", "EAI_AGAIN", "ETIMEDOUT", "TimeoutError"])
    assert.is(verdictAt(code), "asks again", code);
  assert.is(verdictAt("ENOTFOUND"), "gives up");
});

test("a key that cannot be sent is not shown", () =>
  withRig(async ({ location }) => {
    for (const field of ["accessKey", "sessionToken"]) {
      const storage = new S3Storage({ ...location, [field]: "HID\nDEN" });
      await rejects(put(storage, SMALL), /\d: a key or a parameter has [\w ,]+ line break$/);
    }
  }));

test("a request goes to the endpoint, for its region, and has nothing that other services refuse", () =>
  withRig(async ({ bucket, location }) => {
    const seen = new Set<string>();
    bucket.serve = ({ request: { headers, url } }) => {
      assert.not.match(Object.keys(headers).join(), /checksum|expect|trailer|encoding/);
      seen.add(`${headers.host} ${url?.split("?")[0]} ${/\d{8}\/([^,]+)/.exec(headers.authorization ?? "")?.[1]}`);
      return { status: 200, headers: { etag: "1" } };
    };
    for (const name of ["a.b_c", "a--use1-az4--x-s3"]) {
      const storage = new S3Storage({ ...location, bucket: name, region: "my_region", sessionToken: "TOKEN\n" });
      await put(storage, BYTES.subarray(0, 3 * MIB));
      assert.equal([...seen], [`${new URL(location.endpoint).host} /${name}/${PREFIX}a my_region/s3/aws4_request`]);
      seen.clear();
    }
  }));

test("a read refuses another range, and another version of the object", () =>
  withRig(async ({ bucket, storage }) => {
    await put(storage, SMALL);
    const file = await storage.open("a");
    assert.ok(file);
    await put(storage, SMALL);
    await rejects(file.read(2, 3), /replaced while it was read/);
    bucket.serve = () => ({ status: 200, body: "012" });
    await rejects(file.read(2, 3), /got the whole object for bytes=2-4/);
    bucket.serve = () => ({
      status: 206,
      headers: { "content-range": "bytes 0-2/10" },
      body: "012",
    });
    await rejects(file.read(2, 3), /got bytes 0-2\/10 for bytes=2-4/);
  }));

for (const during of ["begin", "part", "complete"] as const) {
  test(`a cancellation at "${during}" aborts the upload, also when S3 is busy`, () =>
    withRig(async ({ bucket, cancel, storage }) => {
      let aborts = 0;
      bucket.serve = ({ apply, operation }) => {
        if (operation === "abort" && aborts++ < 2) return refusal(503, "SlowDown");
        if (operation === during) cancel.abort();
        return operation === during && during !== "begin" ? undefined : apply();
      };
      await rejects(put(storage, LARGE), /cancelled/);
      assert.equal([aborts, bucket.uploads.size, bucket.objects.size], [3, 0, 0]);
    }));
}

test("a cancellation ends a wait, and an abort that gets no answer", () =>
  withRig(async ({ bucket, cancel, location, timers }) => {
    const after: Timers["after"] = (delayMs, callback) => {
      if (delayMs >= GRACE_MS) return timers.after(delayMs, callback);
      setImmediate(() => cancel.abort());
      return () => {};
    };
    bucket.serve = ({ apply, operation }) => {
      if (operation === "abort") return timers.pass(GRACE_MS);
      return operation === "part" ? refusal(503, "SlowDown") : apply();
    };
    await rejects(put(new S3Storage(location, { signal: cancel.signal, timers: { after } }), LARGE), /cancelled/);
  }));

test("a file of the expected size has equal parts, and any file can have 1.5 TiB", () => {
  const gib = 1024 * MIB;
  for (const expected of [0, 30 * gib, 625 * gib]) {
    const sizes = Array.from({ length: 10_000 }, (_, i) => partBytes(i + 1, expected));
    const total = (some: number[]): number => some.reduce((sum, size) => sum + size);
    assert.ok(total(sizes.filter((size) => size === sizes[0])) >= Math.max(expected, 24 * gib));
    assert.ok(total(sizes) >= 1536 * gib);
    assert.ok(sizes.every((size) => size >= PART && size <= 5 * gib));
  }
});

test.run();
