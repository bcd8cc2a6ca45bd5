/** No swap undoes an acknowledged raw write. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { assembleParts } from "../../../../../src/client/connect.js";
import { type Client, connect } from "../../../../../src/client/index.js";
import { RAW_CLIENT_DEFAULTS } from "../../../../../src/client/options/client.js";
import { RawPairs } from "../../../../../src/client/raw/pairs.js";
import { RawRequests } from "../../../../../src/client/raw/requests.js";
import { NO_DEADLINES, PATIENT } from "../../../../support/client/cluster.js";
import { connectParts } from "../../../../support/client/ports.js";
import { startTxnCluster, Wire } from "../../../../support/txn/cluster.js";

const ROUNDS = 12;
const STEP = 1_000_000;

const MODES = {
  V1: {},
  V1TTL: { "storage.enable-ttl": true },
  V2: { "storage.enable-ttl": true, "storage.api-version": 2 },
} as const;

/** Each resolves with the number that it has left in the key. */
const WRITES: readonly ((client: Client, value: number) => Promise<number>)[] = [
  (client, value) => client.put("n", `${value}`).then(() => value),
  (client) => client.delete("n").then(() => 0),
  (client, value) => client.batchPut(["a", "n"].map((key) => ({ key, value: `${value}` }))).then(() => value),
  (client) => client.batchDelete(["a", "n"]).then(() => 0),
  (client, value) => client.put("n", `${value}`).then(() => value),
  (client) => client.deleteRange({ prefix: "n" }).then(() => 0),
];

for (const [mode, config] of Object.entries(MODES)) {
  test(`${mode}: writes beside increments and expire stay`, async () => {
    const { cluster, stop } = await startTxnCluster({ config, stores: mode === "V1" ? 3 : 1, memory: false });
    const target = { pdEndpoints: cluster.pdEndpoints, ...PATIENT, ...NO_DEADLINES };
    try {
      await using writer = await connect(target);
      await using swapper = await connect(target);
      let isOver = false;
      const swapping = (async () => {
        for (let i = 0; !isOver; i++)
          await (mode !== "V1" && i % 3 === 0 ? swapper.expire("n", 999) : swapper.increment("n"));
      })();
      const lost: string[] = [];
      for (let i = 0; i < ROUNDS * WRITES.length; i++) {
        const left = await WRITES[i % WRITES.length]?.(writer, (i + 1) * STEP);
        const found = Number((await writer.text.get("n")) ?? 0);
        if (found - (found % STEP) !== left) lost.push(`write ${i} left ${left}, but the key has ${found}`);
      }
      isOver = true;
      await swapping;
      assert.equal(lost, []);
    } finally {
      await stop();
    }
  });
}

test("the client sets for_cas on every raw write, because TiKV needs it", async () => {
  const { cluster, stop } = await startTxnCluster();
  const options = { ...RAW_CLIENT_DEFAULTS, ...NO_DEADLINES, pdEndpoints: cluster.pdEndpoints };
  const real = await connectParts(options, "raw");
  const flags = async (): Promise<unknown[]> => {
    const wire = new Wire();
    const parts = assembleParts({ ...real, rpc: wire.over(real.rpc) }, options);
    const pairs = new RawPairs(new RawRequests(parts, options, new AbortController().signal));
    const key = Uint8Array.of(1);
    await pairs.put(key, key, {});
    await pairs.delete(key, {});
    await pairs.write([{ key, value: key, ttl: undefined }], [{ key: Uint8Array.of(2) }], {});
    return wire.requests.map(({ request }) => "forCas" in request && request.forCas);
  };
  try {
    assert.equal(await flags(), [true, true, true, true]);
  } finally {
    real.rpc.close();
    real.pd.close();
    await stop();
  }
});

test.run();
