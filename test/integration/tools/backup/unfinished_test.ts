/**
 * A restore that fails or is killed: nobody serves its directory, the command that is named goes on, and data that
 * was there stays.
 * @full
 * @timeout 900
 */
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, open } from "../../../../src/open/index.js";
import {
  commandIn,
  failureOf,
  goOn,
  LAST_FILE,
  Original,
  trap,
  upload,
  withDb,
} from "../../../support/backup/half_way.js";
import { backedUp, done, pairsOf, refused } from "../../../support/backup/moments.js";
import { type Bucket, withBucket } from "../../../support/backup/s3_bucket.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";
import { SMALL } from "../../../support/open/owner.js";
import { UserProgram } from "../../../support/open/program.js";
import { ANY_PORTS, Rutile } from "../../../support/process/rutile.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { setUp } from "../../../support/set_up.js";
import { tmpDir } from "../../../support/tmp.js";

const UNFINISHED = /holds a restore that has not finished/;
const MOMENT = ["a=1", "b=2", "gone=1"];

const newDir = (name = "data"): string => join(tmpDir("unfinished"), name);
const isMarked = (dir: string): boolean => existsSync(join(dir, "RESTORING"));
const pairsIn = (dir: string): Promise<string[]> => withDb(dir, pairsOf);

/** The backup at first, and after the original has deleted "gone". */
let early: string;
let late: string;

setUp(test, async () => {
  const original = await Original.make();
  early = newDir("early");
  cpSync(original.target, early, { recursive: true });
  await original.change((db) => db.delete("gone"));
  late = original.target;
});

/** Returns what a restore says that the bucket lets fail. */
async function failed(bucket: Bucket, ending: string, dir: string, ...args: string[]) {
  upload(early, bucket);
  const { release } = trap(bucket, "refuse", ending, () => isMarked(dir));
  return refused("--data-dir", dir, "restore", ...args).finally(release);
}

test("all refuse a failed restore, and the command that they name gives its moment although the backup went on", () =>
  withBucket(async (bucket, { url }) => {
    const dir = newDir("it's my $data");
    const command = commandIn(await failed(bucket, LAST_FILE, dir, url));
    assert.not.match(command, "--force");
    const target = newDir("backup");
    const said = [
      await failureOf(open(dir, { config: backedUp(target) })),
      await failureOf(open(dir, { shared: true })),
      await failureOf(open(dir, { config: backedUp(late, { "backup.restore-if-empty": true }) })),
      await refused("--data-dir", dir, "scan"),
      await refused("--data-dir", dir, "backup", target),
    ];
    for (const args of [
      ["start", ...ANY_PORTS, "--data-dir", dir],
      ["up", "--base-port", "0", "--data-dir", dir],
      ["pd", "--client-urls", "127.0.0.1:0", "--data-dir", join(dir, "pd")],
    ])
      said.push(await failureOf(new Rutile(args).ready()));
    for (const text of said) assert.is(commandIn(text), command);
    assert.not.ok(existsSync(target));
    upload(late, bucket);
    await goOn(said[0] ?? "");
    assert.equal(await pairsIn(dir), MOMENT);
  }));

test("after a kill, another backup in another key mode leaves nothing of the first", () =>
  withBucket(async (bucket, { url }) => {
    const [dir, other] = [newDir(), newDir("other")];
    mkdirSync(dir);
    writeFileSync(join(dir, ".DS_Store"), "");
    const backUp = (db: Client) => db.put("other", "1").then(() => db.backup(other));
    await withDb(":memory:", backUp, { apiVersion: "V2" });
    upload(early, bucket);
    const held = trap(bucket, "hold", LAST_FILE, () => isMarked(dir));
    const ctl = new Rutile(["ctl", "--data-dir", dir, "restore", url], { isServer: false });
    await held.reached();
    assert.match(await refused("--data-dir", dir, "--timeout", "1", "restore", other), "another restore is running");
    const log = new LogLines();
    const waiting = failureOf(open(dir, { shared: true, log }));
    await eventually("it waits", () => log.lines.some(({ message }) => /waits|is waiting/.test(message)));
    await ctl.kill();
    assert.match(await waiting, UNFINISHED);
    await done("--data-dir", dir, "restore", other);
    assert.equal(await pairsIn(dir), ["other=1"]);
    assert.equal(readdirSync(dir).sort(), [".DS_Store", "pd", "store"]);
  }));

