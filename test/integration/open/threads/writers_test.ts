/** The threads of librocksdb in a program that runs for long: what they leave behind, and a disk that hangs. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { librocksdbPresent } from "../../../../src/engine/librocksdb/api.js";
import { canShimSyncs, SyncShim } from "../../../support/engine/sync_shim.js";
import { runInline } from "../../../support/open/inline.js";
import { requires } from "../../../support/requires.js";
import { tmpDir } from "../../../support/tmp.js";

const withLibrary = requires("Linux, cc and librocksdb", () => canShimSyncs() && librocksdbPresent())
  ? test
  : test.skip;
const config = { "engine.binding": "librocksdb" };

/** In our threads, the 30 s after which an idle thread ends take 20 ms. Each new writer adds a byte to `starts`. */
function hurriedThreads(): { env: Record<string, string>; starts: string } {
  const folder = tmpDir("hurried");
  const [preload, starts] = [join(folder, "hurry.cjs"), join(folder, "starts")];
  writeFileSync(
    preload,
    `const later = setTimeout;
    globalThis.setTimeout = (call, ms, ...rest) => later(call, ms === 30_000 && call.name === "end" ? 20 : ms, ...rest);
    const note = () => require("node:fs").appendFileSync(__dirname + "/starts", "+");
    setImmediate(() => /writer_thread/.test(process.argv[1]) && note());`,
  );
  return { env: { RUTILE_NODE_OPTIONS: `--require "${preload}"` }, starts };
}

withLibrary("calls after pauses start no thread", async () => {
  const { env, starts } = hurriedThreads();
  const program = `
    const db = await open(dir, { config });
    for (let i = 0; i < 20; i++) await db.put("k", "v");
    const before = fs.statSync(starts).size;
    for (let i = 0; i < 20; i++) await sleep(150).then(() => db.put("k", "v"));
    console.log(fs.statSync(starts).size - before);
    await db.close();`;
  // A machine that stalls can make a write wait behind another for long enough to start a second thread.
  const started = Number(await runInline(program, { config, dir: tmpDir("rare"), starts }, { env }));
  assert.ok(started < 5, `${started} threads for 20 calls`);
});

for (const [when, puts] of Object.entries({ "at its first write": 0, "after a pause": 40 })) {
  withLibrary(`a disk that hangs ${when} stops only its own database, which says so`, async () => {
    const sickDir = tmpDir("sick");
    const disk = new SyncShim(sickDir);
    const program = `
      const sick = await open(sickDir, { config: { ...config, "raftstore.disk-stall-timeout": "1s" } });
      const well = await open(wellDir, { config });
      for (let i = 0; i < puts; i++) await sick.put("k", "v");
      await sleep(300);
      const tells = ({ message }) => message.includes("stalled") && message.includes(sickDir);
      const warned = new Promise((resolve) => process.on("warning", (warning) => tells(warning) && resolve()));
      fs.writeFileSync(process.env.SYNC_SHIM_SWITCH, "");
      let isWritten = false;
      const hanging = sick.put("k", "new").then(() => (isWritten = true));
      try {
        for (let i = 0; i < 20; i++) await well.put("k", "v");
        await warned;
        await well.put("k", "v");
        assert.equal(isWritten, false);
      } finally {
        fs.rmSync(process.env.SYNC_SHIM_SWITCH);
      }
      await hanging;
      await Promise.all([sick.close(), well.close()]);`;
    const env = { ...disk.env, ...hurriedThreads().env };
    await runInline(program, { config, puts, sickDir, wellDir: tmpDir("well") }, { env });
  });
}

withLibrary("a disk that hangs while a database is created stops no other database", async () => {
  const sickDir = tmpDir("sick");
  const program = `
    const well = await open(wellDir, { config });
    fs.writeFileSync(process.env.SYNC_SHIM_SWITCH, "");
    const opening = open(sickDir, { config });
    try {
      while (!fs.existsSync(sickDir + "/pd")) await sleep(10);
      for (let i = 0; i < 20; i++) await well.put("k", "v");
    } finally {
      fs.rmSync(process.env.SYNC_SHIM_SWITCH);
    }
    await Promise.all([(await opening).close(), well.close()]);`;
  await runInline(program, { config, sickDir, wellDir: tmpDir("well") }, { env: new SyncShim(sickDir).env });
});

withLibrary("threads that have ended leave no memory mappings, descriptors or threads behind", async () => {
  const THREADS = 20;
  const program = `
    const { ThreadPool } = await import(src + "engine/thread_pool.js");
    const { startWorker } = await import(src + "base/os/index.js");
    const { file } = (await import(src + "engine/librocksdb/api.js")).loadLibrocksdb();
    const large = ([, from, to]) => ("0x" + to) - ("0x" + from) >= 2 ** 20;
    const look = () => [
      [...fs.readFileSync("/proc/self/maps", "latin1").matchAll(/^(\\w+)-(\\w+) rw/gm)].filter(large).length,
      fs.readdirSync("/proc/self/fd").length,
      fs.readdirSync("/proc/self/task").length,
    ];
    let before;
    for (let i = -4; i < THREADS; i++) {
      if (i === 0) before = look();
      const program = new URL(i % 2 ? "reader_thread.js" : "writer_thread.js", bundled);
      const pool = new ThreadPool(() => startWorker(program, { data: file }));
      pool.prepare();
      await pool.settle();
      assert.equal(pool.loaded, 1);
      await pool.close();
    }
    console.log(JSON.stringify(look().map((count, at) => count - before[at])));`;
  const src = new URL("../../../../src/", import.meta.url);
  const bundled = new URL("../../app/src/engine/librocksdb/", src);
  const grown: number[] = JSON.parse(await runInline(program, { bundled, src, THREADS }));
  assert.ok(Math.max(...grown) < THREADS / 2, `${THREADS} threads have left ${grown}`);
});

test.run();
