/** MessageStream against an HTTP/2 server that behaves as a test says: ends, pieces, bad answers. */
import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { frameOf } from "../../../src/grpc/index.js";
import { MessageStream } from "../../../src/pd_client/message_stream.js";

interface Outcome {
  readonly messages: readonly string[];
  readonly end: { readonly status: status; readonly message: string };
}

/** Calls a server that answers by `serve`, sends one message, and returns how it went. */
async function call(serve: (stream: ServerHttp2Stream) => void): Promise<Outcome> {
  const server = createServer();
  server.on("stream", (stream) => {
    stream.on("error", () => {});
    serve(stream);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const messages: string[] = [];
  const end = await new Promise<Outcome["end"]>((onEnd) => {
    const onMessage = (message: Uint8Array): number => messages.push(utf8Decode(message));
    const events = { onMessage, onRoom: () => {}, onEnd };
    new MessageStream(`127.0.0.1:${port}`, "/a.B/C", events).write(utf8("asked"));
  });
  server.close();
  return { messages, end };
}

const OK = { ":status": 200, "content-type": "application/grpc" };

/** Ends a call with trailers. */
function finish(stream: ServerHttp2Stream, code: number, message = ""): void {
  stream.on("wantTrailers", () =>
    stream.sendTrailers({ "grpc-status": code, "grpc-message": message }),
  );
  stream.end();
}

test("messages come whole, however they are cut; the status ends the call", async () => {
  const { messages, end } = await call((stream) => {
    stream.respond(OK, { waitForTrailers: true });
    stream.once("data", (request: Buffer) => {
      const bytes = Buffer.concat([request, frameOf(utf8("two")), frameOf(utf8(""))]);
      stream.write(bytes.subarray(0, 3));
      setTimeout(() => {
        stream.write(bytes.subarray(3));
        finish(stream, 0);
      }, 5);
    });
  });
  assert.equal(messages, ["asked", "two", ""]);
  assert.is(end.status, status.OK);
});

test("a status in trailers, or in the only headers, is reported with its text", async () => {
  const later = await call((stream) => {
    stream.respond(OK, { waitForTrailers: true });
    finish(stream, 9, "mismatch cluster id%2C need 1");
  });
  assert.equal(later.end, { status: 9, message: "mismatch cluster id, need 1" });
  const only = await call((stream) => {
    const trailers = { "grpc-status": 14, "grpc-message": "100% not leader" };
    stream.respond({ ...OK, ...trailers }, { endStream: true });
  });
  assert.equal(only.end, { status: 14, message: "100% not leader" });
});

test("a broken connection, and one that is refused, are UNAVAILABLE", async () => {
  const broken = await call((stream) => stream.session?.destroy());
  assert.is(broken.end.status, status.UNAVAILABLE);
  const refused = await new Promise<Outcome["end"]>((onEnd) => {
    const server = createServer();
    server.listen(0, "127.0.0.1", () => {
      const { port } = server.address() as AddressInfo;
      const events = { onMessage: () => {}, onRoom: () => {}, onEnd };
      server.close(() => new MessageStream(`127.0.0.1:${port}`, "/a.B/C", events));
    });
  });
  assert.is(refused.status, status.UNAVAILABLE);
  assert.match(refused.message, /ECONNREFUSED/);
});

test("a compressed message ends the call, and is not taken for a message", async () => {
  const { messages, end } = await call((stream) => {
    stream.respond(OK);
    const frame = frameOf(utf8("x"));
    frame[0] = 1;
    stream.write(frame);
  });
  assert.equal(messages, []);
  assert.is(end.status, status.INTERNAL);
});

test.run();
