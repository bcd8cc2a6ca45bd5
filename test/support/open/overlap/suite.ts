/** Runs programs whose calls overlap on each face of open(), and in each place where it keeps keys. */
import { test } from "uvu";
import type { Prng } from "../../../../src/base/index.js";
import { type OpenOptions, open } from "../../../../src/open/index.js";
import { KeyvRutile } from "../../../../src/open/keyv.js";
import { RutileLevel } from "../../../../src/open/level.js";
import { NO_DEADLINES, PATIENT } from "../../client/cluster.js";
import { librocksdbLoads } from "../../engine/librocksdb.js";
import { startRutile, THREE_STORES } from "../../process/rutile_process.js";
import { requires } from "../../requires.js";
import { testPrng } from "../../seeds.js";
import { tmpDirInMemory } from "../../tmp.js";
import { keyvFace, levelFace } from "./adapters.js";
import { clientFace } from "./client.js";
import { runWaves, type Shape } from "./wave.js";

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

/** Returns the tests for the place that the variable PLACE names. */
export function overlapSuite(shapesOf: (prng: Prng, face: string) => readonly Shape[]) {
  const name = (process.env.PLACE ?? "directory") as keyof typeof PLACES;
  const each = name !== "librocksdb" || requires(name, librocksdbLoads) ? test : test.skip;
  let place: Place;
  test.before(async () => {
    place = await PLACES[name]();
  });
  test.after(async () => void (await place.stop?.()));
  const options = () => ({ ...PATIENT, ...NO_DEADLINES, ...ENDLESS, ...place.options });
  const faces: Record<string, Parameters<typeof runWaves>[0]> = {
    client: async (...model) => clientFace(await open(place.target, options()), ...model),
    Level: (...model) => levelFace(new RutileLevel(place.target, { client: options() }), ...model),
    Keyv: async (...model) => keyvFace(new KeyvRutile(place.target, options()), ...model),
  };
  for (const [face, opening] of Object.entries(faces)) {
    each(`${face}: ${name}`, () => {
      const prng = testPrng(1 + Object.keys(PLACES).indexOf(name));
      return runWaves(opening, shapesOf(prng, face), prng, name !== "memory");
    });
  }
  return test;
}
