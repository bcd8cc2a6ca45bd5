/**
 * Raw calls over a slow link: an answer of which parts arrive is waited for, one that does not come is
 * not; requests and answers are bounded by bytes.
 * @full
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type ClientCluster, rejection, withCluster } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { Cable } from "../../support/net/cable.js";

/** Puts a link of `bytesPerSecond` towards the client before the store. */
async function slowDown({ cluster, stores }: ClientCluster, bytesPerSecond: number): Promise<Cable> {
  const link = await Cable.to(stores[0]?.address, bytesPerSecond);
  cluster.addresses.set(1, link.address);
  return link;
}

const VALUE = new Uint8Array(1_500_000).fill(7);

for (const batchCommands of [true, false]) {
  const mode = batchCommands ? "batched" : "unary";

  test(`an answer that arrives slowly is asked for once (${mode})`, () =>
    withCluster(
      async (parts) => {
        const { client, cluster, stores } = parts;
        cluster.put(Buffer.from("big"), Buffer.from(VALUE));
        const link = await slowDown(parts, 500_000);
        try {
          const value = await client.get("big");
          assert.is(value?.length, VALUE.length);
          assert.is(stores[0]?.log.filter((name) => name.endsWith("RawGet")).length, 1);
          const swapped = await client.compareAndSwap("big", undefined, "");
          assert.is(swapped.previous?.length, VALUE.length);
        } finally {
          link.close();
        }
      },
      // Half of the time that the value takes.
      { batchCommands, requestTimeoutMs: 1500 },
    ));

  test(`the operation's own time is its end (${mode})`, () =>
    withCluster(
      async (parts) => {
        const { client, cluster } = parts;
        cluster.put(Buffer.from("big"), Buffer.from(VALUE));
        const link = await slowDown(parts, 300_000);
        try {
          const from = performance.now();
          assert.match(await rejection(client.get("big", { timeoutMs: 1500 })), /:Timeout: /);
          const took = performance.now() - from;
          assert.ok(took > 1400, `${took} ms`);
          assert.ok(link.passedBytes < VALUE.length, "it ends ahead of its answer");
        } finally {
          link.close();
        }
      },
      { batchCommands, requestTimeoutMs: 400 },
    ));
}

test("a store that says nothing is given up as soon as a request's time is over", () =>
  withCluster(
    async ({ client, stores }) => {
      await client.put("warm", "up");
      const [store] = stores;
      assert.ok(store);
      let gets = 0;
      store.onBatch = (_, { requests }) => {
        gets += requests.filter(({ cmd }) => cmd === "RawGet").length;
        return true;
      };
      const enough = new AbortController();
      const failed = rejection(client.get("k", { signal: enough.signal }));
      // Well below the default time of a request, 30 s.
      await eventually("the get is sent again", () => gets >= 2);
      enough.abort();
      assert.match(await failed, /no answer in time/);
    },
    { requestTimeoutMs: 200 },
  ));

test("messages are bounded by bytes, and so is what waits", () =>
  withCluster(
    async ({ client, stores }) => {
      await client.put("warm", "up");
      const [store] = stores;
      store?.batchSizes.splice(0);
      const value = new Uint8Array(400_000);
      await Promise.all(["a", "b", "c", "d", "e"].map((key) => client.put(key, value)));
      assert.equal(store?.batchSizes, [2, 2, 1]);
      const puts = ["a", "b", "c", "d", "e", "f"].map((key) => client.put(key, value));
      const ends = await Promise.all(puts.map((put) => rejection(put)));
      assert.equal(ends.slice(0, 5), new Array(5).fill("resolved"));
      assert.match(
        ends[5] as string,
        /requests of 2000\d+ bytes are waiting for this store, pendingBytesMax is 2100000/,
      );
      await client.put("g", new Uint8Array(3_000_000));
    },
    { pendingBytesMax: 2_100_000 },
  ));

test("pages and batches of large values are smaller", () =>
  withCluster(async ({ client, cluster, stores }) => {
    const keys = Array.from({ length: 40 }, (_, i) => `k${String(i).padStart(2, "0")}`);
    for (const key of keys) cluster.put(Buffer.from(key), Buffer.alloc(1_000_000));
    const [store] = stores;
    const read = async (work: () => Promise<number>): Promise<number> => {
      store?.log.splice(0);
      assert.is(await work(), keys.length);
      return store?.log.length ?? 0;
    };
    const scan = async (keyOnly: boolean): Promise<number> => {
      let count = 0;
      for await (const _ of client.scan({ keyOnly, pageSize: 20 })) count++;
      return count;
    };
    const batchGet = async (): Promise<number> => (await client.batchGet(keys)).length;
    assert.is(await read(() => scan(false)), 1 + 20 / 4 + 1, "one page of 20, then of 4");
    assert.is(await read(batchGet), 1, "only batch reads tell the size of a batch");
    assert.is(await read(batchGet), 10);
    assert.is(await read(() => scan(true)), 3, "keys alone are small");
  }));

test("a stream that breaks while it is full does not hold up the next one", () =>
  withCluster(
    async ({ client, cluster, stores }) => {
      let isFirst = true;
      const relay = await Cable.to(stores[0]?.address);
      relay.onCaller = (near) =>
        near.on("data", () => {
          if (!isFirst || near.bytesRead < 50_000) return;
          isFirst = false;
          near.destroy();
        });
      cluster.addresses.set(1, relay.address);
      const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
      await Promise.all(keys.map((key) => client.put(key, VALUE.subarray(0, 100_000))));
      assert.is(isFirst, false);
      relay.close();
    },
    { batchSizeMax: 1 },
  ));

test.run();
