/**
 * Three hosts with two stores each, which are drained, lost, replaced and lowered as whole hosts.
 * @full
 * @timeout 900
 * @cluster
 */
import { join } from "node:path";
import * as assert from "uvu/assert";
import { askPdAt } from "../../../src/pd_client/index.js";
import { sectionOf } from "../../support/docs/pages.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, type Machine, sameLine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";
import { tlsOf } from "../../support/process/extra_stores.js";

const story = new Story("cores", etcdPresent());
const { machines } = story;
const hosts = [1, 2, 3].map((number) => machines.at(number));
const [, second, third] = hosts as [Machine, Machine, Machine];
machines.env = { RUTILE_SECRET: await machines.shareSecret() };
for (const host of hosts) host.env = { ...machines.env, RUTILE_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL: "1s" };

const CTL = "rutile ctl --pd 10.0.0.1,10.0.0.2,10.0.0.3";
const ctl = (words: string): Promise<string> => machines.must(`${CTL} ${words}`);

/** As in the other files of this folder: `names` are the headings that the steps carry out. */
function procedure(names: readonly string[], steps: () => Promise<void>): void {
  story.step(names.join("; "), steps);
}

const rowsOf = async <Row>(words: string): Promise<Row[]> => JSON.parse(await ctl(`--json ${words}`));

/** Returns the ids of a host's stores by their ports. */
async function storesOn(number: number): Promise<Record<string, number>> {
  const all = await rowsOf<{ id: string; address: string }>("stores");
  const own = all.filter(({ address }) => address.startsWith(`10.0.0.${number}:`));
  return Object.fromEntries(own.map(({ address, id }) => [address.split(":")[1], Number(id)]));
}

async function regionsOn(id: number | undefined): Promise<number> {
  const answer = await askPdAt(
    machines.local("10.0.0.1:2379"),
    tlsOf(join(machines.dir, "secret")),
    `regions/store/${id}`,
  );
  assert.ok(answer.ok);
  return (answer.value as { count: number }).count;
}

/** Gives the host's replica of the only Region to its second store. */
async function moveToSecondStore(number: number): Promise<void> {
  const { 20160: from, 20161: to } = await storesOn(number);
  await eventually("the replica has moved", async () => {
    const [region] = await rowsOf<{ id: string }>("regions");
    if ((await regionsOn(from)) === 0) return true;
    await machines.run(`${CTL} operator add transfer-peer ${region?.id} ${from} ${to}`);
    return false;
  });
}

procedure(["A host with many cores"], async () => {
  assert.match(sectionOf("docs/operate/cluster.md", "A host with many cores"), /`--stores 3`.*20161/s);
  await Promise.all(hosts.map((host, at) => host.start(`${sameLine(at + 1)} --stores 2`)));
  const status = await machines.tolerant(`${CTL} status`);
  assert.is(status.match(/^10\.0\.0\.\d /gm)?.length, 3, status);
  assert.equal(Object.keys(await storesOn(3)).sort(), ["20160", "20161"]);
  await ctl("put k kept");
});

story.step("the id of one store drains and undrains its host", async () => {
  const ids = Object.values(await storesOn(2));
  const drained = (await ctl(`drain ${ids[1]}`)).match(/^\d+(?= )/gm);
  assert.equal(new Set(drained?.map(Number)), new Set(ids));
  assert.is((await ctl(`undrain ${ids[0]}`)).match(/may lead again/g)?.length, 2);
});

story.step("a lower number keeps the replica on its host", async () => {
  await moveToSecondStore(2);
  await machines.tolerant(`${CTL} status`);
  assert.is((await second.process.stop()).code, 0);
  await second.start(`${sameLine(2)} --stores 1`);
  await second.logs(/has left the cluster.*extra_stores=0/);
  assert.is(await regionsOn((await storesOn(2))[20160]), 1);
  await machines.tolerant(`${CTL} status`);
});

story.step("a host that is removed by its name loses all its stores, and an empty one replaces it", async () => {
  await moveToSecondStore(3);
  const removed = await ctl("host remove pd-10.0.0.3");
  assert.is(removed.match(/^store \d+ +10\.0\.0\.3:2016[01]/gm)?.length, 2, removed);
  assert.is((await third.ended()).code, 0);
  third.wipe();
  await third.start();
  await machines.tolerant(`${CTL} status`);
  assert.is(Object.keys(await storesOn(3)).length, 2);
  assert.match(await ctl("get k"), "kept");
});

story.run();
