/** Requests with many keys: answered whole, and in many turns of the event loop. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_LOGGER, utf8, utf8Decode } from "../../../../src/base/index.js";
import { fromBigInt, kvrpcpb } from "../../../../src/format/pb/index.js";
import { isStatus, type Served } from "../../../../src/store/server/rpc.js";
import { TIKV_RPCS } from "../../../../src/store/server/tikv_service.js";
import { TXN_RPCS } from "../../../../src/store/server/txn/service.js";
import { decodeInSlices, encodeInSlices } from "../../../../src/store/server/wire_slices.js";
import { SLICE_ITEMS } from "../../../../src/store/storage/index.js";
import { type Fixture, startFixture } from "../../../support/store/fixture.js";

const KEYS = 20 * SLICE_ITEMS;
const keys = Array.from({ length: KEYS }, (_, i) => utf8(`r${i.toString(36)}`));
const pairs = keys.map((key, i) => ({ key, value: utf8(`${i % 7}`) }));

/** Counts the turns until `work` is done; no timer of the test's own is behind it. */
async function turnsOf<T>(work: T | Promise<T>): Promise<{ readonly value: T; turns: number }> {
  const counted = { done: false, turns: 0 };
  const value = Promise.resolve(work).finally(() => {
    counted.done = true;
  });
  while (!counted.done) {
    await new Promise((resolve) => setImmediate(resolve));
    counted.turns++;
  }
  return { value: await value, turns: counted.turns };
}

function contextOf({ ctx, store }: Fixture): kvrpcpb.IContext {
  return {
    regionId: ctx.regionId,
    regionEpoch: { confVer: ctx.confVer, version: ctx.version },
    peer: { id: ctx.peerId, storeId: ctx.storeId },
    clusterId: fromBigInt(store.clusterId),
  };
}

/** Serves the bytes of a request; fails on a status. */
async function serve(
  { store, clock }: Fixture,
  method: string,
  request: Uint8Array,
): Promise<{ readonly value: Uint8Array; readonly turns: number }> {
  const rpc = [...TIKV_RPCS, ...TXN_RPCS].find((entry) => entry.method === method);
  assert.ok(rpc, method);
  const context = { storage: store.storage, logger: NULL_LOGGER, clock };
  const { value, turns } = await turnsOf<Served>(rpc.serve(context, request));
  if (isStatus(value)) throw new Error(`${method}: ${value.details}`);
  return { value, turns };
}

const shown = (found: readonly kvrpcpb.IKvPair[]): string =>
  found.map(({ key, value }) => `${utf8Decode(key as Uint8Array)}=${utf8Decode(value as Uint8Array)}`).join();

test("raw puts, gets and deletes of many keys leave the loop to others after each slice", async () => {
  const fixture = await startFixture();
  const context = contextOf(fixture);
  const slices = KEYS / SLICE_ITEMS;
  const put = kvrpcpb.RawBatchPutRequest.encode({ context, pairs }).finish();
  const written = await serve(fixture, "RawBatchPut", put);
  assert.equal(kvrpcpb.RawBatchPutResponse.decode(written.value).error, "");
  assert.ok(written.turns >= 2 * slices - 2, `put: ${written.turns} turns for decoding and building`);

  const get = kvrpcpb.RawBatchGetRequest.encode({ context, keys }).finish();
  const read = await serve(fixture, "RawBatchGet", get);
  assert.is(shown(kvrpcpb.RawBatchGetResponse.decode(read.value).pairs), shown(pairs));
  assert.ok(read.turns >= 2 * slices, `get: ${read.turns} turns for decoding, reading, encoding`);

  const remove = kvrpcpb.RawBatchDeleteRequest.encode({ context, keys: keys.slice(1) }).finish();
  const removed = await serve(fixture, "RawBatchDelete", remove);
  assert.ok(removed.turns >= 2 * slices - 2, `delete: ${removed.turns} turns`);
  const left = await serve(fixture, "RawBatchGet", get);
  assert.is(shown(kvrpcpb.RawBatchGetResponse.decode(left.value).pairs), shown(pairs.slice(0, 1)));
  await fixture.store.stop();
  await fixture.engine.close();
});

test("a long batch for a region of another epoch is refused", async () => {
  const fixture = await startFixture();
  const context = contextOf(fixture);
  const stale = { ...context, regionEpoch: { confVer: fromBigInt(9n), version: fromBigInt(9n) } };
  const get = kvrpcpb.RawBatchGetRequest.encode({ context: stale, keys }).finish();
  const refused = await serve(fixture, "RawBatchGet", get);
  assert.ok(kvrpcpb.RawBatchGetResponse.decode(refused.value).regionError?.epochNotMatch);
  await fixture.store.stop();
  await fixture.engine.close();
});

test("KvBatchGet of many keys takes turns, too", async () => {
  const fixture = await startFixture();
  const context = contextOf(fixture);
  const version = fromBigInt(100n);
  const get = kvrpcpb.BatchGetRequest.encode({ context, keys, version }).finish();
  const { value, turns } = await serve(fixture, "KvBatchGet", get);
  assert.equal(kvrpcpb.BatchGetResponse.decode(value).pairs, []);
  assert.ok(turns >= (2 * KEYS) / SLICE_ITEMS - 2, `${turns} turns for decoding and encoding keys`);
  await fixture.store.stop();
  await fixture.engine.close();
});

test("a message that is decoded or encoded in slices is the same message", async () => {
  const Request = kvrpcpb.RawBatchPutRequest;
  const ttls = keys.map((_, i) => fromBigInt(BigInt(i)));
  const fields = { context: { regionId: fromBigInt(7n) }, pairs, ttls, cf: "write", forCas: true };
  const fixture = await startFixture();
  const { jobs } = fixture.store.storage;
  const whole = Request.encode(fields).finish();
  const { value: message } = await turnsOf(decodeInSlices(jobs, Request, whole));
  assert.ok(Buffer.compare(Request.encode(message as object).finish(), whole) === 0, "decoded");
  const { value: encoded } = await turnsOf(encodeInSlices(jobs, Request, message as object));
  const again = Request.encode(Request.decode(encoded)).finish();
  assert.ok(Buffer.compare(again, whole) === 0, "encoded");
  const cut = await turnsOf(
    (async () => decodeInSlices(jobs, Request, whole.subarray(0, whole.length - 1)))().catch(String),
  );
  assert.match(String(cut.value), /malformed|out of range/);
  await fixture.store.stop();
  await fixture.engine.close();
});

test.run();
