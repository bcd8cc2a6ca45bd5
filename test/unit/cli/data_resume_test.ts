/** Exports and imports that stop midway go on there, and a file under its name is complete. */
import { deepStrictEqual } from "node:assert";
import fs, { cpSync, existsSync, fstatSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, utf8 } from "../../../src/base/index.js";
import { openOutput } from "../../../src/engine/external_storage/part_file.js";
import { encodeArrayKey } from "../../../src/format/codec/index.js";
import { type ExportPlan, exportPairs } from "../../../src/tools/import_export/export.js";
import { type DataPair, FORMAT_NAMES } from "../../../src/tools/import_export/format/index.js";
import { importPairs } from "../../../src/tools/import_export/import.js";
import { ImportQueue } from "../../../src/tools/import_export/import_queue.js";
import { JobsLast } from "../../../src/tools/import_export/jobs_last.js";
import { ProgressLine, progressText } from "../../../src/tools/import_export/progress.js";
import { RegionShare } from "../../../src/tools/import_export/region_share.js";
import type { Reader } from "../../../src/tools/import_export/sides.js";
import { totalsText } from "../../../src/tools/import_export/totals.js";
import { tmpDir } from "../../support/tmp.js";
import { ROOT } from "../../tidy/sources.js";

const COUNT = 300;
const BATCH = 7;
const PAIRS: readonly DataPair[] = Array.from({ length: COUNT }, (_, i) => ({
  key: utf8(`k${String(i).padStart(4, "0")}`),
  value: utf8(`value ${i}`),
  expires: i % 10 === 0 ? 2_000_000_000 : 0,
}));

/** Reads PAIRS; throws after `most` of them. */
function readerOf(most: number, timestamp?: bigint): Reader & { readonly from: string[] } {
  const from: string[] = [];
  return {
    timestamp,
    from,
    async *read({ start = new Uint8Array(0) }) {
      from.push(Buffer.from(start as Uint8Array).toString());
      const left = PAIRS.filter(({ key }) => compareBytes(key, start as Uint8Array) >= 0);
      for (let at = 0; at < left.length; at += BATCH) {
        if (at >= most) throw new Error("killed");
        yield left.slice(at, at + BATCH);
      }
    },
  };
}

function planOf(path: string, reader: Reader, plan: Partial<ExportPlan> = {}): ExportPlan {
  return {
    path,
    format: "jsonl",
    range: {},
    identity: "same",
    open: async () => reader,
    shareBefore: () => undefined,
    isHashed: true,
    saveMs: 0,
    progress: new ProgressLine(),
    onResume: () => {},
    ...plan,
  };
}

async function failure(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "done",
    (error: Error) => error.message,
  );
}

for (const format of FORMAT_NAMES) {
  test(`${format}: an export that was killed goes on, and ends as if it had not been`, async () => {
    const folder = tmpDir("export");
    const [whole, cut] = [join(folder, "whole"), join(folder, "cut")];
    const expected = await exportPairs(planOf(whole, readerOf(COUNT), { format }));
    for (const most of [100, 100]) {
      const plan = planOf(cut, readerOf(most, 5n), { format });
      assert.is(await failure(exportPairs(plan)), "killed");
      assert.not(existsSync(cut), "no half file under its name");
      // The process may have died between a write and the next save.
      writeFileSync(`${cut}.part`, "half a rec", { flag: "a" });
    }
    const resumed: number[] = [];
    const opened: (bigint | undefined)[] = [];
    const reader = readerOf(COUNT, 5n);
    const open = async (saved: bigint | undefined): Promise<Reader> => {
      opened.push(saved);
      return reader;
    };
    const onResume = (pairs: number): void => void resumed.push(pairs);
    const done = await exportPairs(planOf(cut, reader, { format, open, onResume }));
    assert.equal([resumed, opened], [[210], [5n]]);
    assert.is(Buffer.from(reader.from[0] ?? "").toString(), "k0209\0");
    assert.equal(done.totals, expected.totals);
    assert.equal(readFileSync(cut), readFileSync(whole));
    assert.equal(readdirSync(folder).sort(), ["cut", "whole"]);
  });
}

