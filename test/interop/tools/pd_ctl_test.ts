/**
 * A current pd-ctl. It ends with 0 after a refusal too, so the tests read what it prints.
 * @optional
 * @cluster
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../../src/base/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { QUICK } from "../../support/cluster_load.js";
import { setUp } from "../../support/set_up.js";
import { programsGiven, runProgram, slowly } from "../../support/tidb/programs.js";

const test = suite("pd-ctl");
const isGiven = programsGiven("pd-ctl");
const check = isGiven ? test : test.skip;

const cluster = new Cluster({ config: { ...QUICK, "storage.api-version": 2, "storage.enable-ttl": true } });
setUp(test, async () => {
  if (!isGiven) return;
  await cluster.start();
  await cluster.ready();
});
test.after(() => cluster.stop());

const pdCtl = (command: string): Promise<string> =>
  runProgram("pd-ctl", "--pd", `http://${cluster.pdEndpoints[0]}`, ...command.split(" "));

interface Regions {
  readonly regions: readonly { readonly id: number; readonly start_key: string }[];
}

interface Stores {
  readonly stores: readonly { readonly store: { readonly address: string } }[];
}

async function shown<T = Record<string, unknown>>(command: string): Promise<T> {
  const text = await pdCtl(command);
  assert.match(text, /^[[{]/, `${command}: ${text}`);
  return JSON.parse(text);
}

const idsOf = async (command: string): Promise<number[]> => (await shown<Regions>(command)).regions.map(({ id }) => id);

check("it shows the cluster's stores and Regions, and a setting and a leader that it has changed", async () => {
  const { id, peers } = await cluster.splitAt("m", { kind: "raw" });
  const addresses = (await shown<Stores>("store")).stores.map(({ store }) => store.address);
  assert.equal(addresses.sort(), cluster.stores.map(({ address }) => address).sort());
  const regions = (await shown<Regions>("region")).regions.map((region) => `${region.id} ${region.start_key}`);
  const known = (await cluster.regions()).map((region) => `${region.id} ${toHex(region.startKey).toUpperCase()}`);
  assert.equal(regions.sort(), known.sort());

  assert.match(await pdCtl("config set leader-schedule-limit 0"), "Success");
  assert.is((await shown("config show schedule"))["leader-schedule-limit"], 0);
  for (const { storeId } of peers) {
    await slowly(`the leader on store ${storeId}`, async () => {
      await pdCtl(`operator add transfer-leader ${id} ${storeId}`);
      return (await cluster.regions()).find((region) => region.id === id)?.leader?.storeId === storeId;
    });
  }
});

check(
  "it shows the server's values, the replication mode, Regions by size and keyspace, and a missing one",
  async () => {
    assert.is((await shown("config show server"))["max-gap-reset-ts"], "24h0m0s");
    assert.is((await shown("config show replication-mode"))["replication-mode"], "majority");
    assert.equal(await idsOf("region check oversized-region"), []);
    const { id } = await cluster.splitAt("n", { kind: "raw" });
    await slowly("an undersized Region", async () =>
      (await idsOf("region check undersized-region")).includes(Number(id)),
    );
    assert.ok((await idsOf("region keyspace id 0")).includes(Number(id)));
    assert.is((await shown("region 999999")).id, 0);
  },
);

check("it prints why a command is refused", async () => {
  assert.match(await pdCtl("config set high-space-ratio 0.7"), /400.*would have no effect/);
  assert.match(await pdCtl("config set cluster-version 9.0.0"), /501.*cannot be set/);
  assert.match(await pdCtl("region topcpu"), /501.*not queries or CPU/);
});

test.run();
