/**
 * The life of a directory: opened again and again, copied, removed, moved and replaced while it is open.
 *
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOUR_MS } from "../../../src/base/index.js";
import { runningTimers } from "../../../src/base/timers/index.js";
import { type Client, open } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { readImage } from "../../support/engine/power/disk.js";
import { eventually } from "../../support/eventually.js";
import { runInline } from "../../support/open/inline.js";
import { UserProgram } from "../../support/open/program.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;
/** With these times, neither a skipped window nor a stop that hangs can pass for a slow machine. */
const config = {
  "engine.binding": binding,
  "tso-save-interval": "1h",
  "server.graceful-shutdown-timeout": "10m",
};
const options = { config, ...PATIENT };
const env = { RUTILE_ENGINE_BINDING: binding };
const DISPLACED = "was removed, moved or replaced while it was open";

const newDir = (): string => join(tmpDir("life"), "data");
const aheadMs = (timestamp: bigint): number => Number(timestamp >> 18n) - Date.now();

async function using<T>(dir: string, work: (db: Client) => Promise<T>): Promise<T> {
  const db = await open(dir, options);
  return work(db).finally(() => db.close());
}

const valueIn = (dir: string): Promise<string | undefined> => using(dir, (db) => db.text.get("k"));

each("close() gives the window of timestamps back", async () => {
  const dir = newDir();
  await using(dir, (db) => db.put("k", "v", { ttlSeconds: 1800 }));
  assert.is(await valueIn(dir), "v");
  assert.ok(aheadMs(await using(dir, (db) => db.timestamp())) < 1000);
});

each("kills and exits skip one window in all, and timestamps never go back", async () => {
  const dir = newDir();
  const [exit, kill] = ["process.exit()", "process.kill(process.pid, 'SIGKILL')"];
  let last = 0n;
  for (const end of [exit, kill, "await db.close()", kill, exit]) {
    const opens = `const db = await open(args[0], ${JSON.stringify(options)});`;
    const program = new UserProgram(`${opens} console.log(String(await db.timestamp())); ${end};`, dir);
    await program.ended;
    assert.ok(BigInt(program.stdout) > last, program.stderr);
    last = BigInt(program.stdout);
    assert.ok(aheadMs(last) <= HOUR_MS, `${aheadMs(last)} ms ahead`);
  }
});

each("after an end without close(), timestamps follow the clock, and a date names the newest write", async () => {
  const dir = newDir();
  const usual = { config: { "engine.binding": binding }, ...PATIENT };
  for (const [end, readOnly] of [
    ["process.exit()", false],
    ["process.kill(process.pid, 'SIGINT')", true],
  ] as const) {
    const opens = `const db = await open(args[0], ${JSON.stringify(usual)}); await db.put("k", "old");`;
    const program = new UserProgram(`${opens} console.log(String(await db.timestamp())); ${end};`, dir);
    await program.ended;
    const db = await open(dir, { ...usual, readOnly });
    try {
      const first = await db.timestamp();
      assert.ok(aheadMs(first) <= 0, `${aheadMs(first)} ms ahead`);
      assert.ok(program.stdout !== "" && first > BigInt(program.stdout), program.stderr);
      if (readOnly) continue;
      await db.put("k", "new");
      const writtenMs = Date.now();
      await eventually("the next millisecond", () => Date.now() > writtenMs);
      assert.is(await (await db.text.snapshot(new Date())).get("k"), "new");
    } finally {
      await db.close();
    }
  }
});

each("after a kill, a server's timestamps follow the clock too", async () => {
  const dir = newDir();
  const args = ["start", ...ANY_PORTS, "--data-dir", dir];
  for (let starts = 0, last = 0n; starts < 2; starts++) {
    const server = new Rutile(args, { env });
    try {
      const db = await open(`rutile://${(await server.ready()).pd}`, PATIENT);
      const timestamp = await db.timestamp().finally(() => db.close());
      assert.ok(timestamp > last && aheadMs(timestamp) <= 0, `${aheadMs(timestamp)} ms ahead`);
      last = timestamp;
    } finally {
      await server.kill();
    }
  }
});