test("an export whose saved state has no hash, as from 0.8.0, resumes and shows no checksum", async () => {
  const path = join(tmpDir("export"), "a.jsonl");
  await failure(exportPairs(planOf(path, readerOf(100), { isHashed: false })));
  const { totals } = await exportPairs(planOf(path, readerOf(COUNT)));
  assert.match(totalsText(totals, 1), /^300 pairs, \d+ bytes, 1.0 s$/);
});

test("an export resumes from the stored files, and adds to their hash", async () => {
  const folder = tmpDir("export");
  const [whole, cut] = [join(folder, "whole"), join(folder, "cut")];
  for (const end of ["part", "part.json"])
    cpSync(join(ROOT, `test/fixtures/exports/killed.jsonl.${end}`), `${cut}.${end}`);
  const [reader, rarely] = [readerOf(COUNT), { saveMs: Infinity }];
  const expected = await exportPairs(planOf(whole, readerOf(COUNT), rarely));
  const { totals } = await exportPairs(planOf(cut, reader, rarely));
  assert.equal([reader.from, totals], [["k0006\0"], expected.totals]);
  assert.match(totalsText(totals, 1), /checksum [0-9a-f]{16}$/);
  assert.equal(readFileSync(cut), readFileSync(whole));
});

test("a binary export that 0.8.0 has begun starts over, so no file mixes two compressions", async () => {
  const folder = tmpDir("export");
  const [whole, cut] = [join(folder, "whole"), join(folder, "cut")];
  for (const end of ["part", "part.json"])
    cpSync(join(ROOT, `test/fixtures/exports/killed.bin.${end}`), `${cut}.${end}`);
  for (const path of [whole, cut]) await exportPairs(planOf(path, readerOf(COUNT), { format: "binary" }));
  assert.ok(readFileSync(cut).equals(readFileSync(whole)));
});

test("an export leaves out the pair with the empty key, and says so", async () => {
  const path = join(tmpDir("export"), "a.jsonl");
  const read = async function* () {
    yield [{ key: utf8(""), value: utf8("x"), expires: 0 }, ...PAIRS.slice(1, 2)];
  };
  let notes = 0;
  const onEmptyKey = (): void => void notes++;
  const { totals } = await exportPairs(planOf(path, { timestamp: undefined, read }, { onEmptyKey }));
  assert.equal([totals.pairs, notes], [1, 1]);
  assert.is(readFileSync(path, "utf8"), '{"key":"k0001","value":"value 1","key_kind":"raw"}\n');
});

test("another export to the same file begins anew", async () => {
  const path = join(tmpDir("export"), "a.jsonl");
  await failure(exportPairs(planOf(path, readerOf(100))));
  const reader = readerOf(COUNT);
  const { totals } = await exportPairs(planOf(path, reader, { identity: "other" }));
  assert.equal([totals.pairs, reader.from], [COUNT, [""]]);
  assert.is(readFileSync(path, "utf8").split("\n").length, COUNT + 1);
});

test("two commands do not write one file; a lock of a dead process counts for nothing", async () => {
  const path = join(tmpDir("export"), "a.jsonl");
  writeFileSync(`${path}.part.lock`, `${process.ppid}`);
  const refused = await failure(exportPairs(planOf(path, readerOf(COUNT))));
  assert.match(refused, new RegExp(`^process ${process.ppid} is writing .*a\\.jsonl; if`));
  writeFileSync(`${path}.part.lock`, "999999999");
  assert.is(await failure(exportPairs(planOf(path, readerOf(COUNT)))), "done");
});

