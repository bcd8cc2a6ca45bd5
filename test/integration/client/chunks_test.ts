/** Calls of many chunks or Regions get through any number of splits, and still give up in time. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Client } from "../../../src/client/index.js";
import { type ClientCluster, rejection, withCluster } from "../../support/client/cluster.js";

type Store = ClientCluster["stores"][number];

/** Long keys, so that calls on keys have several chunks too. */
const keyOf = (i: number): string => String(i).padStart(4, "0").padEnd(100, "k");
const KEYS = Array.from({ length: 3000 }, (_, i) => keyOf(i));
const SPLITS = 40;
/** The waits of one chunk fit, but not those of all splits together. */
const TIGHT = { retryBudgetMs: 4000 };

const CALLS: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  batchPut: (client) => client.batchPut(KEYS.map((key) => ({ key, value: "new" }))),
  batchGet: async (client) => (await client.batchGet(KEYS)).filter((value) => value).length,
  batchDelete: (client) => client.batchDelete(KEYS),
  deleteRange: (client) => client.deleteRange("", ""),
  count: (client) => client.count(),
};

for (const [name, run] of Object.entries(CALLS)) {
  test(`${name} gets through a Region that splits again and again`, () =>
    withCluster(async ({ client, cluster, stores }) => {
      for (const key of KEYS) cluster.put(Buffer.from(key), Buffer.from("old"));
      let splits = 0;
      // Splits keys off the last Region whenever a request with its present epoch arrives.
      (stores[0] as Store).script = (_, { context }) => {
        const last = cluster.regions.at(-1);
        const isCurrent =
          Number(context?.regionId) === last?.id && Number(context?.regionEpoch?.version) === last.version;
        if (isCurrent && splits < SPLITS) cluster.split(Buffer.from(keyOf(++splits * 10)));
        return undefined;
      };
      const result = await run(client);
      assert.is(splits, SPLITS);
      const values = [...cluster.pairs.values()].map(({ value }) => Buffer.from(value).toString());
      if (name === "batchPut")
        assert.equal(
          values,
          KEYS.map(() => "new"),
        );
      else assert.is(result ?? values.length, /delete/i.test(name) ? 0 : KEYS.length);
    }, TIGHT));
}

test("chunks of a Region that has changed are not sent in vain", () =>
  withCluster(
    async ({ client, cluster, stores }) => {
      await client.get("k");
      cluster.split(Buffer.from("z"));
      const value = "v".repeat(16 * 1024);
      await client.batchPut(KEYS.slice(0, 50).map((key) => ({ key, value })));
      assert.is((stores[0] as Store).log.filter((command) => command === "RawBatchPut").length, 52);
    },
    { concurrencyMax: 2 },
  ));

test("chunks that never get through use the budget up", () =>
  withCluster(
    async ({ client, stores }) => {
      await client.get("k");
      (stores[0] as Store).script = () => ({ message: "gone", regionNotFound: {} });
      const failure = await rejection(client.batchDelete(KEYS));
      assert.match(failure, /^RUTILE:Client:\w+Unavailable: gave up after/);
    },
    { retryBudgetMs: 100 },
  ));

test.run();
