/** The bucket of a resource group: no more than its rate over time, shared by its clients. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TokenBucket } from "../../../src/pd/resource_group/index.js";

const PERIOD_MS = 5000;

test("clients that always want more get the rate, however many they are", () => {
  const seconds = 600;
  const fillRate = 1000;
  for (const burstLimit of [fillRate, 50_000]) {
    for (const clients of [1, 2, 4]) {
      const bucket = new TokenBucket();
      const limit = { fillRate, burstLimit };
      let got = 0;
      for (let nowMs = 0; nowMs < seconds * 1000; nowMs += PERIOD_MS) {
        for (let client = 0; client < clients; client++)
          got += bucket.request(BigInt(client), 1e7, PERIOD_MS, limit, nowMs).tokens;
      }
      const context = `${got} for ${clients} clients, burst ${burstLimit}`;
      assert.ok(got >= fillRate * seconds * 0.9, context);
      // Beyond the rate: what had gathered, and the debts at the end.
      assert.ok(got <= fillRate * (seconds + 20 * clients) + burstLimit, context);
    }
  }
});

test("a client that wants less than its share gets it at once", () => {
  const bucket = new TokenBucket();
  const limit = { fillRate: 1000, burstLimit: 2000 };
  const expected = { tokens: 500, trickleMs: 0, burstLimit: 2000 };
  for (let i = 0; i < 20; i++) assert.equal(bucket.request(1n, 500, PERIOD_MS, limit, i * 1000), expected);
});

test.run();
