/** Files as users bring them to an import: what is read from each, and what is said about it. */
import { gzipSync } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ColumnChoice } from "../../../src/tools/import_export/format/index.js";
import { COLUMNS_MAX } from "../../../src/tools/import_export/format/pair.js";
import { HEAD_BYTES } from "../../../src/tools/import_export/format/text.js";
import { chunksOf, NOW, type Read, readFileAs } from "../../support/client/files.js";
import { testPrng } from "../../support/seeds.js";

type Content = string | Uint8Array;

function read(name: string, content: Content, choice?: ColumnChoice): Promise<Read> {
  return readFileAs(name, chunksOf(Buffer.from(content), 1 << 16), choice);
}

/** "key=value" or "key=value+ttl" for each pair. */
function shown({ pairs, refusal }: Read): string {
  const texts = pairs.map(({ expires, key, value }) => {
    return `${Buffer.from(key)}=${Buffer.from(value)}${expires > 0 ? `+${expires - NOW}` : ""}`;
  });
  return refusal ?? texts.join(" ");
}

const ETCD = '{"header":{"cluster_id":14841639068965178418,"revision":7}';
const INCHES = 'key\tvalue\na\t"Cut o\nb\tCable\nc\t24"\n';
const SHOP = "Shop list;\r\n\r\nArt;Name;Keep\r\n007;Tea;60\r\n";

