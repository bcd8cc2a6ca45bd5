/** meta_storagepb.MetaStorage shows the keys of the etcd API; refusals are answers, as in PD. */

import { type ServiceError, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../src/base/index.js";
import { fromBigInt, type MethodName, meta_storagepb } from "../../../../src/format/pb/index.js";
import { eventually } from "../../../support/eventually.js";
import { collect, type PdTestClient, startTestPd } from "../../../support/pd/embedded.js";
import { PATIENT_MS } from "../../../support/pd/retrying.js";

const META = "meta_storagepb.MetaStorage";
const KV = "etcdserverpb.KV";
const { ErrorType } = meta_storagepb;

async function withPd(run: (client: PdTestClient, clusterId: bigint) => Promise<void>) {
  const pd = await startTestPd();
  try {
    await run(pd.client, pd.pd.clusterId);
  } finally {
    await pd.stop();
  }
}

const text = (pair: meta_storagepb.KeyValue | null): string =>
  pair === null ? "" : `${utf8Decode(pair.key)}=${utf8Decode(pair.value)}`;

test("what one service writes the other one reads", () =>
  withPd(async (client) => {
    await client.callRaw(META, "Put", { key: utf8("a/1"), value: utf8("1") });
    await client.callRaw(KV, "Put", { key: utf8("a/2"), value: utf8("2") });
    const over = await client.callRaw(META, "Put", {
      key: utf8("a/2"),
      value: utf8("3"),
      prevKv: true,
    });
    assert.equal([text(over.prevKv), Number(over.header?.revision)], ["a/2=2", 4]);
    const prefix = { key: utf8("a/"), rangeEnd: utf8("a0") };
    const all = await client.callRaw(META, "Get", prefix);
    assert.equal([all.kvs.map(text), Number(all.count), all.more], [["a/1=1", "a/2=3"], 2, false]);
    const past = await client.callRaw(META, "Get", { ...prefix, revision: 3, limit: 1 });
    assert.equal([past.kvs.map(text), past.more], [["a/1=1"], true]);
    const gone = await client.callRaw(META, "Delete", { key: utf8("a/1"), prevKv: true });
    assert.equal([gone.prevKvs.map(text), Number(gone.deleted)], [["a/1=1"], 1]);
    const { kvs } = await client.callRaw(KV, "Range", prefix);
    assert.equal(kvs.map(text), ["a/2=3"]);
  }));

test("a refusal is an answer with an error; another cluster's id is a failed call, none is fine", () =>
  withPd(async (client, clusterId) => {
    const answer = await client.callRaw(META, "Put", { key: utf8("a"), lease: 9 });
    const message = "etcdserver: requested lease not found";
    assert.equal({ ...answer.header?.error }, { type: ErrorType.UNKNOWN, message });
    const header = { clusterId: fromBigInt(clusterId) };
    await client.callRaw(META, "Get", { header, key: utf8("a") });
    const wrong = { header: { clusterId: fromBigInt(clusterId + 1n) }, key: utf8("a") };
    for (const method of ["Get", "Put", "Delete"] satisfies MethodName<typeof META>[]) {
      const error: ServiceError = await client.callRaw(META, method, wrong).then(
        () => assert.unreachable(method),
        (reason) => reason,
      );
      assert.is(error.code, status.FAILED_PRECONDITION);
    }
    const watch = client.duplex(META, "Watch");
    watch.end(wrong);
    assert.is((await collect(watch)).error?.code, status.FAILED_PRECONDITION);
  }));

test("a watch gets events from a revision on, and is told when that is compacted", () =>
  withPd(async (client) => {
    for (const value of ["1", "2"]) {
      await client.callRaw(META, "Put", { key: utf8("a"), value: utf8(value) });
    }
    const watch = client.duplex(META, "Watch");
    const seen: string[] = [];
    watch.on("error", () => {});
    watch.on("data", ({ events, header }) => {
      for (const { kv, prevKv, type } of events) {
        seen.push(`${type} ${text(kv)} ${kv?.modRevision} ${text(prevKv)} ${header?.revision}`);
      }
    });
    watch.end({ key: utf8("a"), startRevision: 3, prevKv: true });
    await eventually("the past", () => seen.length === 1);
    await client.callRaw(KV, "DeleteRange", { key: utf8("a") });
    await eventually("the present", () => seen.length === 2);
    assert.equal(seen, ["0 a=2 3 a=1 3", "1 a= 4 a=2 4"]);
    watch.cancel();
    await client.callRaw(KV, "Compact", { revision: 4 });
    const late = client.duplex(META, "Watch");
    late.end({ key: utf8("a"), startRevision: 2 });
    const { error, messages } = await collect(late);
    assert.is(error?.details, "etcdserver: mvcc: required revision has been compacted");
    const [last] = messages;
    assert.equal([messages.length, Number(last?.compactRevision)], [1, 4]);
    assert.is(last?.header?.error?.type, ErrorType.DATA_COMPACTED);
  }));

test("health is watched until PD stops", async () => {
  const pd = await startTestPd({ limits: { shutdownGraceMs: PATIENT_MS } });
  const stream = pd.client.duplex("grpc.health.v1.Health", "Watch");
  const states: unknown[] = [];
  stream.on("data", (message) => states.push(message.status));
  const over = collect(stream);
  stream.end({ service: "pdpb.PD" });
  await eventually("the first state", () => states.length === 1);
  const stopped = pd.pd.stop();
  assert.is((await over).error, undefined);
  assert.equal(states, [1, 2]);
  pd.client.close();
  await stopped;
});

test.run();