test("an import that was killed goes on, and prints what the export printed", async () => {
  const path = join(tmpDir("import"), "a.csv");
  const { totals } = await exportPairs(planOf(path, readerOf(COUNT), { format: "csv" }));
  const written: string[] = [];
  let most = 100;
  const writer = {
    most: { pairs: 10, bytes: 1 << 20, writes: 16 },
    expired: 0,
    write: async (pairs: readonly DataPair[]) => {
      if (written.length >= most) throw new Error("killed");
      written.push(...pairs.map(({ key }) => Buffer.from(key).toString()));
    },
  };
  const notes: string[] = [];
  const note = (text: string): void => void notes.push(text);
  const shared = {
    path,
    format: "csv",
    prepare: (pairs: readonly DataPair[]) => pairs,
    isHashed: true,
    saveMs: 0,
    note,
  } as const;
  const run = () => importPairs({ ...shared, identity: "same", writer, progress: new ProgressLine() });
  assert.is(await failure(run()), "killed");
  writeFileSync(`${path}.import.json`, JSON.stringify({ ...savedBeside(path), written: 90 }));
  most = COUNT * 2;
  assert.is(totalsText(await run(), 1), totalsText(totals, 1));
  assert.equal(notes, ["resuming after 90 pairs"]);
  assert.equal(
    written.slice(100),
    PAIRS.slice(90).map(({ key }) => Buffer.from(key).toString()),
  );
  assert.not(existsSync(`${path}.import.json`));

  // The progress of 0.8.0 counts the pairs in another order.
  const { mtimeMs, size } = statSync(path);
  writeFileSync(`${path}.import.json`, JSON.stringify({ identity: `same ${size} ${mtimeMs} jobs last`, written: 90 }));
  written.length = 0;
  await run();
  assert.is(written.length, COUNT);
});

test("an import holds back schedules and jobs until the end, also more than fit into its memory", () => {
  const pairOf = (...parts: string[]): DataPair => ({
    key: encodeArrayKey(parts),
    value: new Uint8Array(2 << 20).fill(parts.join().length),
    expires: 7,
    isTxn: true,
    line: 3,
  });
  using jobs = new JobsLast();
  // A record may have the shape of a schedule.
  const record = pairOf("z", "#record", "job-schedule", "s");
  const held = Array.from({ length: 40 }, (_, i) => pairOf("a", "job-schedule", "s".repeat(i)));
  for (const job of held) deepStrictEqual(jobs.pass([job, record]), [record]);
  deepStrictEqual(jobs.batches().toArray().flat(), held);
});

/** Returns what an import has saved beside a file. */
function savedBeside(path: string): object {
  return JSON.parse(readFileSync(`${path}.import.json`, "utf8"));
}

test("of two pairs with one key the later wins, though writes run side by side", async () => {
  const store = new Map<string, string>();
  let open = 0;
  let mostOpen = 0;
  const queue = new ImportQueue({
    most: { pairs: 3, bytes: 1000, writes: 16 },
    expired: 0,
    write: async (pairs) => {
      mostOpen = Math.max(mostOpen, ++open);
      // Earlier batches take longer.
      for (let turn = pairs[0]?.expires ?? 0; turn > 0; turn--) await Promise.resolve();
      for (const { key, value } of pairs) {
        store.set(Buffer.from(key).toString(), Buffer.from(value).toString());
      }
      open--;
    },
  });
  const last = new Map<string, string>();
  for (let i = 0; i < 600; i++) {
    const key = i % 5 === 0 ? "same" : `k${i}`;
    last.set(key, `${i}`);
    await queue.put({ key: utf8(key), value: utf8(`${i}`), expires: 600 - i });
  }
  await queue.end();
  assert.equal([...store].sort(), [...last].sort());
  assert.is(queue.written, 600);
  assert.ok(mostOpen <= 16, `${mostOpen}`);
});

test("progress: pairs, rate, and the share of Regions", () => {
  const text = progressText({ pairs: 1_200_000, bytes: 96e6, checksum: 0n }, 85_000, 0.425);
  assert.is(text, "1,200,000 pairs  96.0 MB  85,000 pairs/s  42 %");
  const share = new RegionShare(["", "b", "d", "f"].map(utf8));
  assert.equal(
    ["a", "b", "c", "e", "z"].map((key) => share.before(utf8(key))),
    [0, 0.25, 0.25, 0.5, 0.75],
  );
});

