/** A call of the etcd API that loses PD's leader ends with an error of etcd, after which TiCDC asks again. */
import { once } from "node:events";
import { constants, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import { type sendUnaryData, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_METRICS } from "../../../../src/base/index.js";
import { PD_DEFAULTS, type PdDeps } from "../../../../src/pd/index.js";
import { type Dispatcher, electedServices } from "../../../../src/pd/server/election/dispatch.js";
import { Forwarder } from "../../../../src/pd/server/election/forward.js";
import { openClientPort } from "../../../../src/pd/server/front.js";
import { PdHealth } from "../../../../src/pd/server/grpc/health.js";
import { memberOf } from "../../../../src/pd/server/member.js";
import { LogLines } from "../../../support/log_lines.js";
import { PdTestClient, statusOf } from "../../../support/pd/embedded.js";
import { PATIENT_MS } from "../../../support/pd/retrying.js";
import { REAL_CLOCK } from "../../../support/time/clocks.js";

const LEADER_CHANGED = "UNAVAILABLE etcdserver: leader changed";

const txn = (client: PdTestClient): Promise<string> => statusOf(client.callRaw("etcdserverpb.KV", "Txn", {}));

/** Serves the port of a member that has only these parts. */
async function withMember(parts: object, body: (client: PdTestClient) => Promise<void>): Promise<void> {
  const deps = { clock: REAL_CLOCK, logger: new LogLines(), metrics: NULL_METRICS };
  const services = electedServices(parts as Dispatcher, new PdHealth(), deps as unknown as PdDeps);
  const limits = { ...PD_DEFAULTS.limits, sniffTimeoutMs: PATIENT_MS };
  const port = await openClientPort({ ...PD_DEFAULTS, port: 0 }, limits, services, deps);
  const client = new PdTestClient(`127.0.0.1:${port.port}`, 0n);
  try {
    await body(client);
  } finally {
    client.close();
    await port.stop();
  }
}

test("a follower answers for a leader that dies or steps down, and passes on the leader's other errors", async () => {
  const headers = { ":status": 200, "content-type": "application/grpc" };
  const ends = (code: status, text: string) => (stream: ServerHttp2Stream) =>
    stream.respond({ ...headers, "grpc-status": code, "grpc-message": encodeURI(text) }, { endStream: true });
  const sockets: Socket[] = [];
  const cases: [(stream: ServerHttp2Stream) => void, string][] = [
    [
      ends(status.NOT_FOUND, "etcdserver: requested lease not found"),
      "NOT_FOUND etcdserver: requested lease not found",
    ],
    [ends(status.INTERNAL, "a bug"), "INTERNAL a bug"],
    [ends(status.UNAVAILABLE, "not leader"), LEADER_CHANGED],
    [(stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR), LEADER_CHANGED],
    [() => sockets.pop()?.resetAndDestroy(), LEADER_CHANGED],
    [() => sockets.pop()?.destroy(), LEADER_CHANGED],
  ];
  const leader = createHttp2Server().on("connection", (socket: Socket) => sockets.push(socket));
  await once(leader.listen(0, "127.0.0.1"), "listening");
  const forwarder = new Forwarder(undefined, () => PATIENT_MS);
  forwarder.follow(memberOf(1n, "leader", [`http://127.0.0.1:${(leader.address() as AddressInfo).port}`]));
  await withMember({ forwarder }, async (client) => {
    const outcomes: string[] = [];
    for (const [serve] of cases) {
      leader.removeAllListeners("stream").on("stream", (stream: ServerHttp2Stream, { ":path": path }) => {
        stream.on("error", () => {});
        if (path?.endsWith("/Txn")) serve(stream);
      });
      outcomes.push(await txn(client));
    }
    forwarder.follow(undefined);
    leader.close();
    assert.equal(
      outcomes,
      cases.map(([, outcome]) => outcome),
    );
  });
});

test("a leader that loses its lease during a call answers as etcd does, and as PD does to PD's clients", async () => {
  const leadership = { calls: new Set<() => void>(), lease: { isValid: true } };
  let finish = (reply: sendUnaryData<object>): void => reply({ code: status.INTERNAL, details: "a bug" });
  const handle = (_call: unknown, reply: sendUnaryData<object>): void => finish(reply);
  const grpc = [
    ["etcdserverpb.KV", { Txn: handle }],
    ["pdpb.PD", { AllocID: handle }],
  ];
  await withMember({ leadership, term: { portServices: () => ({ grpc }) } }, async (client) => {
    assert.is(await txn(client), "INTERNAL a bug");
    leadership.lease.isValid = false;
    const endings: (typeof finish)[] = [
      (reply) => reply(null, {}),
      (reply) => reply({ code: status.INTERNAL, details: "not leader: another pd has taken over" }),
      () => {
        for (const end of leadership.calls) end();
      },
    ];
    for (finish of endings) {
      assert.is(await txn(client), LEADER_CHANGED);
      assert.is(await statusOf(client.call("AllocID", {})), "UNAVAILABLE not leader");
    }
  });
});

test.run();