/** The name of a file, its content, its pairs, all of its notes, and the flags. */
const READ: readonly (readonly [string, Content, string, (readonly RegExp[])?, ColumnChoice?])[] = [
  ["a.csv", "key,value,tel,keys\na,1,x,y\nb,2,x,y", "a=1 b=2", [/columns "tel", "keys" are not/]],
  ["a.csv", "key,value,ttl_seconds\na,1,60\n", "a=1+60"],
  ["a.csv", "KEY;VALUE;TTL [sec]\na;1;60,00\n", "a=1+60"],
  ["a.csv", "key,value,ttl_ms\na,1,60\n", "a=1", [/column "ttl_ms" is not read; see --ttl-col/]],
  ["a.csv", "key,value,ttl\na,1,-1\nb,2,3600.0\nc,3,-1.0\nd,4, \n", "a=1 b=2+3600 c=3 d=4"],
  ["a.csv", "key,value,ttl\na,1,soon\n", "a=1", [], { ttl: false }],
  ["a.csv", `key,value,expires,key_kind\na,1,${NOW}000,raw\n`, `a=1+${NOW * 999}`, [/^line 2: expires counts/]],
  ["a.csv", `key,value,expires\na,1,${NOW + 59}001\n`, "a=1+60", [], { epoch: "ms" }],
  ["a.csv", "key,value,ttl,expires\na,1,0,\nb,2,,0\n", "a=1 b=2", [], { zeroTtl: "never" }],
  ["a.csv", "key,value,ttl,expires\na,1,0,\nb,2,,0\n", `a=1+0 b=2+${1 - NOW}`, [], { zeroTtl: "expired" }],
  ["a.csv", "key,value\n[1],a\n[2],b\n", "[1]=a [2]=b", [/are strings; for array keys, pass --array/]],
  ["a.csv", "key,value\na,'-'\n", "a='-'"],
  ["a.csv", "key,value\na,'=1\n", "a='=1", [/keep their apostrophe/]],
  ["a.csv", "Key;Value;Key64;Value64\na;'-';;\n", "a=-'"],
  ["a.csv", "key,value\na,C:\\new\nb,NULL\n", "a=C:\\new b=NULL"],
  ["a.tsv", "key\tvalue\na\tC:\\new\n", "a=C:\\new", [], { escapes: false }],
  [
    "a.tsv",
    'key\tvalue\na\t"1\r\\\n\\\\x41\\0\nb\t\\N\nc\t\\\\N\\',
    'a="1\r\n\\x41\0 b= c=\\N\\',
    [],
    { escapes: true },
  ],
  [
    "a.csv",
    "key,N\na,9007199254740993.0\n",
    'a={"key":"a","N":9007199254740993}',
    [],
    { rowAsJson: true, numbers: ["n"] },
  ],
  ["a.csv", "key,n\na,NULL\n", 'a={"key":"a","n":null}', [], { rowAsJson: true, null: ["NULL"] }],
  ["a.csv", ",key,value\n0,a,1\n", "a=1", [/column "" is not read/]],
  ["a.csv", 'key,value,"Unit\nprice"\na,"1\r\n2",3\n', "a=1\r\n2", [/"Unit\\nprice"/]],
  ["a.csv", '"May" report, final\n;\nkey;value\na;1,5\n', "a=1,5", [/header is on line 3/]],
  ["a.csv", "key,value\na,1\nKey,Value\nb,2\nkey,value\n", "a=1 b=2", [/^line 3 repeats the header/]],
  ["a.csv", 'key,value\na,1\n\ufeff"value","key",ttl\n2,b,5\n', "a=1 b=2+5", [/line 3 repeats the head/]],
  ["a.csv", "key,value,key64,value64,expires\nkey,value,,,\n", "key=value"],
  ["a.tsv", "key\tvalue\na,b\t1,2\n", "a,b=1,2"],
  ["a.tsv", INCHES, 'a="Cut o b=Cable c=24"', [], { quotes: false }],
  ["a.tsv", INCHES, "a=Cut o\nb\tCable\nc\t24", [], { quotes: true }],
  ["a.tsv", 'key\tvalue\na\t{"b":1}\nc\t24"\n', 'a={"b":1} c=24"'],
  ["a.tsv", 'key\tvalue\na\t"1"\nb\t"2"\n', "a=1 b=2", [/^line 2: the quotes around .* --no-quotes$/]],
  ["a.csv", 'key,value\na, "1,5"\nb, 2 \nc,"""3"" x"\n', 'a=1,5 b= 2  c="3" x'],
  ["a.csv", 'key,value\na, "x,"\nb,2\nc, "y"\n', "a=x, b=2 c=y"],
  ["a.csv", 'key,value\n a , "1,5"\n24", "1\n2" \n"c" ,\u00a03\t\n', ' a =1,5 24"=1\n2 c=\u00a03\t'],
  ["a.csv", "key, value\na,   1\nb,\u30002\n", "a=  1 b=\u30002"],
  ["a.txt", 'key| value\n  \na| "1"\n', "a=1", [/^line 3: the quotes around/]],
  ["a.csv", `key,value\na,1${",".repeat(COLUMNS_MAX - 2)}\n`, "a=1"],
  ["a.csv", "key,value\na,1\x002\n", "a=1\x002"],
  ["a.csv", 'key,value\na,"1\r2"\n', "a=1\r2"],
  ["a.csv", "key,value,ttl\na,1,60\nb,2,", "a=1+60 b=2"],
  ["a.txt", "key|value\na|1\n", "a=1"],
  ["a.tsv.gz", gzipSync("key\tvalue\na\t1\n"), "a=1"],
  ["-", Buffer.concat([gzipSync("key,value\na,1\n"), gzipSync("b,2\n")]), "a=1 b=2"],
  ["-", "", ""],
  ["a.csv", "a;1\nb;2\n", "a=1 b=2", [], { columns: ["key", "value"] }],
  ["a.csv", SHOP, "007=Tea+60", [/header is on line 3/], { keyColumn: "art", valueColumn: "Name", ttlColumn: "Keep" }],
  [
    "a.csv",
    SHOP,
    '007={"Art":"007","Name":"Tea","Keep":"60"}',
    [/header is on line 3/],
    { keyColumn: "Art", rowAsJson: true },
  ],
  ["a.json", '[\n {"key": "a",\n  "value": "1"},\n {"key": 2, "value": ""}\n]\n', "a=1 2="],
  ["a.json", Buffer.from('\ufeff[{"Key":"a","Value":"é"}][]', "utf16le"), "a=é"],
  ["a.json", '{\n"key": "a",\n"value": null\n}\n\ufeff{"key":"b","value":true}', "a=null b=true"],
  [
    "a.jsonl",
    '{"key":"a","value":{ "id": 12345678901234567891, "n": [1.50, "x y\\"]"] }}',
    'a={"id":12345678901234567891,"n":[1.50,"x y\\"]"]}',
  ],
  ["a.jsonl", '{"key":"a","value":"null","ttl":null}\r{"key":"b","value":["\\ud800"]}\r\n', 'a=null b=["\\ud800"]'],
  [
    "a.jsonl",
    '{"key":"a","value":"1","by":1}\n{"at":2,"by":1,"key":"b","value":"2","ttlSeconds":5}',
    "a=1 b=2+5",
    [/member "by" is not/, /member "at" is not/],
  ],
  [
    "a.jsonl",
    '{"id": 7, "expires": "May"}',
    '7={"id":7,"expires":"May"}',
    [/no object has the member "life"/],
    { keyColumn: "id", rowAsJson: true, ttlColumn: "life" },
  ],
  ["a.json", `${ETCD},"kvs":[{"key":"YQ==","version":1,"value":"MQ=="}],"count":1}\n`, "a=1"],
  ["a.json", `${ETCD}}\n{"key":"YQ==","value":"1"}`, "YQ===1"],
  [
    "a.json",
    `${ETCD},"kvs":[{"key":"YQ==","lease":7},{"key":"Yg==","lease":7}],"more":true,"count":9}`,
    "a= b=",
    [/lease/, /without a value/, /--limit/],
  ],
];

