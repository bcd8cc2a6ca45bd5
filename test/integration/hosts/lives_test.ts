/**
 * Lives of hosts on real processes with real etcd, some of them of the last release. SEED=0..20 lives more.
 * @full
 * @timeout 1200
 * @cluster
 */
import { test } from "uvu";
import { Prng } from "../../../src/base/index.js";
import { RealLife } from "../../support/hosts/life.js";
import { etcdPresent, Machines } from "../../support/hosts/machines.js";
import { LAST_RELEASE, programOf } from "../../support/procedures/old_builds.js";
import { seedsFrom } from "../../support/seeds.js";

const old = etcdPresent() ? await programOf(LAST_RELEASE) : undefined;

for (const seed of seedsFrom(0, 1)) {
  (old === undefined ? test.skip : test)(`the laws hold in life ${seed}`, () =>
    Machines.during(async (machines) => {
      const prng = new Prng((BigInt(seed) + 1n) * 0x9e3779b97f4a7c15n);
      if (old !== undefined) await new RealLife(machines, prng, old).live();
    }),
  );
}

test.run();
