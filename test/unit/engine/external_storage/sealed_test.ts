/** Encrypted files at the edges of their chunks, and key files as people save them. */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ToolError } from "../../../../src/base/index.js";
import { BackupKeyError, backupLocation, readBackupKey } from "../../../../src/engine/external_storage/index.js";
import { tmpDirInMemory } from "../../../support/tmp.js";

const CHUNK = 256 * 1024;
const STORED_CHUNK = CHUNK + 16;
const HEAD = 55;
const key = Buffer.from("ff".repeat(16) + "01".repeat(16), "hex");
const folder = tmpDirInMemory("sealed");
const place = backupLocation(folder, { key });

async function read(name: string): Promise<Buffer> {
  const file = await place.input(name);
  const chunks: Uint8Array[] = [];
  for await (const chunk of file?.chunks() ?? []) chunks.push(chunk);
  assert.is(Buffer.concat(chunks).length, file?.size);
  return Buffer.concat(chunks);
}

test("files of every length come back, however they were written", async () => {
  for (const length of [0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 3 * CHUNK]) {
    const bytes = randomBytes(length);
    const output = await place.output("pieces", "", 0);
    for (let at = 0; at < length; at += 100_000) await output.write(bytes.subarray(at, at + 100_000), () => 0);
    await output.finish(new Uint8Array(0));
    await place.replace("whole", bytes);
    assert.ok(bytes.equals(await read("pieces")) && bytes.equals(await read("whole")), `${length}`);
  }
});

test("a file that was cut, extended, reordered or renamed is refused", async () => {
  await place.replace("a", Buffer.alloc(2 * CHUNK + 5));
  const stored = readFileSync(join(folder, "a"));
  const [first, second] = [HEAD + STORED_CHUNK, HEAD + 2 * STORED_CHUNK];
  const swapped = [
    stored.subarray(0, HEAD),
    stored.subarray(first, second),
    stored.subarray(HEAD, first),
    stored.subarray(second),
  ];
  const wrong = [HEAD - 1, HEAD, first, second, stored.length - 1].map((end) => stored.subarray(0, end));
  for (const bytes of [...wrong, Buffer.concat([stored, Buffer.of(0)]), Buffer.concat(swapped)]) {
    writeFileSync(join(folder, "a"), bytes);
    assert.match(
      await read("a").then(
        () => "read",
        (error: Error) => error.message,
      ),
      /a is damaged/,
    );
  }
  writeFileSync(join(folder, "b"), stored);
  assert.match(
    await read("b").then(
      () => "read",
      (error: Error) => error.message,
    ),
    /b is damaged/,
  );
});

test("damage at the start of a file is not blamed on the key, and a wrong key is", async () => {
  const verdictOn = async (stored: Uint8Array | string): Promise<string> => {
    writeFileSync(join(folder, "a"), stored);
    const error = await read("a").catch((thrown: Error) => thrown);
    assert.ok(error instanceof ToolError);
    return `${error instanceof BackupKeyError ? "key" : "file"}:${error.message.split("/a")[1]}`;
  };
  for (const length of [0, 1000, CHUNK + 1]) {
    await place.replace("a", randomBytes(length));
    const stored = readFileSync(join(folder, "a"));
    const flipped = (from: number, to: number): Uint8Array =>
      stored.map((byte, at) => (at >= from && at < to ? ~byte : byte));
    const damaged = [flipped(0, 512), flipped(15, 23), flipped(19, 512)];
    for (let at = 0; at < HEAD && length <= 1000; at++) {
      const fills = [0, 0xff, "x"].map((fill) => Buffer.from(stored).fill(fill, at, HEAD + 5));
      damaged.push(flipped(at, at + 1), stored.subarray(0, at), ...fills);
    }
    for (const bytes of damaged) assert.is(await verdictOn(bytes), "file: is damaged");
    await backupLocation(folder, { key: randomBytes(32) }).replace("a", randomBytes(length));
    const foreign = readFileSync(join(folder, "a"));
    assert.is(await verdictOn(foreign), "key: was encrypted with another key");
  }
  for (const plain of ["RUTILE\n", "RUTILE-LOG\n\x01", '{"name":1}', '{\n  "format": 1}'])
    assert.match(await verdictOn(plain.padEnd(100, "x")), "key: is not encrypted");
});

test("a key file reads the same as people save it; a password is no key", () => {
  const hex = key.toString("hex");
  const keyIn = (content: string | Buffer): string => {
    writeFileSync(join(folder, "key"), content);
    return Buffer.from(readBackupKey(join(folder, "key"), "--key-file")).toString("hex");
  };
  const utf16 = Buffer.from(`\ufeff${hex}\r\n`, "utf16le");
  const forms = [
    hex,
    ` ${hex.toUpperCase()}\r\n`,
    `\ufeff${hex}\n`,
    utf16,
    Buffer.from(utf16).swap16(),
    `${key.toString("base64")}\n`,
    key,
  ];
  for (const form of forms) assert.is(keyIn(form), hex);
  for (const wrong of ["", "hunter2", hex.slice(32), `${hex}00`])
    assert.throws(() => keyIn(wrong), /--key-file: .* does not contain a key of 32 bytes/);
});

test.run();