test("ordinary files are read, and what is not read is named once", async () => {
  for (const [name, content, pairs, notes = [], choice] of READ) {
    const found = await read(name, content, choice);
    assert.is(shown(found), pairs);
    assert.is(found.notes.length, notes.length, `${content}: ${found.notes}`);
    for (const [i, note] of notes.entries()) assert.match(found.notes[i] as string, note);
  }
});

const latin1 = (text: string): Buffer => Buffer.from(text, "latin1");
const NOT_TEXT = /^this is neither a text file nor a binary export; .* UTF-16 with a byte-order mark$/;
const ZIP = `PK\x03\x04${"\0".repeat(26)}`;

const REFUSED: readonly (readonly [string, Content, RegExp, ColumnChoice?])[] = [
  ["a.csv", SHOP, /^line 3: no column key; the columns are "Art", "Name", "Keep"\. .*--key-column/],
  ["a.csv", SHOP, /^line 3: no column value.*--row-as-json/, { keyColumn: "Art" }],
  ["a.csv", "key,value\n", /^line 1: no column "life"/, { ttlColumn: "life" }],
  ["a.csv", "key,a,a\n", /^line 1: the column "a" appears twice/, { rowAsJson: true }],
  ["a.csv", 'key,value,ttl\na,"1\n2",\nb,2,3.000\n', /^line 4: ttl is "3.000"/],
  ["a.csv", "key,value,ttl\na,1,0\n", /^line 2: ttl is 0, .* --zero-ttl/],
  ["a.jsonl", '{"key":"a","value":"1","expires":0}', /^line 1: expires is 0, .* --zero-ttl/],
  ["a.csv", `key,value,expires\na,1,${NOW}000\n`, /^line 2: expires counts seconds, .* --epoch/],
  ["a.csv", `key,value,expires\na,1,${NOW}000000000\n`, /^line 2: expires counts seconds, .* --epoch/],
  ["a.tsv", "key\tvalue\na\t1\\n2\n", /^line 2: .* --escapes, and otherwise --no-escapes/],
  ["a.tsv", "key\tvalue\na\t1\\\n2\nb\n", /^line 4: the row ends/, { escapes: true }],
  ["a.jsonl", '{"id":9007199254740993,"value":1}', /does not fit a number in an array key/, { keyTemplate: "[{id}]" }],
  ["a.csv", "key,value,ttl\na,1,0.5\n", /^line 2: ttl is "0.5"/],
  ["a.csv", Buffer.from("\ufeffkey,value\na,1\nb,\ud800\n", "utf16le"), /^line 3: the text is not UTF/],
  ["a.json", '[{"key":"a","value":1},{"value":1}]', /^line 1, item 2: no member key/],
  ["a.json", '[{"key":"a","value":1},\n', /^line 1: invalid JSON: the file ends before/],
  ["a.json", '{"key":"a","value":1\n{"key":"b"}', /^line 1: invalid JSON near line 2: expected ','/],
  ["a.json", '{"key":{"a":1},"value":1}', /^line 1: key is an object/],
  ["a.json", `${ETCD},"kvs":[{"key":"YQ=="}`, /the file ends before/],
  ["a.gz", gzipSync("key,value\na,1\n").subarray(0, -6), /^this gzip file is damaged or truncated/],
  ["a.gz", gzipSync(gzipSync("key,value\n")), NOT_TEXT],
  ["a.csv", latin1(`${ZIP}[Content_Types].xml`), NOT_TEXT],
  ["a.db", "SQLite format 3\0", NOT_TEXT],
  ["a.tgz", gzipSync(`${"a.csv".padEnd(257, "\0")}ustar\0\nkey,value\na,1\n`), NOT_TEXT],
  ["a.png", latin1("\x89PNG\r\n\x1a\n\0\0\0\rIHDR"), NOT_TEXT],
  ["a.csv", Buffer.from("key,value\na,1\n", "utf16le"), NOT_TEXT],
  ["a.jsonl", Buffer.from('{"key":"a","value":"1"}', "utf16le").swap16(), NOT_TEXT],
  ["a.csv", "<!DOCTYPE html>\n<html>", /^line 1: no column key; the columns are "<!DOCTYPE html>"/],
  [
    "a.csv",
    Buffer.concat([Buffer.from("key,value\r\na,\ufffd\r\n"), latin1("b,\xfc")]),
    /^line 3: the text is not UTF-8/,
  ],
  ["a.tsv", INCHES, /^line 2: a quote opens a cell of several lines; .* --quotes; .* --no-quotes$/],
  ["a.tsv", 'key\tvalue\na\t"Aurora" lamp\n', /^line 2: text follows the closing quote; .* --no-quotes$/],
  ["a.tsv", 'a\t"Aurora" lamp\n', /^line 1: text follows the closing .* --no-quotes$/, { columns: ["key", "value"] }],
  ["a.tsv", 'key\tvalue\n\na\t"cut\nb\t2\n', /^line 3: a quote is opened and never closed; .* --no-quotes$/],
  ["a.tsv", 'key\tvalue\n"a\t24"\n', /^line 2: the row ends after 1 of 2 cells.* --no-quotes$/],
  ["a.csv", 'key,value\na,"1\nb,2\nc,"3"\n', /^line 2: text follows the closing quote/],
  ["a.csv", 'key,value\n \na,"" "\n"\n', /^line 3: text follows the closing quote/],
  ["a.csv", `key,value\na,1${",".repeat(COLUMNS_MAX - 1)}\n`, /^line 2: .* limit of 16384 cells/],
  ["a.csv", `key,value\na,1${',"b"'.repeat(COLUMNS_MAX)}\n`, /^line 2: .* limit of 16384 cells/],
  ["a.csv", `key,value${",".repeat(COLUMNS_MAX)}\n`, /^line 1: .* limit of 16384 cells/],
  ["a.csv", "key,value,ttl\na,1,60\nb,2", /^line 3: the row ends after 2 of 3 cells, and may be cut off/],
  ["a.csv", "key,value\na,1\r2\n", /^line 3: the row ends after 1 of 2 cells/],
  ["a.csv", "key,name,price\na,Te", /^line 2: the row ends after 2 of 3 cells/, { rowAsJson: true }],
  ["a.csv", 'key,value\r\r\n\r\r\na,"1\r\n2"\r\r\nb\r\r\n', /^line 5: the row ends/],
  ["a.jsonl", '{"key":"a","value":"1"}\r\r\n\r\r\n{"key":"b"}', /^line 3: no member value/],
  ["a.jsonl", '{"key":"a","value":"1"}\nnul', /^line 2: invalid JSON/],
  ["a.jsonl", '{"key":"a","value":"1"}\n{"key":"b","value":nil}\n', /^line 2: invalid JSON: expected a value/],
  ["a.jsonl", '{"key":"a","value":"C:\\x"}\n', /^line 1: invalid JSON: a string has .* a backslash that is no escape/],
];

