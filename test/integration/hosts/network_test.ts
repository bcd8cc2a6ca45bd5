/**
 * Hosts on IPv6, beside a proxy, whose authority changes.
 * @full
 * @timeout 900
 * @cluster
 */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, type Machine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";

const story = new Story("network", etcdPresent());
const { machines } = story;
const hosts = [1, 2, 3].map((number) => machines.at(number));
const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));
if (!hasIpv6) console.log("this machine has no IPv6, so the hosts take IPv4");
const ANY = hasIpv6 ? "[::1]:0" : "127.0.0.1:0";
const PORTS = `--pd-addr ${ANY} --addr ${ANY} --status-addr ${ANY}`;
const START = `rutile start --data-dir data --certs ../certs ${PORTS}`;
const pds: string[] = [];

const fileOf = (path: string): string => join(machines.dir, path);
const ctl = (words: string, at = pds): string => `rutile ctl --certs certs --pd ${at.join()} ${words}`;

story.step("three hosts vote, and their etcd knows of no proxy", async () => {
  await machines.must("rutile cert --dir certs");
  for (const host of hosts) {
    host.env = { HTTPS_PROXY: "http://127.0.0.1:0", https_proxy: "http://127.0.0.1:0" };
    const line = pds.length === 0 ? START : `${START} --join ${pds[0]}`;
    pds.push(`${(await host.launch(line).process.ready()).pd}`.replace("https://", ""));
  }
  await machines.voters(1, 2, 3);
  await machines.must(ctl("put --txn k v"));
  // Go leaves a proxy out for loopback, so only the variables can show it.
  for (const { etcdPid } of hosts)
    assert.not.match(readFileSync(`/proc/${etcdPid}/environ`, "utf8"), /\0https_proxy=/i);
});

story.step("etcd takes a new authority", async () => {
  await machines.must("rutile cert --dir new");
  const both = ["certs", "new"].map((dir) => readFileSync(fileOf(`${dir}/ca.pem`), "utf8"));
  const pids = hosts.map(({ etcdPid }) => etcdPid);
  writeFileSync(fileOf("certs/ca.pem"), both.join(""));
  await eventually("each etcd has started again", () =>
    hosts.every(({ etcdPid }, at) => ![undefined, pids[at]].includes(etcdPid)),
  );
  const filter = (path: string): boolean => !path.endsWith("/ca.pem");
  cpSync(fileOf("new"), fileOf("certs"), { recursive: true, filter });

  // Only a new connection shows the new certificate, and the majority needs it.
  const [first, second] = hosts as [Machine, Machine];
  const { etcdPid } = second;
  await first.kill();
  process.kill(etcdPid as number, "SIGKILL");
  await eventually("etcd runs again", () => ![undefined, etcdPid].includes(second.etcdPid));
  const change = ctl("config set schedule.leader-schedule-limit=7", pds.slice(1));
  await eventually("a write to etcd", async () => (await machines.run(change)).code === 0);
});

story.run();
