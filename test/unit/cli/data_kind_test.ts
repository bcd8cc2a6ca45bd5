/** A file remembers whether its pairs are raw or transactional, and an import follows it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { escapeControls, utf8 } from "../../../src/base/index.js";
import { ImportSide } from "../../../src/cli/data/import_side.js";
import { type DataPair, FORMAT_NAMES, FORMATS } from "../../../src/tools/import_export/format/index.js";

const PAIR: DataPair = { key: utf8("a"), value: Uint8Array.of(1), expires: 0 };
const RAW: DataPair = { isTxn: false, ...PAIR };
const TXN: DataPair = { isTxn: true, ...PAIR };

for (const name of FORMAT_NAMES) {
  test(`${name}: each pair comes back with the kind of its export`, async () => {
    for (const which of ["encoder", "txnEncoder"] as const) {
      const encoder = FORMATS[name][which];
      const file = async function* () {
        yield encoder.head;
        yield await encoder.encode([RAW, RAW]);
        yield await encoder.encode([RAW]);
        yield await encoder.end({ pairs: 3, bytes: 6, checksum: 0n });
      };
      const kinds: unknown[] = [];
      for await (const pairs of FORMATS[name].decoder(0)(file())) for (const { isTxn } of pairs) kinds.push(isTxn);
      assert.equal(kinds, Array(3).fill(which === "txnEncoder"));
    }
  });
}

test("a flag decides the kind of a pair, else the file, else the cluster, which is asked once", async () => {
  let asked = 0;
  const kindsOf = async (flag: boolean | undefined, usual: boolean, ...pairs: DataPair[]) => {
    const side = new ImportSide(flag, async () => ++asked > 0 && usual);
    await side.withKinds(pairs);
    return (await side.withKinds(pairs)).map(({ isTxn }) => isTxn);
  };
  assert.equal(await kindsOf(true, false, RAW, TXN, PAIR), [true, true, true]);
  assert.equal(await kindsOf(false, true, RAW, TXN, PAIR), [false, false, false]);
  assert.equal([await kindsOf(undefined, true, RAW, TXN), asked], [[false, true], 0]);
  assert.equal(await kindsOf(undefined, true, RAW, TXN, PAIR), [false, true, true]);
  assert.equal([await kindsOf(undefined, false, RAW, TXN, PAIR), asked], [[false, true, false], 2]);
});

test("control characters are escaped as JSON does it, so JSON keeps its meaning", () => {
  const text = "a\u001b[2J\u007f\u009b\u202e\r\né😀";
  assert.is(escapeControls(text, "\n"), "a\\u001b[2J\\u007f\\u009b\\u202e\\u000d\né😀");
  assert.is(JSON.parse(escapeControls(JSON.stringify(text))), text);
});

test.run();