test("a batch keeps to the writer's bytes; a larger pair goes alone", async () => {
  const batches: number[][] = [];
  const queue = new ImportQueue({
    most: { pairs: 100, bytes: 100, writes: 2 },
    expired: 0,
    write: async (pairs) => void batches.push(pairs.map(({ value }) => value.length)),
  });
  for (const [i, length] of [49, 49, 1, 500, 1].entries())
    await queue.put({ key: Uint8Array.of(i), value: new Uint8Array(length), expires: 0 });
  await queue.end();
  assert.equal(batches, [[49, 49], [1], [500], [1]]);
});

test("no other write is under way beside that of a very large pair", async () => {
  const events: string[] = [];
  const queue = new ImportQueue({
    most: { pairs: 1, bytes: 100, writes: 8 },
    expired: 0,
    write: async ([pair]) => {
      events.push(`+${pair?.key[0]}`);
      await new Promise((resolve) => setImmediate(resolve));
      events.push(`-${pair?.key[0]}`);
    },
  });
  for (const [i, length] of [1, 17 << 20, 1, 1].entries())
    await queue.put({ key: Uint8Array.of(i), value: new Uint8Array(length), expires: 0 });
  await queue.end();
  assert.is(events.join(" "), "+0 -0 +1 -1 +2 +3 -2 -3");
});

test("the writes in flight keep to their bytes, and use them", async () => {
  let [bytes, mostBytes] = [0, 0];
  const write = async ([pair]: readonly DataPair[]): Promise<void> => {
    const size = 1 + (pair?.value.length ?? 0);
    bytes += size;
    mostBytes = Math.max(mostBytes, bytes);
    await new Promise((resolve) => setImmediate(resolve));
    bytes -= size;
  };
  const queue = new ImportQueue({ most: { pairs: 1, bytes: 100, writes: 8 }, expired: 0, write }, 1000);
  for (let i = 0; i < 20; i++) await queue.put({ key: Uint8Array.of(i), value: new Uint8Array(299), expires: 0 });
  await queue.end();
  assert.equal([mostBytes, queue.written], [900, 20]);
});

test("bytes are synced before progress counts them, and before the file gets its name", async () => {
  const path = join(tmpDir("export"), "a.bin");
  const output = await openOutput<number>(path, "same", 0);
  const { ino } = statSync(`${path}.part`);
  const syncs: unknown[] = [];
  const sync = mock.method(fs, "fdatasync", (fd: number, done: () => void) => {
    const file = fstatSync(fd);
    if (file.ino === ino) syncs.push([file.size, existsSync(`${path}.part.json`), existsSync(path)]);
    done();
  });
  syncBuiltinESMExports();
  try {
    await output.write(utf8("abc"), () => 1);
    await output.finish(utf8("d"));
  } finally {
    sync.mock.restore();
    syncBuiltinESMExports();
  }
  assert.equal(syncs, [
    [3, false, false],
    [4, true, false],
  ]);
});

test("an export of both kinds resumes in either of them", async () => {
  const dir = tmpDir("both");
  const both = (name: string, raw: number, txn: number): ExportPlan =>
    planOf(join(dir, name), readerOf(txn, 5n), { isTxn: true, rawBefore: readerOf(raw) });
  assert.is((await exportPairs(both("whole", COUNT, COUNT))).totals.pairs, 2 * COUNT);
  assert.is(await failure(exportPairs(both("cut", 100, 0))), "killed");
  assert.is(await failure(exportPairs(both("cut", COUNT, 0))), "killed");
  assert.is(await failure(exportPairs(both("cut", COUNT, 100))), "killed");
  await exportPairs(both("cut", 0, COUNT));
  assert.is(readFileSync(join(dir, "cut"), "utf8"), readFileSync(join(dir, "whole"), "utf8"));
});

test.run();
