/** Keys in text files: arrays in each form that an export has had, and the ids of mongoexport. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex, utf8, utf8Decode } from "../../../src/base/index.js";
import { FORMATS } from "../../../src/tools/import_export/format/index.js";
import { ROOT } from "../../support/interop.js";

async function keysIn(format: "jsonl" | "csv", text: string, array = false): Promise<string[]> {
  const keys: string[] = [];
  for await (const pairs of FORMATS[format].decoder(0, { array })(Readable.from([Buffer.from(text)])))
    keys.push(...pairs.map(({ key }) => toHex(key)));
  return keys;
}

const hex = (text: string): string => toHex(utf8(text));
const withKey = (json: string) => keysIn("jsonl", `{"key":${json},"value":""}`);
const KEYS = ["02610021bff000000000000027", "026100150701ff00", hex('["a",1,true]')] as const;

for (const format of ["jsonl", "csv"] as const) {
  test(`${format}: the fixture with arrays is read, and an export writes the same`, async () => {
    const file = readFileSync(join(ROOT, `test/fixtures/exports/arrays.${format}`), "utf8");
    assert.equal(await keysIn(format, file), KEYS);
    const pairs = KEYS.map((key, at) => ({ key: fromHex(key), value: utf8(`${at}`), expires: 0 }));
    const encoder = FORMATS[format].txnEncoder;
    assert.is(utf8Decode(encoder.head) + utf8Decode(await encoder.encode(pairs)), file);
  });
}

test("an array is read from base64 alone, from JSON with blanks, and with --array from text", async () => {
  assert.equal(await keysIn("jsonl", '{"key64":"AmEAFQcB/wA=","value":""}'), [KEYS[1]]);
  assert.equal(await keysIn("csv", "key,value,key64\n,1,AmEAFQcB/wA=\n"), [KEYS[1]]);
  assert.equal(await withKey('[\n "a",\n 1.0 , true ] '), [KEYS[0]]);
  assert.equal(await keysIn("csv", 'key,value\n"[""a"",7n,0xff]",1\n', true), [KEYS[1]]);
});

test("an id of mongoexport is the text or the bytes that it wraps", async () => {
  for (const [json, key] of [
    ['{"$oid": "507f1f77bcf86cd799439011"}', "507f1f77bcf86cd799439011"],
    ['{"$numberLong":"9007199254740993"}', "9007199254740993"],
    ['{"$date":{"$numberLong":"5"}}', "5"],
    ['{"$binary":{"base64":"YWI=","subType":"04"}}', "ab"],
  ] as const)
    assert.equal(await withKey(json), [hex(key)]);
});

test("what names no single key is refused with its line", async () => {
  const arrays = ["[]", "[null]", "[[1]]", "[9007199254740993]", `["${"a".repeat(2 << 20)}"]`];
  const objects = ["{}", '{"a":"b"}', '{"$oid":1}', '{"$oid":""}', '{"$oid":"a","b":1}'];
  for (const json of [...arrays, ...objects, '"[2]","key64":"AmEA"', '"a","key64":"YQ=="'])
    assert.match(await withKey(json).then(() => "read", String), /^DataError: line 1: /, json.slice(0, 40));
});

test.run();