test("a refusal names the line and the cause", async () => {
  for (const [name, content, expected, choice] of REFUSED) {
    assert.match(shown(await read(name, content, choice)), expected);
  }
});

test("no control character of a file reaches a message or a note", async () => {
  const codes = "\x1b]0;x\x07\x9b2J\x7f\u202e";
  const escaped = JSON.stringify(codes);
  const files = [
    ...[`${codes},b\n`, `key,value,${codes}\n`, `key,value,ttl\na,1,${codes}\n`],
    `key,value,key_kind\na,1,${codes}\n`,
  ].map((content) => read("a.csv", content));
  const objects = [codes, `{"a":"${codes}"}`, `{${escaped}:1}`, `{"key":1,"value":1,${escaped}:1}`];
  for (const file of [...files, ...objects.map((content) => read("a.jsonl", content))]) {
    const { notes, refusal } = await file;
    const said = `${refusal ?? ""}${notes.join("")}`;
    assert.match(said, /\\u001b|invalid JSON/);
    assert.match(said, /^[ -~]*$/);
  }
});

test("a file with another member in each line gets a bounded number of notes", async () => {
  const lines = Array.from({ length: 500 }, (_, i) => `{"key":"a","value":"1","m${i}":0}\n`);
  const { notes, pairs } = await read("a.jsonl", lines.join(""));
  assert.equal([pairs.length, notes.length], [500, 101]);
});

