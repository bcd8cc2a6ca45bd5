/**
 * Three hosts by the manual's own lines, whose disks are put back from snapshots and cloned, which get more stores, and
 * which a restore replaces.
 * @full
 * @timeout 900
 * @cluster
 */
import { join } from "node:path";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { askHttp, Certificates } from "../../../src/rpc/tls/index.js";
import { sectionOf } from "../../support/docs/pages.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, type Machine, sameLine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";
import { LIMIT_MS } from "../../support/procedures/host.js";

const linesOf = (page: string, heading: string): string[] =>
  sectionOf(`docs/operate/${page}.md`, heading)
    .split("\n")
    .filter((line) => line.startsWith("rutile "));

interface Region {
  readonly id: number;
  readonly peers: readonly { readonly store_id: number }[];
}

const HOSTS = "10.0.0.1,10.0.0.2,10.0.0.3";
const WITH_SECRET = " --secret-file secret";
const STATUS = `rutile ctl --pd ${HOSTS} status`;

const story = new Story("copies", etcdPresent());
const { machines } = story;
const hosts = [1, 2, 3].map((number) => machines.at(number));
const [first, second, third] = hosts as [Machine, Machine, Machine];
const secret = await machines.shareSecret(1, 2, 3, 4, 5, 6, 21, 22);
machines.env = { RUTILE_SECRET: secret };

/** As in the other files of this folder: `names` are the headings that the steps carry out. */
function procedure(names: readonly string[], steps: () => Promise<void>): void {
  story.step(names.join("; "), steps);
}

const connect = (addresses = HOSTS) =>
  open(machines.local(`rutile://${secret}@${addresses}`), {
    timeoutMs: LIMIT_MS,
    retryBudgetMs: LIMIT_MS,
    connectTimeoutMs: LIMIT_MS,
  });

async function put(value: string, addresses?: string): Promise<void> {
  await using db = await connect(addresses);
  await db.text.put("k", value);
}

async function get(addresses?: string): Promise<string | undefined> {
  await using db = await connect(addresses);
  return await db.text.get("k");
}

async function json<T>(command: string): Promise<T[]> {
  return JSON.parse(await machines.must(`rutile ctl --json --pd ${HOSTS} ${command}`));
}

procedure(["Snapshots of all hosts"], async () => {
  for (const [at, host] of hosts.entries()) host.launch(sameLine(at + 1) + WITH_SECRET);
  await machines.tolerant(STATUS);
  const snapshots = [11, 12, 13].map((number) => machines.at(number));
  const putBack = (at: number): void => {
    hosts[at]?.wipe();
    snapshots[at]?.copyTo(hosts[at] as Machine);
  };
  for (const [at, host] of hosts.entries()) {
    await put(`before snapshot ${at}`);
    // PD's data must differ too.
    await machines.must(`rutile ctl --pd ${HOSTS} config set gc.life-time=${at + 1}h`);
    await machines.tolerant(STATUS);
    host.signal("SIGSTOP");
    host.copyTo(snapshots[at] as Machine);
    host.signal("SIGCONT");
  }
  await put("after all snapshots");
  await machines.close();
  for (const at of hosts.keys()) putBack(at);

  // The older two come first, and go on without what the newest has. Its etcd then never follows them.
  await Promise.all([second.start(), first.launch()]);
  third.launch();
  await eventually("a message names the procedure", () =>
    hosts.some(({ process }) => process.stderr.includes("Snapshots of all hosts")),
  );

  await machines.close();
  putBack(2);
  const [start = "", recover = ""] = linesOf("recovery", "Snapshots of all hosts");
  assert.is(machines.of(start), third);
  third.launch(start);
  await third.logs(/waits for its cluster/);
  assert.match(await machines.must(recover), "serving again");
  for (const host of [first, second]) {
    host.wipe();
    host.launch();
  }
  await machines.tolerant(STATUS);
  assert.is(await get(), "before snapshot 2");
});

