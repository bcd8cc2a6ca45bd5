/**
 * Further stores beside `rutile start`: replicas and votes count by host.
 * @full
 * @timeout 300
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, Machines, startLine } from "../../support/hosts/machines.js";

const withEtcd = etcdPresent() ? test : test.skip;

withEtcd("a second host with two stores gets one copy and no vote, and may fail", () =>
  Machines.during(async (machines) => {
    const [first, second] = [machines.at(1), machines.at(2)];
    const ask = async (path: string): Promise<string> =>
      (await fetch(`http://${first.address}:2379/pd/api/v1/${path}`)).text();
    const roles = async (): Promise<string> => {
      const { regions } = JSON.parse(await ask("regions")) as { regions: { peers: { role_name: string }[] }[] };
      return `${regions[0]?.peers.map(({ role_name }) => role_name)}`;
    };
    /** Starts a store, and waits until PD has found that it may not take a replica. */
    const addStore = async (host: number, refused: number) => {
      const ports = `--addr 10.0.0.${host}:0 --status-addr 10.0.0.${host}:0`;
      const machine = await machines
        .at(10 + host)
        .start(`rutile store --data-dir data ${ports} --pd-endpoints 10.0.0.1:2379`);
      const isPassedOver = async () => (await ask("operators/reasons")).includes(`same-host (${refused})`);
      await eventually("the store is passed over", isPassedOver);
      return machine;
    };

    await first.start(startLine(1));
    await addStore(1, 1);
    assert.is(await roles(), "Voter");
    await second.start(startLine(2));
    await eventually("a copy", async () => (await roles()) === "Voter,Learner");
    const beside = await addStore(2, 2);
    assert.is(await roles(), "Voter,Learner");

    await Promise.all([second.kill(), beside.kill()]);
    const db = await open(`rutile://${first.address}`);
    await db.put("key", "value").finally(() => db.close());
  }),
);

test.run();
