/** The stored forms of counters beyond 2^53 and of bigints of the view `values`. Never renew the fixture. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex } from "../../../../src/base/index.js";
import { CounterValue } from "../../../../src/format/codec/index.js";
import { ROOT } from "../../../tidy/sources.js";

const stored = JSON.parse(readFileSync(join(ROOT, "test/fixtures/values/counters_1.json"), "utf8"));
const UNBOUNDED = { min: undefined, max: undefined, ttl: undefined, initialTtl: undefined };

test("a stored counter is read exactly, keeps its form, and is what an add to a missing key writes", () => {
  for (const [form, kind] of [
    ["text", "bigint"],
    ["tagged", "tagged"],
  ] as const) {
    for (const [digits, hex] of Object.entries<string>(stored[form])) {
      const [read, created] = [CounterValue.of(fromHex(hex)), CounterValue.of(undefined)];
      assert.ok(read && created);
      assert.is(read.value, BigInt(digits));
      created.add({ by: BigInt(digits), kind, ...UNBOUNDED });
      assert.equal([toHex(read.encode()), toHex(created.encode())], [hex, hex]);
    }
  }
});

test.run();
