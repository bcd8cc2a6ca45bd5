/** The limits that the manual gives for `open` hold to the byte. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { innerOf } from "../../../src/client/txn/transaction.js";
import { type ClientError, open } from "../../../src/open/index.js";
import { sectionOf } from "../../support/docs/pages.js";

for (const [page, apiVersion, keyspaceBytes] of [
  ["README.md", "V1", 0],
  ["docs/guide/client.md", "V2", 4],
] as const) {
  test(`${page}: the longest key and the largest pair, in ${apiVersion}`, async () => {
    const limits = sectionOf(page, "Limits");
    const keyMax = Number(/([\d,]+) bytes/.exec(limits)?.[1]?.replace(",", "")) - keyspaceBytes;
    const pairMax = Number(/its value\W+(\d+) MiB/.exec(limits)?.[1]) * MIB - keyspaceBytes;
    const db = await open(":memory:", { apiVersion });
    const put = (keyBytes: number, valueBytes: number): Promise<string> =>
      db.put("k".repeat(keyBytes), new Uint8Array(valueBytes)).then(
        () => "stored",
        ({ code }: ClientError) => code,
      );
    try {
      assert.is(await put(keyMax, pairMax - keyMax), "stored");
      assert.is(await put(keyMax + 1, 1), "KV:Storage:KeyTooLarge");
      assert.is(await put(1, pairMax), "RUTILE:Client:TxnTooLarge");
    } finally {
      await db.close();
    }
  });
}

test("the most keys of a batch, which only a txnBytesMax above the default changes", async () => {
  const keysMax = Number(/([\d,]+) keys/.exec(sectionOf("docs/guide/client.md", "Limits"))?.[1]?.replace(",", ""));
  for (const [txnBytesMax, most] of [
    [MIB, keysMax],
    [100 * MIB + 512, keysMax + 1],
  ] as const) {
    await using db = await open(":memory:", { txnBytesMax });
    // A batch that is admitted fails at its first item, which is a hole.
    const codesOf = (length: number): Promise<unknown[]> =>
      Promise.all(
        [db.batchPut(Array(length)), db.batchDelete(Array(length))].map((call) =>
          call.catch(({ code }: ClientError) => code),
        ),
      );
    assert.equal(await codesOf(most), Array(2).fill("RUTILE:Client:InvalidArgument"));
    assert.equal(await codesOf(most + 1), Array(2).fill("RUTILE:Client:TxnTooLarge"));
  }
});

test("each call of a transaction counts its new keys against that limit", async () => {
  await using db = await open(":memory:");
  await db.batchPut(["x1", "x2"].map((key) => ({ key, value: "1" })));
  const txn = await db.begin();
  // This stands in for the writes that would fill the transaction.
  const { own } = innerOf(txn);
  const sizeOf = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(own), "size")?.get as () => number;
  Object.defineProperty(own, "size", { get: () => 204_798 + sizeOf.call(own) });
  const refuses = async (call: Promise<unknown>) =>
    assert.match(`${await call.catch((error) => error)}`, /TxnTooLarge.*204801 keys/);
  await txn.add("n", 1);
  await refuses(txn.batchDelete(["a", "b"]));
  await refuses(txn.deleteRange({ prefix: "x" }));
  await refuses(txn.lockKeys(["a", "b"]));
  await txn.put("a", "1");
  await Promise.all([txn.put("a", "2"), txn.add("n", 1)]);
  await Promise.all([txn.put("b", "1"), txn.add("m", 1), txn.delete("b")].map(refuses));
  await txn.rollback();
});

test.run();
