/**
 * Hosts that all have the same line, under an operator who replaces, clones and moves them, sets a clock
 * wrong, and recovers while the others only stand still.
 * @full
 * @timeout 1200
 * @cluster
 */
import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { DAY_MS } from "../../../src/base/index.js";
import { tsPhysical } from "../../../src/format/codec/index.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, type Machine, sameLine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";

const story = new Story("operator", etcdPresent());
const { machines } = story;
let numbers = [1, 2, 3];

const hosts = () => numbers.map((n) => machines.at(n)) as [Machine, Machine, Machine];
const ctl = (words: string, at = numbers): string => `rutile ctl --pd ${at.map((n) => `10.0.0.${n}`).join()} ${words}`;

async function prints(line: string, text: RegExp): Promise<void> {
  await eventually(`${text} from ${line}`, async () => text.test((await machines.run(line)).out));
}

story.step("a cluster begins once all hosts of the list run", async () => {
  const [first, second, third] = hosts();
  first.launch(sameLine(1));
  third.launch(sameLine(3));
  await first.logs(/waits for its cluster.*\.2:2379 does not answer/);
  assert.not.ok(existsSync(join(first.pdDir, "CURRENT")));
  await second.start(sameLine(2));
  await machines.tolerant(ctl("status"));
  await machines.must(ctl("put --txn k old"));
});

story.step("the first host founds nothing on an empty disk, however long it is alone", async () => {
  const [first, ...others] = hosts();
  await first.kill();
  first.wipe();
  for (const other of others) other.signal("SIGSTOP");
  await first.launch().logs(/waits for its cluster.*does not answer/);
  assert.not.ok(existsSync(join(first.pdDir, "CURRENT")));
  for (const other of others) other.signal("SIGCONT");
  await first.logs(/retire it with `rutile ctl host remove/);
  await machines.must(ctl("host remove 10.0.0.1", [2, 3]));
  await first.process.ready();
  await machines.tolerant(ctl("status"));
});

story.step("a clone of a running host is refused, also once that has stopped", async () => {
  const [, second] = hosts();
  const clone = machines.at(9);
  second.signal("SIGSTOP");
  second.copyTo(clone);
  second.signal("SIGCONT");
  const { code, out } = await clone.launch(sameLine(9)).ended();
  assert.equal([code, /is a copy of the host that runs at [\d.]+\.2:2379/.test(out)], [1, true], out);
  await second.process.stop();
  assert.match((await clone.launch().ended()).out, /CONFLICT exists/);
});

story.step("hosts that all have new addresses find each other", async () => {
  const old = hosts();
  await Promise.all(old.map((host) => host.kill()));
  numbers = [4, 5, 6];
  const clock = join(machines.dir, "clock.cjs");
  writeFileSync(
    clock,
    `const { existsSync } = require("node:fs"), { now } = Date;
     let aheadMs = 0;
     setInterval(() => (aheadMs = existsSync("ahead") ? ${30 * DAY_MS} : 0), 100).unref();
     Date.now = () => now() + aheadMs;`,
  );
  for (const [at, host] of hosts().entries()) {
    renameSync(join((old[at] as Machine).dir, "data"), join(host.dir, "data"));
    host.env = { NODE_OPTIONS: `--require ${clock}` };
    host.launch(sameLine(at + 4, numbers));
  }
  await machines.tolerant(ctl("status"));
  assert.match(await machines.must(ctl("get --txn k")), "old");
});

story.step("a clock that leaps is named, and timestamps do not follow it", async () => {
  const members: { name: string; leader: boolean }[] = JSON.parse(await machines.must(ctl("--json members")));
  const name = members.find(({ leader }) => leader)?.name;
  const leader = hosts().find(({ address }) => name === `pd-10.0.0.${address.split(".")[3]}`) as Machine;
  writeFileSync(join(leader.dir, "ahead"), "");
  await prints(ctl("status"), /No\.\n.*The clock of 10\.0\.0\.\d is 30d\w* ahead/s);
  await leader.logs(/pd no longer leads.*its clock/);
  const [ts = ""] = /\d{17,}/.exec(await machines.must(ctl("tso"))) ?? [];
  assert.ok(Number(tsPhysical(BigInt(ts))) < Date.now() + DAY_MS, ts);
  rmSync(join(leader.dir, "ahead"));
  await machines.tolerant(ctl("status"));
});

story.step("hosts that meet a fork fail, and give up their data as they say", async () => {
  const [first, ...others] = hosts();
  await first.kill();
  await eventually("a write", async () => (await machines.run(ctl("put --txn k new", [5, 6]))).code === 0);
  await eventually("they note its silence", () => others.every(({ file }) => file?.roster.silentIds?.length));
  for (const other of others) other.signal("SIGSTOP");
  await first.launch().logs(/waits for its cluster/);
  const recovery = ctl("host recover --yes", [4]);
  assert.match(await machines.must(recovery), /split-brain/);
  assert.match(await machines.must(recovery), /nothing to recover.*Acknowledged writes/s);

  for (const other of others) other.signal("SIGCONT");
  for (const { code, out } of await Promise.all(others.map((it) => it.ended())))
    assert.equal([code, /has split at a recovery.*delete the file CONFLICT/.test(out)], [1, true], out);
  assert.match(await machines.must(ctl("get --txn k", [4])), "old");
  await first.kill();
  for (const other of others) rmSync(join(other.pdDir, "CONFLICT"));
  await Promise.all(others.map((it) => it.start()));
  await prints(ctl("export --txn -", [5, 6]), /new/);
});

story.run();
