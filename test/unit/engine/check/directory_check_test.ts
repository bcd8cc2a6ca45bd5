/** The start-up checks over hand-made directories: gaps between logs, lost ends, missing files. */
import { createHook } from "node:async_hooks";
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../../src/base/index.js";
import { checkAllTables, checkDirectory, recoverDirectory } from "../../../../src/engine/check/directory_check.js";
import { LogMarks } from "../../../../src/engine/check/log_marks.js";
import { readLog } from "../../../../src/engine/check/log_reader.js";
import { ManifestNote, recordSeen, SEEN_FILE } from "../../../../src/engine/check/manifest_seen.js";
import { noteUnlocked } from "../../../../src/engine/locks/unlocked_note.js";
import { batchOf, logOf } from "../../../support/engine/log_writer.js";
import { tmpDir } from "../../../support/tmp.js";

const root = tmpDir("check");

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...varint(value >>> 7)];
}

const EMPTY = Buffer.alloc(0);

interface Made {
  readonly logs?: Readonly<Record<string, Buffer>>;
  readonly logNumber?: number;
  readonly lastSequence?: number;
  readonly table?: number;
}

/** Makes a directory whose MANIFEST says `logNumber` and `lastSequence`. */
function make({ logs = { "000004.log": EMPTY }, logNumber = 4, lastSequence = 10, table }: Made): string {
  const path = mkdtempSync(join(root, "d"));
  const edits = [
    Buffer.from([1, 3, 0x63, 0x6d, 0x70]), // comparator "cmp"
    Buffer.from([2, ...varint(logNumber), 3, ...varint(50), 4, ...varint(lastSequence)]),
  ];
  if (table !== undefined) {
    // newFile4: level 0, number 7, size, smallest "a", largest "b", two sequences, one field, end.
    edits.push(Buffer.from([103, 0, 7, ...varint(table), 1, 97, 1, 98, 1, 2, 6, 1, 0, 1]));
  }
  writeFileSync(join(path, "MANIFEST-000003"), logOf(edits));
  writeFileSync(join(path, "CURRENT"), "MANIFEST-000003\n");
  for (const [name, bytes] of Object.entries(logs)) writeFileSync(join(path, name), bytes);
  return path;
}

/** Returns what the check says: the sequence of the end, or the message of the refusal. */
async function checked(path: string): Promise<number | string> {
  try {
    return (await checkDirectory(path))?.wal.lastSequence ?? "nothing there";
  } catch (error) {
    assert.instance(error, TikvError);
    assert.is((error as TikvError).code, "RUTILE:Engine:Corruption");
    return (error as TikvError).message.replaceAll(`${path}/`, "");
  }
}

const first = batchOf(11, 2, 30);
const second = batchOf(13, 1, 30);
const third = batchOf(14, 5, 30);

test("batches that continue the MANIFEST and each other are accepted, over several logs", async () => {
  const logs = { "000004.log": logOf([first, second]), "000009.log": logOf([third]) };
  assert.is(await checked(make({ logs })), 18);
  assert.is(await checked(make({})), 10);
});

test("logs below the MANIFEST's number are not looked at", async () => {
  const logs = { "000003.log": logOf([batchOf(500, 1, 5)]), "000004.log": logOf([first]) };
  assert.is(await checked(make({ logs })), 12);
});

test("a long log takes as few turns in libuv's pool as a short one", async () => {
  const requestsFor = async (valueBytes: number): Promise<number> => {
    const path = make({ logs: { "000004.log": logOf([batchOf(11, 1, valueBytes)]) } });
    let requests = 0;
    const hook = createHook({ init: (_id, type) => type.startsWith("FSREQ") && requests++ }).enable();
    assert.is(await checked(path).finally(() => hook.disable()), 11);
    return requests;
  };
  assert.is(await requestsFor(4_000_000), await requestsFor(30));
});

const NO_LOG = /^damaged file \*\.log: the write-ahead log is missing/;