procedure(["Clones of hosts"], async () => {
  await Promise.all(hosts.map(({ process }) => process.stop()));
  const clones = [4, 5, 6].map((number) => machines.at(number));
  for (const [at, clone] of clones.entries()) {
    hosts[at]?.copyTo(clone);
    clone.launch(sameLine(at + 4, [4, 5, 6]) + WITH_SECRET);
  }
  // From here on the clones have the later epoch, and one of them still knows the addresses of production.
  await eventually("the clones relocate", () =>
    clones.some(({ file }) => (file?.roster.epoch ?? 0) > (first.file?.roster.epoch ?? 0)),
  );
  for (const host of hosts) host.launch();
  await machines.tolerant(STATUS);
  await put("production");
  for (const host of hosts) {
    assert.ok(host.isRunning);
    const known = host.file?.roster.hosts.map(({ address }) => address.replace(":2379", ""));
    assert.not.ok(clones.some(({ address }) => known?.includes(address)));
  }
  // Stores of staging would send Raft messages to every address that their PD has.
  const staging = await eventually("staging serves", async () => {
    const { code, out } = await machines.run("rutile ctl --pd 10.0.0.4,10.0.0.5,10.0.0.6 stores");
    return code === 0 && out;
  });
  assert.not.match(staging, /10\.0\.0\.[123]:/);
  await Promise.all(clones.map((clone) => clone.kill()));
});

story.step("stores that run beside a host by hand count as that host", async () => {
  for (const at of [1, 2]) {
    const ports = `--addr 10.0.0.1:2016${at} --status-addr 10.0.0.1:2018${at}`;
    await machines.at(20 + at).start(`rutile store --data-dir store ${ports} --pd-endpoints ${HOSTS}${WITH_SECRET}`);
  }
  const regionsOf = async (): Promise<Region[]> => {
    const certificates = new Certificates({ secret }, { ca: "ca", cert: "cert", key: "key" });
    const answer = await askHttp(`${first.address}:2379`, "/pd/api/v1/regions", {}, { certificates, serverName: "" });
    return JSON.parse(answer.text).regions;
  };
  const stores = await json<{ id: string; address: string }>("stores");
  const hostOf = (storeId: number): string | undefined =>
    stores.find(({ id }) => Number(id) === storeId)?.address.replace(/:\d+$/, "");
  assert.is(stores.filter(({ address }) => address.startsWith("10.0.0.1:")).length, 3);

  // An operator puts a second replica onto the first host.
  const isApart = async (): Promise<boolean> =>
    (await regionsOf()).every(
      ({ peers }) => peers.length === 3 && new Set(peers.map((it) => hostOf(it.store_id))).size === 3,
    );
  const setRepair = (isOn: boolean): Promise<string> =>
    machines.must(`rutile ctl --pd ${HOSTS} config set schedule.enable-location-replacement=${isOn}`);
  await setRepair(false);
  await eventually("a majority on one host", async () => {
    const [{ id, peers } = { id: 0, peers: [] }] = await regionsOf();
    const from = peers.find((it) => hostOf(it.store_id) === "10.0.0.2")?.store_id;
    const to = stores.find(
      (it) => hostOf(Number(it.id)) === "10.0.0.1" && !peers.some(({ store_id }) => store_id === Number(it.id)),
    );
    if (from === undefined) return peers.length === 3;
    await machines.run(`rutile ctl --pd ${HOSTS} operator add transfer-peer ${id} ${from} ${to?.id}`);
    return false;
  });
  await setRepair(true);
  await eventually("the replicas are on three hosts", isApart);
  await machines.tolerant(STATUS);
  await Promise.all([1, 21, 22].map((number) => machines.at(number).kill()));
  assert.is(await get(), "production");
});

story.step("old hosts give way to a cluster that was restored while it ran", async () => {
  const backup = join(machines.dir, "backup");
  await machines.must(`rutile ctl --pd 10.0.0.2 backup ${backup}`);
  await machines.close();
  first.wipe();
  await first.start(`rutile start --data-dir data --host 10.0.0.1${WITH_SECRET}`);
  await machines.must(`rutile ctl --pd 10.0.0.1 restore ${backup}`);
  await put("restored", "10.0.0.1");
  for (const { code, out } of await Promise.all([second, third].map((it) => it.launch().ended())))
    assert.equal([code, /was restored from a backup.*keep it/.test(out)], [1, true], out);
  assert.is(await get("10.0.0.1"), "restored");
});

story.run();
