/**
 * The continuous backup of a program's directory: what a close and a kill leave, other writers, damage,
 * retention, a target that is away, and encryption.
 * @full
 */
import { execSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { backupLocation } from "../../../../src/engine/external_storage/index.js";
import { tsPhysical } from "../../../../src/format/codec/index.js";
import { type Client, open } from "../../../../src/open/index.js";
import { LogTarget } from "../../../../src/tools/backup/log/target.js";
import { done, pairsOf, reaches, refused, restored, spansOf, withRestored } from "../../../support/backup/moments.js";
import { Shop } from "../../../support/backup/shop.js";
import { runCtl } from "../../../support/client/ctl.js";
import { finite } from "../../../support/client/ttl.js";
import { eventually } from "../../../support/eventually.js";
import { SMALL } from "../../../support/open/owner.js";
import { UserProgram } from "../../../support/open/program.js";
import { tmpDir } from "../../../support/tmp.js";

test("a close loses nothing, also the first one, and a moment comes back with its expiries and settings", async () => {
  const shop = new Shop({ "backup.interval": "5s" });
  await shop.with((db) => db.put("a", "1"));
  assert.equal(await restored(shop.target), ["a=1"]);
  const [before, date] = await shop.with(async (db) => {
    await db.put("session", "s", { ttlSeconds: 9000 });
    await db.put("a", "soon gone", { ttlSeconds: 1 });
    await db.put("b", "2");
    await sleep(120);
    const moments = [await db.timestamp(), new Date()] as const;
    await sleep(120);
    await db.deleteRange({ start: "b", end: "z" });
    await done("--data-dir", shop.dir, "config", "set", "leader-schedule-limit=9", "gc.life-time=3h");
    assert.is(await (await db.snapshot(moments[1])).text.get("b"), "2");
    await sleep(1000);
    return moments;
  });
  for (const at of [`${before}`, date.toISOString(), `${date.getTime()}`]) {
    await withRestored([shop.target, "--at", at], async (db, said) => {
      assert.equal(await pairsOf(db), ["b=2", "session=s"]);
      assert.ok(finite(await db.ttl("session")) > 8900);
      assert.not.match(said, /left out|etcd API/);
    });
  }
  const twin = join(shop.folder, "twin");
  await done("--data-dir", twin, "restore", shop.target);
  const settings = await done("--data-dir", twin, "config", "show");
  assert.match(settings, /leader-schedule-limit +9\b/);
  assert.match(settings, /gc.life-time +3h\b/);
  assert.match(await refused("--data-dir", `${twin}2`, "restore", shop.target, "--at", "0s"), /the backup ends there/);
  assert.match(
    await refused("--data-dir", `${twin}2`, "restore", shop.target, "--at", "1h"),
    /before the oldest point in time/,
  );
  assert.not.ok(existsSync(`${twin}2`));
  assert.equal(
    shop.log.lines.filter(({ level }) => level === "warn"),
    [],
  );
});

test("with default settings a kill loses at most 10 s, and an idle program uploads nothing", async () => {
  const shop = new Shop();
  const program = new UserProgram(
    `const db = await open(args[0], { config: JSON.parse(args[1]) });
    process.stdin.once("data", async () => {
      for (;;) {
        await db.put("time", String(Date.now()));
        await new Promise((resolve) => setTimeout(resolve, 20));
      }
    });`,
    shop.dir,
    JSON.stringify({ ...SMALL, "backup.continuous": shop.target }),
  );
  await reaches(shop.target);
  const log = new LogTarget(backupLocation(shop.target));
  await eventually("the log knows of the base", async () => !(await log.end()).head?.isBeforeBase);
  // A segment can be read a moment before its temporary name is removed.
  await eventually("its upload has ended", async () => !shop.files().some((name) => name.endsWith(".tmp")));
  const idle = shop.files();
  await sleep(11_000);
  assert.equal(shop.files(), idle);
  program.child.stdin?.write("go");
  await sleep(12_000);
  program.child.kill("SIGKILL");
  const killedMs = Date.now();
  await program.ended;
  const [pair = ""] = await restored(shop.target);
  assert.ok(killedMs - Number(pair.split("=")[1]) <= 10_000, pair);
  assert.equal(await shop.with(pairsOf), await restored(shop.target), "the next start adds the rest");
  assert.equal(
    (await spansOf(shop.target)).map(({ bases }) => bases),
    [1],
  );
});

/** The copy does not know its original, like one on another host. */
function copyAway(dir: string, copy: string): void {
  cpSync(dir, copy, { recursive: true, filter: (path) => !path.endsWith("RUTILE_BACKUP") });
}

test("neither a copy of the files nor another store can write to the target", async () => {
  const shop = new Shop();
  const [copy, other] = [join(shop.folder, "copy"), join(shop.folder, "other")];
  await shop.with((db) => db.put("a", "1"));
  copyAway(shop.dir, copy);
  await shop.with((db) => db.put("a", "2"));
  const files = shop.files();
  for (const dir of [copy, other]) {
    shop.log.lines.length = 0;
    await shop.with(async (db) => {
      await db.put("a", "wrong");
      await shop.warned(/holds the backup of another store, or of the store from which this directory was copied/);
    }, dir);
  }
  assert.equal(shop.files(), files);
  assert.equal(await restored(shop.target), ["a=2"]);
});

test("of two copies that start at once, one goes on with the log, and the other is told", async () => {
  const shop = new Shop();
  await shop.with((db) => db.put("a", "1"));
  const dirs = [shop.dir, join(shop.folder, "copy")] as const;
  copyAway(...dirs);
  const write = (dir: string, side: number): Promise<string[]> =>
    shop.with(async (db) => {
      for (let i = 0; i < 20; i++) await db.put(`${side}/${i}`, "x").then(() => sleep(50));
      await shop.warned(/holds the backup of another store/);
      return pairsOf(db);
    }, dir);
  const states = await Promise.all(dirs.map(write));
  assert.ok(states.map(String).includes(`${await restored(shop.target)}`));
  await done("backup", "verify", shop.target);
});

test("a missing or damaged file is named with the last good moment, and nothing is restored", async () => {
  const shop = new Shop();
  const [first, second] = await shop.with(async (db) => {
    const early = await shop.mark(db, "a", "1");
    await shop.mark(db, "a", "2");
    const name = readdirSync(join(shop.target, "log")).findLast((it) => it.endsWith(".seg")) ?? "";
    await shop.mark(db, "a", "3");
    return [early, join(shop.target, "log", name)] as const;
  });
  const whole = readFileSync(second);
  const flipped = Buffer.from(whole.map((byte, at) => (at === whole.length - 3 ? byte ^ 1 : byte)));
  const never = join(shop.folder, "never");
  const foreign = readFileSync(join(shop.target, "log", "000000000001.seg"));
  for (const content of [flipped, whole.subarray(0, -1), Buffer.concat([whole, whole]), foreign, "", undefined]) {
    if (content === undefined) rmSync(second);
    else writeFileSync(second, content);
    const said = await refused("--data-dir", never, "restore", shop.target);
    const [, good = ""] = /\.seg (?:is \w+|holds segment 1)\. The last good point in time is (\d+) /.exec(said) ?? [];
    assert.ok(said.includes(second) && BigInt(good) >= first, said);
    assert.ok((await refused("backup", "verify", shop.target)).includes(second));
    assert.not.ok(existsSync(never));
    if (content === undefined) await restored(shop.target, "--at", good);
  }
  assert.match(await refused("backup", "status", shop.target), /\.seg is missing/);
  assert.equal(await restored(shop.target, "--at", `${first}`), ["a=1"]);
});

test("new bases come by themselves, and only own files that the retention does not need are removed", async () => {
  const shop = new Shop();
  // The directory keeps the retention for the starts that give none.
  await (await open(shop.dir, { config: { "backup.retention": "2s" } })).close();
  const mine = ["notes.txt", "log/notes.txt", "bases/2024/notes.txt"].map((name) => join(shop.target, name));
  for (const path of mine) {
    mkdirSync(join(path, ".."), { recursive: true });
    writeFileSync(path, "mine");
  }
  await shop.with(async (db) => {
    const oldest = await reaches(shop.target);
    await eventually("the oldest base is gone", async () => {
      await db.put("a", `${Date.now()}`);
      return (await reaches(shop.target)) > oldest && !existsSync(join(shop.target, "log", "000000000001.seg"));
    });
    await db.put("a", "last");
  });
  const [span, ...others] = await spansOf(shop.target);
  assert.ok(span !== undefined && others.length === 0 && span.bases >= 2);
  assert.ok(tsPhysical(span.last) - tsPhysical(span.first) >= 2000n, "the retention is covered");
  assert.ok(mine.every(existsSync));
  // The close may have interrupted a later base.
  const base = dirname(shop.files().findLast((path) => path.endsWith("manifest.json")) ?? "");
  const newest = shop.files().findLast((path) => path.startsWith(base) && path.endsWith("txn.bin")) ?? "";
  writeFileSync(newest, "damaged");
  await withRestored([shop.target], async (db, said) => {
    assert.equal(await pairsOf(db), ["a=last"]);
    assert.match(said, /txn\.bin has 7 bytes .*so an older base is used/);
  });
  assert.ok((await refused("backup", "verify", shop.target)).includes(newest));
});

const QUICK_GC = {
  "gc.run-interval": "100ms",
  "gc.life-time": "100ms",
  "gc.poll-interval": "50ms",
};

async function safePointOf({ dir }: Shop): Promise<bigint> {
  return BigInt(JSON.parse((await runCtl("--data-dir", dir, "--json", "gc")).out)[0].timestamp);
}

test("while the target is away, writes go on, GC waits, and all who listen hear of the lag", async () => {
  const shop = new Shop(QUICK_GC);
  const away = `${shop.target}.away`;
  const during = await shop.with(async (db) => {
    await shop.mark(db, "a", "1");
    const check = ["--data-dir", shop.dir, "backup", "status"];
    assert.match(await done(...check, "--max-age", "10m"), "lag_ms");
    renameSync(shop.target, away);
    await db.put("a", "2");
    const ts = await db.timestamp();
    await db.put("a", "3");
    await shop.warned(/backup lags: .*is gone/);
    assert.match(
      (await runCtl("--data-dir", shop.dir, "status")).out,
      /The continuous backup is \d+ s behind: .*is gone/,
    );
    assert.match(await refused(...check), /backup is not up to date: .*is gone/);
    assert.ok((await safePointOf(shop)) < ts);
    renameSync(away, shop.target);
    await eventually("GC goes on", async () => {
      await db.put("a", "3").then(() => sleep(200));
      return (await safePointOf(shop)) > ts;
    });
    // GC goes on with the first segment beyond `ts`, which may itself be old.
    await eventually("the lag is over", async () => {
      const { out } = await runCtl("--data-dir", shop.dir, "status");
      return out !== "" && !/backup/.test(out);
    });
    await done(...check);
    return ts;
  });
  assert.equal(await restored(shop.target, "--at", `${during}`), ["a=2"]);
  // Nothing backs up a closed directory.
  await refused("--data-dir", shop.dir, "backup", "status");
});

test("a mount point without its volume stays a fault, and gets a backup only when it is marked as new", async () => {
  const shop = new Shop();
  const volume = `${shop.target}.volume`;
  const unmount = (): void => {
    renameSync(shop.target, volume);
    mkdirSync(shop.target);
  };
  const faultOf = async (db: Client): Promise<string> => {
    await eventually("the fault", () =>
      sleep(50).then(async () => /is gone/.test(`${(await db.backupStatus()).fault}`)),
    );
    return `${(await db.backupStatus()).fault}`;
  };
  await shop.with((db) => shop.mark(db, "a", "1"));
  unmount();
  await shop.with((db) => db.put("b", "2").then(() => faultOf(db)));
  assert.equal(readdirSync(shop.target), []);
  renameSync(volume, shop.target);
  await shop.with(async (db) => {
    await shop.mark(db, "c", "3");
    assert.is((await spansOf(shop.target)).length, 1, "the log has no gap");
    unmount();
    // A base that is under way creates its folder again.
    mkdirSync(join(shop.target, "bases"));
    await db.put("d", "4");
    const fault = await faultOf(db);
    assert.equal(readdirSync(shop.target), ["bases"]);
    execSync(`${fault.split("`")[1]}`);
    await shop.mark(db, "e", "5");
  });
  assert.equal(await restored(volume), ["a=1", "b=2", "c=3"]);
  assert.equal(await restored(shop.target), ["a=1", "b=2", "c=3", "d=4", "e=5"]);
});

test("GC waits only for backup.gc-hold-time; then a new base follows, and the gap is refused", async () => {
  const shop = new Shop({ ...QUICK_GC, "backup.gc-hold-time": "6s" });
  await shop.with((db) => db.put("a", "1"));
  renameSync(shop.target, `${shop.target}.away`);
  const lost = await shop.with(async (db) => {
    await db.put("a", "2");
    const ts = await db.timestamp();
    await db.put("a", "3");
    await shop.warned(/is gone; mount it again/);
    await eventually("GC goes on", () => sleep(200).then(async () => (await safePointOf(shop)) > ts));
    renameSync(`${shop.target}.away`, shop.target);
    return ts;
  });
  assert.is((await spansOf(shop.target)).length, 2);
  assert.match(
    await refused("--data-dir", join(shop.folder, "x"), "restore", shop.target, "--at", `${lost}`),
    /the log lacks changes/,
  );
  assert.equal(await restored(shop.target), ["a=3"]);
});

test("a raw pair that a tool puts while the program is closed leads to a new base", async () => {
  const shop = new Shop();
  await shop.with((db) => db.put("a", "1"));
  await done("--data-dir", shop.dir, "put", "--no-txn", "stray", "raw");
  await shop.with((db) => db.put("a", "2"));
  const twin = join(shop.folder, "twin");
  await done("--data-dir", twin, "restore", shop.target);
  assert.is((await done("--data-dir", twin, "get", "--no-txn", "stray")).trim(), "raw");
  assert.is((await spansOf(shop.target)).length, 2);
});

test("with a key, every kind of backup is encrypted, and a change or another key is noticed", async () => {
  const [keyFile, otherKey] = ["key", "other"].map((name) => join(tmpDir("key"), name)) as [string, string];
  writeFileSync(keyFile, `${randomBytes(32).toString("hex")}\n`);
  writeFileSync(otherKey, randomBytes(32).toString("base64"));
  const shop = new Shop({ "backup.key-path": keyFile });
  const [ofCall, ofCtl, plain] = ["call", "ctl", "plain"].map((name) => join(shop.target, "..", name)) as [
    string,
    string,
    string,
  ];
  await shop.with(async (db) => {
    await db.put("a", "secret");
    await db.backup(ofCall);
  });
  await done("--data-dir", shop.dir, "backup", ofCtl, "--key-file", keyFile);
  const unkeyed = await open(":memory:");
  await unkeyed.backup(plain).finally(() => unkeyed.close());
  assert.match(await refused("backup", "verify", plain, "--key-file", keyFile), /is not encrypted/);
  for (const place of [shop.target, ofCall, ofCtl]) {
    const files = readdirSync(place, { recursive: true })
      .map((name) => join(place, `${name}`))
      .filter((path) => statSync(path).isFile());
    assert.ok(files.every((path) => readFileSync(path, "latin1").startsWith("RUTILE-SEALED")));
    assert.equal(await restored(place, "--key-file", keyFile), ["a=secret"]);
    assert.match(await refused("backup", "verify", place), /is encrypted; specify its key with --key-file/);
    assert.match(await refused("backup", "verify", place, "--key-file", otherKey), /with another key/);
    for (const path of files) {
      const whole = readFileSync(path);
      writeFileSync(
        path,
        whole.map((byte, at) => (at === whole.length - 1 ? byte ^ 1 : byte)),
      );
      assert.ok((await refused("backup", "verify", place, "--key-file", keyFile)).includes(`${path} is damaged`), path);
      writeFileSync(path, whole);
    }
  }
});

test("a target or key that cannot work refuses the opening", async () => {
  const wrong = { "backup.continuous": "gcs://bucket", "backup.key-path": "/no/such/key" };
  for (const [key, value] of Object.entries(wrong)) {
    const said = await new Shop({ [key]: value }).with(async () => "").catch((error: Error) => error.message);
    assert.match(said, /gcs:\/\/ is not supported|backup.key-path: cannot read/);
  }
});

test.run();