test("a directory without a log is refused, unless its first opening has not finished", async () => {
  assert.match(`${await checked(make({ logs: {} }))}`, NO_LOG);
  const path = make({ logs: {}, logNumber: 0 });
  assert.is(await checked(path), 10);
  await new ManifestNote(path).update();
  assert.match(`${await checked(path)}`, NO_LOG);
});

test("a log that the MANIFEST has passed is no substitute, unless a crash can have left only that", async () => {
  const opened = make({ logs: { "000001.log": EMPTY }, logNumber: 2 });
  await new ManifestNote(opened).update();
  assert.is(await checked(opened), 10, "an opening has failed before it created its log");
  writeFileSync(join(opened, "OPTIONS-000006"), "");
  assert.match(`${await checked(opened)}`, NO_LOG);

  const flushed = make({ logs: { "000004.log": logOf([first]) }, logNumber: 8 });
  await recordSeen(flushed, { name: "MANIFEST-000003", sizeBytes: 12 });
  assert.is(await checked(flushed), 10, "the name of the log after a flush may not have been synced");
  await new ManifestNote(flushed).update();
  assert.match(`${await checked(flushed)}`, NO_LOG);
});

test("the empty log of a clean stop may be missing, also after a crash in the next opening", async () => {
  const path = make({});
  noteUnlocked(path);
  rmSync(join(path, "000004.log"));
  assert.is(await checked(path), 10);
  await recoverDirectory(path);
  writeFileSync(join(path, "MANIFEST-000008"), readFileSync(join(path, "MANIFEST-000003")));
  writeFileSync(join(path, "CURRENT"), "MANIFEST-000008\n");
  assert.is(await checked(path), 10);
  rmSync(join(path, "000050.log"));
  assert.match(`${await checked(path)}`, NO_LOG);
});

test("a log that has had a synced write must be there, until the MANIFEST has passed it", async () => {
  const logs = { "000004.log": logOf([first]), "000009.log": logOf([second]), "000012.log": EMPTY };
  for (const lost of ["000004.log", "000009.log"]) {
    // This MANIFEST counts the records of both logs, so no gap shows.
    const path = make({ logs, lastSequence: 13 });
    new LogMarks(path, () => "1").afterSync();
    rmSync(join(path, "000012.log"));
    assert.is(await checked(path), 13, "an empty log is not marked");
    rmSync(join(path, lost));
    assert.match(`${await checked(path)}`, `damaged file ${lost}: the write-ahead log is missing`);
  }
  assert.is(await checked(make({ logs: { "RUTILE_LOG-000003": EMPTY, "000004.log": EMPTY } })), 10);
});

test("marks follow the logs, also one that was empty when its memtable began", () => {
  const path = make({ logs: { "000004.log": logOf([first]), "000009.log": EMPTY } });
  let version = 1;
  const marks = new LogMarks(path, () => `${version}`);
  const marked = (): string[] => {
    marks.afterSync();
    return readdirSync(path).filter((name) => name.startsWith("RUTILE_LOG"));
  };
  assert.equal(marked(), ["RUTILE_LOG-000004"]);
  writeFileSync(join(path, "000009.log"), logOf([second]));
  assert.equal(marked(), ["RUTILE_LOG-000004", "RUTILE_LOG-000009"]);
  rmSync(join(path, "000004.log"));
  assert.is(marked().length, 2, "without a change of memtables or tables, a sync lists nothing");
  version++;
  assert.equal(marked(), ["RUTILE_LOG-000009"]);
  rmSync(join(path, "000009.log"));
  version++;
  assert.equal(marked(), ["RUTILE_LOG-000009"], "RocksDB never deletes its newest log");
});

test("a batch that is missing shows as a gap: inside a log, between logs, before the first", async () => {
  const gap = "records 13 to 13 are missing before it";
  const inside = { "000004.log": logOf([first, third]) };
  assert.is(await checked(make({ logs: inside })), `damaged file 000004.log at offset 49: ${gap}`);
  const between = { "000004.log": logOf([first]), "000009.log": logOf([third]) };
  assert.is(await checked(make({ logs: between })), `damaged file 000009.log at offset 0: ${gap}`);
  const before = { "000004.log": logOf([second]) };
  assert.match(String(await checked(make({ logs: before }))), "records 11 to 12 are missing");
});

