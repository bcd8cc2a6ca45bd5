/** The places where open() keeps keys, for suites that run in each. */
import { test } from "uvu";
import type { OpenOptions } from "../../../src/open/index.js";
import { NO_DEADLINES, PATIENT } from "../client/cluster.js";
import { librocksdbLoads } from "../engine/librocksdb.js";
import { startRutile, THREE_STORES } from "../process/rutile_process.js";
import { requires } from "../requires.js";
import { setUp } from "../set_up.js";
import { tmpDirInMemory } from "../tmp.js";

interface Place {
  readonly target: string;
  readonly options?: OpenOptions;
  readonly stop?: () => Promise<unknown>;
}

function directory(binding: string, apiVersion: "V1" | "V2"): Place {
  const config = { "engine.binding": binding, "storage.reserve-space": "0B" };
  return { target: tmpDirInMemory("overlap"), options: { apiVersion, config } };
}

async function server(options = {}): Promise<Place> {
  const { ready, stop } = await startRutile(options);
  return { target: ready.pd, stop };
}

const PLACES = {
  directory: () => directory("rocksdb", "V1"),
  librocksdb: () => directory("librocksdb", "V2"),
  memory: (): Place => ({ target: ":memory:" }),
  server: () => server(),
  cluster: () => server({ args: THREE_STORES }),
};

const ENDLESS = { closeTimeoutMs: Infinity, lockWaitMs: Infinity, retryBudgetMs: Infinity };

/** Keeps the place that the variable PLACE names running around the tests, which are declared by `each`. */
export function usePlace() {
  const name = (process.env.PLACE ?? "directory") as keyof typeof PLACES;
  const each = name !== "librocksdb" || requires(name, librocksdbLoads) ? test : test.skip;
  let place: Place;
  setUp(test, async () => {
    place = await PLACES[name]();
  });
  test.after(async () => void (await place.stop?.()));
  const options = () => ({ ...PATIENT, ...NO_DEADLINES, ...ENDLESS, ...place.options });
  const number = 1 + Object.keys(PLACES).indexOf(name);
  return { name, number, each, options, target: () => place.target };
}
