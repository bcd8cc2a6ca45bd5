/** Peers that accept a connection and then say nothing. */
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, createServer, type Server as NetServer, type Socket } from "node:net";
import { Server, ServerCredentials, type sendUnaryData } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ok } from "../../../../src/base/index.js";
import { monotonicMs, sleep, startDeadline } from "../../../../src/base/timers/index.js";
import { etcdserverpb, serviceDefinition } from "../../../../src/format/pb/index.js";
import { EtcdLink } from "../../../../src/pd/server/election/etcd_link.js";
import { EtcdLogin } from "../../../../src/pd/server/election/etcd_login.js";
import { EtcdMembers } from "../../../../src/pd/server/election/etcd_members.js";
import { Forwarder } from "../../../../src/pd/server/election/forward.js";
import { memberOf } from "../../../../src/pd/server/member.js";
import { openChannel } from "../../../../src/pd_client/index.js";
import { startTestPd } from "../../../support/pd/embedded.js";

const FOR_EVER_MS = 3_600_000;

async function listen(server: NetServer): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const sockets: Socket[] = [];
const frozen = createServer((socket) => sockets.push(socket.on("error", () => {})));
const FROZEN = await listen(frozen);

test.after(() => {
  for (const socket of sockets) socket.destroy();
  frozen.close();
});

test("a transaction that is under way leaves a frozen member of etcd", async () => {
  const etcd = await startTestPd();
  const endpoints = [FROZEN, etcd.pd.address];
  const link = new EtcdLink({ endpoints, prefix: "/p", leaseMs: FOR_EVER_MS, tls: undefined });
  try {
    assert.ok((await link.txn({ success: [link.get("/k")] })).succeeded);
  } finally {
    link.close();
    await etcd.stop();
  }
});

test("a member that has founded another etcd gets no copy", async () => {
  let silent = -1;
  const send = async (member: number) => {
    await (member === silent ? new Promise(() => {}) : sleep(member));
    return ok(etcdserverpb.TxnResponse.create({ header: { clusterId: member === 1 ? 9 : 7 } }));
  };
  const members = new EtcdMembers(3, {}, { send, watch: () => {}, monotonicMs, startDeadline });
  silent = (await members.ask({}, FOR_EVER_MS)).member;
  assert.is((await members.ask({}, FOR_EVER_MS)).member, 2);
});

test("a login at a frozen member does not hold up calls to another", async () => {
  const server = new Server();
  server.addService(serviceDefinition("etcdserverpb.Auth"), {
    Authenticate: (_call: unknown, reply: sendUnaryData<object>) => reply(null, { token: "t" }),
  });
  const port = await new Promise<number>((resolve) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, bound) => resolve(bound)),
  );
  const channels = [FROZEN, `127.0.0.1:${port}`].map((address) => openChannel(address));
  const login = new EtcdLogin({ name: "pd", password: "secret" });
  const reply = await channels.map((channel) => login.call(channel, async (pass) => ok(pass)))[1];
  for (const channel of channels) channel.close();
  server.forceShutdown();
  assert.equal(reply, ok({ token: "t" }));
});

test("a request that is passed on leaves a silent leader, whatever etcd says", async () => {
  const forwarder = new Forwarder(undefined, () => 50);
  forwarder.follow(memberOf(1n, "frozen", [`http://${FROZEN}`]));
  const follower = createHttpServer((request, response) => forwarder.http(request, response));
  const answer = await fetch(`http://${await listen(follower)}/pd/api/v1/stores`);
  const text = await answer.text();
  follower.close().closeAllConnections();
  assert.match(`${answer.status} ${text}`, /^503 .*no leader/);
});

test("a watch does not keep a member of etcd from stopping", async () => {
  const member = createHttp2Server();
  const link = new EtcdLink({ endpoints: [await listen(member)], prefix: "/rutile", leaseMs: 1500, tls: undefined });
  const over = new AbortController();
  try {
    link.watch("/a", "/b", () => {}, over.signal);
    const [stream] = await once(member, "stream");
    stream.on("error", () => {}).resume();
    stream.respond({ ":status": 200, "content-type": "application/grpc" });
    stream.session.goaway();
    // etcd waits 7 s, and the connection fails later still.
    await once(stream, "aborted", { signal: AbortSignal.timeout(6000) });
  } finally {
    over.abort();
    link.close();
    member.close();
  }
});

test.run();
