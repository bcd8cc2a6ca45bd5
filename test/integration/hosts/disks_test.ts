/**
 * The disk under a whole host hangs, is full, or is rolled back. At last three hosts become one directory again.
 * @full
 * @timeout 900
 * @cluster
 */
import { join } from "node:path";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { Application } from "../../support/hosts/application.js";
import { etcdPresent, type Machine, sameLine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";
import { Subprocess } from "../../support/process/subprocess.js";
import { hasProgram, requires } from "../../support/requires.js";

const story = new Story("disks", etcdPresent() && requires("strace", () => hasProgram("strace")));
const { machines } = story;
const HOSTS = "10.0.0.1,10.0.0.2,10.0.0.3";
const ctl = (words: string): string => `rutile ctl --pd ${HOSTS} ${words}`;
let application: Application;

/** Returns the host that leads PD, once it also leads all Regions. */
async function leader(): Promise<Machine> {
  const rowsOf = async (words: string) => JSON.parse(await machines.must(ctl(`--json ${words}`)));
  const { name } = (await rowsOf("members")).find((it: { leader: boolean }) => it.leader);
  const host = name.replace("pd-", "");
  const store = (await rowsOf("stores")).find((it: { address: string }) => it.address.startsWith(`${host}:`));
  for (const { id } of await rowsOf("regions"))
    await machines.run(ctl(`operator add transfer-leader ${id} ${store.id}`));
  return machines.at(Number(host.split(".")[3]));
}

/** Runs `work` while each sync of a log, by the host or by its etcd, has that fault. */
async function withSyncs(host: Machine, fault: string, work: () => Promise<void>): Promise<void> {
  const pids = ["-p", `${host.process.child.pid}`, "-p", `${host.etcdPid}`];
  const flags = ["-f", "-e", "trace=fdatasync", "-e", `inject=fdatasync:${fault}`, ...pids];
  const tracer = new Subprocess(["strace", ...flags], { stdio: "ignore" });
  await work().finally(() => tracer.kill());
}

story.step("the cluster begins", async () => {
  for (const number of [1, 2, 3]) machines.at(number).launch(sameLine(number));
  await machines.tolerant(ctl("status"));
  application = await Application.start(machines.local(`rutile://${HOSTS}`));
  story.atEnd(() => application.close());
});

story.step("the others go on while the leader's disk hangs, and status says no", async () => {
  const host = await leader();
  await withSyncs(host, "delay_enter=600s", async () => {
    await eventually("a no", async () => (await machines.run(ctl("status"))).code === 1);
    await application.goesOn();
  });
  await machines.tolerant(ctl("status"));
});

story.step("a host whose disk is full stops and says so, and comes back whole", async () => {
  const host = await leader();
  await withSyncs(host, "error=ENOSPC", async () => {
    const { code, out } = await host.ended();
    assert.equal([code, /is full|No space left/.test(out)], [1, true], out);
    await application.goesOn();
  });
  await host.start();
  await machines.tolerant(ctl("status"));
});

story.step("a disk that was rolled back in place loses nothing", async () => {
  const host = machines.at(2);
  await host.kill();
  host.copyTo(machines.at(9));
  await host.start();
  await machines.tolerant(ctl("status"));
  await machines.must(ctl("config set schedule.leader-schedule-limit=7"));
  await application.goesOn();
  await host.kill();
  host.wipe();
  machines.at(9).copyTo(host);
  host.launch();
  await application.goesOn();
  const isWhole = async (): Promise<boolean> => (await machines.run(ctl("status"))).code === 0;
  // Its replicas catch up if they have got a new leader meanwhile, which counts on nothing.
  await eventually("it ends or catches up", async () => !host.isRunning || (await isWhole()));
  if (!host.isRunning) {
    assert.match((await host.ended()).out, "old copy of its data directory");
    await machines.must(ctl("host remove 10.0.0.2"));
    host.wipe();
    await host.start();
    await machines.tolerant(ctl("status"));
  }
  await machines.at(1).kill();
  await application.goesOn();
  await machines.at(1).start();
  await machines.tolerant(ctl("status"));
  await application.finish();
});

story.step("three hosts become one directory, as the refusal of open() says", async () => {
  const count = await machines.must(ctl("get --txn app/txn/a-count"));
  const refusal = await open(join(machines.at(1).dir, "data")).then((db) => db.close(), String);
  assert.match(refusal ?? "it opens", /`rutile ctl backup FOLDER`.*`rutile ctl --data-dir NEW restore FOLDER`/);
  await machines.must(ctl("backup saved"));
  await machines.close();
  await machines.must("rutile ctl --data-dir alone restore saved");
  const db = await open(join(machines.dir, "alone"));
  assert.match(count, `${await db.text.get("app/txn/a-count").finally(() => db.close())}`);
});

story.run();
