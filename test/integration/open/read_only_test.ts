/**
 * open() with readOnly or createIfMissing, and the reading commands of ctl: looking changes nothing.
 *
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { spawnSync } from "node:child_process";
import { appendFileSync, existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, hashBytes } from "../../../src/base/index.js";
import { registerCtl } from "../../../src/cli/ctl/command.js";
import { READING } from "../../../src/cli/directory/reading.js";
import { type Client, type OpenOptions, open } from "../../../src/open/index.js";
import { putGap } from "../../../src/store/mvcc/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { bindingOfEnvironment, bindingPresent, openDiskEngine } from "../../support/engine/harness.js";
import { eventually } from "../../support/eventually.js";
import { UserProgram } from "../../support/open/program.js";
import { MAIN, Rutile } from "../../support/process/rutile.js";
import { requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";
import { failure } from "../../support/txn/cluster.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;
const options = { config: { "engine.binding": binding }, ...PATIENT };
const READER = { readOnly: true };
process.env.RUTILE_ENGINE_BINDING = binding;

const newDir = (): string => join(tmpDir("read-only"), "data");

async function using<T>(dir: string, how: OpenOptions, work: (db: Client) => Promise<T>): Promise<T> {
  const db = await open(dir, { ...options, ...how });
  return work(db).finally(() => db.close());
}

/** The time of a folder also shows a file that has come and gone. */
function imageOf(dir: string): string[] {
  const names = ["", ...readdirSync(dir, { recursive: true, encoding: "utf8" }).sort()];
  return names.map((name) => {
    const stat = statSync(join(dir, name));
    return `${name} ${stat.ctimeMs} ${stat.isFile() && hashBytes(readFileSync(join(dir, name)))}`;
  });
}

async function filled(how: OpenOptions = {}): Promise<string> {
  const dir = newDir();
  await using(dir, how, async (db) => {
    await db.batch().put("a", "1").put("b", "2").write();
    await db.queue("jobs").add("job");
  });
  return dir;
}

/** Returns a directory whose program was killed with a lock on "a", and with all its data in the logs. */
async function crashed(writer: string): Promise<string> {
  const dir = newDir();
  const config = {
    "engine.binding": writer,
    "pessimistic-txn.in-memory": false,
    "pessimistic-txn.pipelined": false,
  };
  const program = new UserProgram(
    `const db = await open(args[0], ${JSON.stringify({ config })});
    await db.batch().put("a", "1").put("b", "2").write();
    await (await db.begin({ pessimistic: true })).put("a", "never");
    process.kill(process.pid, "SIGKILL");`,
    dir,
  );
  assert.is(await program.ended, "SIGKILL", program.stderr);
  return dir;
}

async function readsBoth(db: Client): Promise<void> {
  const range = { start: "a", end: "z" };
  assert.equal(await db.text.batchGet(["a", "b", "c"]), ["1", "2", undefined]);
  assert.equal(
    (await db.text.reverseScan(range).toArray()).map(({ key }) => key),
    ["b", "a"],
  );
  assert.is(await db.transaction((txn) => txn.text.get("a")), "1");
  assert.is(await db.count(range), 2);
}

for (const apiVersion of ["V1", "V2"] as const) {
  each(`${apiVersion}: two readers read, watch and back up, and no write gets through`, async () => {
    const dir = await filled({ apiVersion });
    const before = imageOf(dir);
    await using(dir, READER, async (db) => {
      await using(dir, READER, readsBoth);
      const jobs = db.queue("jobs");
      const writes = [
        () => db.put("a", "x"),
        () => db.delete("missing"),
        () => db.batch().put("a", "x").write(),
        () => db.increment("n"),
        () => db.compareAndSwap("a", "other", "x"),
        () => db.expire("a", 1),
        () => db.deleteRange({ prefix: "a" }),
        () => db.transaction((txn) => txn.put("a", "x")),
        () => db.transaction((txn) => txn.getForUpdate("a"), { pessimistic: true }),
        () => db.lock("name"),
        () => jobs.add("more"),
        () => jobs.schedule("often", { cron: "* * * * *" }, "job"),
        async () => jobs.work(() => {}),
      ];
      for (const write of writes) assert.is((await failure(write())).code, "RUTILE:Client:ReadOnly", `${write}`);
      await readsBoth(db);
      assert.is((await jobs.counts()).waiting, 1);
      for await (const { key } of db.text.watch("a", { initial: true })) {
        assert.is(key, "a");
        break;
      }
      await db.backup(join(tmpDir("backup"), "b"));
    });
    assert.equal(imageOf(dir), before);
  });
}

