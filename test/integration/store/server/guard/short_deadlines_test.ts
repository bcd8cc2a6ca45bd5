/**
 * Clients that give up early, by the thousand: what else runs on their connection goes on, on the
 * store's port and on PD's, and the server stays small.
 * @alone
 */
import { Client, credentials, type ServiceError } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ok, utf8 } from "../../../../../src/base/index.js";
import { fromBigInt, kvrpcpb, methodInfo } from "../../../../../src/format/pb/index.js";
import { whileServed } from "../../../../support/client/control_client.js";
import { FLAG, FRAME, FrameClient, grpcMessage, H2_ERROR, u32Bytes } from "../../../../support/client/h2_frames.js";
import { eventually } from "../../../../support/eventually.js";
import { startTestPd } from "../../../../support/pd/embedded.js";
import { BatchClient, type Served, startServed, unary } from "../../../../support/store/tikv_server.js";
import { REAL_CLOCK } from "../../../../support/time/clocks.js";
import { FakeTxnStorage } from "../../../../support/txn/fake_txn_storage.js";

const CALLS = 1600;
const AT_ONCE = 800;
const DEADLINE_MS = 40;
const KV_GET = "/tikvpb.Tikv/KvGet";

const asBytes = (bytes: Uint8Array): Buffer => Buffer.from(bytes);

/** One connection for all its calls, as long as the server lets it. */
function connect(port: number): Client {
  return new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    "grpc.use_local_subchannel_pool": 1,
    "grpc.enable_retries": 0,
  });
}

/** Makes calls that nobody answers in time; resolves with the number of each status. */
async function giveUp(client: Client, path: string, request: Uint8Array) {
  const codes = new Map<number, number>();
  const call = (): Promise<void> =>
    new Promise((resolve) => {
      const deadline = Date.now() + DEADLINE_MS;
      const done = (error: ServiceError | null): void => {
        const code = error?.code ?? 0;
        codes.set(code, (codes.get(code) ?? 0) + 1);
        resolve();
      };
      client.makeUnaryRequest(path, asBytes, asBytes, request, { deadline }, done);
    });
  for (let made = 0; made < CALLS; made += AT_ONCE) {
    await Promise.all(Array.from({ length: AT_ONCE }, call));
  }
  return codes;
}

/** A store whose transactional reads wait until `release`. */
async function startSlow(): Promise<{ served: Served; release: () => void }> {
  const txn = new FakeTxnStorage();
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const answer = ok({ value: utf8("late"), commitTs: 1n });
  Object.assign(txn, { get: () => released.then(() => answer) });
  const served = await startServed({ clock: REAL_CLOCK, txn });
  return { served, release };
}

test("a slow store: calls that are given up leave the others of their connection alone", async () => {
  const { served, release } = await startSlow();
  const client = connect(served.server.port);
  const request = { context: served.context, key: utf8("k"), version: 5n } as never;
  const patient = unary(client, "KvGet", request);
  const batch = new BatchClient(client);
  await batch.call({ RawGet: { context: served.context, key: utf8("k") } });
  await whileServed(served, async () => {
    const bytes = kvrpcpb.GetRequest.encode(request).finish();
    const codes = await giveUp(client, KV_GET, bytes);
    // By its own deadline, or refused: those that were just given up still count as open.
    for (const code of codes.keys()) assert.ok(code === 4 || code === 8, `status ${code}`);
  });
  const [still] = await batch.call({ RawGet: { context: served.context, key: utf8("k") } });
  assert.ok(still?.RawGet?.notFound, "the stream goes on");
  release();
  assert.equal(Buffer.from((await patient).value).toString(), "late");
  client.close();
  await served.stop();
});

test("PD: a stream of timestamps beside calls that are given up", async () => {
  const pd = await startTestPd();
  const client = connect(pd.port);
  const tso = methodInfo("pdpb.PD", "Tso");
  const open = (deadlineMs: number) =>
    client.makeBidiStreamRequest(tso.path, asBytes, asBytes, {
      deadline: Date.now() + deadlineMs,
    });
  const innocent = open(60_000);
  let answers = 0;
  let failure: unknown;
  innocent.on("data", () => answers++);
  innocent.on("error", (error) => {
    failure = error;
  });
  const ask = tso.request.encode({
    header: { clusterId: fromBigInt(pd.pd.clusterId) },
    count: 1,
  } as never);
  const bytes = ask.finish();
  for (let made = 0; made < CALLS; made += AT_ONCE) {
    const ended = Array.from({ length: AT_ONCE }, () => {
      const stream = open(DEADLINE_MS);
      return new Promise<void>((resolve) => stream.on("error", () => resolve()));
    });
    await Promise.all(ended);
    const before = answers;
    innocent.write(bytes);
    await eventually("a timestamp", () => failure !== undefined || answers > before);
    assert.is(failure, undefined);
  }
  innocent.cancel();
  client.close();
  await pd.stop();
});

test("a client that resets without end while one call runs: the call is answered", async () => {
  const { served, release } = await startSlow();
  await whileServed(served, async () => {
    const client = await FrameClient.open(served.server.port);
    const request = { context: served.context, key: utf8("k"), version: 5n } as never;
    const message = grpcMessage(kvrpcpb.GetRequest.encode(request).finish());
    const ask = async (stream: number): Promise<void> => {
      await client.request(stream, KV_GET);
      await client.send(FRAME.DATA, FLAG.END_STREAM, stream, message);
    };
    await ask(1);
    const cancel = u32Bytes(H2_ERROR.CANCEL);
    for (let stream = 3; stream < 12_000 && !client.closed; stream += 2) {
      await ask(stream);
      await client.send(FRAME.RST_STREAM, 0, stream, cancel);
    }
    await eventually("word to open no more calls", () => client.goawayCode() !== undefined);
    assert.is(client.goawayCode(), 0);
    release();
    await eventually("the answer", () => client.dataBytes > 0);
    assert.is(client.resetCode(1), undefined);
    await eventually("the end of the connection", () => client.closed);
  });
  await served.stop();
});

test.run();
