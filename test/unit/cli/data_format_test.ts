/** The formats of `ctl export`: any bytes come back, and files as people save them. */
import { randomBytes } from "node:crypto";
import { constants, crc32, deflateRawSync, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import {
  binaryEncoder,
  DataError,
  type DataPair,
  FORMAT_NAMES,
  FORMATS,
  type FormatName,
} from "../../../src/tools/import_export/format/index.js";
import { testPrng } from "../../support/seeds.js";

const NOW = 1_800_000_000;
const TOTALS = { pairs: 0, bytes: 0, checksum: 0n };

async function* chunksOf(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function read(name: FormatName, bytes: Uint8Array, size = 1 << 16): Promise<DataPair[]> {
  const pairs: DataPair[] = [];
  for await (const batch of FORMATS[name].decoder(NOW)(chunksOf(bytes, size))) pairs.push(...batch);
  return pairs;
}

async function write(name: FormatName, pairs: readonly DataPair[], encoder = FORMATS[name].encoder): Promise<Buffer> {
  const end = await encoder.end({ ...TOTALS, pairs: pairs.length });
  return Buffer.concat([encoder.head, await encoder.encode(pairs), end]);
}

const pair = (key: string | Uint8Array, value: string | Uint8Array, expires = 0): DataPair => ({
  key: typeof key === "string" ? utf8(key) : key,
  value: typeof value === "string" ? utf8(value) : value,
  expires,
});

/** What people see of pairs. */
const shown = (pairs: readonly DataPair[]) =>
  pairs.map(({ expires, key, value }) => {
    const hex = [key, value].map((bytes) => Buffer.from(bytes).toString("latin1"));
    return [...hex, expires];
  });

async function refusal(name: FormatName, content: string | Uint8Array): Promise<string> {
  try {
    await read(name, typeof content === "string" ? utf8(content) : content);
    return "accepted";
  } catch (error) {
    assert.instance(error, DataError);
    return (error as DataError).message;
  }
}

const AWKWARD = [
  "plain",
  "",
  " spaces ",
  "a,b;c\td",
  'say "hi"',
  '"',
  "two\nlines",
  "two\r\nlines\r",
  "\ufeffmark",
  "\u0000\u001b[2J",
  "=1+1",
  "'=1+1",
  "''+x",
  "'quoted'",
  "-5",
  "+49",
  "@SUM(A1)",
  "＝1",
  "x;=1+1",
  'x;"=1+1',
  "007",
  "0xff",
  "key64",
  "ünï €𝄞",
  "\u2028",
  '{"key":"x"}',
  "sep=;",
] as const;

for (const name of FORMAT_NAMES) {
  test(`${name}: any keys and values come back byte for byte, however the file is cut`, async () => {
    const prng = testPrng(12);
    const random = (most: number): Uint8Array =>
      Uint8Array.from({ length: prng.below(most) + 1 }, () => prng.below(256));
    const pairs = [
      ...AWKWARD.filter((text) => text !== "").map((text) => pair(text, "v")),
      ...AWKWARD.map((text, i) => pair(`k${i}`, text, i % 3 === 0 ? NOW + i : 0)),
      ...Array.from({ length: 50 }, () => pair(random(40), random(90))),
      pair(Uint8Array.of(0xff), Uint8Array.of(0xf8, 0, 0)),
    ];
    const bytes = await write(name, pairs);
    for (const size of [1 << 20, 7, 1]) assert.equal(shown(await read(name, bytes, size)), shown(pairs));
  });
}

test("CSV: no cell is a formula, in no spreadsheet's locale", async () => {
  const texts = AWKWARD.filter((text) => text !== "");
  const text = (
    await write(
      "csv",
      texts.map((field) => pair(field, field)),
    )
  ).toString();
  for (const separator of [",", ";"]) {
    for (const cell of text.split("\n").flatMap((line) => line.split(separator))) {
      assert.not.match(cell, /^["'\s]*[=+\-@＝]/.test(cell) && !/^"?'/.test(cell) ? cell : /^\b$/);
    }
  }
  assert.match(text, /^'=1\+1,'=1\+1,,,,raw$/m);
});

test("text formats say what they are", async () => {
  const pairs = [pair("a", "1"), pair(Uint8Array.of(255), "x", 7)];
  assert.is(
    (await write("jsonl", pairs)).toString(),
    '{"key":"a","value":"1","key_kind":"raw"}\n{"key64":"/w==","value":"x","expires":7,"key_kind":"raw"}\n',
  );
  assert.is(
    (await write("csv", pairs)).toString(),
    "key,value,key64,value64,expires,key_kind\na,1,,,,raw\n,x,/w==,,7,raw\n",
  );
});

/** A file as it should be, and ways in which people save it. */
const CLEAN = "key,value,ttl\na,1,\nb,x y,60\nc,ü,\n";
const SAVED: Readonly<Record<string, Uint8Array>> = {
  clean: utf8(CLEAN),
  "with a byte-order mark": utf8(`\ufeff${CLEAN}`),
  "UTF-16 with a mark": Buffer.from(`\ufeff${CLEAN}`, "utf16le"),
  "big-endian UTF-16": Buffer.from(`\ufeff${CLEAN}`, "utf16le").swap16(),
  CRLF: utf8(CLEAN.replaceAll("\n", "\r\n")),
  CR: utf8(CLEAN.replaceAll("\n", "\r")),
  "CR CR LF": utf8("ttl,key,value\r\r\n,a,1\r\r\n60,b,x y\r\r\n,c,ü\r\r\n"),
  "CR, and one LF at the end": utf8(`${CLEAN.trimEnd().replaceAll("\n", "\r")}\n`),
  semicolons: utf8(CLEAN.replaceAll(",", ";")),
  "semicolons, named": utf8(`sep=;\r\n${CLEAN.replaceAll(",", ";")}`),
  tabs: utf8(CLEAN.replaceAll(",", "\t")),
  quotes: utf8(CLEAN.replace(/[^,\n]+/g, '"$&"')),
  "another header": utf8(CLEAN.replace("key,value,ttl", ' Key , "VALUE",Ttl')),
  "empty lines": utf8(`\n${CLEAN}\n,,\n\n`),
  "blanks before quotes": utf8('key, "value", ttl\n"a" , "1",\nb, "x y", 60\nc, "ü",\n'),
  "a blank after each separator": utf8("key, value, ttl\na, 1, \nb, x y, 60\nc, ü, \n"),
  "a column of remarks": utf8("key,value,ttl,Seen by\na,1,,Ann\nb,x y,60,\nc,ü,,Bo\n"),
  "an empty column": utf8(CLEAN.replaceAll("\n", ",\n")),
  "no last line end": utf8(CLEAN.trimEnd()),
  "other columns": utf8("TTL,value,key\n,1,a\n60,x y,b\n,ü,c"),
};

for (const [how, bytes] of Object.entries(SAVED)) {
  test(`CSV as people save it: ${how}`, async () => {
    const pairs = [pair("a", "1"), pair("b", "x y", NOW + 60), pair("c", "ü")];
    assert.equal(shown(await read("csv", bytes)), shown(pairs));
  });
}

test("JSON Lines with a mark, in UTF-16, with CRLF and empty lines", async () => {
  const text = '\ufeff{"key":"a","value":"ü"}\r\n\r\n{"value64":"AA==","key":"b","ttl":5,"value":null}';
  const pairs = shown([pair("a", "ü"), pair("b", "\0", NOW + 5)]);
  assert.equal(shown(await read("jsonl", utf8(text))), pairs);
  assert.equal(shown(await read("jsonl", Buffer.from(text, "utf16le"))), pairs);
});

const WRONG: readonly (readonly [FormatName, string, string])[] = [
  ["csv", "", "the file is empty; it should begin with key,value"],
  ["csv", "name,age\nx,1\n", "line 1: no column key"],
  ["csv", "key,value,\na,1,5\n", "line 2: cell 3 has no column in the header"],
  ["csv", "key\na\n", "line 1: no column value"],
  ["csv", "key,value,key\na,1,b\n", "line 1: the column key appears twice"],
  ["csv", "key,value\na,1\nb\n", "line 3: the row ends after 1 of 2 cells"],
  ["csv", "key,value\n,1\n", "line 2: there is no key"],
  ["csv", "key,value\na,1,5\n", "line 2: cell 3 has no column in the header"],
  ["csv", 'key,value\na,"1"5\n', "line 2: text follows the closing quote"],
  ["csv", 'key,value\na,"1\nb,2\n', "line 2: a quote is opened and never closed"],
  ["csv", "key,value64\na,b!\n", "line 2: value64 is not valid base64"],
  ["csv", "key,value,expires\na,b,1.8E+09\n", 'line 2: expires is "1.8E+09"'],
  ["jsonl", '{"key":"a","value":"1"}\n{"key":"a",\n', "line 2: invalid JSON: "],
  ["jsonl", '[["a","1"]]', "line 1: no JSON object"],
  ["jsonl", '{"key":"a","vlaue":"1"}', 'line 1: no member value; the members are "key", "vlaue"'],
  ["jsonl", '{"key":"a","key64":"YQ==","value":""}', "line 1: both key and key64 are given"],
  ["jsonl", '{"key":"\\ud800","value":""}', "line 1: key contains a lone surrogate"],
  ["jsonl", '{"key":"a","value":"","ttl":-2}', 'line 1: ttl is "-2"'],
  ["binary", '{"key":"a","value":"1"}', "this is not a binary export"],
];

test("what cannot be read is refused with line and cause", async () => {
  for (const [name, text, expected] of WRONG) {
    const message = await refusal(name, text);
    assert.ok(message.startsWith(expected), `${JSON.stringify(text)}: ${message}`);
  }
  const latin1 = Buffer.from("key,value\na,1\nb,\xfc\n", "latin1");
  assert.match(await refusal("csv", latin1), /^line 3: the text is not UTF-8; save the file as/);
});

test("binary: every damaged byte and every cut is noticed", async () => {
  const bytes = await write("binary", [pair("a", "1"), pair("b", "2")]);
  for (let at = 0; at < bytes.length; at++) {
    const damaged = Uint8Array.from(bytes);
    damaged[at] = (damaged[at] as number) ^ 0x10;
    assert.not.equal(await refusal("binary", damaged), "accepted", `byte ${at}`);
    assert.not.equal(await refusal("binary", bytes.subarray(0, at)), "accepted", `cut at ${at}`);
  }
  assert.match(await refusal("binary", Buffer.concat([bytes, bytes])), /^unexpected data after/);
});

test("binary: a pair above 128 MiB comes back, but a small block cannot claim so much", async () => {
  const value = Buffer.alloc(129 << 20, "large");
  for (const compression of ["zstd", "deflate"] as const) {
    const file = await write("binary", [pair("a", "1"), pair("b", value)], binaryEncoder(false, compression));
    const [small, large] = await read("binary", file, 1 << 24);
    assert.ok(small?.value.length === 1 && value.equals(large?.value ?? Buffer.of()), compression);
  }
  const bytes = await write("binary", [pair("a", "1")]);
  const block = bytes.subarray(8, 24 + bytes.readUInt32LE(8));
  block.writeUInt32LE(value.length, 4);
  block.writeUInt32LE(crc32(block.subarray(16), crc32(block.subarray(0, 12))), 12);
  assert.match(await refusal("binary", bytes), /^the block at byte 8 is damaged/);
});

test("binary: a block is a Zstandard frame, unless that is no shorter than its content", async () => {
  const blockWith = async (value: Uint8Array): Promise<Buffer> => {
    const bytes = await write("binary", [pair("a", value)]);
    assert.is(bytes.toString("latin1", 0, 8), "RUTILE\n\x02");
    assert.equal(shown(await read("binary", bytes)), shown([pair("a", value)]));
    return bytes.subarray(24, 24 + bytes.readUInt32LE(8));
  };
  const [text, noise] = [Buffer.alloc(5 << 20, "text"), randomBytes(100_000)];
  assert.ok(text.equals(zstdDecompressSync(await blockWith(text)).subarray(17)));
  assert.ok(noise.equals((await blockWith(noise)).subarray(17)));
});

/** Returns the start of a file whose first block has a valid checksum, and claims one pair in `length` bytes. */
function fileWith(format: number, stored: Buffer, length: number): Buffer {
  const head = Buffer.alloc(16);
  for (const [i, field] of [stored.length, length, 1].entries()) head.writeUInt32LE(field, 4 * i);
  head.writeUInt32LE(crc32(stored, crc32(head.subarray(0, 12))), 12);
  return Buffer.concat([utf8("RUTILE\n"), Uint8Array.of(format), head, stored]);
}

test("binary: a block unpacks to exactly the length that it claims, in a small window", async () => {
  const zeros = Buffer.alloc(1 << 20);
  const frame = zstdCompressSync(zeros);
  const wide = zstdCompressSync(Buffer.alloc(9 << 20), { params: { [constants.ZSTD_c_windowLog]: 24 } });
  assert.match(await refusal("binary", fileWith(2, frame, zeros.length)), /^the file ends at/);
  for (const [what, file] of Object.entries({
    longer: fileWith(2, frame, 1000),
    shorter: fileWith(2, frame, zeros.length + 1),
    cut: fileWith(2, frame.subarray(0, -4), zeros.length),
    "a wide window": fileWith(2, wide, 9 << 20),
    "deflate in format 2": fileWith(2, deflateRawSync(zeros), zeros.length),
    "longer in format 1": fileWith(1, deflateRawSync(zeros), 1000),
  }))
    assert.match(await refusal("binary", file), /^the block at byte 8 is damaged/, what);
  assert.match(await refusal("binary", fileWith(3, frame, zeros.length)), /^the file has format 3, .* up to 2; use a/);
});

test("a line without end is refused after 64 MiB, not read to the end of the file", async () => {
  const chunk = Buffer.alloc(1 << 20, "a");
  let given = 0;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield utf8('{"key":"');
    while (++given < 80) yield chunk;
  }
  const readAll = async (): Promise<void> => {
    for await (const pairs of FORMATS.jsonl.decoder(NOW)(chunks())) assert.equal(pairs, []);
  };
  const outcome = await readAll().catch((error: Error) => error.message);
  assert.equal([outcome, given], ["line 1: the record is longer than the limit of 64 MiB", 64]);
});

test.run();