for (const writer of ["rocksdb", "librocksdb"] as const) {
  if (!bindingPresent(writer)) continue;
  each(`a directory that ${writer} has left in a crash, and then with a torn log`, async () => {
    const dir = await crashed(writer);
    const look = async (): Promise<bigint> => {
      const before = imageOf(dir);
      const ts = await using(dir, READER, (db) => readsBoth(db).then(() => db.timestamp()));
      assert.equal(imageOf(dir), before);
      return ts;
    };
    await look();
    const engine = join(dir, "store", "db");
    const log = readdirSync(engine).findLast((name) => name.endsWith(".log"));
    appendFileSync(join(engine, `${log}`), Buffer.concat([Buffer.alloc(1024), Buffer.alloc(9, 7)]));
    const readTs = await look();
    await using(dir, {}, async (db) => {
      await db.put("b", "later");
      assert.is(await (await db.snapshot(readTs)).text.get("b"), "2");
    });
  });
}

each("a range deletion that a crash has interrupted ends only the first watch of a reader", async () => {
  const dir = await filled();
  const engine = await openDiskEngine(binding, join(dir, "store", "db"));
  const batch = engine.newWriteBatch();
  putGap(batch, { isOpen: true, ts: 1n, keys: { start: EMPTY_BYTES, end: EMPTY_BYTES } });
  await engine.write(batch, { sync: true });
  await engine.close();
  const before = imageOf(dir);
  await using(dir, READER, async (db) => {
    assert.is((await failure(db.watch("a").next())).code, "RUTILE:Client:WatchTooOld");
    const watch = db.text.watch("a", { initial: true });
    assert.is((await watch.next()).value?.value, "1");
    const nowTs = await db.timestamp();
    await eventually("the watch advances", () => (watch.checkpoint ?? 0n) >= nowTs);
    await watch.return();
  });
  assert.equal(imageOf(dir), before);
});

each("neither option creates a store", async () => {
  const [missing, empty] = [newDir(), tmpDir("empty")];
  for (const how of [READER, { createIfMissing: false }, { ...READER, shared: true }]) {
    for (const dir of [missing, empty]) {
      const error = await failure(open(dir, { ...options, ...how }));
      assert.is(error.code, "RUTILE:Client:NoStore");
      assert.match(error.message, `${dir} holds no store`);
    }
  }
  assert.equal([existsSync(missing), readdirSync(empty)], [false, []]);
  await using(await filled(), { createIfMissing: false }, (db) => db.put("c", "3"));
  await using(":memory:", { createIfMissing: false }, (db) => db.put("c", "3"));
});

each("a reader keeps a writer out, unless it is shared: then it follows the writer", async () => {
  const dir = await filled();
  await using(dir, READER, async () => {
    const { code, message } = await failure(open(dir, options));
    assert.is(code, "RUTILE:Engine:Locked");
    assert.match(message, `${dir} is open in this process for reading only. Close that client`);
    const sharing = await failure(open(dir, { ...options, shared: true, connectTimeoutMs: 1 }));
    assert.is(sharing.message, message);
  });
  await using(dir, { ...READER, shared: true }, async (db) => {
    await readsBoth(db);
    const writer = new UserProgram(
      `const db = await open(args[0], ${JSON.stringify(options)});
      await db.put("c", "3");
      console.log("written");
      process.stdin.on("end", () => db.close()).resume();`,
      dir,
    );
    await writer.printed("written");
    assert.is(await db.text.get("c"), "3");
    assert.is((await failure(db.put("c", "4"))).code, "RUTILE:Client:ReadOnly");
    assert.match((await failure(open(dir, { ...options, ...READER }))).message, "shared: true");
    writer.child.stdin?.end();
    await writer.output();
    const before = imageOf(dir);
    assert.is(await db.text.get("c"), "3");
    assert.equal(imageOf(dir), before);
  });
});

