/** DirectCall against an HTTP/2 server that behaves as a test says. */
import { once } from "node:events";
import { constants, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { gzipSync } from "node:zlib";
import { Metadata, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { openChannel } from "../../../src/pd_client/index.js";
import { DirectCall, frameOf } from "../../../src/rpc/grpc/index.js";

type Serve = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

const frame = (text: string): Buffer => frameOf(Buffer.from(text));

function respond(stream: ServerHttp2Stream): ServerHttp2Stream {
  const headers = { "content-type": "application/grpc", "grpc-encoding": "gzip" };
  stream.respond(headers, { waitForTrailers: true });
  return stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 }));
}

/** Sends the texts before there is a connection, and half-closes. */
async function exchange(texts: readonly string[], serve: Serve) {
  const server = createServer().on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) =>
    serve(
      stream.on("error", () => {}),
      headers,
    ),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const channel = openChannel(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  const got: string[] = [];
  let sent = 0;
  const code = await new Promise((resolve) => {
    const call = new DirectCall(channel, "/a.B/C", new Metadata(), {
      onMessage: (message) => got.push(String(message)),
      onEnd: (end) => resolve(end.code),
    });
    for (const text of texts) call.write(Buffer.from(text), () => sent++);
    call.end();
  });
  channel.close();
  server.close();
  return { code, got, sent };
}

test("short and long messages keep their order, and the server sees an ordinary call", async () => {
  const texts = ["a", "", "b".repeat(300_000), "c", "d".repeat(5000)];
  let names: string[] = [];
  const result = await exchange(texts, (stream, headers) => {
    names = Object.keys(headers);
    stream.pipe(respond(stream));
  });
  assert.equal(result, { code: status.OK, got: texts, sent: texts.length });
  assert.not.match(names.join(), "rutile");
});

test("a compressed answer keeps its place among the others", async () => {
  const zipped = frameOf(gzipSync("c")).fill(1, 0, 1);
  const { got } = await exchange([], (stream) => {
    respond(stream.resume()).write(Buffer.concat([frame("a"), frame("b"), zipped]), () => stream.end(frame("d")));
  });
  assert.is(got.join(""), "abcd");
});

test("answers come whole, however they are cut", async () => {
  const bytes = Buffer.concat(["one", "two", ""].map(frame));
  const { got } = await exchange([], (stream) => {
    respond(stream.resume()).write(bytes.subarray(0, 11), () => stream.end(bytes.subarray(11)));
  });
  assert.equal(got, ["one", "two", ""]);
});

test("a refusal ends the call with its status", async () => {
  const { code } = await exchange(["a"], (stream) => {
    stream.respond({ "grpc-status": status.PERMISSION_DENIED }, { endStream: true });
  });
  assert.is(code, status.PERMISSION_DENIED);
});

test("a refused stream does not succeed later without its messages", async () => {
  let streams = 0;
  const { code } = await exchange(["a"], (stream) => {
    if (streams++ === 0) stream.close(constants.NGHTTP2_REFUSED_STREAM);
    else if (!stream.closed) respond(stream.resume()).end();
  });
  assert.is(code, status.UNAVAILABLE);
});

test.run();
