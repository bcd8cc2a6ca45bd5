/** How the streams of the etcd API end: alike on a PD, through a follower, and on a real etcd. */
import { writeFileSync } from "node:fs";
import { type ClientDuplexStream, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { eventually } from "../../../support/eventually.js";
import { ElectedPds } from "../../../support/pd/elected.js";
import { PdTestClient, startTestPd } from "../../../support/pd/embedded.js";
import { spawnEtcd } from "../../../support/pd/etcd_process.js";
import { PATIENT_MS } from "../../../support/pd/retrying.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { tmpDir } from "../../../support/tmp.js";

const KV = "etcdserverpb.KV";
const LEASE = "etcdserverpb.Lease";
const ELECTION = "v3electionpb.Election";
const key = utf8("k");

/** A stream whose client sends all its requests and closes its half. */
class HalfClosed<Req, Res> {
  readonly answers: Res[] = [];
  state = "open";

  constructor(stream: ClientDuplexStream<Req, Res>, requests: readonly NoInfer<Req>[]) {
    stream.on("data", (answer: Res) => this.answers.push(answer));
    stream.on("error", () => {});
    stream.on("status", ({ code }) => {
      this.state = `${status[code]}`;
    });
    for (const request of requests) stream.write(request);
    stream.end();
  }

  /** Waits for so many answers, or for the end. */
  async after(count = Number.POSITIVE_INFINITY): Promise<string> {
    await eventually("answers or an end", () => this.answers.length >= count || this.state !== "open");
    return this.state;
  }
}

/** Plays all cases on a server; `stop` ends the member that holds the keys. */
async function check(client: PdTestClient, stop: () => Promise<unknown>): Promise<void> {
  const watch = () => client.duplex("etcdserverpb.Watch", "Watch");
  const renew = (...ids: number[]) =>
    new HalfClosed(
      client.duplex(LEASE, "LeaseKeepAlive"),
      ids.map((ID) => ({ ID })),
    );
  const put = () => client.callRaw(KV, "Put", { key });
  await client.callRaw(LEASE, "LeaseGrant", { ID: 7, TTL: 600 });
  await put();
  await client.callRaw(KV, "Compact", { revision: (await put()).header?.revision ?? 0 });

  const create = { createRequest: { key } };
  const lasting = {
    silent: new HalfClosed(watch(), []),
    watching: new HalfClosed(watch(), [create]),
    cancelled: new HalfClosed(watch(), [create, { cancelRequest: { watchId: 0 } }]),
    compacted: new HalfClosed(watch(), [{ createRequest: { key, startRevision: 1 } }]),
    refused: new HalfClosed(watch(), [{ createRequest: { key, rangeEnd: utf8("a") } }]),
    observing: new HalfClosed(client.duplex(ELECTION, "Observe"), [{ name: key }]),
  };
  const { cancelled, compacted, observing, refused, watching } = lasting;
  await Promise.all([watching.after(1), cancelled.after(2), compacted.after(2), refused.after(1)]);
  // The answer about a lease that is gone waits for this write.
  const written = put();
  const renewals = renew(8, 7, 9);
  const snapshot = new HalfClosed(client.duplex("etcdserverpb.Maintenance", "Snapshot"), [{}]);
  const ends = await Promise.all([renewals.after(), renew().after(), snapshot.after()]);
  await written;
  const { leader } = await client.callRaw(ELECTION, "Campaign", { name: key, lease: 7 });
  await Promise.all([watching.after(2), observing.after(1)]);
  await client.callRaw(ELECTION, "Resign", { leader });
  const streams = Object.values(lasting);
  assert.equal(
    {
      ends,
      renewed: renewals.answers.map(({ ID, TTL }) => `${ID}: ${TTL}`),
      lasting: streams.map(({ answers, state }) => `${answers.length} ${state}`),
    },
    {
      ends: ["OK", "OK", "OK"],
      renewed: ["8: 0", "7: 600", "9: 0"],
      lasting: ["0 open", "2 open", "2 open", "2 open", "1 open", "1 open"],
    },
  );

  // etcd's clients take up a watch again after this status, and give up after most others.
  await stop();
  for (const stream of streams) assert.is(await stream.after(), "UNAVAILABLE");
}

test("on PD", async () => {
  const { client, pd } = await startTestPd({ limits: { shutdownGraceMs: PATIENT_MS } });
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    stopped ??= pd.stop();
    return stopped;
  };
  await check(client, stop).finally(() => stop().then(() => client.close()));
});

test("through a follower of PD", async () => {
  const etcd = await startTestPd();
  const config = `${tmpDir("pd")}/pd.toml`;
  writeFileSync(config, "lease = 600");
  const pds = await ElectedPds.start([etcd.pd.address], 2, ["--config", config]);
  const leader = await pds.leader();
  const client = new PdTestClient(`${pds.endpoints.find((at) => at !== leader.address)}`, 0n);
  try {
    await eventually("a follower that passes calls on", () =>
      client.callRaw(KV, "Range", { key }).catch(() => undefined),
    );
    const url = `http://${leader.address}/pd/api/v1/leader/resign`;
    await check(client, () => eventually("a resignation", async () => (await fetch(url, { method: "POST" })).ok));
  } finally {
    client.close();
    await pds.stop();
    await etcd.stop();
  }
});

test("on etcd", async () => {
  if (!requires("etcd", () => hasProgram("etcd"))) return;
  const etcd = await spawnEtcd();
  await check(etcd.client, etcd.stop).finally(etcd.stop);
});

test.run();
