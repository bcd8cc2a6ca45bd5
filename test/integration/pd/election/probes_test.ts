/** What a PD tells probes: alone, as the leader, as a follower, and without etcd. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toBigInt } from "../../../../src/format/pb/index.js";
import { eventually } from "../../../support/eventually.js";
import { type ElectedPd, ElectedPds } from "../../../support/pd/elected.js";
import { PdTestClient, startTestPd, testRegion, testStore } from "../../../support/pd/embedded.js";
import { tmpDir } from "../../../support/tmp.js";

const WELL = ["200", "200", '200 {"health":"true"}', "200"];
const VERBOSE = "/pd/api/v2/ready?verbose";

async function ask(address: string, path: string, method = "GET"): Promise<string> {
  const answer = await fetch(`http://${address}${path}`, { method, redirect: "manual" });
  return `${answer.status} ${await answer.text()}`.trim();
}

const probe = (address: string): Promise<string[]> =>
  Promise.all(["/live", "/ready", "/health", "/pd/api/v2/ready"].map((path) => ask(address, path)));

const isWell = (address: string) =>
  eventually(`${address} is well`, async () => `${await probe(address)}` === `${WELL}`);

async function bootstrap(address: string): Promise<void> {
  const asking = new PdTestClient(address, 0n);
  const { header } = await asking.call("GetMembers", {});
  const client = new PdTestClient(address, toBigInt(header?.clusterId ?? 0));
  await client.call("Bootstrap", { store: testStore(1, address), region: testRegion(1) });
  for (const open of [asking, client]) open.close();
}

test("a PD alone is ready before it has a store", async () => {
  const alone = await startTestPd();
  const { address } = alone.pd;
  try {
    assert.equal(await probe(address), WELL);
    assert.is(await ask(address, "/version"), '200 {"etcdserver":"3.4.31","etcdcluster":"3.4.0"}');
    assert.is(await ask(address, "/ready", "HEAD"), "200");
    assert.match(await ask(address, "/health", "POST"), /^405 /);
    assert.is(await ask(address, VERBOSE), '200 {"region_loaded":false,"is_bootstrapped":false}');
    await bootstrap(address);
    assert.is(await ask(address, VERBOSE), '200 {"region_loaded":true,"is_bootstrapped":true}');
  } finally {
    await alone.stop();
  }
});

test("a follower answers for itself, and without etcd it lives but is not ready", async () => {
  const etcd = await startTestPd();
  const file = join(tmpDir("probes"), "pd.toml");
  writeFileSync(file, "lease = 6\n");
  const pds = await ElectedPds.start([etcd.pd.address], 2, ["--config", file]);
  try {
    await eventually("a first Region", async () =>
      bootstrap((await pds.leader()).address).then(
        () => true,
        () => false,
      ),
    );
    const leader = await pds.leader();
    const follower = pds.members.find((member) => member !== leader) as ElectedPd;
    for (const { address } of pds.members) {
      await isWell(address);
      await eventually("it knows of the first Region", async () =>
        (await ask(address, VERBOSE)).includes('"is_bootstrapped":true'),
      );
    }
    follower.cable.pull();
    const answers = await eventually("the follower says that it is cut off", async () => {
      const all = await probe(follower.address);
      return all.slice(1).every((answer) => /^50.*etcd/.test(answer)) ? all : undefined;
    });
    assert.equal(
      answers.map((answer) => answer.slice(0, 3)),
      ["200", "503", "503", "500"],
    );
    assert.match(answers[2] as string, '{"health":"false","reason":"');
    follower.cable.plug();
    await isWell(follower.address);
  } finally {
    await pds.stop();
    await etcd.stop();
  }
});

test.run();
