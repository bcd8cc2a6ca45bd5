/** A file remembers whether its pairs are raw or transactional, and an import follows it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { escapeControls, utf8 } from "../../../src/base/index.js";
import { ImportSide } from "../../../src/cli/data/import_side.js";
import { type DataPair, FORMAT_NAMES, FORMATS } from "../../../src/tools/import_export/format/index.js";

const RAW: DataPair = { key: utf8("a"), value: Uint8Array.of(1), expires: 0 };
const TXN: DataPair = { isTxn: true, ...RAW };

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
      const kinds: boolean[] = [];
      for await (const pairs of FORMATS[name].decoder(0)(file()))
        for (const { isTxn = false } of pairs) kinds.push(isTxn);
      assert.equal(kinds, Array(3).fill(which === "txnEncoder"));
    }
  });
}

test("a flag decides the kind of an import, else the file, which must not mix the kinds", () => {
  const kindOf = (flag: boolean | undefined, ...pairs: DataPair[]): boolean | undefined => {
    const side = new ImportSide(flag);
    for (const pair of pairs) side.see([pair]);
    return side.isTxn;
  };
  assert.equal([kindOf(undefined, RAW), kindOf(undefined, TXN, TXN)], [false, true]);
  assert.equal([kindOf(true, RAW, TXN), kindOf(false, TXN, RAW)], [true, false]);
  assert.throws(() => kindOf(undefined, TXN, RAW), /both raw and transactional.*--txn/);
});

test("control characters are escaped as JSON does it, so JSON keeps its meaning", () => {
  const text = "a\u001b[2J\u007f\u009b\u202e\r\né😀";
  assert.is(escapeControls(text, "\n"), "a\\u001b[2J\\u007f\\u009b\\u202e\\u000d\né😀");
  assert.is(JSON.parse(escapeControls(JSON.stringify(text))), text);
});

test.run();
