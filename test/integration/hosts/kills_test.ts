/**
 * Hosts and commands are killed at each step of a move, a join, a removal and a recovery.
 * @full
 * @variants ETCD=system,3.6
 * @timeout 900
 * @cluster
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.js";
import { Application } from "../../support/hosts/application.js";
import { etcdPresent, type Machine, Machines, startLine } from "../../support/hosts/machines.js";
import { buildEtcd } from "../../support/interop.js";
import { hasProgram, requires } from "../../support/requires.js";

const isBuilt = process.env.ETCD === "3.6";
const present = isBuilt ? requires("go", () => hasProgram("go")) : etcdPresent();
if (present && isBuilt) process.env.RUTILE_ETCD_PROGRAM = await buildEtcd();
// etcd would refuse to start with it.
process.env.ETCD_NAME = "stray";

const isRunning = (pid: number): boolean => existsSync(`/proc/${pid}/fd/2`);

/** Kills only the host's own process, as soon as `isDue`, and starts it again. */
async function killAt(step: string, machine: Machine, isDue: () => unknown): Promise<void> {
  await eventually(step, () => Boolean(isDue()));
  const { etcdPid } = machine;
  await machine.kill();
  await eventually("etcd ends with its parent", () => etcdPid === undefined || !isRunning(etcdPid));
  machine.launch();
}

(present ? test : test.skip)("the same command again mends each kill", () =>
  Machines.during(async (machines) => {
    const [first, second, third, fourth] = [1, 2, 3, 4].map((n) => machines.at(n)) as [
      Machine,
      Machine,
      Machine,
      Machine,
    ];
    await first.start(startLine(1));
    const application = await Application.start(machines.local("rutile://10.0.0.1,10.0.0.2,10.0.0.3"));
    const stateOf = ({ file }: Machine, viewer: Machine) => viewer.file?.roster.hosts.find(({ id }) => id === file?.id);
    try {
      second.launch(startLine(2));
      await killAt("the first etcd starts", first, () => existsSync(join(first.pdDir, "etcd-1/data")));
      await killAt("the move begins", first, () => first.file);
      await killAt("the move goes on", first, () => first.file?.task === undefined || first.etcdPid);
      await killAt("the move has ended", first, () => first.file?.task === undefined);
      await killAt("the second is admitted", second, () => second.file?.roster.clusterId);
      await killAt("it has a seat", second, () => second.file?.seat);
      await killAt("its etcd starts", second, () => existsSync(join(second.pdDir, "etcd-1/data/member")));
      await application.goesOn();
      third.launch(startLine(3));
      await killAt("two hosts vote", second, () => stateOf(second, first)?.seat === "voter");
      await killAt("the third has a seat", first, () => third.file?.seat);
      await killAt("it votes", third, () => stateOf(third, first)?.seat === "voter");
      await machines.tolerant();
      await application.goesOn();

      const { etcdPid } = second;
      process.kill(etcdPid as number, "SIGKILL");
      await eventually("etcd runs again", () => second.etcdPid !== undefined && second.etcdPid !== etcdPid);
      await second.logs(/etcd exited and is restarting.*SIGKILL/);

      const { memberId } = third.file?.seat ?? {};
      await third.kill();
      await first.logs(/etcd warns/);
      rmSync(join(third.pdDir, "etcd-1"), { recursive: true });
      await third.start();
      await eventually("a new member", () => third.file?.seat?.isVoter && third.file.seat.memberId !== memberId);
      await fourth.start(startLine(4));
      await machines.tolerant();

      const removal = "rutile ctl --pd 10.0.0.1,10.0.0.2 host remove 10.0.0.3";
      const interrupted = async (step: string, isDue: (said: string) => unknown): Promise<void> => {
        const command = machines.launch(removal);
        await eventually(step, () => {
          assert.ok([null, 0].includes(command.child.exitCode), command.stderr);
          return Boolean(isDue(command.stderr));
        });
        await command.kill();
      };
      await interrupted("the store leaves", (said) => said.includes("Waiting until"));
      await killAt("now", first, () => true);
      await first.process.ready();
      await interrupted("the host leaves", () => (stateOf(third, second)?.state ?? "up") !== "up");
      await killAt("the fourth has a seat", fourth, () => fourth.file?.seat);
      await machines.must(removal);
      assert.is((await third.ended()).code, 0);
      assert.is((await third.launch().ended()).code, 0);
      await machines.voters(1, 2, 4);
      await machines.tolerant();
      await application.finish();
    } finally {
      await application.close();
    }

    const count = await machines.must("rutile ctl --pd 10.0.0.1 get --txn app/txn/a-count");
    await Promise.all([first.kill(), second.kill(), fourth.kill()]);
    await fourth.launch().logs(/waits for its cluster/);
    const recovery = "rutile ctl --pd 10.0.0.4 host recover --yes";
    const command = machines.launch(recovery);
    await killAt("the new etcd starts", fourth, () => existsSync(join(fourth.pdDir, "etcd-2/data/member")));
    await command.kill();
    await fourth.process.ready();
    await machines.must(recovery);
    assert.is(await machines.must("rutile ctl --pd 10.0.0.4 get --txn app/txn/a-count"), count);
    // Together they would have a majority of the old etcd.
    const ends = await Promise.all([first, second].map((it) => it.launch().ended()));
    assert.equal(
      ends.map(({ code }) => code),
      [0, 0],
    );
  }),
);

test.run();
