/** Runs programs whose calls overlap on each face of open(), and in each place where it keeps keys. */
import { test } from "uvu";
import type { Prng } from "../../../../src/base/index.js";
import { open } from "../../../../src/open/index.js";
import { KeyvRutile } from "../../../../src/open/keyv.js";
import { RutileLevel } from "../../../../src/open/level.js";
import { testPrng } from "../../seeds.js";
import { usePlace } from "../places.js";
import { keyvFace, levelFace } from "./adapters.js";
import { clientFace } from "./client.js";
import { runWaves, type Shape } from "./wave.js";

/** Returns the tests for the place that the variable PLACE names. */
export function overlapSuite(shapesOf: (prng: Prng, face: string) => readonly Shape[]) {
  const { each, name, number, options, target } = usePlace();
  const faces: Record<string, Parameters<typeof runWaves>[0]> = {
    client: async (...model) => clientFace(await open(target(), options()), ...model),
    Level: (...model) => levelFace(new RutileLevel(target(), { client: options() }), ...model),
    Keyv: async (...model) => keyvFace(new KeyvRutile(target(), options()), ...model),
  };
  for (const [face, opening] of Object.entries(faces)) {
    each(`${face}: ${name}`, () => {
      const prng = testPrng(number);
      return runWaves(opening, shapesOf(prng, face), prng, name !== "memory");
    });
  }
  return test;
}
