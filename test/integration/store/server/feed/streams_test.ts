/** cdcpb.ChangeData: what a stream negotiates, and how subscriptions are refused and end. */
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { cdcpb, fromBigInt, toBigInt, toNumber } from "../../../../../src/format/pb/index.js";
import { eventually } from "../../../../support/eventually.js";
import { EventFeedCall } from "../../../../support/feed/calls.js";
import { withRig } from "../../../../support/feed/rig.js";

const MULTIPLEXING = "stream-multiplexing";

test("the probe of TiCDC ends with OK, and an unknown feature with UNIMPLEMENTED", () =>
  withRig({}, async (rig) => {
    for (const features of ["", MULTIPLEXING]) {
      const probe = new EventFeedCall(rig.client, features);
      probe.stream.end();
      assert.is((await probe.status).code, status.OK);
    }
    const { code, details } = await new EventFeedCall(rig.client, `${MULTIPLEXING}, other`).status;
    assert.equal([code, details], [status.UNIMPLEMENTED, "other"]);
  }));

test("the version of the first request decides how resolved timestamps come", () =>
  withRig({}, async (rig) => {
    const formOf = async (ticdcVersion: string, features?: string): Promise<string> => {
      const call = new EventFeedCall(rig.client, features);
      call.stream.write(rig.request({ requestId: 7, header: { ticdcVersion } }));
      const { requestId } = await call.reaches(1n);
      return `${call.messages.some(({ resolvedTs }) => resolvedTs) ? "batch" : "event"} ${requestId}`;
    };
    for (const old of ["", "nonsense", "4.0.7", "4.0.8-rc.1"]) assert.is(await formOf(old), "event 7", old);
    for (const newer of ["4.0.8", "5.0.0", "5.2.10"]) assert.is(await formOf(newer), "batch 0", newer);
    assert.is(await formOf("5.0.0", MULTIPLEXING), "batch 7");
  }));

test("regions share a resolved timestamp in one message, and a region may be subscribed twice", () =>
  withRig({}, async (rig) => {
    await rig.split("m");
    const call = new EventFeedCall(rig.client, MULTIPLEXING);
    for (const [requestId, key] of [
      [1, "a"],
      [1, "z"],
      [2, "z"],
    ] as const) {
      call.stream.write(rig.request({ requestId }, key));
    }
    await call.scanned(3);
    const { span } = await rig.put({ z: "1" });
    assert.equal(await call.take(), [`COMMITTED put z=1 ${span}`, `COMMITTED put z=1 ${span}`]);
    const shared = await eventually("a message for two regions", () =>
      call.messages.find(({ resolvedTs }) => resolvedTs?.regions.length === 2),
    );
    assert.is(toNumber(shared.resolvedTs?.requestId ?? 0), 1);
    call.stream.write({ requestId: 1, deregister: {} });
    call.stream.write({ requestId: 1, deregister: {} });
    assert.equal(await call.take(), ["END regionNotFound", "END regionNotFound"]);
    const next = await rig.put({ z: "2" });
    assert.equal(await call.take(), [`COMMITTED put z=2 old=1 ${next.span}`]);
    call.stream.write({ requestId: 2, regionId: rig.regionOf("z").id, deregister: {} });
    assert.equal(await call.take(), ["END regionNotFound"]);
    assert.is(rig.metric("tikv_cdc_captured_region_total"), 0);
  }));

