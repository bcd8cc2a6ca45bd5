/**
 * `rutile pd` with the flags of TiKV's PD, and the etcd that it runs.
 * @full
 * @timeout 600
 * @cluster
 */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { blocksOf } from "../../support/docs/pages.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, Machines, startLine } from "../../support/hosts/machines.js";

const withEtcd = etcdPresent() ? test : test.skip;

async function hasMembers(machines: Machines, at: number, ...names: string[]): Promise<void> {
  await eventually(`the members ${names}`, async () => {
    const { code, out } = await machines.run(`rutile ctl --pd 10.0.0.${at} --json members`);
    return (
      code === 0 &&
      `${JSON.parse(out)
        .map(({ name }: { name: string }) => name)
        .sort()}` === `${names}`
    );
  });
}

withEtcd("the manual's PDs join, and a host takes the key mode of stores that run apart", () =>
  Machines.during(async (machines) => {
    const secret = { RUTILE_SECRET: await machines.shareSecret(1, 2, 3) };
    for (const each of [machines, machines.at(4), machines.at(5)]) each.env = secret;
    const block = blocksOf("docs/operate/cluster.md", "sh").find(({ text }) => /^rutile pd .*--join/m.test(text));
    await Promise.all(
      block?.text
        .trim()
        .split("\n")
        .map((line) => machines.of(line).start(line)) ?? [],
    );
    await hasMembers(machines, 2, "pd-1", "pd-2", "pd-3");
    await machines.at(4).start("rutile store --data-dir data --host 10.0.0.4 --pd-endpoints 10.0.0.2:2379 --ttl");
    assert.is((await machines.at(5).launch(startLine(5)).process.ready()).key_mode, "V1TTL");

    await machines.at(1).kill();
    const deletion = "rutile ctl --pd 10.0.0.2,10.0.0.3 member delete pd-1";
    await eventually("the deletion", async () => (await machines.run(deletion)).code === 0);
    await machines.voters(2, 3, 5);
    assert.is((await machines.at(1).launch().ended()).code, 0);
  }),
);

withEtcd("founders start in any order, trade addresses, and one goes on alone if it is forced", () =>
  Machines.during(async (machines) => {
    const founders = [1, 2, 3].map((n) => `p${n}=http://10.0.0.${n}:2390`).join();
    const line = (n: number, at = n): string =>
      `rutile pd --name p${n} --data-dir data --client-urls http://10.0.0.${at}:2379 --initial-cluster ${founders} ` +
      `--peer-urls http://10.0.0.${at}:2390 --advertise-peer-urls http://10.0.0.${at}:2390`;
    const stranger = await machines.at(4).launch(line(4)).ended();
    assert.match(stranger.out, "initial-cluster does not list this PD");

    await Promise.all([3, 2].map((n) => machines.at(n).start(line(n))));
    await machines.at(1).start(line(1));
    await hasMembers(machines, 1, "p1", "p2", "p3");
    await machines.must("rutile ctl --pd 10.0.0.1 config set schedule.leader-schedule-limit=7");
    const clusterId = machines.at(1).file?.roster.clusterId;

    // The flag does nothing while a majority answers.
    await machines.at(1).process.stop();
    await machines.at(1).start(`${line(1)} --force-new-cluster`);
    await machines.at(1).logs(/force-new-cluster has no effect/);

    await Promise.all([2, 3].map((n) => machines.at(n).process.stop()));
    await Promise.all([machines.at(2).start(line(2, 3)), machines.at(3).start(line(3, 2))]);
    await machines.at(1).process.stop();
    await machines.at(1).start(line(1));
    await eventually("etcd has the new addresses", async () => {
      const ids = [2, 3].map((n) => machines.at(n).file);
      return ids.some((file) => file?.droppedMemberId) && ids.every((file) => file?.seat?.isVoter);
    });
    await machines.at(1).kill();
    const tso = "rutile ctl --pd 10.0.0.2,10.0.0.3 tso";
    await eventually("the two elect", async () => (await machines.run(tso)).code === 0);

    await machines.at(3).kill();
    const survivor = machines.at(2);
    await survivor.kill();
    // A damaged copy is refused, and stays as it is.
    const [folder, kept] = [join(survivor.pdDir, "etcd-1"), join(survivor.dir, "kept")];
    cpSync(folder, kept, { recursive: true });
    rmSync(join(folder, "data/member/snap/db"));
    const forced = `${line(2, 3)} --force-new-cluster`;
    assert.match((await survivor.launch(forced).ended()).out, /cannot read PD's data from .*db/);
    cpSync(kept, folder, { recursive: true });
    await survivor.start(forced);
    assert.match(await machines.must("rutile ctl --pd 10.0.0.3 config show"), /leader-schedule-limit\W+7/);
    await hasMembers(machines, 3, "p2");

    // The others can join again with empty directories.
    machines.at(1).wipe();
    await machines.at(1).start("rutile pd --name p1 --data-dir data --host 10.0.0.1 --join 10.0.0.3");
    assert.is(machines.at(1).file?.roster.clusterId, clusterId);
  }),
);

test.run();
