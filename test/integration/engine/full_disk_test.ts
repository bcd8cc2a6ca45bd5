/**
 * A disk that is full, or fills up, while a directory opens: the error says so and names the path, the
 * process goes on, and everything acknowledged is there once there is room. A small database takes little of a disk.
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, TikvError, utf8 } from "../../../src/base/index.js";
import { type Engine, openEngine } from "../../../src/engine/index.js";
import { bindingOfEnvironment, bindingPresent, openDiskEngine } from "../../support/engine/harness.js";
import { withSmallDisk } from "../../support/engine/small_disk.js";
import { tmpDir } from "../../support/tmp.js";

const PAGE = 4096;
const KEYS = 1000;
const VALUE = new Uint8Array(1000).fill(7);
/** Opening writes a table of what the log holds, a MANIFEST, a log: it fails at another one each time. */
const FREE_PAGES = [0, 1, 2, 3, 4, 8, 16, 24, 32, 48, 64, 512];

const binding = bindingOfEnvironment();
const key = (i: number): Uint8Array => utf8(`key${i}`);

async function put(engine: Engine, i: number, value: Uint8Array): Promise<void> {
  const batch = engine.newWriteBatch();
  batch.put("write", key(i), value);
  await engine.write(batch, { sync: true });
}

/** Returns a directory as a crash leaves it: the data are in the log alone. */
async function crashed(): Promise<string> {
  const [path, copy] = [join(tmpDir("full"), "live"), join(tmpDir("full"), "crashed")];
  const engine = await openDiskEngine(binding, path);
  const batch = engine.newWriteBatch();
  for (let i = 0; i < KEYS; i++) batch.put("write", key(i), VALUE);
  await engine.write(batch, { sync: true });
  cpSync(path, copy, { recursive: true });
  await engine.close();
  return copy;
}

/** Opens and closes `path`; returns the message of a refusal, undefined when all data are there. */
async function refusal(path: string): Promise<string | undefined> {
  try {
    const engine = await openDiskEngine(binding, path, () => {});
    const keys = Array.from({ length: KEYS }, (_, i) => key(i));
    const found = engine.multiGet("write", keys).filter((value) => value?.length === VALUE.length);
    await engine.close();
    assert.is(found.length, KEYS, "everything is there");
    return undefined;
  } catch (error) {
    if (!(error instanceof TikvError)) throw error;
    assert.is(error.code, "RUTILE:Engine:Io", error.message);
    return error.message;
  }
}

function fullDiskTests(): void {
  test("a disk without room refuses to open, and loses nothing", async () => {
    const image = await crashed();
    await withSmallDisk(16 * MIB, async (disk) => {
      const path = join(disk.dir, "db");
      cpSync(image, path, { recursive: true });
      let refused = 0;
      for (const pages of FREE_PAGES) {
        disk.fill(pages * PAGE);
        const message = await refusal(path);
        disk.makeRoom();
        if (message === undefined) break;
        assert.ok(message.startsWith(`no space left on the disk of ${path};`), message);
        refused++;
      }
      assert.ok(refused > 0, "a full disk was refused");
      assert.is(await refusal(path), undefined, "there is room again");
    });
  });

  test("an open database reserves little space, and its log still grows to the size of a memtable", () =>
    withSmallDisk(32 * MIB, async (disk) => {
      const [path, freeBytes] = [join(disk.dir, "db"), disk.freeBytes()];
      const engine = await openDiskEngine(binding, path);
      await put(engine, 0, VALUE);
      const takenBytes = freeBytes - disk.freeBytes();
      for (let i = 1; i <= 5; i++) await put(engine, i, new Uint8Array(MIB));
      const logs = readdirSync(path).filter((name) => /\.(log|sst)$/.test(name));
      await engine.close();
      assert.ok(takenBytes < 3 * MIB, `${takenBytes} bytes`);
      assert.match(logs.join(), /^\d+\.log$/);
    }));

  for (const lack of ["inodes", "blocks"]) {
    test(`a close ends and loses nothing on a disk with few or no free ${lack}`, async () => {
      for (const free of [0, 1, 2, 3]) {
        await withSmallDisk(16 * MIB, async (disk) => {
          const path = join(disk.dir, "db");
          const sizes = { blockCacheBytes: MIB, writeBufferBytes: 8 * MIB };
          const engine = await openEngine({ path, binding, flushAtClose: true, onFatal: () => {}, ...sizes });
          for (let i = 0; i < KEYS; i++) await put(engine, i, VALUE);
          if (lack === "inodes") disk.fillInodes(free);
          else disk.fill(free * PAGE);
          await engine.close();
          disk.makeRoom();
          assert.is(await refusal(path), undefined, `${free} free`);
        });
      }
    });
  }

  test("a close ends and loses nothing after writes have needed more inodes than were free", async () => {
    for (const free of [0, 1, 2]) {
      await withSmallDisk(16 * MIB, async (disk) => {
        const path = join(disk.dir, "db");
        const sizes = { blockCacheBytes: MIB, writeBufferBytes: 2 * MIB };
        const engine = await openEngine({ path, binding, flushAtClose: true, onFatal: () => {}, ...sizes });
        for (let i = 0; i < KEYS; i++) await put(engine, i, VALUE);
        disk.fillInodes(free);
        await put(engine, KEYS, new Uint8Array(2 * MIB));
        // This write needs the next log.
        const failure = await put(engine, KEYS, VALUE).catch(String);
        if (free === 0) assert.match(`${failure}`, /No space left/);
        await engine.close();
        disk.makeRoom();
        assert.is(await refusal(path), undefined, `${free} free`);
      });
    }
  });

  test("a compaction is refused while the disk is short of inodes, and writes continue", () =>
    withSmallDisk(16 * MIB, async (disk) => {
      const engine = await openDiskEngine(binding, join(disk.dir, "db"));
      await put(engine, 0, VALUE);
      disk.fillInodes(1);
      assert.match(`${await engine.tables?.flush().catch(String)}`, "too few free inodes for a compaction");
      await put(engine, 1, VALUE);
      disk.makeRoom();
      await engine.tables?.flush();
      assert.is(engine.tables?.list().length, 1);
      await engine.close();
    }));

  if (binding !== "librocksdb") return;
  test("small writes continue after another program has filled the disk", () =>
    withSmallDisk(16 * MIB, async (disk) => {
      const path = join(disk.dir, "db");
      const engine = await openDiskEngine(binding, path);
      await put(engine, 0, VALUE);
      disk.fill(0);
      for (let i = 1; i < KEYS; i++) await put(engine, i, VALUE);
      disk.makeRoom();
      await engine.close();
      assert.is(await refusal(path), undefined);
    }));
}

if (bindingPresent(binding)) fullDiskTests();
else test.skip("the library is missing", () => {});

test.run();
