/**
 * Random raw commands against a naive map, in every API version, with time that passes.
 * @variants DISK=warm,cold
 */
import * as fc from "fast-check";
import { test } from "uvu";
import { API_VERSION } from "../../../../../src/store/storage/index.js";
import { seedOf } from "../../../../support/seeds.js";
import { startFixture } from "../../../../support/store/fixture.js";
import { anyCommand, ModelRun } from "../../../../support/store/raw_model.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";

for (const [name, version] of Object.entries(API_VERSION)) {
  test(`${name}: random commands agree with the model`, async () => {
    await fc.assert(
      fc.property(fc.array(anyCommand, { maxLength: 60 }), async (commands) => {
        const clock = new FakeClock();
        const fixture = await startFixture({ storage: { apiVersion: version }, clock });
        const run = new ModelRun(fixture, clock, version);
        try {
          for (const command of commands) await run.step(command);
        } finally {
          await fixture.store.stop();
          await fixture.engine.close();
        }
      }),
      { seed: seedOf(3), numRuns: 60 },
    );
  });
}

test.run();
