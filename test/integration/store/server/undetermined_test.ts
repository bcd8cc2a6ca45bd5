/**
 * A store that stops while writes are in its log: what each kind of write tells its client, unary and
 * batched. The engine takes the writes and never finishes them, as one that is stuck.
 * @variants REQUEST_BATCH=on,off
 * @full
 */
import type { Client } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import type { Engine } from "../../../../src/engine/index.js";
import { memoryEngine } from "../../../support/store/fixture.js";
import { BatchClient, type Served, startServed, unary } from "../../../support/store/tikv_server.js";

const key = utf8("the key that gets stuck");
const value = utf8("v");

/** Calls `stop` while what `ask` sends is in the log; returns the answers. */
async function stoppedBehind<T>(ask: (served: Served, client: Client) => Promise<T>): Promise<T> {
  const engine: Engine = await memoryEngine();
  const served = await startServed({ engine });
  const client = served.connect();
  await unary(client, "RawPut", { context: served.context, key: utf8("a"), value });
  const { writeBytes } = engine;
  const stuck = new Promise<void>((resolve) => {
    engine.writeBytes = (batch, options) => {
      // The data of the first put may reach the engine after its answer.
      if (!Buffer.from(batch).includes("the key")) return writeBytes.call(engine, batch, options);
      resolve();
      return new Promise(() => {});
    };
  });
  const answers = ask(served, client);
  await stuck;
  await served.fixture.store.stop();
  const told = await answers;
  engine.writeBytes = writeBytes;
  await served.stop();
  return told;
}

test("a compare-and-swap: an error that no client repeats", async () => {
  const told = await stoppedBehind(({ context }, client) =>
    unary(client, "RawCompareAndSwap", { context, key, value, previousNotExist: true }),
  );
  assert.is(told.regionError, null, "clients repeat what ends in a region error");
  assert.match(told.error, /^undetermined write result "/);
});

for (const way of ["unary", "batched"] as const) {
  test(`a put, ${way}: the region error that says so`, async () => {
    const told = await stoppedBehind(async ({ context }, client) => {
      const request = { context, key, value };
      if (way === "unary") return unary(client, "RawPut", request);
      const [answer] = await new BatchClient(client).call({ RawPut: request });
      return answer?.RawPut;
    });
    assert.match(told?.regionError?.undeterminedResult?.message ?? "", /undetermined write result/);
    assert.is(told?.error, "");
  });

  test(`a prewrite with 1PC, ${way}: the region error that says so`, async () => {
    const told = await stoppedBehind(async ({ context }, client) => {
      const mutations = [{ op: 0, key, value }];
      const times = { startVersion: 1000, lockTtl: 3000, tryOnePc: true };
      const request = { context, mutations, primaryLock: key, ...times };
      if (way === "unary") return unary(client, "KvPrewrite", request);
      const [answer] = await new BatchClient(client).call({ Prewrite: request });
      return answer?.Prewrite;
    });
    assert.ok(told?.regionError?.undeterminedResult);
    assert.equal(told?.errors, []);
  });
}

test.run();
