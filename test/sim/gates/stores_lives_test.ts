/**
 * The gate for hosts with several stores: lives under the laws of sim/hosts/stores.ts. SEED=0..2000 runs more.
 *
 * @full
 */
import { test } from "uvu";
import { seedsFrom } from "../../support/seeds.js";
import { liveWithStores } from "../hosts/stores.js";

for (const seed of seedsFrom(0, 100))
  test(`seed ${seed}: a host has one replica and one vote`, () => liveWithStores(seed));

test.run();
