/** What the clients of a store get while its writes hang and the other stores have left it out. */
import { once } from "node:events";
import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { grpc } from "../../../../../src/format/pb/index.js";
import { EngineFaults, FaultEngine } from "../../../../support/engine/fault.js";
import { memoryEngine } from "../../../../support/store/fixture.js";
import { BatchClient, startServed, unary } from "../../../../support/store/tikv_server.js";

const { HealthCheckResponse } = grpc.health.v1;
const same = (bytes: Buffer): Buffer => bytes;

async function endOfFeed(client: Client, path: string): Promise<ServiceError> {
  const [error] = await once(client.makeBidiStreamRequest(path, same, same).resume(), "error");
  return error;
}

function isServing(client: Client): Promise<boolean> {
  return new Promise((resolve) => {
    const decode = (bytes: Buffer) => HealthCheckResponse.decode(bytes).status;
    client.makeUnaryRequest("/grpc.health.v1.Health/Check", same, decode, Buffer.of(), (_, is) =>
      resolve(is === HealthCheckResponse.ServingStatus.SERVING),
    );
  });
}

test("calls under way end, new ones are refused without effect, and then it serves again", async () => {
  const listeners: (() => void)[] = [];
  const watch = (listener: () => void): void => void listeners.push(listener);
  const disk = { isStalled: true, isLeftOut: false, slowScore: 7, watch };
  const leaveOut = (is: boolean): void => {
    disk.isLeftOut = is;
    for (const listener of listeners) listener();
  };
  const faults = new EngineFaults();
  const engine = new FaultEngine(await memoryEngine(), faults, (error) => assert.unreachable(error.message));
  const served = await startServed({
    engine,
    serverDeps: { disk },
    server: { batchTotalInflightMax: 1 },
  });
  try {
    const { context } = served;
    const client = served.connect();
    const [key, value] = [utf8("key"), utf8("value")];
    const Prewrite = { context, mutations: [{ key, value }], primaryLock: key, startVersion: 5 };
    const feeds = () =>
      ["/rutilepb.ChangeFeed/Watch", "/cdcpb.ChangeData/EventFeed"].map((path) => endOfFeed(client, path));
    assert.ok(await isServing(client));
    faults.holdWrites();
    const batch = new BatchClient(client);
    void batch.call({ Prewrite });
    const latched = unary(client, "KvPrewrite", Prewrite).catch((error) => error);
    const ends = [batch.ended, latched, ...feeds()];
    // This call follows the others on their connection.
    assert.is((await unary(client, "GetHealthFeedback", {})).healthFeedback?.slowScore, 7);

    leaveOut(true);
    for (const end of await Promise.all([...ends, ...feeds()])) assert.is(end.code, status.UNAVAILABLE);
    assert.not.ok(await isServing(client));
    const again = new BatchClient(client);
    const RawGet = { context: { ...context, replicaRead: true }, key };
    const [prewrite, put, get] = await again.call({ Prewrite }, { RawPut: { context, key, value } }, { RawGet });
    const swap = await unary(client, "RawCompareAndSwap", {
      context,
      key,
      value,
      previousNotExist: true,
    });
    for (const answer of [prewrite?.Prewrite, put?.RawPut, get?.RawGet, swap])
      assert.ok(answer?.regionError?.notLeader);

    faults.releaseWrites();
    leaveOut(false);
    assert.ok(await isServing(client));
    assert.ok((await again.call({ RawGet }))[0]?.RawGet?.notFound);
  } finally {
    faults.releaseWrites();
    await served.stop();
  }
});

test.run();