test("a torn log is accepted at the end, refused before a log with records", async () => {
  const torn = logOf([first, second]).subarray(0, 80);
  const last = { "000004.log": torn, "000009.log": Buffer.alloc(0) };
  assert.is(await checked(make({ logs: last })), 12);
  const middle = { "000004.log": torn, "000009.log": logOf([second]) };
  assert.match(String(await checked(make({ logs: middle }))), "it is torn, and");
});

test("damage inside a log is refused with file, offset and reason", async () => {
  const bytes = logOf([first, second, third]);
  bytes[60] = (bytes[60] as number) ^ 1;
  const text = "damaged file 000004.log at offset 49: a checksum does not match, and whole records";
  assert.match(String(await checked(make({ logs: { "000004.log": bytes } }))), text);
});

/** A batch of one record, written while `unsynced` records before it were not synced. */
function after(unsynced: number, sequence: number): Buffer {
  const trailer = unsynced === 0 ? "" : `${String.fromCharCode(unsynced)}\0\0\0\0\0\0\0unsynced`;
  return Buffer.concat([batchOf(sequence, 1, 1005 - trailer.length), Buffer.from(trailer)]);
}

/** Returns how many bytes each log has after the recovery; each batch of `after` takes 1,024. */
async function recovered(made: Made): Promise<number[]> {
  const path = make(made);
  await recoverDirectory(path);
  return Object.keys(made.logs ?? {}).map((name) => readFileSync(join(path, name)).length);
}

test("zeros before whole batches are cut off only if no sync is known to have covered them", async () => {
  const logs = (byte: number, ...later: Buffer[]): Made => ({
    logs: { "000004.log": logOf([after(0, 11), after(0, 12), ...later]).fill(byte, 1536, 2048) },
  });
  assert.equal(await recovered(logs(0)), [1024]);
  assert.equal(await recovered(logs(0, after(1, 13), after(2, 14))), [1024]);
  for (const made of [
    logs(0, after(0, 13)),
    logs(0, after(1, 13), after(0, 14)),
    logs(0, after(1, 14)),
    logs(0x55, after(1, 13)),
  ]) {
    const path = make(made);
    assert.match(String(await recoverDirectory(path).catch(String)), /whole records follow/);
    assert.equal(readFileSync(join(path, "000004.log")), made.logs?.["000004.log"]);
  }
});

test("a log that follows a lost end is emptied, also if the MANIFEST counts the lost records", async () => {
  for (const lastSequence of [10, 13]) {
    for (const kept of [0, 1024, 1500]) {
      const old = logOf([after(0, 11), after(1, 12)]).subarray(0, kept);
      const logs = { "000004.log": old, "000009.log": logOf([after(2, 13)]) };
      assert.equal(await recovered({ logs, lastSequence }), [kept, 0]);
    }
  }
});

test("zeros in a MANIFEST are cut off after its noted length, and refused before it", async () => {
  const path = make({});
  const file = join(path, "MANIFEST-000003");
  const good = readFileSync(file);
  await new ManifestNote(path).update();
  writeFileSync(file, Buffer.concat([good, Buffer.alloc(90)]));
  await recoverDirectory(path);
  assert.equal(readFileSync(file), good);
  writeFileSync(file, good.fill(0, 12));
  assert.match(String(await checked(path)), `it had ${good.length} bytes before`);
});

/**
 * Returns what RocksDB 6 leaves of `whole` if its last record, which begins at `from`, fails after `kept` bytes:
 * the record follows again, and unless the process is killed the file is cut to the length that it should have.
 */
function failedWrites(whole: Buffer, from: number, kept: number): Buffer[] {
  const again = Buffer.concat([whole.subarray(0, from + kept), whole.subarray(from)]);
  return [again, again.subarray(0, whole.length)];
}