test("a record may be cut anywhere after the head of its file", async () => {
  const blank = "\n".repeat(HEAD_BYTES);
  const texts = [
    `key,value\n${blank}"a""😀" ,"1\r\n2"\r\nb,é`,
    `[${blank}{"key":"a\\"\\ud83d\\ude00","value":"1\\r\\n2"},{"key":"b","n":1e3,"value":"é"}]`,
  ];
  for (const text of texts) {
    for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`, "utf16le")]) {
      const chunks = async function* (): AsyncGenerator<Uint8Array> {
        yield bytes.subarray(0, -200);
        yield* chunksOf(bytes.subarray(-200), 1);
      };
      assert.is(shown(await readFileAs("-", chunks())), 'a"😀=1\r\n2 b=é');
    }
  }
});

test("an escape may be cut anywhere after the head of its file", async () => {
  const bytes = Buffer.from(`key\tvalue\n${"\n".repeat(HEAD_BYTES)}a\t1\\\n2\\\t\\\\\nb\t\\N\n`);
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    yield bytes.subarray(0, -20);
    yield* chunksOf(bytes.subarray(-20), 1);
  };
  assert.is(shown(await readFileAs("-", chunks(), { escapes: true })), "a=1\n2\t\\ b=");
});

test("a value is accepted exactly if JSON.parse accepts it, and keeps its meaning", async () => {
  const prng = testPrng(24);
  const valid = '{"a":[1,-2.5e+3,true,null,{},[]],"b\\u00e9\\n":{"c":"x, y"},"d":false}';
  const letters = '{}[]",:\\ 0-.eu\t';
  for (let round = 0; round < 1500; round++) {
    const at = prng.below(valid.length);
    const added = letters[prng.below(letters.length + 4)] ?? "";
    const value = `[${valid.slice(0, at)}${added}${valid.slice(at + prng.below(3))}]`;
    const line = `{"key":"k","value":${value}}`;
    const { pairs, refusal } = await read("a.jsonl", line);
    let expected: unknown;
    try {
      expected = (JSON.parse(line) as { value: unknown }).value;
    } catch {
      assert.ok(refusal !== undefined, line);
      continue;
    }
    assert.equal(JSON.parse(Buffer.from(pairs[0]?.value ?? []).toString()), expected, line);
  }
});

test("a text key does not pose as an array, but the strings of an export are read", async () => {
  const [array, among] = ["\x02user\0\x02ada\0", "\x02user\0\x02eve\0x"];
  const line = (key: string, more = {}): string => `${JSON.stringify({ key, value: "1", ...more })}\n`;
  for (const [name, content, choice] of [
    ["a.csv", `key,value\n${array},1\n`],
    ["a.csv", `key,value\n${among},1\n`, { txn: false }],
    ["a.jsonl", line(among)],
    ["a.jsonl", line(array), { txn: false }],
    ["a.jsonl", line(array, { key_kind: "txn" })],
  ] as const) {
    assert.match(shown(await read(name, content, choice)), /^line \d: the key .* begins like an array key/, content);
  }
  assert.is(shown(await read("a.jsonl", line(among, { key_kind: "txn" }))), `${among}=1`);
  assert.is(shown(await read("a.jsonl", line(among), { txn: false })), `${among}=1`);
  assert.is(shown(await read("a.csv", `key64,value\n${btoa(array)},1\n`)), `${array}=1`);
});

test.run();