each("a copy without its empty files is read while other directories open, and a writer may come", async () => {
  const dir = await filled();
  for (const name of readdirSync(dir, { recursive: true, encoding: "utf8" }))
    if (/(LOCK|\.log)$/.test(name)) rmSync(join(dir, name));
  await using(dir, READER, async (db) => {
    await filled();
    await readsBoth(db);
    renameSync(dir, `${dir}.moved`);
    await filled();
    await eventually("the reader has stopped", () => db.get("a").then(() => false, Boolean));
    assert.match((await failure(db.get("a"))).message, "was removed, moved or replaced");
  });
  renameSync(`${dir}.moved`, dir);
  await using(dir, { ...READER, shared: true }, async (db) => {
    await using(dir, {}, (writer) => writer.put("c", "3"));
    assert.is(await db.text.get("c"), "3");
  });
});

each("the reading commands of ctl change nothing, and the others still write", async () => {
  const dir = await filled();
  const ctl = async (line: string): Promise<string> => {
    const { code, error, out } = await runCtl("--data-dir", dir, "--timeout", "60", ...line.split(" "));
    assert.is(code, 0, `${line}: ${error}${out}`);
    return out;
  };
  const [before, out] = [imageOf(dir), tmpDir("out")];
  assert.is(await ctl("get a"), "1");
  const lines = ["scan", "queue", "lock", "usage", "regions", "mvcc a", "locks", "gc", "gc leader", "config show"];
  const files = [`export ${out}/a.jsonl`, `import --dry-run ${out}/a.jsonl`, `backup ${out}/b`];
  for (const line of [...lines, ...files, `undo --from ${out}/b --prefix a`]) {
    await ctl(line);
    assert.equal(imageOf(dir), before, line);
  }
  await ctl("put --txn c 3");
  assert.is(await ctl("get c"), "3");
});

each("ctl watch makes way for a program, and reports its writes", async () => {
  const dir = await filled();
  const watch = new Rutile(
    ["ctl", "--data-dir", dir, "--timeout", "60", "watch", "--txn", "a", "--initial", "--limit", "2"],
    { isServer: false },
  );
  await eventually("the first line of the watch", () => watch.stdout !== "");
  await using(dir, {}, async (db) => {
    await db.put("a", "news");
    await eventually("the change", () => watch.stdout.includes("news"));
  });
  assert.is((await watch.exited).code, 0);
});

const mounts = requires("unshare", () => spawnSync("unshare", ["-Urm", "true"]).status === 0);
(mounts ? each : test.skip)("ctl reads a crashed directory on a read-only file system", async () => {
  const dir = await crashed(binding);
  const script = 'mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && ! touch "$0/x" && exec "$@"';
  const get = [process.execPath, MAIN, "ctl", "--data-dir", dir, "--timeout", "60", "get", "a"];
  const { stderr, stdout } = spawnSync("unshare", ["-Urm", "sh", "-c", script, dir, ...get]);
  assert.is(`${stdout}`, "1\n", `${stderr}`);
});

(mounts ? each : test.skip)("a copy with the inode numbers of a running original is read", async () => {
  // Each tmpfs counts its inodes from 1, as a snapshot of a volume repeats those of the original.
  const [source, original, copy] = [await filled(), tmpDir("original"), tmpDir("copy")];
  const script = `for dir in "$1" "$2"; do mount -t tmpfs none "$dir" && cp -r "$0/." "$dir"; done
    test $(stat -c %i "$1/pd/LOCK") = $(stat -c %i "$2/pd/LOCK") && shift 2 && exec "$@"`;
  const program = `import { open } from ${JSON.stringify(new URL("../../../src/open/index.js", import.meta.url))};
    const options = ${JSON.stringify(options)};
    const writer = await open(${JSON.stringify(original)}, options);
    const reader = await open(${JSON.stringify(copy)}, { ...options, readOnly: true });
    console.log(await reader.text.get("a"));
    await Promise.all([writer.close(), reader.close()]);`;
  const node = [process.execPath, "--input-type=module", "-e", program];
  const { stderr, stdout } = spawnSync("unshare", ["-Urm", "sh", "-c", script, source, original, copy, ...node]);
  assert.is(`${stdout}`, "1\n", `${stderr}`);
});

test("each command that counts as reading exists", () => {
  const program = new Command();
  registerCtl(program);
  const below = (parent: Command | undefined, word: string): Command | undefined =>
    parent?.commands.find((command) => command.name() === word);
  for (const name of READING.keys()) assert.ok(["ctl", ...name.split(" ")].reduce(below, program), name);
});

test.run();
