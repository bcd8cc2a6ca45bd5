/**
 * An operator who adds and removes hosts with several stores, and raises and lowers their number, under production's
 * scheduler on fake stores. In the middle of all that, PD's leader changes, Regions split and merge, and whole hosts
 * are lost.
 *
 * No host ever gets a second vote in a Region (fake_hosts.ts), and every removal ends. At rest each Region is on as
 * many hosts as it can be, and with three hosts it survives the loss of one.
 */
import { HostsCluster } from "../../support/pd/fake_hosts.js";
import { must } from "../backup/laws.js";

const STEPS = 12;
const HOSTS = [..."abcde"];
const REPLICAS = 3;
const STORES_MAX = 3;
const PAUSE_MAX_MS = 20_000;

/** Throws if a law is broken. */
export async function liveWithStores(seed: number): Promise<void> {
  const config = { mergeScheduleLimit: 8, splitMergeIntervalMs: 0 };
  const hasMachinePerHost = (): boolean => seed % 2 === 0;
  const cluster = await new HostsCluster({ seed: BigInt(seed), config, hasMachinePerHost }).found("a", 6);
  const { prng } = cluster;
  const present = (): string[] => HOSTS.filter((host) => cluster.storesOn(host).length > 0);
  const acts = [
    function addHost() {
      const host = HOSTS.find((it) => !present().includes(it));
      return cluster.add(host?.repeat(1 + prng.below(STORES_MAX)) ?? "");
    },
    function raise() {
      const host = prng.pick(present());
      return cluster.add(host.repeat(STORES_MAX - cluster.storesOn(host).length));
    },
    function lower() {
      const stores = cluster.storesOn(prng.pick(present()));
      return cluster.remove(stores.slice(1 + prng.below(stores.length)), prng.ratio(1, 2));
    },
    function removeHost() {
      return cluster.remove(present().length > 1 ? cluster.storesOn(prng.pick(present())) : [], true);
    },
    async function loseHost() {
      if (present().length < REPLICAS) return;
      // Until then, a Region may have its only vote on that host.
      await cluster.rest();
      const host = prng.pick(present());
      const lost = cluster.storesOn(host);
      for (const id of lost) cluster.kill(id);
      for (const region of cluster.regions.values()) {
        const hasQuorum = region.hasQuorum((id) => cluster.isAlive(id));
        must(hasQuorum, `seed ${seed}: region ${region.meta.id} has lost its quorum with host ${host}`);
      }
      await cluster.remove(lost, true);
    },
    async function changePd() {
      cluster.restartPd();
      // A removal needs the report of each Region.
      await cluster.run(61_000);
    },
    async function split() {
      await cluster.splitOne();
      for (const region of cluster.regions.values()) region.sizeMiB = prng.pick([10n, 90n]);
    },
  ];
  for (let step = 0; step < STEPS; step++) {
    await cluster.run(100 + prng.below(PAUSE_MAX_MS));
    await prng.pick(acts)();
  }
  const shapes = await cluster.rest();
  const wanted = Math.min(REPLICAS, present().length);
  for (const shape of shapes.split(" ")) {
    const isApart = shape.length === wanted && new Set(shape.toUpperCase()).size === wanted;
    must(isApart, `seed ${seed}: on the hosts ${present()}, Regions rest at ${shapes}`);
    must(wanted < REPLICAS || shape === shape.toUpperCase(), `seed ${seed}: a replica has no vote in ${shapes}`);
  }
}
