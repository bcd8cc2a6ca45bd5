/** Scans that pass over dead spans answer as a model does; mutation_test.ts shows that it would notice. */
import { test } from "uvu";
import { runDeadModel } from "../../../../support/dead/model.js";
import { seedsFrom } from "../../../../support/seeds.js";

test("scans of all key modes agree with the model", async () => {
  for (const seed of seedsFrom(1, 80)) await runDeadModel(seed);
});

test.run();