test("a store without keys is cleared too, and Ctrl-C names the command", () =>
  withBucket(async (bucket, { url }) => {
    const dir = newDir();
    await pairsIn(dir);
    upload(early, bucket);
    const held = trap(bucket, "hold", LAST_FILE, () => isMarked(dir));
    const ctl = new Rutile(["ctl", "--data-dir", dir, "restore", url], { isServer: false });
    await held.reached();
    ctl.child.kill("SIGINT");
    assert.is((await ctl.exited).signal, "SIGINT");
    assert.match(commandIn(ctl.stderr), "restore s3://bucket/some/prefix --at");
    const other = newDir("other");
    await withDb(":memory:", (db) => db.put("other", "1").then(() => db.backup(other)));
    await done("--data-dir", dir, "restore", other);
    assert.equal(await pairsIn(dir), ["other=1"]);
  }));

test("a failed restore with --force or of a range keeps the data that was there, and goes on with its own moment", () =>
  withBucket(async (bucket, { url }) => {
    const dir = newDir();
    await withDb(dir, (db) => db.put("own", "1"));
    assert.match(await refused("--data-dir", dir, "restore", early), "is not empty");
    assert.not.ok(isMarked(dir));
    const said = await failed(bucket, ".seg", dir, url, "--prefix", "g");
    assert.match(await failureOf(open(dir)), /as it is, half restored, remove .*RESTORING/);
    assert.match(await refused("--data-dir", dir, "restore", late), "differs from the unfinished restore");
    await goOn(said);
    assert.equal(await pairsIn(dir), ["gone=1", "own=1"]);

    await failed(bucket, LAST_FILE, dir, url, "--force");
    upload(late, bucket);
    await done("--data-dir", dir, "restore", url);
    assert.equal(await pairsIn(dir), [...MOMENT, "own=1"]);
  }));

test("a program beside a restore that fails is refused, and gets no new guests", () =>
  withBucket(async (bucket, { url }) => {
    const dir = newDir();
    const said = await withDb(dir, async (db) => {
      const text = await failed(bucket, LAST_FILE, dir, url);
      assert.match(await db.put("own", "1").then(String, String), "has not finished");
      assert.match(await failureOf(open(dir)), UNFINISHED);
      const guest = new UserProgram("await (await open(args[0], { shared: true })).close()", dir);
      assert.match(await failureOf(guest.output()), UNFINISHED);
      return text;
    });
    await goOn(said);
    assert.equal(await pairsIn(dir), MOMENT);
  }));

test("a stored mark is read, and a damaged one refuses and lets nothing be cleared", async () => {
  const dir = newDir();
  await withDb(dir, (db) => db.put("own", "1"));
  const stored =
    '{"source":"/b","variables":"","needs":"","at":"7","content":"1 7","words":"restore /b --at 7",' +
    '"isDisposable":true,"isAutomatic":false}\n';
  writeFileSync(join(dir, "RESTORING"), stored);
  assert.is(commandIn(await failureOf(open(dir))), `rutile ctl --data-dir ${dir} restore /b --at 7`);
  writeFileSync(join(dir, "RESTORING"), stored.slice(0, -9));
  assert.match(await failureOf(open(dir)), UNFINISHED);
  assert.match(await refused("--data-dir", dir, "restore", early), UNFINISHED);
  rmSync(join(dir, "RESTORING"));
  assert.equal(await pairsIn(dir), ["own=1"]);
});

test("a restore into a cluster says that it is half restored, and then no client is served", () =>
  withBucket(async (bucket, { requests, url }) => {
    const config = `[storage]\nreserve-space = "${SMALL["storage.reserve-space"]}"`;
    const { ready, stop } = await startRutile({ config });
    try {
      upload(early, bucket);
      const readsOfKeys = (): number => requests.filter((it) => /^GET .*txn\.bin/.test(it)).length;
      const { release } = trap(bucket, "refuse", LAST_FILE, () => readsOfKeys() > 1);
      const said = await refused("--pd", ready.pd, "restore", url).finally(release);
      assert.match(said, "the cluster is half restored");
      assert.not.match(await refused("--pd", ready.pd, "restore", url), "half restored");
      const scan = ["--pd", ready.pd, "--timeout", "2", "scan", "--txn"];
      assert.match(await refused(...scan), /has not finished.*`rutile ctl restore-abandon`/);
      await done("--pd", ready.pd, "restore-abandon");
      await done(...scan);
      const reads = readsOfKeys();
      const again = trap(bucket, "refuse", LAST_FILE, () => readsOfKeys() > reads + 1);
      await refused("--pd", ready.pd, "restore", "--force", url).finally(again.release);
      assert.match(await refused(...scan), "has not finished");
      upload(late, bucket);
      await goOn(said);
      assert.equal(await withDb(`rutile://${ready.pd}`, pairsOf, { config: {} }), MOMENT);
    } finally {
      await stop();
    }
  }));

test.run();