each("timestamps do not repeat if the clock is set back after an exit, by little or by much", async () => {
  const usual = { config: { "engine.binding": binding }, ...PATIENT };
  for (const backMs of [3000, HOUR_MS]) {
    const [dir, preload] = [newDir(), join(tmpDir("clock"), "ahead.cjs")];
    writeFileSync(preload, `const { now } = Date; Date.now = () => now() + ${backMs};`);
    const program = `const db = await open(dir, usual);
      fs.writeFileSync(dir + ".last", String(await db.timestamp()));
      process.exit();`;
    const beganMs = Date.now();
    await runInline(program, { dir, usual }, { env: { RUTILE_NODE_OPTIONS: `--require "${preload}"` } });
    const last = BigInt(readFileSync(`${dir}.last`, "utf8"));
    assert.ok(Number(last >> 18n) >= beganMs + backMs, "the program's clock was ahead");
    const db = await open(dir, usual);
    assert.ok((await db.timestamp().finally(() => db.close())) > last);
  }
});

each("after a copy, servers and tools are still refused, and the copy opens", async () => {
  const [dir, copy] = [newDir(), newDir()];
  await using(dir, async (db) => {
    await db.put("k", "before");
    cpSync(dir, copy, { recursive: true });
    for (const args of [
      ["start", ...ANY_PORTS, "--data-dir", dir],
      ["ctl", "pd", "recover", "--data-dir", newDir(), join(dir, "store")],
    ]) {
      const second = new Rutile(args, { env, isServer: args[0] === "start" });
      assert.is.not((await second.exited).code, 0);
      assert.match(second.stderr, `is open in process ${process.pid}`, second.stderr);
    }
    await db.put("k", "after");
    assert.is(await valueIn(copy), "before");
  });
  assert.is(await valueIn(dir), "after");
});

const REMOVALS = {
  removed: (dir: string) => rmSync(dir, { recursive: true }),
  emptied: (dir: string) => {
    for (const name of readdirSync(dir)) rmSync(join(dir, name), { recursive: true });
  },
};

for (const [how, remove] of Object.entries(REMOVALS)) {
  each(`${how} while open: the path opens as a new store, and the old client throws`, async () => {
    const dir = newDir();
    await using(dir, async (old) => {
      await old.put("k", "old");
      remove(dir);
      await using(dir, async (db) => {
        assert.is(await db.get("k"), undefined);
        assert.match(await rejection(old.put("k", "lost")), DISPLACED);
        await old.close();
        await db.put("k", "new");
      });
    });
    assert.is(await valueIn(dir), "new");
  });
}

each("moved while open: it opens at its new path", async () => {
  const [dir, moved] = [newDir(), newDir()];
  await using(dir, async (old) => {
    await old.put("k", "v");
    renameSync(dir, moved);
    assert.is(await valueIn(moved), "v");
    assert.match(await rejection(old.get("k")), DISPLACED);
  });
});

each("replaced while open: no write is acknowledged, and both directories stay whole", async () => {
  const [dir, other, aside] = [newDir(), newDir(), newDir()];
  await using(other, (db) => db.put("k", "other"));
  const image = readImage(other);
  await valueIn(dir);
  await using(dir, async (old) => {
    await old.put("k", "old");
    renameSync(dir, aside);
    renameSync(other, dir);
    const writes = Array.from({ length: 20 }, (_, i) => rejection(old.put(`k${i || ""}`, "lost")));
    for (const refusal of await Promise.all(writes)) assert.match(refusal, DISPLACED);
  });
  assert.ok(isDeepStrictEqual(readImage(dir), image), "the old store has changed the other's files");
  assert.equal([await valueIn(dir), await valueIn(aside)], ["other", "old"]);
  await eventually("no timer of the failed store is left", () => runningTimers() === 0);
});

each("a server whose directory is removed ends, and says why", async () => {
  const dir = newDir();
  const server = new Rutile(["start", ...ANY_PORTS, "--data-dir", dir], {
    env: { ...env, RUTILE_TSO_SAVE_INTERVAL: "100ms" },
  });
  await server.ready();
  rmSync(dir, { recursive: true });
  assert.is((await server.exited).code, 1);
  assert.match(server.stderr, DISPLACED);
});

test.run();