test("each refusal is an event, and the stream and its subscription go on", () =>
  withRig({}, async (rig) => {
    const feed = await rig.liveFeed();
    const { KvAPI } = cdcpb.ChangeDataRequest;
    const refused: [cdcpb.IChangeDataRequest, string][] = [
      [{ header: { clusterId: 5 }, requestId: 1 }, "clusterIdMismatch"],
      [{ kvApi: KvAPI.RawKV, requestId: 1 }, "compatibility"],
      [{ kvApi: KvAPI.TxnKV, requestId: 1 }, "compatibility"],
      [{ kvApi: 77 as cdcpb.ChangeDataRequest.KvAPI, requestId: 1 }, "compatibility"],
      [{ regionId: 12345 }, "regionNotFound"],
      [{ regionId: fromBigInt(2n ** 64n - 1n) }, "regionNotFound"],
      [{}, "duplicateRequest"],
      [{ regionEpoch: null, requestId: 1 }, "epochNotMatch"],
      [{ regionEpoch: { version: fromBigInt(2n ** 64n - 1n) }, requestId: 1 }, "epochNotMatch"],
    ];
    for (const [fields] of refused) feed.stream.write(rig.request(fields));
    assert.equal(
      await feed.take(),
      refused.map(([, name]) => `END ${name}`),
    );
    const mismatch = feed.errors[0]?.clusterIdMismatch;
    const ids = [mismatch?.current, mismatch?.request].map((id) => toBigInt(id ?? 0));
    assert.equal(ids, [toBigInt(rig.clusterId), 5n]);
    const { span } = await rig.put({ k: "v" });
    assert.equal(await feed.take(), [`COMMITTED put k=v ${span}`]);
  }));

test("only the version of an epoch counts, and the greatest checkpoint is harmless", () =>
  withRig({}, async (rig) => {
    const regionEpoch = { version: rig.regionOf().version, confVer: 99 };
    const feed = await rig.liveFeed({ regionEpoch, checkpointTs: fromBigInt(2n ** 64n - 1n) });
    await rig.put({ k: "v" });
    await feed.reaches(rig.ts());
    assert.equal(await feed.take(), []);
  }));

test("a split ends the subscription with the new regions, and nothing follows", () =>
  withRig({}, async (rig) => {
    const feed = await rig.liveFeed();
    await rig.split("m");
    assert.equal(await feed.scanned(), ["END epochNotMatch"]);
    const named = feed.errors[0]?.epochNotMatch?.currentRegions.map(({ id }) => toNumber(id));
    assert.equal(named?.sort(), [rig.regionOf("a").id, rig.regionOf("z").id].sort());
    const resolved = feed.resolved.length;
    await rig.put({ a: "1" });
    await rig.put({ z: "1" });
    assert.equal([await feed.take(), feed.resolved.length], [[], resolved]);
  }));

test("without PD rows go on, and the resolved timestamp waits", () =>
  withRig({}, async (rig) => {
    await rig.put({ k: "1" });
    const feed = await rig.liveFeed();
    await feed.reaches(1n);
    const { pd } = rig.served.fixture;
    pd.failure = { kind: "unavailable", message: "down" };
    await eventually("a round fails", () => rig.metric("rutile_cdc_advance_failures_total tso") > 0);
    const { commitTs, span } = await rig.put({ k: "2" });
    assert.ok((await feed.nextResolved()) < commitTs);
    assert.equal(await feed.take(), [`COMMITTED put k=2 old=1 ${span}`]);
    pd.failure = undefined;
    await feed.reaches(commitTs);
  }));

test("however a call ends, its subscriptions, locks and snapshots go with it", () =>
  withRig({}, async (rig) => {
    await rig.prewrite({ k: "v" });
    const [closed, cancelled, invalid] = [rig.feed(), rig.feed(), rig.feed()];
    await Promise.all([closed.scanned(), cancelled.scanned(), invalid.scanned()]);
    assert.is(rig.metric("tikv_cdc_grpc_connection_count"), 3);
    assert.ok(rig.metric("tikv_cdc_pending_bytes") > 0);
    closed.stream.end();
    cancelled.stream.cancel();
    invalid.stream.write({ notifyTxnStatus: {} });
    assert.equal([(await closed.status).code, (await invalid.status).code], [status.OK, status.INVALID_ARGUMENT]);
    await eventually("no stream is left", () => rig.metric("tikv_cdc_grpc_connection_count") === 0);
    const left = ["tikv_cdc_captured_region_total", "tikv_cdc_sink_memory_bytes"];
    assert.equal(
      left.map((name) => rig.metric(name)),
      [0, 0],
    );
    assert.is(rig.served.fixture.engine.stats().snapshotsOpen, 0);
  }));

test("a server that stops ends its feeds with UNAVAILABLE, and does not wait for them", () =>
  withRig({}, async (rig) => {
    const feed = await rig.liveFeed();
    await rig.served.server.stop(3_600_000);
    assert.is((await feed.status).code, status.UNAVAILABLE);
  }));

test.run();
