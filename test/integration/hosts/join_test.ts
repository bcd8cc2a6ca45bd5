/**
 * What hosts refuse at a join, and what they wait for.
 * @full
 * @timeout 900
 * @cluster
 */
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { Application } from "../../support/hosts/application.js";
import { etcdPresent, type Machine, Machines, startLine } from "../../support/hosts/machines.js";

const withEtcd = etcdPresent() ? test : test.skip;
const scenario = (name: string, work: (machines: Machines) => Promise<void>): void =>
  withEtcd(name, () => Machines.during(work));

async function refused(machine: Machine, line: string, reason: RegExp): Promise<void> {
  const { code, out } = await machine.launch(line).ended();
  assert.match(out, reason);
  assert.is(code, 1, out);
}

const hostFilesOf = ({ pdDir }: Machine): string[] =>
  existsSync(pdDir) ? readdirSync(pdDir).filter((name) => /HOST|etcd/i.test(name)) : [];

scenario("a join that cannot work says why, and changes nothing on either side", async (machines) => {
  const [first, second] = [machines.at(1), machines.at(2)];
  const program = join(machines.dir, "etcd");
  first.env = { RUTILE_ETCD_PROGRAM: program };
  await first.start(startLine(1, "--api-version 2"));
  const join2 = (reason: RegExp, more = "") => refused(second, startLine(2, more), reason);

  second.env = { RUTILE_ETCD_PROGRAM: "no-etcd" };
  await join2(/no-etcd is not found; install etcd 3\.4 or newer .*apt-get install etcd-server/);
  second.env = {};
  await join2(/cannot join: .*\.1:2379: several hosts need etcd.*apt-get install etcd-server/);
  const script = (body: string): void => writeFileSync(program, `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  script("echo etcd Version: 3.3.25");
  await join2(/has version 3\.3\.25; install etcd 3\.4/);
  script("echo etcd Version: 3.99.0");
  await join2(/cannot run beside the cluster's etcd 3\.99; install etcd 3\.99 on this host/);
  script('[ "$1" = --version ] && exec etcd --version; echo no disk >&2; exit 1');
  await join2(/etcd does not start: no disk/);
  script('exec etcd "$@"');
  const squatter = createServer().listen(2380, first.address);
  await join2(/cannot listen on .*\.1:2380.*the system's etcd service/).finally(() => squatter.close());
  await join2(/key mode V2, but storage\.api-version is 1/, "--api-version 1");
  await join2(/in memory cannot be a member/, "--memory");
  await refused(second, "rutile start --data-dir data --host 10.0.0.2 --join 10.0.0.2", /join self is forbidden/);
  assert.equal([first, second].map(hostFilesOf), [[], []]);

  const third = machines.at(3);
  await (await open(join(third.dir, "data"))).close();
  await refused(third, startLine(3), /already holds a cluster and cannot join another/);
  // A file that has always had the key must not stop an upgrade.
  third.env = { RUTILE_JOIN: first.address };
  await third.start("rutile start --data-dir data --host 10.0.0.3");
  await third.logs(/ERROR.*join and initial-cluster have no effect/);

  assert.is((await second.launch(startLine(2)).process.ready()).key_mode, "V2");
  assert.match(await machines.must("rutile ctl --data-dir 2/data stores"), "10.0.0.2:20160");
  await second.process.stop();
  const refusal = await open(join(second.dir, "data")).then((db) => db.close(), String);
  assert.match(refusal ?? "it opens", /one host of a cluster.*rutile:\/\//);
});

const hasLearner = async (machines: Machines): Promise<boolean> =>
  /\(learner\)/.test(await machines.must("rutile ctl --pd 10.0.0.2 regions"));

/** Whether both hosts have applied the same. A replica that waits for its snapshot has no applied index. */
async function isCopied(machines: Machines): Promise<boolean> {
  const rowsOf = async (command: string): Promise<{ id?: number; applied?: number }[]> =>
    JSON.parse(await machines.must(`rutile ctl --pd 10.0.0.1 --json ${command}`));
  const logs = await Promise.all((await rowsOf("regions")).map(({ id }) => rowsOf(`raft ${id}`)));
  return logs.every(([one, other]) => one?.applied !== undefined && one.applied === other?.applied);
}

scenario("status tells whether the second host has its copy", async (machines) => {
  const first = machines.at(1);
  first.env = { RUTILE_SERVER_SNAP_IO_MAX_BYTES_PER_SEC: "20KiB" };
  await first.start(startLine(1));
  const db = await open(machines.local("rutile://10.0.0.1"));
  for (let i = 0; i < 60; i++) await db.put(`k${i}`, randomBytes(100_000));
  await db.close();
  await machines.at(2).start(startLine(2));
  await eventually("a learner", () => hasLearner(machines));
  const status = async () => (await machines.run("rutile ctl --pd 10.0.0.1 status")).out;
  assert.match(await status(), "No second host is known to have a current copy");
  assert.not.ok(await isCopied(machines));

  await first.kill();
  first.env = {};
  await first.start();
  await eventually("the copy", async () => /The data is on two hosts/.test(await status()));
  await eventually("the same on both", () => isCopied(machines));
});

scenario("the second host may fail, and can go on without the first", async (machines) => {
  // The second waits for the first.
  const second = machines.at(2).launch(startLine(2));
  await second.logs(/waits for its cluster/);
  const first = await machines.at(1).start(startLine(1, "--api-version 2"));
  const application = await Application.start(machines.local("rutile://10.0.0.1"));
  try {
    await second.process.ready();
    await eventually("a learner", () => hasLearner(machines));
    await application.goesOn();
    for (const signal of ["SIGSTOP", "SIGKILL"] as const) {
      second.signal(signal);
      await application.goesOn();
    }
    assert.is((await machines.run("rutile ctl --pd 10.0.0.1 status")).code, 1);
    await second.start();
    await application.finish();
  } finally {
    await application.close();
  }
  await machines.must("rutile ctl --pd 10.0.0.1 config set schedule.leader-schedule-limit=7");
  await machines.must("rutile ctl --pd 10.0.0.1 put --txn last word");
  // A write does not wait for a learner.
  await eventually("the copy has the write", () => isCopied(machines));
  await first.kill();
  assert.match(await machines.must("rutile ctl --pd 10.0.0.2 host recover --yes"), "serving again");
  assert.match(await machines.must("rutile ctl --pd 10.0.0.2 get --txn last"), "word");
  assert.match(await machines.must("rutile ctl --pd 10.0.0.2 config show"), /leader-schedule-limit\W+7/);
  const { code, out } = await first.launch().ended();
  assert.equal([code, /this host was removed from the cluster/.test(out)], [0, true], out);
});

scenario("a first host that comes back empty, or as an old copy, serves no cluster of its own", async (machines) => {
  const first = await machines.at(1).start(startLine(1));
  await machines.must("rutile ctl --pd 10.0.0.1 put --txn kept yes");
  await first.process.stop();
  const [data, copy] = [join(first.dir, "data"), join(first.dir, "copy")];
  cpSync(data, copy, { recursive: true });
  const others = [2, 3].map((n) => machines.at(n).launch(startLine(n)));
  await first.start();
  await machines.tolerant();

  await first.kill();
  first.wipe();
  symlinkSync(copy, data);
  await refused(first, first.line, /is a copy from before .* joined its cluster; move this directory aside/);

  // Nobody can tell it while all others are down.
  await Promise.all(others.map((it) => it.kill()));
  first.wipe();
  await first.start();
  for (const other of others) other.launch();
  assert.match((await first.ended()).out, /belongs to cluster \d+.*host remove/);

  await Promise.all(others.map((it) => it.process.ready()));
  first.wipe();
  await first.launch().logs(/waits for its cluster.*rutile ctl host remove [\d.]+\.1`/);
  await machines.must("rutile ctl --pd 10.0.0.2 host remove 10.0.0.1");
  await first.process.ready();
  await machines.tolerant();

  // Also when its address is no longer in the roster.
  assert.match(await machines.must("rutile ctl --pd 10.0.0.1 host remove 10.0.0.1"), /store \d+/);
  assert.is((await first.ended()).code, 0);
  first.wipe();
  await first.start();
  assert.match(await machines.must("rutile ctl --pd 10.0.0.1 get --txn kept"), "yes");

  // And when the others do not reach it in time, after its removal.
  await machines.tolerant();
  await machines.must("rutile ctl --pd 10.0.0.2 host remove 10.0.0.1");
  await first.ended();
  first.wipe();
  for (const other of others) other.signal("SIGSTOP");
  await first.start();
  for (const other of others) other.signal("SIGCONT");
  assert.match((await first.ended()).out, /belongs to cluster \d+.*start with --join/);
  await refused(first, first.line, /stays down while .*CONFLICT exists/);
});

test.run();
