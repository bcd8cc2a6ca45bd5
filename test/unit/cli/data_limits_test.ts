/**
 * Files without end are refused at a stated limit, in a process with little memory.
 * @alone
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";

const HEAP_MIB = 48;
const RESIDENT_MIB_MAX = 300;

/** Reads a start and then one text over and over. Prints the refusal, MiB read, and MiB resident. */
const PROGRAM = `
import { gzipSync } from "node:zlib";
import { readFileAs } from "${new URL("../../support/client/files.js", import.meta.url)}";
const [name, start, repeated] = JSON.parse(process.argv[1]);
const pack = name.endsWith(".gz") ? gzipSync : (bytes) => bytes;
const chunk = pack(Buffer.from(repeated.repeat((1 << 18) / repeated.length)));
let bytes = 0;
async function* endless() {
  yield pack(Buffer.from(start));
  for (;; bytes += chunk.length) yield chunk;
}
const { refusal } = await readFileAs(name, endless());
console.log(JSON.stringify([refusal, bytes >> 20, process.resourceUsage().maxRSS >> 10]));
`;

/** What it is; the file's name, start and repeated text; the refusal; the most MiB that are read. */
const ENDLESS: readonly (readonly [string, readonly string[], RegExp, number])[] = [
  ["deep JSON", ["a.jsonl", '{"key":"a","value":', "["], /^line 1: .* limit of 1000 levels/, 1],
  ["wide JSON", ["a.json", '[{"value":[', "[],"], /^line 1, item 1: .* limit of 64 MiB/, 65],
  ["many members", ["a.jsonl", "{", '"":0,'], /^line 1: .* limit of 16384 members/, 1],
  ["a line of commas", ["a.csv", "key,value\n", ","], /^line 2: .* limit of 64 MiB$/, 65],
  ["a header of commas", ["a.csv", "", ","], /^line 1: .* limit of 256 KiB/, 1],
  ["an open quote", ["a.csv", 'key,value\na,"', '\n""x'], /^line 2: .*64 MiB: perhaps a quote is op/, 90],
  ["a gzip bomb", ["a.jsonl.gz", "", "\n"], /limit of 200 times/, 1],
];

for (const [what, file, expected, readMibMax] of ENDLESS) {
  test(`${what} is refused within ${RESIDENT_MIB_MAX} MiB of memory`, async () => {
    const flags = [`--max-old-space-size=${HEAP_MIB}`, "--input-type=module", "-e", PROGRAM];
    const { stdout } = await promisify(execFile)(process.execPath, [...flags, JSON.stringify(file)]);
    const [refusal, readMib, residentMib] = JSON.parse(stdout) as [string, number, number];
    assert.match(refusal, expected);
    assert.ok(readMib <= readMibMax && residentMib <= RESIDENT_MIB_MAX, stdout);
  });
}

/** Prints how many repeats were found, and by how many MiB the memory has grown. */
const REPEATS = `
import { KeyTable } from "${new URL("../../../src/tools/import_export/key_table.js", import.meta.url)}";
const [table, record] = [new KeyTable(1 << 18), Buffer.alloc(16)];
const used = () => (gc(), gc(), process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers);
const [before, keys] = [used(), 150_634];
let repeats = 0;
for (let row = 0; row < 171_075; row++) {
  // The first keys ascend, and the repeats are spread over all of them.
  const first = row < keys ? row : (row - keys) * 7;
  record.writeUInt32LE(row);
  const old = table.swap(first < 50_000 ? String(first).padStart(6, "0") : String(1e6 - first), record);
  if (old?.readUInt32LE() !== (row < keys ? undefined : first)) throw new Error("row " + row);
  if (old !== undefined) repeats++;
}
console.log(JSON.stringify([repeats, (used() - before) >> 20]));
table.close();
`;

test("all repeats are found among more keys than fit into memory", async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ["--expose-gc", "--input-type=module", "-e", REPEATS]);
  const [repeats, grownMib] = JSON.parse(stdout) as [number, number];
  assert.is(repeats, 20_441);
  assert.ok(grownMib <= 1, stdout);
});

test.run();