test("a batch that failed at any byte and was written again is cut off, unless another one follows", async () => {
  const path = make({});
  const file = join(path, "000004.log");
  // The batch lies within a block, across one, and after the padding of one.
  for (const filler of [30, 32_700, 32_745]) {
    const [before, failed] = [batchOf(11, 2, filler), batchOf(13, 1, 90)];
    const from = logOf([before]).length;
    const whole = logOf([before, failed]);
    for (let kept = 1; from + kept < whole.length; kept++) {
      for (const bytes of failedWrites(whole, from, kept)) {
        writeFileSync(file, bytes);
        assert.is(await checked(path), 12, `${filler}, ${kept}`);
        if (filler !== 30) continue;
        writeFileSync(file, Buffer.concat([bytes, logOf([third])]));
        assert.match(String(await checked(path)), "whole records follow", `${kept}`);
      }
    }
  }
  const [again] = failedWrites(logOf([first, second]), 49, 20) as [Buffer];
  assert.equal(await recovered({ logs: { "000004.log": again } }), [49]);
});

test("an edit of the MANIFEST that failed at any byte is cut off, also if its length is noted", async () => {
  const path = make({});
  const file = join(path, "MANIFEST-000003");
  const good = readFileSync(file);
  const whole = Buffer.concat([good, logOf([Buffer.from([1, 20, ...Buffer.alloc(20, "ab"), 4, 99])])]);
  const edit = whole.length - good.length;
  for (let kept = 1; kept < edit; kept++) {
    for (const bytes of [...failedWrites(whole, good.length, kept), whole.subarray(0, -kept)]) {
      writeFileSync(file, bytes);
      await new ManifestNote(path).update();
      assert.is(await checked(path), 10, `${kept}`);
    }
    if (kept < 4 || kept > edit - 4) continue;
    writeFileSync(file, failedWrites(whole, good.length, kept)[1] as Buffer);
    await recordSeen(path, { name: "MANIFEST-000003", sizeBytes: whole.length });
    await recoverDirectory(path);
    assert.equal(readFileSync(file), good);
    assert.is(await checked(path), 10, "the note fits what is left");
  }
  await recordSeen(path, { name: "MANIFEST-000003", sizeBytes: whole.length });
  for (const byte of [0, 1, 2, 0xff]) {
    writeFileSync(file, Buffer.from(whole).fill(byte, good.length));
    assert.type(await checked(path), "string", `overwritten with ${byte}`);
  }
});

test("the check gives way to other work throughout a large log, whatever that contains", async () => {
  const MIB = 1 << 20;
  const batches = (count: number, bytes: number): Buffer =>
    logOf(Array.from({ length: count }, (_, i) => batchOf(11 + i, 1, bytes)));
  const cases: [string, Buffer, number][] = [
    ["small batches", batches(40_000, 100), 40_010],
    ["one batch", batches(1, 4 * MIB), 11],
    ["a torn end", Buffer.concat([batches(1, 100), Buffer.alloc(4 * MIB)]), 11],
  ];
  for (const [name, log, lastSequence] of cases) {
    const path = make({ logs: { "000004.log": log } });
    // Turns also pass while the file is read, so the parser is counted alone.
    let turns = 0;
    const count = (): void => {
      turns++;
      next = setImmediate(count);
    };
    let next = setImmediate(count);
    await readLog(log);
    clearImmediate(next);
    assert.ok(turns >= 30, `${name}: ${turns} turns`);
    assert.is(await checked(path), lastSequence, name);
  }
});

test("a table that is missing or has another size is refused", async () => {
  const path = make({ table: 300 });
  assert.is(await checked(path), "damaged file 000007.sst: the MANIFEST lists it, it is missing");
  writeFileSync(join(path, "000007.sst"), Buffer.alloc(299));
  assert.is(await checked(path), "damaged file 000007.sst: it has 299 bytes, the MANIFEST says 300");
  writeFileSync(join(path, "000007.sst"), Buffer.alloc(300));
  assert.is(await checked(path), 10);
});

