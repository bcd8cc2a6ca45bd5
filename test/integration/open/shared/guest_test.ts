/**
 * open() with `shared: true` on a directory that another process has.
 *
 * @full
 */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, readlinkSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type OpenOptions, open } from "../../../../src/open/index.js";
import { KeyvRutile } from "../../../../src/open/keyv.js";
import { RutileLevel } from "../../../../src/open/level.js";
import { readOwnerFile } from "../../../../src/rpc/ipc/index.js";
import { PATIENT, rejection } from "../../../support/client/cluster.js";
import { eventually } from "../../../support/eventually.js";
import { closeOwner, killOwners, SMALL, startOwner } from "../../../support/open/owner.js";
import { UserProgram } from "../../../support/open/program.js";
import { tmpDir } from "../../../support/tmp.js";

const clients: Client[] = [];
test.after(killOwners);
test.after.each(async () => void (await Promise.all(clients.splice(0).map((db) => db.close()))));

async function share(dir: string, options: OpenOptions = {}): Promise<Client> {
  const db = await open(dir, { shared: true, ...PATIENT, ...options });
  clients.push(db);
  return db;
}

function tcpSocketsOf(pid: number | undefined): string[] {
  const tables = ["tcp", "tcp6"].map((name) => `/proc/${pid}/net/${name}`).filter(existsSync);
  const rows = tables.flatMap((table) => readFileSync(table, "utf8").split("\n"));
  const tcp = new Set(rows.map((row) => `socket:[${row.trim().split(/\s+/)[9]}]`));
  const links = readdirSync(`/proc/${pid}/fd`).map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`));
  return links.filter((link) => tcp.has(link));
}

/** Holds the program still, so that its files and descriptors do not change. */
async function whileStopped({ child }: UserProgram, work: () => Promise<void>): Promise<void> {
  child.kill("SIGSTOP");
  const state = (): string => execFileSync("ps", ["-o", "stat=", "-p", `${child.pid}`]).toString();
  await eventually("the stop", () => state().includes("T"));
  await work().finally(() => child.kill("SIGCONT"));
}

test("guests come by any name of a long path, and through the adapters", async () => {
  const base = tmpDir("shared");
  const dir = join(base, "ä b".repeat(50), "x".repeat(200));
  const owner = await startOwner(dir);
  const refusal = await rejection(open(dir));
  assert.match(refusal, `RUTILE:Engine:Locked: ${dir} is open in process ${owner.child.pid}`);
  assert.match(refusal, "{ shared: true }");
  symlinkSync(dir, join(base, "link"));
  const db = await share(join(base, "link"));
  const [level, keyv] = [new RutileLevel(dir, { shared: true }), new KeyvRutile(dir, { shared: true })];
  await Promise.all([level.put("l", "1"), keyv.set("k", "2")]);
  await Promise.all([level.close(), keyv.disconnect()]);
  assert.equal(
    (await db.text.scan().toArray()).map(({ value }) => value),
    ["2", "world", "1"],
  );

  const wrong = (options: object): Promise<string> => rejection(share(dir, options));
  assert.match(await wrong({ shared: "yes" }), /InvalidArgument: .*shared/);
  assert.match(await wrong({ config: { nonsense: 1 } }), /InvalidArgument: .*nonsense/);
  assert.match(await wrong({ config: { "engine.binding": "memory" } }), /InvalidArgument: shared/);
  assert.match(await wrong({ apiVersion: "V2" }), /InvalidArgument: .* API V1/);

  const idle = `const db = await open(args[0], { shared: true }); db.unref(); console.log(await db.text.get("hello"));`;
  assert.is(await new UserProgram(idle, dir).output(), "world");
  await db.close();
  await closeOwner(owner);
  assert.equal(readdirSync(dir).sort(), ["pd", "store"]);
});

for (const how of ["closes", "is killed"]) {
  test(`when the owner ${how}, calls, snapshots, transactions and watches go on`, async () => {
    const dir = tmpDir("shared");
    const owner = await startOwner(dir, { shared: true });
    const db = await share(dir, { config: SMALL });
    const other = await share(dir, { config: { ...SMALL, "gc.life-time": "1h" } });
    const watch = other.json.watch<number>("n");
    await watch.ready;
    await db.increment("n");
    const [snapshot, txn] = [await db.json.snapshot(), await db.begin()];
    await txn.put("begun", "before");
    if (how === "closes") owner.child.stdin?.end();
    else owner.child.kill("SIGKILL");
    let count = 1;
    while (readOwnerFile(dir)?.pid !== `${process.pid}`) assert.is(await db.increment("n"), ++count);
    assert.is(await other.increment("n"), ++count);
    await txn.commit();
    assert.equal([await snapshot.get("n"), await other.text.get("begun")], [1, "before"]);
    let seen = 0;
    for await (const { value } of watch) {
      assert.is(value, ++seen);
      if (seen === count) break;
    }
    assert.is(await owner.ended, how === "closes" ? 0 : "SIGKILL");
  });
}

test("the locks of a killed guest end with it, and those of a living one stay", async () => {
  const dir = tmpDir("shared");
  const db = await share(dir, { config: SMALL });
  const code = `const db = await open(args[0], { shared: true, managedTtlMs: 3_600_000 });
    const txn = await db.begin({ pessimistic: true });
    await txn.getForUpdate(args[1]);
    await txn.put(args[1], "10");
    process.stdin.resume().on("end", () => txn.commit().then(() => db.close()));
    console.log("locked");`;
  const [killed, living] = [new UserProgram(code, dir, "a"), new UserProgram(code, dir, "b")];
  await Promise.all([killed.printed("locked"), living.printed("locked")]);
  killed.child.kill("SIGKILL");
  try {
    assert.is(await db.increment("a"), 1);
    assert.match(await rejection(db.increment("b", 1, { timeoutMs: 200 })), /Timeout|Undetermined/);
  } finally {
    await closeOwner(living);
  }
  assert.is(await db.increment("b"), 11);
});

test("an open directory has no port and can be copied, and a copy is a store of its own", async () => {
  const dir = tmpDir("shared");
  const owner = await startOwner(dir, { shared: true });
  const db = await share(dir);
  const copies = [tmpDir("fs"), tmpDir("cp"), tmpDir("tar")] as const;
  await whileStopped(owner, async () => {
    if (process.platform === "linux") assert.equal(tcpSocketsOf(owner.child.pid), []);
    await cp(dir, copies[0], { recursive: true });
    const script = 'exec 2>&1; cp -a "$1/." "$2" && tar -C "$1" -cf - . | tar -C "$3" -xf -';
    assert.is(execFileSync("sh", ["-c", script, "sh", dir, copies[1], copies[2]]).toString(), "");
    // An owner that is only stopped keeps its directory.
    assert.match(await rejection(share(dir, { connectTimeoutMs: 100 })), /Locked: .*it is stopped/);
    assert.match(await rejection(share(dir, { signal: AbortSignal.timeout(50) })), "Aborted");
  });
  for (const copy of copies) {
    const copied = await share(copy, { config: SMALL });
    assert.equal([await copied.text.get("hello"), await copied.increment("n")], ["world", 1]);
  }
  assert.is(await db.get("n"), undefined);

  // As the owner of a version without an IPC server.
  rmSync(join(dir, "OWNER"));
  const refusal = await rejection(share(dir, { connectTimeoutMs: 100 }));
  assert.match(refusal, new RegExp(`Locked: .* process ${owner.child.pid}, .*older version`));
  await db.close();
  await closeOwner(owner);
});

test("the guest of a directory that was moved fails, and makes no new one", async () => {
  const dir = join(tmpDir("shared"), "data");
  const owner = await startOwner(dir, { shared: true });
  const db = await share(dir);
  renameSync(dir, `${dir}-moved`);
  assert.is(await (await share(`${dir}-moved`, { config: SMALL })).text.get("hello"), "world");
  assert.match(await rejection(db.get("hello")), /^RUTILE:Engine:Io: .*removed, moved or replaced/);
  assert.not(existsSync(dir));
  await closeOwner(owner);
});

test.run();
