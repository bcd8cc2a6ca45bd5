import { connect, type IncomingHttpHeaders } from "node:http2";
import type { Socket } from "node:net";
import { connect as connectTcp } from "node:net";
import { Server } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_LOGGER, NULL_METRICS } from "../../../../src/base/index.js";
import { serviceDefinition } from "../../../../src/format/pb/index.js";
import { grpcInjector, listenFront } from "../../../../src/rpc/net/index.js";
import { eventually } from "../../../support/eventually.js";

const CLOCK = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  turnMs: () => performance.now(),
};
/** Far above what the test may take: a stop that waits for it fails. */
const GRACE_MS = 60_000;
const PREFACE = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
]);

test("a shutdown that begins while a reset connection is being torn down ends", async () => {
  const server = new Server();
  server.addService(serviceDefinition("tikvpb.Tikv", []), {});
  const grpc = grpcInjector(server);
  const options = { host: "127.0.0.1", port: 0, connectionsMax: 10, sniffTimeoutMs: 60_000 };
  const deps = { logger: NULL_LOGGER, clock: CLOCK, metrics: NULL_METRICS };
  let stopping = false;
  let stopped = false;
  const h2 = (socket: Socket): void => {
    grpc.inject(socket);
    // Runs after the session's own listener: the session is destroyed, its "close" is yet to come.
    socket.once("error", () => {
      stopping = true;
      void grpc.shutdown(GRACE_MS).then(() => {
        stopped = true;
      });
    });
  };
  const front = await listenFront(options, { h2 }, deps);
  const client = connectTcp(front.port, "127.0.0.1");
  client.on("error", () => {});
  client.once("data", () => client.resetAndDestroy());
  client.write(PREFACE);
  try {
    await eventually("the shutdown begins", () => stopping);
    assert.ok(await eventually("the shutdown ends", () => stopped));
  } finally {
    await front.destroy();
  }
});

test("a deadline that no timer reaches does not end the call at once", async () => {
  const server = new Server();
  server.addService(serviceDefinition("grpc.health.v1.Health"), {
    Check: (_call: unknown, reply: (error: null, response: object) => void) => {
      setTimeout(() => reply(null, { status: 1 }), 20);
    },
  });
  const grpc = grpcInjector(server);
  const options = { host: "127.0.0.1", port: 0, connectionsMax: 10, sniffTimeoutMs: 60_000 };
  const deps = { logger: NULL_LOGGER, clock: CLOCK, metrics: NULL_METRICS };
  const front = await listenFront(options, { h2: grpc.inject }, deps);
  const client = connect(`http://127.0.0.1:${front.port}`);
  try {
    for (const timeout of ["30S", "720H", "2592000S", "99999999H", "99999999M", undefined]) {
      const call = client.request({
        ":method": "POST",
        ":path": "/grpc.health.v1.Health/Check",
        "content-type": "application/grpc",
        te: "trailers",
        ...(timeout !== undefined && { "grpc-timeout": timeout }),
      });
      call.resume();
      call.end(Buffer.alloc(5));
      const ended = await new Promise<IncomingHttpHeaders>((resolve) => {
        call.on("trailers", resolve);
        // A refusal has its status in the first headers.
        call.on("response", (head) => {
          if (head["grpc-status"] !== undefined) resolve(head);
        });
      });
      assert.is(ended["grpc-status"], "0", `${timeout}: ${ended["grpc-message"]}`);
    }
  } finally {
    client.destroy();
    await front.destroy();
  }
});

test.run();