test("a MANIFEST that the system refuses to open is not called damaged", async () => {
  const path = make({});
  writeFileSync(join(path, "CURRENT"), "MANIFEST-000004\n");
  // Permissions would not stop root.
  symlinkSync("MANIFEST-000004", join(path, "MANIFEST-000004"));
  assert.is(await checkDirectory(path).catch((error) => error.code), "ELOOP");
});

test("CURRENT must name a MANIFEST that is there; without it files of a database are refused", async () => {
  const path = make({});
  writeFileSync(join(path, "CURRENT"), "MANIFEST-000004\n");
  assert.match(String(await checked(path)), "MANIFEST-000004: CURRENT names it and it cannot be read");
  writeFileSync(join(path, "CURRENT"), "MANIFEST-00");
  assert.match(String(await checked(path)), "CURRENT at offset 0: it does not name a MANIFEST");
  const empty = mkdtempSync(join(root, "d"));
  assert.is(await checked(empty), "nothing there");
  writeFileSync(join(empty, "000007.sst"), "");
  assert.match(String(await checked(empty)), "CURRENT: it is missing, but 000007.sst is there");
});

test("every flip in a MANIFEST is refused; a cut after its last noted length is accepted", async () => {
  const path = make({ table: 300 });
  writeFileSync(join(path, "000007.sst"), Buffer.alloc(300));
  const file = join(path, "MANIFEST-000003");
  const good = readFileSync(file);
  for (let at = 0; at < good.length; at++) {
    const bytes = Buffer.from(good);
    bytes[at] = (bytes[at] as number) ^ 0x41;
    writeFileSync(file, bytes);
    const noted = await checked(path);
    // A length that now leaves the file looks like a record that was being written.
    if (typeof noted === "number") assert.ok(at >= good.length - 21, `${at}`);
  }
  writeFileSync(file, good.subarray(0, good.length - 1));
  assert.is(await checked(path), 10, "torn while it was written, not noted yet");
  writeFileSync(file, good);
  await new ManifestNote(path).update();
  for (let at = 0; at < good.length; at++) {
    const bytes = Buffer.from(good);
    bytes[at] = (bytes[at] as number) ^ 0x41;
    writeFileSync(file, bytes);
    assert.type(await checked(path), "string", `flip at ${at}`);
    writeFileSync(file, good.subarray(0, at));
    assert.type(await checked(path), "string", `cut at ${at}`);
  }
});

test("an older MANIFEST in CURRENT and a damaged note are refused, a newer MANIFEST is not", async () => {
  const path = make({});
  writeFileSync(join(path, "MANIFEST-000008"), readFileSync(join(path, "MANIFEST-000003")));
  writeFileSync(join(path, "CURRENT"), "MANIFEST-000008\n");
  await new ManifestNote(path).update();
  const note = readFileSync(join(path, SEEN_FILE));
  writeFileSync(join(path, "CURRENT"), "MANIFEST-000003\n");
  assert.match(String(await checked(path)), "it names MANIFEST-000003, but MANIFEST-000008 was in use");
  writeFileSync(join(path, "MANIFEST-000012"), readFileSync(join(path, "MANIFEST-000003")));
  writeFileSync(join(path, "CURRENT"), "MANIFEST-000012\n");
  assert.is(await checked(path), 10);
  for (let at = 0; at < note.length; at++) {
    const bytes = Buffer.from(note);
    bytes[at] = (bytes[at] as number) ^ 1;
    writeFileSync(join(path, SEEN_FILE), bytes);
    assert.match(String(await checked(path)), "its checksum does not match", `${at}`);
  }
});

test("only the check of all tables reads them, and it refuses a damaged one", async () => {
  const path = make({ table: 100 });
  writeFileSync(join(path, "000007.sst"), Buffer.alloc(100));
  assert.is(await checked(path), 10);
  const error: unknown = await checkAllTables(path).catch((thrown: unknown) => thrown);
  assert.is(error instanceof TikvError && error.code, "RUTILE:Engine:Corruption");
  assert.match(String(error), "000007.sst");
});

test.run();
