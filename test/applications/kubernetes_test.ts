/**
 * An unmodified kube-apiserver keeps its objects in PD's etcd port.
 * @full
 * @timeout 600
 * @cluster
 */
import { test } from "uvu";
import { freePort } from "../support/free_ports.js";
import { ElectedPds } from "../support/pd/elected.js";
import { spawnEtcd } from "../support/pd/etcd_process.js";
import { Rutile } from "../support/process/rutile.js";
import { hasProgram, requires } from "../support/requires.js";
import { tmpDir } from "../support/tmp.js";
import { ApiServer, RESOURCES } from "./api_server.js";
import { testWith } from "./installed.js";
import { ObjectLoad } from "./object_load.js";

const check = testWith("kubernetes");
const checkWithEtcd = requires("etcd", () => hasProgram("etcd")) ? check : test.skip;

async function outlive(endpoints: readonly string[], kill: () => Promise<unknown>): Promise<void> {
  const server = new ApiServer(await freePort(), endpoints);
  const loads = RESOURCES.map((resource) => new ObjectLoad(server, resource));
  const progress = () => Promise.all(loads.map((load) => load.progress()));
  const stop = (): void => {
    for (const load of loads) load.stop();
  };
  try {
    await server.ready();
    const disturbed = progress().then(kill).then(progress).then(stop);
    await Promise.all([disturbed, ...loads.map((load) => load.run())]);
    await server.ready();
  } finally {
    stop();
    await server.kill();
  }
}

check("kube-apiserver loses nothing when its only PD is killed", async () => {
  const folder = tmpDir("pd");
  const start = (address: string) => new Rutile(["pd", "--data-dir", folder, "--client-urls", address]);
  let pd = start("127.0.0.1:0");
  try {
    const address = (await pd.ready()).pd as string;
    await outlive([address], async () => {
      await pd.kill();
      pd = start(address);
      await pd.ready();
    });
  } finally {
    await pd.kill();
  }
});

checkWithEtcd("kube-apiserver loses nothing when the leader of three PDs is killed", async () => {
  const etcd = await spawnEtcd();
  const pds = await ElectedPds.start([etcd.address]);
  try {
    await pds.leader();
    await outlive(pds.endpoints, async () => (await pds.leader()).process.kill());
  } finally {
    await Promise.all([pds.stop(), etcd.stop()]);
  }
});

test.run();
