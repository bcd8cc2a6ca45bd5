/**
 * Three hosts get a new secret by the steps of the manual, while a program writes.
 * @full
 * @timeout 900
 * @cluster
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import type { Client } from "../../../src/client/index.js";
import { open } from "../../../src/open/index.js";
import { newSecret } from "../../../src/rpc/tls/index.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, type Machine, sameLine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";

const story = new Story("replace the secret", etcdPresent());
const { machines } = story;
const hosts = [1, 2, 3].map((number) => machines.at(number));
const [OLD, NEW] = [newSecret(), newSecret()];
const urlWith = (...secrets: string[]) => `rutile://${secrets}@${hosts.map(({ address }) => address)}`;
const status = (...secrets: string[]) => `rutile ctl --pd ${urlWith(...secrets)} status`;
const peerCertificate = ({ etcdPid }: Machine) => {
  const [, fd] =
    /--peer-cert-file=\/proc\/self(\/fd\/\d+)/.exec(readFileSync(`/proc/${etcdPid}/cmdline`, "utf8")) ?? [];
  return readFileSync(`/proc/${etcdPid}${fd}`, "utf8");
};

/** Gives the hosts `secrets`, and waits until `observed` has changed on each. */
async function give(secrets: string[], observed: (host: Machine) => unknown): Promise<void> {
  const before = hosts.map(observed);
  for (const { dir } of hosts) writeFileSync(join(dir, "secret"), secrets.join("\n"));
  await eventually("all hosts follow", () => hosts.every((it, at) => ![undefined, before[at]].includes(observed(it))));
  await machines.tolerant(status(...secrets));
}

let outsider: Client;
story.atEnd(async () => outsider?.close());

story.step("a plain cluster stops once, and continues with a secret", async () => {
  await Promise.all(hosts.map((host, at) => host.start(sameLine(at + 1))));
  await machines.tolerant();
  await machines.must("rutile ctl --pd 10.0.0.1 put --txn plain kept");
  await Promise.all(hosts.map((host) => host.process.stop()));
  for (const { dir } of hosts) writeFileSync(join(dir, "secret"), OLD);
  await Promise.all(hosts.map((host) => host.start(`${host.line} --secret-file secret`)));
  await machines.tolerant(status(OLD));
  outsider = await open(urlWith(OLD));
  assert.is(await outsider.text.get("plain"), "kept");
});

story.step("a host with another secret does not join, and says why", async () => {
  const stranger = machines.at(4);
  stranger.env = { RUTILE_SECRET: NEW };
  await stranger.launch(sameLine(4)).logs(/has another secret/);
  await stranger.kill();
});

story.step("the secret is replaced without a failed write, and the old one stops working", async () => {
  await give([OLD, NEW], ({ etcdPid }) => etcdPid);
  const db = await open(urlWith(NEW, OLD));
  let [isWriting, count] = [true, 0];
  const writes = (async () => {
    for (; isWriting; await sleep(20)) assert.is(Number(await db.increment("count")), ++count);
  })();
  const steps = async () => {
    await give([NEW, OLD], peerCertificate);
    await outsider.put("old", "still works");
    await give([NEW], ({ etcdPid }) => etcdPid);
    assert.instance(await outsider.get("old", { timeoutMs: 3000 }).catch((error) => error), Error);
    assert.match(await open(urlWith(OLD)).then(String, String), "has another secret");
  };
  await Promise.all([steps().finally(() => (isWriting = false)), writes]).finally(() => db.close());
  assert.ok(count > 0);
});

story.step("the other two hosts serve without the first", async () => {
  await hosts[0]?.kill();
  const db = await open(urlWith(NEW));
  await db.put("after", "1").finally(() => db.close());
});

story.run();
