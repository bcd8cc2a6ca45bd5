/** Our use of xxhash-wasm's module gives what the package's own wrapper gives. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import xxhash from "xxhash-wasm";
import { xxh64 } from "../../../../src/base/os/index.js";

test("hashes agree with the wrapper, also while memory grows and seeds pass 2^63", async () => {
  const { h64Raw } = await xxhash();
  assert.is(xxh64(new Uint8Array(0), 0n), 0xef46db3751d8e999n);
  let seed = 2n ** 64n - 1n;
  for (const length of [0, 1, 33, 65_536, 65_537, 300_000, 7]) {
    const bytes = Uint8Array.from({ length }, (_, i) => i * 31);
    const hash = xxh64(bytes, seed);
    assert.is(hash, h64Raw(bytes, seed), `${length} bytes`);
    seed = hash;
  }
});

test.run();
