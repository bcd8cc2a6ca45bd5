/**
 * A directory that has lost a file or a folder shows all its data, or is refused with the name of what it lacks.
 *
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 * @timeout 900
 */
import { cpSync, mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../src/base/index.js";
import { open } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { readImage } from "../../support/engine/power/disk.js";
import { canShimSyncs, compileShim } from "../../support/engine/sync_shim.js";
import { UserProgram } from "../../support/open/program.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { requires } from "../../support/requires.js";
import { tmpDirInMemory } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;
const options = { config: { "engine.binding": binding, "storage.reserve-space": "0KiB" }, ...PATIENT };

const env = { RUTILE_ENGINE_BINDING: binding, RUTILE_STORAGE_RESERVE_SPACE: "0KiB" };

/** While the variable is set, no flush ends: the sync of a table file hangs. */
const HOLD_FLUSHES = `#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) {
  char link[32], path[4096] = "";
  sprintf(link, "/proc/self/fd/%d", fd);
  if (getenv("HOLD_FLUSHES") && readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".sst")) for (;;) pause();
  return syscall(SYS_fdatasync, fd);
}`;
const KILL = 'process.kill(process.pid, "SIGKILL");';
const PUT = 'await db.put("a", "new");';
const FILL_MEMTABLE = `process.env.HOLD_FLUSHES = "1";
  const logs = () => readdirSync(args[0] + "/store/db").filter((name) => name.endsWith(".log"));
  for (const first = logs().length; logs().length === first; ) await db.put("filler", "x".repeat(50_000));`;

/** The first value lies in a table file; after a kill, only a log has the second. */
async function written(ending: string): Promise<string> {
  const dir = tmpDirInMemory("lost");
  const small = { ...options, config: { ...options.config, "rocksdb.defaultcf.write-buffer-size": "1MiB" } };
  const code = `import { readdirSync } from "node:fs";
    const first = await open(args[0], ${JSON.stringify(options)});
    await first.batch().put("a", "old").put("b", "kept").write();
    await first.close();
    const db = await open(args[0], ${JSON.stringify(small)});
    ${ending}`;
  if (ending.includes("HOLD_FLUSHES")) process.env.LD_PRELOAD = compileShim(HOLD_FLUSHES);
  const program = new UserProgram(code, dir);
  delete process.env.LD_PRELOAD;
  await program.ended;
  assert.is(program.stderr, "");
  return dir;
}

async function mustHaveAll(db: Awaited<ReturnType<typeof open>>, name: string): Promise<void> {
  assert.equal(await db.text.batchGet(["a", "b"]).finally(() => db.close()), ["new", "kept"], name);
}

const WAYS = ["readOnly", "open", "start"] as const;

/** Returns the refusal of `dir`, or checks that it has all the data. */
async function refusalOf(dir: string, way: (typeof WAYS)[number], name: string): Promise<string | undefined> {
  if (way === "start") {
    const server = new Rutile(["start", "--data-dir", dir, ...ANY_PORTS], { env });
    const ready = await server.ready().catch(() => undefined);
    if (ready === undefined) {
      assert.is((await server.exited).code, 1, name);
      return server.stderr;
    }
    await mustHaveAll(await open(`rutile://${ready.pd}`, PATIENT), name).finally(() => server.kill());
    return undefined;
  }
  const before = readImage(dir);
  const db = await open(dir, { ...options, readOnly: way === "readOnly" }).catch((error: TikvError) => error);
  if (db instanceof TikvError) assert.match(db.code, /^RUTILE:Engine:(Corruption|Format)$/, `${name}: ${db.message}`);
  else await mustHaveAll(db, name);
  if (way === "readOnly") assert.equal(readImage(dir), before, name);
  return db instanceof TikvError ? db.message : undefined;
}

/** Returns whether a copy of `source` without `name` opens. */
async function opensWithout(source: string, name: string, way: (typeof WAYS)[number]): Promise<boolean> {
  const dir = `${source}.copy`;
  cpSync(source, dir, { recursive: true });
  try {
    rmSync(join(dir, name), { recursive: true });
    const refusal = await refusalOf(dir, way, `${way} without ${name}`);
    if (refusal === undefined) return true;
    const named = [name, name.replace(/\d+\.log$/, "*.log")];
    if (name.endsWith("RUTILE_FORMAT")) named.push(`${dirname(name)} holds`);
    assert.ok(
      named.some((text) => refusal.includes(`.copy/${text}`)),
      `${way} without ${name}: ${refusal}`,
    );
    return false;
  } finally {
    rmSync(dir, { recursive: true });
  }
}

for (const [how, ending, storeLogs] of [
  ["a clean stop", `${PUT} await db.close();`, 0],
  ["a kill", PUT + KILL, 1],
  ["a kill during a flush", FILL_MEMTABLE + PUT + KILL, 2],
] as const) {
  each(`each file and folder in turn, after ${how}`, async () => {
    if (storeLogs > 1 && !requires("a C compiler on Linux", canShimSyncs)) return;
    const source = await written(ending);
    const names = readdirSync(source, { recursive: true, encoding: "utf8" });
    const filled = names.filter((name) => name.endsWith(".log") && statSync(join(source, name)).size > 0);
    assert.is(filled.filter((name) => name.startsWith("store")).length, storeLogs);
    for (const name of names) {
      const opens = await opensWithout(source, name, "readOnly");
      assert.is(await opensWithout(source, name, "open"), opens, name);
      // A server opens its engines as a program does, but has its own checks of folders.
      if (name.endsWith(".log") || statSync(join(source, name)).isDirectory())
        assert.is(await opensWithout(source, name, "start"), opens, name);
      if (name.endsWith(".log")) assert.is(opens, !filled.includes(name), name);
    }
  });
}

each("no empty cluster arises beside what is left of one that up has made", async () => {
  const source = await written(`${PUT} await db.close();`);
  for (const [left, text] of [
    ["store-2", "holds the stores of rutile up, but not their PD"],
    ["store-2 pd", "holds the stores of rutile up, but not their PD"],
    ["store-3 pd-2", "holds a cluster of several PDs; serve it with rutile up --data-dir DIR --stores 3"],
  ] as const) {
    const dir = tmpDirInMemory("left");
    const [store = "", empty] = left.split(" ");
    cpSync(join(source, "store"), join(dir, store), { recursive: true });
    if (empty !== undefined) mkdirSync(join(dir, empty));
    const [before, message] = [readImage(dir), text.replace("DIR", dir)];
    for (const more of [{}, { readOnly: true }, { createIfMissing: false }])
      assert.match(await rejection(open(dir, { ...options, ...more })), message, left);
    assert.match(`${await refusalOf(dir, "start", left)}`, message, left);
    assert.equal(readImage(dir), before, left);
  }
});

test.run();
