/**
 * The stored layout of the view `values`. For each sample, the fixture has the bytes that the first
 * version of the view wrote, and those that Python's cbor2 6.3.0 wrote. Never renew it.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fromHex } from "../../../src/base/index.js";
import { ROOT } from "../../tidy/sources.js";

const SAMPLES: Record<string, unknown> = {
  scalars: [null, undefined, true, false, "zwölf 🙂"],
  numbers: [0, -1, 2 ** 53 - 1, 1.5, 0.1, -0, Infinity, NaN],
  bigints: [0n, 10n, -1n, 2n ** 53n, 2n ** 64n, -(2n ** 64n) - 1n],
  bytes: Uint8Array.of(0, 255),
  date: new Date("1815-12-10T01:02:03.456Z"),
  "distant date": new Date(8.64e15 - 1),
  object: { zz: 1, a: { list: [] } },
  set: new Set([2, 1]),
  map: new Map<unknown, string>([
    [2, "b"],
    [[1], "a"],
  ]),
  "map of texts": new Map([["a", 1]]),
  undefined: undefined,
};

const stored = JSON.parse(readFileSync(join(ROOT, "test/fixtures/values/layout_1.json"), "utf8"));

export const STORED_VALUES = Object.entries(SAMPLES).map(([name, value]) => ({
  name,
  value,
  rutile: fromHex(stored[name].rutile),
  cbor2: fromHex(stored[name].cbor2),
}));
