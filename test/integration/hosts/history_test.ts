/**
 * Hosts with a continuous backup keep one history: all stop at once, a lagging one is recovered, the backup is restored
 * on several, and an old one comes back.
 * @full
 * @timeout 900
 * @cluster
 */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { done, reaches, refused, restored, spansOf } from "../../support/backup/moments.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, type Machine, sameLine, startLine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";

const story = new Story("history", etcdPresent());
const { machines } = story;
const HOSTS = "10.0.0.1,10.0.0.2,10.0.0.3";
const target = join(machines.dir, "backup");
const hosts = [1, 2, 3].map((number) => machines.at(number));
const [first, second, third] = hosts as [Machine, Machine, Machine];
const dataOf = ({ dir }: Machine): string => join(dir, "data");

/** Returns a timestamp after the write. */
async function put(key: string): Promise<bigint> {
  await using db = await open(machines.local(`rutile://${HOSTS}`));
  await db.put(key, "1");
  return await db.timestamp();
}

async function startAll(interval: string): Promise<void> {
  for (const [at, host] of hosts.entries()) {
    host.env = {
      RUTILE_BACKUP_CONTINUOUS: target,
      RUTILE_BACKUP_INTERVAL: interval,
      RUTILE_NAME: `host-${at + 1}`,
    };
    host.launch(sameLine(at + 1));
  }
  await machines.tolerant(`rutile ctl --pd ${HOSTS} status`);
}

story.step("SIGTERM to all hosts at once leaves the last commit in the backup", async () => {
  mkdirSync(target);
  await startAll("5s");
  await reaches(target, await put("a"));
  await put("b");
  const ends = await Promise.all(hosts.map(({ process }) => process.stop()));
  assert.equal(
    ends.map(({ code }) => code),
    [0, 0, 0],
  );
  assert.equal(await restored(target), ["a=1", "b=1"]);
});

story.step("restore-if-empty on a new first host makes no second cluster", async () => {
  const host = machines.at(9);
  host.env = { ...first.env, RUTILE_BACKUP_RESTORE_IF_EMPTY: "true" };
  const { code, out } = await host.launch(startLine(1)).ended();
  assert.equal([code, /backup of several stores/.test(out)], [1, true], out);
});

story.step("an emptied host beside a lone survivor says what it waits for", async () => {
  await startAll("500ms");
  await third.kill();
  await reaches(target, await put("lost"));
  await machines.close();
  for (const host of [first, second]) host.wipe();
  await second.launch().logs(/does not answer/);
  third.launch();
  await second.logs(/\.3:2379 has no leader to admit this host.*host recover/);
  await second.kill();
});

story.step("the recovery of a lagging survivor begins a generation, and names the one that has more", async () => {
  assert.match(await machines.must("rutile ctl --pd 10.0.0.3 host recover --yes"), "stay in generation 1");
  const ts = await put("c");
  await reaches(target, ts);
  assert.is((await spansOf(target)).at(-1)?.generation, 2);
  assert.equal(await restored(target), ["a=1", "b=1", "c=1"]);
  assert.equal(await restored(target, "--generation", "1"), ["a=1", "b=1", "lost=1"]);
  await third.kill();
});

story.step("of two hosts with one restore only the first serves, and the other says what to do", async () => {
  second.wipe();
  await done("--data-dir", dataOf(first), "restore", target);
  first.copyTo(second);
  second.launch();
  await first.start();
  const { code, out } = await second.ended();
  assert.equal([code, /only one host of --join may bring data/.test(out)], [1, true], out);
  second.wipe();
  await second.start();
  await put("d");
});

story.step("an old host is refused by the restored cluster, and keeps its data", async () => {
  const { code, out } = await third.launch().ended();
  assert.equal([code, /was restored from a backup/.test(out)], [1, true], out);
  assert.ok(existsSync(join(third.pdDir, "HOST")));
  const pd = ["--pd", first.address];
  assert.match(await done(...pd, "get", "--txn", "d"), /^1/);
  assert.not.match(await done(...pd, "stores"), `${third.address}:`);
});

story.step("a host is removed by its name", async () => {
  const remove = ["--pd", first.address, "host", "remove"];
  assert.match(await refused(...remove, "host-7"), "has no host host-7");
  await done(...remove, "host-2");
  await eventually("its end", () => !second.isRunning);
});

story.run();
